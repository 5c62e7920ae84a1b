// Clients that time out or are killed leave writes behind. On a simulated cluster with slow disks, these must not lock others out.
import { must } from '../../src/base/assert.ts'
import { UNLIMITED } from '../../src/contract/limits.ts'
import { chooseCache } from '../support/nodes/choose-cache.ts'
import { PlainCluster } from './plain-cluster.ts'
import type { Words } from './world/sim-redis.ts'
import { slowDown } from './world/sim-slowness.ts'

const FAULTS = { dropRate: 0, disconnectRate: 0, latencyMsMax: 1 }
const REQUESTS_PER_SECOND = 60
const INCR = 'return redis.call("INCR", KEYS[1] or "n")'

const transactionOf = (...commands: Words[]): Words[] => [['MULTI'], ...commands, ['EXEC']]

async function start(syncMs: number, nodeCount = 1) {
  const cluster = new PlainCluster(1, nodeCount, { faults: FAULTS, hasSkew: false })
  await cluster.formed()
  const node = cluster.pick(nodeCount === 1 ? 'leader' : 'follower')
  const services = must(node.services ?? undefined, 'it runs')
  const { tenants, limits, refusals } = services
  let token = ''
  void tenants.create('tenant').then(async (created) => {
    await limits.set(created, UNLIMITED)
    await chooseCache(services, created)
    token = created
  })
  await cluster.until('the tenant exists', () => token !== '')
  for (const one of cluster.nodes) slowDown(cluster.world, one, 'disk', syncMs)
  const { clock } = cluster

  /** Sends commands on a new connection, and closes it after the timeout. */
  function send(commands: readonly Words[], timeoutMs = 60_000) {
    const [seen, startMs] = [{ replies: '', durationMs: Infinity }, clock.monotonicMs()]
    const connection = node.redis?.connect((text) => {
      seen.replies += text
      if (seen.replies.endsWith('+PONG\r\n') && !/^-/m.test(seen.replies))
        seen.durationMs = clock.monotonicMs() - startMs
    })
    connection?.send([['AUTH', token], ...commands, ['PING']])
    clock.after(timeoutMs, () => connection?.close())
    return seen
  }

  async function ask(...commands: Words[]) {
    const seen = send(commands)
    await cluster.until('it is answered', () => seen.durationMs < Infinity)
    return { durationMs: seen.durationMs, reply: seen.replies.slice('+OK\r\n'.length, -'+PONG\r\n'.length) }
  }

  async function stall(durationMs: number): Promise<void> {
    for (const one of cluster.nodes) one.hang.begin(['log'])
    await clock.run(durationMs)
    for (const one of cluster.nodes) one.hang.end()
  }

  /** Pipelines 300 transactions, each of which sets a key and counts itself, and leaves. */
  async function killImport(): Promise<void> {
    const all = Array.from({ length: 300 }, (_, at) => transactionOf(['SET', `k${at}`, 'old'], ['INCR', 'imported']))
    send(all.flat(), 50)
    await clock.run(100)
  }

  /** The longest work that is left behind needs 300 commits. */
  const settled = () => clock.run(1_000 * syncMs)
  const dropCount = () => refusals.current.reduce((sum, { count }) => sum + count, 0)
  return { ask, clock, dropCount, killImport, send, settled, stall }
}

/** Its writes cannot share a commit. */
const TWO_STEPS: Words[] = [
  ['INCR', 'n'],
  ['ECHO', 'and'],
  ['INCR', 'n'],
]

const WORK: Readonly<Record<string, (at: number) => Words[]>> = {
  'scripts and transactions of different keys': (at) =>
    at % 2 ? [['EVAL', INCR, '1', `k${at}`]] : transactionOf(['INCR', `k${at}`], ['GET', `k${at}`]),
  'transactions on one counter': () => transactionOf(['SET', 'n', '0', 'NX'], ['INCRBY', 'n', '1'], ['PTTL', 'n']),
  'pipelines on one counter': () => TWO_STEPS,
  'scripts without keys and transactions': (at) =>
    at % 2 ? [['EVAL', INCR, '0']] : transactionOf(['INCR', `k${at}`], ['GET', `k${at}`]),
}

test.each([
  ...Object.keys(WORK).map((name) => ({ name, timeoutMs: 1_000 })),
  { name: 'pipelines on one counter', timeoutMs: 250 },
])('after a stall, clients with a timeout of $timeoutMs ms are served again: $name', async ({ name, timeoutMs }) => {
  const { clock, send, stall } = await start(timeoutMs / 25)
  const sent: { readonly durationMs: number }[] = []
  const work = must(WORK[name], 'it exists')
  const timer = clock.every(1_000 / REQUESTS_PER_SECOND, () => sent.push(send(work(sent.length), timeoutMs)))
  await clock.run(500)
  await stall(4_000)
  const firstAt = sent.length
  await clock.run(2_000)
  timer.cancel()
  await clock.run(timeoutMs)
  expect(sent.slice(firstAt).filter(({ durationMs }) => durationMs > timeoutMs)).toEqual([])
})

test('no write waits for a killed import, which runs to its end', async () => {
  const { ask, dropCount, killImport, settled } = await start(20)
  await killImport()
  const others: Words[] = [
    ['SET', 'k299', 'new'],
    ['INCRBY', 'imported', '0'],
    ['EVAL', INCR, '0'],
  ]
  for (const command of others) expect((await ask(command)).durationMs).toBeLessThan(500)
  await settled()
  expect([(await ask(['GET', 'imported'])).reply, dropCount()]).toEqual(['$3\r\n300\r\n', 0])
})

test('clients that never wait for a reply do not drop each other', async () => {
  const { ask, clock, dropCount, send, settled } = await start(40)
  for (let count = 0; count < 100; count += 1) {
    send(TWO_STEPS, 1)
    await clock.run(15)
  }
  await settled()
  expect([(await ask(['GET', 'n'])).reply, dropCount()]).toEqual(['$3\r\n200\r\n', 0])
})

test.each([1, 3])('a stall of a second drops no transaction: %d nodes', async (nodeCount) => {
  const { ask, clock, dropCount, send, settled, stall } = await start(5, nodeCount)
  let sentCount = 0
  const timer = clock.every(4, () => {
    send(transactionOf(['SET', 'n', '0', 'NX'], ['INCR', 'n'], ['PTTL', 'n']), 1)
    if ((sentCount += 1) === 200) timer.cancel()
  })
  await stall(1_000)
  await settled()
  expect([(await ask(['INCRBY', 'n', '0'])).reply, dropCount()]).toEqual([':200\r\n', 0])
})

test.each([1, 3])(
  'a stall of a second drops no write of clients that time out, also if those cannot share a commit: %d nodes',
  async (nodeCount) => {
    const { ask, clock, dropCount, send, settled, stall } = await start(5, nodeCount)
    let sentCount = 0
    const timer = clock.every(4, () => {
      send(TWO_STEPS, 250)
      if ((sentCount += 1) === 180) timer.cancel()
    })
    await stall(1_000)
    await settled()
    expect([(await ask(['INCRBY', 'n', '0'])).reply, dropCount()]).toEqual([':360\r\n', 0])
  },
)
