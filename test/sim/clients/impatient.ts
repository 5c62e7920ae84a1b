// Clients that time out, and leave writes behind. These must free their places in the queues.
import { delay } from '../../../src/base/clock.ts'
import type { SimNode } from '../world/sim-node.ts'
import type { Words } from '../world/sim-redis.ts'
import { CACHE, VALUES } from './tenant.ts'
import type { Application } from './tenant.ts'

/** It has its own queue. */
const LARGE = 'v'.repeat(21_000)
/** Each write needs its own commit, so its client leaves in the middle. */
const SLOW = Array.from({ length: 15 }, (): Words[] => [['HINCRBY', 'slow', 'f', '1'], ['READONLY']]).flat()
const TIMEOUTS_MS = [0, 5, 50, 500]

const writesOf = (key: string): (readonly Words[])[] => [
  [['SET', key, 'v']],
  [['SET', key, LARGE]],
  [['HSET', key, 'f', 'v']],
  [['EVAL', 'return redis.call("SET", ARGV[1], "v")', '0', key]],
  [['MULTI'], ['LPUSH', key, 'v'], ['EXEC']],
  [['EVAL', 'return redis.call("SET", KEYS[1], "v")', '1', key]],
  [['INCR', 'other'], ['READONLY'], ['SET', key, 'v']],
  [...SLOW, ['MULTI'], ['SET', key, 'v'], ['EXEC']],
]

export const impatient: Application = (tenant) => {
  const { random, world } = tenant
  let keyCount = 0

  async function sendAndLeave(node: SimNode, database: number, key: string): Promise<void> {
    const [connection, writes] = [node.redis?.connect(() => {}), random.pick(writesOf(key))]
    connection?.send([['AUTH', tenant.token], ['SELECT', `${database}`], ...writes])
    await delay(world.clock, random.pick(TIMEOUTS_MS))
    await new Promise<void>((resolve) => node.run(resolve))
    world.trace.line(`a client of ${node.nodeId} leaves after ${writes.map(([name]) => name).join(' ')} of ${key}`)
    if (random.chance(0.5)) connection?.socket.push(null)
    else connection?.socket.destroy(Object.assign(new Error('reset'), { code: 'ECONNRESET' }))
  }

  tenant.repeat(3, 300, (node) => sendAndLeave(node, random.pick([VALUES, CACHE]), `k${keyCount++}`))

  // The simulation itself checks that all queues end up empty.
  return async () => {}
}
