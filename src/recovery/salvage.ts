// Salvages the damaged state of a node from its own files, either on startup or with `insid repair`.
import { writeFile } from 'node:fs/promises'
import path from 'node:path'
import { systemClock } from '../base/clock.ts'
import { readRemains } from '../replication/log/log-remains.ts'
import { salvageState } from '../state/salvage/salvage.ts'
import type { SalvageReport } from '../state/salvage/salvage.ts'
import { NodeDisk } from '../storage/node-disk.ts'
import { LOG_DIRECTORY, openDamagedState } from './node-files.ts'

/** Stored in the data directory and not in the log, because it contains tenants' keys. */
const REPORT_FILE = 'lost.txt'

export interface Salvage extends Pick<SalvageReport, 'losses' | 'lossCount' | 'isIncomplete' | 'isExact'> {
  /** The database's damaged files. */
  readonly faults: readonly string[]
  /** True if the damaged state has been replaced. */
  readonly isDone: boolean
  /** Lists what was lost. Only written if the state has been replaced. */
  readonly reportFile: string
}

/** True if all user data was salvaged. Unless the result is exact, derived data may still differ. */
function isLossless({ isIncomplete, lossCount }: Pick<Salvage, 'isIncomplete' | 'lossCount'>): boolean {
  return lossCount === 0 && !isIncomplete
}

/**
 * Reads all readable data from a stopped node's state in `directory`. If `isAccepted` returns true, replaces the state with it. Keeps the
 * damaged files if anything is lost. Rejects with InsiError STATE_CORRUPT if nothing can be read, or STORAGE_FAILED.
 */
export async function salvage(
  directory: string,
  isAccepted: (found: Omit<Salvage, 'isDone'>) => boolean,
): Promise<Salvage> {
  const { baseIndex: appliedIndexMin } = await readRemains(
    new NodeDisk(directory),
    LOG_DIRECTORY,
    Number.POSITIVE_INFINITY,
  )
  const { stores, report: copied } = await openDamagedState(directory)
  try {
    const report = await salvageState(stores.current(), await stores.beginReplacement(), {
      appliedIndexMin,
      nowMs: systemClock.nowMs(),
    })
    const reportFile = path.join(directory, REPORT_FILE)
    const { losses, lossCount } = report
    const isIncomplete = report.isIncomplete || copied.isIncomplete
    const isExact = report.isExact && !copied.isIncomplete
    const found = { losses, lossCount, isIncomplete, isExact, faults: copied.faults, reportFile }
    if (!isAccepted(found)) return { ...found, isDone: false }
    if (isLossless(found)) stores.dropDamaged()
    if (lossCount > 0) await writeFile(reportFile, `${losses.join('\n')}\n`, { mode: 0o600, flush: true })
    await stores.commitReplacement()
    return { ...found, isDone: true }
  } finally {
    await stores.close()
  }
}
