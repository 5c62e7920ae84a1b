// Read barriers: shared rounds, waiting for entries to be applied, and missing confirmations.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { ROUNDS_IN_FLIGHT_MAX } from '../../../../src/raft/read-queue.ts'
import { ReadBarriers } from '../../../../src/replication/replica/reads.ts'

const READ_TIMEOUT_MS = 1_000
const ROUND_TIMEOUT_MS = 300

function createReads(): { reads: ReadBarriers; rounds: { readCount: number; confirmed: boolean }[] } {
  const rounds: { readCount: number; confirmed: boolean }[] = []
  const reads = new ReadBarriers({
    options: { readTimeoutMs: READ_TIMEOUT_MS, electionTimeoutMs: ROUND_TIMEOUT_MS },
    observer: { onReadRound: ({ confirmed, readCount }) => rounds.push({ readCount, confirmed }) },
  })
  return { reads, rounds }
}

/** The outcome of a barrier: `open`, `passed` or an error code. */
function watch(barrier: Promise<void>): { end: string } {
  const seen = { end: 'open' }
  barrier.then(
    () => {
      seen.end = 'passed'
    },
    (error: { code: string }) => {
      seen.end = error.code
    },
  )
  return seen
}

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

describe('a read barrier', () => {
  test('passes when the state has applied the confirmed index', async () => {
    const { reads } = createReads()
    const barrier = watch(reads.barrier(0))
    expect(reads.isRoundDue(0)).toBe(true)
    reads.onReadState({ requestId: reads.startRound(0), readIndex: 7 }, 1, 1)
    reads.onApplied(6)
    await settled()
    expect(barrier.end).toBe('open')
    reads.onApplied(7)
    await settled()
    expect(barrier.end).toBe('passed')
    expect(reads.waiterCount).toBe(0)
  })

  test('that arrives during a round waits for the next one', async () => {
    const { reads, rounds } = createReads()
    const first = watch(reads.barrier(0))
    const round = reads.startRound(0)
    const [second, third] = [watch(reads.barrier(1)), watch(reads.barrier(1))]
    expect(reads.isRoundDue(1)).toBe(false)
    reads.onReadState({ requestId: round, readIndex: 3 }, 2, 2)
    reads.onApplied(3)
    await settled()
    expect([first.end, second.end, third.end]).toEqual(['passed', 'open', 'open'])
    reads.onReadState({ requestId: reads.startRound(2), readIndex: 3 }, 3, 3)
    reads.onApplied(3)
    await settled()
    expect([second.end, third.end]).toEqual(['passed', 'passed'])
    expect(rounds).toEqual([
      { readCount: 1, confirmed: true },
      { readCount: 2, confirmed: true },
    ])
  })

  test('does not wait long for a slow round, unless too many are in flight', () => {
    const { reads } = createReads()
    for (let round = 0; round < ROUNDS_IN_FLIGHT_MAX; round++) {
      watch(reads.barrier(2 * round))
      expect(reads.roundDueMs).toBe(2 * round)
      reads.startRound(2 * round)
    }
    watch(reads.barrier(100))
    expect(reads.isRoundDue(200)).toBe(false)
    reads.onReadState({ requestId: 1, readIndex: 1 }, 200, 200)
    expect(reads.isRoundDue(200)).toBe(true)
  })

  test('passes with the response to a later round, but never with that to an earlier one', async () => {
    const { reads } = createReads()
    const asked = [0, 10, 20].map((nowMs) => ({ seen: watch(reads.barrier(nowMs)), round: reads.startRound(nowMs) }))
    reads.onReadState({ requestId: asked[1]?.round ?? 0, readIndex: 1 }, 30, 30)
    reads.onApplied(1)
    await settled()
    expect(asked.map(({ seen }) => seen.end)).toEqual(['passed', 'passed', 'open'])
  })

  test('is retried after a delay if it could not be confirmed', async () => {
    const { reads } = createReads()
    const barrier = watch(reads.barrier(0))
    reads.onReadState({ requestId: reads.startRound(0), readIndex: null }, 10, 60)
    expect(reads.isRoundDue(59)).toBe(false)
    expect(reads.isRoundDue(60)).toBe(true)
    reads.onReadState({ requestId: reads.startRound(60), readIndex: 1 }, 61, 61)
    reads.onApplied(1)
    await settled()
    expect(barrier.end).toBe('passed')
  })

  test('is retried if the response was lost', async () => {
    const { reads } = createReads()
    const barrier = watch(reads.barrier(0))
    reads.startRound(0)
    reads.expire(ROUND_TIMEOUT_MS, true)
    expect(reads.isRoundDue(ROUND_TIMEOUT_MS)).toBe(true)
    reads.onReadState({ requestId: reads.startRound(ROUND_TIMEOUT_MS), readIndex: 1 }, 301, 301)
    reads.onApplied(1)
    await settled()
    expect(barrier.end).toBe('passed')
  })

  test('passes when a late response arrives, but not if it started after that round', async () => {
    const { reads } = createReads()
    const early = watch(reads.barrier(0))
    const late = reads.startRound(0)
    const later = watch(reads.barrier(1))
    reads.expire(ROUND_TIMEOUT_MS, true)
    const next = reads.startRound(ROUND_TIMEOUT_MS)
    reads.onReadState({ requestId: late, readIndex: 1 }, 301, 301)
    reads.onApplied(1)
    await settled()
    expect([early.end, later.end]).toEqual(['passed', 'open'])
    reads.onReadState({ requestId: next, readIndex: 1 }, 302, 302)
    reads.onApplied(1)
    await settled()
    expect(later.end).toBe('passed')
  })

  test.each([
    { hasLeader: true, code: 'READ_TIMEOUT' },
    { hasLeader: false, code: 'NO_LEADER' },
  ])('fails with $code after a timeout', async ({ code, hasLeader }) => {
    const { reads } = createReads()
    const barriers = [watch(reads.barrier(0))]
    reads.startRound(0)
    barriers.push(watch(reads.barrier(1)))
    reads.expire(READ_TIMEOUT_MS + 1, hasLeader)
    await settled()
    expect(barriers.map(({ end }) => end)).toEqual([code, code])
    expect(reads.waiterCount).toBe(0)
  })

  test('that is waiting for entries to be applied can time out too', async () => {
    const { reads } = createReads()
    const barrier = watch(reads.barrier(0))
    reads.onReadState({ requestId: reads.startRound(0), readIndex: 9 }, 1, 1)
    reads.expire(READ_TIMEOUT_MS, true)
    await settled()
    expect(barrier.end).toBe('READ_TIMEOUT')
  })

  test('fails sooner on a node with a full disk, or after another one has timed out, until the node has caught up', async () => {
    const { reads } = createReads()
    const wait = async (fromMs: number, toMs: number, hasLeader = true, isFull = false): Promise<string> => {
      const barrier = watch(reads.barrier(fromMs))
      if (reads.isRoundDue(fromMs)) {
        reads.onReadState({ requestId: reads.startRound(fromMs), readIndex: 9 }, fromMs, fromMs)
      }
      reads.expire(toMs, hasLeader, isFull)
      await settled()
      return barrier.end
    }
    expect(await wait(0, 900)).toBe('open')
    expect(await wait(100, 1_100)).toBe('READ_TIMEOUT')
    expect(await wait(2_000, 2_500)).toBe('READ_TIMEOUT')
    expect(await wait(3_000, 3_900, false)).toBe('open')
    reads.onApplied(9)
    expect(await wait(4_000, 4_900)).toBe('open')
    expect(await wait(5_000, 5_500, true, true)).toBe('READ_TIMEOUT')
  })

  test('fails with the given error on shutdown', async () => {
    const { reads } = createReads()
    const barrier = watch(reads.barrier(0))
    reads.rejectAll({ code: 'NODE_STOPPING' } as never)
    await settled()
    expect(barrier.end).toBe('NODE_STOPPING')
    expect(reads.isRoundDue(0)).toBe(false)
  })
})

test('barriers that have failed do not stay in memory while the node cannot apply anything', async () => {
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => void
  const { reads } = createReads()
  const barriers = Array.from({ length: 10 }, (_, round) => {
    const nowMs = round * READ_TIMEOUT_MS
    const barrier = reads.barrier(nowMs)
    barrier.catch(() => {})
    reads.onReadState({ requestId: reads.startRound(nowMs), readIndex: 1 + round }, nowMs, nowMs)
    reads.expire(nowMs + READ_TIMEOUT_MS, true)
    return new WeakRef(barrier)
  })
  await settled()
  collectGarbage()
  expect(barriers.filter((barrier) => barrier.deref() !== undefined).length).toBeLessThan(5)
  expect(reads.waiterCount).toBe(0)
})
