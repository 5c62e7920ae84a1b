// How long an isolated node accepts the keys in its own state.
import { AUTHORIZATION_LEASE_MS } from '../../../../src/contract/limits.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../support/nodes/service-node.ts'

let node: ServiceNode
let token: string

beforeEach(async () => {
  node = await serviceNode()
  token = await node.services.tenants.create('a')
})
afterEach(() => node.state.close())

const authenticate = async (): Promise<unknown> => node.services.authenticator.authenticate(token)

test('a node that has never confirmed its state does not accept a key from it', async () => {
  node.replicator.refuseWith('NO_LEADER')
  await expect(authenticate()).rejects.toMatchObject({ code: 'NO_LEADER' })
})

test('an isolated node accepts keys until its lease ends, and the root key indefinitely', async () => {
  await authenticate()
  node.replicator.refuseWith('NO_LEADER')
  node.clock.advance(AUTHORIZATION_LEASE_MS - 1)
  expect(node.services.authenticator.authenticate(token)).toMatchObject({ kind: 'entity' })
  node.clock.advance(1)
  await expect(authenticate()).rejects.toMatchObject({ code: 'NO_LEADER' })
  expect(node.services.authenticator.isRootKey(token)).toBe(false)
})

test('the lease starts when its barrier started, not when it was passed', async () => {
  const passed = Promise.withResolvers<void>()
  node.replicator.readBarrier = () => passed.promise
  const first = authenticate()
  node.clock.advance(AUTHORIZATION_LEASE_MS)
  passed.resolve()
  await expect(first).resolves.toMatchObject({ kind: 'entity' })
  expect(node.services.authenticator.authenticate(token)).toBeInstanceOf(Promise)
})

test('a node with constant requests renews its lease without delaying them', async () => {
  await authenticate()
  for (let step = 0; step < 20; step++) {
    node.clock.advance(AUTHORIZATION_LEASE_MS / 4)
    expect(node.services.authenticator.authenticate(token)).toMatchObject({ kind: 'entity' })
    await new Promise((resolve) => setImmediate(resolve))
  }
})

test('a machine that was suspended has no lease, although its monotonic clock did not advance', async () => {
  await authenticate()
  node.replicator.refuseWith('NO_LEADER')
  node.clock.stepWallClock(AUTHORIZATION_LEASE_MS)
  await expect(authenticate()).rejects.toMatchObject({ code: 'NO_LEADER' })
})

test('a node that is not a member according to its own state has to confirm its state for every request', async () => {
  const appliedMembers = { isSelfMember: false, others: [], noneRemovedSinceMs: 0 }
  Object.assign(node.replicator, { channel: { ...node.replicator.channel, appliedMembers } })
  await authenticate()
  node.replicator.refuseWith('NO_LEADER')
  await expect(authenticate()).rejects.toMatchObject({ code: 'NO_LEADER' })
})
