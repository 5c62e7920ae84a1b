// Contents of files, and what must be stored for each. This file must not import any code, because browsers load it.
import type { InsiClient } from '../../../src/client/index.ts'

/** Evaluates code in another realm, such as a frame. */
type Elsewhere = (code: string) => unknown
type Case = readonly [contentOf: (elsewhere: Elsewhere) => unknown, outcome: string]

const OLD = 'old'
const TEXT = 'abcdefgh'
const REFUSED = `INVALID_ARGUMENT ${OLD}`
const VIEWS = [
  ...'Int8 Uint8 Uint8Clamped Int16 Uint16 Int32 Uint32 Float16 Float32 Float64 BigInt64 BigUint64'
    .split(' ')
    .map((name) => `${name}Array`),
  'DataView',
].filter((name) => name in globalThis)

function filled(buffer: unknown, offset = 0): ArrayBuffer {
  new Uint8Array(buffer as ArrayBuffer).set(new TextEncoder().encode(TEXT), offset)
  return buffer as ArrayBuffer
}

function viewOf(type: unknown, buffer: unknown = new ArrayBuffer(24)): unknown {
  const View = type as Int16ArrayConstructor
  return new View(filled(buffer, 8), 8, 8 / (View.BYTES_PER_ELEMENT || 1))
}

async function* each(...chunks: unknown[]): AsyncGenerator {
  yield* chunks
}

async function* reusing(): AsyncGenerator<Uint8Array> {
  const chunk = new Uint8Array(1)
  for (const letter of TEXT) yield chunk.fill(letter.charCodeAt(0))
}

const webStreamOf = (chunk: unknown): ReadableStream =>
  new ReadableStream({
    start(unread) {
      unread.enqueue(chunk)
      unread.close()
    },
  })

const CHUNKS: Readonly<Record<string, Case>> = {
  ...Object.fromEntries(VIEWS.map((name) => [name, [() => viewOf(Reflect.get(globalThis, name)), TEXT]])),
  ArrayBuffer: [() => filled(new ArrayBuffer(8)), TEXT],
  'a resizable buffer': [() => filled(new ArrayBuffer(8, { maxByteLength: 16 })), TEXT],
  SharedArrayBuffer: [() => filled(new SharedArrayBuffer(8)), TEXT],
  'a view of shared memory': [() => viewOf(Int16Array, new SharedArrayBuffer(24)), TEXT],
  'a buffer of another realm': [(elsewhere) => filled(elsewhere('new ArrayBuffer(8)')), TEXT],
  'a view of another realm': [(elsewhere) => viewOf(elsewhere('Int16Array')), TEXT],
  'a transferred buffer': [
    () => {
      const buffer = new ArrayBuffer(8)
      buffer.transfer()
      return buffer
    },
    REFUSED,
  ],
  'an object': [() => ({ byteLength: 8 }), REFUSED],
  'a number': [() => 8, REFUSED],
  'an array': [() => [1000], REFUSED],
  undefined: [() => undefined, REFUSED],
}

export const CONTENTS: Readonly<Record<string, Case>> = {
  ...Object.fromEntries(
    Object.entries(CHUNKS).flatMap(([name, [chunkOf, outcome]]): [string, Case][] => [
      [name, [chunkOf, outcome]],
      [`a stream with ${name}`, [(elsewhere) => webStreamOf(chunkOf(elsewhere)), outcome]],
    ]),
  ),
  'a stream with arrays of bytes': [() => each([97, 98], [], [99]), 'abc'],
  'a stream with an array of texts': [() => each(['97']), REFUSED],
  'a stream with a Blob': [() => each(TEXT, new Blob([TEXT])), REFUSED],
  'a stream that reuses its buffer': [reusing, TEXT],
  'a file that reuses its buffer': [() => ({ size: 8, stream: reusing, slice: () => {} }), TEXT],
  'a file that is longer than its size': [() => ({ size: 7, stream: reusing, slice: () => {} }), REFUSED],
  'text that is split within a character': [() => each('a\ud83d', '', '\ude00\ud83d', '\ude00'), 'a😀😀'],
  'text with half a character': [() => each('\ud83d', Uint8Array.of(97), '\ud83d'), REFUSED],
}

/** Replaces a file. Returns the code of the error, if any, and what the file contains afterward. */
export async function outcomeOf(name: string, { blobs }: InsiClient, elsewhere: Elsewhere): Promise<string> {
  await blobs.set('content', OLD)
  const failure = await blobs.set('content', CONTENTS[name]?.[0](elsewhere) as string).then(
    () => '',
    (error: { readonly code: string }) => `${error.code} `,
  )
  return `${failure}${await (await blobs.get('content'))?.text()}`
}
