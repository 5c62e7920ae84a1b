// Helpers for tests of the state: entries, commands, state machines with both stores, and a recount of everything stored.
import { UNLIMITED } from '../../../src/contract/limits.ts'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import type { Entry } from '../../../src/raft/types.ts'
import { isPiece, valueBytesOf } from '../../../src/state/collection-records.ts'
import { encodeCommand } from '../../../src/state/commands/command-codec.ts'
import type {
  AuditedCommand,
  Command,
  CommandResult,
  Compare,
  DirectCommand,
  OnceCommand,
  OperationCommand as Operation,
  TenantLimits,
} from '../../../src/state/commands/commands.ts'
import type { Copy, Update, UpdateChange, UpdateCondition } from '../../../src/state/commands/update-codec.ts'
import { StateMachine } from '../../../src/state/state-machine.ts'
import { PREFIXES, tenantIdOfKey, wholeRange } from '../../../src/storage/keyspace.ts'
import { batchesOf } from '../../../src/storage/ordered-store.ts'
import type { OrderedStore, ReplaceableStore, StoreEntry } from '../../../src/storage/ordered-store.ts'
import { decodeRecord } from '../../../src/storage/record.ts'
import { ReplaceableLevelStore } from '../../../src/storage/leveldb/replaceable-level-store.ts'
import { ReplaceableMemoryStore } from '../../support/memory/replaceable-memory-store.ts'

export { UNLIMITED }

/** A state machine that gives each command the next index. */
export class StateDriver {
  readonly machine: StateMachine
  readonly stores: ReplaceableStore

  private constructor(machine: StateMachine, stores: ReplaceableStore) {
    this.machine = machine
    this.stores = stores
  }

  static async open(stores: ReplaceableStore = new ReplaceableMemoryStore()): Promise<StateDriver> {
    return new StateDriver(await StateMachine.open(stores), stores)
  }

  get reader(): StateMachine['reader'] {
    return this.machine.reader
  }

  /** Applies all commands, one entry per command, in as few batches as possible. */
  async applyAll(...commands: readonly Command[]): Promise<CommandResult[]> {
    const entries = entriesOf(commands, this.machine.appliedIndex + 1)
    const results: (CommandResult | undefined)[] = []
    while (results.length < entries.length) {
      results.push(...(await this.machine.apply(entries.slice(results.length))))
    }
    return results.map((result) => result ?? { ok: false, code: 'COMMAND_UNKNOWN' })
  }

  async apply(command: Command): Promise<CommandResult> {
    const [result] = await this.applyAll(command)
    return result!
  }

  value(text: string, tenantId = 0, nowMs = 0): string | undefined {
    return this.reader.get('value', tenantId, Buffer.from(text), nowMs)?.value.toString()
  }
}

export function entriesOf(commands: readonly Command[], firstIndex: number): Entry[] {
  return commands.map((command, at) => ({
    index: firstIndex + at,
    term: 1,
    kind: 'command',
    data: encodeCommand(command),
  }))
}

interface KvOptions {
  readonly space?: 'value' | 'cache'
  readonly tenantId?: number
  readonly timeMs?: number
  readonly expiresAtMs?: number
  readonly evict?: boolean
}

/** Converts the expiration time used by tests to the TTL used by commands. */
const ttlOf = ({ expiresAtMs = 0, timeMs = 1000 }: KvOptions): number => (expiresAtMs === 0 ? 0 : expiresAtMs - timeMs)

const evictOf = ({ evict }: KvOptions) => (evict === undefined ? {} : { evict })

const target = (key: string, { space = 'value', tenantId = 0, timeMs = 1000 }: KvOptions) => ({
  space,
  tenantId,
  timeMs,
  key: Buffer.from(key),
})

export const set = (key: string, value: string, options: KvOptions = {}): Operation => ({
  type: 'kv.set',
  ...target(key, options),
  value: Buffer.from(value),
  ttlMs: ttlOf(options),
  ...evictOf(options),
})
export const sweep = (countMax: number, { tenantId = 0, timeMs = 1000 }: KvOptions = {}): Command => ({
  type: 'expiry.sweep',
  tenantId,
  timeMs,
  countMax,
})
export const setnx = (key: string, value: string, options: KvOptions = {}): Operation => ({
  type: 'kv.setnx',
  ...target(key, options),
  value: Buffer.from(value),
  ttlMs: ttlOf(options),
  ...evictOf(options),
})
export const cas = (key: string, oldValue: string, newValue: string, options: KvOptions = {}): Operation => ({
  type: 'kv.cas',
  ...target(key, options),
  oldValue: Buffer.from(oldValue),
  newValue: Buffer.from(newValue),
  ttlMs: ttlOf(options),
  ...evictOf(options),
})
export const bump = (key: string, delta: bigint, min: bigint | null = 0n, options: KvOptions = {}): Operation => ({
  type: 'kv.bump',
  ...target(key, options),
  ttlMs: ttlOf(options),
  delta,
  min,
  ...evictOf(options),
})
export const del = (key: string, options: KvOptions = {}): Operation => ({ type: 'kv.delete', ...target(key, options) })

export const get = (key: string, options: KvOptions = {}): Operation => ({ type: 'kv.get', ...target(key, options) })

export const createTenant = (keyUuid: string, limits: Partial<TenantLimits> = {}): Command => ({
  type: 'entity.create',
  timeMs: 1000,
  keyUuid,
  scopeUuid: `scope-of-${keyUuid}`,
  name: `name-of-${keyUuid}`,
  tokenDigest: Buffer.from(`digest-of-${keyUuid}`),
  limits: { ...UNLIMITED, ...limits },
})
export const deleteTenant = (keyUuid: string): Command => ({ type: 'entity.delete', timeMs: 1000, keyUuid })
export const purge = (tenantId: number, countMax: number): Command => ({
  type: 'entity.purge',
  timeMs: 1000,
  tenantId,
  countMax,
})
export const setLimits = (tenantId: number, limits: Partial<TenantLimits>): Command => ({
  type: 'limits.set',
  timeMs: 1000,
  tenantId,
  limits,
})
export const createAlias = (tenantId: number, keyUuid: string): Command => ({
  type: 'key.create',
  timeMs: 1000,
  tenantId,
  keyUuid,
  tokenDigest: Buffer.from(`digest-of-${keyUuid}`),
  name: '',
  grant: null,
  ttlMs: 0,
})
export const deleteAlias = (tenantId: number, keyUuid: string): Command => ({
  type: 'key.delete',
  timeMs: 1000,
  tenantId,
  keyUuid,
})

export const asAlias = (keyUuid: string, command: DirectCommand | AuditedCommand | OnceCommand): Command => ({
  type: 'key.act',
  timeMs: command.timeMs,
  keyUuid,
  command,
})

interface OnceOptions {
  readonly createdAtMs?: number
  /** Distinguishes requests that were created at the same time. */
  readonly name?: string
  readonly fingerprint?: string
  readonly tenantId?: number
}

/** The idempotency key of a request: the creation time and a name instead of random bits. */
function idempotencyKey({ createdAtMs = 1000, name = 'a' }: OnceOptions = {}): Buffer {
  const bytes = Buffer.alloc(16, name)
  bytes.writeUIntBE(createdAtMs, 0, 6)
  return bytes
}

export const once = (command: DirectCommand | AuditedCommand, options: OnceOptions = {}): OnceCommand => ({
  type: 'once',
  timeMs: command.timeMs,
  tenantId: options.tenantId ?? ('tenantId' in command ? command.tenantId : 0),
  idempotencyKey: idempotencyKey(options),
  fingerprint: Buffer.alloc(16, options.fingerprint ?? 'f'),
  command,
})

/** A temporary directory and a function to delete it. */
export async function temporaryDirectory(): Promise<{ path: string; remove: () => Promise<void> }> {
  const directory = await mkdtemp(path.join(tmpdir(), 'insi-state-'))
  return { path: directory, remove: () => rm(directory, { recursive: true, force: true }) }
}

export async function contentOf(store: OrderedStore): Promise<StoreEntry[]> {
  const all: StoreEntry[] = []
  for await (const entries of batchesOf(store, wholeRange())) all.push(...entries)
  return all
}

/** The content as text, for comparisons. */
export async function dumpOf(store: OrderedStore): Promise<string[]> {
  return (await contentOf(store)).map(({ key, value }) => `${key.toString('hex')}=${value.toString('hex')}`)
}

/** Usage computed from the records: tenant → [diskBytes, memoryBytes]. Without tenants that use nothing. */
export async function recountUsage(store: OrderedStore): Promise<Map<number, [number, number]>> {
  const usage = new Map<number, [number, number]>()
  for (const { key, value } of await contentOf(store)) {
    if (key[0] !== PREFIXES.value && key[0] !== PREFIXES.cache) continue
    const tenantId = tenantIdOfKey(key)
    const row = usage.get(tenantId) ?? [0, 0]
    row[key[0] === PREFIXES.value ? 0 : 1] += isPiece(key) ? 0 : key.length - 5 + valueBytesOf(decodeRecord(key, value))
    usage.set(tenantId, row)
  }
  return usage
}

export async function reopenLevel(stores: ReplaceableStore, directory: string): Promise<ReplaceableLevelStore> {
  await stores.close()
  return ReplaceableLevelStore.open(directory)
}

interface PublishOptions {
  readonly tenantId?: number
  readonly timeMs?: number
  readonly retainMs?: number
  readonly retainSizeBytes?: number
}

export const publish = (topic: string, data: string, options: PublishOptions = {}): Operation => ({
  type: 'event.publish',
  timeMs: options.timeMs ?? 1000,
  tenantId: options.tenantId ?? 0,
  topic,
  data: Buffer.from(data),
  retainMs: options.retainMs ?? 1_000_000,
  retainSizeBytes: options.retainSizeBytes ?? 1_000_000,
})
export const acquire = (memberId: string, tenantId = 0): Command => ({
  type: 'subscription.acquire',
  timeMs: 1000,
  tenantId,
  memberId,
})
export const release = (memberId: string, count = 1, epoch = 0, tenantId = 0): Command => ({
  type: 'subscription.release',
  timeMs: 1000,
  tenantId,
  memberId,
  count,
  epoch,
})
export const report = (memberId: string, counts: readonly (readonly [number, number])[]): Command => ({
  type: 'subscription.report',
  timeMs: 1000,
  memberId,
  counts,
})
export const shake = (tenantId = 0): Command => ({ type: 'subscription.shake', timeMs: 1000, tenantId })

export const casRevision = (key: string, revision: number, newValue: string, options: KvOptions = {}): Operation => ({
  type: 'kv.cas-revision',
  ...target(key, options),
  revision,
  newValue: Buffer.from(newValue),
  ttlMs: ttlOf(options),
  ...evictOf(options),
})
export const expire = (key: string, expiresAtMs: number, options: KvOptions = {}): Operation => ({
  type: 'kv.expire',
  ...target(key, options),
  ttlMs: ttlOf({ ...options, expiresAtMs }),
})
export const deleteRange = (prefix: string, countMax: number, options: KvOptions = {}): DirectCommand => ({
  type: 'kv.delete-range',
  timeMs: options.timeMs ?? 1000,
  space: options.space ?? 'value',
  tenantId: options.tenantId ?? 0,
  prefix: Buffer.from(prefix),
  countMax,
})
export const txn = (
  compare: readonly Compare[],
  branches: { then?: readonly Operation[]; else?: readonly Operation[] },
  tenantId = 0,
): DirectCommand => ({
  type: 'txn',
  timeMs: 1000,
  tenantId,
  compare,
  then: branches.then ?? [],
  else: branches.else ?? [],
})
export const batch = (commands: readonly Operation[], tenantId = 0): DirectCommand => ({
  type: 'batch',
  timeMs: 1000,
  tenantId,
  commands,
})

interface UpdateOptions extends KvOptions, Partial<Omit<Update, 'change' | 'conditions'>> {}

/** The conditions are those without a value. */
export const update = (
  key: string,
  change: UpdateChange,
  conditions: readonly UpdateCondition['type'][] = [],
  options: UpdateOptions = {},
): Operation => ({
  type: 'kv.update',
  ...target(key, options),
  conditions: conditions.map((type) => ({ type }) as UpdateCondition),
  change,
  expiry: options.expiry ?? { type: 'keep', ms: 0 },
  withValue: options.withValue ?? false,
  valueBytesMax: options.valueBytesMax ?? 1_000,
  ...evictOf(options),
})
export const copy = (key: string, to: string, options: KvOptions & Partial<Copy> = {}): Operation => ({
  type: 'kv.copy',
  ...target(key, options),
  target: Buffer.from(to),
  isMove: options.isMove ?? false,
  isNew: options.isNew ?? false,
  ...evictOf(options),
})
export const guarded = (
  compare: readonly Compare[],
  commands: readonly Operation[],
  isAtomic = false,
): DirectCommand => ({ type: 'guarded', timeMs: 1000, tenantId: 0, compare, commands, isAtomic })
