// Sentinel clients with their defaults continue while any one node is killed, frozen or cut off. The programs in sentinel/ get the API key
// and the ports. Each client keeps incrementing a key, reads it back, and prints both numbers.
import { execFileSync } from 'node:child_process'
import path from 'node:path'
import { eventually } from '../support/eventually.ts'
import type { ExampleProgram } from '../support/examples/example-program.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { fileOf, programsIn } from './programs.ts'

const TIMEOUT_MS = 120_000
/** They listen to no sentinel, so they wait for a frozen master, as they do with Redis. */
const DEAF = ['ioredis', 'ioredis-one-address', 'Lettuce']
const CLIENTS = [
  ...DEAF,
  'ioredis-failoverDetector',
  'node-redis',
  'node-redis-one-address',
  'redis-py',
  'go-redis',
  'JedisSentinelPool',
  'RedisSentinelClient',
  'Lettuce-MasterReplica',
  'Redisson',
]
/** Enough steps to outlast the messages about a fault, which can interrupt a client too. */
const STEP_COUNT = 30

let cluster: ProcessCluster
let programs: ExampleProgram[] = []
const seconds: Record<string, Record<string, number>> = {}

beforeAll(async () => {
  cluster = await ProcessCluster.running(3, { hasRedis: true, preload: fileOf('cut-off.ts') })
  const { home, nodes } = cluster.layout
  const start = programsIn(home)
  const inSources = { cwd: fileOf('sentinel'), stdio: 'pipe' } as const
  execFileSync('go', ['build', '-buildvcs=false', '-o', path.join(home, 'client')], inSources)
  execFileSync('mvn', ['-q', 'dependency:copy-dependencies', `-DoutputDirectory=${home}/jars`], inSources)
  const words = [await cluster.createKey(), ...nodes.map(({ redisPort }) => String(redisPort))]
  programs = [
    start('', 'node', fileOf('sentinel/client.ts'), ...words),
    start('', 'python3', fileOf('sentinel/client.py'), ...words),
    start('', path.join(home, 'client'), ...words),
    start('', 'java', '-cp', `${home}/jars/*`, fileOf('sentinel/Clients.java'), ...words),
  ]
  await allContinue(CLIENTS)
}, 600_000)

afterAll(async () => {
  await Promise.all(programs.map((one) => one.kill()))
  await cluster.destroy()
  process.stdout.write(`The longest pause of each client, in seconds: ${JSON.stringify(seconds, null, 1)}\n`)
})

const lines = (): string[] => programs.flatMap(({ output }) => output.split('\n').slice(0, -1))
const stepsOf = (client: string, all = lines()): number[][] =>
  all.filter((line) => line.startsWith(`${client} wrote `)).map((line) => line.match(/\d+/g)?.map(Number) ?? [])

/** Returns the longest pause of each client. */
async function allContinue(clients: readonly string[]): Promise<Record<string, number>> {
  const states = clients.map((name) => {
    const count = stepsOf(name).length
    return { name, count, goal: count + STEP_COUNT, stepMs: performance.now(), pauseMs: 0 }
  })
  const check = (): true => {
    const [all, nowMs] = [lines(), performance.now()]
    for (const one of states) {
      const count = stepsOf(one.name, all).length
      one.pauseMs = Math.max(one.pauseMs, nowMs - one.stepMs)
      if (count > one.count) Object.assign(one, { count, stepMs: nowMs })
    }
    const stuck = states.filter(({ count, goal }) => count < goal).map(({ name }) => name)
    if (stuck.length === 0) return true
    throw new Error(
      [`Stuck: ${stuck.join(', ')}`, ...all.filter((line) => !line.includes(' wrote ')).slice(-60)].join('\n'),
    )
  }
  await eventually('all clients continue', check, { timeoutMs: TIMEOUT_MS, pollMs: 200 })
  return Object.fromEntries(states.map(({ name, pauseMs }) => [name, Math.round(pauseMs / 100) / 10]))
}

const signal = (name: NodeJS.Signals) => (nodeId: string) => cluster.process(nodeId)?.kill(name)

describe.each([
  { fault: 'frozen', begin: signal('SIGSTOP'), end: signal('SIGCONT') },
  { fault: 'killed', begin: (id: string) => cluster.kill(id), end: (id: string) => cluster.start(id) },
  { fault: 'cut off', begin: signal('SIGUSR2'), end: signal('SIGUSR2') },
])('while a node is $fault', ({ begin, end, fault }) => {
  test.each(['node0', 'node1', 'node2'])(
    'clients continue without %s',
    async (nodeId) => {
      await begin(nodeId)
      try {
        seconds[`${nodeId} ${fault}`] = await allContinue(
          CLIENTS.filter((one) => fault !== 'frozen' || !DEAF.includes(one)),
        )
      } finally {
        end(nodeId)
        await cluster.ready()
      }
      await allContinue(CLIENTS)
    },
    3 * TIMEOUT_MS,
  )
})

test.each(CLIENTS)('%s has lost no write and read nothing old', (client) => {
  const steps = stepsOf(client)

  expect(steps.filter(([wrote = 0, read = 0], at) => read < wrote || wrote <= (steps[at - 1]?.[0] ?? 0))).toEqual([])
})
