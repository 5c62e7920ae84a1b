// Checks all files of a LevelDB database before it is used. LevelDB does not verify checksums when it reads a table, and the packages on
// top of it have no option for that. If a key were damaged, it would simply not be found.
import { access, readFile, readdir, rm, truncate } from 'node:fs/promises'
import path from 'node:path'
import { MalformedBytes } from '../../base/byte-codec.ts'
import { InsiError } from '../../base/errors.ts'
import { systemClock } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { silentLog } from '../../base/log.ts'
import type { Log } from '../../base/log.ts'
import { missingAsUndefined } from '../../base/files.ts'
import { correctLogs, damagedLogs } from './log-file.ts'
import { readManifest } from './manifest.ts'
import { checkSteps, checkTable } from './table-file.ts'

/** Number of tables read ahead, so that the disk is busy while a checksum is computed. */
const READ_AHEAD_COUNT = 4
const PROGRESS_INTERVAL_MS = 5_000

export interface CheckOptions {
  /** Measures the speed of the disk, during the check and afterward. */
  readonly clock?: Pick<Clock, 'monotonicMs'> | undefined
  readonly log?: Log
  /** Called after each table. */
  readonly onProgress?: ((text: string) => void) | undefined
  /** The replica's log may be damaged too, so correct flipped bits in the write-ahead logs before truncating them. */
  readonly isLastCopy?: boolean
}

/**
 * Checks the database in `directory`. Logs its progress if this takes a long time. Throws InsiError STATE_CORRUPT with the name of the
 * damaged file. If only the write-ahead logs are damaged, truncates them instead.
 */
export async function checkDatabase(directory: string, options: CheckOptions): Promise<void> {
  const { clock = systemClock, isLastCopy = false, log = silentLog } = options
  if (await isNew(directory)) return
  const { tables, logNumber } = await named('the manifest', () => readManifest(directory))
  if (logNumber > 0)
    await named(levelFileName(logNumber, 'log'), () => access(path.join(directory, levelFileName(logNumber, 'log'))))
  const rest = [...tables.keys()].map((number) => levelFileName(number, 'ldb'))
  const tableCount = rest.length
  let toldMs = clock.monotonicMs()
  const checkNext = async (): Promise<void> => {
    for (let name = rest.pop(); name !== undefined; name = rest.pop()) {
      await named(name, async () => checkTable(await readFile(path.join(directory, name))))
      options.onProgress?.(`${tableCount - rest.length} of ${tableCount} tables checked`)
      if (clock.monotonicMs() - toldMs < PROGRESS_INTERVAL_MS) continue
      toldMs = clock.monotonicMs()
      log.info({ checkedCount: tableCount - rest.length, tableCount }, 'checking the database tables')
    }
  }
  await Promise.all(Array.from({ length: READ_AHEAD_COUNT }, checkNext))
  if (isLastCopy) await correctLogs(directory, logNumber)
  // LevelDB would skip what is damaged, write the rest to a table, and delete the logs. The missing changes could then not be replayed.
  for (const { fault, name, soundBytes } of await damagedLogs(directory, logNumber)) {
    log.warn({ name, fault }, 'the latest changes to the state are damaged, and are replayed from the replication log')
    await truncate(path.join(directory, name), soundBytes)
  }
}

/**
 * Deletes tables that the manifest does not contain. LevelDB would do this too, but only after it has written new files. Does nothing if the
 * manifest is damaged or missing.
 */
export async function removeUnusedTables(directory: string): Promise<void> {
  const files = await readManifest(directory).catch(() => null)
  if (files === null) return
  for (const name of await readdir(directory)) {
    if (name.endsWith('.ldb') && !files.tables.has(Number.parseInt(name, 10))) await rm(path.join(directory, name))
  }
}

/** If CURRENT does not exist, LevelDB creates an empty database and deletes the files of the old one. */
async function isNew(directory: string): Promise<boolean> {
  const names = await readdir(directory).catch((): string[] => [])
  return !names.some((name) => name === 'CURRENT' || /\.(ldb|log)$/.test(name))
}

/** Their numbers. Throws InsiError STATE_CORRUPT. */
export async function tablesInUse(directory: string): Promise<ReadonlySet<number>> {
  return new Set((await named('the manifest', () => readManifest(directory))).tables.keys())
}

/**
 * Checks the tables of a database that is in use. Calls `onChecked` with the size of each table and waits for it. Throws InsiError
 * STATE_CORRUPT.
 */
export async function checkTablesInUse(
  directory: string,
  tables: ReadonlySet<number>,
  onChecked: (sizeBytes: number, tableCount: number) => Promise<void>,
): Promise<void> {
  for (const number of tables) {
    const name = levelFileName(number, 'ldb')
    // A compaction may have replaced the table in the meantime.
    const file = await readFile(path.join(directory, name)).catch(missingAsUndefined)
    if (file === undefined) continue
    await named(name, async () => {
      for (const _step of checkSteps(file)) await new Promise(setImmediate)
    })
    await onChecked(file.length, tables.size)
  }
}

export function levelFileName(number: number, extension: 'ldb' | 'log'): string {
  return `${String(number).padStart(6, '0')}.${extension}`
}

async function named<Result>(name: string, check: () => Promise<Result>): Promise<Result> {
  try {
    return await check()
  } catch (error) {
    if (!isMissing(error) && !(error instanceof MalformedBytes)) throw error
    const reason = isMissing(error) ? 'it is missing' : (error as Error).message
    throw new InsiError('STATE_CORRUPT', `The database is damaged: ${name}: ${reason}.`, { cause: error })
  }
}

function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ENOENT'
}
