// The reconciler tells the nodes which ServiceAccounts may sign in, and which keys sign their tokens.
import { hash } from 'node:crypto'
import { systemClock } from '../../../src/base/clock.ts'
import { parseServiceAccounts } from '../../../src/config/service-accounts.ts'
import type { EntityInsight } from '../../../src/contract/insight-routes.ts'
import { SERVICE_ACCOUNTS_FILE } from '../../../src/contract/service-accounts.ts'
import type { ServiceAccountsFile } from '../../../src/contract/service-accounts.ts'
import { ServiceAccounts } from '../../../src/reconciler/service-accounts.ts'
import type { Tenant } from '../../../src/reconciler/tenant-list.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { ReconciledRelease } from './reconciled-release.ts'
import type { Instance } from './reconciled-release.ts'

const DISCOVERY = '.well-known/openid-configuration'
const JWKS = 'openid/v1/jwks'
const ISSUER = 'https://issuer.invalid'
const keyOf = (kid: string) => ({ kty: 'RSA', kid, alg: 'RS256', use: 'sig', n: 'AQAB', e: 'AQAB' })
const API = { namespace: 'shop', name: 'api' }
const JOBS = { namespace: 'reports', name: 'jobs', permissions: ['read' as const] }
const shop = (...serviceAccounts: (typeof API)[]): Tenant => ({ name: 'shop', serviceAccounts })
const uuid = (last: number): string => `00000000-0000-4000-8000-00000000000${last}`
const tenantOf = (key: number, scope: number, owner = 'insi.shop,shop') =>
  ({ keyUuid: uuid(key), scopeUuid: uuid(scope), owner }) as EntityInsight

let release: ReconciledRelease
let instance: Instance
let told: string[]

beforeEach(async () => {
  release = await ReconciledRelease.start()
  instance = release.begin(systemClock)
  told = []
  release.kube.documents.set(DISCOVERY, { issuer: ISSUER, jwks_uri: `${ISSUER}/keys` })
  release.kube.documents.set(JWKS, { keys: [keyOf('first')] })
})
afterEach(async () => {
  instance.close()
  await release.stop()
})

const file = () => JSON.parse(release.kube.data('insi')[SERVICE_ACCOUNTS_FILE] ?? 'null') as ServiceAccountsFile | null
const status = (key = 'serviceAccounts'): string | undefined => release.kube.data('insi-status')[key]

function put(name: string, text: string): void {
  release.kube.put('configmaps', 'v1', 'ConfigMap', 'insi', { data: { ...release.kube.data('insi'), [name]: text } })
}

const list = (...tenants: Tenant[]): void => put('tenants.json', JSON.stringify({ address: {}, tenants }))

/** Each pass is that of a new process. */
const pass = async (isReady = true, tenant = tenantOf(1, 2)): Promise<boolean> => (await begin(isReady, tenant)).pass()

async function begin(isReady = true, record: EntityInsight | null = tenantOf(1, 2), hasStarted = true) {
  const tell = ({ reason }: { reason: string }) => Promise.resolve(void told.push(reason))
  // The record of a tenant that is not ready is unknown, as with nodes of 0.8.0.
  const recordOf = ({ serviceAccounts }: Tenant) => (isReady ? { serviceAccounts } : {}) as Partial<EntityInsight>
  const tenants = {
    tenantOf: (tenant: Tenant) => (record ? { ...recordOf(tenant), ...record } : undefined),
    isRefused: () => false,
    mayLackRecord: () => !isReady,
  }
  const accounts = new ServiceAccounts(instance.deps, { tell, tenants })
  const { observed } = await instance.reconciler.look()
  const pods = observed.snapshot.pods.map((pod) => ({ ...pod, hasStarted }))
  for (const { name } of pods) release.kube.put('pods', 'v1', 'Pod', name)
  accounts.follow({ ...observed, snapshot: { ...observed.snapshot, pods } })
  return accounts
}

const annotated = (): string[] =>
  release.kube.writes.splice(0).flatMap((one) => /^patch pods\/(.+)/.exec(one)?.[1] ?? [])
const isConfirmed = (): boolean =>
  status('serviceAccountsConfirmed') === hash('sha256', release.kube.data('insi')['tenants.json'] ?? '')

test('without accounts, nothing is asked or written', async () => {
  list({ name: 'blog' }, shop())
  await pass()
  expect([release.kube.documentRequests, release.kube.writes]).toEqual([[], []])
})

test('the accounts and the keys are written once, and again when the keys change', async () => {
  list({ name: 'blog' }, shop(API, JOBS))
  await pass()
  await pass()
  const tenants = { shop: [API, JOBS] }
  const owners = { shop: `${uuid(1)} ${uuid(2)}` }
  expect(file()).toEqual({ issuer: ISSUER, audience: 'insi.shop.svc', keys: [keyOf('first')], tenants, owners })
  const writes = ['insi-status', 'insi', 'insi-status'].map((name) => `patch configmaps/${name}`)
  expect([status(), release.kube.writes]).toEqual(['Ready', writes])
  release.kube.documents.set(JWKS, { keys: [keyOf('second')] })
  await pass()
  expect(file()).toMatchObject({ keys: [keyOf('second')], tenants })
})

test.each<[string, () => unknown]>([
  ['a grant', () => list(shop(API, JOBS))],
  ['the removal of the last account', () => list()],
  ['a new signing key', () => release.kube.documents.set(JWKS, { keys: [keyOf('first'), keyOf('second')] })],
])('%s is only confirmed when every node has loaded it, and a pod that lags is annotated', async (_, change) => {
  list(shop(API))
  await pass()
  const [before, current] = [release.loadedBy('insi-1'), release.loadedBy]
  release.loadedBy = (nodeId) => (nodeId === 'insi-1' ? before : current(nodeId))
  change()
  const accounts = await begin()
  expect([await accounts.pass(), await accounts.pass()]).toEqual([false, false])
  expect([status(), isConfirmed()]).toEqual(['insi-1 has not loaded the change', false])
  expect(annotated()).toEqual(['insi-1', 'insi-1'])
  release.loadedBy = current
  expect([await accounts.pass(), status(), isConfirmed(), annotated()]).toEqual([true, 'Ready', true, []])
})

test('the confirmation is not that of new values, and ends before the file changes', async () => {
  list(shop(API))
  await pass()
  list(shop(JOBS))
  expect(isConfirmed()).toBe(false)
  const seen: unknown[] = []
  release.kube.gate = (request, isDone) => {
    if (isDone && request === 'patch configmaps/insi') seen.push(status(), status('serviceAccountsConfirmed'))
    return true
  }
  await pass()
  expect([seen, isConfirmed()]).toEqual([['updating the nodes', ''], true])
})

test('nodes that cannot confirm are named and annotated once, and a node that has not started is not awaited', async () => {
  list(shop(API))
  const current = release.loadedBy
  release.keyOf = (nodeId) => (nodeId === 'insi-2' ? 'other' : 'root')
  release.loadedBy = (nodeId) => (nodeId === 'insi-1' ? undefined : current(nodeId))
  const accounts = await begin()
  expect([await accounts.pass(), await accounts.pass()]).toEqual([false, false])
  expect(status()).toBe('insi-1 runs an earlier version, which cannot confirm; insi-2 does not answer')
  expect(annotated().toSorted()).toEqual(['insi-1', 'insi-2'])
  release.loadedBy = current
  expect(await (await begin(true, tenantOf(1, 2), false)).pass()).toBe(true)
})

test('without the right to annotate, the status still says who lags', async () => {
  list(shop(API))
  release.loadedBy = () => ''
  release.kube.denied.add('patch pods/insi-0')
  expect([await pass(), instance.denials.requests]).toEqual([false, ['patch pods/insi-0']])
  expect(status()).toContain('insi-0 has not loaded')
})

test('a removal is delivered even if the keys cannot be read', async () => {
  list(shop(API, JOBS))
  await pass()
  release.kube.documents.clear()
  release.loadedBy = () => ''
  list(shop(API))
  await expect(pass()).rejects.toThrow('404')
  expect(annotated()).toHaveLength(3)
})

test('nothing is confirmed while the tenant is unknown, as during a restore', async () => {
  list(shop(API))
  await pass()
  expect([await (await begin(false, null)).pass(), file()?.tenants]).toEqual([false, { shop: [API] }])
})

test('while a tenant is not ready, its accounts gain no permission', async () => {
  list(shop(JOBS))
  await pass()
  list(shop({ namespace: 'reports', name: 'jobs' }))
  expect([await pass(false), file()?.tenants]).toEqual([false, { shop: [JOBS] }])
})

test.each<[string, () => unknown, string]>([
  ['are denied', () => release.kube.denied.add(`get ${JWKS}`), '403'],
  ['are not served', () => release.kube.documents.clear(), 'https URL'],
  ['are empty', () => release.kube.documents.set(JWKS, { keys: [] }), 'keys'],
  ['are null', () => release.kube.documents.set(JWKS, null), 'keys'],
  ['are incomplete', () => release.kube.documents.set(JWKS, { keys: [{ kty: 'RSA' }] }), 'keys.0.n'],
])('if the keys %s, the last ones stay, the status says so, and accounts still change', async (_, fail, cause) => {
  list(shop(API))
  await pass()
  fail()
  list(shop(JOBS))
  await expect(pass()).rejects.toThrow(cause)
  expect(file()).toMatchObject({ issuer: ISSUER, keys: [keyOf('first')], tenants: { shop: [JOBS] } })
  expect([status(), told]).toEqual([expect.stringContaining(cause), ['ServiceAccountsFailed']])
})

test.each<[string, Tenant[]]>([
  ['has no more accounts', [shop()]],
  ['is revoked', [{ ...shop(API), revoked: true }]],
  ['is no longer listed', []],
])('if the tenant %s, its account is removed without asking for keys', async (_, tenants) => {
  list(shop(API))
  await pass()
  release.kube.documentRequests.length = 0
  list(...tenants)
  await pass(false)
  expect([file()?.tenants, release.kube.documentRequests]).toEqual([{}, []])
})

test('a damaged file is replaced even without accounts, because the nodes keep the last valid one', async () => {
  put(SERVICE_ACCOUNTS_FILE, '{')
  await pass()
  expect(file()?.tenants).toEqual({})
})

test('a removed account is not trusted any longer if the file is damaged and the keys cannot be read', async () => {
  list(shop(JOBS))
  put(SERVICE_ACCOUNTS_FILE, '{')
  release.kube.documents.clear()
  await expect(pass()).rejects.toThrow('404')
  expect(parseServiceAccounts(JSON.stringify(file()))).toMatchObject({ keys: [], tenants: { shop: [JOBS] } })
})

test('the first account after a long time does not bring back the old keys', async () => {
  list(shop(API))
  await pass()
  list()
  await pass()
  release.kube.documents.set(JWKS, { keys: [keyOf('second')] })
  list(shop(API))
  const written: unknown[] = []
  release.kube.gate = (request, isDone) => {
    if (isDone && request === 'patch configmaps/insi') written.push(file()?.keys)
    return true
  }
  await pass()
  expect(written).toEqual([[keyOf('second')]])
})

test('a tenant only loses its accounts if its data is not the one that they were admitted to', async () => {
  list(shop(API))
  await pass()
  list({ ...shop(API), secret: { namespace: 'reports', name: 'shop' } })
  // A rotation, and then a restore of the tenant.
  for (const tenant of [tenantOf(3, 2), tenantOf(3, 4)]) await pass(false, tenant)
  expect(file()).toMatchObject({ tenants: { shop: [API] }, owners: { shop: `${uuid(3)} ${uuid(4)}` } })
  await pass(false, tenantOf(5, 6))
  expect(file()?.tenants).toEqual({})
})

test.each([
  ['insi.shop,shop', { shop: `${uuid(1)} ${uuid(2)}` }],
  ['insi.shop,other', {}],
])(
  'a file of 0.8.0 gets the IDs of a tenant that is not ready only if it has the same owner: %s',
  async (owner, owners) => {
    list(shop(API))
    await pass()
    put(SERVICE_ACCOUNTS_FILE, JSON.stringify({ ...file(), owners: { shop: 'insi.shop,shop' } }))
    await pass(false, tenantOf(1, 2, owner))
    expect(file()?.owners).toEqual(owners)
  },
)

test('while a tenant is not ready, it keeps its accounts, can lose some, and gets no new ones', async () => {
  list(shop(API, JOBS))
  await pass()
  list(shop(API, { ...API, name: 'new' }))
  expect(await pass(false)).toBe(false)
  expect([file()?.tenants, status()]).toEqual([{ shop: [API] }, 'waiting until these tenants are ready: shop'])
})

test("the running reconciler works on without keys, and gives no account to a team that must not have the tenant's data", async () => {
  const node = await HttpNode.start()
  release.admin = async (url, text) => {
    const answer = await node.call('private', url, { token: ROOT_KEY, ...(text !== '' && { body: JSON.parse(text) }) })
    return { status: answer.status, body: answer.json() }
  }
  const until = (what: string, isSo: () => boolean | undefined) => {
    instance.reconciler.poke()
    return eventually(what, () => isSo() || undefined)
  }
  const untilStale = (value: number) =>
    eventually('the metric says so', async () => {
      return (await instance.metrics.text()).includes(`insi_reconciler_service_accounts_stale ${value}`) || undefined
    })
  release.kube.put('secrets', 'v1', 'Secret', 'shop')
  release.kube.denied.add(`get ${JWKS}`)
  list(shop(API))
  const stopping = new AbortController()
  const run = instance.reconciler.run(stopping.signal)
  try {
    await until('the rest works', () => status('tenant-shop') === 'Ready' && status('RBACDenied') === 'True')
    expect(file()).toBeNull()
    await untilStale(1)
    release.kube.denied.clear()
    await until('the account is written', () => status() === 'Ready')
    expect(file()?.tenants).toEqual({ shop: [API] })
    await untilStale(0)
    list({ ...shop(API, JOBS), secret: { namespace: 'reports', name: 'shop' } })
    await until('it is refused', () => status('tenant-shop')?.includes('movedFrom') && isConfirmed())
    expect(file()?.tenants).toEqual({ shop: [API] })
    // As if a backup had been restored.
    const admin = (path: string, body: object) =>
      node.call('private', `/db/api/v1/admin/api/${path}`, { token: ROOT_KEY, body })
    const { id } = (await admin('ensure', { key_name: 'shop' })).json() as { id: string }
    await admin('ensure', { key_name: 'former', id })
    await admin('ensure', { key_name: 'shop', owner: 'insi.shop,other' })
    await until('the account that it had is removed too', () => file()?.tenants['shop'] === undefined)
  } finally {
    stopping.abort()
    release.kube.endWatches()
    await run
    await node.stop()
  }
})
