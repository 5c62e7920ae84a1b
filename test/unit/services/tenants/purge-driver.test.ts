import { EXPIRY_POLL_INTERVAL_MS, RESTORE_SILENCE_MS_MAX } from '../../../../src/contract/limits.ts'
import type { Caller } from '../../../../src/services/requests/caller.ts'
import { PURGE_POLL_INTERVAL_MS } from '../../../../src/services/tenants/purge-driver.ts'
import { eventually } from '../../../support/eventually.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../support/nodes/service-node.ts'

async function withDeletedTenant(recordCount: number, valueBytes = 1): Promise<ServiceNode> {
  const node = await serviceNode()
  const token = await node.services.tenants.create('doomed')
  const caller = await node.services.authenticator.authenticate(token)
  const value = Buffer.alloc(valueBytes)
  const keys = Array.from({ length: recordCount }, (_, n) => Buffer.from(`k${n}`))
  await Promise.all(keys.map((key) => node.services.values.set(caller, { key, value })))
  await node.services.tenants.delete(token)
  return node
}

const tenantOf = async (node: ServiceNode): Promise<Caller> =>
  node.services.authenticator.authenticate(await node.services.tenants.create('tenant'))

const left = (node: ServiceNode): number => node.state.reader.listTenants(0, 100).length
const pass = (node: ServiceNode): void => node.clock.advance(PURGE_POLL_INTERVAL_MS)

test.each([
  { recordCount: 2_500, valueBytes: 1, stepCount: 128 },
  { recordCount: 100, valueBytes: 50_000, stepCount: 10 },
  { recordCount: 5, valueBytes: 600_000, stepCount: 1 },
])(
  'a deleted tenant with values of $valueBytes bytes is purged in steps of up to $stepCount until nothing is left',
  async ({ recordCount, stepCount, valueBytes }) => {
    const node = await withDeletedTenant(recordCount, valueBytes)
    expect(left(node)).toBe(1)
    const counts: number[] = []
    const apply = node.state.apply.bind(node.state)
    node.state.apply = async (entries) => {
      const results = await apply(entries)
      counts.push(...results.map((result) => (result?.ok ? (result.removedCount ?? 0) : 0)))
      return results
    }
    node.services.purgeDriver.start()
    pass(node)
    await eventually('the entity is gone', () => (left(node) === 0 ? true : undefined))
    await node.services.purgeDriver.stop()
    expect(Math.max(...counts)).toBe(stepCount)
  },
)

test('expired records are removed even if there are no writes, however many there are', async () => {
  const node = await serviceNode()
  const caller = await tenantOf(node)
  const keys = Array.from({ length: 2_500 }, (_, n) => Buffer.from(`k${n}`))
  await Promise.all(keys.map((key) => node.services.values.set(caller, { key, value: key, ttlMs: 5_000 })))
  const { tenantId } = caller
  node.services.purgeDriver.start()
  node.clock.advance(4_000)
  await node.services.purgeDriver.stop()
  expect(node.state.reader.usage(tenantId).diskBytes).toBeGreaterThan(0)
  const restarted = await serviceNode({ state: node.state, clock: node.clock })
  restarted.services.purgeDriver.start()
  node.clock.advance(1_000 + EXPIRY_POLL_INTERVAL_MS)
  await eventually('nothing is left', () => (node.state.reader.usage(tenantId).diskBytes === 0 ? true : undefined))
  await restarted.services.purgeDriver.stop()
})

test('the expired records of one tenant do not delay those of another', async () => {
  const node = await serviceNode()
  const [greedy, other] = [await tenantOf(node), await tenantOf(node)]
  const keys = Array.from({ length: 8_000 }, (_, n) => Buffer.from(`k${n}`))
  await Promise.all(keys.map((key) => node.services.values.set(greedy, { key, value: key, ttlMs: 5_000 })))
  await node.services.values.set(other, { key: Buffer.from('lock'), value: Buffer.from('1'), ttlMs: 5_001 })
  node.services.purgeDriver.start()
  node.clock.advance(5_001 + EXPIRY_POLL_INTERVAL_MS)
  const usedBytes = ({ tenantId }: Caller): number => node.state.reader.usage(tenantId).diskBytes
  const allBytes = usedBytes(greedy)
  while (usedBytes(other) > 0) await new Promise(setImmediate)
  expect(usedBytes(greedy)).toBeGreaterThan(allBytes / 2)
  await eventually('nothing is left', () => (usedBytes(greedy) === 0 ? true : undefined))
  await node.services.purgeDriver.stop()
})

test('only the leader purges, and a new leader continues', async () => {
  const node = await withDeletedTenant(10)
  node.replicator.changeStatus({ role: 'follower' })
  node.services.purgeDriver.start()
  pass(node)
  await node.services.purgeDriver.stop()
  expect(left(node)).toBe(1)
  const restarted = await serviceNode({ state: node.state })
  restarted.services.purgeDriver.start()
  pass(restarted)
  await eventually('the entity is gone', () => (left(restarted) === 0 ? true : undefined))
  await restarted.services.purgeDriver.stop()
})

test('after an interruption, the next round checks again', async () => {
  const node = await withDeletedTenant(10)
  node.services.purgeDriver.start()
  node.replicator.refuseWith('NO_LEADER')
  let refusedCount = 0
  const propose = node.replicator.propose.bind(node.replicator)
  node.replicator.propose = (command) =>
    propose(command).catch((error: Error) => ((refusedCount += 1), Promise.reject(error)))
  await eventually('a round was interrupted', () => {
    pass(node)
    return refusedCount > 0 || undefined
  })
  expect(left(node)).toBe(1)
  node.replicator.refuseWith(null)
  await eventually('the entity is gone', () => {
    pass(node)
    return left(node) === 0 ? true : undefined
  })
  await node.services.purgeDriver.stop()
})

test('no command is proposed if there is nothing to do', async () => {
  const node = await serviceNode()
  await node.services.tenants.create('alive')
  const before = node.state.appliedIndex
  node.services.purgeDriver.start()
  for (let round = 0; round < 10; round += 1) pass(node)
  await node.services.purgeDriver.stop()
  expect(node.state.appliedIndex).toBe(before)
})

test('the data of an interrupted restore is removed after a while without progress', async () => {
  const node = await serviceNode()
  await node.services.tenants.beginRestore('shop')
  const startedMs = node.clock.nowMs()
  node.services.purgeDriver.start()
  await eventually('it is gone', () => {
    node.clock.advance(10 * PURGE_POLL_INTERVAL_MS)
    return left(node) === 0 ? true : undefined
  })
  expect(node.clock.nowMs() - startedMs).toBeGreaterThanOrEqual(RESTORE_SILENCE_MS_MAX)
  await node.services.purgeDriver.stop()
})
