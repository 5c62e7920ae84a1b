// Which teams may have a tenant's data through ServiceAccounts, and what a real node records about their accounts.
import { systemClock } from '../../../src/base/clock.ts'
import { connect } from '../../../src/client/node-client.ts'
import type { InsiClient } from '../../../src/client/node-client.ts'
import type { Tenant } from '../../../src/reconciler/tenant-list.ts'
import { Tenants } from '../../../src/reconciler/tenants.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { ReconciledRelease } from './reconciled-release.ts'
import type { Instance } from './reconciled-release.ts'

const ADDRESS = { host: 'insi.shop', port: 6379, url: 'http://insi.shop.svc.local:8080' }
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
let root: InsiClient

beforeEach(async () => {
  release = await ReconciledRelease.start()
  instance = release.begin(systemClock)
  node = await HttpNode.start()
  const urlOf = (listener: 'public' | 'private'): string => `http://127.0.0.1:${node.port(listener)}`
  root = connect({ publicUrl: urlOf('public'), privateUrl: urlOf('private') }, ROOT_KEY)
  release.admin = async (url, text) => {
    const answer = await node.call('private', url, { token: ROOT_KEY, ...(text !== '' && { body: JSON.parse(text) }) })
    return { status: answer.status, body: answer.json() }
  }
  release.kube.put('secrets', 'v1', 'Secret', 'blog')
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
  const data = { 'tenants.json': JSON.stringify({ address: ADDRESS, ...list }) }
  release.kube.put('configmaps', 'v1', 'ConfigMap', 'insi', { data })
  release.kube.put('configmaps', 'v1', 'ConfigMap', 'insi-status')
  const tenants = new Tenants(instance.deps, () => Promise.resolve())
  tenants.follow((await instance.reconciler.look()).observed)
  const isDone = await tenants.pass().then(
    () => true,
    () => false,
  )
  if (!isDone && typeof tenant !== 'string') expect(tenants.isReady(tenant)).toBe(false)
  return release.kube.data('insi-status')['tenant-blog']
}

async function history(): Promise<unknown[]> {
  const { records } = await root.insight.audit({ entity: 'blog', action: 'account' })
  return records.toReversed().map(({ action, details, target }) => [action, target, details])
}

type Step = Parameters<typeof apply>[0]

test.each<[string, Step[], Tenant, string]>([
  ['accounts after accounts', [blog('old'), 'removed'], blog('sales'), 'old'],
  ['accounts in a single upgrade, or after a restore', [blog('old')], blog('sales'), 'old'],
  ['accounts after a time without any', [blog('old'), blog()], blog('sales'), 'old'],
  ['accounts after a revocation', [blog('old'), { ...blog('old'), revoked: true }], blog('sales'), 'old'],
  ['accounts next to those of a shared namespace', [blog('old', 'reports')], blog('reports', 'sales'), 'old'],
  ['more accounts after a removal', [blog('reports'), 'removed'], blog('reports', 'sales'), 'reports'],
  ['accounts after a Secret', [withSecretIn('old', blog()), 'removed'], blog('sales'), 'old'],
  ['accounts after the default Secret, or after a removal on 0.8.0', [blog(), 'removed'], blog('sales'), 'shop'],
  ['a Secret after accounts', [blog('old'), 'removed'], withSecretIn('sales', blog()), 'shop'],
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

test('a tenant of 0.8.0 belongs to the accounts that it has at the upgrade, and nodes of 0.8.0 do not stop it', async () => {
  await root.entities.ensure('blog', { owner: 'insi.shop,shop' })
  const { admin } = release
  const refusal = { error_type: 'INVALID_FIELD', message: '"service_accounts" is unknown', hint: '', request_id: '1' }
  release.admin = (url, text) =>
    text.includes('service_accounts') ? Promise.resolve({ status: 400, body: refusal }) : admin(url, text)
  expect(await apply(blog('old'))).toBe('Ready')
  release.admin = admin
  expect(await apply(blog('old'))).toBe('Ready')
  expect(await apply(blog('sales'))).toContain('movedFrom=old')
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
    ['account.grant', 'web/api', { permissions: ALL }],
    ['account.change', 'web/api', { permissions: ['read'], previous_permissions: ALL }],
    ['account.grant', 'reports/api', { permissions: ['read'] }],
    ['account.remove', 'web/api', { previous_permissions: ['read'] }],
    ['account.change', 'reports/api', { permissions: ALL, previous_permissions: ['read'] }],
  ])
})

test.each<[string, Step]>([
  ['revoked', { ...blog('web'), revoked: true }],
  ['removed', 'removed'],
  ['deleted', 'deleted'],
  ['refused', blog('sales')],
])('the accounts of a tenant that is %s are recorded as removed', async (_, step) => {
  for (const one of [blog('web'), step, step]) await apply(one)
  expect((await history()).slice(1)).toEqual([['account.remove', 'web/api', { previous_permissions: ALL }]])
})

test('an account gets no access before its record is stored, and a lost answer adds no second record', async () => {
  const { admin } = release
  release.admin = async (url, text) => {
    const answer = await admin(url, text)
    return text.includes('service_accounts') ? { status: 500, body: {} } : answer
  }
  expect(await apply(blog('web'))).not.toBe('Ready')
  release.admin = admin
  expect([await apply(blog('web')), await history()]).toEqual(['Ready', [expect.anything()]])
})
