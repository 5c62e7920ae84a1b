// Tokens for exact keys, one database, and channels with colons, through every door.
import { SignJWT } from 'jose'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { run } from '../../unit/cli/run.ts'

let node: RedisNode
let key: string
let insi: InsiClient
let owner: RedisClient
beforeAll(async () => (node = await RedisNode.start()))
afterAll(() => node.stop())
beforeEach(async () => {
  key = await node.http.createKey()
  insi = connect(`http://127.0.0.1:${node.http.port('public')}`, key)
  owner = await node.connect(key)
  for (const db of [0, 1, 2, 3])
    await owner.sendAll([
      ['SELECT', db],
      ['MSET', 'p:1', db, 'p:10', db],
    ])
})
afterEach(() => insi.close())

const first = (replies: readonly unknown[]) =>
  eventually('a message has arrived', () => replies[0] as object | undefined)
const permissions = ['read', 'write'] as const
const statusOf = async (token: string, path: string, body?: object): Promise<number> =>
  (await node.http.call('public', `/db/api/v1/${path}`, { token, ...(body && { body }) })).status

/** Whether a command is accepted alone, in a transaction and in a script. */
async function accepts(token: string, db: number, command: readonly (string | number)[]): Promise<boolean[]> {
  const client = await node.connect(token)
  const script = ['EVAL', `redis.call('SELECT', ${db}) return redis.call(unpack(ARGV))`, 0, ...command]
  const all = [
    [['SELECT', db], command],
    [['MULTI'], ['SELECT', db], command, ['EXEC']],
    [['SELECT', 0], script],
  ]
  const results = []
  for (const commands of all)
    results.push(!(await client.sendAll(commands.map((one) => [...one]))).flat().some((one) => one instanceof Error))
  return results
}

test.each([
  [2, ['GET', 'p:1'], true],
  [2, ['HSET', 'h', 'a', 1], true],
  [2, ['GET', 'p:10'], false],
  [2, ['HSET', 'h2', 'a', 1], false],
  [0, ['GET', 'p:1'], false],
  [1, ['GET', 'p:1'], false],
  [3, ['HSET', 'h', 'a', 1], false],
  [2, ['MOVE', 'p:1', 3], false],
  [2, ['COPY', 'p:1', 'p:1', 'DB', 0, 'REPLACE'], false],
  [2, ['RENAME', 'p:1', 'p:10'], false],
  [2, ['KEYS', 'p:1*'], false],
  [2, ['FLUSHDB'], false],
])('with exact keys in database 2, database %d accepts %j: %s', async (db, command, isAccepted) => {
  const token = await insi.keys.createToken({ permissions, keys: ['p:1', 'h'], db: 2 })
  expect(await accepts(token, db, command)).toEqual([isAccepted, isAccepted, isAccepted])
})

test('over HTTP, an exact key is no prefix, and the spaces have different standard databases', async () => {
  const token = await insi.keys.createToken({ permissions, keys: ['p:1'], db: 0 })
  expect(await statusOf(token, 'get?key=p:1')).toBe(200)
  const refused = [
    'get?key=p:10',
    'get?key=p:1&db=2',
    'cache/get?key=p:1',
    'count?prefix=p:1',
    'watch?prefix=p:1',
    'blob/get?key=p:1',
  ]
  for (const path of refused) expect([path, await statusOf(token, path)]).toEqual([path, 403])
  const operations = [{ op: 'delete', space: 'cache', key: 'p:1' }]
  expect(await statusOf(token, 'batch', { operations })).toBe(403)
  expect((await insi.withKey(token).keys.own()).allow).toMatchObject([{ keys: ['p:1'], keyPrefixes: [], db: 0 }])
})

test('a page can follow only the named keys in its database', async () => {
  const page = insi.withKey(await insi.keys.createToken({ permissions: ['read'], keys: ['p:1'], db: 2 }))
  const firstOf = async (name: string, db: number): Promise<unknown> => {
    for await (const result of page.live(['GET', name], { db })) return result
    return undefined
  }
  expect(await firstOf('p:1', 2)).toBe('2')
  await expect(firstOf('p:10', 2)).rejects.toThrow('can only use')
  await expect(firstOf('p:1', 0)).rejects.toThrow('can only use')
})

test('a token for one database lists, counts and flushes no other', async () => {
  const token = await insi.keys.createToken({ permissions, allKeys: true, db: 0 })
  const { text } = await node.http.call('public', '/db/api/v1/databases', { token })
  expect(JSON.parse(text)).toMatchObject({ databases: [0] })
  expect(await accepts(token, 2, ['DBSIZE'])).toEqual([false, false, false])
  const client = await node.connect(token)
  expect(JSON.stringify(await client.line('INFO keyspace')).match(/db\d+/g)).toEqual(['db0'])
  await client.sendAll([['FLUSHALL']])
  const sizes = await owner.sendAll([0, 1, 2].flatMap((db) => [['SELECT', db], ['DBSIZE']]))
  expect(sizes.filter((one) => typeof one === 'number')).toEqual([0, 2, 2])
})

test('notifications and invalidations are only about the keys of the token', async () => {
  const token = await insi.keys.createToken({
    permissions: ['read', 'subscribe'],
    keys: ['p:1', 'end'],
    db: 2,
    topics: ['>'],
  })
  const [listener, reader] = [await node.connect(token), await node.connect(token)]
  await owner.sendAll([['CONFIG', 'SET', 'notify-keyspace-events', 'KA']])
  await listener.sendAll([['PSUBSCRIBE', '__key*']])
  await reader.sendAll([
    ['HELLO', 3],
    ['CLIENT', 'TRACKING', 'ON'],
    ['SELECT', 2],
    ['MGET', 'p:1', 'end'],
  ])
  await owner.sendAll([
    ['SELECT', 3],
    ['SET', 'p:1', 'x'],
    ['SELECT', 2],
    ['SET', 'p:10', 'x'],
    ['SET', 'end', 'x'],
  ])
  expect(await first(listener.others)).toEqual(['pmessage', '__key*', '__keyspace@2__:end', 'set'])
  expect(JSON.stringify(await first(reader.pushes))).toContain('"invalidate",["end"]')
})

/** Only the same token can redirect invalidations to a connection. It also shares its turns and its cooldown. */
async function reaches(token: string, other: string): Promise<boolean> {
  const id = (await (await node.connect(other)).line('CLIENT ID')) as number
  const [reply] = await (await node.connect(token)).sendAll([['CLIENT', 'TRACKING', 'ON', 'REDIRECT', id, 'BCAST']])
  return reply === 'OK'
}

test("a link cannot reach the connections of its page's token", async () => {
  const token = await insi.keys.createToken({ permissions, allKeys: true })
  const link = new URL(await insi.withKey(token).blobs.url('a')).searchParams.get('token') ?? ''
  expect(await (await node.connect(null)).send('AUTH', link)).toBeInstanceOf(Error)
})

test('a token stays the same client if its signature is spelled differently', async () => {
  const token = await insi.keys.createToken({ permissions, allKeys: true })
  expect(await reaches(`${token}=`, token)).toBe(true)
})

test.each([{ keys: ['a'] }, { allow: [{ permissions, db: 16 }] }, { allow: [{ permissions, db: null }] }])(
  'a token with the claims %j is rejected',
  async (claims) => {
    const token = await new SignJWT(claims)
      .setProtectedHeader({ alg: 'HS256', kid: key.slice(0, 29) })
      .setExpirationTime('1h')
      .sign(Buffer.from(key))
    expect(await statusOf(token, 'get?key=p:1')).toBe(401)
  },
)

test('a token for chat:* hears those channels, with their plain topic and exact text', async () => {
  const token = await insi.keys.createToken({ permissions: ['subscribe'], topics: ['chat:*'] })
  const [listener, { events }] = [await node.connect(token), insi.withKey(token)]
  await listener.sendAll([['PSUBSCRIBE', '*']])
  const subscription = await events.subscribe('chat:*')
  await expect(events.subscribe('*:*')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
  const texts = ['1798537871393123457', '{"id":1798537871393123457,"emitted_at":""}', '[1,\n2]', '"a"', 'ü\n']
  await owner.sendAll([['PUBLISH', 'user:8', 'private'], ...texts.map((text) => ['PUBLISH', 'chat:ü:1', text])])
  expect(await first(listener.others)).toEqual(['pmessage', '*', 'chat:ü:1', texts[0]])
  const heard = subscription[Symbol.asyncIterator]()
  for (const text of texts) expect((await heard.next()).value).toMatchObject({ plainTopic: 'chat:ü:1', text })
  subscription.close()
})

test.each([
  ['user:7', 'user:7', true],
  ['user:7', 'user:70', false],
  ['user:7', 'user:7:inbox', false],
  ['user:a*b', 'user:a*b', true],
  ['user:*', 'user:7', false],
  ['user.>', 'user.7', false],
])('with the exact topic %s, a token may publish to %s: %s', async (name, topic, isAccepted) => {
  const token = await insi.keys.createToken({ permissions: ['publish'], topicNames: [name] })
  expect(await accepts(token, 0, ['PUBLISH', topic, 1])).toEqual([isAccepted, isAccepted, isAccepted])
})

test.each(['user:*', 'user.*', 'user.>', '>'])('the exact topic %s is no pattern', async (name) => {
  const token = await insi.keys.createToken({ permissions: ['subscribe'], topicNames: [name, 'end'] })
  await expect(insi.withKey(token).events.subscribe(name)).rejects.toThrow(
    `can only use the exact topic "end". The name "${name}" is a pattern, so it allows nothing`,
  )
  const listener = await node.connect(token)
  await listener.sendAll([['PSUBSCRIBE', '*']])
  await owner.sendAll(['user:7', 'user.7', 'end'].map((topic) => ['PUBLISH', topic, 1]))
  expect(await first(listener.others)).toEqual(['pmessage', '*', 'end', '1'])
})

test('exact topics add to the patterns of their rule, and stay within those of the API key', async () => {
  const signer = await insi.keys.create('app', { permissions: ['publish'], topics: ['user:*', 'news.*'] })
  const rule = { permissions: ['publish'], topicNames: ['user:7', 'admin'], topics: ['news.*'] } as const
  const token = await insi.withKey(signer.key).keys.createToken(rule)
  const statuses = ['user:7', 'news.a', 'admin'].map((topic) => statusOf(token, 'events', { topic, data: 1 }))
  expect(await Promise.all(statuses)).toEqual([200, 200, 403])
  expect((await insi.withKey(token).keys.own()).allow).toMatchObject([{ topicNames: ['user:7'], topics: ['news.*'] }])
})

test('insic accepts a pattern with colons', async () => {
  const url = `http://127.0.0.1:${node.http.port('public')}`
  const added = await run(['--public', url, 'key', 'add', 'page', '--topics', 'chat:*'], { INSI_API_KEY: key })
  expect(added).toMatchObject({ stdout: expect.stringContaining('API Key'), stderr: '' })
})

async function connectWith(allow: readonly object[]): Promise<RedisClient> {
  const made = await node.http.call('public', '/db/api/v1/keys/create', { token: key, body: { name: 'app', allow } })
  return node.connect((made.json() as { key: string }).key)
}

test('a key neither sees nor receives the channels to which it may only publish', async () => {
  const client = await connectWith([
    { permissions: ['subscribe'], topics: ['news'] },
    { permissions: ['publish'], topics: ['orders'] },
  ])
  await (await node.connect(key)).sendAll(['orders', 'news'].map((channel) => ['SUBSCRIBE', channel]))
  expect(await client.line('PUBSUB CHANNELS')).toEqual(['news'])
  await client.line('PSUBSCRIBE *')
  for (const channel of ['orders', 'news']) await owner.send('PUBLISH', channel, 1)
  expect(await first(client.others)).toEqual(['pmessage', '*', 'news', '1'])
})

test('a key is not notified of keys that it may only write', async () => {
  const client = await connectWith([
    { permissions: ['read', 'subscribe'], key_prefixes: ['own:'], topics: ['>'] },
    { permissions: ['write'] },
  ])
  await owner.line('CONFIG SET notify-keyspace-events AE')
  await client.line('SUBSCRIBE __keyevent@3__:set')
  for (const name of ['secret', 'own:1']) await owner.send('SET', name, 1)
  expect(await first(client.others)).toEqual(['message', '__keyevent@3__:set', 'own:1'])
})
