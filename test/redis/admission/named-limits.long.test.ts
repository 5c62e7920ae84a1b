// Reaches the limits that share their error code with others, and checks which one is named to the client and counted.
import { messageOf } from '../../../src/base/errors.ts'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../../../src/base/peer-message-size.ts'
import * as FIXED from '../../../src/contract/limits.ts'
import { LIMITS } from '../../../src/services/monitoring/limit-list.ts'
import type { LimitKey } from '../../../src/services/monitoring/limit-list.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

let node: RedisNode
let key: string

async function start(limits = ''): Promise<void> {
  node = await RedisNode.start({ config: `limits: { ${limits} }` })
  key = await node.http.createKey()
}
afterEach(() => node.stop())

const x = (length: number): string => 'x'.repeat(length)
const words = (length: number): string[] => Array.from({ length }, (_, at) => String(at))

function expectNamed(limit: LimitKey, text: string): void {
  const { name, reason } = LIMITS[limit]
  expect(text).toContain(name)
  const counted = node.http.services.refusals.recent.map((one) => [one.reason, ...one.limits.keys()])
  expect(counted).toEqual([[reason, name]])
}

const LONG_MESSAGE = `redis.call("PUBLISH", "a", string.rep("x", ${PEER_VALUE_SIZE_BYTES_MAX + 1}))`

test.each<[LimitKey, string[][], string?]>([
  ['redisValue', [['SET', 'a', x(2_000)]], 'valueSizeMax: 1KiB'],
  ['redisValue', [['EVAL', 'redis.call("SET", "a", string.rep("x", 2000))', '0']], 'valueSizeMax: 1KiB'],
  ['message', [['EVAL', LONG_MESSAGE, '0']]],
  ['topic', [['PUBLISH', x(FIXED.TOPIC_BYTES_MAX + 1), 'a']]],
  ['topic', [['EVAL', 'redis.call("PUBLISH", ARGV[1], "a")', '0', x(FIXED.TOPIC_BYTES_MAX + 1)]]],
  [
    'commandMemory',
    [
      ['SADD', 'a', x(100_000)],
      ['SRANDMEMBER', 'a', '-1000000'],
    ],
  ],
  ['serverArguments', [['INFO', ...words(FIXED.BRIEF_KEYS_MAX + 1)]]],
  ['serverArguments', [['INFO', x(FIXED.SERVED_BYTES_MAX)]]],
  ['awaitedKeys', [['BLPOP', ...words(FIXED.REDIS_AWAITED_KEYS_MAX + 1), '0']]],
  [
    'watchedKeys',
    [
      ['WATCH', 'a'],
      ['WATCH', ...words(FIXED.GUARDED_COMMANDS_MAX)],
    ],
  ],
  ['trackedPrefixes', [['CLIENT', 'TRACKING', 'ON', 'BCAST', 'PREFIX', x(5_000)]]],
  [
    'randomMembers',
    [
      ['SADD', 'a', 'b'],
      ['SRANDMEMBER', 'a', String(-FIXED.RANDOM_COUNT_MAX - 1)],
    ],
  ],
  [
    'subsequence',
    [
      ['SET', 'a', x(5_000)],
      ['LCS', 'a', 'a'],
    ],
  ],
  [
    'polygon',
    [
      ['GEOSEARCH', 'a', 'BYPOLYGON', String(FIXED.POLYGON_CORNERS_MAX + 1)].concat(
        words(2 * FIXED.POLYGON_CORNERS_MAX),
      ),
    ],
  ],
  [
    'keyPatternEffort',
    [
      ['SET', x(30_000), 'a'],
      ['KEYS', `*${'?'.repeat(1_000)}y*`],
    ],
  ],
  [
    'keyPatternEffort',
    [
      ['SET', x(30_000), 'a'],
      ['EVAL', 'redis.call("KEYS", ARGV[1])', '0', `*${'?'.repeat(1_000)}y*`],
    ],
  ],
])('a Redis command reaches %s', async (limit, commands, limits = '') => {
  await start(limits)
  const client = await node.connect(key)
  expectNamed(limit, messageOf((await client.sendAll(commands)).at(-1)))
})

test('loginCommand', async () => {
  await start()
  const client = await node.connect(null)
  expectNamed('loginCommand', messageOf(await client.send('AUTH', x(FIXED.REDIS_LOGIN_BYTES_MAX + 1))))
})

test('inlineCommand', async () => {
  await start()
  const { socket } = await node.connect(key)
  let text = ''
  socket.on('data', (bytes) => (text += String(bytes))).write(`${x(FIXED.REDIS_LINE_BYTES_MAX + 1)}\r\n`)
  expectNamed('inlineCommand', await eventually('the reply', () => (text.endsWith('\r\n') ? text : undefined)))
})

test('repliesOverHttp', async () => {
  await start('valueSizeMax: 1KiB')
  const body = ['SRANDMEMBER', 'b', String(-Math.ceil(FIXED.redisRepliesBytesMax(1_024) / 1_000))]
  await (await node.connect(key)).send('SADD', 'b', x(1_000))
  expectNamed('repliesOverHttp', JSON.stringify((await node.http.call('public', '/', { token: key, body })).json()))
})

test('monitors', async () => {
  await start()
  let reply: unknown
  for (const _ of words(FIXED.MONITORS_PER_TENANT_MAX + 1)) reply = await (await node.connect(key)).send('MONITOR')
  expectNamed('monitors', messageOf(reply))
})

const sets = (count: number, value: string) => ({
  operations: words(count).map((one) => ({ op: 'set', key: one, value })),
})
const LONG_VIEW = JSON.stringify(['MGET', ...words(FIXED.LIVE_ARGUMENTS_MAX)])

test.each<[LimitKey, string, object | undefined, string?]>([
  ['value', 'set', { key: 'a', value: x(2_000) }, 'valueSizeMax: 1KiB'],
  ['value', 'batch', sets(1, x(2_000)), 'valueSizeMax: 1KiB'],
  ['value', 'events', { topic: 'a', data: x(2_000) }, 'valueSizeMax: 1KiB'],
  ['topic', 'events', { topic: x(FIXED.TOPIC_BYTES_MAX + 1), data: 1 }],
  ['body', 'set', { key: 'a', value: x(1_000_000) }, 'valueSizeMax: 1KiB'],
  ['operations', 'batch', sets(5, x(900_000))],
  ['liveCommands', `redis/live?${'command=["GET","a"]&'.repeat(FIXED.STREAM_FILTERS_MAX.command + 1)}`, undefined],
  ['liveArguments', `redis/live?command=${LONG_VIEW}`, undefined],
])('an HTTP request reaches %s', async (limit, path, body, limits = '') => {
  await start(limits)
  const answer = await node.http.call('public', `/db/api/v1/${path}`, { token: key, ...(body && { body }) })
  expectNamed(limit, JSON.stringify(answer.json()))
})

test.each([
  ['/', 'the body has more than 50000', ['DEL', ...words(50_000)]],
  ['/pipeline', 'a command has more than 50000', [['PING'], ['DEL', ...words(50_000)]]],
  ['/pipeline', 'the body has more than 250000', words(6).map(() => ['DEL'].concat(words(45_000)))],
  ['/db/api/v1/events', 'the body has more than 50000', { topic: 'a', data: words(50_000) }],
])('%s says that %s values', async (path, message, body) => {
  await start()
  const answer = await node.http.call('public', path, { token: key, body })
  expect([answer.status, answer.text]).toEqual([413, expect.stringContaining(message)])
  expectNamed('jsonValues', answer.text)
})
