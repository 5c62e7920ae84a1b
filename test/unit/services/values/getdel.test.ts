// getdel deletes a key only if it returns its value.
import type { EntryContext } from '../../../../src/state/apply/entry-context.ts'
import { ROOT_TENANT_ID } from '../../../../src/state/commands/commands.ts'
import { PendingWrites } from '../../../../src/state/pending-writes.ts'
import { StateMachine } from '../../../../src/state/state-machine.ts'
import { Tables } from '../../../../src/state/tables/tables.ts'
import { PREFIXES, dataKey } from '../../../../src/storage/keyspace.ts'
import { encodeLostRecord } from '../../../../src/storage/record.ts'
import { ReplaceableMemoryStore } from '../../../support/memory/replaceable-memory-store.ts'
import { ROOT_CALLER } from '../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'

const KEY = Buffer.from('k')

/** A state with a key whose value was damaged. */
async function damagedState(): Promise<StateMachine> {
  const stores = new ReplaceableMemoryStore()
  const { services } = await serviceNode({ state: await StateMachine.open(stores) })
  await services.values.set(ROOT_CALLER, { key: KEY, value: Buffer.alloc(0) })
  const store = stores.current()
  const writes = new PendingWrites(store, 0, 0)
  const tables = await Tables.load(store)
  tables.lostValues.change({ writes } as unknown as EntryContext, ROOT_TENANT_ID, 1)
  tables.writeRows(writes)
  const key = dataKey(PREFIXES.value, ROOT_TENANT_ID, KEY)
  await store.batch([...writes.ops(), { type: 'put', key, value: encodeLostRecord(key, 1, 0) }], { sync: false })
  return StateMachine.open(stores)
}

test('getdel does not delete a key whose value is lost, because an error means that nothing was changed', async () => {
  const { services } = await serviceNode({ state: await damagedState() })
  const lost = { code: 'VALUE_LOST' }
  await expect(services.values.getdel(ROOT_CALLER, { key: KEY })).rejects.toMatchObject(lost)
  await expect(services.values.getdel(ROOT_CALLER, { key: KEY })).rejects.toMatchObject(lost)
  await services.values.delete(ROOT_CALLER, { key: KEY })
  await expect(services.values.getdel(ROOT_CALLER, { key: KEY })).rejects.toMatchObject({ code: 'KEY_NOT_FOUND' })
})
