// Which requests a node remembers as slow.
import { SlowRequests } from '../../../../src/services/monitoring/request-history.ts'
import type { StateReader } from '../../../../src/state/state-reader.ts'
import { ROOT_CALLER } from '../../../support/nodes/root-caller.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const HOUR_MS = 3_600_000

function noted() {
  const clock = new VirtualClock()
  const slow = new SlowRequests({ clock, reader: { tenant: () => undefined } })
  const note = (durationMs: number): void =>
    slow.note('value.get', { status: 200, requestId: 'a', durationMs, caller: null, trace: null })
  return { clock, note, durations: () => slow.slowest.map(({ durationMs }) => durationMs) }
}

test('only the fifty slowest requests are remembered, and no fast ones', () => {
  const { durations, note } = noted()
  for (let at = 0; at < 200; at += 1) note(10 + ((at * 37) % 200))
  expect(durations()).toEqual(Array.from({ length: 50 }, (_, at) => 209 - at))
})

test('requests are forgotten after an hour, so that there is room for new ones', () => {
  const { clock, durations, note } = noted()
  for (let at = 0; at < 60; at += 1) note(5_000)
  clock.advance(HOUR_MS - 10_000)
  note(200)
  expect(durations()).toHaveLength(50)
  clock.advance(10_000)
  expect(durations()).toEqual([])
  note(300)
  expect(durations()).toEqual([300])
})

test('a read that the node makes for a tenant has the name of that tenant', () => {
  const reader = { tenant: () => ({ name: 'shop' }) as ReturnType<StateReader['tenant']> }
  const slow = new SlowRequests({ clock: new VirtualClock(), reader })
  for (const caller of [ROOT_CALLER, { ...ROOT_CALLER, tenantId: 7 }])
    slow.note('value.get', { status: 200, requestId: 'a', durationMs: 500, caller, trace: null })
  expect(slow.slowest.map(({ entity }) => entity)).toEqual(['root', 'shop'])
})

test('a script comes before the requests that have waited for it, but a brief one does not hide a long wait', () => {
  const slow = new SlowRequests({ clock: new VirtualClock(), reader: { tenant: () => undefined } })
  const note = (route: string, durationMs: number, runningMs: number, more = {}): void => {
    const details = { fullName: route, runningMs, address: '', clientName: '', ...more }
    slow.note(route, { status: 200, requestId: 'a', durationMs, caller: null, trace: null, slow: details })
  }
  for (let at = 0; at < 150; at += 1) note('LPUSH', 1_200, 0)
  note('EVAL', 1_000, 990)
  note('EVALSHA', 100, 60)
  note('value.groups', 1_100, 1_100, { isRoute: true })
  expect(slow.slowest.slice(0, 2)).toMatchObject([{ route: 'EVAL', runningMs: 990 }, { route: 'LPUSH' }])
})
