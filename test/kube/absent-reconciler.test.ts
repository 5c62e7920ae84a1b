// Scales down while no reconciler is running. Pods keep their votes as long as they can, and an alert has the command that brings them back.
import { eventually } from '../support/eventually.ts'
import { expectAlertHolds } from './support/alert-evaluation.ts'
import { requireCluster, run } from './support/cluster-tools.ts'
import { DEADLINE, Release, pods } from './support/release.ts'
import { story } from '../support/story.ts'

const step = story()

requireCluster()

/** A pod that is needed for the quorum stops 15 s before the end of its grace period. */
const GRACE_SECONDS = 60
/** Longer than a pod waits for a reconciler that does not respond. */
const AWAY_MS = 20_000
const release = new Release()

beforeAll(() =>
  release.create(
    `pod.terminationGracePeriodSeconds=${GRACE_SECONDS / 2}`,
    `pod.quorumWaitSeconds=${GRACE_SECONDS / 2}`,
  ),
)
afterAll(() => release.remove())

async function runReconcilers(count: number): Promise<void> {
  await release.kubectl('scale', 'deployment/insi-reconciler', `--replicas=${count}`)
  if (count > 0) await release.kubectl('rollout', 'status', 'deployment/insi-reconciler', DEADLINE)
  else await release.kubectl('wait', '--for=delete', 'pod', '-l', 'app.kubernetes.io/component=reconciler', DEADLINE)
}

step(
  'if the reconciler comes back within the grace period, the cluster is scaled down without losing the quorum',
  async () => {
    await release.underLoad('scaled from 3 to 1 without a reconciler at first', { through: ['insi-0'] }, async () => {
      await runReconcilers(0)
      await release.scale(1)
      const startMs = performance.now()
      await eventually('the reconciler stayed away', () => performance.now() - startMs > AWAY_MS || undefined)
      expect((await release.call('insi-0', '/db/api/v1/set', { key: 'k', value: 'v' })).status).toBe(200)
      await runReconcilers(1)
      await release.settled(1)
    })
    await release.scale(3)
    await release.settled(3)
  },
)

step(
  'if it does not come back, the quorum is lost only after the grace period, and the command in the alert restores it',
  async () => {
    await runReconcilers(0)
    const startMs = performance.now()
    await release.scale(1)
    await release.kubectl('wait', '--for=delete', 'pod/insi-1', 'pod/insi-2', DEADLINE)
    expect(performance.now() - startMs).toBeGreaterThan((GRACE_SECONDS - 16) * 1_000)
    const wanted = { [`kube_statefulset_replicas{namespace="${release.namespace}",statefulset="insi"}`]: 1 }
    const summary = await eventually('the alert fires', () =>
      expectAlertHolds(release, 'InsiScaledBelowQuorum', ['insi-0'], wanted),
    )
    const command = /kubectl .*$/.exec(summary)?.[0].replace('{{ $value }}', '3') ?? ''
    await run('bash', ['-euc', command])
    await release.rolledOut()
    await release.reachable(pods(3))
    expect((await release.call('insi-0', '/db/api/v1/set', { key: 'k', value: 'w' })).status).toBe(200)
    await runReconcilers(1)
    await release.settled(3)
  },
)
