// `npm run bench -- --cache`: sets and gets of cache entries on three nodes, compared with Valkey without persistence.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { load } from './load.ts'
import type { LoadRequest } from './load.ts'
import { startInsi, startValkey } from './targets.ts'
import type { Target } from './targets.ts'

const run = promisify(execFile)
const CLIENTS = [1, 64] as const
const KEYS = 100
const VALUE = 'v'.repeat(100)
const PROBE_REQUESTS = 2_000

type Operation = 'set' | 'get'
interface Speed {
  readonly perSecond: number
  readonly p50Ms: number
}
type Measure = (target: Target, operation: Operation, clients: number, seconds: number) => Promise<Speed>

export async function measureCache(runCount: number, seconds: number): Promise<void> {
  const targets: Target[] = []
  try {
    targets.push(await startInsi(3), await startValkey(false))
    const [insi, valkey] = targets as [Target, Target]
    // Otherwise, some keys may be missing when they are read.
    for (const target of targets) await overRedis(target, 'set', 1, 1)
    const headers = { Authorization: insi.token }
    for (let at = 0; at < KEYS; at += 1) {
      const body = JSON.stringify({ key: `key${at}`, value: VALUE })
      await fetch(`${insi.url}/db/api/v1/cache/set`, { method: 'POST', headers, body })
    }
    const rows: readonly (readonly [string, Target, Measure])[] = [
      ['insi, 3 nodes, HTTP', insi, overHttp],
      ['insi, 3 nodes, Redis protocol', insi, overRedis],
      ['the same through a follower', { ...insi, redisPort: insi.followerRedisPort ?? 0 }, overRedis],
      ['valkey, 1 process', valkey, overRedis],
    ]
    console.log(
      '| target | clients | set/s | get/s | set ÷ get | set p50 ms | get p50 ms |\n|---|---|---|---|---|---|---|',
    )
    for (const clients of CLIENTS) {
      for (const [name, target, measure] of rows) {
        for (const operation of ['set', 'get'] as const) await measure(target, operation, clients, seconds)
        const rounds: Record<Operation, Speed>[] = []
        for (let round = 0; round < runCount; round += 1) {
          const set = await measure(target, 'set', clients, seconds)
          rounds.push({ set, get: await measure(target, 'get', clients, seconds) })
        }
        const middle = (of: (speeds: Record<Operation, Speed>) => number): number =>
          rounds.map(of).toSorted((one, other) => one - other)[Math.floor(rounds.length / 2)] ?? 0
        const cells = [
          name,
          clients,
          Math.round(middle(({ set }) => set.perSecond)),
          Math.round(middle(({ get }) => get.perSecond)),
          middle(({ get, set }) => set.perSecond / get.perSecond).toFixed(2),
          middle(({ set }) => set.p50Ms).toFixed(2),
          middle(({ get }) => get.p50Ms).toFixed(2),
        ]
        console.log(`| ${cells.join(' | ')} |`)
      }
    }
  } finally {
    for (const target of targets) await target.stop()
  }
}

const overHttp: Measure = async ({ token, url }, operation, clients, seconds) => {
  const requests: Record<Operation, Omit<LoadRequest, 'keyCount' | 'headers'>> = {
    set: { url: `${url}/db/api/v1/cache/set`, method: 'POST', body: `{"key":"key%KEY%","value":"${VALUE}"}` },
    get: { url: `${url}/db/api/v1/cache/get?key=key%KEY%`, method: 'GET', body: null },
  }
  const headers = { Authorization: token, 'Content-Type': 'application/json' }
  const { errors, p50Ms, requestsPerSecond } = await load(
    { ...requests[operation], headers, keyCount: KEYS },
    clients,
    seconds,
  )
  if (errors > 0) throw new Error(`${errors} requests failed`)
  return { perSecond: requestsPerSecond, p50Ms }
}

const overRedis: Measure = async ({ redisPort, token }, operation, clients, seconds) => {
  // Insi's cache is database 1.
  const access = token === '' ? [] : ['-a', token, '--dbnum', 1]
  const once = async (count: number): Promise<Speed> => {
    const load = ['-c', clients, '-n', count, '-d', VALUE.length, '-r', KEYS, '-t', operation, '--csv']
    const { stdout } = await run('valkey-benchmark', ['-p', redisPort, ...access, ...load].map(String))
    // "test","rps","avg_latency_ms","min_latency_ms","p50_latency_ms", …
    const [, perSecond = 0, , , p50Ms = 0] = (stdout.trim().split('\n').at(-1) ?? '')
      .replaceAll('"', '')
      .split(',')
      .map(Number)
    return { perSecond, p50Ms }
  }
  const { perSecond } = await once(PROBE_REQUESTS)
  return once(Math.ceil(perSecond * seconds))
}
