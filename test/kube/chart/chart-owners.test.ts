// Server-side apply removes a field only if no other manager owns it. Tests that k8s/grow-disks.sh and the advice for Helm 4 respect that.
// No pod runs: the test binds the claim and reports the pod as ready.
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { eventually } from '../../support/eventually.ts'
import { CHART, IS_WHOLE_SUITE, given, kubectl, render, requireCluster, run } from '../support/cluster-tools.ts'
import { DEADLINE } from '../support/release.ts'

requireCluster()

const ROOT = path.resolve(CHART, '../..')
const PATHS = {
  3: process.env['PATH'],
  4: `${path.dirname(given('INSI_HELM_4', 'the path of Helm 4, whose file must be named helm'))}:${process.env['PATH']}`,
}
const OPTION = 'config.metrics.entities'
const VARIABLE = 'INSI_METRICS_ENTITIES'

const advice = (page: string): string =>
  /With Helm 4, add `(.*?)`/.exec(readFileSync(path.join(ROOT, 'docs', page), 'utf8'))?.[1] ?? ''
const FLAGS = { 3: '', 4: advice('KUBERNETES.md') }

/** Also the name of the storage class and of the volume. */
let namespace = ''

const shell = (version: 3 | 4, commands: string): Promise<string> =>
  run('env', ['-C', ROOT, `PATH=${PATHS[version]}`, 'bash', '-ec', commands])
const kube = (...words: string[]): Promise<string> => kubectl('--namespace', namespace, ...words)
const statefulSet = (field: string): Promise<string> => kube('get', 'statefulset/insi', `--output=jsonpath={${field}}`)
const variables = (): Promise<string> => statefulSet('.spec.template.spec.containers[0].env[*].name')
const size = (): Promise<string> => statefulSet('.spec.volumeClaimTemplates[0].spec.resources.requests.storage')
const initial = (): string[] => [
  'replicaCount=1',
  'secret.existingSecret=given',
  'pod.nodeSelector.machine=none',
  `persistence.storageClass=${namespace}`,
  'persistence.size=1Gi',
]

const install = (version: 3 | 4): Promise<string> =>
  shell(version, `helm install insi charts/insi -n ${namespace} --set ${[...initial(), `${OPTION}=true`].join()}`)
const upgrade = (version: 3 | 4, value: string): Promise<string> =>
  shell(
    version,
    `helm upgrade insi charts/insi -n ${namespace} --reset-then-reuse-values --set ${value} ${FLAGS[version]}`,
  )

async function apply(flags: string, ...values: string[]): Promise<void> {
  const manifests = await render([...initial(), ...values], ['--namespace', namespace, '--skip-tests'])
  await run('kubectl', ['apply', ...flags.split(' '), '--filename', '-'], manifests)
}

async function pretendToRun(): Promise<void> {
  const patch = JSON.stringify({ status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] } })
  await eventually('the pod is ready', () => kube('patch', 'pod/insi-0', '--subresource=status', '--patch', patch))
  await kube('wait', 'pvc/data-insi-0', '--for=jsonpath={.status.phase}=Bound', DEADLINE)
}

async function grow(version: 3 | 4, flags = ''): Promise<void> {
  await pretendToRun()
  await shell(version, `k8s/grow-disks.sh -n ${namespace} ${flags} 2Gi`)
  expect(await size()).toBe('2Gi')
  expect(await variables()).toContain(VARIABLE)
}

beforeAll(async () => {
  for (const version of [3, 4] as const) expect(await shell(version, 'helm version --short')).toContain(`v${version}.`)
})
beforeEach(async () => {
  namespace = `insi-test-${randomBytes(4).toString('hex')}`
  const metadata = { name: namespace }
  const items = [
    { apiVersion: 'v1', kind: 'Namespace', metadata },
    {
      apiVersion: 'storage.k8s.io/v1',
      kind: 'StorageClass',
      metadata,
      provisioner: 'kubernetes.io/no-provisioner',
      allowVolumeExpansion: true,
    },
    {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata,
      // It is larger than the claim, so it does not have to grow.
      spec: {
        storageClassName: namespace,
        capacity: { storage: '2Gi' },
        accessModes: ['ReadWriteOnce'],
        hostPath: { path: '/nonexistent' },
      },
    },
  ]
  await run('kubectl', ['create', '--filename', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'List', items }))
})
afterEach(() => kubectl('delete', 'namespace,storageclass,pv', namespace, '--wait=false'))

test('both guides give the same advice for Helm 4', () => {
  expect(advice('UPGRADING.md')).toBe(FLAGS[4])
})

test.each<{ installs: 3 | 4; grows: 3 | 4; upgrades: 3 | 4 }>([
  { installs: 4, grows: 4, upgrades: 4 },
  ...(IS_WHOLE_SUITE
    ? ([
        { installs: 3, grows: 3, upgrades: 3 },
        { installs: 3, grows: 3, upgrades: 4 },
        { installs: 3, grows: 4, upgrades: 4 },
      ] as const)
    : []),
])(
  'if Helm $installs installs and Helm $grows enlarges the disks, Helm $upgrades removes an option, and keeps what others have set',
  async ({ installs, grows, upgrades }) => {
    await install(installs)
    await kube('annotate', 'statefulset/insi', 'insi.io/paused=true')
    await grow(grows)
    await upgrade(upgrades, `${OPTION}=null`)
    expect(await variables()).not.toContain(VARIABLE)
    expect(await statefulSet('.metadata.annotations.insi\\.io/paused')).toBe('true')
  },
)

test('Helm 4 upgrades and rolls back what Helm 3 has installed, although others have changed its fields', async () => {
  await install(3)
  await kube('patch', 'configmap/insi-identity', '--patch', '{"data": {"clusterId": "kept"}}')
  await kube('scale', 'statefulset/insi', '--replicas=3')
  await upgrade(4, `${OPTION}=null`)
  expect(await variables()).not.toContain(VARIABLE)
  await kube('scale', 'statefulset/insi', '--replicas=3')
  await shell(4, `helm rollback insi -n ${namespace} ${FLAGS[4]}`)
  expect(await variables()).toContain(VARIABLE)
  expect(await kube('get', 'configmap/insi-identity', '--output=jsonpath={.data.clusterId}')).toBe('kept')
})

const SERVER_SIDE = '--server-side --force-conflicts'

if (IS_WHOLE_SUITE) {
  test.each(['--server-side=false', SERVER_SIDE, '--server-side --field-manager=argocd-controller'])(
    'after the disks were enlarged, kubectl apply %s removes an option',
    async (flags) => {
      await apply(flags, `${OPTION}=true`)
      await grow(3, '--no-helm')
      await apply(flags, 'persistence.size=2Gi')
      expect(await variables()).not.toContain(VARIABLE)
    },
  )
}
