// Whatever has arrived on a connection shares one commit, unless it must wait for something else, or the group's budget is used up.
import { mock } from 'node:test'
import { insiError } from '../../src/contract/errors.ts'
import { Receipts } from '../../src/executor/receipts.ts'
import { JobSender } from '../../src/executor/sending/job-sender.ts'
import { waitOf } from '../../src/redis/commands/command.ts'
import { lookUp } from '../../src/redis/commands/table.ts'
import type { RedisClient } from '../support/connections/redis-client.ts'
import { eventually } from '../support/eventually.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import { SeededRandom } from '../support/seeded-random.ts'
import { EXAMPLES, SETUP } from '../valkey/examples.ts'

type Words = readonly string[]

const PAGE = 'p'.repeat(3_000)
const WRITE = ['HINCRBY', 'hits', 'all', '1']

let node: RedisNode
let client: RedisClient
let cost = { commits: 0, logBytes: 0, reads: 0 }

beforeAll(async () => {
  node = await RedisNode.start()
  const { replicator, services } = node.http
  // A single node stores no replies.
  replicator.channel = { ...replicator.channel, memberCount: 3 }
  const [propose, read] = [replicator.propose.bind(replicator), services.transactions.read.bind(services.transactions)]
  replicator.propose = (...args) => ((cost.commits += 1), (cost.logBytes += args[0].length), propose(...args))
  services.transactions.read = (...args) => ((cost.reads += 1), read(...args))
  client = await node.connect(ROOT_KEY)
})
afterAll(() => node.stop())

const reset = () => client.sendAll([['FLUSHALL'], ...SETUP, ['SET', 'page', PAGE]])
beforeEach(reset)

const times = <Item>(count: number, make: () => Item): Item[] => Array.from({ length: count }, make)
const commandsIn = (text: string): Words[] => text.split('; ').map((line) => line.split(' '))
const bytesOf = (words: Words): Buffer[] => words.map((one) => Buffer.from(one))
const errorWith = (text: string): unknown => expect.objectContaining({ message: expect.stringContaining(text) })

async function costOf<Result>(send: () => Promise<Result>) {
  cost = { commits: 0, logBytes: 0, reads: 0 }
  const replies = await send()
  return { ...cost, replies }
}

const run = (commands: readonly Words[]) => costOf(() => client.sendAll(commands))

async function oneByOne(commands: readonly Words[]): Promise<unknown[]> {
  const replies = []
  for (const words of commands) replies.push(await client.send(...words))
  return replies
}

/** Each command of the table has an example. */
const ALL = EXAMPLES.map(({ isSteady, words }) => {
  const filled = words.map((one) => (one === '#' ? '1' : one.replace(/^\$(?=\w)/, '')))
  const entry = lookUp(bytesOf(filled))
  const isComparable = isSteady && !/RAND|SPOP|TTL|EXPIRETIME|SCAN|CLAIM|XINFO|XPENDING|MEMORY/.test(entry.name)
  return { words: filled, entry, isComparable, blocks: waitOf(entry, bytesOf(filled)) !== null }
})
/** The others work with the session, or with all keys. */
const QUEUED = ALL.filter(({ entry }) => (entry.serve ?? entry.list) === undefined)
const SHARING = QUEUED.filter(({ blocks }) => !blocks)

test('each command shares the commit of the writes around it, alone and in a transaction', async () => {
  const pipelines = [...SHARING.map(({ words }) => [words]), ...QUEUED.map(({ words }) => [['MULTI'], words, ['EXEC']])]
  const costly = []
  for (const commands of pipelines) {
    const { commits, reads } = await run([WRITE, ...commands, WRITE])
    if (commits !== 1 || reads > 0) costly.push(commands.join('; '))
  }
  expect(costly).toEqual([])
})

test.each([1, 2, 3, 4, 5, 6])('a random pipeline takes one commit, and has the same replies: seed %i', async (seed) => {
  const random = new SeededRandom(seed)
  // A read waits for a command that fills its key.
  const pick = (from: typeof ALL): Words => {
    const { entry, isComparable, words } = from[random.int(from.length)]!
    return isComparable && (from === QUEUED || entry.flags?.includes('fills-key') !== true) ? words : pick(from)
  }
  const plain = QUEUED.filter(({ entry }) => entry.flags?.includes('fills-key') !== true)
  const kinds = [
    () => [pick(SHARING)],
    () => [pick(SHARING)],
    () => [['GET', 'page']],
    () => [['SET', 'a', '1', 'WRONG']],
    () => [['MULTI'], ...times(random.int(4), () => pick(plain)), ['EXEC']],
  ]
  const commands = [WRITE, ...times(80, () => kinds[random.int(kinds.length)]!()).flat(), WRITE]
  const expected = await oneByOne(commands)
  await reset()
  const { commits, replies } = await run(commands)
  expect([commits, replies]).toEqual([1, expected])
})

test.each([
  ['MULTI; INCR k; EXPIRE k 60; EXEC', 1],
  ['MULTI; HINCRBY h a 1; GET page; EXEC', 1],
  ['MULTI; EVAL return(redis.call("INCR","k")) 0; EXEC', 1],
  ['MULTI; ZUNIONSTORE to 1 z; ZRANGE to 0 -1; DEL to; EXEC', 1],
  ['MULTI; GET a; HGETALL h; EXEC; INCR k', 1],
  ['GET page; HINCRBY h a 1', 1],
  ['INCR k; PING', 1],
  ['XADD x 9-* f v; XREADGROUP GROUP g c STREAMS x >', 1],
  // The first attempt shows that only the executor knows the replies.
  ['MULTI; INCR k; INCR a; EXEC', 2],
  ['MULTI; GET a; GET n; EXEC', 0],
  ['MULTI; GET a; HGETALL h; EXEC', 0],
])('50 times %s take %i commits', async (lines, commits) => {
  const commands = times(50, () => commandsIn(lines)).flat()
  const expected = await oneByOne(commands)
  await reset()
  expect(await run(commands)).toMatchObject({ commits, replies: expected })
})

test('transactions that only read share a barrier, and one that needs a thread keeps its place', async () => {
  const reads = times(30, () =>
    commandsIn('MULTI; GET a; HGETALL h; GET h; PING; EXEC; MULTI; GET a; EXEC; GET n'),
  ).flat()
  expect(await run(reads)).toMatchObject({ commits: 0, reads: 1 })
  const mixed = [...reads, ...commandsIn('MULTI; GET a; SORT_RO l ALPHA; EXEC'), ...reads]
  expect(await client.sendAll(mixed)).toEqual(await oneByOne(mixed))
})

test('an HTTP pipeline has the same groups', async () => {
  const body = times(50, () => [WRITE, ['GET', 'page'], ['PING']]).flat()
  const { commits } = await costOf(() => node.http.call('public', '/pipeline', { token: ROOT_KEY, body }))
  expect([commits, await client.line('HGET hits all')]).toEqual([1, '50'])
})

test.each(['HINCRBY h a 1; GET large', 'MULTI; HINCRBY h a 1; GET large; EXEC'])(
  'the replies of a group stay within its budget: %s',
  async (lines) => {
    await client.send('SET', 'large', 'x'.repeat(100_000))
    const { commits, logBytes } = await run(times(12, () => commandsIn(lines)).flat())
    expect(commits).toBeLessThanOrEqual(6)
    expect(logBytes / commits).toBeLessThan(256 * 1024)
  },
)

test('large reads between writes to the cache leave its room to the results of idempotency keys', async () => {
  const cache = await node.connect(await node.http.createKey())
  await cache.sendAll([
    ['SELECT', '1'],
    ['SET', 'page', PAGE],
  ])
  const receipts = mock.method(Receipts.prototype, 'ofBatch')
  const replies = await cache.sendAll([WRITE, ['GET', 'page'], WRITE]).finally(() => receipts.mock.restore())
  const stored = receipts.mock.calls.flatMap(({ arguments: [ran] }) => ran.flatMap(({ outcomes }) => outcomes))
  expect(replies).toEqual([1, PAGE, 2])
  expect(stored.map((one) => one.includes(PAGE))).toEqual([false, false])
})

test.each([
  'MULTI; INCR k; WRONG; EXEC',
  'MULTI; INCR k; GET; EXEC',
  'MULTI; INCR k; DISCARD',
  'MULTI; INCR k; MULTI; EXEC',
  'MULTI; INCR k; EXEC now; EXEC',
  'MULTI; INCR k; CLIENT GETNAME; DBSIZE; EXEC',
  'MULTI; INCR k; EVALSHA 00 0; SET a b c; INCR k; EXEC',
  'MULTI; EXEC; EXEC',
  'WATCH k; INCR k; MULTI; INCR k; EXEC; MULTI; INCR k; EXEC',
  'SELECT 99; PING; MULTI; INCR k; EXEC; SELECT 0',
  `MULTI; INCR k; SET ${'k'.repeat(40_000)} 1; EXEC`,
  'MULTI; INCR k; SETBIT a 4000000000 1; EXEC; PING',
  `MULTI; ${'INCR k; '.repeat(1_200)}EXEC`,
])('an unusual transaction has the same replies among others: %#', async (lines) => {
  const commands = commandsIn(`INCR k; MULTI; INCR k; EXEC; ${lines}; MULTI; INCR k; EXEC; GET k`)
  const expected = await oneByOne(commands)
  await reset()
  expect(await client.sendAll(commands)).toEqual(expected)
})

test('a transaction that arrives in two parts runs once', async () => {
  const first = await client.sendAll(commandsIn('INCR k; MULTI; INCR k'))
  expect([...first, ...(await client.sendAll(commandsIn('INCR k; EXEC; INCR k')))]).toEqual([
    1,
    'OK',
    'QUEUED',
    'QUEUED',
    [2, 3],
    4,
  ])
})

test('a quota refuses only the transaction that exceeds it, and all of that', async () => {
  const key = await node.http.createKey()
  const body = { api_key: key, limits: { bytes_on_disk: 1_024 } }
  await node.http.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
  const lines = `INCR k; MULTI; INCR k; SET a ${PAGE}; EXEC; PING; MULTI; SET a ${PAGE}; EXEC; MULTI; INCR k; EXEC`
  const replies = await (await node.connect(key)).sendAll(commandsIn(lines))
  const full = errorWith('OOM')
  expect(replies.filter((one) => one !== 'OK' && one !== 'QUEUED')).toEqual([1, full, 'PONG', full, [2]])
})

test('MONITOR shows the end of a transaction that is refused', async () => {
  const monitor = await node.connect(ROOT_KEY)
  await monitor.line('MONITOR')
  await client.sendAll([['MULTI'], ['SET', 'k'.repeat(40_000), 1], ['EXEC'], ['ECHO', 'end']])
  await eventually('it shows the last command', () => monitor.others.find((line) => /ECHO/.test(line as string)))
  monitor.close()
  expect(monitor.others.map((line) => /"(\w+)"/.exec(line as string)?.[1])).toEqual(['MULTI', 'EXEC', 'ECHO'])
})

test('during an outage, a transaction whose outcome is unknown does not count as refused', async () => {
  const other = await node.connect(ROOT_KEY)
  const errors = [insiError('NO_LEADER'), insiError('OUTCOME_UNKNOWN')]
  const before = Object.getOwnPropertyDescriptors(JobSender.prototype)
  JobSender.prototype.run = () => Promise.reject(errors.shift()!)
  const replies = await other.sendAll([WRITE, ['MULTI'], WRITE, ['EXEC']])
  Object.defineProperties(JobSender.prototype, before)
  expect(replies).toEqual([errorWith('LOADING'), 'OK', 'QUEUED', errorWith('unknown')])
})

test('large replies leave few receipts, which share their room with the results of idempotency keys', async () => {
  const { clock, reader } = node.http.parts
  const busy = await node.connect(await node.http.createKey())
  await busy.send('SET', 'large', 'x'.repeat(250_000))
  const read = ['EVAL', 'return redis.call("GET", "large")', '0']
  // A receipt replaces the one with the same ID.
  const ids = new Set<string>()
  const recall = reader.recall.bind(reader)
  reader.recall = (tenantId, id) => (ids.add(id.join()), recall(tenantId, id))
  const { monotonicMs } = clock
  let nowMs = Math.ceil(monotonicMs())
  clock.monotonicMs = () => nowMs
  for (let second = 0; second < 16; second += 1, nowMs += 1_000) await busy.sendAll([WRITE, read, WRITE])
  clock.monotonicMs = monotonicMs
  expect(ids.size).toBe(2)
})
