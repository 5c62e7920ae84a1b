// The audit log: describes the changes of a request for it, lists its records, and writes them to the log of the node that handled the
// request. Also logs who asks for all data or API keys.
import { ORIGIN_ACTIONS } from '../../archive/catalog/origins.ts'
import { must } from '../../base/assert.ts'
import { messageOf } from '../../base/errors.ts'
import { LineBudget } from '../../base/log.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { Repeats } from '../../base/repeats.ts'
import type { AUDIT, AuditEntry } from '../../contract/insight-routes.ts'
import { ITERATE_LIMIT_DEFAULT, REVISION_MAX } from '../../contract/limits.ts'
import type { ParsedInputOf } from '../../contract/parsed-input.ts'
import type { Consistency, OutputOf, Route } from '../../contract/route.ts'
import { LIMIT_CHANGES } from '../../contract/tenant-routes.ts'
import { shownKey } from '../../state/apply/records.ts'
import type { Change, ChangeListener } from '../../state/changes.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { DirectCommand, Space, TenantId } from '../../state/commands/commands.ts'
import { databaseOfKey, databasesInBits, isMarked } from '../../state/database-keys.ts'
import type { StateReader } from '../../state/state-reader.ts'
import type { AuditRecord } from '../../state/tables/audit-table.ts'
import { permissionsOf } from '../access/grants.ts'
import { keyIdOf, roleOf } from '../access/tokens.ts'
import type { CommonParts } from '../parts.ts'
import { VALUES_DELETED, encodeAuditNote } from '../requests/audit-note.ts'
import type { AuditChange, AuditNote, AuditTrail, RequestOrigin } from '../requests/audit-note.ts'
import type { Caller } from '../requests/caller.ts'

/** Log lines per second for audit records caused by tenants. Those caused by root are always logged. */
const AUDIT_LINES_PER_SECOND_MAX = 100
/** Log lines per second about the requests of one tenant for API keys. */
const REVEALING_LINES_PER_SECOND_MAX = 20
const REMEMBERED_TENANTS_MAX = 1_024
const POLL_LINE_INTERVAL_MS = 60_000

const KEY_ID_PREFIX = 'insi_'

interface FlushedPrefix {
  readonly space: Space
  readonly prefix: Uint8Array
  readonly removedCount: number
  /** The last log entry before the flush. */
  readonly afterIndex: number
}

export class AuditService implements ChangeListener {
  readonly #deps: CommonParts
  readonly #tenantLines = new LineBudget(AUDIT_LINES_PER_SECOND_MAX)
  readonly #revealingLines = new RecentMap<TenantId, LineBudget>(REMEMBERED_TENANTS_MAX)
  readonly #polls = new Repeats(POLL_LINE_INTERVAL_MS)

  constructor(deps: CommonParts) {
    this.#deps = deps
  }

  /** Describes the changes of a request. */
  trailOf(caller: Caller, { isRootActing, ...origin }: RequestOrigin): AuditTrail {
    const by = senderOf(caller, isRootActing, this.#deps.reader)
    return requestTrail(this.#deps, caller.tenantId, { ...origin, by })
  }

  /** Call this before a route with `reveals` answers. It stores nothing, so it needs no quorum and pushes no record out. */
  logRevealing({ name, reveals }: Route, caller: Caller, { address, isRootActing, requestId }: RequestOrigin): void {
    const { clock, log, reader } = this.#deps
    const by = senderOf(caller, isRootActing, reader)
    const budget = by.kind === 'root' ? undefined : this.#revealingLinesOf(caller)
    const counts =
      by.kind === 'root' && reveals !== 'changes'
        ? {}
        : this.#polls.take([name, address, by.keyId ?? by.key].join(), clock.monotonicMs(), budget)
    if (counts !== null)
      log.info({ route: name, by: withShortIds(by), address, requestId, ...counts }, 'request for all data or API keys')
  }

  #revealingLinesOf({ tenantId }: Caller): LineBudget {
    const budget = this.#revealingLines.get(tenantId) ?? new LineBudget(REVEALING_LINES_PER_SECOND_MAX)
    this.#revealingLines.set(tenantId, budget)
    return budget
  }

  /**
   * For a flush that another node may have received. `trail` makes the deciding command write the record of the first prefix. `noteOthers`
   * adds the rest afterward, because a command has only one record.
   */
  ofFlush(tenantId: TenantId, origin: AuditTrail['origin'], all: readonly FlushedPrefix[]) {
    const changes = all.map(({ afterIndex, prefix, removedCount, space }) => ({
      action: VALUES_DELETED,
      entity: nameOf(tenantId, this.#deps.reader),
      target: shownKey(prefix),
      details: { db: databaseOfKey(space, prefix).number, removed: removedCount, after_revision: afterIndex },
    }))
    const trail = requestTrail(this.#deps, tenantId, origin)
    return {
      trail: {
        ...trail,
        audited: (command) => ({
          ...trail.audited(command),
          note: encodeAuditNote(
            { ...must(changes[0], 'it has removed keys'), ...origin },
            this.#deps.replicator.clockAheadMs,
          ),
        }),
      } satisfies AuditTrail,
      async noteOthers(isFirstWritten: boolean): Promise<void> {
        for (const change of changes.slice(Number(isFirstWritten))) await trail.note(change)
      },
    }
  }

  /** Describes the changes that this node makes without a request. */
  ownTrail(address: string | null): AuditTrail {
    const { nodeId } = this.#deps.replicator.status()
    return requestTrail(this.#deps, ROOT_TENANT_ID, { by: null, address, requestId: null, nodeId })
  }

  /** Records that the leader has added or removed a member because a node asked to join. */
  onJoin({ memberId, raftAddress, type }: { type: 'add' | 'remove'; memberId: string; raftAddress: string }): void {
    void this.ownTrail(raftAddress).note({ action: `cluster.${type}`, entity: null, target: memberId, details: {} })
  }

  /** One page, newest first. Only root sees the prefixes of deleted values. */
  async list(
    caller: Caller,
    { action, after, entity, limit, maxAgeMs, search }: ParsedInputOf<typeof AUDIT>,
    consistency: Consistency,
  ): Promise<OutputOf<typeof AUDIT>> {
    const { clock, readGate, reader } = this.#deps
    await readGate.enter(caller, consistency)
    const sinceMs = maxAgeMs === null ? 0 : clock.nowMs() - maxAgeMs
    const countMax = limit ?? ITERATE_LIMIT_DEFAULT
    const records: AuditEntry[] = []
    let next: number | null = null
    await reader.eachAuditRecord(after ?? REVISION_MAX, (record) => {
      if (record.timeMs < sinceMs) return false
      const entry = entryOf(record, 'wall')
      if (entity !== null && entry.entity !== entity) return true
      if (search !== null && entry.entity?.toLowerCase().includes(search.toLowerCase()) !== true) return true
      if (action !== null && !`${entry.action}.`.startsWith(`${action}.`)) return true
      if (records.length === countMax) next = records.at(-1)?.id ?? null
      else records.push(caller.role && entry.action === VALUES_DELETED ? { ...entry, target: null } : entry)
      return next === null
    })
    return { records, next }
  }

  onApplied(changes: readonly Change[]): void {
    for (const change of changes) if (change.type === 'audit') this.#log(change.record, change.isComplete)
  }

  /**
   * The log redacts everything that looks like a token, so IDs of API keys are written without their beginning, which is always the same.
   * Prefixes of deleted values are left out, because they are data.
   */
  #log(record: AuditRecord, isComplete: boolean): void {
    const { clock, log, replicator } = this.#deps
    const { by, details, nodeId, target, time: _time, ...rest } = entryOf(record)
    if (nodeId !== replicator.status().nodeId) return
    const skipped = by === null || by.kind === 'root' || by.role ? 0 : this.#tenantLines.take(clock.monotonicMs())
    if (skipped === null) return
    const { removed, ...others } = details
    const isPrivate = rest.action === VALUES_DELETED || target === details['key_id']
    const fields = {
      ...rest,
      target: isPrivate ? null : target,
      by: by === null ? null : withShortIds(by),
      details: withShortIds(isComplete && removed !== undefined ? { ...others, removed } : others),
    }
    log.info(skipped === 0 ? fields : { ...fields, skipped }, 'audit')
  }
}

/** The records of the restores and recoveries that the data has been through. */
export const originRecords = (reader: StateReader): Promise<AuditEntry[]> => auditRecordsOf(reader, ORIGIN_ACTIONS)

/** Newest first. Leaves out the record `afterId` and older ones. */
export async function auditRecordsOf(
  reader: StateReader,
  actions: readonly string[],
  afterId = 0,
): Promise<AuditEntry[]> {
  const records: AuditEntry[] = []
  await reader.eachAuditRecord(REVISION_MAX, (record) => {
    if (record.revision <= afterId) return false
    const entry = entryOf(record)
    if (actions.includes(entry.action)) records.push(entry)
    return true
  })
  return records
}

function entryOf(
  { note, removedCount, revision, timeMs }: AuditRecord,
  clock: 'cluster' | 'wall' = 'cluster',
): AuditEntry {
  const {
    details,
    excessMs: clockAheadMs = 0,
    ...rest
  } = JSON.parse(Buffer.from(note).toString('utf8')) as AuditNote & { excessMs?: number }
  return {
    ...rest,
    id: revision,
    time: new Date(clock === 'wall' ? timeMs - clockAheadMs : timeMs).toISOString(),
    details: removedCount === 0 ? details : { ...details, removed: removedCount },
  }
}

export function withShortIds(fields: Readonly<Record<string, unknown>>): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => {
      const isId = /^keyId$|key_id$/.test(name) && typeof value === 'string'
      return [name, isId ? value.slice(KEY_ID_PREFIX.length) : value]
    }),
  )
}

/** For a later step of a bulk deletion, `continues` is the log index of the first one. */
function requestTrail(deps: CommonParts, callerId: TenantId, origin: AuditTrail['origin'], continues = 0): AuditTrail {
  // A tenant must not be able to push out what root has done for it.
  const tenantId = origin.by?.kind === 'root' ? ROOT_TENANT_ID : callerId
  const noteOf = (change: AuditChange): Buffer =>
    encodeAuditNote({ ...change, ...origin }, deps.replicator.clockAheadMs)
  return {
    origin,
    audited(command, details) {
      const change = changeOf(command, deps.reader)
      const note = noteOf({ ...change, details: { ...change.details, ...details } })
      return { type: 'audited', timeMs: command.timeMs, tenantId, note, continues, command }
    },
    continuing: (revision) => requestTrail(deps, tenantId, origin, revision),
    async note(change) {
      const { clock, log, proposer } = deps
      const note = noteOf(change)
      try {
        await proposer.apply({ type: 'audit.note', timeMs: clock.nowMs(), tenantId, note })
      } catch (error) {
        log.error({ ...origin, ...change, reason: messageOf(error) }, 'could not record a change in the audit log')
      }
    },
  }
}

/** Who sent a request. */
function senderOf(
  caller: Caller,
  isRootActing: boolean | undefined,
  reader: StateReader,
): NonNullable<AuditNote['by']> {
  const { account, tenantId, kind, presentedKeyUuid, role, tokenId } = caller
  if (kind === 'root' || isRootActing)
    return { kind: 'root', entity: 'root', key: '', keyId: null, ...(isRootActing && { via: 'console' }) }
  const key = account?.name ?? reader.key(presentedKeyUuid)?.name ?? ''
  const keyId = account !== undefined ? null : keyIdOf({ kind, keyUuid: presentedKeyUuid })
  return { kind, entity: nameOf(tenantId, reader), key, keyId, role, ...(tokenId !== undefined && { via: 'token' }) }
}

function changeOf(command: DirectCommand, reader: StateReader): AuditChange {
  const tenant = 'tenantId' in command ? nameOf(command.tenantId, reader) : null
  const change = { action: command.type, entity: tenant, target: null, details: {} }
  if ((command.type === 'key.create' || command.type === 'key.delete') && roleOf(command) !== undefined) {
    const details = { key_id: keyIdOf({ ...command, kind: 'key' }), role: roleOf(command) }
    return command.type === 'key.create'
      ? {
          action: 'operator.create',
          entity: null,
          target: command.name,
          details: { ...details, ttl_ms: command.ttlMs || null },
        }
      : { action: 'operator.revoke', entity: null, ...keyOf(command.keyUuid, reader, details) }
  }
  switch (command.type) {
    case 'entity.create':
      return { ...change, entity: command.name, details: { key_id: keyIdOf({ ...command, kind: 'entity' }) } }
    case 'entity.declare':
    case 'entity.declare-all':
    case 'entity.declare-settings': {
      const { chosen, id, limits, name } = command
      const details = { ...(LIMIT_CHANGES.toWire(limits) as AuditChange['details']), chosen_key: chosen.type }
      return { action: 'entity.declare', entity: name, target: id, details: { ...details, ...settingsOf(command) } }
    }
    case 'entity.delete':
      return deletionOf(command.keyUuid, reader)
    case 'key.create': {
      const { grant, name, ttlMs } = command
      const keyId = keyIdOf({ ...command, kind: grant === null ? 'alias' : 'key' })
      const details = {
        key_id: keyId,
        permissions: grant && permissionsOf(grant.rules),
        ttl_ms: ttlMs === 0 ? null : ttlMs,
      }
      return { ...change, target: name === '' ? keyId : name, details }
    }
    case 'key.rotate': {
      const { kind = 'key' } = reader.key(command.keyUuid) ?? {}
      const newKeyId = keyIdOf({ kind, keyUuid: command.newKeyUuid })
      return { ...change, ...keyOf(command.keyUuid, reader, { new_key_id: newKeyId, overlap_ms: command.overlapMs }) }
    }
    case 'key.delete':
      return { ...change, ...keyOf(command.keyUuid, reader) }
    case 'limits.set':
      return { ...change, details: LIMIT_CHANGES.toWire(command.limits) as AuditChange['details'] }
    case 'settings.set':
    case 'settings.change':
      return { ...change, action: 'settings.set', details: settingsOf(command) }
    case 'restore.end':
      return { ...change, action: 'entity.restore', details: { data_replaced: command.ending.type === 'replace' } }
    case 'kv.delete-range': {
      const { prefix, space } = command
      const details = isMarked(prefix) ? { db: databaseOfKey(space, prefix).number } : {}
      return { ...change, action: VALUES_DELETED, target: shownKey(prefix), details }
    }
    default:
      return change
  }
}

function settingsOf(command: DirectCommand): AuditChange['details'] {
  return {
    ...('cacheBits' in command &&
      command.cacheBits !== null && { cache_databases: databasesInBits(command.cacheBits).join() }),
    ...('isProtected' in command && command.isProtected !== null && { flush_protection: command.isProtected }),
    ...(command.type === 'entity.declare-all' && command.overlapMs > 0 && { overlap_ms: command.overlapMs }),
  }
}

/** Deleting a key that its tenant has replaced does not delete the tenant. */
function deletionOf(keyUuid: string, reader: StateReader): AuditChange {
  const key = reader.key(keyUuid)
  const tenant = key === undefined ? undefined : reader.tenant(key.tenantId)
  const action = tenant === undefined || tenant.keyUuid === keyUuid ? 'entity.delete' : 'key.delete'
  return { action, entity: tenant?.name ?? null, ...keyOf(keyUuid, reader) }
}

function keyOf(keyUuid: string, reader: StateReader, more: AuditChange['details'] = {}) {
  const key = reader.key(keyUuid)
  const keyId = key === undefined ? null : keyIdOf(key)
  return { target: key === undefined || key.name === '' ? keyId : key.name, details: { key_id: keyId, ...more } }
}

function nameOf(tenantId: TenantId, reader: StateReader): string {
  return tenantId === ROOT_TENANT_ID ? 'root' : (reader.tenant(tenantId)?.name ?? '')
}
