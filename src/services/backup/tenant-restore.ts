// Restores a single tenant from a backup of the cluster, without downtime. The data goes into a hidden tenant, which the last command makes
// visible. If this node dies before that, the leader removes what was written (purge-driver.ts).
import { decompressed } from '../../archive/formats/compression.ts'
import { IncomingBackup } from '../../archive/formats/incoming-backup.ts'
import { delay } from '../../base/clock.ts'
import { InsiError, messageOf } from '../../base/errors.ts'
import { durationText } from '../../base/time-text.ts'
import { decodeContentHead } from '../../contract/backup-stream.ts'
import type { BackupManifest, ContentHead } from '../../contract/backup-stream.ts'
import { insiError } from '../../contract/errors.ts'
import { FRAME_TYPES, snapshotCorrupt } from '../../contract/frames.ts'
import type { Frame } from '../../contract/frames.ts'
import { CACHE_LEASE_WAIT_MS, RESTORE_SIGN_INTERVAL_MS, RESTORE_SILENCE_MS_MAX } from '../../contract/limits.ts'
import type { BackupTenants, RestoredTenant } from '../../contract/tenant-routes.ts'
import { VERSION_OF_0_9 } from '../../state/commands/command-codec.ts'
import { KeptPages } from '../../state/collection-records.ts'
import type { RestoreEnding, RestoredRecord } from '../../state/commands/command-kinds.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import { databaseIn, databaseOfKey, databasesInBits } from '../../state/database-keys.ts'
import { TenantFinder, assertReadable, datumOf } from '../../state/snapshots/backup-records.ts'
import type { BackupRecord, TenantDatum } from '../../state/snapshots/backup-records.ts'
import { recordsInFrame } from '../../state/snapshots/snapshot-format.ts'
import type { TenantRecord } from '../../state/state-reader.ts'
import { keyIdOf } from '../access/tokens.ts'
import type { BlobService } from '../files/blobs.ts'
import { originRecords } from '../monitoring/audit.ts'
import type { CommonParts } from '../parts.ts'
import type { AuditDetails, AuditTrail } from '../requests/audit-note.ts'
import { ROOT_REQUESTER, isRepeated, requiringSame } from '../requests/idempotency.ts'
import type { Requester } from '../requests/idempotency.ts'
import { settingsCommandFor } from '../tenants/cache-databases.ts'
import { finalKeyUuid } from '../tenants/creation.ts'
import { ownerOf } from '../tenants/owner.ts'
import type { TenantService } from '../tenants/tenants.ts'

/** Restored files that other nodes can be copying at a time. */
const RESTORE_FILES_AT_ONCE_MAX = 8

/** Records and bytes in one command of a restore. Other requests are served between two commands. */
const RESTORE_BATCH_RECORDS_MAX = 1_000
const RESTORE_BATCH_BYTES_MAX = 256 * 1024

const TRIES_MAX = 5

/** Number of key UUIDs in a message. */
const SHOWN_IDS_MAX = 3

const CANCELED = `The restore was canceled, which happens if it makes no progress for ${durationText(RESTORE_SILENCE_MS_MAX)}. Nothing was restored`
const SAME_NAME = 'Another tenant got the same name at the same moment. They do not share data, so delete one of them.'
const OTHER_CLUSTER =
  'Lock tokens and revisions can be lower than before, because the backup is from another cluster. Stop the applications that use that cluster, and then reset the tokens and revisions that they have stored.'

export interface TenantRestoreDeps extends CommonParts {
  readonly tenants: TenantService
  readonly blobs: BlobService
  /** Whether new cache entries can be evicted. */
  readonly evict: boolean
}

export interface RestoreRequest {
  /** The tenant's name in the backup, or its key UUID. */
  readonly entity: string
  /** The name of a new tenant. Null replaces the live tenant's data. */
  readonly newName: string | null
  /** The name or key UUID of the live tenant. Null means the one that was backed up. */
  readonly replacedKeyUuid: string | null
}

/** A backup whose tenants have been read. `first` are the records that came with the last of them. */
interface Source {
  readonly finder: TenantFinder
  readonly first: readonly BackupRecord[]
  readonly frames: AsyncGenerator<Frame>
  readonly manifest: BackupManifest
}

export class TenantRestoreService {
  readonly #deps: TenantRestoreDeps

  constructor(deps: TenantRestoreDeps) {
    this.#deps = deps
  }

  /**
   * Reads a whole backup, compressed or not. If it rejects, nothing has changed, unless the error is OUTCOME_UNKNOWN. Rejects with
   * BACKUP_UNUSABLE, ENTITY_NOT_FOUND, ENTITY_AMBIGUOUS, ENTITY_EXISTS, DATABASE_NOT_EMPTY, RESTORE_UNDER_WAY, RESTORE_FAILED, or any
   * error of a write.
   */
  async restore(
    request: RestoreRequest,
    chunks: AsyncIterable<Buffer>,
    requester: Requester = ROOT_REQUESTER,
  ): Promise<RestoredTenant> {
    if (request.newName !== null && request.replacedKeyUuid !== null)
      throw insiError('INVALID_FIELD', 'A restore either creates a tenant or replaces one. Leave out `as` or `into`')
    return this.#read(chunks, (source) => this.#restoreFrom(source, request, requester))
  }

  /** Reads only the beginning of a backup. Rejects with BACKUP_UNUSABLE. */
  async tenantsIn(chunks: AsyncIterable<Buffer>): Promise<BackupTenants> {
    const { finder, manifest } = await this.#read(chunks, async (source) => source)
    await this.#deps.replicator.readBarrier()
    const liveFormOf = finder.liveFormsIn(this.#liveTenants())
    const tenants = finder.tenants.map((tenant) => ({
      name: tenant.name,
      keyUuid: tenant.keyUuid,
      keyId: keyIdOf({ kind: 'entity', keyUuid: finalKeyUuid(tenant.keyUuid) }),
      liveScopeUuid: liveFormOf(tenant)?.scopeUuid ?? null,
    }))
    return { backupCreatedAt: manifest.createdAt, tenants }
  }

  async #read<Result>(chunks: AsyncIterable<Buffer>, use: (source: Source) => Promise<Result>): Promise<Result> {
    const bytes = decompressed(chunks)
    try {
      const backup = await IncomingBackup.begin(bytes)
      assertReadable(backup.manifest)
      const finder = new TenantFinder()
      const frames = backup.frames()
      for await (const { payload, typeCode } of frames) {
        if (typeCode !== FRAME_TYPES.records) continue
        const first = finder.search(recordsInFrame(payload))
        if (first !== null) return await use({ finder, first, frames, manifest: backup.manifest })
      }
      throw snapshotCorrupt('it has no data')
    } catch (error) {
      throw isUnusable(error) ? insiError('BACKUP_UNUSABLE', `${error.message} Nothing was changed`) : error
    } finally {
      // Stop reading, because the HTTP layer discards the rest of the body.
      await bytes.return(undefined)
    }
  }

  async #restoreFrom(
    { finder, first, frames, manifest }: Source,
    request: RestoreRequest,
    { audit, ...requester }: Requester,
  ): Promise<RestoredTenant> {
    const { tenants, log, reader, replicator } = this.#deps
    const { newName } = request
    await replicator.readBarrier()
    const source = finder.found(request.entity, this.#liveTenants())
    const findReplaced = () => (newName === null ? this.#replacedBy(source, finder, request.replacedKeyUuid) : null)
    let replaced = findReplaced()
    const name = newName ?? replaced?.name ?? source.name
    if (newName !== null && !isRepeated(requester, reader)) this.#requireUnused(newName)
    // A restored or recovered cluster continues above the revisions of the one that it came from.
    const continues =
      manifest.clusterId === replicator.status().clusterId ||
      (await originRecords(reader)).some(
        ({ details, target }) => (details['former_cluster_id'] ?? target) === manifest.clusterId,
      )
    const what = Buffer.from(JSON.stringify([request, manifest]))
    const { tenantId, isRestored, token } = await tenants.beginRestore(name, requiringSame(requester, what))
    const copy = new TenantCopy(this.#deps, source.tenantId, isRestored ? null : tenantId)
    const { limits: wanted } = replaced ?? source
    // A new tenant has only its own API key, so it can do without the quota for keys until the cluster supports that.
    const { apiKeys: _apiKeys, ...older } = wanted
    const limits = replicator.channel.commandVersion >= VERSION_OF_0_9 ? wanted : older
    try {
      // Another restore may have given the live tenant a new ID before this one began.
      await replicator.readBarrier()
      replaced = findReplaced()
      if (replaced === null) await copy.takeSettings(source)
      await copy.fill(first, frames)
      if (!isRestored) {
        if (replaced !== null) await copy.outlastLeases()
        // The copy can take hours, so nothing that was true before it counts.
        await replicator.readBarrier()
        if (replaced === null) this.#requireUnused(name)
        else copy.requireNoneHidden(source, this.#stillLive(replaced))
        await copy.end(
          replaced === null ? { type: 'create', limits } : { type: 'replace', replacedId: replaced.tenantId },
          audit,
          { restored: source.name, key_uuid: source.keyUuid, backup_created_at: manifest.createdAt },
        )
        log.info(
          { entityId: tenantId, replacedId: replaced?.tenantId ?? null, ...copy.counts },
          'entity restored from a backup',
        )
      }
    } catch (error) {
      await copy.discard(error)
      await this.#explainIfGone(error, replaced)
      throw error
    }
    // The restore has succeeded, even if this node cannot see its result yet.
    await replicator.readBarrier().catch(() => {})
    const now = this.#activeTenant(tenantId) ?? { name, limits }
    const { diskBytes, memoryBytes } = copy.counts
    const isOver = (usedBytes: number, limit: number | null): boolean => limit !== null && usedBytes > limit
    const isShared = replaced === null && reader.tenantsNamed(now.name).some((one) => one.tenantId !== tenantId)
    const warnings = [...(isShared ? [SAME_NAME] : []), ...(continues ? [] : [OTHER_CLUSTER])]
    return {
      name: now.name,
      key: replaced === null ? token : null,
      backupCreatedAt: manifest.createdAt,
      ...copy.counts,
      exceedsLimits: isOver(diskBytes, now.limits.diskBytes) || isOver(memoryBytes, now.limits.memoryBytes),
      ...(warnings.length > 0 && { warning: warnings.join(' ') }),
    }
  }

  #liveTenants(): TenantRecord[] {
    return this.#deps.reader.listTenants(0, Number.POSITIVE_INFINITY).filter(({ status }) => status === 'active')
  }

  #activeTenant(tenantId: TenantId): TenantRecord | undefined {
    const tenant = this.#deps.reader.tenant(tenantId)
    return tenant?.status === 'active' ? tenant : undefined
  }

  /** The live tenant whose data is replaced. `wanted` is its name or key UUID, or null for the one that was backed up. */
  #replacedBy(source: TenantRecord, finder: TenantFinder, wanted: string | null): TenantRecord {
    const live = this.#liveTenants()
    const named = live.filter(({ name }) => name === (wanted ?? source.name))
    if (wanted !== null) {
      const byKey = live.find(({ keyUuid }) => keyUuid === wanted)
      if (byKey === undefined && named.length > 1) throw insiError('ENTITY_AMBIGUOUS')
      const tenant = byKey ?? named[0]
      if (tenant !== undefined) return tenant
      throw insiError('ENTITY_NOT_FOUND', `No tenant in this cluster has the name or key UUID '${wanted}'`)
    }
    const tenant = finder.liveFormsIn(live)(source)
    if (tenant !== undefined) return tenant
    const advice = adviceFor(source.name, named)
    throw insiError('ENTITY_NOT_FOUND', `The tenant '${source.name}' of the backup is not in this cluster. ${advice}`)
  }

  #requireUnused(name: string): void {
    const named = this.#deps.reader.tenantsNamed(name)
    if (named.length > 0) throw insiError('ENTITY_EXISTS', `Nothing was restored. ${adviceFor(name, named)}`)
  }

  #stillLive({ name, tenantId }: TenantRecord): TenantRecord {
    const tenant = this.#activeTenant(tenantId)
    if (tenant !== undefined) return tenant
    throw insiError('ENTITY_NOT_FOUND', `The tenant '${name}' was deleted during the restore. Nothing was restored`)
  }

  /** A rejected command only says that one of the two tenants is gone. For a file, that looks like a deleted API key. */
  async #explainIfGone(error: unknown, replaced: TenantRecord | null): Promise<void> {
    if (!(error instanceof InsiError) || !['ENTITY_NOT_FOUND', 'AUTHENTICATION_FAILED'].includes(error.code)) return
    await this.#deps.replicator.readBarrier()
    if (replaced !== null) this.#stillLive(replaced)
    throw insiError('RESTORE_FAILED', CANCELED)
  }
}

/** `named` are the live tenants that have this name. */
function adviceFor(name: string, named: readonly TenantRecord[]): string {
  if (named.length === 0) return 'To create it, set `as` to NAME'
  const targets = named.length === 1 ? [`'${name}'`] : named.slice(0, SHOWN_IDS_MAX).map(({ keyUuid }) => keyUuid)
  return `Another tenant has the name '${name}'. To replace its data, set \`into\` to ${targets.join(' or ')}. To keep it, set \`as\` to OTHER-NAME`
}

/** Copies a tenant's data from a backup to a new one. If there is no new tenant, the data was copied before and is only counted. */
class TenantCopy {
  readonly counts = { values: 0, cacheEntries: 0, files: 0, diskBytes: 0, memoryBytes: 0, lostValues: 0, lostFiles: 0 }
  readonly #deps: TenantRestoreDeps
  readonly #sourceId: TenantId
  readonly #tenantId: TenantId | null
  readonly #files = new Set<Promise<void>>()
  readonly #pages = new KeptPages()
  readonly #begunMs: number
  /** The databases that have keys. See bitsOfDatabases(). */
  readonly #usedBits = { value: 0, cache: 0 }
  #batch: RestoredRecord[] = []
  #batchBytes = 0

  constructor(deps: TenantRestoreDeps, sourceId: TenantId, tenantId: TenantId | null) {
    this.#deps = deps
    this.#begunMs = deps.clock.monotonicMs()
    this.#sourceId = sourceId
    this.#tenantId = tenantId
  }

  async takeSettings({ cacheBits, hasStrictTokens, isProtected, notifyBits }: TenantRecord): Promise<void> {
    const { clock, proposer } = this.#deps
    const tenantId = this.#tenantId
    if (tenantId === null) return
    if (isProtected || notifyBits !== 0)
      await untilKnown(() =>
        proposer.apply({ type: 'settings.change', timeMs: clock.nowMs(), tenantId, isProtected, notifyBits }),
      )
    if (hasStrictTokens)
      await untilKnown(() =>
        proposer.apply({ type: 'settings.tokens', timeMs: clock.nowMs(), tenantId, hasStrictTokens }),
      )
    await untilKnown(() => proposer.apply({ type: 'settings.set', timeMs: clock.nowMs(), tenantId, cacheBits }))
  }

  async fill(first: readonly BackupRecord[], frames: AsyncGenerator<Frame>): Promise<void> {
    const { clock, log } = this.#deps
    // Keep the restore alive while a large file is being copied.
    const signs = clock.every(RESTORE_SIGN_INTERVAL_MS, () => {
      this.#write([]).catch((error: unknown) => log.info({ reason: messageOf(error) }, 'could not extend a restore'))
    })
    try {
      await this.#addAll(first)
      for await (const { payload, typeCode } of frames) {
        if (typeCode === FRAME_TYPES.records) await this.#addAll(recordsInFrame(payload))
        if (typeCode !== FRAME_TYPES.content) continue
        const head = decodeContentHead(payload)
        if (head.tenantId === this.#sourceId) await this.#addFile(head, piecesOf(frames, head.sizeBytes))
      }
      await this.#flush()
      await Promise.all(this.#files)
    } finally {
      signs.cancel()
    }
  }

  /** The live tenant keeps its settings, which must show Redis clients the keys that they saw at the time of the backup. */
  requireNoneHidden({ cacheBits }: TenantRecord, live: TenantRecord): void {
    const hidden = databasesInBits(cacheBits ^ live.cacheBits)
      .map((number) => databaseIn(cacheBits, number))
      .find(({ number, space }) => (this.#usedBits[space] >> number) & 1)
    if (hidden === undefined) return
    const [before, now] = hidden.space === 'cache' ? ['a cache', 'durable'] : ['durable', 'a cache']
    throw insiError(
      'DATABASE_NOT_EMPTY',
      `Database ${hidden.number} is ${before} in the backup and ${now} now, so Redis clients would not see its keys. Restore it as a new tenant. To restore it in place, first empty that database, and make it ${before} again with the tenant's API key: \`${settingsCommandFor(cacheBits)}\``,
    )
  }

  /** Nodes whose leases are older than the restore would go on reading the cache entries that it replaces. */
  async outlastLeases(): Promise<void> {
    const { clock, replicator } = this.#deps
    const leftMs = this.#begunMs + CACHE_LEASE_WAIT_MS - clock.monotonicMs()
    if (leftMs > 0 && replicator.channel.memberCount > 1) await delay(clock, leftMs)
  }

  /** `details` are for the audit log. */
  async end(ending: RestoreEnding, audit?: AuditTrail, details?: AuditDetails): Promise<void> {
    const { clock, proposer } = this.#deps
    if (this.#tenantId === null) return
    const command = { type: 'restore.end', timeMs: clock.nowMs(), tenantId: this.#tenantId, ending } as const
    await proposer.apply(audit?.audited(command, details) ?? command)
  }

  /** Removes what was written, unless the copy may have become visible. If this fails, the leader removes the data later. */
  async discard(reason: unknown): Promise<void> {
    const { log } = this.#deps
    log.warn({ entityId: this.#tenantId, reason: messageOf(reason) }, 'could not restore an entity')
    await Promise.allSettled(this.#files)
    if (reason instanceof InsiError && reason.code === 'OUTCOME_UNKNOWN') return
    await this.end({ type: 'discard' }).catch(() => {})
  }

  async #addAll(records: Iterable<BackupRecord>): Promise<void> {
    for (const one of records) {
      const record = datumOf(one, this.#sourceId, this.#pages, this.#deps.clock.nowMs())
      if (record === null) continue
      if (record.space === 'blob') this.counts.lostFiles += 1
      else if (record.isLost) this.counts.lostValues += 1
      else await this.#add({ ...record, space: record.space, evict: record.space === 'cache' && this.#deps.evict })
    }
  }

  async #add({
    chargedBytes,
    isPage,
    ...record
  }: RestoredRecord & Pick<TenantDatum, 'chargedBytes' | 'isPage'>): Promise<void> {
    const sizeBytes = record.key.length + record.value.length
    if (this.#batchBytes + sizeBytes > RESTORE_BATCH_BYTES_MAX || this.#batch.length === RESTORE_BATCH_RECORDS_MAX) {
      await this.#flush()
    }
    this.#batch.push(record)
    this.#batchBytes += sizeBytes
    if (!isPage) this.#usedBits[record.space] |= 1 << databaseOfKey(record.space, record.key).number
    if (!isPage) this.counts[record.space === 'value' ? 'values' : 'cacheEntries'] += 1
    this.counts[record.space === 'value' ? 'diskBytes' : 'memoryBytes'] += chargedBytes
  }

  async #flush(): Promise<void> {
    const records = this.#batch
    this.#batch = []
    this.#batchBytes = 0
    if (records.length > 0) await this.#write(records)
  }

  async #write(records: readonly RestoredRecord[]): Promise<void> {
    const { clock, proposer } = this.#deps
    if (this.#tenantId === null) return
    const command = { type: 'restore.write', timeMs: clock.nowMs(), tenantId: this.#tenantId } as const
    // The cache may not be in the same state machine as the values. An empty list shows that the restore is still running.
    const cached = records.filter(({ space }) => space === 'cache')
    const others = records.filter(({ space }) => space === 'value')
    if (cached.length > 0) await untilKnown(() => proposer.apply({ ...command, records: cached }))
    await untilKnown(() => proposer.apply({ ...command, records: others }))
  }

  #countFile(): void {
    this.counts.files += 1
    this.counts.lostFiles -= 1
  }

  /** Resolves when the content has arrived. The other nodes may still be copying it. */
  async #addFile(
    { contentType, headers, key, sha256, sizeBytes }: ContentHead,
    pieces: AsyncIterable<Buffer>,
  ): Promise<void> {
    if (this.#tenantId === null) {
      for await (const { length } of pieces) this.counts.diskBytes += length
      this.#countFile()
      return
    }
    const received = Promise.withResolvers<void>()
    const stored = this.#deps.blobs.upload(ownerOf(this.#tenantId), async (upload) => {
      await upload.receive(pieces, sha256)
      received.resolve()
      const target = { key: Buffer.from(key), contentType, headers, expected: 'anything' } as const
      await untilKnown(() => upload.commit(target))
      this.#files.delete(stored)
      this.#countFile()
      this.counts.diskBytes += sizeBytes
    })
    this.#files.add(stored)
    stored.catch(received.reject)
    await received.promise
    if (this.#files.size >= RESTORE_FILES_AT_ONCE_MAX) await Promise.race(this.#files)
  }
}

/** Repeats a write if its outcome is unknown, for example because the leader has crashed. The write must be idempotent. */
async function untilKnown(write: () => Promise<unknown>): Promise<void> {
  for (let triesLeft = TRIES_MAX; ; triesLeft -= 1) {
    try {
      await write()
      return
    } catch (error) {
      if (!(error instanceof InsiError) || error.code !== 'OUTCOME_UNKNOWN' || triesLeft <= 1) throw error
    }
  }
}

async function* piecesOf(frames: AsyncGenerator<Frame>, sizeBytes: number): AsyncGenerator<Buffer> {
  for (let leftBytes = sizeBytes; leftBytes > 0;) {
    const { done, value } = await frames.next()
    if (done === true) throw snapshotCorrupt('it is incomplete')
    leftBytes -= value.payload.length
    yield value.payload
  }
}

const UNUSABLE: ReadonlySet<string> = new Set(['SNAPSHOT_CORRUPT', 'RECORD_CORRUPT', 'RESTORE_REFUSED'])

function isUnusable(error: unknown): error is InsiError {
  return error instanceof InsiError && UNUSABLE.has(error.code)
}
