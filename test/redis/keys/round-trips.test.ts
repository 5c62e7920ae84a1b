// In a cluster, commands that have arrived together on a connection ask the other nodes as rarely as possible.
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

let node: RedisNode
let client: RedisClient
let trips: string[] = []
beforeAll(async () => {
  node = await RedisNode.start()
  const { replicator, services } = node.http
  replicator.channel = { ...replicator.channel, memberCount: 3 }
  for (const name of ['read', 'run', 'commit'] as const) {
    const original = services.transactions[name].bind(services.transactions) as (...args: unknown[]) => unknown
    Object.assign(services.transactions, { [name]: (...args: unknown[]) => (trips.push(name), original(...args)) })
  }
})
afterAll(() => node.stop())
beforeEach(async () => {
  client = await node.connect()
  await client.line('MSET a 1 b 1')
  trips = []
})

const run = (lines: string) => client.sendAll(lines.split('; ').map((line) => line.split(' ')))

test.each([
  ['GET a; GET b', ['1', '1'], ['read']],
  ['GET a; SET a 2; GET a; INCR a; GET a; GET c', ['1', 'OK', '2', 3, '3', null], ['run']],
  ['LLEN list; RPUSH list x; GET a; LLEN list', [0, 1, '1', 1], ['commit']],
  // The writes would become jobs.
  ['LLEN list; MSET a 2 b 2; LLEN list', [0, 'OK', 0], ['read', 'run', 'read']],
])('%s', async (lines, replies, expected) => {
  expect([await run(lines), trips]).toEqual([replies, expected])
})

test('many reads in a row stay out of the log', async () => {
  const reads = 'GET a; '.repeat(100)
  expect((await run(`${reads}MSET a 2 b 2; ${reads}GET b`)).map(String).join('')).toBe(
    `${'1'.repeat(100)}OK${'2'.repeat(101)}`,
  )
  expect(trips).toEqual(['read', 'run', 'read'])
})

test.each([
  ['SET', 'GET large; MSET a 2 b 2; GET large', 'run'],
  ['APPEND', 'GET large; MSET a 2 b 2; GET large', 'run'],
  ['RPUSH', 'LRANGE large 0 -1; RPUSH list x; LRANGE large 0 -1', 'commit'],
])('so do reads of a key that %s has made large', async (command, lines, write) => {
  for (const _ of [1, 2, 3]) await client.send(command, 'large', 'x'.repeat(100_000))
  trips = []
  await run(lines)
  expect(trips).toEqual(['read', write, 'read'])
})

test('an error of one command leaves the others alone', async () => {
  await client.line('RPUSH list x')
  const wrongType = expect.objectContaining({ message: expect.stringMatching(/^WRONGTYPE/) })
  expect(await run('GET list; INCR a; GET list; GET a')).toEqual([wrongType, 2, wrongType, '2'])
})

test.each(['SET a 2', 'RPUSH list x'])('reads beside %s count as hits and misses', async (write) => {
  await run(`GET a; ${write}; MGET b c`)
  expect(await client.line('INFO stats')).toMatch(/keyspace_hits:2\s+keyspace_misses:1\s/)
})
