// Several pods stop at the same time. The tests share one release, and the last one removes it.
import { helm, kubectl, run } from '../kube/support/cluster-tools.ts'
import { documentedCommands } from '../kube/support/documented-commands.ts'
import { reported } from '../kube/support/git-release.ts'
import { DEADLINE, Release, pods, report } from '../kube/support/release.ts'
import { eventually } from '../support/eventually.ts'
import { Gateway } from './gateway.ts'
import { machine, removeMachines, startMachines } from './machines.ts'
import { story } from '../support/story.ts'

const step = story()

/** The hook's usual timeout is then 15 s. */
const VALUES = ['persistence.storageClass=local', 'pod.requireSpread=true', 'pod.terminationGracePeriodSeconds=30']
/** Longer than a node waits after it was last found to be needed. */
const HELD_MS = 50_000
const RECONCILER = '--selector=app.kubernetes.io/component=reconciler'
const release = new Release()

const machineOf = (pod: string): Promise<string> => release.field(`pod/${pod}`, '.spec.nodeName')
const deadlineOf = (pod: string): Promise<string> =>
  eventually(
    `${pod} is deleted`,
    async () => (await release.field(`pod/${pod}`, '.metadata.deletionTimestamp')) || undefined,
  )

async function outlastTimeouts(): Promise<void> {
  const heldUntilMs = performance.now() + HELD_MS
  await eventually('the timeouts have passed', () => performance.now() > heldUntilMs || undefined)
}

beforeAll(async () => {
  await startMachines()
  await release.create(...VALUES)
})
afterAll(() => release.remove())
afterAll(removeMachines)

step('writes continue while all pods are deleted', async () => {
  const options = { through: pods(3), target: { leaderMoves: 6, longestGapMs: 5_000 } }
  await expect(
    release.underLoad('all pods deleted', options, async () => {
      await release.kubectl('delete', 'pods', '--all', DEADLINE)
      await release.settled(3)
    }),
  ).resolves.toMatchObject({ abandoned: 0 })
})

step(
  'after the rollback of a waiting rollout, one pod restarts, and gateways are served within two minutes',
  async () => {
    const survivors = ['insi-1', 'insi-2']
    const lost = await machineOf('insi-0')
    // The status would pause while the reconciler moves.
    await kubectl('cordon', lost)
    await release.kubectl('delete', 'pod', RECONCILER, `--field-selector=spec.nodeName=${lost}`)
    // The partition holds the rollout until the machine is off.
    const changed = [...VALUES, 'resources.requests.cpu=123m']
    await release.beginUpgrade(...changed, 'objectPatches.StatefulSet.spec.updateStrategy.rollingUpdate.partition=2')
    await release.rolledOut()
    await release.settled(3)
    const uids = await release.uidsOf(survivors)
    await machine('off', lost)
    try {
      await reported(release, 'QuorumAtRisk', /True/)
      await release.beginUpgrade(...changed)
      // Kubernetes 1.34 deletes both pods by itself. 1.37 only does that until it notices the dead machine.
      await release.kubectl('delete', 'pod', 'insi-1', '--wait=false')
      await deadlineOf('insi-1')
      await using gateway = await Gateway.start(release)
      await helm('rollback', 'insi', '1', '--namespace', release.namespace)
      await release.kubectl('delete', 'pod', 'insi-2', '--wait=false')
      const deadline = new Date(await deadlineOf('insi-2')).toISOString()
      await gateway.cutOff()
      const direct = await release.startLoad(['insi-2'])
      await gateway.served()
      await outlastTimeouts()
      report(JSON.stringify({ gateway: await gateway.writer.stop(), direct: await direct.stop() }))
      expect(await release.uidsOf(survivors)).toEqual([expect.not.stringMatching(uids[0] ?? ''), uids[1]])
      for (const writer of [gateway.writer, direct]) await release.expectKept(writer, survivors)
      await reported(release, 'reason', new RegExp(`insi-2 stops by ${deadline}`))
      expect(await release.reconcilerSeries('insi_reconciler_waiting_nodes')).toBe(1)
    } finally {
      await machine('on', lost)
      await kubectl('uncordon', lost)
    }
    await release.kubectl('rollout', 'status', 'statefulset/insi', DEADLINE)
    await release.settled(3)
  },
)

step('if no pod can come back, two keep the quorum, and the status has the cure for gateways', async () => {
  const survivors = ['insi-1', 'insi-2']
  const machines = await Promise.all(pods(3).map(machineOf))
  const uids = await release.uidsOf(survivors)
  await using gateway = await Gateway.start(release)
  await kubectl('cordon', ...machines)
  try {
    await release.kubectl('delete', 'pod', 'insi-0')
    await release.kubectl('delete', 'pod', ...survivors, '--wait=false')
    await gateway.cutOff()
    const direct = await release.startLoad(survivors)
    await outlastTimeouts()
    await reported(release, 'reason', /Gateways are cut off.*cordoned.*--now.*insi-1 stops by.*insi-2 stops by/)
    report(JSON.stringify({ direct: await direct.stop(), status: (await release.status())['reason'] }))
    expect(await release.uidsOf(survivors)).toEqual(uids)
    expect(await release.reconcilerSeries('insi_reconciler_waiting_nodes')).toBe(2)
    await kubectl('uncordon', await machineOf('insi-2'))
    await release.kubectl('delete', 'pod', 'insi-2', '--now', '--wait=false')
    await gateway.served()
    await gateway.writer.stop()
    for (const writer of [gateway.writer, direct]) await release.expectKept(writer, survivors)
  } finally {
    await kubectl('uncordon', ...machines)
  }
  await eventually(
    'insi-1 is replaced',
    async () => !(await release.uidsOf(survivors)).includes(uids[0] ?? '') || undefined,
  )
  await release.settled(3)
})

step('with two nodes, a drain ends although the reconciler has no machine', async () => {
  await release.scale(2)
  await release.settled(2)
  // A change to a pod makes Kubernetes update its cluster.yaml at once, instead of within a minute.
  await release.kubectl('annotate', 'pod', 'insi-1', 'refreshed=true')
  const machines = ['m1', 'm2', 'm3', 'm4']
  await kubectl('cordon', ...machines)
  try {
    await release.kubectl('delete', 'pod', RECONCILER)
    const flags = ['--pod-selector=app.kubernetes.io/instance=insi', '--delete-emptydir-data', DEADLINE]
    expect(await kubectl('drain', await machineOf('insi-1'), ...flags)).toContain('drained')
  } finally {
    await kubectl('uncordon', ...machines)
  }
  await release.scale(3)
  await release.settled(3)
})

step('the last commands in the README remove everything quickly', async () => {
  const commands = documentedCommands('Install with Helm', release.namespace, [], '../README.md').at(-1) ?? ''
  const startMs = performance.now()
  await run('timeout', ['90', 'bash', '-euc', commands])
  report(`everything was removed after ${Math.round(performance.now() - startMs)} ms`)
  expect(await kubectl('get', 'namespace', release.namespace, '--ignore-not-found')).toBe('')
})
