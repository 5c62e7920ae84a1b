// Which slow commands a node remembers, for their tenants and for operators.
import { SlowCommands } from '../../../../src/services/monitoring/slow-commands.ts'
import { slowCommand } from '../../../support/slow-command.ts'

const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000]

let slow: SlowCommands
beforeEach(() => void (slow = new SlowCommands()))

const add = (details: Parameters<typeof slowCommand>[1], count = 1, tenantId = 1): void =>
  slow.add(slowCommand(tenantId, details), count)
const slowestAt = (nowMs = 0) => slow.slowest(nowMs)
const durationsAt = (nowMs = 0): number[] => slowestAt(nowMs).map(({ durationMs }) => durationMs)

test('operators see the fifty slowest requests of all tenants', () => {
  for (let at = 0; at < 200; at += 1) add({ durationMs: 100 + ((at * 37) % 200) }, 1, at % 3)
  expect(durationsAt()).toEqual(Array.from({ length: 50 }, (_, at) => 299 - at))
})

test('they see the slowest one for an hour, even if many follow, or older ones were slower', () => {
  for (let at = 0; at < 200; at += 1) add({ durationMs: 9_000, timeMs: (at - 300) * MINUTE_MS })
  add({ durationMs: 5_000 })
  for (let at = 0; at < 200; at += 1) add({ durationMs: 200, timeMs: 10 * MINUTE_MS + at * 1_000 })
  expect(durationsAt(HOUR_MS - 1).slice(0, 2)).toEqual([5_000, 200])
  expect(durationsAt(HOUR_MS)[0]).toBe(200)
})

test('a script comes before the requests that have waited for it, but a brief one does not hide a long wait', () => {
  for (let at = 0; at < 150; at += 1) add({ fullName: 'lpush', durationMs: 1_200 })
  add({ fullName: 'eval', durationMs: 1_000, runningMs: 990 })
  add({ fullName: 'evalsha', durationMs: 100, runningMs: 60 })
  add({ fullName: 'value.groups', durationMs: 1_100, runningMs: 1_100, isRoute: true })
  expect(slowestAt().slice(0, 2)).toMatchObject([{ route: 'EVAL', runningMs: 990 }, { route: 'LPUSH' }])
})

test('operators still see what a tenant has reset, and what is not listed for it', () => {
  add({ durationMs: 400 })
  slow.reset(1, 0)
  add({ durationMs: 300, isUnlisted: true })
  add({ durationMs: 200, tenantId: null, entity: null })
  expect(slow.of(1)).toEqual({ commands: [], groups: [] })
  expect(slowestAt()).toMatchObject([
    { durationMs: 400, entity: 'tenant 1' },
    { durationMs: 300, entity: 'tenant 1' },
    { durationMs: 200, entity: null },
  ])
})

test('the slow commands of a tenant are bounded', () => {
  for (let at = 0; at < 130; at += 1) add({ clientName: 'x'.repeat(600) })
  expect(slow.of(1).commands).toHaveLength(128)
  expect(slow.of(1).commands[0]).toMatchObject({ id: 129, clientName: 'x'.repeat(512) })
})

test.each([
  { tenantCount: 100, each: 130, keptMin: 100 },
  { tenantCount: 10_000, each: 2, keptMin: 3_000 },
])('those of $tenantCount tenants are bounded together, and $keptMin keep theirs', ({ each, keptMin, tenantCount }) => {
  const tenants = Array.from({ length: tenantCount }, (_, at) => at)
  for (const id of tenants) for (let at = 0; at < each; at += 1) add({}, 1, id)
  const kept = tenants.map((id) => slow.of(id))
  expect(kept.flatMap(({ commands, groups }) => [...commands, ...groups]).length).toBeLessThanOrEqual(8_192)
  expect(kept.slice(-keptMin).every(({ groups }) => groups[0]?.count === each)).toBe(true)
})

test('a cause stays, however many commands have waited behind it, and all of them are counted', () => {
  const waited = { durationMs: 1_000, fullName: 'evalsha' }
  for (const runningMs of [900, 300]) add({ ...waited, script: 'a', runningMs })
  for (let at = 0; at < 500; at += 1) add({ ...waited, fullName: 'lpush' }, 2)
  for (let at = 0; at < 500; at += 1) add({ ...waited, script: 'brief', runningMs: 5 })
  for (let at = 0; at < 500; at += 1) add({ ...waited, script: `b${at}`, runningMs: 1 })

  const { commands, groups } = slow.of(1)
  expect(commands.slice(-2)).toMatchObject([{ runningMs: 300 }, { runningMs: 900 }])
  expect(groups).toHaveLength(128)
  expect(groups.slice(0, 3)).toMatchObject([
    { count: 2, totalRunningMs: 1_200, longestRunningMs: 900, longestWaitingMs: 700, example: { runningMs: 900 } },
    { count: 500, totalRunningMs: 2_500, longestRunningMs: 5 },
    { count: 1_000, totalRunningMs: 0, longestWaitingMs: 1_000 },
  ])
})
