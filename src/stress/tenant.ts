// A tenant under load: runs operations on its keys and events, and passes each response to the checkers.
import { delay } from '../base/clock.ts'
import type { AdminClient } from '../client/admin-client.ts'
import type { Reply } from '../client/redis-client.ts'
import type { StoredValue } from '../client/stored-entry.ts'
import { CounterHistory } from './counter-history.ts'
import { Files } from './files.ts'
import { violation } from './guarantees.ts'
import type { RecordedOperation, PromiseName, Violation } from './guarantees.ts'
import { KeyHistory } from './key-history.ts'
import type { ReadResult, KeyCall } from './key-history.ts'
import { Pair } from './pair.ts'
import type { Due } from './sender.ts'
import { CACHE_TTL_MS, STORE_NAMES } from './tenants.ts'
import type { StoreName, TenantContext } from './tenants.ts'
import { Topic } from './topic.ts'

const INCREMENT_MAX = 9
/** One in this many operations on keys and counters uses the Redis protocol, if the cluster supports it. */
const REDIS_SHARE = 4

// For the final check.
const PAGE_ENTRIES = 1_000
/** A write with an unknown outcome can still be applied while the usage is compared. */
const ATTEMPTS_MAX = 5
const ATTEMPT_PAUSE_MS = 1_000
const EVENTS_WAIT_MS = 20_000
const EVENTS_POLL_MS = 50

/** How an operation is sent. */
interface SendOptions {
  readonly due?: Due
  readonly isRedis: boolean
}

/** Writes with the Redis protocol. Those with an `old` value take effect only if the key has it. */
const REDIS_WRITES = {
  SET: (key: string, value: string) => ['SET', key, value],
  'SET NX': (key: string, value: string) => ['SET', key, value, 'NX'],
  'SET IFEQ': (key: string, value: string, old: string) => ['SET', key, value, 'IFEQ', old],
  DEL: (key: string) => ['DEL', key],
  DELIFEQ: (key: string, _value: string, old: string) => ['DELIFEQ', key, old],
} as const

/** `known`: the last value of the key. Null if it was missing, and undefined if neither is certain. */
function redisWriteOf(kind: 'set' | 'delete' | 'cas', known: string | null | undefined): keyof typeof REDIS_WRITES {
  if (kind === 'delete') return typeof known === 'string' ? 'DELIFEQ' : 'DEL'
  if (kind === 'set' || known === undefined) return 'SET'
  return known === null ? 'SET NX' : 'SET IFEQ'
}

export class Tenant {
  readonly context: TenantContext
  readonly topic: Topic
  readonly #files: Files
  readonly #pair: Pair
  readonly #keys: Readonly<Record<StoreName, Map<string, KeyHistory>>> = { values: new Map(), cache: new Map() }
  readonly #counters = new Map<string, CounterHistory>()
  /** Histories with a violation are no longer checked, because further violations would only be consequences. */
  readonly #broken = new Set<KeyHistory | CounterHistory>()

  constructor(context: TenantContext) {
    this.context = context
    this.topic = new Topic(context)
    this.#files = new Files(context)
    this.#pair = new Pair(context)
  }

  async run(keyNumber: number, due: Due): Promise<void> {
    const key = `key-${keyNumber}`
    switch (due.kind) {
      case 'get':
        return this.#read('values', key, { due, isRedis: this.#picksRedis() })
      case 'cache-get':
        return this.#read('cache', key, { due, isRedis: this.#picksRedis() })
      case 'set':
      case 'delete':
      case 'cas':
        return this.#write('values', key, due.kind, due)
      case 'cache-set':
        return this.#write('cache', key, 'set', due)
      case 'bump':
        return this.#bump(`counter-${keyNumber}`, due)
      case 'txn':
        return this.#pair.run(due)
      case 'publish':
        return this.topic.publish(due)
      case 'upload':
        return this.#files.upload(due)
      case 'download':
        return this.#files.download(due)
    }
  }

  /**
   * Call this after the load has ended. Reads everything back, and compares the usage with what is stored. Returns false if the cluster did
   * not respond.
   */
  async finalCheck(): Promise<boolean> {
    const { apiKey, sender, name } = this.context
    const endMs = sender.clock.monotonicMs() + EVENTS_WAIT_MS
    while (!this.topic.isComplete && sender.clock.monotonicMs() < endMs) await delay(sender.clock, EVENTS_POLL_MS)
    this.topic.finish()
    await this.#pair.finalCheck()
    for (let attempt = 1; ; attempt++) {
      const operations: RecordedOperation[] = []
      const stored = { values: 0, cache: 0 }
      for (const space of STORE_NAMES) {
        const entries = await this.#listed(space, operations)
        if (entries === null) return false
        for (const [key, value] of entries) stored[space] += Buffer.byteLength(key) + Buffer.byteLength(value)
      }
      const fileBytes = await this.#files.checkAll()
      if (fileBytes === null) return false
      stored.values += fileBytes
      const operation = sender.operation(`usage of ${name}`)
      operations.push(operation)
      const outcome = await sender.call({
        apiKey,
        operation,
        send: async ({ limits }) => (await limits.own()).usage,
        describe: ({ diskBytes, memoryBytes }) =>
          `${diskBytes} bytes of values and files, ${memoryBytes} bytes in the cache`,
      })
      if (outcome.type !== 'ok') return false
      const isExact = outcome.value.diskBytes === stored.values && outcome.value.memoryBytes === stored.cache
      if (isExact || attempt === ATTEMPTS_MAX) {
        const message = `The usage is wrong. The actual size is ${stored.values} bytes of values and files, and ${stored.cache} bytes in the cache`
        sender.scorecard.checked('quotas', isExact ? null : violation('quotas', message, ...operations))
        return true
      }
      await delay(sender.clock, ATTEMPT_PAUSE_MS)
    }
  }

  /** Lists all entries of a space and checks them against the histories. Null if the cluster did not respond. */
  async #listed(space: StoreName, operations: RecordedOperation[]): Promise<ReadonlyMap<string, string> | null> {
    const { apiKey, sender, name } = this.context
    const operation = sender.operation(`list ${space} of ${name}`)
    operations.push(operation)
    const reads = [...this.#keys[space]].map(([key, history]) => ({
      key,
      history,
      call: history.begin(operation, 'read'),
    }))
    const counters = space === 'cache' ? [] : [...this.#counters]
    const sums = counters.map(([key, history]) => ({ key, history, call: history.begin(operation, 0) }))
    const outcome = await sender.call({
      apiKey,
      operation,
      send: async ({ [space]: store }) => {
        const found = new Map<string, { readonly revision: number; readonly value: string }>()
        for (let after: string | undefined; ;) {
          const page = await store.entries('', { limit: PAGE_ENTRIES, ...(after === undefined ? {} : { after }) })
          for (const entry of page.entries) found.set(entry.key, entry)
          if (page.next === null) return found
          after = page.next
        }
      },
      describe: (found) => `${found.size} keys`,
    })
    if (outcome.type !== 'ok') {
      for (const { call, history } of reads) history.unknown(call)
      for (const { call, history } of sums) history.rejected(call)
      return null
    }
    const found = outcome.value
    for (const { call, history, key } of reads) {
      const entry = found.get(key)
      const anomaly = history.saw(call, entry && this.#foundOf(entry))
      // No other operations are running, so anything missing now is lost.
      this.#judge(
        history,
        'writes',
        anomaly && violation('writes', `${anomaly.message} (${key})`, ...anomaly.operations),
      )
    }
    for (const { call, history, key } of sums) {
      this.#judge(history, 'counters', history.returned(call, Number(found.get(key)?.value ?? 0)))
    }
    return new Map([...found].map(([key, { value }]) => [key, value]))
  }

  /** Counts a check of a history, and reports its first violation. */
  #judge(history: KeyHistory | CounterHistory, promise: PromiseName, found: Violation | null): void {
    if (this.#broken.has(history)) return
    if (found !== null) this.#broken.add(history)
    this.context.sender.scorecard.checked(promise, found)
  }

  #foundOf({ revision, value }: Pick<StoredValue, 'revision' | 'value'>): ReadResult {
    return { revision, writerId: this.context.texts.idOf(value) }
  }

  #history(space: StoreName, key: string): KeyHistory {
    const histories = this.#keys[space]
    const history = histories.get(key) ?? new KeyHistory(space === 'cache')
    histories.set(key, history)
    return history
  }

  #picksRedis(): boolean {
    const { sender, random } = this.context
    return sender.hasRedis && random.int(REDIS_SHARE) === 0
  }

  async #read(space: StoreName, key: string, how: SendOptions): Promise<void> {
    const history = this.#history(space, key)
    const operation = this.context.sender.operation(`${how.isRedis ? 'redis GET' : 'get'} ${this.#nameOf(space, key)}`)
    const call = history.begin(operation, 'read')
    const outcome = await this.#get(space, key, operation, how)
    if (outcome.type !== 'ok') {
      history.unknown(call)
      return
    }
    const found = history.saw(call, outcome.value)
    const isExplained = found === null || found.promise === 'writes'
    this.#judge(history, 'reads', isExplained ? found : await this.#explained(space, key, call, found))
  }

  #get(space: StoreName, key: string, operation: RecordedOperation, { due, isRedis }: SendOptions) {
    const { apiKey, sender, texts } = this.context
    const describe = (found: ReadResult | undefined): string =>
      found === undefined ? 'not found' : found.revision === undefined ? 'found' : `revision ${found.revision}`
    if (isRedis) {
      const parse = (value: Reply): ReadResult | undefined =>
        value === null ? undefined : { writerId: texts.idOf(String(value)) }
      return sender.callRedis({ apiKey, operation, space, command: ['GET', key], parse, describe, due })
    }
    const send = async ({ [space]: store }: AdminClient): Promise<ReadResult | undefined> => {
      const entry = await store.getEntry(key)
      return entry && this.#foundOf(entry)
    }
    return sender.call({ apiKey, operation, send, describe, due })
  }

  /** Reads again, to find out whether an acknowledged write is lost or only one response was wrong. */
  async #explained(space: StoreName, key: string, { floor }: KeyCall, found: Violation): Promise<Violation> {
    const operation = this.context.sender.operation(`get ${this.#nameOf(space, key)} again`)
    const outcome = await this.#get(space, key, operation, { isRedis: false })
    if (outcome.type !== 'ok') return found
    const { writerId = null, revision = 0 } = outcome.value ?? {}
    const isCorrect = writerId !== null && revision >= floor.rank
    const message = isCorrect
      ? `${found.message}. A second read was correct, so nothing is lost`
      : `${found.message}. A second read was wrong, too, so data may be lost`
    return violation(isCorrect ? 'reads' : 'writes', message, ...found.operations, operation)
  }

  async #write(space: StoreName, key: string, kind: 'set' | 'delete' | 'cas', due: Due): Promise<void> {
    if (this.#picksRedis()) return this.#writeWithRedis(space, key, kind, due)
    const { sender, texts } = this.context
    const writes = this.context.writes[space]
    const history = this.#history(space, key)
    const type = kind !== 'cas' ? kind : typeof history.writerId === 'number' ? 'swap' : 'set'
    const operation = sender.operation(`${type === 'swap' ? 'cas' : type} ${this.#nameOf(space, key)}`)
    const call = history.begin(operation, type)
    const { floor } = writes
    const value = texts.of(operation.id)
    const outcome = await sender.call({
      apiKey: this.context.apiKey,
      operation,
      expected: type === 'swap' ? ['REVISION_MISMATCH'] : [],
      send: ({ [space]: store }) => {
        if (type === 'delete') return store.delete(key)
        if (type === 'set') return store.set(key, value, space === 'cache' ? { ttlMs: CACHE_TTL_MS } : {})
        return store.cas(key, { revision: call.floor.rank, newValue: value })
      },
      describe: (revision) => `revision ${revision}`,
      due,
    })
    if (outcome.type === 'unknown') history.unknown(call)
    else if (outcome.type === 'ok') {
      const isInOrder = writes.end(operation, outcome.value, { floor, isWrite: true })
      const message = `A write got revision ${outcome.value}, but another write already had ${floor.rank}`
      const found = isInOrder ? null : violation('writes', message, floor.by, operation)
      this.#judge(history, 'writes', history.wrote(call, outcome.value) ?? found)
    } else if (outcome.code === 'REVISION_MISMATCH') this.#judge(history, 'writes', history.mismatched(call))
    else history.rejected(call)
  }

  /**
   * Writes with the Redis protocol, and then reads the key with both protocols, because other nodes may be behind, and only HTTP shows the
   * revision of the write.
   */
  async #writeWithRedis(space: StoreName, key: string, kind: 'set' | 'delete' | 'cas', due: Due): Promise<void> {
    const { apiKey, sender, texts } = this.context
    const history = this.#history(space, key)
    const { writerId } = history
    const known = typeof writerId === 'number' ? texts.of(writerId) : writerId
    const name = redisWriteOf(kind, known)
    const operation = sender.operation(`redis ${name} ${this.#nameOf(space, key)}`)
    const call = history.begin(operation, kind === 'delete' ? kind : name === 'SET IFEQ' ? 'swap' : 'set')
    const command = [...REDIS_WRITES[name](key, texts.of(operation.id), known ?? '')]
    if (space === 'cache') command.push('PX', String(CACHE_TTL_MS))
    const parse = (reply: Reply): boolean => reply !== null && reply !== 0
    const describe = (isDone: boolean): string => (isDone ? 'done' : 'not done')
    const outcome = await sender.callRedis({ apiKey, space, operation, command, parse, describe, due })
    if (outcome.type !== 'ok') return outcome.type === 'unknown' ? history.unknown(call) : history.rejected(call)
    if (outcome.value) this.#judge(history, 'writes', history.acknowledged(call))
    else if (name === 'DEL') this.#judge(history, 'reads', history.saw(call, undefined))
    else this.#judge(history, 'writes', history.mismatched(call))
    for (const isRedis of [true, false]) await this.#read(space, key, { isRedis })
  }

  async #bump(key: string, due: Due): Promise<void> {
    const { apiKey, sender } = this.context
    const history = this.#counters.get(key) ?? new CounterHistory()
    this.#counters.set(key, history)
    const isRedis = this.#picksRedis()
    const operation = sender.operation(`${isRedis ? 'redis INCRBY' : 'bump'} ${this.#nameOf('values', key)}`)
    const increment = 1 + (operation.id % INCREMENT_MAX)
    const call = history.begin(operation, increment)
    const request = { apiKey, operation, describe: (value: number) => `+${increment} = ${value}`, due }
    const command = ['INCRBY', key, String(increment)]
    const outcome = isRedis
      ? await sender.callRedis({ ...request, space: 'values', command, parse: Number })
      : await sender.call({ ...request, send: ({ values }) => values.bump(key, increment) })
    if (outcome.type === 'ok') this.#judge(history, 'counters', history.returned(call, outcome.value))
    else if (outcome.type === 'rejected') history.rejected(call)
    else history.unknown(call)
  }

  #nameOf(space: StoreName, key: string): string {
    return `${space === 'cache' ? 'cache ' : ''}${this.context.name}/${key}`
  }
}
