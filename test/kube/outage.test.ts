// Stops the Kubernetes API server for a minute. The cluster must not need it, and the reconciler must continue when it is back.
import { duringApiOutage } from './support/api-outage.ts'
import { requireCluster } from './support/cluster-tools.ts'
import { eventually } from '../support/eventually.ts'
import { LoadPod } from './load-pod.ts'
import { record } from './support/measurements.ts'
import { Release, pods } from './support/release.ts'

requireCluster()

const OUTAGE_MS = 60_000
const release = new Release()

beforeAll(() => release.create())
afterAll(() => release.remove())

test('without the API server for a minute, writes continue, nothing restarts, and the reconciler recovers', async () => {
  const before = await release.restarts()
  const termBefore = await release.term()
  const load = await LoadPod.start(release, pods(3))
  const startMs = performance.now()
  await duringApiOutage(OUTAGE_MS)
  const tookMs = performance.now() - startMs
  await eventually('the reconciler is ready', async () => release.proxied('services/insi-reconciler:9090', '/readyz'))
  expect(await release.restarts()).toBe(before)
  const { acknowledged, failed, longestGapMs, lost } = await load.stop()
  expect(lost).toEqual([])
  const leaderMoves = (await release.term()) - termBefore
  record({ scenario: 'API server down for a minute', tookMs, acknowledged, failed, longestGapMs, leaderMoves })
  expect(leaderMoves).toBe(0)
  await release.scale(1)
  await release.settled(1)
})
