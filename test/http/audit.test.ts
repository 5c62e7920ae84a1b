// The audit log over HTTP: each route that is audited leaves one record, which says who did what from where, and contains no secrets.
import type { MembershipStep } from '../../src/contract/cluster-routes.ts'
import type { ClusterView, StepOutcome } from '../../src/contract/cluster-view.ts'
import { insiError } from '../../src/contract/errors.ts'
import type { Route } from '../../src/contract/route.ts'
import { ROUTES } from '../../src/contract/routes.ts'
import { createRedactor } from '../../src/logging/redact.ts'
import { eventually } from '../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import type { Answer, CallOptions } from '../support/nodes/http-node.ts'
import { RecordingLog } from '../support/memory/recording-log.ts'
import { SingleNodeAdmin } from '../support/nodes/single-node-admin.ts'

interface Entry {
  readonly id: number
  readonly action: string
  readonly entity: string | null
  readonly target: string | null
  readonly details: Readonly<Record<string, unknown>>
  readonly by: Readonly<Record<'kind' | 'entity' | 'key' | 'key_id', string | null>>
  readonly address: string
  readonly request_id: string
}
interface Page {
  readonly records: readonly Entry[]
  readonly next: number | null
}

/** Reports each membership change as made, except those of the node `lost`, whose outcome is unknown. */
class ChangingAdmin extends SingleNodeAdmin {
  #joined: string | undefined

  override async view(): Promise<ClusterView> {
    const view = await super.view()
    const joined = view.members.map((member) => ({ ...member, nodeId: this.#joined ?? member.nodeId }))
    return { ...view, members: [...view.members, ...joined] }
  }

  override async step(step: MembershipStep, planOnly: boolean): Promise<StepOutcome> {
    if ('nodeId' in step && step.nodeId === 'lost') throw insiError('OUTCOME_UNKNOWN')
    if (step.type === 'add') this.#joined = step.nodeId
    const { plan } = await super.step(step, true)
    return { changed: !planOnly, plan: { ...plan, memberId: 'node1/a' } }
  }
}

const log = new RecordingLog()
let node: HttpNode
beforeAll(async () => {
  node = await HttpNode.start({ log, clusterAdmin: new ChangingAdmin(), config: 'trustedProxies: [127.0.0.1]' })
})
afterAll(() => node.stop())

const CLIENT = '192.0.2.7'

async function call(name: string, token: string, body: unknown, headers: CallOptions['headers'] = {}): Promise<Answer> {
  const route: Route | undefined = ROUTES.find((one) => one.name === name)
  if (route === undefined) throw new Error(`no route ${name}`)
  const listener = route.listener === 'private' ? 'private' : 'public'
  const forwarded = { 'X-Forwarded-For': CLIENT, ...headers }
  return node.call(listener, route.path, { method: 'POST', token, body, headers: forwarded })
}

async function page(filter: object = {}): Promise<Page> {
  return (await call('admin.audit', ROOT_KEY, filter)).json() as Page
}

const tried = new Set<string>()

/** Sends a request that changes something, and returns its record. */
async function recordOf(name: string, token: string, body: unknown): Promise<[Entry, Answer]> {
  const before = (await page()).records[0]?.id ?? 0
  const answer = await call(name, token, body, { 'X-Request-Id': `r-${name}` })
  expect([name, answer.status, answer.text]).toEqual([name, 200, expect.any(String)])
  const found = (await page()).records.filter(({ id }) => id > before)
  expect([name, found.length]).toEqual([name, 1])
  expect(found[0]).toMatchObject({ address: CLIENT, request_id: `r-${name}` })
  tried.add(name)
  return [found[0]!, answer]
}

// Comes first, because it would wait for deleted tenants, which this node does not purge.
test('a compaction has a record for its start, and one for its success', async () => {
  expect((await call('cluster.compact', ROOT_KEY, {})).text).toMatch(/"state":"done".*\n\n$/)
  tried.add('cluster.compact')
  const recordOfStage = (stage: string) => ({ action: 'cluster.compact', address: CLIENT, details: { stage } })
  expect((await page({ limit: 2 })).records).toMatchObject(['finished', 'started'].map(recordOfStage))
})

test('each audited route leaves one record that says who changed what', async () => {
  const [created, answer] = await recordOf('admin.api.create', ROOT_KEY, { key_name: 'shop' })
  const { key } = answer.json() as { readonly key: string }
  expect(created).toMatchObject({ action: 'entity.create', entity: 'shop', by: { kind: 'root', entity: 'root' } })

  const rights = { name: 'deployment', permissions: ['read', 'manage'] }
  const [added, made] = await recordOf('key.create', key, rights)
  const { id, key: managing } = made.json() as { readonly id: string; readonly key: string }
  expect(added).toMatchObject({ action: 'key.create', entity: 'shop', target: 'deployment', details: { key_id: id } })
  expect(added.by).toEqual({ kind: 'entity', entity: 'shop', key: '', key_id: key.slice(0, id.length) })

  const page1 = (await call('key.create', managing, { name: 'page', permissions: ['read'] })).json() as { id: string }
  const [rotated] = await recordOf('key.rotate', managing, { key: page1.id, overlap_ms: 5_000 })
  expect(rotated).toMatchObject({ action: 'key.rotate', target: 'page', details: { overlap_ms: 5_000 } })
  expect(rotated.by).toMatchObject({ kind: 'key', key: 'deployment' })
  const [deleted] = await recordOf('key.delete', key, { key: page1.id })
  expect(deleted).toMatchObject({ action: 'key.delete', target: 'page', details: { key_id: page1.id } })

  const [aliased, aliasAnswer] = await recordOf('alias.set', key, {})
  const { alias } = aliasAnswer.json() as { readonly alias: string }
  expect(aliased).toMatchObject({ action: 'key.create', target: alias.slice(0, id.length) })
  expect((await recordOf('alias.delete', key, { alias }))[0]).toMatchObject({ action: 'key.delete' })

  const [limited] = await recordOf('admin.limits.set', ROOT_KEY, { api_key: key, limits: { subscribers: null } })
  expect(limited).toMatchObject({ action: 'limits.set', entity: 'shop', details: { subscribers: null } })
  const [changed] = await recordOf('settings.set', key, { cache_databases: [2, 0] })
  expect(changed).toMatchObject({ action: 'settings.set', entity: 'shop', details: { cache_databases: '0,2' } })

  for (const name of ['a1', 'a2', 'b']) await call('value.set', key, { key: name, value: 'v' })
  const [cleared] = await recordOf('value.deleteRange', key, { prefix: 'a' })
  expect(cleared).toMatchObject({ action: 'values.delete', target: 'a', details: { removed: 2 } })

  const chosen = 'a chosen key'
  const [declared] = await recordOf('admin.api.ensure', ROOT_KEY, {
    key_name: 'blog',
    api_key: chosen,
    limits: { subscribers: 3 },
  })
  expect(declared).toMatchObject({
    action: 'entity.declare',
    entity: 'blog',
    details: { subscribers: 3, chosen_key: 'set' },
  })
  expect(declared?.details).not.toHaveProperty('overlap_ms')
  expect((await recordOf('admin.api.rotate', ROOT_KEY, { tenant: 'blog' }))[0]).toMatchObject({
    action: 'key.rotate',
    entity: 'blog',
  })
  expect((await recordOf('admin.api.renewSecret', ROOT_KEY, {}))[0].action).toBe('key.renew-secret')
  const [hired, ann] = await recordOf('admin.operator.create', ROOT_KEY, { name: 'ann', role: 'admin' })
  expect(hired).toMatchObject({ action: 'operator.create', entity: null, target: 'ann', details: { role: 'admin' } })
  const [byAnn] = await recordOf('admin.limits.set', (ann.json() as { key: string }).key, {
    api_key: 'shop',
    limits: { subscribers: 1 },
  })
  expect(byAnn.by).toMatchObject({ key: 'ann', role: 'admin' })
  expect((await recordOf('admin.operator.revoke', ROOT_KEY, { key: 'ann' }))[0]).toMatchObject({
    action: 'operator.revoke',
    target: 'ann',
  })
  const [ended] = await recordOf('admin.api.delete', ROOT_KEY, { key })
  expect(ended).toMatchObject({ action: 'entity.delete', entity: 'shop' })
  const text = JSON.stringify(await page())
  for (const secret of [key, managing, alias, chosen, ROOT_KEY]) expect(text).not.toContain(secret)
})

test('a key that was pasted in place of a name is not recorded, only its ID', async () => {
  const pasted = await node.createKey('pasted')
  const created = await call('admin.api.create', ROOT_KEY, { key_name: `my ${pasted}` })
  const owner = (created.json() as { readonly key: string }).key
  const rights = { permissions: ['read', 'manage'] }
  const one = (await call('key.create', owner, { name: pasted, ...rights })).json() as { id: string; key: string }
  const other = (await call('key.create', one.key, { name: ROOT_KEY, ...rights })).json() as { id: string }
  for (const { id } of [other, one]) expect((await call('key.delete', owner, { key: id })).status).toBe(200)
  await call('value.set', owner, { key: `session:${pasted}`, value: 'v' })
  await call('value.deleteRange', owner, { prefix: `session:${pasted}` })
  const { records } = await page({ limit: 6 })
  expect(records.map(({ action }) => action.split('.')[0])).toEqual(['values', 'key', 'key', 'key', 'key', 'entity'])
  const text = JSON.stringify(records)
  for (const secret of [pasted, ROOT_KEY]) expect(text).not.toContain(secret)
  expect(records.at(-1)?.entity).toBe(`my ${pasted.slice(0, one.id.length)}…`)
})

test('so does each change of the members', async () => {
  const address = '127.0.0.1:1'
  for (const name of ['promote', 'demote', 'remove']) {
    const [entry] = await recordOf(`cluster.${name}`, ROOT_KEY, { node_id: 'node1' })
    expect(entry).toMatchObject({ action: `cluster.${name}`, entity: null, target: 'node1/a', details: {} })
  }
  await recordOf('cluster.transfer', ROOT_KEY, {})
  await recordOf('cluster.add', ROOT_KEY, { node_id: 'node1', raft_address: address })
  const [joined] = await recordOf('join', ROOT_KEY, { followerId: 'node2', followerAddr: address })
  expect(joined).toMatchObject({ action: 'cluster.add' })
})

test('so does a backup, which contains its own record', async () => {
  const [entry, { text }] = await recordOf('cluster.backup', ROOT_KEY, {})
  expect(entry).toMatchObject({ action: 'cluster.backup', by: { kind: 'root' } })
  expect(text).toContain('r-cluster.backup')
})

test('no audited route is missing here', () => {
  const audited = ROUTES.filter((route) => route.audited === true).map(({ name }) => name)
  // tenant-restore.test.ts has a backup, and checks its record.
  expect(audited.filter((name) => !tried.has(name))).toEqual(['admin.entity.restore'])
})

test('a change whose outcome is unknown has a record that says so, and a dry run has none', async () => {
  await call('cluster.remove', ROOT_KEY, { node_id: 'node1', plan: true })
  expect((await call('cluster.remove', ROOT_KEY, { node_id: 'lost' })).status).toBe(503)
  const [latest] = await eventually('there is a record', async () => {
    const { records } = await page({ limit: 1 })
    return records[0]?.target === 'lost' ? records : undefined
  })
  expect(latest).toMatchObject({ action: 'cluster.remove', details: { outcome: 'unknown' } })
})

test('a repeated request has one record, and rejected ones and reads have none', async () => {
  const before = (await page()).records.length
  const body = { key_name: 'once' }
  const time = Date.now().toString(16).padStart(12, '0')
  const headers = { 'Idempotency-Key': `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-000000000001` }
  const answers = await Promise.all([1, 2].map(() => call('admin.api.create', ROOT_KEY, body, headers)))
  expect(answers.map(({ status }) => status)).toEqual([200, 200])
  await call('admin.api.create', ROOT_KEY, { key_name: '' })
  await call('admin.insight.entities', ROOT_KEY, {})
  expect((await page()).records.length).toBe(before + 1)
})

test('pages are newest first, and filters for tenant, action and age can be combined', async () => {
  const owner = await node.createKey('filtered')
  for (const name of ['one', 'two', 'three']) await call('key.create', owner, { name, permissions: ['read'] })
  const first = await page({ entity: 'filtered', action: 'key', limit: 2 })
  expect(first.records.map(({ target }) => target)).toEqual(['three', 'two'])
  const second = await page({ entity: 'filtered', action: 'key', limit: 2, after: first.next })
  expect([second.records.map(({ target }) => target), second.next]).toEqual([['one'], null])
  expect((await page({ entity: 'filtered', action: 'key.delete' })).records).toEqual([])
  expect((await page({ entity: 'filtered', action: 'ke' })).records).toEqual([])
  expect((await page({ entity: 'filtered', max_age_ms: 60_000 })).records).toHaveLength(4)
})

test('only root can read it', async () => {
  const tenant = await node.createKey()
  expect((await call('admin.audit', tenant, {})).status).toBe(401)
  expect((await node.call('public', '/db/api/v1/admin/audit', { token: ROOT_KEY })).status).toBe(404)
})

test('the node that handled the request logs each record, with IDs that survive the redaction of secrets', async () => {
  const owner = await node.createKey('logged')
  log.lines.length = 0
  const made = await call('key.create', owner, { name: 'ci', permissions: ['read'] }, { 'X-Request-Id': 'r-1' })
  const { id, key } = made.json() as { readonly id: string; readonly key: string }
  const lines = log.lines.filter(({ message }) => message === 'audit')
  expect(lines).toHaveLength(1)
  const fields = createRedactor([]).fields(lines[0]!.fields)
  expect(fields).toMatchObject({
    action: 'key.create',
    entity: 'logged',
    target: 'ci',
    by: { kind: 'entity', entity: 'logged', keyId: owner.slice(5, id.length) },
    details: { key_id: id.slice(5), permissions: ['read'] },
    address: CLIENT,
    requestId: 'r-1',
  })
  expect(JSON.stringify(lines)).not.toContain(key)
  await call('alias.set', owner, {})
  expect(JSON.stringify(createRedactor([]).fields(log.lines.at(-1)!.fields))).not.toContain('redacted')
})
