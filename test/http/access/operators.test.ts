// Operator keys: every route with every role, and the ways in which an admin could try to get the key of a tenant.
import { SignJWT } from 'jose'
import { ROLES } from '../../../src/contract/grant.ts'
import { OPERATOR_KEY } from '../../../src/contract/key-shapes.ts'
import { KEY_ID_CHARS } from '../../../src/contract/limits.ts'
import type { Route } from '../../../src/contract/route.ts'
import { ROUTES } from '../../../src/contract/routes.ts'
import { openCodec } from '../../../src/services/access/sealed-secrets.ts'
import { parseToken } from '../../../src/services/access/tokens.ts'
import { eventually } from '../../support/eventually.ts'
import { GOOD } from '../../support/good-fields.ts'
import { HttpNode, ROOT_KEY, SECRET } from '../../support/nodes/http-node.ts'
import type { Answer } from '../../support/nodes/http-node.ts'

const VIEWER =
  `ping key.own console.signIn admin.limits.get admin.insight.entity admin.insight.entities admin.insight.entityByAlias
  admin.metrics.ops admin.audit admin.log.get admin.overview admin.requests cluster.status cluster.members`.split(/\s+/)
const ADMIN =
  `admin.api.create admin.api.ensure admin.limits.set cluster.transfer cluster.add cluster.promote cluster.demote
  cluster.remove join`.split(/\s+/)
const ALLOWED = { viewer: VIEWER, admin: [...VIEWER, ...ADMIN] }

let node: HttpNode
const keys = { viewer: '', admin: '', shop: '', alias: '' }

function call(name: string, token: string, body: object = {}, headers = {}): Promise<Answer> {
  const { listener, methods, path } = ROUTES.find((one) => one.name === name) as Route
  const request = methods.includes('POST') ? { body } : { method: methods[0] ?? 'GET' }
  return node.call(listener, path, { token, headers, ...request })
}
async function done<Output = { key: string }>(...request: Parameters<typeof call>): Promise<Output> {
  const answer = await call(...request)
  expect([answer.status, answer.text]).toEqual([200, answer.text])
  return answer.json() as Output
}
const operator = async (name: string, more = {}): Promise<string> =>
  (await done('admin.operator.create', ROOT_KEY, { name, role: 'admin', ...more })).key
const works = async (key: string): Promise<boolean> => (await call('ping', key)).status === 200
const aliasOf = async (key: string): Promise<string> => (await done<{ alias: string }>('alias.set', key)).alias
const signed = (key: string) =>
  new SignJWT({ permissions: ['read'], all_keys: true })
    .setProtectedHeader({ alg: 'HS256', kid: key.slice(0, KEY_ID_CHARS) })
    .setExpirationTime('1h')
    .sign(Buffer.from(key))
function repeatable() {
  const time = Date.now().toString(16).padStart(12, '0')
  return { 'Idempotency-Key': `${time.slice(0, 8)}-${time.slice(8)}-7${crypto.randomUUID().slice(15)}` }
}

beforeAll(async () => {
  node = await HttpNode.start()
  for (const role of ROLES) keys[role] = await operator(role, { role })
  keys.shop = (await done('admin.api.ensure', ROOT_KEY, { key_name: 'shop' })).key
  keys.alias = await aliasOf(keys.shop)
  for (const key of ['canary-1', 'canary-2']) await call('value.set', keys.shop, { key, value: 'canary' })
  await done('value.deleteRange', keys.shop, { prefix: 'canary-1' })
})
afterAll(() => node.stop())

test.each(ROLES)('%s may call only its routes, and no reply has a secret', async (role) => {
  const special: Record<string, string> = { alias: keys.alias.slice(0, KEY_ID_CHARS), followerId: 'node0' }
  const allowed: string[] = []
  expect((await call('admin.audit', ROOT_KEY)).text).toContain('canary')
  for (const { auth, fields, name } of ROUTES) {
    const isAboutShop = (type: string): boolean => type === 'token' || name === 'admin.api.ensure'
    const body = fields
      .filter(({ required }) => required)
      .map(
        (field) => [field.name, special[field.name] ?? (isAboutShop(field.type) ? 'shop' : GOOD[field.type])] as const,
      )
    const { headers, status, text } = await call(name, keys[role], Object.fromEntries(body))
    if (auth !== 'none' && status !== 403) allowed.push(name)
    if (VIEWER.includes(name)) expect([name, status < 300]).toEqual([name, true])
    const reply = text + JSON.stringify(headers)
    expect([name, [...Object.values(keys), ROOT_KEY, SECRET, 'canary'].filter((one) => reply.includes(one))]).toEqual([
      name,
      [],
    ])
  }
  expect(allowed.sort()).toEqual(ALLOWED[role].toSorted())
})

test('a refusal gives advice that fits operator keys', async () => {
  await operator('twice')
  const answers = [
    await call('admin.operator.create', keys.admin, { name: 'other', role: 'admin' }),
    await call('admin.operator.create', ROOT_KEY, { name: 'twice', role: 'admin' }),
  ]
  expect(answers.map((one) => one.json())).toMatchObject([
    { message: expect.stringContaining('the root key') as unknown, hint: 'Use that key instead.' },
    { hint: 'Revoke it, or choose another name.' },
  ])
})

test('clients recognize operator keys by their text', () => {
  expect(Object.values(keys).filter((key) => OPERATOR_KEY.test(key))).toEqual([keys.viewer, keys.admin])
})

test('a viewer cannot change its role, or sign a token', async () => {
  expect(await works(`${keys.viewer.slice(0, KEY_ID_CHARS - 1)}F${keys.viewer.slice(KEY_ID_CHARS)}`)).toBe(false)
  expect([await works(await signed(keys.shop)), await works(await signed(keys.viewer))]).toEqual([true, false])
})

test('an admin gets the key of a tenant only when creating it', async () => {
  const { key } = await done('admin.api.ensure', keys.admin, { key_name: 'new' })
  expect(await works(key)).toBe(true)
  expect((await done('admin.api.ensure', keys.admin, { key_name: 'new', limits: { subscribers: 1 } })).key).toBe(
    key.slice(0, KEY_ID_CHARS),
  )
})

test.each([
  { api_key: 'one that the admin knows' },
  { api_key: null },
  { id: crypto.randomUUID() },
  { owner: 'x' },
  { revoked: false },
  { flush_protection: false },
])('an admin cannot declare %j', async (more) => {
  expect((await call('admin.api.ensure', keys.admin, { key_name: 'shop', ...more })).status).toBe(403)
})

test.each(['admin.api.create', 'admin.api.ensure'])(
  "an admin cannot repeat root's %s to see its result",
  async (name) => {
    const request = [{ key_name: name }, repeatable()] as const
    const { key } = await done(name, ROOT_KEY, ...request)
    expect((await call(name, keys.admin, ...request)).text).not.toContain(key)
  },
)

test('an admin cannot add a member without asking it, or limit root', async () => {
  expect(
    (await call('cluster.add', keys.admin, { node_id: 'n', member_id: 'n/1', raft_address: '127.0.0.1:1' })).status,
  ).toBe(403)
  expect((await call('admin.limits.set', keys.admin, { api_key: keys.admin, limits: { subscribers: 0 } })).status).toBe(
    404,
  )
})

test('a name is taken until its key is revoked, and both requests can be repeated', async () => {
  const creation = [{ name: 'ann', role: 'viewer' }, repeatable()] as const
  const made = await done('admin.operator.create', ROOT_KEY, ...creation)
  expect(await done('admin.operator.create', ROOT_KEY, ...creation)).toEqual(made)
  expect((await call('admin.operator.create', ROOT_KEY, creation[0])).status).toBe(400)
  const revocation = [{ key: 'ann' }, repeatable()] as const
  await done('admin.operator.revoke', ROOT_KEY, ...revocation)
  const next = await operator('ann')
  await done('admin.operator.revoke', ROOT_KEY, ...revocation)
  expect([await works(made.key), await works(next)]).toEqual([false, true])
})

test('a key expires, but does not end when a tenant is revoked', async () => {
  const brief = await operator('brief', { ttl_ms: 1 })
  await eventually('it has expired', async () => ((await works(brief)) ? undefined : true))
  await done('admin.api.ensure', ROOT_KEY, { key_name: 'former', revoked: true })
  expect(await works(keys.admin)).toBe(true)
})

test('a name that two tenants have changes neither', async () => {
  const twins = [await node.createKey('twin'), await node.createKey('twin')]
  expect((await call('admin.api.delete', ROOT_KEY, { key: 'twin' })).status).toBe(409)
  expect((await call('admin.api.rotate', ROOT_KEY, { tenant: 'twin', overlap_ms: 0 })).status).toBe(409)
  expect(await Promise.all(twins.map(works))).toEqual([true, true])
})

test.each([0, 3_600_000])('root replaces all keys of a tenant with an overlap of %d ms', async (overlapMs) => {
  const tenant = `leaked-${overlapMs}`
  const former = await node.createKey(tenant)
  const { key } = await done('key.rotate', former, { key: former })
  const old = [
    former,
    key,
    await aliasOf(key),
    (await done('key.create', key, { name: 'page', permissions: ['read'] })).key,
  ]
  const request = [{ tenant, overlap_ms: overlapMs }, repeatable()] as const
  const rotated = await done<{ key: string; other_keys: { key: string; name: string }[] }>(
    'admin.api.rotate',
    ROOT_KEY,
    ...request,
  )
  expect(await done('admin.api.rotate', ROOT_KEY, ...request)).toEqual(rotated)
  expect(rotated.other_keys.map(({ name }) => name).sort()).toEqual(['', 'page'])
  const fresh = [rotated, ...rotated.other_keys].map((one) => one.key)
  for (const one of fresh) expect(await works(one)).toBe(true)
  for (const one of old) {
    expect(await works(one)).toBe(overlapMs > 0)
    const { text } = await call('alias.list', one)
    expect(fresh.filter((secret) => text.includes(secret))).toEqual([])
  }
  const listed = await done<{ keys: { expires_at: string | null }[] }>('key.list', rotated.key)
  const lasting = listed.keys.filter(
    ({ expires_at: end }) => end === null || Date.parse(end) > Date.now() + 2 * overlapMs,
  )
  expect(lasting).toHaveLength(fresh.length)
})

test('a replaced key learns no lasting alias, a brief key gets a successor, and a repeat spares later keys', async () => {
  const old = await node.createKey('busy')
  await aliasOf(old)
  await done('key.create', old, { name: 'brief', permissions: ['read'], ttl_ms: 3_600_000 })
  const request = [{ tenant: 'busy' }, repeatable()] as const
  const rotated = await done<{ key: string; other_keys: { key: string }[] }>('admin.api.rotate', ROOT_KEY, ...request)
  expect(rotated.other_keys).toHaveLength(2)
  await aliasOf(rotated.key)
  expect(await done('admin.api.rotate', ROOT_KEY, ...request)).toEqual(rotated)
  await done('key.rotate', rotated.key, { key: rotated.key })
  const { text } = await call('alias.list', old)
  expect(rotated.other_keys.filter(({ key }) => text.includes(key))).toEqual([])
})

test('after renewing the secret, a stolen backup gives no new key, and the existing ones work as before', async () => {
  const stolen = openCodec(node.state.reader.keySecret, [SECRET])
  const derived = (key: string): string => stolen?.make(parseToken(key)!) ?? ''
  expect(derived(keys.shop)).toBe(keys.shop)
  for (const _ of [1, 2]) await done('admin.api.renewSecret', ROOT_KEY)
  for (const key of [keys.shop, keys.viewer, await signed(keys.alias)]) expect(await works(key)).toBe(true)
  expect((await done('admin.api.ensure', ROOT_KEY, { key_name: 'shop' })).key).toBe(keys.shop)
  const { key } = await done('admin.api.rotate', ROOT_KEY, { tenant: 'shop' })
  const tries = [key, await signed(key), derived(key), await signed(derived(key))]
  expect(await Promise.all(tries.map(works))).toEqual([true, true, false, false])
})
