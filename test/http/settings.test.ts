// The setting that says in which databases Redis clients use the cache.
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { API_PREFIX } from '../../src/contract/route.ts'
import { encodeCommand } from '../../src/state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../../src/state/commands/commands.ts'
import { configOf } from '../support/nodes/config-of.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'

let node: HttpNode
let root: InsiClient
const urlOf = (listener: 'public' | 'private'): string => `http://127.0.0.1:${node.port(listener)}`
beforeEach(async () => {
  node = await HttpNode.start()
  root = connect({ publicUrl: urlOf('public'), privateUrl: urlOf('private') }, ROOT_KEY)
})
afterEach(async () => {
  root.close()
  await node.stop()
})

const cachesOf = (tenantId: number): number[] =>
  [0, 1, 2, 15].filter((number) => node.state.reader.databaseOf(tenantId, number).space === 'cache')

test('a tenant chooses its caches, and its data stays where it is', async () => {
  const shop = root.withKey(await node.createKey('shop'))
  await shop.values.set('key', 'durable')
  await shop.cache.set('key', 'cached')
  expect(await shop.settings.get()).toEqual({ cacheDatabases: [1] })
  await shop.settings.set({ cacheDatabases: [15, 1] })
  expect(await shop.settings.get()).toEqual({ cacheDatabases: [1, 15] })
  expect([cachesOf(1), cachesOf(ROOT_TENANT_ID)]).toEqual([[1, 15], [1]])
  expect([await shop.values.get('key'), await shop.cache.get('key')]).toEqual(['durable', 'cached'])
  await root.settings.set({ cacheDatabases: [] })
  expect(cachesOf(ROOT_TENANT_ID)).toEqual([])
})

test('the setting needs the permission to manage', async () => {
  const shop = root.withKey(await node.createKey('shop'))
  const { settings } = root.withKey((await shop.keys.create('app', { permissions: ['read', 'write'] })).key)
  await expect(settings.get()).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
  await expect(settings.set({ cacheDatabases: [] })).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
})

test('a declaration changes the setting only if it has one', async () => {
  const { key } = await root.entities.ensure('harbor', { cacheDatabases: [] })
  expect(await root.entities.ensure('harbor')).toMatchObject({ outcome: 'unchanged' })
  await root.entities.ensure('harbor', { limits: { subscribers: 1 } })
  expect(await root.withKey(key).settings.get()).toEqual({ cacheDatabases: [] })
  expect(await root.entities.ensure('harbor', { cacheDatabases: [2] })).toMatchObject({ outcome: 'updated' })
  expect(await root.entities.ensure('harbor', { cacheDatabases: [2] })).toMatchObject({ outcome: 'unchanged' })
  expect(cachesOf(1)).toEqual([2])
})

test('a tenant that is restored as a new one has the setting of the backup', async () => {
  await root.entities.ensure('harbor', { cacheDatabases: [2], flushProtection: true })
  await node.replicator.propose(
    encodeCommand({ type: 'settings.change', timeMs: 0, tenantId: 1, isProtected: null, notifyBits: 2 ** 31 }),
  )
  await root.entities.ensure('harbor', { apiKey: 'chosen' })
  await node.replicator.propose(
    encodeCommand({ type: 'settings.tokens', timeMs: 0, tenantId: 1, hasStrictTokens: true }),
  )
  const saved = await fetch(`${urlOf('private')}${API_PREFIX}/cluster/backup`, { headers: { Authorization: ROOT_KEY } })
  const request = { token: ROOT_KEY, method: 'PUT', body: Buffer.from(await saved.arrayBuffer()) }
  const restored = await node.call('private', `${API_PREFIX}/admin/entity/restore?entity=harbor&as=copy`, request)
  const { key } = restored.json() as { readonly key: string }
  expect(await root.withKey(key).settings.get()).toEqual({
    cacheDatabases: [2],
    flushProtection: true,
  })
  expect(node.state.reader.tenantsNamed('copy')).toMatchObject([{ notifyBits: 2 ** 31, hasStrictTokens: true }])

  // In place, the live tenant keeps its own settings.
  expect((await node.call('private', `${API_PREFIX}/admin/entity/restore?entity=harbor`, request)).status).toBe(200)
  expect(node.state.reader.tenantsNamed('harbor')).toMatchObject([{ hasStrictTokens: true }])
})

test('strict tokens can be asked for, but not turned off', async () => {
  const token = (await root.entities.ensure('shop', { strictTokens: true })).key
  await root.withKey(token).settings.set({ strictTokens: true })
  const body = { strict_tokens: false }
  const answers = [
    await node.call('public', `${API_PREFIX}/settings/set`, { token, body }),
    await node.call('private', `${API_PREFIX}/admin/api/ensure`, { token: ROOT_KEY, body: { ...body, key_name: 'a' } }),
  ]
  for (const answer of answers) expect(answer.json()).toMatchObject({ error_type: 'INVALID_FIELD' })
  expect(configOf('entities: { shop: { strictTokens: true } }').entities).toHaveLength(1)
  expect(() => configOf('entities: { shop: { strictTokens: false } }')).toThrow('always strict')
})
