// `npm run bench`: the throughput of three nodes, divided by that of etcd and Valkey in the same run.
import { execFile, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { Redis } from 'ioredis'

import { LIVE_ROW, measureLive } from './live.ts'
import { addedPerSecond, processedPerSecond } from './queue.ts'
import { ROOT, asTenant, findEtcd, startEtcd, startInsi, startValkey } from './targets.ts'
import type { Target } from './targets.ts'

const run = promisify(execFile)
const CONNECTIONS = 64
const KEYS = 100_000
const VALUE_BYTES = 100
const VALUE = 'v'.repeat(VALUE_BYTES)
/** Those that valkey-benchmark uses. */
const NAMES = Array.from({ length: KEYS }, (_, at) => `key:${String(at).padStart(12, '0')}`)
const FILL_COUNT = 500
const PROBE_REQUESTS = 10_000
/** A warm-up takes longer if a row is slower than this, because V8 optimizes code only after many calls. */
const WARM_UP_COUNT_PER_SECOND = 2_500
/** gRPC can have many requests in flight on one connection. etcd gets the number with which it is fastest. */
const ETCD_CONNECTIONS = [1, 8, 64]
export const LIMITER = `redis.call('set', KEYS[1], 0, 'EX', 60, 'NX')
return {redis.call('incrby', KEYS[1], 1), redis.call('pttl', KEYS[1])}`

/** Resolves with operations per second. */
type Measure = (target: Target, seconds: number) => Promise<number>

const PEERS = {
  etcd: 'etcd, 3 nodes',
  replicated: 'Valkey, 3 servers that sync',
  'replicated memory': 'Valkey, 3 servers in memory',
  durable: 'Valkey, 1 server that syncs',
  memory: 'Valkey, 1 server in memory',
} as const

type Row = readonly [name: string, peer: keyof typeof PEERS, ours: Measure, theirs?: Measure]

interface Settings {
  readonly runCount: number
  readonly seconds: number
  readonly warmUpSeconds: number
  /** Measures only the rows whose name contains this text. */
  readonly only: string
}

export async function measureRatios({ only, runCount, seconds, warmUpSeconds }: Settings): Promise<void> {
  const folder = path.join(tmpdir(), `insi-ratios-${randomUUID()}`)
  const notes = [findEtcd() ?? 'etcd', 'valkey-server'].flatMap((program) => {
    const { error, stdout } = spawnSync(program, ['--version'])
    return error === undefined ? String(stdout).split('\n', 1) : []
  })
  const all = rowsOf(folder, notes)
  const rows = all.filter(([name]) => name.includes(only))
  const hasLive = LIVE_ROW.includes(only)
  if (rows.length === 0 && !hasLive) {
    console.error(
      `No row contains "${only}". The rows are:\n${all.map(([name]) => `  ${name}\n`).join('')}  ${LIVE_ROW}`,
    )
    process.exitCode = 2
    return
  }
  mkdirSync(folder)
  if (rows.length > 0)
    console.log('| operation | Insi per second | peer | peer per second | Insi ÷ peer |\n|---|---|---|---|---|')
  try {
    for (const [peer, own] of Map.groupBy(rows, (row) => row[1])) {
      const targets: Target[] = []
      try {
        // Only two servers run at a time, so that the others do not compete for the processor.
        const other = await startPeer(peer, folder, targets)
        if (typeof other === 'string') {
          for (const [name] of own) console.log(`| ${name} | | ${PEERS[peer]} | skipped: ${other} | |`)
          continue
        }
        const insi = await asTenant(added(targets, await startInsi(3)))
        for (const [name, , ours, theirs = ours] of own) {
          const rounds: (readonly [number, number])[] = []
          await warmUp(ours, insi, warmUpSeconds)
          await warmUp(theirs, other, warmUpSeconds)
          // The machine's speed varies, so a ratio compares runs that are only seconds apart.
          for (let at = 0; at < runCount; at += 1)
            rounds.push([await ours(insi, seconds), await theirs(other, seconds)])
          const median = (of: (round: readonly [number, number]) => number): number =>
            rounds.map(of).toSorted((one, next) => one - next)[Math.floor(runCount / 2)] ?? 0
          const [speed, peerSpeed] = [median(([one]) => one), median(([, one]) => one)].map(
            (one) => `${Math.round(one)}${name.startsWith('one client') ? ` (${(1_000 / one).toFixed(2)} ms)` : ''}`,
          )
          const ratio = median(([one, next]) => one / next).toFixed(2)
          console.log(`| ${name} | ${speed} | ${PEERS[peer]} | ${peerSpeed} | ${ratio} |`)
        }
      } finally {
        for (const target of targets) await target.stop()
      }
    }
    if (hasLive) {
      const insi = await startInsi(3)
      try {
        await measureLive(await asTenant(insi), runCount * seconds, warmUpSeconds)
      } finally {
        await insi.stop()
      }
    }
    if (rows.length > 0) console.log(`\n${notes.join('\n')}`)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

async function warmUp(measure: Measure, target: Target, seconds: number): Promise<void> {
  const stepSeconds = Math.max(1, seconds / 2)
  for (let [count, stepCount] = [0, 0]; stepCount < 2 || count < seconds * WARM_UP_COUNT_PER_SECOND; stepCount += 1)
    count += stepSeconds * (await measure(target, stepSeconds))
}

function rowsOf(folder: string, notes: string[]): Row[] {
  const etcd = (depth: number, ...flags: string[]): Measure => {
    let choices = ETCD_CONNECTIONS
    return async ({ url }, seconds) => {
      const speeds: number[] = []
      for (const count of choices) {
        const sizes = [
          `-connections=${count}`,
          `-depth=${(depth * CONNECTIONS) / count}`,
          `-keys=${KEYS}`,
          `-value-bytes=${VALUE_BYTES}`,
        ]
        speeds.push(
          Number(
            (
              await run(path.join(folder, 'etcd-load'), [
                `-url=${url}`,
                `-duration=${seconds / choices.length}s`,
                ...sizes,
                ...flags,
              ])
            ).stdout,
          ),
        )
      }
      choices = choices.filter((_, at) => speeds[at] === Math.max(...speeds))
      if (speeds.length > 1)
        notes.push(
          `${[`etcd-load, ${depth * CONNECTIONS} in flight`, ...flags].join(' ')}: fastest with -connections=${choices[0]}`,
        )
      return Math.max(...speeds)
    }
  }
  const onFollower =
    (measure: Measure): Measure =>
    (target, seconds) =>
      measure({ ...target, redisPort: target.followerRedisPort ?? target.redisPort ?? 0 }, seconds)

  // asTenant() makes database 1 a cache.
  const cache = ['--dbnum', '1']
  const set = ['SET', 'key:__rand_int__', VALUE]
  return [
    ['durable SET', 'etcd', redis(1, '-t', 'set'), etcd(1)],
    ['durable SET, 1,024 in flight', 'etcd', redis(16, '-t', 'set'), etcd(16)],
    ['durable GET', 'etcd', withKeys(0, redis(1, '-t', 'get')), etcd(1, '-get')],
    ['durable GET, 1,024 in flight', 'etcd', withKeys(0, redis(16, '-t', 'get')), etcd(16, '-get')],
    ['durable SET, 16 at a time for both', 'etcd', redis(16, '-t', 'set'), etcd(1, '-together=16')],
    [
      'durable GET, 16 at a time for both',
      'etcd',
      withKeys(0, redis(16, '-t', 'get')),
      etcd(1, '-together=16', '-get'),
    ],
    ['durable SET', 'replicated', redis(1, ...set)],
    [
      'HSET through a follower',
      'replicated',
      withMembers('HSET', onFollower(redis(1, 'HSET', 'HSET', 'key:__rand_int__', '__rand_int__'))),
    ],
    [
      'ZADD through a follower',
      'replicated',
      withMembers('ZADD', onFollower(redis(1, 'ZADD', 'ZADD', '__rand_int__', 'key:__rand_int__'))),
    ],
    ['one client through a follower: SET', 'replicated', onFollower(oneClient(0, 'SET', 'one', VALUE))],
    ['one client through a follower: LPUSH', 'replicated', onFollower(oneClient(0, 'LPUSH', 'list', VALUE))],
    // Last, because its keys expire later.
    ["a rate limiter's script", 'replicated', redis(1, 'EVAL', LIMITER, '1', 'limit:__rand_int__')],
    ['one client through a follower: cache SET', 'replicated memory', onFollower(oneClient(1, 'SET', 'one', VALUE))],
    ['cache SET', 'replicated memory', redis(1, ...cache, ...set)],
    ['BullMQ, adding jobs', 'durable', addedPerSecond],
    ['BullMQ, processing jobs', 'durable', processedPerSecond],
    ['one client through a follower: GET', 'memory', onFollower(oneClient(0, 'GET', 'one'))],
    ['one client through a follower: cache GET', 'memory', onFollower(oneClient(1, 'GET', 'one'))],
    ['cache GET on a follower', 'memory', withKeys(1, onFollower(redis(1, ...cache, '-t', 'get')))],
    ['cache GET on a follower, 1,024 in flight', 'memory', withKeys(1, onFollower(redis(16, ...cache, '-t', 'get')))],
  ]
}

const connect = ({ redisPort = 0, token }: Target, db: number): Redis =>
  new Redis({ port: redisPort, password: token, db })

/** Waits for each reply, as a PHP or Rails application does. */
function oneClient(db: number, name: string, ...args: string[]): Measure {
  return async (target, seconds) => {
    const client = connect(target, db)
    const { awaitedCount } = target
    const send = (): Promise<unknown> =>
      awaitedCount === undefined
        ? client.call(name, ...args)
        : client
            .pipeline()
            .call(name, ...args)
            .wait(awaitedCount, 0)
            .exec()
    try {
      await client.set('one', VALUE)
      const startMs = performance.now()
      let count = 0
      for (; performance.now() - startMs < seconds * 1_000; count += 1) await send()
      return (1_000 * count) / (performance.now() - startMs)
    } finally {
      client.disconnect()
    }
  }
}

/** Fills the collection that has the name of the command first. */
function withMembers(name: 'HSET' | 'ZADD', measure: Measure): Measure {
  return async (target, seconds) => {
    const client = connect(target, 0)
    try {
      for (let at = (await client.exists(name)) * KEYS; at < KEYS; at += FILL_COUNT)
        await client.call(
          name,
          name,
          ...NAMES.slice(at, at + FILL_COUNT).flatMap((one, more) => (name === 'HSET' ? [one, at] : [at + more, one])),
        )
    } finally {
      client.disconnect()
    }
    return measure(target, seconds)
  }
}

/** Writes all keys first. */
function withKeys(db: number, measure: Measure): Measure {
  return async (target, seconds) => {
    const client = connect(target, db)
    try {
      for (let at = (await client.dbsize()) < KEYS ? 0 : KEYS; at < KEYS; at += FILL_COUNT)
        await client.mset(NAMES.slice(at, at + FILL_COUNT).flatMap((name) => [name, VALUE]))
    } finally {
      client.disconnect()
    }
    return measure(target, seconds)
  }
}

/** Measures with valkey-benchmark, which fails if a reply is an error. Each connection sends `depth` commands at a time. */
function redis(depth: number, ...command: readonly string[]): Measure {
  /** The last result for each port, because the tool takes a number of requests instead of a time. */
  const speeds = new Map<number | undefined, number>()
  return async ({ awaitedCount, redisPort, token }, seconds) => {
    const wait = awaitedCount === undefined ? [] : [';', 'WAIT', awaitedCount, 0]
    // The tool counts WAIT as a request.
    const perWrite = wait.length === 0 ? 1 : 2
    const once = async (count: number): Promise<number> => {
      const login = token === '' ? [] : ['-a', token]
      const sizes = ['-c', CONNECTIONS, '-n', Math.ceil(count) * perWrite, '-P', depth, '-d', VALUE_BYTES, '-r', KEYS]
      const { stdout } = await run(
        'valkey-benchmark',
        ['-p', redisPort, ...login, ...sizes, '--csv', ...command, ...wait].map(String),
      )
      // The last columns are "rps" and six latencies.
      return Number(stdout.trim().replaceAll('"', '').split(',').at(-7)) / perWrite
    }
    const speed = await once((speeds.get(redisPort) ?? (await once(PROBE_REQUESTS))) * seconds)
    speeds.set(redisPort, speed)
    return speed
  }
}

/** Resolves with what is missing if the peer cannot be measured. */
async function startPeer(peer: keyof typeof PEERS, folder: string, targets: Target[]): Promise<Target | string> {
  const has = (program: string, flag: string): boolean => spawnSync(program, [flag]).error === undefined

  const missing = ['valkey-server', 'valkey-cli', 'valkey-benchmark'].filter((program) => !has(program, '--version'))
  if (missing.length > 0) return `needs ${missing.join(', ')}`
  if (peer !== 'etcd')
    return added(targets, await startValkey(!peer.endsWith('memory'), peer.startsWith('replicated') ? 2 : 0))
  const etcd = findEtcd()
  if (etcd === null || !has('go', 'version')) return 'needs etcd and go'
  await run('go', ['build', '-o', folder, '.'], { cwd: path.join(ROOT, 'bench/etcd-load') })
  return added(targets, await startEtcd(etcd))
}

function added(targets: Target[], target: Target): Target {
  targets.push(target)
  return target
}
