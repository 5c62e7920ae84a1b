// What remains to someone who has had an API key of a tenant: the admin who created it, or the holder of a replaced key.
import { insiError } from '../../../src/contract/errors.ts'
import { ROUTES } from '../../../src/contract/routes.ts'
import { parseToken } from '../../../src/services/access/tokens.ts'
import { Creators } from '../../../src/services/tenants/creators.ts'
import { eventually } from '../../support/eventually.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'

const HOUR_MS = 3_600_000
interface Reply {
  readonly status: number
  readonly key: string
  readonly id: string
  readonly outcome: string
  readonly warning?: string
  readonly aliases?: string[]
  readonly other_keys: { key: string; name: string }[]
  readonly problems: { text: string }[]
}

let node: HttpNode
let clock: VirtualClock
let ann: string

async function call(name: string, token: string, body: object = {}): Promise<Reply> {
  const { listener, methods, path } = ROUTES.find((one) => one.name === name)!
  const answer = await node.call(listener, path, { token, ...(methods.includes('POST') && { body }) })
  return { ...(answer.text === '' ? {} : (answer.json() as object)), status: answer.status } as Reply
}
const ensure = (token: string, more = {}) => call('admin.api.ensure', token, { key_name: 'billing', ...more })
const problems = async () => (await call('admin.overview', ROOT_KEY)).problems.map(({ text }) => text).join()

beforeEach(async () => {
  clock = new VirtualClock()
  node = await HttpNode.start({ clock, config: 'entities: { configured: {} }' })
  ann = (await call('admin.operator.create', ROOT_KEY, { name: 'ann', role: 'admin' })).key
  clock.advance(10_000)
})
afterEach(() => node.stop())

test("root's declaration does not adopt an admin's tenant, and names the admin", async () => {
  await ensure(ann)
  expect(await ensure(ann, { limits: { subscribers: 1 } })).toMatchObject({ outcome: 'updated' })
  expect(await ensure(ROOT_KEY)).toMatchObject({ status: 409, message: expect.stringContaining('admin ann') })
  expect(await call('admin.insight.entities', ROOT_KEY)).toMatchObject({ entities: [{ created_by: 'ann' }] })
})

test.each(['admin.api.create', 'admin.api.ensure'])(
  '%s refuses an admin the name of a configured tenant',
  async (name) => {
    expect(await call(name, ann, { key_name: 'configured' })).toMatchObject({
      status: 403,
      hint: 'Choose another name.',
    })
  },
)

test("an admin's simultaneous requests leave one tenant", async () => {
  const admin = await auditedAdmin()
  const all = await Promise.all([1, 2, 3].map(() => node.services.adminTenants.ensure(BILLING, admin)))
  expect(all.map(({ outcome }) => outcome).sort()).toEqual(['created', 'unchanged', 'unchanged'])
  expect(node.state.reader.tenantsNamed('billing')).toHaveLength(1)
})

const BILLING = { name: 'billing', id: null, limits: {}, apiKey: undefined }
async function auditedAdmin() {
  const admin = await node.services.authenticator.authenticateAnyone(ann)
  return { ...admin, audit: node.services.audit.trailOf(admin, { address: null, requestId: null, nodeId: 'node0' }) }
}

test('root is told of a tenant that an admin declared with 0.5.0, until the keys that the admin can have are gone', async () => {
  await node.services.declarations.apply(BILLING, await auditedAdmin())
  const { key, warning } = await ensure(ROOT_KEY)
  expect(warning).toContain('admin ann')
  clock.advance(1)
  expect(await call('key.rotate', key, { key, overlap_ms: 0 })).toMatchObject({ status: 200 })
  clock.advance(1)
  await call('admin.api.rotate', ROOT_KEY, { tenant: 'billing', overlap_ms: 1_000 })
  expect(await problems()).toContain('admin ann')
  clock.advance(1_000)
  expect(await problems()).not.toContain('admin ann')
})

test('an admin who has changed a limit is not the creator', async () => {
  await ensure(ROOT_KEY)
  clock.advance(1)
  await node.services.declarations.apply({ ...BILLING, limits: { subscribers: 1 } }, await auditedAdmin())
  expect(await call('admin.insight.entities', ROOT_KEY)).toMatchObject({ entities: [{ created_by: 'root' }] })
})

test('the creator outlasts the audit log and a new name', async () => {
  const { id } = await ensure(ann)
  expect((await ensure(ROOT_KEY, { id, key_name: 'invoices' })).warning).toContain('admin ann')
  const parts = { ...node.servicesDeps, ...node.services }
  const { upkeep } = new Creators(parts)
  upkeep.start()
  clock.advance(10_000)
  // Without catchUp(), it knows only the notes.
  const noted = () => new Creators(parts).adminOf(node.state.reader.tenantsNamed('invoices')[0]!)
  expect(await eventually('the creator is noted', async () => noted())).toBe('ann')
  await upkeep.stop()
})

test.each([0, 60_000, 24 * HOUR_MS])(
  'a temporary successor keeps the expiry with an overlap of %d ms',
  async (overlapMs) => {
    await call('key.create', (await ensure(ROOT_KEY)).key, { name: 'brief', permissions: ['read'], ttl_ms: HOUR_MS })
    const expiresAtMs = clock.nowMs() + HOUR_MS
    clock.advance(10_000)
    const rotated = await call('admin.api.rotate', ROOT_KEY, { tenant: 'billing', overlap_ms: overlapMs })
    const records = rotated.other_keys.map(({ key }) => node.state.reader.key(parseToken(key)!.keyUuid))
    expect(records).toMatchObject([{ name: 'brief', expiresAtMs }])
  },
)

test('a replaced key can delete old keys, but cannot end new ones', async () => {
  const { key: own } = await ensure(ROOT_KEY)
  clock.advance(1)
  const create = async (name: string, more = {}) =>
    (await call('key.create', own, { name, permissions: ['read', 'manage'], ...more })).key
  const old = [own, await create('lasting'), await create('brief', { ttl_ms: HOUR_MS })]
  await call('alias.set', own)
  clock.advance(1)
  const { other_keys: successors } = await call('admin.api.rotate', ROOT_KEY, { tenant: 'billing' })
  expect(successors).toHaveLength(3)
  for (const token of old) {
    const helper = { name: 'helper', permissions: ['read', 'manage'], ttl_ms: 1_000 }
    expect(await call('key.create', token, helper)).toMatchObject({ status: 403 })
    for (const { key, name } of successors) {
      expect(await call('key.delete', token, { key })).toMatchObject({ status: 403 })
      expect(await call('key.rotate', token, { key, overlap_ms: 0 })).toMatchObject({ status: 403 })
      if (name === '') expect(await call('alias.delete', token, { alias: key })).toMatchObject({ status: 403 })
    }
  }
  expect(await call('key.delete', own, { key: old[1] })).toMatchObject({ status: 200 })
})

test.each([0, HOUR_MS])(
  'no old alias leads to a new one, between any two steps of a rotation with an overlap of %d ms',
  async (overlapMs) => {
    const { key: own } = await ensure(ROOT_KEY)
    for (let count = 0; count < 3; count++) await call('alias.set', own)
    const known = new Set((await call('alias.list', own)).aliases)
    const { proposer } = node.services
    const submit = proposer.submit.bind(proposer)
    let listed: Promise<unknown> = Promise.resolve()
    proposer.submit = (...command) => {
      const result = listed.then(async () => {
        for (const alias of known) for (const one of (await call('alias.list', alias)).aliases ?? []) known.add(one)
        return submit(...command)
      })
      listed = result
      return result
    }
    const rotated = await call('admin.api.rotate', ROOT_KEY, { tenant: 'billing', overlap_ms: overlapMs })
    expect([known.size, rotated.other_keys.length]).toEqual([3, 3])
    const valid = [...rotated.other_keys.map(({ key }) => key), ...(overlapMs > 0 ? known : [])]
    expect((await call('alias.list', rotated.key)).aliases).toEqual(valid.sort())
  },
)

test.each([2, 3, 4, 5])('a rotation that fails at its step %d loses no alias', async (failing) => {
  const { key: own } = await ensure(ROOT_KEY)
  for (let count = 0; count < 2; count++) await call('alias.set', own)
  const { proposer } = node.services
  const submit = proposer.submit.bind(proposer)
  let step = 0
  proposer.submit = (...command) => (++step === failing ? Promise.reject(insiError('NO_LEADER')) : submit(...command))
  const rotate = () => call('admin.api.rotate', ROOT_KEY, { tenant: 'billing', overlap_ms: 0 })
  expect((await rotate()).status).not.toBe(200)
  const { key, other_keys: successors } = await rotate()
  expect(successors).toHaveLength(2)
  expect((await call('alias.list', key)).aliases).toEqual(successors.map((one) => one.key).sort())
})

test('an alias that ends during its local read lists nothing', async () => {
  const { key: own } = await ensure(ROOT_KEY)
  await call('alias.set', own)
  const caller = await node.services.authenticator.authenticateAnyone((await call('alias.list', own)).aliases![0])
  await call('admin.api.rotate', ROOT_KEY, { tenant: 'billing', overlap_ms: 0 })
  await expect(node.services.aliases.list(caller, 'local')).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })
})

test('the warning also covers a key that the admin has created during the overlap', async () => {
  const { id, key } = await ensure(ann)
  await ensure(ROOT_KEY, { id })
  clock.advance(1)
  await call('admin.api.rotate', ROOT_KEY, { tenant: 'billing' })
  await call('key.create', key, { name: 'late', permissions: ['read'], ttl_ms: HOUR_MS })
  expect(await call('key.delete', key, { key })).toMatchObject({ status: 200 })
  expect((await ensure(ROOT_KEY)).warning).toContain('stop working at')
  await call('admin.api.rotate', ROOT_KEY, { tenant: 'billing', overlap_ms: 0 })
  expect((await ensure(ROOT_KEY)).warning).toBeUndefined()
})

test('without a quorum, the console learns at once that it has no session, even if a tenant has a chosen key', async () => {
  await ensure(ROOT_KEY, { api_key: crypto.randomUUID() })
  node.replicator.readBarrier = () => Promise.reject(insiError('NO_LEADER'))
  clock.advance(10_000)
  expect(await call('key.own', 'session')).toMatchObject({ status: 401 })
})
