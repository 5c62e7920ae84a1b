// Finds out whether a node can use its backup location. The archiver's success does not show that, because it has its own user and keys.
// The headers that it reads also show whether the newest data is encrypted.
import { pipeline } from 'node:stream/promises'
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { durationText } from '../../base/time-text.ts'
import { UnusableKey } from '../../config/backup-keys.ts'
import { isDenied, isMissingDirectory, isMissingObject } from '../archive.ts'
import type { Archive } from '../archive.ts'
import { HISTORY_FOLDER, checkpointOf, readHistory } from '../catalog/history.ts'
import { LOG_FOLDER, objectName } from '../catalog/log-catalog.ts'
import { sampleLog, tailOfLog } from '../catalog/long-log.ts'
import { decrypted, hasAgeHeader, peekHeader } from '../formats/encryption.ts'
import type { AccessFault } from './location-watch.ts'

/** The pause doubles, because most mistakes are made during the setup, and requests to S3 cost money. */
const PAUSE_MS = { first: 5_000, retry: 30_000, max: 600_000 }
const ANSWER_MS_MAX = 60_000

export interface AccessDeps {
  readonly clock: Clock
  readonly open: () => Promise<Archive>
  readonly nodeId: string
  /** The first characters of the cluster ID. */
  readonly cluster: string
  /** What the node must be able to do with the newest data. */
  readonly data: 'nothing' | 'open' | 'decrypt'
  /** Whether the node must store its last writes when it stops. */
  readonly mustWrite: boolean
  /** Whether an archiver has reported data that must be in this location. */
  readonly expectsLog: () => boolean
  readonly report: (fault: AccessFault | null) => void
  readonly reportEncryption: (isEncrypted: boolean) => void
}

/** Runs until `signal` makes it reject. There is only one check at a time, so a share that hangs does not use up the threads. */
export async function watchAccess(deps: AccessDeps, signal: AbortSignal): Promise<never> {
  const { clock, report } = deps
  let hasFailed = false
  // The first backup must not go unnoticed for long.
  let awaitsData = deps.data !== 'nothing'
  const reportEncryption = (isAllEncrypted: boolean): void => {
    awaitsData = false
    deps.reportEncryption(isAllEncrypted)
  }
  for (let pauseMs = PAUSE_MS.first; ;) {
    const answered = new AbortController()
    delay(clock, ANSWER_MS_MAX, AbortSignal.any([signal, answered.signal])).then(
      () => report({ cannot: 'read', reason: `it has not answered for ${durationText(ANSWER_MS_MAX)}` }),
      () => {},
    )
    const fault = await checkAccess({ ...deps, reportEncryption })
    answered.abort()
    if (fault === null || fault.isCertain || hasFailed) report(fault)
    hasFailed = fault !== null
    pauseMs = Math.min(pauseMs, hasFailed || awaitsData ? PAUSE_MS.retry : PAUSE_MS.max)
    await delay(clock, pauseMs, signal)
    pauseMs *= 2
  }
}

/** A fault that is not certain may be a short outage of the storage. */
async function checkAccess(deps: AccessDeps): Promise<(AccessFault & { readonly isCertain: boolean }) | null> {
  const { cluster, data, mustWrite, nodeId } = deps
  const expectsLog = deps.expectsLog()
  let cannot: AccessFault['cannot'] = 'read'
  try {
    const archive = await deps.open()
    const backup = (await archive.list()).findLast((one) => one.cluster === cluster)
    const { marks, records } = await readHistory(archive)
    const log = archive.folder(LOG_FOLDER)
    const { isAll, objects } = await sampleLog(log, `${cluster}-`)
    if (expectsLog && isAll && objects.length === 0)
      return { cannot: 'find', reason: 'the archiver stores the log somewhere else', isCertain: false }
    if (data !== 'nothing') {
      const checkpoint = checkpointOf(marks.filter((mark) => mark.cluster === cluster))
      const end = (isAll ? objects : await tailOfLog(log, cluster, checkpoint)).at(-1)
      // Older data may have a key that is no longer needed.
      const isLogNewer = end !== undefined && (backup === undefined || end.timeMs >= Date.parse(backup.createdAt))
      const found = [
        backup && (await readStart(archive, backup.name, data === 'decrypt' && !isLogNewer)),
        end && (await readStart(log, objectName(end), data === 'decrypt' && isLogNewer)),
      ].filter((one) => one !== undefined)
      if (found.length > 0) deps.reportEncryption(!found.includes(false))
    }
    cannot = 'write to'
    // A cluster leaves no files in a location that has not admitted it.
    if (mustWrite && records.some((record) => record.cluster === cluster))
      await probe(archive.folder(HISTORY_FOLDER), `.${encodeURIComponent(nodeId)}.probe`)
    return null
  } catch (error) {
    const isCertain = isDenied(error) || error instanceof UnusableKey
    const reason = messageOf(error).replace(/\.$/, '')
    return { cannot: isMissingDirectory(error) ? 'find' : cannot, reason, isCertain }
  }
}

/** Resolves with whether the object is encrypted, or with undefined if it is gone. */
async function readStart(folder: Archive, name: string, mustDecrypt: boolean): Promise<boolean | undefined> {
  // An idle archiver keeps replacing its last segment.
  const file = await folder
    .read(name)
    .catch((error: unknown) => (isMissingObject(error) ? null : Promise.reject(error)))
  if (file === null) return undefined
  try {
    const header = await peekHeader(file)
    if (mustDecrypt) await hasAgeHeader(decrypted(header.all))
    return header.isEncrypted
  } finally {
    file.destroy()
  }
}

async function probe(folder: Archive, name: string): Promise<void> {
  await folder.write(
    name,
    (target) => pipeline(['\n'], target),
    async () => 0,
  )
  // Storing the last writes needs no permission to delete.
  await folder.remove(name).catch(() => {})
}
