// Tests how the chart renders tenants: the list for the reconciler, their Secrets, and the permissions for those.
import { parseAllDocuments } from 'yaml'
import type { TenantList } from '../../../src/reconciler/tenant-list.ts'
import { render, requireHelm } from '../support/cluster-tools.ts'
import { renderOver } from '../support/fake-api.ts'

requireHelm()

interface Manifest {
  readonly kind: string
  readonly metadata: { readonly name: string; readonly namespace: string; readonly annotations?: unknown }
  readonly data?: Readonly<Record<string, string>>
  readonly rules?: unknown
}

const SHOP = ['tenants.shop.secret.namespace=shop', 'tenants.shop.secret.name=shop-insi']
const BLOG = 'tenants.blog.existingSecret=given'
const account = (tenant: string, at = 0, name = 'api'): string[] =>
  ['namespace=shop', `name=${name}`].map((field) => `tenants.${tenant}.serviceAccounts[${at}].${field}`)
const permissions = (list: string): string[] => [...account('shop'), `tenants.shop.serviceAccounts[0].${list}`]

async function objects(kind: string, ...values: string[]): Promise<Manifest[]> {
  return parseAllDocuments(await render(values))
    .map((document) => document.toJS() as Manifest | null)
    .filter((manifest): manifest is Manifest => manifest?.kind === kind)
}

async function listOf(...values: string[]): Promise<TenantList | null> {
  const [nodes] = await objects('ConfigMap', ...values)
  return JSON.parse(nodes?.data?.['tenants.json'] ?? 'null') as TenantList | null
}

test('a release without tenants gets one, unless that or the reconciler is turned off', async () => {
  const tenants = [{ name: 'default', secret: { namespace: 'insi', name: 'insi-default' } }]
  expect(await listOf()).toMatchObject({ tenants })
  expect(await listOf('tenants.shop=null')).toMatchObject({ tenants })
  for (const value of ['defaultTenant=false', 'reconciler.enabled=false']) {
    expect([await listOf(value), await objects('Secret', value)]).toEqual([null, []])
  }
})

const PAY = 'tenants.pay.limits.disk=1Gi'
test.each([
  [[], [PAY], ['insi-pay', 'insi-default']],
  [[], ['tenants.pay.deleted=true'], ['insi-default']],
  [[], [PAY, 'defaultTenant=false'], ['insi-pay']],
  [[], [PAY, 'tenants.default.deleted=true'], ['insi-pay']],
  [[], ['tenants.pay.id=00000000-0000-4000-8000-00000000000a'], ['insi-pay']],
  [[PAY], [PAY], ['insi-pay']],
  [[PAY, 'tenants.default.revoked=true'], [PAY], ['insi-pay']],
])('an upgrade from %j to %j has the Secrets %j', async (before, after, names) => {
  const [live] = await objects('ConfigMap', ...before)
  const all = parseAllDocuments(await renderOver({ '/api/v1/namespaces/insi/configmaps/insi': live }, after))
  expect(all.filter((one) => one.get('kind') === 'Secret').map((one) => one.getIn(['metadata', 'name']))).toEqual(names)
})

test('strictTokens=true is accepted, and changes nothing', async () => {
  expect(await render([...SHOP, 'tenants.shop.strictTokens=true'])).toBe(await render(SHOP))
})

test('limits are converted to bytes and numbers', async () => {
  const limits = ['disk=1.5Gi', 'memory=500M', 'subscribers=unlimited', 'eventsPerDay=2000000']
  expect((await listOf(...limits.map((limit) => `tenants.shop.limits.${limit}`)))?.tenants).toEqual([
    {
      name: 'shop',
      keyFrom: null,
      limits: { diskBytes: 1.5 * 2 ** 30, memoryBytes: 500e6, subscribers: null, eventsPerDay: 2e6 },
      secret: { namespace: 'insi', name: 'insi-shop' },
    },
  ])
})

test('Secrets are empty, and the reconciler can only read and fill those that are named', async () => {
  const secrets = await objects('Secret', ...SHOP, BLOG)
  expect(secrets.map(({ data, metadata }) => [metadata.namespace, metadata.name, data])).toEqual([
    ['shop', 'shop-insi', undefined],
  ])
  const roles = (await objects('Role', ...SHOP, BLOG)).filter(({ metadata }) => metadata.name === 'insi-tenants.insi')
  const rule = { apiGroups: [''], resources: ['secrets'] }
  expect(Object.fromEntries(roles.map(({ metadata, rules }) => [metadata.namespace, rules]))).toEqual({
    insi: [{ ...rule, resourceNames: ['given'], verbs: ['get'] }],
    shop: [{ ...rule, resourceNames: ['shop-insi'], verbs: ['get', 'patch'] }],
  })
})

test('a revoked tenant keeps its Secret, and a deleted one has only its name in the list', async () => {
  const values = [...SHOP, 'tenants.shop.revoked=true', 'tenants.shop.movedFrom=pay', 'tenants.blog.deleted=true']
  expect(await listOf(...values)).toMatchObject({
    tenants: [{ name: 'shop', revoked: true, movedFrom: 'pay' }],
    deleted: ['blog'],
  })
  expect((await objects('Secret', ...values)).map(({ metadata }) => metadata.name)).toEqual(['shop-insi'])
  expect(await listOf('tenants.default.deleted=true')).toMatchObject({ tenants: [], deleted: ['default'] })
})

test('a copy in another namespace shares only the empty Secret with the release', async () => {
  const rendered = await Promise.all(['insi', 'copy'].map((namespace) => render(SHOP, ['--namespace', namespace])))
  const [first = [], second = []] = rendered.map((text) =>
    parseAllDocuments(text).flatMap((document) => (document.toJS() as Manifest | null) ?? []),
  )
  const idOf = ({ kind, metadata }: Manifest): string => `${kind} ${metadata.namespace}/${metadata.name}`
  const shared = second.filter((one) => first.map(idOf).includes(idOf(one)))
  expect(shared.map(idOf)).toEqual(['Secret shop/shop-insi'])
  expect(first).toContainEqual(shared[0])
})

test("Helm, Argo CD and Flux do not delete a tenant's Secret", async () => {
  const others = ['blog.limits.disk=1Gi', 'pay.secret.name=pay', 'wiki.secret.namespace=insi']
  const secrets = await objects('Secret', ...SHOP, ...others.map((value) => `tenants.${value}`))
  const kept = {
    'helm.sh/resource-policy': 'keep',
    'argocd.argoproj.io/compare-options': 'IgnoreExtraneous',
    'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false',
    'kustomize.toolkit.fluxcd.io/prune': 'disabled',
  }
  expect(Object.fromEntries(secrets.map(({ metadata }) => [metadata.name, metadata.annotations]))).toStrictEqual({
    'insi-blog': kept,
    'shop-insi': kept,
    pay: kept,
    'insi-wiki': kept,
  })
  expect(await objects('Secret')).toMatchObject([{ metadata: { name: 'insi-default', annotations: kept } }])
})

test('ServiceAccounts change only the list, so they need no restart and no permission', async () => {
  const values = [...permissions('permissions={read}'), ...account('shop', 1, 'jobs')]
  expect((await listOf(...values))?.tenants[0]?.serviceAccounts).toEqual([
    { namespace: 'shop', name: 'api', permissions: ['read'] },
    { namespace: 'shop', name: 'jobs' },
  ])
  const without = await render([], ['--set-json', 'tenants.shop={}'])
  expect((await render(values)).replace(/,\s+"serviceAccounts": \[[^]*?\n {10}\]/, '')).toBe(without)
  expect(await render([], ['--set-json', 'tenants.shop={"serviceAccounts": []}'])).toBe(without)
})

test('a change of tenants restarts no pod', async () => {
  for (const kind of ['StatefulSet', 'Deployment']) expect(await objects(kind, ...SHOP)).toEqual(await objects(kind))
})

test.each([
  ['service.type=LoadBalancer', { host: 'insi-internal.insi.svc.cluster.local', port: 6379 }],
  ['config.serverMustUseTLS=true', { redisScheme: 'rediss', url: 'https://insi.insi.svc.cluster.local:8080' }],
  ['redis.enabled=false', { host: 'insi.insi.svc.cluster.local', port: 8080 }],
])('with %s, applications get the address %j', async (value, address) => {
  expect(await listOf(value)).toMatchObject({ address })
})

test.each([
  [[BLOG, 'reconciler.enabled=false'], 'tenants are created by the reconciler'],
  [['tenants.shop.secret.name=insi'], 'the Secret insi/insi contains the instance secret'],
  [['tenants.shop.existingSecret=insi'], 'cannot use the Secret insi/insi'],
  [['tenants.shop.secret.name=given', BLOG], 'contains the key of the tenant blog'],
  [['tenants.a.secret.name=one', 'tenants.b.secret.name=one'], 'set tenants.b.secret.name to another name'],
  [['a', 'b'].map((name) => `tenants.${name}.id=00000000-0000-4000-8000-00000000000a`), 'have the same id'],
  [['pod.env[0].name=INSI_DEFAULT_API_KEY', 'pod.env[0].value=mine'], 'use tenants.default.existingSecret'],
  [[...account('a'), ...account('b')], 'shop/api is named in tenants.a and again in tenants.b'],
  [[...account('a'), ...account('a', 1)], 'shop/api is named in tenants.a and again in tenants.a'],
  [account('shop').slice(1), "missing property 'namespace'"],
  [account('shop', 0, '*'), 'does not match pattern'],
  [permissions('permission={read}'), "'namespace', 'name', 'permissions'"],
  [permissions('permissions={manage}'), "'read', 'write', 'publish', 'subscribe'"],
  [permissions('permissions=null'), 'want array'],
  [['tenants.shop.strictTokens=false'], 'tenants.shop.strictTokens=false has no effect'],
  [['tenants.shop.limits.memory=64m'], 'does not match pattern'],
  [['tenants.shop.limits.ram=64Mi'], "'disk', 'memory'"],
])('%j fails with an explanation', async (values, sentence) => {
  await expect(render(values)).rejects.toThrow(sentence)
})

test('a namespace in tls.caNamespaces gets an empty ConfigMap, and the reconciler may only fill that', async () => {
  const values = ['tls.enabled=true', 'tls.existingSecret=tls', 'tls.caNamespaces={shop,shop}', 'defaultTenant=false']
  const inShop = async (kind: string) =>
    (await objects(kind, ...values)).filter(({ metadata }) => metadata.namespace === 'shop')
  const name = 'insi-ca.insi'
  expect((await inShop('ConfigMap')).map(({ data, metadata }) => [metadata.name, data])).toEqual([[name, undefined]])
  expect((await inShop('Role')).map(({ rules }) => rules)).toEqual([
    [{ apiGroups: [''], resources: ['configmaps'], resourceNames: [name], verbs: ['get', 'patch'] }],
  ])
  expect(await listOf(...values)).toMatchObject({ caConfigMaps: [{ namespace: 'shop', name }] })
  for (const lacking of [['config.serverMustUseTLS=true'], [...values, 'reconciler.enabled=false']])
    await expect(render(['tls.caNamespaces={shop}', ...lacking])).rejects.toThrow('tls.caNamespaces needs')
})
