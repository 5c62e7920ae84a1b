// Generates random operations on one tenant, also for txn and batch.
import type { Compare, OperationCommand, Space, TenantId } from '../../src/state/commands/commands.ts'
import type { UpdateChange, UpdateCondition } from '../../src/state/commands/update-codec.ts'
import type { SimRandom } from './world/sim-random.ts'

const KEYS = ['a', 'b', 'c', 'd', 'p/1', 'p/2'] as const
const COUNTERS = ['n', 'm'] as const
export const TOPICS = ['t.a', 't.b', 'u'] as const
/** One in this many values is large, so that limits for sizes are reached too. */
const LARGE_VALUE_ODDS = 16
const LARGE_VALUE_BYTES = 2_000
const TTL_RATE = 0.4
const KEEP_TTL_RATE = 0.2
const EXPIRY_STEP_MS = 1_000
const TTL_MS_MIN = 30
const TTL_MS_MAX = 2_500

const CONDITIONS = ['exists', 'missing', 'permanent', 'temporary', 'later', 'earlier'] as const

/** The revision and value of a key that a client has last seen. */
export interface Seen {
  readonly revision: number
  readonly value: string | null
}

/** The tenant and the time for which operations are generated. */
export interface Target {
  readonly tenantId: TenantId
  readonly timeMs: number
}

export interface Retention {
  readonly retainMs: number
  readonly retainSizeBytes: number
}

export class OperationSource {
  readonly #random: SimRandom
  readonly #retention: Retention
  /** The keys have the form `space tenantId key`. */
  readonly #seen = new Map<string, Seen>()
  #nextValue = 1

  constructor(random: SimRandom) {
    this.#random = random
    this.#retention = {
      retainMs: random.pick([400, 3_000, 60_000]),
      retainSizeBytes: random.pick([900, 3_000, 50_000]),
    }
  }

  saw(space: Space, tenantId: TenantId, key: string, seen: Seen): void {
    this.#seen.set(`${space} ${tenantId} ${key}`, seen)
  }

  space(): Space {
    return this.#random.chance(0.15) ? 'cache' : 'value'
  }

  key(): string {
    return this.#random.chance(0.2) ? this.#random.pick(COUNTERS) : this.#random.pick(KEYS)
  }

  /** Returns a value that no other operation writes. */
  value(): Buffer {
    const text = `v${this.#nextValue++}`
    const isLarge = this.#random.int(LARGE_VALUE_ODDS) === 0
    return Buffer.from(isLarge ? text.padEnd(LARGE_VALUE_BYTES, '.') : text)
  }

  operation(target: Target): OperationCommand {
    const draw = this.#random.int(100)
    const space = this.space()
    const key = this.#random.pick(KEYS)
    if (draw < 12) return this.#update(target, space, key)
    if (draw < 16) return this.#copy(target, space, key)
    if (draw < 28) return this.#set('kv.set', target, space, key)
    if (draw < 42) return this.#bump(target, space)
    if (draw < 54) return this.#cas(target, space, key)
    if (draw < 61) return this.#set('kv.setnx', target, space, key)
    if (draw < 65) return { type: 'kv.delete', ...on(target, space, key) }
    if (draw < 68) return { type: 'kv.get', ...on(target, space, key) }
    if (draw < 76) return { type: 'kv.expire', ...on(target, space, key), ttlMs: this.#ttlMs(target, 0.7) }
    return this.publish(target)
  }

  set(target: Target, space: Space, key: string): OperationCommand {
    return this.#set('kv.set', target, space, key)
  }

  publish({ tenantId, timeMs }: Target): OperationCommand {
    const padding = this.#random.chance(0.2) ? '.'.repeat(400) : ''
    const data = Buffer.from(JSON.stringify(`e${this.#nextValue++}${padding}`))
    return { type: 'event.publish', timeMs, tenantId, topic: this.#random.pick(TOPICS), data, ...this.#retention }
  }

  compare({ tenantId }: Target): Compare {
    const space = this.space()
    if (this.#random.chance(0.2)) {
      const [type, bound] = [this.#random.pick(['less', 'greater'] as const), BigInt(this.#random.between(-2, 12))]
      return { type, space, key: Buffer.from(this.#counter()), bound }
    }
    const name = this.#random.pick(KEYS)
    const key = Buffer.from(name)
    const seen = this.#seen.get(`${space} ${tenantId} ${name}`)
    const draw = this.#random.int(4)
    if (draw === 0 || seen === undefined) return { type: 'missing', space, key }
    if (draw === 1) return { type: 'exists', space, key }
    if (draw === 2) return { type: 'revision', space, key, revision: seen.revision }
    return { type: 'value', space, key, value: Buffer.from(seen.value ?? 'none', 'latin1') }
  }

  list(target: Target, countMin: number, countMax: number): OperationCommand[] {
    return Array.from({ length: this.#random.between(countMin, countMax) }, () => this.operation(target))
  }

  #set(type: 'kv.set' | 'kv.setnx', target: Target, space: Space, key: string): OperationCommand {
    return { type, ...this.#written(target, space, key), ...(type === 'kv.set' && this.#kept()), value: this.value() }
  }

  /** Sometimes a key whose value is not a number. */
  #counter(): string {
    return this.#random.chance(0.1) ? this.#random.pick(KEYS) : this.#random.pick(COUNTERS)
  }

  #kept(): { keepsTtl?: true } {
    return this.#random.chance(KEEP_TTL_RATE) ? { keepsTtl: true } : {}
  }

  #bump(target: Target, space: Space): OperationCommand {
    const key = this.#counter()
    const delta = BigInt(this.#random.between(-3, 9))
    const min = this.#random.chance(0.5) ? 0n : null
    const common = { ...on(target, space, key), ...this.#room(space), ttlMs: this.#ttlMs(target, 0.1), delta }
    const isDecrement = space === 'value' && min !== null && delta < -1n
    return isDecrement ? { type: 'kv.decrement', ...common } : { type: 'kv.bump', ...common, min }
  }

  /** Expects the value that a client has last seen, so it only sometimes succeeds. */
  #cas(target: Target, space: Space, key: string): OperationCommand {
    const seen = this.#seen.get(`${space} ${target.tenantId} ${key}`)
    const command = { ...this.#written(target, space, key), ...this.#kept(), newValue: this.value() }
    if (this.#random.chance(0.5)) return { type: 'kv.cas-revision', ...command, revision: seen?.revision ?? 0 }
    return { type: 'kv.cas', ...command, oldValue: Buffer.from(seen?.value ?? 'none', 'latin1') }
  }

  #update(target: Target, space: Space, key: string): OperationCommand {
    const { timeMs } = target
    const value = this.value()
    const number = Buffer.from(this.#random.pick(['0.5', '-1.25', '2e1']))
    const changes: readonly UpdateChange[] = [
      { type: 'none' },
      { type: 'set', value },
      { type: 'delete' },
      { type: 'append', value },
      { type: 'splice', offset: this.#random.int(8), value },
      { type: 'add', value: number },
    ]
    const change = this.#random.pick(changes)
    const seen = this.#seen.get(`${space} ${target.tenantId} ${key}`)
    const conditions: readonly UpdateCondition[] = [
      ...CONDITIONS.map((type) => ({ type })),
      { type: 'equal', value: Buffer.from(seen?.value ?? 'none', 'latin1') },
    ]
    const expiries = [
      { type: 'keep', ms: 0 },
      { type: 'after', ms: this.#ttlMs(target, 0.7) },
      { type: 'at', ms: this.#random.pick([0, timeMs - 10, timeMs + TTL_MS_MAX]) },
    ] as const
    return {
      type: 'kv.update',
      ...on(target, space, change.type === 'add' ? this.#random.pick(COUNTERS) : key),
      ...this.#room(space),
      conditions: this.#random.chance(0.6) ? [] : [this.#random.pick(conditions)],
      change,
      expiry: this.#random.pick(expiries),
      withValue: this.#random.chance(0.5),
      valueBytesMax: 2 * LARGE_VALUE_BYTES,
    }
  }

  #copy(target: Target, space: Space, key: string): OperationCommand {
    const flags = { isMove: this.#random.chance(0.5), isNew: this.#random.chance(0.3) }
    const to = Buffer.from(this.#random.pick(KEYS))
    return { type: 'kv.copy', ...on(target, space, key), ...this.#room(space), target: to, ...flags }
  }

  #written(target: Target, space: Space, key: string) {
    return { ...on(target, space, key), ...this.#room(space), ttlMs: this.#ttlMs(target, TTL_RATE) }
  }

  #room(space: Space): { evict?: boolean } {
    return space === 'cache' && this.#random.chance(0.8) ? { evict: true } : {}
  }

  /** Rounds the expiration time, so that many keys expire at the same moment. */
  #ttlMs({ timeMs }: Target, rate: number): number {
    if (!this.#random.chance(rate)) return 0
    const atMs = timeMs + this.#random.between(TTL_MS_MIN, TTL_MS_MAX)
    return atMs - (atMs % EXPIRY_STEP_MS) + EXPIRY_STEP_MS - timeMs
  }
}

function on({ tenantId, timeMs }: Target, space: Space, key: string) {
  return { space, tenantId, timeMs, key: Buffer.from(key) }
}
