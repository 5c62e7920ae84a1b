// `npm run bench`: throughput and latency of sets and gets, compared with a bare HTTP server and etcd in the same run.
import { load, loadGenerator, type LoadRequest, type LoadResult } from './load.ts'
import { measureBackup } from './backup.ts'
import { measureBlobs } from './blobs.ts'
import { measureCache } from './cache.ts'
import { measureCalls } from './calls.ts'
import { compareWith } from './compare.ts'
import { measureCollections, measureQueue } from './queue.ts'
import { measureRedis } from './redis.ts'
import { measureEvents } from './events.ts'
import { measureFailover } from './failover.ts'
import { measureGrowth } from './growth.ts'
import { measureKills } from './kills.ts'
import { measureMemory } from './memory.ts'
import { measureNoisy } from './noisy.ts'
import { measureRetries } from './retries.ts'
import { measureScaling } from './scaling.ts'
import { measureStartup } from './startup.ts'
import { parseCommandLine, wholeNumber } from '../scripts/command-line.ts'
import { findEtcd, startBare, startEtcd, startInsi, type Target } from './targets.ts'

const VALUE = 'v'.repeat(100)
const KEY_COUNT = 1000

const HELP = `npm run bench -- [options]
  --seconds N      seconds per measurement (default 5)
  --runs N         measurements per row, of which the median is printed (default 3)
  --connections N  connections of the load generator (default 64)
  --warm-up N      seconds of load before each row is measured (default 8)
  --only TEXT      measure only targets whose name contains TEXT (bare, 1 node, 3 nodes, etcd)
To measure something else instead:
  --compare COMMIT processor time per operation, compared with another commit. With --only TEXT, only the rows that contain TEXT
  --quick          with --compare, fewer and shorter rounds: about two minutes instead of fifteen
  --calls          thousands of calls at once with the client library, compared with ioredis and Valkey
  --redis          the Redis protocol, compared with etcd's gRPC and Valkey
  --cache          cache entries, compared with Valkey without persistence
  --queue          BullMQ behind a backlog, compared with Valkey that syncs every write
  --collections    the cost of commands on small and large collections
  --events         event fan-out, and the memory of idle subscribers
  --growth         how the cost of common operations grows with the amount of data
  --keys N         keys at the largest size for --growth, values for --memory, members for --collections, or ten times the
                   backlog for --queue (default 1000000)
  --noisy          latency of one tenant while another one abuses its connections, or sends the most expensive requests.
                   With --only TEXT, only the rows that contain TEXT
  --backup         backup and restore of 300,000 values under load
  --blobs          uploads and downloads of 64 MB, and memory during an upload of 5 GB
  --memory         memory, speed and startup time with many values
  --retries        sets with and without an Idempotency-Key
  --kills N        events that 200 subscribers lose or get twice while nodes are killed N times
  --failover       how long writes stop when the leader is killed
  --scaling        processor time of each node per request, depending on which node receives it
  --startup        startup time and memory of an empty node, for each way to run it
Examples:
  npm run bench
  npm run bench -- --only "1 node" --runs 1
  npm run bench -- --compare main --quick`

const options = parseCommandLine(
  {
    seconds: { type: 'string', default: '5' },
    runs: { type: 'string', default: '3' },
    connections: { type: 'string', default: '64' },
    'warm-up': { type: 'string', default: '8' },
    only: { type: 'string', default: '' },
    compare: { type: 'string' },
    quick: { type: 'boolean', default: false },
    backup: { type: 'boolean', default: false },
    blobs: { type: 'boolean', default: false },
    cache: { type: 'boolean', default: false },
    calls: { type: 'boolean', default: false },
    collections: { type: 'boolean', default: false },
    queue: { type: 'boolean', default: false },
    redis: { type: 'boolean', default: false },
    memory: { type: 'boolean', default: false },
    events: { type: 'boolean', default: false },
    growth: { type: 'boolean', default: false },
    keys: { type: 'string', default: '1000000' },
    noisy: { type: 'boolean', default: false },
    retries: { type: 'boolean', default: false },
    failover: { type: 'boolean', default: false },
    kills: { type: 'string', default: '0' },
    scaling: { type: 'boolean', default: false },
    startup: { type: 'boolean', default: false },
  },
  HELP,
)
const seconds = wholeNumber('seconds', options.seconds, 1, HELP)
const runCount = wholeNumber('runs', options.runs, 1, HELP)
const connectionCount = wholeNumber('connections', options.connections, 1, HELP)
const killCount = wholeNumber('kills', options.kills, 0, HELP)
const warmUpSeconds = wholeNumber('warm-up', options['warm-up'], 0, HELP)

interface Row {
  readonly target: string
  readonly operation: 'set' | 'get'
  readonly results: readonly LoadResult[]
}

function requestsFor(target: Target): Record<'set' | 'get', LoadRequest> {
  if (target.name.startsWith('etcd')) {
    const value = Buffer.from(VALUE).toString('base64')
    return {
      set: {
        url: `${target.url}/v3/kv/put`,
        method: 'POST',
        headers: {},
        body: `{"key":"%KEY64%","value":"${value}"}`,
        keyCount: KEY_COUNT,
      },
      get: {
        url: `${target.url}/v3/kv/range`,
        method: 'POST',
        headers: {},
        body: '{"key":"%KEY64%"}',
        keyCount: KEY_COUNT,
      },
    }
  }
  return insiRequests(target.url, target.token)
}

function insiRequests(url: string, token: string): Record<'set' | 'get', LoadRequest> {
  const headers = { Authorization: token, 'Content-Type': 'application/json' }
  return {
    set: {
      url: `${url}/db/api/v1/set`,
      method: 'POST',
      headers,
      body: `{"key":"key%KEY%","value":"${VALUE}"}`,
      keyCount: KEY_COUNT,
    },
    get: {
      url: `${url}/db/api/v1/get?key=key%KEY%`,
      method: 'GET',
      headers: { Authorization: token },
      body: null,
      keyCount: KEY_COUNT,
    },
  }
}

function median(numbers: readonly number[]): number {
  return numbers.toSorted((one, other) => one - other)[Math.floor(numbers.length / 2)] ?? Number.NaN
}

/** Measures all targets in turn. The machine's speed varies, so a ratio must compare runs that are only seconds apart. */
async function measure(targets: readonly Target[]): Promise<Row[]> {
  const rows = (['set', 'get'] as const).flatMap((operation) =>
    targets.map((target) => ({
      target,
      operation,
      request: requestsFor(target)[operation],
      results: [] as LoadResult[],
    })),
  )
  // Without a warm-up, the first seconds would mostly measure the just-in-time compiler.
  for (const { request } of warmUpSeconds > 0 ? rows : []) await load(request, connectionCount, warmUpSeconds)
  for (let run = 0; run < runCount; run++) {
    for (const { operation, request, results, target } of rows) {
      const result = await load(request, connectionCount, seconds)
      results.push(result)
      process.stderr.write(`${target.name} ${operation}: ${Math.round(result.requestsPerSecond)} requests/s\n`)
    }
  }
  return rows.map(({ operation, results, target }) => ({ target: target.name, operation, results }))
}

function printTable(rows: readonly Row[]): void {
  const ratio = ({ operation, results, target }: Row, to: string): string => {
    const base = rows.find((row) => row.target.startsWith(to) && row.operation === operation)?.results
    if (base === undefined || target.startsWith(to)) return ''
    const pairs = results.map(({ requestsPerSecond }, run) => requestsPerSecond / (base[run]?.requestsPerSecond ?? 0))
    return median(pairs).toFixed(2)
  }
  console.log(
    '\n| target | operation | requests/s | p50 ms | p99 ms | errors | ÷ bare | ÷ etcd |\n|---|---|---|---|---|---|---|---|',
  )
  for (const row of rows) {
    const of = (member: keyof LoadResult): number => median(row.results.map((result) => result[member]))
    const errors = row.results.reduce((sum, result) => sum + result.errors, 0)
    console.log(
      `| ${row.target} | ${row.operation} | ${Math.round(of('requestsPerSecond'))} | ${of('p50Ms').toFixed(2)} | ${of('p99Ms').toFixed(2)} | ${errors} | ${ratio(row, 'bare')} | ${ratio(row, 'etcd')} |`,
    )
  }
}

async function main(): Promise<void> {
  if (options.compare !== undefined)
    return compareWith(options.compare, { isQuick: options.quick, connections: connectionCount, only: options.only })
  if (options.backup) return measureBackup()
  if (options.blobs) return measureBlobs(runCount)
  if (options.cache) return measureCache(runCount, seconds)
  if (options.calls) return measureCalls()
  if (options.redis) return measureRedis(runCount)
  if (options.memory) return measureMemory(wholeNumber('keys', options.keys, 1_000, HELP), insiRequests, seconds)
  if (options.queue) return measureQueue(runCount, seconds, wholeNumber('keys', options.keys, 10_000, HELP) / 10)
  if (options.collections) return measureCollections(wholeNumber('keys', options.keys, 10_000, HELP))
  if (options.events) return measureEvents()
  if (options.growth) return measureGrowth(wholeNumber('keys', options.keys, 10_000, HELP))
  if (options.noisy) return measureNoisy(options.only)
  if (options.retries) return measureRetries()
  if (options.failover) return measureFailover()
  if (options.scaling) return measureScaling(insiRequests, seconds)
  if (killCount > 0) return measureKills(killCount)
  if (options.startup) return measureStartup()
  const etcd = findEtcd()
  const starts: readonly (readonly [string, () => Promise<Target>])[] = [
    ['bare', startBare],
    ['1 node', () => startInsi(1)],
    ['3 nodes', () => startInsi(3)],
    ...(etcd === null ? [] : [['etcd 3 nodes', () => startEtcd(etcd)] as const]),
  ]
  console.log(
    `${connectionCount} connections, ${VALUE.length}-byte values, ${seconds} s after ${warmUpSeconds} s of warm-up, median of ${runCount}, load generator ${loadGenerator}${etcd === null ? '. Skipping etcd: no binary in PATH or KUBEBENCH' : ''}`,
  )
  const targets: Target[] = []
  try {
    for (const [name, start] of starts) if (name.includes(options.only)) targets.push(await start())
    printTable(await measure(targets))
  } finally {
    for (const target of targets) await target.stop()
  }
}

await main()
