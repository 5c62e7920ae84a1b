// Backs up a cluster with the chart's CronJob, deletes all disks, and restores the backup with the documented commands.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { documentedCommands } from './support/documented-commands.ts'
import { eventually } from '../support/eventually.ts'
import { CHART, helm, requireCluster, run } from './support/cluster-tools.ts'
import { record } from './support/measurements.ts'
import { DEADLINE, COMMON_VALUES, Release, pods } from './support/release.ts'
import { story } from '../support/story.ts'

const step = story()

requireCluster()

const WRITES = 1_000
const BACKUPS = ['backup.enabled=true', 'backup.existingClaim=insi-backups']
const SUCCESS = 'insi_reconciler_backup_last_success_timestamp_seconds'
const CLAIM = {
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name: 'insi-backups' },
  spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
}
const release = new Release()

beforeAll(async () => {
  await release.createNamespace()
  await run('kubectl', ['--namespace', release.namespace, 'create', '-f', '-'], JSON.stringify(CLAIM))
  await release.install(...BACKUPS)
  await release.createKey()
})
afterAll(() => release.remove())

const bash = (block: string): Promise<string> => run('bash', ['-euc', block])
const documented = (heading: string): string[] =>
  documentedCommands(heading, release.namespace, [...COMMON_VALUES, ...BACKUPS])
/** Runs the documented command for an immediate backup, and returns its output. */
function backUp(): Promise<string> {
  return bash(documented('Check the backups')[0] ?? '')
}
/** When the CronJob last succeeded, in seconds since the epoch. 0: never. */
async function lastSuccess(): Promise<number> {
  const time = await release.field('cronjob/insi-backup', '.status.lastSuccessfulTime')
  return time === '' ? 0 : Date.parse(time) / 1_000
}
const successAfter = (seconds: number): Promise<number> =>
  eventually('the CronJob records the success', async () => {
    const found = await lastSuccess()
    return found > seconds ? found : undefined
  })
const seenByReconciler = (seconds: number): Promise<unknown> =>
  eventually('the reconciler reports the success', async () =>
    (await release.reconcilerSeries(SUCCESS)) === seconds ? true : undefined,
  )

interface Job {
  readonly spec: { readonly template: { readonly spec: { readonly initContainers: Container[] } } }
}
interface Container {
  readonly name: string
  readonly command: readonly string[]
  readonly args: readonly string[]
}
const DAMAGE = `
  const fs = require('node:fs')
  const [, name] = /"name":"([^"]*)"/.exec(fs.readFileSync('/tmp/made.json', 'utf8'))
  const bytes = fs.readFileSync('/backups/' + name)
  bytes[bytes.length >> 1] ^= 1
  fs.writeFileSync('/backups/' + name, bytes)`

/** Runs the backup job, but flips a bit in the backup before it is verified. */
async function backUpDamaged(): Promise<void> {
  const made = ['create', 'job', '--from=cronjob/insi-backup', 'damaged', '--dry-run=client', '-o', 'json']
  const job = JSON.parse(await release.kubectl(...made)) as Job
  const { initContainers } = job.spec.template.spec
  initContainers.push({ ...initContainers[0], name: 'damage', command: ['node', '-e', DAMAGE], args: [] })
  await run('kubectl', ['--namespace', release.namespace, 'create', '-f', '-'], JSON.stringify(job))
  await release.kubectl('wait', 'job/damaged', '--for=condition=failed', DEADLINE)
}

step('a cluster that has lost all disks is restored from its backup with the documented commands', async () => {
  const writer = await release.startLoad(pods(3), WRITES)
  const { acknowledged, failed } = await writer.stop()
  const { clusterId = '' } = await release.status()
  // The chart's default tenant, and that of the writer.
  expect(await backUp()).toContain(`Restored:  2 tenants, ${acknowledged} values,`)
  await seenByReconciler(await successAfter(0))
  expect(await release.status()).toMatchObject({
    Protected: 'False',
    'conditions.json': expect.stringContaining('Set backup.restore to latest'),
  })

  const [giveUp = ''] = documented('Restore everything').filter((block) => block.includes('replaceCluster'))
  await release.loseAllDisks()
  const startMs = performance.now()
  await bash(giveUp)
  await eventually('it is replaced', async () => (await release.status())['clusterId'] !== clusterId || undefined, {
    pollMs: 1_000,
  })
  await release.settled(3)
  const tookMs = performance.now() - startMs
  record({
    scenario: 'all disks lost, restored from a backup',
    tookMs,
    acknowledged,
    failed,
    longestGapMs: null,
    leaderMoves: null,
  })

  const now = (await release.status())['clusterId']
  expect(now).not.toBe(clusterId)
  await eventually('the identity marker contains the ID of the new cluster', async () =>
    (await release.field('configmap/insi-identity', '.data.clusterId')) === now ? true : undefined,
  )
  await release.expectKept(writer, pods(3))
  // An ordinary upgrade, even one that is rolled back, does not stop the nodes again.
  const running = await release.uidsOf(pods(3))
  await bash(documented('Backups in a volume')[0]?.replace(/^kubectl[^]*^EOF$/m, '') ?? '')
  await helm('rollback', 'insi', '--namespace', release.namespace, '--wait')
  expect(await release.uidsOf(pods(3))).toEqual(running)
  // The claim now contains backups of two clusters.
  expect(await backUp()).toContain(`${acknowledged} values,`)
})

step('a new cluster does not start empty beside the backups in a claim', async () => {
  const values = [...COMMON_VALUES, ...BACKUPS, 'backup.archiveLog=true', 'replicaCount=1', 'fullnameOverride=other']
  await helm('install', 'other', CHART, '--namespace', release.namespace, '--set', values.join())
  await eventually(
    'it says why it waits',
    async () => {
      expect(await release.field('configmap/other-status', '.data.reason')).toMatch(/has the data of .* latest/)
      return true
    },
    { pollMs: 1_000 },
  )
  await helm('uninstall', 'other', '--namespace', release.namespace)
  await release.kubectl('delete', 'pod', '-l', 'app.kubernetes.io/instance=other', '--grace-period=1')
})

step('the data of one tenant is restored from the claim with the documented commands', async () => {
  const [copy = '', restore = ''] = documented('Restore a tenant from a file')
  const home = await mkdtemp(path.join(tmpdir(), 'insi-home-'))
  await bash(`HOME=${home}; ${copy}`)
  const said = await bash(`HOME=${home}; ${restore.replace(' myapp ', ' load ')}`)
  await rm(home, { recursive: true })
  expect(said).toMatch(/Entity: +myapp-yesterday\n[^]*Values: +[1-9]/)
})

step('existing disks are never overwritten by a restore', async () => {
  const restore = `k8s/restore.sh --namespace ${release.namespace} --claim insi-backups .`
  await expect(bash(restore)).rejects.toThrow('insi is running')
  await release.scale(0)
  await release.serversGone()
  const { clusterId = '' } = await release.status()
  await expect(bash(`${restore} --give-up ${clusterId}`)).rejects.toThrow(
    'disks of the previous cluster still exist: data-insi-0 data-insi-1 data-insi-2',
  )
  expect(await release.field('configmap/insi-identity', '.data.clusterId')).toBe(clusterId)
  await release.scale(3)
  await release.settled(3)
})

step('a damaged backup fails verification, is not retried, and does not count as a success', async () => {
  const earlier = await lastSuccess()
  await backUp()
  const before = await successAfter(earlier)
  await backUpDamaged()
  expect(await release.kubectl('logs', 'job/damaged', '--container', 'verify')).toContain('is unusable')
  const tries = await release.kubectl('get', 'pods', '-l', 'job-name=damaged', '-o', 'name')
  expect(tries.trim().split('\n')).toHaveLength(1)
  expect(await lastSuccess()).toBe(before)
  // A new reconciler reads the time of the last success immediately.
  await release.killReconciler()
  await seenByReconciler(before)
})
