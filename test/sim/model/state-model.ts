// The model of a sequential store. It applies the committed entries one by one, and shares only the codec of the commands with the state
// machine, whose results and contents must match it after each entry.
import { isOperation } from '../../../src/state/commands/operation-codec.ts'
import { must } from '../../../src/base/assert.ts'
import { decodeCommand } from '../../../src/state/commands/command-codec.ts'
import { ROOT_TENANT_ID, directOf } from '../../../src/state/commands/commands.ts'
import type {
  Command,
  CommandOf,
  CommandResult,
  DirectCommand,
  Space,
  TenantId,
} from '../../../src/state/commands/commands.ts'
import { ModelAudit } from './model-audit.ts'
import { declare } from './model-declarations.ts'
import { ModelKeys } from './model-keys.ts'
import { applyRestore } from './model-restore.ts'
import {
  PAGE_MARK,
  applyBatch,
  applyGuarded,
  applyTxn,
  deleteRange,
  operate,
  rejection,
  sweepEvents,
} from './model-operations.ts'
import { ModelTenant, byText, isOver } from './model-tenant.ts'
import type { ModelProfile, ModelStep } from './model-tenant.ts'

/** How many expired records of a tenant are removed before a command that may need their space. */
const ROOM_SWEEP_COUNT = 4_096
const LONGEST_SUM = 512
const SPACES: readonly Space[] = ['value', 'cache']

const ROOT: ModelProfile = {
  name: 'root',
  keyUuid: '',
  scopeUuid: '',
  status: 'active',
  limits: {
    diskBytes: null,
    memoryBytes: null,
    eventsPerDay: null,
    subscribers: null,
    dataRequestsPerSecond: null,
    eventRequestsPerSecond: null,
  },
  createdAtMs: 0,
  otherKeyUuids: [],
  cacheBits: 2,
  isProtected: false,
  notifyBits: 0,
  hasStrictTokens: false,
}

/** The effects of an entry. `result` is undefined if the entry is not a command. */
export interface ModelOutcome extends ModelStep {
  readonly command: Command | undefined
  readonly result: CommandResult | undefined
}

/** Whether a command can write a value. */
function writes(command: Command): boolean {
  if (command.type === 'txn') return [...command.then, ...command.else].some(writes)
  if (command.type === 'batch' || command.type === 'guarded') return command.commands.some(writes)
  return [
    'kv.set',
    'kv.setnx',
    'kv.cas',
    'kv.cas-revision',
    'kv.bump',
    'kv.decrement',
    'kv.update',
    'kv.copy',
  ].includes(command.type)
}

/** The bytes that a command can store in addition to its own. */
function extraBytes(command: Command): number {
  if (command.type === 'txn') return sum([...command.then, ...command.else].map(extraBytes))
  if (command.type === 'batch' || command.type === 'guarded') return sum(command.commands.map(extraBytes))
  if (command.type === 'kv.copy') return command.isMove ? 0 : Infinity
  if (command.type !== 'kv.update') return 0
  const { change } = command
  return change.type === 'splice' ? change.offset : change.type === 'add' ? LONGEST_SUM : 0
}

const sum = (numbers: readonly number[]): number => numbers.reduce((one, other) => one + other, 0)

type NewTenant = Omit<CommandOf<'entity.create'>, 'type' | 'limits'> &
  Partial<Pick<CommandOf<'entity.create'>, 'limits'>>

export class StateModel {
  readonly tenants = new Map<TenantId, ModelTenant>([[ROOT_TENANT_ID, new ModelTenant(ROOT_TENANT_ID, ROOT)]])
  readonly keys = new ModelKeys()
  readonly audit = new ModelAudit()
  timeMs = 0
  #nextTenantId = ROOT_TENANT_ID + 1
  #nextEventId = 1
  #hasCommandsOf09 = false

  /** Applies the entry at `index`. `data` is null if it is not a command. */
  apply(index: number, data: Uint8Array | null): ModelOutcome {
    const command = data === null ? undefined : decodeCommand(data)
    if (command !== undefined) this.timeMs = Math.max(this.timeMs, command.timeMs)
    const nextEventId = this.#nextEventId
    const step: ModelStep = { index, timeMs: this.timeMs, nextEventId, writes: [], events: [], situations: [] }
    if (data === null) return { ...step, command, result: undefined }
    if (command === undefined) return { ...step, command, result: rejection('COMMAND_UNKNOWN') }
    this.#hasCommandsOf09 ||= data[0] === 13
    const tenant = this.#tenantShortOfRoom(command, data.length)
    if (tenant !== undefined) this.#sweep(step, tenant, ROOM_SWEEP_COUNT)
    const result = this.#evaluate(step, command)
    this.#nextEventId += step.events.length
    return { ...step, command, result }
  }

  #tenantShortOfRoom(command: Command, sizeBytes: number): ModelTenant | undefined {
    const direct = directOf(command)
    const tenant = 'tenantId' in direct ? this.tenants.get(direct.tenantId) : undefined
    if (tenant?.isActive !== true || !writes(direct)) return undefined
    const { diskBytes, memoryBytes } = tenant.profile.limits
    const more = sizeBytes + extraBytes(direct)
    const used = [tenant.usedBytes('value') + more, tenant.usedBytes('cache') + more] as const
    const isShort = (diskBytes !== null && used[0] > diskBytes) || (memoryBytes !== null && used[1] > memoryBytes)
    return isShort ? tenant : undefined
  }

  /** Removes up to `countMax` expired records. Returns how many it removed, and how many there were. */
  #sweep(step: ModelStep, tenant: ModelTenant, countMax: number): readonly [removed: number, expired: number] {
    const expired = SPACES.flatMap((space) =>
      [...tenant.records[space]]
        .filter(([, { expiresAtMs }]) => isOver(expiresAtMs, step.timeMs))
        .map(([key, { expiresAtMs }]) => ({ space, key, expiresAtMs })),
    )
    expired.sort(
      (one, other) =>
        one.expiresAtMs - other.expiresAtMs ||
        SPACES.indexOf(one.space) - SPACES.indexOf(other.space) ||
        byText(one.key, other.key),
    )
    // The pages of a deleted collection go first, and then the record that stands for them.
    const all = expired.flatMap(({ key, space }) =>
      [...(key.startsWith(PAGE_MARK) ? tenant.keys(space, key).slice(1) : []), key].map((one) => ({ space, key: one })),
    )
    const removed = all.slice(0, countMax)
    if (expired.length > 0) step.situations.push('records expired')
    for (const [at, { space, key }] of removed.entries()) {
      const { pagesKey } = tenant.records[space].get(key) ?? {}
      tenant.remove(step, space, key)
      if (pagesKey === undefined) continue
      tenant.put(step, space, pagesKey, { value: '', revision: step.index, expiresAtMs: step.timeMs, evictable: false })
      const [removedCount, expiredCount] = this.#sweep(step, tenant, countMax - at - 1)
      return [at + 1 + removedCount, at + 1 + expiredCount]
    }
    return [removed.length, all.length]
  }

  #evaluate(step: ModelStep, command: Command): CommandResult {
    switch (command.type) {
      case 'key.act':
        for (const keyUuid of [command.keyUuid, ...(command.otherKeyUuids ?? [])]) {
          if (this.keys.isGone(keyUuid, step.timeMs)) return rejection('ENTITY_NOT_FOUND')
          if (this.#isReplaced(keyUuid, directOf(command))) return rejection('ENTITY_RESTORED')
        }
        return this.#evaluate(step, command.command)
      case 'once': {
        const tenant = this.tenants.get(command.tenantId)
        if (tenant?.isActive !== true) return rejection('ENTITY_NOT_FOUND')
        return tenant.results.once(command, step.timeMs, () => this.#evaluate(step, command.command))
      }
      case 'audited':
        return this.audit.audited(
          step,
          command,
          () => this.#facts(),
          () => this.#evaluate(step, command.command),
        )
      case 'audit.note':
        this.audit.add(step, command)
        return { ok: true, revision: step.index }
      case 'audit.sweep':
        return this.audit.sweep(step, command)
      case 'keys.used':
        this.keys.use(command.keyUuids, step.timeMs)
        return { ok: true, revision: step.index }
      case 'key-secret.set':
        if (!this.keys.sealedSecret.equals(command.replaces)) return rejection('KEY_EXISTS')
        this.keys.sealedSecret = Buffer.from(command.sealed)
        return { ok: true, revision: step.index }
      case 'field-ttls.allow':
      case 'string-pieces.allow':
        return { ok: true, revision: step.index }
      case 'cache.trim':
      case 'hold.begin':
      case 'hold.end':
        return rejection('COMMAND_UNKNOWN')
      case 'restore.begin':
      case 'restore.write':
      case 'restore.end':
        return applyRestore(this, step, command)
      case 'entity.create':
        return this.create(step, command)
      case 'entity.declare-all':
      case 'entity.declare':
      case 'entity.declare-settings':
        return declare(this, step, command)
      case 'entity.delete': {
        const key = this.keys.get(command.keyUuid)
        if (key?.kind !== 'entity') return rejection('API_KEY_NOT_FOUND')
        const tenant = must(this.tenants.get(key.tenantId), 'a key has an entity')
        if (tenant.profile.keyUuid !== command.keyUuid) {
          return tenant.isActive ? this.keys.remove(tenant, step, command.keyUuid) : rejection('API_KEY_NOT_FOUND')
        }
        tenant.profile = { ...tenant.profile, status: 'deleting' }
        return { ok: true, revision: step.index, entityId: tenant.tenantId }
      }
      case 'expiry.sweep': {
        const tenant = this.tenants.get(command.tenantId)
        if (tenant === undefined) return { ok: true, revision: step.index, removedCount: 0, done: true }
        const [sweptCount, expiredCount] = this.#sweep(step, tenant, tenant.commit.isLocked ? 0 : command.countMax)
        const [forgottenCount, oldCount] = tenant.results.forget(step.timeMs, command.countMax - sweptCount)
        const removedCount = sweptCount + forgottenCount
        return { ok: true, revision: step.index, removedCount, done: removedCount === expiredCount + oldCount }
      }
      case 'subscription.report':
        for (const tenant of this.tenants.values()) {
          const named = command.counts.findLast(([tenantId]) => tenantId === tenant.tenantId)
          if (named === undefined) tenant.slots.delete(command.memberId)
          else if (tenant.isActive) setSlots(tenant, command.memberId, named[1])
        }
        return { ok: true, revision: step.index }
      default: {
        const tenant = this.tenants.get(command.tenantId)
        if (command.type === 'entity.purge') return this.#purge(step, tenant, command.countMax)
        if (tenant === undefined)
          return rejection(command.type === 'key.delete' ? 'API_KEY_NOT_FOUND' : 'ENTITY_NOT_FOUND')
        return tenant.commit.refusalOf(command) ?? this.#evaluateIn(tenant, step, command)
      }
    }
  }

  #evaluateIn(
    tenant: ModelTenant,
    step: ModelStep,
    command: Exclude<
      DirectCommand,
      {
        type:
          | 'restore.begin'
          | 'restore.write'
          | 'restore.end'
          | 'entity.create'
          | 'entity.declare'
          | 'entity.declare-settings'
          | 'entity.declare-all'
          | 'entity.delete'
          | 'entity.purge'
          | 'expiry.sweep'
          | 'subscription.report'
          | 'keys.used'
          | 'audit.note'
          | 'audit.sweep'
          | 'key-secret.set'
          | 'field-ttls.allow'
          | 'string-pieces.allow'
          | 'cache.trim'
          | 'hold.begin'
          | 'hold.end'
      }
    >,
  ): CommandResult {
    const { index } = step
    if (command.type === 'subscription.release') {
      const held = tenant.slots.get(command.memberId) ?? 0
      if (command.epoch === tenant.epoch) setSlots(tenant, command.memberId, Math.max(0, held - command.count))
      return { ok: true, revision: index, epoch: tenant.epoch }
    }
    if (!tenant.isActive) return rejection(command.type === 'key.delete' ? 'API_KEY_NOT_FOUND' : 'ENTITY_NOT_FOUND')
    switch (command.type) {
      case 'txn':
        return applyTxn(tenant, step, command)
      case 'batch':
        return applyBatch(tenant, step, command)
      case 'guarded':
        return applyGuarded(tenant, step, command)
      case 'kv.delete-range':
        return deleteRange(tenant, step, command)
      case 'limits.set':
        tenant.profile = { ...tenant.profile, limits: { ...tenant.profile.limits, ...command.limits } }
        return { ok: true, revision: index }
      case 'settings.set':
        tenant.profile = { ...tenant.profile, cacheBits: command.cacheBits }
        return { ok: true, revision: index }
      case 'settings.tokens':
        tenant.profile = { ...tenant.profile, hasStrictTokens: command.hasStrictTokens }
        return { ok: true, revision: index }
      case 'settings.change': {
        const { isProtected, notifyBits } = tenant.profile
        tenant.profile = {
          ...tenant.profile,
          isProtected: command.isProtected ?? isProtected,
          notifyBits: command.notifyBits ?? notifyBits,
        }
        return { ok: true, revision: index }
      }
      case 'key.create':
        return this.keys.create(tenant, step, command)
      case 'key.rotate':
        return this.keys.rotate(tenant, step, command)
      case 'key.delete':
        return this.keys.remove(tenant, step, command.keyUuid)
      case 'subscription.acquire': {
        const limit = tenant.profile.limits.subscribers
        const current = tenant.slotCount
        if (limit !== null && current >= limit) return rejection('SUBSCRIBER_LIMIT_EXCEEDED', { current, limit })
        setSlots(tenant, command.memberId, (tenant.slots.get(command.memberId) ?? 0) + 1)
        return { ok: true, revision: index, epoch: tenant.epoch }
      }
      case 'event.sweep':
        return sweepEvents(tenant, step, command)
      case 'subscription.shake': {
        const removedCount = tenant.slotCount
        tenant.slots.clear()
        tenant.epoch += 1
        return { ok: true, revision: index, removedCount, epoch: tenant.epoch }
      }
      case 'session.end':
        // No simulated client has a session.
        return { ok: true, revision: index }
      case 'blob.move': {
        const [key, target] = [
          Buffer.from(command.key).toString('latin1'),
          Buffer.from(command.target).toString('latin1'),
        ]
        const blob = tenant.blobs.get(key)
        if (blob === undefined) return rejection('KEY_NOT_FOUND')
        if (command.expected === 'nothing' && tenant.blobs.has(target)) return rejection('BLOB_EXISTS')
        tenant.blobs.delete(key)
        tenant.blobs.set(target, blob)
        return { ok: true, revision: index }
      }
      case 'blob.put-headers':
      case 'blob.put': {
        const key = Buffer.from(command.key).toString('latin1')
        if (step.timeMs > command.deadlineMs) return rejection('UPLOAD_EXPIRED')
        if (tenant.blobs.has(key)) return rejection('BLOB_EXISTS')
        const { sha256, sizeBytes } = command
        tenant.blobs.set(key, { sha256: Buffer.from(sha256).toString('hex'), sizeBytes })
        return { ok: true, revision: index }
      }
      case 'blob.delete':
        if (!tenant.blobs.delete(Buffer.from(command.key).toString('latin1'))) return rejection('KEY_NOT_FOUND')
        return { ok: true, revision: index }
      default:
        return isOperation(command) ? operate(tenant, step, command) : tenant.commit.apply(tenant, step, command)
    }
  }

  /** The data of the tenant was replaced after the request had been authenticated. */
  #isReplaced(keyUuid: string, command: DirectCommand): boolean {
    return 'tenantId' in command && command.tenantId !== this.keys.get(keyUuid)?.tenantId
  }

  /** Uses up the ID of an event. */
  skipEvent(): void {
    this.#nextEventId += 1
  }

  #facts(): string {
    return JSON.stringify([[...this.tenants.values()].map(({ profile }) => profile), this.keys.all()])
  }

  create(step: ModelStep, command: NewTenant): CommandResult {
    const { keyUuid, scopeUuid, name, limits = ROOT.limits, timeMs: createdAtMs } = command
    const known = this.keys.get(keyUuid)
    if (known !== undefined) {
      const isSame = known.kind === 'entity' && this.tenants.get(known.tenantId)?.profile.scopeUuid === scopeUuid
      return isSame ? { ok: true, revision: step.index, entityId: known.tenantId } : rejection('KEY_EXISTS')
    }
    const tenantId = this.#nextTenantId++
    const profile = {
      name,
      keyUuid,
      scopeUuid,
      status: 'active',
      limits,
      createdAtMs,
      otherKeyUuids: [],
      cacheBits: 2,
      isProtected: false,
      notifyBits: 0,
      hasStrictTokens: false,
    } as const
    this.tenants.set(tenantId, new ModelTenant(tenantId, profile))
    this.keys.addOwn(tenantId, keyUuid, createdAtMs)
    return { ok: true, revision: step.index, entityId: tenantId }
  }

  #purge(step: ModelStep, tenant: ModelTenant | undefined, countMax: number): CommandResult {
    if (tenant === undefined) return { ok: true, revision: step.index, removedCount: 0, done: true }
    if (tenant.profile.status !== 'deleting') return rejection('ENTITY_NOT_FOUND')
    let removedCount = 0
    for (const space of SPACES) {
      for (const key of tenant.keys(space, '').slice(0, countMax - removedCount)) {
        tenant.remove(step, space, key)
        removedCount += 1
      }
    }
    removedCount += tenant.events.splice(0, countMax - removedCount).length
    removedCount += tenant.results.remove(countMax - removedCount)
    if (this.#hasCommandsOf09) removedCount += this.keys.purge(tenant, step, countMax - removedCount)
    if (removedCount === countMax) return { ok: true, revision: step.index, removedCount, done: false }
    step.situations.push('entity purged')
    this.tenants.delete(tenant.tenantId)
    this.keys.forget(tenant.tenantId)
    return { ok: true, revision: step.index, removedCount, done: true }
  }
}

function setSlots(tenant: ModelTenant, memberId: string, count: number): void {
  if (count > 0) tenant.slots.set(memberId, count)
  else tenant.slots.delete(memberId)
}
