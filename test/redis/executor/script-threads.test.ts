// Starting a thread takes long, so a script only waits for that if it has to.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Worker } from 'node:worker_threads'
import { Threads } from '../../../src/executor/threads.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

test('a script takes a thread that becomes free while another one is starting', async () => {
  const [asked, started] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const node = await RedisNode.start({
    engineOf: (clock) => {
      const threads = new Threads(clock, { msMax: 60_000 })
      const untilStarted = (): Promise<void> => (asked.resolve(), started.promise)
      return {
        run: (batch, answer) => threads.run(batch, (question) => untilStarted().then(() => answer(question))),
        close: () => threads.close(),
      }
    },
  })
  // The second thread never becomes ready.
  const onWorker = (message: unknown): void =>
    void (message as { worker: Worker }).worker.terminate().then(() => started.resolve())
  try {
    const [first, second] = [await node.connect(), await node.connect()]
    const running = first.send('EVAL', 'return redis.call("INCR", "a")', 0)
    await asked.promise
    subscribe('worker_threads', onWorker)
    expect([await second.send('EVAL', 'return 2', 0), await running]).toEqual([2, 1])
  } finally {
    unsubscribe('worker_threads', onWorker)
    await node.stop()
  }
})
