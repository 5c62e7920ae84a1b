// Replicas use different batches, restart at different times and store their state differently. This must not affect the result.
import * as fc from 'fast-check'
import type { Entry } from '../../../src/raft/types.ts'
import { COMMAND_VERSION, encodeCommand } from '../../../src/state/commands/command-codec.ts'
import type { Command, DirectCommand, OperationCommand, TenantLimits } from '../../../src/state/commands/commands.ts'
import { ContentAudit, STATE_HASH_INTERVAL } from '../../../src/state/state-hash.ts'
import { salvageState } from '../../../src/state/salvage/salvage.ts'
import type { UpdateChange, UpdateCondition } from '../../../src/state/commands/update-codec.ts'
import { StateMachine } from '../../../src/state/state-machine.ts'
import { APPLIED_KEY, decodeAppliedPoint } from '../../../src/state/meta-records.ts'
import { PREFIXES, evictionKey, expiryKey, storeKeyOfEviction, tenantIdOfKey } from '../../../src/storage/keyspace.ts'
import { decodeRecord } from '../../../src/storage/record.ts'
import type { ReplaceableStore } from '../../../src/storage/ordered-store.ts'
import { ReplaceableLevelStore } from '../../../src/storage/leveldb/replaceable-level-store.ts'
import { ReplaceableMemoryStore } from '../../support/memory/replaceable-memory-store.ts'
import { eventually } from '../../support/eventually.ts'
import { auditCommands } from './apply/audit-commands.ts'
import { keyCommands } from './apply/key-commands.ts'
import { START_MS, expectResultSizes, repeatedRequest } from './apply/repeated-requests.ts'
import { UNLIMITED, contentOf, dumpOf, recountUsage, reopenLevel, temporaryDirectory } from './state-fixtures.ts'
import { runCount } from '../../support/run-count.ts'

const TENANT_ID_MAX = 4
/** Number of batches between two recounts. */
const CONSISTENCY_CHECK_INTERVAL = 10
const tenantId = fc.integer({ min: 0, max: TENANT_ID_MAX })
const keyUuid = fc.constantFrom('u1', 'u2', 'u3', 'u4', 'u5')
const key = fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f', 'g', 'longer-key', '').map((text) => Buffer.from(text))
const value = fc
  .constantFrom('', '1', '12', '-7', 'text', '9223372036854775807', 'x'.repeat(40))
  .map((text) => Buffer.from(text))
/** Relative to the time of the entry. See numbered(). */
const timeMs = fc.integer({ min: 0, max: 20 })
const ttlMs = fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 150 }))
const space = fc.constantFrom('value' as const, 'cache' as const)
const limit = fc.option(fc.integer({ min: 0, max: 120 }), { nil: null })
const target = { timeMs, space, tenantId, key }

const evict = fc.boolean()
const publish = fc.record({
  type: fc.constant('event.publish' as const),
  timeMs,
  tenantId,
  topic: fc.constantFrom('', 't', 'topic'),
  data: fc.constantFrom('1', 'x'.repeat(300)).map((text) => Buffer.from(text)),
  retainMs: fc.integer({ min: 0, max: 300 }),
  retainSizeBytes: fc.integer({ min: 0, max: 2000 }),
})
const condition: fc.Arbitrary<UpdateCondition> = fc.oneof(
  fc
    .constantFrom('exists' as const, 'missing' as const, 'permanent' as const, 'temporary' as const, 'later' as const)
    .map((type) => ({ type })),
  fc.record({ type: fc.constant('equal' as const), value }),
)
const change: fc.Arbitrary<UpdateChange> = fc.oneof(
  fc.constantFrom('none' as const, 'delete' as const).map((type) => ({ type })),
  fc.record({ type: fc.constantFrom('set' as const, 'append' as const, 'add' as const), value }),
  fc.record({ type: fc.constant('splice' as const), offset: fc.nat({ max: 50 }), value }),
)
const operation: fc.Arbitrary<OperationCommand> = fc.oneof(
  { weight: 6, arbitrary: fc.record({ type: fc.constant('kv.set' as const), ...target, value, ttlMs, evict }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('kv.setnx' as const), ...target, value, ttlMs, evict }) },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant('kv.cas-revision' as const),
      ...target,
      revision: fc.constantFrom(0, 0, 1, 5),
      newValue: value,
      ttlMs,
      evict,
    }),
  },
  { weight: 2, arbitrary: fc.record({ type: fc.constantFrom('kv.get' as const, 'kv.delete' as const), ...target }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('kv.expire' as const), ...target, ttlMs }) },
  { weight: 2, arbitrary: publish },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant('kv.set' as const),
      ...target,
      value,
      ttlMs,
      evict,
      keepsTtl: fc.constant(true as const),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      type: fc.constant('kv.update' as const),
      ...target,
      evict,
      conditions: fc.array(condition, { maxLength: 1 }),
      change,
      expiry: fc.record({ type: fc.constantFrom('keep' as const, 'after' as const), ms: ttlMs }),
      withValue: fc.boolean(),
      valueBytesMax: fc.constant(60),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant('kv.copy' as const),
      ...target,
      evict,
      target: key,
      isMove: fc.boolean(),
      isNew: fc.boolean(),
    }),
  },
)
const compare = fc.oneof(
  fc.record({ type: fc.constant('value' as const), space, key, value }),
  fc.record({ type: fc.constantFrom('exists' as const, 'missing' as const), space, key }),
  fc.record({ type: fc.constant('revision' as const), space, key, revision: fc.nat({ max: 100 }) }),
  fc.record({ type: fc.constantFrom('less' as const, 'greater' as const), space, key, bound: fc.bigInt(-9n, 9n) }),
)
const operations = fc.array(operation, { maxLength: 4 })
const memberId = fc.constantFrom('n1', 'n2', 'n3')

const command: fc.Arbitrary<DirectCommand> = fc.oneof(
  { weight: 8, arbitrary: operation },
  {
    weight: 4,
    arbitrary: fc
      .record({
        type: fc.constant('txn' as const),
        timeMs,
        tenantId,
        compare: fc.array(compare, { maxLength: 2 }),
        then: operations,
        else: operations,
      })
      .map((txn) => ({ ...txn, then: ofTenant(txn.then, txn.tenantId), else: ofTenant(txn.else, txn.tenantId) })),
  },
  {
    weight: 2,
    arbitrary: fc
      .record({ type: fc.constant('batch' as const), timeMs, tenantId, commands: operations })
      .map((batch) => ({ ...batch, commands: ofTenant(batch.commands, batch.tenantId) })),
  },
  {
    weight: 3,
    arbitrary: fc
      .record({
        type: fc.constant('guarded' as const),
        timeMs,
        tenantId,
        compare: fc.array(compare, { maxLength: 1 }),
        commands: operations,
        isAtomic: fc.boolean(),
      })
      .map((guarded) => ({ ...guarded, commands: ofTenant(guarded.commands, guarded.tenantId) })),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      type: fc.constant('kv.delete-range' as const),
      timeMs,
      space,
      tenantId,
      prefix: fc.constantFrom('', 'a', 'longer').map((text) => Buffer.from(text)),
      countMax: fc.integer({ min: 1, max: 4 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ type: fc.constant('subscription.acquire' as const), timeMs, tenantId, memberId }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      type: fc.constant('subscription.release' as const),
      timeMs,
      tenantId,
      memberId,
      count: fc.integer({ min: 1, max: 2 }),
      epoch: fc.nat({ max: 2 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      type: fc.constant('subscription.report' as const),
      timeMs,
      memberId,
      counts: fc.array(fc.tuple(tenantId, fc.nat({ max: 3 })), { maxLength: 3 }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('subscription.shake' as const), timeMs, tenantId }) },
  {
    weight: 1,
    arbitrary: fc.record({
      type: fc.constant('event.sweep' as const),
      timeMs,
      tenantId,
      retainMs: fc.nat({ max: 300 }),
      countMax: fc.integer({ min: 1, max: 3 }),
    }),
  },
  { weight: 6, arbitrary: fc.record({ type: fc.constant('kv.set' as const), ...target, value, ttlMs }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('kv.setnx' as const), ...target, value, ttlMs }) },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant('kv.cas' as const),
      ...target,
      oldValue: value,
      newValue: value,
      ttlMs,
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant('kv.bump' as const),
      ...target,
      ttlMs,
      delta: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
      min: fc.option(fc.constant(0n), { nil: null }),
    }),
  },
  { weight: 2, arbitrary: fc.record({ type: fc.constantFrom('kv.get' as const, 'kv.delete' as const), ...target }) },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant('entity.create' as const),
      timeMs,
      keyUuid,
      scopeUuid: keyUuid,
      name: fc.string({ maxLength: 5 }),
      tokenDigest: fc.constant(Buffer.alloc(32, 7)),
      limits: fc.record({
        ...Object.fromEntries(Object.keys(UNLIMITED).map((member) => [member, fc.constant(null)])),
        diskBytes: limit,
        memoryBytes: limit,
        eventsPerDay: limit,
        subscribers: fc.nat({ max: 5 }),
      }) as fc.Arbitrary<TenantLimits>,
    }),
  },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('entity.delete' as const), timeMs, keyUuid }) },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant('expiry.sweep' as const),
      timeMs,
      tenantId,
      countMax: fc.integer({ min: 1, max: 40 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      type: fc.constant('entity.purge' as const),
      timeMs,
      tenantId,
      countMax: fc.integer({ min: 1, max: 5 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      type: fc.constant('limits.set' as const),
      timeMs,
      tenantId,
      limits: fc.record({ diskBytes: limit, memoryBytes: limit }, { requiredKeys: [] }),
    }),
  },
  { weight: 4, arbitrary: keyCommands({ timeMs, tenantId, keyUuid }) },
)

const ofTenant = (all: readonly OperationCommand[], id: number): OperationCommand[] =>
  all.map((one) => ({ ...one, tenantId: id }))

const repeated = repeatedRequest(command)

const asAliases: fc.Arbitrary<Command> = fc
  .record({ keyUuid, command: fc.oneof(command, repeated) })
  .map(({ keyUuid: alias, command: one }) => ({ type: 'key.act', timeMs: one.timeMs, keyUuid: alias, command: one }))

/** Not from a newer release, because a state machine stops at such commands. */
const garbage = fc.uint8Array({ maxLength: 40 }).filter(([version = 0]) => version <= COMMAND_VERSION)

type Content = { readonly command: Command } | Pick<Entry, 'kind' | 'data'>
const content: fc.Arbitrary<Content> = fc.oneof(
  { weight: 30, arbitrary: command.map((one): Content => ({ command: one })) },
  { weight: 3, arbitrary: asAliases.map((one): Content => ({ command: one })) },
  { weight: 8, arbitrary: repeated.map((one): Content => ({ command: one })) },
  {
    weight: 8,
    arbitrary: auditCommands({ command, timeMs, tenantId, startMs: START_MS }).map((one): Content => ({
      command: one,
    })),
  },
  { weight: 1, arbitrary: garbage.map((data): Content => ({ kind: 'command', data })) },
  { weight: 1, arbitrary: fc.constant<Content>({ kind: 'noop', data: new Uint8Array() }) },
)

interface Run {
  readonly batchSizes: readonly number[]
  /** The batches after which the process restarts. */
  readonly restarts: readonly boolean[]
  readonly medium: 'memory' | 'level'
}

const run = (medium: Run['medium']): fc.Arbitrary<Run> =>
  fc.record({
    batchSizes: fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1, maxLength: 10 }),
    restarts: fc.array(fc.boolean(), { minLength: 1, maxLength: 10 }),
    medium: fc.constant(medium),
  })

interface Outcome {
  readonly results: unknown[]
  readonly hashes: (number | undefined)[]
  readonly dump: string[]
}

async function execute(entries: readonly Entry[], { batchSizes, restarts, medium }: Run): Promise<Outcome> {
  const directory = await temporaryDirectory()
  let stores: ReplaceableStore =
    medium === 'level' ? await ReplaceableLevelStore.open(directory.path) : new ReplaceableMemoryStore()
  let machine = await StateMachine.open(stores)
  const results: unknown[] = []
  const hashes: (number | undefined)[] = []
  for (let at = 0, batch = 0; at < entries.length; batch += 1) {
    const size = batchSizes[batch % batchSizes.length]!
    const batchEntries = entries.slice(at, at + size)
    results.push(...(await machine.apply(batchEntries)))
    at += size
    for (const { index } of batchEntries) {
      if (index % STATE_HASH_INTERVAL === 0) hashes.push(machine.hashAt(index))
    }
    if (batch % CONSISTENCY_CHECK_INTERVAL === 0) await assertConsistent(machine, stores)
    if (restarts[batch % restarts.length]! && medium === 'memory') {
      stores = (stores as ReplaceableMemoryStore).crash(Number.POSITIVE_INFINITY)
      machine = await StateMachine.open(stores)
    } else if (restarts[batch % restarts.length]! && batch % 5 === 0) {
      stores = await reopenLevel(stores, directory.path)
      machine = await StateMachine.open(stores)
    }
  }
  await assertConsistent(machine, stores)
  const dump = await dumpOf(stores.current())
  await machine.close()
  await directory.remove()
  return { results, hashes, dump }
}

/** Checks usage and cache counts against a recount, indexes and windows against the stored data, and the content sum against a scan. */
async function assertConsistent(machine: StateMachine, stores: ReplaceableStore): Promise<void> {
  const recount = await recountUsage(stores.current())
  for (let id = 0; id <= TENANT_ID_MAX + 5; id += 1) {
    const { diskBytes, memoryBytes } = machine.reader.usage(id)
    expect([id, diskBytes, memoryBytes]).toEqual([id, ...(recount.get(id) ?? [0, 0])])
  }
  await assertIndexes(machine, stores)
  const audit = new ContentAudit()
  for (const record of await contentOf(stores.current())) audit.add(record)
  expect(audit.sum).toBe(decodeAppliedPoint(stores.current().get(APPLIED_KEY)!).contentSum)
}

async function assertIndexes({ reader }: StateMachine, stores: ReplaceableStore): Promise<void> {
  const content = await contentOf(stores.current())
  const expiring: string[] = []
  const events = new Map<number, number[]>()
  const under = (prefix: number): Buffer[] => content.map((entry) => entry.key).filter((one) => one[0] === prefix)
  for (const { key: storeKey, value: bytes } of content) {
    if (storeKey[0] === PREFIXES.value || storeKey[0] === PREFIXES.cache) {
      const { expiresAtMs: at } = decodeRecord(storeKey, bytes)
      if (at !== 0) expiring.push(expiryKey(at, storeKey).toString('hex'))
    }
    if (storeKey[0] === PREFIXES.event) {
      const id = tenantIdOfKey(storeKey)
      events.set(id, [...(events.get(id) ?? []), Number(decodeRecord(storeKey, bytes).payload.readBigInt64BE(1))])
    }
  }
  const counted = await eventually('the cache is counted', () => reader.cacheEntryCount ?? undefined)
  expect(counted).toBe(under(PREFIXES.cache).length)
  expect(under(PREFIXES.expiry).map((one) => one.toString('hex'))).toEqual(expiring.sort())
  for (const marker of under(PREFIXES.eviction)) {
    const storeKey = storeKeyOfEviction(marker)
    const { revision } = decodeRecord(storeKey, stores.current().get(storeKey)!)
    expect(evictionKey(revision, storeKey)).toEqual(marker)
  }
  expectResultSizes(content)
  for (let id = 0; id <= TENANT_ID_MAX + 5; id += 1) {
    expect(reader.events(id, 0, 10_000).map(({ eventId }) => eventId)).toEqual(events.get(id) ?? [])
    const { total, byMember } = reader.subscriberCounts(id)
    expect([...byMember.values()].reduce((sum, count) => sum + count, 0)).toBe(total)
  }
}

/** Numbers the entries. Time almost stands still and then jumps, so that many records expire at once. */
function numbered(contents: readonly Content[]): Entry[] {
  return contents.map((one, at) => {
    const place = { index: at + 1, term: 1 + Math.floor(at / 100) }
    return 'kind' in one
      ? { ...one, ...place }
      : { ...place, kind: 'command', data: encodeCommand(atTime(one.command, at)) }
  })
}

function atTime(command: Command, at: number): Command {
  return { ...command, timeMs: command.timeMs + START_MS + Math.floor(at / 64) * 100 }
}

describe('apply is deterministic', () => {
  test('results, hashes and content do not depend on batches, restarts or the store', async () => {
    let checkpointCount = 0
    await fc.assert(
      fc.asyncProperty(
        fc.array(content, { minLength: 1, maxLength: 600, size: 'max' }),
        run('memory'),
        run('level'),
        async (contents, first, second) => {
          const entries = numbered(contents)
          const single = await execute(entries, { batchSizes: [entries.length], restarts: [false], medium: 'memory' })
          expect(await execute(entries, first)).toEqual(single)
          expect(await execute(entries, second)).toEqual(single)
          checkpointCount += single.hashes.length
        },
      ),
      { numRuns: runCount(25) },
    )
    expect(checkpointCount).toBeGreaterThan(0)
  })
})

test('a salvaged state is consistent again and can apply the rest of the log', async () => {
  const damage = fc.record({ which: fc.nat(), bit: fc.nat() })
  await fc.assert(
    fc.asyncProperty(
      fc.array(content, { minLength: 1, maxLength: 300, size: 'max' }),
      fc.array(damage, { minLength: 1, maxLength: 4 }),
      async (contents, damages) => {
        const entries = numbered(contents)
        const stores = new ReplaceableMemoryStore()
        await (await StateMachine.open(stores)).apply(entries.slice(0, Math.ceil(entries.length / 2)))
        const damaged = stores.current()
        const records = (await contentOf(damaged)).filter(({ value: bytes }) => bytes.length > 0)
        for (const { which, bit } of damages) {
          const { key: one, value: bytes } = records[which % records.length]!
          bytes[(bit >> 3) % bytes.length]! ^= 1 << (bit & 7)
          await damaged.batch([{ type: 'put', key: one, value: bytes }], { sync: true })
        }
        await salvageState(damaged, await stores.beginReplacement(), { appliedIndexMin: 0, nowMs: 1_000 })
        await stores.commitReplacement()
        const machine = await StateMachine.open(stores)
        await assertConsistent(machine, stores)
        await machine.apply(entries.slice(machine.appliedIndex))
        await assertConsistent(machine, stores)
      },
    ),
    { numRuns: runCount(100) },
  )
})
