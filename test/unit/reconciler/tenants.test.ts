// The reconciler declares the tenants in its list on a real node, fills their Secrets, and reports each one.
import { must } from '../../../src/base/assert.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { AdminClient } from '../../../src/client/admin-client.ts'
import { Facts } from '../../../src/reconciler/facts.ts'
import { secretFields } from '../../../src/reconciler/tenant-list.ts'
import type { Tenant } from '../../../src/reconciler/tenant-list.ts'
import { Tenants } from '../../../src/reconciler/tenants.ts'
import { makeAuthority, makeCertificate } from '../../../src/tls/certificate-issuer.ts'
import { connectAdmin } from '../../support/admin-client.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { loseTokenSecret } from '../../support/nodes/lost-token-secret.ts'
import { ReconciledRelease, refusalOf } from './reconciled-release.ts'
import type { Instance } from './reconciled-release.ts'

const ADDRESS = { host: 'insi.shop', port: 6379, url: 'http://insi.shop.svc.local:8080', redisScheme: 'redis' }
const KEY_FROM = { namespace: 'shop', name: 'given', key: 'key' }
/** The release is in the namespace shop. */
const tenant = (name: string, namespace = 'shop'): Tenant => ({ name, keyFrom: null, secret: { namespace, name } })

let release: ReconciledRelease
let instance: Instance
let node: HttpNode
let root: AdminClient
let told: string[]
/** That of the last pass. */
let tenantLoop: Tenants

beforeEach(async () => {
  release = await ReconciledRelease.start()
  instance = release.begin(systemClock)
  node = await HttpNode.start()
  const urlOf = (listener: 'public' | 'private'): string => `http://127.0.0.1:${node.port(listener)}`
  root = connectAdmin({ publicUrl: urlOf('public'), privateUrl: urlOf('private') }, ROOT_KEY)
  told = []
  release.admin = async (url, text) => {
    const answer = await node.call('private', url, { token: ROOT_KEY, ...(text !== '' && { body: JSON.parse(text) }) })
    return { status: answer.status, body: answer.json() }
  }
  for (const name of ['shop', 'blog']) putSecret(name, {})
})
afterEach(async () => {
  root.close()
  instance.close()
  await release.stop()
  await node.stop()
})

const tenantNames = async (): Promise<string[]> =>
  (await root.insight.entities()).entities.flatMap((one) => (one.status === 'active' ? one.name : [])).toSorted()
const password = async (name: string): Promise<string> => (await secret(name))?.['password'] ?? ''
/** The value that the key reads, or the code of the error. */
const read = (key: string): Promise<unknown> =>
  root
    .withKey(key)
    .values.get('k')
    .catch((error: { code: string }) => error.code)

/** Creates the tenant shop with a value, and returns its key. */
async function filledShop(shop = tenant('shop')): Promise<string> {
  list(shop)
  await pass()
  const key = await password('shop')
  await root.withKey(key).values.set('k', 'v')
  return key
}

function putSecret(name: string, fields: Readonly<Record<string, string>>): void {
  const data = Object.entries(fields).map(([key, text]) => [key, Buffer.from(text).toString('base64')])
  release.kube.put('secrets', 'v1', 'Secret', name, { data: Object.fromEntries(data) })
}

const secret = (name: string) => instance.kube.readSecret({ namespace: 'shop', name })
const status = (name: string): string | undefined => release.kube.data('insi-status')[`tenant-${name}`]

/** A name alone is a deleted tenant. */
function list(...all: (Tenant | string)[]): void {
  const [tenants, deleted] = ['object', 'string'].map((type) => all.filter((one) => typeof one === type))
  const data = all.length === 0 ? {} : { 'tenants.json': JSON.stringify({ address: ADDRESS, tenants, deleted }) }
  release.kube.put('configmaps', 'v1', 'ConfigMap', 'insi', { data })
}

async function pass(isRolling = false): Promise<void> {
  tenantLoop = new Tenants(instance.deps, ({ reason }) => Promise.resolve(void told.push(reason)))
  const { observed } = await instance.reconciler.look()
  const set = { ...must(observed.snapshot.set ?? undefined, 'there is a set'), isRolling }
  tenantLoop.follow({ ...observed, snapshot: { ...observed.snapshot, set } })
  await tenantLoop.pass()
}

async function running(body: () => Promise<unknown>): Promise<void> {
  const stopping = new AbortController()
  const run = instance.reconciler.run(stopping.signal)
  try {
    await body()
  } finally {
    stopping.abort()
    release.kube.endWatches()
    await run
  }
}

test('a tenant gets its limits and its Secret, and after that nothing is written until the Secret is edited', async () => {
  list({ ...tenant('shop'), limits: { diskBytes: 1024 } })
  await pass()
  const key = await password('shop')
  expect((await root.limits.of(key)).limits.diskBytes).toBe(1024)
  const { appliedIndex } = node.state.reader
  const filled = {
    host: 'insi.shop',
    port: '6379',
    password: key,
    'redis-password': key,
    uri: `redis://:${key}@insi.shop:6379/0`,
    url: ADDRESS.url,
  }
  expect([await secret('shop'), status('shop')]).toEqual([filled, 'Ready'])
  await pass()
  expect(release.kube.writes).toEqual(['patch secrets/shop', 'patch configmaps/insi-status'])
  expect(node.state.reader.appliedIndex).toBe(appliedIndex)
  expect(told).toEqual(['TenantCreated', 'TenantSecretWritten'])
  putSecret('shop', { ...filled, password: 'edited' })
  await pass()
  expect(await secret('shop')).toEqual(filled)
})

test('a ca.crt that clients cannot use as their CA is reported', async () => {
  const period = { notBefore: new Date(0), notAfter: new Date('2100-01-01') }
  const authority = await makeAuthority(period)
  const server = await makeAuthority(period)
  const chain = await makeCertificate(authority, server.key, ['insi.shop'], period)
  const [leaf = ''] = chain.split(/(?<=END CERTIFICATE-----)/)
  list(tenant('shop'))
  const reported = []
  for (const ca of [authority.cert, leaf, `${leaf}\n${authority.cert}`, 'no certificate']) {
    instance = { ...instance, deps: { ...instance.deps, readCa: () => Promise.resolve(ca) } }
    await pass()
    reported.push(told.splice(0).includes('TenantCaUnusable'))
  }
  expect([reported, status('shop')]).toEqual([[false, true, false, true], 'Ready'])
})

test('the listed ConfigMaps follow the CA, and one that is missing holds up nothing else', async () => {
  const caConfigMaps = ['missing', 'ca'].map((name) => ({ namespace: 'app', name }))
  const data = { 'tenants.json': JSON.stringify({ address: ADDRESS, tenants: [tenant('shop')], caConfigMaps }) }
  release.kube.put('configmaps', 'v1', 'ConfigMap', 'insi', { data })
  release.kube.put('configmaps', 'v1', 'ConfigMap', 'ca')
  for (const ca of ['first', 'first', 'second']) {
    instance = { ...instance, deps: { ...instance.deps, readCa: () => Promise.resolve(ca) } }
    await expect(pass()).rejects.toThrow(/^cannot write the ConfigMap app\/missing: .* run helm upgrade/)
    expect([release.kube.data('ca'), status('shop')]).toEqual([{ 'ca.crt': ca }, 'Ready'])
  }
  expect(release.kube.writes.filter((one) => one === 'patch configmaps/ca')).toHaveLength(2)
})

test('a chosen key loses its final line break, and is encoded in URIs', async () => {
  putSecret('given', { key: 'p@ss/wörd %:\n' })
  list({ ...tenant('shop'), keyFrom: KEY_FROM })
  await pass()
  expect(await secret('shop')).toMatchObject({
    password: 'p@ss/wörd %:',
    uri: 'redis://:p%40ss%2Fw%C3%B6rd%20%25%3A@insi.shop:6379/0',
  })
})

test('a Secret has no Redis URIs without Redis, and has ca.crt with TLS', () => {
  const fields = secretFields({ host: 'insi', port: 8080, url: 'https://insi:8080' }, 'key', 'PEM', [1])
  expect(fields).toMatchObject({ port: '8080', uri: undefined, 'cache-uri': undefined, 'ca.crt': 'PEM' })
})

describe('the URIs in a Secret', () => {
  /** The databases of uri and cache-uri. */
  const databases = async (name = 'shop') => {
    const found = await secret(name)
    return [found?.['uri'], found?.['cache-uri']].map((uri) => uri?.split('/').at(-1))
  }
  const cachesOf = async (key: string) => (await root.withKey(key).settings.get()).cacheDatabases

  /** They do not tell the setting, and give a new tenant a cache. */
  function runOlderNodes(): void {
    const { admin } = release
    release.admin = async (url, text) => {
      const isNew = url.endsWith('/ensure') && (await tenantNames()).every((name) => !text.includes(`"${name}"`))
      const sent = isNew ? JSON.stringify({ cache_databases: [1], ...JSON.parse(text) }) : text
      const { body, status: code } = await admin(url, sent)
      const older = JSON.stringify(body, (name, value: unknown) => (name === 'cache_databases' ? undefined : value))
      return { status: code, body: JSON.parse(older) }
    }
  }

  test.each([
    [[], ['0', undefined]],
    [[1], ['0', '1']],
    [
      [7, 3],
      ['0', '3'],
    ],
    [[0], [undefined, '0']],
  ])('follow the setting %j, whether the values or the tenant have chosen it', async (cacheDatabases, expected) => {
    await root.entities.ensure('blog', { cacheDatabases })
    list({ ...tenant('shop'), cacheDatabases }, tenant('blog'))
    await pass()
    expect([await databases('shop'), await databases('blog')]).toEqual([expected, expected])
  })

  test('follow a change of the values, once all pods have been replaced', async () => {
    const key = await filledShop()
    list({ ...tenant('shop'), cacheDatabases: [2] })
    await pass(true)
    expect([await cachesOf(key), await databases()]).toEqual([[], ['0', undefined]])
    await pass()
    expect([await cachesOf(key), await databases()]).toEqual([[2], ['0', '2']])
  })

  test('stay if a change is refused, which holds up nothing else', async () => {
    await filledShop({ ...tenant('shop'), cacheDatabases: [1] })
    putSecret('given', { key: 'chosen' })
    const shop = { ...tenant('shop'), cacheDatabases: [0], keyFrom: KEY_FROM }
    list(shop, tenant('blog'))
    await expect(pass()).rejects.toThrow('cacheDatabases')
    expect(status('shop')).toMatch(/^cannot apply tenants.shop.cacheDatabases: .*database 0/i)
    expect([await password('shop'), await read('chosen'), await databases()]).toEqual(['chosen', 'v', ['0', '1']])
    expect([status('blog'), tenantLoop.tenantOf(shop)?.serviceAccounts]).toEqual(['Ready', []])
  })

  test('are right while nodes of 0.8.0 run, which get no change of the setting', async () => {
    const key = await filledShop({ ...tenant('shop'), cacheDatabases: [1] })
    runOlderNodes()
    putSecret('given', { key: 'chosen' })
    list({ ...tenant('shop'), cacheDatabases: [2], keyFrom: KEY_FROM }, tenant('blog'))
    for (let round = 0; round < 2; round += 1) await pass(true)
    expect([await password('shop'), await cachesOf(key), await databases()]).toEqual(['chosen', [1], ['0', '1']])
    expect([await cachesOf(await password('blog')), await databases('blog')]).toEqual([[], ['0', undefined]])
    expect([status('shop'), status('blog')]).toEqual(['Ready', 'Ready'])
  })
})

function refuse(answer: { status: number; body: unknown }): void {
  const { admin } = release
  release.admin = (url, text) => (text.includes('"key_name":"shop"') ? Promise.resolve(answer) : admin(url, text))
}

test.each<[string, () => unknown]>([
  ['the Secret shop/shop does not exist', () => release.kube.objects.delete('secrets/shop')],
  ['the Secret shop/given does not exist', () => release.kube.objects.delete('secrets/given')],
  ['key is missing or empty in the Secret shop/given', () => putSecret('given', { key: '\n' })],
  ['the namespace shop does not exist', () => release.kube.denied.add('get secrets/shop')],
  ['patch secrets/shop: 403', () => release.kube.denied.add('patch secrets/shop')],
  ['tenants.shop.id', () => refuse(refusalOf('ENTITY_NOT_DECLARED', 'its ID is 1'))],
  ['Finish the upgrade', () => refuse({ ...refusalOf('INVALID_FIELD', '"unlisted" is unknown'), status: 400 })],
])('the problem "%s" is reported for its tenant, and the next tenant is served', async (problem, cause) => {
  putSecret('given', { key: 'chosen' })
  list({ ...tenant('shop'), keyFrom: KEY_FROM }, tenant('blog'))
  cause()
  await expect(pass()).rejects.toThrow(problem)
  expect([status('shop'), status('blog')]).toEqual([expect.stringContaining(problem), 'Ready'])
  expect(told).toContain('TenantFailed')
  expect(instance.denials.requests).toEqual([])
})

test('a tenant whose request hangs does not delay scaling', async () => {
  const [asked, answer] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const { admin } = release
  release.admin = async (url, text) => {
    if (!url.endsWith('/ensure')) return admin(url, text)
    asked.resolve()
    await answer.promise
    return admin(url, text)
  }
  list(tenant('shop'))
  await running(async () => {
    await asked.promise
    release.step(5)
    instance.reconciler.poke()
    await eventually(
      'the new nodes are listed',
      () => release.kube.data('insi')['cluster.yaml']?.includes('insi-4') || undefined,
    )
    answer.resolve()
    await eventually('the tenant is ready', () => status('shop') === 'Ready' || undefined)
  })
})

test('no tenant is changed while the reconciler is paused', async () => {
  const { metadata } = must(release.kube.objects.get('statefulsets/insi'), 'the StatefulSet exists')
  metadata['annotations'] = { 'insi.io/paused': 'true' }
  list(tenant('shop'))
  await running(async () => {
    await eventually('it is paused', () => release.kube.data('insi-status')['checkedAt'])
    expect(await tenantNames()).toEqual([])
    metadata['annotations'] = {}
    instance.reconciler.poke()
    await eventually('the tenant is ready', () => status('shop') === 'Ready' || undefined)
  })
})

test('while pods of the previous release are being replaced, tenants keep their status', async () => {
  await filledShop()
  refuse({ ...refusalOf('INVALID_FIELD', 'Bad Request: "service_accounts" is unknown'), status: 400 })
  await pass(true)
  expect([status('shop'), told.includes('TenantFailed')]).toEqual(['Ready', false])
})

describe('after a restore with another instance secret', () => {
  test.each([
    ['a generated key', tenant('shop')],
    ['a chosen key', { ...tenant('shop'), keyFrom: KEY_FROM }],
  ])('a Secret with %s stays as it is', async (_, shop) => {
    putSecret('given', { key: 'chosen' })
    const key = await filledShop(shop)
    await loseTokenSecret(node)
    told = []
    await pass()
    expect([await password('shop'), await read(key), told]).toEqual([key, 'v', []])
  })

  test('a lost Secret gets a new key, and both keys survive the next restore', async () => {
    const old = await filledShop()
    await loseTokenSecret(node)
    putSecret('shop', {})
    await pass()
    const key = await password('shop')
    await loseTokenSecret(node)
    await pass()
    expect([key === old, await password('shop'), await read(old), await read(key)]).toEqual([false, key, 'v', 'v'])
  })
})

describe('a copy of another release', () => {
  const PRODUCTION = { password: 'insi_production', url: 'https://insi.production.svc.cluster.local:8080' }

  test('leaves its Secret alone, until the values say to take it', async () => {
    putSecret('shop', PRODUCTION)
    list(tenant('shop', 'app'))
    await expect(pass()).rejects.toThrow('belongs to insi.production')
    expect([await secret('shop'), status('shop')]).toEqual([PRODUCTION, expect.stringContaining('left alone')])
    list({ name: 'shop', secret: { namespace: 'app', name: 'shop', takeFrom: 'insi.production' } })
    await pass()
    expect(await secret('shop')).toMatchObject({ url: ADDRESS.url })
  })

  test('does not fill its empty Secret, but fills those in its own namespace', async () => {
    await root.entities.ensure('shop', { owner: 'insi.production,app' })
    const { key } = await root.entities.ensure('blog', { owner: 'insi.production,production' })
    list(tenant('shop', 'app'), tenant('blog'))
    await expect(pass()).rejects.toThrow('belongs to insi.production')
    expect([await secret('shop'), await password('blog')]).toEqual([{}, key])
  })
})

test('a tenant is revoked even without its Secret, stays so when it is removed, and gets its key back', async () => {
  const key = await filledShop()
  release.kube.denied.add('get secrets/shop')
  list({ ...tenant('shop'), revoked: true })
  await pass()
  expect([status('shop'), await read(key)]).toEqual(['Revoked', 'AUTHENTICATION_FAILED'])
  list()
  await pass()
  expect([status('shop'), await read(key)]).toEqual([
    expect.stringMatching(/^Unlisted.*revoked/),
    'AUTHENTICATION_FAILED',
  ])
  release.kube.denied.clear()
  list(tenant('shop'))
  await pass()
  expect([status('shop'), await password('shop'), await read(key)]).toEqual(['Ready', key, 'v'])
})

test.each<[string, Tenant]>([
  ['a Secret', tenant('shop', 'other')],
  ['a Secret next to the release', tenant('shop')],
  ['a chosen key', { ...tenant('shop', 'pay'), keyFrom: { ...KEY_FROM, namespace: 'other' } }],
])('the name of a removed tenant does not give its data to another namespace through %s', async (_, other) => {
  putSecret('given', { key: 'chosen' })
  await filledShop(tenant('shop', 'pay'))
  list()
  await pass()
  expect(status('shop')).toMatch(/^Unlisted.*still work/)
  putSecret('shop', {})
  release.kube.put('configmaps', 'v1', 'ConfigMap', 'insi-status')
  list({ ...other, movedFrom: 'elsewhere' })
  await expect(pass()).rejects.toThrow('tenants.shop.movedFrom=pay')
  expect([await secret('shop'), await read('chosen')]).toEqual([{}, 'AUTHENTICATION_FAILED'])
  list({ ...other, movedFrom: 'pay' })
  await pass()
  list(other)
  await pass()
  expect(await read(await password('shop'))).toBe('v')
})

test('the ID of a tenant does not give its data to another namespace', async () => {
  const shop = tenant('shop', 'pay')
  const { keyUuid: id } = await root.insight.entity(await filledShop(shop))
  list(shop, { ...tenant('blog', 'other'), id })
  await expect(pass()).rejects.toThrow('tenants.blog.movedFrom=pay')
  expect([await secret('blog'), await tenantNames()]).toEqual([{}, ['shop']])
})

test.each<[string, () => unknown]>([
  ['deletes its Secret', () => release.kube.objects.delete('secrets/shop')],
  ['deletes its Role', () => release.kube.denied.add('get secrets/shop')],
  ['names another release in its Secret', () => putSecret('shop', { url: 'http://other.other.svc.local' })],
])('a team that %s still loses a replaced key, and gets its limits', async (_, cause) => {
  const shop = { ...tenant('shop'), keyFrom: KEY_FROM }
  putSecret('given', { key: 'leaked' })
  await filledShop(shop)
  cause()
  putSecret('given', { key: 'chosen' })
  list({ ...shop, limits: { diskBytes: 1024 } })
  await expect(pass()).rejects.toThrow('Secret')
  expect([await read('leaked'), await read('chosen')]).toEqual(['AUTHENTICATION_FAILED', 'v'])
  expect((await root.limits.of('chosen')).limits.diskBytes).toBe(1024)
})

test.each(['$(id)', 'a'.repeat(64)])('the text %s in a Secret is repaired, and not shown', async (text) => {
  await filledShop()
  putSecret('shop', { url: `http://${text}.other.svc.local` })
  await pass()
  expect([status('shop'), await secret('shop')]).toMatchObject(['Ready', { url: ADDRESS.url }])
})

test('a tenant that an earlier release has left behind belongs to the namespace of the release', async () => {
  await root.entities.ensure('shop')
  await pass()
  list(tenant('shop', 'other'))
  await expect(pass()).rejects.toThrow('tenants.shop.movedFrom=shop')
})

test('a deleted tenant loses its data, and a tenant that gets the name in another way does not', async () => {
  const key = await filledShop()
  list('shop')
  await pass()
  await pass()
  expect([status('shop'), await read(key), await tenantNames()]).toEqual(['Deleted', 'AUTHENTICATION_FAILED', []])
  await root.entities.ensure('shop')
  await expect(pass()).rejects.toThrow('was not deleted')
  expect(await tenantNames()).toEqual(['shop'])
})

test('deleting the former name of a renamed tenant keeps its data', async () => {
  const key = await filledShop()
  list('shop', { ...tenant('blog'), id: (await root.insight.entity(key)).keyUuid })
  await pass()
  expect([await tenantNames(), await read(key)]).toEqual([['blog'], 'v'])
})

test('the former name is not deleted while the ID of the renamed tenant is wrong', async () => {
  const key = await filledShop()
  list('shop', { ...tenant('blog'), id: '00000000-0000-4000-8000-000000000000' })
  await expect(pass()).rejects.toThrow('tenants.blog.id')
  expect(await read(key)).toBe('v')
})

test('the status has the version, the backups, the restore and the tenants that are refused', async () => {
  const [backedUpAt, archivedAt, restoredTo] = ['03', '02', '01'].map((day) => `2026-01-${day}T00:00:00.000Z`)
  const key = await filledShop({ ...tenant('shop'), limits: { diskBytes: 1024, dataRequestsPerSecond: 1 } })
  const write = (): Promise<number> =>
    node
      .call('public', '/db/api/v1/set', { token: key, body: { key: 'k', value: 'v'.repeat(2000) } })
      .then(({ status: code }) => code)
  await eventually('the quota refuses a write', async () => (await write()) !== 429 || undefined)
  await eventually('the rate refuses a write', async () => (await write()) === 429 || undefined)
  release.kube.put('cronjobs', 'batch/v1', 'CronJob', 'backup', { status: { lastSuccessfulTime: backedUpAt } })
  node.services.logFeed.archivedMs = Date.parse(archivedAt ?? '')
  const restore = { action: 'cluster.restore', entity: null, target: null, details: { created_at: restoredTo ?? '' } }
  await node.services.audit.ownTrail(null).note(restore)
  node.services.protection.finding = { restorableMs: 9, problem: null, isRefused: false, hasUnusedValue: false }
  node.services.protection.isEncrypted = true
  const report = async (): Promise<unknown> => {
    const facts = new Facts({ ...instance.deps, backupCronJob: 'backup' }, async () => {})
    facts.follow((await instance.reconciler.look()).observed)
    await facts.readBackup()
    await facts.report()
    return release.kube.data('insi-status')
  }
  expect(await report()).toMatchObject({
    version: '1.2.3',
    formats: expect.stringContaining('a rollback to'),
    lastBackup: backedUpAt,
    backupEncryption: 'encrypted',
    archivedUntil: archivedAt,
    restoredTo,
    refusedTenants: 'shop (disk), shop (rate)',
  })
  const { admin } = release
  const dropped = { status: 200, body: { records: [], next: null } }
  release.admin = (url, text) => (url.includes('/audit') ? Promise.resolve(dropped) : admin(url, text))
  expect(await report()).toMatchObject({ restoredTo })
})

test('the status names the tenants that the values do not list', async () => {
  const undeclared = () => pass().then(() => release.kube.data('insi-status')['undeclaredTenants'])
  list(tenant('shop'), tenant('blog'))
  expect(await undeclared()).toBe('')
  const copy = await root.entities.create('shop-earlier')
  list(tenant('shop'))
  expect(await undeclared()).toBe('blog, shop-earlier')
  list('shop', 'blog')
  expect(await undeclared()).toBe('shop-earlier')
  await root.entities.delete(copy.key)
  expect(await undeclared()).toBe('')
  expect(told).not.toContain('TenantFailed')
})

test('the status stays small with many tenants that the values do not list', async () => {
  await Promise.all(Array.from({ length: 53 }, (_, at) => root.entities.ensure(`t${100 + at}`, { owner: 'other' })))
  await pass()
  const data = release.kube.data('insi-status')
  expect(data['undeclaredTenants']).toMatch(/^t100, .*, t149 and 3 more$/)
  expect(Object.keys(data).filter((key) => key.startsWith('tenant-'))).toHaveLength(50)
})

test('without a cluster, the status says what the first node waits for', async () => {
  const snapshot = release.world.snapshot.bind(release.world)
  release.world.snapshot = (...given) => ({ ...snapshot(...given), raft: null })
  const status0 = node.replicator.status.bind(node.replicator)
  node.replicator.status = () => ({ ...status0(), role: 'joining', obstacle: 'restored 3 of 7 GiB' })
  await instance.reconciler.pass()
  expect(release.kube.data('insi-status')).toMatchObject({
    Available: 'False',
    reason: 'node0: the node is joining: restored 3 of 7 GiB',
  })
})
