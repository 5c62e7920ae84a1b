// Scripts that reach the limits on memory and time.
import { Threads } from '../../../src/executor/threads.ts'
import type { RedisClient, Reply } from '../../support/connections/redis-client.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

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

test('a script that exceeds a limit changes nothing, and others go on', async () => {
  const other = await node.connect(key)
  const [slow, quick] = await Promise.all([
    other.send('EVAL', 'redis.call("SET", "lost", 1) return ("x"):rep(4e7)', 0),
    run('return 1'),
  ])
  const tooMuch = { message: expect.stringMatching(/too much memory: at least \d+ MiB. The limit is 64 MiB/) as string }
  expect([slow, quick]).toMatchObject([tooMuch, 1])
  for (const text of [
    'local s = "x" while true do s = s .. s end',
    'local s = ("x"):rep(1e4) for i = 1, 1e9 do redis.call("SET", "lost" .. i, s) end',
    'local s = ("x"):rep(12e6) return {s, s, s}',
    'local list = {} for at = 1, 6e5 do list[at] = 1 end return list',
  ])
    expect(await run(text)).toMatchObject(tooMuch)
  expect(await client.line('GET lost')).toBeNull()
})

test('the keys that a script or transaction reads can be longer than a log entry', async () => {
  const text = 'for at = 1, 300 do redis.call("GET", ("x"):rep(2e4) .. at) end return redis.call("SET", "a", 1)'
  expect(await run(text)).toBe('OK')
  const names = Array.from({ length: 150 }, (_, at) => 'x'.repeat(30_000) + at)
  await client.send('WATCH', ...names)
  await client.line('MULTI')
  await client.line('SET a 1')
  expect(await client.line('EXEC')).toEqual(['OK'])
})

test('only the values that a command holds at once count toward its memory', async () => {
  const names = Array.from({ length: 80 }, (_, at) => `large${at}`)
  for (const name of names) await client.send('SET', name, 'x'.repeat(1e6))
  const keys = [names.length, ...names]
  expect(await run('redis.call("MGET", unpack(KEYS))', ...keys)).toHaveProperty(
    'message',
    expect.stringContaining('too much memory'),
  )
  expect(await run('for _, key in ipairs(KEYS) do redis.call("GET", key) end return 1', ...keys)).toBe(1)
  expect(await client.send('DEL', ...names)).toBe(names.length)
})

test.each(['return ("a"):rep(100):find(("a*"):rep(30) .. "b")', 'while true do end'])(
  'a script that takes too long is ended, and its neighbors are not: %s',
  async (end) => {
    const hasty = await RedisNode.start({ engineOf: (clock) => new Threads(clock, { msMax: 1_000 }) })
    const slow = `redis.call("INCR", "n") ${end}`
    const count = 'return redis.call("INCR", "n")'
    const replies = await (await hasty.connect()).sendAll([count, slow, count].map((text) => ['EVAL', text, 0]))
    expect(replies).toEqual([
      1,
      expect.objectContaining({
        message: expect.stringMatching(
          /^ERR .* takes too long. The limit is 1000 ms. Nothing was changed.*limits.commandTime/,
        ) as string,
      }),
      2,
    ])
    await hasty.stop()
  },
)

test('large replies of many scripts arrive, each in its place', async () => {
  const commands = Array.from({ length: 40 }, (_, at) => ['EVAL', 'return ARGV[1] .. ("x"):rep(1e6)', 0, at])
  const replies = await client.sendAll(commands)
  expect(replies.map((reply) => (reply as string).slice(0, -1e6))).toEqual(commands.map((_, at) => String(at)))
})
