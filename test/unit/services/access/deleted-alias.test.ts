// A deleted alias on a node that does not know about the deletion yet. Requests accepted before the deletion was acknowledged may
// still be in progress, so the cluster must reject the commands that they propose.
import { keyIdOf } from '../../../../src/services/access/tokens.ts'
import type { Caller } from '../../../../src/services/requests/caller.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../support/nodes/service-node.ts'

const KEY_DELETED = { code: 'AUTHENTICATION_FAILED', message: 'Unauthorized: the API key was deleted.' }
const KEY = Buffer.from('k')
const VALUE = Buffer.from('v')

let leader: ServiceNode
/** Applies the leader's entries only when the test asks for it. */
let follower: ServiceNode
let catchUp: () => Promise<void>
let parent: Caller
let alias: string

beforeEach(async () => {
  ;[leader, follower] = [await serviceNode(), await serviceNode()]
  const behind: Uint8Array[] = []
  const propose = leader.replicator.propose.bind(leader.replicator)
  const applyOnFollower = follower.replicator.propose.bind(follower.replicator)
  leader.replicator.propose = (command) => {
    behind.push(command)
    return propose(command)
  }
  follower.replicator.propose = (command) => leader.replicator.propose(command)
  catchUp = async () => {
    for (const command of behind.splice(0)) await applyOnFollower(command)
  }
  follower.replicator.readBarrier = () => catchUp()
  follower.services.cacheGroup.propose = (command) => leader.services.cacheGroup.propose(command)
  parent = await leader.services.authenticator.authenticate(await leader.services.tenants.create('a'))
  alias = await leader.services.aliases.create(parent)
  await catchUp()
})
afterEach(() => Promise.all([leader.state.close(), follower.state.close()]))

const authenticate = async (node: ServiceNode): Promise<Caller> => node.services.authenticator.authenticate(alias)

test('an alias can write through any node while it exists', async () => {
  const caller = await authenticate(follower)
  expect(caller.kind).toBe('alias')
  await follower.services.values.set(caller, { key: KEY, value: VALUE })
  const record = await leader.services.values.get(parent, { key: KEY }, 'local')
  expect(record?.value.toString()).toBe('v')
})

const WRITES: Readonly<Record<string, (node: ServiceNode, caller: Caller) => Promise<unknown>>> = {
  set: ({ services }, caller) => services.values.set(caller, { key: KEY, value: VALUE }),
  setnx: ({ services }, caller) => services.cache.setnx(caller, { key: KEY, value: VALUE }),
  cas: ({ services }, caller) =>
    services.values.cas(caller, { key: KEY, oldValue: null, revision: 0, newValue: VALUE }),
  decrement: ({ services }, caller) => services.values.bump(caller, { key: KEY, value: -1n, min: null, ttlMs: null }),
  bump: ({ services }, caller) => services.values.bump(caller, { key: KEY, value: 1n, min: 0n, ttlMs: null }),
  expire: ({ services }, caller) => services.values.expire(caller, { key: KEY, ttlMs: 1 }),
  delete: ({ services }, caller) => services.values.delete(caller, { key: KEY }),
  'delete/range': ({ services }, caller) => services.values.deleteRange(caller, KEY),
  batch: ({ services }, caller) => services.transactions.batch(caller, [{ op: 'delete', space: 'value', key: KEY }]),
  txn: ({ services }, caller) => services.transactions.txn(caller, { compare: [], then: [], else: [] }),
  publish: ({ services }, caller) => services.events.publish(caller, { topic: 't', data: VALUE }),
  shake: ({ services }, caller) => services.events.shake(caller),
  subscribe: ({ services }, caller) => services.events.admit(caller, { topics: ['t'], since: null }),
  get: ({ services }, caller) => services.values.get(caller, { key: KEY }, 'linearizable'),
}

test.each(Object.keys(WRITES))(
  'after its deletion has been acknowledged, %s is rejected even if an outdated node has already accepted the request',
  async (name) => {
    const caller = await authenticate(follower)
    await leader.services.aliases.delete(parent, alias)
    await expect(WRITES[name]?.(follower, caller)).rejects.toMatchObject(KEY_DELETED)
    await catchUp()
    await expect(authenticate(follower)).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })
    expect(leader.state.reader.usage(parent.tenantId)).toMatchObject({
      diskBytes: 0,
      memoryBytes: 0,
      events: 0,
      subscribers: 0,
    })
    expect(follower.state.appliedIndex).toBe(leader.state.appliedIndex)
  },
)

test('its siblings and its parent still work', async () => {
  const sibling = await leader.services.aliases.create(parent)
  await catchUp()
  await leader.services.aliases.delete(parent, alias)
  const caller = await follower.services.authenticator.authenticate(sibling)
  expect(caller.kind).toBe('alias')
  await follower.services.values.set(caller, { key: KEY, value: VALUE })
  await follower.services.values.delete(parent, { key: KEY })
})

test("after the parent's key has been replaced, requests with the old one can no longer create or delete aliases", async () => {
  await leader.services.apiKeys.rotate(parent, keyIdOf({ kind: 'entity', keyUuid: parent.keyUuid }), 0)
  await expect(follower.services.aliases.create(parent)).rejects.toMatchObject(KEY_DELETED)
  await expect(follower.services.aliases.delete(parent, alias)).rejects.toMatchObject(KEY_DELETED)
})
