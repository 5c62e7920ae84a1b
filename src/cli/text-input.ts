// Reads text that other programs have written. It can be compressed with gzip or Zstandard.
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { unzstd } from '../archive/formats/zstd-frames.ts'
import { decoderFor } from '../base/file-text.ts'
import { peek } from '../base/peek.ts'

const GZIP_START = '\x1f\x8b'
const ZSTD_START = '\x28\xb5\x2f'
const START_BYTES = 3
const NEWLINE = 0x0a

/** How the files begin that people pass by mistake. Completes "the file is …". */
const OTHER_FORMATS: readonly (readonly [start: RegExp, problem: string])[] = [
  // oxlint-disable-next-line no-control-regex
  [/^(PK\x03|BZh|\xfd7z|7z\xbc)/, 'a spreadsheet, or packed with ZIP, bzip2, xz or 7-Zip. Save or unpack it as text'],
  [
    /^(REDIS\d{4}|VALKEY\d{3}|(#TS:\d+\r\n)?\*\d+\r\n\$\d+\r\n|file \S+ seq \d+)/,
    'an RDB or AOF file of Redis. Load it into a server, and import from there. See "Choose the source" in docs/reference/IMPORT-REFERENCE.md',
  ],
  [/^.?\0/s, 'binary, or UTF-16 without a byte order mark. Save it as UTF-8'],
]

export async function* textOf(file: AsyncIterable<Buffer>): AsyncGenerator<string, void> {
  const { first, all } = await peek(file, (chunks) => Buffer.concat(chunks).length >= START_BYTES)
  const bytes = Buffer.concat(first)
  const start = bytes.toString('latin1')
  const problem = OTHER_FORMATS.find(([pattern]) => pattern.test(start))?.[1]
  if (problem !== undefined) throw new Error(`the file is ${problem}`)
  if (start.startsWith(GZIP_START)) yield* textOf(pipeline(all, createGunzip(), () => {}))
  else if (start.startsWith(ZSTD_START))
    yield* textOf(unzstd(all, (reason) => new Error(`the file cannot be unpacked: ${reason}`)))
  else yield* decoded(all, decoderFor(bytes, { fatal: true }))
}

/** Decodes one line at a time, so that an error can name it. */
async function* decoded(chunks: AsyncIterable<Buffer>, decoder: TextDecoder): AsyncGenerator<string, void> {
  // In little-endian UTF-16, a zero follows the byte of a line break.
  const breakBytes = decoder.encoding === 'utf-16le' ? 2 : 1
  let line = 1
  const decode = (bytes?: Buffer): string => {
    try {
      return decoder.decode(bytes, { stream: bytes !== undefined })
    } catch (cause) {
      throw new Error(
        `line ${line} is not ${decoder.encoding.toUpperCase()}. Save the file as UTF-8 ("CSV UTF-8" in Excel), and write binary values as base64, with "encoding":"base64"`,
        { cause },
      )
    }
  }
  for await (const chunk of chunks) {
    let text = ''
    for (let start = 0, end = 0; start < chunk.length; start = end) {
      const found = chunk.indexOf(NEWLINE, start)
      end = found === -1 ? chunk.length : found + breakBytes
      const piece = decode(chunk.subarray(start, end))
      if (piece.includes('\n')) line += 1
      text += piece
    }
    yield text
  }
  yield decode()
}
