// A node's data is backed up and archived, and comes back from both after a flush.
import { randomBytes } from 'node:crypto'
import { startInsid } from '../cluster/insid-process.ts'
import { archivedAfter } from '../support/archived-log.ts'
import { RedisClient } from '../support/connections/redis-client.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

const VALUES = { early: randomBytes(500_000).toString('hex'), late: randomBytes(500_000).toString('hex') }

test('a tenant is restored from a backup, and from the archived log', async () => {
  const cluster = await ProcessCluster.running(1, { hasRedis: true })
  const archive = `${cluster.layout.home}/archive/`
  const redis = (key: string) => RedisClient.open(cluster.node('node0').redisPort, key)
  const root = async (...words: string[]): Promise<string> => {
    const ran = await cluster.insic('--root', ...words)
    expect(ran).toMatchObject({ code: 0 })
    return ran.stdout
  }
  const client = await redis(await cluster.createKey('shop'))
  await client.send('SET', 'early', VALUES.early)
  const words = ['--config', cluster.configPath, '--root', 'cluster', 'archive', archive]
  const archiver = startInsid(words, { cwd: cluster.layout.home, program: 'insic' })
  try {
    await archivedAfter(archive, 0)
    await client.send('SET', 'late', VALUES.late)
    await root('cluster', 'backup', 'backup.insi')
    await client.send('FLUSHALL')
    const flushId = await eventually(
      'the flush is recorded',
      async () => /id=(\d+)/.exec(await root('audit', '--action', 'values.delete'))?.[1],
    )
    for (const source of [
      ['backup.insi', '--as=first'],
      [archive, '--before', flushId, '--as=second'],
    ]) {
      const said = await root('entity', 'restore', 'shop', ...source)
      const copy = await redis(/insi_\S+/.exec(said)?.[0] ?? '')
      expect(await copy.send('MGET', ...Object.keys(VALUES))).toEqual(Object.values(VALUES))
    }
  } finally {
    archiver.kill('SIGKILL')
    await archiver.ended
    await cluster.destroy()
  }
})
