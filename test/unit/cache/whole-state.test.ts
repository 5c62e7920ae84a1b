// A backup contains the cache in memory. It can be taken while the replicated state still has entries that were moved there.
import { openCacheState, openWholeSnapshot } from '../../../src/cache/cache-state.ts'
import { wholeState } from '../../../src/cache/whole-state.ts'
import { PREFIXES } from '../../../src/storage/keyspace.ts'
import { StateDriver, del, entriesOf, set } from '../state/state-fixtures.ts'

const MEMORY_BYTES_MAX = 1_000_000
const TIME_MS = 2_000

test('a backup during the move into memory contains each entry once, as it is in memory', async () => {
  const state = await StateDriver.open()
  for (let at = 0; at < 50; at += 1) {
    await state.applyAll(
      set(`value${at}`, 'v', { expiresAtMs: 60_000 }),
      set(`entry${at}`, 'old', { space: 'cache', expiresAtMs: 50_000 + at, evict: at % 2 === 0 }),
    )
  }
  const { machine, residence, storedCache } = await openCacheState(state.machine, MEMORY_BYTES_MAX)
  await machine.restart({ index: 1_000_000, term: 1, timeMs: TIME_MS }, (copy) =>
    storedCache.copyTo(copy, MEMORY_BYTES_MAX),
  )
  residence.isInMemory = true
  const deletions = Array.from({ length: 45 }, (_, at) => del(`entry${at}`, { space: 'cache' }))
  await machine.apply(entriesOf([...deletions, set('entry49', 'new', { space: 'cache' })], machine.appliedIndex + 1))

  const restored = await StateDriver.open()
  const incoming = await restored.machine.beginInstall()
  const snapshot = await openWholeSnapshot(
    state.machine,
    { machine, residence },
    async () => {},
    async () => {},
  )
  for await (const chunk of snapshot.chunks(1_000)) await incoming.write(Buffer.from(chunk))
  await snapshot.close()
  await incoming.verify()
  await incoming.commitConverted(undefined)

  const { reader } = restored.machine
  expect(await reader.count('cache', 0, Buffer.alloc(0), TIME_MS)).toBe(5)
  expect(await reader.count('value', 0, Buffer.alloc(0), TIME_MS)).toBe(50)
  expect(reader.get('cache', 0, Buffer.from('entry49'), TIME_MS)?.value.toString()).toBe('new')
  expect(reader.usage(0)).toEqual({ ...state.machine.reader.usage(0), evictions: 0 })
  for (let at = 45; at < 50; at += 1) await restored.apply(del(`entry${at}`, { space: 'cache' }))
  expect(reader.usage(0).memoryBytes).toBe(0)
})

test('a backup does not read the TTLs of the values before it begins', async () => {
  const state = await StateDriver.open()
  await state.applyAll(set('value', 'v', { expiresAtMs: 60_000 }))
  const { machine } = await openCacheState(state.machine, MEMORY_BYTES_MAX)
  const values = state.machine.loaded.store.snapshot()
  const iterate = values.iterate.bind(values)
  const prefixes: unknown[] = []
  values.iterate = (range) => (prefixes.push(range.start[0]), iterate(range))

  const whole = await wholeState(values, machine.loaded.store.snapshot(), new Set())
  expect(prefixes).toContain(PREFIXES.cache)
  expect(prefixes).not.toContain(PREFIXES.expiry)
  const snapshot = await state.machine.openSnapshot(whole)
  await (await (await StateDriver.open()).machine.beginInstall()).receive(snapshot.chunks(1_000))
  await snapshot.close()
})
