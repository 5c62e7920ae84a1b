// Cache entries in the replicated state, from a backup or an early release, move into the memory of the nodes.
import { StoredCacheReader } from '../../../src/cache/stored-cache-reader.ts'
import { insiError } from '../../../src/contract/errors.ts'
import type { Services } from '../../../src/services/services.ts'
import { encodeCommand } from '../../../src/state/commands/command-codec.ts'
import { storedKeyOf } from '../../../src/state/database-keys.ts'
import { configOf } from '../../support/nodes/config-of.ts'
import { ROOT_CALLER } from '../../support/nodes/root-caller.ts'
import { serviceNode } from '../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../support/nodes/service-node.ts'

const set = ({ cache }: Services, key: string, value: string): Promise<unknown> =>
  cache.set(ROOT_CALLER, { key: Buffer.from(key), value: Buffer.from(value) })

const valueOf = async ({ cache }: Services, key: string): Promise<string | undefined> =>
  cache.get(ROOT_CALLER, { key: Buffer.from(key) }, 'linearizable').then((record) => record?.value.toString())

/** Stores an entry in the replicated state. Call this before the cache starts. */
const store = ({ replicator }: ServiceNode, key: Buffer | string, value: string, tenantId = 0): Promise<unknown> => {
  const entry = { space: 'cache', tenantId, key: Buffer.from(key), value: Buffer.from(value), ttlMs: 0 } as const
  return replicator.propose(encodeCommand({ type: 'kv.set', timeMs: 1, ...entry }))
}

/** Starts the cache, and waits until it is in memory. */
async function startMove({ clock, services, state }: ServiceNode): Promise<void> {
  services.cacheGroup.start()
  while (!state.reader.isCacheInMemory) {
    clock.advance(100)
    await new Promise((resolve) => setImmediate(resolve))
  }
}

/** Waits until there are no entries left in the replicated state. */
async function allMoved({ clock, state }: ServiceNode): Promise<void> {
  while ((await new StoredCacheReader(() => state.loaded).next()) !== null) {
    clock.advance(100)
    await new Promise((resolve) => setImmediate(resolve))
  }
}

/** Lets the time pass until `work` is done. */
async function during<Result>({ clock }: ServiceNode, work: Promise<Result>): Promise<Result> {
  const progress = { isDone: false }
  const end = (): void => void (progress.isDone = true)
  work.then(end, end)
  while (!progress.isDone) {
    clock.advance(100)
    await new Promise((resolve) => setImmediate(resolve))
  }
  return work
}

test('the move keeps all entries, and no deleted one comes back', async () => {
  const node = await serviceNode({ startsCache: false })
  const { services } = node
  for (const key of ['kept', 'deleted']) await store(node, key, 'old')
  await startMove(node)
  await during(node, services.cache.delete(ROOT_CALLER, { key: Buffer.from('deleted') }))
  await allMoved(node)
  expect([await valueOf(services, 'kept'), await valueOf(services, 'deleted')]).toEqual(['old', undefined])
})

test('the entries of other databases move as well', async () => {
  const node = await serviceNode({ startsCache: false })
  const { services, state } = node
  await during(node, services.tenants.create('shop'))
  const key = storedKeyOf({ space: 'cache', number: 3 }, Buffer.of(0xff))
  for (const tenantId of [0, 1]) await store(node, key, 'old', tenantId)
  await startMove(node)
  await allMoved(node)
  expect([0, 1].map((tenantId) => String(state.reader.get('cache', tenantId, key, 0)?.value))).toEqual(['old', 'old'])
  expect(state.loaded.tables.usage.committed(1).memoryBytes).toBe(0)
})

test('entries stay in the replicated state if the memory is too small and none may be evicted', async () => {
  const options = { config: configOf('cache: { eviction: refuse }'), cacheBytesMax: 10_000 }
  const node = await serviceNode({ ...options, startsCache: false })
  const { services, state } = node
  const count = 100
  for (let at = 0; at < count; at += 1) await store(node, `k${at}`, 'x'.repeat(1_000))
  services.cacheGroup.start()
  await during(node, set(services, 'new', 'accepted'))
  expect(await services.cache.count(ROOT_CALLER, Buffer.alloc(0), 'linearizable')).toBe(count + 1)
  expect(state.reader.isCacheInMemory).toBe(false)
  const commit = { caller: ROOT_CALLER, name: '', spaces: ['cache'], isWanted: () => true } as const
  expect(() => services.largeCommits.locking(commit, async () => {})).toThrow(
    expect.objectContaining({ code: 'CACHE_FULL' }) as Error,
  )
})

test('a move that is interrupted loses nothing and ends later', async () => {
  const node = await serviceNode({ startsCache: false })
  const { replicator, services } = node
  const count = 2_500
  for (let at = 0; at < count; at += 1) await store(node, `k${at}`, 'old')
  const propose = replicator.propose.bind(replicator)
  let attempt = 0
  // Every second command of the move is applied, but its answer is lost.
  replicator.propose = async (command) => {
    const result = await propose(command)
    attempt += 1
    if (attempt % 2 === 0) throw insiError('OUTCOME_UNKNOWN')
    return result
  }
  await startMove(node)
  const counted = services.cache.count(ROOT_CALLER, Buffer.alloc(0), 'linearizable')
  expect(await during(node, counted)).toBe(count)
  await allMoved(node)
  expect(await services.cache.count(ROOT_CALLER, Buffer.alloc(0), 'linearizable')).toBe(count)
})
