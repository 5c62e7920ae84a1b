// Which clients lose their commands if they close their side of the connection while their node is frozen.
import { systemClock } from '../../../src/base/clock.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

let node: RedisNode
let frozenMs = 0
beforeAll(async () => {
  node = await RedisNode.start({ clock: { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + frozenMs } })
})
afterAll(() => node.stop())

test.each([
  { who: 'a Sentinel client', isDropped: true },
  { who: 'a Sentinel client of a single node', memberCount: 1 },
  { who: 'a client without Sentinel', library: 'other' },
  { who: 'a client that connects during the stall', isNew: true },
])('the last command of $who', async ({ isDropped = false, isNew = false, library = 'jedis', memberCount = 3 }) => {
  const { replicator } = node.http
  replicator.channel = { ...replicator.channel, memberCount }
  const key = await node.http.createKey()
  const asking = await node.connect(key)
  await asking.line('CLIENT SETINFO LIB-NAME jedis(sentinel)')
  await asking.line('SENTINEL GET-MASTER-ADDR-BY-NAME insi')
  if (isNew) frozenMs += 6_000
  const client = await node.connect(key)
  await client.line(`CLIENT SETINFO LIB-NAME ${library}`)
  frozenMs += isNew ? 0 : 6_000
  const reply = client.line('RPUSH jobs last')
  client.socket.end()

  expect(await reply).toEqual(isDropped ? new Error('closed') : 1)
  expect(await asking.line('LLEN jobs')).toBe(isDropped ? 0 : 1)
})
