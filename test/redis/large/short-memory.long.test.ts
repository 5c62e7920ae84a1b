// A command asks for memory before it builds its reply.
import { Threads } from '../../../src/executor/threads.ts'
import { NodeMemory } from '../../../src/services/admission/memory/node-memory.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

const MIB = 1024 * 1024

test('a node that is nearly full refuses what it has no memory for, and serves the rest', async () => {
  let usedBytes = 0
  const processMemory = { bytesMax: 512 * MIB, usedBytes: () => usedBytes }
  const node = await RedisNode.start({
    services: { processMemory },
    engineOf: (clock) => new Threads(clock, { memory: new NodeMemory(clock, processMemory, []) }),
  })
  try {
    const client = await node.connect(await node.http.createKey())
    await client.send('HSET', 'job', 'data', 'x'.repeat(10 * MIB))
    await client.send('HSET', 'small', 'data', 'x'.repeat(2 * MIB))
    usedBytes = 450 * MIB
    const refusal = /ERR the command needs more memory than the node has.*memory of the node \(512 MiB\)/
    const script = "redis.call('SET', 'a', 1) return #redis.pcall('HGET', 'job', 'data')"
    expect(((await client.send('HGET', 'job', 'data')) as Error).message).toMatch(refusal)
    expect(((await client.send('EVAL', script, 0)) as Error).message).toMatch(refusal)
    expect([await client.send('GET', 'a'), await client.send('HSTRLEN', 'small', 'data')]).toEqual([null, 2 * MIB])
    usedBytes = 0
    expect(await client.send('EVAL', script, 0)).toBe(10 * MIB)
  } finally {
    await node.stop()
  }
})
