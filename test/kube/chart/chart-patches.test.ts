// Tests objectPatches, with which users can change every object of the chart, except for fields that must stay the same across upgrades.
import { parseAllDocuments } from 'yaml'
import { PATCHED_OBJECTS } from '../../../scripts/chart-values.ts'
import { render, requireHelm } from '../support/cluster-tools.ts'

requireHelm()

interface Manifest {
  readonly kind: string
  readonly metadata: { readonly name: string; readonly namespace: string; annotations?: Record<string, string> }
  readonly spec?: unknown
}

const OPERATOR = ['--api-versions', 'monitoring.coreos.com/v1']
/** With these values, the chart creates every object that it can create, except those for a claim. */
const EVERYTHING = [
  'tls.caNamespaces={insi}',
  'httpRoute.enabled=true',
  'httpRoute.parentRefs[0].name=public',
  'ingress.enabled=true',
  'reconciler.replicas=2',
  'backup.enabled=true',
  'backup.archiveLog=true',
  'backup.location=s3://backups/insi/',
  'monitoring.enabled=true',
  'tls.enabled=true',
  'tls.certManager.issuerRef.name=internal',
]

const CLAIM = ['backup.enabled=true', 'backup.existingClaim=backups']

function objects(yaml: string): Manifest[] {
  // Kubernetes uses YAML 1.1, in which 0440 is octal.
  return parseAllDocuments(yaml, { version: '1.1' })
    .map((document) => document.toJS() as Manifest | null)
    .filter((manifest) => manifest !== null)
}

async function rendered(values: readonly string[], patches: object): Promise<Manifest[]> {
  const json = ['--set-json', `objectPatches=${JSON.stringify(patches)}`]
  return objects(await render(values, [...OPERATOR, ...json]))
}

async function statefulSet(patch: object): Promise<Manifest> {
  const found = (await rendered(['secret.existingSecret=given'], { StatefulSet: patch })).find(
    ({ kind }) => kind === 'StatefulSet',
  )
  if (found === undefined) throw new Error('no StatefulSet')
  return found
}

const nameOf = ({ kind, metadata }: Manifest): string =>
  kind +
  metadata.name
    .replace(/^insi/, '')
    .replace(/^-tls$/, '')
    .replace(/^-(default|(ca|tenants)\.insi)$/, '-tenants')
    .replace(/(-secret|-check)-[0-9a-f]{8}$/, '$1')
const mark = { metadata: { annotations: { patched: 'yes' } } }
const marks = Object.fromEntries(PATCHED_OBJECTS.map((name) => [name, mark]))

test('every object can be patched under a name that the schema knows, and the patch changes nothing else', async () => {
  const all = async (patches: object) => [
    ...(await rendered(EVERYTHING, patches)),
    ...(await rendered(CLAIM, patches)).filter((one) => nameOf(one) === 'Job-backup-check'),
  ]
  const [plain, patched] = [await all({}), await all(marks)]
  expect(patched.map(nameOf).toSorted()).toEqual([...PATCHED_OBJECTS].toSorted())
  for (const [at, manifest] of patched.entries()) {
    const before = plain[at]
    expect(manifest.metadata.annotations).toMatchObject({ patched: 'yes' })
    delete manifest.metadata.annotations?.['patched']
    // A Job cannot be changed, so a patch gives it another name.
    const name = manifest.kind === 'Job' ? before?.metadata.name : manifest.metadata.name
    expect({ ...manifest, metadata: { ...manifest.metadata, name } }).toEqual({
      ...before,
      metadata: { ...before?.metadata, annotations: before?.metadata.annotations ?? {} },
    })
  }
})

test('null removes a member, lists are replaced, and a map changes named list elements', async () => {
  const { spec } = await statefulSet({
    spec: {
      minReadySeconds: null,
      revisionHistoryLimit: 12_345_678,
      template: {
        spec: {
          tolerations: [{ operator: 'Exists' }],
          containers: {
            insi: { workingDir: '/tmp', env: { INSI_NODE_ID: null, MORE: { value: '1' } } },
            side: { image: 'x' },
          },
        },
      },
    },
  })
  expect(spec).not.toHaveProperty('minReadySeconds')
  expect(spec).toMatchObject({
    revisionHistoryLimit: 12_345_678,
    template: { spec: { tolerations: [{ operator: 'Exists' }] } },
  })
  const { containers } = (spec as { template: { spec: { containers: { name: string; env?: { name: string }[] }[] } } })
    .template.spec
  expect(containers.map(({ name }) => name)).toEqual(['insi', 'side'])
  expect(containers[0]).toMatchObject({ workingDir: '/tmp', image: 'insi:0.9.0' })
  const variables = containers[0]?.env?.map(({ name }) => name)
  expect(variables).toContain('MORE')
  expect(variables).not.toContain('INSI_NODE_ID')
})

test('if a patch changes the pods of a Job, a different Job replaces it', async () => {
  const jobName = async (patches: object): Promise<string | undefined> =>
    (await rendered([], patches)).find(({ kind }) => kind === 'Job')?.metadata.name
  expect(await jobName({ Service: mark })).toBe(await jobName({}))
  expect(await jobName({ 'Job-secret': { spec: { backoffLimit: 3 } } })).not.toBe(await jobName({}))
})

test.each([
  ['StatefulSet', { metadata: { name: 'other' } }, 'must not change metadata.name'],
  ['StatefulSet', { spec: { replicas: 4 } }, 'must not change spec.replicas'],
  ['StatefulSet', { spec: { serviceName: 'other' } }, 'must not change spec.serviceName'],
  ['StatefulSet', { spec: { volumeClaimTemplates: null } }, 'must not change spec.volumeClaimTemplates'],
  [
    'StatefulSet',
    { spec: { template: { metadata: { labels: { 'app.kubernetes.io/name': 'other' } } } } },
    'must not change the label app.kubernetes.io/name of the pods',
  ],
  ['Deployment-reconciler', { spec: { selector: { matchLabels: { more: 'x' } } } }, 'must not change spec.selector'],
  ['Service', { spec: { selector: null } }, 'must not change spec.selector'],
  ['Service-headless', { spec: { clusterIP: null } }, 'must not change spec.clusterIP'],
  ['PodDisruptionBudget', { metadata: { namespace: 'other' } }, 'must not change metadata.namespace'],
  ['NetworkPolicy', { spec: { podSelector: { matchLabels: null } } }, 'must not change spec.podSelector'],
  ['RoleBinding-reconciler', { roleRef: { name: 'other' } }, 'must not change roleRef'],
  ['ConfigMap', { data: { 'cluster.yaml': 'x' } }, 'must not change data'],
  ['Statefulset', {}, 'Statefulset'],
])('a patch of %s with %j is rejected: %s', async (name, patch, sentence) => {
  await expect(rendered([], { [name]: patch })).rejects.toThrow(sentence)
})
