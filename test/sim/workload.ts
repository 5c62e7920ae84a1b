// Generates random operations for simulated clients. They use only a few keys of root and of short-lived tenants, so that they often
// conflict.
import { ANY_UPLOAD } from '../../src/contract/grant.ts'
import { IDEMPOTENCY_WINDOW_MS } from '../../src/contract/limits.ts'
import type { Caller } from '../../src/services/requests/caller.ts'
import { SESSION_ID_BYTES } from '../../src/state/commands/command-kinds.ts'
import { ROOT_TENANT_ID, directOf } from '../../src/state/commands/commands.ts'
import type {
  AuditedCommand,
  Command,
  CommandOf,
  CommandResult,
  DirectCommand,
  OnceCommand,
  TenantId,
} from '../../src/state/commands/commands.ts'
import { ROOT_CALLER } from '../support/nodes/root-caller.ts'
import { OperationSource } from './workload-operations.ts'
import { RestoreSource } from './workload-restores.ts'
import type { Target } from './workload-operations.ts'
import type { Observation, ReadRequest } from './world/sim-reads.ts'
import type { SimRandom } from './world/sim-random.ts'

/** An operation of a client. `name` describes it in reports. */
export type Work =
  | { readonly type: 'write'; readonly name: string; readonly command: Command }
  | { readonly type: 'read'; readonly name: string; readonly request: ReadRequest }

interface Tenant {
  readonly tenantId: TenantId
  readonly keyUuid: string
  readonly scopeUuid: string
  readonly otherKeyUuids: string[]
  /**
   * Keys that never expire. Clients delete only these, because the leader deletes expired keys, and the command of a client must differ
   * from all others.
   */
  readonly lastingKeyUuids: Set<string>
}

const TENANTS_MAX = 3
const TENANT_RATE = 0.4
/** The fraction of writes that have an idempotency key. */
const ONCE_RATE = 0.5
/** The fraction of changes to tenants that are steps of a restore. */
const DECLARATION_RATE = 0.25
const RESTORE_RATE = 0.4
/** Commands that leave a record in the audit log. */
const AUDITED: ReadonlySet<string> = new Set([
  'entity.create',
  'entity.delete',
  'key.create',
  'key.rotate',
  'key.delete',
  'limits.set',
  'kv.delete-range',
])
const PREFIXES = ['', 'p/', 'n'] as const

export class Workload {
  readonly #random: SimRandom
  readonly #source: OperationSource
  #tenants: Tenant[] = []
  /** Recently deleted tenants, which are still used sometimes. */
  #deleted: Tenant[] = []
  #deletedAlias: string | undefined
  readonly #restores: RestoreSource

  constructor(random: SimRandom) {
    this.#random = random
    this.#source = new OperationSource(random)
    this.#restores = new RestoreSource(random)
  }

  /** `timeMs`: the time of the command. It must be different for each command in a run, so that each command is unique. */
  next(timeMs: number): Work {
    const draw = this.#random.int(1_000)
    const target = { tenantId: this.#tenantId(), timeMs }
    if (draw < 390) return this.#read(target.tenantId, draw < 290)
    const direct = this.#command(draw, target)
    const recorded = AUDITED.has(direct.type) ? audited(direct) : direct
    const command = this.#asAlias(direct, this.#random.chance(ONCE_RATE) ? this.#once(recorded) : recorded)
    const key = 'key' in command ? ` ${Buffer.from(command.key).toString()}` : ''
    const of = 'tenantId' in command ? ` of ${command.tenantId}` : ''
    return { type: 'write', name: `${command.type}${key}${of}`, command }
  }

  set(key: string, timeMs: number): Work {
    const command = this.#source.set({ tenantId: ROOT_TENANT_ID, timeMs }, 'value', key)
    return { type: 'write', name: `kv.set ${key}`, command }
  }

  get(key: string): Work {
    return named({ type: 'get', space: 'value', tenantId: ROOT_TENANT_ID, key })
  }

  /** Returns an API key for a subscriber or watcher. */
  caller(): Caller {
    const tenant = this.#random.chance(0.5) ? this.#pick(this.#tenants) : undefined
    if (tenant === undefined) return ROOT_CALLER
    const { tenantId, keyUuid, scopeUuid: scope } = tenant
    const alias = this.#random.chance(0.4) ? this.#pick(tenant.otherKeyUuids) : undefined
    if (alias === undefined)
      return { ...ROOT_CALLER, kind: 'entity', tenantId, keyUuid, presentedKeyUuid: keyUuid, scope }
    return { ...ROOT_CALLER, kind: 'alias', tenantId, keyUuid, presentedKeyUuid: alias, scope }
  }

  /** Call this when a write was acknowledged. */
  acknowledged(written: Command, result: CommandResult): void {
    if (!result.ok) return
    const command = directOf(written)
    const { revision } = result
    const restored = this.#restores.acknowledged(command, result)
    if (restored !== undefined) {
      const replaced = this.#tenants.find(({ tenantId }) => tenantId === restored.replacedId)
      this.#tenants = this.#tenants.filter((one) => one !== replaced)
      if (replaced !== undefined) this.#deleted = [...this.#deleted, replaced].slice(-2)
      const keys = replaced ?? { keyUuid: restored.keyUuid, otherKeyUuids: [], lastingKeyUuids: new Set<string>() }
      const { otherKeyUuids, ...own } = keys
      const { tenantId, scopeUuid } = restored
      this.#tenants.push({ ...own, otherKeyUuids: [...otherKeyUuids], tenantId, scopeUuid })
    } else if (command.type === 'entity.create') {
      const { keyUuid, scopeUuid } = command
      this.#tenants.push({
        tenantId: result.entityId ?? 0,
        keyUuid,
        scopeUuid,
        otherKeyUuids: [],
        lastingKeyUuids: new Set(),
      })
    } else if (command.type === 'key.create') {
      const tenant = this.#tenants.find(({ tenantId }) => tenantId === command.tenantId)
      tenant?.otherKeyUuids.push(command.keyUuid)
      if (command.ttlMs === 0) tenant?.lastingKeyUuids.add(command.keyUuid)
    } else if (command.type === 'key.rotate') {
      const tenant = this.#tenants.find(({ tenantId }) => tenantId === command.tenantId)
      // Even if this replaces the tenant's own key, the new one is treated like any other key here.
      tenant?.otherKeyUuids.push(command.newKeyUuid)
    } else if (command.type === 'key.delete') {
      const aliases = this.#tenants.find(({ tenantId }) => tenantId === command.tenantId)?.otherKeyUuids ?? []
      if (aliases.includes(command.keyUuid)) aliases.splice(aliases.indexOf(command.keyUuid), 1)
      this.#deletedAlias = command.keyUuid
    } else if ('space' in command && 'key' in command) {
      const written = 'value' in command ? command.value : 'newValue' in command ? command.newValue : undefined
      const value = written ?? result.value
      const text = value === undefined ? null : Buffer.from(value).toString('latin1')
      const key = Buffer.from(command.key).toString('latin1')
      this.#source.saw(command.space, command.tenantId, key, { revision, value: text })
    }
  }

  observed({ type, space, tenantId, key }: ReadRequest, { text }: Observation): void {
    const found = /^[^=]+=(.*)@(\d+)!\d+$/s.exec(text)
    if (type !== 'get' || found === null) return
    this.#source.saw(space, tenantId, key, { revision: Number(found[2]), value: found[1] ?? '' })
  }

  /** Sometimes sends a command with an alias of the tenant, which may have been deleted. */
  #asAlias(direct: DirectCommand, command: DirectCommand | AuditedCommand | OnceCommand): Command {
    const tenantId = 'tenantId' in direct ? direct.tenantId : ROOT_TENANT_ID
    const aliases = this.#tenants.find((tenant) => tenant.tenantId === tenantId)?.otherKeyUuids ?? []
    const keyUuid = this.#random.chance(0.1) ? this.#deletedAlias : this.#pick(aliases)
    if (keyUuid === undefined || tenantId === ROOT_TENANT_ID || this.#random.chance(0.5)) return command
    return { type: 'key.act', timeMs: command.timeMs, keyUuid, command }
  }

  /** Adds a new idempotency key, which sometimes expires soon. */
  #once(command: DirectCommand | AuditedCommand): OnceCommand {
    const { timeMs } = command
    const age = this.#random.pick([0, 0, 50, IDEMPOTENCY_WINDOW_MS - 1_000])
    const idempotencyKey = Buffer.from(this.#random.uuid().replaceAll('-', ''), 'hex')
    idempotencyKey.writeUIntBE(Math.max(0, timeMs - age), 0, 6)
    const isOfTenant = 'tenantId' in command && !command.type.startsWith('restore.')
    const tenantId = isOfTenant ? command.tenantId : ROOT_TENANT_ID
    return { type: 'once', timeMs, tenantId, idempotencyKey, fingerprint: idempotencyKey, command }
  }

  #read(tenantId: TenantId, ofOneKey: boolean): Work {
    const on = { space: 'value', tenantId } as const
    if (ofOneKey) return named({ type: 'get', ...on, key: this.#source.key() })
    const many = { ...on, key: this.#random.pick(PREFIXES) }
    const limit = this.#random.between(1, 8)
    const draw = this.#random.int(4)
    if (draw === 0) return named({ type: 'count', ...many })
    if (draw === 1) return named({ type: 'keys', ...many, offset: this.#random.int(3), limit })
    const after = many.key === 'p/' && this.#random.chance(0.5) ? 'p/1' : null
    return named({ type: 'entries', ...many, after, reverse: this.#random.chance(0.5), limit })
  }

  #command(draw: number, target: Target): DirectCommand {
    if (draw < 860) return this.#source.operation(target)
    const { tenantId, timeMs } = target
    if (draw < 925) {
      const compare = Array.from({ length: this.#random.int(3) }, () => this.#source.compare(target))
      const branches = { then: this.#source.list(target, 1, 3), else: this.#source.list(target, 0, 2) }
      return { type: 'txn', ...target, compare, ...branches }
    }
    if (draw < 940) {
      const compare = Array.from({ length: this.#random.int(3) }, () => this.#source.compare(target))
      const isAtomic = this.#random.chance(0.5)
      return { type: 'guarded', ...target, compare, commands: this.#source.list(target, 1, 5), isAtomic }
    }
    if (draw < 955) return { type: 'batch', ...target, commands: this.#source.list(target, 1, 5) }
    if (draw < 960) return this.#upkeep(target)
    if (draw < 970) {
      const prefix = Buffer.from(this.#random.pick(PREFIXES))
      const countMax = this.#random.chance(0.3) ? 2 : 1_000
      return { type: 'kv.delete-range', timeMs, space: this.#source.space(), tenantId, prefix, countMax }
    }
    return this.#tenancy(timeMs)
  }

  /** Commands that change neither data nor who can use it. */
  #upkeep({ tenantId, timeMs }: Target): DirectCommand {
    const sessionId = Buffer.from(this.#random.bytes(SESSION_ID_BYTES))
    sessionId.writeUIntBE(timeMs, 0, 6)
    return this.#random.pick([
      { type: 'settings.set', timeMs, tenantId, cacheBits: this.#random.int(16) },
      { type: 'settings.change', timeMs, tenantId, isProtected: this.#random.chance(0.5), notifyBits: null },
      { type: 'settings.tokens', timeMs, tenantId, hasStrictTokens: this.#random.chance(0.5) },
      { type: 'keys.used', timeMs, keyUuids: [this.#random.uuid(), ...this.#tenants.map(({ keyUuid }) => keyUuid)] },
      { type: 'session.end', timeMs, tenantId: ROOT_TENANT_ID, sessionId },
    ])
  }

  /** Creates or deletes a tenant or an alias, or changes the limits of a tenant. */
  #tenancy(timeMs: number): DirectCommand {
    const tenant = this.#pick(this.#tenants)
    if (this.#random.chance(RESTORE_RATE)) return this.#restores.next(timeMs, tenant?.tenantId)
    if (tenant === undefined || (this.#tenants.length < TENANTS_MAX && this.#random.chance(0.5))) {
      return this.#createTenant(timeMs)
    }
    const { tenantId, keyUuid } = tenant
    if (this.#random.chance(DECLARATION_RATE)) return this.#declare(timeMs, keyUuid)
    const draw = this.#random.int(10)
    if (draw < 4) return this.#createKey({ timeMs, tenantId })
    if (draw < 5) {
      const newKeyUuid = this.#random.uuid()
      const old = this.#pick([keyUuid, ...tenant.otherKeyUuids]) ?? keyUuid
      const overlapMs = this.#random.pick([0, 5, 500])
      tenant.lastingKeyUuids.delete(old)
      const tokenDigest = Buffer.from(newKeyUuid)
      return {
        type: 'key.rotate',
        timeMs,
        tenantId,
        keyUuid: old,
        newKeyUuid,
        tokenDigest,
        overlapMs,
        ...(timeMs % 2 === 0 && { check: 'quota' }),
      }
    }
    if (draw < 6) {
      return { type: 'key.delete', timeMs, tenantId, keyUuid: this.#pick([...tenant.lastingKeyUuids]) ?? keyUuid }
    }
    if (draw < 7 && timeMs % 2 === 0)
      return { type: 'limits.set', timeMs, tenantId, limits: { apiKeys: this.#random.pick([0, 1, 2, null]) } }
    if (draw < 7)
      return { type: 'limits.set', timeMs, tenantId, limits: { diskBytes: this.#random.pick([200, 5_000]) } }
    if (draw < 8 && timeMs % 2 === 0) return { type: 'audit.sweep', timeMs, beforeMs: timeMs - 500, countMax: 2 }
    if (draw < 8 && timeMs % 4 === 1) return { type: 'event.sweep', timeMs, tenantId, retainMs: 200, countMax: 2 }
    if (draw < 8) return { type: 'subscription.shake', timeMs, tenantId }
    this.#tenants = this.#tenants.filter((one) => one !== tenant)
    this.#deleted = [...this.#deleted, tenant].slice(-2)
    return { type: 'entity.delete', timeMs, keyUuid }
  }

  /** Creates an alias, or a key that may have fewer permissions and may expire. */
  #createKey(target: Target): DirectCommand {
    const keyUuid = this.#random.uuid()
    const grant = {
      rules: [
        {
          permissions: ['read', 'write'],
          spaces: ['value', 'cache'],
          keyPrefixes: ['p/'],
          topics: null,
          ...ANY_UPLOAD,
        },
      ],
      requestsPerSecond: null,
    } as const
    const isAlias = this.#random.chance(0.5)
    return {
      type: 'key.create',
      ...target,
      keyUuid,
      tokenDigest: Buffer.from(keyUuid),
      name: isAlias ? '' : 'key',
      grant: isAlias ? null : grant,
      ttlMs: isAlias ? 0 : this.#random.pick([0, 5, 500]),
      check: this.#random.pick([undefined, 'quota', 'quota-and-name', 'none'] as const),
    }
  }

  /** Takes over, renames or changes a tenant. With few names and keys, declarations often contradict each other. */
  #declare(timeMs: number, keyUuid: string): DirectCommand {
    const { limits: defaultLimits, ...created } = this.#createTenant(timeMs)
    const digest = Buffer.from(this.#random.pick(['one', 'two', 'three']))
    const key = { type: 'set', keyUuid: this.#random.uuid(), digest, isGuessable: this.#random.chance(0.2) } as const
    const cacheBits = this.#random.int(16)
    const kind = this.#random.pick([
      { type: 'entity.declare' },
      { type: 'entity.declare-settings', cacheBits },
      { type: 'entity.declare-all', cacheBits: this.#random.pick([cacheBits, null]), isProtected: true, overlapMs: 0 },
    ] as const)
    return {
      ...created,
      ...kind,
      name: this.#random.pick(['tenant', 'shop', 'blog']),
      id: this.#random.chance(0.5) ? keyUuid : null,
      limits: this.#random.chance(0.5) ? {} : { diskBytes: this.#random.pick([200, 5_000]) },
      chosen: this.#random.pick([key, key, { type: 'keep' }, { type: 'none' }] as const),
      defaultLimits,
    }
  }

  #createTenant(timeMs: number): CommandOf<'entity.create'> {
    const [keyUuid, scopeUuid] = [this.#random.uuid(), this.#random.uuid()]
    const limits = {
      diskBytes: this.#random.pick([null, 60, 3_000]),
      memoryBytes: this.#random.pick([null, 10, 20]),
      eventsPerDay: this.#random.pick([null, 10]),
      subscribers: this.#random.pick([null, 1, 3]),
      dataRequestsPerSecond: null,
      eventRequestsPerSecond: null,
    }
    return {
      type: 'entity.create',
      timeMs,
      keyUuid,
      scopeUuid,
      name: 'tenant',
      tokenDigest: Buffer.from(keyUuid),
      limits,
    }
  }

  #tenantId(): TenantId {
    if (!this.#random.chance(TENANT_RATE)) return ROOT_TENANT_ID
    const deleted = this.#random.chance(0.1) ? this.#pick(this.#deleted) : undefined
    return (deleted ?? this.#pick(this.#tenants))?.tenantId ?? ROOT_TENANT_ID
  }

  #pick<T>(items: readonly T[]): T | undefined {
    return items.length === 0 ? undefined : this.#random.pick(items)
  }
}

function audited(command: DirectCommand): AuditedCommand {
  const tenantId = 'tenantId' in command ? command.tenantId : ROOT_TENANT_ID
  const note = Buffer.from(JSON.stringify({ action: command.type, nodeId: 'n0', by: null, details: {} }))
  return { type: 'audited', timeMs: command.timeMs, tenantId, note, continues: 0, command }
}

function named(request: ReadRequest): Work {
  return { type: 'read', name: `${request.type} ${request.space} ${request.key} of ${request.tenantId}`, request }
}
