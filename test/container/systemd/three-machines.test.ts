// Follows the manual through the life of a cluster with systemd. Each test continues where the previous one has ended.
import { execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import tls from 'node:tls'
import { must } from '../../../src/base/assert.ts'
import { AcknowledgedWriter } from '../../support/acknowledged-writer.ts'
import { eventually } from '../../support/eventually.ts'
import { ROOT } from '../../support/programs.ts'
import { sourceOf } from '../../support/released-source.ts'
import {
  BACKUP_OPTIONS,
  COMPANY_CA,
  DELETE_DATA,
  FOREIGN_FILES,
  RESTORE_BACKUP,
  installCertificate,
  manual,
  turnOnTls,
} from './manual.ts'
import { Release } from './release.ts'
import { Site } from './site.ts'
import { story } from '../../support/story.ts'

const chapter = story()

const LATEST = readFileSync(`${ROOT}/.ci/latest-release`, 'utf8').trim()
const METRIC = '/var/lib/prometheus/node-exporter/insi-backup.prom'
const TRUSTED = tls.getCACertificates()
const site = new Site('node0', 'node1', 'node2')
const targets = site.nodeIds.map((nodeId) => () => `https://127.0.0.1:${site.port(nodeId)}`)
/** Each has its own tenant. */
const writers: AcknowledgedWriter[] = []
let checkout: string
let old: Release

/** After each step, every write that was ever acknowledged must be there. */
function step(name: string, work: () => Promise<void>): void {
  chapter(name, async () => {
    await work()
    for (const writer of writers) expect(await writer.lost(targets)).toEqual([])
  })
}

async function underLoad(work: () => Promise<unknown>): Promise<void> {
  const apiKey = await site.run(
    'node0',
    `insic --root tenant ensure load-${writers.length} --rps-data 10000 --key-only`,
  )
  const writer = new AcknowledgedWriter(targets, apiKey.trim(), 3, 300)
  writers.push(writer)
  const writesGoOn = (from = writer.acknowledgedCount) =>
    eventually('writes are acknowledged', () => writer.acknowledgedCount > from + 10 || undefined)
  try {
    await writesGoOn()
    await work()
    await writesGoOn()
  } finally {
    await writer.stop()
  }
}

async function oneAtATime(commands: string): Promise<void> {
  for (const nodeId of site.nodeIds.toReversed()) {
    await site.run(nodeId, commands)
    await site.ready([nodeId])
  }
}

/** Lets cron run the nightly job at the next full minute. */
async function night(): Promise<void> {
  await site.run(
    'node0',
    `rm ${METRIC}; sed 's/^15 3/* */; s|root |&rm /etc/cron.d/now; |' /etc/cron.d/insi-backup >/etc/cron.d/now`,
  )
  await site.until('node0', `cat ${METRIC}`, /^insi_backup_last_success/)
}

async function archiveCatchesUp(): Promise<void> {
  const nowMs = Date.now()
  const reachedMs = async () => Date.parse(/restored up to (\S+)/.exec(await site.status(/restored up to/))?.[1] ?? '')
  await eventually('the archive has caught up', async () => (await reachedMs()) > nowMs || undefined)
}

async function servedSerial(nodeId: string): Promise<string | undefined> {
  const socket = tls.connect({ host: '127.0.0.1', port: site.port(nodeId) })
  return once(socket, 'secureConnect')
    .then(() => socket.getPeerX509Certificate()?.serialNumber)
    .finally(() => socket.destroy())
}

beforeAll(async () => {
  tls.setDefaultCACertificates([COMPANY_CA.cert])
  checkout = await sourceOf(LATEST, ['.', ':!test'])
  // npm leaves out the dependencies of a bundled package that it finds through a link.
  await rm(`${checkout}/node_modules`)
  execFileSync('cp', ['-a', `${ROOT}/node_modules`, checkout])
  old = new Release(checkout)
  await old.npm('run', 'build')
  await site.start(manual, old)
})

afterAll(async () => {
  tls.setDefaultCACertificates(TRUSTED)
  await site.stop()
  await rm(checkout, { recursive: true })
})

step('the latest release is installed by its own guides, with TLS, nightly backups and the archive', async () => {
  await site.copyExamples(old)
  await site.onAll(`${old.block('MACHINES', 'Install', 1)}rm cluster.yaml`)
  await site.ready()
  await site.configure(BACKUP_OPTIONS)
  await turnOnTls(site)
  await site.run('node0', old.block('BACKUP', 'Every night'))
  await site.run('node0', old.block('BACKUP', 'Archive the log'))
  await site.protected()
})

step('after an upgrade, the old units keep making backups', async () => {
  await underLoad(() => oneAtATime(manual.block('UPGRADING', 'On machines')))
  await night()
  await archiveCatchesUp()
  await site.protected()
})

step('the archiver and the nightly job keep working after a renewal', async () => {
  await underLoad(async () => {
    for (const nodeId of site.nodeIds) {
      const { serialNumber } = new X509Certificate(await installCertificate(site, nodeId))
      await eventually('it serves the new one', async () => (await servedSerial(nodeId)) === serialNumber || undefined)
    }
    await oneAtATime('systemctl restart insid@node0')
  })
  await archiveCatchesUp()
  await site.protected()
  await night()
  expect(await site.run('node0', manual.block('BACKUP', 'Verify a backup'))).toContain('Latest:')
})

step('a node with a damaged disk gets a new copy, also after root has looked at the damage', async () => {
  await underLoad(async () => {
    await site.run(
      'node2',
      `systemctl stop insid@node2
      find /var/lib/insi/node2/state -name '*.ldb' -exec dd if=/dev/zero of={} bs=1 seek=100 count=200 conv=notrunc ';'`,
    )
    await expect(
      site.run('node2', manual.block('FAILURES', 'When data is damaged').split('\n')[0] ?? ''),
    ).rejects.toThrow('Damaged files')
    expect(await site.run('node2', FOREIGN_FILES)).toBe('')
    await site.run('node2', 'systemctl start insid@node2')
    await site.protected()
  })
  expect(await site.run('node2', 'journalctl --unit insid@node2')).toContain('damaged')
})

step(
  'after the loss of all data, the nodes restore by themselves, with the writes that the archiver has missed',
  async () => {
    await underLoad(() => site.run('node0', 'systemctl stop insi-archive'))
    await site.onAll(DELETE_DATA)
    await site.onAll('systemctl start insid@node0')
    await site.run('node0', 'systemctl start insi-archive')
    await site.protected()
  },
)

for (const user of ['root', 'insi']) {
  step(`${user} restores the cluster with a command`, async () => {
    await underLoad(archiveCatchesUp)
    await site.onAll(DELETE_DATA)
    await site.run('node0', `runuser -u ${user} -- ${RESTORE_BACKUP} --at latest; systemctl start insid@node0`)
    await site.ready(['node0'])
    await site.onAll('systemctl start insid@node0')
    await site.protected()
  })
}

step('the last disk becomes a new cluster, and no node has ever crashed', async () => {
  const recovery = (at: number): string => manual.block('FAILURES', 'Recover on machines', at)
  await site.onAll('systemctl stop insid@node0')
  const chosen = await site.run('node2', recovery(0) + recovery(1))
  await site.run(
    'node2',
    recovery(2).replace('CLUSTER_ID', must(/(?<=^node2 )[0-9a-f-]{36}$/m.exec(chosen)?.[0], chosen)),
  )
  for (const nodeId of ['node0', 'node1']) await site.run(nodeId, DELETE_DATA)
  await site.run('node2', 'systemctl start insid@node2')
  await site.ready(['node2'])
  await site.onAll('systemctl start insid@node0')
  await site.protected()
  expect((await site.onAll('journalctl --unit insid@node0')).join()).not.toContain('Failed with result')
})
