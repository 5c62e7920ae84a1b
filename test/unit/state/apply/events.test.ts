import { EVENT_QUOTA_WINDOW_MS } from '../../../../src/state/tables/small-tenant-tables.ts'
import {
  StateDriver,
  contentOf,
  createTenant,
  deleteTenant,
  publish,
  purge,
  set,
  setLimits,
} from '../state-fixtures.ts'
import { PREFIXES, tenantRange } from '../../../../src/storage/keyspace.ts'
import { ReplaceableMemoryStore } from '../../../support/memory/replaceable-memory-store.ts'
import { SlowStores } from '../../../sim/world/sim-store.ts'
import { eventually } from '../../../support/eventually.ts'

const limitExceeded = (current: number, limit: number) => ({
  ok: false,
  code: 'EVENTS_LIMIT_EXCEEDED',
  details: { current, limit },
})

let state: StateDriver
beforeEach(async () => {
  state = await StateDriver.open()
})

const topicsAfter = (eventId: number, countMax = 100, sizeBytesMax?: number): string[] =>
  state.reader.events(0, eventId, countMax, sizeBytesMax).map(({ topic }) => topic)

describe('publishing', () => {
  test('IDs order all events of the cluster, and stored events can be read back', async () => {
    const { entityId: tenantId } = (await state.apply(createTenant('u1'))) as { entityId: number }
    const results = await state.applyAll(publish('a', '1'), publish('b', '{}', { tenantId }), publish('c', 'null'))
    expect(results.map((result) => result.ok && result.eventId)).toEqual([1, 2, 3])
    expect(state.reader.events(0, 0, 10)).toEqual([
      { eventId: 1, topic: 'a', data: Buffer.from('1'), timeMs: 1000 },
      { eventId: 3, topic: 'c', data: Buffer.from('null'), timeMs: 1000 },
    ])
    expect(state.reader.events(tenantId, 0, 10).map(({ topic }) => topic)).toEqual(['b'])
    expect(state.reader.eventWindow(0)).toEqual({ trimmedThrough: 0, lastEventId: 3 })
    expect(state.reader.eventWindow(7)).toEqual({ trimmedThrough: 0, lastEventId: 0 })
  })

  test('a reader can resume after any ID, limited by number and size', async () => {
    await state.applyAll(publish('a', '11'), publish('b', '22'), publish('c', '33'), publish('d', '44'))
    expect(topicsAfter(0)).toEqual(['a', 'b', 'c', 'd'])
    expect(topicsAfter(2)).toEqual(['c', 'd'])
    expect(topicsAfter(4)).toEqual([])
    expect(topicsAfter(1, 2)).toEqual(['b', 'c'])
    expect(topicsAfter(0, 100, 3)).toEqual(['a', 'b'])
  })

  test('an unknown or deleted tenant cannot publish', async () => {
    await state.applyAll(createTenant('u1'), deleteTenant('u1'))
    for (const tenantId of [1, 9]) {
      expect(await state.apply(publish('a', '1', { tenantId }))).toEqual({ ok: false, code: 'ENTITY_NOT_FOUND' })
    }
  })
})

describe('the stored events', () => {
  test('expire by age, and it is known which ones are gone', async () => {
    await state.applyAll(publish('a', '1', { timeMs: 1000 }), publish('b', '2', { timeMs: 1050 }))
    await state.apply(publish('c', '3', { timeMs: 1100, retainMs: 100 }))
    expect(topicsAfter(0)).toEqual(['b', 'c'])
    expect(state.reader.eventWindow(0)).toEqual({ trimmedThrough: 1, lastEventId: 3 })
    await state.apply(publish('d', '4', { timeMs: 5000, retainMs: 0 }))
    expect(topicsAfter(0)).toEqual([])
    expect(state.reader.eventWindow(0)).toEqual({ trimmedThrough: 4, lastEventId: 4 })
    await state.apply(publish('e', '5', { timeMs: 5000 }))
    expect(topicsAfter(0)).toEqual(['e'])
  })

  test('stay within the size limit once it has been reached, regardless of the size of events', async () => {
    const retainSizeBytes = 20_000
    const commands = Array.from({ length: 400 }, (_, at) =>
      publish('t', 'x'.repeat(at % 7 === 0 ? 9_000 : at % 13), { retainSizeBytes }),
    )
    for (const command of commands) {
      await state.apply(command)
      const sizeBytes = state.reader.events(0, 0, 1000).reduce((sum, { data }) => sum + data.length, 0)
      expect(sizeBytes).toBeLessThanOrEqual(retainSizeBytes)
    }
    const { trimmedThrough, lastEventId } = state.reader.eventWindow(0)
    const kept = state.reader.events(0, 0, 1000)
    expect(kept.at(-1)?.eventId).toBe(lastEventId)
    expect(kept[0]?.eventId).toBe(trimmedThrough + 1)
    const store = state.stores.current()
    const range = tenantRange(PREFIXES.event, 0)
    const stored = (await contentOf(store)).filter(({ key }) => key >= range.start && key < range.end)
    expect(stored).toHaveLength(kept.length)
  })

  test('are removed in limited numbers with each new event', async () => {
    await state.applyAll(...Array.from({ length: 100 }, () => publish('t', '1')))
    await state.apply(publish('t', '1', { timeMs: 9000, retainMs: 10 }))
    const left = state.reader.events(0, 0, 1000).length
    expect(left).toBeGreaterThan(50)
    expect(left).toBeLessThan(100)
  })

  test('are reported as gone as soon as the store shows it, before the listener is notified of the batch', async () => {
    let written = Promise.resolve()
    const pace = { work: () => written, isVisibleEarly: () => true }
    const slow = await StateDriver.open(new SlowStores(new ReplaceableMemoryStore(), pace))
    await slow.applyAll(publish('a', '1'), publish('b', '2'))
    const { promise, resolve } = Promise.withResolvers<void>()
    written = promise
    const applying = slow.apply(publish('c', '3', { timeMs: 2000, retainMs: 500 }))
    await eventually('the store shows the batch', () => (slow.reader.events(0, 0, 10).length === 0 ? true : undefined))
    expect(slow.reader.eventWindow(0)).toEqual({ trimmedThrough: 2, lastEventId: 2 })
    resolve()
    await applying
    expect(slow.reader.eventWindow(0)).toEqual({ trimmedThrough: 2, lastEventId: 3 })
  })

  test('survive a restart', async () => {
    await state.applyAll(publish('a', '1'), publish('b', '2', { timeMs: 2000, retainMs: 500 }), publish('c', '3'))
    state = await StateDriver.open((state.stores as ReplaceableMemoryStore).crash(Number.POSITIVE_INFINITY))
    expect(topicsAfter(0)).toEqual(['b', 'c'])
    expect(state.reader.eventWindow(0)).toEqual({ trimmedThrough: 1, lastEventId: 3 })
    expect(state.reader.usage(0).events).toBe(3)
    await state.apply(publish('d', '4'))
    expect(topicsAfter(2)).toEqual(['c', 'd'])
  })

  test('are removed with their tenant in steps of limited size', async () => {
    await state.apply(createTenant('u1'))
    await state.applyAll(
      set('k', 'v', { tenantId: 1 }),
      ...Array.from({ length: 5 }, () => publish('t', '1', { tenantId: 1 })),
    )
    await state.apply(deleteTenant('u1'))
    expect(await state.apply(purge(1, 4))).toMatchObject({ removedCount: 4, done: false })
    expect(state.reader.events(1, 0, 10)).toHaveLength(2)
    expect(await state.apply(purge(1, 4))).toMatchObject({ removedCount: 2, done: true })
    const left = (await contentOf(state.stores.current())).map(({ key }) => key.toString('hex'))
    expect(left.filter((key) => !key.startsWith('01'))).toEqual([])
    expect(state.reader.usage(1)).toMatchObject({ events: 0, diskBytes: 0 })
  })
})

describe('the event quota', () => {
  test('applies to 24 hours from the first event, and then starts over', async () => {
    await state.apply(setLimits(0, { eventsPerDay: 2 }))
    const at = (timeMs: number) => state.apply(publish('t', '1', { timeMs }))
    expect(await at(1000)).toMatchObject({ ok: true })
    expect(await at(2000)).toMatchObject({ ok: true })
    expect(await at(3000)).toEqual(limitExceeded(2, 2))
    expect(state.reader.usage(0).events).toBe(2)
    expect(await at(999 + EVENT_QUOTA_WINDOW_MS)).toEqual(limitExceeded(2, 2))
    expect(state.reader.usage(0, 1000 + EVENT_QUOTA_WINDOW_MS).events).toBe(0)
    expect(await at(1000 + EVENT_QUOTA_WINDOW_MS)).toMatchObject({ ok: true })
    expect(state.reader.usage(0).events).toBe(1)
  })

  test('rejects everything with a limit of zero, and a higher limit takes effect immediately', async () => {
    await state.apply(setLimits(0, { eventsPerDay: 0 }))
    expect(await state.apply(publish('t', '1'))).toEqual(limitExceeded(0, 0))
    await state.apply(setLimits(0, { eventsPerDay: 1 }))
    expect(await state.apply(publish('t', '1'))).toMatchObject({ ok: true })
    expect(await state.apply(publish('t', '1'))).toEqual(limitExceeded(1, 1))
  })
})
