// Deletes the namespace under BullMQ, applies the same manifests again, and does nothing else. INSI_KUBE_LOSSES says how often.
import { GetObjectCommand } from '@aws-sdk/client-s3'
import { generateIdentity } from 'age-encryption'
import { eventually } from '../../support/eventually.ts'
import { requireCluster, run } from '../support/cluster-tools.ts'
import { documentedCommands } from '../support/documented-commands.ts'
import { GitRelease, reported } from '../support/git-release.ts'
import { COMMON_VALUES, Release, report } from '../support/release.ts'
import { story } from '../../support/story.ts'

const step = story()

requireCluster()

const ROUNDS = Array.from({ length: Number(process.env['INSI_KUBE_LOSSES'] ?? 2) }, (_, at) => at + 1)
const KEY_CHANGE_ROUND = 2
const copy = new Release()
let git: GitRelease
let secret: string
/** Patches that start the preStop hook late, as on a busy machine. */
let lateHook: object

beforeAll(async () => {
  git = await GitRelease.create()
  await git.install()
  secret = await git.secretOf('shop')
  const hook = await git.release.field('pod/insi-0', '.spec.containers[0].lifecycle.preStop.exec.command')
  const command = ['sh', '-c', 'sleep 12; exec "$@"', 'sh', ...(JSON.parse(hook) as string[])]
  const containers = { insi: { lifecycle: { preStop: { exec: { command } } } } }
  lateHook = { StatefulSet: { spec: { template: { spec: { containers } } } } }
})
afterAll(() => Promise.allSettled([copy.remove(), git.remove()]))

async function backUpWith(keys: readonly string[], job: string): Promise<void> {
  const { release } = git
  git.keys = keys
  await git.applySecrets()
  await release.kubectl('create', 'job', '--from=cronjob/insi-backup', job)
  const outcome = await eventually(
    'the backup ends',
    async () => /Complete|Failed/.exec(await release.field(`job/${job}`, '.status.conditions[*].type'))?.[0],
  )
  if (outcome === 'Failed') throw new Error(await release.kubectl('logs', `job/${job}`, '--all-containers'))
}

async function changeKey(): Promise<void> {
  const key = await generateIdentity()
  await backUpWith([...git.keys, key], 'with-both-keys')
  // The manual keeps the old key for days. Kubernetes needs a minute to give the new one to running pods.
  for (const pod of ['insi-0', 'insi-1', 'insi-2', 'deployment/insi-archive']) {
    const mounted = () => git.release.kubectl('exec', pod, '--', 'cat', '/run/insi/backup-env/INSI_BACKUP_KEY')
    await eventually(`${pod} has the new key`, async () => (await mounted()).includes(key) || undefined)
  }
  await backUpWith([key], 'with-new-key')
  await reported(git.release, 'Protected', /^True$/)
}

step.each(ROUNDS)(
  'after loss %d, the application continues with its key, and has every acknowledged job',
  async (round) => {
    const { clusterId } = await git.release.status()
    await git.addingJobs(async () => {
      if (round === KEY_CHANGE_ROUND) await changeKey()
      const before = git.added.length
      await git.deleteNamespace()
      report(`loss ${round}: ${git.added.length - before} jobs while the namespace was deleted`)
      await git.createNamespace()
      await git.apply([], { patches: round % 2 === 1 ? lateHook : {} })
    })
    await git.working()
    expect((await reported(git.release, 'restoredTo', /^20/))['clusterId']).not.toBe(clusterId)
    const log = (await git.release.kubectl('logs', 'insi-0')).split('\n')
    expect(log.filter((line) => /warn/i.test(line) && /is not protected|it is restoring/.test(line))).toEqual([])
    expect(await git.secretOf('shop')).toBe(secret)
    expect(await git.missingJobs()).toEqual([])
  },
)

step('the archive is encrypted', async () => {
  const base = (await git.objects()).find((name) => name.endsWith('.base'))
  const stored = await git.s3.send(new GetObjectCommand({ Bucket: 'backups', Key: base }))
  expect(await stored.Body?.transformToString()).toMatch(/^age-encryption.org/)
})

step('a copy with the same values waits without backup.restore, and then changes nothing of the original', async () => {
  // A copy can only have what has been archived.
  await git.archived()
  await git.createNamespace(copy)
  await git.apply(['replicaCount=1', 'backup.restore='], { to: copy })
  await reported(copy, 'reason', /set backup.restore to latest/)
  await git.apply(['replicaCount=1'], { to: copy })
  const { clusterId = '' } = await reported(copy, 'restoredTo', /^20/)
  await reported(copy, 'tenant-shop', /left alone/)
  expect(await git.missingJobs(await copy.field('service/insi', '.spec.clusterIP'))).toEqual([])
  await eventually(
    'its archiver is refused',
    async () => (await copy.kubectl('logs', 'deployment/insi-archive')).includes('belongs to') || undefined,
  )
  expect((await git.objects()).filter((name) => name.includes(clusterId.slice(0, 8)))).toEqual([])
  expect(await git.secretOf('shop')).toBe(secret)
  await copy.remove()
})

step('the documented copy has the data', async () => {
  await git.createNamespace(copy)
  const [, commands = ''] = documentedCommands('Restore beside production', copy.namespace)
  const install = commands.replace(`${copy.namespace}-copy`, copy.namespace)
  await run('bash', ['-euc', `${install.trim()} --set ${COMMON_VALUES.join()}`])
  expect(await git.missingJobs(await copy.field('service/insi', '.spec.clusterIP'))).toEqual([])
})
