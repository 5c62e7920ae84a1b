// Follows docs/KUBERNETES-OPERATIONS.md and docs/reference/KUBERNETES-MACHINES.md with local volumes and the default values.
import { kubectl, run } from '../kube/support/cluster-tools.ts'
import { documentedCommands } from '../kube/support/documented-commands.ts'
import { reported } from '../kube/support/git-release.ts'
import { Release, pods, report } from '../kube/support/release.ts'
import { AcknowledgedWriter } from '../support/acknowledged-writer.ts'
import { eventually } from '../support/eventually.ts'
import { machine, moveDeployments, onlyOn, removeMachines, startMachines } from './machines.ts'
import { story } from '../support/story.ts'

const step = story()

const DRAIN_MS_MAX = 180_000
/** After this time, the status may report a start as slow. */
const QUIET_MS = 28_000

const release = new Release()
const machineOf = (pod: string): Promise<string> => release.field(`pod/${pod}`, '.spec.nodeName')

function commands(heading: string, pod: string, name: string): string[] {
  const blocks = documentedCommands(heading, release.namespace)
  return blocks.join('').replaceAll('MACHINE', name).replaceAll('insi-2', pod).split('\n')
}

async function bash(lines: readonly string[]): Promise<void> {
  const printed = await run('bash', ['-euc', ['exec 2>&1', ...lines].join('\n')])
  report(printed)
  expect(printed).not.toMatch(/error|failed/i)
}

beforeAll(async () => {
  await startMachines()
  await onlyOn('m1', () => release.create('persistence.storageClass=local'))
})
afterAll(() => release.remove())
afterAll(removeMachines)

step('the status reports nodes that share a machine, until they have been moved', async () => {
  for (const pod of ['insi-2', 'insi-1']) {
    await reported(release, 'reason', new RegExp(`The machine m1 runs .* move ${pod}`))
    expect(await release.reconcilerSeries('insi_reconciler_shared_machine')).toBe(1)
    await bash(commands('Spread the nodes', pod, 'm1'))
  }
  await release.settled(3)
  expect(await release.status()).toMatchObject({ SharedMachine: 'False' })
})

step('all machines are replaced one after another under writes, and the nodes stay apart', async () => {
  const url = `http://${await release.field('service/insi', '.spec.clusterIP')}:8080`
  const writer = new AcknowledgedWriter([() => url], release.apiKey, 4, 200)
  try {
    for (const pod of pods(3)) {
      const name = await machineOf(pod)
      const [drain = '', ...rest] = commands('Replace machines', pod, name)
      await bash([drain])
      await reported(release, 'reason', new RegExp(`The disk of ${pod} .* drained.*replace-disk.sh`))
      await bash(rest)
      await machine('off', name)
      await kubectl('delete', 'node', name)
      await machine('on', name)
    }
  } finally {
    report(JSON.stringify(await writer.stop()))
  }
  expect(await writer.lost([() => url])).toEqual([])
  expect(new Set(await Promise.all(pods(3).map(machineOf))).size).toBe(3)
})

step(
  'the drain of a dead machine with the reconciler ends within three minutes, and no second pod starts',
  async () => {
    const name = await machineOf('insi-0')
    await moveDeployments(release, name)
    await release.settled(3)
    const [uids, members] = [await release.uidsOf(pods(3)), await release.members('insi-1')]
    await machine('off', name)
    try {
      const startMs = performance.now()
      const [drain] = commands('Drain a dead machine', 'insi-0', name)
      report(await run('bash', ['-c', `${drain} --timeout=${DRAIN_MS_MAX}ms`]))
      report(`the drain took ${Math.round(performance.now() - startMs)} ms`)
      expect(await release.uidsOf(pods(3))).toEqual(uids)
      expect(Number(await release.field('pod/insi-0', '.metadata.deletionGracePeriodSeconds'))).toBeGreaterThanOrEqual(
        120,
      )
    } finally {
      await machine('on', name)
      await kubectl('uncordon', name)
    }
    await reported(release, 'settledReplicas', /^3$/)
    expect(await release.members('insi-1')).toEqual(members)
  },
)

step('a healthy scale-up reports no problem', async () => {
  const reasons = new Set<string>()
  const startMs = performance.now()
  await release.scale(4)
  const isSettled = async () => {
    const { reason = '', settledReplicas } = await release.status()
    if (performance.now() - startMs < QUIET_MS) reasons.add(reason)
    return settledReplicas === '4' || undefined
  }
  await eventually('four nodes vote', isSettled)
  report([...reasons].join('\n'))
  expect([...reasons].join()).not.toMatch(/secret|has not started|describe pod/i)
})
