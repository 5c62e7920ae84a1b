// What Redis clients see when their tenant has used up its share of the memory.
import type { HeldBytes, Lifetime } from '../../src/services/admission/memory/byte-budget.ts'
import { eventually } from '../support/eventually.ts'
import type { RedisClient } from '../support/connections/redis-client.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

const TRY_AGAIN = expect.objectContaining({ message: expect.stringMatching(/^LOADING TRYAGAIN .*too much memory/) })
const MANY_KEYS = Array.from({ length: 100 }, () => 'k')

let node: RedisNode
let token: string
let client: RedisClient
beforeEach(async () => {
  node = await RedisNode.start()
  token = await node.http.createKey()
  client = await node.connect(token)
})
afterEach(() => node.stop())

async function useUp(lifetime: Lifetime): Promise<HeldBytes> {
  const { authenticator, memory } = node.http.services
  const held = memory.requests.begin(await authenticator.authenticate(token), lifetime)
  held.force(memory.requests.totalBytesMax / 2)
  return held
}

test('small commands still work, in a pipeline too', async () => {
  await useUp('brief')
  expect(await client.sendAll(MANY_KEYS.map((key) => ['INCR', key]))).toEqual(MANY_KEYS.map((_, at) => at + 1))
})

test('a large command waits, while other tenants are served', async () => {
  const held = await useUp('brief')
  const waiting = client.sendAll([['EXISTS', ...MANY_KEYS], ['PING']])
  expect(await (await node.connect()).send('EXISTS', ...MANY_KEYS)).toBe(0)
  await (await node.connect(token)).line('SET k 1')
  held.release()
  expect(await waiting).toEqual([MANY_KEYS.length, 'PONG'])
})

test('a command that waits too long fails, and so does the rest of its pipeline', async () => {
  await useUp('brief')
  expect(
    await client.sendAll([
      ['SET', 'k', 1],
      ['DEL', ...MANY_KEYS],
      ['INCR', 'k'],
    ]),
  ).toEqual(['OK', TRY_AGAIN, TRY_AGAIN])
  await client.ended()
  expect(await (await node.connect(token)).line('GET k')).toBe('1')
})

test('transactions, watched keys, subscriptions and further connections are refused', async () => {
  const [watcher, subscriber, witness] = [
    await node.connect(token),
    await node.connect(token),
    await node.connect(token),
  ]
  await useUp('lasting')
  expect([await watcher.line('WATCH k'), await subscriber.line('SUBSCRIBE news')]).toEqual([TRY_AGAIN, TRY_AGAIN])
  // One that arrives whole is not kept.
  const replies = [await client.line('MULTI'), ...(await client.sendAll([['SET', 'k', 1], ['SET', 'k', 2], ['EXEC']]))]
  expect([...replies, await witness.line('GET k')]).toEqual(['OK', TRY_AGAIN, TRY_AGAIN, TRY_AGAIN, null])
  // The closed connections have made room.
  await useUp('lasting')
  const late = await node.connect(null)
  expect(await late.send('AUTH', token)).toMatchObject({ message: expect.stringMatching(/^ERR max number of clients/) })
})

test('HTTP requests count toward the same limit', async () => {
  await useUp('brief')
  const answer = await node.http.call('public', '/db/api/v1/count', { token })
  expect([answer.status, answer.text]).toEqual([503, expect.stringContaining('too much memory')])
})

test('one transaction has a limit, however large the heap is', async () => {
  const command = ['MGET', ...Array.from({ length: 450_000 }, () => 'k')]
  const replies = await client.sendAll([['MULTI'], command, command, command])
  expect(replies.map(String)).toEqual(['OK', 'QUEUED', 'QUEUED', expect.stringContaining('needs too much memory')])
})

test('everything is released when the connection ends', async () => {
  await client.sendAll([['HELLO', 3], ['WATCH', 'k'], ['MULTI'], ['GET', 'k']])
  client.socket.end('*100\r\n$4\r\nMGET\r\n')
  const { requests } = node.http.services.memory
  expect(requests.totalBytes).toBeGreaterThan(0)
  await eventually('nothing is held', () => requests.totalBytes === 0 || undefined)
})

test('clients without a key cannot reserve memory', async () => {
  const stranger = await node.connect(null)
  const { requests } = node.http.services.memory
  const beforeBytes = requests.totalBytes
  expect(await stranger.write('PING\r\n*65536\r\n')).toBeInstanceOf(Error)
  expect(requests.totalBytes).toBe(beforeBytes)
})

test('Redis commands leave room for HTTP requests', async () => {
  const { authenticator, memory } = node.http.services
  memory.requests.begin(await authenticator.authenticate(token)).force(memory.requests.totalBytesMax / 3)
  const beforeBytes = memory.requests.totalBytes
  expect(await client.write('PING\r\n*65536\r\n')).toBe('PONG')
  expect(memory.requests.totalBytes).toBe(beforeBytes)
  expect((await node.http.call('public', '/db/api/v1/count', { token })).status).toBe(200)
})

test('a large value waits until there is room for it to arrive', async () => {
  const { authenticator, memory } = node.http.services
  const held = memory.arriving.begin(await authenticator.authenticate(token))
  held.force(memory.arriving.totalBytesMax / 2)
  expect(await client.write('PING\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$500000\r\n')).toBe('PONG')
  const stored = client.write(`${'x'.repeat(500_000)}\r\n`)
  expect(await (await node.connect(token)).line('EXISTS k')).toBe(0)
  held.release()
  expect(await stored).toBe('OK')
})

test('after one command has waited in vain, the rest of its pipeline fails without waiting as long', async () => {
  await useUp('brief')
  // Waiting 5 s for each would exceed the time limit of the test.
  const commands = Array.from({ length: 20 }, () => ['DEL', ...MANY_KEYS])
  expect(await client.sendAll(commands)).toEqual(commands.map(() => TRY_AGAIN))
})
