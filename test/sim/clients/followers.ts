// Pages follow live views, and Redis clients cache keys with CLIENT TRACKING. When the writes have ended, none of them may be outdated.
import { delay } from '../../../src/base/clock.ts'
import type { SimNode } from '../world/sim-node.ts'
import { KeysPage, StreamsPage } from './live-pages.ts'
import { CACHE, VALUES } from './tenant.ts'
import type { Application, Tenant } from './tenant.ts'
import { TrackingClient } from './tracking-client.ts'

/** With several keys, a missed change is less likely to be covered up by a later one. */
const KEYS = ['a', 'b', 'c', 'd']
const STREAMS = ['trimmed', 'replaced']
const [REST_MS_MAX, POLL_MS] = [15_000, 250]

/** Entries are numbered, also across replacements. The key with the last number ends with `:n`. */
const ADD = `local n = redis.call("INCR", KEYS[1] .. ":n")
if KEYS[1] == "replaced" and n % 4 == 0 then redis.call("DEL", KEYS[1]) end
redis.call("XADD", KEYS[1], "MAXLEN", KEYS[1] == "trimmed" and 2 or 100, "0-*", "n", n)
return n`

interface Follower {
  readonly name: string
  readonly database: number
  readonly keys: readonly string[]
  /** Whether what it shows is right if the key has this value. */
  agreesWith(key: string, value: string | null): boolean
  /** Resolves when it has left the node, or `isOver` says so. */
  visit(node: SimNode, isOver: () => boolean): Promise<void>
}

export const followers: Application = (tenant) => {
  const { random } = tenant
  const database = random.pick([VALUES, CACHE])
  tenant.repeat(1, 300, (node) => tenant.send(node, database, ['INCR', random.pick(KEYS)]))
  tenant.repeat(1, 400, (node) => tenant.send(node, VALUES, ['EVAL', ADD, '1', random.pick(STREAMS)]))
  const all: readonly Follower[] = [
    new KeysPage(tenant, database, KEYS),
    new StreamsPage(tenant, STREAMS),
    new TrackingClient(tenant, database, KEYS),
  ]
  let isOver = false
  const visits = all.map(async (one) => {
    const isDone = (): boolean => isOver
    while (!isDone()) await tenant.attempt(1_000, (node) => one.visit(node, isDone))
  })
  return async () => {
    for (const one of all) await untilCurrent(tenant, one)
    // The second change arrives while the first one is being sent.
    for (const key of [...KEYS, ...KEYS]) await tenant.succeed((node) => tenant.send(node, database, ['INCR', key]))
    for (const one of all) await untilCurrent(tenant, one)
    isOver = true
    await Promise.all(visits)
  }
}

/** A write with an unknown outcome can still take effect, so the keys are read each time. */
async function untilCurrent(tenant: Tenant, follower: Follower): Promise<void> {
  const { clock, trace } = tenant.world
  const { database, keys, name } = follower
  const endMs = clock.monotonicMs() + REST_MS_MAX
  await tenant.succeed(async (node) => {
    const reply = await tenant.send(node, database, ['MGET', ...keys])
    if (reply === null) return null
    const values = Array.from(reply.matchAll(/\$-1|\$\d+\r\n(\d+)/g), ([, value]) => value ?? null)
    const stale = keys.find((key, at) => !follower.agreesWith(key, values[at] ?? null))
    if (stale === undefined) return true
    if (clock.monotonicMs() > endMs) trace.violate(`${name} is stale at rest: ${stale} in database ${database}`)
    await delay(clock, POLL_MS)
    return null
  })
}
