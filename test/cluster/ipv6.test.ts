// Nodes that reach each other and their clients over IPv6, as in pods that have no other address.
import { once } from 'node:events'
import { connect } from 'node:net'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

test('three nodes with IPv6 addresses form a cluster, replace their leader, and are found by insic', async () => {
  const cluster = await ProcessCluster.create({ nodeCount: 3, host: '::1' })
  try {
    cluster.startAll()
    await cluster.ready()
    expect((await cluster.set('node1', 'k', 'v')).status).toBe(200)
    const leader = await cluster.leader()
    const { leader: address } = (await cluster.call('node0', '/db/api/v1/ping')).json() as { leader: string }
    expect(address).toBe(`[::1]:${cluster.node(leader).raftPort}`)
    await cluster.kill(leader)
    const others = cluster.nodeIds.filter((nodeId) => nodeId !== leader)
    await cluster.ready(others)
    expect(await Promise.all(others.map((nodeId) => cluster.get(nodeId, 'k')))).toEqual(['v', 'v'])
    const { code, stdout } = await cluster.insic('--root', 'get', 'k')
    expect([code, stdout.trim()]).toEqual([0, 'v'])
  } finally {
    await cluster.destroy()
  }
})

test('a binding without a host accepts connections over IPv4 and IPv6', async () => {
  const cluster = await ProcessCluster.create({
    nodeCount: 1,
    render: ({ home, nodes, secret }) =>
      `instanceSecret: ${secret}-9f3b1c\ninsiHome: ${home}/data\nnodes:\n${nodes
        .map(
          ({ id, privatePort, publicPort, raftPort }) =>
            `  ${id}: { publicBinding: ":${publicPort}", privateBinding: ":${privatePort}", raftBinding: ":${raftPort}" }\n`,
        )
        .join('')}`,
  })
  try {
    cluster.startAll()
    await cluster.ready()
    const { privatePort, publicPort, raftPort } = cluster.node('node0')
    for (const port of [privatePort, publicPort, raftPort]) {
      for (const host of ['127.0.0.1', '::1']) {
        const socket = connect({ host, port })
        await once(socket, 'connect')
        socket.destroy()
      }
    }
  } finally {
    await cluster.destroy()
  }
})
