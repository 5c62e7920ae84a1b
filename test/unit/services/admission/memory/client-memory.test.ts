// How the tenants of a node share its memory.
import { RecentMap } from '../../../../../src/base/recent-map.ts'
import { ByteBudget } from '../../../../../src/services/admission/memory/byte-budget.ts'
import type { Caller } from '../../../../../src/services/requests/caller.ts'
import { serviceNode } from '../../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../../support/nodes/service-node.ts'

const MIB = 1024 * 1024

const tenantOf = async ({ services }: ServiceNode): Promise<Caller> =>
  services.authenticator.authenticate(await services.tenants.create('tenant'))

test('each tenant gets half of what the others have left, and a separate share for what lasts', () => {
  const budget = new ByteBudget(1_024)
  const takeAll = (tenantId: number, lifetime?: 'lasting'): number => {
    const held = budget.begin({ tenantId }, lifetime)
    while (held.add(1));
    return held.sizeBytes
  }
  expect([takeAll(1, 'lasting'), takeAll(1, 'lasting'), takeAll(1), takeAll(2)]).toEqual([512, 0, 256, 128])
})

test('a large entry of a recent map counts several times', () => {
  const map = new RecentMap<number, number>(100, (_key, weight) => weight)
  for (let key = 0; key < 100; key += 1) map.set(key, 10)
  expect(map.size).toBe(10)
})

test('the tenant that uses the most memory gives up cache entries, although its quota counts less', async () => {
  const node = await serviceNode({ cacheBytesMax: 100_000 })
  const { cache } = node.services
  const [modest, greedy] = [await tenantOf(node), await tenantOf(node)]
  const key = Buffer.from('page')
  await cache.set(modest, { key, value: Buffer.alloc(20_000) })
  for (let at = 0; at < 1_000; at += 1) await cache.set(greedy, { key: Buffer.from(`${at}`), value: Buffer.alloc(1) })
  expect((await cache.get(modest, { key }, 'linearizable'))?.value.length).toBe(20_000)
  expect(await cache.count(greedy, Buffer.alloc(0), 'linearizable')).toBeLessThan(500)
})

test('the remembered results of many tenants do not take the place of all cache entries', async () => {
  const node = await serviceNode({ cacheBytesMax: 100_000 })
  const { cache } = node.services
  const [key, value] = [Buffer.from('k'), Buffer.from('v')]
  const callers = await Promise.all(Array.from({ length: 10 }, () => tenantOf(node)))
  for (let round = 0; round < 200; round += 1) {
    node.clock.advance(1)
    const idempotency = { key: Buffer.alloc(16), fingerprint: Buffer.alloc(16) }
    idempotency.key.writeUIntBE(node.clock.nowMs(), 0, 6)
    await Promise.all(callers.map((caller) => cache.set({ ...caller, idempotency }, { key, value })))
  }
  for (const caller of callers) expect(await cache.count(caller, key, 'linearizable')).toBe(1)
})

test('subscribers that do not read are closed before their small events fill the heap', async () => {
  const node = await serviceNode({ heapBytes: 16 * MIB })
  const { events, memory } = node.services
  const caller = await tenantOf(node)
  const ends: unknown[] = []
  const topics = ['a', 'b', 'c', 'd']
  for (const topic of topics) {
    const admission = await events.admit(caller, { topics: [topic], since: null })
    admission.attach({ send: () => {}, close: (end) => ends.push(end) })
  }
  for (let at = 0; at < 500; at += 1) {
    for (const topic of topics) await events.publish(caller, { topic, data: Buffer.from('1') })
    expect(memory.streams.totalBytes).toBeLessThan(memory.streams.totalBytesMax)
  }
  expect(ends).toContainEqual(expect.objectContaining({ code: 1013 }))
  events.purge(caller)
  expect(memory.streams.totalBytes).toBe(0)
})
