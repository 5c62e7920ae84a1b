// A greedy and a quiet tenant on a simulated cluster whose replication is the bottleneck.
import { PlainCluster } from './plain-cluster.ts'

const NARROW = { messageSizeBytesMax: 4_096, inflightSizeBytesMax: 4_096, inflightMessagesMax: 1 }
const FAULTS = { dropRate: 0, disconnectRate: 0, latencyMsMax: 5 }
const VALUE = 'v'.repeat(1_100)

async function start(seed: number) {
  const cluster = new PlainCluster(seed, 3, { faults: FAULTS, hasSkew: false, replica: NARROW })
  await cluster.formed()
  /** Each connection writes again as soon as it has its reply. */
  async function tenant(role: string, connectionCount: number) {
    const seen = { token: '', durationsMs: [] as number[], replies: new Set<string>() }
    const node = cluster.pick(role)
    void node.services?.tenants.create('tenant').then((token) => (seen.token = token))
    await cluster.until('the tenant exists', () => seen.token !== '')
    for (let at = 0; at < connectionCount; at += 1) {
      let sentMs = cluster.clock.monotonicMs()
      const connection = node.redis?.connect((text) => {
        seen.replies.add(text)
        seen.durationsMs.push(cluster.clock.monotonicMs() - sentMs)
        sentMs = cluster.clock.monotonicMs()
        cluster.clock.after(0, () => connection?.send([['SET', 'k', VALUE]]))
      })
      connection?.send([['AUTH', seen.token]])
    }
    return seen
  }
  async function measure(...tenants: Awaited<ReturnType<typeof tenant>>[]): Promise<void> {
    await cluster.clock.run(3_000)
    for (const one of tenants) one.durationsMs = []
    await cluster.clock.run(5_000)
    expect(cluster.trace.violation).toBeNull()
    for (const one of tenants) expect([...one.replies]).toEqual(['+OK\r\n'])
  }
  return { cluster, measure, tenant }
}

test.each([
  ['leader', 'leader'],
  ['leader', 'follower'],
  ['follower', 'leader'],
])('a quiet tenant on the %s does not wait for the backlog of one on the %s', async (quietRole, greedyRole) => {
  const { measure, tenant } = await start(1)
  const [quiet, greedy] = [await tenant(quietRole, 1), await tenant(greedyRole, 400)]
  await measure(quiet, greedy)
  expect(quiet.durationsMs.length).toBeGreaterThan(5)
  expect(Math.max(...quiet.durationsMs)).toBeLessThan(Math.min(...greedy.durationsMs) / 4)
  expect(greedy.durationsMs.length).toBeGreaterThan(400)
})

test('two busy tenants on different nodes get similar shares, whatever their connections', async () => {
  const { measure, tenant } = await start(2)
  const [few, many] = [await tenant('follower', 50), await tenant('leader', 400)]
  await measure(few, many)
  expect(few.durationsMs.length / (few.durationsMs.length + many.durationsMs.length)).toBeCloseTo(0.5, 0.6)
})

test.each([
  [0, 1_000, true],
  [400, 1_000, false],
  [400, 3_000, true],
])(
  'with %d busy connections, a pause of the leader for %d ms causes an election: %s',
  async (count, pauseMs, isElected) => {
    const { cluster, tenant } = await start(3)
    await tenant('leader', 1)
    await tenant('leader', count)
    await cluster.clock.run(1_000)
    const [leader, follower] = [cluster.pick('leader'), cluster.pick('follower')]
    const term = follower.replica?.term
    leader.pause()
    await cluster.clock.run(pauseMs)
    expect(follower.replica?.term !== term).toBe(isElected)
  },
)
