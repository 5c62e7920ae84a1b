// What the executor adds to scripts and transactions: all commands between MULTI and EXEC, lists of keys, and claims.
import { Redis } from 'ioredis'
import { InsiError } from '../../../src/base/errors.ts'
import { batchFormat } from '../../../src/executor/formats.ts'
import { Lua } from '../../../src/redis/lua/lua.ts'
import { ReplyWriter } from '../../../src/redis/protocol/reply-writer.ts'
import type { RedisClient, Reply } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { reusedThreads } from '../../support/nodes/reused-threads.ts'

let node: RedisNode
let key: string
let client: RedisClient
let batchCount = 0
let readsValues = false
/** Runs after each batch, before its commit. */
let afterBatch = async (): Promise<void> => {}
beforeAll(async () => {
  node = await RedisNode.start({
    engineOf: () => {
      const threads = reusedThreads()
      return {
        get readsValues() {
          return readsValues
        },
        run: async (batch, answer) => {
          batchCount += Number(batchFormat.decode(batch).requests.length > 0)
          const effects = await threads.run(batch, answer)
          await afterBatch()
          return effects
        },
        close: () => threads.close(),
      }
    },
  })
})
afterAll(() => node.stop())
beforeEach(async () => {
  key = await node.http.createKey()
  client = await node.connect(key)
  batchCount = 0
  afterBatch = async () => {}
})

const commandOf = (line: string | readonly string[]) => (typeof line === 'string' ? line.split(' ') : line)
const exec = async (...lines: readonly (string | readonly string[])[]): Promise<Reply | undefined> =>
  (await client.sendAll(['MULTI', ...lines, 'EXEC'].map(commandOf))).at(-1)

test('a script that follows a chain of 20 keys runs once', async () => {
  await client.send('MSET', ...Array.from({ length: 20 }, (_, at) => [`link${at}`, `link${at + 1}`]).flat())
  const text =
    'local key = "link0" for _ = 1, 20 do key = redis.call("GET", key) end redis.call("SET", "end", key) return key'
  expect([await client.send('EVAL', text, 0), batchCount]).toEqual(['link20', 1])
})

test('a script that has waited for a failed write to the database runs again, instead of getting its error', async () => {
  const { reader } = node.http.state
  const written = reader.written.bind(reader)
  readsValues = true
  reader.written = () => {
    ;[reader.written, readsValues] = [written, false]
    return Promise.reject(new InsiError('STORAGE_FAILED', 'The database failed'))
  }
  expect(await client.send('EVAL', 'return redis.call("INCR", "n")', 0)).toBe(1)
  expect(readsValues).toBe(false)
})

describe('the main thread', () => {
  const names = (count: number): string[] => Array.from({ length: count }, (_, at) => `member-${at}`)
  const fill = async (memberCount: number): Promise<void> => {
    // In several steps, the thread would ask the node for each page of the set again and again.
    await client.send('SADD', 'large', ...names(memberCount))
    await client.send('SET', 'bits', Buffer.alloc(100_000, 1))
    batchCount = 0
  }

  test('runs short commands, but no script', async () => {
    expect([await exec('LPUSH list a', 'HSET hash a 1', 'EXPIRE hash 100'), batchCount]).toEqual([[1, 1, 1], 0])
    expect([await exec('LPUSH list b', ['EVAL', 'return 7', '0']), batchCount]).toEqual([[2, 7], 1])
  })

  test.each([
    ['reads many members', ['SUNIONSTORE', 'copy', 'large'], 20_000],
    ['has many arguments', ['SADD', 'new', ...names(2_000)], 2_000],
    ['goes through a string many times', ['BITOP', 'OR', 'copy', ...Array<string>(100).fill('bits')], 100_000],
    ['lists keys', ['DBSIZE'], 3],
  ])('leaves a transaction that %s to a thread, which runs it once', async (_, command, reply) => {
    await fill(command.includes('large') ? 20_000 : 500)
    expect(await exec('RPUSH log 1', command)).toEqual([1, reply])
    expect(batchCount).toBeGreaterThan(0)
    expect(await client.line('LLEN log')).toBe(1)
  })

  const times = <Item>(count: number, ...items: Item[]): Item[] => Array.from({ length: count }, () => items).flat()

  test.each([
    ['pads missing strings', [['BITOP', 'OR', 'copy', 'bits', ...times(100, 'missing')]]],
    ['goes through many registers', times(100, ['PFCOUNT', 'missing'])],
    ['compares a pattern again and again', times(2, ['SSCAN', 'long', '0', 'MATCH', `*${'a'.repeat(1_000)}b`])],
    ['looks up many patterns', [['SORT', 'ones', ...times(100, 'GET', 'missing*')]]],
    ['changes many members', times(10, ['SUNIONSTORE', 'copy', 'short'])],
  ])('leaves a transaction that %s to a thread, although it reads little', async (_, commands) => {
    await client.send('SET', 'bits', Buffer.alloc(100_000, 1))
    await client.send('SADD', 'long', 'a'.repeat(3_000))
    await client.send('RPUSH', 'ones', ...times(500, '1'))
    await client.send('SADD', 'short', ...Array(500).keys())
    batchCount = 0
    expect(await exec('RPUSH log 1', ...commands)).toHaveLength(1 + commands.length)
    expect(batchCount).toBe(1)
  })

  test('lets the node do something else during a long pipeline', async () => {
    const { reader } = node.http.state
    const get = reader.get.bind(reader)
    let [readCount, mostCount] = [0, 0]
    reader.get = (...args) => {
      if (readCount === 0) setImmediate(() => (readCount = 0))
      mostCount = Math.max(mostCount, (readCount += 1))
      return get(...args)
    }
    const replies = await client
      .sendAll(names(1_000).map((one) => ['RPUSH', one, 'a']))
      .finally(() => (reader.get = get))
    expect([new Set(replies), batchCount]).toEqual([new Set([1]), 0])
    expect(mostCount).toBeGreaterThan(10)
    expect(mostCount).toBeLessThan(200)
  })
})

function replyOf(lua: Lua, text: string, argument = 0): string {
  const out = new ReplyWriter()
  lua.run(out, Buffer.from(text), { KEYS: [], ARGV: [Buffer.from(String(argument))] }, 1, () => null)
  return out.take().toString().replaceAll('\r\n', ' ').trim()
}

test('a script is compiled once for each tenant, and finds nothing of its last run', () => {
  const lua = new Lua()
  const run = () => replyOf(lua, 'math.n = (math.n or 0) + 1 return math.n')
  expect([run(), run(), lua.compileCount]).toEqual([':1', ':1', 1])
  lua.use(7)
  expect([run(), lua.compileCount]).toEqual([':1', 2])
})

test('a long script also finds nothing of its last run, or of others', () => {
  const lua = new Lua()
  const names = Array.from({ length: 500 }, (_, at) => `"name${at}"`)
  const long = `local t = {${names.join()}} t[1] = t[1] .. ("x"):rep(ARGV[1]) math.n = (math.n or 0) + 1 return {#t[1], t[500], math.n}`
  for (const size of [0, 2_000_000, 1, 300_000]) {
    expect(replyOf(lua, long, size)).toBe(`*3 :${5 + size} $7 name499 :1`)
    expect(replyOf(lua, 'local t = {} for n = 1, 50000 do t[n] = {n} end return #t')).toBe(':50000')
  }
})

test.each([0, 1])('in database %d, a writer that always gets in the way has to wait', async (number) => {
  const writer = await node.connect(key)
  for (const one of [client, writer]) await one.send('SELECT', number)
  const writes: Promise<Reply>[] = []
  afterBatch = async () => {
    const write = writer.line('INCR hot')
    writes.push(write)
    // Later ones are only answered after the script.
    if (batchCount === 1) await write
  }
  const text = 'redis.call("SET", "copy", redis.call("GET", "hot") or 0) return redis.call("GET", "copy")'
  expect([await client.send('EVAL', text, 0), batchCount]).toEqual(['1', 2])
  expect(await Promise.all(writes)).toEqual([1, 2])
})

test.each([
  { what: 'is only sent to the log once', readCount: 0, expectedCount: 1 },
  { what: 'is left to the log if it has read very many keys', readCount: 3_000, expectedCount: 2 },
])('a script that already conflicts with a write $what', async ({ expectedCount, readCount }) => {
  const writer = await node.connect(key)
  afterBatch = async () => void (batchCount === 1 && (await writer.line('SET n 10')))
  const { transactions } = node.http.services
  const commit = transactions.commit.bind(transactions)
  let commitCount = 0
  transactions.commit = (...args) => ((commitCount += 1), commit(...args))
  const script = 'for at = 1, tonumber(ARGV[1]) do redis.call("GET", at) end return redis.call("INCR", "n")'
  const reply = await client.send('EVAL', script, 0, readCount)
  transactions.commit = commit
  expect([reply, batchCount, commitCount]).toEqual([11, 2, expectedCount])
})

test.each([0, 1])('in database %d, no key appears between a list and its commit', async (number) => {
  const writer = await node.connect(key)
  for (const one of [client, writer]) await one.send('SELECT', number)
  const { claims } = node.http.services
  const waitOf = claims.waitOf.bind(claims)
  let write: Promise<Reply> | undefined
  afterBatch = () =>
    new Promise((resolve) => {
      claims.waitOf = (data) => {
        const wait = waitOf(data)
        if (wait !== undefined) resolve()
        return wait
      }
      write = writer.line('SET late 1')
    })
  expect(await exec('DBSIZE', 'SET first 1')).toEqual([0, 'OK'])
  claims.waitOf = waitOf
  expect(await write).toBe('OK')
})

test('a script over the quota does not fail its neighbors', async () => {
  const body = { api_key: key, limits: { bytes_on_disk: 1_000 } }
  await node.http.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
  const set = (name: string, sizeBytes: number) => [
    'EVAL',
    'return redis.call("SET", KEYS[1], ("x"):rep(ARGV[1]))',
    1,
    name,
    sizeBytes,
  ]
  const replies = await client.sendAll([set('a', 1), set('b', 2_000), set('c', 1), ['DBSIZE']])
  expect(replies).toMatchObject(['OK', { message: expect.stringMatching(/^OOM/) as string }, 'OK', 2])
})

test('everything works between MULTI and EXEC', async () => {
  const text = 'return redis.call("INCR", KEYS[1])'
  const hash = await (await node.connect()).send('SCRIPT', 'LOAD', text)
  const subscriber = await node.connect(key)
  await subscriber.line('SUBSCRIBE news')
  expect(
    await exec(
      ['SCRIPT', 'LOAD', text],
      `EVALSHA ${hash as string} 1 n`,
      'EVALSHA 00 0',
      'MSETNX n 5 m 5',
      'SELECT 1',
      ['EVAL', text, '1', 'n'],
      'INCRBY n x',
      'KEYS *',
      'SELECT 7',
      'DBSIZE',
      'CLIENT SETNAME me',
      'PUBLISH news 1',
      'SET last 1',
    ),
  ).toEqual([
    hash,
    1,
    new Error('NOSCRIPT No matching script.'),
    0,
    'OK',
    1,
    new Error('ERR value is not an integer or out of range'),
    ['n'],
    'OK',
    0,
    'OK',
    1,
    'OK',
  ])
  expect(
    await client.sendAll([
      ['KEYS', '*'],
      ['CLIENT', 'GETNAME'],
    ]),
  ).toEqual([['last'], 'me'])
})

test('a transaction with a script does nothing if a watched key has changed', async () => {
  const script = ['EVAL', 'return redis.call("INCR", "n")', '0']
  await client.line('WATCH a')
  await (await node.connect(key)).line('SET a 1')
  expect(await exec(script)).toBeNull()
  await client.line('WATCH a b')
  expect(await exec(script)).toEqual([1])
})

test('after a SELECT that fails, the rest of a transaction changes nothing', async () => {
  await client.line('SET a 1')
  expect(await exec('SELECT 16', 'FLUSHDB', 'DEL a')).toEqual(Array(3).fill(expect.any(Error)))
  expect(
    await client.sendAll([
      ['SELECT', 0],
      ['GET', 'a'],
    ]),
  ).toEqual(['OK', '1'])
})

test('lists see the changes of their own transaction', async () => {
  await client.line('MSET a 1 b 1')
  expect(
    await exec('DEL a', 'SET c 1', 'SET b 2', 'DBSIZE', 'SCAN 0', 'FLUSHALL', 'RANDOMKEY', 'SET d 1', 'RANDOMKEY'),
  ).toEqual([1, 'OK', 'OK', 2, ['0', ['b', 'c']], 'OK', null, 'OK', 'd'])
  expect(await client.line('KEYS *')).toEqual(['d'])
})

test('a script deletes by pattern, page by page', async () => {
  await client.send('MSET', 'kept', 1, ...Array.from({ length: 9_000 }, (_, at) => [`old:${at}`, 1]).flat())
  const text = `local cursor, count = '0', 0
    repeat
      local page = redis.call('SCAN', cursor, 'MATCH', ARGV[1], 'COUNT', 1000)
      cursor = page[1]
      if #page[2] > 0 then count = count + redis.call('DEL', unpack(page[2])) end
    until cursor == '0'
    return count`
  expect([await client.send('EVAL', text, 0, 'old:*'), await client.line('KEYS *')]).toEqual([9_000, ['kept']])
})

test('lists in scripts obey the restrictions of the API key', async () => {
  await client.line('MSET own:a 1 other 1')
  const connect = async (permissions: readonly string[]): Promise<RedisClient> => {
    const body = { name: permissions.join('-'), permissions, key_prefixes: ['own:'] }
    const created = await node.http.call('public', '/db/api/v1/keys/create', { token: key, body })
    return node.connect((created.json() as { readonly key: string }).key)
  }
  const [reader, writer] = [await connect(['read']), await connect(['write'])]
  const call = (name: string, ...args: readonly string[]) => [
    'EVAL',
    'return redis.pcall(unpack(ARGV))',
    0,
    name,
    ...args,
  ]
  const refused = { message: expect.stringMatching(/^NOPERM/) as string }
  expect(await reader.sendAll([call('KEYS', '*'), call('DBSIZE'), call('FLUSHDB')])).toMatchObject([
    ['own:a'],
    1,
    refused,
  ])
  expect(await writer.sendAll([call('KEYS', '*'), call('FLUSHDB')])).toMatchObject([refused, 'OK'])
  expect(await client.line('KEYS *')).toEqual(['other'])
})

test('ioredis runs its own commands in a transaction', async () => {
  const redis = new Redis(`redis://:${key}@127.0.0.1:${node.port}/5`)
  try {
    expect(await redis.multi().set('a', 1).eval('return redis.call("INCR", KEYS[1])', 1, 'a').exec()).toEqual([
      [null, 'OK'],
      [null, 2],
    ])
  } finally {
    redis.disconnect()
  }
})

test('a script cannot multiply a long text by passing it many times', async () => {
  const text = 'local s, t = ("x"):rep(1e6), {} for i = 1, 300 do t[i] = s end return redis.call("DEL", unpack(t))'
  expect(await client.send('EVAL', text, 0)).toMatchObject({
    message: expect.stringContaining('too much memory') as string,
  })
})

test('a script that is ended undoes its whole transaction', async () => {
  const script = (end: string) => ['EVAL', `redis.call("INCR", "n") redis.call("INCR", "n") ${end}`, '0']
  expect(await exec('INCR n', script(''), script('string.rep("x", 1e9)'), 'GET n')).toBeInstanceOf(Error)
  expect(await client.line('GET n')).toBeNull()
})

test('the replies about the connection have a limit in a transaction', async () => {
  await client.send('CLIENT', 'SETNAME', 'x'.repeat(100))
  for (let count = 0; count < 10; count += 1) await node.connect(key)
  const replies = (await exec(...Array.from({ length: 8_000 }, () => 'CLIENT LIST'), 'INCR n')) as unknown[]
  const tooLarge = new Error('ERR the replies of the transaction are too large. The limit is 4194304 bytes')
  expect([replies[0], ...replies.slice(-2)]).toEqual([expect.any(String), tooLarge, 1])
  expect(replies.find((one) => one instanceof Error)?.message).toContain('(4 MiB). It cannot be raised.')
})

test('HELLO in a transaction changes the protocol of the replies after it', async () => {
  const script = ['EVAL', 'return {{map = {a = false}}, "_\\r\\n", {ok = "fine"}}', '0']
  const other = [
    'EVAL',
    'return {{double = 1.5}, {set = {7}}, {verbatim_string = {format = "txt", string = "a"}}}',
    '0',
  ]
  expect(await exec(script, other, `HELLO 3 AUTH default ${key}`, script)).toEqual([
    [['a', null], '_\r\n', 'fine'],
    ['1.5', [1], 'a'],
    expect.any(Map),
    [new Map([['a', null]]), '_\r\n', 'fine'],
  ])
})

test('AUTH works in a transaction, but no command can follow a change of the key', async () => {
  const wrong = expect.objectContaining({ message: expect.stringMatching(/^WRONGPASS/) as string }) as Error
  expect(await exec(`AUTH ${key}`, 'INCR a', 'AUTH wrong', 'INCR a')).toEqual(['OK', 1, wrong, 2])
  const other = await node.http.createKey()
  for (const login of [`AUTH ${other}`, `HELLO 2 AUTH default ${other}`])
    expect(await exec('INCR a', login, 'INCR a')).toMatchObject({
      message: expect.stringMatching(/^EXECABORT/) as string,
    })
  expect(await exec('INCR a', `AUTH ${other}`)).toEqual([3, 'OK'])
  expect(await client.line('GET a')).toBeNull()
})

test('a transaction that subscribes gets what it publishes afterward, after its reply', async () => {
  expect(await exec('PUBLISH c early', 'SUBSCRIBE c', 'PUBLISH c own')).toEqual([0, ['subscribe', 'c', 1], 1])
  await (await node.connect(key)).line('PUBLISH c last')
  await eventually('the last message has arrived', () => client.others[1])
  expect(client.others).toEqual(['own', 'last'].map((text) => ['message', 'c', text]))
})
