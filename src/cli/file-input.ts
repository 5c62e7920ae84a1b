// Reads files and stdin: as bytes, or as a command's value.
import { isUtf8 } from 'node:buffer'
import { createReadStream, fstatSync, open } from 'node:fs'
import { Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { promisify } from 'node:util'
import { messageOf } from '../base/errors.ts'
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
export function readChunks(
  context: CommandContext,
  path: string,
  what: string,
  interruption?: () => AbortSignal,
): AsyncGenerator<Buffer, void> {
  return readAs((chunks) => chunks, context, path, what, interruption)
}

/** Like `readChunks`, with a conversion whose errors also name the file. */
export async function* readAs<Piece>(
  converted: (chunks: AsyncIterable<Buffer>) => AsyncIterable<Piece>,
  ...[context, path, what, interruption]: Parameters<typeof readChunks>
): AsyncGenerator<Piece, void> {
  if (path === STDIO && context.input.isTerminal) {
    context.output.complain(`Reading ${what} from the terminal. Press Ctrl-D to finish.`)
  }
  try {
    yield* converted(path === STDIO ? context.input.chunks(interruption?.()) : await openFile(path, interruption))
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

/** A command's value: an argument, the file in --file, or stdin if the argument is `-`. */
export async function valueArgument(context: CommandContext, index: number): Promise<Value> {
  const file = textFlag(context, 'file')
  if (file === undefined && argument(context, index) !== STDIO) return argument(context, index)
  const bytes = await buffer(readChunks(context, file ?? STDIO, 'the value'))
  return isUtf8(bytes) ? bytes.toString('utf8') : bytes
}
