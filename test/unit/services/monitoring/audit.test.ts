import type { AuditEntry } from '../../../../src/contract/insight-routes.ts'
import { AUDIT_SWEEP_INTERVAL_MS } from '../../../../src/services/tenants/purge-driver.ts'
import { configOf } from '../../../support/nodes/config-of.ts'
import { eventually } from '../../../support/eventually.ts'
import { ROOT_CALLER } from '../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../support/nodes/service-node.ts'

const HOUR_MS = 3_600_000
const ORIGIN = { address: '192.0.2.1', requestId: 'r', nodeId: 'node0' }

const note = ({ services }: ServiceNode, target: string): Promise<void> =>
  services.audit.trailOf(ROOT_CALLER, ORIGIN).note({ action: 'test', entity: null, target, details: {} })

async function records({ services }: ServiceNode): Promise<readonly AuditEntry[]> {
  const all = { action: null, after: null, entity: null, limit: null, maxAgeMs: null, search: null }
  return (await services.audit.list(ROOT_CALLER, all, 'linearizable')).records
}

test('the leader removes records that are older than audit.retain', async () => {
  const node = await serviceNode({ config: configOf('audit: { retain: 2h }') })
  await note(node, 'old')
  node.clock.advance(HOUR_MS)
  await note(node, 'new')
  node.services.purgeDriver.start()
  node.replicator.changeStatus({ role: 'follower' })
  node.clock.advance(HOUR_MS + AUDIT_SWEEP_INTERVAL_MS)
  expect((await records(node)).map(({ target }) => target)).toEqual(['new', 'old'])
  node.replicator.changeStatus({ role: 'leader' })
  // The clock of a new leader can be wrong, so only the time of a write counts.
  await note(node, 'newest')
  node.clock.advance(AUDIT_SWEEP_INTERVAL_MS)
  await eventually('the old record is gone', async () => ((await records(node)).length === 2 ? true : undefined))
  expect((await records(node)).map(({ target }) => target)).toEqual(['newest', 'new'])
  await node.services.purgeDriver.stop()
})

test('a change that was made does not fail because it cannot be recorded', async () => {
  const node = await serviceNode()
  await node.state.close()
  await expect(note(node, 'made')).resolves.toBeUndefined()
})
