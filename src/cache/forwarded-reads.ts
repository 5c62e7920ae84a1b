// Lets the primary answer reads of the cache for a node whose own copy is missing or behind. The node runs the same code as for its own
// copy, with a reader that shows the answer.
import { latin1Of } from '../base/latin1.ts'
import { PEER_BATCH_SIZE_BYTES_MAX } from '../base/peer-message-size.ts'
import { ResultReader, ResultWriter } from '../peers/result-text.ts'
import type { ServiceRequestOf } from '../peers/service-messages.ts'
import type { TenantId } from '../state/commands/commands.ts'
import type { Entries, KeySet, Lists, StateReader, StoredRecord } from '../state/state-reader.ts'
import type { CacheGroup } from './cache-group.ts'
import type { CacheParts } from './parts.ts'

type Query = Omit<ServiceRequestOf<'cache-query'>, 'type'>

/** Short for single keys, so that the next attempt soon reaches a new leader. */
const GET_MS = 1_000
const ANSWER_MS_MAX = 5_000
const RETRY_MS = 50
const NO_LIMIT = Number.MAX_SAFE_INTEGER
/** Each kind of query sets the fields that it needs. */
const UNUSED = {
  keys: [],
  prefix: new Uint8Array(0),
  after: null,
  offset: 0,
  limit: 0,
  reverse: false,
  sizeBytesMax: NO_LIMIT,
  groupsBytesMax: 0,
}

/** Null: too much for one message. */
const ANSWERS = {
  get: (reader, { tenantId, keys }, nowMs) => {
    const records: (StoredRecord | null)[] = []
    let sizeBytes = 0
    for (const key of keys) {
      const record = reader.get('cache', tenantId, key, nowMs)
      sizeBytes += record?.value.length ?? 0
      if (sizeBytes > PEER_BATCH_SIZE_BYTES_MAX) return null
      records.push(record ?? null)
    }
    return { records, revision: reader.appliedIndex }
  },
  listKeys: (reader, query, nowMs) => reader.listKeys({ ...query, space: 'cache' }, nowMs),
  list: (reader, query, nowMs) => reader.list({ ...query, space: 'cache' }, nowMs),
  count: (reader, { tenantId, prefix }, nowMs) => reader.count('cache', tenantId, prefix, nowMs),
  groups: (reader, query, nowMs) => reader.groups({ ...query, space: 'cache', keysMax: query.limit }, nowMs),
} satisfies Record<Query['kind'], (reader: StateReader, query: Query, nowMs: number) => unknown>

type AnswerTo<Kind extends Query['kind']> = NonNullable<Awaited<ReturnType<(typeof ANSWERS)[Kind]>>>

type ForwardedReadsDeps = CacheParts<'clock' | 'reader' | 'replicator'> & {
  readonly cacheGroup: Pick<CacheGroup, 'isBehind' | 'isCurrent' | 'reader' | 'readBarrier'>
}

export class ForwardedReads {
  readonly #deps: ForwardedReadsDeps

  constructor(deps: ForwardedReadsDeps) {
    this.#deps = deps
    deps.replicator.channel.respond('cache-query', async (query) => {
      return { type: 'cache-query', result: await this.#answer(query).catch(() => null) }
    })
  }

  /** Resolves with null if the primary did not answer. The caller then has to wait for the copy on this node. */
  async entries(tenantId: TenantId, keys: readonly Uint8Array[]): Promise<Entries | null> {
    const answer = await this.#ask('get', { tenantId, keys })
    if (answer === null) return null
    const records = new Map(keys.map((key, at) => [latin1Of(key), answer.records[at] ?? undefined]))
    return { get: (_space, _tenantId, key) => records.get(latin1Of(key)), revisionIn: () => answer.revision }
  }

  /** `waitForCopy` is called if the primary does not answer. */
  lists(waitForCopy: () => Promise<void>): Lists {
    const here = async (): Promise<StateReader> => (await waitForCopy(), this.#deps.reader)
    return {
      listKeys: async (options, nowMs) =>
        (await this.#ask('listKeys', options)) ?? (await here()).listKeys(options, nowMs),
      list: async (options, nowMs) => (await this.#ask('list', options)) ?? (await here()).list(options, nowMs),
      count: async (space, tenantId, prefix, ...rest) =>
        (await this.#ask('count', { tenantId, prefix })) ?? (await here()).count(space, tenantId, prefix, ...rest),
      groups: async (options, nowMs) =>
        (await this.#ask('groups', { ...options, limit: options.keysMax })) ?? (await here()).groups(options, nowMs),
    }
  }

  async #ask<Kind extends Query['kind']>(
    kind: Kind,
    fields: Partial<Query> & Pick<KeySet, 'tenantId'>,
  ): Promise<AnswerTo<Kind> | null> {
    const { cacheGroup, clock, replicator } = this.#deps
    const { channel } = replicator
    const request = { ...UNUSED, ...fields, type: 'cache-query', kind } as const
    const endMs = clock.monotonicMs() + ANSWER_MS_MAX
    while (cacheGroup.isBehind && clock.monotonicMs() < endMs) {
      const { address, epoch } = channel.leadership
      if (address === null) break
      const answer = await channel.ask(address, request, kind === 'get' ? GET_MS : ANSWER_MS_MAX)
      if (answer?.result === null) return null
      if (answer !== null)
        return (new ResultReader().read(answer.result, true)[0]?.[1] ?? null) as AnswerTo<Kind> | null
      await channel.waits.until(() => channel.leadership.epoch !== epoch, clock.monotonicMs() + RETRY_MS)
    }
    return null
  }

  async #answer(query: Query): Promise<Uint8Array | null> {
    const { cacheGroup, clock } = this.#deps
    const { tenantId, kind } = query
    const keys = kind === 'get' ? query.keys : undefined
    const isCurrent = keys !== undefined && cacheGroup.isCurrent(tenantId, keys)
    if (!isCurrent && !(await cacheGroup.readBarrier({ tenantId, keys }))) return null
    if (cacheGroup.reader.locksIn('cache').phaseOf(tenantId) !== 'free') return null
    const writer = new ResultWriter()
    writer.add(0, await ANSWERS[kind](cacheGroup.reader, query, clock.nowMs()))
    return Buffer.concat(writer.take())
  }
}
