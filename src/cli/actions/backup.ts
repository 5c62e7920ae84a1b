// The commands for backups: make one of the whole cluster without downtime, list and delete them, and restore a tenant from one.
import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import type { Writable } from 'node:stream'
import { finished, pipeline } from 'node:stream/promises'
import { ArchiveError, backupName, parseBackupName, shortClusterId } from '../../archive/archive.ts'
import type { Archive, StoredBackup } from '../../archive/archive.ts'
import { LOG_FOLDER, objectName } from '../../archive/catalog/log-catalog.ts'
import { ORIGIN_ACTIONS, originsOf } from '../../archive/catalog/origins.ts'
import { manifestOf, survey } from '../../archive/catalog/survey.ts'
import { hasWritten, headsOf } from '../../archive/catalog/timelines.ts'
import { compressor } from '../../archive/formats/compression.ts'
import { ciphers, decrypted, encrypted, hasAgeHeader, keyWarning } from '../../archive/formats/encryption.ts'
import { IncomingBackup } from '../../archive/formats/incoming-backup.ts'
import { readPages } from '../../archive/formats/log-page.ts'
import { laterWrites, newestBackup, openLocation, openSource } from '../../archive/location.ts'
import type { Location, Source } from '../../archive/location.ts'
import { recoverableOf } from '../../archive/restoring/restore-plan.ts'
import { LocationWriter, Refused, requireKey } from '../../archive/writing/location-writer.ts'
import type { WriterDeps } from '../../archive/writing/location-writer.ts'
import { removeSurplus } from '../../archive/writing/retention.ts'
import { doubtAbout } from '../../archive/writing/writer-verdict.ts'
import { must } from '../../base/assert.ts'
import { systemClock } from '../../base/clock.ts'
import { messageOf, InsiError } from '../../base/errors.ts'
import { durationText, timeText } from '../../base/time-text.ts'
import { Cluster } from '../../client/cluster.ts'
import type { ClientError } from '../../client/errors.ts'
import { Insight } from '../../client/insight.ts'
import { SKIPPED_INDEXES_MIN } from '../../contract/backup-stream.ts'
import type { BackupManifest } from '../../contract/backup-stream.ts'
import { CLUSTER } from '../../contract/cluster-routes.ts'
import { OVERVIEW } from '../../contract/node-routes.ts'
import { BACKUP_TENANTS, TENANT_RESTORE } from '../../contract/tenant-routes.ts'
import type { RestoredTenant } from '../../contract/tenant-routes.ts'
import { integerFlag, textFlag } from '../arguments.ts'
import { listLines } from '../columns.ts'
import { CommandFailure, argument, confirm, invalidArgument } from '../command.ts'
import type { CommandContext } from '../command.ts'
import { STDIO } from '../file-input.ts'
import { showingProgress, orRemark } from '../output.ts'
import type { Line, Output } from '../output.ts'
import { row } from '../row.ts'

const BYTES_PER_MIB = 2 ** 20
const MS_PER_SECOND = 1_000
const DISCARD_MS_MAX = 5_000
const HEADER_MS_MAX = 3_000

interface Running {
  readonly signal: AbortSignal
  readonly output: Output
  readonly estimateBytes: () => Promise<number>
}

/** The result of a backup. */
interface Made {
  readonly name: string
  readonly backup: IncomingBackup
  readonly storedSizeBytes: number
  readonly sha256: string
  readonly durationMs: number
  readonly isEncrypted: boolean
  /** Names of the older backups that were deleted. */
  readonly removed: readonly string[]
}

export async function backup(context: CommandContext): Promise<void> {
  const startedMs = systemClock.monotonicMs()
  const location = await tellBackupFailure(() => openLocation(argument(context, 0)))
  const keep = keepFlag(context, location)
  const signal = context.interruption()
  let isEncrypted = false
  const made = await tellBackupFailure(async () => {
    isEncrypted = (await ciphers()) !== null
    warn(context, await keyWarning())
    // Reading the location can take longer than a node waits for the client of a backup.
    const isLocation = location.type === 'archive' && location.name === null
    const writer = isLocation ? await register(context, location.archive) : null
    const incoming = await IncomingBackup.begin(await new Cluster(context.http()).backup({ signal }))
    const run = { signal, output: context.output, estimateBytes: () => estimateBytes(context) }
    const stored = await store(incoming, location, run)
    const timeMs = Date.parse(parseBackupName(stored.name)?.createdAt ?? '')
    // The backup is complete without its mark.
    await writer?.noteStored({ through: incoming.manifest.index, timeMs }, incoming.manifest.span).catch(() => {})
    return stored
  })
  const removed = await prune(made.name, location, keep)
  const result = { ...made, isEncrypted, removed, durationMs: Math.round(systemClock.monotonicMs() - startedMs) }
  const lines = linesOf(result)
  if (location.type === 'stdio') for (const line of lines) context.output.complain(line)
  else context.result(lines, jsonOf(result))
}

function warn({ output }: CommandContext, warning: string | null): void {
  if (warning !== null) output.complain({ text: `Warning: ${warning}.`, color: 'yellow' })
}

/** Null if the location keeps no history of the cluster. Without an owner, the user may only have permission to write. */
async function register(context: CommandContext, archive: Archive): Promise<LocationWriter | null> {
  const applicant = writerOf(context)
  let isInDoubt = false
  let checker: LocationWriter | undefined
  try {
    const ask = async (local: boolean) =>
      must((await readPages(await context.http().open(CLUSTER.log, { local })))[0], 'there is a page')
    const page = await ask(true)
    const applied = async (wanted: number) => {
      if (page.through >= wanted) return { ...page, isCurrent: false }
      isInDoubt = true
      const current = await ask(false)
      isInDoubt = false
      return { ...current, isCurrent: true }
    }
    const deps = { ...applicant, applied, archive, cluster: shortClusterId(page.clusterId), hosts: () => page.hosts }
    const node = page.node ?? { restore: null, restoreCluster: null, hasLocation: false }
    const isRestored = page.through >= SKIPPED_INDEXES_MIN
    checker = new LocationWriter({ ...deps, onMove: (warning) => warn(context, warning) })
    const writer = deps.owner !== null || node.hasLocation || isRestored ? checker : null
    const standing = await (writer?.admit(node) ?? survey(archive, { depth: 'sample', mayBeMissing: true }))
    if (writer === null) await checker.requireContinuity(standing)
    await requireKey(archive, standing, deps.cluster)
    const isReplaced = standing.history.records.some(({ replaced }) => deps.cluster in replaced)
    if (writer !== null || isReplaced) warn(context, doubtAbout(standing, { ...deps, settings: node }))
    return writer
  } catch (error) {
    const isRefused = error instanceof Refused || checker?.continuity.verdict === 'undone'
    if (applicant.owner !== null || isRefused || isInDoubt) throw error
    return null
  }
}

/** Who wants to write to a location. The audit log knows where the cluster's data is from. */
export function writerOf(context: CommandContext): Omit<WriterDeps, 'archive' | 'cluster'> {
  const read = async (action: string) => (await new Insight(context.http()).audit({ action, limit: 100 })).records
  return {
    clock: systemClock,
    owner: context.environment['INSI_BACKUP_OWNER'] || null,
    origins: async () => originsOf((await Promise.all(ORIGIN_ACTIONS.map(read))).flat()),
  }
}

/** The size of the cluster's data, or 0 if it is unknown. */
export async function estimateBytes(context: CommandContext): Promise<number> {
  const overview = await context
    .http()
    .ask(OVERVIEW, {})
    .catch(() => null)
  return overview === null ? 0 : overview.entities.diskBytes + overview.entities.memoryBytes
}

/** Null: all of them. */
function keepFlag(context: CommandContext, location: Location): number | null {
  const { keep } = context.flags
  if (typeof keep !== 'number') return null
  if (keep < 1) throw invalidArgument('--keep must be at least 1')
  if (location.type === 'stdio' || location.name !== null) {
    throw invalidArgument('--keep only works with a directory, such as /backups/')
  }
  return keep
}

async function prune(name: string, location: Location, keep: number | null): Promise<readonly string[]> {
  if (keep === null || location.type === 'stdio') return []
  const { archive } = location
  const cluster = parseBackupName(name)?.cluster ?? ''
  try {
    // If a backup with a later time appeared in the meantime, the new one must not be removed as the oldest.
    return await removeSurplus(archive, { cluster, keep, upTo: name })
  } catch (error) {
    throw new CommandFailure([`Error: created ${name}, but could not remove older backups: ${messageOf(error)}`])
  }
}

async function store(
  incoming: IncomingBackup,
  location: Location,
  run: Running,
): Promise<Omit<Made, 'durationMs' | 'isEncrypted' | 'removed'>> {
  if (location.type === 'stdio') {
    return { name: '-', backup: incoming, ...(await write(incoming, process.stdout, run, { end: false })) }
  }
  const name = location.name ?? (await newestName(incoming.manifest, location.archive))
  const fill = (target: Writable) => write(incoming, target, run, { end: true })
  return { name, backup: incoming, ...(await location.archive.write(name, fill, run.estimateBytes)) }
}

/**
 * Returns a name that comes after those of the cluster's other backups, even if a node whose clock was ahead made one of them. Otherwise,
 * the next backup with --keep could delete this one as the oldest.
 */
async function newestName(manifest: BackupManifest, archive: Archive): Promise<string> {
  const name = backupName(manifest)
  const cluster = parseBackupName(name)?.cluster
  // The directory may not exist yet, and the user may only have permission to write.
  const stored = await archive.list().catch(() => [])
  const newest = stored.findLast((backup) => backup.cluster === cluster)
  if (newest === undefined || newest.name < name) return name
  const createdAt = new Date(Date.parse(newest.createdAt) + MS_PER_SECOND).toISOString()
  return backupName({ ...manifest, createdAt })
}

async function write(
  incoming: IncomingBackup,
  target: Writable,
  { output, signal }: Running,
  options: { readonly end: boolean },
): Promise<{ readonly storedSizeBytes: number; readonly sha256: string }> {
  const hash = createHash('sha256')
  let storedSizeBytes = 0
  const counted = async function* (compressed: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of compressed) {
      hash.update(chunk)
      storedSizeBytes += chunk.length
      yield chunk
    }
  }
  const beganAtMs = systemClock.monotonicMs()
  await showingProgress(
    output,
    () => progressText(incoming.sizeBytes, systemClock.monotonicMs() - beganAtMs),
    () => pipeline(incoming.bytes(), compressor(), encrypted, counted, target, { signal, end: options.end }),
  )
  return { storedSizeBytes, sha256: hash.digest('hex') }
}

function progressText(sizeBytes: number, elapsedMs: number): string {
  const mib = sizeBytes / BYTES_PER_MIB
  return `${mib.toFixed(1)} MiB before compression, ${(mib / (elapsedMs / MS_PER_SECOND)).toFixed(1)} MiB/s`
}

function lostText(count: number): string {
  return count === 1
    ? '1 value was damaged on a disk. The backup contains only its key'
    : `${count} values were damaged on a disk. The backup contains only their keys`
}

function linesOf({ isEncrypted, name, backup: made, storedSizeBytes, sha256, durationMs, removed }: Made): Line[] {
  const { clusterId, createdAt, index, lostValueCount, nodeId } = made.manifest
  return [
    `Backup:   ${name}`,
    `Cluster:  ${clusterId}, from ${nodeId} at ${createdAt}`,
    `Index:    ${index}`,
    `Records:  ${made.recordCount}`,
    `Size:     ${storedSizeBytes} bytes, ${made.sizeBytes} before compression${isEncrypted ? ', encrypted' : ''}`,
    `SHA-256:  ${sha256}`,
    ...(lostValueCount === 0 ? [] : [{ text: `Lost:     ${lostText(lostValueCount)}`, color: 'yellow' as const }]),
    `Duration: ${durationMs} ms`,
    ...removed.map((old) => `Removed:  ${old}`),
  ]
}

function jsonOf({ isEncrypted, name, backup: made, storedSizeBytes, sha256, durationMs, removed }: Made) {
  const { clusterId, createdAt, index, lostValueCount, nodeId, term, insiVersion } = made.manifest
  return {
    name,
    cluster_id: clusterId,
    node_id: nodeId,
    insi_version: insiVersion,
    created_at: createdAt,
    index,
    term,
    records: made.recordCount,
    lost_values: lostValueCount,
    size_bytes: storedSizeBytes,
    stream_size_bytes: made.sizeBytes,
    sha256,
    encrypted: isEncrypted,
    duration_ms: durationMs,
    removed,
  }
}

const NOT_LISTED = 'nothing was listed'

export async function backups(context: CommandContext): Promise<void> {
  const place = argument(context, 0)
  const archive = await archiveAt(place, NOT_LISTED)
  const found = await tellBackupFailure(() => archive.list(), NOT_LISTED)
  const nowMs = systemClock.nowMs()
  const json = found.map(({ name, cluster, createdAt, sizeBytes }) => ({
    name,
    cluster,
    created_at: createdAt,
    age_seconds: ageSeconds(createdAt, nowMs),
    size_bytes: sizeBytes,
  }))
  context.result(orRemark(linesOfAll(found, nowMs), `${place} has no backups.`), json)
  if (context.format === 'json') return
  const { clusters } = await tellBackupFailure(() => survey(archive), 'the log was not listed')
  for (const { cluster, periods } of clusters.toReversed()) {
    for (const { bases, end } of periods)
      context.output.print(`The log of ${cluster} can restore ${timeText(bases[0].timeMs)} to ${timeText(end.timeMs)}`)
  }
  const [newest, end] = [found.at(-1), clusters[0]?.periods.at(-1)?.end]
  const signal = AbortSignal.timeout(HEADER_MS_MAX)
  const parts = [
    newest && `Newest backup: ${await encryptionOf(archive, newest.name, signal)}`,
    end && `End of the log: ${await encryptionOf(archive.folder(LOG_FOLDER), objectName(end), signal)}`,
  ].filter((part) => part !== undefined)
  if (parts.length > 0) context.output.print(parts.join('. '))
  for (const head of headsOf(clusters).filter(hasWritten)) warn(context, recoverableOf(clusters, head).loss)
}

/** Never fails, because the user may only have permission to list. */
async function encryptionOf(folder: Archive, name: string, signal: AbortSignal): Promise<string> {
  try {
    return (await hasAgeHeader(await folder.read(name, signal))) ? 'encrypted' : 'not encrypted'
  } catch {
    return 'encryption unknown'
  }
}

export async function pruneBackups(context: CommandContext): Promise<void> {
  const place = argument(context, 0)
  const keep = integerFlag(context, 'keep') ?? 0
  if (keep < 1) throw invalidArgument('--keep is required and must be at least 1')
  const outcome = 'not all were removed'
  const archive = await archiveAt(place, outcome)
  const removed = await tellBackupFailure(async () => {
    const { cluster } = newestBackup(await archive.list(), place, textFlag(context, 'cluster') ?? null)
    return removeSurplus(archive, { cluster, keep })
  }, outcome)
  const lines = removed.map((name) => `Removed: ${name}`)
  context.result(orRemark(lines, 'Nothing to remove.'), { removed })
}

export async function archiveAt(place: string, outcome: string): Promise<Archive> {
  const location = await tellBackupFailure(() => openLocation(place), outcome)
  if (location.type === 'archive' && location.name === null) return location.archive
  throw invalidArgument(`${place} is not a directory. Give the directory that contains the backups.`)
}

function linesOfAll(found: readonly StoredBackup[], nowMs: number): string[] {
  const digits = Math.max(...found.map(({ sizeBytes }) => String(sizeBytes).length))
  return found.map(({ name, createdAt, sizeBytes }) => {
    const age = durationText(ageSeconds(createdAt, nowMs) * MS_PER_SECOND)
    return `${name}  ${String(sizeBytes).padStart(digits)} bytes  made ${createdAt}, ${age} ago`
  })
}

const ageSeconds = (createdAt: string, nowMs: number): number =>
  Math.max(0, Math.round((nowMs - Date.parse(createdAt)) / MS_PER_SECOND))

export async function tenantsInBackup(context: CommandContext): Promise<void> {
  const chunks = await tellBackupFailure(
    async () => (await openSource(argument(context, 0), textFlag(context, 'cluster') ?? null)).open(),
    NOT_LISTED,
  )
  const found = await new Cluster(context.http()).tenantsInBackup({ stream: () => decrypted(chunks) })
  const rows = found.tenants.map(({ keyUuid, liveScopeUuid, name }) => [
    row(name),
    keyUuid,
    liveScopeUuid === null ? 'no' : 'yes',
  ])
  const lines = listLines(context.output, ['NAME', 'KEY UUID', 'IN THIS CLUSTER'], rows)
  context.result(orRemark(lines, 'The backup has no tenants.'), BACKUP_TENANTS.output.toWire(found))
}

export const NOT_RESTORED = 'nothing was restored'

export async function restoreFromBackup(context: CommandContext): Promise<void> {
  const source = await tellBackupFailure(
    () => openSource(argument(context, 1), textFlag(context, 'cluster') ?? null),
    NOT_RESTORED,
  )
  const manifest =
    source.name === STDIO ? null : await tellBackupFailure(async () => manifestOf(await source.open()), NOT_RESTORED)
  const later = manifest && (await laterWrites(argument(context, 1), manifest))
  if (later) context.output.complain({ text: `Note: ${later}.`, color: 'yellow' })
  await confirmRestore(context, `the backup from ${manifest?.createdAt}. Everything written since then is lost`)
  await restoreFrom(context, source)
}

/** Returns the name of the restored tenant. */
export async function restoreFrom(context: CommandContext, source: Source): Promise<string> {
  const [tenant, as] = [argument(context, 0), textFlag(context, 'as')]
  const signal = context.interruption()
  let sentBytes = 0
  const stream = async function* (): AsyncGenerator<Uint8Array> {
    sentBytes = 0
    for await (const chunk of decrypted(await tellBackupFailure(() => source.open(), NOT_RESTORED))) {
      yield chunk
      sentBytes += chunk.length
    }
  }
  const restored = await showingProgress(
    context.output,
    () => `${(sentBytes / BYTES_PER_MIB).toFixed(1)} MiB of the backup processed`,
    () =>
      new Cluster(context.http()).restoreEntity(
        tenant,
        { size: null, isRepeatable: source.name !== STDIO, stream },
        { signal, as, into: textFlag(context, 'into') },
      ),
  )
  context.result(restoredLines(restored, context.output.isTerminal), TENANT_RESTORE.output.toWire(restored))
  if (restored.warning !== undefined) context.output.complain({ text: `Warning: ${restored.warning}`, color: 'yellow' })
  return restored.name
}

/** Asks before a restore in place. */
export async function confirmRestore(context: CommandContext, replacement: string): Promise<void> {
  const { flags, input } = context
  if (textFlag(context, 'as') !== undefined || flags.yes === true) return
  const [tenant, isPiped] = [textFlag(context, 'into') ?? argument(context, 0), argument(context, 1) === STDIO]
  if (!input.isTerminal || isPiped) {
    // `kubectl exec -i` hangs if its input is not read.
    if (isPiped && !input.isTerminal)
      await finished(Readable.from(input.chunks(AbortSignal.timeout(DISCARD_MS_MAX))).resume()).catch(() => {})
    throw new CommandFailure([
      `Error: this would replace the data of ${tenant}. To confirm, add --yes. To keep it, add --as NEW-NAME.`,
    ])
  }
  await confirm(context, `This replaces the data of ${tenant} with ${replacement}.`, NOT_RESTORED)
}

function restoredLines(restored: RestoredTenant, isTerminal: boolean): Line[] {
  const { cacheEntries, diskBytes, exceedsLimits, files, key, lostFiles, lostValues, memoryBytes, name, values } =
    restored
  const caution = (isNeeded: boolean, text: string): Line[] => (isNeeded ? [{ text, color: 'yellow' }] : [])
  return [
    `${isTerminal ? 'Tenant' : 'Entity'}:  ${name}`,
    ...(key === null ? [] : [{ text: `API Key: ${key}`, color: 'green' as const }]),
    `Backup:  ${restored.backupCreatedAt}`,
    `Values:  ${values}`,
    `Cached:  ${cacheEntries}`,
    `Files:   ${files}`,
    `Size:    ${diskBytes} bytes on disk, ${memoryBytes} bytes in ${isTerminal ? 'the cache' : 'memory'}`,
    ...caution(
      lostValues + lostFiles > 0,
      `Lost:    values: ${lostValues}, files: ${lostFiles} (missing from the backup)`,
    ),
    ...caution(
      exceedsLimits,
      `${isTerminal ? 'Quotas' : 'Limits'}:  exceeded, so it can only delete data until you raise them with ${isTerminal ? 'tenant' : 'api'} set-limits`,
    ),
  ]
}

/** Runs `work` and turns its errors into a CommandFailure. `outcome` tells the user what was not done. */
async function tellBackupFailure<Result>(work: () => Promise<Result>, outcome = 'no backup was made'): Promise<Result> {
  try {
    return await work()
  } catch (error) {
    if (error instanceof ArchiveError) throw new CommandFailure([`Error: ${error.message}`])
    if ((error as ClientError).code === 'CONNECTION_LOST') {
      throw new CommandFailure([`Error: the node aborted the backup (see its log): ${outcome}`])
    }
    if (error instanceof InsiError) throw new CommandFailure([`Error: ${outcome}: ${error.message}`])
    if ((error as Error).name === 'AbortError') throw new CommandFailure([`Error: interrupted: ${outcome}`])
    throw new CommandFailure([`Error: ${outcome}: ${messageOf(error)}`])
  }
}
