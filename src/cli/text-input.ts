// Reads text that other programs have written. It can be compressed with gzip or Zstandard.
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { unzstd } from '../archive/formats/zstd-frames.ts'
import { decoderFor } from '../base/file-text.ts'
import { peek } from '../base/peek.ts'

const GZIP_START = '\x1f\x8b'
const ZSTD_START = '\x28\xb5\x2f'
const START_BYTES = 3
const LINE_BREAK = /\r\n?|\n/g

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
  else yield* decoded(all, () => decoderFor(bytes, { fatal: true }))
}

/** An error names its line. To find that, a second decoder stays one chunk behind, and then reads that chunk byte by byte. */
async function* decoded(chunks: AsyncIterable<Buffer>, createDecoder: () => TextDecoder): AsyncGenerator<string, void> {
  const [decoder, behind] = [createDecoder(), createDecoder()]
  let line = 1
  let isAfterReturn = false
  const countLines = (bytes: Uint8Array): void => {
    const text = behind.decode(bytes, { stream: true })
    if (text === '') return
    line += (text.match(LINE_BREAK)?.length ?? 0) - Number(isAfterReturn && text.startsWith('\n'))
    isAfterReturn = text.endsWith('\r')
  }
  const decode = (bytes?: Buffer): string => {
    try {
      return decoder.decode(bytes, { stream: bytes !== undefined })
    } catch (cause) {
      try {
        for (const byte of bytes ?? []) countLines(Uint8Array.of(byte))
      } catch {
        // It has reached the same error.
      }
      throw new Error(
        `line ${line} is not ${decoder.encoding.toUpperCase()}. Save the file as UTF-8 ("CSV UTF-8" in Excel), and write binary values as base64, with "encoding":"base64"`,
        { cause },
      )
    }
  }
  for await (const chunk of chunks) {
    yield decode(chunk)
    countLines(chunk)
  }
  yield decode()
}
