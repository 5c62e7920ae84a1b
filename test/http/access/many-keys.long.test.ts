// A tenant with many API keys: their quota, the pages of their list, and the rotation of all of them.
import { newIdempotencyKey } from '../../../src/client/transport/idempotency-key.ts'
import { PREVIOUS_RELEASE } from '../../../src/config/previous-release.ts'
import { insiError } from '../../../src/contract/errors.ts'
import { KEYS_BEFORE_QUOTA_MAX } from '../../../src/contract/key-quota.ts'
import { KEY_PAGE_MAX, KEY_PAGE_SEARCHED_MAX } from '../../../src/contract/key-routes.ts'
import { IDEMPOTENCY_WINDOW_MS } from '../../../src/contract/limits.ts'
import { ROUTES } from '../../../src/contract/routes.ts'
import { inBatches } from '../../../src/services/access/key-batches.ts'
import { NO_RIGHTS } from '../../../src/services/access/revoking-commands.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

interface Reply {
  readonly status: number
  readonly id: string
  readonly key: string
  readonly keys: { id: string; name: string }[]
  readonly next: string | null
  readonly other_keys: { key: string; name: string }[]
  readonly records: { action: string }[]
}

let node: HttpNode
let clock: VirtualClock
let owner: string

async function start(config = '', commandVersion?: number): Promise<void> {
  clock = new VirtualClock()
  node = await HttpNode.start({ clock, config })
  if (commandVersion !== undefined) node.replicator.announce(commandVersion)
  owner = await node.createDurableKey('fleet')
}
afterEach(() => node.stop())

async function call(name: string, token: string, body: object = {}, headers = {}): Promise<Reply> {
  const { listener, methods, path } = ROUTES.find((one) => one.name === name)!
  const answer = await node.call(listener, path, { token, headers, ...(methods.includes('POST') && { body }) })
  return { ...(answer.json() as object), status: answer.status } as Reply
}
const create = (name: string, more = {}) => call('key.create', owner, { name, permissions: ['read'], ...more })
const setQuota = (quota: number | null) =>
  call('admin.limits.set', ROOT_KEY, { api_key: 'fleet', limits: { api_keys: quota } })
const rotateAll = (overlapMs: number, headers = {}) =>
  call('admin.api.rotate', ROOT_KEY, { tenant: 'fleet', overlap_ms: overlapMs }, headers)
const counts = () => node.state.reader.keyCounts(node.state.reader.tenantsNamed('fleet')[0]!.tenantId)

/** Every tenth is temporary. */
async function fill(count: number): Promise<string[]> {
  const caller = await node.services.authenticator.authenticate(owner)
  const rules = [{ ...NO_RIGHTS.rules[0]!, permissions: ['read' as const], spaces: ['value' as const] }]
  const names = Array.from({ length: count }, (_, at) => `Meter-${at}`)
  await inBatches(names, (name) =>
    node.services.apiKeys.create(caller, name, { ...NO_RIGHTS, rules }, name.endsWith('0') ? 3_600_000 : null),
  )
  return names.sort()
}

async function pages(fields: object, token = owner): Promise<string[][]> {
  const found: string[][] = []
  for (let after: string | null = null; found.length === 0 || after !== null;) {
    const page = await call('key.list', token, { ...fields, after })
    found.push(page.keys.map(({ name }) => name))
    after = page.next
  }
  return found
}

test('a full quota says how to raise it, and blocks neither a rotation nor a revocation', async () => {
  await start('entityDefaults: { apiKeys: 2 }')
  const [first] = [await create('m1'), await create('m2', { ttl_ms: 60_000 })]
  expect(await create('m3')).toMatchObject({
    error_type: 'KEY_LIMIT_REACHED',
    hint: expect.stringMatching(/quota of API keys \(2\).*--api-keys COUNT/),
  })
  expect(await call('key.rotate', owner, { key: first.id })).toMatchObject({ status: 200 })
  const rotated = await rotateAll(10_000)
  expect(rotated.other_keys.map(({ name }) => name).sort()).toEqual(['m1', 'm2'])
  owner = rotated.key
  expect(await call('limits', owner, { report: true })).toMatchObject({
    usage: { api_keys: 2 },
    max_limits: { api_keys: 2 },
    report: { refusals: [{ reason: 'keys', limit: '2' }] },
  })
  expect((await node.services.usage.totals()).nearQuota.keys).toEqual([['fleet', 1]])
  expect(await call('key.delete', owner, { key: 'm1' })).toMatchObject({ status: 200 })
  expect(await create('m3')).toMatchObject({ status: 200 })
})

test('the quota is 10,000 by default, and at most 100,000', async () => {
  await start()
  expect(await call('limits', owner)).toMatchObject({ max_limits: { api_keys: 10_000 } })
  expect(await setQuota(100_001)).toMatchObject({ error_type: 'INVALID_LIMITS' })
  await setQuota(null)
  expect(await call('limits', owner)).toMatchObject({ max_limits: { api_keys: 100_000 } })
})

test('only one of several requests gets a free name, and its repetition gets the same key', async () => {
  await start()
  const all = await Promise.all([1, 2, 3].map(() => create('m1', { if_absent: true })))
  expect(all.map(({ status }) => status).sort((a, b) => a - b)).toEqual([200, 409, 409])
  expect(await create('m1')).toMatchObject({ status: 200 })
  const headers = { 'Idempotency-Key': newIdempotencyKey(clock.nowMs()) }
  const repeat = () => call('key.create', owner, { name: 'm2', permissions: ['read'], if_absent: true }, headers)
  expect(await repeat()).toEqual(await repeat())
})

test('until the upgrade is confirmed, the old limit holds, and only what names the quota waits', async () => {
  await start('entityDefaults: { apiKeys: 5000 }', PREVIOUS_RELEASE.commandVersion)
  expect(await call('admin.api.ensure', ROOT_KEY, { key_name: 'other' })).toMatchObject({ status: 200 })
  for (const refused of [await setQuota(5), await create('m1', { if_absent: true })])
    expect(refused).toMatchObject({ error_type: 'UPGRADE_PENDING' })
  const names = await fill(KEYS_BEFORE_QUOTA_MAX)
  expect(await create('m1')).toMatchObject({ hint: expect.stringMatching(/upgrade.*\(1,000\).*confirm the upgrade/) })
  expect((await pages({})).map(({ length }) => length)).toEqual([KEYS_BEFORE_QUOTA_MAX + 1])
  expect(await rotateAll(1_000)).toMatchObject({ error_type: 'KEY_LIMIT_REACHED' })
  expect((await rotateAll(0)).other_keys.map(({ name }) => name).sort()).toEqual(names)
})

test('the pages list each key once, and each looks at a limited number', async () => {
  await start()
  const names = await fill(KEY_PAGE_SEARCHED_MAX)
  clock.advance(1)
  const manager = await create('last', { permissions: ['manage'] })
  const all = await pages({ limit: 10_000 })
  expect(all[0]).toHaveLength(KEY_PAGE_MAX)
  expect(all.flat().sort()).toEqual(['', ...names, 'last'])
  expect(await pages({ search: 'LAS' })).toEqual([[], ['last']])
  expect(await pages({ search: manager.id.slice(0, 20) })).toEqual([[], ['last']])
  expect(await pages({}, manager.key)).toEqual([[], ['last']])
  expect(await call('key.list', owner, { after: 'm1' })).toMatchObject({ error_type: 'INVALID_FIELD' })
})

test('a list continues after its own key, and after one that has been deleted', async () => {
  await start()
  await fill(2)
  expect((await pages({ limit: 1 })).map(({ length }) => length)).toEqual([1, 1, 1])
  const { keys, next } = await call('key.list', owner, { limit: 2 })
  await call('key.delete', owner, { key: keys[1]?.id })
  expect(await call('key.list', owner, { after: next })).toMatchObject({ keys: [{}], next: null })
})

/** Calls `interfere` in place of one of the following proposals. */
function atProposal(number: number, interfere: () => void): void {
  const { replicator } = node
  const propose = replicator.propose.bind(replicator)
  let count = 0
  replicator.propose = async (...args) => {
    if (++count === number) interfere()
    return propose(...args)
  }
}

test.each([0, 60_000])('a repetition completes a rotation of all keys with overlap %d', async (overlapMs) => {
  await start()
  const names = await fill(1_500)
  const headers = { 'Idempotency-Key': newIdempotencyKey(clock.nowMs()) }
  atProposal(300, () => {
    throw insiError('NO_LEADER')
  })
  expect(await rotateAll(overlapMs, headers)).toMatchObject({ error_type: 'OUTCOME_UNKNOWN' })
  const { records } = await call('admin.audit', ROOT_KEY, { action: 'key' })
  expect(records.map(({ action }) => action)).toEqual(['key.rotate-all', 'key.rotate'])
  const [rotated, repeated] = await Promise.all([rotateAll(overlapMs, headers), rotateAll(overlapMs, headers)])
  expect(rotated.other_keys.map(({ name }) => name).sort()).toEqual(names)
  expect(repeated).toEqual(rotated)
  expect(counts()).toEqual({ current: names.length, replaced: overlapMs && names.length + 1 })
})

test('a rotation of all keys outlasts its idempotency key', async () => {
  await start()
  const names = await fill(300)
  atProposal(50, () => clock.advance(IDEMPOTENCY_WINDOW_MS + 1_000))
  const rotated = await rotateAll(0, { 'Idempotency-Key': newIdempotencyKey(clock.nowMs()) })
  expect(rotated.other_keys.map(({ name }) => name).sort()).toEqual(names)
  expect(counts()).toEqual({ current: names.length, replaced: 0 })
})

/** Restores the tenant in place before one of the following read barriers or proposals. The result ends that, and says whether it has happened. */
async function restoreAtStep(number: number): Promise<() => boolean> {
  const { replicator } = node
  const url = `http://127.0.0.1:${node.port('private')}/db/api/v1/cluster/backup`
  const body = Buffer.from(await (await fetch(url, { headers: { Authorization: ROOT_KEY } })).arrayBuffer())
  const [propose, readBarrier] = [replicator.propose.bind(replicator), replicator.readBarrier.bind(replicator)]
  let count = 0
  async function step(): Promise<void> {
    if (++count !== number) return
    const path = '/db/api/v1/admin/entity/restore?entity=fleet'
    expect(await node.call('private', path, { token: ROOT_KEY, method: 'PUT', body })).toMatchObject({ status: 200 })
  }
  replicator.propose = (...args) => step().then(() => propose(...args))
  replicator.readBarrier = (...args) => step().then(() => readBarrier(...args))
  return () => {
    Object.assign(replicator, { propose, readBarrier })
    return count >= number
  }
}

async function expectEnded(step: number, keys: readonly Reply[]): Promise<void> {
  const uses = await Promise.all(keys.map(({ key }) => call('key.own', key)))
  expect([step, ...uses.map(({ status }) => status)]).toEqual([step, 401, 401])
}

test('a rotation of all keys only succeeds if it is complete, at whichever step the tenant is restored', async () => {
  await start()
  for (let step = 1, isReached = true; isReached; step += 1) {
    const keys = [await create('meter'), await create('meter', { ttl_ms: 3_600_000 })]
    const headers = { 'Idempotency-Key': newIdempotencyKey(clock.nowMs()) }
    const end = await restoreAtStep(step)
    let reply = await rotateAll(0, headers)
    isReached = end()
    if (reply.status !== 200) reply = await rotateAll(0, reply.status === 503 ? headers : {})
    expect([step, reply.status]).toEqual([step, 200])
    await expectEnded(step, keys)
    expect([step, reply.other_keys.length]).toEqual([step, 2])
    owner = reply.key
    expect(await call('key.delete', owner, { key: 'meter' })).toMatchObject({ status: 200 })
  }
})

test('a deletion by name only succeeds if it is complete, at whichever step the tenant is restored', async () => {
  await start()
  for (let step = 1, isReached = true; isReached; step += 1) {
    const keys = [await create('meter'), await create('meter')]
    const end = await restoreAtStep(step)
    const { status } = await call('key.delete', owner, { key: 'meter' })
    isReached = end()
    if (status === 503) await call('key.delete', owner, { key: 'meter' })
    await expectEnded(step, keys)
  }
})
