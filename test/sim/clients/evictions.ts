// A client writes more cache entries than its tenant may keep. Only the oldest ones may be evicted, no more than necessary, and a watcher
// must hear of each change.
import { UNLIMITED } from '../../../src/contract/limits.ts'
import type { Services } from '../../../src/services/services.ts'
import type { SimNode } from '../world/sim-node.ts'
import { CacheWatcher } from './cache-watcher.ts'
import { CACHE } from './tenant.ts'
import type { Application } from './tenant.ts'

const KEY_BYTES = 5
const VALUE = 'v'.repeat(95)
const KEPT_COUNT = 6
/** With room to spare for less than one entry. */
const MEMORY_BYTES = (KEPT_COUNT + 0.5) * (KEY_BYTES + VALUE.length)

export const evictions: Application = (tenant) => {
  const { clock, trace } = tenant.world
  const writes: { readonly key: string; readonly startMs: number; readonly lossCount: number; isDone: boolean }[] = []
  const watcher = new CacheWatcher(tenant)
  let isLimited = false

  const write = async (_node: SimNode, { limits, transactions }: Services): Promise<true> => {
    if (!isLimited) await limits.set(tenant.token, { ...UNLIMITED, memoryBytes: MEMORY_BYTES })
    isLimited = true
    const key = `${writes.length}`.padStart(KEY_BYTES, '0')
    const one = { key, startMs: clock.monotonicMs(), lossCount: tenant.lossCount, isDone: false }
    writes.push(one)
    const set = {
      op: 'set',
      space: 'cache',
      key: Buffer.from(key),
      value: Buffer.from(VALUE),
      ttlMs: 0,
      keepTtl: false,
    } as const
    await transactions.run(tenant.caller, [set], { compare: [], isAtomic: true })
    tenant.acknowledgedCount += 1
    return (one.isDone = true)
  }
  tenant.repeat(1, 100, write)

  /** The first read, because reads change the order of eviction. */
  const check = async (node: SimNode): Promise<unknown> => {
    const reply = await tenant.send(node, CACHE, ['MGET', ...writes.map(({ key }) => key)])
    const lengths = reply?.match(/^\$.*/gm)
    if (!lengths) return null
    const all = writes.map((one, at) => ({ ...one, isKept: lengths[at] !== '$-1' }))
    const certain = all.filter(({ isDone, lossCount }) => isDone && lossCount === tenant.lossCount)
    const [oldest, evicted] = [certain.find(({ isKept }) => isKept), certain.findLast(({ isKept }) => !isKept)]
    const keptCount = all.filter(({ isKept }) => isKept).length
    if (evicted !== undefined) trace.reach('cache entry evicted')
    if (evicted && oldest && evicted.key > oldest.key) trace.violate(`${evicted.key} was evicted before ${oldest.key}`)
    if (evicted === undefined ? keptCount > KEPT_COUNT : keptCount !== KEPT_COUNT)
      trace.violate(`${keptCount} cache entries are left, but there is room for ${KEPT_COUNT}`)
    for (const { isKept, key, startMs } of all) {
      const heard = watcher.heard.get(key)
      const isMissed = isKept && startMs > watcher.sinceMs
      if (heard === undefined ? isMissed : isKept !== (heard === VALUE))
        trace.violate(`a watcher has heard ${heard?.length} bytes of ${key}, which is ${isKept ? 'kept' : 'gone'}`)
    }
    return reply
  }
  return async () => {
    await tenant.succeed(write)
    await watcher.catchUp()
    await tenant.succeed(check)
  }
}
