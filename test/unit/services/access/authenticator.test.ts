import { must } from '../../../../src/base/assert.ts'
import { rootKeyOf } from '../../../../src/contract/root-key.ts'
import type { Caller } from '../../../../src/services/requests/caller.ts'
import { configOf } from '../../../support/nodes/config-of.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../support/nodes/service-node.ts'

const OLD_SECRET = 'the-old-secret-of-this-cluster-0123456789abcdef'
const NEW_SECRET = 'the-new-secret-of-this-cluster-0123456789abcdef'

const authenticate = async (node: ServiceNode, token: string): Promise<Caller> =>
  node.services.authenticator.authenticate(token)
const refused = (node: ServiceNode, token: string): Promise<void> =>
  expect(authenticate(node, token)).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })

test('a known token is accepted synchronously while the lease is valid', async () => {
  const node = await serviceNode()
  const token = await node.services.tenants.create('a')
  await authenticate(node, token)
  node.replicator.refuseWith('NO_LEADER')
  const caller = node.services.authenticator.authenticate(token)
  expect(caller).toMatchObject({ kind: 'entity', tenantId: 1 })
  expect(node.services.authenticator.authenticate(token)).toEqual(caller)
})

test('a token that is no longer cached is verified again and still valid', async () => {
  const node = await serviceNode({ config: configOf('cache: { keys: 1m }') })
  const token = await node.services.tenants.create('a')
  expect(await authenticate(node, token)).toBeDefined()
  node.clock.advance(61_000)
  expect(await authenticate(node, token)).toBeDefined()
})

test('a cached token becomes invalid with its key', async () => {
  const node = await serviceNode()
  const token = await node.services.tenants.create('a')
  await authenticate(node, token)
  await node.services.tenants.delete(token)
  await refused(node, token)
})

describe('a genuine token with a key that this node does not know yet', () => {
  test('is accepted if the key arrives with the read barrier', async () => {
    const leader = await serviceNode()
    const token = await leader.services.tenants.create('new')
    const follower = await serviceNode()
    follower.replicator.readBarrier = async () => {
      // The follower applies the leader's entries, as ensured by a read barrier.
      const key = must(leader.state.reader.listTenants(0, 1)[0], 'the leader has an entity')
      const { keySecret } = leader.state.reader
      Object.defineProperty(follower.state.reader, 'keySecret', { value: keySecret, configurable: true })
      follower.state.reader.key = () => leader.state.reader.key(key.keyUuid)
      follower.state.reader.tenant = (tenantId) => leader.state.reader.tenant(tenantId)
    }
    expect(await authenticate(follower, token)).toMatchObject({ kind: 'entity' })
  })

  test('is rejected if it does not', async () => {
    const token = await (await serviceNode()).services.tenants.create('elsewhere')
    await refused(await serviceNode(), token)
  })

  test('is not reported as invalid while this cannot be determined', async () => {
    const token = await (await serviceNode()).services.tenants.create('elsewhere')
    const node = await serviceNode()
    node.replicator.refuseWith('NO_LEADER')
    await expect(authenticate(node, token)).rejects.toMatchObject({ code: 'NO_LEADER' })
  })
})

test('a forged token never causes a read barrier', async () => {
  const node = await serviceNode()
  await node.services.tenants.create('a')
  node.replicator.readBarrier = () => Promise.reject(new Error('a barrier was requested'))
  for (const token of ['x', 'insi_', `insi_${'A'.repeat(46)}`, `insi_${Buffer.alloc(34, 1).toString('base64url')}`]) {
    expect(() => node.services.authenticator.authenticate(token)).toThrow(
      expect.objectContaining({ code: 'AUTHENTICATION_FAILED' }),
    )
  }
})

describe('after the instance secret has been replaced', () => {
  test('tokens remain valid because of their digest, and new ones use the new secret', async () => {
    const before = await serviceNode({ config: configOf('', OLD_SECRET) })
    const token = await before.services.tenants.create('old')
    const alias = await before.services.aliases.create(await authenticate(before, token))
    const after = await serviceNode({ config: configOf('', NEW_SECRET), state: before.state })
    expect(await authenticate(after, token)).toMatchObject({ kind: 'entity' })
    expect(await authenticate(after, alias)).toMatchObject({ kind: 'alias' })
    const caller = await authenticate(after, rootKeyOf(NEW_SECRET))
    const shown =
      (await after.services.insight.entities(caller, { offset: 0, limit: null }, 'linearizable')).entities[0]?.token ??
      ''
    expect(shown).not.toBe(token)
    expect(await authenticate(after, shown)).toEqual(await authenticate(after, token))
    await after.services.tenants.delete(token)
    await refused(after, token)
    await refused(after, shown)
  })

  test('the old root key is rejected immediately, even while the previous secret is configured', async () => {
    const node = await serviceNode({ config: configOf(`previousInstanceSecret: ${OLD_SECRET}`, NEW_SECRET) })
    expect(await authenticate(node, rootKeyOf(NEW_SECRET))).toMatchObject({ kind: 'root' })
    await refused(node, rootKeyOf(OLD_SECRET))
  })

  test('a token that was never issued is rejected, even if its key exists', async () => {
    const before = await serviceNode({ config: configOf('', OLD_SECRET) })
    await before.services.tenants.create('a')
    const after = await serviceNode({ config: configOf('', NEW_SECRET), state: before.state })
    const stranger = await serviceNode({
      config: configOf('', 'a-secret-of-a-stranger-0123456789-abcdefghij'),
      state: before.state,
    })
    const root = await authenticate(stranger, rootKeyOf('a-secret-of-a-stranger-0123456789-abcdefghij'))
    const forged =
      (await stranger.services.insight.entities(root, { offset: 0, limit: null }, 'local')).entities[0]?.token ?? ''
    expect(await authenticate(stranger, forged)).toBeDefined()
    await refused(after, forged)
  })
})

test('a read is rejected if its key is deleted before the read barrier has been passed', async () => {
  const node = await serviceNode()
  const token = await node.services.tenants.create('a')
  const caller = await authenticate(node, token)
  const { values, tenants } = node.services
  const key = Buffer.from('k')
  await values.set(caller, { key, value: Buffer.from('v') })
  const passed = Promise.withResolvers<void>()
  node.replicator.readBarrier = () => passed.promise
  const read = values.get(caller, { key }, 'linearizable').catch((error: unknown) => error)
  node.replicator.readBarrier = () => Promise.resolve()
  await tenants.delete(token)
  passed.resolve()
  expect(await read).toMatchObject({ code: 'AUTHENTICATION_FAILED' })
  await expect(values.set(caller, { key, value: key })).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })
})
