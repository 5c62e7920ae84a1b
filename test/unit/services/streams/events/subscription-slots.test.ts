// Subscription slots are acquired and released through the log, and corrected if the state differs from the actual subscribers.
import { SLOT_CHECK_INTERVAL_MS } from '../../../../../src/contract/limits.ts'
import { Proposer } from '../../../../../src/services/requests/proposer.ts'
import {
  createSlotReclaimer,
  SubscriptionSlots,
} from '../../../../../src/services/streams/events/subscription-slots.ts'
import type { LiveMembers } from '../../../../../src/services/streams/events/subscription-slots.ts'
import { eventually } from '../../../../support/eventually.ts'
import { ROOT_CALLER } from '../../../../support/nodes/root-caller.ts'
import { serviceNode, sharedDeps } from '../../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../../support/nodes/service-node.ts'
import { UNLIMITED } from '../../../state/state-fixtures.ts'

let node: ServiceNode
let slots: SubscriptionSlots
let proposer: Proposer
beforeEach(async () => {
  node = await serviceNode()
  proposer = new Proposer({ ...node, ...node.services, reader: node.state.reader })
  slots = newSlots()
})
afterEach(() => node.state.close())

const newSlots = (): SubscriptionSlots => new SubscriptionSlots(sharedDeps(node))
const total = (): number => node.state.reader.subscriberCounts(0).total
const totalBecomes = (count: number): Promise<true> =>
  eventually(`${count} slots are counted`, () => {
    node.clock.advance(SLOT_CHECK_INTERVAL_MS)
    return total() === count ? true : undefined
  })
const limit = (subscribers: number): Promise<unknown> =>
  proposer.apply({ type: 'limits.set', timeMs: node.clock.nowMs(), tenantId: 0, limits: { subscribers } })

const newReclaimer = (liveMembers: LiveMembers) => createSlotReclaimer(sharedDeps(node), liveMembers)
const acquire = (memberId: string): Promise<unknown> =>
  proposer.apply({ type: 'subscription.acquire', timeMs: node.clock.nowMs(), tenantId: 0, memberId })

test('slots are counted, limited and released', async () => {
  await limit(2)
  const epochs = [await slots.acquire(ROOT_CALLER), await slots.acquire(ROOT_CALLER)]
  await expect(slots.acquire(ROOT_CALLER)).rejects.toMatchObject({ code: 'SUBSCRIBER_LIMIT_EXCEEDED' })
  expect(total()).toBe(2)
  for (const epoch of epochs) slots.release(0, epoch)
  await totalBecomes(0)
})

test('a slot that an earlier process of the node receives late is freed, regardless of its other slots', async () => {
  const late = await proposer.apply({
    type: 'entity.create',
    timeMs: node.clock.nowMs(),
    keyUuid: '11111111-1111-4111-8111-111111111111',
    scopeUuid: '11111111-1111-4111-8111-111111111112',
    name: 'a',
    tokenDigest: Buffer.alloc(32),
    limits: UNLIMITED,
  })
  const tenantId = late.entityId ?? 0
  slots.start()
  await slots.acquire(ROOT_CALLER)
  const { memberId } = node.replicator.status()
  await proposer.apply({ type: 'subscription.acquire', timeMs: node.clock.nowMs(), tenantId, memberId })
  await eventually('the slot is freed', () => {
    node.clock.advance(SLOT_CHECK_INTERVAL_MS)
    return node.state.reader.subscriberCounts(tenantId).total === 0 ? true : undefined
  })
  expect(total()).toBe(1)
  await slots.stop()
})

test('64 concurrent requests never exceed the limit', async () => {
  await limit(5)
  const outcomes = await Promise.allSettled(Array.from({ length: 64 }, () => slots.acquire(ROOT_CALLER)))
  expect(outcomes.filter(({ status }) => status === 'fulfilled')).toHaveLength(5)
  expect(total()).toBe(5)
})

test('the slots of an earlier process are freed before the first subscriber is accepted', async () => {
  for (let n = 0; n < 3; n += 1) await slots.acquire(ROOT_CALLER)
  const reborn = newSlots()
  await reborn.acquire(ROOT_CALLER)
  expect(total()).toBe(1)
})

test('a failed release is corrected later', async () => {
  slots.start()
  const epoch = await slots.acquire(ROOT_CALLER)
  node.replicator.refuseWith('NO_LEADER')
  slots.release(0, epoch)
  await Promise.resolve()
  await Promise.resolve()
  node.replicator.refuseWith(null)
  await totalBecomes(0)
})

test('a failed release is corrected although a client at its limit keeps trying to subscribe', async () => {
  await limit(1)
  slots.start()
  const epoch = await slots.acquire(ROOT_CALLER)
  node.replicator.refuseWith('NO_LEADER')
  slots.release(0, epoch)
  await new Promise(setImmediate)
  node.replicator.refuseWith(null)
  await eventually('a slot is free', async () => {
    const attempt = slots.acquire(ROOT_CALLER)
    node.clock.advance(SLOT_CHECK_INTERVAL_MS)
    return attempt.then(
      () => true,
      () => undefined,
    )
  })
})

test('slots that are missing in the state are added again', async () => {
  slots.start()
  await slots.acquire(ROOT_CALLER)
  const { memberId } = node.replicator.status()
  await proposer.apply({ type: 'subscription.report', timeMs: node.clock.nowMs(), memberId, counts: [] })
  expect(total()).toBe(0)
  await totalBecomes(1)
})

test('slots from before a shake are not released on behalf of those after it', async () => {
  const before = await slots.acquire(ROOT_CALLER)
  await proposer.apply({ type: 'subscription.shake', timeMs: node.clock.nowMs(), tenantId: 0 })
  await slots.acquire(ROOT_CALLER)
  slots.release(0, before)
  await totalBecomes(1)
})

test('a node that stops releases everything', async () => {
  for (let n = 0; n < 3; n += 1) await slots.acquire(ROOT_CALLER)
  await slots.stop()
  expect(total()).toBe(0)
  await expect(slots.acquire(ROOT_CALLER)).rejects.toMatchObject({ code: 'NODE_STOPPING' })
})

test('the leader frees the slots of a member only after several seconds of silence', async () => {
  let live: ReadonlySet<string> | null = new Set(['here', 'there'])
  const reclaimer = newReclaimer(() => live)
  await acquire('here')
  await acquire('there')
  reclaimer.start()
  node.clock.advance(60_000)
  await reclaimer.stop()
  expect(total()).toBe(2)
  reclaimer.start()
  live = null
  node.clock.advance(60_000)
  live = new Set(['here'])
  node.clock.advance(2_000)
  live = new Set(['here', 'there'])
  node.clock.advance(2_000)
  live = new Set(['here'])
  node.clock.advance(2_500)
  await reclaimer.stop()
  expect(total()).toBe(2)
  reclaimer.start()
  node.clock.advance(4_000)
  await reclaimer.stop()
  expect([...node.state.reader.subscriberCounts(0).byMember]).toEqual([['here', 1]])
})

test('a leader that is elected again starts measuring the silence of members from zero', async () => {
  let live: ReadonlySet<string> | null = new Set()
  const reclaimer = newReclaimer(() => live)
  await acquire('there')
  reclaimer.start()
  node.clock.advance(2_000)
  live = null
  node.clock.advance(60_000)
  live = new Set()
  node.clock.advance(2_500)
  await reclaimer.stop()
  expect(total()).toBe(1)
})
