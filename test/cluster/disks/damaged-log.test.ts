// A single node whose replication log is damaged or does not continue its state, on real processes.
import { cp, open, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { must } from '../../../src/base/assert.ts'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

let cluster: ProcessCluster
afterEach(() => cluster.destroy())

async function start(extraYaml = ''): Promise<void> {
  cluster = await ProcessCluster.create({ nodeCount: 1, extraYaml })
  await restart()
}

const directory = (...names: string[]): string => cluster.dataOf('node0', ...names)
const repair = (...words: string[]) => cluster.insid('repair', '--as', 'node0', ...words)

async function setMany(name: string): Promise<void> {
  for (let at = 0; at < 50; at++) expect((await cluster.set('node0', `${name}-${at}`, `value ${at}`)).status).toBe(200)
}

/** Flips bits of the log entry that sets `key`. */
async function damageEntryOf(key: string, bits = 0b1): Promise<void> {
  const [name = ''] = await readdir(directory('log'))
  const at = (await readFile(directory('log', name))).indexOf(key)
  expect(at).toBeGreaterThan(0)
  const file = await open(directory('log', name), 'r+')
  const { buffer } = await file.read(Buffer.alloc(1), 0, 1, at)
  await file.write(Buffer.from([must(buffer[0], 'one byte was read') ^ bits]), 0, 1, at)
  await file.close()
}

async function restart(): Promise<void> {
  cluster.start('node0')
  await cluster.ready()
}

test('a flipped bit in the log of a single node loses nothing', async () => {
  await start()
  await setMany('old')
  await cluster.end('node0', 'SIGKILL')
  await damageEntryOf('old-20')
  await restart()
  expect(cluster.output('node0')).toContain('repaired the replication log without any loss')
  for (let at = 0; at < 50; at++) expect(await cluster.get('node0', `old-${at}`)).toBe(`value ${at}`)
  await setMany('new')
  await cluster.end('node0', 'SIGKILL')
  await restart()
  expect(await cluster.get('node0', 'new-49')).toBe('value 49')
  expect(await insidRepair()).toBe(`The data of node0 is intact. There is nothing to repair.\n`)
})

async function insidRepair(): Promise<string> {
  await cluster.end('node0', 'SIGTERM')
  return (await repair()).stdout
}

test('if the state has lost its latest entries, a repair keeps everything up to the damage in the log, and reuses no revision', async () => {
  await start()
  await setMany('old')
  await cluster.end('node0', 'SIGTERM')
  await cp(directory('state'), directory('state.old'), { recursive: true })
  await restart()
  await setMany('new')
  const last = Number((await cluster.set('node0', 'last', 'x')).headers['x-insi-revision'])
  await cluster.end('node0', 'SIGTERM')
  await rm(directory('state'), { recursive: true })
  await cp(directory('state.old'), directory('state'), { recursive: true })
  await damageEntryOf('new-20', 0b11)

  cluster.start('node0')
  const hasStopped = (): true | undefined => (cluster.process('node0')?.exitCode === 1 ? true : undefined)
  await eventually('the node has given up', () => Promise.resolve(hasStopped()))
  expect(cluster.output('node0')).toContain('insid repair')
  const found = await repair()
  expect([found.code, found.stdout]).toEqual([1, expect.stringMatching(/up to 3\d of the newest writes/)])
  const repaired = await repair('--confirm', 'node0')
  expect([repaired.code, repaired.stdout]).toEqual([0, expect.stringContaining('The damaged log is in ')])
  await restart()
  const values = await Promise.all(['old-49', 'new-19'].map((key) => cluster.get('node0', key)))
  expect(values).toEqual(['value 49', 'value 19'])
  expect((await cluster.call('node0', '/db/api/v1/get?key=new-20')).status).toBe(404)
  const next = Number((await cluster.set('node0', 'last', 'y')).headers['x-insi-revision'])
  expect(next).toBeGreaterThan(last)
})

test('if the state has lost its latest entries, truncated ones that still exist on the disk are applied again', async () => {
  await start('raft:\n  logEntriesMax: 100\n  logRetainedEntries: 0\n')
  await setMany('old')
  await cluster.end('node0', 'SIGTERM')
  await cp(directory('state'), directory('state.old'), { recursive: true })
  await restart()
  for (const name of ['new', 'newer', 'newest']) await setMany(name)
  await cluster.end('node0', 'SIGTERM')
  await rm(directory('state'), { recursive: true })
  await cp(directory('state.old'), directory('state'), { recursive: true })

  await restart()
  expect(cluster.output('node0')).toContain('repaired the replication log without any loss')
  const values = await Promise.all(['old-49', 'new-0', 'newest-49'].map((key) => cluster.get('node0', key)))
  expect(values).toEqual(['value 49', 'value 0', 'value 49'])
  expect(await insidRepair()).toContain('There is nothing to repair')
})

/** Replaces bytes of the first segment with zeros. */
async function zero(startBytes: number, sizeBytes: number): Promise<void> {
  const [name = ''] = await readdir(directory('log'))
  const file = await open(directory('log', name), 'r+')
  await file.write(Buffer.alloc(sizeBytes), 0, sizeBytes, startBytes)
  await file.close()
}

test('a node that is alone continues with its state even if its whole log is unreadable', async () => {
  await start()
  await setMany('old')
  await cluster.end('node0', 'SIGTERM')
  await zero(0, 64)
  expect((await repair()).stdout).toContain('perhaps the newest writes')
  expect((await repair('--confirm', 'node0')).code).toBe(0)
  await restart()
  expect(await cluster.get('node0', 'old-49')).toBe('value 49')
  await setMany('new')
})

test('a member of a cluster is never repaired on its own, even if the damage has hidden the other members', async () => {
  cluster = await ProcessCluster.running(3)
  await setMany('old')
  await cluster.end('node0', 'SIGTERM')
  await zero(512, 1024)
  await writeFile(directory('peers.json'), 'damaged')
  const repaired = await repair('--confirm', 'node0')
  expect([repaired.code, repaired.stderr]).toEqual([1, expect.stringContaining('the replication log is damaged')])
  await restart()
  expect(await cluster.get('node0', 'old-49')).toBe('value 49')
})

test('the last node of a cluster can be recovered even if a bit in its log has flipped', async () => {
  cluster = await ProcessCluster.running(3)
  await setMany('old')
  for (const nodeId of cluster.nodeIds) await cluster.end(nodeId, 'SIGKILL')
  await damageEntryOf('old-20')
  const recover = (...words: string[]) => cluster.insid('recover-alone', '--as', 'node0', ...words)
  const shown = await recover()
  const [, clusterId = ''] = /--confirm (\S+)/.exec(shown.stdout) ?? []
  expect(await recover('--confirm', clusterId)).toMatchObject({ code: 0 })
  cluster.start('node0')
  await cluster.ready(['node0'])
  for (let at = 0; at < 50; at++) expect(await cluster.get('node0', `old-${at}`)).toBe(`value ${at}`)
})
