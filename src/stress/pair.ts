// Changes a value and a cache entry of a tenant in one transaction, and reads them in the meantime and right afterward.
import type { AdminClient } from '../client/admin-client.ts'
import { PairHistory } from './pair-history.ts'
import type { Halves } from './pair-history.ts'
import type { Due } from './sender.ts'
import { CACHE_TTL_MS } from './tenants.ts'
import type { StoreName, TenantContext } from './tenants.ts'

const KEY = 'pair'
const GET_VALUE = { op: 'get', key: KEY } as const
/** Limits the load that a slow transaction causes. */
const READS_DURING_TXN_MAX = 4

/** How to ask: with the client library, or with a Redis GET in a space. */
type Question = StoreName | ((client: AdminClient) => Promise<Halves>)

export class Pair {
  readonly #context: TenantContext
  readonly #history = new PairHistory()
  /** Further violations would only be consequences. */
  #isBroken = false

  constructor(context: TenantContext) {
    this.#context = context
  }

  async run(due: Due): Promise<void> {
    let isWriting = true
    const write = this.#write(due).finally(() => (isWriting = false))
    const reads = async (): Promise<void> => {
      for (let count = 0; count < READS_DURING_TXN_MAX; count++) if (isWriting) await this.#readAny()
    }
    await Promise.all([write.then(() => this.#readOne('cache')), reads()])
  }

  async finalCheck(): Promise<void> {
    if (this.#history.number > 0) await this.#readBoth()
  }

  /** The comparison keeps the number from going down, even if a transaction with an unknown outcome is applied late. */
  #write(due: Due): Promise<void> {
    const { number } = this.#history
    const set = { op: 'set', key: KEY, value: String(number + 1) } as const
    const txn = async ({ transactions }: AdminClient): Promise<Halves> => {
      const { results, succeeded } = await transactions.txn({
        compare: [number === 0 ? { op: 'missing', key: KEY } : { op: 'value', key: KEY, value: String(number) }],
        then: [set, { ...set, space: 'cache', ttlMs: CACHE_TTL_MS }],
        else: [GET_VALUE],
      })
      return succeeded ? { values: number + 1, cache: number + 1 } : { values: Number(results[0]?.data ?? 0) }
    }
    return this.#ask('txn', txn, due)
  }

  /** Reads both halves at once, or one after the other in either order. Each read picks its own node. */
  async #readAny(): Promise<void> {
    const way = this.#context.random.int(4)
    if (way > 1) return this.#readBoth()
    await this.#readOne(way === 0 ? 'values' : 'cache')
    await this.#readOne(way === 0 ? 'cache' : 'values')
  }

  #readBoth(): Promise<void> {
    return this.#ask('batch get', async ({ transactions }) => {
      const [value, entry] = await transactions.batch([GET_VALUE, { ...GET_VALUE, space: 'cache' }])
      return { values: Number(value?.data ?? 0), cache: Number(entry?.data ?? 0) }
    })
  }

  #readOne(space: StoreName): Promise<void> {
    const { random, sender } = this.#context
    if (sender.hasRedis && random.int(2) === 0) return this.#ask('redis GET', space)
    return this.#ask('get', async ({ [space]: store }) => ({ [space]: Number((await store.get(KEY)) ?? 0) }))
  }

  async #ask(verb: string, question: Question, due?: Due): Promise<void> {
    const { apiKey, name, sender } = this.#context
    const operation = sender.operation(`${verb} ${name}/${KEY}`)
    const check = this.#history.begin(operation)
    const request = { apiKey, operation, describe, due }
    const outcome = await (typeof question === 'string'
      ? sender.callRedis({
          ...request,
          space: question,
          command: ['GET', KEY],
          parse: (reply) => ({ [question]: Number(reply) }),
        })
      : sender.call({ ...request, send: question }))
    if (outcome.type !== 'ok') return
    const found = check(outcome.value)
    if (!this.#isBroken) sender.scorecard.checked('transactions', found)
    this.#isBroken ||= found !== null
  }
}

function describe(halves: Halves): string {
  return Object.entries(halves)
    .map(([space, number]) => `${number === 0 ? 'nothing' : number} in ${space}`)
    .join(', ')
}
