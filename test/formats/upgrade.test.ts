// A cluster of the latest release is upgraded to the current code, one node at a time, while clients write.
import { execFileSync } from 'node:child_process'
import { mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { STATE_HASH_INTERVAL } from '../../src/state/state-hash.ts'
import { AcknowledgedWriter } from '../support/acknowledged-writer.ts'
import { bundle } from '../support/bundle-programs.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { INSID, ROOT } from '../support/programs.ts'

const TEST_TIMEOUT_MS = 300_000
/** So that the test still works while other programs use the processor. */
const WRITE_PAUSE_MS = 10

let checkout: string
beforeAll(async () => {
  const commit = (await readFile(path.join(ROOT, '.ci/latest-release'), 'utf8')).trim()
  checkout = await mkdtemp(path.join(tmpdir(), 'insi-release-'))
  const git = (...words: string[]): Buffer => execFileSync('git', words, { cwd: ROOT, maxBuffer: 1 << 28 })
  try {
    git('cat-file', '-e', commit)
  } catch {
    git('fetch', '--depth', '1', 'origin', commit)
  }
  execFileSync('tar', ['-x', '-C', checkout], { input: git('archive', commit, 'src', 'package.json') })
  await symlink(path.join(ROOT, 'node_modules'), path.join(checkout, 'node_modules'))
  // A generated file that the nodes in this test do not need.
  await writeFile(path.join(checkout, 'src/http/console.html'), '')
  await bundle(checkout, path.join(checkout, 'programs'), ['insid'])
}, TEST_TIMEOUT_MS)
afterAll(() => rm(checkout, { recursive: true, force: true }))

test(
  'no acknowledged write is lost, and all nodes keep the same state',
  async () => {
    const cluster = await ProcessCluster.create({ nodeCount: 3 })
    try {
      cluster.nodeProgram = path.join(checkout, 'programs/insid.js')
      cluster.startAll()
      await cluster.ready(cluster.nodeIds, TEST_TIMEOUT_MS)
      const targets = cluster.nodeIds.map((nodeId) => () => cluster.publicUrl(nodeId))
      const writer = new AcknowledgedWriter(targets, await cluster.createKey(), targets.length, WRITE_PAUSE_MS)
      const moreWrites = async (): Promise<void> => {
        const count = writer.acknowledgedCount + STATE_HASH_INTERVAL
        await eventually('clients write', () => (writer.acknowledgedCount >= count ? true : undefined), {
          timeoutMs: TEST_TIMEOUT_MS,
        })
      }
      cluster.nodeProgram = INSID
      for (const nodeId of cluster.nodeIds) {
        await moreWrites()
        await cluster.end(nodeId, 'SIGTERM')
        cluster.start(nodeId)
        await cluster.ready(cluster.nodeIds, TEST_TIMEOUT_MS)
      }
      // Nodes compare their states at least once during these writes.
      await moreWrites()
      expect(await writer.stop()).toMatchObject({ abandoned: 0 })
      expect(await writer.lost(targets)).toEqual([])
      for (const nodeId of cluster.nodeIds) expect(cluster.output(nodeId)).not.toContain('its state at index')
    } finally {
      await cluster.destroy()
    }
  },
  TEST_TIMEOUT_MS,
)
