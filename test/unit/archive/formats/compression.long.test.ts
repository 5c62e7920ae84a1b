// Compressed backups and imports are read in the same way on every version of Node.js. `.ci/run oldest` also runs this on the oldest ones.
import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { constants, zstdCompressSync } from 'node:zlib'
import { compressor, decompressed } from '../../../../src/archive/formats/compression.ts'
import { piecesOf } from '../../../../src/base/chunks.ts'
import { textOf } from '../../../../src/cli/text-input.ts'

const hex = (text: string): Buffer => Buffer.from(text, 'hex')
const FIRST = zstdCompressSync('first ', { params: { [constants.ZSTD_c_checksumFlag]: 1 } })
const SECOND = zstdCompressSync('second '.repeat(50))
/** The compressor of Node.js can add this after the last frame. */
const EMPTY = hex('28b52ffd240001000099e9d851')
const SKIPPABLE = hex('5a2a4d1803000000010203')
/** Has a window size, and a block that repeats one byte. */
const REPEATED = hex('28b52ffd00002b000078')

/** In chunks of every size. */
const chunkings = (file: Buffer): Readable[] => Array.from(file, (_, at) => Readable.from(piecesOf(file, at + 1)))

test('a backup with many blocks, some of which cannot be compressed, is read whole', async () => {
  const noise = createHash('shake256', { outputLength: 300_000 }).digest()
  const content = Buffer.concat([Buffer.alloc(900_000, 'text'), noise, Buffer.alloc(300_000)])
  const file = await buffer(Readable.from(piecesOf(content, 10_000)).pipe(compressor()))
  const twice = Readable.from(piecesOf(Buffer.concat([file, file]), 65_536))
  expect((await buffer(decompressed(twice))).equals(Buffer.concat([content, content]))).toBe(true)
})

describe.each<[string, (file: AsyncIterable<Buffer>) => AsyncGenerator<Buffer | string, void>]>([
  ['a backup', decompressed],
  ['an import', textOf],
])('%s', (_, read) => {
  test.each([
    ['one frame', [FIRST], 'first '],
    ['an empty frame at its end', [FIRST, EMPTY], 'first '],
    [
      'frames of all kinds',
      [EMPTY, FIRST, SKIPPABLE, REPEATED, SECOND, SKIPPABLE],
      `first xxxxx${'second '.repeat(50)}`,
    ],
  ])('with %s is read whole', async (_name, frames, text) => {
    for (const chunks of chunkings(Buffer.concat(frames))) expect(String(await buffer(read(chunks)))).toBe(text)
  })

  test('that ends inside a frame is refused', async () => {
    for (const [before, frame] of [FIRST, EMPTY, SKIPPABLE].map((last) => [SECOND, last] as const)) {
      for (let length = 1; length < frame.length; length++) {
        const file = Buffer.concat([before, frame.subarray(0, length)])
        await expect(buffer(read(Readable.from([file])))).rejects.toThrow(length < 4 ? 'after its end' : 'incomplete')
      }
    }
  })

  test.each([
    ['a byte after its end', [FIRST, hex('00')], 'it has data after its end'],
    ['text after an empty frame', [FIRST, EMPTY, Buffer.from('garbage')], 'it has data after its end'],
    ['a wrong checksum', [FIRST.subarray(0, -4), hex('00000000')], 'its zstd data is damaged'],
    ['a wrong checksum in a later frame', [FIRST, EMPTY.subarray(0, -1), hex('00')], 'its zstd data is damaged'],
  ])('with %s is refused', async (_name, frames, reason) => {
    for (const chunks of chunkings(Buffer.concat(frames))) await expect(buffer(read(chunks))).rejects.toThrow(reason)
  })

  test('passes on an error of its source', async () => {
    const failing = async function* (): AsyncGenerator<Buffer> {
      yield SECOND.subarray(0, -1)
      throw new Error('the disk failed')
    }
    await expect(buffer(read(failing()))).rejects.toThrow('the disk failed')
  })

  test('closes its source if the reader stops early', async () => {
    const source = new Readable({ read: () => {} })
    source.push(Buffer.concat([SECOND, FIRST]))
    const chunks = read(source)
    await chunks.next()
    await chunks.return(undefined)
    expect(source.destroyed).toBe(true)
  })
})
