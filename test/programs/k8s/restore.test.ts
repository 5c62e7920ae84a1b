// k8s/restore.sh with a kubectl that fails or is slow.
import { runScript, withEveryFault } from './faulty-kubectl.ts'
import type { Answer } from './faulty-kubectl.ts'
import { ModeledRelease } from './modeled-release.ts'
import { withEverySync } from './self-heal.ts'

class EmptyRelease extends ModeledRelease {
  override replicas = 0
  override pods: string[] = []
  override disks: string[] = []
  isRestored = false

  override runOnDisk(): Answer {
    this.isRestored = true
    return { code: 0, stdout: '' }
  }
}

const COMMAND = 'restore.sh --claim backups --give-up old .'

test.each<[string, Partial<EmptyRelease>]>([
  ['the release is running', { replicas: 3 }],
  ['a pod is still stopping', { pods: ['insi-0'] }],
  ['a disk exists', { disks: ['insi-1'] }],
  ['the cluster was not given up', { clusterId: 'other' }],
])('nothing is changed if %s', (_, changes) =>
  withEveryFault(
    () => Object.assign(new EmptyRelease(), changes),
    COMMAND,
    ({ clusterId, isRestored }, { code }) =>
      expect([clusterId, isRestored, code === 0]).toEqual([changes.clusterId ?? 'old', false, false]),
  ),
)

test('it succeeds only if the backup was restored', async () => {
  const undisturbed = await withEveryFault(
    () => new EmptyRelease(),
    COMMAND,
    ({ isRestored }, { code }) => expect(code !== 0 || isRestored).toBe(true),
  )
  expect(undisturbed.code).toBe(0)
})

test('if a sync starts the nodes, it stops before it uses a disk', () => withEverySync(() => new EmptyRelease(), COMMAND))

test('a restore can take hours and shows its progress, unless it has a timeout', async () => {
  const slow = () => Object.assign(new EmptyRelease(), { runningCount: 10 })
  expect(await runScript(slow(), COMMAND)).toMatchObject({ code: 0, output: expect.stringContaining('step 9') })
  const limited = await runScript(slow(), `${COMMAND} --timeout 5000`)
  expect(limited).toMatchObject({ code: 1, output: expect.stringContaining('within 5000 s') })
})

test('it says so if the pod never starts', async () => {
  const release = new EmptyRelease()
  const answer = release.answer.bind(release)
  release.answer = (line, stdin) => (line.includes('.status.phase') ? 'Pending' : answer(line, stdin))
  const { output } = await runScript(release, `${COMMAND} --timeout 5000`)
  expect(output).toContain('The pod insi-restore for the disk of insi-0 did not start within 5000 s.')
})
