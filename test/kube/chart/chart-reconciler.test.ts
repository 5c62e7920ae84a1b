// Tests how the chart renders the reconciler: its permissions, its pod, and how the server pods use it.
import { parseAllDocuments } from 'yaml'
import { render, requireHelm } from '../support/cluster-tools.ts'

requireHelm()

interface Rule {
  readonly resources: readonly string[]
  readonly resourceNames?: readonly string[]
  readonly verbs: readonly string[]
}
interface Manifest {
  readonly kind: string
  readonly metadata: { readonly name: string }
  readonly rules: readonly Rule[]
  readonly data?: Readonly<Record<string, string>>
}

async function objects(...values: string[]): Promise<Manifest[]> {
  return parseAllDocuments(await render(['secret.existingSecret=given', ...values]))
    .map((document) => document.toJS() as Manifest | null)
    .filter((manifest) => manifest !== null)
}

async function one(kind: string, name: string, ...values: string[]): Promise<Manifest> {
  const found = (await objects(...values)).find((object) => object.kind === kind && object.metadata.name === name)
  if (found === undefined) throw new Error(`no ${kind} ${name}`)
  return found
}

test('its own Role names its objects where possible, and never allows reading Secrets or deleting anything', async () => {
  const { rules } = await one('Role', 'insi-reconciler')
  const unnamed = rules.filter(({ resourceNames }) => resourceNames === undefined)
  expect(unnamed.map(({ resources, verbs }) => [resources, verbs])).toEqual([
    [['pods'], ['get', 'list', 'watch']],
    [['events'], ['create']],
  ])
  const verbs = rules.flatMap((rule) => rule.verbs)
  expect(verbs.filter((verb) => ['delete', 'deletecollection', '*'].includes(verb))).toEqual([])
  expect(rules.flatMap((rule) => rule.resources)).not.toContain('secrets')
})

test('the ConfigMaps that it writes to already exist, without the content that it adds; it creates its Lease itself, because Argo CD never does', async () => {
  for (const name of ['insi-status', 'insi-identity']) expect((await one('ConfigMap', name)).data).toBeUndefined()
  expect((await objects()).map(({ kind }) => kind)).not.toContain('Lease')
  const lease = { resources: ['leases'], resourceNames: ['insi-reconciler'], verbs: ['create', 'get', 'patch'] }
  expect((await one('Role', 'insi-reconciler')).rules).toContainEqual(expect.objectContaining(lease))
})

test('the server pods ask it before they stop, and still have no token', async () => {
  const set = JSON.stringify(await one('StatefulSet', 'insi'))
  expect(set).toContain(
    '"--timeout-ms=75000","--linger-ms=5000","--reconciler=http://insi-reconciler.insi.svc.cluster.local.:9090"',
  )
  expect(set).toContain('"automountServiceAccountToken":false')
  expect(set).toContain('INSI_IDENTITY_MARKER_FILE')
})

test('without persistent volumes there is no identity marker, because the new, empty node would wait for the lost cluster forever', async () => {
  const all = await objects('persistence.enabled=false', 'replicaCount=1')
  expect(all.map(({ metadata }) => metadata.name)).not.toContain('insi-identity')
  expect(JSON.stringify(all.find(({ kind }) => kind === 'StatefulSet'))).not.toMatch(/identity/i)
})

test('if it is disabled, the server pods still run the leave gate, and nothing else refers to it', async () => {
  const all = await objects('reconciler.enabled=false')
  expect(
    all.filter(({ metadata }) => metadata.name !== 'insi' && /reconciler|status|identity/.test(metadata.name)),
  ).toEqual([])
  const set = JSON.stringify(all.find(({ kind }) => kind === 'StatefulSet'))
  expect(set).toContain('leave-gate')
  expect(set).not.toMatch(/reconciler|identity/i)
})

test.each([
  ['tls.enabled=true', ['--tls', '--ca-file=/run/insi/tls/tls.crt']],
  ['config.serverMustUseTLS=true', ['--tls', '--skip-verify']],
])('with %s it connects to the nodes over TLS, and never gets their private key', async (value, words) => {
  const more = value.startsWith('tls') ? ['tls.existingSecret=certificate'] : []
  const text = JSON.stringify(await one('Deployment', 'insi-reconciler', value, ...more))
  for (const word of words) expect(text).toContain(JSON.stringify(word))
  expect(text).not.toContain('tls.key')
})

test('several replicas prefer different machines and zones and are drained one at a time; a single one can always be drained', async () => {
  const spec = JSON.stringify(await one('Deployment', 'insi-reconciler', 'reconciler.replicas=2'))
  const ofReconciler = { 'app.kubernetes.io/component': 'reconciler' }
  const selector = { matchLabels: expect.objectContaining(ofReconciler) as unknown }
  expect(JSON.parse(spec)).toMatchObject({
    spec: {
      template: {
        metadata: { labels: ofReconciler },
        spec: {
          topologySpreadConstraints: ['kubernetes.io/hostname', 'topology.kubernetes.io/zone'].map((topologyKey) => ({
            maxSkew: 1,
            topologyKey,
            whenUnsatisfiable: 'ScheduleAnyway',
            labelSelector: selector,
          })),
        },
      },
    },
  })
  expect(await one('PodDisruptionBudget', 'insi-reconciler', 'reconciler.replicas=2')).toMatchObject({
    spec: { maxUnavailable: 1, unhealthyPodEvictionPolicy: 'AlwaysAllow', selector },
  })
  const budgets = (...values: string[]) =>
    objects(...values).then((all) =>
      all.filter(({ kind }) => kind === 'PodDisruptionBudget').map(({ metadata }) => metadata.name),
    )
  expect(await budgets()).toEqual(['insi'])
  expect(JSON.stringify(await one('Deployment', 'insi-reconciler'))).not.toContain('topologySpread')
})
