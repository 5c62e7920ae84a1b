// What `--large` measures at each size. Each row returns its result as text.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Redis } from 'ioredis'
import type { ContainerNode } from './container-node.ts'
import { KEYS_PER_GB, TTL_SHARE, VALUE_BYTES, connectMany, keyCountOf, keyOf, load } from './data.ts'
import { randomKey, setEach, withValues, writeRange, type Tenant } from './data.ts'
import type { LargeCluster } from './large-cluster.ts'

export interface Scene {
  readonly cluster: LargeCluster
  readonly sizeGB: number
  /** How long to measure a rate. */
  readonly seconds: number
}

export interface Row {
  readonly title: string
  readonly measure: (scene: Scene) => Promise<string>
  /** Keeps the nodes that earlier rows have added. */
  readonly hasSeveralNodes?: true
}

const COLD_KEY_COUNT = 1_000
const EXPIRING_COUNT_MAX = 1_000_000
const EXPIRY_MARGIN_MS = 1_000
const JOIN_WRITES_PER_SECOND = 3e6 / VALUE_BYTES
const FREED_SHARE_MIN = 0.9
const PROBE_PAUSE_MS = 5

const whole = (number: number): string => (Math.round(number) || 0).toLocaleString('en-US')
const mb = (bytes: number): string => `${whole(bytes / 1e6)} MB`
const duration = (ms: number): string => (ms < 1_000 ? `${ms.toFixed(1)} ms` : `${(ms / 1_000).toFixed(1)} s`)
const since = (beganMs: number): string => duration(performance.now() - beganMs)
const joinTimeoutMs = (sizeGB: number): number => 120_000 * (1 + sizeGB)
const spaceTimeoutMs = (sizeGB: number): number => Math.min(300_000, 120_000 * sizeGB)

/** Repeats `step` until `work` has ended. Fails if either does. */
async function during<T>(work: () => Promise<T>, step: () => Promise<unknown>): Promise<T> {
  const ended = new AbortController()
  async function repeat(): Promise<void> {
    while (!ended.signal.aborted) await step()
  }
  const [, result] = await Promise.all([repeat(), work().finally(() => ended.abort())])
  return result
}

/** Adds to the result of `work` how long another tenant had to wait meanwhile. */
async function withNeighbor(cluster: LargeCluster, command: 'PING' | 'SET', work: () => Promise<string>) {
  const redis = await cluster.connect('neighbor')
  const waitsMs: number[] = []
  const result = await during(work, async () => {
    const beganMs = performance.now()
    await (command === 'PING' ? redis.ping() : redis.set('probe', 'value'))
    waitsMs.push(performance.now() - beganMs)
    await sleep(PROBE_PAUSE_MS)
  })
  waitsMs.sort((one, other) => one - other)
  const p99 = command === 'SET' ? `p99 ${duration(waitsMs[Math.floor(waitsMs.length * 0.99)] ?? 0)}, ` : ''
  return `${result}; another tenant's ${command}: ${p99}longest ${duration(waitsMs.at(-1) ?? 0)}`
}

async function costOf(node: ContainerNode, work: () => Promise<unknown>): Promise<string> {
  const [beganMs, readBytes] = [performance.now(), node.diskBytes('read')]
  await work()
  return `${since(beganMs)}, ${mb(node.diskBytes('read') - readBytes)} from disk`
}

export async function measureLoad({ cluster, sizeGB }: Scene): Promise<string> {
  const node = cluster.first
  const beganMs = performance.now()
  const count = await load(cluster, sizeGB)
  const loadedMs = performance.now()
  await node.quiet()
  const rate = `${mb((count * VALUE_BYTES * 1_000) / (loadedMs - beganMs))}/s`
  const state = `${whole(sizeGB * KEYS_PER_GB)} keys take ${mb(await node.storedBytes())}; memory ${node.privateMiB()} MiB`
  return `${whole(count)} new keys in ${duration(loadedMs - beganMs)} (${rate}), then ${since(loadedMs)} for compactions; ${state}`
}

async function restart({ cluster }: Scene): Promise<string> {
  return `ready after ${duration(await cluster.restart())}, ${mb(cluster.first.diskBytes('read'))} from disk`
}

/** The first call after a restart can cost more than later ones. */
async function counting({ cluster, sizeGB }: Scene, command: string): Promise<string> {
  const redis = await cluster.connect('kept')
  async function ask(): Promise<void> {
    const reply = await redis.call(command)
    // The tenant has one more key, for the progress of the load.
    if (command === 'DBSIZE' && reply !== keyCountOf('kept', sizeGB) + 1) throw new Error(`wrong: ${String(reply)}`)
  }
  return `${await costOf(cluster.first, ask)}; again: ${await costOf(cluster.first, ask)}`
}

const READ_ALL = 'for _, key in ipairs(KEYS) do redis.call("GET", key) end'
const COLD_REQUESTS: Readonly<Record<string, (redis: Redis, keys: string[]) => Promise<unknown>>> = {
  MGET: (redis, keys) => redis.mgetBuffer(keys),
  MSET: (redis, keys) => redis.mset(new Map(withValues(keys))),
  'pipelined SETs': (redis, keys) => setEach(redis, withValues(keys)),
  script: (redis, keys) => redis.eval(READ_ALL, keys.length, ...keys),
}
const coldKeys = (sizeGB: number): string[] => Array.from({ length: COLD_KEY_COUNT }, () => randomKey(sizeGB))

async function gets({ cluster, seconds }: Scene, clientCount: number, nextKey: () => string): Promise<string> {
  const clients = await connectMany(cluster, 'kept', clientCount)
  const [beganMs, readBytes] = [performance.now(), cluster.first.diskBytes('read')]
  let count = 0
  async function read(redis: Redis): Promise<void> {
    for (; performance.now() - beganMs < seconds * 1_000; count++)
      if ((await redis.getBuffer(nextKey()))?.length !== VALUE_BYTES) throw new Error('a value is missing')
  }
  await Promise.all(clients.map(read))
  const readKB = (cluster.first.diskBytes('read') - readBytes) / count / 1_000
  return `${whole((count * 1_000) / (performance.now() - beganMs))}/s, each with ${whole(readKB)} KB from disk`
}

async function warmGets(scene: Scene, clientCount: number): Promise<string> {
  let count = 0
  const nextKey = (): string => keyOf(count++ % COLD_KEY_COUNT)
  // The first round warms up the keys and the compiler.
  await gets(scene, clientCount, nextKey)
  return gets(scene, clientCount, nextKey)
}

/** insic verifies the backup while it arrives. The backup is not stored. */
async function backup({ cluster, sizeGB }: Scene): Promise<string> {
  const beganMs = performance.now()
  const insic = spawn(process.execPath, cluster.insicWords('cluster', 'backup', '-'))
  let firstByte: string | undefined
  let sizeBytes = 0
  insic.stdout.on('data', (chunk: Buffer) => {
    firstByte ??= since(beganMs)
    sizeBytes += chunk.length
  })
  const [errors] = await Promise.all([text(insic.stderr), once(insic, 'close')])
  if (insic.exitCode !== 0) throw new Error(errors)
  const ttlCount = whole(sizeGB * KEYS_PER_GB * TTL_SHARE)
  return `about ${ttlCount} TTLs; first byte after ${firstByte}, ${mb(sizeBytes)} verified after ${since(beganMs)}`
}

async function join({ cluster, sizeGB }: Scene): Promise<string> {
  const redis = await cluster.connect('neighbor')
  const sentCount = (): Promise<number> => cluster.first.metric('insi_snapshots_total{direction="sent"')
  const [sentBefore, beganMs] = [await sentCount(), performance.now()]
  let [writtenCount, failedCount] = [0, 0]
  async function writeWhatIsDue(): Promise<void> {
    const dueCount = ((performance.now() - beganMs) / 1_000) * JOIN_WRITES_PER_SECOND - writtenCount
    const length = Math.min(dueCount, JOIN_WRITES_PER_SECOND)
    const keys = Array.from({ length }, (_, at) => keyOf((writtenCount + at) % 10_000))
    await setEach(redis, withValues(keys)).then(
      () => (writtenCount += keys.length),
      () => (failedCount += 1),
    )
    await sleep(PROBE_PAUSE_MS)
  }
  const failure = await during(() => cluster.growTo(2, joinTimeoutMs(sizeGB)), writeWhatIsDue).catch(String)
  const rate = ((writtenCount * VALUE_BYTES) / 1_000 / (performance.now() - beganMs)).toFixed(1)
  const details = `snapshots: ${(await sentCount()) - sentBefore}; writes: ${rate} MB/s, ${failedCount} failed pipelines`
  if (failure !== undefined) throw new Error(`${failure}; ${details}`)
  return `a voter after ${since(beganMs)}; ${details}`
}

async function elections({ cluster, sizeGB }: Scene): Promise<string> {
  await cluster.growTo(3, joinTimeoutMs(sizeGB))
  const { first, nodes } = cluster
  async function counts(): Promise<[number, number, number]> {
    const started = await Promise.all(nodes.map((node) => node.metric('insi_raft_elections_total')))
    const readBytes = nodes.reduce((sum, node) => sum + node.diskBytes('read'), 0)
    return [started.reduce((sum, count) => sum + count), await first.metric('insi_raft_term '), readBytes]
  }
  await Promise.all(nodes.map((node) => node.quiet()))
  const before = await counts()
  const failures: string[] = []
  for (const node of nodes) {
    const redis = await cluster.connect('kept', node)
    for (const send of Object.values(COLD_REQUESTS))
      await send(redis, coldKeys(sizeGB)).catch((error: unknown) => failures.push(String(error)))
  }
  const after = await counts()
  const failed = [`failed requests: ${failures.length}`, ...new Set(failures)].join(', ')
  return `elections: ${after[0] - before[0]}, new terms: ${after[1] - before[1]}, ${mb(after[2] - before[2])} from disk; ${failed}`
}

async function expiry({ cluster, sizeGB }: Scene): Promise<string> {
  const node = cluster.first
  const count = Math.min(EXPIRING_COUNT_MAX, Math.round(sizeGB * KEYS_PER_GB))
  const usedBytes = (): Promise<number> => node.metric('insi_entities_disk_bytes')
  // Includes room for the key of the other tenant.
  const emptyBytes = (await usedBytes()) + 100
  let writtenCount = 0
  let writingMiB = 0
  const write = (to: number, atMs: number): Promise<void> =>
    writeRange(cluster, 'expiring', [0, to], async (redis, keys) => {
      if (Date.now() > atMs - EXPIRY_MARGIN_MS) return
      await setEach(
        redis,
        keys.map((key) => [key, 'value']),
        'PXAT',
        atMs,
      )
      writtenCount += keys.length
      writingMiB = Math.max(writingMiB, node.privateMiB())
    })
  await cluster.connect('expiring')
  await node.quiet()
  // A tenth of the keys shows how long it takes to write them. If that was too optimistic, the row has fewer keys.
  const trialMs = Date.now()
  await write(Math.ceil(count / 10), trialMs + 3_600_000)
  const expiresAtMs = Date.now() + 13 * (Date.now() - trialMs) + 2 * EXPIRY_MARGIN_MS
  writtenCount = 0
  await write(count, expiresAtMs)
  await sleep(Math.max(0, expiresAtMs - Date.now() - 100))
  const beforeMiB = node.privateMiB()
  const samplesMiB: number[] = []
  return withNeighbor(cluster, 'SET', async () => {
    await node.until('the keys are removed', 600_000, async () => {
      samplesMiB.push(node.privateMiB())
      return (await usedBytes()) <= emptyBytes
    })
    const peaksMiB = [0, 1, 2, 3].map((quarter) => {
      const start = Math.floor((quarter * samplesMiB.length) / 4)
      return Math.max(...samplesMiB.slice(start, start + Math.ceil(samplesMiB.length / 4)))
    })
    const memory = `${writingMiB} MiB while writing them, ${beforeMiB} MiB at rest, at most ${peaksMiB.join(', ')} MiB in each quarter`
    return `${whole(writtenCount)} keys removed in ${duration(Date.now() - expiresAtMs)}; memory ${memory}`
  })
}

async function space({ cluster, sizeGB }: Scene, tenant: Tenant, remove: (redis: Redis) => Promise<unknown>) {
  const redis = await cluster.connect(tenant)
  const tenantBytes = keyCountOf(tenant, sizeGB) * VALUE_BYTES
  const beforeBytes = await cluster.first.storedBytes()
  return withNeighbor(cluster, 'SET', async () => {
    const beganMs = performance.now()
    await remove(redis)
    const answered = since(beganMs)
    let freedBytes = 0
    do {
      await sleep(1_000)
      freedBytes = beforeBytes - (await cluster.first.storedBytes())
    } while (freedBytes < tenantBytes * FREED_SHARE_MIN && performance.now() - beganMs < spaceTimeoutMs(sizeGB))
    return `answered after ${answered}; ${mb(freedBytes)} of ${mb(tenantBytes)} free after ${since(beganMs)}`
  })
}

/** The rows that remove data come last. */
export const ROWS: readonly Row[] = [
  { title: 'restart', measure: restart },
  ...['INFO', 'DBSIZE', 'RANDOMKEY'].map((title): Row => ({ title, measure: (scene) => counting(scene, title) })),
  ...[1, 16].flatMap((count): Row[] => [
    { title: `cold GET, ${count} at a time`, measure: (scene) => gets(scene, count, () => randomKey(scene.sizeGB)) },
    { title: `warm GET, ${count} at a time`, measure: (scene) => warmGets(scene, count) },
  ]),
  ...Object.entries(COLD_REQUESTS).map(([name, send]): Row => ({
    title: `cold ${name}, ${COLD_KEY_COUNT} keys`,
    async measure({ cluster, sizeGB }) {
      const redis = await cluster.connect('kept')
      // The first request of its kind also loads code.
      await send(redis, [keyOf(0)])
      return withNeighbor(cluster, 'PING', () => costOf(cluster.first, () => send(redis, coldKeys(sizeGB))))
    },
  })),
  { title: 'backup', measure: backup },
  { title: 'a second node joins', measure: join },
  { title: 'elections with three nodes', measure: elections, hasSeveralNodes: true },
  { title: 'keys expire together', measure: expiry },
  {
    title: 'space after deleting a tenant',
    measure: (scene) => space(scene, 'deleted', () => scene.cluster.deleteTenant('deleted')),
  },
  { title: 'space after a flush', measure: (scene) => space(scene, 'flushed', (redis) => redis.flushdb()) },
]
