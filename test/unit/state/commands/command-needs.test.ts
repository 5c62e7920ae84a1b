// Which commands a cluster with full disks rejects: those that may need more space than the data they replace.
import { addsData } from '../../../../src/state/commands/command-needs.ts'
import type { Command } from '../../../../src/state/commands/commands.ts'
import {
  StateDriver,
  acquire,
  asAlias,
  batch,
  bump,
  cas,
  casRevision,
  copy,
  createAlias,
  createTenant,
  del,
  deleteAlias,
  deleteRange,
  deleteTenant,
  expire,
  guarded,
  once,
  publish,
  purge,
  release,
  report,
  set,
  setLimits,
  setnx,
  shake,
  txn,
  update,
} from '../state-fixtures.ts'

const GROWING: readonly Command[] = [
  set('new', ''),
  set('old', '1234'),
  set('expired', '1', { timeMs: 6_000 }),
  setnx('new', '1'),
  cas('old', '123', '1234'),
  casRevision('old', 1, '1234'),
  casRevision('new', 0, '1'),
  bump('new', 1n),
  set('old', '1', { space: 'cache' }),
  publish('t', '1'),
  createTenant('e'),
  createAlias(0, 'a'),
  batch([del('old'), set('new', '1')]),
  txn([], { then: [del('old')], else: [publish('t', '1')] }),
  asAlias('a', set('new', '1')),
  update('new', { type: 'set', value: Buffer.alloc(0) }),
  update('old', { type: 'set', value: Buffer.from('1234') }),
  update('old', { type: 'append', value: Buffer.from('1') }),
  copy('old', 'new'),
  copy('old', 'much longer', { isMove: true }),
  guarded([], [del('old'), set('new', '1')]),
]

const OTHERS: readonly Command[] = [
  set('old', '321'),
  cas('old', '123', ''),
  casRevision('old', 1, '12'),
  bump('old', 1n),
  expire('old', 5),
  del('old'),
  deleteRange('o', 10),
  deleteTenant('e'),
  purge(1, 10),
  setLimits(1, { diskBytes: 1 }),
  deleteAlias(1, 'a'),
  acquire('m'),
  release('m'),
  report('m', []),
  shake(),
  batch([del('old'), set('old', '1')]),
  txn([], { then: [del('new')], else: [expire('old', 0)] }),
  asAlias('a', del('old')),
  update('old', { type: 'set', value: Buffer.from('321') }),
  update('old', { type: 'none' }, [], { expiry: { type: 'after', ms: 5 } }),
  update('old', { type: 'delete' }),
  copy('old', 'new', { isMove: true }),
  guarded([], [del('old'), set('old', '1')]),
]

let state: StateDriver
beforeAll(async () => {
  state = await StateDriver.open()
  await state.applyAll(set('old', '123'), set('expired', '123', { expiresAtMs: 5_000 }))
})

test.each(GROWING)('rejected if disks are full: %j', (command) => {
  expect(addsData(command, state.reader)).toBe(true)
})

test.each(OTHERS)('accepted if disks are full: %j', (command) => {
  expect(addsData(command, state.reader)).toBe(false)
})

test('a retry of a write that was applied before the disks were full gets its result', async () => {
  const request = once(publish('t', '1'))
  expect(addsData(request, state.reader)).toBe(true)
  await state.apply(request)
  expect(addsData(request, state.reader)).toBe(false)
})
