// A cache that evicts always has room for a new entry, however many old ones have to go.
import type { Services } from '../../../../src/services/services.ts'
import { encodeCommand } from '../../../../src/state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../../../../src/state/commands/commands.ts'
import { configOf } from '../../../support/nodes/config-of.ts'
import { ROOT_CALLER } from '../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import { batch, set, setLimits } from '../../state/state-fixtures.ts'

/** More than a single log entry evicts. */
const COUNT = 5_000
const QUOTA_BYTES = 10 * COUNT

const key = Buffer.from('new')
const value = Buffer.alloc(QUOTA_BYTES * 0.9)
const idempotentCaller = {
  ...ROOT_CALLER,
  idempotency: { key: Buffer.alloc(16), fingerprint: Buffer.alloc(16) },
}

test.each<[string, (services: Services) => Promise<unknown>]>([
  ['a write', ({ cache }) => cache.set(ROOT_CALLER, { key, value })],
  ['a write that can be retried', ({ cache }) => cache.set(idempotentCaller, { key, value })],
  [
    'a txn',
    ({ transactions }) =>
      transactions.txn(ROOT_CALLER, {
        compare: [],
        then: [{ op: 'set', space: 'cache', key, value, ttlMs: null, keepTtl: false }],
        else: [],
      }),
  ],
])('%s can use the space of all older entries', async (_name, write) => {
  const { clock, replicator, services, state } = await serviceNode({ config: configOf('cache: { eviction: evict }') })
  await replicator.propose(encodeCommand(setLimits(ROOT_TENANT_ID, { memoryBytes: QUOTA_BYTES })))
  for (let from = 0; from < COUNT; from += 1_000) {
    const keys = Array.from({ length: 1_000 }, (_, at) => String(from + at).padStart(10, '0'))
    await services.cacheGroup.propose(
      encodeCommand(batch(keys.map((old) => set(old, '', { space: 'cache', evict: true })))),
    )
  }
  idempotentCaller.idempotency.key.writeUIntBE(clock.nowMs(), 0, 6)
  await write(services)
  expect(state.reader.get('cache', ROOT_TENANT_ID, key, 0)?.value.equals(value)).toBe(true)
  // No more than necessary.
  expect(state.reader.usage(ROOT_TENANT_ID).memoryBytes).toBeGreaterThan(QUOTA_BYTES - 10)
})
