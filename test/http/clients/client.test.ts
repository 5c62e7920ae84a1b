// The client library against the real listeners, services and state of a node.
import { systemClock } from '../../../src/base/clock.ts'
import { AdminClient } from '../../../src/client/admin-client.ts'
import { connect } from '../../../src/client/client.ts'
import { NodeTransport } from '../../../src/client/transport/node-transport.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import { makeCertificate } from '../../support/certificates.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { useSteadyTime } from '../../support/steady-time.ts'

useSteadyTime()

const SPACES = { values: 'value', cache: 'cache' } as const

let node: HttpNode
let root: AdminClient
let tenant: InsiClient

beforeAll(async () => {
  node = await HttpNode.start()
  const [publicUrl, privateUrl] = [node.port('public'), node.port('private')].map((port) => `http://127.0.0.1:${port}`)
  root = new AdminClient({
    endpoints: [{ publicUrl: publicUrl ?? '', ...(privateUrl === undefined ? {} : { privateUrl }) }],
    apiKey: ROOT_KEY,
    retry: { roundsMax: 1 },
  })
  tenant = root.withKey((await root.entities.create('tenant')).key)
})
afterAll(async () => {
  root.close()
  await node.stop()
})

test('blobs are uploaded from any Blob, and read as a stream', async () => {
  await tenant.blobs.set('page', new Blob(['<h1>', 'Hello'], { type: 'text/html' }))
  await expect(tenant.blobs.set('page', 'x', { overwrite: false })).rejects.toMatchObject({ code: 'BLOB_EXISTS' })
  const read = async (): Promise<string> => {
    const pieces: Uint8Array[] = []
    for await (const piece of (await tenant.blobs.get('page')) ?? []) pieces.push(piece)
    return Buffer.concat(pieces).toString()
  }
  expect(await read()).toBe('<h1>Hello')
  await tenant.blobs.set('page', 'Bye')
  expect(await read()).toBe('Bye')
  expect(await tenant.blobs.get('none')).toBeUndefined()
})

describe.each(['values', 'cache'] as const)('%s', (noun) => {
  test.each([{ title: 'Lunch?' }, 5, null])('refuse %j, and name the methods that store it', async (value) => {
    const message = expect.stringContaining('values.json') as string
    const refused = { code: 'INVALID_ARGUMENT', message }
    await expect(tenant[noun].set('poll', value as unknown as string)).rejects.toMatchObject(refused)
  })

  test('can be used as JSON', async () => {
    interface Poll {
      readonly title: string
    }
    const { json } = tenant[noun]
    await json.set('poll:1', { title: 'Lunch' } satisfies Poll)
    await tenant[noun].set('poll:2', 'text')
    expect((await json.get<Poll>('poll:1'))?.title).toBe('Lunch')
    expect(await json.get('none')).toBeUndefined()
    const { revision = 0 } = (await json.getEntry<Poll>('poll:1')) ?? {}
    await json.cas('poll:1', revision, { title: 'Dinner' })
    await expect(json.cas('poll:1', revision, {})).rejects.toMatchObject({ code: 'REVISION_MISMATCH' })
    const found: unknown[] = []
    for await (const { value } of json.entries<Poll>('poll:')) found.push(value)
    expect(found).toEqual([{ title: 'Dinner' }, 'text'])
    const titles: (string | undefined)[] = []
    for await (const { entries } of json.live<Poll>('poll:')) {
      titles.push(entries.get('poll:1')?.value.title)
      if (titles.length === 2) break
      await json.set('poll:1', { title: 'Breakfast' })
    }
    expect(titles).toEqual(['Dinner', 'Breakfast'])
    await tenant[noun].deleteRange('poll:')
  })

  test('entries() returns one page, or all entries in a loop', async () => {
    await tenant.transactions.batch(
      Array.from({ length: 250 }, (_, at) => ({ op: 'set', space: SPACES[noun], key: `list:${at + 100}`, value: 'x' })),
    )
    expect((await tenant[noun].entries('list:')).entries).toHaveLength(100)
    const countOf = async (options: { limit?: number; reverse?: boolean }): Promise<number> => {
      let count = 0
      for await (const { value } of tenant[noun].entries('list:', options)) count += value.length
      return count
    }
    expect([await countOf({}), await countOf({ limit: 120 }), await countOf({ reverse: true })]).toEqual([
      250, 120, 250,
    ])
    await tenant[noun].deleteRange('list:')
  })

  test('can be set, read, created once, swapped, listed and deleted', async () => {
    const store = tenant[noun]
    await store.set('user:1', 'Alice "quoted" <ü>\n')
    expect(await store.get('user:1')).toBe('Alice "quoted" <ü>\n')
    await store.setnx('user:2', '')
    expect(await store.get('user:2')).toBe('')
    await expect(store.setnx('user:2', 'x')).rejects.toMatchObject({ code: 'KEY_EXISTS', facts: { status: 409 } })
    await store.cas('user:2', { oldValue: '', newValue: 'Bob' })
    await expect(store.cas('user:2', { oldValue: '', newValue: 'x' })).rejects.toMatchObject({ code: 'CAS_MISMATCH' })
    await expect(store.cas('none', { oldValue: '', newValue: 'x' })).rejects.toMatchObject({ code: 'CAS_KEY_MISSING' })
    expect(await store.iterate('user:')).toEqual(['user:1', 'user:2'])
    expect(await store.iterate('user:', { offset: 1, limit: 1 })).toEqual(['user:2'])
    expect(await store.iterate('nobody')).toEqual([])
    await store.delete('user:1')
    await store.delete('user:1')
    expect(await store.get('user:1', { consistency: 'local' })).toBeUndefined()
  })

  test('can be listed page by page', async () => {
    const store = tenant[noun]
    const expected = Array.from({ length: 25 }, (_, at) => `page:${String(at).padStart(2, '0')}`)
    await Promise.all(expected.map((key) => store.set(key, '')))
    const found: string[] = []
    for await (const key of store.keys('page:')) found.push(key)
    expect(found).toEqual(expected)
  })

  test('accept the longest key, in queries too', async () => {
    const key = 'ü'.repeat(16 * 1024)
    await tenant[noun].set(key, 'long')
    expect(await tenant[noun].get(key)).toBe('long')
    expect(await tenant[noun].iterate(key)).toEqual([key])
  })
})

test('bump has no floor, whether it is sent alone or together with others', async () => {
  expect(await tenant.values.bump('alone', -1)).toBe(-1)
  expect(await Promise.all([tenant.values.bump('alone', -1), tenant.values.bump('other', -3)])).toEqual([-2, -3])
})

test('a second in() keeps what it does not name', async () => {
  await tenant.values.in({ db: 2 }).in({ keyEncoding: 'escaped' }).set('\\x69n', 'value')
  await tenant.cache.in({ keyEncoding: 'escaped' }).in({ db: 3, keyEncoding: undefined }).set('\\x69n', 'cache')
  const found = [tenant.values.get('in'), tenant.values.in({ db: 2 }).get('in'), tenant.cache.in({ db: 3 }).get('in')]
  expect(await Promise.all(found)).toEqual([undefined, 'value', 'cache'])
})

test('bump is exact, with and without a floor', async () => {
  expect(await tenant.values.bump('n', 9_007_199_254_740_993n)).toBe(9_007_199_254_740_993n)
  expect(await tenant.values.bump('n', -9_007_199_254_740_994n, { floor: 0 })).toBe(0n)
  expect(await tenant.values.bump('n', -5)).toBe(-5)
  expect(await tenant.values.bump('n', -5, { floor: -7 })).toBe(-7)
  await tenant.values.set('text', 'x')
  await expect(tenant.values.bump('text', 1)).rejects.toMatchObject({ code: 'NOT_AN_INTEGER' })
})

test('ping returns the tenant of the key', async () => {
  expect(await tenant.ping()).toMatchObject({ entity: 'tenant', status: 'ok' })
  await expect(root.withKey('insi_nonsense').ping()).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })
})

test('a page can follow its data with short-lived tokens that the server of the app signs', async () => {
  let tokens = 0
  const getToken = (): Promise<string> => {
    tokens += 1
    return tenant.keys.createToken({ permissions: ['read'], spaces: ['value'], keyPrefixes: ['todo:'], ttlMs: 1000 })
  }
  const page = connect(`http://127.0.0.1:${node.port('public')}`, getToken)
  await expect(page.values.set('todo:1', 'x')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
  await expect(page.cache.get('todo:1')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
  const live = page.values.live('todo:')
  await live.next()
  const change = live.next()
  await eventually('the first tokens have expired', () => (tokens > 2 ? true : undefined))
  await tenant.values.set('todo:2', 'Buy milk')
  expect((await change).value).toMatchObject({ changes: [{ key: 'todo:2', value: 'Buy milk' }] })
  await live.return()
  page.close()
  const permissions = ['read'] as const
  for (const options of [
    { permissions, ttlMs: Number.NaN },
    { permissions, prefixes: ['todo:'] },
  ]) {
    await expect(tenant.keys.createToken(options)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  }
})

test('aliases share data and can be deleted', async () => {
  const alias = await tenant.aliases.add()
  const other = root.withKey(alias)
  await other.values.set('shared', 'yes')
  expect(await tenant.values.get('shared')).toBe('yes')
  expect(await other.aliases.list()).toEqual([alias])
  expect((await root.insight.entityByAlias(alias)).aliases).toEqual([alias])
  await expect(other.aliases.add()).rejects.toMatchObject({ code: 'ALIAS_OF_ALIAS' })
  await tenant.aliases.delete(alias)
  expect(await tenant.aliases.list()).toEqual([])
})

test('only root can change limits, and they take effect immediately', async () => {
  const { key } = await root.entities.create('limited')
  const limited = root.withKey(key)
  await expect(limited.limits.set(key, { diskBytes: 1 })).rejects.toMatchObject({ code: 'ROOT_REQUIRED' })
  await root.limits.set(key, { diskBytes: 10, dataRequestsPerSecond: 2 })
  expect((await limited.limits.own()).limits).toMatchObject({ diskBytes: 10, dataRequestsPerSecond: 2 })
  expect((await root.limits.of(key)).usage).toEqual({
    diskBytes: 0,
    memoryBytes: 0,
    events: 0,
    subscribers: 0,
    apiKeys: 0,
  })
  await expect(limited.values.set('k', '0123456789')).rejects.toMatchObject({
    code: 'DISK_LIMIT_EXCEEDED',
    facts: { quota: { current: 0, limit: 10 } },
  })
})

test('insight lists tenants, and a deleted key is gone', async () => {
  const { key } = await root.entities.create('short-lived')
  const found = await root.insight.entity(key)
  expect(found).toMatchObject({ token: key, name: 'short-lived', aliases: [] })
  expect((await root.insight.entities()).entities.map((tenant) => tenant.keyUuid)).toContain(found.keyUuid)
  await root.entities.delete(key)
  await expect(root.insight.entity(key)).rejects.toMatchObject({ code: 'API_KEY_NOT_FOUND' })
})

test('an administrative call to the public listener gets an explanation', async () => {
  const misled = connect(`http://127.0.0.1:${node.port('public')}`, ROOT_KEY)
  await expect(misled.entities.create('x')).rejects.toMatchObject({
    code: 'ROUTE_NOT_FOUND',
    facts: { hint: expect.stringContaining('private listener') as unknown },
  })
  misled.close()
})

test('a file whose size changes while it is sent is not stored', async () => {
  const client = connect(`http://127.0.0.1:${node.port('public')}`, ROOT_KEY, {
    transport: new NodeTransport({ clock: systemClock }),
  })
  for (const size of [2, 4]) {
    const file = { size, stream: () => new Blob(['abc']).stream(), slice: () => new Blob() }
    await expect(client.blobs.set('changed', file)).rejects.toThrow('The file changed while it was being sent')
  }
  expect(await client.blobs.get('changed')).toBeUndefined()
  await client.blobs.set('changed', new Blob(['abc']))
  expect(await client.blobs.keys('changed')).toEqual(['changed'])
  client.close()
})

describe('over TLS', () => {
  const authority = makeCertificate({ commonName: 'authority' })
  const certificate = makeCertificate({ commonName: 'node', hosts: ['127.0.0.1'], issuer: authority })
  let secure: HttpNode
  let url: string

  const trusting = (cert: string) => ({
    transport: new NodeTransport({ clock: systemClock, ca: [cert] }),
    retry: { roundsMax: 1 },
  })

  beforeAll(async () => {
    secure = await HttpNode.start({ tls: certificate })
    url = `https://127.0.0.1:${secure.port('public')}`
  })
  afterAll(async () => secure.stop())

  test('a certificate issued by a trusted authority is accepted', async () => {
    const client = connect(url, ROOT_KEY, trusting(authority.cert))
    await client.values.set('k', 'v')
    expect(await client.values.get('k')).toBe('v')
    client.close()
  })

  test("a node's own certificate can be trusted without that of its issuer, and a different one is not", async () => {
    const client = connect(url, ROOT_KEY, trusting(certificate.cert))
    expect((await client.ping()).entity).toBe('root')
    client.close()
    const other = makeCertificate({ commonName: 'node', hosts: ['127.0.0.1'], issuer: authority })
    const mistaken = connect(url, ROOT_KEY, trusting(other.cert))
    await expect(mistaken.values.set('k', 'v')).rejects.toMatchObject({ code: 'UNREACHABLE' })
    mistaken.close()
  })

  test('an unknown certificate is refused before anything is sent, unless verification is disabled', async () => {
    const strict = connect(url, ROOT_KEY, { retry: { roundsMax: 1 } })
    await expect(strict.values.set('k', 'v')).rejects.toMatchObject({ code: 'UNREACHABLE' })
    strict.close()
    const transport = new NodeTransport({ clock: systemClock, skipVerify: true })
    const careless = connect(url, ROOT_KEY, { transport })
    expect((await careless.ping()).entity).toBe('root')
    careless.close()
  })

  test('plain HTTP to a TLS port fails, and TLS to a plain port is UNREACHABLE', async () => {
    const plain = connect(url.replace('https', 'http'), ROOT_KEY, { retry: { roundsMax: 1 } })
    await expect(plain.ping()).rejects.toMatchObject({
      code: expect.stringMatching(/CONNECTION_LOST|UNEXPECTED/) as unknown,
    })
    plain.close()
    const tls = connect(`https://127.0.0.1:${node.port('public')}`, ROOT_KEY, { retry: { roundsMax: 1 } })
    await expect(tls.values.set('k', 'v')).rejects.toMatchObject({ code: 'UNREACHABLE' })
    tls.close()
  })
})

test('if all clocks were ahead and have been corrected, writes and new tokens still work', async () => {
  const other = await HttpNode.start()
  const url = `http://127.0.0.1:${other.port('public')}`
  const privateUrl = `http://127.0.0.1:${other.port('private')}`
  const admin = new AdminClient({ endpoints: [{ publicUrl: url, privateUrl }], apiKey: ROOT_KEY })
  other.replicator.clusterTimeMs = Date.now() + 2 * 60 * 60 * 1000
  const app = admin.withKey((await admin.entities.create('app')).key)
  await app.values.set('a', '1')
  other.replicator.clusterTimeMs = null
  await app.values.set('a', '2')
  const page = connect(url, await app.keys.createToken({ permissions: ['read'], allKeys: true, ttlMs: 60_000 }))
  expect(await page.values.get('a')).toBe('2')
  page.close()
  admin.close()
  await other.stop()
})
