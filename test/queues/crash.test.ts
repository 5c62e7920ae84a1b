// Many applications give Celery database 1.
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { packagesOf, starterFor } from './programs.ts'

const ADD_TASKS = 'from celery_jobs import show\nfor number in range(100): show.delay(number)'

test('the tasks of Celery in database 1 of a new tenant survive a crash of all nodes', async () => {
  const start = starterFor(packagesOf())
  const cluster = await ProcessCluster.running(3, { hasRedis: true })
  try {
    const key = await cluster.createDurableKey()
    await using producer = start(
      `redis://:${key}@127.0.0.1:${cluster.node('node0').redisPort}/1`,
      'python3',
      '-c',
      ADD_TASKS,
    )
    await producer.ended()
    await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)))
    cluster.startAll()
    await cluster.ready()
    expect(
      await cluster.redis('node0', key).sendAll([
        ['SELECT', 1],
        ['LLEN', 'celery'],
      ]),
    ).toEqual(['OK', 100])
  } finally {
    await cluster.destroy()
  }
})
