// Data directories, backups and archived logs of all releases, which write.ts has stored here, must open whole with this release.
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, readFile, readdir, rename, rm } from 'node:fs/promises'
import path from 'node:path'
import { systemRandom } from '../../src/base/random.ts'
import { PREVIOUS_RELEASE } from '../../src/config/previous-release.ts'
import { markOutdatedLog } from '../../src/recovery/legacy/outdated-log.ts'
import { NodeIdentity } from '../../src/replication/identity/identity.ts'
import { ROOT_TENANT_ID } from '../../src/state/commands/commands.ts'
import { STATE_HASH_INTERVAL } from '../../src/state/state-hash.ts'
import { PREFIXES, dataKey, expiryKey } from '../../src/storage/keyspace.ts'
import { ReplaceableLevelStore } from '../../src/storage/leveldb/replaceable-level-store.ts'
import { NodeDisk } from '../../src/storage/node-disk.ts'
import { archivedAfter } from '../support/archived-log.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { HAS_ALL_CASES } from '../support/run-count.ts'
import { read } from './content.ts'
import type { Reading } from './content.ts'

/** So that this release removes nothing before it has been compared. */
const RETAIN = 'events: { retain: 87600h }\naudit: { retain: 87600h }\n'

const COMMITS = (await readdir(import.meta.dirname, { withFileTypes: true }))
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => name)

const LATEST = await readFile(path.join(import.meta.dirname, '../../.ci/latest-release'), 'utf8')
const latest = COMMITS.filter((commit) => LATEST.startsWith(commit))
/** These releases get every test. Of the others, only the data of three killed nodes is opened. */
const THOROUGH = HAS_ALL_CASES || latest.length === 0 ? COMMITS : latest
/** Commits between releases. They are the only samples of a state with format 5 or 6. */
const LEFT_OUT = HAS_ALL_CASES ? [] : ['5bd05883', 'cfbff27f']

const homeOf = (commit: string, name: string): string => path.join(import.meta.dirname, commit, name)

const SAMPLES = [
  ...THOROUGH.map((commit) => ({ commit, name: 'one-node', nodeCount: 1 })),
  ...COMMITS.filter((commit) => !LEFT_OUT.includes(commit)).map((commit) => ({
    commit,
    name: 'three-nodes',
    nodeCount: 3,
  })),
]

/** Replaces the data of the cluster's nodes, or of one node. */
async function unpack(cluster: ProcessCluster, home: string, state: string, node = '.'): Promise<void> {
  const data = path.join(cluster.layout.home, 'data')
  await rm(path.join(data, node), { recursive: true, force: true })
  await mkdir(data, { recursive: true })
  execFileSync('tar', ['-xzf', path.join(home, `${state}.tar.gz`), '-C', data, node])
}

/** Responses no longer have this setting. databases.test.ts checks that it is still stored. */
const withoutStrictTokens = (name: string, value: unknown): unknown => (name === 'strict_tokens' ? undefined : value)

/** Starts the nodes, and compares what they return with what the older release returned. A crash of all nodes empties a cache in memory. */
async function expectContent(cluster: ProcessCluster, home: string, state = 'stopped'): Promise<void> {
  const afterCrash = path.join(home, 'content-after-crash.json')
  const file = state !== 'stopped' && existsSync(afterCrash) ? afterCrash : path.join(home, 'content.json')
  cluster.startAll()
  await cluster.ready()
  const readings = JSON.parse(await readFile(file, 'utf8'), withoutStrictTokens) as readonly Reading[]
  // If expired data had not been removed yet, it still counts as usage for a moment.
  await eventually('the content is the same', async () => {
    const found: unknown[] = []
    for (const reading of readings) found.push({ ...reading, response: await read(cluster, reading) })
    // Later releases may return more.
    expect(found).toMatchObject(readings)
    return true
  })
  for (const nodeId of cluster.nodeIds) {
    expect((await cluster.set(nodeId, 'text', `written with ${nodeId}`)).status).toBe(200)
    expect(await cluster.get(nodeId, 'text')).toBe(`written with ${nodeId}`)
  }
}

let cluster: ProcessCluster
afterEach(() => cluster.destroy())

describe.each(SAMPLES)('$commit, $name', ({ commit, name, nodeCount }) => {
  const home = homeOf(commit, name)
  const isThorough = THOROUGH.includes(commit)
  beforeEach(async () => {
    cluster = await ProcessCluster.create({ nodeCount, extraYaml: RETAIN })
  })

  test.each(isThorough ? ['stopped', 'killed', 'power-failure'] : ['killed'])(
    'the data of nodes after: %s',
    async (state) => {
      await unpack(cluster, home, state)
      await expectContent(cluster, home, state)
    },
  )

  if (isThorough)
    test('the backup', async () => {
      expect(await cluster.insid('restore', '--as', 'node0', path.join(home, 'backup.insi'))).toMatchObject({
        code: 0,
      })
      await expectContent(cluster, home)
      // A restored cluster has all features at once. It has not used a newer format than those of the previous release yet.
      expect(await cluster.status('node0')).toHaveProperty('rollback', {
        never_upgraded: true,
        release: PREVIOUS_RELEASE.name,
        state: 'possible',
      })
    })

  // Releases before 0.2.0 have none.
  if (isThorough && existsSync(path.join(home, 'archive.tar.gz')))
    test('the archived log', async () => {
      const archive = path.join(cluster.layout.home, 'archive/')
      await mkdir(archive)
      execFileSync('tar', ['-xzf', path.join(home, 'archive.tar.gz'), '-C', archive])
      const restored = await cluster.insid('restore', '--as', 'node0', archive, '--at', await archivedAfter(archive, 0))
      expect(restored).toMatchObject({ code: 0 })
      // The cache is not in the log.
      await expectContent(cluster, home, 'killed')
    })
})

test.each(THOROUGH)(
  '%s: nodes that had applied different parts of their log have the same state afterwards',
  async (commit) => {
    cluster = await ProcessCluster.create({ nodeCount: 3, extraYaml: RETAIN })
    const home = homeOf(commit, 'three-nodes')
    await unpack(cluster, home, 'stopped')
    // Only the states in these two samples differ.
    await unpack(cluster, home, 'power-failure', './node0')
    await expectContent(cluster, home)
    // Nodes compare their states at least once during these writes.
    for (let count = 0; count < 1.5 * STATE_HASH_INTERVAL; count++) await cluster.set('node0', 'counted', `${count}`)
    await cluster.ready()
    for (const nodeId of cluster.nodeIds) expect(cluster.output(nodeId)).not.toContain('its state at index')
  },
)

test.each(THOROUGH)('%s: a repair keeps everything that is intact', async (commit) => {
  cluster = await ProcessCluster.create({ nodeCount: 1, extraYaml: RETAIN })
  const home = homeOf(commit, 'one-node')
  await unpack(cluster, home, 'stopped')
  const stores = await ReplaceableLevelStore.open(cluster.dataOf('node0', 'state'))
  // An entry of the expiration index that no key has.
  const key = expiryKey(1, dataKey(PREFIXES.value, ROOT_TENANT_ID, Buffer.from('x')))
  await stores.current().batch([{ type: 'put', key, value: Buffer.alloc(0) }], { sync: true })
  await stores.close()
  expect(await cluster.insid('repair', '--as', 'node0', '--confirm', 'node0')).toMatchObject({ code: 0 })
  await expectContent(cluster, home)
})

test.each(THOROUGH)('%s: a repair restores a lost identity', async (commit) => {
  cluster = await ProcessCluster.create({ nodeCount: 1, extraYaml: RETAIN })
  const home = homeOf(commit, 'one-node')
  await unpack(cluster, home, 'killed')
  await rm(cluster.dataOf('node0', 'identity.json'))
  const found = await cluster.insid('repair', '--as', 'node0')
  expect([found.code, found.stdout]).toEqual([1, expect.stringMatching(/identity\.json.*Nothing was changed/s)])
  expect(await cluster.insid('repair', '--as', 'node0', '--confirm', 'node0')).toMatchObject({ code: 0 })
  await expectContent(cluster, home, 'killed')
})

test('a repair finishes the conversion of a log that was interrupted', async () => {
  cluster = await ProcessCluster.create({ nodeCount: 1, extraYaml: RETAIN })
  const home = homeOf('1606b950', 'one-node')
  await unpack(cluster, home, 'power-failure')
  const directory = cluster.dataOf('node0')
  const identity = await NodeIdentity.open({ disk: new NodeDisk(directory), nodeId: 'node0', random: systemRandom })
  await markOutdatedLog(directory, identity)
  // As if the process had been killed before the last step.
  await rename(path.join(directory, 'log'), path.join(directory, 'log.marked'))
  expect(await cluster.insid('repair', '--as', 'node0', '--confirm', 'node0')).toMatchObject({ code: 0 })
  await expectContent(cluster, home)
})
