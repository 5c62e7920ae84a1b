// Calls every route that returns JSON once; HttpNode compares each response with the schema in the API description.
import { API_PREFIX } from '../../src/contract/route.ts'
import type { Route } from '../../src/contract/route.ts'
import { ROUTES } from '../../src/contract/routes.ts'
import { checkAnswer } from '../support/answer-check.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import type { Answer } from '../support/nodes/http-node.ts'

const ALL = { space: 'value', key: 'k' }

let node: HttpNode
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())

/** Calls a route by its name and expects success. */
async function call(name: string, body: unknown, token = ROOT_KEY): Promise<Answer> {
  const route: Route | undefined = ROUTES.find((candidate) => candidate.name === name)
  if (route === undefined) throw new Error(`no route ${name}`)
  const listener = route.listener === 'ops' ? 'private' : route.listener
  const method = route.methods.includes('POST') ? 'POST' : 'GET'
  const sent = method === 'POST' ? { body } : {}
  const answer = await node.call(listener, route.path, { method, token, ...sent })
  expect([name, answer.status, answer.text]).toEqual([name, 200, expect.any(String)])
  tried.add(name)
  return answer
}
const tried = new Set<string>()

test('every route that returns JSON declares its schema and responds accordingly', async () => {
  const { key } = (await call('admin.api.create', { key_name: 'a' })).json() as { readonly key: string }
  for (const noun of ['value', 'cache']) {
    for (const operation of ['iterate', 'entries', 'count', 'databases']) await call(`${noun}.${operation}`, {}, key)
    await call(`${noun}.set`, { key: 'k', value: '"\n' }, key)
    await call(`${noun}.setnx`, { key: 'ttl', value: '', ttl_ms: 60_000 }, key)
    await call(`${noun}.cas`, { key: 'k', old_value: '"\n', new_value: 'v' }, key)
    await call(`${noun}.expire`, { key: 'k', ttl_ms: null }, key)
    for (const meta of [false, true]) await call(`${noun}.get`, { key: meta ? 'ttl' : 'k', meta }, key)
    await call(`${noun}.get`, { key: 'k', meta: true }, key)
    for (const operation of ['iterate', 'entries']) await call(`${noun}.${operation}`, { limit: 1 }, key)
    await call(`${noun}.groups`, {}, key)
    await call(`${noun}.delete`, { key: 'k' }, key)
    await call(`${noun}.set`, { key: 'job', value: '1' }, key)
    const path = noun === 'value' ? '/db/api/v1/getdel' : '/db/api/v1/cache/getdel'
    const taken = await Promise.all(
      [1, 2, 3].map(() => node.call('public', path, { token: key, body: { key: 'job' } })),
    )
    expect(taken.map(({ status }) => status).toSorted((one, other) => one - other)).toEqual([200, 404, 404])
    tried.add(`${noun}.getdel`)
    await call(`${noun}.deleteRange`, { prefix: 't' }, key)
  }
  for (const list of ['iterate', 'entries', 'groups']) await call(`blob.${list}`, {}, key)
  await call('blob.received', { upload: 'u', key: 'k' }, key)
  await call('blob.uploads', {}, key)
  await call('blob.deleteRange', { prefix: 't' }, key)
  await call('value.bump', { key: 'n', value: '-5', min: null }, key)
  const operations = [
    { op: 'set', ...ALL, value: '1' },
    { op: 'setnx', ...ALL, value: '1' },
    { op: 'cas', ...ALL, revision: 0, new_value: '1' },
    { op: 'bump', ...ALL, value: '1' },
    { op: 'publish', topic: 't', data: 1 },
  ]
  await call('batch', { operations }, key)
  await call('txn', { compare: [{ op: 'missing', key: 'none' }], then: [operations[3], operations[4]] }, key)
  await call('redis.command', ['PING'], key)
  for (const name of ['redis.pipeline', 'redis.transaction']) await call(name, [['PING']], key)
  await call('event.publish', { topic: 't', data: null }, key)
  for (const list of ['collections', 'clients', 'slow', 'hotKeys']) await call(`activity.${list}`, {}, key)
  await call('event.purge', {}, key)
  await call('event.shake', {}, key)
  for (const token of [key, ROOT_KEY]) {
    await call('ping', {}, token)
    for (const report of [false, true]) await call('limits', { report }, token)
    await call('key.own', {}, token)
    await call('settings.set', { cache_databases: [1, 9] }, token)
    await call('settings.get', {}, token)
  }
  await call('admin.api.ensure', { key_name: 'signs', api_key: 'chosen to sign' })
  await call('key.signing', {}, 'chosen to sign')
  await call('alias.list', {}, key)
  const { alias } = (await call('alias.set', {}, key)).json() as { readonly alias: string }
  await call('alias.list', {}, key)
  await call('admin.limits.set', { api_key: key, limits: { bytes_on_disk: 1_000 } })
  await call('admin.limits.get', { api_key: key })
  await call('admin.insight.entity', { root_api_key: key })
  await call('admin.insight.entities', {})
  await call('admin.insight.entityByAlias', { alias })
  await call('alias.delete', { alias }, key)
  const made = await call('key.create', { name: 'page', permissions: ['read'], key_prefixes: ['a'], topics: [] }, key)
  const { id } = made.json() as { readonly id: string }
  await call('key.rotate', { key: id, overlap_ms: 0 }, key)
  const { keys } = (await call('key.list', {}, key)).json() as { readonly keys: readonly { readonly id: string }[] }
  await call('key.delete', { key: keys[1]?.id }, key)
  await call('admin.metrics.ops', {})
  await call('admin.audit', {})
  await call('admin.log.set', { level: 'info' })
  await call('admin.log.get', {})
  await call('admin.serviceAccounts', {})
  await call('admin.requests', {})
  await call('admin.api.ensure', { key_name: 'declared' })
  await call('admin.api.renewSecret', {})
  await call('admin.api.rotate', { tenant: 'declared' })
  await call('admin.operator.create', { name: 'ann', role: 'viewer' })
  await call('admin.operator.list', {})
  await call('admin.operator.revoke', { key: 'ann' })
  await call('admin.api.delete', { key })
  await call('ops.version', {})
  for (const name of ['openapi.public', 'openapi.all']) await call(name, {})
})

test('so do the cluster routes', async () => {
  await call('cluster.status', {})
  await call('cluster.members', {})
  const plan = { node_id: 'node0', plan: true }
  await call('cluster.transfer', { target: 'node0', plan: true })
  await call('cluster.add', { ...plan, raft_address: '127.0.0.1:7001' })
  for (const step of ['promote', 'demote', 'remove']) await call(`cluster.${step}`, plan)
  await call('cluster.leaveGate', {})
  await call('cluster.checkLocation', { empty: true })
  await call('cluster.replace', { step: 'report', cluster_id: 'c' })
  await call('cluster.testify', { filled_tenants: ['shop'], revoked_tenants: [] })
  await call('cluster.makeWay', { duration_ms: 0 })
})

test('no route is missing', () => {
  const names = ROUTES.filter(({ output }) => output !== undefined).map(({ name }) => name)
  // Their bodies are files. See resumable-uploads.test.ts and tenant-restore.test.ts.
  const elsewhere = ['admin.overview', 'blob.append', 'admin.entity.restore', 'admin.entity.inBackup']
  expect(names.filter((name) => !tried.has(name) && !elsewhere.includes(name))).toEqual([])
})

test('a missing member, an extra member and a member of the wrong type are all detected', () => {
  const check =
    (name: string, text: string, method = 'GET') =>
    () =>
      checkAnswer(method, `${API_PREFIX}/${name}?x=1`, { status: 200, text })
  expect(check('count', '{"count":1}')).not.toThrow()
  for (const text of ['{"count":"1"}', '{"count":1,"more":2}', '{}', '[]', 'null'])
    expect(check('count', text)).toThrow()
  const path = `${API_PREFIX}/set`
  expect(() => checkAnswer('POST', path, { status: 201, text: '' })).toThrow('no status')
  expect(() => checkAnswer('POST', path, { status: 200, text: '', headers: { etag: '' } })).toThrow('no header')
  expect(check('set', '{}', 'POST')).toThrow('returned a body')
  expect(check('iterate/prefix', '{"data":[]}')).toThrow()
})
