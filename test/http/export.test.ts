// What an export contains, for the tenant's own API key and for restricted ones.
import { createHash } from 'node:crypto'
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import type { ExportOptions } from '../../src/client/export.ts'
import { EXPORT } from '../../src/contract/export-route.ts'
import { API_PREFIX } from '../../src/contract/route.ts'
import { parseExport, textOf } from '../support/exports.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

const LATER_MS = Date.UTC(2100, 0)
const LATER = new Date(LATER_MS).toISOString()
const ALL = { db: null, prefixes: [''], keys: [] }

let node: RedisNode
let token: string
let insi: InsiClient
beforeAll(async () => (node = await RedisNode.start()))
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.http.createKey('shop')
  insi = connect(`http://127.0.0.1:${node.http.port('public')}`, token)
})
afterEach(() => insi.close())

const exported = async (options: ExportOptions = {}, client = insi) => parseExport(await textOf(client.export(options)))
const placesIn = async (options: ExportOptions = {}, client = insi) =>
  (await exported(options, client)).lines.map(({ db = 'file', key, space = '' }) => [space, db, ' ', key].join(''))
const call = (query: string, body?: unknown) => node.http.call('public', EXPORT.path + query, { token, body })

/** The same keys in two databases of both spaces, and as files. */
async function fill(...keys: string[]): Promise<void> {
  for (const key of keys) {
    for (const db of [0, 1]) for (const store of [insi.values, insi.cache]) await store.in({ db }).set(key, '1')
    await insi.blobs.set(key, '1')
  }
}

test('an empty tenant says where it is from, and that it is complete', async () => {
  const answer = await call('')
  expect(answer.headers['content-type']).toBe('application/x-ndjson')
  expect(parseExport(answer.text)).toEqual({
    header: {
      insi_export: 1,
      tenant: 'shop',
      cluster_id: node.http.replicator.status().clusterId,
      insi_version: '1.2.3',
      created_at: expect.stringMatching(/^\d{4}-.*Z$/),
      cache_databases: [1],
      covers: ['value', 'cache', 'blob'].map((space) => ({ space, ...ALL })),
    },
    lines: [],
    end: { insi_export_end: true, entries: 0, files: 0, sha256: expect.any(String) },
  })
})

test('it has strings and collections of every type, with any bytes, in all databases', async () => {
  const redis = await node.connect(token)
  const bytes = Buffer.of(0xff, 0)
  await redis.sendAll([
    ['SET', 'text', '\uFEFFzwei\n"ü"', 'PXAT', LATER_MS],
    ['SET', bytes, bytes],
    ['SET', '', ''],
    ['SELECT', 1],
    ['SET', 'session', '1', 'PXAT', LATER_MS],
    ['SELECT', 15],
    ['HSET', 'hash', 'z', '1', 'a', bytes],
    ['HPEXPIREAT', 'hash', LATER_MS, 'FIELDS', 1, 'z'],
    ['RPUSH', 'list', 'b', 'ü'],
    ['PEXPIREAT', 'list', LATER_MS],
    ['SADD', 'set', 'a'],
    ['ZADD', 'zset', '0.1', 'a', '-inf', 'b'],
    ['XADD', 'stream', '1-1', 'f', 'v'],
    ['XADD', 'stream', '2-1', 'f', 'w'],
    ['XDEL', 'stream', '2-1'],
    ['XGROUP', 'CREATE', 'stream', 'g', '0'],
    ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'stream', '>'],
    ['XCLAIM', 'stream', 'g', 'c', 0, '1-1', 'TIME', 5, 'RETRYCOUNT', 3],
  ])
  const stream = { key: 'stream', db: 15, type: 'stream' }
  const { end, lines } = await exported()
  expect(lines).toEqual([
    { key: 'session', db: 1, space: 'cache', value: '1', expires_at: LATER },
    { key: 'text', db: 0, value: '\uFEFFzwei\n"ü"', expires_at: LATER },
    { key: '', key_encoding: 'base64', db: 0, value: '' },
    { key: '/wA=', key_encoding: 'base64', db: 0, value: '/wA=', encoding: 'base64' },
    {
      key: 'hash',
      db: 15,
      type: 'hash',
      members: [
        ['z', '1', String(LATER_MS)],
        ['a', { base64: '/wA=' }],
      ],
    },
    { key: 'list', db: 15, type: 'list', members: [['b'], ['ü']], expires_at: LATER },
    { key: 'set', db: 15, type: 'set', members: [['a']] },
    { ...stream, more: true, members: [['1-1', 'f', 'v']] },
    { ...stream, part: 1, more: true, ids: [['2-1', '2', '2-1']] },
    { ...stream, part: 2, more: true, groups: [['g', '1-1', expect.any(String)]] },
    { ...stream, part: 3, more: true, consumers: [['g', 'c']] },
    { ...stream, part: 4, pending: [['g', 'c', '1-1', '5', '3']] },
    {
      key: 'zset',
      db: 15,
      type: 'zset',
      members: [
        ['b', '-inf'],
        ['a', '0.1'],
      ],
    },
  ])
  expect(end).toMatchObject({ entries: 9, files: 0 })
})

test('it has files with their types and headers', async () => {
  const expires = new Date(LATER_MS).toUTCString()
  const headers = {
    'Content-Type': 'image/png',
    'Content-Disposition': "attachment; filename*=UTF-8''%C3%BC.png",
    'Cache-Control': 'public, max-age=60',
    'Content-Language': 'de',
    Expires: expires,
  }
  await node.http.call('public', `${API_PREFIX}/blob/set?key=%C3%BC`, { method: 'PUT', token, headers, body: 'abc' })
  await insi.blobs.set('empty', '')
  const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex')
  const { end, lines } = await exported()
  expect(lines).toEqual([
    expect.objectContaining({ key: 'empty', type: 'file', size: 0, sha256: sha256(''), content: '' }),
    {
      key: 'ü',
      type: 'file',
      content_type: 'image/png',
      content_disposition: headers['Content-Disposition'],
      cache_control: 'public, max-age=60',
      content_language: 'de',
      expires,
      size: 3,
      sha256: sha256('abc'),
      content: 'YWJj',
    },
  ])
  expect(end).toMatchObject({ entries: 0, files: 2 })
})

test('it has the keys that Redis clients do not see, and each part has only its own', async () => {
  await fill('a:1', 'b:1')
  const everywhere = (key: string): string[] => ['cache0', 'cache1', '0', '1', 'file'].map((one) => `${one} ${key}`)
  expect((await placesIn()).toSorted()).toEqual([...everywhere('a:1'), ...everywhere('b:1')].toSorted())
  expect(await placesIn({ prefixes: ['a:*', 'a:1'], keys: ['a:1', 'b:'] })).toEqual(everywhere('a:1'))
  expect(await placesIn({ keys: ['Yjox'], keyEncoding: 'base64' })).toEqual(everywhere('b:1'))
  expect(await placesIn({ db: 1, prefixes: ['a'] })).toEqual(['cache1 a:1', '1 a:1'])
  expect(await placesIn({ spaces: ['blob'] })).toEqual(['file a:1', 'file b:1'])
  expect(
    (await exported({ db: 1, spaces: ['cache'], prefixes: ['a\\xff'], keyEncoding: 'escaped' })).header['covers'],
  ).toEqual([{ space: 'cache', db: 1, prefixes: ['a\\xff'], keys: [] }])
  const keys = Array.from({ length: 5_000 }, (_, at) => `a:${at}`)
  expect(await placesIn({ keys, spaces: ['value'], db: 0 })).toEqual(['0 a:1'])
})

test.each<[string, unknown]>([
  ['?spaces=values', undefined],
  ['?spaces=', undefined],
  ['?db=16', undefined],
  ['?key=', undefined],
  ['?prefixes=a', undefined],
  ['', { prefix: [] }],
  ['', { spaces: [] }],
  ['', { prefix: [null] }],
  ['', { key: Array.from({ length: 10_001 }, () => 'a') }],
])('the part %s is refused (%#)', async (query, body) => {
  expect((await call(query, body)).status).toBe(400)
})

test('the names of a request are limited in total, because the first line repeats them for each space and database', async () => {
  const allow = [{ keyPrefixes: ['a'] }, { keyPrefixes: ['b'], db: 3 }].map((rule) => ({
    permissions: ['read'] as const,
    ...rule,
  }))
  const user = insi.withKey(await insi.keys.createToken({ allow, ttlMs: 3_600_000 }))
  const names = (count: number, length: number) => Array.from({ length: count }, (_, at) => `a${at}:`.padEnd(length))
  for (const options of [{ keys: names(1_000, 0) }, { prefixes: names(100, 1_000) }]) {
    await expect(exported(options, user)).rejects.toMatchObject({ code: 'INVALID_PARAMETER' })
    expect((await exported({ ...options, db: 0 }, user)).lines).toEqual([])
  }
})

test('the client does not take an empty list for everything', async () => {
  for (const options of [{ keys: [] }, { prefixes: [], keys: [] }, { spaces: [] }])
    await expect(exported(options)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
})

test('a restricted API key gets what it may read in each space, and the first line names nothing else', async () => {
  await fill('a:1', 'b:1', 'c:1')
  const { key } = await insi.keys.create('restricted', {
    allow: [
      { permissions: ['read'], spaces: ['value'], keyPrefixes: ['a:'] },
      { permissions: ['read'], spaces: ['blob'], keyPrefixes: ['b:'] },
      { permissions: ['write'], keyPrefixes: ['c:'] },
    ],
  })
  const restricted = insi.withKey(key)
  expect(await placesIn({}, restricted)).toEqual(['0 a:1', '1 a:1', 'file b:1'])
  expect((await exported({}, restricted)).header['covers']).toEqual([
    { ...ALL, space: 'value', prefixes: ['a:'] },
    { ...ALL, space: 'blob', prefixes: ['b:'] },
  ])
  expect(await placesIn({ prefixes: ['b'] }, restricted)).toEqual(['file b:1'])
  for (const options of [{ prefixes: ['a:', 'c:'] }, { keys: ['c:1'] }, { spaces: ['cache'] }] as const)
    await expect(exported(options, restricted)).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
})

test('a signed token gets only what both it and its API key allow', async () => {
  await fill('a:1', 'a:11', 'a:2', 'b:1')
  const { key } = await insi.keys.create('signer', { permissions: ['read'], keyPrefixes: ['a:'] })
  const rights = { permissions: ['read'], keys: ['a:1', 'b:1'], db: 1, ttlMs: 3_600_000 } as const
  const user = insi.withKey(await insi.withKey(key).keys.createToken(rights))
  expect(await placesIn({}, user)).toEqual(['cache1 a:1', '1 a:1'])
  expect((await exported({}, user)).header['covers']).toEqual(
    ['value', 'cache'].map((space) => ({ space, db: 1, prefixes: [], keys: ['a:1'] })),
  )
  await expect(exported({ db: 0 }, user)).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
})
