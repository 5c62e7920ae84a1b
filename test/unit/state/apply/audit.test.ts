// What the audit log records, and which records it drops.
import type { AuditRecord } from '../../../../src/state/tables/audit-table.ts'
import { AUDIT_RECORDS_MAX, AuditTable } from '../../../../src/state/tables/audit-table.ts'
import type { Change } from '../../../../src/state/changes.ts'
import type { AuditedCommand, Command, DirectCommand } from '../../../../src/state/commands/commands.ts'
import { auditKey, auditSource, parseAuditKey, tenantIdOfAuditSource } from '../../../../src/storage/keyspace.ts'
import {
  StateDriver,
  asAlias,
  createTenant,
  deleteRange,
  deleteTenant,
  once,
  set,
  setLimits,
} from '../state-fixtures.ts'

const audited = (command: Command, options: Partial<AuditedCommand> = {}): AuditedCommand => ({
  type: 'audited',
  timeMs: command.timeMs,
  tenantId: 0,
  note: Buffer.from('note'),
  continues: 0,
  command: command as DirectCommand,
  ...options,
})

const note = (tenantId: number, timeMs = 0): Command => ({
  type: 'audit.note',
  timeMs,
  tenantId,
  note: Buffer.from(`by ${tenantId}`),
})

let state: StateDriver
beforeEach(async () => {
  state = await StateDriver.open()
})

async function records(): Promise<AuditRecord[]> {
  const found: AuditRecord[] = []
  await state.reader.eachAuditRecord(Number.MAX_SAFE_INTEGER % 2 ** 48, (record) => found.push(record) > 0)
  return found
}

test('a change has a record with its index and time, which remains after a restart', async () => {
  await state.apply(audited(createTenant('u1')))
  state = await StateDriver.open(state.stores)
  expect(await records()).toEqual([{ revision: 1, timeMs: 1000, removedCount: 0, note: Buffer.from('note') }])
})

test('a command that is rejected or changes nothing has no record', async () => {
  await state.applyAll(createTenant('u1'), createTenant('u2'), deleteTenant('u2'))
  const [unknown, again, twice, empty] = await state.applyAll(
    audited(setLimits(99, { diskBytes: 1 })),
    audited(createTenant('u1')),
    audited(deleteTenant('u2')),
    audited(deleteRange('none', 10)),
  )
  expect([unknown?.ok, again?.ok, twice?.ok, empty?.ok]).toEqual([false, true, true, true])
  expect(await records()).toEqual([])
})

test('a repeated request has one record, and a deleted key none', async () => {
  const request = once(audited(createTenant('u1')), { createdAtMs: 1000 })
  await state.applyAll(request, request, asAlias('gone', audited(setLimits(0, { diskBytes: 1 }))))
  expect((await records()).map(({ revision }) => revision)).toEqual([1])
})

test('the steps of a deletion have one record, which counts all keys', async () => {
  const changes: Change[] = []
  state.machine.setChangeListener({ onApplied: (some) => void changes.push(...some) })
  await state.applyAll(...['a1', 'a2', 'a3', 'b'].map((key) => set(key, 'v')))
  await state.apply(audited(deleteRange('a', 2)))
  await state.apply(audited(deleteRange('a', 2), { continues: 5 }))
  expect((await records()).map(({ removedCount, revision }) => [revision, removedCount])).toEqual([[5, 3]])
  expect(changes.filter(({ type }) => type === 'audit')).toMatchObject([{ isComplete: false }])
})

test('old records are removed in steps, oldest first', async () => {
  await state.applyAll(note(0, 10), note(1, 20), note(2, 30), note(3, 40))
  expect(state.reader.oldestAuditMs).toBe(10)
  const sweep = { type: 'audit.sweep', timeMs: 50, beforeMs: 40, countMax: 2 } as const
  expect(await state.apply(sweep)).toMatchObject({ removedCount: 2, done: false })
  expect(state.reader.oldestAuditMs).toBe(30)
  expect(await state.apply(sweep)).toMatchObject({ removedCount: 1, done: true })
  expect((await records()).map(({ timeMs }) => timeMs)).toEqual([40])
})

test('when the log is full, the tenant that has caused the most records loses its oldest', async () => {
  await state.applyAll(note(1), note(2), note(1))
  await state.applyAll(...Array.from({ length: AUDIT_RECORDS_MAX }, () => note(3)))
  const all = await records()
  expect(all).toHaveLength(AUDIT_RECORDS_MAX)
  expect(all.slice(-4).map(({ note: text, revision }) => [revision, Buffer.from(text).toString()])).toEqual([
    [7, 'by 3'],
    [3, 'by 1'],
    [2, 'by 2'],
    [1, 'by 1'],
  ])
})

test('the deletions of values by an app do not replace the records of its keys', () => {
  const table = new AuditTable()
  const [keys, values] = [auditSource(1, false), auditSource(1, true)]
  table.add(auditKey(1, keys))
  for (let revision = 2; revision <= AUDIT_RECORDS_MAX; revision += 1) {
    table.add(auditKey(revision, values))
  }
  expect(table.surplus).toEqual(auditKey(2, values))
})

test.each([
  ['keeps its records while it has at most half of them, even if no tenant has as many', 25_000, 1],
  ['loses its oldest if it has more', 25_001, 0],
])('root %s', (_what, rootCount, loser) => {
  const table = new AuditTable()
  for (let revision = 0; revision < AUDIT_RECORDS_MAX; revision += 1) {
    const tenantId = revision < rootCount ? 0 : 1 + (revision % 10)
    table.add(auditKey(revision, auditSource(tenantId, revision % 3 === 0)))
  }
  const { source } = parseAuditKey(table.surplus ?? Buffer.of())
  expect(Math.min(1, tenantIdOfAuditSource(source))).toBe(loser)
})
