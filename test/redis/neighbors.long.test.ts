// What one client does must not hold up or mislead another one, whatever route its commands take.
import type { RedisClient } from '../support/connections/redis-client.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import { reusedThreads } from '../support/nodes/reused-threads.ts'

let node: RedisNode
let key: string
let client: RedisClient
/** Runs once, after the next question of a batch has been answered. */
let afterQuestion: (() => Promise<unknown>) | undefined
beforeAll(async () => {
  node = await RedisNode.start({
    config: 'cache:\n  standard-ttl: 1h\n',
    engineOf: () => {
      const threads = reusedThreads()
      const interrupted = async (answer: Buffer): Promise<Buffer> => {
        const work = afterQuestion
        afterQuestion = undefined
        await work?.()
        return answer
      }
      return {
        run: (batch, answer, pool) => threads.run(batch, (question) => answer(question).then(interrupted), pool),
        close: () => threads.close(),
      }
    },
  })
})
afterAll(() => node.stop())

const times = <Item>(count: number, itemAt: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => itemAt(at))
const lines = (one: RedisClient, ...all: readonly string[]) => one.sendAll(all.map((line) => line.split(' ')))

describe.each([0, 1])('in database %d', (number) => {
  async function connect(token: string, database = number): Promise<RedisClient> {
    const one = await node.connect(token)
    await one.send('SELECT', database)
    return one
  }
  beforeEach(async () => {
    key = await node.http.createKey()
    client = await connect(key)
  })

  test('writers go on while a reader runs a script, which sees one state', async () => {
    const created = await node.http.call('public', '/db/api/v1/keys/create', {
      token: key,
      body: { name: 'reader', permissions: ['read'] },
    })
    const reader = await connect((created.json() as { key: string }).key)
    await client.line('SET a old')
    afterQuestion = () => lines(client, 'SET a new', 'READONLY', 'LPUSH jobs 1')
    const text = 'return {redis.call("DBSIZE"), redis.call("GET", "a"), redis.call("KEYS", "*")}'
    expect(await reader.send('EVAL', text, 0)).toEqual([1, 'old', ['a']])
    expect(await reader.send('EVAL', text, 0)).toEqual([2, 'new', ['a', 'jobs']])
  })

  test('the other space goes on while a script has claimed all keys', async () => {
    const other = await connect(key, 1 - number)
    afterQuestion = () => lines(other, 'SET a 1', 'READONLY', 'LPUSH jobs 1')
    expect(await client.send('EVAL', 'return redis.call("SET", "n", redis.call("DBSIZE"))', 0)).toBe('OK')
    expect(await other.line('DBSIZE')).toBe(2)
  })

  test('a mixed pipeline needs few batches', async () => {
    const before = node.http.state.appliedIndex
    const replies = await lines(client, ...times(100, (at) => ['INCR n', `SADD set ${at}`, 'SCARD set']).flat())
    expect(replies).toEqual(times(100, (at) => [at + 1, 1, at + 1]).flat())
    expect(node.http.state.appliedIndex - before).toBeLessThan(10)
  })

  test('a read that is too large for a job keeps its place in a pipeline', async () => {
    for (const name of 'abcdef') await client.send('HSET', 'hash', name, 'x'.repeat(1_000_000))
    const replies = await lines(client, 'HSET hash g 1', 'HVALS hash', 'DEL hash', 'HLEN hash')
    expect(replies.map((one) => (Array.isArray(one) ? one.length : one))).toEqual([1, 7, 1, 0])
  })

  test.each([[['SET a 1', 'DEL a']], [['SADD a 1', 'SREM a 1']], [['MULTI', 'LPUSH a 1', 'LPOP a', 'EXEC']]])(
    'WATCH notices %j',
    async (changes) => {
      const other = await connect(key)
      const after = async (commands: readonly string[]) => {
        await client.line('WATCH a b')
        await lines(other, ...commands)
        return (await lines(client, 'MULTI', 'INCR n', 'EXEC')).at(-1)
      }
      expect([await after(changes), await after(['DEL a', 'SREM a 1'])]).toEqual([null, [1]])
    },
  )

  test('WATCH takes only a snapshot of its own space for a change', async () => {
    const replies = []
    for (const space of ['value', 'cache'] as const) {
      await client.line('WATCH none')
      node.http.services.missingKeys.onApplied(space, [{ type: 'installed', index: 1 }])
      replies.push((await lines(client, 'MULTI', 'PING', 'EXEC')).at(-1))
    }
    expect([replies[number], replies[1 - number]]).toEqual([null, ['PONG']])
  })

  test('a transaction can append to more data than a job can write', async () => {
    for (let at = 0; at < 6; at += 1) await client.send('SET', at, 'x'.repeat(1_000_000))
    expect((await lines(client, 'MULTI', ...times(6, (at) => `APPEND ${at} x`), 'EXEC')).at(-1)).toEqual(
      times(6, () => 1_000_001),
    )
  })

  test.each(['APPEND a x', 'SETRANGE a 1 x', 'INCRBYFLOAT a 1.5', 'SET a 1 KEEPTTL'])(
    '%s gives only a new key the standard TTL',
    async (line) => {
      const replies = await lines(client, line, 'PERSIST a', line, 'TTL a')
      expect([replies[1], replies[3]]).toEqual([number, -1])
    },
  )

  test('a key that a transaction deletes and creates again is new', async () => {
    expect((await lines(client, 'SET a 1', 'MULTI', 'DEL a', 'APPEND a x', 'EXEC', 'PERSIST a')).at(-1)).toBe(number)
  })

  test('the messages of a script count as events, and its flush is in the audit log', async () => {
    const { rateTokens } = node.http.services.admission
    const limitKey = rateTokens.limitKey.bind(rateTokens)
    const counts = { data: 0, events: 0 }
    rateTokens.limitKey = (caller, rateClass, count) => (
      (counts[rateClass] += count),
      limitKey(caller, rateClass, count)
    )
    await client.send('EVAL', 'for at = 1, 5 do redis.call("PUBLISH", "news", at) end', 0)
    rateTokens.limitKey = limitKey
    expect(counts).toEqual({ data: 1, events: 5 })
    await lines(client, 'SET a 1', 'MULTI', 'FLUSHDB', `AUTH ${ROOT_KEY}`, 'EXEC')
    const audit = await node.http.call('private', '/db/api/v1/admin/audit?limit=1', { token: ROOT_KEY })
    expect(audit.json()).toMatchObject({
      records: [{ action: 'values.delete', by: { kind: 'entity' }, details: { db: number } }],
    })
  })
})

test('a cursor outlasts the scans of another tenant, and long scans of its own', async () => {
  const { questions } = node.service
  const remember = (tenantId: number): number =>
    questions.remember({ tenantId, space: 'value', after: Buffer.from('a') })
  const cursor = remember(1)
  for (let count = 0; count < 30_000; count += 1) remember(2)
  for (let count = 0; count < 30_000; count += 1) await questions.bookmarkOf(remember(1))
  expect(await questions.bookmarkOf(cursor)).toMatchObject({ tenantId: 1 })
})
