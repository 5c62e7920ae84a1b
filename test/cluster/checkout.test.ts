// Real processes: buyers on all nodes compete for a stock, with the checkout of the manual.
import { connect } from '../../src/client/index.ts'
import type { InsiClient } from '../../src/client/index.ts'
import { examplesOf } from '../support/examples/http-guides.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

const BUYERS = 50

let cluster: ProcessCluster
let clients: InsiClient[]
beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
})
afterAll(() => cluster.destroy())
beforeEach(async () => {
  const key = await cluster.createKey()
  const urls = cluster.nodeIds.map((nodeId) => cluster.publicUrl(nodeId))
  clients = urls.map((_, at) => connect([...urls.slice(at), ...urls.slice(0, at)], key))
})
afterEach(() => clients.forEach((client) => client.close()))

const clientOf = (buyer: number): InsiClient => clients[buyer % clients.length] as InsiClient

/** Resolves with what the example prints. */
async function checkOut(insi: InsiClient): Promise<string> {
  const code = examplesOf('API.md', 'js', '').find((example) => example.includes("'greater'"))
  const source = `export default async (insi, console) => { ${code} }`
  const { default: example } = await import(`data:text/javascript,${encodeURIComponent(source)}`)
  let printed = ''
  await example(insi, { log: (text: string) => (printed = text) })
  return printed
}

async function expectSoldOut(buyers: readonly Promise<string>[], count: number): Promise<void> {
  const { values } = clientOf(0)
  expect((await Promise.all(buyers)).filter((text) => text === 'Ordered')).toHaveLength(count)
  expect([await values.get('stock'), await values.count('order:')]).toEqual(['0', count])
}

test('of fifty buyers of ten items, exactly ten succeed', async () => {
  await clientOf(0).values.set('stock', '10')
  await expectSoldOut(
    Array.from({ length: BUYERS }, (_, buyer) => checkOut(clientOf(buyer))),
    10,
  )
})

test('a limit in the cache admits exactly ten, and all copies keep its TTL', async () => {
  const limit = { space: 'cache', key: 'limit' } as const
  const enter = (_: unknown, buyer: number) =>
    clientOf(buyer).transactions.txn({
      compare: [{ op: 'less', ...limit, value: 10 }],
      then: [
        { op: 'bump', ...limit, value: 1, ttlMs: 3_600_000 },
        { op: 'set', key: `seat:${buyer}`, value: '' },
      ],
    })
  await Promise.all(Array.from({ length: BUYERS }, enter))
  expect(await clientOf(0).values.count('seat:')).toBe(10)
  const before = await clientOf(0).cache.getEntry('limit')
  expect(before).toMatchObject({ value: '10', expiresAt: expect.any(String) })
  for (const [at, { cache }] of clients.entries()) {
    await cache.set('limit', String(at), { keepTtl: true })
    const entry = await cache.getEntry('limit')
    expect(entry?.value).toBe(String(at))
    expect(entry?.ttlMs).toBeLessThanOrEqual(before?.ttlMs ?? 0)
    expect(entry?.ttlMs).toBeGreaterThan(0)
  }
})

test('nothing is sold twice or lost if the leader is killed meanwhile', async () => {
  await clientOf(0).values.set('stock', '200')
  const leader = await cluster.leader()
  const buyers = Array.from({ length: 6 * BUYERS }, (_, buyer) => checkOut(clientOf(buyer)))
  await Promise.race(buyers)
  await cluster.kill(leader)
  await expectSoldOut(buyers, 200)
  cluster.start(leader)
  await cluster.ready()
})
