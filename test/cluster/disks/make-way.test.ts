// A node without a cluster must not hold up a rollout.
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

test('it passes only the probe of the kubelet, only while it is told to, and may stop at once', async () => {
  const cluster = await ProcessCluster.create({ nodeCount: 2 })
  const call = (target: string, body?: object) => cluster.call('node1', target, { private: true, body })
  const makeWay = (durationMs: number) => call('/db/api/v1/cluster/make-way', { duration_ms: durationMs })
  const probes = async () => [(await call('/readyz?rollout=true')).status, (await call('/readyz')).status]
  try {
    cluster.start('node1')
    expect(await eventually('it listens', probes, { timeoutMs: 60_000 })).toEqual([503, 503])
    await makeWay(600_000)
    expect(await probes()).toEqual([200, 503])
    // Services send clients to it meanwhile. They must not conclude that their key is wrong.
    expect((await cluster.call('node1', '/db/api/v1/get?key=a', { token: 'a chosen key 7f3a9c1e5b' })).status).toBe(503)
    expect((await call('/db/api/v1/cluster/leave-gate', { timeout_ms: 0 })).json()).toMatchObject({ safe: true })
    await makeWay(0)
    expect(await probes()).toEqual([503, 503])

    await makeWay(600_000)
    cluster.start('node0')
    await cluster.ready()
    expect((await call('/readyz?rollout=true')).text).toBe('ok\n')
  } finally {
    await cluster.destroy()
  }
}, 120_000)
