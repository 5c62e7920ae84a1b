// When a deletion can be acknowledged, depending on the responses of members.
import { silentLog } from '../../../../src/base/log.ts'
import {
  AUTHORIZATION_LEASE_MS,
  CACHE_LEASE_MS,
  CACHE_LEASE_WAIT_MS,
  REVOCATION_WAIT_MS,
} from '../../../../src/contract/limits.ts'
import type { AppliedMembers } from '../../../../src/contract/replica-status.ts'
import type { PeerChannel, Replicator } from '../../../../src/peers/replicator.ts'
import type { ServiceResponder } from '../../../../src/peers/service-messages.ts'
import { Waits } from '../../../../src/peers/waits.ts'
import { Revocations } from '../../../../src/services/access/revocations.ts'
import { ledBy } from '../../../support/nodes/leadership.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const OTHERS = [
  { memberId: 'b/1', address: 'b:7000' },
  { memberId: 'c/1', address: 'c:7000' },
]
const NEVER = Number.NEGATIVE_INFINITY

class Peers {
  readonly clock = new VirtualClock()
  /** The requests to other members, and how to respond to them. */
  readonly asked = new Map<string, (response: { type: 'catch-up'; memberId: string }) => void>()
  readonly revocations: Revocations
  applied: AppliedMembers | undefined = { isSelfMember: true, others: OTHERS, noneRemovedSinceMs: NEVER }
  barrier: () => Promise<void> = () => Promise.resolve()
  /** How this node responds when it is asked. */
  responder: ServiceResponder<'catch-up'> = () => null

  constructor() {
    const applied = (): AppliedMembers | undefined => this.applied
    const channel: PeerChannel = {
      leadership: ledBy('none'),
      waits: new Waits(this.clock, setImmediate),
      voters: { count: 0, isSelfVoter: false, addresses: [] },
      memberCount: 3,
      commandVersion: 1,
      startNumber: 1,
      otherAddresses: () => [],
      get appliedMembers() {
        return applied()
      },
      ask: (to) => new Promise((resolve) => this.asked.set(to, (response) => resolve(response as never))),
      respond: (_type, responder) => {
        this.responder = responder as unknown as ServiceResponder<'catch-up'>
      },
      setCopying: () => {},
      schedule: (callback) => callback(),
    }
    const replicator = { channel, readBarrier: () => this.barrier(), status: () => ({ memberId: 'a/1' }) }
    const deps = { clock: this.clock, log: silentLog }
    this.revocations = new Revocations({ ...deps, replicator: replicator as unknown as Replicator })
  }

  /** Commits a deletion. `isSettled` returns whether it can be acknowledged. */
  async settle(): Promise<{ isSettled: () => Promise<boolean> }> {
    let settled = false
    void this.revocations.settle().then(() => {
      settled = true
    })
    await turn()
    return { isSettled: () => turn().then(() => settled) }
  }

  /** The member responds if it has been asked. */
  answer(memberId: string): void {
    this.asked.get(`${memberId.slice(0, 1)}:7000`)?.({ type: 'catch-up', memberId })
  }
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

test('a deletion is acknowledged when all members have confirmed that they have caught up', async () => {
  const peers = new Peers()
  const deletion = await peers.settle()
  expect([...peers.asked.keys()]).toEqual(['b:7000', 'c:7000'])
  peers.answer('b/1')
  peers.answer('b/1')
  expect(await deletion.isSettled()).toBe(false)
  peers.answer('c/1')
  expect(await deletion.isSettled()).toBe(true)
})

test('a member that does not respond only delays it until no lease can be valid anymore', async () => {
  const peers = new Peers()
  const deletion = await peers.settle()
  peers.answer('b/1')
  peers.clock.advance(AUTHORIZATION_LEASE_MS)
  expect(await deletion.isSettled()).toBe(false)
  peers.clock.advance(REVOCATION_WAIT_MS - AUTHORIZATION_LEASE_MS)
  expect(await deletion.isSettled()).toBe(true)
})

test('the members are still asked if this node was applying an entry when it first looked them up', async () => {
  const peers = new Peers()
  const states = [undefined, peers.applied]
  peers.barrier = async () => void (peers.applied = states.shift())
  const deletion = await peers.settle()
  for (const { memberId } of OTHERS) peers.answer(memberId)
  expect(await deletion.isSettled()).toBe(true)
})

test('another incarnation at the address of a member cannot confirm it', async () => {
  const peers = new Peers()
  const deletion = await peers.settle()
  peers.answer('b/2')
  peers.answer('c/1')
  expect(await deletion.isSettled()).toBe(false)
})

describe('the deletion is only acknowledged after a timeout', () => {
  const afterAll = async (peers: Peers): Promise<void> => {
    const deletion = await peers.settle()
    for (const { memberId } of OTHERS) peers.answer(memberId)
    peers.clock.advance(REVOCATION_WAIT_MS - 1)
    expect(await deletion.isSettled()).toBe(false)
    peers.clock.advance(1)
    expect(await deletion.isSettled()).toBe(true)
  }

  test('if this node cannot pass a read barrier', async () => {
    const peers = new Peers()
    peers.barrier = () => Promise.reject(new Error('no leader'))
    await afterAll(peers)
  })

  test('if this node does not know the members', async () => {
    const peers = new Peers()
    peers.applied = undefined
    await afterAll(peers)
  })

  test('if a removed member may still have a lease', async () => {
    const peers = new Peers()
    peers.clock.advance(10_000)
    peers.applied = { isSelfMember: true, others: [], noneRemovedSinceMs: 10_000 - REVOCATION_WAIT_MS + 1 }
    await afterAll(peers)
  })

  test('if a member has no address', async () => {
    const peers = new Peers()
    peers.applied = {
      isSelfMember: true,
      others: [{ memberId: 'd/1', address: undefined }],
      noneRemovedSinceMs: NEVER,
    }
    await afterAll(peers)
  })
})

test('a single node acknowledges it immediately', async () => {
  const peers = new Peers()
  peers.applied = { isSelfMember: true, others: [], noneRemovedSinceMs: NEVER }
  const deletion = await peers.settle()
  expect(await deletion.isSettled()).toBe(true)
})

test('a member responds when it has caught up, and does not respond if it cannot', async () => {
  const peers = new Peers()
  const passed = Promise.withResolvers<void>()
  peers.barrier = () => passed.promise
  let hasResponded = false
  const response = Promise.resolve(peers.responder({ type: 'catch-up' }, 'b')).finally(() => {
    hasResponded = true
  })
  await turn()
  expect(hasResponded).toBe(false)
  passed.resolve()
  expect(await response).toEqual({ type: 'catch-up', memberId: 'a/1' })
  peers.barrier = () => Promise.reject(new Error('no leader'))
  expect(await peers.responder({ type: 'catch-up' }, 'b')).toBeNull()
})

test.each([
  [AUTHORIZATION_LEASE_MS, REVOCATION_WAIT_MS],
  [CACHE_LEASE_MS, CACHE_LEASE_WAIT_MS],
])('a lease of %i ms ends in time while chrony slows its clock down and speeds the others up', (leaseMs, waitMs) => {
  const slew = 1 / 12
  expect(leaseMs / (1 - slew)).toBeLessThan(waitMs / (1 + slew))
})
