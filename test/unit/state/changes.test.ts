import type { Change } from '../../../src/state/changes.ts'
import {
  StateDriver,
  createAlias,
  createTenant,
  del,
  deleteAlias,
  deleteTenant,
  publish,
  set,
  setnx,
  shake,
  sweep,
} from './state-fixtures.ts'

async function listened() {
  const state = await StateDriver.open()
  const batches: Change[][] = []
  state.machine.setChangeListener({
    onApplied: (changes) => {
      batches.push([...changes])
    },
  })
  return { state, batches }
}

describe('the change listener', () => {
  test('is notified of each batch in log order when it is visible', async () => {
    const state = await StateDriver.open()
    const seen: unknown[] = []
    state.machine.setChangeListener({
      onApplied: (changes) => {
        seen.push([state.machine.appliedIndex, state.value('k'), changes.map(({ type }) => type)])
      },
    })
    await state.applyAll(set('k', 'v'), publish('t', '1'), shake(), del('k'))
    await state.apply(set('k', 'w'))
    expect(seen).toEqual([
      [4, undefined, ['write', 'event', 'shake', 'write']],
      [5, 'w', ['write']],
    ])
  })

  test('receives writes, deletions, expirations, events and revocations', async () => {
    const { state, batches } = await listened()
    const key = Buffer.from('k')
    await state.applyAll(set('k', 'v', { expiresAtMs: 5000 }), setnx('k', 'other'))
    await state.applyAll(sweep(9, { timeMs: 6000 }), publish('t', '[1]', { timeMs: 6000 }))
    await state.applyAll(createTenant('u1'), createAlias(1, 'a1'), createAlias(1, 'a2'), deleteAlias(1, 'a1'), shake(1))
    await state.applyAll(deleteTenant('u1'), deleteTenant('u1'))
    const write = { type: 'write', tenantId: 0, space: 'value', key }
    expect(batches).toEqual([
      [{ ...write, revision: 1, replacedRevision: 0, value: Buffer.from('v'), expiresAtMs: 5000 }],
      [
        { ...write, revision: 3, replacedRevision: 1, value: null, expiresAtMs: 0 },
        { type: 'event', tenantId: 0, eventId: 1, topic: 't', data: Buffer.from('[1]'), timeMs: 6000 },
      ],
      [
        { type: 'key-deleted', tenantId: 1, keyUuid: 'a1', isWholeTenant: false },
        { type: 'shake', tenantId: 1, epoch: 1 },
      ],
      [{ type: 'key-deleted', tenantId: 1, keyUuid: 'u1', isWholeTenant: true }],
    ])
  })

  test('is notified when a snapshot has replaced the state', async () => {
    const source = await StateDriver.open()
    await source.applyAll(set('k', 'v'), publish('t', '1'))
    const { state, batches } = await listened()
    const snapshot = await source.machine.openSnapshot()
    const install = await state.machine.beginInstall()
    for await (const chunk of snapshot.chunks(1000)) await install.write(chunk)
    await install.verify()
    await install.commit({ index: 2, term: 1, membership: { members: [] } })
    await snapshot.close()
    expect(batches).toEqual([[{ type: 'installed', index: 2 }]])
    expect(state.reader.events(0, 0, 10)).toHaveLength(1)
    expect(state.reader.usage(0).events).toBe(1)
  })
})
