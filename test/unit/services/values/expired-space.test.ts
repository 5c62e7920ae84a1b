// Expired data never gets in the way of new data, however much there is.
import { encodeCommand } from '../../../../src/state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../../../../src/state/commands/commands.ts'
import { ROOT_CALLER } from '../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import { batch, set, setLimits } from '../../state/state-fixtures.ts'

/** More than a single log entry removes. */
const EXPIRED_COUNT = 5_000
const QUOTA_BYTES = 100_000

test('a write can use the space of all expired records of its tenant', async () => {
  const { clock, replicator, services } = await serviceNode()
  await replicator.propose(encodeCommand(setLimits(ROOT_TENANT_ID, { diskBytes: QUOTA_BYTES })))
  for (let from = 0; from < EXPIRED_COUNT; from += 1_000) {
    const expiring = Array.from({ length: 1_000 }, (_, at) =>
      set(String(from + at), 'x'.repeat(10), { expiresAtMs: 1_001 }),
    )
    await replicator.propose(encodeCommand(batch(expiring)))
  }
  clock.advance(10)
  const value = Buffer.alloc(QUOTA_BYTES * 0.9)
  await expect(
    services.values.set(ROOT_CALLER, { key: Buffer.from('new'), value, ttlMs: null }),
  ).resolves.toMatchObject({ ok: true })
})
