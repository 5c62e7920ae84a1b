// By default, no database is a cache, so a crash of all nodes loses nothing.
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

test('root and a new tenant keep a queue in database 1 when the only node is killed', async () => {
  const cluster = await ProcessCluster.running(1, { hasRedis: true })
  try {
    const keys = [cluster.rootKey, await cluster.createDurableKey()]
    const inDatabase = async (key: string, ...command: string[]) =>
      (await cluster.redis('node0', key).sendAll([['SELECT', 1], command]))[1]
    for (const key of keys) await inDatabase(key, 'LPUSH', 'celery', 'task')
    await cluster.kill('node0')
    cluster.start('node0')
    await cluster.ready()
    for (const key of keys) expect(await inDatabase(key, 'RPOP', 'celery')).toBe('task')
  } finally {
    await cluster.destroy()
  }
})
