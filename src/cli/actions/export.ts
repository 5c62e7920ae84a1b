// export: writes all keys with a prefix as one JSON object per line. Memory usage does not depend on their number.
import { open, rm } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { messageOf } from '../../base/errors.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import { ClientError } from '../../client/errors.ts'
import type { KeyValueStore } from '../../client/key-values.ts'
import { Keys } from '../../client/keys.ts'
import type { StoredEntry } from '../../client/stored-entry.ts'
import { ITERATE_LIMIT_MAX } from '../../contract/limits.ts'
import { textFlag } from '../arguments.ts'
import { CommandFailure, invalidArgument } from '../command.ts'
import type { CommandContext } from '../command.ts'
import { errorText } from '../error-text.ts'
import { STDIO } from '../file-input.ts'
import { entriesText, showingProgress } from '../output.ts'

const NEWLINE = 0x0a
/** An export contains the data of a tenant, so only its owner can read it. */
const FILE_MODE = 0o600
const TAIL_BYTES = 64 * 1024
const LINE_START = '{"key":"'

export async function exportEntries(context: CommandContext, store: KeyValueStore): Promise<void> {
  const { output } = context
  const [path = STDIO] = context.args
  const isResumed = context.flags.resume === true
  const written = textFlag(context, 'prefix')
  const file = path === STDIO ? undefined : await openTarget(path, isResumed)
  let last = file?.lastKey ?? textFlag(context, 'after')
  let count = 0
  const signal = context.interruption()
  const writeAll = async (prefix: string): Promise<void> => {
    for (;;) {
      // The last key can belong to an earlier prefix.
      const after = written === undefined && last?.startsWith(prefix) === false ? undefined : last
      const page = await store.entries(prefix, { after, limit: ITERATE_LIMIT_MAX, signal })
      const lines = Buffer.from(page.entries.map(lineOf).join(''))
      if (file === undefined) output.write(lines)
      else await file.handle.appendFile(lines)
      await output.drained()
      count += page.entries.length
      last = page.entries.at(-1)?.key ?? last
      if (page.next === null) return
    }
  }
  const work = async (): Promise<void> => {
    const prefixes = written === undefined ? await readablePrefixes(context, signal) : [written]
    for (const prefix of prefixes) {
      const isDone =
        written === undefined && last !== undefined && !last.startsWith(prefix) && compare(prefix, last) < 0
      if (!isDone) await writeAll(prefix)
    }
  }
  try {
    await showingProgress(output, () => entriesText(count), work)
    await file?.handle.sync()
  } catch (error) {
    if (count === 0 && !isResumed && !signal.aborted) {
      if (file !== undefined) await rm(path)
      throw error
    }
    const rest = file === undefined ? `--after ${shellQuoted(last ?? '')}` : '--resume'
    const reason = signal.aborted ? 'interrupted' : errorText(error)
    const lines = [`Error: ${reason}`, `Exported ${entriesText(count)}. To continue, run the same command with ${rest}`]
    throw new CommandFailure(lines, signal.aborted ? {} : { cause: error })
  } finally {
    await file?.handle.close()
  }
  if (file === undefined) return
  context.result([{ text: `Exported ${entriesText(count)} to ${path}.`, color: 'bright-green' }], { entries: count })
}

/** What the API key can read, in the order of the keys. An empty prefix means all keys. */
async function readablePrefixes(context: CommandContext, signal: AbortSignal): Promise<readonly string[]> {
  const own = new Keys(context.http()).own({ signal })
  const { keyPrefixes } = await own.catch((error: unknown) => {
    // An older node may not know this request.
    if (error instanceof ClientError && error.facts.status !== undefined) return { keyPrefixes: null }
    throw error
  })
  if (keyPrefixes === null) return ['']
  context.inform('The API key can only read some of the keys', { prefixes: keyPrefixes.join(' ') })
  const isCovered = (prefix: string): boolean => keyPrefixes.some((one) => one !== prefix && prefix.startsWith(one))
  return [...new Set(keyPrefixes)].filter((prefix) => !isCovered(prefix)).toSorted(compare)
}

/** Compares keys like the server, byte by byte. */
const compare = (one: string, other: string): number => Buffer.compare(Buffer.from(one), Buffer.from(other))

function lineOf({ key, value, encoding, expiresAt }: StoredEntry): string {
  return `${JSON.stringify({ key, value, encoding, expires_at: expiresAt ?? undefined })}\n`
}

interface Target {
  readonly handle: FileHandle
  /** The last key that an earlier export wrote. */
  readonly lastKey: string | undefined
}

/** Creates a file, or opens it after its last complete line. Never overwrites anything. */
async function openTarget(path: string, isResumed: boolean): Promise<Target> {
  try {
    const lastKey = isResumed ? await lastKeyOf(path) : undefined
    return { handle: await open(path, isResumed ? 'a' : 'ax', FILE_MODE), lastKey }
  } catch (error) {
    const isThere = (error as NodeJS.ErrnoException).code === 'EEXIST'
    const reason = isThere ? 'it exists. To continue an interrupted export, add --resume' : messageOf(error)
    throw invalidArgument(`cannot write ${path}: ${reason}`)
  }
}

/** The last key in an earlier export. Deletes an incomplete line after it, but nothing from any other file. */
async function lastKeyOf(path: string): Promise<string | undefined> {
  const handle = await open(path, 'r+')
  try {
    const { line, end, rest } = await lastLine(handle)
    const isExport = line === '' || line.startsWith(LINE_START)
    if (!isExport || !LINE_START.startsWith(rest)) throw new Error('it is not an export')
    const lastKey = line === '' ? undefined : (JSON.parse(line) as { readonly key: string }).key
    await handle.truncate(end)
    return lastKey
  } finally {
    await handle.close()
  }
}

/** The last complete line, where it ends, and how the incomplete line after it begins. */
async function lastLine(handle: FileHandle): Promise<{ line: string; end: number; rest: string }> {
  const { size } = await handle.stat()
  for (let tailBytes = TAIL_BYTES; ; tailBytes *= 2) {
    const start = Math.max(0, size - tailBytes)
    const tail = Buffer.alloc(size - start)
    await handle.read(tail, 0, tail.length, start)
    const end = tail.lastIndexOf(NEWLINE)
    const before = end < 1 ? -1 : tail.lastIndexOf(NEWLINE, end - 1)
    if (before !== -1 || start === 0) {
      const rest = tail.toString('utf8', end + 1, end + 1 + LINE_START.length)
      return { line: tail.toString('utf8', before + 1, Math.max(0, end)), end: start + end + 1, rest }
    }
  }
}
