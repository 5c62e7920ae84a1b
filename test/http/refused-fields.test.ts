// A request does what it says, or is refused with the name of what the route would not honor.
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { PERMISSIONS } from '../../src/contract/grant.ts'
import type { Route } from '../../src/contract/route.ts'
import { ROUTES } from '../../src/contract/routes.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import type { Answer } from '../support/nodes/http-node.ts'

let node: HttpNode
let token: string
beforeAll(async () => {
  node = await HttpNode.start()
  token = await node.createKey()
})
afterAll(() => node.stop())

const send = (path: string, body: unknown): Promise<Answer> =>
  node.call('public', path.startsWith('/') ? path : `/db/api/v1/${path}`, { token, body })
const sendAsRoot = (path: string, body: unknown): Promise<Answer> =>
  node.call('private', `/db/api/v1/${path}`, { token: ROOT_KEY, body })

function expectRejected({ json, status }: Answer, message: string): void {
  const error = { error_type: 'INVALID_FIELD', message: expect.stringContaining(message) }
  expect([status, json()]).toEqual([400, expect.objectContaining(error)])
}

const KEY = { name: 'page', permissions: PERMISSIONS }
const SET = { op: 'set', key: 'a', value: '1' }

test.each([
  ['keys/create', { ...KEY, prefixes: ['todo:'] }, '"prefixes" is unknown. Did you mean "key_prefixes"?'],
  ['keys/create', { ...KEY, ttl: 1000 }, '"ttl" is unknown. Did you mean "ttl_ms"?'],
  ['keys/create', { ...KEY, allow: 'read' }, 'For a list of permissions, use "permissions"'],
  ['keys/rotate', { key: 'any', overlap: 0 }, '"overlap" is unknown. Did you mean "overlap_ms"?'],
  ['batch', { operations: [SET, { ...SET, ttl: 1000 }] }, 'operations[1]: "ttl" is unknown. Did you mean "ttl_ms"?'],
  ['txn', { then: [{ ...SET, expires_at: '2030' }] }, 'then[0]: "expires_at" is unknown'],
  ['txn', { compares: [{ op: 'exists', key: 'b' }], then: [SET] }, '"compares" is unknown. Did you mean "compare"?'],
  ['delete/range', { prefix: 'a', limit: 1 }, '"limit" is unknown. Valid names: prefix, all'],
  ['cache/delete/range', { prefix: 'a', after: 'b' }, '"after" is unknown. Valid names: prefix, all'],
])('%s rejects %j', async (path, body, message) => expectRejected(await send(path, body), message))

const get = (path: string): Promise<Answer> =>
  node.call('public', path.startsWith('/') ? path : `/db/api/v1/${path}`, { token, method: 'GET' })

const KEPT = { key: 'kept', value: 'new' }

test.each([
  ['set', { ...KEPT, revision: 1 }, 'revision'],
  ['set', { ...KEPT, nx: false }, 'nx'],
  ['set', { ...KEPT, op: 'delete' }, 'op'],
  ['set', { ...KEPT, consistency: 'local' }, 'consistency'],
  ['set', { ...KEPT, ttl_ms: null, ttlMs: 5 }, 'ttlMs'],
  ['set', { Key: 'kept', KEY: 'other', value: 'new' }, 'KEY'],
  ['setnx', { ...KEPT, timeout_ms: 5 }, 'timeout_ms'],
  ['setnx', { ...KEPT, time_to_live: 5 }, 'time_to_live'],
  ['setnx', { ...KEPT, tll_ms: 5 }, 'tll_ms'],
  ['bump', { key: 'kept', value: '1', ttl: 60 }, 'ttl'],
  ['setnx', { key: 'kept', value: '1', keep_ttl: true }, 'keep_ttl'],
  ['delete', { key: 'kept', database: 2 }, 'database'],
  ['getdel', { key: 'kept', value: 'other' }, 'value'],
  ['get', { key: 'kept', space: 'cache' }, 'space'],
  ['count', { prefx: 'a' }, 'prefx'],
  ['blob/get', { key: 'kept', revision: 1 }, 'revision'],
  ['blob/delete', { key: 'kept', revision: 1 }, 'revision'],
  ['batch', { operations: [{ op: 'delete', key: 'kept' }], db: 2 }, 'db'],
  ['txn', { compare: [{ op: 'exists', key: 'kept', not: true }], then: [{ op: 'delete', key: 'kept' }] }, 'not'],
  ['txn', { else: [{ op: 'publish', topic: 't', retain: true }] }, 'retain'],
  ['keys/create', { name: 'a', allow: [{ permissions: ['read'], ttl_ms: 1 }] }, 'ttl_ms'],
  ['events', { topic: 't', message: 'x' }, 'message'],
  ['set?ttl_ms=1000', KEPT, 'ttl_ms'],
  ['set?key=other', KEPT, 'key'],
  ['set?consistency=local', KEPT, 'consistency'],
  ['delete?revision=1', { key: 'kept' }, 'revision'],
  ['get?db=2', { key: 'kept' }, 'db'],
  ['/pipeline?db=2', [['DEL', 'kept']], 'db'],
  ['/subscribe/news?since=1', null, 'since'],
  ['count?prefx=a', null, 'prefx'],
  ['count?prefix=a&prefix=b', null, 'prefix'],
  ['count?%70refix=a&prefix=b', null, 'prefix'],
  ['get?key=kept&DB=2', null, 'DB'],
  ['get?key=kept&token=a', null, 'token'],
  ['watch?db=2&db=3', null, 'db'],
])('%s with %j is refused because of %s, and changes nothing', async (path, body, name) => {
  await send('set', { key: 'kept', value: 'old' })
  const answer = await (body === null ? get(path) : send(path, body))
  const message = expect.stringMatching(`"${name}" is |Invalid ${name} parameter|Unknown parameter "${name}"`)
  expect([answer.status, answer.json()]).toMatchObject([400, { message }])
  expect((await get('get?key=kept')).json()).toEqual({ data: 'old' })
})

describe.each(ROUTES)('$name', (route) => {
  const listener = route.listener === 'public' ? 'public' : 'private'
  const call = (method: string, query: string, more: object = {}): Promise<Answer> =>
    node.call(listener, route.path + query, { token: ROOT_KEY, method, ...more })
  const hasFields = route.upload !== true && route.commands !== true && route.auth !== 'none'
  const isFile = ['blob.get', 'console.page'].includes(route.name)

  test('refuses what it does not honor', async () => {
    for (const method of route.methods) {
      const query = await call(method, '?unheard=1')
      expect([method, query.status === 400 && query.text.includes('unheard')]).toEqual([method, !isFile])
      if (hasFields) {
        const body = '{"unheard":1}'
        const answer = await call(method, '', { body, headers: { 'content-length': String(body.length) } })
        expect([answer.status, answer.text]).toEqual([
          400,
          expect.stringMatching(method === 'GET' ? 'POST' : 'unheard'),
        ])
      }
      if (route.kind !== 'write' && route.methods.includes('GET')) continue
      const takesEtags = /^blob\.(set|append|commit|copy|move|delete)$/.test(route.name)
      for (const name of [
        'If-Unmodified-Since',
        'If-Modified-Since',
        ...(takesEtags ? [] : ['If-Match', 'If-None-Match']),
      ]) {
        const answer = await call(method, '', { headers: { [name]: '*' } })
        expect([answer.status, answer.text]).toEqual([400, expect.stringContaining(name)])
      }
    }
  })
})

/** A request to the route in which each optional field is null. */
const nullsOf = ({ fields }: Route): object =>
  Object.fromEntries(fields.filter(({ required }) => !required).map(({ name }) => [name, null]))

test.each(ROUTES.filter(({ kind, methods, output }) => kind === 'read' && methods.includes('POST') && output))(
  '$name reads null as absent',
  async (route) => {
    const call = async (more: object): Promise<unknown> => {
      const body = { ...(route.fields.some(({ name }) => name === 'key') && { key: 'none' }), ...more }
      const listener = route.listener === 'public' ? 'public' : 'private'
      return (await node.call(listener, route.path, { token: route.auth === 'root' ? ROOT_KEY : token, body })).status
    }
    expect(await call({ ...nullsOf(route), consistency: null })).toBe(await call({}))
  },
)

test('writes read null as absent, also with an API key that has rules', async () => {
  const created = await send('keys/create', { name: 'ruled', permissions: null, allow: [{ permissions: PERMISSIONS }] })
  const { key } = created.json() as { key: string }
  await send('blob/set?key=null/a', 'content')
  for (const [path, given] of Object.entries({
    set: { key: 'null', value: '1' },
    cas: { key: 'null', old_value: '1', new_value: '2' },
    txn: { then: [{ op: 'delete', key: 'null', space: null }] },
    'blob/copy': { key: 'null/a', target: 'null/b' },
    'blob/delete/range': { prefix: 'null/' },
  })) {
    const route = ROUTES.find((one) => one.path === `/db/api/v1/${path}`) as Route
    const answer = await node.call('public', route.path, { token: key, body: { ...nullsOf(route), ...given } })
    expect([path, answer.status]).toEqual([path, 200])
  }
  expect((await sendAsRoot('admin/api/ensure', { key_name: 'null', limits: null, id: null })).status).toBe(200)
})

test.each([{ permissions: null }, { topics: [null] }])('no API key is created with %j', async (fields) => {
  expectRejected(await send('keys/create', { name: 'a', ...fields }), 'must be an array of strings')
})

test('the requests of the Go client are accepted', async () => {
  const own = await node.createKey()
  const call = async (method: string, path: string, body?: object, key = own): Promise<Answer> => {
    const request = { token: key, method, body, headers: { 'content-type': 'application/json' } }
    const answer = await node.call(key === ROOT_KEY ? 'private' : 'public', `/db/api/v1/${path}`, request)
    expect([path, answer.status < 300]).toEqual([path, true])
    return answer
  }
  for (const store of ['', 'cache/']) {
    await call('POST', `${store}setnx`, { key: 'k', value: '' })
    await call('POST', `${store}cas`, { key: 'k', old_value: '', new_value: '1' })
    await call('POST', `${store}set`, { key: 'k', value: '1' })
    await call('GET', `${store}get?key=k`)
    await call('POST', `${store}delete`, { key: 'k' })
  }
  for (const store of ['', 'cache/', 'blob/']) await call('GET', `${store}iterate/prefix?limit=0&offset=0&prefix=k`)
  await call('POST', 'bump', { key: 'k', value: '-1' })
  await call('POST', 'events', { topic: 't', data: null })
  for (const path of ['events/purge', 'events/shake']) await call('POST', path)
  for (const path of ['ping', 'limits', 'alias/list']) await call('GET', path)
  const { alias } = (await call('GET', 'alias/set')).json() as { alias: string }
  await call('POST', 'admin/insight/entity_by_alias', { alias }, ROOT_KEY)
  await call('POST', 'alias/delete', { alias })
  const sizes = { bytes_on_disk: 9, bytes_in_memory: 9, events_emitted: 9, subscribers: 9 }
  const limits = { ...sizes, rate_per_second_data_limit: 9, rate_per_second_event_limit: 9 }
  await call('GET', 'admin/metrics/ops', undefined, ROOT_KEY)
  for (const [path, body] of Object.entries({
    'limits/set': { api_key: own, limits },
    'limits/get': { api_key: own },
    'insight/entity': { root_api_key: own },
    'insight/entities': { offset: 0, limit: 0 },
    'api/create': { key_name: 'go' },
    'api/delete': { key: own },
  }))
    await call('POST', `admin/${path}`, body, ROOT_KEY)
})

test('a WebSocket with an unknown parameter is refused', async () => {
  const headers = { connection: 'upgrade', upgrade: 'websocket', 'sec-websocket-version': '13' }
  const answer = await node.call('public', '/db/api/v1/events/subscribe?topic=a&from=1', {
    token,
    headers: { ...headers, 'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==' },
  })
  expect([answer.status, answer.text]).toEqual([400, expect.stringContaining('Unknown parameter \\"from')])
})

test('a parameter cannot hide behind thousands of others', async () => {
  expect((await get(`count?${'&'.repeat(2000)}prefix=a`)).text).toContain('at most 2000 parameters')
})

test.each([
  ['', [['ttl_ms', '1']], 'ttl_ms'],
  ['', [['key', 'other']], "two values for 'key'"],
  ['?key=other', [], 'different values'],
])('a form with the query "%s" and the fields %j stores no file', async (query, fields, text) => {
  const body = new FormData()
  body.set('key', 'form')
  body.set('blob', new Blob(['a file']))
  for (const [name = '', value = ''] of fields) body.append(name, value)
  const url = `http://127.0.0.1:${node.port('public')}/db/api/v1/blob/set${query}`
  const answer = await fetch(url, { method: 'POST', headers: { authorization: token }, body })
  expect([answer.status, await answer.text()]).toEqual([400, expect.stringContaining(text)])
  expect((await get('blob/iterate/prefix')).json()).toEqual({ data: [] })
})

test.each(['content_disposition', 'cache_control', 'content_language'])('an invalid %s is refused', async (name) => {
  const answer = await send(`blob/set?key=served&${name}=max_age=1`, 'content')
  expect([answer.status, answer.text]).toEqual([400, expect.stringContaining(`Invalid ${name}`)])
})

test('a download ignores unknown parameters', async () => {
  await send('blob/set?key=linked', 'content')
  expect((await get('blob/get?key=linked&utm_source=mail&v=2')).text).toBe('content')
  await send('blob/delete', { key: 'linked' })
})

test.each(['', 'cache/'])(
  '%sdelete ignores the empty value of the Go client, but not the revision 0',
  async (store) => {
    await send(`${store}set`, { key: 'gone', value: 'old' })
    for (const condition of [{ revision: 0 }, { value: '', encoding: 'base64' }])
      expect((await send(`${store}delete`, { key: 'gone', ...condition })).status).toBe(409)
    expect(await send(`${store}delete`, { key: 'gone', value: '' })).toMatchObject({ status: 200, text: '' })
    expect((await get(`${store}get?key=gone`)).status).toBe(404)
    expect((await send(`${store}delete`, { key: 'gone', revision: 0 })).status).toBe(200)
  },
)

test.each(['', 'cache/'])('%sdelete honors a value and a revision', async (store) => {
  const entry = { key: 'guarded', value: 'old', db: 3 }
  const revision = Number((await send(`${store}set`, entry)).headers['x-insi-revision'])
  const remove = (fields: object): Promise<Answer> => send(`${store}delete`, { ...entry, ...fields })
  expect((await remove({ value: 'other' })).json()).toMatchObject({ error_type: 'CAS_MISMATCH' })
  expect((await remove({ value: null, revision: revision + 1 })).json()).toMatchObject({
    error_type: 'REVISION_MISMATCH',
  })
  expect((await remove({ value: 'other', revision })).json()).toMatchObject({ error_type: 'CAS_MISMATCH' })
  expect((await remove({ revision: revision + 1 })).json()).toMatchObject({ error_type: 'REVISION_MISMATCH' })
  const text = store === '' ? '' : expect.stringMatching(/^\{"warning":"Database 3 is durable[^.]*\.[^.]*\."/)
  expect(await remove({ revision, value: 'b2xk', encoding: 'base64' })).toMatchObject({ status: 200, text })
  expect((await get(`${store}get?key=guarded&db=3`)).status).toBe(404)
  expect((await remove({ revision })).status).toBe(200)
})

test('delete compares the revision of a collection', async () => {
  await send('/pipeline', [['HSET', 'hash', 'a', '1']])
  const refused = await send('delete', { key: 'hash', revision: 1 })
  expect(refused.json()).toMatchObject({ error_type: 'REVISION_MISMATCH' })
  expect((await send('delete', { key: 'hash', revision: Number(refused.headers['x-insi-revision']) })).status).toBe(200)
  expect((await get('get?key=hash')).status).toBe(404)
})

test('a condition of delete needs the permission to read', async () => {
  const { key } = (await send('keys/create', { name: 'writer', permissions: ['write'] })).json() as { key: string }
  const remove = async (body: object): Promise<number> =>
    (await node.call('public', '/db/api/v1/delete', { token: key, body })).status
  expect(await remove({ key: 'a', value: 'guess' })).toBe(403)
  expect(await remove({ key: 'a' })).toBe(200)
  expect(await remove({ key: 'a', value: '' })).toBe(200)
})

test('a limit above the maximum is lowered with a warning', async () => {
  const { headers, json, status } = await get('iterate/prefix?limit=20000')
  const warning = '"limit" was lowered to 10000.'
  expect([status, json(), headers['x-insi-warning']]).toMatchObject([200, { warning }, warning])
})

test('ordinary requests get no warning', async () => {
  const answers = [
    await send('set?explain=1', { Key: 'one', value: '1', ttlMs: 60_000, expires_at: null, _off: 1 }),
    await send('bump', { key: 'one', value: -1 }),
    await send('events', { topic: 't', data: null }),
    await get('get?key=one&consistency=local&_=1'),
  ]
  expect(answers.map(({ text }) => text)).toEqual(['', '{"data":"0"}\n', '', '{"data":"0"}\n'])
})

test.each([1.5, 2 ** 53])('bump rejects the number %d, which is not an exact integer', async (value) => {
  expectRejected(await send('bump', { key: 'n', value }), 'integer')
})

test('the error contains only the beginning of a very long name', async () => {
  const answer = await send('keys/create', { ...KEY, ['x'.repeat(100_000)]: 1 })
  expectRejected(answer, `"${'x'.repeat(64)}" is unknown`)
})

test('a dry run with a misspelled flag changes no member', async () => {
  const answer = await sendAsRoot('cluster/remove', { node_id: 'node1', plans: true })
  expect([answer.status, answer.text]).toEqual([400, expect.stringContaining('Did you mean \\"plan\\"?')])
})

test('the restore of a tenant with a misspelled parameter replaces nothing', async () => {
  const answer = await sendAsRoot('admin/entity/restore?entity=test&name=copy', 'backup')
  expect([answer.status, answer.text]).toEqual([400, expect.stringContaining('Unknown parameter \\"name')])
})

test('requests can have labels that programs add for themselves', async () => {
  expect((await send('batch', { operations: [{ ...SET, id: 7 }], comment: 'x' })).status).toBe(200)
  expect((await send('keys/create', { ...KEY, description: 'for the page' })).status).toBe(200)
  const limits = { note: 'x', _subscribers: 1, other: null }
  expect((await sendAsRoot('admin/limits/set', { api_key: token, limits })).status).toBe(200)
})

test('names in other spellings are known', async () => {
  expect(
    (await send('keys/create', { Name: 'a', permissions: ['read'], keyPrefixes: ['a'], TTLMS: 1000 })).status,
  ).toBe(200)
  expect((await send('set', { key: 'a', value: '1', revision: null, _tag: 'x' })).status).toBe(200)
  expect((await send('set?_trace=1&id=7&', { key: 'a', value: '1' })).status).toBe(200)
  expect((await sendAsRoot('admin/api/create', { key_name: 'a', note: 'b' })).status).toBe(200)
})

test.each([{ permissions: null }, { keyPrefixes: undefined }, { spaces: null }, { topics: undefined }])(
  'the JavaScript client creates no key and no token with %p',
  async (restriction) => {
    const insi = connect(`http://127.0.0.1:${node.port('public')}`, token)
    const rights = { permissions: ['read'], ...restriction } as never
    for (const made of [insi.keys.create('a', rights), insi.keys.createToken(rights)]) {
      await expect(made).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
        message: expect.stringMatching(/ is (null|un)/),
      })
    }
    insi.close()
  },
)

describe('the JavaScript client rejects misspelled options without sending a request', () => {
  // As in JavaScript, where the compiler does not check them.
  const options = (one: object): never => one as never
  test.each([
    [
      'keys.create',
      'keyPrefixes',
      (insi: InsiClient) => insi.keys.create('a', options({ permissions: ['read'], prefixes: ['a'] })),
    ],
    ['keys.rotate', 'overlapMs', (insi: InsiClient) => insi.keys.rotate('a', options({ overlap: 0 }))],
    [
      'keys.createToken',
      'keyPrefixes',
      (insi: InsiClient) => insi.keys.createToken(options({ permissions: ['read'], prefixes: ['a'] })),
    ],
    ['transactions.txn', 'compare', (insi: InsiClient) => insi.transactions.txn(options({ if: [], then: [] }))],
    ['values.set', 'ttlMs', (insi: InsiClient) => insi.values.set('a', 'b', options({ ttl: 1000 }))],
    ['cache.setnx', 'ttlMs', (insi: InsiClient) => insi.cache.setnx('a', 'b', options({ expiresAt: '' }))],
    [
      'values.cas',
      'ttlMs',
      (insi: InsiClient) => insi.values.cas('a', { revision: 0, newValue: 'b' }, options({ ttl: 1 })),
    ],
  ])('%s', async (_name, valid, call) => {
    const insi = connect(`http://127.0.0.1:${node.port('public')}`, token)
    await expect(call(insi)).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.stringContaining(valid),
    })
    insi.close()
  })
})
