// MONITOR shows a tenant its own commands, and no secrets.
import { connect } from '../../../src/client/index.ts'
import type { InsiClient } from '../../../src/client/index.ts'
import { MONITORS_PER_TENANT_MAX } from '../../../src/contract/limits.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { run } from '../../unit/cli/run.ts'

let node: RedisNode
let key: string
let insi: InsiClient
let client: RedisClient

beforeAll(async () => (node = await RedisNode.start()))
afterAll(() => node.stop())
beforeEach(async () => {
  key = await node.http.createKey()
  insi = connect(`http://127.0.0.1:${node.http.port('public')}`, key)
  client = await node.connect(key)
})
afterEach(() => insi.close())

async function monitoring(apiKey = key): Promise<RedisClient> {
  const monitor = await node.connect(apiKey)
  expect(await monitor.line('MONITOR')).toBe('OK')
  return monitor
}

const linesOf = ({ others }: RedisClient): string[] => others as string[]

/** Everything so far, with the database, but without the time and the address. */
async function seenBy(monitor: RedisClient): Promise<string[]> {
  const others = linesOf(monitor)
  await client.line('ECHO end')
  await eventually('the last line arrives', () => String(others.at(-1)).endsWith('"end"') || undefined)
  return others.slice(0, -1).map((one) => one.replace(/^\d+\.\d{6} \[(\d+) (?:127\.0\.0\.1:\d+|(lua))\]/, '$1$2'))
}

test('shows both protocols, but no API keys and no other tenant', async () => {
  const monitor = await monitoring()
  await (await node.connect()).line('SET other 1')
  await client.sendAll([
    ['AUTH', 'default', key],
    ['HELLO', 2, 'AUTH', 'default', key],
    ['HELLO', key],
    ['CONFIG', 'SET', 'requirepass', key],
    ['MIGRATE', 'AUTH', key],
    ['set', 'a', Buffer.from('"\\\r\n\xff', 'latin1')],
    ['SET', 'long', 'x'.repeat(2_000)],
  ])
  await insi.cache.set('b', '2')
  await insi.values.getMany(['d', 'b'])
  await insi.keys.delete((await insi.keys.create('k', { permissions: ['read'] })).key)
  await insi.redis(['GET', 'c'])
  void (await node.connect(key)).line('BLPOP jobs 0')
  await eventually('a waiting command is shown', () => String(linesOf(monitor).at(-1)).includes('BLPOP') || undefined)

  expect(await seenBy(monitor)).toEqual([
    '0 "AUTH" "(redacted)" "(redacted)"',
    '0 "HELLO" "2" "AUTH" "(redacted)" "(redacted)"',
    '0 "HELLO" "(redacted)"',
    String.raw`0 "set" "a" "\"\\\r\n\xff"`,
    `0 "SET" "long" "${'x'.repeat(1_024)}... (976 more bytes)"`,
    '1 "cache.set" "b" "2"',
    '0 "batch.get" "d"',
    '0 "batch.get" "b"',
    '0 "GET" "c"',
    '0 "AUTH" "(redacted)"',
    '0 "BLPOP" "jobs" "0"',
  ])
})

test('an API key that only reads sees neither messages nor scripts, and nothing after it was revoked', async () => {
  const reader = (await insi.keys.create('reader', { permissions: ['read'] })).key
  const [monitor, owner] = [await monitoring(reader), await monitoring()]
  await client.sendAll([
    ['PUBLISH', 'news', 'private'],
    ['EVAL', 'return 1', 0],
  ])
  await insi.events.publish('news', 1)

  expect((await seenBy(monitor)).slice(1)).toEqual(
    ['PUBLISH', 'EVAL', 'event.publish'].map((name) => `0 "${name}" "(redacted)"`),
  )
  expect((await seenBy(owner)).join()).toMatch(/"news" "private".*"return 1".*"event.publish" "news" "1"/)
  await insi.keys.delete(reader)
  await client.line('SET later 1')
  await monitor.ended()
  expect(linesOf(monitor).join()).not.toContain('later')
})

test('a manager of only some keys sees no scripts', async () => {
  const allow = [{ permissions: ['read'] }, { permissions: ['manage'], keyPrefixes: ['m1:'] }] as const
  const monitor = await monitoring((await insi.keys.create('manager', { allow })).key)
  await client.send('EVAL', 'return 1', 0)
  expect(await seenBy(monitor)).toContain('0 "EVAL" "(redacted)"')
})

test('the calls of a script follow it, without secrets, and only for those who may see scripts', async () => {
  const watcherWith = async (...permissions: ('manage' | 'read')[]) =>
    monitoring((await insi.keys.create(permissions.join('-'), { permissions })).key)
  const monitors = [await monitoring(), await watcherWith('read', 'manage'), await watcherWith('read')]
  const script =
    "redis.pcall('AUTH', 'secret') redis.call('set', 'a', string.rep('x', 2000)) " +
    "redis.call('SELECT', 1) redis.call('PUBLISH', 'news', 'private')"
  await client.send('EVAL', script, 0)
  const seen: string[][] = []
  for (const one of monitors) seen.push(await seenBy(one))
  const calls = seen.map((lines) =>
    lines.slice(lines.findIndex((one) => one.includes('"EVAL"')) + 1).filter((one) => !one.includes('ECHO')),
  )

  const set = `0lua "set" "a" "${'x'.repeat(1_024)}... (976 more bytes)"`
  expect(calls).toEqual([
    [set, '1lua "SELECT" "1"', '1lua "PUBLISH" "news" "private"'],
    [set, '1lua "SELECT" "1"', '1lua "PUBLISH" "(redacted)"'],
    ['0lua "set" "(redacted)"', '1lua "SELECT" "(redacted)"', '1lua "PUBLISH" "(redacted)"'],
  ])
})

test('each call is shown or counted as skipped once, also if its script has run again as a large one', async () => {
  const monitor = await monitoring()
  const callCount = 12_000
  await client.send('EVAL', "for at = 1, tonumber(ARGV[1]) do redis.call('SET', at, 'value') end", 0, callCount)
  const countOf = (line: string): number =>
    Number(line.includes(' lua] ') || (/"\(skipped\)" "(\d+)"/.exec(line)?.[1] ?? 0))
  const total = (): number => linesOf(monitor).reduce((sum, line) => sum + countOf(line), 0)
  await eventually('the calls have arrived', () => total() >= callCount || undefined)
  const calls = (await seenBy(monitor)).filter((one) => one.startsWith('0lua'))

  expect(total()).toBe(callCount)
  expect(calls.length).toBeGreaterThan(1_000)
  expect(new Set(calls).size).toBe(calls.length)
})

test('ends with RESET, and with a login that may not read everything', async () => {
  const narrow = (await insi.keys.create('narrow', { permissions: ['read'], keyPrefixes: ['a'] })).key
  const [reset, narrowed, moved, witness] = [
    await monitoring(),
    await monitoring(),
    await monitoring(),
    await monitoring(),
  ]
  // A line of MONITOR can arrive before the reply.
  const expectReply = async (monitor: RedisClient, reply: string, ...command: string[]): Promise<void> => {
    const first = await monitor.send(...command)
    await eventually(`it gets ${reply}`, () => [first, ...monitor.others].includes(reply) || undefined)
  }
  await expectReply(reset, 'RESET', 'RESET')
  await expectReply(narrowed, 'OK', 'AUTH', narrow)
  await expectReply(moved, 'OK', 'AUTH', await node.http.createKey())
  await client.line('SET later 1')

  expect(await seenBy(witness)).toContain('0 "SET" "later" "1"')
  await narrowed.ended()
  expect([reset, narrowed, moved].flatMap(linesOf).join()).not.toContain('later')
})

test('the number of monitors is limited', async () => {
  const all = await Promise.all(Array.from({ length: MONITORS_PER_TENANT_MAX }, () => monitoring()))
  expect(((await client.line('MONITOR')) as Error).message).toContain('too many clients are running MONITOR')
  for (const one of all) one.close()
  await eventually('there is room again', async () => (await client.line('MONITOR')) === 'OK' || undefined)
})

test('insic monitor prints the lines until its API key is revoked', async () => {
  const reader = (await insi.keys.create('reader', { permissions: ['read'] })).key
  const ran = run(['monitor'], { INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.http.port('public')}`, INSI_API_KEY: reader })
  await eventually('it has begun', async () => (await insi.activity.clients()).count === 2 || undefined)
  const witness = await monitoring()
  await client.line('SET a 1')
  // The second round begins after all monitors have had their turn.
  for (let round = 0; round < 2; round += 1) await seenBy(witness).then(() => witness.others.splice(0))
  await insi.keys.delete(reader)

  expect(await ran).toMatchObject({ code: 1, stdout: expect.stringMatching(/\] "SET" "a" "1"\n/) })
})
