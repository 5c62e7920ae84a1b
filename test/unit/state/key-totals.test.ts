// The number of keys of a database is exact, and neither it nor a random key takes more reads in a larger database.
import { openCacheState } from '../../../src/cache/cache-state.ts'
import { pickKey } from '../../../src/services/values/random-key.ts'
import { encodeHead, isPage, ownExpiryOf } from '../../../src/state/collection-records.ts'
import type { Command, OperationCommand, Space } from '../../../src/state/commands/commands.ts'
import { databaseOfKey, storedKeyOf, storedPrefixesOf } from '../../../src/state/database-keys.ts'
import type { Database } from '../../../src/state/database-keys.ts'
import type { StateMachine } from '../../../src/state/state-machine.ts'
import type { Lists } from '../../../src/state/state-reader.ts'
import { DATA_KEY_OFFSET, PREFIXES, keyCountKey } from '../../../src/storage/keyspace.ts'
import type { OrderedStore, StoreIterator } from '../../../src/storage/ordered-store.ts'
import { decodeRecord } from '../../../src/storage/record.ts'
import { replaceMethod } from '../../sim/replace-method.ts'
import { runCount } from '../../support/run-count.ts'
import { SeededRandom } from '../../support/seeded-random.ts'
import { StateDriver, contentOf, del, entriesOf, set } from './state-fixtures.ts'

const ALL = Buffer.alloc(0)
const ALLOW_FIELD_TTLS: Command = { type: 'field-ttls.allow', timeMs: 1_000 }
const times = <Item>(count: number, make: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at))

/** Reads every record. */
async function walk({ loaded }: StateMachine, { number, space }: Database, nowMs: number) {
  const found = { keyCount: 0, count: 0, sumMs: 0 }
  for (const { key, value } of await contentOf(loaded.store)) {
    if (key[0] !== PREFIXES[space] || isPage(key)) continue
    const record = decodeRecord(key, value)
    if (databaseOfKey(space, key.subarray(DATA_KEY_OFFSET)).number !== number) continue
    if (record.expiresAtMs !== 0 && record.expiresAtMs <= nowMs) continue
    found.keyCount += 1
    if (ownExpiryOf(record) === 0) continue
    found.count += 1
    found.sumMs += ownExpiryOf(record) - nowMs
  }
  return found
}

async function sizeOf(lists: Lists, database: Database, nowMs: number): Promise<number> {
  const counts = storedPrefixesOf(database, ALL).map((prefix) => lists.count(database.space, 0, prefix, nowMs))
  return (await Promise.all(counts)).reduce((sum, count) => sum + count)
}

async function expectExact(machine: StateMachine, database: Database, nowMs: number): Promise<void> {
  const { reader } = machine
  const found = { keyCount: await sizeOf(reader, database, nowMs), ...(await reader.ttls(database, 0, nowMs)) }
  expect(found).toEqual(await walk(machine, database, nowMs))
}

function randomCommand(random: SeededRandom, space: Space, timeMs: number): Command {
  const one = <Item>(...items: Item[]): Item => items[random.int(items.length)]!
  const whole = { timeMs, tenantId: 0 }
  const database = () => ({ space, number: one(0, 1, 15) })
  const anyKey = (): Buffer => storedKeyOf(database(), Buffer.from(one('a', 'b', 'c', 'd', '', '\xff'), 'latin1'))
  const ttlMs = (): number => one(0, 1 + random.int(200))
  const operation = (): OperationCommand => {
    const target = { ...whole, space, key: anyKey() }
    return one<OperationCommand>(
      { type: 'kv.set', ...target, value: Buffer.from('text'), ttlMs: ttlMs() },
      { type: 'kv.set', ...target, value: Buffer.from('1'), ttlMs: ttlMs() },
      { type: 'kv.expire', ...target, ttlMs: ttlMs() },
      { type: 'kv.delete', ...target },
      // It fails on text, which undoes its transaction.
      { type: 'kv.bump', ...target, ttlMs: 0, delta: 1n, min: null },
    )
  }
  const fieldTimes = { firstMs: timeMs + 5, lastMs: one(0, timeMs + 5 + random.int(100)) }
  const hash = encodeHead({ type: 'hash', memberCount: 2, id: null, pagesBytes: 0, content: ALL, fieldTimes })
  const head = { ...whole, space, key: anyKey(), value: hash, isCollection: true, expiresAtMs: one(0, timeMs + 60) }
  return one<Command>(
    operation(),
    operation(),
    { type: 'txn', ...whole, compare: [], then: times(4, operation), else: [] },
    {
      type: 'txn',
      ...whole,
      compare: [],
      then: [{ type: 'kv.put', ...head, keepsPages: false, isFree: false }],
      else: [],
    },
    { type: 'expiry.sweep', ...whole, countMax: 1 },
    { type: 'kv.delete-range', ...whole, space, prefix: one(...storedPrefixesOf(database(), ALL)), countMax: 2 },
  )
}

/** Applies commands like a release that keeps no notes. */
async function withoutNotes(state: StateDriver, ...commands: Command[]): Promise<StateDriver> {
  Object.assign(state.machine.loaded, { notedCounts: null })
  await state.applyAll(...commands)
  return StateDriver.open(state.stores)
}

const SEEDS = times(runCount(40), (at) => at + 1)

test.each(SEEDS)(
  'the counts equal a walk after random commands, restarts and rollbacks, also in snapshots: seed %i',
  async (seed) => {
    const random = new SeededRandom(seed)
    let state = await StateDriver.open()
    await state.apply(ALLOW_FIELD_TTLS)
    for (let nowMs = 1_000; nowMs < 3_000; nowMs += 10) {
      const space = random.int(4) === 0 ? 'cache' : 'value'
      const database = { space, number: [0, 1, 15][random.int(3)]! } as const
      const [frozen, before] = [state.reader.freeze(space, 0), await walk(state.machine, database, nowMs)]
      await state.applyAll(...times(1 + random.int(3), () => randomCommand(random, space, nowMs)))
      if (random.int(2) === 0) expect(await sizeOf(frozen, database, nowMs)).toBe(before.keyCount)
      await frozen.close()
      await expectExact(state.machine, database, nowMs + random.int(50))
      if (random.int(20) === 0) state = await StateDriver.open(state.stores)
      if (random.int(40) === 0) state = await withoutNotes(state, randomCommand(random, space, nowMs))
    }
  },
)

async function openCaches() {
  const open = async () => openCacheState((await StateDriver.open()).machine, 1e6)
  const [primary, copy] = [await open(), await open()]
  const apply = async (command: Command): Promise<void> => {
    await primary.machine.apply(entriesOf([command], primary.machine.appliedIndex + 1))
    await copy.machine.absorb(primary.stores.lastOps)
  }
  await apply(ALLOW_FIELD_TTLS)
  return { primary: primary.machine, copy: copy.machine, apply }
}

test.each(SEEDS)('the same holds for the cache in memory and for its copy: seed %i', async (seed) => {
  const random = new SeededRandom(seed)
  const { apply, copy, primary } = await openCaches()
  for (let nowMs = 1_000; nowMs < 3_000; nowMs += 10) {
    await apply(randomCommand(random, 'cache', nowMs))
    const database = { space: 'cache', number: [0, 1, 15][random.int(3)]! } as const
    for (const machine of [primary, copy]) await expectExact(machine, database, nowMs + random.int(50))
    if (random.int(40) === 0) await copy.reload()
  }
})

test('a copy of the cache neither counts nor lists an expired key that the primary has not removed yet', async () => {
  const { apply, copy } = await openCaches()
  await apply(set('gone', '', { space: 'cache', expiresAtMs: 2_000 }))
  const found = (prefix: Buffer, nowMs: number) =>
    Promise.all([
      copy.reader.count('cache', 0, prefix, nowMs),
      copy.reader.listKeys({ space: 'cache', tenantId: 0, prefix, offset: 0, limit: 9 }, nowMs),
    ])
  for (const prefix of [ALL, Buffer.from('g')]) {
    expect(await found(prefix, 1_999)).toEqual([1, [Buffer.from('gone')]])
    expect(await found(prefix, 2_000)).toEqual([0, []])
  }
})

test.each([false, true])('a count is exact while a batch is written, which the store shows: %s', async (isShown) => {
  const state = await StateDriver.open()
  await state.applyAll(set('old', '', { expiresAtMs: 2_000 }), set('kept', ''))
  const store = state.stores.current()
  const counts: number[] = []
  const count = async () => counts.push(await state.reader.count('value', 0, ALL, 2_000))
  replaceMethod(store, 'batch', (original) => async (...args) => {
    if (!isShown) await count()
    await original.call(store, ...args)
    if (isShown) await count()
  })
  await state.applyAll(del('old'), set('a', ''), set('b', ''))
  await count()
  expect(counts).toEqual([isShown ? 3 : 1, 3])
})

/** Counts the records that are read from now on. */
function watchReads(store: OrderedStore): { count: number } {
  const reads = { count: 0 }
  const watched = (iterator: StoreIterator): StoreIterator => ({
    next: (...bounds) => iterator.next(...bounds).then((found) => ((reads.count += found.length), found)),
    skip: (countMax) => iterator.skip(countMax).then((found) => ((reads.count += found), found)),
    close: () => iterator.close(),
  })
  replaceMethod(store, 'get', (original) => (key) => ((reads.count += 1), original.call(store, key)))
  replaceMethod(store, 'iterate', (original) => (range) => watched(original.call(store, range)))
  replaceMethod(store, 'snapshot', (original) => () => {
    const snapshot = original.call(store)
    return { ...snapshot, iterate: (range) => watched(snapshot.iterate(range)) }
  })
  return reads
}

async function filled(names: readonly string[]): Promise<StateDriver> {
  return withoutNotes(await StateDriver.open(), ...names.map((name) => set(name, '', { expiresAtMs: 9_000 })))
}

test.each(['has written them', 'has counted them'])('after a restart, no key is read if the node %s', async (how) => {
  const names = times(100, (at) => `user:${at}`)
  const state = how === 'has counted them' ? await filled(names) : await StateDriver.open()
  if (how === 'has counted them') await state.reader.count('value', 0, ALL, 2_000)
  else await state.applyAll(...names.map((name) => set(name, '')))
  await state.apply(set('new', ''))
  const restarted = await StateDriver.open(state.stores)
  const reads = watchReads(state.stores.current())
  expect([await restarted.reader.count('value', 0, ALL, 2_000), reads.count]).toEqual([101, 0])
})

const VALUES: Database = { space: 'value', number: 0 }
const USERS = times(2_500, (at) => `user:${at}`)

async function expectNoKeyRead(state: StateDriver, keyCount: number): Promise<void> {
  const reads = watchReads(state.stores.current())
  expect([await sizeOf(state.reader, VALUES, 2_000), reads.count]).toEqual([keyCount, 0])
  await expectExact(state.machine, VALUES, 2_000)
}

test.each(['a snapshot', 'a restore', 'a restore with a log'])('no key is read after %s', async (how) => {
  const [source, target] = [await filled(USERS.slice(0, 100)), await StateDriver.open()]
  const [snapshot, incoming] = [await source.machine.openSnapshot(), await target.machine.beginInstall()]
  await incoming.receive(snapshot.chunks(1_000))
  await snapshot.close()
  const metaAt = (index: number) => ({ index, term: 1, membership: { members: [] } })
  if (how === 'a restore') await incoming.commitRestored(metaAt(500), 1_000, ALL)
  else await incoming.commit(metaAt(snapshot.index))
  await target.applyAll(set('new', ''), set('newer', ''), del('user:0'))
  if (how === 'a restore with a log') await target.machine.skipTo(metaAt(500), 1_000, ALL)
  await expectNoKeyRead(await StateDriver.open(target.stores), 101)
})

test('after each run of an earlier release, the keys are counted once in the background, beside writes', async () => {
  let [state, keyCount] = [await filled(USERS), USERS.length]
  for (const _ of ['upgrade', 'second upgrade']) {
    const counted = state.reader.countMissing(async () => void (await state.apply(set(`a${(keyCount += 1)}`, ''))))
    expect(state.reader.isBeingCounted(VALUES, 0)).toBe(true)
    await counted
    state = await StateDriver.open(state.stores)
    const reads = watchReads(state.stores.current())
    await state.reader.countMissing(async () => {})
    expect(reads.count).toBeLessThan(100)
    await expectNoKeyRead(state, keyCount)
    state = await withoutNotes(state, set(`b${(keyCount += 1)}`, ''))
  }
})

test('the count in the background does not rest while a request waits for it', async () => {
  const { reader } = await filled(USERS)
  const rested = Promise.withResolvers<void>()
  const counted = reader.countMissing(() => rested.promise)
  expect(await reader.count('value', 0, ALL, 2_000)).toBe(USERS.length)
  rested.resolve()
  await counted
})

test.each([null, 16])('the keys are counted again if the note %s is damaged', async (section) => {
  const state = await StateDriver.open()
  await state.applyAll(set('a', ''), set('b', ''))
  const [store, key] = [state.stores.current(), keyCountKey(section)]
  await store.batch([{ type: 'put', key, value: store.get(key)!.subarray(0, -1) }], { sync: true })
  const restarted = await StateDriver.open(state.stores)
  await restarted.apply(set('c', ''))
  expect(await restarted.reader.count('value', 0, ALL, 2_000)).toBe(3)
})

const pick = (state: StateDriver, random: SeededRandom, count: number) =>
  pickKey(state.reader, { space: 'value', tenantId: 0, prefix: ALL, count }, random, 2_000)

test.each([1_000, 8_000])('after the first count, few of %i keys are read', async (keyCount) => {
  const state = await filled(times(keyCount, (at) => `user:${at}`))
  const reads = watchReads(state.stores.current())
  const count = (signal?: AbortSignal) => state.reader.count('value', 0, ALL, 2_000, signal)
  const client = new AbortController()
  const abandoned = count(client.signal)
  client.abort(new Error('gone'))
  await expect(abandoned).rejects.toThrow('gone')
  expect([...(await Promise.all([count(), count()])), reads.count]).toEqual([keyCount, keyCount, keyCount])

  await state.applyAll(set('new', ''), set('expired', '', { expiresAtMs: 1_500 }))
  reads.count = 0
  expect(await count()).toBe(keyCount + 1)
  const ttls = await state.reader.ttls({ space: 'value', number: 0 }, 0, 2_000)
  expect([ttls, reads.count]).toEqual([{ count: keyCount, sumMs: 7_000 * keyCount }, 4])

  const random = new SeededRandom(1)
  for (let draw = 0; draw < 20; draw += 1) {
    reads.count = 0
    expect(String(await pick(state, random, keyCount + 1))).toMatch(/^(user:\d+|new)$/)
    expect(reads.count).toBeLessThan(400)
  }
})

test('every key can be picked', async () => {
  const names = ['k', 'm', 'z', ...times(130, (at) => `k${at}`)]
  const [state, random, left] = [await filled(names), new SeededRandom(1), new Set(names)]
  for (let draw = 0; draw < 50_000 && left.size > 0; draw += 1)
    left.delete(String(await pick(state, random, names.length)))
  expect([...left]).toEqual([])
})

test.each([1, 100])('%i keys with a rare prefix do not dominate a sample', async (rareCount) => {
  const names = [...times(rareCount, (at) => `config${at}`), ...times(8_000, (at) => `user:${at}`)]
  const [state, random] = [await filled(names), new SeededRandom(1)]
  const drawn: string[] = []
  while (drawn.length < 200) drawn.push(String(await pick(state, random, names.length)))
  expect(new Set(drawn).size).toBeGreaterThan(190)
  expect(drawn.filter((name) => name.startsWith('config')).length).toBeLessThan(12)
})
