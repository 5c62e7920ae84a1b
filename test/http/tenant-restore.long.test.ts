// Restores a single tenant from a backup while the node keeps serving.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { request } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { zstdCompressSync } from 'node:zlib'
import { newIdempotencyKey } from '../../src/client/transport/idempotency-key.ts'
import { isPage } from '../../src/state/collection-records.ts'
import { encodeCommand } from '../../src/state/commands/command-codec.ts'
import { PREFIXES } from '../../src/storage/keyspace.ts'
import { eventually } from '../support/eventually.ts'
import { openSocket } from '../support/connections/event-client.ts'
import {
  MEMBERS,
  expectCollections,
  expectLongValues,
  storeCollections,
  storeLongValues,
  strayBytes,
} from '../support/large-collections.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import type { Answer, HttpNode } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import { contentOf } from '../unit/state/state-fixtures.ts'

const API = '/db/api/v1'
const BINARY = Buffer.from([0, 255, 10, 13])

let redis: RedisNode
let node: HttpNode
beforeEach(async () => {
  redis = await RedisNode.start()
  node = redis.http
})
afterEach(() => redis.stop())

const set = (token: string, key: string, value: string, more: object = {}) =>
  node.call('public', `${API}/set`, { token, body: { key, value, ...more } })

async function get(token: string, key: string, path = 'get'): Promise<string | number> {
  const { json, status } = await node.call('public', `${API}/${path}?key=${key}`, { token })
  return status === 200 ? (json() as { readonly data: string }).data : status
}

async function backup(): Promise<Buffer> {
  const url = `http://127.0.0.1:${node.port('private')}${API}/cluster/backup`
  const answer = await fetch(url, { headers: { Authorization: ROOT_KEY } })
  return Buffer.from(await answer.arrayBuffer())
}

const restore = (tenant: string, body: Buffer, as?: string, headers: Record<string, string> = {}): Promise<Answer> =>
  node.call(
    'private',
    `${API}/admin/entity/restore?entity=${encodeURIComponent(tenant)}${as === undefined ? '' : `&as=${as}`}`,
    { token: ROOT_KEY, method: 'PUT', body, headers },
  )

async function fileOf(token: string, key: string): Promise<string> {
  const url = `http://127.0.0.1:${node.port('public')}${API}/blob/get?key=${key}`
  const answer = await fetch(url, { headers: { Authorization: token } })
  return answer.status === 200 ? `${answer.headers.get('content-type')} ${await answer.text()}` : String(answer.status)
}

async function upload(token: string, key: string, content: string | Buffer): Promise<void> {
  const headers = { 'Content-Type': 'text/plain' }
  const answer = await node.call('public', `${API}/blob/set?key=${key}&overwrite=true`, {
    token,
    method: 'PUT',
    body: content,
    headers,
  })
  expect(answer.status).toBe(200)
}

/** A tenant with values, a cache entry and a file, and a backup with them. */
async function shopWithBackup(): Promise<{ readonly token: string; readonly saved: Buffer }> {
  const token = await node.createKey('shop')
  for (let at = 0; at < 20; at++) await set(token, `item:${at}`, `old ${at}`)
  await set(token, 'brief', '1', { ttl_ms: 1 })
  await node.call('public', `${API}/set`, {
    token,
    body: { key: 'b', value: BINARY.toString('base64'), encoding: 'base64' },
  })
  await node.call('public', `${API}/cache/set`, { token, body: { key: 'c', value: 'cached', ttl_ms: 3_600_000 } })
  await upload(token, 'photo', 'a picture')
  await upload(token, 'empty', '')
  return { token, saved: await backup() }
}

test('only a restore into another cluster warns about lock tokens', async () => {
  const { saved } = await shopWithBackup()
  expect((await restore('shop', saved, 'same')).json()).not.toHaveProperty('warning')
  node.replicator.changeStatus({ clusterId: '0a0a0a0a-57a5-4d6e-8f4b-7f6b2f1f2f10' })
  expect((await restore('shop', saved, 'moved')).json()).toHaveProperty(
    'warning',
    expect.stringContaining('Lock tokens'),
  )
})

test('a recovered cluster does not warn about lock tokens', async () => {
  const { saved } = await shopWithBackup()
  const clusterId = '0a0a0a0a-57a5-4d6e-8f4b-7f6b2f1f2f10'
  const details = { former_cluster_id: node.replicator.status().clusterId }
  const note = Buffer.from(JSON.stringify({ action: 'cluster.recover', target: clusterId, details }))
  await node.replicator.propose(encodeCommand({ type: 'audit.note', timeMs: Date.now(), tenantId: 0, note }))
  node.replicator.changeStatus({ clusterId })
  const restored = (await restore('shop', saved, 'copy')).json()
  expect(restored).toHaveProperty('name', 'copy')
  expect(restored).not.toHaveProperty('warning')
})

test('a tenant is restored next to the live one as a new tenant with its own key', async () => {
  const { saved, token } = await shopWithBackup()
  await set(token, 'item:1', 'new')
  await node.call('public', `${API}/delete/range`, { token, body: { prefix: 'item:1' } })

  const answer = await restore('shop', zstdCompressSync(saved), 'shop-before')
  expect([answer.status, answer.text]).toEqual([200, expect.any(String)])
  const restored = answer.json() as { readonly key: string }
  expect(restored).toMatchObject({
    name: 'shop-before',
    values: 21,
    cache_entries: 1,
    files: 2,
    lost_values: 0,
    lost_files: 0,
    exceeds_limits: false,
  })
  const { key } = restored
  expect([await get(key, 'item:1'), await get(key, 'brief'), await get(key, 'c', 'cache/get')]).toEqual([
    'old 1',
    404,
    'cached',
  ])
  expect([await fileOf(key, 'photo'), await fileOf(key, 'empty')]).toEqual(['text/plain a picture', 'text/plain '])
  expect([await get(token, 'item:1'), await get(token, 'item:2')]).toEqual([404, 'old 2'])
  const limits = await node.call('public', `${API}/limits`, { token: key })
  const own = await node.call('public', `${API}/limits`, { token })
  const { max_limits: expected } = own.json() as { readonly max_limits: object }
  expect(limits.json()).toMatchObject({ max_limits: expected })
})

test('in place of the live one, its keys lead to the restored data, and other tenants do not change', async () => {
  const other = await node.createKey('other')
  await set(other, 'k', 'before')
  const { saved, token } = await shopWithBackup()
  const { alias } = (await node.call('public', `${API}/alias/set`, { token, body: {} })).json() as {
    readonly alias: string
  }
  await set(other, 'k', 'after')
  await set(token, 'item:1', 'new')
  await set(token, 'added', 'new')
  await upload(token, 'photo', 'another picture')

  const answer = await restore('shop', saved)
  expect([answer.status, answer.json()]).toEqual([
    200,
    expect.objectContaining({ name: 'shop', key: null, values: 21 }),
  ])
  for (const key of [token, alias]) {
    expect([await get(key, 'item:1'), await get(key, 'added')]).toEqual(['old 1', 404])
    expect(await fileOf(key, 'photo')).toBe('text/plain a picture')
  }
  expect(await get(other, 'k')).toBe('after')
  const log = await node.call('private', `${API}/admin/audit?limit=1`, { token: ROOT_KEY })
  expect(log.json()).toMatchObject({
    records: [{ action: 'entity.restore', entity: 'shop', details: { data_replaced: true }, by: { kind: 'root' } }],
  })
  expect((await set(token, 'added', 'again')).status).toBe(200)

  node.services.upkeep.start()
  await eventually('the old data is gone', async () => {
    const { entities } = (await node.call('private', `${API}/admin/insight/entities`, { token: ROOT_KEY })).json() as {
      readonly entities: readonly { readonly name: string }[]
    }
    return entities.length === 2 ? true : undefined
  })
  expect(await fileOf(token, 'photo')).toBe('text/plain a picture')
})

test('long strings and members are restored', async () => {
  await storeLongValues(await redis.connect(await node.createKey('shop')))
  const restored = (await restore('shop', await backup(), 'copy')).json() as { readonly key: string }
  expect(restored).toMatchObject({ values: 2, cache_entries: 2, lost_values: 0 })
  await expectLongValues(await redis.connect(restored.key))
})

test('collections are restored without the pages of those that are gone, and a purge leaves no pages', async () => {
  const token = await node.createKey('shop')
  const client = await redis.connect(token)
  await storeCollections(client)
  // Nothing removes pages until the upkeep starts. The cache has its own timer, so it must not find them.
  const { reader: cache } = node.servicesDeps.cacheState.machine
  cache.expiredTenants = () => []
  for (const number of [0, 1]) {
    await client.send('SELECT', number)
    for (const name of ['deleted', 'expired']) await client.send('RPUSH', name, ...MEMBERS.slice(0, 20))
    expect([await client.line('DEL deleted'), await client.line('PEXPIRE expired 1')]).toEqual([1, 1])
    await eventually('it has expired', async () => (await client.line('EXISTS expired')) === 0 || undefined)
    expect(await strayBytes(client)).toBeGreaterThan(16_000)
  }
  const restored = (await restore('shop', await backup(), 'copy')).json() as { readonly key: string }
  expect(restored).toMatchObject({ values: 5, cache_entries: 5, lost_values: 0 })
  const copy = await redis.connect(restored.key)
  for (const number of [0, 1]) {
    await expectCollections(copy, [number])
    expect(await strayBytes(copy)).toBe(0)
    expect(await copy.line('LTRIM list 1 0')).toBe('OK')
  }
  await expectCollections(client)

  for (const key of [token, restored.key])
    await node.call('private', `${API}/admin/api/delete`, { token: ROOT_KEY, body: { key } })
  const leftCount = async (): Promise<number> => {
    const stores = [node.state, node.servicesDeps.cacheState.machine].map(({ loaded }) => contentOf(loaded.store))
    return (await Promise.all(stores)).flat().filter(({ key }) => isPage(key) || key[0] === PREFIXES.expiry).length
  }
  expect(await leftCount()).toBeGreaterThan(MEMBERS.length)
  Reflect.deleteProperty(cache, 'expiredTenants')
  node.services.upkeep.start()
  await eventually('nothing is left', async () => (await leftCount()) === 0 || undefined)
})

test('another tenant with the same name is never replaced', async () => {
  const { saved, token } = await shopWithBackup()
  await node.call('private', `${API}/admin/api/delete`, { token: ROOT_KEY, body: { key: token } })
  const successor = await node.createKey('shop')
  await set(successor, 'item:1', 'of the successor')
  const answer = await restore('shop', saved)
  expect(answer.json()).toMatchObject({
    error_type: 'ENTITY_NOT_FOUND',
    message: expect.stringContaining("set `into` to 'shop'"),
  })
  expect(await get(successor, 'item:1')).toBe('of the successor')
})

test('a client whose clock is fast does not keep others from writing after a restore', async () => {
  const { saved, token } = await shopWithBackup()
  const setAt = async (createdAtMs: number): Promise<number> => {
    const headers = { 'Idempotency-Key': newIdempotencyKey(createdAtMs) }
    return (await node.call('public', `${API}/set`, { token, headers, body: { key: 'k', value: 'v' } })).status
  }
  expect(await setAt(Date.now() + 50_000)).toBe(200)
  expect((await restore('shop', saved)).status).toBe(200)
  await eventually('requests from after the restore are applied', async () =>
    (await setAt(Date.now() + 10)) === 200 ? true : undefined,
  )
})

test('revisions continue, and subscribers and watchers learn that the data was replaced', async () => {
  const { saved, token } = await shopWithBackup()
  const before = Number((await set(token, 'item:1', 'new')).headers['x-insi-revision'])
  const url = `ws://127.0.0.1:${node.port('public')}${API}`
  const watcher = await openSocket(`${url}/watch?prefix=item`, { headers: { authorization: token } })
  const subscriber = await openSocket(`${url}/events/subscribe?topic=t`, { headers: { authorization: token } })
  await node.call('public', `${API}/events`, { token, body: { topic: 't', data: 1 } })
  const id = Number((await subscriber.next())?.['id'])

  expect((await restore('shop', saved)).status).toBe(200)
  expect(await watcher.ended).toEqual({ code: 4410, reason: 'changes were lost: list again' })
  expect(await subscriber.ended).toEqual({ code: 1012, reason: 'entity was restored: resume' })
  const stale = await node.call('public', `${API}/watch?prefix=item&since=${before}`, {
    token,
    headers: { Accept: 'text/event-stream' },
  })
  expect(stale.text).toContain('"code":4410')
  const again = await openSocket(`${url}/events/subscribe?topic=t&since=${id}`, { headers: { authorization: token } })
  expect(await again.next()).toMatchObject({ missed_after: id })
  await again.close()
  const record = await node.call('public', `${API}/get?key=item:1&meta=1`, { token })
  expect((record.json() as { readonly revision: number }).revision).toBeGreaterThan(before)
  const cas = { key: 'item:1', revision: before, new_value: 'x' }
  expect((await node.call('public', `${API}/cas`, { token, body: cas })).status).toBe(409)
})

test('a damaged or incomplete backup changes nothing', async () => {
  const { saved, token } = await shopWithBackup()
  await set(token, 'item:1', 'new')
  const flipped = Buffer.from(saved)
  const at = flipped.length - 100
  flipped[at] = (flipped[at] ?? 0) ^ 1
  const compressed = zstdCompressSync(saved)
  const broken = [saved.subarray(0, -1), flipped, compressed.subarray(0, -20), Buffer.from('text'), Buffer.alloc(0)]
  for (const body of broken) {
    const answer = await restore('shop', body)
    expect([answer.status, answer.json()]).toEqual([400, expect.objectContaining({ error_type: 'BACKUP_UNUSABLE' })])
  }
  expect((await restore('shop', flipped)).text).toContain('a frame has the wrong checksum')
  expect(await get(token, 'item:1')).toBe('new')
  node.services.upkeep.start()
  await eventually('nothing is left', () =>
    Promise.resolve(node.state.reader.listTenants(0, 10).length === 1 ? true : undefined),
  )
})

test('an unknown or ambiguous name is rejected with the names that exist', async () => {
  const { saved } = await shopWithBackup()
  const unknown = await restore('shopp', saved, 'new')
  expect([unknown.status, unknown.text]).toEqual([404, expect.stringContaining('It has: shop')])
  await node.createKey('shop')
  const twice = await backup()
  const ambiguous = await restore('shop', twice, 'new')
  expect([ambiguous.status, ambiguous.text]).toEqual([409, expect.stringContaining('key UUID')])
  const [first] = node.state.reader.listTenants(0, 1)
  expect((await restore(first?.keyUuid ?? '', twice, 'new')).status).toBe(200)
})

test('the rest of a backup that is rejected early is read, because some clients only then read the response', async () => {
  await upload(await node.createKey('shop'), 'large', randomBytes(8_000_000))
  const body = zstdCompressSync(await backup())
  const options = { port: node.port('private'), method: 'PUT', headers: { Authorization: ROOT_KEY } }
  const sending = request({ ...options, path: `${API}/admin/entity/restore?entity=shopp` })
  const sent = once(sending, 'finish')
  sending.end(body)
  const [answer] = (await once(sending, 'response')) as [IncomingMessage]
  expect(answer.statusCode).toBe(404)
  await sent
  answer.destroy()
})

test('the live tenant may exceed its limits afterwards, and can still delete data', async () => {
  const { saved, token } = await shopWithBackup()
  const body = { api_key: token, limits: { bytes_on_disk: 10 } }
  await node.call('private', `${API}/admin/limits/set`, { token: ROOT_KEY, body })
  expect((await restore('shop', saved)).json()).toMatchObject({ exceeds_limits: true })
  expect((await set(token, 'more', 'x')).status).toBe(400)
  expect((await node.call('public', `${API}/delete`, { token, body: { key: 'item:1' } })).status).toBe(200)
})

test('a second restore is refused while the first one is under way, and an interrupted one leaves nothing', async () => {
  const { saved, token } = await shopWithBackup()
  const stopping = new AbortController()
  const endless = new ReadableStream({ start: (controller) => controller.enqueue(saved.subarray(0, -50)) })
  const url = `http://127.0.0.1:${node.port('private')}${API}/admin/entity/restore?entity=shop`
  const init = { method: 'PUT', headers: { Authorization: ROOT_KEY }, body: endless, duplex: 'half' }
  const first = fetch(url, { ...init, signal: stopping.signal } as RequestInit).catch(() => 'aborted')
  const count = (): number => node.state.reader.listTenants(0, 10).length
  await eventually('the first one has begun', () => Promise.resolve(count() === 2 ? true : undefined))
  const second = await restore('shop', saved)
  expect([second.status, second.json()]).toEqual([409, expect.objectContaining({ error_type: 'RESTORE_UNDER_WAY' })])
  await set(token, 'item:1', 'meanwhile')
  stopping.abort()
  expect(await first).toBe('aborted')
  node.services.upkeep.start()
  await eventually('nothing is left', () => Promise.resolve(count() === 1 ? true : undefined))
  expect(await get(token, 'item:1')).toBe('meanwhile')
  expect((await restore('shop', saved)).status).toBe(200)
})

test('a repeated request restores nothing again, and has the same response', async () => {
  const { saved, token } = await shopWithBackup()
  const inPlace = { 'Idempotency-Key': newIdempotencyKey(Date.now()) }
  const replaced = await restore('shop', saved, undefined, inPlace)
  expect([replaced.status, replaced.json()]).toEqual([200, expect.objectContaining({ key: null, files: 2 })])
  await set(token, 'item:1', 'written after the restore')
  expect((await restore('shop', saved, undefined, inPlace)).text).toBe(replaced.text)
  expect(await get(token, 'item:1')).toBe('written after the restore')

  const asNew = { 'Idempotency-Key': newIdempotencyKey(Date.now()) }
  const created = await restore('shop', saved, 'copy', asNew)
  const again = await restore('shop', saved, 'copy', asNew)
  expect([created.status, again.text]).toEqual([200, created.text])
  expect(await get((again.json() as { readonly key: string }).key, 'item:1')).toBe('old 1')
  expect(node.state.reader.listTenants(0, 10).filter(({ name }) => name === 'copy')).toHaveLength(1)
  const other = await restore('shop', saved, 'other', asNew)
  expect([other.status, other.text]).toEqual([422, expect.stringContaining('IDEMPOTENCY_KEY_REUSED')])
  const old = await restore('shop', saved, 'old', { 'Idempotency-Key': newIdempotencyKey(Date.now() - 200_000) })
  expect([old.status, old.text]).toEqual([410, expect.stringContaining('IDEMPOTENCY_KEY_EXPIRED')])
})

test('a repeated request says if the first one is still under way or has failed', async () => {
  const { saved } = await shopWithBackup()
  const headers = { 'Idempotency-Key': newIdempotencyKey(Date.now()) }
  const stopping = new AbortController()
  const endless = new ReadableStream({ start: (controller) => controller.enqueue(saved.subarray(0, -50)) })
  const url = `http://127.0.0.1:${node.port('private')}${API}/admin/entity/restore?entity=shop`
  const init = { method: 'PUT', headers: { Authorization: ROOT_KEY, ...headers }, body: endless, duplex: 'half' }
  const first = fetch(url, { ...init, signal: stopping.signal } as RequestInit).catch(() => 'aborted')
  const count = (): number => node.state.reader.listTenants(0, 10).length
  await eventually('the first one has begun', () => Promise.resolve(count() === 2 ? true : undefined))
  expect((await restore('shop', saved, undefined, headers)).json()).toMatchObject({
    error_type: 'OUTCOME_UNKNOWN',
    message: 'This restore has not finished yet',
  })
  stopping.abort()
  expect(await first).toBe('aborted')
  const failed = await eventually('the first one has failed', async () => {
    const answer = await restore('shop', saved, undefined, headers)
    return answer.text.includes('RESTORE_FAILED') ? answer : undefined
  })
  expect(failed.status).toBe(409)
})
