// An endless script holds up the tenant's other API keys for one time limit, although it has shared a batch with them.
import { mock } from 'node:test'
import { Executor } from '../../../src/executor/executor.ts'
import { Threads } from '../../../src/executor/threads.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

const COUNT = 'return redis.call("INCR", "n")'
const ENDLESS = 'redis.call("INCR", "n") redis.call("GET", "endless") while true do end'
const LIMIT_MS = 5_000

afterEach(() => mock.restoreAll())

test.each([0, 1, 3])('an endless script after %i others runs once, and they still share a commit', async (at) => {
  const clock = new VirtualClock()
  const threads = new Threads(clock, { msMax: LIMIT_MS })
  const [begun, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  let runCount = 0
  // Time only passes once the endless script has asked for its key.
  const onQuestion = (question: Buffer): void => {
    if (!question.includes('endless')) return
    runCount += 1
    setImmediate(() => clock.advance(2 * LIMIT_MS))
  }
  const node = await RedisNode.start({
    engineOf: () => ({
      async run(batch, answer, ...others) {
        begun.resolve()
        await released.promise
        return threads.run(batch, (question) => answer(question).finally(() => onQuestion(question)), ...others)
      },
      close: () => threads.close(),
    }),
  })
  try {
    const token = await node.http.createKey()
    const first = (await node.connect(token)).send('EVAL', 'return 1', 0)
    await begun.promise
    const arrived = mock.method(Executor.prototype, 'run')
    const replies = []
    for (const [count, text] of [COUNT, COUNT, COUNT].toSpliced(at, 0, ENDLESS).entries()) {
      const body = { name: `key${count}`, permissions: ['read', 'write'] }
      const created = await node.http.call('public', '/db/api/v1/keys/create', { token, body })
      replies.push((await node.connect((created.json() as { readonly key: string }).key)).send('EVAL', text, 0))
      await eventually('the script is waiting', () => arrived.mock.callCount() > count || undefined)
    }
    const commit = mock.method(node.http.services.transactions, 'commit')
    released.resolve()
    await first
    const stopped = expect.objectContaining({ message: expect.stringContaining('takes too long') as string }) as number
    expect(await Promise.all(replies)).toEqual([1, 2, 3].toSpliced(at, 0, stopped))
    expect([runCount, commit.mock.callCount()]).toEqual([1, 1])
  } finally {
    await node.stop()
  }
})
