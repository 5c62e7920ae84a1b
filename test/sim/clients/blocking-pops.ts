// Clients block on lists, sorted sets or streams. Each element must wake one of them, and be delivered once.
import { delay } from '../../../src/base/clock.ts'
import { BLOCKING_QUEUES, OWN_KEYS, QUEUE_KEYS } from '../checks/blocking-queues.ts'
import type { SimNode } from '../world/sim-node.ts'
import type { Words } from '../world/sim-redis.ts'
import { CACHE, VALUES, numberIn } from './tenant.ts'
import type { Application } from './tenant.ts'

/** Simulated time in which the last element must reach its client. */
const DELIVERY_MS = 500

export const blockingPops: Application = (tenant) => {
  const { random } = tenant
  const { add, count, take } = random.pick(BLOCKING_QUEUES)
  const checks = [VALUES, CACHE].map((database) => {
    const taken = tenant.counter('the queue', database)
    tenant.repeat(2, 200, (node) => tenant.send(node, database, add(random.pick(QUEUE_KEYS))))
    const blocked = new Set<string>()
    const consume = async (key: string): Promise<void> => {
      for (;;) {
        await tenant.attempt(60, (node) => {
          blocked.add(key)
          return taken.add(() => tenant.send(node, database, take(key)).then(numberIn))
        })
        blocked.delete(key)
      }
    }
    for (const key of OWN_KEYS) void consume(key)
    return async () => {
      const ask = async (node: SimNode, command: Words) => numberIn(await tenant.send(node, database, command)) || null
      for (const key of QUEUE_KEYS) await tenant.succeed((node) => ask(node, add(key)))
      await tenant.succeed((node) => taken.read(() => ask(node, count)))
      await delay(tenant.world.clock, DELIVERY_MS)
      taken.checkGaps(blocked.size)
    }
  })
  return async () => {
    for (const check of checks) await check()
  }
}
