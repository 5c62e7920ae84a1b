// A command takes effect at one moment, however long it runs. So its notifications are those of a small command at that moment.
import { eventually } from '../../support/eventually.ts'
import type { RedisNode } from '../../support/nodes/redis-node.ts'
import { startSteeredNode } from '../../support/nodes/steered-node.ts'
import type { Steering } from '../../support/nodes/steered-node.ts'

const HOUR_MS = 3_600_000

let node: RedisNode
let steering: Steering
beforeAll(async () => ({ node, steering } = await startSteeredNode()))
afterAll(() => node.stop())

test.each([0, 1])(
  'in database %d, a large command only announces the keys that it has found expired',
  async (number) => {
    const key = await node.http.createKey()
    const [writer, listener] = [await node.connect(key), await node.connect(key)]
    await writer.sendAll([
      ['CONFIG', 'SET', 'notify-keyspace-events', 'Ext'],
      ['SELECT', number],
      ...['renewed', 'kept', 'replaced', 'deleted', 'moved'].map((name) => ['SET', name, 1, 'PX', 2 * HOUR_MS]),
      ['SET', 'old', 1, 'PX', HOUR_MS],
    ])
    await listener.line('PSUBSCRIBE __keyevent@*')
    // The lock comes after the sweep of expired keys.
    const { largeCommits } = node.http.services
    const locking = largeCommits.locking.bind(largeCommits)
    largeCommits.locking = (commit, work) => locking(commit, (lock) => (steering.clock.skip(HOUR_MS), work(lock)))
    steering.afterBatch = ({ batchLimits }) => steering.clock.skip(batchLimits.isLarge ? HOUR_MS : 0)
    const text = `for i = 1, 5000 do redis.call('SET', 'k' .. i, 'x') end
    redis.call('EXPIRE', 'renewed', 1000000) redis.call('PERSIST', 'kept') redis.call('SET', 'replaced', 2)
    redis.call('DEL', 'deleted') redis.call('RENAME', 'moved', 'target') redis.call('PERSIST', 'target') redis.call('SET', 'old', 2)`
    expect(await writer.send('EVAL', text, 0)).toBeNull()
    largeCommits.locking = locking
    await writer.line('XADD end * a 1')

    const heard = (): unknown[] => listener.others.map((one) => (one as unknown[]).at(-1))
    await eventually('all have arrived', () => heard().includes('end') || undefined)
    expect(heard()).toEqual(['old', 'end'])
    expect(await writer.line('MGET renewed kept replaced deleted target')).toEqual(['1', '1', '2', null, '1'])
  },
)
