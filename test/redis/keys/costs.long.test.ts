// Counts what commands cost in a cluster: bytes in the log, rounds between nodes, and records that are read. Neither that nor their results
// may depend on the commands beside them.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { BriefReads } from '../../../src/dispatch/brief-reads.ts'
import { Receipts } from '../../../src/executor/receipts.ts'
import { rejected } from '../../../src/state/commands/commands.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { ColdDisk, ColdStore } from '../../support/memory/cold-disk.ts'
import { ReplaceableMemoryStore } from '../../support/memory/replaceable-memory-store.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { SeededRandom } from '../../support/seeded-random.ts'

const MEMBER_COUNT = 20_000
const PAGE = 'p'.repeat(20_000)
const NO_COST = { logBytes: 0, commits: 0, barriers: 0, batches: 0, records: 0, fetches: 0 }

let nowMs = 0
let cost = { ...NO_COST }
const disk = new ColdDisk({ monotonicMs: () => nowMs, lookupMs: 4, load: () => nextTurn() })
let node: RedisNode
let client: RedisClient

const times = <Item>(count: number, itemAt: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => itemAt(at))
const run = (lines: readonly string[], sender = client) => sender.sendAll(lines.map((line) => line.split(' ')))
const errorWith = (text: string): unknown => expect.objectContaining({ message: expect.stringContaining(text) })

function observe<Owner extends object>(owner: Owner, name: keyof Owner, onCall: (first: never) => unknown): void {
  const original = (owner[name] as (...args: unknown[]) => unknown).bind(owner)
  Object.assign(owner, { [name]: (...args: [never]) => (onCall(args[0]), original(...args)) })
}

beforeAll(async () => {
  node = await RedisNode.start({ stores: new ReplaceableMemoryStore(new ColdStore(disk)) })
  const { replicator } = node.http
  replicator.channel = { ...replicator.channel, memberCount: 3 }
  observe(replicator, 'propose', ({ length }: Uint8Array) => ((cost.commits += 1), (cost.logBytes += length)))
  // Timers also pass barriers, such as that of the Sentinel roles.
  observe(replicator, 'readBarrier', () => (cost.barriers += Number(new Error('caller').stack?.includes('read-gate'))))
  observe(node.http.services.transactions, 'commit', () => (cost.batches += 1))
  observe(disk.coldReads, 'lookUp', () => (cost.records += 1))
  observe(disk.coldReads, 'fetch', () => (cost.fetches += 1))
  // Other keys also pass a barrier from time to time, to find out whether they are still valid.
  client = await node.connect(ROOT_KEY)
  await run([
    `MSET page ${PAGE} small 1 huge ${PAGE.repeat(40)}`,
    'SADD few 1 2 3',
    `HSET hash ${times(MEMBER_COUNT, (at) => `m${at} ${at}`).join(' ')}`,
    `ZADD board ${times(MEMBER_COUNT, (at) => `${at} m${at}`).join(' ')}`,
    ...times(200, (user) => `HSET user${user} ${times(30, (at) => `f${at} ${'v'.repeat(100)}`).join(' ')}`),
  ])
  for (const _ of [1, 2, 3]) await run([`APPEND grown ${PAGE.repeat(5)}`, `RPUSH long ${PAGE.repeat(5)}`])
})
afterAll(() => node.stop())

/** A cold run begins with an empty page cache. A warm one finds every record there. */
async function costOf(lines: readonly string[], isCold = false) {
  disk.cached.clear()
  disk.hasAllCached = !isCold
  nowMs += 60_000
  cost = { ...NO_COST }
  const replies = await run(lines)
  return { ...cost, replies }
}

const READS: Record<string, (random: SeededRandom) => string> = {
  GET: (random) => `GET ${random.int(2) === 0 ? 'page' : 'small'}`,
  HGET: (random) => `HGET hash m${random.int(MEMBER_COUNT)}`,
  ZRANK: (random) => `ZRANK board m${random.int(MEMBER_COUNT)}`,
  ZREVRANGE: () => 'ZREVRANGE board 0 9',
  HGETALL: (random) => `HGETALL user${random.int(200)}`,
}
const OTHERS = ['INCR count', 'GET count', 'HINCRBY stats views 1', 'HGETALL stats', 'LPUSH jobs x', 'PUBLISH news x']

describe.each([false, true])('cold: %s', (isCold) => {
  test.each([1, 2, 3])('a mix costs about as much as its commands one by one: seed %i', async (seed) => {
    const random = new SeededRandom(seed)
    const kinds = [...Object.values(READS), ...OTHERS.map((line) => () => line)]
    const lines = times(150, () => kinds[random.int(kinds.length)]!(random))
    await client.line('DEL count stats jobs')
    const alone: Awaited<ReturnType<typeof costOf>>[] = []
    for (const line of lines) alone.push(await costOf([line], isCold))
    const sum = (name: keyof typeof cost): number => alone.reduce((all, one) => all + one[name], 0)
    await client.line('DEL count stats jobs')
    const mixed = await costOf(lines, isCold)
    expect(mixed.replies).toEqual(alone.flatMap(({ replies }) => replies))
    // Receipts have the replies.
    const replyBytes = JSON.stringify(mixed.replies).length
    expect(mixed.logBytes).toBeLessThan(sum('logBytes') + 1.2 * replyBytes + 16 * lines.length)
    expect(mixed.records).toBeLessThan((isCold ? 18 : 6) * lines.length)
    const small = lines.filter((line) => !/^(GET page|HGETALL user)/.test(line))
    expect(mixed.commits + mixed.barriers).toBeLessThanOrEqual(8)
    const joined = await costOf(small, isCold)
    expect(joined.logBytes).toBeLessThan(80 * lines.length)
    expect(joined.commits + joined.barriers).toBeLessThanOrEqual(8)
    // A read between writes is tried first.
    expect(mixed.records).toBeLessThan(2 * sum('records'))
  })

  test.each([
    ['GET page', 'HINCRBY stats views 1'],
    ['HINCRBY stats views 1', 'GET page'],
    ['INCR count', 'GET page', 'INCR count'],
    ['HINCRBY stats views 1', 'GET page', 'INCR count'],
    ['EVAL return(1) 0', 'GET page', 'GET page', 'INCR count'],
  ])('what is read stays out of the log: %#', async (...lines) => {
    const { logBytes, replies } = await costOf(lines, isCold)
    expect(replies).toContain(PAGE)
    expect(logBytes).toBeLessThan(300)
  })

  test.each(['GET page', 'GET huge', 'MGET page missing', 'HGETALL user0'])(
    '%s in a transaction stays out of the log',
    async (read) => {
      const { logBytes, replies, ...rounds } = await costOf(
        ['MULTI', 'HINCRBY stats views 1', read, 'INCR count', 'EXEC'],
        isCold,
      )
      expect(replies.at(-1)).toEqual([expect.any(Number), await client.line(read), expect.any(Number)])
      expect(logBytes).toBeLessThan(500)
      expect(rounds).toMatchObject({ commits: 1, barriers: 0 })
    },
  )

  test.each([
    `MGET${' a'.repeat(5_000)}`,
    'GET huge',
    'GET grown',
    'LRANGE long 0 -1',
    'HVALS hash',
    'HRANDFIELD user0 -50000',
  ])('a long read stays out of the queue of writers: %#', async (read) => {
    const { barriers, commits } = await costOf(['LPUSH jobs x', read, 'LPUSH jobs x'], isCold)
    expect([commits, barriers > 0]).toEqual([2, true])
  })
})

test.each([
  ['GET', 50],
  ['HGET', 500],
  ['ZRANK', 500],
  ['HGETALL', 200],
  ['HGETALL', 1],
])('cold reads pass the barrier once for each group, and fetch together: %s, %i times', async (name, count) => {
  const random = new SeededRandom(1)
  const lines = times(count, () => READS[name]!(random))
  const [warm, cold] = [await costOf(lines), await costOf(lines, true)]
  expect(cold.replies).toEqual(warm.replies)
  expect([warm.barriers, cold.barriers]).toEqual(times(2, () => Math.ceil(count / 256)))
  expect(cold.fetches).toBeLessThan(5 + count / 5)
  expect(cold.records).toBeLessThan(4 * warm.records)
})

test.each(['RENAME from to', 'COPY from to', 'BITOP OR to from'])('%s does not hide a large reply', async (write) => {
  await run([`SET from ${PAGE}`, 'DEL to'])
  const { barriers, replies } = await costOf([write, 'GET to', 'LPUSH jobs x'])
  expect([replies[1], barriers]).toEqual([PAGE, 1])
})

test('a cold random choice does not change while its pages are fetched', async () => {
  expect((await costOf(['HRANDFIELD hash 3'], true)).fetches).toBeLessThan(10)
})

test('a small sorted set is scanned in the order of its scores', async () => {
  const [, reply] = await run(['ZADD z 1 c 1 b 2 a -inf d', 'ZSCAN z 0 NOSCORES'])
  expect(reply).toEqual(['0', ['d', 'b', 'c', 'a']])
})

test.each([
  ['GET small; GET page', 0, 0, 1],
  ['SET a 2; GET a; GET page; INCR a', 1, 0, 0],
  ['SET a 2; GET page; INCR a; RPUSH list x', 1, 1, 0],
  ['SET a 2; GET grown; INCR a; RPUSH list x', 2, 1, 0],
  ['RPUSH list x; GET small; LLEN list; RPUSH list x', 1, 1, 0],
  ['LLEN list; MSET a 2 b 2; LLEN list', 1, 0, 2],
  ['GET page; MSET a 2 b 2; GET page', 1, 0, 2],
  ['GET grown; MSET a 2 b 2; GET grown', 1, 0, 2],
  ['LRANGE long 0 -1; RPUSH list x; LRANGE long 0 -1', 1, 1, 2],
])('%s takes %i commits, %i of them by the executor, and %i barriers', async (lines, commits, batches, barriers) => {
  expect(await costOf(lines.split('; '))).toMatchObject({ commits, batches, barriers })
})

test.each([`SMISMEMBER few${' m'.repeat(256)}`, 'SORT_RO few'])('a cheap read joins the writes: %#', async (read) => {
  expect(await costOf(['LPUSH jobs x', read, 'LPUSH jobs x'])).toMatchObject({ commits: 1, barriers: 0 })
})

test('a reply from the cache has the same budget', async () => {
  await run(['SELECT 1', `SET page ${PAGE.repeat(15)}`])
  const { logBytes } = await costOf(['HINCRBY stats views 1', 'GET page', 'PUBLISH news x', 'SELECT 0'])
  expect(logBytes).toBeLessThan(300)
})

test('only a few long reads are tried in one turn', async () => {
  const original = Object.getOwnPropertyDescriptors(BriefReads.prototype)
  let count = 0
  BriefReads.prototype.tryOut = () => ((count += 1), null)
  await costOf(['LPUSH jobs x', ...times(32, () => 'SCARD few'), 'LPUSH jobs x']).finally(() =>
    Object.defineProperties(BriefReads.prototype, original),
  )
  expect(count).toBe(4)
})

test('on a full disk, reads in a row still share a barrier', async () => {
  const { state } = node.http
  const refuse = state.refuse.bind(state)
  state.refuse = () => rejected('DISK_FULL')
  const lines = [...times(20, () => 'SET new v'), ...times(20, () => 'EXISTS small'), 'SET new v']
  const { barriers, commits } = await costOf(lines).finally(() => (state.refuse = refuse))
  expect(barriers + commits).toBeLessThanOrEqual(4)
})

test('reads in a row join the writes until their work has used up the budget', async () => {
  const around = (read: string) => costOf(['INCR count', ...times(200, () => read), 'INCR count'])
  expect(await around('GET small')).toMatchObject({ commits: 1, barriers: 0 })
  expect(await around('ZRANGE board 0 499')).toMatchObject({ commits: 2, barriers: 1 })
})

test('XPENDING does not read idle consumers', async () => {
  await run(['XGROUP CREATE s g 0 MKSTREAM', ...times(3, (at) => `XADD s 1-${at} a b`)])
  await run(['b', 'aa', 'b'].map((name) => `XREADGROUP GROUP g ${name} COUNT 1 STREAMS s >`))
  const { commits } = await costOf(times(2_000, (at) => `XGROUP CREATECONSUMER s g idle${at}`))
  expect(commits).toBeLessThan(20)
  const { records, replies } = await costOf(['XPENDING s g'])
  expect(replies.flat(3)).toEqual([3, '1-0', '1-2', 'aa', '1', 'b', '2'])
  expect(records).toBeLessThan(5)
})

describe.each(['EXISTS small', 'STRLEN small', 'TTL small', 'TYPE small', 'MGET small a', 'HLEN hash'])(
  '%s',
  (read) => {
    test.each(['SET new v', 'INCR new', 'PUBLISH news x', 'LPUSH new x'])(
      'works beside %s on a full disk',
      async (write) => {
        const [reply, full] = [await client.line(read), errorWith('OOM')]
        const { state } = node.http
        const refuse = state.refuse.bind(state)
        state.refuse = () => rejected('DISK_FULL')
        const replies = await run([read, write, read, write, read]).finally(() => (state.refuse = refuse))
        expect(replies).toEqual([reply, full, reply, full, reply])
      },
    )
  },
)

test('a rate limit of 0 for events only refuses events', async () => {
  const token = await node.http.createKey()
  const body = { api_key: token, limits: { rate_per_second_event_limit: 0 } }
  await node.http.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
  const lines = ['GET a', 'INCR a', 'GET a', 'PUBLISH news x', 'MGET a']
  expect(await run(lines, await node.connect(token))).toEqual([null, 1, '1', errorWith('rate limit'), ['1']])
  const sender = await node.connect(token)
  cost = { ...NO_COST }
  await run([...times(20, () => 'SET a 1'), 'PUBLISH news x'], sender)
  expect(cost.commits).toBe(1)
})

test('an error of one command leaves the others alone', async () => {
  const lines = ['SET b 1', 'GET hash', 'INCR b', 'GET hash', 'GET b']
  expect(await run(lines)).toEqual(['OK', errorWith('WRONGTYPE'), 2, errorWith('WRONGTYPE'), '2'])
})

test.each(['SET a 2', 'RPUSH list x'])('reads beside %s count once as hits and misses', async (write) => {
  const other = await node.connect()
  await run(['MSET a 1 b 1'], other)
  await run(['GET a', write, 'MGET b c'], other)
  expect(await other.line('INFO stats')).toMatch(/keyspace_hits:2\s+keyspace_misses:1\s/)
})

test('if only the receipt is left, every read has its reply', async () => {
  await run([`MSET changed ${PAGE} deleted ${PAGE}`, 'DEL jobs'])
  const original = Object.getOwnPropertyDescriptors(Receipts.prototype)
  Receipts.prototype.once = async function (request, work) {
    await work()
    const known = this.recall({ ...request, isRepeated: true })
    return known?.type === 'committed' ? { outcomes: known.outcomes, isAlone: false, reports: null } : 'forgotten'
  }
  const reads = ['GETRANGE changed 0 499', 'LPUSH jobs x', 'GET page', 'LLEN jobs', 'GET changed', 'GET deleted']
  const replies = await run(['LPUSH jobs x', ...reads, 'GETSET changed x', 'DEL deleted jobs']).finally(() =>
    Object.defineProperties(Receipts.prototype, original),
  )
  expect(replies).toEqual([1, PAGE.slice(0, 500), 2, PAGE, 2, PAGE, PAGE, PAGE, 2])
})

test.each(['SET doc new', 'COPY fresh doc REPLACE', 'EVAL redis.call("SET","doc","new") 0'])(
  'a large read in a transaction sees %s',
  async (write) => {
    const replies = await run([`MSET doc ${PAGE} fresh new`, 'MULTI', write, 'GET doc', 'LPUSH jobs x', 'EXEC'])
    expect(replies.at(-1)).toContain('new')
  },
)

test('a transaction reads fields with a TTL at one time, on the leader', async () => {
  await run([`HSET timed f ${PAGE}`, 'HEXPIRE timed 1000 FIELDS 1 f'])
  const { logBytes } = await costOf(['MULTI', 'HGETALL timed', 'HEXISTS timed f', 'LPUSH jobs x', 'EXEC'])
  expect(logBytes).toBeGreaterThan(PAGE.length)
})

test('a transaction runs once, with the new value, if a large one changes on its way to the leader', async () => {
  await run([`SET doc ${PAGE}`, 'DEL jobs'])
  const other = await node.connect(ROOT_KEY)
  const original = Object.getOwnPropertyDescriptors(Receipts.prototype)
  Receipts.prototype.once = (_, work) => other.line('SET doc new').then(work)
  const replies = await run(['MULTI', 'GET doc', 'LPUSH jobs x', 'EXEC']).finally(() =>
    Object.defineProperties(Receipts.prototype, original),
  )
  expect(replies.at(-1)).toEqual(['new', 1])
})

test.each(['SET doc new', 'DEL doc', 'FLUSHDB'])(
  'a large read between writes sees the %s of another client',
  async (write) => {
    const [own, other] = await node.http.createKey().then((key) => Promise.all([node.connect(key), node.connect(key)]))
    await run([`MSET doc ${PAGE} page ${PAGE}`], own)
    const original = Object.getOwnPropertyDescriptors(Receipts.prototype)
    Receipts.prototype.once = (_, work) => {
      Object.defineProperties(Receipts.prototype, original)
      return other.line(write).then(work)
    }
    const replies = await run(['LPUSH jobs x', 'GET doc', 'GET page', 'LPUSH jobs x'], own)
    expect(replies).toEqual([1, ...(await run(['GET doc', 'GET page'], own)), 2])
    expect(replies[1]).not.toBe(PAGE)
  },
)

test.each([
  'EVAL redis.call("SET","doc","new") 0',
  'EVAL redis.call("FLUSHDB") 0',
  'MULTI; EVAL redis.call("FLUSHDB") 0; GET doc; EXEC',
])('a large read between writes sees what its own %s has done, and no later write', async (write) => {
  const own = await node.connect(await node.http.createKey())
  const lines = ['LPUSH jobs x', 'GET doc', ...write.split('; '), 'GET doc', 'LPUSH jobs x']
  await run([`SET doc ${PAGE}`], own)
  const [, before, ...after] = await run(lines, own)
  expect([before, after.at(-2)]).toEqual([PAGE, await own.line('GET doc')])
  expect(after.flat()).not.toContain(PAGE)
})
