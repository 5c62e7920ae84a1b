// A new API key allows only what it names, and stored ones keep their rights.
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import { ANY_UPLOAD, SPACES } from '../../../src/contract/grant.ts'
import type { Rule } from '../../../src/contract/grant.ts'
import { keyIdOf } from '../../../src/services/access/tokens.ts'
import { encodeCommand } from '../../../src/state/commands/command-codec.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { run } from '../../unit/cli/run.ts'

let node: HttpNode
let key: string
let insi: InsiClient
const url = (): string => `http://127.0.0.1:${node.port('public')}`
beforeAll(async () => (node = await HttpNode.start()))
afterAll(() => node.stop())
beforeEach(async () => {
  key = await node.createKey()
  insi = connect(url(), key)
})
afterEach(() => insi.close())

const insic = (...words: string[]) => run(['--public', url(), 'key', ...words], { INSI_API_KEY: key })
const create = (rights: object) =>
  node.call('public', '/db/api/v1/keys/create', { token: key, body: { name: 'm2', ...rights } })
const DENIED = { code: 'PERMISSION_DENIED' }

test.each([
  [{ permissions: ['write', 'publish'], key_prefixes: ['m2:'] }, '"publish" names no topics. Add "topics"'],
  [{ permissions: ['subscribe'], key_prefixes: ['m2:'], topics: null }, '"subscribe" names no topics'],
  [{ permissions: ['read', 'write'], topics: ['m2.>'] }, '"read" names no keys. Add "key_prefixes"'],
  [{ permissions: ['write'], topics: [] }, '"write" names no keys'],
  [{ permissions: ['read'], key_prefixes: '' }, 'must be an array'],
  [{ permissions: ['publish'], topics: '' }, 'must be an array'],
  [{ permissions: ['read'], spaces: '' }, 'must be an array'],
  [{ permissions: '', key_prefixes: ['m2:'] }, 'must be an array'],
  [{ spaces: ['value'] }, 'needs "permissions", "key_prefixes" or "topics"'],
])('the rule %j is refused', async (rule, reason) => {
  for (const answer of [await create(rule), await create({ allow: [{ permissions: ['read'] }, rule] })])
    expect([answer.status, answer.json()]).toMatchObject([400, { message: expect.stringContaining(reason) }])
  expect(await insi.keys.list()).toHaveLength(1)
})

test.each([
  [['--topics', 'm2.>'], 'publish subscribe, topics m2.>'],
  [['--prefixes', 'm2:'], 'read write, keys m2:'],
  [['--prefixes', 'm2:', '--topics', '>'], 'read write publish subscribe, keys m2:, topics >'],
  [['--rules', '{"topics":["a"]}', '--rules', '{"permissions":["read"]}'], 'publish subscribe, topics a; read'],
  [['--allow', 'read'], 'read'],
  [[], 'read write'],
  [['--prefixes', 'Smith, John:', '--prefixes', ' b'], 'read write, keys "Smith, John:" " b"'],
  [['--topics', 'a,b'], 'publish subscribe, topics "a,b"'],
])('insic key add with %j creates a key for: %s', async (flags, rights) => {
  expect(await insic('add', 'm2', ...flags)).toMatchObject({ code: 0, stderr: '' })
  expect((await insic('list')).stdout).toContain(`m2: ${rights}  `)
})

test.each([
  [['--allow', 'write,publish', '--prefixes', 'm2:'], 'names no topics'],
  [['--prefixes', 'order:*'], 'Remove the *'],
  [['--prefixes', ''], 'contains an empty string'],
  [['--topics', ''], 'contains an empty string'],
])('insic key add refuses %j', async (flags, reason) => {
  expect(await insic('add', 'm2', ...flags)).toMatchObject({ code: 1, stderr: expect.stringContaining(reason) })
  expect(await insi.keys.list()).toHaveLength(1)
})

test('a key for a topic cannot use values', async () => {
  const device = insi.withKey((await insi.keys.create('m2', { topics: ['m2.>'] })).key)
  await device.events.publish('m2.reading', 1)
  await expect(device.values.get('a')).rejects.toMatchObject(DENIED)
  await expect(device.values.set('a', '1')).rejects.toMatchObject(DENIED)
})

test('a manager of all topics can create a key that uses none', async () => {
  const rights = { permissions: ['read', 'publish', 'manage'], keyPrefixes: ['m1:'], topics: ['>'] } as const
  const { keys } = insi.withKey((await insi.keys.create('manager', rights)).key)
  await keys.create('reader', { permissions: ['read', 'manage'], keyPrefixes: ['m1:a'] })
  await expect(keys.create('wider', { permissions: ['read'] })).rejects.toMatchObject(DENIED)
})

test.each<[Pick<Rule, 'keyPrefixes' | 'permissions' | 'topics'>, string]>([
  [{ permissions: ['write'], keyPrefixes: null, topics: ['m2.>'] }, 'write, all keys'],
  [{ permissions: ['write', 'publish'], keyPrefixes: ['m2:'], topics: null }, 'write publish, keys m2:, all topics'],
])('a stored key with %j keeps its rights when it is rotated, and is listed with them', async (rule, listed) => {
  const { tenantId } = await node.services.authenticator.authenticate(key)
  const keyUuid = crypto.randomUUID()
  const grant = { rules: [{ ...rule, spaces: SPACES, ...ANY_UPLOAD }], requestsPerSecond: null }
  const stored = { tenantId, keyUuid, name: 'old', grant, tokenDigest: Buffer.alloc(32, 1), ttlMs: 0 }
  await node.replicator.propose(encodeCommand({ type: 'key.create', timeMs: Date.now(), ...stored }))
  const device = insi.withKey((await insi.keys.rotate(keyIdOf({ kind: 'key', keyUuid }), { overlapMs: 0 })).key)
  await (rule.topics === null ? device.events.publish('other', 1) : device.values.set('other', '1'))
  expect((await insic('list')).stdout).toContain(`old: ${listed}  `)
})

test('a limited manager manages the keys that name only prefixes or only topics, and gains nothing', async () => {
  const permissions = ['read', 'write', 'publish', 'subscribe', 'manage'] as const
  const rights = { permissions, spaces: ['value'], keyPrefixes: ['site1:'], topics: ['site1.>'] } as const
  const { keys } = insi.withKey((await insi.keys.create('gw', rights)).key)
  await insi.keys.create('devA', { spaces: ['value'], keyPrefixes: ['site1:a:'] })
  const d1 = insi.withKey((await keys.create('d1', { spaces: ['value'], keyPrefixes: ['site1:d1:'] })).key)
  const d2 = insi.withKey((await keys.create('d2', { topics: ['site1.d2'] })).key)
  expect((await keys.list()).map(({ name }) => name).toSorted()).toEqual(['d1', 'd2', 'devA', 'gw'])
  await keys.delete('devA')
  for (const refused of [
    () => keys.create('wider', { spaces: ['value'], keyPrefixes: ['site2:'] }),
    () => keys.create('wider', { keyPrefixes: ['site1:'] }),
    () => keys.create('wider', { topics: ['>'] }),
    () => keys.create('wider', { permissions: ['publish'] }),
    () => keys.create('wider', { permissions: ['manage'], spaces: ['value'], keyPrefixes: ['site1:'] }),
    () => keys.create('wider', { permissions: ['manage'], spaces: ['value'], topics: ['site1.>'] }),
    () => d1.events.publish('site2.a', 1),
    () => d2.values.get('site2:a'),
    () => d2.blobs.keys(''),
  ])
    await expect(refused()).rejects.toMatchObject(DENIED)
  await expect(d2.redis(['EVAL', "return redis.call('GET', 'site2:a')", 0])).rejects.toThrow('permission "read"')
})

test.each([
  [['key', 'rotate', 'insi_id', '--now', '--overlap', '24h'], 'cannot be combined'],
  [['--root', 'tenant', 'rotate', 'shop', '--now', '--overlap', '24h'], 'cannot be combined'],
  [['--root', 'tenant', 'ensure', 'shop', '--overlap', '1h'], '--overlap needs --key-file'],
])('insic refuses %j', async (words, reason) => {
  const addresses = ['--public', url(), '--private', `http://127.0.0.1:${node.port('private')}`]
  const { code, stderr } = await run([...addresses, ...words], {
    INSI_API_KEY: key,
    INSI_INSTANCE_SECRET: crypto.randomUUID(),
  })
  expect([code > 0, stderr]).toEqual([true, expect.stringContaining(reason)])
})
