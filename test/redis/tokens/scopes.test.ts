// A token allows only what it names, and nothing that is limited to some keys affects the whole tenant.
import { SignJWT } from 'jose'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import type { KeyOptions, TokenOptions, TokenRules } from '../../../src/client/keys.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

let node: RedisNode
let key: string
let insi: InsiClient
beforeAll(async () => {
  node = await RedisNode.start()
  key = await node.http.createKey()
  insi = connect(`http://127.0.0.1:${node.http.port('public')}`, key)
})
afterAll(async () => {
  insi.close()
  await node.stop()
})

const sign = (claims: object): Promise<string> =>
  new SignJWT({ ...claims })
    .setProtectedHeader({ alg: 'HS256', kid: key.slice(0, 29) })
    .setExpirationTime('1h')
    .sign(Buffer.from(key))
const call = (token: string, path: string, body?: object) =>
  node.http.call('public', `/db/api/v1/${path}`, { token, ...(body && { body }) })
const send = async (token: string, line: string) => (await node.connect(token)).line(line)
const NOPERM = { message: expect.stringMatching(/^NOPERM/) }

async function expectRefusal(claims: object, reason: string): Promise<void> {
  const token = await sign(claims)
  const answer = await call(token, 'ping')
  expect([answer.status, answer.json()]).toMatchObject([401, { message: expect.stringContaining(reason) }])
  expect(await (await node.connect(null)).send('AUTH', token)).toHaveProperty(
    'message',
    expect.stringContaining(reason),
  )
}

const permissions = ['read'] as const

test.each([
  [{ sub: 'ann' }, 'has no "permissions". Add'],
  [{ key_prefixes: ['board'] }, 'has no "permissions". Add'],
  [{ all_keys: true }, 'has no "permissions". Add'],
  [{ sub: 'ann', permissions }, '"read" names no keys. Add "key_prefixes"'],
  [{ permissions: ['write'], spaces: ['cache'] }, 'add "all_keys": true'],
  [{ permissions, all_keys: false }, '"read" names no keys'],
  [{ permissions, all_keys: 'false' }, '"all_keys" must be true or false'],
  [{ allow: [{ permissions, db: 2 }] }, '"read" names no keys'],
  [{ allow: [{ permissions, all_keys: true }] }, 'A rule cannot have "all_keys"'],
  [{ allow: [{ permissions, keys: ['a'] }, { permissions: ['write'] }] }, '"write" names no keys'],
  [{ allow: [{ permissions: ['read', 'subscribe'], keys: ['job:ann'] }] }, '"subscribe" names no topics. Add "topics"'],
  [{ permissions: ['publish'], all_keys: true }, 'add "topics": [">"]'],
])('the claims %j are refused with what to add', expectRefusal)

test.each([
  { db: 2 },
  { db: '2' },
  { db: [2] },
  { databases: [2, 3] },
  { dbIndex: 2 },
  { keys: ['a'] },
  { key_names: ['a'] },
  { prefixes: ['a'] },
  { space: ['cache'] },
  { upload_typs: ['image/png'] },
  { max_uplod_bytes: 3 },
  { app: { topics: ['a'] } },
  { app: { only: { keys: ['a'] } } },
])('a token is refused instead of ignoring %j', async (claim) => {
  const reason = `"${Object.keys(claim).join()}" looks like a restriction`
  await expectRefusal({ permissions, all_keys: true, ...claim }, reason)
  await expectRefusal({ allow: [{ permissions, key_prefixes: ['a'] }], ...claim }, reason)
})

test.each([
  { sub: 'ann', db: 'postgres', user: { name: 'Ann' } },
  { databases: ['sales'], dbs: [], key_name: 'web', upload_time: 7, type: ['a'] },
])('an application can add the claims %j', async (claims) => {
  expect((await call(await sign({ permissions, key_prefixes: ['a'], ...claims }), 'ping')).status).toBe(200)
})

test('all_keys only applies to the rules that name no keys, and > to all topics', async () => {
  const token = await insi.keys.createToken({
    allow: [{ permissions }, { permissions: ['write', 'publish'], keyPrefixes: ['ann:'], topics: ['>'] }],
    allKeys: true,
  })
  for (const line of ['GET bob:1', 'SET ann:1 1', 'PUBLISH user:bob 1', 'PUBLISH a.b.c 1'])
    expect(await send(token, line)).not.toBeInstanceOf(Error)
  expect(await send(token, 'SET bob:1 1')).toMatchObject(NOPERM)
})

const names = (count: number, start = 'order:'): string[] => Array.from({ length: count }, (_, at) => start + at)

test.each<[string, TokenOptions | TokenRules]>([
  ['Add "keyPrefixes", or "keys" in a rule. For all keys, add "allKeys": true', { permissions }],
  ['Add "topics", or "topicNames"', { permissions: ['read', 'subscribe'], keys: ['job:ann'] }],
  ['at most 32 elements', { permissions, keys: names(33) }],
  ['at most 32 elements', { allow: [names(16), names(17)].map((keys) => ({ permissions, keys })) }],
  ['2048 bytes', { permissions, keyPrefixes: ['é'.repeat(1025)] }],
  ['4096 characters', { permissions, keys: ['a'.repeat(2000)], keyPrefixes: ['b'.repeat(2000)] }],
  ['an empty string', { permissions, keyPrefixes: [''] }],
  ['from 0 to 15', { permissions, keys: ['a'], db: 16 }],
  ['1 to 16 rules', { allow: [] }],
  ['media types', { permissions, keys: ['a'], uploadTypes: ['png'] }],
])('createToken refuses what the server would: %s', async (reason, options) => {
  const refusal = { code: 'INVALID_ARGUMENT', message: expect.stringContaining(reason) }
  await expect(insi.keys.createToken(options)).rejects.toMatchObject(refusal)
})

test('createToken accepts as many keys as the server', async () => {
  expect(await send(await insi.keys.createToken({ permissions, keys: names(32) }), 'GET order:31')).toBeNull()
})

test('a link from a token that can only read opens only its file', async () => {
  for (const file of ['ann/cat.jpg', 'ann/cat.jpg.old', 'ann/passport.jpg']) await insi.blobs.set(file, 'content')
  const page = insi.withKey(await insi.keys.createToken({ permissions, keyPrefixes: ['ann/'] }))
  const token = new URL(await page.blobs.url('ann/cat.jpg')).searchParams.get('token') ?? ''
  const others = ['blob/get?key=ann/cat.jpg.old', 'blob/get?key=ann/passport.jpg', 'get?key=ann/cat.jpg']
  expect((await call(token, 'blob/get?key=ann/cat.jpg')).text).toBe('content')
  for (const path of others) expect((await call(token, path)).status).toBe(403)
})

test.each(['the backend', 'a page'])('a link from %s is refused wherever no file is downloaded', async (origin) => {
  const client = origin === 'a page' ? insi.withKey(await insi.keys.createToken({ permissions, allKeys: true })) : insi
  const token = new URL(await client.blobs.url('ann/cat.jpg')).searchParams.get('token') ?? ''
  expect(await (await node.connect(null)).send('AUTH', token)).toHaveProperty(
    'message',
    expect.stringContaining('A link only opens its file'),
  )
  for (const path of ['ping', 'keys/own']) expect((await call(token, path)).status).toBe(403)
  await expect(insi.withKey(token).redis(['EVAL', 'return 1', 0])).rejects.toThrow('A link only opens its file')
})

test('a limited credential loads and runs scripts, but pushes out none that others have loaded', async () => {
  const owner = await node.http.createKey()
  const limited = async () =>
    node.connect((await insi.withKey(owner).keys.create('device', { keyPrefixes: ['m1:'] })).key)
  const [backend, service, device] = [await node.connect(owner), await limited(), await limited()]
  const large = (at: number): string => `return ${at} --${'x'.repeat(500_000)}`
  const hashes = [await backend.send('SCRIPT', 'LOAD', 'return 0'), await service.send('SCRIPT', 'LOAD', 'return 1')]
  for (let at = 0; at < 8; at += 1)
    expect(await device.send('EVALSHA', (await device.send('SCRIPT', 'LOAD', large(at))) as Buffer, 0)).toBe(at)
  await device.sendAll([['MULTI'], ...[8, 9, 10, 11, 12].map((at) => ['SCRIPT', 'LOAD', large(at)]), ['EXEC']])
  await backend.send('SCRIPT', 'LOAD', large(13))
  expect(await backend.send('SCRIPT', 'EXISTS', ...hashes.map(String))).toEqual([1, 1])
})

describe('what affects the whole tenant', () => {
  const manager = ['read', 'write', 'manage'] as const
  const keyWith = async (rights: KeyOptions): Promise<string> => (await insi.keys.create('app', rights)).key

  test.each<[string, () => Promise<string>]>([
    ['a prefix', () => keyWith({ permissions: manager, keyPrefixes: ['m1:'] })],
    ['a space', () => keyWith({ permissions: manager, spaces: ['value'] })],
    ['a key', () => insi.keys.createToken({ permissions: ['write'], keys: ['m1'] })],
    ['a database', () => insi.keys.createToken({ permissions: ['write'], db: 0, allKeys: true })],
  ])('is refused to a credential for %s, which can still run scripts', async (_name, create) => {
    const token = await create()
    const hash = String(await insi.redis(['SCRIPT', 'LOAD', 'return 1']))
    for (const line of ['SCRIPT FLUSH', `SCRIPT SHOW ${hash}`, 'SLOWLOG RESET'])
      expect(await send(token, line)).toMatchObject(NOPERM)
    for (const path of ['events/purge', 'events/shake']) expect((await call(token, path, {})).status).toBe(403)
    for (const line of [`EVALSHA ${hash} 0`, 'EVAL return 0', 'SCRIPT LOAD return'])
      expect(await send(token, line)).not.toBeInstanceOf(Error)
  })

  test('is refused to a manager of some topics', async () => {
    const token = await keyWith({ permissions: ['subscribe', 'manage'], topics: ['m1.>'] })
    expect((await call(token, 'settings/set', { cache_databases: [9] })).status).toBe(403)
    for (const path of ['events/purge', 'events/shake']) expect((await call(token, path, {})).status).toBe(403)
  })

  test('is open to credentials for all keys', async () => {
    const token = await keyWith({ permissions: manager })
    for (const line of ['SCRIPT FLUSH', 'SLOWLOG RESET']) expect(await send(token, line)).not.toBeInstanceOf(Error)
    for (const path of ['events/purge', 'events/shake']) expect((await call(token, path, {})).status).toBe(200)
    const signed = await insi.keys.createToken({ permissions: ['write'], allKeys: true })
    expect(await send(signed, 'SCRIPT FLUSH')).not.toBeInstanceOf(Error)
  })
})
