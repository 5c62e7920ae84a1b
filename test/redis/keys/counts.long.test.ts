// DBSIZE and RANDOMKEY do not read all keys, so they are compared with KEYS, which does.
import { ENTRY_LIMITS } from '../../../src/executor/batch-limits.ts'
import type { RedisNode } from '../../support/nodes/redis-node.ts'
import { startSteeredNode } from '../../support/nodes/steered-node.ts'
import type { Steering } from '../../support/nodes/steered-node.ts'
import { runCount } from '../../support/run-count.ts'
import { SeededRandom } from '../../support/seeded-random.ts'

const HOUR_MS = 3_600_000
const WRITE_MANY = "for n = 1, ARGV[1] do redis.call('SET', 'many:' .. n, n) end"

let node: RedisNode
let steering: Steering
beforeAll(async () => void ({ node, steering } = await startSteeredNode()))
afterAll(() => node.stop())

const SEEDS = Array.from({ length: runCount(10) }, (_, at) => at + 1)

test.each(SEEDS)('DBSIZE is the number of KEYS after random commands: seed %i', async (seed) => {
  const client = await node.connect(await node.http.createKey())
  const random = new SeededRandom(seed)
  const one = <Item>(...items: Item[]): Item => items[random.int(items.length)]!
  const key = () => Buffer.from(one('a', 'b', 'c', 'd', '', '\xff'), 'latin1')
  // They end between two skips of the clock.
  const ttlMs = () => one(0.5, 1.5, 2.5) * HOUR_MS
  const { keyCountMax } = ENTRY_LIMITS
  // So that the script and the flushes are large commits.
  Object.assign(ENTRY_LIMITS, { keyCountMax: 20 })
  try {
    for (let step = 0; step < 200; step += 1) {
      const command = one<(Buffer | number | string)[]>(
        ['SET', key(), 'x'.repeat(one(1, 100_000))],
        ['SET', key(), 1, 'PX', ttlMs()],
        ['HSETEX', key(), 'PX', ttlMs(), 'FIELDS', 1, one('f', 'g'), 1],
        ['HSET', key(), 'f', 'x'.repeat(one(1, 100_000))],
        one(['HDEL', key(), 'f'], ['DEL', key()], ['PERSIST', key()], ['PEXPIRE', key(), ttlMs()]),
        one(['RENAME', key(), key()], ['MOVE', key(), one(0, 1, 2)], ['COPY', key(), key(), 'DB', one(0, 1, 2)]),
        one(['EVAL', WRITE_MANY, 0, 50], ['EVAL', WRITE_MANY, 0, 5], ['FLUSHDB'], ['FLUSHALL']),
        ['SELECT', one(0, 1, 2)],
      )
      await client.send(...command)
      if (random.int(20) === 0) steering.clock.skip(HOUR_MS)
      const [keys, ...sizes] = await client.sendAll([
        ['KEYS', '*'],
        ['DBSIZE'],
        ['EVAL', "return redis.call('DBSIZE')", 0],
      ])
      expect([step, ...sizes]).toEqual([step, ...sizes.map(() => (keys as string[]).length)])
    }
  } finally {
    Object.assign(ENTRY_LIMITS, { keyCountMax })
  }
})

test.each([0, 1, 2])('RANDOMKEY finds different keys among many, and no deleted one: database %i', async (number) => {
  const client = await node.connect(await node.http.createKey())
  await client.sendAll([
    ['SELECT', number],
    ['EVAL', WRITE_MANY, 0, 2_000],
    ['SET', 'alone', 1],
  ])
  const keys = await client.sendAll(Array.from({ length: 60 }, () => ['RANDOMKEY']))
  expect(new Set(keys).size).toBeGreaterThan(2)
  expect(await client.send('EXISTS', ...(keys as string[]))).toBe(60)
  const removeSome = "for n = 1, 20 do redis.call('DEL', redis.call('RANDOMKEY')) end return redis.call('DBSIZE')"
  expect(await client.send('EVAL', removeSome, 0)).toBe(1_981)
})
