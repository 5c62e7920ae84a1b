// The backups and archived logs of all releases can be restored. test/formats also checks their content.
import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import path from 'node:path'
import { archivedAfter } from '../support/archived-log.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

const FORMATS = path.join(import.meta.dirname, '../formats')
const recorded = (name: string): string[] =>
  readdirSync(FORMATS, { recursive: true, encoding: 'utf8' }).filter((file) => path.basename(file) === name)

let cluster: ProcessCluster
beforeEach(async () => {
  cluster = await ProcessCluster.create({ nodeCount: 1 })
})
afterEach(() => cluster.destroy())

test.each(recorded('backup.insi'))('%s', async (file) => {
  expect(await cluster.insid('restore', path.join(FORMATS, file))).toMatchObject({ code: 0, stderr: '' })
})

test.each(recorded('archive.tar.gz'))('%s', async (file) => {
  const archive = `${cluster.layout.home}/`
  execFileSync('tar', ['-xzf', path.join(FORMATS, file), '-C', archive])
  const time = await archivedAfter(archive, 0)
  expect(await cluster.insid('restore', archive, '--at', time)).toMatchObject({ code: 0, stderr: '' })
})
