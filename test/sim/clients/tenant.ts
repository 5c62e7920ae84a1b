// A tenant whose clients use the cluster like an application: through Redis connections and services. They check what they are told.
import { chooseCache } from '../../support/nodes/choose-cache.ts'
import { must } from '../../../src/base/assert.ts'
import { delay } from '../../../src/base/clock.ts'
import { InsiError, messageOf } from '../../../src/base/errors.ts'
import { UNLIMITED } from '../../../src/contract/limits.ts'
import { UNKNOWN_OUTCOME_REPLY } from '../../../src/contract/redis-routes.ts'
import { errorReplyText } from '../../../src/redis/protocol/errors.ts'
import type { Caller } from '../../../src/services/requests/caller.ts'
import type { Services } from '../../../src/services/services.ts'
import { Counter } from '../checks/counter.ts'
import type { SimNode } from '../world/sim-node.ts'
import type { SimRandom } from '../world/sim-random.ts'
import type { Words } from '../world/sim-redis.ts'
import type { SimWorld } from '../world/sim-world.ts'

/** With the default settings, these databases have the values and the cache. */
export const [VALUES, CACHE] = [0, 1]

/** They leave no receipt. */
const DIRECT_WRITES = new Set(['DEL', 'INCR', 'APPEND', 'SETRANGE', 'GETEX', 'GETDEL', 'COPY'])
const POLL_MS = 50
/** A node looks for the outcome of a job at least this long. */
const PATIENCE_MS = 4_000

/** Starts the clients of a tenant. The result checks what is left when all faults and requests have ended. */
export type Application = (tenant: Tenant) => () => Promise<void>

/** A request to a running node. */
type Action = (node: SimNode, services: Services) => Promise<unknown>

/** The first number in a reply. A missing key counts as 0. */
export function numberIn(reply: string | null): number | null {
  if (reply === null) return null
  return reply === '$-1\r\n' ? 0 : Number(must(/^[:#]?(\d+)\r$/m.exec(reply)?.[1], `${reply} has a number`))
}

const isRefusal = (error: unknown): boolean =>
  error instanceof InsiError && /^(TRYAGAIN|OOM)/.test(errorReplyText(error))

/** For requests to services. Null if the request has changed nothing. */
export function nullIfRefused(error: unknown): null {
  if (isRefusal(error)) return null
  throw error
}

export class Tenant {
  readonly world: SimWorld
  readonly nodes: readonly SimNode[]
  readonly random: SimRandom
  /** When a leader has continued without some or all cache entries. */
  readonly cacheLossesMs: number[] = []
  acknowledgedCount = 0
  #login: { readonly token: string; readonly caller: Caller } | undefined
  readonly #clients: Promise<void>[] = []
  #isActive = true

  constructor(world: SimWorld, nodes: readonly SimNode[], random: SimRandom) {
    this.world = world
    this.nodes = nodes
    this.random = random
  }

  get caller(): Caller {
    return must(this.#login, 'the tenant exists').caller
  }

  get token(): string {
    return must(this.#login, 'the tenant exists').token
  }

  is(tenantId: number): boolean {
    return this.#login?.caller.tenantId === tenantId
  }

  get lossCount(): number {
    return this.cacheLossesMs.length
  }

  /** For a number that was read from the cache, and is not written again after a loss. Null if it is 0 because it may have been lost. */
  unlessLost(number: number | null): number | null {
    return number === 0 && this.lossCount > 0 ? null : number
  }

  create(): Promise<void> {
    return this.succeed(async (_node, services) => {
      const { authenticator, tenants, limits } = services
      const token = await tenants.create('application')
      await limits.set(token, UNLIMITED)
      await chooseCache(services, token)
      return (this.#login = { token, caller: await authenticator.authenticate(token) })
    })
  }

  counter(name: string, database: number): Counter {
    return new Counter(this.world.trace, `${name} in database ${database}`, () =>
      database === CACHE ? this.lossCount : 0,
    )
  }

  /** Starts clients that repeat `action` on random nodes, with pauses. */
  repeat(clientCount: number, pauseMsMax: number, action: Action): void {
    const live = async (): Promise<void> => {
      while (this.#isActive) await this.attempt(pauseMsMax, action)
    }
    this.#clients.push(...Array.from({ length: clientCount }, live))
  }

  /** Repeats `action` until it resolves with something other than null. */
  async succeed(action: Action): Promise<void> {
    while ((await this.attempt(POLL_MS, action)) === null);
  }

  /** Runs `action` on a random node after a pause. Resolves with null if it fails, or the node dies. */
  async attempt(pauseMsMax: number, action: Action): Promise<unknown> {
    const { clock, trace } = this.world
    await delay(clock, 1 + this.random.int(pauseMsMax))
    const node = this.random.pick(this.nodes)
    const { services } = node
    if (services === null || node.isStopping) return null
    // The route for settings waits until every node has the change, but chooseCache() does not.
    if (this.#login && node.redis?.deps.reader.tenant(this.caller.tenantId)?.cacheBits === 0) return null
    const { promise, reject, resolve } = Promise.withResolvers<unknown>()
    const check = clock.every(POLL_MS, () => node.services === services || resolve(null))
    // A paused process gets the request when it resumes.
    node.run(() => void (node.services === services && action(node, services).then(resolve, reject)))
    try {
      return await promise
    } catch (error) {
      const isUnknown = error instanceof InsiError && error.code === 'OUTCOME_UNKNOWN'
      if (!isUnknown && !isRefusal(error)) trace.violate(`a request to ${node.nodeId} failed: ${messageOf(error)}`)
      return null
    } finally {
      check.cancel()
    }
  }

  /** Resolves with the reply to a command or transaction, or with null if it was refused. Rejects if its outcome is unknown. */
  send(node: SimNode, database: number, ...commands: readonly Words[]): Promise<string | null> {
    return this.sendAs(this.token, node, database, ...commands)
  }

  /** The same with another API key of the tenant. */
  async sendAs(token: string, node: SimNode, database: number, ...commands: readonly Words[]): Promise<string | null> {
    const { clock, trace } = this.world
    const startMs = clock.monotonicMs()
    if (node.redis === null) return null
    const replies = await node.redis(token, database, commands)
    const reply = replies.replace(/^\+OK\r\n(\+QUEUED\r\n)+/, '')
    const name = commands.map(([first]) => first).join(' ')
    trace.line(`${name} in database ${database} at ${node.nodeId}: ${JSON.stringify(reply.slice(0, 100))}`)
    if (/^-(LOADING|TRYAGAIN|OOM|NOGROUP|ERR (CONFIG SET|hash fields) .* upgrade)/m.test(reply)) return null
    // A node also reports an unknown outcome by closing the connection.
    if (reply === '' || reply.startsWith(`-${UNKNOWN_OUTCOME_REPLY}`)) {
      // Receipts are lost with the cache, and forgotten when the cluster's clock jumps. A job stream keeps its ID for a second.
      const isForgotten = node.clockSkewMs !== 0 || this.cacheLossesMs.some((atMs) => atMs > startMs - 1_000)
      const isEarly = clock.monotonicMs() - startMs < PATIENCE_MS && !node.isStopping
      if (!DIRECT_WRITES.has(name) && isEarly && !isForgotten) trace.violate(`a lost reply to ${name}`)
      throw new InsiError('OUTCOME_UNKNOWN', reply)
    }
    if (!/^[:$*+]/.test(reply) || /^-/m.test(reply)) throw new Error(`${name} returned ${reply}`)
    this.acknowledgedCount += 1
    return reply
  }

  /** Resolves when all requests of repeat() have ended. */
  async stop(): Promise<void> {
    this.#isActive = false
    await Promise.all(this.#clients)
  }
}
