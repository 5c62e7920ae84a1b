// A node's data directory has the node's name, so a renamed node starts without data.
import { readFile, writeFile } from 'node:fs/promises'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

test('the only node warns after it was renamed, and has its data again under the old name', async () => {
  await using stack = new AsyncDisposableStack()
  const cluster = stack.adopt(await ProcessCluster.running(1), (one) => one.destroy())
  await cluster.set('node0', 'key', 'value')
  await cluster.kill('node0')
  const config = await readFile(cluster.configPath, 'utf8')

  await writeFile(cluster.configPath, config.replaceAll('node0', 'db1'))
  cluster.start('db1')
  await cluster.ready()
  await cluster.kill('db1')
  expect(cluster.output('db1')).toMatch(new RegExp(`"warn".*"${cluster.dataOf('node0')}".*does not list`))

  await writeFile(cluster.configPath, config)
  cluster.start('node0')
  await cluster.ready()
  expect(await cluster.get('node0', 'key')).toBe('value')
  expect(cluster.output('node0')).not.toContain('does not list')
})
