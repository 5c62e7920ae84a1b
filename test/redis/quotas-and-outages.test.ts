// What clients see at a full quota, under a rate limit, during an outage, and with a queue in the cache.
import { Queue } from 'bullmq'
import { delay } from '../../src/base/clock.ts'
import { insiError } from '../../src/contract/errors.ts'
import { Threads } from '../../src/executor/threads.ts'
import { TYPE_CODES, directTypeCode } from '../../src/state/commands/command-codec.ts'
import { RedisClient } from '../support/connections/redis-client.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

let node: RedisNode
let key: string
let client: RedisClient
beforeAll(async () => {
  node = await RedisNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  key = await node.http.createKey()
  client = await node.connect(key)
})

const lines = (...all: readonly string[]) => client.sendAll(all.map((line) => line.split(' ')))
const error = (text: RegExp) => expect.objectContaining({ message: expect.stringMatching(text) as string }) as Error
const [OOM, LOADING] = [error(/^OOM/), error(/^LOADING TRYAGAIN /)]

let undoReplacement = (): void => {}
afterEach(() => undoReplacement())

/** Until the end of the test. */
function replace<Of extends object>(object: Of, changes: Partial<Of>): void {
  const before = Object.fromEntries(Object.keys(changes).map((name) => [name, object[name as keyof Of]]))
  Object.assign(object, changes)
  undoReplacement = () => void Object.assign(object, before)
}

describe('at the quota', () => {
  const usedBytes = async () => Number(/used_memory:(\d+)/.exec((await client.line('INFO memory')) as string)?.[1])
  const sidekiqJob = (ageSeconds: number): string => JSON.stringify({ created_at: 4e9, enqueued_at: 4e9 + ageSeconds })
  let quotaBytes: number
  beforeEach(async () => {
    await client.send('RPUSH', 'jobs', ...Array.from({ length: 200 }, () => 'x'.repeat(50)))
    await lines(
      'XADD stream 1 f v',
      'XGROUP CREATE stream g 0',
      'ZADD schedule 1 a 2 b',
      'HSET b:q:1 a 1',
      'SET b:q:1:lock 1',
    )
    quotaBytes = await usedBytes()
    const body = { api_key: key, limits: { bytes_on_disk: quotaBytes } }
    await node.http.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
  })

  test.each([
    [['BLMOVE jobs processing RIGHT LEFT 1']],
    [['XREADGROUP GROUP g worker STREAMS stream >']],
    [['MULTI', 'ZADD unacked_index 1 tag', 'HSET unacked tag job', 'EXEC']],
    [['SET unacked_mutex 1 NX']],
    [['SET celery-task-meta-1 1', 'SET celery-task-meta-2 1']],
    [['ZADD retry 1 job']],
    [['HSET b:q:1 progress 50', 'RPUSH b:q:1:logs started']],
    [[`LPUSH jobs ${sidekiqJob(15)}`]],
  ])('workers can send %j, but producers stop', async (commands) => {
    const producers = [
      `LPUSH jobs ${sidekiqJob(0.001)}`,
      'XADD stream * f v',
      'ZADD schedule 3 c',
      'SET a 1',
      'HSET b:q:2 a 1',
    ]
    expect(await lines(...producers)).toEqual(producers.map(() => OOM))
    expect(await lines(...commands)).not.toContainEqual(expect.any(Error))
    expect(await usedBytes()).toBeGreaterThan(quotaBytes)
    expect(await lines(...producers)).toEqual(producers.map(() => OOM))
    expect(
      (await node.http.call('public', '/db/api/v1/set', { token: key, body: { key: 'unacked_mutex', value: 'more' } }))
        .status,
    ).toBe(400)
  })

  test('BullMQ can pause, resume and delete a queue, but not add a job', async () => {
    const queue = new Queue('q', { connection: { port: node.port, password: key }, skipMetasUpdate: true })
    try {
      await queue.pause()
      await queue.resume()
      await expect(queue.add('job', {})).rejects.toThrow('OOM')
      await queue.obliterate()
    } finally {
      await queue.close()
    }
  })

  test('the margin ends at 5%, and producers do not get what workers free in it', async () => {
    expect(
      (await lines(...Array.from({ length: 60 }, (_, at) => `LMOVE jobs processing:${at} RIGHT LEFT`))).at(-1),
    ).toEqual(OOM)
    expect(Math.ceil((100 * (await usedBytes())) / quotaBytes)).toBe(105)
    expect(await lines('RPOP jobs', 'LPUSH jobs 1')).toEqual([expect.any(String), OOM])
  })
})

test('the rest of a pipeline that has begun waits for a second of its rate limit at a time', async () => {
  const body = { name: 'slow', permissions: ['read', 'write'], requests_per_second: 100 }
  const created = await node.http.call('public', '/db/api/v1/keys/create', { token: key, body })
  client = await node.connect((created.json() as { key: string }).key)
  const counts: number[] = []
  replace(node.http.services.admission.rateTokens, { limitKey: (_caller, _class, count) => (counts.push(count), null) })
  await lines('GET a', ...Array<string>(250).fill('RPUSH list 1'))
  expect(counts).toEqual([1, 100, 100, 50])
})

test('a pipeline gets its turn although other requests never leave enough of the rate limit for all of it', async () => {
  const denial = { limit: 20, burst: 20, retryAfterMs: 1 }
  let takenCount = 0
  replace(node.http.services.admission.rateTokens, {
    limitKey: (_caller, _class, count) => (count > 1 ? denial : ((takenCount += count), null)),
  })
  expect((await lines(...Array<string>(20).fill('RPUSH list 1'))).at(-1)).toBe(20)
  expect(takenCount).toBe(20)
})

describe('if the cluster cannot be reached', () => {
  const cutOff = () => replace(node.http.services.transactions, { read: () => Promise.reject(insiError('NO_LEADER')) })

  test('the rest of a pipeline does not run, and the connection closes', async () => {
    cutOff()
    expect(await lines('GET a', 'SET a 1', 'LPUSH b 1', 'MULTI', 'INCR c', 'EXEC', 'PING')).toEqual(
      Array(7).fill(LOADING),
    )
    await client.ended()
    undoReplacement()
    expect(await (await node.connect(key)).line('DBSIZE')).toBe(0)
  })

  test.each(['AUTH', 'HELLO 3 AUTH default'])(
    'commands after %s are not told that a login is missing',
    async (login) => {
      const authenticate = () => Promise.reject(insiError('READ_TIMEOUT'))
      replace(node.http.services.authenticator, { authenticate })
      client = await RedisClient.open(node.port)
      expect(await lines(`${login} ${key}`, 'SELECT 1', 'GET a')).toEqual([LOADING, LOADING, LOADING])
      await client.ended()
    },
  )

  test('a FLUSHALL that cannot change the cache leaves the values too', async () => {
    await lines('SET a 1', 'SELECT 1', 'SET a 1')
    const { cacheGroup } = node.http.services
    const propose = cacheGroup.proposeHere.bind(cacheGroup)
    replace(cacheGroup, {
      proposeHere: (data) =>
        directTypeCode(data) === TYPE_CODES['commit.check'] ? Promise.reject(insiError('OVERLOADED')) : propose(data),
    })
    expect(await client.line('FLUSHALL')).toEqual(LOADING)
    expect(await (await node.connect(key)).line('GET a')).toBe('1')
  })

  test('replies over HTTP begin with TRYAGAIN', async () => {
    cutOff()
    const answer = await node.http.call('public', '/pipeline', { token: key, body: [['GET', 'a'], ['PING']] })
    expect(answer.json()).toMatchObject([{ error: expect.stringMatching(/^TRYAGAIN/) as string }, { result: 'PONG' }])
  })

  test('a blocked client is not told that the list is empty', async () => {
    const { transactions } = node.http.services
    const reads = [transactions.read.bind(transactions)]
    replace(transactions, {
      read: (...args) => reads.pop()?.(...args) ?? Promise.reject(insiError('NO_LEADER')),
    })
    expect(await client.line('BRPOP list 0.01')).toEqual(LOADING)
  })

  test.each([
    ['the wait does not count toward the time of a script', 60_000, 0],
    ['a slow script is not ended while it reads new keys', 1_000, 20],
  ])('%s', async (_name, waitMs, keyCount) => {
    let skippedMs = 0
    const slow = await RedisNode.start({
      engineOf: (clock) => {
        const every: typeof clock.every = (_, callback) => clock.every(1, callback)
        const threads = new Threads({ ...clock, every, monotonicMs: () => skippedMs })
        const late = (answer: Buffer) => ((skippedMs += waitMs), delay(clock, 2).then(() => answer))
        return {
          run: (batch, answer) => threads.run(batch, (one) => answer(one).then(late)),
          close: () => threads.close(),
        }
      },
    })
    try {
      const text = `for at = 1, ${keyCount} do redis.call("GET", ("k"):rep(20000) .. at) end return redis.call("INCR", "a")`
      expect(await (await slow.connect()).send('EVAL', text, 0)).toBe(1)
    } finally {
      await slow.stop()
    }
  })
})

test('a queue in a cache is a problem until its database is durable', async () => {
  const problems = async () =>
    (await node.http.services.problemsOfAll()).flatMap((one) => one.problems).filter(({ check }) => check === 'queues')
  await lines('BRPOP jobs 0.001', 'SELECT 1', 'LPUSH jobs 1', 'XREAD STREAMS news 0')
  expect(await problems()).toEqual([])
  await client.line('BRPOP jobs 1')
  expect(await problems()).toMatchObject([
    {
      text: expect.stringContaining('database 1') as string,
      cure: expect.stringContaining('cacheDatabases') as string,
    },
  ])
  await node.http.call('public', '/db/api/v1/settings/set', { token: key, body: { cache_databases: [] } })
  expect(await problems()).toEqual([])
})

test('Sentinel clients learn nothing before their login', async () => {
  const line = 'SENTINEL get-master-addr-by-name any'
  expect(await (await node.connect(null)).line(line)).toEqual(error(/^NOAUTH/))
  expect(await client.line(line)).toEqual(['127.0.0.1', String(node.port)])
})
