// Reads the bytes of what an application uploads, whatever its declared type says.
import { ClientError, requireWellFormed } from '../errors.ts'

/** The memory of any buffer or view, even from another realm. Throws INVALID_ARGUMENT for anything else. */
function viewOf(value: unknown): Uint8Array {
  try {
    // Unlike a typed array, a DataView accepts nothing but a buffer.
    const { buffer, byteLength, byteOffset } = ArrayBuffer.isView(value) ? value : new DataView(value as ArrayBuffer)
    return new Uint8Array(buffer, byteOffset, byteLength)
  } catch (error) {
    throw new ClientError('INVALID_ARGUMENT', 'the content has something other than text or bytes', {}, error)
  }
}

export function blobOf(bytes: unknown): Blob {
  const view = viewOf(bytes)
  // Browsers refuse shared and resizable buffers.
  const isPlain = view.buffer instanceof ArrayBuffer && !view.buffer.resizable
  return new Blob([isPlain ? (view as Uint8Array<ArrayBuffer>) : view.slice()])
}

const isByteArray = (chunk: unknown): chunk is number[] =>
  Array.isArray(chunk) && chunk.every((one: unknown) => typeof one === 'number' && one === (one & 0xff))

/** Copy each chunk before you read the next one, because the stream may use its buffer again. */
export async function* bytesIn(chunks: AsyncIterable<unknown>): AsyncGenerator<Uint8Array> {
  const encoder = new TextEncoder()
  const encode = (text: string): Uint8Array => encoder.encode(requireWellFormed('the content', text))
  // Text can be split between the two halves of a character.
  let half = ''
  for await (const chunk of chunks) {
    const isText = typeof chunk === 'string'
    const text = isText ? half + chunk : half
    half = isText && /[\ud800-\udbff]/.test(text.slice(-1)) ? text.slice(-1) : ''
    if (text !== half) yield encode(text.slice(0, text.length - half.length))
    if (!isText) yield isByteArray(chunk) ? Uint8Array.from(chunk) : viewOf(chunk)
  }
  if (half !== '') yield encode(half)
}
