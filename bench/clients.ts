// `npm run bench -- --clients`: 10,000 clients of one tenant on a node with the chart's heap, and their return after the leader is killed.
import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { Worker, isMainThread, parentPort, workerData } from 'node:worker_threads'
import { Crowd, KINDS } from './crowd.ts'
import type { Kind } from './crowd.ts'
import { residentMiB } from './memory.ts'
import { cpuMs, startInsi } from './targets.ts'
import type { Target } from './targets.ts'

const CLIENT_COUNT = 10_000
/** 60% of 2Gi. */
const HEAP_MIB = 1_228
const BACK_MS_MAX = 30_000
const GIVE_UP_MS = 120_000
const HOLD_MS = 3_000
const PROBE_PAUSE_MS = 5

type Node = NonNullable<Target['nodes']>[number]

const crowdOf = (kinds: readonly Kind[]): Kind[] =>
  Array.from({ length: CLIENT_COUNT / kinds.length }, () => kinds).flat()

async function createKey({ privateUrl, token }: Target, name: string): Promise<string> {
  const request = { method: 'POST', headers: { authorization: token }, body: JSON.stringify({ key_name: name }) }
  return ((await (await fetch(`${privateUrl}/db/api/v1/admin/api/create`, request)).json()) as { key: string }).key
}

async function metricOf({ token }: Target, nodes: readonly Node[], name: string): Promise<number[]> {
  const valueAt = async ({ privateUrl }: Node): Promise<number> => {
    const text = await (await fetch(`${privateUrl}/metrics`, { headers: { authorization: token } })).text()
    return Number(new RegExp(`^${name}(?:{.*})? (\\S+)`, 'm').exec(text)?.[1])
  }
  return Promise.all(nodes.map(valueAt))
}

async function until(what: () => string, isDone: () => boolean | Promise<boolean>): Promise<void> {
  const endMs = performance.now() + GIVE_UP_MS
  while (!(await isDone())) {
    if (performance.now() > endMs) throw new Error(what())
    await pause(100)
  }
}

/** Waits until all clients are connected, and those that block are counted by their nodes. */
function allReady(target: Target, nodes: readonly Node[], crowd: Crowd): Promise<void> {
  const blockedCount = crowd.kinds.filter(({ isBlocked }) => isBlocked).length
  const areBlocked = async (): Promise<boolean> =>
    (await metricOf(target, nodes, 'insi_redis_blocked_clients')).reduce((sum, count) => sum + count) === blockedCount
  return until(
    () => `only ${crowd.readyCount} clients are ready. Refused: ${refusalsOf(crowd)}`,
    () => crowd.readyCount === CLIENT_COUNT && areBlocked(),
  )
}

/** Sends each client something, and waits until all have it. */
async function wakeAll({ redisPort }: Node, key: string, crowd: Crowd): Promise<void> {
  const sender = connect(redisPort, '127.0.0.1').resume()
  sender.write([`AUTH ${key}`, ...crowd.wake(), ''].join('\r\n'))
  await until(
    () => `only ${crowd.wokenCount} clients got their message. Refused: ${refusalsOf(crowd)}`,
    () => crowd.wokenCount >= CLIENT_COUNT,
  ).finally(() => sender.destroy())
}

const refusalsOf = ({ refusals }: Crowd): string =>
  [...refusals].map(([text, count]) => `${count} × ${text}`).join(', ') || 'none'

const secondsSince = (startMs: number): string => ((performance.now() - startMs) / 1000).toFixed(1)

/** Returns a function that says how many seconds of processor time the nodes have used since. */
function cpuTimer(nodes: readonly Node[]): () => string {
  const usedMs = (): number => nodes.reduce((sum, { pid }) => sum + cpuMs(pid), 0)
  const startMs = usedMs()
  return () => ((usedMs() - startMs) / 1000).toFixed(1)
}

/** Runs in a thread, so that the crowd does not delay it. Answers each message with the latencies since the last one. */
async function probe({ key, port }: { readonly key: string; readonly port: number }): Promise<void> {
  const socket = connect(port, '127.0.0.1').setNoDelay()
  const send = async (line: string): Promise<void> => {
    socket.write(`${line}\r\n`)
    const [reply] = (await once(socket, 'data')) as [Buffer]
    if (String(reply) !== '+OK\r\n') throw new Error(`the other tenant got ${String(reply)}`)
  }
  const timesMs: number[] = []
  parentPort?.on('message', () => parentPort?.postMessage(timesMs.splice(0), []))
  await send(`AUTH ${key}`)
  for (;;) {
    const startMs = performance.now()
    await send('SET key value')
    timesMs.push(performance.now() - startMs)
    await pause(PROBE_PAUSE_MS)
  }
}

/** The median and the 99th percentile of the other tenant's writes during `work`. */
async function latencyDuring(prober: Worker, work: () => Promise<unknown>): Promise<string> {
  const take = async (): Promise<number[]> => {
    prober.postMessage(null, [])
    return ((await once(prober, 'message')) as [number[]])[0]
  }
  await take()
  await work()
  const timesMs = (await take()).toSorted((one, other) => one - other)
  return [0.5, 0.99].map((share) => timesMs[Math.floor(share * timesMs.length)]?.toFixed(1)).join(' / ')
}

async function hold(title: string, kinds: readonly Kind[]): Promise<string> {
  const target = await startInsi(1)
  const nodes = target.nodes ?? []
  const [key, otherKey] = [await createKey(target, 'crowd'), await createKey(target, 'other')]
  const prober = new Worker(import.meta.filename, { workerData: { key: otherKey, port: target.redisPort } })
  let opened: Crowd | undefined
  try {
    await latencyDuring(prober, () => pause(HOLD_MS / 3))
    const alone = await latencyDuring(prober, () => pause(HOLD_MS / 3))
    const [beforeMib, startMs] = [residentMiB(target), performance.now()]
    const cpuSeconds = cpuTimer(nodes)
    const crowd = (opened = new Crowd(nodes, key, crowdOf(kinds)))
    const connecting = await latencyDuring(prober, () => allReady(target, nodes, crowd))
    const connectSeconds = `${secondsSince(startMs)} (${cpuSeconds()})`
    const holding = await latencyDuring(prober, () => pause(HOLD_MS))
    const kib = (((residentMiB(target) - beforeMib) * 1024) / CLIENT_COUNT).toFixed(0)
    const wakeMs = performance.now()
    const waking = await latencyDuring(prober, () => Promise.all(nodes.map((node) => wakeAll(node, key, crowd))))
    const cells = [title, kib, connectSeconds, secondsSince(wakeMs), alone, connecting, holding, waking]
    return `| ${[...cells, refusalsOf(crowd)].join(' | ')} |`
  } finally {
    opened?.close()
    await prober.terminate()
    await target.stop()
  }
}

async function killLeader(title: string, takerCount: number): Promise<string> {
  const target = await startInsi(3)
  const [leader, ...others] = target.nodes ?? []
  let opened: Crowd | undefined
  try {
    if (leader === undefined || others[0] === undefined) throw new Error('the cluster has no nodes')
    const key = await createKey(target, 'crowd')
    await until(
      () => 'the nodes have not all become voters',
      async () => (await metricOf(target, [leader], 'insi_raft_members{role="voter"[^}]*}'))[0] === 3,
    )
    const changeCount = async (): Promise<number> =>
      Math.max(...(await metricOf(target, others, 'insi_raft_leader_changes_total')))
    const beforeCount = await changeCount()
    const crowd = (opened = new Crowd([leader], key, crowdOf(KINDS)))
    await allReady(target, [leader], crowd)
    crowd.nodes = others.slice(0, takerCount)
    crowd.refusals.clear()
    const startMs = performance.now()
    const cpuSeconds = cpuTimer(others)
    process.kill(leader.pid, 'SIGKILL')
    await until(
      () => 'the clients have not noticed',
      () => crowd.readyCount < CLIENT_COUNT,
    )
    await allReady(target, others, crowd)
    const [isLate, backSeconds] = [
      performance.now() - startMs > BACK_MS_MAX,
      `${secondsSince(startMs)} (${cpuSeconds()})`,
    ]
    await wakeAll(others[0], key, crowd)
    await pause(HOLD_MS)
    const electionCount = (await changeCount()) - beforeCount
    const isFailed = isLate || electionCount !== 1
    if (isFailed) process.exitCode = 1
    return `| ${[title, backSeconds, electionCount, refusalsOf(crowd), isFailed ? 'FAILED' : 'ok'].join(' | ')} |`
  } finally {
    opened?.close()
    await target.stop()
  }
}

/** Prints two tables; see docs/reference/PERFORMANCE.md. */
export async function measureClients(only: string): Promise<void> {
  process.env['NODE_OPTIONS'] = `${process.env['NODE_OPTIONS'] ?? ''} --max-old-space-size=${HEAP_MIB}`
  console.log('In parentheses: the processor time of the nodes.')
  console.log("The four latencies are those of another tenant's writes, in ms: median / 99th percentile.\n")
  console.log(
    `| ${CLIENT_COUNT} clients | KiB each | s to connect | s to reach each | alone | connecting | connected | being reached | refused |`,
  )
  console.log(`${'|---'.repeat(9)}|`)
  const rows = [...KINDS.map((kind) => [kind.title, [kind]] as const), ['a mix of all', KINDS] as const]
  for (const [title, kinds] of rows) if (title.includes(only)) console.log(await hold(title, kinds))
  console.log('\n| the leader is killed | s until all are back | new leaders | refused | result |')
  console.log(`${'|---'.repeat(5)}|`)
  for (const [at, title] of ['the mix returns to one node', 'the mix returns to both nodes'].entries())
    if (title.includes(only)) console.log(await killLeader(title, at + 1))
}

if (!isMainThread) await probe(workerData as Parameters<typeof probe>[0])
