// `npm run bench -- --leader`: the leader's processor time for each operation, beside that of Valkey and etcd. It limits a cluster whose
// nodes have their own cores.
import { execFile, spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { quantile } from './compare.ts'
import { refuse } from './distance/distance.ts'
import { ROOT, asTenant, cpuMs, findEtcd, startEtcd, startInsi, startValkey } from './targets.ts'
import type { Target } from './targets.ts'

const run = promisify(execFile)
const CONNECTIONS = 64
const DEPTH = 4
/** gRPC is cheaper with many requests on few connections. */
const ETCD_CONNECTIONS = 8
const ETCD_SECONDS = 2
const KEYS = 10_000
const VALUE = 'v'.repeat(100)

/** etcd has no hashes. */
const OPERATIONS = [
  { command: ['SET', 'key:__rand_int__', VALUE], count: 50_000, etcdFlags: [] },
  { command: ['GET', 'key:__rand_int__'], count: 150_000, etcdFlags: ['-get'] },
  { command: ['HSET', 'hash', 'key:__rand_int__', '__rand_int__'], count: 40_000 },
]
type Operation = (typeof OPERATIONS)[number]

interface Server {
  readonly name: string
  /** That of the leader. */
  readonly pid: number | undefined
  /** Resolves with the number of operations that it has sent. */
  send(operation: Operation): Promise<number>
}

export async function measureLeaderTime(runCount: number): Promise<void> {
  const etcdProgram = findEtcd() ?? 'etcd'
  const programs = [etcdProgram, 'go', 'valkey-server', 'valkey-cli', 'valkey-benchmark']
  if (process.platform !== 'linux' || programs.some((one) => spawnSync(one, ['--version']).error !== undefined))
    return refuse(`--leader needs Linux, ${programs.join(', ')}.`)
  await using running = new AsyncDisposableStack()
  const kept = (target: Target): Target => running.adopt(target, (one) => one.stop())
  const folder = running.adopt(mkdtempSync(path.join(tmpdir(), 'insi-leader-')), (one) =>
    rmSync(one, { recursive: true, force: true }),
  )
  await run('go', ['build', '-o', folder, '.'], { cwd: path.join(ROOT, 'bench/etcd-load') })
  const insi = await asTenant(kept(await startInsi(3)))
  const valkey = kept(await startValkey(true, 2))
  const etcd = kept(await startEtcd(etcdProgram))
  const servers: Server[] = [
    { name: 'Insi', pid: insi.nodes?.[0]?.pid, send: (operation) => sendRedis(insi, operation) },
    { name: 'Valkey', pid: valkey.pids[0], send: (operation) => sendRedis(valkey, operation) },
    { name: 'etcd', pid: etcd.pids[etcd.urls?.indexOf(etcd.url) ?? 0], send: (one) => sendEtcd(etcd, one, folder) },
  ]
  console.log(
    `Three servers each, ${CONNECTIONS * DEPTH} operations in flight. Valkey does not wait for its replicas.\n`,
  )
  console.log('| operation | leader | busiest thread, µs | all threads, µs |\n|---|---|---|---|')
  for (const operation of OPERATIONS) {
    const sides = servers
      .filter(({ name }) => name !== 'etcd' || operation.etcdFlags !== undefined)
      .map((server) => ({ server, rounds: [] as number[][] }))
    // They take turns, because the machine's speed varies. The first round is a warm-up.
    for (let round = 0; round <= runCount; round += 1)
      for (const { rounds, server } of sides) rounds.push(await timesUs(server, operation))
    for (const { rounds, server } of sides) {
      const medians = [0, 1].map((at) =>
        quantile(
          rounds.slice(1).map((one) => one[at] ?? 0),
          0.5,
        ).toFixed(1),
      )
      console.log(`| ${operation.command[0]} | ${server.name} | ${medians.join(' | ')} |`)
    }
  }
  for (const target of [insi, etcd])
    if ((await target.hasSameLeader?.()) === false)
      refuse(`The leader has changed (${target.name}), so these figures are wrong. Try again on a quieter machine.`)
}

/** For each operation: the time of the busiest thread, and that of all. */
async function timesUs(server: Server, operation: Operation): Promise<number[]> {
  const { pid = 0 } = server
  const threadTimes = () => new Map(readdirSync(`/proc/${pid}/task`).map((id) => [id, threadMs(pid, id)]))
  const [before, beforeMs] = [threadTimes(), cpuMs(pid)]
  const count = await server.send(operation)
  const busiestMs = Math.max(...[...threadTimes()].map(([id, usedMs]) => usedMs - (before.get(id) ?? 0)))
  return [busiestMs, cpuMs(pid) - beforeMs].map((usedMs) => (1_000 * usedMs) / count)
}

function threadMs(pid: number, id: string): number {
  try {
    return cpuMs(`${pid}/task/${id}`)
  } catch {
    // The thread has just ended.
    return 0
  }
}

async function sendRedis({ redisPort, token }: Target, { command, count }: Operation): Promise<number> {
  const login = token === '' ? [] : ['-a', token]
  const sizes = ['-c', CONNECTIONS, '-P', DEPTH, '-n', count, '-r', KEYS]
  await run('valkey-benchmark', ['-p', redisPort, ...login, ...sizes, '--csv', ...command].map(String))
  return count
}

async function sendEtcd({ url }: Target, { etcdFlags = [] }: Operation, folder: string): Promise<number> {
  const sizes = [`-connections=${ETCD_CONNECTIONS}`, `-depth=${(CONNECTIONS * DEPTH) / ETCD_CONNECTIONS}`]
  const flags = [`-url=${url}`, `-duration=${ETCD_SECONDS}s`, `-keys=${KEYS}`, `-value-bytes=${VALUE.length}`]
  const { stdout } = await run(path.join(folder, 'etcd-load'), [...flags, ...sizes, ...etcdFlags])
  return Number(stdout) * ETCD_SECONDS
}
