// When the conditions of waits are checked, and what that costs.
import { CHECK_MS, WAKES_PER_TURN_MAX, Waits } from '../../../src/peers/waits.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

let clock: VirtualClock
let waits: Waits
let turns: (() => void)[]
let isMet: boolean
let checkCount: number
beforeEach(() => {
  ;[clock, turns, isMet, checkCount] = [new VirtualClock(), [], false, 0]
  waits = new Waits(clock, (callback) => void turns.push(callback))
})

const condition = (): boolean => ((checkCount += 1), isMet)
const stateOf = (wait: Promise<boolean>) => Promise.race([wait, Promise.resolve('waits')])

test('a condition that is true needs no timer', async () => {
  expect([await waits.until(() => true, 100), clock.step()]).toEqual([true, false])
})

test.each([
  ['an announcement', undefined, () => waits.announce(), true],
  ['the regular check', undefined, () => clock.advance(CHECK_MS), true],
  ['applying', 'applying', () => waits.onApplied(), true],
  ['applying, unless it asks for that', undefined, () => waits.onApplied(), 'waits'],
  ['an announcement, if only the leadership matters', 'leadership', () => waits.announce(), true],
  ['the regular check, unless only the leadership matters', 'leadership', () => clock.advance(CHECK_MS), 'waits'],
] as const)('a wait and %s', async (_, trigger, signal, expected) => {
  const wait = waits.until(condition, Infinity, trigger)
  signal()
  expect(await stateOf(wait)).toBe('waits')
  isMet = true
  signal()
  expect(await stateOf(wait)).toBe(expected)
})

test.each([true, false])('at its deadline, a wait says that the condition is %s', async (expected) => {
  const wait = waits.until(condition, 7)
  clock.advance(6)
  expect(await stateOf(wait)).toBe('waits')
  isMet = expected
  clock.advance(1)
  expect(await stateOf(wait)).toBe(expected)
})

test('waits that have ended leave no checks and no timers', () => {
  void waits.until(() => isMet, 60_000, 'applying')
  waits.watch(condition, () => {}, 'applying').cancel()
  isMet = true
  waits.onApplied()
  clock.advance(CHECK_MS)
  expect([checkCount, clock.step()]).toEqual([0, false])
})

test('a crowd wakes in order over several turns, and a change in the meantime is not missed', () => {
  const woken: (number | string)[] = []
  let isChangedAgain = false
  waits.watch(
    () => isChangedAgain,
    () => woken.push('again'),
  )
  const numbers = Array.from({ length: 2 * WAKES_PER_TURN_MAX + 2 }, (_, at) => at)
  const watches = numbers.map((number) => waits.watch(condition, () => woken.push(number)))
  isMet = true
  waits.announce()
  isChangedAgain = true
  waits.announce()
  watches.at(-1)?.cancel()
  expect(woken).toHaveLength(WAKES_PER_TURN_MAX)
  turns.shift()?.()
  expect(woken).toHaveLength(2 * WAKES_PER_TURN_MAX)
  turns.shift()?.()
  expect([woken, turns]).toEqual([[...numbers.slice(0, -1), 'again'], []])
})
