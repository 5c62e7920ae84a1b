// Finds entities by name, for applications with the root key. Their API keys are stored as values of root.
import { InsiError } from '../base/errors.ts'
import { systemRandom } from '../base/random.ts'
import type { AdminClient } from './admin-client.ts'
import type { InsiClient } from './client.ts'
import type { LimitChanges } from './entities.ts'
import { requireArgument } from './errors.ts'
import type { KeyValueStore } from './key-values.ts'
import type { CallOptions } from './options.ts'

const RECORD_PREFIX = 'entity_record:'

/** Limits of entities that are created without any. */
export const ENTITY_LIMITS_DEFAULT = {
  memoryBytes: 2 ** 30,
  diskBytes: 2 ** 30,
  events: 1_000,
  subscribers: 100,
  dataRequestsPerSecond: 25,
  eventRequestsPerSecond: 10,
}

interface EntityRecord {
  readonly uuid: string
  readonly name: string
  readonly key: string
}

export class Entity {
  readonly name: string
  readonly uuid: string
  readonly #key: string
  readonly #client: InsiClient

  constructor({ key, name, uuid }: EntityRecord, client: InsiClient) {
    this.name = name
    this.uuid = uuid
    this.#key = key
    this.#client = client
  }

  /** Private, so that printing an entity does not print its key. */
  get key(): string {
    return this.#key
  }

  get aliases(): InsiClient['aliases'] {
    return this.#client.aliases
  }

  get events(): InsiClient['events'] {
    return this.#client.events
  }

  valueStore(): ScopedStore {
    return new ScopedStore(this.#client.values)
  }

  cacheStore(): ScopedStore {
    return new ScopedStore(this.#client.cache)
  }

  bump(key: string, by: bigint | number, options?: CallOptions): Promise<bigint> {
    return this.#client.values.bump(key, BigInt(by), options)
  }

  usage(options?: CallOptions): ReturnType<InsiClient['limits']['own']> {
    return this.#client.limits.own(options)
  }
}

/** Names are unique only if a single program at a time creates entities. */
export class Entities {
  readonly #root: AdminClient

  constructor(root: AdminClient) {
    this.#root = root
  }

  /** ENTITY_EXISTS. */
  async create(name: string, limits: LimitChanges = {}): Promise<Entity> {
    const all = { ...ENTITY_LIMITS_DEFAULT, ...limits }
    requireMemoryWithinDisk(all)
    if ((await this.#find(name)) !== undefined) {
      throw new InsiError('ENTITY_EXISTS', `entity with name '${name}' already exists`)
    }
    const { key } = await this.#root.entities.create(name)
    const record = { uuid: systemRandom.uuid(), name, key }
    try {
      await this.#root.limits.set(key, all)
      await this.#root.values.set(RECORD_PREFIX + record.uuid, JSON.stringify(record))
    } catch (error) {
      // If this fails as well, the first error is still the cause.
      await this.#root.entities.delete(key).catch(() => undefined)
      throw error
    }
    return this.#open(record)
  }

  async createOrLoad(name: string, limits?: LimitChanges): Promise<Entity> {
    return (await this.#find(name)) ?? this.create(name, limits)
  }

  /** ENTITY_UNKNOWN. */
  async get(name: string): Promise<Entity> {
    const entity = await this.#find(name)
    if (entity === undefined) throw new InsiError('ENTITY_UNKNOWN', `entity not found: ${name}`)
    return entity
  }

  async all(): Promise<Entity[]> {
    const { values } = this.#root
    const found: Entity[] = []
    for await (const key of values.keys(RECORD_PREFIX)) {
      const record = await values.get(key)
      if (record !== undefined) found.push(this.#open(JSON.parse(record) as EntityRecord))
    }
    return found
  }

  /** Deletes an entity with its data. Can be repeated after a failure. */
  async delete(name: string): Promise<void> {
    const { key, uuid } = await this.get(name)
    await this.#root.entities.delete(key).catch((error: unknown) => {
      if (!(error instanceof InsiError && error.code === 'API_KEY_NOT_FOUND')) throw error
    })
    await this.#root.values.delete(RECORD_PREFIX + uuid)
  }

  /** Changes the given limits, and keeps all others. */
  async updateLimits(name: string, limits: LimitChanges): Promise<void> {
    const { key } = await this.get(name)
    requireMemoryWithinDisk({ ...(await this.#root.limits.of(key)).limits, ...limits })
    await this.#root.limits.set(key, limits)
  }

  operationRates(): ReturnType<AdminClient['insight']['operationRates']> {
    return this.#root.insight.operationRates()
  }

  async #find(name: string): Promise<Entity | undefined> {
    return (await this.all()).find((entity) => entity.name === name)
  }

  #open(record: EntityRecord): Entity {
    return new Entity(record, this.#root.withKey(record.key))
  }
}

function requireMemoryWithinDisk({ diskBytes, memoryBytes }: LimitChanges): void {
  const [disk, memory] = [diskBytes ?? Number.POSITIVE_INFINITY, memoryBytes ?? 0]
  requireArgument(memory <= disk, 'bytes in memory cannot be greater than bytes on disk')
}

/** Keys that it returns include the scope. */
export class ScopedStore {
  readonly #scopes: string[] = []
  readonly get: KeyValueStore['get']
  readonly set: KeyValueStore['set']
  readonly setnx: KeyValueStore['setnx']
  readonly cas: KeyValueStore['cas']
  readonly delete: KeyValueStore['delete']
  readonly iterate: KeyValueStore['iterate']
  readonly keys: KeyValueStore['keys']

  constructor(store: KeyValueStore) {
    const prefixed = (key: string): string => [...this.#scopes, key].join('.')
    const keyOf = (key: string): string => {
      requireArgument(key !== '', 'key cannot be empty')
      return prefixed(key)
    }
    this.get = (key, ...rest) => store.get(keyOf(key), ...rest)
    this.set = (key, ...rest) => store.set(keyOf(key), ...rest)
    this.setnx = (key, ...rest) => store.setnx(keyOf(key), ...rest)
    this.cas = (key, ...rest) => store.cas(keyOf(key), ...rest)
    this.delete = (key, ...rest) => store.delete(keyOf(key), ...rest)
    this.iterate = (prefix, ...rest) => store.iterate(prefixed(prefix), ...rest)
    this.keys = (prefix, ...rest) => store.keys(prefixed(prefix), ...rest)
  }

  get scope(): string {
    return this.#scopes.join('.')
  }

  /** A scope can contain dots. popScope removes it as a whole. */
  pushScope(scope: string): this {
    requireArgument(scope !== '', 'scope cannot be empty')
    this.#scopes.push(scope)
    return this
  }

  popScope(): this {
    this.#scopes.pop()
    return this
  }
}
