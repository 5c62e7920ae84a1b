// `npx node test/formats/write.ts CHECKOUT`: stores data that the release in CHECKOUT writes as test data, so that all later releases are
// tested with it. Run it once for each release, with a clean checkout of its commit in which `npm ci` has run. See docs/RELEASING.md.
import { execFileSync, spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import path from 'node:path'
import type { encodePeerMessage } from '../../src/replication/transport/peer-codec.ts'
import { archivedAfter } from '../support/archived-log.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { readContent, writeAsAdmin, writeAsOthers, writeContent } from './content.ts'
import { executorMessages } from './executor-messages.ts'
import { sentMessages } from './peer-messages.ts'

interface PeerCodec {
  readonly encodePeerMessage: typeof encodePeerMessage
}

/** Small enough to be truncated after a few writes, but not during writeContent(). */
const LOG = 'raft: { segmentSize: 64KiB, logEntriesMax: 450, logRetainedEntries: 10 }\n'
const FILLER_COUNT = 500
/** Neither locks nor LevelDB's own messages are data. */
const NO_DATA = ['LOG', 'LOG.old', 'LOCK', 'lock', 'lock-holder'].map((name) => `--exclude=${name}`)

const [checkout] = process.argv.slice(2)
if (checkout === undefined) {
  process.stderr.write('Usage: npx node test/formats/write.ts CHECKOUT\n')
  process.exit(2)
}
const commit = execFileSync('git', ['-C', checkout, 'rev-parse', '--short=8', 'HEAD'], { encoding: 'utf8' }).trim()
const program = path.resolve(checkout, 'src/bin')
const home = path.join(import.meta.dirname, commit)
await mkdir(home)
const codec = (await import(path.resolve(checkout, 'src/replication/transport/peer-codec.ts'))) as PeerCodec
const messages = sentMessages((message) => codec.encodePeerMessage(message))
await writeFile(path.join(home, 'peer-messages.json'), `${JSON.stringify(messages, null, 2)}\n`)
const jobs = await executorMessages(
  (await import(path.resolve(checkout, 'src/executor/formats.ts'))) as Parameters<typeof executorMessages>[0],
)
await writeFile(path.join(home, 'executor-messages.json'), `${JSON.stringify(jobs, null, 2)}\n`)
await store('one-node', 1)
await store('three-nodes', 3)

/** Stores a backup, the archived log, and the data directories after the nodes were killed, lost power, and were stopped. */
async function store(name: string, nodeCount: number): Promise<void> {
  const target = path.join(home, name)
  await mkdir(target)
  const cluster = await ProcessCluster.create({ nodeCount, extraYaml: LOG, hasRedis: true })
  cluster.nodeProgram = path.join(program, 'insid.ts')
  const data = path.join(cluster.layout.home, 'data')
  const pack = (state: string): void => {
    execFileSync('tar', ['-czf', path.join(target, `${state}.tar.gz`), ...NO_DATA, '-C', data, '.'])
  }
  const restart = async (): Promise<void> => {
    cluster.startAll()
    await cluster.ready()
    await cluster.leader()
  }
  const insic = [path.join(program, 'insic.ts'), '--config', cluster.configPath, '--root', 'cluster']
  const archive = path.join(cluster.layout.home, 'archive/')
  let archiver: ChildProcess | undefined
  try {
    await restart()
    for (let count = 0; count < FILLER_COUNT; count++) await cluster.set('node0', 'filler', `${count}`.padEnd(1_000))
    await eventually('the log is truncated', () => isTruncated(cluster))
    // The database then has tables that a compaction has rewritten.
    execFileSync(process.execPath, [...insic, 'compact'], { stdio: 'inherit' })
    await Promise.all(cluster.nodeIds.map((nodeId) => cluster.end(nodeId, 'SIGTERM')))
    const synced = path.join(cluster.layout.home, 'synced')
    for (const nodeId of cluster.nodeIds) {
      await cp(cluster.dataOf(nodeId, 'state'), path.join(synced, nodeId), { recursive: true })
    }
    await restart()
    archiver = spawn(process.execPath, [...insic, 'archive', archive], { stdio: 'inherit' })
    await archivedAfter(archive, 0)
    const tokens = await writeContent(cluster)
    await writeAsAdmin(cluster, tokens)
    await writeAsOthers(cluster, tokens)
    const record = async (file: string): Promise<void> => {
      await writeFile(path.join(target, file), `${JSON.stringify(await readContent(cluster, tokens), null, 2)}\n`)
    }
    await record('content.json')
    execFileSync(process.execPath, [...insic, 'backup', path.join(target, 'backup.insi')])
    await archivedAfter(archive, Date.now())
    archiver.kill('SIGTERM')
    await once(archiver, 'exit')
    execFileSync('tar', ['-czf', path.join(target, 'archive.tar.gz'), '-C', archive, '.'])
    // The files of a paused process are those that a kill would leave, and the cache stays in its memory for the next step.
    for (const nodeId of cluster.nodeIds) cluster.process(nodeId)?.kill('SIGSTOP')
    pack('killed')
    for (const nodeId of cluster.nodeIds) cluster.process(nodeId)?.kill('SIGCONT')
    await Promise.all(cluster.nodeIds.map((nodeId) => cluster.end(nodeId, 'SIGTERM')))
    pack('stopped')
    // The state is not synced with each write, but the log is. After a power failure, the state can therefore be much older.
    for (const nodeId of cluster.nodeIds) {
      await rm(cluster.dataOf(nodeId, 'cache'))
      await rm(cluster.dataOf(nodeId, 'state'), { recursive: true })
      await cp(path.join(synced, nodeId), cluster.dataOf(nodeId, 'state'), { recursive: true })
    }
    pack('power-failure')
    await restart()
    await record('content-after-crash.json')
  } finally {
    archiver?.kill('SIGKILL')
    await cluster.destroy()
  }
}

/** The first segment of a log that was never truncated has the number 1. */
async function isTruncated(cluster: ProcessCluster): Promise<true | undefined> {
  for (const nodeId of cluster.nodeIds) {
    const segments = await readdir(cluster.dataOf(nodeId, 'log'))
    if (segments.some((segment) => segment.startsWith('00000001-'))) return undefined
  }
  return true
}
