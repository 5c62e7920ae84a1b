// Lua scripts. The replies and errors are those of Valkey 9.1, unless a test says otherwise.
import { ReplyWriter } from '../../src/redis/protocol/reply-writer.ts'
import { Lua } from '../../src/redis/lua/lua.ts'
import { replaceMethod } from '../sim/replace-method.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import type { RedisClient, Reply } from '../support/connections/redis-client.ts'
import { useSteadyTime } from '../support/steady-time.ts'

useSteadyTime()

const lua = new Lua()
let node: RedisNode
let key: string
let client: RedisClient
beforeAll(async () => {
  node = await RedisNode.start({ config: 'limits: { commandMemory: 64MiB }' })
  key = await node.http.createKey()
  client = await node.connect(key)
})
afterAll(() => node.stop())

const run = (text: string, ...args: readonly (string | number)[]): Promise<Reply> =>
  client.send('EVAL', text, ...(args.length > 0 ? args : [0]))

test.each([
  ['{double = 1e100}', '$6 1e+100', ',1e+100'],
  ['{{double = -1/0}, {double = tonumber("-0")}, {double = "1"}}', '*3 $4 -inf $2 -0 *0', '*3 ,-inf ,-0 *0'],
  ['{big_number = "1\\n2"}', '$3 1 2', '(1 2'],
  ['{verbatim_string = {format = "md", string = "hi"}}', '$2 hi', '=6 md :hi'],
  ['{map = {7, {map = {[{1}] = false}}}}', '*4 :1 :7 :2 *2 *1 :1 $-1', '%2 :1 :7 :2 %1 *1 :1 _'],
  ['{set = {a = false}}', '*1 $1 a', '~1 $1 a'],
])('%s has its own type in RESP3', (text, ...expected) => {
  const replies = ([2, 3] as const).map((version) => {
    const out = Object.assign(new ReplyWriter(), { version })
    lua.run(out, Buffer.from(`return ${text}`), { KEYS: [], ARGV: [] }, 1, () => null)
    return out.take().toString().replaceAll('\r\n', ' ').trim()
  })
  expect(replies).toEqual(expected)
})

test('a map cannot contain itself', async () => {
  expect(await run('local t = {} t.map = {t} return t')).toEqual(new Error('ERR reached lua stack limit'))
})

test.each<readonly [string, Reply]>([
  ['return {1, 2.9, "a", false, true, nil, 5}', [1, 2, 'a', null, 1]],
  ['return {1, {ok = "a"}, {err = "b"}, 3.99, -3.99}', [1, 'a', new Error('b'), 3, -3]],
  ['return redis.status_reply("FINE")', 'FINE'],
  ['return redis.error_reply("MY error")', new Error('MY error')],
  ['return redis.call("GET", "missing") == false', 1],
  ['return redis.call("SET", "a", 1).ok', 'OK'],
  ['redis.call("SET", "a", 1/4) return redis.call("GET", "a")', '0.25'],
  ['redis.call("SET", "a", 1e20) return redis.call("GET", "a")', '1e+20'],
  ['redis.call("MSET", "a", 1, "b", 2) return redis.call("MGET", "a", "b", "missing")', ['1', '2', null]],
  ['redis.call("SET", "a", 1) return {redis.call("MSETNX", "a", 5, "c", 5), redis.call("EXISTS", "c")}', [0, 0]],
  ['return {redis.call("INCRBY", "n", 5), redis.call("DECR", "n"), redis.call("DEL", "n", "m")}', [5, 4, 1]],
  ['redis.call("SET", "t", 1, "PX", 90000) return redis.call("PTTL", "t")', 90_000],
  ['redis.call("SET", "a", 1) return redis.call("TTL", "a")', -1],
  [
    'redis.call("SETEX", "t", 90, 1) redis.call("RENAME", "t", "u") return {redis.call("EXISTS", "t"), redis.call("PTTL", "u") > 0}',
    [0, 1],
  ],
  ['redis.call("SET", "a", 1) redis.call("SELECT", 1) return redis.call("GET", "a")', null],
  ['return redis.sha1hex("")', 'da39a3ee5e6b4b0d3255bfef95601890afd80709'],
  ['return redis.sha1hex(1)', '356a192b7913b04c54574d18c28d46e6395428ab'],
  ['return redis.error_reply("-MY error")', new Error('MY error')],
  [
    'return string.format("%d %i %-14d| %015d %x %s%%", 1735e9, -2^40 - 0.5, 2^40, 2^40, 2^31, "a")',
    '1735000000000 -1099511627776 1099511627776 | 001099511627776 80000000 a%',
  ],
  ['return redis.pcall("INCR", "u", "b").err', 'ERR Wrong number of args calling command from script'],
  ['return redis.call("MULTI")', new Error("ERR scripts cannot call the command 'MULTI' (user_script:1)")],
  ['return redis.call({})', new Error('ERR Command arguments must be strings or integers (user_script:1)')],
  ['error(select(2, pcall(redis.call, "MULTI")), 0)', new Error("ERR ERR scripts cannot call the command 'MULTI'")],
  ['return string.format("%.14d", -2^40)', '-01099511627776'],
  ['error(redis.pcall("MULTI"))', new Error("ERR scripts cannot call the command 'MULTI'")],
  [
    'local ok, reason = pcall(redis.call, "INCRBY", "a", "b") return "failed: " .. reason',
    'failed: ERR value is not an integer or out of range',
  ],
  ['return {select(2, pcall(error, {code = 5})).code, select("#", pcall(unpack, {1}, 1, 3))}', [5, 4]],
  [
    'return {tonumber("ffffffffff", 16), tonumber(" 0x10 ", 16), tonumber("zzzzzzzz", 36), tonumber("2", 2)}',
    [2 ** 40 - 1, 16, 36 ** 8 - 1],
  ],
  [
    'return {redis.call("ECHO", 2^62), redis.call("ECHO", -1/0), redis.call("ECHO", 1.25e-5)}',
    ['4611686018427387904', '-inf', '1.25e-5'],
  ],
  ['error("boom")', new Error('ERR user_script:1: boom')],
  ['x = 1', new Error('ERR user_script:1: Attempt to modify a readonly table')],
  ['return x', new Error("ERR user_script:1: Script attempted to access nonexistent global variable 'x'")],
  ['local x =', new Error("ERR Error compiling script (new function): user_script:1: unexpected symbol near '<eof>'")],
  ['#!lua flags=no-writes\nreturn 1', 1],
  // Only Insi accepts this flag.
  ['#!lua flags=allow-key-locking\nreturn 1', 1],
  ['#!lua flags=odd\nreturn 1', new Error('ERR Unexpected flag in script shebang: odd')],
  ['return os.execute', null],
  ['print("a") return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}', ['7.4.0', 0x07_04_00]],
  [
    'return {bit.band(7, 14, -1), bit.lshift(1, 31), bit.rshift(-1, 28), bit.tohex(2^32 + 255, -4)}',
    [6, -(2 ** 31), 15, '00FF'],
  ],
  ['return cmsgpack.pack({1, -33, "a", {b = true}}, 0.5)', Buffer.from('9401d0dfa16181a162c3ca3f000000', 'hex')],
  ['return {cmsgpack.unpack(cmsgpack.pack({2^40, {-70000}}, "a"))}', [[2 ** 40, [-70_000]], 'a']],
  ['return {cmsgpack.unpack_one(cmsgpack.pack(1, 2, 3), 1)}', [2, 2]],
  ['return {pcall(cmsgpack.unpack, string.char(0xdd, 255, 255, 255, 255))}', [null, 'Missing bytes in input.']],
  ['return struct.pack(">hs<I3", -2, "a", 258)', Buffer.from('fffe6100020100', 'hex')],
  ['return {struct.unpack("dLc0", struct.pack("dLc0", 7, 3, "abc"))}', [7, 'abc', 20]],
  ['return string.char(0, 255)', Buffer.from([0, 255])],
  ['return type(loadstring(string.dump(function() end)))', 'nil'],
  ['return type(load(coroutine.wrap(function() coroutine.yield(string.dump(function() end)) end)))', 'nil'],
  ['return load(coroutine.wrap(function() coroutine.yield("return") coroutine.yield(" 5") end))()', 5],
])('%s', async (text, reply) => {
  expect(await run(text)).toEqual(reply)
})

test.each<readonly [string, Reply]>([
  ['{"a":[1,2.5,-3e2,null,true,false],"b":{"c":"x\\/y"}}', '{"a":[1,2.5,-300,null,true,false],"b":{"c":"x\\/y"}}'],
  ['"\\u00e9 \\ud83d\\ude00 \\n12ab \\\\u0041 \\u0001"', '"é 😀 \\n12ab \\\\u0041 \\u0001"'],
  [' [ ] ', '{}'],
  ['1735000000000', '1735000000000'],
  ['[1,]', new Error('ERR Expected value but found invalid token at character 4')],
  ['{"a" 1}', new Error('ERR Expected colon but found invalid token at character 6')],
  ['[1] 2', new Error('ERR Expected the end but found invalid token at character 5')],
  ['', new Error('ERR Expected value but found invalid token at character 1')],
])('cjson with %s', async (text, reply) => {
  const copy = `local value = cjson.decode(ARGV[1])
    if type(value) == 'table' and value.b then return '{"a":' .. cjson.encode(value.a) .. ',"b":' .. cjson.encode(value.b) .. '}' end
    return cjson.encode(value)`
  expect(await run(copy, 0, text)).toEqual(reply)
})

test.each<readonly [string, string]>([
  ['{[3] = 1}', '[null,null,1]'],
  ['{[20] = 1}', 'Cannot serialise table: excessively sparse array'],
  ['{[1.5] = cjson.null}', '{"1.5":null}'],
  ['0 / 0', 'Cannot serialise number: must not be NaN or Inf'],
  ['io', "user_script:1: Script attempted to access nonexistent global variable 'io'"],
  ['type', 'Cannot serialise function: type not supported'],
])('cjson.encode(%s)', async (value, text) => {
  const reply = await run(`return cjson.encode(${value})`)
  expect(reply).toEqual(/^[[{]/.test(text) ? text : new Error(`ERR ${text}`))
})

test('cjson.decode takes no steps for each value', async () => {
  const json = JSON.stringify(Array.from({ length: 33_000 }, (_, at) => ({ id: at })))
  expect(await run('return cjson.decode(ARGV[1])[33000].id', 0, json)).toBe(32_999)
})

test.each<readonly [string, string]>([
  ['local a = ("x"):rep(1e6) for i = 1, 10 do a = {a, a} end cjson.encode(a)', 'too much memory'],
  ['local a = ("x"):rep(1e6) for i = 1, 10 do a = {a, a} end cmsgpack.pack(a)', 'too much memory'],
  ['local a = {} a[1] = a cjson.encode(a)', 'excessive nesting'],
  ['cjson.decode(("["):rep(1e5))', 'too many nested'],
  ['cmsgpack.unpack(string.char(0x91):rep(1e5))', 'Too many nested'],
  ['cmsgpack.unpack(("1"):rep(1e5))', 'stack overflow'],
  ['struct.unpack(("b"):rep(1e5), ("1"):rep(1e5))', 'stack overflow'],
])('libraries have limits: %s', async (text, reason) => {
  expect(await run(text)).toMatchObject({ message: expect.stringContaining(reason) as string })
})

test('random numbers differ each time, and can be part of a key', async () => {
  const text = 'local key = "random:" .. math.random(1e9) redis.call("INCR", key) return key'
  const keys = [await run(text), ...(await Promise.all([run(text), run(text)]))]
  expect(new Set(keys).size).toBe(3)
  expect(await client.send('MGET', ...keys.map(String))).toEqual(['1', '1', '1'])
})

test('SCRIPT LOAD compiles a script, but does not run it', async () => {
  expect(await client.send('SCRIPT', 'LOAD', 'return (')).toEqual(
    new Error("ERR Error compiling script (new function): user_script:1: unexpected symbol near '<eof>'"),
  )
  expect(await client.send('SCRIPT', 'LOAD', '#!lua\nerror("boom")')).toMatch(/^[\da-f]{40}$/)
})

test('KEYS and ARGV', async () => {
  expect(await run('return {KEYS[1], KEYS[2], ARGV[1], #ARGV}', 2, 'a', 'b', 'c')).toEqual(['a', 'b', 'c', 1])
  expect(await run('return 1', 5, 'a')).toEqual(new Error("ERR Number of keys can't be greater than number of args"))
})

test('changes before an error are kept, as in Redis', async () => {
  await client.line('SET text abc')
  const reply = await run('redis.call("SET", "kept", 1) redis.call("INCR", "text")')
  expect(reply).toEqual(new Error('ERR value is not an integer or out of range (user_script:1)'))
  expect(await client.line('GET kept')).toBe('1')
})

test('scripts that were loaded or have run are found by their hash until SCRIPT FLUSH', async () => {
  const hash = (await client.send('SCRIPT', 'LOAD', 'return ARGV[1]')) as string
  expect(await client.send('EVALSHA', hash.toUpperCase(), 0, 'x')).toBe('x')
  expect(await client.send('SCRIPT', 'EXISTS', hash, 'abc')).toEqual([1, 0])
  const other = await node.connect()
  const unknown = new Error('NOSCRIPT No matching script.')
  expect(await other.send('EVALSHA', hash, 0)).toEqual(unknown)
  expect(await client.send('SCRIPT', 'FLUSH')).toBe('OK')
  expect(await client.send('EVALSHA', hash, 0)).toEqual(unknown)
})

test('SCRIPT EXISTS asks other nodes for one script at a time', async () => {
  const { channel } = node.http.replicator
  const { ask, otherAddresses } = channel
  let running = 0
  const counts: number[] = []
  channel.otherAddresses = () => ['other']
  channel.ask = async (_address, request) => {
    // The cache and regular tasks also ask other nodes.
    if (request.type !== 'redis' || !request.json.startsWith('{"script"')) return null
    running += 1
    counts.push(running)
    await new Promise((resolve) => setImmediate(resolve))
    running -= 1
    return null
  }
  expect(await client.line('SCRIPT EXISTS a b c')).toEqual([0, 0, 0])
  Object.assign(channel, { ask, otherAddresses })
  expect(counts).toEqual([1, 1, 1])
})

test('read-only scripts cannot write', async () => {
  const refused = new Error('ERR Write commands are not allowed from read-only scripts. (user_script:1)')
  expect(await client.send('EVAL_RO', 'return redis.call("SET", "a", 1)', 0)).toEqual(refused)
  expect(await client.send('EVAL_RO', 'return redis.call("EXISTS", "none")', 0)).toBe(0)
})

test('reading several keys takes no commit', async () => {
  const { reader } = node.http.parts
  const before = reader.appliedIndex
  expect(await run('return redis.call("MGET", "none", "nothing")')).toEqual([null, null])
  expect(reader.appliedIndex).toBe(before)
})

test('scripts that arrive together see the changes of those before them', async () => {
  const text = 'return redis.call("INCR", KEYS[1])'
  const clients = await Promise.all(Array.from({ length: 16 }, () => node.connect(key)))
  const replies = await Promise.all(
    clients.flatMap((one) => Array.from({ length: 10 }, () => one.send('EVAL', text, 1, 'together'))),
  )
  expect(replies.toSorted((a, b) => Number(a) - Number(b))).toEqual(Array.from({ length: 160 }, (_, at) => at + 1))
})

test('scripts of different databases do not share a commit', async () => {
  const { transactions } = node.http.services
  const commit = transactions.commit.bind(transactions)
  const spaces: string[] = []
  transactions.commit = (caller, operations, ...more) => {
    spaces.push([...new Set(operations.map((one) => ('space' in one ? one.space : '')))].join())
    return commit(caller, operations, ...more)
  }
  const other = await node.connect(key)
  await other.line('SELECT 1')
  await Promise.all([client, other].map((one) => one.send('EVAL', 'return redis.call("INCR", "both")', 0)))
  transactions.commit = commit
  expect(new Set(spaces)).toEqual(new Set(['cache', 'value']))
})

test('a script that loses against other writers runs again', async () => {
  const other = await node.connect(key)
  const script = 'local n = tonumber(redis.call("GET", KEYS[1]) or 0) redis.call("SET", KEYS[1], n + 1) return n'
  const work = Array.from({ length: 100 }, () => [other.line('INCR raced'), run(script, 1, 'raced')]).flat()
  await Promise.all(work)
  expect(await client.line('GET raced')).toBe('200')
})

test('a key can do with scripts only what it can do without them', async () => {
  const body = { name: 'test', permissions: ['read', 'write'], key_prefixes: ['own:'] }
  const created = await node.http.call('public', '/db/api/v1/keys/create', { token: key, body })
  const limited = await node.connect((created.json() as { readonly key: string }).key)
  expect(await limited.send('EVAL', 'return redis.call("SET", "own:a", 1)', 0)).toBe('OK')
  expect(await limited.send('EVAL', 'return redis.call("GET", "a")', 0)).toEqual(
    new Error('NOPERM This client can only use keys that start with "own:" (user_script:1)'),
  )
})

test('quotas and rate limits apply to what a script does', async () => {
  const limited = await node.http.createKey()
  const body = { api_key: limited, limits: { bytes_on_disk: 1_000 } }
  const answer = await node.http.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
  expect(answer.status).toBe(200)
  const { rateTokens } = node.http.services.admission
  const limitKey = rateTokens.limitKey.bind(rateTokens)
  const counts: number[] = []
  rateTokens.limitKey = (caller, rateClass, count) => {
    counts.push(count)
    return limitKey(caller, rateClass, count)
  }
  const other = await node.connect(limited)
  const text = 'redis.call("SET", "small", 1) redis.call("SET", "large", ("x"):rep(2000)) return 1'
  expect(await other.send('EVAL', text, 2, 'small', 'large')).toMatchObject({
    message: expect.stringMatching(/^OOM /) as string,
  })
  expect(await other.line('GET small')).toBeNull()
  counts.length = 0
  await other.send('EVAL', 'for i = 1, 5 do redis.call("INCR", KEYS[1]) end', 1, 'n')
  await other.line('PING')
  rateTokens.limitKey = limitKey
  expect(counts).toEqual([1, 4])
})

test('a script that only publishes fails if the event was not stored', async () => {
  const limited = await node.http.createKey()
  const body = { api_key: limited, limits: { events_emitted: 0 } }
  await node.http.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
  const other = await node.connect(limited)
  expect(await other.send('EVAL', 'return redis.call("PUBLISH", "news", 1)', 0)).toBeInstanceOf(Error)
})

test('if the key is deleted while scripts wait for a rate limit, each still has a reply', async () => {
  const body = { name: 'slow', permissions: ['read'], requests_per_second: 1 }
  const created = await node.http.call('public', '/db/api/v1/keys/create', { token: key, body })
  const { key: slowKey } = created.json() as { readonly key: string }
  const slow = await node.connect(slowKey)
  const commands = Array.from({ length: 5 }, () => ['EVAL', 'return 1', 0])
  await slow.sendAll(commands)
  const { rateTokens } = node.http.services.admission
  // The key is deleted during the wait, however long the deletion takes.
  const restore = replaceMethod(rateTokens, 'limitKey', (limitKey) => async (...request) => {
    restore()
    const verdict = await limitKey.apply(rateTokens, request)
    await node.http.call('public', '/db/api/v1/keys/delete', { token: key, body: { key: slowKey } })
    return verdict
  })
  const late = slow.sendAll(commands)
  const refused = new Error('NOAUTH The API key was deleted or has expired')
  expect(await late).toEqual(commands.map(() => refused))
})

test('a script can publish and change more cache entries than a txn', async () => {
  const text = `redis.call("SELECT", 1)
    for i = 1, 200 do redis.call("SET", "many:" .. i, i) redis.call("PUBLISH", "many", i) end`
  expect(await run(text)).toBeNull()
  const both =
    'local value = redis.call("GET", "many:200") redis.call("SELECT", 1) return {value, redis.call("GET", "many:200")}'
  expect(await run(both)).toEqual([null, '200'])
})

test('long strings that differ in one byte do not share a hash, which would keep them in one chain', async () => {
  const script = `local jobs, order = {}, ''
    for id = 1, 9 do jobs[('x'):rep(400) .. id .. ('x'):rep(400)] = id end
    for _, id in pairs(jobs) do order = order .. id end
    return order`
  expect(await run(script)).toMatch(/^(?!987654321)\d{9}$/)
})
