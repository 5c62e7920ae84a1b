// Which teams may have a tenant's data through ServiceAccounts, and what a real node records about their accounts.
import { hash } from 'node:crypto'
import { systemClock } from '../../../src/base/clock.ts'
import type { AdminClient } from '../../../src/client/admin-client.ts'
import type { ServiceAccountsFile } from '../../../src/contract/service-accounts.ts'
import { ServiceAccounts } from '../../../src/reconciler/service-accounts.ts'
import type { Tenant } from '../../../src/reconciler/tenant-list.ts'
import { Tenants } from '../../../src/reconciler/tenants.ts'
import { connectAdmin } from '../../support/admin-client.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { ReconciledRelease } from './reconciled-release.ts'
import type { Instance } from './reconciled-release.ts'

const ADDRESS = { host: 'insi.shop', port: 6379, url: 'http://insi.shop.svc.local:8080' }
const KEYS = [{ kty: 'RSA', n: 'AQAB', e: 'AQAB' }]
const ALL = ['read', 'write', 'publish', 'subscribe']
/** The release is in the namespace shop, and so is the tenant's Secret by default. */
const blog = (...namespaces: string[]): Tenant => ({
  name: 'blog',
  secret: { namespace: 'shop', name: 'blog' },
  serviceAccounts: namespaces.map((namespace) => ({ namespace, name: 'api' })),
})
const withSecretIn = (namespace: string, tenant: Tenant): Tenant => ({ ...tenant, secret: { namespace, name: 'blog' } })

let release: ReconciledRelease
let instance: Instance
let node: HttpNode
let root: AdminClient

beforeEach(async () => {
  release = await ReconciledRelease.start()
  instance = release.begin(systemClock)
  node = await HttpNode.start()
  const urlOf = (listener: 'public' | 'private'): string => `http://127.0.0.1:${node.port(listener)}`
  root = connectAdmin({ publicUrl: urlOf('public'), privateUrl: urlOf('private') }, ROOT_KEY)
  release.admin = async (url, text) => {
    const answer = await node.call('private', url, { token: ROOT_KEY, ...(text !== '' && { body: JSON.parse(text) }) })
    return { status: answer.status, body: answer.json() }
  }
  release.kube.put('secrets', 'v1', 'Secret', 'blog')
  release.kube.documents.set('.well-known/openid-configuration', { issuer: 'https://issuer.invalid' })
  release.kube.documents.set('openid/v1/jwks', { keys: KEYS })
})
afterEach(async () => {
  root.close()
  instance.close()
  await release.stop()
  await node.stop()
})

/** A new reconciler applies the values, without any earlier status. Resolves with the tenant's status. */
async function apply(tenant: Tenant | 'removed' | 'deleted'): Promise<string | undefined> {
  const list = { tenants: typeof tenant === 'string' ? [] : [tenant], deleted: tenant === 'deleted' ? ['blog'] : [] }
  put('tenants.json', { address: ADDRESS, ...list })
  release.kube.put('configmaps', 'v1', 'ConfigMap', 'insi-status')
  const tenants = new Tenants(instance.deps, () => Promise.resolve())
  const accounts = new ServiceAccounts(instance.deps, { tell: () => Promise.resolve(), tenants })
  // The loops run side by side, so the file can change first.
  for (const loop of [accounts, tenants, accounts]) {
    loop.follow((await instance.reconciler.look()).observed)
    await loop.pass().catch(() => undefined)
  }
  return release.kube.data('insi-status')['tenant-blog']
}

function put(key: string, value: object): void {
  const data = { ...release.kube.data('insi'), [key]: JSON.stringify(value) }
  release.kube.put('configmaps', 'v1', 'ConfigMap', 'insi', { data })
}

/** The namespaces in the nodes' file. */
function admitted(): string[] {
  const { tenants } = JSON.parse(release.kube.data('insi')['service-accounts.json'] ?? '') as ServiceAccountsFile
  return tenants['blog']?.map(({ namespace }) => namespace) ?? []
}

const isConfirmed = (): boolean =>
  release.kube.data('insi-status')['serviceAccountsConfirmed'] ===
  hash('sha256', release.kube.data('insi')['tenants.json'] ?? '')

/** What the reconciler of 0.8.0 leaves behind. */
async function applyOnOlderRelease({ revoked = false, serviceAccounts }: Tenant): Promise<void> {
  const owner = 'insi.shop,shop'
  await root.entities.ensure('blog', { owner, revoked })
  const entries = revoked ? { tenants: {} } : { tenants: { blog: serviceAccounts }, owners: { blog: owner } }
  put('service-accounts.json', { audience: 'insi.shop.svc', keys: KEYS, ...entries })
}

/** Answers are those of 0.8.0 until the result is called. */
function useOlderNode(): () => void {
  const { admin } = release
  const added = /^(service_accounts|account_namespaces|moved_from|unlisted)$/
  const refusal = { error_type: 'INVALID_FIELD', message: '"service_accounts" is unknown', hint: '', request_id: '1' }
  release.admin = async (url, text) => {
    if (text.includes('service_accounts')) return { status: 400, body: refusal }
    const { body, status } = await admin(url, text)
    return {
      status,
      body: JSON.parse(JSON.stringify(body, (key, one: unknown) => (added.test(key) ? undefined : one))),
    }
  }
  return () => void (release.admin = admin)
}

async function history(): Promise<unknown[]> {
  const { records } = await root.insight.audit({ entity: 'blog', action: 'account' })
  return records
    .toReversed()
    .map(({ action, details, target }) => [action, target?.replace('system:serviceaccount:', ''), details])
}

type Step = Parameters<typeof apply>[0]

test.each<[string, Step[], Tenant, string]>([
  ['accounts after accounts', [blog('old'), 'removed'], blog('sales'), 'old'],
  ['accounts in a single upgrade, or after a restore', [blog('old')], blog('sales'), 'old'],
  ['accounts after a time without any', [blog('old'), blog()], blog('sales'), 'old'],
  ['accounts after a revocation', [blog('old'), { ...blog('old'), revoked: true }], blog('sales'), 'old'],
  ['more accounts after a removal', [blog('reports'), 'removed'], blog('reports', 'sales'), 'reports'],
  ['accounts after a Secret', [withSecretIn('old', blog()), 'removed'], blog('sales'), 'old'],
  ['accounts after the default Secret, or after a removal on 0.8.0', [blog(), 'removed'], blog('sales'), 'shop'],
  ['a Secret after accounts', [blog('old'), 'removed'], withSecretIn('sales', blog()), 'old'],
  ['the default Secret after accounts', [blog('old'), 'removed'], blog(), 'old'],
])('another team gets no data through %s, until movedFrom says so', async (_, steps, other, owner) => {
  for (const step of steps) await apply(step)
  for (let round = 0; round < 2; round += 1) expect(await apply(other)).toContain(`tenants.blog.movedFrom=${owner}.`)
  expect(JSON.stringify(await history())).not.toContain('sales')
  expect([await apply({ ...other, movedFrom: owner }), await apply(other)]).toEqual(['Ready', 'Ready'])
})

test.each<[string, Step[], Tenant]>([
  ['get its first accounts', [blog()], blog('web')],
  ['get a second team', [blog('web')], blog('reports', 'web')],
  ['replace a team while another stays', [blog('web', 'pr-1')], blog('web', 'pr-2')],
  ['get its first accounts after a revocation', [{ ...blog(), revoked: true }], blog('web')],
  ['lose a team', [blog('web', 'reports')], blog('reports')],
  ['lose all accounts', [blog('web')], blog()],
  ['return to its team', [blog('web', 'reports'), 'removed'], blog('web')],
  ['return without accounts if it had none', [blog(), 'removed'], blog()],
  ['get a second team after it has returned', [blog('web'), 'removed', blog('web')], blog('web', 'reports')],
  ['change its guests if a Secret says whose it is', [withSecretIn('web', blog('a'))], withSecretIn('web', blog('b'))],
  ['give its name to another team once it is deleted', [blog('old'), 'deleted'], blog('sales')],
])('a tenant can %s', async (_, steps, next) => {
  for (const step of steps) await apply(step)
  expect(await apply(next)).toBe('Ready')
})

test('a movedFrom that stays in the values allows no second move', async () => {
  const moved = (...namespaces: string[]): Tenant => ({ ...blog(...namespaces), movedFrom: 'web' })
  for (const step of [withSecretIn('web', blog()), moved('web')]) expect(await apply(step)).toBe('Ready')
  expect(await apply(moved('sales'))).toContain('without the earlier movedFrom')
  await apply(blog('sales'))
  expect([await apply(moved('sales')), admitted()]).toEqual(['Ready', ['sales']])
})

test('a refused account leaves the file, and the refusal does not hold up the confirmation', async () => {
  await apply(blog('old'))
  await applyOnOlderRelease(blog('sales'))
  expect([await apply(blog('sales')), admitted(), isConfirmed()]).toEqual([expect.stringContaining('=old'), [], true])
})

test('while a node of 0.8.0 answers, accounts keep working and can be removed, but none is added', async () => {
  await apply(blog('web', 'reports'))
  useOlderNode()
  expect([await apply(blog('web')), admitted()]).toEqual(['Ready', ['web']])
  expect(await apply(blog('sales'))).toContain('earlier version')
  expect([admitted(), isConfirmed()]).toEqual([[], false])
})

test('a tenant of 0.8.0 belongs to the accounts that it had there, even if the upgrade replaces them', async () => {
  await applyOnOlderRelease(blog('old'))
  const upgrade = useOlderNode()
  expect([await apply(blog('old')), admitted()]).toEqual(['Ready', ['old']])
  await apply(blog('sales'))
  upgrade()
  expect([await apply(blog('sales')), admitted()]).toEqual([expect.stringContaining('movedFrom=old'), []])
  expect(await history()).toEqual([
    ['account.grant', 'old:api', { permissions: ALL }],
    ['account.remove', 'old:api', { previous_permissions: ALL }],
  ])
  expect(release.kube.data('insi')['unrecorded-accounts.json']).toBe('')
})

test('a tenant that was revoked on 0.8.0 gets no accounts without movedFrom', async () => {
  await applyOnOlderRelease({ ...blog('old'), revoked: true })
  expect([await apply(blog('sales')), admitted()]).toEqual([expect.stringContaining('movedFrom=shop'), []])
})

test('many accounts take few writes, and concurrent requests neither lose nor repeat a change', async () => {
  const names = Array.from({ length: 1_000 }, (_, at) => `api-${at}`)
  const serviceAccounts = names.map((name) => ({ namespace: 'web', name, permissions: ['read' as const] }))
  await root.entities.ensure('blog')
  const { appliedIndex } = node.state.reader
  const changes = [{ serviceAccounts }, { owner: 'insi.shop,web' }, { serviceAccounts }]
  const results = await Promise.all(changes.map((one) => root.entities.ensure('blog', one)))
  expect(results.map(({ outcome }) => outcome)).toContain('updated')
  expect(await root.insight.entity('blog')).toMatchObject({ owner: 'insi.shop,web', serviceAccounts })
  const { records } = await root.insight.audit({ action: 'account' })
  expect(records.toReversed().flatMap(({ details }) => details['accounts'])).toEqual(
    names.map((name) => `system:serviceaccount:web:${name}`),
  )
  expect(node.state.reader.appliedIndex - appliedIndex).toBeLessThan(20)
})

test('each grant, change and removal is recorded once, and the tenant lists its accounts', async () => {
  const reader = { namespace: 'reports', name: 'api', permissions: ['read' as const] }
  for (const step of [
    blog('web'),
    blog('web'),
    { ...blog(), serviceAccounts: [{ ...reader, namespace: 'web' }, reader] },
  ])
    await apply(step)
  expect((await root.insight.entity('blog')).serviceAccounts).toEqual([{ ...reader, namespace: 'web' }, reader])
  await apply(blog('reports'))
  const { appliedIndex } = node.state.reader
  await apply(blog('reports'))
  expect(node.state.reader.appliedIndex).toBe(appliedIndex)
  expect(await history()).toEqual([
    ['account.grant', 'web:api', { permissions: ALL }],
    ['account.change', 'web:api', { permissions: ['read'], previous_permissions: ALL }],
    ['account.grant', 'reports:api', { permissions: ['read'] }],
    ['account.remove', 'web:api', { previous_permissions: ['read'] }],
    ['account.change', 'reports:api', { permissions: ALL, previous_permissions: ['read'] }],
  ])
})

test.each<[string, Step]>([
  ['revoked', { ...blog('web'), revoked: true }],
  ['removed', 'removed'],
  ['deleted', 'deleted'],
  ['refused', blog('sales')],
])('the accounts of a tenant that is %s are recorded as removed', async (_, step) => {
  for (const one of [blog('web'), step, step]) await apply(one)
  expect((await history()).slice(1)).toEqual([['account.remove', 'web:api', { previous_permissions: ALL }]])
})

test('an account gets no access before its record is stored, and a lost answer adds no second record', async () => {
  const { admin } = release
  release.admin = async (url, text) => {
    const answer = await admin(url, text)
    return text.includes('service_accounts') ? { status: 500, body: {} } : answer
  }
  expect(await apply(blog('web'))).not.toBe('Ready')
  expect(admitted()).toEqual([])
  release.admin = admin
  expect([await apply(blog('web')), await history()]).toEqual(['Ready', [expect.anything()]])
})
