// A cache that is full and may not evict anything rejects only what would add to it.
import { encodeCommand } from '../../../../src/state/commands/command-codec.ts'
import { configOf } from '../../../support/nodes/config-of.ts'
import { ROOT_CALLER } from '../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'

const CACHE_BYTES_MAX = 10_000

test('values, deletions and reads still work while the cache is full', async () => {
  const config = configOf('cache: { eviction: refuse }')
  const { services } = await serviceNode({ config, cacheBytesMax: CACHE_BYTES_MAX })
  const { cache, transactions, values } = services
  const [key, value] = [Buffer.from('k'), Buffer.alloc(2 * CACHE_BYTES_MAX)]
  await cache.set(ROOT_CALLER, { key, value })
  await expect(cache.set(ROOT_CALLER, { key: Buffer.from('new'), value })).rejects.toMatchObject({ code: 'CACHE_FULL' })

  const set = { op: 'set', key: Buffer.from('n'), value: Buffer.from('1'), ttlMs: null, keepTtl: false } as const
  const txn = {
    compare: [{ op: 'missing', space: 'cache', key: set.key }],
    then: [{ ...set, space: 'value' }],
    else: [],
  } as const
  expect(await transactions.txn(ROOT_CALLER, txn)).toMatchObject({ succeeded: true })
  expect(
    await transactions.batch(ROOT_CALLER, [
      { ...set, space: 'cache' },
      { ...set, space: 'value', value: Buffer.from('2') },
      { op: 'delete', space: 'cache', key },
    ]),
  ).toMatchObject([{ ok: false, code: 'CACHE_FULL' }, { ok: true }, { ok: true }])
  expect((await values.get(ROOT_CALLER, { key: set.key }, 'linearizable'))?.value.toString()).toBe('2')
})

test('a retry gets the complete result, although the cache was full at first', async () => {
  const config = configOf('cache: { eviction: refuse }')
  const { clock, services } = await serviceNode({ config, cacheBytesMax: CACHE_BYTES_MAX })
  const { cache, transactions } = services
  const [key, value] = [Buffer.from('k'), Buffer.alloc(2 * CACHE_BYTES_MAX)]
  await cache.set(ROOT_CALLER, { key, value })
  const idempotency = { key: Buffer.alloc(16), fingerprint: Buffer.alloc(16) }
  idempotency.key.writeUIntBE(clock.nowMs(), 0, 6)
  const caller = { ...ROOT_CALLER, idempotency }
  const set = { op: 'set', space: 'cache', value: Buffer.from('1'), ttlMs: null, keepTtl: false } as const
  const operations = [
    { ...set, key: Buffer.from('new') },
    { op: 'delete', space: 'cache', key },
  ] as const
  const results = [{ ok: false, code: 'CACHE_FULL' }, { ok: true }]
  expect(await transactions.batch(caller, operations)).toMatchObject(results)
  expect(await transactions.batch(caller, operations)).toMatchObject(results)
})

test('the restore of a tenant stops when the cache is full', async () => {
  const config = configOf('cache: { eviction: refuse }')
  const { clock, services } = await serviceNode({ config, cacheBytesMax: CACHE_BYTES_MAX })
  const { tenantId } = await services.tenants.beginRestore('restored', ROOT_CALLER)
  const write = (key: string) => {
    const record = { key: Buffer.from(key), value: Buffer.alloc(2 * CACHE_BYTES_MAX), expiresAtMs: 0, evict: false }
    const records = [{ space: 'cache', ...record }] as const
    return services.cacheGroup.propose(
      encodeCommand({ type: 'restore.write', timeMs: clock.nowMs(), tenantId, records }),
    )
  }
  expect(await write('first')).toMatchObject({ ok: true })
  expect(await write('second')).toMatchObject({ ok: false, code: 'CACHE_FULL' })
})
