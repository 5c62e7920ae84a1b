// Which console sessions have ended according to the state.
import type { Command } from '../../../../src/state/commands/commands.ts'
import { StateDriver, createTenant, deleteTenant } from '../state-fixtures.ts'

/** Like real ones, session IDs begin with the time at which the session started. */
const sessionAt = (startedAt: number): Buffer => {
  const sessionId = Buffer.alloc(16, 7)
  sessionId.writeUIntBE(startedAt, 0, 6)
  return sessionId
}
const end = (startedAt: number, tenantId = 0): Command => ({
  type: 'session.end',
  timeMs: 0,
  tenantId,
  sessionId: sessionAt(startedAt),
})

let state: StateDriver
const hasEnded = (startedAt: number, tenantId = 0): boolean =>
  state.reader.hasSessionEnded(tenantId, sessionAt(startedAt))
beforeEach(async () => {
  state = await StateDriver.open()
})

test('only the session that was ended is over, even after a restart', async () => {
  await state.applyAll(createTenant('u1'), end(5), end(5))
  state = await StateDriver.open(state.stores)
  expect([4, 5, 6].map((startedAt) => hasEnded(startedAt))).toEqual([false, true, false])
  expect(hasEnded(5, 1)).toBe(false)
})

test('if a tenant has too many ended sessions, older ones count as ended as well, and none becomes valid again', async () => {
  const startedAt = Array.from({ length: 300 }, (_, at) => 1_000 + ((at * 7) % 300) * 2)
  await state.applyAll(createTenant('u1'), ...startedAt.map((one) => end(one)))
  expect(startedAt.filter((one) => !hasEnded(one))).toEqual([])
  expect([hasEnded(999), hasEnded(1_001), hasEnded(1_597), hasEnded(1_599)]).toEqual([true, true, false, false])
  expect(hasEnded(999, 1)).toBe(false)
})

test('a deleted tenant has no sessions', async () => {
  await state.applyAll(createTenant('u1'), deleteTenant('u1'))
  expect(await state.apply(end(5, 1))).toMatchObject({ ok: false, code: 'ENTITY_NOT_FOUND' })
})
