import { readFile, readdir, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { must } from '../../../../src/base/assert.ts'
import type { InsiError } from '../../../../src/base/errors.ts'
import { silentLog } from '../../../../src/base/log.ts'
import type { Replicator } from '../../../../src/peers/replicator.ts'
import { Scrubber } from '../../../../src/services/maintenance/scrubber.ts'
import type { DiskRoom } from '../../../../src/storage/disk-space.ts'
import { PREFIXES, dataKey } from '../../../../src/storage/keyspace.ts'
import { ReplaceableLevelStore } from '../../../../src/storage/leveldb/replaceable-level-store.ts'
import { eventually } from '../../../support/eventually.ts'
import { SeededRandom } from '../../../support/seeded-random.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'
import { StateDriver, del, set, temporaryDirectory } from '../../state/state-fixtures.ts'

let directory: Awaited<ReturnType<typeof temporaryDirectory>>
let state: StateDriver
let clock: VirtualClock
let scrubber: Scrubber
let damage: InsiError | null
let diskRoom: DiskRoom
beforeEach(async () => {
  directory = await temporaryDirectory()
  state = await StateDriver.open(await ReplaceableLevelStore.open(directory.path))
  await state.applyAll(...Array.from({ length: 900 }, (_, at) => set(`key-${at}`, `value-${at}`.repeat(30))))
  await state.machine.sync()
  clock = new VirtualClock()
  damage = null
  diskRoom = 'ample'
  const onDamage = (error: InsiError): void => void (damage = error)
  scrubber = new Scrubber({
    clock,
    random: new SeededRandom(1),
    log: silentLog,
    source: state.machine,
    reader: state.reader,
    replicator: { status: () => ({ diskRoom }) } as Replicator,
    onDamage,
  })
  scrubber.start()
})
afterEach(async () => {
  await scrubber.stop()
  await state.machine.close()
  await directory.remove()
})

/** Advances the clock by `stepMs` at a time until `isReached` returns true. */
const runUntil = (what: string, isReached: () => boolean, stepMs = 60_000): Promise<unknown> =>
  eventually(
    what,
    () => {
      if (isReached()) return true
      clock.advance(stepMs)
      return undefined
    },
    { pollMs: 1 },
  )

test('an intact state passes every round', async () => {
  await runUntil('the first round is complete', () => scrubber.status.completedAtMs !== null)
  const { checkedBytes, completedAtMs } = scrubber.status
  expect(checkedBytes.files).toBeGreaterThan(10_000)
  expect(checkedBytes.records).toBeGreaterThan(200_000)
  await runUntil('the second round is complete', () => scrubber.status.completedAtMs !== completedAtMs)
  expect(damage).toBeNull()
})

test('a table that is damaged while the node is running is detected and named', async () => {
  const generation = path.join(directory.path, 'generation-000001')
  const table = must(
    (await readdir(generation)).find((name) => name.endsWith('.ldb')),
    'there is a table',
  )
  const bytes = await readFile(path.join(generation, table))
  bytes[100] = must(bytes[100], 'the table is longer') ^ 1
  await writeFile(path.join(generation, table), bytes)
  await runUntil('the damage is found', () => damage !== null)
  expect(damage).toMatchObject({ code: 'STATE_CORRUPT', message: expect.stringContaining(table) })
})

test('a missing record is detected even if all tables are intact', async () => {
  await state.stores
    .current()
    .batch([{ type: 'del', key: dataKey(PREFIXES.value, 0, Buffer.from('key-7')) }], { sync: true })
  await runUntil('the damage is found', () => damage !== null)
  expect(damage).toMatchObject({ code: 'STATE_CORRUPT' })
})

test('the store does not have to keep overwritten data for the check while the disk is almost full', async () => {
  const store = state.stores.current()
  await runUntil('the records are being read', () => store.hasLongReads)
  diskRoom = 'short'
  await runUntil('the check is interrupted', () => scrubber.status.part === 'waiting', 10)
  expect(store.hasLongReads).toBe(false)
  expect(scrubber.status.completedAtMs).toBeNull()
  diskRoom = 'ample'
  await runUntil('a later round is complete', () => scrubber.status.completedAtMs !== null)
})

test('the check hurries if much has been deleted, because the space only comes back afterward', async () => {
  const large = Array.from({ length: 64 }, (_, at) => `large-${at}`)
  for (const key of large) await state.apply(set(key, 'x'.repeat(256 * 1024)))
  const store = state.stores.current()
  await runUntil('the records are being read', () => store.hasLongReads)
  await state.applyAll(...large.map((key) => del(key)))
  const pausesMs: number[] = []
  const after = clock.after.bind(clock)
  clock.after = (delayMs, ...rest) => (pausesMs.push(delayMs), after(delayMs, ...rest))
  await runUntil('the round is complete', () => scrubber.status.completedAtMs !== null, 100)
  const totalMs = pausesMs.filter((delayMs) => delayMs < 1_000).reduce((sum, delayMs) => sum + delayMs)
  // At the usual speed, these 16 MiB take 4 s.
  expect(totalMs).toBeLessThan(2_000)
})
