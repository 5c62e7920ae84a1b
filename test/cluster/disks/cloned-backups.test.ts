// A clone on another host has the cluster ID, the backup location, the archiver and the backup job of its original.
import { cp, mkdir, readdir, rm } from 'node:fs/promises'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { startInsid } from '../insid-process.ts'

const ELSEWHERE = /at other addresses/
let original: ProcessCluster
let clone: ProcessCluster
let location: string
let options: Record<string, string>

beforeEach(async () => {
  original = await ProcessCluster.create({ nodeCount: 1 })
  clone = await ProcessCluster.create({ nodeCount: 1 })
  await mkdir((location = `${original.layout.home}/backups/`))
  options = { INSI_BACKUP_LOCATION: location, INSI_BACKUP_ARCHIVE_LOG: 'true', INSI_BACKUP_RESTORE: 'latest' }
})
afterEach(() => Promise.all([original.destroy(), clone.destroy()]))

const backUp = (cluster: ProcessCluster) => cluster.insic('--root', 'cluster', 'backup', location, '--keep', '1')
const stored = async () =>
  (await readdir(location, { recursive: true })).filter((name) => !name.includes('.probe')).sort()

async function startAndWrite(cluster: ProcessCluster, key: string, environment = {}): Promise<void> {
  cluster.start('node0', environment)
  await cluster.ready()
  expect((await cluster.set('node0', key, 'x')).status).toBe(200)
}

async function stopAndCopy(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
  await original.end('node0', signal)
  await cp(original.dataOf('node0'), clone.dataOf('node0'), { recursive: true })
}

test('the backup job of a clone stores and deletes nothing', async () => {
  await startAndWrite(original, 'before')
  await backUp(original)
  await stopAndCopy()
  await startAndWrite(original, 'after')
  await backUp(original)
  const before = await stored()
  await startAndWrite(clone, 'staged')
  const { code, stderr } = await backUp(clone)
  expect(await stored()).toEqual(before)
  expect(code).toBe(1)
  expect(stderr).toMatch(ELSEWHERE)
  expect(await backUp(original)).toMatchObject({ code: 0 })
})

test('a cluster that has moved with its disks keeps making backups', async () => {
  await startAndWrite(original, 'before')
  await backUp(original)
  await backUp(original)
  await stopAndCopy()
  await startAndWrite(clone, 'moved')
  expect(await backUp(clone)).toMatchObject({ code: 0, stderr: expect.stringMatching(/Warning: .* takes over/) })
})

test('a cloned node and its archiver change nothing, so the original restores exactly its own writes', async () => {
  await startAndWrite(original, 'before', options)
  await stopAndCopy()
  await startAndWrite(original, 'after', options)
  await original.end('node0', 'SIGTERM')
  const before = await stored()

  await startAndWrite(clone, 'staged', options)
  const words = ['--config', clone.configPath, '--root', 'cluster', 'archive', location]
  const archiver = startInsid(words, { cwd: clone.layout.home, program: 'insic' })
  const outputs = () => [clone.output('node0'), archiver.output.stdout + archiver.output.stderr]
  await eventually(
    'both are refused',
    async () => outputs().every((text) => text.includes('nothing is stored')) || undefined,
  ).finally(() => archiver.kill('SIGKILL'))
  await clone.end('node0', 'SIGTERM')
  expect(await stored()).toEqual(before)
  for (const text of outputs()) expect(text).toMatch(ELSEWHERE)

  await rm(`${original.layout.home}/data`, { recursive: true })
  await startAndWrite(original, 'restored', options)
  expect(await Promise.all(['after', 'staged'].map((key) => original.get('node0', key)))).toEqual(['x', undefined])
})

test('a node that stops right after a crash and a move stores its last writes', async () => {
  await startAndWrite(original, 'first', options)
  await original.end('node0', 'SIGTERM')
  await startAndWrite(original, 'before', options)
  await eventually('it gives a sign of life', async () => (await stored()).find((name) => name.endsWith('.alive')))
  await stopAndCopy('SIGKILL')
  await startAndWrite(clone, 'moved', options)
  await clone.end('node0', 'SIGTERM')

  await rm(`${clone.layout.home}/data`, { recursive: true })
  await startAndWrite(clone, 'restored', options)
  expect(await clone.get('node0', 'moved')).toBe('x')
})
