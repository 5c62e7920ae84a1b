// Loses all nodes again and again, and starts new ones with the same options and an encrypted archive.
import { generateIdentity } from 'age-encryption'
import { mkdir, readFile, readdir, rename, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { archivedAfter } from '../../support/archived-log.ts'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { startInsid } from '../insid-process.ts'
import type { InsidProcess } from '../insid-process.ts'
import { story } from '../../support/story.ts'

const step = story()

const LINGER_MS = 240_000
const KEY = await generateIdentity()
const clusters: ProcessCluster[] = []
const archivers: InsidProcess[] = []
let location: string
let shop: string
/** The highest number that was acknowledged for the key of each node. */
const acknowledged = { node0: 0, node1: 0 }
/** A time between the first two writes of the key `step`. */
let early: string

const optionsOf = (more: Readonly<Record<string, string>>) => ({
  INSI_BACKUP_LOCATION: location,
  INSI_BACKUP_OWNER: 'insi/insi',
  INSI_BACKUP_KEY: KEY,
  INSI_ARCHIVE_LINGER_MS: String(LINGER_MS),
  ...more,
})

async function start(nodeCount: number, more: Readonly<Record<string, string>> = {}): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.create({ nodeCount })
  clusters.push(cluster)
  location ??= `${cluster.layout.home}/`
  for (const nodeId of cluster.nodeIds) cluster.start(nodeId, optionsOf(more))
  return cluster
}

function startArchiver(cluster: ProcessCluster, more: Readonly<Record<string, string>> = {}): InsidProcess {
  const words = ['--config', cluster.configPath, '--root', 'cluster', 'archive', location]
  const archiver = startInsid(words, { cwd: cluster.layout.home, program: 'insic', environment: optionsOf(more) })
  archivers.push(archiver)
  return archiver
}

const said = ({ output }: InsidProcess, text: string) =>
  eventually(`the archiver says "${text}"`, () => output.stderr.includes(text) || undefined)

/** The archiver gets its signal first, and the nodes stop one after another, as when a namespace is deleted. */
async function lose(cluster: ProcessCluster, archiver: InsidProcess, between = async () => {}): Promise<void> {
  await said(archiver, 'Stored a full copy')
  archiver.kill('SIGTERM')
  for (const nodeId of cluster.nodeIds.toReversed()) {
    if (nodeId === 'node1') await between()
    if (nodeId === 'node0') {
      // It has no quorum anymore, and may have the only copy of the last writes.
      const { status } = await cluster.call(nodeId, '/db/api/v1/cluster/log?local=true', { private: true })
      expect(status).toBe(200)
    }
    await cluster.end(nodeId, 'SIGTERM')
  }
  expect(await archiver.ended).toMatchObject({ code: 0 })
}

const saysWhyItWaits = (cluster: ProcessCluster, reason: RegExp) =>
  eventually('the node says why it waits', async () => {
    expect((await cluster.call('node0', '/readyz', { private: true })).text).toMatch(reason)
    return true
  })

async function waitsWith(more: Readonly<Record<string, string>>, reason: RegExp): Promise<void> {
  const cluster = await start(1, more)
  await saysWhyItWaits(cluster, reason)
  await cluster.kill('node0')
}

afterAll(async () => {
  for (const archiver of archivers) archiver.kill('SIGKILL')
  await Promise.all(archivers.map(({ ended }) => ended))
  await Promise.all(clusters.map((cluster) => cluster.destroy()))
})

step('with an empty location, latest starts an empty cluster, and all that it stores is encrypted', async () => {
  const cluster = await start(3, { INSI_BACKUP_RESTORE: 'latest' })
  await cluster.ready()
  shop = await cluster.createKey('shop')
  await cluster.set('node0', 'step', 'first')
  const archiver = startArchiver(cluster)
  early = await archivedAfter(location, Date.now())
  await cluster.set('node0', 'step', 'second')
  const writing = (['node0', 'node1'] as const).map(async (key) => {
    const set = (value: string) => cluster.callOnce(key, '/db/api/v1/set', { body: { key, value }, token: shop })
    const child = cluster.process(key)
    const isRunning = () => child?.exitCode === null && child.signalCode === null
    while (isRunning()) {
      const { status } = await set(String(acknowledged[key] + 1)).catch(() => ({ status: 0 }))
      if (status === 200) acknowledged[key] += 1
    }
  })
  await lose(cluster, archiver, async () => {
    const count = acknowledged.node1 + 20
    await eventually('two nodes go on', () => acknowledged.node1 > count || undefined)
  })
  await Promise.all(writing)
  for (const name of await readdir(path.join(location, 'log')))
    expect(await readFile(path.join(location, 'log', name), 'latin1')).toMatch(/^age-encryption.org\/v1\n/)
})

step('empty nodes wait and name the option, unless it is never', async () => {
  await waitsWith({}, /has the data of the cluster .* set backup.restore to latest/)
  await waitsWith({ INSI_BACKUP_LOCATION: `${location}missing/` }, /cannot be read.* set backup.restore to never/)
  await waitsWith({ INSI_BACKUP_RESTORE: 'latest', INSI_BACKUP_KEY: await generateIdentity() }, /another key/)
  const empty = await start(1, { INSI_BACKUP_RESTORE: 'never' })
  await empty.ready()
  expect(await empty.get('node0', 'step')).toBeUndefined()
  await empty.kill('node0')
})

step('a node that cannot read the location waits until it is told that the location is empty', async () => {
  const cluster = await ProcessCluster.create({ nodeCount: 1 })
  clusters.push(cluster)
  cluster.start('node0', { INSI_BACKUP_CHECKED_BY: 'the job' })
  const check = (place: string): InsidProcess => {
    const words = ['--config', cluster.configPath, 'cluster', 'check-location', place, 'node0']
    archivers.push(startInsid(words, { cwd: cluster.layout.home, program: 'insic' }))
    return archivers.at(-1) as InsidProcess
  }
  await saysWhyItWaits(cluster, /the job has not reported .* set backup.restore to never/)
  expect(await check(location).ended).toMatchObject({ code: 0 })
  await saysWhyItWaits(cluster, /has the data of the cluster .* set backup.restore to latest/)
  const other = `${cluster.layout.home}/other/`
  const second = check(other)
  await saysWhyItWaits(cluster, /cannot be read/)
  await mkdir(other)
  expect(await second.ended).toMatchObject({ code: 0 })
  await cluster.ready()
  const { stdout } = await cluster.insic('--root', 'cluster', 'status')
  expect(stdout).toMatch(/Backup: {2}not protected: .* backup.restore to latest.*\nBackup: {2}encryption unknown/)
  await cluster.kill('node0')
})

step('a copy has every acknowledged write, also after an interruption, and stores nothing', async () => {
  const names = await readdir(path.join(location, 'log'))
  const bases = names.filter((name) => name.endsWith('.base')).map((name) => path.join(location, 'log', name))
  const last = names
    .filter((name) => /^\w+-(\d+)-(?!\1-).*log$/.test(name))
    .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
    .at(-1)
  const segment = path.join(location, 'log', last ?? '')
  // The restore fails at the last segment. It must then continue without the base.
  await swapWithEmpty(segment)
  const options = { INSI_BACKUP_RESTORE: 'latest', INSI_BACKUP_OWNER: 'test/insi' }
  const copy = await start(1, options)
  await eventually('the restore fails', () => copy.output('node0').includes('is damaged') || undefined)
  await copy.kill('node0')
  await rename(`${segment}.away`, segment)
  for (const base of bases) await swapWithEmpty(base)
  copy.start('node0', optionsOf(options))
  await copy.ready()
  for (const base of bases) await rename(`${base}.away`, base)
  for (const [key, count] of Object.entries(acknowledged)) {
    const answer = await copy.call('node0', `/db/api/v1/get?key=${key}`, { token: shop })
    expect(Number((answer.json() as { data: string }).data)).toBeGreaterThanOrEqual(count)
  }
  expect((await copy.call('node0', '/db/api/v1/cache/set', { body: { key: 'a', value: 'b' } })).status).toBe(200)

  const archiver = startArchiver(copy, options)
  await said(archiver, 'the location belongs to')
  archiver.kill('SIGKILL')
  const backup = startInsid(['--config', copy.configPath, '--root', 'cluster', 'backup', location], {
    cwd: location,
    program: 'insic',
    environment: optionsOf(options),
  })
  expect(await backup.ended).toMatchObject({ code: 1 })
  expect(backup.output.stderr).toContain('the location belongs to')
  await copy.kill('node0')
  expect(await readdir(path.join(location, 'log'))).toEqual(names)
})

step('a time that was left in the options is used once', async () => {
  const first = await start(1, { INSI_BACKUP_RESTORE: early })
  await first.ready()
  expect(await first.get('node0', 'step')).toBe('first')
  const archiver = startArchiver(first)
  await first.set('node0', 'step', 'third')
  await lose(first, archiver)
  const second = await start(2, { INSI_BACKUP_RESTORE: early })
  await second.ready()
  expect(await second.get('node1', 'step')).toBe('third')
})

step('with only backups and no owner, latest follows each restore, also after a line was chosen', async () => {
  location = `${location}only-backups/`
  await mkdir(location)
  const options = { INSI_BACKUP_RESTORE: 'latest', INSI_BACKUP_OWNER: '' }
  const live = async (before: string | undefined, after: string, more = {}): Promise<void> => {
    const cluster = await start(1, { ...options, ...more })
    await cluster.ready()
    expect(await cluster.get('node0', 'step')).toBe(before)
    await cluster.set('node0', 'step', after)
    expect(await cluster.insic('--root', 'cluster', 'backup', location)).toMatchObject({ code: 0 })
    await cluster.end('node0', 'SIGTERM')
  }
  await live(undefined, '1')
  const chosen = { INSI_BACKUP_RESTORE_CLUSTER: (await readdir(location)).join().split('-')[1] ?? '' }
  await live('1', '2')
  await live('2', '3')
  await live(undefined, 'second line', { INSI_BACKUP_RESTORE: 'never' })
  await waitsWith(options, /Set backup.restoreCluster/)
  await live('3', '4', chosen)
  location = `${location}named/`
  await mkdir(location)
  await writeFile(`${location}now.insi`, '')
  await waitsWith(options, /named by hand, such as now.insi/)
})

async function swapWithEmpty(file: string): Promise<void> {
  await rename(file, `${file}.away`)
  await writeFile(file, '')
}
