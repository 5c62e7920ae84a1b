// Tests the chart as a dependency: the values of a parent chart apply to a new release, and never change an existing one.
import { randomUUID } from 'node:crypto'
import { rm } from 'node:fs/promises'
import { parseAllDocuments } from 'yaml'
import { CHART, helm, kubectl, render, requireCluster, run } from '../support/cluster-tools.ts'
import { createParentChart } from '../support/parent-chart.ts'

requireCluster()

interface Manifest {
  readonly kind: string
  readonly metadata: { readonly name: string }
  readonly spec: object
}

const GLOBAL = ['global.imageRegistry=mirror.example.org', 'global.storageClass=fast', 'global.domain=example.org']
const namespace = `insi-parent-${randomUUID().slice(0, 8)}`
let parent = ''

beforeAll(async () => {
  parent = await createParentChart()
  await kubectl('create', 'namespace', namespace)
})
afterAll(async () => {
  await rm(parent, { recursive: true })
  await kubectl('delete', 'namespace', namespace, '--wait=false')
})

async function objects(values: readonly string[], ...more: string[]): Promise<Manifest[]> {
  const set = values.flatMap((value) => ['--set', value])
  const text = await helm('template', 'shop', parent, '-n', namespace, '--kube-version', '1.34.0', ...set, ...more)
  return parseAllDocuments(text, { version: '1.1' })
    .map((document) => document.toJS() as Manifest | null)
    .filter((manifest) => manifest !== null)
}

/** Every different value of a field, anywhere in the objects. */
function valuesOf(field: string, manifests: readonly Manifest[]): unknown[] {
  const found = new Map<string, unknown>()
  JSON.stringify(manifests, (name, value: unknown) => {
    if (name === field) found.set(JSON.stringify(value), value)
    return value
  })
  return [...found.values()]
}

const placesOf = (manifests: readonly Manifest[]): unknown[] =>
  ['image', 'storageClassName'].flatMap((field) => valuesOf(field, manifests))

/** Creates the StatefulSet of a release with the values `before`, without pods. Returns a function that renders an upgrade of it. */
async function installed(...before: string[]): Promise<(...values: string[]) => Promise<Manifest[]>> {
  const set = (await objects([...before, 'insi.replicaCount=0'])).find(({ kind }) => kind === 'StatefulSet')
  await kubectl('-n', namespace, 'delete', 'statefulsets', '--all')
  await run('kubectl', ['create', '--filename', '-'], JSON.stringify(set))
  return (...values) => objects([...values, 'insi.replicaCount=3'], '--is-upgrade', '--dry-run=server')
}

describe('a new release', () => {
  test('has no objects if its condition is false, and fails if there is no such condition', async () => {
    expect(await objects(['insi.enabled=false'])).toEqual([])
    expect(await objects(['insi.enabled=true'])).toEqual(await objects([]))
    await expect(render(['enabled=false'])).rejects.toThrow('add `condition: insi.enabled`')
  })

  test('uses the global registry and storage class, unless it has its own or ignores them', async () => {
    expect(placesOf(await objects(GLOBAL))).toEqual(['mirror.example.org/insi:0.9.0', 'fast'])
    const own = ['insi.image.registry=own.example.org', 'insi.persistence.storageClass=slow']
    expect(placesOf(await objects([...GLOBAL, ...own]))).toEqual(['own.example.org/insi:0.9.0', 'slow'])
    expect(await objects([...GLOBAL, 'global.imagePullSecrets={a}', 'insi.ignoreGlobal=true'])).toEqual(
      await objects([]),
    )
  })

  test.each(['global.imagePullSecrets={a,b}', 'global.imagePullSecrets[0].name=b'])('adds %s', async (value) => {
    const rendered = await objects([value, 'insi.image.pullSecrets[0].name=a'])
    expect(valuesOf('imagePullSecrets', rendered)).toEqual([[{ name: 'a' }, { name: 'b' }]])
  })

  test('starts every name with fullnameOverride', async () => {
    const rendered = await objects(['insi.fullnameOverride=cache'])
    expect(rendered.filter(({ metadata }) => !/^cache($|-)/.test(metadata.name))).toEqual([])
    expect(JSON.stringify(rendered)).not.toContain('shop-insi')
  })
})

test('an install fails if the name of the instance secret is taken by another Secret', async () => {
  await kubectl('--namespace', namespace, 'create', 'secret', 'generic', 'taken', '--from-literal=redis-password=x')
  const install = ['install', 'new', CHART, '--namespace', namespace, '--dry-run=server']
  await expect(helm(...install, '--set', 'fullnameOverride=taken')).rejects.toThrow('has no key instanceSecret')
})

describe('an upgrade', () => {
  test('keeps the registry and the storage class of a release that did not use the global ones', async () => {
    const upgrade = await installed(...GLOBAL, 'insi.ignoreGlobal=true')
    expect(await upgrade(...GLOBAL)).toEqual(await upgrade())
    expect(placesOf(await upgrade(...GLOBAL))).toEqual(['insi:0.9.0'])
  })

  test('of a release that uses the global registry follows it, and keeps the storage class', async () => {
    const upgrade = await installed(...GLOBAL)
    expect(placesOf(await upgrade(...GLOBAL))).toEqual(['mirror.example.org/insi:0.9.0', 'fast'])
    const changed = await upgrade('global.imageRegistry=new.example.org', 'global.storageClass=slow')
    expect(placesOf(changed)).toEqual(['new.example.org/insi:0.9.0', 'fast'])
  })

  test.each([
    ['', 'cache', 'Set fullnameOverride=shop-insi.'],
    ['cache', '', 'Set fullnameOverride=cache.'],
  ])('from fullnameOverride=%s to %j fails, and says what to set', async (before, after, advice) => {
    const upgrade = await installed(`insi.fullnameOverride=${before}`)
    await expect(upgrade(`insi.fullnameOverride=${after}`)).rejects.toThrow(advice)
    expect(await upgrade(`insi.fullnameOverride=${before}`)).not.toEqual([])
  })
})

test('the scripts in k8s do not take the disk of another dependency for that of a node', async () => {
  await installed()
  for (const name of ['insi', 'prometheus']) {
    const labels = { name, instance: 'shop', component: 'server' }
    const prefixed = Object.entries(labels).map(([label, value]) => [`app.kubernetes.io/${label}`, value])
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } }
    const metadata = { name, namespace, labels: Object.fromEntries(prefixed) }
    await run(
      'kubectl',
      ['create', '--filename', '-'],
      JSON.stringify({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec }),
    )
  }
  const script = `namespace=${namespace} release=shop; . "${CHART}/../../k8s/disk-pod.sh"; names pvc`
  expect(await run('bash', ['-euc', script])).toBe('insi')
})
