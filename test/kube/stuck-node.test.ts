// Nodes that cannot start: a change cures one without an outage, and the status names a claim of an earlier cluster.
import { requireCluster, run } from './support/cluster-tools.ts'
import { reported } from './support/git-release.ts'
import { Release } from './support/release.ts'
import { story } from '../support/story.ts'

const step = story()

requireCluster()

const release = new Release()

beforeAll(() => release.create('defaultTenant=false'))
afterAll(() => release.remove())

step('a change reaches the node that is down first, while the others keep their quorum', async () => {
  await release.kubectl('set', 'image', 'pod/insi-0', 'insi=Invalid')
  await reported(release, 'reason', /unavailable: insi-0. insi-0 has not started/)
  await release.beginUpgrade('config.logging.level=debug', 'defaultTenant=false')
  await release.rolledOut()
  await release.settled(3)
  // Kubernetes 1.37 does this by itself. With 1.34, the reconciler does.
  const startedAt = await release.field('pod/insi-0', '.status.containerStatuses[0].state.running.startedAt')
  for (const pod of ['insi-1', 'insi-2'])
    expect(Date.parse(await release.field(`pod/${pod}`, '.metadata.creationTimestamp'))).toBeGreaterThan(
      Date.parse(startedAt),
    )
})

step('the status names a claim that is left from an earlier cluster, and its command works', async () => {
  await release.scale(0)
  await release.serversGone()
  await release.kubectl('delete', 'pvc', 'data-insi-0', 'data-insi-1')
  await release.kubectl('patch', 'configmap', 'insi-identity', '--type=merge', '--patch={"data":{"clusterId":null}}')
  await release.kubectl('patch', 'configmap', 'insi', '--type=merge', '--patch={"data":{"cluster.yaml":""}}')
  await release.upgrade('replicaCount=2')
  await release.settled(2)
  await release.scale(3)
  const { Degraded, reason = '' } = await reported(
    release,
    'reason',
    /The claim data-insi-2 is left from an earlier cluster/,
  )
  expect(Degraded).toBe('True')
  expect(await run('bash', ['-c', /`(k8s.*?)`/.exec(reason)?.[1] ?? ''])).toContain('insi-2 has a new disk')
  await release.settled(3)
})
