// Commands that work one by one also work in a pipeline, and a pipeline delays no one else.
import type { RedisClient } from '../support/connections/redis-client.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

let node: RedisNode
let client: RedisClient
beforeAll(async () => {
  node = await RedisNode.start({ config: 'limits:\n  valueSizeMax: 3MiB\n' })
})
afterAll(() => node.stop())
beforeEach(async () => {
  client = await node.connect()
})

const times = <Item>(count: number, itemAt: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => itemAt(at))
const shown = (reply: unknown): unknown => (typeof reply === 'string' && reply.length > 100 ? reply.length : reply)

describe.each([0, 1])('in database %d', (database) => {
  beforeEach(() => client.send('SELECT', database))

  test('writes can return many large values, and keep their order', async () => {
    for (let at = 0; at < 32; at += 1) await client.send('SET', at, 'x'.repeat(300_000))
    const taken = await client.sendAll(times(16, (at) => ['GETDEL', at]))
    expect(taken.map(shown)).toEqual(times(16, () => 300_000))
    const replaced = await client.sendAll(
      times(16, (at) => [
        ['GETDEL', 16 + at],
        ['SETNX', 16 + at, 'new'],
      ]).flat(),
    )
    expect(replaced.map(shown)).toEqual(times(16, () => [300_000, 1]).flat())
  })

  test('writes can change a large value many times', async () => {
    await client.send('SET', 'large', 'x'.repeat(900_000))
    const replies = await client.sendAll(times(100, () => ['APPEND', 'large', 'x']))
    expect(replies).toEqual(times(100, (at) => 900_001 + at))
  })

  test('the largest value can be followed by other writes', async () => {
    const commands = [
      ['SET', 'large', 'x'.repeat(3 * 1024 * 1024)],
      ...times(200, (at) => ['SET', at, 'x'.repeat(20_000)]),
    ]
    expect(await client.sendAll(commands)).toEqual(commands.map(() => 'OK'))
  })
})

test('if a later commit fails, the commands of the earlier one have their replies', async () => {
  await client.send('SET', 'large', 'x'.repeat(900_000))
  const { transactions } = node.http.services
  const run = transactions.run.bind(transactions)
  transactions.run = (...args) => {
    transactions.run = () => Promise.reject(new Error('failed'))
    return run(...args)
  }
  const replies = await client.sendAll(times(100, () => ['APPEND', 'large', 'x']))
  transactions.run = run
  const count = ((await client.line('STRLEN large')) as number) - 900_000
  expect(replies).toEqual(times(100, (at) => (at < count ? 900_001 + at : new Error('ERR internal error'))))
})

test('others are served in the middle of a pipeline of commands that never wait', async () => {
  const other = await node.connect()
  const { redis: metrics } = node.http.metrics
  const onCommand = metrics.onCommand.bind(metrics)
  const names: string[] = []
  let echoed: Promise<unknown> | undefined
  metrics.onCommand = (name) => {
    names.push(name)
    echoed ??= other.line('ECHO a')
  }
  await client.sendAll(times(3_000, () => ['PING']))
  await echoed
  metrics.onCommand = onCommand
  expect(names.indexOf('ECHO')).toBeLessThan(3_000)
})
