// The blob commands.
import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import type { Stats } from 'node:fs'
import { stat } from 'node:fs/promises'
import path from 'node:path'
import { pipeline } from 'node:stream/promises'
import { systemClock } from '../../base/clock.ts'
import { InsiError, messageOf } from '../../base/errors.ts'
import { mediaTypeOf } from '../../base/media-type.ts'
import { Blobs } from '../../client/blobs.ts'
import type { KeysPage } from '../../client/key-pages.ts'
import type { FileBody } from '../../client/transport/transport.ts'
import { BLOBS, BLOB_WATCH_FRAME } from '../../contract/blob-routes.ts'
import { ITERATE_LIMIT_MAX } from '../../contract/limits.ts'
import { CommandFailure, argument, succeed } from '../command.ts'
import type { CommandContext } from '../command.ts'
import { STDIO, readChunks } from '../file-input.ts'
import { isReplaceable, writeInPlace, writeWhole } from '../file-output.ts'
import { orRemark } from '../output.ts'
import { row } from '../row.ts'
import { deleteKeys, printGroups, printKeys, watchKeys } from './key-values.ts'

const MIB = 1024 * 1024
const PROGRESS_INTERVAL_MS = 100

export async function upload(context: CommandContext): Promise<void> {
  const [key, file] = [argument(context, 0), argument(context, 1)]
  const overwrite = context.flags.overwrite === true
  const type = mediaTypeOf(file)
  const headers = headersOf(context)
  const blobs = new Blobs(context.http())
  const found = file === STDIO ? null : await statOf(file)
  // The size of a pipe is not known, and files in /proc pretend to be empty.
  if (found?.isFile() !== true || found.size === 0) {
    const signal = context.interruption()
    const stream = () =>
      withProgress(
        context,
        readChunks(context, file, 'the file', () => signal),
      )
    const piped = { size: null, type, stream }
    await blobs.set(key, piped, { overwrite, signal, ...headers }).catch((error: unknown) => {
      if (!signal.aborted) throw error
      context.endBySignal?.()
      throw new CommandFailure(['Error: interrupted'])
    })
    return succeed(context)
  }
  // Running the same command again resumes an interrupted upload, unless the file has changed.
  const identity = [key, path.resolve(file), ...Object.entries(headers).filter(([, value]) => value !== undefined)]
  const upload = createHash('sha256').update(JSON.stringify(identity)).digest('hex')
  const content = { ...contentOf(context, file, found.size), type }
  await blobs.set(key, content, { overwrite, upload, ...headers })
  succeed(context)
}

function headersOf({ flags }: CommandContext) {
  return {
    contentDisposition: flags['content-disposition']?.toString(),
    cacheControl: flags['cache-control']?.toString(),
    contentLanguage: flags['content-language']?.toString(),
  }
}

export async function copy(context: CommandContext): Promise<void> {
  const contentType = context.flags['content-type']?.toString()
  const options = { overwrite: context.flags.overwrite === true, contentType, ...headersOf(context) }
  await new Blobs(context.http()).copy(argument(context, 0), argument(context, 1), options)
  succeed(context)
}

export async function move(context: CommandContext): Promise<void> {
  const options = { overwrite: context.flags.overwrite === true }
  await new Blobs(context.http()).move(argument(context, 0), argument(context, 1), options)
  succeed(context)
}

async function statOf(file: string): Promise<Stats> {
  const found = await stat(file).catch((error: unknown) => {
    throw notOpened(file, messageOf(error))
  })
  if (found.isDirectory()) throw notOpened(file, 'is a directory')
  return found
}

/** The file's content up to its current size. The client first reads all of it, and then sends slices. */
function contentOf(
  context: CommandContext,
  file: string,
  fileBytes: number,
  startBytes = 0,
  label = 'Reading: ',
): FileBody {
  const range = { start: startBytes, end: fileBytes - 1, highWaterMark: MIB / 4 }
  return {
    size: fileBytes - startBytes,
    stream: () => withProgress(context, createReadStream(file, range), { fileBytes, label, startBytes }),
    slice: (start) => contentOf(context, file, fileBytes, startBytes + start, ''),
  }
}

function notOpened(file: string, reason: string): CommandFailure {
  const cause = new InsiError('INVALID_ARGUMENT', `open ${file}: ${reason}`)
  return new CommandFailure([`Error: ${cause.message}`], {
    cause,
    log: { level: 'ERROR', message: 'Failed to open file' },
  })
}

export async function download(context: CommandContext): Promise<void> {
  const [key, out] = [argument(context, 0), argument(context, 1)]
  const content = await new Blobs(context.http()).get(key)
  if (content === undefined) {
    const cause = new InsiError('KEY_NOT_FOUND', 'key not found')
    throw new CommandFailure([`Error: ${context.output.isTerminal ? 'File' : 'Blob'} '${key}' not found.`], { cause })
  }
  if (out === STDIO) {
    return pipeline(content, process.stdout, { end: false }).catch((error: NodeJS.ErrnoException) => {
      // The reader stopped early, as `head` does.
      if (error.code !== 'EPIPE') throw error
    })
  }
  // Opening a pipe blocks until someone reads it, and cannot be canceled, so Ctrl-C has to end the process. The device may be stdout.
  if (!(await isReplaceable(out))) return writeInPlace(out, withProgress(context, content))
  const signal = context.interruption()
  await writeWhole(out, withProgress(context, content), signal).catch((error: unknown) => {
    throw signal.aborted ? new CommandFailure(['Error: interrupted']) : error
  })
  succeed(context)
}

export async function remove(context: CommandContext): Promise<void> {
  await new Blobs(context.http()).delete(argument(context, 0))
  succeed(context)
}

export function deleteRange(context: CommandContext): Promise<void> {
  const blobs = new Blobs(context.http())
  const count = async (prefix: string): Promise<number> => {
    let sum = 0
    for await (const found of blobs.groups(prefix)) sum = found.reduce((all, { keys }) => all + keys, 0)
    return sum
  }
  return deleteKeys(context, { count, deleteRange: blobs.deleteRange.bind(blobs) })
}

export function iterate(context: CommandContext): Promise<void> {
  const list = (page: KeysPage) => new Blobs(context.http()).keys(argument(context, 0), page)
  const remark = context.output.isTerminal ? 'No file has this prefix.' : 'No blob keys found matching prefix.'
  return printKeys(context, list, remark)
}

export async function entries(context: CommandContext): Promise<void> {
  const blobs = new Blobs(context.http())
  let after: string | undefined
  do {
    const page = await blobs.entries(argument(context, 0), { after, limit: ITERATE_LIMIT_MAX })
    context.result(
      page.blobs.map(({ key, size }) => row(key, String(size))),
      BLOBS.entries.output.toWire(page),
    )
    await context.output.drained()
    after = page.next ?? undefined
  } while (after !== undefined)
}

export const groups = (context: CommandContext): Promise<void> => printGroups(context, new Blobs(context.http()))

export function watch(context: CommandContext): Promise<void> {
  return watchKeys(context, new Blobs(context.http()), (_, frame) => {
    const lines = frame.changes.map(({ key, size, type = '' }) =>
      row(String(frame.revision), ...(size === null ? ['delete', key] : ['set', key, String(size), type])),
    )
    context.result(lines, BLOB_WATCH_FRAME.toWire(frame))
  })
}

export async function uploads(context: CommandContext): Promise<void> {
  const found = await context.http().ask(BLOBS.uploads, { prefix: context.args[0] })
  const lines = found.map(({ key, receivedBytes, size, upload: id }) =>
    row(key, id, String(receivedBytes), String(size)),
  )
  context.result(orRemark(lines, 'No unfinished uploads found.'), BLOBS.uploads.output.toWire(found))
}

export async function cancel(context: CommandContext): Promise<void> {
  await context.http().ask(BLOBS.cancel, { key: argument(context, 0), upload: context.args[1] })
  succeed(context)
}

/** Shows on a terminal how much of `source` has been read. */
async function* withProgress(
  { output }: CommandContext,
  source: AsyncIterable<Uint8Array>,
  {
    fileBytes,
    label = '',
    startBytes = 0,
  }: { readonly fileBytes?: number; readonly label?: string; readonly startBytes?: number } = {},
): AsyncGenerator<Uint8Array> {
  let doneBytes = startBytes
  // Each part of an upload may take less than the interval.
  let shownAtMs = startBytes > 0 ? -Infinity : systemClock.monotonicMs()
  try {
    for await (const chunk of source) {
      yield chunk
      doneBytes += chunk.length
      if (systemClock.monotonicMs() - shownAtMs < PROGRESS_INTERVAL_MS) continue
      shownAtMs = systemClock.monotonicMs()
      const share =
        fileBytes === undefined
          ? ''
          : ` of ${Math.ceil(fileBytes / MIB)} (${Math.floor((100 * doneBytes) / fileBytes)}%)`
      output.progress(`${label}${Math.floor(doneBytes / MIB)}${share} MiB`)
    }
  } finally {
    output.progress('')
  }
}
