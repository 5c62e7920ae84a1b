// What the chart does about machines: spreading, waiting for the quorum, permissions and temporary space.
import { parseAllDocuments } from 'yaml'
import { render, requireHelm } from '../support/cluster-tools.ts'

requireHelm()

const BACKUP = ['backup.enabled=true', 'backup.location=s3://backups/insi/']
const POD = 'spec.template.spec'
const JOB = `spec.jobTemplate.${POD}`
const APART = { topologyKey: 'kubernetes.io/hostname' }

test.each<[string[], string, string, unknown]>([
  [
    [],
    'StatefulSet',
    `${POD}.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution.0.podAffinityTerm`,
    expect.objectContaining(APART),
  ],
  [
    ['pod.requireSpread=true'],
    'StatefulSet',
    `${POD}.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution.0`,
    expect.objectContaining(APART),
  ],
  [[], 'StatefulSet', `${POD}.terminationGracePeriodSeconds`, 1_800],
  [['reconciler.enabled=false'], 'StatefulSet', `${POD}.terminationGracePeriodSeconds`, 90],
  [[], 'StatefulSet', 'spec.updateStrategy', { rollingUpdate: {} }],
  [['reconciler.enabled=false'], 'StatefulSet', 'spec.updateStrategy', { rollingUpdate: { partition: 0 } }],
  [
    ['objectPatches.StatefulSet.spec.updateStrategy.type=OnDelete'],
    'StatefulSet',
    'spec.updateStrategy',
    { type: 'OnDelete' },
  ],
  [['pod.tolerations[0].key=own'], 'Deployment', `${POD}.tolerations.2.key`, 'own'],
  [
    ['key=node.kubernetes.io/unreachable', 'tolerationSeconds=600'].map((field) => `pod.tolerations[0].${field}`),
    'Deployment',
    `${POD}.tolerations`,
    [
      expect.objectContaining({ key: 'node.kubernetes.io/not-ready', tolerationSeconds: 5 }),
      { key: 'node.kubernetes.io/unreachable', tolerationSeconds: 600 },
    ],
  ],
  [
    ['pod.tolerations[0].key=node.kubernetes.io/not-ready', 'pod.tolerations[0].effect=NoSchedule'],
    'Deployment',
    `${POD}.tolerations.length`,
    3,
  ],
  [BACKUP, 'CronJob', `${JOB}.containers.0.resources.requests.ephemeral-storage`, '8Gi'],
  [
    [...BACKUP, 'backup.scratchStorageClass=fast'],
    'CronJob',
    `${JOB}.volumes.2.ephemeral.volumeClaimTemplate.spec.storageClassName`,
    'fast',
  ],
])('with %j, the %s has %s', async (values, kind, path, expected) => {
  const found = parseAllDocuments(await render(values)).find((object) => object.get('kind') === kind)
  expect(found?.toJS()).toHaveProperty(path, expected)
})

describe('a rule without a selector', () => {
  const ZONE = { topologyKey: 'topology.kubernetes.io/zone' }
  const SPREAD = { ...ZONE, maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' }
  const selecting = (component: string) => ({
    labelSelector: {
      matchLabels: {
        'app.kubernetes.io/name': 'insi',
        'app.kubernetes.io/instance': 'insi',
        'app.kubernetes.io/component': component,
      },
    },
  })
  const rendered = async (kind: string, value: string, content: object): Promise<unknown> =>
    parseAllDocuments(await render(BACKUP, ['--set-json', `${value}=${JSON.stringify(content)}`]))
      .find((object) => object.get('kind') === kind)
      ?.toJS()

  test('in the spread constraints selects the nodes, which still prefer different machines', async () => {
    const own = [{ matchLabels: { team: 'blue' } }, {}].map((labelSelector) => ({ ...SPREAD, labelSelector }))
    const set = await rendered('StatefulSet', 'pod.topologySpreadConstraints', [SPREAD, ...own])
    expect(set).toHaveProperty(`${POD}.topologySpreadConstraints`, [{ ...SPREAD, ...selecting('server') }, ...own])
    expect(set).toHaveProperty(`${POD}.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution`, [
      { weight: 100, podAffinityTerm: { ...APART, ...selecting('server') } },
    ])
  })

  test('in the affinity selects the nodes', async () => {
    const affinity = (term: object) => ({
      podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] },
      podAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1, podAffinityTerm: term }] },
    })
    expect(await rendered('StatefulSet', 'pod.affinity', affinity(ZONE))).toMatchObject({
      spec: { template: { spec: { affinity: affinity({ ...ZONE, ...selecting('server') }) } } },
    })
  })

  test.each([
    ['StatefulSet', 'StatefulSet', POD, 'server'],
    ['Deployment-reconciler', 'Deployment', POD, 'reconciler'],
    ['CronJob-backup', 'CronJob', JOB, 'backup'],
    ['Pod-test', 'Pod', 'spec', 'test'],
  ])('in a patch of %s selects its pods', async (patched, kind, pod, component) => {
    const path = `${pod}.topologySpreadConstraints`
    const found = await rendered(kind, `objectPatches.${patched}.${path}`, [SPREAD])
    expect(found).toHaveProperty(path, [{ ...SPREAD, ...selecting(component) }])
  })
})

test('only replaceLostDisks gives permissions for claims or outside the namespace', async () => {
  expect(await render([])).not.toMatch(/ClusterRole|persistentvolumeclaims/)
  expect(await render(['reconciler.replaceLostDisks=true'])).toContain('kind: ClusterRole')
})
