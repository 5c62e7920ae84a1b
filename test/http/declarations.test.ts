// Declared tenants and chosen keys on one node: admin/api/ensure, and every way to use such a key.
import { createHmac } from 'node:crypto'
import type { AdminClient } from '../../src/client/admin-client.ts'
import { parseConfig } from '../../src/config/load.ts'
import { PREVIOUS_RELEASE } from '../../src/config/previous-release.ts'
import { insiError } from '../../src/contract/errors.ts'
import { tokenDigest } from '../../src/services/access/tokens.ts'
import { ROOT_REQUESTER } from '../../src/services/requests/idempotency.ts'
import { createServices } from '../../src/services/services.ts'
import { DeclaredTenants } from '../../src/services/tenants/declared-tenants.ts'
import { sessionHeaders } from '../support/connections/console-session.ts'
import { connectAdmin } from '../support/admin-client.ts'
import { eventually } from '../support/eventually.ts'
import { ROOT_KEY, SECRET } from '../support/nodes/http-node.ts'
import { loseTokenSecret } from '../support/nodes/lost-token-secret.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import { run } from '../unit/cli/run.ts'

const STRONG = 'f3a91c0de47b58266c1d90ab34e7f5218bd06c4e9a7f13d2c85b60e4179fa3cd'

let node: RedisNode
let root: AdminClient
const urlOf = (listener: 'public' | 'private'): string => `http://127.0.0.1:${node.http.port(listener)}`
async function start(config = ''): Promise<void> {
  node = await RedisNode.start({ config })
  root = connectAdmin({ publicUrl: urlOf('public'), privateUrl: urlOf('private') }, ROOT_KEY)
}
async function stop(): Promise<void> {
  root.close()
  await node.stop()
}
beforeEach(() => start())
afterEach(stop)

/** The name of the key's tenant, or the code of the error. */
const tenantOf = (key: string): Promise<unknown> =>
  root
    .withKey(key)
    .keys.own()
    .then(
      ({ entity }) => entity,
      (error: { code: string }) => error.code,
    )
const refusal = (code: string, text = '') => ({ code, message: expect.stringContaining(text) })

test('repeating a declaration returns the same key, and writes nothing', async () => {
  const declaration = { limits: { diskBytes: 5_000, subscribers: null } }
  const first = await root.entities.ensure('shop', declaration)
  const { appliedIndex } = node.http.state.reader
  expect(first).toMatchObject({ name: 'shop', outcome: 'created' })
  expect(await root.entities.ensure(' shop ', declaration)).toEqual({ ...first, outcome: 'unchanged' })
  expect(node.http.state.reader.appliedIndex).toBe(appliedIndex)
  expect(await root.entities.ensure('shop', { limits: { memoryBytes: 7 } })).toEqual({ ...first, outcome: 'updated' })
  const { limits } = await root.limits.of(first.key)
  expect(limits).toMatchObject({ diskBytes: 5_000, memoryBytes: 7, subscribers: null, eventsPerDay: 250_000_000 })
})

test('concurrent declarations create one tenant', async () => {
  const all = await Promise.all(Array.from({ length: 8 }, () => root.entities.ensure('shop')))
  expect(new Set(all.map(({ key }) => key)).size).toBe(1)
  expect(all.filter(({ outcome }) => outcome === 'created')).toHaveLength(1)
})

test('a tenant that was created in another way is only taken over by its ID', async () => {
  const { key } = await root.entities.create('shop')
  const { keyUuid: id } = await root.insight.entity(key)
  await expect(root.entities.ensure('shop')).rejects.toMatchObject(refusal('ENTITY_NOT_DECLARED', id))
  const ran = await run(['--public', urlOf('public'), '--private', urlOf('private'), 'admin', 'ensure-key', 'shop'], {
    INSI_API_KEY: ROOT_KEY,
  })
  expect(ran.stderr).toContain(id)
  const unknown = '00000000-0000-4000-8000-000000000000'
  await expect(root.entities.ensure('shop', { id: unknown })).rejects.toMatchObject(refusal('ENTITY_NOT_FOUND'))
  expect(await root.entities.ensure('shop', { id })).toEqual({ name: 'shop', key, id, outcome: 'updated' })
  await root.entities.ensure('blog')
  await expect(root.entities.ensure('blog', { id })).rejects.toMatchObject(refusal('ENTITY_AMBIGUOUS'))
  await root.entities.ensure('store', { id })
  expect(await tenantOf(key)).toBe('store')
})

test('a tenant stays declared when its own key is rotated, also with the former ID', async () => {
  const { id, key } = await root.entities.ensure('shop', {})
  const rotated = await root.withKey(key).keys.rotate(key, { overlapMs: 0 })
  expect(await root.entities.ensure('shop', { id })).toMatchObject({ key: rotated.key, outcome: 'unchanged' })
})

test.each(['secret', 'a b.c.d', ' pä€😀:@/"\\ ', 'two\nlines', 'session:x', 'Bearer x', 'name=value', 'x'.repeat(512)])(
  'the chosen key %j works with the client, Basic authentication, Redis, the console and insic',
  async (apiKey) => {
    expect(await root.entities.ensure('shop', { apiKey })).toMatchObject({ key: apiKey })
    await root.withKey(apiKey).values.set('k', 'v')
    expect(await (await node.connect(apiKey)).send('GET', 'k')).toBe('v')
    const headers = { authorization: `Basic ${Buffer.from(`default:${apiKey}`).toString('base64')}` }
    const signedIn = await node.http.call('private', '/db/api/v1/console/session', { method: 'POST', headers })
    const read = await node.http.call('private', '/db/api/v1/get?key=k', {
      headers: await sessionHeaders(
        (path, sent) => node.http.call('private', path, { headers: sent }),
        signedIn.headers['set-cookie'],
      ),
    })
    expect(read.json()).toEqual({ data: 'v' })
    expect(await run(['--public', urlOf('public'), 'get', 'k'], { INSI_API_KEY: apiKey })).toMatchObject({
      stdout: 'v\n',
    })
  },
)

test.each(['utf8', 'latin1'] as const)('a header can have the key in %s', async (encoding) => {
  await root.entities.ensure('shop', { apiKey: 'grüne Äpfel' })
  const token = Buffer.from('grüne Äpfel', encoding).toString('latin1')
  expect((await node.http.call('public', '/db/api/v1/ping', { token })).status).toBe(200)
})

test('a replaced chosen key works until its overlap ends, or until it is deleted or revoked', async () => {
  const choose = (apiKey: string | null, keyOverlapMs = 3_600_000) =>
    root.entities.ensure('shop', { apiKey, keyOverlapMs })
  const valid = async () =>
    (await Promise.all(['a', 'b', 'c', 'd'].map(async (key) => ((await tenantOf(key)) === 'shop' ? key : '')))).join('')
  await choose('a')
  const redis = await node.connect('a')
  for (const key of ['b', 'c', 'd', 'a']) await choose(key)
  expect(await choose('a')).toMatchObject({ outcome: 'unchanged' })
  expect([await valid(), await redis.send('GET', 'k')]).toEqual(['abcd', null])
  const { keys } = root.withKey('a')
  expect((await keys.list()).filter(({ expiresAt }) => expiresAt !== null)).toHaveLength(3)
  await expect(keys.rotate('b')).rejects.toMatchObject(refusal('PERMISSION_DENIED'))
  await keys.delete('b')
  expect(await valid()).toBe('a')
  for (const key of ['c', 'a']) await choose(key)
  await expect(root.entities.delete('c')).rejects.toMatchObject(refusal('INVALID_TARGET_KEY', 'has been replaced'))
  await keys.delete('c')
  expect(await valid()).toBe('a')
  for (const key of ['d', 'a']) await choose(key)
  expect(await valid()).toBe('ad')
  await choose('a', 0)
  expect(await valid()).toBe('a')
  await choose('b', 1)
  await eventually('the overlap ends', async () => (await valid()) === 'b' || undefined)
  await choose('c')
  await root.entities.ensure('shop', { apiKey: 'd' })
  expect(await valid()).toBe('d')
  await choose('c')
  await choose(null)
  expect(await valid()).toBe('')
})

test('changing a chosen key without an overlap revokes the old one, also on open connections, and it can be chosen again', async () => {
  const { key: generated } = await root.entities.ensure('shop')
  await root.entities.ensure('shop', { apiKey: 'one' })
  const redis = await node.connect('one')
  expect(await root.entities.ensure('shop')).toMatchObject({ key: generated, outcome: 'unchanged' })
  await root.entities.ensure('shop', { apiKey: 'two' })
  expect(await Promise.all(['one', 'two', generated].map(tenantOf))).toEqual(['AUTHENTICATION_FAILED', 'shop', 'shop'])
  expect(await redis.send('GET', 'k')).toBeInstanceOf(Error)
  await root.entities.ensure('shop', { apiKey: 'one' })
  expect(await tenantOf('one')).toBe('shop')
  await root.entities.ensure('shop', { apiKey: null })
  expect(await tenantOf('one')).toBe('AUTHENTICATION_FAILED')
})

test('the line break at the end of a file is not part of a key', async () => {
  expect(await root.entities.ensure('shop', { apiKey: 'one\r\n' })).toMatchObject({ key: 'one' })
  expect(await Promise.all(['one', 'one\n'].map(tenantOf))).toEqual(['shop', 'shop'])
})

test('the ID of a chosen key does not delete its tenant, and a key is not taken for an ID', async () => {
  await root.entities.ensure('shop', { apiKey: STRONG })
  const [, chosen] = await root.withKey(STRONG).keys.list()
  await expect(root.entities.delete(chosen!.id)).rejects.toMatchObject(refusal('INVALID_TARGET_KEY', 'chosen key'))
  await expect(root.entities.ensure('shop', { id: STRONG })).rejects.toMatchObject(refusal('INVALID_FIELD'))
  expect(await tenantOf(STRONG)).toBe('shop')
})

test('a node that may have missed the first chosen key does not refuse it', async () => {
  node.http.replicator.readBarrier = () => Promise.reject(insiError('NO_LEADER'))
  expect((await node.http.call('public', '/db/api/v1/ping', { token: STRONG })).status).toBe(503)
})

test('two tenants cannot share a key, until one is deleted', async () => {
  await root.entities.ensure('shop', { apiKey: 'one' })
  const other = () => root.entities.ensure('blog', { apiKey: 'one' })
  await expect(other()).rejects.toMatchObject(refusal('CHOSEN_KEY_IN_USE', 'shop'))
  await root.entities.delete('one')
  expect(await other()).toMatchObject({ outcome: 'created' })
  expect(await tenantOf('one')).toBe('blog')
  expect(await root.entities.ensure('shop')).toMatchObject({ outcome: 'created' })
})

test.each([
  ['', 'is empty'],
  ['é'.repeat(257), 'longer than 512 bytes'],
  ['insi_mine', 'begins with insi_'],
  [SECRET, 'instance secret'],
  [ROOT_KEY, 'root key'],
  ['session', 'console'],
  ['a\uFFFD', 'UTF-8'],
])('%j cannot be chosen', async (apiKey, reason) => {
  await expect(root.entities.ensure('shop', { apiKey })).rejects.toMatchObject(refusal('INVALID_CHOSEN_KEY', reason))
})

test('tokens and links of a chosen key are not signed with its text, and end with it', async () => {
  const { key: generated } = await root.entities.ensure('shop')
  await root.entities.ensure('shop', { apiKey: STRONG })
  const { blobs, keys } = root.withKey(STRONG)
  await blobs.set('logo', 'picture')
  const [token, link] = [await keys.createToken({ permissions: ['read'], allKeys: true }), await blobs.url('logo')]
  const signingKeyFor = (key: string) => node.http.call('public', '/db/api/v1/keys/signing-key', { token: key })
  const { key: signer } = (await signingKeyFor(STRONG)).json() as { readonly key: string }
  const [header, claims, signature] = token.split('.')
  expect(createHmac('sha256', signer).update(`${header}.${claims}`).digest('base64url')).toBe(signature)
  expect([await tenantOf(token), await (await fetch(link)).text()]).toEqual(['shop', 'picture'])
  for (const other of [token, generated, ROOT_KEY]) expect((await signingKeyFor(other)).status).toBe(403)
  await root.entities.ensure('shop', { apiKey: null })
  await root.entities.ensure('shop', { apiKey: STRONG })
  for (const ended of [token, signer]) expect(await tenantOf(ended)).toBe('AUTHENTICATION_FAILED')
  expect((await fetch(link)).status).toBe(401)
})

test('a chosen key is in no link, and cannot be rotated or deleted by its tenant', async () => {
  const apiKey = 'with.two.dots'
  await root.entities.ensure('shop', { apiKey })
  const { keys } = root.withKey(apiKey)
  expect((await node.http.call('public', `/db/api/v1/blob/get?key=logo&token=${apiKey}`)).status).toBe(401)
  await expect(keys.rotate(apiKey)).rejects.toMatchObject(refusal('PERMISSION_DENIED', 'declared'))
  await expect(keys.delete(apiKey)).rejects.toMatchObject(refusal('PERMISSION_DENIED', 'declared'))
  expect((await keys.list()).map(({ name }) => name)).toEqual(['declared', 'chosen, guessable'])
})

test('a guessable key is neither accepted nor declared once other machines can connect', async () => {
  await root.entities.ensure('shop', { apiKey: 'secret' })
  await root.entities.ensure('blog', { apiKey: STRONG })
  const bindings = '{ publicBinding: ":1", privateBinding: ":2", raftBinding: ":3" }'
  const { config } = parseConfig(`instanceSecret: ${SECRET}\nnodes: { node0: ${bindings} }`, { path: 'cluster.yaml' })
  const { authenticator, declarations } = createServices({ ...node.http.servicesDeps, config })
  expect(await authenticator.authenticate(STRONG)).toMatchObject({ kind: 'entity' })
  for (const text of [
    'secret',
    await root.withKey('secret').keys.createToken({ permissions: ['read'], allKeys: true }),
  ])
    await expect(async () => authenticator.authenticate(text)).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })
  const weak = declarations.ensure({ name: 'shop', id: null, limits: {}, apiKey: 'secret' }, ROOT_REQUESTER)
  await expect(weak).rejects.toMatchObject(refusal('INVALID_CHOSEN_KEY', 'shorter than 16'))
})

test('a declaration that waits for the confirmation of an upgrade counts as refused', async () => {
  const { replicator, services, servicesDeps } = node.http
  const { config } = parseConfig(
    `instanceSecret: ${SECRET}\nnodes: { node0: { publicBinding: ":1", privateBinding: ":2", raftBinding: ":3" } }
entities: { shop: { apiKey: ${STRONG}, limits: { apiKeys: 7 } } }`,
    { path: 'cluster.yaml' },
  )
  const { audit, declarations } = services
  const declared = new DeclaredTenants({ ...servicesDeps, audit, declarations }, config.entities)
  replicator.announce(PREVIOUS_RELEASE.commandVersion)
  await expect(declared.awaitKey(tokenDigest(STRONG))).rejects.toMatchObject({ code: 'UPGRADE_PENDING' })
  expect(declared.refusedCount).toBe(1)
})

test('after a restore with another instance secret, a known key is returned and signs tokens again', async () => {
  const { key } = await root.entities.ensure('shop')
  const { key: other } = await root.entities.ensure('blog')
  const token = await root.withKey(key).keys.createToken({ permissions: ['read'], allKeys: true })
  await loseTokenSecret(node.http)
  for (const knownKey of [other, `${key.slice(0, 30)}${'A'.repeat(key.length - 30)}`])
    expect([key, knownKey]).not.toContain((await root.entities.ensure('shop', { knownKey })).key)
  expect(await tenantOf(token)).toBe('AUTHENTICATION_FAILED')
  expect((await root.entities.ensure('shop', { knownKey: key })).key).toBe(key)
  const { appliedIndex } = node.http.state.reader
  expect([await tenantOf(token), (await root.entities.ensure('shop')).key]).toEqual(['shop', key])
  expect(node.http.state.reader.appliedIndex).toBe(appliedIndex)
  await root.withKey(key).keys.rotate(key, { overlapMs: 0 })
  expect(await Promise.all([key, token].map(tenantOf))).toEqual(['AUTHENTICATION_FAILED', 'AUTHENTICATION_FAILED'])
})

test("an owner is not among root's keys, and does not pass to a new tenant with the name", async () => {
  const { key } = await root.entities.ensure('shop', { owner: 'team' })
  const redis = await node.connect(ROOT_KEY)
  expect([await root.values.iterate(''), await root.values.databases(''), await redis.send('KEYS', '*')]).toEqual([
    [],
    [],
    [],
  ])
  await redis.send('FLUSHALL')
  expect(await root.insight.entity(key)).toMatchObject({ owner: 'team' })
  await root.entities.delete(key)
  expect(await root.insight.entity((await root.entities.ensure('shop')).key)).toMatchObject({ owner: '' })
})

test('while a tenant is revoked, none of its keys, tokens and connections work', async () => {
  const { key } = await root.entities.ensure('shop')
  const { key: other } = await root.entities.ensure('blog')
  await root.entities.ensure('shop', { apiKey: STRONG })
  const { aliases, keys, values } = root.withKey(key)
  const { key: restricted } = await keys.create('reader', { permissions: ['read'] })
  const all = [
    key,
    STRONG,
    restricted,
    await aliases.add(),
    await keys.createToken({ permissions: ['read'], allKeys: true }),
  ]
  await values.set('k', 'v')
  const [watch, redis] = [await values.watch(''), await node.connect(key)]
  const watched = watch[Symbol.asyncIterator]()
    .next()
    .catch((error: unknown) => error)
  expect(await root.entities.ensure('shop', { revoked: true })).toMatchObject({ outcome: 'updated' })
  await root.entities.ensure('shop')
  expect(await Promise.all([other, ...all].map(tenantOf))).toEqual(['blog', ...all.map(() => 'AUTHENTICATION_FAILED')])
  expect(await watched).toBeInstanceOf(Error)
  expect(await redis.send('GET', 'k').catch(() => 'closed')).not.toBe('v')
  await root.entities.ensure('shop', { revoked: false })
  expect([await values.get('k'), ...(await Promise.all(all.map(tenantOf)))]).toEqual(['v', ...all.map(() => 'shop')])
  const { records } = await root.insight.audit({ limit: 2 })
  expect(records.map(({ action }) => action)).toEqual(['entity.reinstate', 'entity.revoke'])
})

test('ServiceAccounts must be valid and few enough, and they follow a new name', async () => {
  const api = { namespace: 'shop', name: 'api', permissions: ['read' as const] }
  const tooMany = Array.from({ length: 1_001 }, (_, at) => ({ ...api, name: `api-${at}` }))
  for (const serviceAccounts of [[{ ...api, name: 'a/b' }], [{ ...api, permissions: [] }], tooMany])
    await expect(root.entities.ensure('shop', { serviceAccounts })).rejects.toMatchObject(refusal('INVALID_FIELD'))
  const { id } = await root.entities.ensure('shop', { serviceAccounts: [api] })
  await root.entities.ensure('store', { id })
  expect((await root.insight.entity(id)).serviceAccounts).toEqual([api])
})

test('a new name ends no revocation, and keeps the owner', async () => {
  const { id, key } = await root.entities.ensure('shop', { owner: 'team', revoked: true })
  await expect(root.entities.ensure('store', { id })).rejects.toMatchObject(refusal('PERMISSION_DENIED', 'revoked'))
  expect(await tenantOf(key)).toBe('AUTHENTICATION_FAILED')
  await root.entities.ensure('shop', { revoked: false })
  await root.entities.ensure('store', { id })
  expect(await root.insight.entity(key)).toMatchObject({ name: 'store', owner: 'team' })
})

test('the first request with a key of the configuration waits for its tenant', async () => {
  await stop()
  await start('defaultApiKey: mine')
  expect(await (await node.connect('mine')).send('SET', 'k', 'v')).toBe('OK')
  expect(await Promise.all(['mine', 'other'].map(tenantOf))).toEqual(['default', 'AUTHENTICATION_FAILED'])
  await expect(root.entities.ensure('default', { apiKey: null })).rejects.toMatchObject(refusal('PERMISSION_DENIED'))
  expect(await root.entities.ensure('default')).toMatchObject({ outcome: 'unchanged' })
})

test('a refused declaration is a problem of the node, which stays ready', async () => {
  await stop()
  await start('entities: { shop: { apiKey: mine }, blog: }')
  await root.entities.create('shop')
  expect(await tenantOf('mine')).toBe('AUTHENTICATION_FAILED')
  const { health } = node.http.services
  expect(health.problems()).toMatchObject([{ runbook: 'InsiDeclarationRefused', text: expect.stringMatching(/^1 /) }])
  expect(health.readiness().ready).toBe(true)
  expect(await root.entities.ensure('blog')).toMatchObject({ outcome: 'unchanged' })
})

test('the configuration declares the caches of a tenant, which cannot choose others then', async () => {
  await stop()
  await start('entities: { argo: { apiKey: mine, cacheDatabases: [0] } }')
  const { settings } = root.withKey('mine')
  expect(await settings.get()).toEqual({ cacheDatabases: [0] })
  await expect(settings.set({ cacheDatabases: [1] })).rejects.toMatchObject(refusal('PERMISSION_DENIED'))
})

test('only root lifts the protection against flushing, which holds for Redis, scripts, transactions and HTTP', async () => {
  const protect = (state: string) =>
    run(['--private', urlOf('private'), 'admin', 'ensure-key', 'shop', '--flush-protection', state], {
      INSI_API_KEY: ROOT_KEY,
    })
  await protect('on')
  const { key } = await root.entities.ensure('shop', { limits: { subscribers: 1 } })
  const [shop, redis] = [root.withKey(key), await node.connect(key)]
  const refused = { message: expect.stringMatching(/^NOPERM This tenant is protected/) }
  await Promise.all([shop.values.set('k', 'v'), shop.cache.set('k', 'v'), shop.settings.set({ cacheDatabases: [1] })])
  await expect(shop.settings.set({ cacheDatabases: [1], flushProtection: false })).rejects.toThrow()
  await expect(shop.entities.ensure('shop', { flushProtection: false })).rejects.toThrow()
  for (const flush of ['FLUSHDB', 'FLUSHALL']) {
    expect(await redis.send(flush)).toMatchObject(refused)
    expect(await redis.send('EVAL', `redis.call('del', 'k') redis.pcall('${flush}')`, '0')).toMatchObject(refused)
    await Promise.all([redis.send('MULTI'), redis.send(flush), redis.send('SET', 'k', 'new')])
    expect(await redis.send('EXEC')).toMatchObject(refused)
    await redis.send('SELECT', '1')
  }
  for (const store of [shop.values, shop.blobs])
    await expect(store.deleteRange('*', { all: true })).rejects.toMatchObject(refusal('FLUSH_PROTECTED'))
  expect([await shop.values.get('k'), await shop.cache.get('k')]).toEqual(['v', 'v'])
  expect(await redis.send('FLUSHDB')).toBe('OK')
  await Promise.all([shop.cache.deleteRange('*', { all: true }), shop.values.deleteRange('other')])
  await protect('off')
  expect([await redis.send('FLUSHALL'), await shop.values.get('k')]).toEqual(['OK', undefined])
})

test('set-limits warns only if the chart or the configuration may undo it', async () => {
  await stop()
  await start('entities: { filed: { limits: { disk: 1GiB } }, bare: }')
  const warningFor = async ({ key }: { key: string }) =>
    (
      await run(['--private', urlOf('private'), '--root', 'api', 'set-limits', key, '--disk', '5'], {
        INSI_INSTANCE_SECRET: SECRET,
      })
    ).stderr
  expect(await warningFor(await root.entities.ensure('shop'))).toBe('')
  expect(await warningFor(await root.entities.ensure('bare'))).toBe('')
  expect(await warningFor(await root.entities.ensure('filed'))).toContain('Warning: If entities.filed.limits in')
  expect(await warningFor(await root.entities.ensure('shop', { owner: 'insi.insi,insi' }))).toContain(
    'Warning: If the Helm value tenants.shop.limits also sets this limit, your change is reverted',
  )
  expect(await warningFor(await root.entities.create('blog'))).not.toContain('Warning')
})
