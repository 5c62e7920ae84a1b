// Tests which member is found slow, over hours of rounds.
import { silentLog } from '../../../../src/base/log.ts'
import { NO_JUDGMENT, judge, suspectsIn } from '../../../../src/replication/pace/judgment.ts'
import type { Evidence, Pace } from '../../../../src/replication/pace/judgment.ts'
import { PaceMeter } from '../../../../src/replication/pace/meter.ts'
import { Paces } from '../../../../src/replication/pace/paces.ts'
import type { PacesDeps } from '../../../../src/replication/pace/paces.ts'
import { rankSuccessors } from '../../../../src/replication/pace/successors.ts'
import { SimRandom } from '../../../sim/world/sim-random.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const [THREE, FIVE] = [
  ['a', 'b', 'c'],
  ['a', 'b', 'c', 'd', 'e'],
]
const HOUR = 7_200
const span = (ms: number) => ({ lowMs: ms, highMs: ms })
const SLOW_DISK = { sync: span(100) }

/** `delayMs` is added to all round trips of a member. Null: it does not report. */
type Changes = Readonly<Record<string, (Partial<Pace> & { readonly delayMs?: number }) | null>>

function evidence(changes: Changes, voters = THREE, leader = 'a'): Evidence {
  const reporting = voters.filter((id) => changes[id] !== null)
  const delayOf = (id: string): number => changes[id]?.delayMs ?? 0
  const paceOf = (id: string): Pace => ({
    sync: span(2),
    wait: span(0),
    links: reporting.flatMap((to) => (to === id ? [] : { to, usualMs: 1, span: span(1 + delayOf(id) + delayOf(to)) })),
    cores: 0.1,
    bytesPerSecond: 0,
    isCopying: false,
    ...changes[id],
  })
  return { leader, voters, paces: new Map(reporting.map((id) => [id, paceOf(id)])) }
}

const link = (to: string, ms: number, usualMs = 1) => ({ to, usualMs, span: span(ms) })

test.each<[string, Changes, object]>([
  ['a slow disk under load', { a: { ...SLOW_DISK, cores: 0.8 } }, { a: 'disk' }],
  ['a slow network under load', { a: { delayMs: 200, cores: 0.8 } }, { a: 'network' }],
  ['a starved process', { b: { ...SLOW_DISK, delayMs: 80, wait: span(40) } }, { b: 'processor' }],
  ['a busy leader', { a: { delayMs: 150, wait: span(40), cores: 0.5 } }, {}],
  ['a leader that fills its own link', { a: { delayMs: 200, bytesPerSecond: 50e6 } }, {}],
  [
    'a slow network beside a distant member',
    { b: { links: [link('a', 120), link('c', 150, 150)] }, c: { links: [link('a', 270, 150), link('b', 150, 150)] } },
    { a: 'network' },
  ],
  [
    'a longer route to a distant member',
    { a: { links: [link('b', 1), link('c', 200, 150)] }, b: { links: [link('a', 1), link('c', 200, 150)] } },
    {},
  ],
  ['two slow disks', { a: SLOW_DISK, b: SLOW_DISK }, {}],
  ['a disk that is slower, but fast enough', { a: { sync: span(20) } }, {}],
  ['a member that does not report', { c: null }, {}],
  ['only one member to compare with', { a: SLOW_DISK, c: null }, {}],
  ['one slow link', { a: { links: [link('b', 200), link('c', 1)] }, b: { links: [link('a', 200), link('c', 1)] } }, {}],
])('the suspects with %s', (_name, changes, suspects) => {
  expect(Object.fromEntries(suspectsIn(evidence(changes)))).toEqual(suspects)
})

test('a member is only suspected if it is slower than a majority', () => {
  expect(suspectsIn(evidence({ a: SLOW_DISK, b: SLOW_DISK }, FIVE)).size).toBe(2)
  expect(suspectsIn(evidence({ a: SLOW_DISK, b: SLOW_DISK, c: SLOW_DISK }, FIVE)).size).toBe(0)
})

test('a follower takes the judgment of its leader, and of no other member', () => {
  const deps = { self: 'b', leader: () => 'a', send: () => {}, clock: new VirtualClock(), logger: silentLog }
  const paces = new Paces({ ...deps, options: { heartbeatMs: 100, electionTimeoutMs: 1_000 } } as unknown as PacesDeps)
  const report = {
    type: 'PaceReport',
    startedMs: 0,
    sentMs: 0,
    isFit: true,
    pace: evidence({}).paces.get('a')!,
  } as const
  paces.onMessage('a', { ...report, judgment: judge(NO_JUDGMENT, evidence({ c: SLOW_DISK })) })
  paces.onMessage('c', { ...report, judgment: NO_JUDGMENT })
  expect(paces.slow).toEqual({ member: 'c', cause: 'disk' })
})

test.each([
  [{}, true],
  [{ isFit: false }, false],
  [{ hasCache: false }, false],
  [{ isSlow: true }, false],
])('a good successor is fit, has the cache and is not slow: %j', (changes, isGood) => {
  const candidate = { id: 'b', isFit: true, hasCache: true, isSlow: false, distanceMs: 1, ...changes }
  expect(rankSuccessors([candidate])).toEqual({ avoided: [], good: isGood ? ['b'] : [] })
})

test('only one member is slow at a time, and the one that delays clients comes first', () => {
  const first = judge(NO_JUDGMENT, evidence({ c: SLOW_DISK }, FIVE))
  expect(judge(first, evidence({ b: SLOW_DISK, c: SLOW_DISK }, FIVE)).slow?.member).toBe('c')
  expect(judge(first, evidence({ b: { delayMs: 100 }, c: SLOW_DISK }, FIVE)).slow?.member).toBe('b')
  expect(judge(first, evidence({ a: SLOW_DISK, c: SLOW_DISK }, FIVE)).slow?.member).toBe('a')
})

test('a slow leader that stays gives way to a follower that delays the cache, also during its probation', () => {
  const next = (before: typeof NO_JUDGMENT, changes: Changes) =>
    judge(before, evidence({ a: SLOW_DISK, ...changes }, FIVE), true)
  const first = next(NO_JUDGMENT, { b: SLOW_DISK })
  const second = next(first, { c: { delayMs: 100 } })
  expect([first, second, next(second, {})].map(({ slow }) => slow?.member)).toEqual(['a', 'c', 'c'])
})

test.each([
  [5, 0],
  [100, 1],
])('a member whose round trips take %d ms after its restart is logged %d times', (afterMs, count) => {
  const clock = new VirtualClock()
  let warningCount = 0
  const warn = (): void => void (warningCount += 1)
  const deps = { self: 'b', leader: () => 'a', send: () => {}, clock, logger: { ...silentLog, warn } }
  const paces = new Paces({ ...deps, options: { heartbeatMs: 100, electionTimeoutMs: 1_000 } } as unknown as PacesDeps)
  const startedMs = clock.nowMs()
  for (const [run, roundTripMs] of [1, afterMs].entries()) {
    for (let left = 30; left > 0; left--) {
      paces.meter.noteStart('a', run)
      const sentMs = clock.monotonicMs()
      clock.advance(roundTripMs)
      paces.onMessage('a', { type: 'PaceEcho', startedMs, sentMs })
    }
  }
  expect(warningCount).toBe(count)
})

test('each relapse doubles the time until a member is taken back, up to eight minutes', () => {
  let judgment = NO_JUDGMENT
  const counts = Array.from({ length: 6 }, () => {
    judgment = judge(judgment, evidence({ b: SLOW_DISK }))
    let count = 0
    for (; judgment.slow !== null; count++) judgment = judge(judgment, evidence({}))
    return count
  })
  expect(counts).toEqual([60, 120, 240, 480, 960, 960])
})

test.each([
  ['at once', 10, 3],
  ['after two minutes', 240, 6],
  ['after more than an hour', HOUR + 100, 2],
])('if each leader gets slow %s, three hours have few handovers', (_name, healthyRounds, expectedCount) => {
  let [judgment, leader, sinceRound, count] = [NO_JUDGMENT, 'a', 0, 0]
  for (let round = 0; round < 3 * HOUR; round++) {
    judgment = judge(
      judgment,
      evidence(round - sinceRound > healthyRounds ? { [leader]: SLOW_DISK } : {}, THREE, leader),
    )
    if (judgment.slow?.member === leader) [leader, sinceRound, count] = [leader === 'a' ? 'b' : 'a', round, count + 1]
  }
  expect(count).toBe(expectedCount)
})

test('no disk is blamed in 20,000 syncs that all vary around 100 ms', () => {
  const random = new SimRandom(1)
  let idleMs = 0
  const usage = { idleMs: () => idleMs, processorMs: () => 0, trafficBytes: () => 0 }
  const meters = THREE.map((id) => ({ id, meter: new PaceMeter({ clock: new VirtualClock(), usage }, 25) }))
  const suspects = Array.from({ length: 20_000 }, () => {
    const paces = meters.map(({ id, meter }) => {
      const end = meter.beginSync(100)
      idleMs -= 100 * Math.log((1 + random.int(10_000)) / 10_000)
      end()
      return [id, meter.endRound(THREE)] as const
    })
    return [...suspectsIn({ leader: 'a', voters: THREE, paces: new Map(paces) })]
  })
  expect(suspects.flat()).toEqual([])
})

test.each([
  ['a long turn of the event loop', 2, 0],
  ['many short turns', 12, 200],
])('a sync beside %s counts only what the disk has certainly taken', (_name, tickCount, expectedMs) => {
  const usage = { idleMs: () => 0, processorMs: () => 0, trafficBytes: () => 0 }
  const meter = new PaceMeter({ clock: new VirtualClock(), usage }, 25)
  let nowMs = 0
  const paces = Array.from({ length: 12 }, () => {
    const end = meter.beginSync(0)
    for (let at = 0; at < tickCount; at++) meter.tick((nowMs += 300 / tickCount))
    end()
    return meter.endRound([])
  })
  expect(paces.at(-1)?.sync).toEqual(span(expectedMs))
})
