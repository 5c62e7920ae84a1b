// Pairs of loads that ask for about the same work, and should therefore cost about the same.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Redis } from 'ioredis'
import { quantile } from '../compare.ts'
import { LIMITER } from '../ratios.ts'
import { cpuMs } from '../targets.ts'
import type { Target } from '../targets.ts'
import { CALLERS, repeating, sent, textOf } from './callers.ts'
import type { Clients, Meter } from './callers.ts'

export interface Cliff {
  readonly name: string
  /** Of both costs. By default, milliseconds for each operation. */
  readonly unit?: string
  /** Replaces the usual delay of a sync. */
  readonly syncMs?: number
  /** Runs on a single node, because the round trips between nodes would hide the difference. */
  readonly isAlone?: boolean
  open(leader: Target, clients: Clients): Promise<readonly [load: Meter, baseline: Meter]>
}

const API_KEYS = 8
const CALLS_AT_ONCE = 200
const BASELINE_MEMBERS = 200

const withApiKeys = (what: string, write: (redis: Redis, key: string) => Promise<unknown>): Cliff => ({
  name: `${what} with eight API keys, over one`,
  async open(leader, clients) {
    const { keys } = clients.insi(leader)
    const tokens: string[] = []
    while (tokens.length < API_KEYS)
      tokens.push((await keys.create(`${what}-${tokens.length}`, { keyPrefixes: ['own:'] })).key)
    const meterOf = (used: readonly string[]): Meter => {
      const all = used.map((token) => clients.ioredis({ ...leader, token }))
      return repeating(API_KEYS, (at) => write(all[at] as Redis, `own:${what}:${at}`))
    }
    return [meterOf(tokens), meterOf(tokens.map(() => tokens[0] ?? ''))]
  },
})

const longRead = (memberCount: number): Cliff => ({
  name: `LRANGE of ${memberCount.toLocaleString('en-US')} members, over ${BASELINE_MEMBERS}`,
  unit: 'µs of processor time for each member, on one node',
  isAlone: true,
  async open(leader, clients) {
    const redis = clients.ioredis(leader)
    const pid = leader.nodes?.[0]?.pid ?? 0
    const meterOf = async (count: number): Promise<Meter> => {
      const key = `list:${count}`
      for (let length = await redis.llen(key); length < count;)
        length = await redis.rpush(key, ...Array<string>(Math.min(1_000, count - length)).fill(textOf(100)))
      return async () => {
        const beforeMs = cpuMs(pid)
        let readCount = 0
        await repeating(1, async () => (readCount += (await redis.lrangeBuffer(key, 0, -1)).length))()
        return (1_000 * (cpuMs(pid) - beforeMs)) / readCount
      }
    }
    return [await meterOf(memberCount), await meterOf(BASELINE_MEMBERS)]
  },
})

export const CLIFFS: readonly Cliff[] = [
  {
    name: 'transactions on one connection, over the same without MULTI',
    async open(leader, clients) {
      const redis = clients.ioredis(leader)
      const meterOf = (begin: 'multi' | 'pipeline'): Meter =>
        repeating(CALLERS, (at) =>
          sent((begin === 'multi' ? redis.multi() : redis.pipeline()).incr(`count:${at}`).expire(`count:${at}`, 3_600)),
        )
      return [meterOf('multi'), meterOf('pipeline')]
    },
  },
  {
    name: 'reads of 3 kB among writes, over reads of 100 bytes',
    async open(leader, clients) {
      const redis = clients.ioredis(leader)
      const meterOf = async (sizeBytes: number): Promise<Meter> => {
        const key = `page:${sizeBytes}`
        await redis.set(key, textOf(sizeBytes))
        return repeating(CALLERS, (at) => Promise.all([redis.get(key), redis.hincrby('hits', `page:${at}`, 1)]))
      }
      return [await meterOf(3_000), await meterOf(100)]
    },
  },
  withApiKeys('HSET', (redis, key) => redis.hset(key, 'seen', performance.now())),
  withApiKeys('scripts', (redis, key) => redis.eval(LIMITER, 1, key)),
  {
    name: `${CALLS_AT_ONCE} calls of insi.redis() at once, over one pipeline`,
    async open(leader, clients) {
      const insi = clients.insi(leader)
      const commands = Array.from({ length: CALLS_AT_ONCE }, (_, at) => ['HINCRBY', `user:${at}`, 'visits', 1])
      return [
        repeating(1, () => Promise.all(commands.map((command) => insi.redis(command)))),
        repeating(1, () => insi.redis(commands)),
      ]
    },
  },
  {
    name: 'LPUSH beside HINCRBY and EXPIRE of one key, over EXPIRE of another',
    syncMs: 50,
    async open(leader, clients) {
      const queue = clients.ioredis(leader)
      const [counter, expirer] = [clients.ioredis(leader), clients.ioredis(leader)]
      for (const key of ['hot', 'other']) await counter.hset(key, 'views', 0)
      const meterOf = (expiring: string) => async (): Promise<number> => {
        const timesMs: number[] = []
        const push = async (): Promise<void> => {
          // Otherwise, it would keep in step with the batches.
          await sleep(50 * Math.random())
          const startMs = performance.now()
          await queue.lpush('pushed', 'x')
          timesMs.push(performance.now() - startMs)
        }
        const loads = [push, () => counter.hincrby('hot', 'views', 1), () => expirer.expire(expiring, 3_600)]
        await repeating(loads.length, async (at) => loads[at]?.())()
        return quantile(timesMs, 0.5)
      }
      return [meterOf('hot'), meterOf('other')]
    },
  },
  longRead(1_500),
  longRead(15_000),
  {
    name: 'a file of 10 kB, over a value of that size',
    syncMs: 60,
    async open(leader, clients) {
      const { blobs, values } = clients.insi(leader)
      let count = 0
      const content = (): string => String((count += 1)).padEnd(10_000, 'v')
      return [
        repeating(1, () => blobs.set(`file:${count}`, content())),
        repeating(1, () => values.set(`file:${count}`, content())),
      ]
    },
  },
]
