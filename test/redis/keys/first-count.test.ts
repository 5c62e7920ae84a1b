// After an upgrade, a node counts its keys in the background.
import { keyCountKey } from '../../../src/storage/keyspace.ts'
import { ReplaceableMemoryStore } from '../../support/memory/replaceable-memory-store.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { StateDriver, set } from '../../unit/state/state-fixtures.ts'

test('INFO leaves out a database until it has been counted', async () => {
  const stores = new ReplaceableMemoryStore()
  const state = await StateDriver.open(stores)
  await state.applyAll(set('a', ''), set('b', ''))
  await stores.current().batch([{ type: 'del', key: keyCountKey(null) }], { sync: true })
  const node = await RedisNode.start({ stores })
  try {
    const client = await node.connect(ROOT_KEY)
    const rested = Promise.withResolvers<void>()
    const counted = node.http.state.reader.countMissing(() => rested.promise)
    expect(await client.line('INFO keyspace')).not.toContain('db0')
    rested.resolve()
    await counted
    expect(await client.line('INFO keyspace')).toContain('db0:keys=2,')
  } finally {
    await node.stop()
  }
})
