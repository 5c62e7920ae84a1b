// Sizes that applications reach with a backlog.
import { eventually } from '../support/eventually.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

let node: RedisNode
beforeAll(async () => {
  node = await RedisNode.start()
})
afterAll(() => node.stop())

const sizes = (reply: unknown): unknown =>
  Array.isArray(reply) ? reply.map(sizes) : typeof reply === 'string' ? reply.length : reply

test.each([0, 1])(
  'in database %d, scripts and transactions that only read can return more than a commit holds',
  async (number) => {
    const client = await node.connect()
    await client.send('SELECT', number)
    for (let count = 0; count < 6; count += 1) await client.send('RPUSH', 'jobs', 'x'.repeat(1e6))
    const all = Array<number>(6).fill(1e6)
    const script = (first: string) => ['EVAL', `${first} return redis.call("LRANGE", "jobs", 0, -1)`, 0]
    expect(sizes((await client.sendAll([['MULTI'], ['LRANGE', 'jobs', 0, -1], ['EXEC']])).at(-1))).toEqual([all])
    const replies = await client.sendAll([script('redis.call("LPOP", "jobs")'), script(''), ['DEL', 'jobs']])
    expect(sizes(replies)).toEqual([expect.any(Error), all, 1])
  },
)

test('a script can take many steps', async () => {
  expect(await (await node.connect()).send('EVAL', 'local n = 0 for at = 1, 1e7 do n = n + 1 end return n', 0)).toBe(
    1e7,
  )
})

test('a connection can subscribe to 100,000 channels', async () => {
  const key = await node.http.createKey()
  const client = await node.connect(key)
  for (let start = 0; start < 100_000; start += 10_000) {
    const names = Array.from({ length: 10_000 }, (_, at) => `task-${start + at}`)
    // Each channel has its own reply.
    await client.send('SUBSCRIBE', ...names)
    await eventually('all are confirmed', () => client.others.length === names.length - 1 || undefined)
    client.others.length = 0
  }
  expect(await client.line('SUBSCRIBE more')).toBeInstanceOf(Error)
  expect(await (await node.connect(key)).line('PUBLISH task-99999 done')).toBe(1)
})
