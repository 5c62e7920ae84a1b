// Repeats plain `helm template | kubectl apply` on a real Kubernetes cluster, as a sync does.
import { eventually } from '../../support/eventually.ts'
import { CHART, helm, kubectl, previousImage, requireCluster, run } from '../support/cluster-tools.ts'
import { reported } from '../support/git-release.ts'
import { DEADLINE, COMMON_VALUES, Release, imageValues } from '../support/release.ts'
import { story } from '../../support/story.ts'

requireCluster()

interface Applied {
  readonly kind: string
  readonly metadata: { readonly name: string; readonly resourceVersion: string; readonly generation?: number }
  readonly data?: Readonly<Record<string, string>>
}

describe.each([
  ['client', []],
  ['server', ['--server-side', '--force-conflicts']],
])('on the %s side', (_, flags) => {
  const step = story()
  const release = new Release()
  const shop = `${release.namespace}-shop`
  const values = [
    ...COMMON_VALUES,
    'pod.preStopSleepSeconds=0',
    'monitoring.enabled=true',
    `tenants.shop.secret.namespace=${shop}`,
  ]
  const place = [`--namespace=${release.namespace}`, '--kube-version=1.34.0']

  /** Applies the manifests, waits until the cluster has settled, and expects that applying them again changes nothing. */
  async function sync(replicas: number, more: readonly string[], { isScaled = false } = {}): Promise<void> {
    const set = [...values, `replicaCount=${replicas}`, ...more].join()
    const manifests = await helm('template', 'insi', CHART, ...place, `--set=${set}`)
    const apply = () => run('kubectl', ['apply', ...flags, '--filename=-'], manifests)
    const versions = async (): Promise<string[]> => {
      const found = await run('kubectl', ['get', '--filename=-', '--output=json'], manifests)
      // The reconciler keeps writing the time into the status.
      return (JSON.parse(found) as { items: Applied[] }).items.map(({ data, kind, metadata }) =>
        metadata.name === 'insi-status'
          ? Object.keys(data ?? {}).join()
          : `${kind}/${metadata.name} ${metadata.resourceVersion} ${metadata.generation}`,
      )
    }
    await apply()
    await release.rolledOut()
    await release.kubectl('rollout', 'status', 'deployment/insi-reconciler', DEADLINE)
    await release.kubectl('wait', 'job', '--all', '--for=condition=complete', DEADLINE)
    await release.settled(replicas)
    await reported(release, 'tenant-shop', /^Ready$/)
    await reported(release, 'version', /^\d/)
    await eventually(
      'all nodes are available',
      async () => (await release.field('statefulset/insi', '.status.availableReplicas')) === `${replicas}` || undefined,
    )
    if (isScaled && flags.length > 0) {
      // The reconciler has written cluster.yaml while the nodes changed, so this records kubectl as an owner of the field again.
      const data = await release.field('configmap/insi', '.data')
      await apply()
      expect(await release.field('configmap/insi', '.data')).toBe(data)
    }
    const before = await versions()
    await apply()
    expect(await versions()).toEqual(before)
  }

  beforeAll(() => Promise.all([release.createNamespace(), kubectl('create', 'namespace', shop)]))
  afterAll(() => Promise.all([release.remove(), kubectl('delete', 'namespace', shop)]))

  step('a second apply changes nothing, even for the previous reconciler', () => sync(1, imageValues(previousImage())))

  step('the image, the options and the number of nodes can change', async () => {
    const options = ['config.logging.level=debug', 'config.serverMustUseTLS=true']
    await sync(1, options)
    await sync(3, options, { isScaled: true })
    await sync(1, options, { isScaled: true })
  })
})
