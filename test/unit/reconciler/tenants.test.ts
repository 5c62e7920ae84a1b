// The reconciler declares the tenants in its list, fills their Secrets, and reports each one.
import { must } from '../../../src/base/assert.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { secretFields } from '../../../src/reconciler/tenant-list.ts'
import type { Tenant } from '../../../src/reconciler/tenant-list.ts'
import { Tenants } from '../../../src/reconciler/tenants.ts'
import { makeAuthority, makeCertificate } from '../../../src/tls/certificate-issuer.ts'
import { eventually } from '../../support/eventually.ts'
import { ReconciledRelease, refusalOf } from './reconciled-release.ts'
import type { Instance } from './reconciled-release.ts'

const ADDRESS = { host: 'insi.shop', port: 6379, url: 'http://insi.shop:8080', redisScheme: 'redis' }
const KEY_FROM = { namespace: 'shop', name: 'given', key: 'key' }
const tenant = (name: string): Tenant => ({ name, keyFrom: null, secret: { namespace: 'shop', name } })

let release: ReconciledRelease
let instance: Instance
let requests: Readonly<Record<string, unknown>>[]
let told: string[]

beforeEach(async () => {
  release = await ReconciledRelease.start()
  instance = release.begin(systemClock)
  requests = []
  told = []
  release.ensure = (fields) => {
    const outcome = requests.some((earlier) => earlier['key_name'] === fields['key_name']) ? 'unchanged' : 'created'
    requests.push(fields)
    const body = { key_name: fields['key_name'], key: fields['api_key'] ?? 'insi_generated', id: '1', outcome }
    return Promise.resolve({ status: 200, body })
  }
  for (const name of ['shop', 'blog']) putSecret(name, {})
})
afterEach(async () => {
  instance.close()
  await release.stop()
})

function putSecret(name: string, fields: Readonly<Record<string, string>>): void {
  const data = Object.entries(fields).map(([key, text]) => [key, Buffer.from(text).toString('base64')])
  release.kube.put('secrets', 'v1', 'Secret', name, { data: Object.fromEntries(data) })
}

const secret = (name: string) => instance.kube.readSecret({ namespace: 'shop', name })
const status = (name: string): string | undefined => release.kube.data('insi-status')[`tenant-${name}`]

function list(...tenants: Tenant[]): void {
  const data = { 'tenants.json': JSON.stringify({ address: ADDRESS, tenants }) }
  release.kube.put('configmaps', 'v1', 'ConfigMap', 'insi', { data })
}

async function pass(isRolling = false): Promise<void> {
  const tenants = new Tenants(instance.deps, ({ reason }) => Promise.resolve(void told.push(reason)))
  const { observed } = await instance.reconciler.look()
  const set = { ...must(observed.snapshot.set ?? undefined, 'there is a set'), isRolling }
  tenants.follow({ ...observed, snapshot: { ...observed.snapshot, set } })
  await tenants.pass()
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

test('only the first tenant of a cluster waits until all pods have been replaced', async () => {
  list(tenant('shop'))
  await pass(true)
  expect([requests, status('shop')]).toEqual([[], expect.stringContaining('waiting')])
  await pass()
  list(tenant('shop'), tenant('blog'))
  await pass(true)
  expect(status('blog')).toBe('Ready')
})

test('a tenant gets its limits and its Secret, and after that nothing is written until the Secret is edited', async () => {
  list({ ...tenant('shop'), limits: { diskBytes: 1024 } })
  await pass()
  expect(requests).toEqual([{ key_name: 'shop', api_key: null, limits: { bytes_on_disk: 1024 } }])
  const filled = {
    host: 'insi.shop',
    port: '6379',
    password: 'insi_generated',
    'redis-password': 'insi_generated',
    uri: 'redis://:insi_generated@insi.shop:6379/0',
    'cache-uri': 'redis://:insi_generated@insi.shop:6379/1',
    url: 'http://insi.shop:8080',
  }
  expect([await secret('shop'), status('shop')]).toEqual([filled, 'Ready'])
  await pass()
  expect(release.kube.writes).toEqual(['patch secrets/shop', 'patch configmaps/insi-status'])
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
  const fields = secretFields({ host: 'insi', port: 8080, url: 'https://insi:8080' }, 'key', 'PEM')
  expect(fields).toMatchObject({ port: '8080', uri: undefined, 'cache-uri': undefined, 'ca.crt': 'PEM' })
})

function refuse(answer: { status: number; body: unknown }): void {
  const { ensure } = release
  release.ensure = (fields) => (fields['key_name'] === 'shop' ? Promise.resolve(answer) : ensure(fields))
}

test.each<[string, () => unknown]>([
  ['the Secret shop/shop does not exist', () => release.kube.objects.delete('secrets/shop')],
  ['the Secret shop/given does not exist', () => release.kube.objects.delete('secrets/given')],
  ['key is missing or empty in the Secret shop/given', () => putSecret('given', { key: '\n' })],
  ['patch secrets/shop: 403', () => release.kube.denied.add('patch secrets/shop')],
  ['tenants.shop.id', () => refuse(refusalOf('ENTITY_NOT_DECLARED', 'its ID is 1'))],
  ['Finish the upgrade', () => refuse({ ...refusalOf('NOT_FOUND', 'no such route'), status: 404 })],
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
  const { ensure } = release
  release.ensure = async (fields) => {
    asked.resolve()
    await answer.promise
    return ensure(fields)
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
    expect(requests).toEqual([])
    metadata['annotations'] = {}
    instance.reconciler.poke()
    await eventually('the tenant is ready', () => status('shop') === 'Ready' || undefined)
  })
})
