// A node that starts with data from an earlier release converts it. Until then, that release can still use the data.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdir, readFile, readdir, rm } from 'node:fs/promises'
import path from 'node:path'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

const SAMPLE = path.join(import.meta.dirname, '1606b950/one-node/killed.tar.gz')

let cluster: ProcessCluster
beforeEach(async () => {
  cluster = await ProcessCluster.create({ nodeCount: 1 })
  const home = path.dirname(cluster.dataOf('node0'))
  await mkdir(home)
  execFileSync('tar', ['-xzf', SAMPLE, '-C', home])
})
afterEach(() => cluster.destroy())

/** The files in the data directory, with a hash of their content. */
async function files(): Promise<readonly string[]> {
  const directory = cluster.dataOf('node0')
  const entries = await readdir(directory, { recursive: true, withFileTypes: true })
  const names = entries.filter((entry) => entry.isFile()).map(({ name, parentPath }) => path.join(parentPath, name))
  const described = names.map(async (name) => {
    const hash = createHash('sha256').update(await readFile(name))
    return `${path.relative(directory, name)} ${hash.digest('hex')}`
  })
  return (await Promise.all(described)).filter((line) => !line.startsWith('lock/')).toSorted()
}

test.each([
  ['repair', 0, 'There is nothing to repair'],
  ['recover-alone', 1, 'Nothing was changed'],
])('insid %s changes nothing until it is confirmed', async (command, code, text) => {
  const before = await files()
  expect(await cluster.insid(command, '--as', 'node0')).toMatchObject({ code, stdout: expect.stringContaining(text) })
  expect(await files()).toEqual(before)
})

test.each(['identity.json', 'log', 'log/00000004-0000000000000189.log', 'state', 'state/generation-000001/000007.ldb'])(
  'a node that cannot start because %s is missing changes nothing',
  async (missing) => {
    await rm(cluster.dataOf('node0', missing), { recursive: true })
    const before = await files()
    const { code, stderr } = await cluster.insid('--as', 'node0')
    expect([code, stderr]).toEqual([1, expect.stringContaining('Run `insid repair`')])
    expect(await files()).toEqual(before)
  },
)
