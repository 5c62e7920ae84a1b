// Decides when and how far to truncate the log.
import { setImmediate as turn } from 'node:timers/promises'
import { silentLog } from '../../../../src/base/log.ts'
import { LogCutter, lowestMatchIndex, planCut, planCutThrough } from '../../../../src/replication/replica/log-cut.ts'
import type { LogShape } from '../../../../src/replication/replica/log-cut.ts'
import { LogPins } from '../../../../src/replication/replica/log-pins.ts'
import type { ReplicaLog } from '../../../../src/replication/replica/replica-log.ts'
import { silentObserver } from '../../../support/nodes/silent-observer.ts'
import type { ReplicatedState } from '../../../../src/replication/ports.ts'
import type { DiskRoom } from '../../../../src/storage/disk-space.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const LIMITS = { logEntriesMax: 1_000, logSizeBytesMax: 1_000_000, logRetainedEntries: 100 }

function shape(overrides: Partial<LogShape>): LogShape {
  return {
    baseIndex: 0,
    lastIndex: 500,
    appliedIndex: 500,
    sizeBytes: 50_000,
    sizeBytesAfterCut: 0,
    neededAfter: Number.POSITIVE_INFINITY,
    pinnedAfter: Number.POSITIVE_INFINITY,
    hasRoom: true,
    ...overrides,
  }
}

describe('the plan for truncating the log', () => {
  test('does nothing if the log is within its limits', () => {
    expect(planCut(shape({}), LIMITS)).toBeNull()
  })

  test('keeps the configured number of applied entries', () => {
    expect(planCut(shape({ lastIndex: 1_001, appliedIndex: 990 }), LIMITS)).toBe(890)
  })

  test('keeps fewer entries if they are large', () => {
    // With 20,000 bytes each, 25 fit into half of the limit.
    expect(planCut(shape({ lastIndex: 100, appliedIndex: 100, sizeBytes: 2_000_000 }), LIMITS)).toBe(75)
  })

  test('keeps entries that an active follower still needs, but not indefinitely', () => {
    const behind = shape({ lastIndex: 1_500, appliedIndex: 1_500, neededAfter: 300 })
    expect(planCut(behind, LIMITS)).toBe(300)
    const farBehind = shape({ lastIndex: 4_001, appliedIndex: 4_001, neededAfter: 300 })
    expect(planCut(farBehind, LIMITS)).toBe(3_901)
  })

  test('keeps any number of entries for a transfer, unless the disk has no room', () => {
    const long = { lastIndex: 90_000, appliedIndex: 90_000, pinnedAfter: 300 }
    expect(planCut(shape(long), LIMITS)).toBe(300)
    expect(planCut(shape({ ...long, hasRoom: false }), LIMITS)).toBeGreaterThan(300)
    expect(planCut(shape({ lastIndex: 1_500, appliedIndex: 1_500, pinnedAfter: 300, hasRoom: false }), LIMITS)).toBe(
      300,
    )
  })

  test('does not truncate for every few entries that the receiver of a transfer stores', () => {
    expect(planCut(shape({ lastIndex: 90_000, appliedIndex: 90_000, pinnedAfter: 10 }), LIMITS)).toBeNull()
  })

  test('truncates a long log in steps', () => {
    expect(planCut(shape({ lastIndex: 90_000, appliedIndex: 90_000 }), LIMITS)).toBe(4_000)
  })

  test('does not immediately truncate again because of data that could not be removed last time', () => {
    const large = { lastIndex: 900, appliedIndex: 900, sizeBytes: 1_200_000 }
    expect(planCut(shape({ ...large, sizeBytesAfterCut: 1_100_000 }), LIMITS)).toBeNull()
    expect(planCut(shape({ ...large, sizeBytesAfterCut: 900_000 }), LIMITS)).not.toBeNull()
  })

  test('does nothing if everything removable has already been removed', () => {
    expect(planCut(shape({ baseIndex: 450, lastIndex: 2_000, appliedIndex: 500 }), LIMITS)).toBeNull()
  })
})

test('ignores followers that are unavailable or receiving a snapshot', () => {
  const peer = {
    matchIndex: 5,
    nextIndex: 6,
    state: 'replicate',
    inflightMessages: 0,
    active: true,
    storing: true,
  } as const
  expect(lowestMatchIndex([peer, { ...peer, matchIndex: 9 }])).toBe(5)
  expect(
    lowestMatchIndex([
      { ...peer, active: false },
      { ...peer, state: 'snapshot' },
    ]),
  ).toBe(Number.POSITIVE_INFINITY)
})

/** A log on a simulated disk. Its entries have 1,000 bytes each, and a truncation removes at most `removableBytes`. */
class CutLog {
  base = { index: 0 }
  lastIndex = 0
  sizeBytes = 0
  readonly disk = { room: 'ample' as DiskRoom, allowSpending: () => {}, hasFree: () => true }
  /** The state is synced when this resolves. */
  synced = Promise.resolve()
  readonly #removableBytes: number
  readonly #cutter: LogCutter
  readonly clock = new VirtualClock()
  /** The task that must finish before more entries are applied. */
  task: Promise<void> | null = null

  constructor(removableBytes = Number.POSITIVE_INFINITY) {
    this.#removableBytes = removableBytes
    this.#cutter = new LogCutter({
      log: this as unknown as ReplicaLog,
      state: { sync: () => this.synced.then(() => this.lastIndex) } as ReplicatedState,
      clock: this.clock,
      logger: silentLog,
      observer: silentObserver,
      options: { ...LIMITS, logEntriesMax: 100_000 },
      diskRoom: this.disk,
      membershipAt: () => ({ members: [] }),
      neededAfter: () => Number.POSITIVE_INFINITY,
      pins: new LogPins(() => 0),
      runBetweenBatches: (task) => {
        this.task = task()
        this.task.catch(() => null)
      },
    })
  }

  get durableIndex(): number {
    return this.lastIndex
  }

  termAt(): number {
    return 1
  }

  cutTo(base: { readonly index: number }): Promise<void> {
    this.sizeBytes -= Math.min(this.#removableBytes, (base.index - this.base.index) * 1_000)
    this.base = base
    return Promise.resolve()
  }

  grow(entryCount: number): void {
    this.lastIndex += entryCount
    this.sizeBytes += entryCount * 1_000
    this.#cutter.cutIfDue(this.lastIndex)
  }

  /** Waits for the current truncation, checks again whether one is due, and waits for that one. */
  async settle(): Promise<void> {
    await turn()
    await this.task
    this.#cutter.cutIfDue(this.lastIndex)
    await turn()
    await this.task
  }
}

test('a long log shrinks to its limit without further writes', async () => {
  const log = new CutLog()
  log.grow(10_000)
  await log.settle()
  await log.settle()
  expect(log.base.index).toBe(9_900)
})

test('entries are applied while the state is being synced', async () => {
  const log = new CutLog()
  const syncing = Promise.withResolvers<void>()
  log.synced = syncing.promise
  log.grow(1_001)
  await turn()
  expect(log.task).toBeNull()
  syncing.resolve()
  await log.settle()
  expect(log.base.index).toBe(901)
})

test('a log is not truncated if the state could not be synced, and the truncation is retried later', async () => {
  const log = new CutLog()
  log.synced = Promise.reject(new Error('too many open files'))
  log.grow(1_001)
  await log.settle()
  log.synced = Promise.resolve()
  await log.settle()
  expect(log.base.index).toBe(0)
  log.clock.advance(1_000)
  await log.settle()
  expect(log.base.index).toBe(901)
})

test('the node stops if the state could not be synced for lack of space', async () => {
  const log = new CutLog()
  const error = new Error('IO error: 000007.ldb: No space left on device')
  log.synced = Promise.reject(error)
  log.grow(1_001)
  await turn()
  await expect(log.task).rejects.toBe(error)
})

test('a log that grew while the disk hung is truncated to its new limit', async () => {
  const log = new CutLog()
  const hanging = Promise.withResolvers<void>()
  log.synced = hanging.promise
  log.grow(1_001)
  log.grow(3_000)
  hanging.resolve()
  await log.settle()
  expect(log.base.index).toBe(3_901)
})

test('a log is truncated as far as possible once the disk is full', async () => {
  const log = new CutLog(10_000)
  log.grow(1_001)
  await log.settle()
  expect(log.base.index).toBe(901)
  log.grow(20)
  await log.settle()
  expect(log.base.index).toBe(901)
  log.disk.room = 'full'
  await log.settle()
  expect(log.base.index).toBeGreaterThan(901)
})

test('entries that are not archived are kept for a limited time', () => {
  const clock = new VirtualClock()
  const pins = new LogPins(() => clock.monotonicMs())
  pins.awaitArchiver(7, 1_000)
  pins.review(new Map(), 0, true)
  expect(pins.lowestIndex(0)).toBe(7)
  clock.advance(1_000)
  expect(pins.lowestIndex(0)).toBe(Infinity)
})

test('a truncation on request takes a short log, but no entry that anyone needs', () => {
  const limits = { logEntriesMax: 100, logSizeBytesMax: 1e9, logRetainedEntries: 100 }
  const log = { baseIndex: 0, lastIndex: 20, sizeBytes: 200, sizeBytesAfterCut: 0, hasRoom: false }
  const unneeded = { ...log, appliedIndex: 10, neededAfter: 10, pinnedAfter: 10 }
  expect(planCutThrough(10, unneeded, limits)).toBe(10)
  for (const change of [{ appliedIndex: 9 }, { neededAfter: 9 }, { pinnedAfter: 9 }, { baseIndex: 10 }])
    expect(planCutThrough(10, { ...unneeded, ...change }, limits)).toBeNull()
})
