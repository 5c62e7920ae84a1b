// Reads files and stdin: as bytes, as a command's value, or as text that other programs have written.
import { isUtf8 } from 'node:buffer'
import { createReadStream, fstatSync, open } from 'node:fs'
import { Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { promisify } from 'node:util'
import { createGunzip } from 'node:zlib'
import { unzstd } from '../archive/formats/zstd-frames.ts'
import { messageOf } from '../base/errors.ts'
import { peek } from '../base/peek.ts'
import type { Value } from '../client/bytes.ts'
import { textFlag } from './arguments.ts'
import { argument, invalidArgument } from './command.ts'
import type { CommandContext } from './command.ts'

/** Means stdin, or stdout if the command writes a file. */
export const STDIO = '-'

/** The name of a file for messages. */
export const fileName = (path: string): string => (path === STDIO ? 'stdin' : path)

/**
 * The content of a file, or of stdin for `-`. `what` is what a person should type. `interruption` is called once the file is open: opening a
 * pipe waits for its writer, which cannot be canceled, so Ctrl-C has to end the process until then.
 */
export async function* readChunks(
  context: CommandContext,
  path: string,
  what: string,
  interruption?: () => AbortSignal,
  decoded = (chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> => chunks,
): AsyncGenerator<Buffer, void> {
  if (path === STDIO && context.input.isTerminal) {
    context.output.complain(`Reading ${what} from the terminal. Press Ctrl-D to finish.`)
  }
  try {
    yield* decoded(path === STDIO ? context.input.chunks(interruption?.()) : await openFile(path, interruption))
  } catch (error) {
    throw invalidArgument(`cannot read ${fileName(path)}: ${messageOf(error)}`)
  }
  // Ctrl-C also ends the writer of a pipe, so this end may not be the real one. Node.js handles a pending signal within two turns.
  await nextTurn()
  await nextTurn()
}

async function openFile(path: string, interruption?: () => AbortSignal): Promise<AsyncIterable<Buffer>> {
  const fd = await promisify(open)(path, 'r')
  const options = { fd, signal: interruption?.() }
  // Only a socket can stop reading from an idle pipe.
  return fstatSync(fd).isFIFO() ? new Socket(options) : createReadStream(path, options)
}

/** Like `readChunks`, but for text that other programs may have written. See utf8Of(). */
export function readText(
  context: CommandContext,
  path: string,
  what: string,
  interruption?: () => AbortSignal,
): AsyncGenerator<Buffer, void> {
  return readChunks(context, path, what, interruption, utf8Of)
}

/** A command's value: an argument, the file in --file, or stdin if the argument is `-`. */
export async function valueArgument(context: CommandContext, index: number): Promise<Value> {
  const file = textFlag(context, 'file')
  if (file === undefined && argument(context, index) !== STDIO) return argument(context, index)
  const bytes = await buffer(readChunks(context, file ?? STDIO, 'the value'))
  return isUtf8(bytes) ? bytes.toString('utf8') : bytes
}

const GZIP_START = '1f8b'
const ZSTD_START = '28b52f'
/** What other compressed files and documents begin with. */
const PACKED_STARTS: readonly (readonly [start: string, name: string])[] = [
  ['504b03', 'a ZIP archive or a spreadsheet'],
  ['425a68', 'compressed with bzip2'],
  ['fd377a', 'compressed with xz'],
  ['377abc', 'a 7-Zip archive'],
]
const UTF8_MARK = 'efbbbf'
/** JSON starts with an ASCII character and contains no NUL, so UTF-16 can also be recognized without a mark. */
const UTF16_STARTS: readonly (readonly [start: RegExp, encoding: string])[] = [
  [/^(fffe|(?!00)..00)/, 'utf-16le'],
  [/^(feff|00(?!00)..)/, 'utf-16be'],
]
const START_BYTES = 3

/**
 * Converts a text file to UTF-8 without a byte order mark. It can be UTF-16, and compressed with gzip or Zstandard. Does not check whether
 * a file without a mark is UTF-8.
 */
export async function* utf8Of(file: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
  const { first, all } = await peek(file, (chunks) => Buffer.concat(chunks).length >= START_BYTES)
  const start = Buffer.concat(first).toString('hex', 0, START_BYTES)
  const utf16 = UTF16_STARTS.find(([pattern]) => pattern.test(start))?.[1]
  const packed = PACKED_STARTS.find(([beginning]) => beginning === start)?.[1]
  if (packed !== undefined) throw invalidArgument(`the file is ${packed}. Save or unpack it as text first`)
  if (start.startsWith(GZIP_START)) yield* utf8Of(pipeline(all, createGunzip(), () => {}))
  else if (start === ZSTD_START)
    yield* utf8Of(unzstd(all, (reason) => invalidArgument(`the file cannot be unpacked: ${reason}`)))
  else if (utf16 !== undefined) yield* transcoded(all, new TextDecoder(utf16, { fatal: true }))
  else yield* start === UTF8_MARK ? withoutStart(all) : all
}

async function* transcoded(chunks: AsyncIterable<Buffer>, decoder: TextDecoder): AsyncGenerator<Buffer, void> {
  for await (const chunk of chunks) yield Buffer.from(decoder.decode(chunk, { stream: true }))
  yield Buffer.from(decoder.decode())
}

async function* withoutStart(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
  let left = START_BYTES
  for await (const chunk of chunks) {
    yield chunk.subarray(left)
    left = Math.max(0, left - chunk.length)
  }
}
