// Commands that work one by one also work in a pipeline, and a pipeline delays no one else.
import { ConnectionMemory } from '../../src/redis/session/connection-memory.ts'
import type { RedisClient } from '../support/connections/redis-client.ts'
import { eventually } from '../support/eventually.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

let node: RedisNode
let client: RedisClient
beforeAll(async () => {
  node = await RedisNode.start({ config: 'limits:\n  valueSizeMax: 3MiB\n  commandMemory: 128MiB\n' })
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

describe('a client that reads nothing until it has written everything', () => {
  const VALUE = 'x'.repeat(20_000)

  async function sendBlindly(commands: Parameters<RedisClient['sendAll']>[0]): Promise<unknown[]> {
    await client.send('SET', 'a', VALUE)
    client.socket.pause()
    const replies = client.sendAll(commands)
    client.socket.write('', () => client.socket.resume())
    return (await replies).map(shown)
  }

  const released = () =>
    eventually('nothing is held', () => node.http.services.memory.unread.totalBytes === 0 || undefined)

  test('receives 60 MB of replies', async () => {
    const commands = times(3_000, () => [
      ['GET', 'a'],
      ['ECHO', 'b'],
      ['EXISTS', VALUE],
    ]).flat()
    expect(await sendBlindly([...commands, ['QUIT']])).toEqual([...times(3_000, () => [20_000, 'b', 0]).flat(), 'OK'])
    await released()
  })

  test('has no replies held before its login, and cannot take them to a tenant without room', () => {
    const { memory } = node.http.services
    const [first, second] = [new ConnectionMemory(memory), new ConnectionMemory(memory)]
    const isHeldEarly = first.holdReplies(1)
    first.logIn({ tenantId: 1 })
    second.logIn({ tenantId: 2 })
    const areHeld = [first, second].map((one) => one.holdReplies(40 * 1024 * 1024))
    const isMoved = second.logIn({ tenantId: 1 })
    for (const one of [first, second]) one.release()
    expect([isHeldEarly, areHeld, isMoved]).toEqual([false, [true, true], false])
  })

  test('is disconnected past the limit', async () => {
    const replies = await sendBlindly([...times(5_000, () => ['GET', 'a']), ...times(3_000, () => ['ECHO', VALUE])])
    expect(replies.at(-1)).toEqual(new Error('closed'))
    await released()
  })
})

test('a client that reads while it writes has no limit', async () => {
  await client.send('SET', 'a', 'x'.repeat(20_000))
  const replies = await client.sendAll([
    ...times(5_000, () => ['GET', 'a']),
    ...times(200, () => ['ECHO', 'x'.repeat(20_000)]),
  ])
  expect(replies.map(shown)).toEqual(times(5_200, () => 20_000))
})
