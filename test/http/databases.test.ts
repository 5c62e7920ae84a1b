// Other databases and keys that are not text, over HTTP and with insic.
import { connect } from '../../src/client/client.ts'
import type { InsiClient, KeyValueStore } from '../../src/client/index.ts'
import { API_PREFIX } from '../../src/contract/route.ts'
import { parseExport } from '../support/exports.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import { run } from '../unit/cli/run.ts'

const ESCAPED = { keyEncoding: 'escaped' } as const
/** In byte order. */
const KEYS = ['\\x', 'a:1', 'a:\\x80', 'a:é', 'b', 'b\\x00', 'c', '\\xfe\\x00b', '\\xff']
const TEXT_KEYS = ['a:1', 'a:é', 'b', 'c']

let node: HttpNode
let root: InsiClient
let insi: InsiClient
let token: string
const urlOf = (listener: 'public' | 'private'): string => `http://127.0.0.1:${node.port(listener)}`
beforeAll(async () => {
  node = await HttpNode.start()
  root = connect({ publicUrl: urlOf('public'), privateUrl: urlOf('private') }, ROOT_KEY)
})
afterAll(async () => {
  root.close()
  await node.stop()
})
beforeEach(async () => {
  token = await node.createKey()
  insi = root.withKey(token)
})

const fill = (store: KeyValueStore, db?: number): Promise<unknown> =>
  Promise.all(KEYS.map((key) => store.in({ db, ...ESCAPED }).set(key, `${db ?? 'standard'} ${key}`)))
const refusal = (code: string, text = '') => ({ code, message: expect.stringContaining(text) })
const call = (route: string, body: unknown, key = token) =>
  node.call('public', `${API_PREFIX}/${route}`, { token: key, body })
const insic = (key: string, words: readonly string[], stdin = '') =>
  run(words, { INSI_API_KEY: key, INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}` }, { stdin })

describe.each([
  ['values', 0],
  ['cache', 1],
] as const)('%s', (name, standard) => {
  test('requests without the new fields see, count and delete only the text keys of the standard database', async () => {
    const store = insi[name]
    await Promise.all([fill(store), fill(store, 3)])
    expect(await store.iterate('')).toEqual(TEXT_KEYS)
    expect(await store.in({ db: standard }).iterate('')).toEqual(TEXT_KEYS)
    expect((await store.entries('', { reverse: true })).entries.map(({ key }) => key)).toEqual(TEXT_KEYS.toReversed())
    expect(await store.count('')).toBe(4)
    expect(await store.deleteRange('*', { all: true })).toMatchObject({ removed: 4, done: true })
    expect([await store.in(ESCAPED).count(''), await store.in({ db: 3 }).count('')]).toEqual([5, 9])
    expect(await store.databases('')).toEqual([standard, 3])
    expect(await store.databases('c')).toEqual([3])
  })

  test.each([standard, 3])('with an encoding, lists of database %i have all keys in byte order', async (db) => {
    await Promise.all([fill(insi[name], db), fill(insi[name], 4)])
    const store = insi[name].in({ db, ...ESCAPED })
    expect(await store.iterate('')).toEqual(KEYS)
    for (const [at, after] of KEYS.entries()) {
      const rest = KEYS.slice(at + 1)
      expect(await store.iterate('', { after, limit: 2 })).toEqual(rest.slice(0, 2))
      expect((await store.entries('', { after, limit: 2 })).next).toBe(rest.length > 2 ? rest[1] : null)
      const { entries } = await store.entries('', { after, reverse: true })
      expect(entries.map(({ key }) => key)).toEqual(KEYS.slice(0, at).toReversed())
    }
    expect(await store.iterate('a:\\xc3')).toEqual(['a:é'])
    expect((await store.groups('').next()).value).toMatchObject([
      { group: '', keys: 6 },
      { group: 'a:', keys: 3 },
    ])
    expect(await store.deleteRange('a:')).toMatchObject({ removed: 3, done: true })
    expect(await store.deleteRange('*', { all: true })).toMatchObject({ removed: 6, done: true })
    expect(await insi[name].databases('')).toEqual([4])
  })

  test('a watch gets the changes of its database, and no key is altered', async () => {
    const store = insi[name]
    const scopes = [{}, ESCAPED, { keyEncoding: 'base64' }, { db: 3 }] as const
    const watches = await Promise.all(scopes.map((scope) => store.in(scope).watch('')))
    const space = name === 'cache' ? 'cache' : 'value'
    const sets = [standard, 3].flatMap((db) =>
      ['a', '\\xff'].map((key) => ({ op: 'set', space, db, key, value: '', ...ESCAPED }) as const),
    )
    await insi.transactions.txn({ compare: [{ op: 'missing', space, db: 3, key: '\\xff', ...ESCAPED }], then: sets })
    const seen = []
    for (const watch of watches) {
      for await (const { changes } of watch) {
        seen.push(changes.map(({ key, keyEncoding }) => (keyEncoding === undefined ? key : `${keyEncoding} ${key}`)))
        break
      }
    }
    expect(seen).toEqual([['a'], ['a', '\\xff'], ['YQ==', '/w=='], ['a', 'base64 /w==']])
  })
})

test('a list without an encoding fails instead of altering a key', async () => {
  await fill(insi.values, 3)
  const store = insi.values.in({ db: 3 })
  expect(await store.iterate('c')).toEqual(['c'])
  await expect(store.iterate('b')).rejects.toMatchObject(refusal('INVALID_PARAMETER', 'not text'))
  await expect(store.entries('b')).rejects.toMatchObject(refusal('INVALID_PARAMETER', 'key_encoding'))
})

test('base64 reaches the same keys, also the empty one', async () => {
  await fill(insi.values)
  const base64 = { key_encoding: 'base64' }
  expect((await call('get', { key: '', ...base64 })).json()).toEqual({ data: 'standard \\x' })
  expect((await call('iterate/prefix', { after: '', limit: 1, ...base64 })).json()).toEqual({ data: ['YTox'] })
  expect((await call('setnx', { key: '/w==', value: '', ...base64 })).text).toContain(String.raw`key '\\xff' already`)
  expect((await call('set', { key: 'a', value: '', ...base64 })).text).toContain('must be base64')
  expect((await call('iterate/prefix', { offset: 1, ...base64 })).text).toContain('Use after')
  expect((await call('set', { value: '', ...base64 })).json()).toMatchObject({ error_type: 'MISSING_FIELD' })
})

test('restrictions and quotas apply to the names in all databases', async () => {
  await fill(insi.values, 3)
  const { key } = await insi.keys.create('app', { permissions: ['read', 'write'], keyPrefixes: ['b'] })
  const { transactions, values } = root.withKey(key)
  const store = values.in({ db: 3, ...ESCAPED })
  expect(await store.iterate('\\x62')).toEqual(['b', 'b\\x00'])
  const denied = refusal('PERMISSION_DENIED')
  for (const other of ['c', '\\x', '\\xfe\\x00b']) {
    await expect(store.get(other)).rejects.toMatchObject(denied)
    await expect(store.count(other)).rejects.toMatchObject(denied)
    await expect(store.watch(['b', other])).rejects.toMatchObject(denied)
    await expect(transactions.batch([{ op: 'delete', key: other, ...ESCAPED }])).rejects.toMatchObject(denied)
  }
  // The text begins with b, but the key does not.
  await expect(values.in({ keyEncoding: 'base64' }).get('bWU=')).rejects.toMatchObject(denied)
  await expect(values.databases('')).rejects.toMatchObject(denied)
  await root.limits.set(token, { diskBytes: (await insi.limits.own()).usage.diskBytes })
  await expect(store.set('b2', 'v')).rejects.toMatchObject(refusal('DISK_LIMIT_EXCEEDED'))
})

test('the audit log shows the database and the prefix of a deletion', async () => {
  await fill(insi.values, 3)
  await insi.values.in({ db: 3, ...ESCAPED }).deleteRange('\\xff')
  const { text } = await node.call('private', `${API_PREFIX}/admin/audit?limit=1`, { token: ROOT_KEY })
  expect(text).toContain(String.raw`"target":"\\xff"`)
  expect(text).toContain('"db":3')
})

test('a restored tenant has all databases', async () => {
  const { key } = await root.entities.create('saved')
  const stores = (of: string) => [root.withKey(of).values, root.withKey(of).cache]
  await Promise.all(stores(key).map((store) => fill(store, 3)))
  const saved = await fetch(`${urlOf('private')}${API_PREFIX}/cluster/backup`, { headers: { Authorization: ROOT_KEY } })
  const request = { token: ROOT_KEY, method: 'PUT', body: Buffer.from(await saved.arrayBuffer()) }
  const restored = await node.call('private', `${API_PREFIX}/admin/entity/restore?entity=saved&as=copy`, request)
  for (const store of stores((restored.json() as { readonly key: string }).key)) {
    expect(await store.in({ db: 3, ...ESCAPED }).iterate('')).toEqual(KEYS)
  }
})

test('insic reaches a key that is not text', async () => {
  const flags = ['--db', '3', '--key-encoding', 'escaped']
  await insic(token, ['set', 'a\\xff', 'v', ...flags])
  expect((await insic(token, ['iterate', 'entries', 'a', ...flags])).stdout).toBe('a\\xff\tv\n')
  expect((await insic(token, ['iterate', 'entries', 'a', '--db', '3'])).stderr).toContain('Set --key-encoding to')
  expect((await insic(token, ['get', 'Yf8=', '--db', '3', '--key-encoding', 'base64'])).stdout).toBe('v\n')
  expect(await insic(token, ['get', 'a', '--db', '16'])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('0 and 15'),
  })
})

test.each([[[]], [['cache']]])('insic %j export has all databases, and can be imported', async (space) => {
  const storeOf = (client: InsiClient): KeyValueStore => (space.length === 0 ? client.values : client.cache)
  await Promise.all([undefined, 2, 15].map((db) => fill(storeOf(insi), db)))
  const { stdout } = await insic(token, [...space, 'export'])
  const { lines } = parseExport(stdout)
  expect(lines).toHaveLength(27)
  expect(lines[26]).toMatchObject({ key: '/w==', key_encoding: 'base64', db: 15 })

  const other = await node.createKey()
  expect((await insic(other, [...space, 'import'], stdout)).stdout).toBe('Imported 27 entries.\n')
  await insic(other, [...space, 'import', '--db', '7'], (await insic(token, [...space, 'export', '--db', '2'])).stdout)
  const copy = storeOf(root.withKey(other))
  for (const [db, source] of [
    [undefined, 'standard'],
    [15, 15],
    [7, 2],
  ] as const) {
    expect(await copy.in({ db, ...ESCAPED }).getMany(KEYS)).toEqual(KEYS.map((key) => `${source} ${key}`))
  }
})
