// Idle threads must not keep the memory that the node needs for its clients.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Worker } from 'node:worker_threads'
import { Threads } from '../../../src/executor/threads.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

test('threads that have handled much data end while the node is short of memory', async () => {
  const workers: Worker[] = []
  const onWorker = (message: unknown): void => void workers.push((message as { worker: Worker }).worker)
  const memory = { isExhausted: () => false, isShort: () => true }
  const node = await RedisNode.start({ engineOf: (clock) => new Threads(clock, { memory }) })
  subscribe('worker_threads', onWorker)
  try {
    const client = await node.connect(await node.http.createKey())
    const script = ['EVAL', 'return #ARGV[1]', 0, 'x'.repeat(2_000_000)]
    expect(await client.send(...script)).toBe(2_000_000)
    expect(workers).not.toEqual([])
    await eventually('they have ended', () => workers.every(({ threadId }) => threadId === -1) || undefined)
    expect(await client.send(...script)).toBe(2_000_000)
  } finally {
    unsubscribe('worker_threads', onWorker)
    await node.stop()
  }
})
