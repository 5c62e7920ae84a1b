// `insid restore`, `replay` and `verify-backup`: restore a backup as a new cluster, make one from an archived log, or test one.
import { tmpdir } from 'node:os'
import { addAbortSignal } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { ArchiveError } from '../../archive/archive.ts'
import type { Intent } from '../../archive/catalog/origins.ts'
import { compressor, decompressed } from '../../archive/formats/compression.ts'
import { encrypted, peekHeader } from '../../archive/formats/encryption.ts'
import { IncomingBackup } from '../../archive/formats/incoming-backup.ts'
import { laterWrites, openLocation, openSource } from '../../archive/location.ts'
import { must } from '../../base/assert.ts'
import { systemClock } from '../../base/clock.ts'
import { InsiError, messageOf } from '../../base/errors.ts'
import { timeText } from '../../base/time-text.ts'
import { UnusableKey } from '../../config/backup-keys.ts'
import { processEnvironment } from '../../config/environment.ts'
import {
  restorePlan,
  drillLatest,
  restoreNode,
  restoredNode,
  drillRestore,
  planReplay,
  replayLog,
} from '../../recovery/recovery.ts'
import type { RestorePoint, Scratch } from '../../recovery/recovery.ts'
import { stopRequested } from '../program.ts'
import { listedTenants } from './listed-tenants.ts'
import { progressPrinter } from './progress.ts'
import { complain, highestUsedIndex, nextSteps } from './stopped-node.ts'
import type { StoppedNode } from './stopped-node.ts'

/**
 * `source` is the location as entered by the user. `cluster` is needed if it has backups of several clusters. Returns the exit code, which is
 * 0 if the node can be started.
 */
export async function restore(stopped: StoppedNode, source: string, flags: SourceFlags): Promise<number> {
  const target = restoredNode(stopped.loaded.config, stopped.nodeId)
  const point = pointOf(flags)
  const cluster = flags.cluster ?? null
  try {
    const found = await (point === null ? openSource(source, cluster) : planReplay(source, cluster, point))
    const planned: Intent = 'intent' in found ? found.intent : { askedMs: null, chosen: null, seen: {} }
    const usedThrough = await highestUsedIndex(stopped, source)
    const intent = { ...planned, usedThrough: Math.max(usedThrough, planned.usedThrough ?? 0) }
    const options = { intent, onProgress: progressPrinter(), tenants: await listedTenants(stopped.configPath) }
    const backup = 'intent' in found ? null : await IncomingBackup.begin(decompressed(await found.open()))
    const restored = await ('intent' in found
      ? restorePlan(target, found, options)
      : restoreNode(target, must(backup, 'it was opened'), options))
    const { manifest } = restored
    const later = point === null ? await laterWrites(source, manifest) : null
    const reason = 'or the original cluster will keep running next to the new one'
    process.stdout
      .write(`Backup:     ${'open' in found ? found.name : 'the archived log'}, from cluster ${manifest.clusterId}, created ${manifest.createdAt} by release ${manifest.insiVersion}
Entry:      ${manifest.index} in the original cluster, ${restored.index} in the new one
${backup ? `Records:    ${backup.recordCount}\n` : ''}${later === null ? '' : `Later:      ${later}, and an empty data directory\n`}
${nextSteps(stopped, restored.clusterId, reason)}
Tenant keys still work. The root key, and tokens that were signed with tenant keys, depend on the instance secret in the configuration.
Writes that were acknowledged after ${manifest.createdAt} are not in the backup.
API keys that were deleted or replaced since then work again. Delete leaked ones again.
`)
    if (restored.lostFiles.length > 0)
      process.stdout.write(`\nWarning: ${lostFilesText(restored.lostFiles, !('open' in found))}.\n`)
    return 0
  } catch (error) {
    return complain(stopped, 'restored', error, adviceOn(error, source))
  }
}

interface SourceFlags {
  readonly cluster?: string
  readonly directory?: string
  /** In milliseconds since the epoch. */
  readonly at?: number | 'latest'
  readonly before?: number
}

function pointOf({ at, before }: SourceFlags): RestorePoint | null {
  if (at === 'latest') return at
  return at === undefined ? (before === undefined ? null : { beforeId: before }) : { timeMs: at }
}

/** Where temporary files go, and a signal that leaves time to remove them. */
function scratchOf({ directory = tmpdir() }: SourceFlags): Scratch {
  const interruption = new AbortController()
  void stopRequested(() => process.exit(1)).then(() => interruption.abort())
  return { directory, signal: interruption.signal, onProgress: progressPrinter() }
}

/** Writes a backup of an earlier point in time. Returns the exit code. */
export async function replay(source: string, destination: string, flags: SourceFlags): Promise<number> {
  try {
    const [point, target] = [pointOf(flags), await openLocation(destination)]
    if (point === null) throw new ArchiveError('choose a point in time with --at or --before')
    if (target.type === 'stdio' || target.name === null)
      throw new ArchiveError(`${destination} is not the name of a file`)
    const { archive, name } = target
    const store = async (backup: IncomingBackup, { lostFiles = [] as readonly string[], sizeBytes = 0 } = {}) => {
      await archive.write(
        name,
        (file) => pipeline(backup.bytes(), compressor(), encrypted, file),
        async () => sizeBytes,
      )
      process.stdout.write(
        `Backup:  ${name}\nTime:    ${backup.manifest.createdAt}\nEntry:   ${backup.manifest.index}\n`,
      )
      if (lostFiles.length > 0) process.stdout.write(`Warning: ${lostFilesText(lostFiles, true)}.\n`)
    }
    const plan = await planReplay(source, flags.cluster ?? null, point)
    if ('open' in plan) await store(await IncomingBackup.begin(decompressed(await plan.open())))
    else await replayLog(plan, scratchOf(flags), store)
    return 0
  } catch (error) {
    process.stderr.write(`insid: ${messageOf(error)}\n`)
    return 1
  }
}

interface VerifyFlags {
  readonly cluster?: string
  /** In milliseconds. */
  readonly maxAge?: number
  readonly directory?: string
  readonly json?: boolean
}

/** Returns the exit code, which is 0 if the backup is complete, can be restored and is recent enough. */
export async function verifyBackup(source: string, flags: VerifyFlags): Promise<number> {
  const startedMs = systemClock.monotonicMs()
  const scratch = scratchOf(flags)
  const { directory, onProgress, signal } = scratch
  try {
    const found = await openSource(source, flags.cluster ?? null)
    const { all, isEncrypted } = await peekHeader(addAbortSignal(signal, await found.open()))
    const backup = await IncomingBackup.begin(decompressed(all))
    const { manifest } = backup
    assertYoung(Date.parse(manifest.createdAt), flags.maxAge ?? null)
    const content = await drillRestore(backup, directory, signal, onProgress)
    const restorableMs = await verifyLocation(source, found.name, { ...scratch, cluster: flags.cluster ?? null })
    const restorableUntil = restorableMs === null ? null : timeText(restorableMs)
    const durationMs = Math.round(systemClock.monotonicMs() - startedMs)
    const { clusterId, createdAt, index, insiVersion } = manifest
    const records = backup.recordCount
    const text = `Backup:    ${found.name}, complete
Cluster:   ${clusterId}, created ${createdAt} by release ${insiVersion}
File:      this backup is ${isEncrypted ? 'encrypted' : 'not encrypted'}
Restored:  ${content.entities} tenants, ${content.values} values, ${content.cacheEntries} cache entries, ${content.events} events, ${content.fileCount} files
Records:   ${records}, up to entry ${index}, all read back from the disk
${restorableUntil === null ? '' : `Latest:    restored up to ${restorableUntil}\n`}Duration:  ${durationMs} ms
`
    const json = {
      name: found.name,
      cluster_id: clusterId,
      created_at: createdAt,
      insi_version: insiVersion,
      index,
      records,
      encrypted: isEncrypted,
      entities: content.entities,
      values: content.values,
      cache_entries: content.cacheEntries,
      events: content.events,
      files: content.fileCount,
      lost_files: content.lostFiles.length,
      restorable_until: restorableUntil,
      duration_ms: durationMs,
    }
    process.stdout.write(flags.json === true ? `${JSON.stringify(json)}\n` : text)
    if (content.lostFiles.length === 0) return 0
    process.stderr.write(
      `insid: ${lostFilesText(content.lostFiles)}. Keep older backups until you have restored or deleted what is missing\n`,
    )
    return 1
  } catch (error) {
    const verdict = verdictOn(error) + adviceOn(error, source)
    process.stderr.write(`insid: ${signal.aborted ? 'interrupted, the backup was not verified' : verdict}\n`)
    return 1
  }
}

/** Also tests the restore after a loss, if `source` is a whole location, or INSI_BACKUP_DRILL asks for it. Returns the time that it reaches. */
async function verifyLocation(
  source: string,
  verified: string,
  { cluster, ...scratch }: Scratch & { readonly cluster: string | null },
): Promise<number | null> {
  const environment = processEnvironment()
  const place = await openLocation(source)
  if (place.type === 'stdio' || (place.name !== null && !environment['INSI_BACKUP_DRILL'])) return null
  const location = place.name === null ? source : source.slice(0, -place.name.length) || './'
  const owner = environment['INSI_BACKUP_OWNER'] || null
  const restoreCluster = cluster ?? (environment['INSI_BACKUP_RESTORE_CLUSTER'] || null)
  return drillLatest({ ...scratch, location, owner, restoreCluster, verified }).catch((error: unknown) => {
    throw new ArchiveError(`${verified} is intact, but a restore of the latest data would fail: ${messageOf(error)}`)
  })
}

function assertYoung(createdAtMs: number, ageMaxMs: number | null): void {
  const ageMs = systemClock.nowMs() - createdAtMs
  if (ageMaxMs === null || ageMs <= ageMaxMs) return
  throw new ArchiveError(
    `the backup is too old. It was made ${Math.round(ageMs / 60_000)} min ago, but the limit is ${Math.round(ageMaxMs / 60_000)} min`,
  )
}

/** Problems with the location or the local disk do not mean that the backup is bad. */
function verdictOn(error: unknown): string {
  if (error instanceof InsiError && !(error instanceof UnusableKey))
    return `the backup is unusable: ${error.message} [${error.code}]`
  return `could not verify the backup: ${messageOf(error)}`
}

/** What to do if the backup at `source` is damaged. */
function adviceOn(error: unknown, source: string): string {
  const isDamaged = error instanceof InsiError && error.code === 'SNAPSHOT_CORRUPT'
  return isDamaged ? ` If ${source} was damaged on the way, copy it again. Otherwise, use an older backup.` : ''
}

/** `keys` has at least one element. */
function lostFilesText(keys: readonly string[], isFromLog = false): string {
  const files = keys.length === 1 ? `the file ${keys[0]}` : `${keys.length} files, such as ${keys[0]}`
  if (isFromLog) return `the archived log lacks the content of ${files}`
  return `the backup lacks ${files}. No node had an intact copy when the backup was made`
}
