// Which entries the cache evicts, and how fast it removes expired ones.
import { COLLECTION_TYPES } from '../../../src/contract/collection-types.ts'
import { encodeHead } from '../../../src/state/collection-records.ts'
import type { Command } from '../../../src/state/commands/commands.ts'
import { scenario, set } from './cache-scenario.ts'

test.each(['the same leader', 'the next leader', 'a restarted leader'])(
  'lists, sorted sets and streams without a TTL are evicted last by %s',
  async (who) => {
    const { a, b, pass, read, startAll, submit, world } = scenario()
    await startAll()
    world.elect(a)
    const put = (key: string, type: (typeof COLLECTION_TYPES)[number], expiresAtMs = 0) => {
      const value = encodeHead({
        type,
        memberCount: 1,
        id: null,
        pagesBytes: 0,
        content: Buffer.alloc(1),
        fieldTimes: null,
      })
      const flags = { isCollection: true, isFree: false, keepsPages: false }
      return submit(a, { ...set(key, ''), type: 'kv.put', value, expiresAtMs, ...flags })
    }
    for (const type of COLLECTION_TYPES) await put(type, type)
    await put('expiring', 'list')
    await put('expiring', 'list', world.clock.nowMs() + 3_600_000)
    await submit(a, set('string', '\u0001'))
    await pass(1_000)
    if (who === 'a restarted leader') {
      for (const node of world.nodes) await world.run(world.end(node))
      await startAll()
    }
    if (who !== 'the same leader') world.elect(b)
    for (const key of ['hash', 'set', 'expiring', 'string', 'list', 'zset', 'stream']) {
      const trim: Command = { type: 'cache.trim', timeMs: 1, tenantId: 0, sizeBytes: 1 }
      expect(await submit(b, trim)).toMatchObject({ removedCount: 1 })
      expect([key, await read(b, key)]).toEqual([key, undefined])
    }
  },
)

test('entries that expire together are removed in small steps', async () => {
  const { a, pass, startAll, submit, world } = scenario()
  await startAll()
  world.elect(a)
  const commands = Array.from({ length: 1_000 }, (_, number) => ({ ...set(`k${number}`, 'v'), ttlMs: 1_000 }))
  for (const prefix of 'abcde') {
    const own = commands.map((one) => ({ ...one, key: Buffer.from(prefix + String(one.key)) }))
    await submit(a, { type: 'batch', timeMs: 1, tenantId: 0, commands: own })
  }
  const { machine } = a.process as NonNullable<typeof a.process>
  const before = machine.appliedIndex
  await pass(5_000)
  expect(machine.reader.usage(0).memoryBytes).toBe(0)
  expect(machine.appliedIndex - before).toBeGreaterThan(15)
})
