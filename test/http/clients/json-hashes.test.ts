// Hashes and other collections in the JSON views of the client.
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import { HashReader } from '../../../src/client/hash-reader.ts'
import { HttpClient } from '../../../src/client/transport/http.ts'
import { chooseCache } from '../../support/nodes/choose-cache.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { ScriptedServer, apiError, json } from '../../unit/client/scripted-server.ts'

let node: HttpNode
let key: string
let insi: InsiClient
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  key = await node.createKey()
  insi = connect(`http://127.0.0.1:${node.port('public')}`, key)
})
afterEach(() => insi.close())

async function allOf<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = []
  for await (const item of items) all.push(item)
  return all
}

test.each([
  ['values', 0],
  ['cache', 1],
] as const)('a hash in the %s is an object, also for a token that only reads a prefix', async (store, db) => {
  await insi.redis(
    [
      ['HSET', 'p:1*', 'name', 'Ann', '__proto__', 'x'],
      ['RPUSH', 'p:2', 'a'],
      ['SET', 'p:3', '[1]'],
      ['HSET', 'q', 'a', 1],
    ],
    { db },
  )
  const page = insi.withKey(await insi.keys.createToken({ permissions: ['read'], keyPrefixes: ['p:'] }))[store].json
  const fields = new Map(Object.entries((await page.get<object>('p:1*')) ?? {}))
  expect([fields.size, fields.get('__proto__'), fields.get('name')]).toEqual([2, 'x', 'Ann'])
  expect(await page.getEntry('p:1*')).toMatchObject({ type: 'hash', value: { name: 'Ann' } })
  expect(await allOf(page.entries('p:'))).toMatchObject([
    { key: 'p:1*', value: { name: 'Ann' } },
    { key: 'p:2', type: 'list', value: { type: 'list' } },
    { key: 'p:3', value: [1] },
  ])
  await expect(page.get('p:2')).rejects.toMatchObject({ code: 'WRONG_TYPE' })
  await expect(page.get('q')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
})

test('a live view follows the fields of a hash, until it is replaced and deleted', async () => {
  await insi.redis(['HSET', 'p', 'a', 1])
  const steps = [
    ['HSET', 'p', 'b', 2],
    ['HDEL', 'p', 'a'],
    ['SET', 'p', '5'],
    ['DEL', 'p'],
  ]
  const seen: unknown[] = []
  for await (const { entries } of insi.values.json.live('p')) {
    const step = steps[seen.push(entries.get('p')?.value) - 1]
    if (step === undefined) break
    await insi.redis(step)
  }
  expect(seen).toEqual([{ a: '1' }, { a: '1', b: '2' }, { b: '2' }, 5, undefined])
})

test('a live view merges the changes that arrive while it reads a hash', async () => {
  await insi.redis(['HSET', 'p', 'n', 0])
  let count = 0
  for await (const { entries } of insi.values.json.live<{ n: string }>('p')) {
    count += 1
    if (count === 1) for (let n = 1; n <= 20; n++) await insi.redis(['HSET', 'p', 'n', n])
    else if (entries.has('pz')) break
    else if (count === 2) await insi.values.set('pz', '')
    if (count > 1) expect(entries.get('p')?.value).toEqual({ n: '20' })
  }
  expect(count).toBeLessThan(20)
})

test('many hashes, a large one and binary keys are read', async () => {
  const keys = Array.from({ length: 120 }, (_, at) => `p:${at + 100}`)
  await insi.redis(
    keys.map((key) => ['HSET', key, 'key', key]),
    { db: 2, atomic: true },
  )
  const store = insi.values.in({ db: 2, keyEncoding: 'escaped' }).json
  expect((await allOf(store.entries('p:'))).map(({ value }) => value)).toEqual(keys.map((key) => ({ key })))
  const fields = Array.from({ length: 3000 }, (_, at) => [`f${at}`, 'v'] as const)
  await insi.redis(['HSET', Uint8Array.of(0xff), ...fields.flat()], { db: 2 })
  expect(await store.get(String.raw`\xff`)).toEqual(Object.fromEntries(fields))
})

test('a hash of the other store is not mistaken for it', async () => {
  await insi.redis(['HSET', 'p', 'store', 'values'])
  await chooseCache(node.services, key, [0])
  await insi.redis(['HSET', 'p', 'store', 'cache'])
  expect(await allOf(insi.values.json.entries('p'))).toMatchObject([{ value: { type: 'hash' } }])
  await expect(insi.values.json.get('p')).rejects.toMatchObject({ code: 'WRONG_TYPE' })
})

test('a read is repeated after a failover, and split if the response is too large', async () => {
  const start = [{ result: 'OK' }, { result: 'id=1 store=value' }]
  const large = json([...start, { error: 'ERR the reply is too large' }])
  const answers = [apiError('OUTCOME_UNKNOWN'), large, ...['1', '2'].map((n) => json([...start, { result: ['n', n] }]))]
  const server = await ScriptedServer.start(() => answers.shift() ?? large)
  const http = new HttpClient({ endpoints: [{ publicUrl: `http://${server.address}` }], apiKey: 'insi_k' })
  const reader = new HashReader(http, 'value', {})
  expect(await reader.read([{ key: 'a' }, { key: 'b' }], {})).toEqual([{ n: '1' }, { n: '2' }])
  await expect(reader.read([{ key: 'a' }], {})).rejects.toMatchObject({ code: 'VALUE_TOO_LARGE' })
  http.close()
  await server.stop()
})

test('a command that is not an array gets an example', async () => {
  await expect(insi.redis('HGETALL' as never, 'k' as never)).rejects.toThrow("redis(['HGETALL'")
})
