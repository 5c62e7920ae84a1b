// The permission `append` and `max_value_bytes`, through every door.
import { createClient } from '@redis/client'
import { Redis } from 'ioredis'
import { SignJWT } from 'jose'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import type { KeyOptions, KeyRules } from '../../../src/client/keys.ts'
import { PREVIOUS_RELEASE } from '../../../src/config/previous-release.ts'
import { KEY_ID_CHARS } from '../../../src/contract/limits.ts'
import { needsDatabase, onlyReads } from '../../../src/redis/commands/access.ts'
import { COMMANDS, lookUp } from '../../../src/redis/commands/table.ts'
import { COMMAND_VERSION } from '../../../src/state/commands/command-codec.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { EXAMPLES, SETUP } from '../../valkey/examples.ts'

type Words = readonly (string | number)[]

let node: RedisNode
let key: string
let insi: InsiClient
let owner: RedisClient
beforeAll(async () => (node = await RedisNode.start()))
afterAll(() => node.stop())
beforeEach(async () => {
  node.http.replicator.announce(COMMAND_VERSION)
  key = await node.http.createKey()
  insi = connect(`http://127.0.0.1:${node.http.port('public')}`, key)
  owner = await node.connect(key)
})
afterEach(() => insi.close())

const ALL = ['read', 'write', 'publish'] as const
const CALL = 'return redis.call(unpack(ARGV))'
const text = (sizeBytes: number): string => 'x'.repeat(sizeBytes)
const keyWith = async (rights: KeyOptions | KeyRules): Promise<string> => (await insi.keys.create('device', rights)).key
const post = (token: string, path: string, body: object) =>
  node.http.call('public', path === '' ? '/' : `/db/api/v1/${path}`, { token, body })
const errorIn = (replies: readonly unknown[]): string =>
  replies.flat().find((one) => one instanceof Error)?.message ?? 'ok'

/** The error of a command, or `ok`: alone, in a transaction, in a script and over HTTP. */
async function outcomes(token: string, command: Words): Promise<string[]> {
  const client = await node.connect(token)
  const results = []
  for (const commands of [[command], [['MULTI'], command, ['EXEC']], [['EVAL', CALL, 0, ...command]]])
    results.push(errorIn(await client.sendAll(commands)))
  const answer = await post(token, '', command)
  return [...results, answer.status === 200 ? 'ok' : answer.text]
}
const everywhere = (pattern: RegExp): unknown[] => Array.from({ length: 4 }, () => expect.stringMatching(pattern))
const [ACCEPTED, DENIED, TOO_LARGE] = [/^ok$/, /NOPERM/, /max_value_bytes/].map(everywhere)

/** Each string, member and entry of database 0, with its key. */
const CONTENTS = `
local all = {}
local function add(key, item) all[#all + 1] = key .. ' ' .. cjson.encode(item) end
local reads = {list = {'LRANGE', 0, -1}, set = {'SMEMBERS'}, zset = {'ZRANGE', 0, -1}, stream = {'XRANGE', '-', '+'}, hash = {'HKEYS'}}
for _, key in ipairs(redis.call('KEYS', '*')) do
  local type = redis.call('TYPE', key).ok
  if type == 'string' then add(key, redis.sha1hex(redis.call('GET', key))) else
    for _, item in ipairs(redis.call(reads[type][1], key, unpack(reads[type], 2))) do
      add(key, type == 'hash' and {item, redis.call('HGET', key, item)} or item)
    end
  end
end
return all`
const contents = async (): Promise<string[]> => ((await owner.send('EVAL', CONTENTS, 0)) as string[]).map(String).sort()

describe('the whole table of commands', () => {
  const examples = EXAMPLES.map(({ words }) => words.map((word) => word.replace(/^\$/, '').replace(/^#$/, '1')))
    .filter(([name = '']) => COMMANDS.has(name))
    .map((words) => ({ words, entry: lookUp(words.map((word) => Buffer.from(word))) }))
    .filter(({ entry }) => needsDatabase(entry.access) && entry.group !== 'scripting')
  const writes = examples.filter(({ entry }) => !onlyReads(entry.access))
  const reset = () => owner.sendAll([['MULTI'], ['FLUSHALL'], ...SETUP, ['EXEC']])

  test('each command that writes has an example', () => {
    const entries = [...COMMANDS.values()].flatMap((one) => [one, ...(one.children?.values() ?? [])])
    const writing = entries.filter(
      ({ access, group }) => needsDatabase(access) && !onlyReads(access) && group !== 'scripting',
    )
    expect(writing.filter((one) => !writes.some(({ entry }) => entry === one)).map((one) => one.fullName)).toEqual([])
  })

  test('append allows no other use of keys', async () => {
    const device = await node.connect(await keyWith({ permissions: ['append'] }))
    await reset()
    const before = await contents()
    for (const { entry, words } of examples) {
      const called = entry.serve === undefined ? [await device.send('EVAL', CALL, 0, ...words)] : []
      for (const reply of [await device.send(...words), ...called])
        expect([words, errorIn([reply])]).toEqual([words, expect.stringContaining('NOPERM')])
    }
    expect(await contents()).toEqual(before)
  })

  test('with a limit of 0, no command adds anything, and a refused one changes nothing', async () => {
    const device = await node.connect(await keyWith({ permissions: ALL, maxValueBytes: 0 }))
    await reset()
    const before = await contents()
    for (const { words } of writes) {
      const isRefused = errorIn([await device.send(...words)]).includes('max_value_bytes')
      const after = await contents()
      expect([words, after]).toEqual([words, isRefused ? before : after.filter((one) => before.includes(one))])
      if (!isRefused) await reset()
    }
  })
})

describe.each(['key', 'token'])('a %s', (kind) => {
  const credential = (rule: KeyOptions & Pick<Required<KeyRules['allow'][number]>, 'permissions'>) =>
    kind === 'key' ? keyWith(rule) : insi.keys.createToken(rule as never)

  test('with append only adds entries with the next ID', async () => {
    const device = await credential({ permissions: ['append'], keyPrefixes: ['m1:'] })
    for (const words of ['m1:a * f v', 'm1:a nomkstream * MAXLEN 0'])
      expect(await outcomes(device, ['XADD', ...words.split(' ')])).toEqual(ACCEPTED)
    const refused = ['9999999999999-1', '9999999999999-*', 'MAXLEN 0 *', 'NOMKSTREAM MINID 9999999999999 *']
    for (const words of refused)
      expect(await outcomes(device, ['XADD', 'm1:a', ...words.split(' '), 'f', 'v'])).toEqual(DENIED)
    expect(await outcomes(device, ['XADD', 'm2:a', '*', 'f', 'v'])).toEqual(DENIED)
    for (const path of ['set', 'delete', 'cache/set'])
      expect((await post(device, path, { key: 'm1:a', ...(path !== 'delete' && { value: '' }) })).status).toBe(403)
    expect(await owner.send('XLEN', 'm1:a')).toBe(8)
  })

  test('writes up to its limit over Redis', async () => {
    const device = await credential({ permissions: ALL, keyPrefixes: ['m'], topics: ['t'], maxValueBytes: 30 })
    const commands = (size: number): Words[] => [
      ['SET', 'm', text(size)],
      ['SETRANGE', 'm:range', size - 1, 'x'],
      ['SETBIT', 'm:bits', 8 * size - 1, 1],
      ['MSETEX', 2, 'm:1', size, 'm:2', text(size)],
      ['HSET', 'm:h', text(10), text(size - 10)],
      ['RPUSH', 'm:l', text(size), text(size)],
      ['SADD', 'm:s', text(size)],
      ['ZADD', 'm:z', 1, text(size)],
      ['XADD', 'm:x', '*', text(10), text(10), 'f', text(size - 21)],
      ['PUBLISH', 't', text(size - 2)],
      ['SPUBLISH', 't', text(size - 2)],
    ]
    for (const words of commands(30)) expect([words, await outcomes(device, words)]).toEqual([words, ACCEPTED])
    const before = await contents()
    const others = [
      ['APPEND', 'm', 'x'],
      ['XADD', 'm:x', '*', ...Array.from({ length: 32 }, () => '')],
      ['SET', `m${text(1024)}`, ''],
      ['XGROUP', 'CREATE', 'm:x', text(1025), 0],
      ['RENAME', 'm:h', 'm:other'],
    ]
    for (const words of [...commands(31), ...others])
      expect([words, await outcomes(device, words)]).toEqual([words, TOO_LARGE])
    expect(await contents()).toEqual(before)
  })

  test('writes up to its limit over HTTP', async () => {
    const device = await credential({ permissions: ALL, keyPrefixes: ['m'], topics: ['t'], maxValueBytes: 30 })
    const requests = (size: number): [string, object][] => {
      const [set, event] = [{ value: text(size) }, { topic: 't', data: text(size - 2) }]
      return [
        ['set', { key: 'm', ...set }],
        ['cache/set', { key: 'm', ...set }],
        ['setnx', { key: `m:nx${size}`, ...set }],
        ['cas', { key: `m:cas${size}`, revision: 0, new_value: text(size) }],
        ['events', event],
        ['batch', { operations: [{ op: 'publish', ...event }] }],
        ['txn', { then: [{ op: 'set', key: 'm', ...set }] }],
        ['bump', { key: `m${text(993 + size)}`, value: '-1' }],
      ]
    }
    for (const [path, body] of requests(30))
      expect([path, (await post(device, path, body)).status]).toEqual([path, 200])
    for (const [path, body] of requests(31)) {
      const message = expect.stringMatching(/max_value_bytes.* up to (30|1024) bytes/)
      expect([path, (await post(device, path, body)).json()]).toMatchObject([
        path,
        { error_type: 'VALUE_TOO_LARGE', message },
      ])
    }
    const { blobs } = connect(`http://127.0.0.1:${node.http.port('public')}`, device)
    await blobs.set('m', text(30))
    await expect(blobs.set('m', text(31))).rejects.toThrow('up to 30 bytes')
  })

  test.each([{ permissions: ['append'] }, { permissions: ['write'], maxValueBytes: 9 }] as const)(
    'with %j is refused while a rollback is possible',
    async (rule) => {
      node.http.replicator.announce(PREVIOUS_RELEASE.commandVersion)
      const { maxValueBytes: size, permissions } = { maxValueBytes: undefined, ...rule }
      const answer = await (kind === 'key'
        ? post(key, 'keys/create', { name: 'device', permissions, max_value_bytes: size })
        : post(await credential({ ...rule, keyPrefixes: ['m'] }), '', ['PING']))
      expect(answer.json()).toMatchObject({ error_type: 'UPGRADE_PENDING' })
    },
  )
})

test('concurrent APPENDs stop exactly at the limit', async () => {
  const device = await keyWith({ permissions: ['write'], maxValueBytes: 100 })
  const clients = await Promise.all(Array.from({ length: 8 }, () => node.connect(device)))
  const appends = Array.from({ length: 5 }, () => ['APPEND', 'log', text(10)])
  const replies = await Promise.all(clients.map((client) => client.sendAll(appends)))
  expect(replies.flat().filter((one) => typeof one === 'number')).toHaveLength(10)
  expect(await owner.send('STRLEN', 'log')).toBe(100)
})

test('a refusal undoes its script or transaction, but not the rest of a pipeline', async () => {
  const device = await node.connect(await keyWith({ permissions: ['write'], maxValueBytes: 5 }))
  await device.send('EVAL', `redis.call('SET', 'a', 1) redis.pcall('RPUSH', 'b', '${text(6)}')`, 0)
  await device.sendAll([['MULTI'], ['SET', 'a', 1], ['RPUSH', 'b', text(6)], ['EXEC']])
  expect(await contents()).toEqual([])
  const replies = await device.sendAll([1, 6, 2].map((size) => ['SET', size, text(size)]))
  expect(replies.map((one) => one instanceof Error)).toEqual([false, true, false])
})

test('larger data of others can be read, trimmed, expired and deleted, but not copied', async () => {
  const large = text(31)
  await owner.sendAll([
    ['SET', 'a', large],
    ['RPUSH', 'l', ...Array.from({ length: 2_000 }, () => large)],
  ])
  const device = await keyWith({ permissions: ALL, maxValueBytes: 30 })
  for (const words of ['COPY a b', 'RENAME a b', 'MOVE a 2', 'LMOVE l b LEFT LEFT', 'BITOP NOT b a'])
    expect([words, await outcomes(device, words.split(' '))]).toEqual([words, TOO_LARGE])
  for (const words of ['GET a', 'EXPIRE a 100', 'LTRIM l 0 9', 'LPOP l', 'DEL a l'])
    expect([words, await outcomes(device, words.split(' '))]).toEqual([words, ACCEPTED])
})

test('the most generous matching rule counts, and a token cannot exceed its key', async () => {
  const device = await keyWith({
    allow: [
      { permissions: ['write'], maxValueBytes: 10 },
      { permissions: ['append'], keyPrefixes: ['m'], maxValueBytes: 20 },
      { permissions: ['write'], keyPrefixes: ['free'] },
    ],
  })
  const entry = ['*', 'f', text(19)]
  for (const name of ['m', 'free']) expect(await outcomes(device, ['XADD', name, ...entry])).toEqual(ACCEPTED)
  for (const words of [['other'], ['m', 'MAXLEN', 9]])
    expect(await outcomes(device, ['XADD', ...words, ...entry])).toEqual(TOO_LARGE)
  const { keys } = connect(`http://127.0.0.1:${node.http.port('public')}`, device)
  const token = await keys.createToken({ permissions: ['append'], keys: ['other', 'free'], maxValueBytes: 15 })
  expect(await outcomes(token, ['XADD', 'free', '*', 'f', text(14)])).toEqual(ACCEPTED)
  expect(await outcomes(token, ['XADD', 'free', '*', 'f', text(15)])).toEqual(TOO_LARGE)
  expect(await outcomes(token, ['XADD', 'other', '*', 'f', text(10)])).toEqual(TOO_LARGE)
  const { allow } = await connect(`http://127.0.0.1:${node.http.port('public')}`, token).keys.own()
  expect(allow?.[0]).toMatchObject({ permissions: ['append'], maxValueBytes: 10 })
})

test('a manager only creates and sees API keys within its limit', async () => {
  await insi.keys.create('larger', { permissions: ['append'], maxValueBytes: 11 })
  const manager = await keyWith({ permissions: ['write', 'publish', 'manage'], maxValueBytes: 10 })
  const { keys } = connect(`http://127.0.0.1:${node.http.port('public')}`, manager)
  const refused: KeyOptions[] = [
    { permissions: ['append'] },
    { permissions: ['publish'], maxValueBytes: 11 },
    { permissions: ['write'], maxValueBytes: 10, maxUploadBytes: 11 },
  ]
  for (const rule of refused) await expect(keys.create('more', rule)).rejects.toThrow('more access')
  await keys.create('less', { permissions: ['append'], maxValueBytes: 10 })
  expect(await keys.list()).toMatchObject([
    { name: 'device' },
    { name: 'less', permissions: ['append'], allow: [{ maxValueBytes: 10 }] },
  ])
})

test.each([{ permissions: ['append'] }, { permissions: ['write'], max_value_bytes: 9 }])(
  'a token cannot have %j at the top level',
  async (claims) => {
    const token = await new SignJWT({ ...claims, all_keys: true })
      .setProtectedHeader({ alg: 'HS256', kid: key.slice(0, KEY_ID_CHARS) })
      .setExpirationTime('1h')
      .sign(Buffer.from(key))
    const answer = await post(token, '', ['PING'])
    expect([answer.status, answer.text]).toEqual([401, expect.stringContaining('in a rule')])
  },
)

test.each([
  ['an API key', keyWith],
  ['a token', (rights: { permissions: ['append']; keyPrefixes: string[] }) => insi.keys.createToken(rights)],
])('%s with append only runs brief scripts, but transactions of any size', async (_name, create) => {
  const client = await node.connect(await create({ permissions: ['append'], keyPrefixes: ['m'] }))
  const add = ['XADD', 'm', '*', 'f', 'v']
  const backlog = [['MULTI'], ...Array.from({ length: 2_000 }, () => add), ['EXEC']]
  const slow = ['EVAL', 'redis.call(unpack(ARGV)) for i = 1, 1e7 do end', 0, ...add]
  const replies = await client.sendAll([...backlog, slow, ['EVAL', CALL, 0, ...add], add])
  expect(replies.filter((one) => one instanceof Error)).toEqual([replies.at(-3)])
  expect(errorIn(replies)).toContain('only run brief scripts')
  expect(await owner.send('XLEN', 'm')).toBe(2_002)
})

test('Redis libraries log in with append, and use transactions and scripts', async () => {
  const url = `redis://:${await keyWith({ permissions: ['append'], keyPrefixes: ['m'] })}@127.0.0.1:${node.port}/2`
  const [one, other] = [new Redis(url), await createClient({ url }).connect()]
  try {
    await one.multi().xadd('m', '*', 'f', 'v').exec()
    await other.multi().xAdd('m', '*', { f: 'v' }).exec()
    await one.evalsha(String(await one.script('LOAD', CALL)), 0, 'XADD', 'm', '*', 'f', 'v')
  } finally {
    one.disconnect()
    other.destroy()
  }
  await owner.send('SELECT', 2)
  expect(await owner.send('XLEN', 'm')).toBe(3)
})
