// Requests with a misspelled field. If it were ignored, the request would do more than the sender wants.
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { PERMISSIONS } from '../../src/contract/grant.ts'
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
  ['txn', { then: [{ ...SET, expires_at: '2030' }] }, 'then[0]: "expires_at" is unknown. Did you mean "ttl_ms"?'],
  ['txn', { compares: [{ op: 'exists', key: 'b' }], then: [SET] }, '"compares" is unknown. Did you mean "compare"?'],
  ['delete/range', { prefix: 'a', limit: 1 }, '"limit" is unknown. Valid names: prefix, all'],
  ['cache/delete/range', { prefix: 'a', after: 'b' }, '"after" is unknown. Valid names: prefix, all'],
])('%s rejects %j', async (path, body, message) => expectRejected(await send(path, body), message))

test.each([
  ['set', { key: 'a', value: '1', ttl: 1000 }, '"ttl" is unknown. Did you mean "ttl_ms"?'],
  ['setnx', { key: 'b', value: '1', expires_at: '2030-01-01T00:00:00Z' }, 'Did you mean "ttl_ms"?'],
  ['cache/set', { key: 'a', value: '1', ttlSeconds: 60 }, '"ttlSeconds" is unknown. Did you mean "ttl_ms"?'],
  ['cache/cas', { key: 'a', revision: 0, new_value: '1', EX: 60 }, '"EX" is unknown. Did you mean "ttl_ms"?'],
  ['bump', { key: 'a', value: '1', ttl_ms: 60 }, '"ttl_ms" has no effect here. Set the TTL with expire'],
  ['events/purge', { topic: 'a' }, '"topic" has no effect here. The request ends all subscriptions of the tenant'],
  ['alias/set', { permissions: ['read'] }, '"permissions" has no effect here. An alias can do the same as its parent'],
  ['alias/set', { key_prefixes: ['a'] }, 'Create keys with permissions with keys/create'],
])('%s rejects %j, although it allows other unknown fields', async (path, body, message) => {
  expectRejected(await send(path, body), message)
})

test.each([{ limits: { bytes_on_disk: 1 } }, { bytes_on_disk: 1 }, { permissions: ['read'] }, { ttl_ms: 1 }])(
  'a new entity cannot have %j',
  async (restriction) => {
    const answer = await sendAsRoot('admin/api/create', { key_name: 'a', ...restriction })
    expectRejected(answer, 'has no effect here. Change limits with admin/limits/set')
  },
)

test.each([
  ['keys/create?key_prefixes=todo:', KEY],
  ['keys/create?only=todo:', KEY],
  ['set?ttl_ms=1000', { key: 'a', value: '1' }],
  ['set?expires=1000', { key: 'a', value: '1' }],
  ['admin/api/create?limits=1', { key_name: 'a' }],
])('%s rejects a restriction beside the body', async (path, body) => {
  const answer = await (path.startsWith('admin') ? sendAsRoot : send)(path, body)
  expect([answer.status, answer.text]).toEqual([400, expect.stringContaining('must be in the body')])
})

test('restrictions of an alias or a blob in the query are rejected, and so is the body of a GET', async () => {
  const get = (path: string, body?: string): Promise<Answer> =>
    node.call('public', `/db/api/v1/${path}`, {
      token,
      method: 'GET',
      ...(body === undefined ? {} : { body, headers: { 'content-length': String(body.length) } }),
    })
  expect((await get('alias/set?permissions=read')).text).toContain('has no effect here')
  expect((await get('alias/set', '{"permissions":["read"]}')).text).toContain('use POST')
  expect((await get('alias/set')).status).toBe(200)
  const upload = await node.call('public', '/db/api/v1/blob/set?key=a&ttl_ms=1000', { token, body: 'a file' })
  expect([upload.status, upload.text]).toEqual([400, expect.stringContaining('Files do not expire')])
})

test.each([
  ['set', { nx: true }],
  ['set', { XX: true }],
  ['set', { ifNotExists: true }],
  ['set', { overwrite: false }],
  ['set', { old_value: 'other' }],
  ['set', { expected_revision: 0 }],
  ['set', { keepTtl: true }],
  ['set?nx=true', {}],
  ['setnx', { xx: true }],
  ['cache/set', { nx: 1 }],
  ['expire', { ttl_ms: 1, gt: true }],
  ['delete', { if_value: 'other' }],
  ['delete', { dry_run: true }],
  ['blob/delete', { if_match: '"1"' }],
  ['batch', { operations: [{ op: 'delete', key: 'kept' }], compare: [{ op: 'missing', key: 'kept' }] }],
])('%s rejects the condition in %j, and changes nothing', async (path, condition) => {
  await send('set', { key: 'kept', value: 'old' })
  const answer = await send(path, { key: 'kept', value: 'new', ...condition })
  expect([answer.status, answer.text]).toEqual([400, expect.stringContaining('has no effect here')])
  expect((await send('get', { key: 'kept' })).json()).toEqual({ data: 'old' })
})

test.each([
  ['set', { nx: false, xx: null, overwrite: true, iframe: 1 }],
  ['setnx', { nx: true, overwrite: false }],
])('%s accepts %j, which asks for what it does anyway', async (path, fields) => {
  expect((await send(path, { key: `harmless ${path}`, value: '1', ...fields })).status).toBe(200)
})

test.each(['key', 'api_key', 'Token', 'secret'])('nobody can choose the %s of an entity or an alias', async (name) => {
  expectRejected(await sendAsRoot('admin/api/create', { key_name: 'a', [name]: 'mine' }), 'Insi generates the key')
  expectRejected(await send('alias/set', { [name]: 'mine' }), 'Insi generates the key')
})

test.each(['ttl_ms', 'nx'])('a form with the field %s stores no file', async (name) => {
  const body = new FormData()
  body.set('key', 'form')
  body.set('blob', new Blob(['a file']))
  body.set(name, '1')
  const url = `http://127.0.0.1:${node.port('public')}/db/api/v1/blob/set`
  const answer = await fetch(url, { method: 'POST', headers: { authorization: token }, body })
  expect([answer.status, await answer.text()]).toEqual([400, expect.stringContaining('has no effect here')])
  expect((await send('blob/get', { key: 'form' })).status).toBe(404)
})

const get = (path: string): Promise<Answer> => node.call('public', `/db/api/v1/${path}`, { token, method: 'GET' })

test.each([
  ['delete', { key: 'kept', database: 2 }, 'db'],
  ['delete?dbIndex=2', { key: 'kept' }, 'db'],
  ['set', { key: 'kept', value: 'new', db_number: '2' }, 'db'],
  ['cache/delete', { key: 'kept', database: 0 }, 'db'],
  ['get?db=2', { key: 'kept' }, 'must be in the body'],
  ['get?key=kept&DB=2', null, 'db'],
  ['count?database=2', null, 'db'],
  ['watch?database=2', null, 'db'],
  ['batch', { operations: [{ op: 'delete', key: 'kept' }], db: 2 }, 'in each operation'],
  ['batch', { operations: [{ op: 'delete', key: 'kept' }], space: 'cache' }, 'in each operation'],
  ['batch', { operations: [{ op: 'delete', key: 'kept', revision: 1 }] }, 'is unknown'],
  ['/pipeline?db=2', [['DEL', 'kept']], 'SELECT'],
  ['delete', { key: 'kept', space: 'cache' }, 'cache/'],
  ['delete', { key: 'kept', databse: 2 }, '"db"'],
  ['delete', { key: 'kept', revission: 1 }, 'conditional'],
  ['delete', { key: 'kept', revison: 1 }, 'conditional'],
  ['delete', { key: 'kept', mod_revision: 1 }, 'conditional'],
  ['delete', { key: 'kept', cache: true }, 'cache/'],
  ['delete', { key: 'kept', value: 0 }, 'value'],
  ['delete?database=0', { key: 'kept', db: 2 }, '"db"'],
  ['delete', { key: 'kept', vaule: 'old' }, 'conditional'],
  ['delete?revision=1', { key: 'kept' }, 'conditional'],
  ['delete', { key: 'kept', version: 1 }, 'conditional'],
  ['getdel', { key: 'kept', value: 'other' }, 'conditional'],
  ['blob/delete', { key: 'kept', revision: 1 }, 'If-Match'],
])('%s with %j is rejected, because it would use other data than intended', async (path, body, advice) => {
  await send('set', { key: 'kept', value: 'old' })
  const answer = await (body === null ? get(path) : send(path, body))
  expect([answer.status, answer.json()]).toMatchObject([400, { message: expect.stringContaining(advice) }])
  expect((await get('get?key=kept')).json()).toEqual({ data: 'old' })
})

test.each(['', 'cache/'])('%sdelete honors a value and a revision', async (store) => {
  const entry = { key: 'guarded', value: 'old', db: 3 }
  const revision = Number((await send(`${store}set`, entry)).headers['x-insi-revision'])
  const remove = (fields: object): Promise<Answer> => send(`${store}delete`, { ...entry, ...fields })
  expect((await remove({ value: 'other' })).json()).toMatchObject({ error_type: 'CAS_MISMATCH' })
  expect((await remove({ value: null, revision: revision + 1 })).json()).toMatchObject({
    error_type: 'REVISION_MISMATCH',
  })
  for (const fitting of [0, revision])
    expect((await remove({ value: 'other', revision: fitting })).json()).toMatchObject({ error_type: 'CAS_MISMATCH' })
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

describe.each(['delete', 'cache/delete', 'getdel'])('%s', (path) => {
  test.each([
    { value: '', revision: 0 },
    { Value: '', Revision: 0, Version: 0, ETag: '', mod_revision: 0, old_value: '', database: '', overwrite: false },
    { valid: true, values: [1], volume: 2, region: 'eu', division: 'a', decision: 'b', dataset: 'c' },
  ])('only warns of the unset or unrelated fields %j', async (fields) => {
    const store = path.replace(/\w+$/, '')
    await send(`${store}set`, { key: 'gone', value: 'old' })
    const { headers, status } = await send(path, { key: 'gone', ...fields })
    expect([status, headers['x-insi-warning']]).toEqual([200, expect.stringContaining('was ignored')])
    expect((await get(`${store}get?key=gone`)).status).toBe(404)
  })
})

test('a condition of delete needs the permission to read, and cannot be a header', async () => {
  const { key } = (await send('keys/create', { name: 'writer', permissions: ['write'] })).json() as { key: string }
  const remove = async (body: object, headers = {}): Promise<number> =>
    (await node.call('public', '/db/api/v1/delete', { token: key, body, headers })).status
  expect(await remove({ key: 'a', value: 'guess' })).toBe(403)
  expect(await remove({ key: 'a' }, { 'if-match': '"1"' })).toBe(400)
  expect(await remove({ key: 'a' })).toBe(200)
  expect(await remove({ key: 'a', value: '', revision: 0 })).toBe(200)
})

test.each([
  ['set', { key: 'a', value: '1', revision: 1 }, '"revision" was ignored. For a conditional write'],
  ['set', { key: 'a', value: '1', database: 0 }, '"database" was ignored'],
  ['set?key=b', { key: 'a', value: '1' }, '"key" in the query was ignored'],
  ['cache/set', { key: 'a', value: '1', encodng: 'base64' }, 'Did you mean "encoding"?'],
  ['delete', { key: 'b', value: '' }, '"value" was ignored'],
  ['events', { topic: 't', message: 'x' }, 'has no "data"'],
  ['events', { data: 1 }, 'has no "topic"'],
  ['txn', { then: [{ op: 'publish', topic: 't' }] }, 'then[0]: The event has no "data"'],
  ['bump', { key: 'low', value: -5 }, 'was raised to 0'],
  [
    'batch',
    { operations: [SET, { op: 'bump', key: 'low', value: '-5', min: 0 }] },
    'operations[1]: The result was raised',
  ],
  ['batch', { operations: [SET], ttl_ms: 5 }, '"ttl_ms" was ignored'],
  ['blob/set?key=warned&type=png', 'a file', '"type" was ignored'],
  ['iterate/prefix?prefx=a', null, 'Did you mean "prefix"?'],
  ['iterate/prefix?limit=20000', null, '"limit" was lowered to 10000'],
  ['count?prefix=a&prefix=b', null, 'Only the first "prefix"'],
  ['ping?x=1', null, '"x" was ignored'],
])('%s with %j succeeds with a warning', async (path, body, text) => {
  const { headers, json, status } = await (body === null ? get(path) : send(path, body))
  const warning = expect.stringContaining(text)
  expect([status, json(), headers['x-insi-warning']]).toMatchObject([200, { warning }, warning])
})

test('a warning is short, can have any name, and leaves a bare list as it is', async () => {
  const names = Array.from({ length: 1000 }, (_, at) => [`${at}\n${'€'.repeat(100)}`, 1])
  const { headers, status } = await send('set', { key: 'a', value: '1', ...Object.fromEntries(names) })
  expect([status, String(headers['x-insi-warning']).length < 1000]).toEqual([200, true])
  const list = await get('cache/iterate/prefix?prefix=none&x=1')
  expect([list.json(), list.headers['x-insi-warning']]).toEqual([null, expect.stringContaining('"x"')])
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

test('the restore of an entity with a misspelled parameter replaces nothing', async () => {
  const answer = await sendAsRoot('admin/entity/restore?entity=test&name=copy', 'backup')
  expect([answer.status, answer.text]).toEqual([400, expect.stringContaining('Invalid name parameter: is unknown')])
})

test('requests can have labels that programs add for themselves', async () => {
  expect((await send('batch', { operations: [{ ...SET, id: 7 }], comment: 'x' })).status).toBe(200)
  expect((await send('keys/create', { ...KEY, description: 'for the page' })).status).toBe(200)
})

test('names in other spellings are known, and the requests of the Go client can have any field', async () => {
  expect(
    (await send('keys/create', { Name: 'a', permissions: ['read'], keyPrefixes: ['a'], TTLMS: 1000 })).status,
  ).toBe(200)
  expect((await send('set', { key: 'a', value: '1', revision: 7, expires_at: null, tag: 'x' })).status).toBe(200)
  expect((await send('set?trace=1', { key: 'a', value: '1' })).status).toBe(200)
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
