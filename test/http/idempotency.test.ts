// The Idempotency-Key header: every write can be repeated without being applied twice.
import { systemClock } from '../../src/base/clock.ts'
import { connect } from '../../src/client/client.ts'
import { FetchTransport } from '../../src/client/transport/fetch-transport.ts'
import { IDEMPOTENCY_WINDOW_MS } from '../../src/contract/limits.ts'
import { insiError } from '../../src/contract/errors.ts'
import { takesIdempotencyKey } from '../../src/contract/route.ts'
import { ROUTES } from '../../src/contract/routes.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import type { Answer } from '../support/nodes/http-node.ts'
import { newIdempotencyKey } from '../../src/client/transport/idempotency-key.ts'

const HEADER = 'Idempotency-Key'

let node: HttpNode
let tenant: string
beforeAll(async () => {
  node = await HttpNode.start()
  tenant = await createTenant()
})
afterAll(() => node.stop())

async function createTenant(): Promise<string> {
  const answer = await node.call('private', '/db/api/v1/admin/api/create', { token: ROOT_KEY, body: { key_name: 'a' } })
  return (answer.json() as { readonly key: string }).key
}

interface Sent {
  readonly idempotencyKey?: string
  readonly token?: string
}

function write(path: string, body: unknown, { idempotencyKey, token = tenant }: Sent = {}): Promise<Answer> {
  const listener = path.startsWith('admin') || path.startsWith('cluster') ? 'private' : 'public'
  const headers: Record<string, string> = idempotencyKey === undefined ? {} : { [HEADER]: idempotencyKey }
  return node.call(listener, `/db/api/v1/${path}`, { token, body, headers })
}

async function read(key: string, token = tenant): Promise<unknown> {
  const answer = await node.call('public', `/db/api/v1/get?key=${key}`, { token })
  return answer.status === 404 ? undefined : (answer.json() as { readonly data: string }).data
}

/** What a client sees of a response, except for what belongs to the node. */
function seen({ headers, status, text }: Answer): unknown {
  return { status, text, revision: headers['x-insi-revision'], eventId: headers['x-insi-event-id'] }
}

const errorOf = (answer: Answer): unknown => [
  answer.status,
  (answer.json() as { readonly error_type: string }).error_type,
]

test.each([
  ['set', { key: 'k', value: 'v' }],
  ['setnx', { key: 'new', value: 'v' }],
  ['cas', { key: 'c', old_value: '1', new_value: '2' }],
  ['bump', { key: 'n', value: '1' }],
  ['expire', { key: 'c', ttl_ms: 60_000 }],
  ['getdel', { key: 'job' }],
  ['delete', { key: 'k' }],
  ['delete/range', { prefix: 'range' }],
  ['cache/set', { key: 'k', value: 'v' }],
  ['cache/getdel', { key: 'job' }],
  ['events', { topic: 't', data: 1 }],
  ['events/shake', {}],
  ['batch', { operations: [{ op: 'bump', key: 'n', value: '1' }] }],
  ['txn', { then: [{ op: 'bump', key: 'n', value: '1' }] }],
  ['alias/set', {}],
  ['keys/create', { name: 'page', permissions: ['read'] }],
])('a repeated %s gets the first response, and nothing else happens', async (path, body) => {
  await write('set', { key: 'c', value: '1' })
  for (const store of ['', 'cache/']) await write(`${store}set`, { key: 'job', value: 'work' })
  await write('set', { key: 'range1', value: '' })
  const idempotencyKey = newIdempotencyKey(Date.now())
  const first = await write(path, body, { idempotencyKey })
  expect(first.status).toBe(200)
  await write('set', { key: 'range2', value: '' })
  const before = node.state.reader.events(1, 0, 1_000).length
  const appliedCount = await read('n')
  const again = await write(path, body, { idempotencyKey: `"${idempotencyKey.toUpperCase()}"` })
  expect(seen(again)).toEqual(seen(first))
  expect([await read('n'), await read('range2')]).toEqual([appliedCount, ''])
  expect(node.state.reader.events(1, 0, 1_000)).toHaveLength(before)
})

test('requests with the same key that arrive at the same time are applied once', async () => {
  const idempotencyKey = newIdempotencyKey(Date.now())
  const answers = await Promise.all(
    Array.from({ length: 8 }, () => write('bump', { key: 'same', value: '5' }, { idempotencyKey })),
  )
  expect(new Set(answers.map(({ headers, text }) => `${text} ${String(headers['x-insi-revision'])}`)).size).toBe(1)
  expect(await read('same')).toBe('5')
})

test('a write that was rejected is rejected again, even if it could succeed by now', async () => {
  const idempotencyKey = newIdempotencyKey(Date.now())
  await write('set', { key: 'taken', value: '' })
  const first = await write('setnx', { key: 'taken', value: '' }, { idempotencyKey })
  await write('delete', { key: 'taken' })
  const again = await write('setnx', { key: 'taken', value: '' }, { idempotencyKey })
  expect([errorOf(first), errorOf(again)]).toEqual([
    [409, 'KEY_EXISTS'],
    [409, 'KEY_EXISTS'],
  ])
})

test('a key that was used for another body or route is rejected', async () => {
  const idempotencyKey = newIdempotencyKey(Date.now())
  await write('set', { key: 'reused', value: '1' }, { idempotencyKey })
  const reused = [422, 'IDEMPOTENCY_KEY_REUSED']
  expect(errorOf(await write('set', { key: 'reused', value: '2' }, { idempotencyKey }))).toEqual(reused)
  expect(errorOf(await write('setnx', { key: 'reused', value: '1' }, { idempotencyKey }))).toEqual(reused)
  expect(await read('reused')).toBe('1')
})

test('tenants can use the same key, and all API keys of a tenant share it', async () => {
  const idempotencyKey = newIdempotencyKey(Date.now())
  const other = await createTenant()
  const { alias } = (await write('alias/set', {}, { token: other })).json() as { readonly alias: string }
  for (const token of [tenant, other, alias]) {
    expect((await write('bump', { key: 'shared', value: '1' }, { idempotencyKey, token })).text).toBe('{"data":"1"}\n')
  }
  expect([await read('shared'), await read('shared', other)]).toEqual(['1', '1'])
})

test('only a UUID version 7 of the right age is accepted', async () => {
  const send = (idempotencyKey: string): Promise<Answer> => write('set', { key: 'x', value: '' }, { idempotencyKey })
  for (const text of [
    '',
    'a',
    '7b9c7d0e-6f3f-4a51-8a63-4b7a6f1f3a11',
    `"${newIdempotencyKey(Date.now())}`,
    `${newIdempotencyKey(Date.now())}, x`,
  ])
    expect(errorOf(await send(text))).toEqual([400, 'INVALID_IDEMPOTENCY_KEY'])
  const early = await send(newIdempotencyKey(Date.now() + 120_000))
  expect(errorOf(early)).toEqual([400, 'IDEMPOTENCY_KEY_TOO_NEW'])
  expect(Math.abs(Date.parse(String(early.headers.date)) - Date.now())).toBeLessThan(10_000)
  const old = await send(newIdempotencyKey(Date.now() - IDEMPOTENCY_WINDOW_MS - 1))
  expect(errorOf(old)).toEqual([410, 'IDEMPOTENCY_KEY_EXPIRED'])
  expect(old.text).toContain('Nothing was changed now, but an earlier request with this key may have been applied')
  expect(await read('x')).toBeUndefined()
})

test('what a request has created or deleted is reported again when it is repeated', async () => {
  const repeat = async (path: string, body: unknown, token = tenant): Promise<Answer> => {
    const idempotencyKey = newIdempotencyKey(Date.now())
    const first = await write(path, body, { idempotencyKey, token })
    const again = await write(path, body, { idempotencyKey, token })
    expect([path, first.status, seen(again)]).toEqual([path, 200, seen(first)])
    return first
  }
  const { alias } = (await repeat('alias/set', {})).json() as { readonly alias: string }
  await repeat('alias/delete', { alias })
  const created = await repeat('keys/create', { name: 'page', permissions: ['read'], ttl_ms: 60_000 })
  const rotated = await repeat('keys/rotate', { key: (created.json() as { id: string }).id, overlap_ms: 0 })
  await repeat('keys/delete', { key: (rotated.json() as { id: string }).id })
  const record = (await repeat('admin/api/create', { key_name: 'b' }, ROOT_KEY)).json() as { readonly key: string }
  const second = (await repeat('alias/set', {}, record.key)).json() as { readonly alias: string }
  await repeat('admin/api/delete', { key: second.alias }, ROOT_KEY)
  await repeat('admin/limits/set', { api_key: record.key, limits: { subscribers: 1 } }, ROOT_KEY)
  await repeat('admin/api/delete', { key: record.key }, ROOT_KEY)
})

test('a repeated range deletion continues where the first one stopped, and spares keys that were created after it', async () => {
  const operations = Array.from({ length: 1_000 }, (_, at) => ({ op: 'set', key: `many/${at}`, value: '' }))
  await write('batch', { operations })
  await write('batch', { operations: operations.map((one) => ({ ...one, key: `${one.key}/` })) })
  const idempotencyKey = newIdempotencyKey(Date.now())
  const remove = (): Promise<Answer> => write('delete/range', { prefix: 'many/' }, { idempotencyKey })
  const propose = node.replicator.propose.bind(node.replicator)
  let proposalCount = 0
  node.replicator.propose = async (command) => {
    const result = await propose(command)
    proposalCount += 1
    if (proposalCount === 2) throw insiError('OUTCOME_UNKNOWN')
    return result
  }
  expect(errorOf(await remove())).toEqual([503, 'OUTCOME_UNKNOWN'])
  node.replicator.propose = propose
  const whole = '{"removed":2000,"done":true}\n'
  expect((await remove()).text).toBe(whole)
  await write('set', { key: 'many/later', value: '' })
  expect((await remove()).text).toBe(whole)
  expect(await read('many/later')).toBe('')
})

test('every write accepts the header or says that it cannot', async () => {
  const writes = ROUTES.filter(({ kind }) => kind === 'write')
  for (const route of writes) {
    const listener = route.listener === 'ops' ? 'private' : route.listener
    const headers = { [HEADER]: 'invalid' }
    const answer = await node.call(listener, route.path, { token: ROOT_KEY, body: {}, headers })
    const code =
      takesIdempotencyKey(route) || 'repeatable' in route ? 'INVALID_IDEMPOTENCY_KEY' : 'IDEMPOTENCY_KEY_UNSUPPORTED'
    expect([route.name, errorOf(answer)]).toEqual([route.name, [400, code]])
  }
  expect(
    writes.filter((route) => !takesIdempotencyKey(route) && !('repeatable' in route)).map(({ name }) => name),
  ).toEqual([
    'redis.pipeline',
    'event.purge',
    'admin.api.renewSecret',
    'cluster.transfer',
    'cluster.add',
    'cluster.promote',
    'cluster.demote',
    'cluster.remove',
    'cluster.leaveGate',
    'cluster.compact',
    'cluster.checkLocation',
    'cluster.testify',
    'cluster.makeWay',
    'cluster.replace',
  ])
})

describe.each([
  ['value', 'value'],
  ['cache', 'cache'],
  ['value', 'cache'],
  ['cache', 'value'],
] as const)('a write to the %s space that returns too much of the %s space to be remembered', (space, large) => {
  test.each(['batch', 'txn'])('is applied once if a proxy repeats the %s of the client', async (route) => {
    const direct = new FetchTransport(systemClock)
    const exchange: typeof direct.exchange = (request) => direct.exchange(request).then(() => direct.exchange(request))
    const transport = { exchange, close: () => direct.close() }
    const proxied = connect(`http://127.0.0.1:${node.port('public')}`, tenant, { transport })
    const key = `${route} ${space} ${large}`
    await write('batch', { operations: [{ op: 'set', space: large, key: 'large', value: 'x'.repeat(70_000) }] })
    const then = [
      { op: 'bump', space, key, value: 1 },
      { op: 'get', space: large, key: 'large' },
    ] as const
    const error = await (
      route === 'batch' ? proxied.transactions.batch(then) : proxied.transactions.txn({ then })
    ).catch((one: unknown) => one)
    proxied.close()
    expect((await write(space === 'cache' ? 'cache/get' : 'get', { key })).json()).toMatchObject({ data: '1' })
    expect(error).toMatchObject({ code: 'REPLY_NOT_REMEMBERED' })
  })
})
