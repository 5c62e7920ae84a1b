// Clients write the cache, alone and together with values, and read so often that nodes keep their leases. No read may be outdated,
// or older than what a watcher has heard.
import { BOTH_SPACES } from '../../../src/contract/limits.ts'
import { ROOT_CALLER } from '../../support/nodes/root-caller.ts'
import { findBrokenInvariant } from '../checks/cache-copies.ts'
import type { SimNode } from '../world/sim-node.ts'
import { CACHE_SIZE_BYTES } from '../world/sim-services.ts'
import { CacheWatcher } from './cache-watcher.ts'
import { CACHE, VALUES, nullIfRefused, numberIn } from './tenant.ts'
import type { Application } from './tenant.ts'

const FILLER = Buffer.alloc(CACHE_SIZE_BYTES / 4)
const PROBE_MS = 20

export const cacheEntries: Application = (tenant) => {
  const { caller, random } = tenant
  const [plain, mixed] = [tenant.counter('plain', CACHE), tenant.counter('mixed', VALUES)]
  const increment = (node: SimNode) => plain.add(() => tenant.send(node, CACHE, ['INCR', 'plain']).then(numberIn))
  const get = (node: SimNode, database: number, key: string) => tenant.send(node, database, ['GET', key]).then(numberIn)
  tenant.repeat(2, 150, increment)
  // These do not get stuck on a follower that is cut off, so the leader has a reason to go on without it.
  tenant.repeat(2, 50, async (node) => node.role === 'leader' && increment(node))

  // Sets the value and the cache entry to the next number.
  tenant.repeat(2, 150, async (node, { transactions }) => {
    const old = await get(node, VALUES, 'mixed')
    if (old === null) return
    const [key, value] = [Buffer.from('mixed'), Buffer.from(`${old + 1}`)]
    // Both need the newest commands, so most writes do without them.
    const [keepTtl, comparesNumber] = [random.chance(0.2), random.chance(0.2)]
    const sets = BOTH_SPACES.map((space) => ({ op: 'set', space, key, value, ttlMs: 0, keepTtl }) as const)
    const isLess = { type: 'less', space: 'value', key, bound: BigInt(old + 1) } as const
    const isSame = { type: old === 0 ? 'missing' : 'value', space: 'value', key, value: Buffer.from(`${old}`) } as const
    await mixed.add(async () => {
      const outcome = await transactions
        .run(caller, sets, { compare: [comparesNumber ? isLess : isSame], isAtomic: true })
        .catch(nullIfRefused)
      return outcome?.succeeded === true ? old + 1 : null
    })
  })

  const read = async (node: SimNode): Promise<void> => {
    await plain.read(() => get(node, CACHE, 'plain'))
    await mixed.read(() => get(node, VALUES, 'mixed'))
    await mixed.read(async () => tenant.unlessLost(await get(node, CACHE, 'mixed')))
  }
  tenant.repeat(3, 60, read)

  const watcher = new CacheWatcher(tenant, (key, value) => (key === 'plain' ? plain : mixed).hear(Number(value)))

  // Clients get stuck on nodes that are paused or cut off, where leases matter. So also check what each node would answer right now.
  const { clock, committed, trace } = tenant.world
  const probe = clock.every(PROBE_MS, () => {
    const broken = findBrokenInvariant(tenant.nodes, committed.lastIndex, watcher.heardRevision)
    if (broken !== null) trace.violate(broken)
    for (const { services } of tenant.nodes) {
      for (const [name, counter] of Object.entries({ plain, mixed })) {
        const key = Buffer.from(name)
        if (services?.cacheGroup.isCurrent(caller.tenantId, [key]) !== true) continue
        trace.reach('cache read with a lease')
        const number = Number(services.cacheGroup.reader.get('cache', caller.tenantId, key, 0)?.value.toString() ?? 0)
        void counter.read(async () => (counter === mixed ? tenant.unlessLost(number) : number))
      }
    }
  })

  // Root fills the cache, and only its own entries may be evicted for that.
  tenant.repeat(Number(random.chance(0.2)), 600, (_node, { transactions }) =>
    transactions.run(ROOT_CALLER, [
      {
        op: 'set',
        space: 'cache',
        key: Buffer.from(`filler ${random.int(8)}`),
        value: FILLER,
        ttlMs: 0,
        keepTtl: false,
      },
    ]),
  )
  return async () => {
    await tenant.succeed(increment)
    await tenant.succeed(read)
    probe.cancel()
    for (const counter of [plain, mixed]) counter.checkGaps()
  }
}
