// What a key may do: every route of the table is tried with keys that are not allowed to use it. New routes are covered without a change
// here.
import { createHash } from 'node:crypto'
import { SignJWT } from 'jose'
import type { JWTPayload } from 'jose'
import { PERMISSIONS } from '../../../src/contract/grant.ts'
import type { Permission } from '../../../src/contract/grant.ts'
import type { Route } from '../../../src/contract/route.ts'
import { ROUTES } from '../../../src/contract/routes.ts'
import { GOOD } from '../../support/good-fields.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import type { Answer } from '../../support/nodes/http-node.ts'

interface KeyRequest {
  readonly permissions?: readonly Permission[]
  readonly spaces?: readonly string[]
  readonly key_prefixes?: readonly string[] | null
  readonly topics?: readonly string[] | null
  readonly ttl_ms?: number
}
interface NewKey {
  readonly id: string
  readonly key: string
}

let node: HttpNode
let owner: string
beforeAll(async () => {
  node = await HttpNode.start()
  owner = await node.createKey()
})
afterAll(() => node.stop())

const call = (path: string, token: string, body?: unknown): Promise<Answer> =>
  node.call('public', `/db/api/v1/${path}`, { token, ...(body === undefined ? {} : { body }) })
const codeOf = (answer: Answer): unknown =>
  answer.status < 400 ? null : (answer.json() as { readonly error_type: string }).error_type

async function create(request: KeyRequest, token = owner): Promise<NewKey> {
  const answer = await call('keys/create', token, { name: 'test', permissions: PERMISSIONS, ...request })
  expect([answer.status, answer.text]).toEqual([200, expect.any(String)])
  return answer.json() as NewKey
}

const EXAMPLES: Readonly<Record<string, unknown>> = {
  operations: [{ op: 'set', key: GOOD.key, value: '1' }],
  compare: [{ op: 'exists', key: GOOD.key }],
  content_type: 'text/plain',
}
/** Sends a valid request for `route`. Streams are not upgraded, so an allowed one answers 426. */
function use(route: Route, token: string): Promise<Answer> {
  const fields = route.fields.map(({ name, type }) => [name, EXAMPLES[name] ?? GOOD[type]] as const)
  if (route.kind === 'write' && route.upload !== true) {
    return node.call(route.listener, route.path, { token, method: 'POST', body: Object.fromEntries(fields) })
  }
  const query = new URLSearchParams(
    fields.flatMap(([name, value]) => ((value ?? null) === null ? [] : [[name, String(value)]])),
  )
  const body = route.upload === true ? { body: 'a file' } : { method: route.methods[0] ?? 'GET' }
  return node.call(route.listener, `${route.path}?${query.toString()}`, { token, ...body })
}

const TENANT_ROUTES = ROUTES.filter(({ auth }) => auth === 'any')
const named = (routes: readonly Route[]): [string, Route][] => routes.map((route) => [route.name, route])
const DATA_TYPES = ['key', 'prefix', 'topic', 'variants']

describe.each(named(TENANT_ROUTES))('%s', (_name, route) => {
  test('is refused to a key without the permission', async () => {
    for (const missing of route.needs ?? PERMISSIONS) {
      const { key } = await create({ permissions: PERMISSIONS.filter((permission) => permission !== missing) })
      expect(codeOf(await use(route, key))).toBe('PERMISSION_DENIED')
    }
  })

  test('is refused to a deleted and to an expired key', async () => {
    const deleted = await create({})
    expect((await call('keys/delete', owner, { key: deleted.id })).status).toBe(200)
    const expired = await create({ ttl_ms: 1 })
    expect(codeOf(await use(route, deleted.key))).toBe('AUTHENTICATION_FAILED')
    await eventually('the key expires', async () =>
      codeOf(await use(route, expired.key)) === 'AUTHENTICATION_FAILED' ? true : undefined,
    )
  })

  const isAboutAllKeys = /^activity\.|^event\.(purge|shake)$/.test(route.name)

  if (route.needs !== null) {
    test('is open to a key with the permission', async () => {
      const { key } = await create(isAboutAllKeys ? {} : { key_prefixes: ['a'], topics: ['a topic', 'a.*'] })
      expect(['PERMISSION_DENIED', 'AUTHENTICATION_FAILED']).not.toContain(codeOf(await use(route, key)))
    })
  }

  if (isAboutAllKeys || route.fields.some(({ type }) => DATA_TYPES.includes(type))) {
    test('is refused to a key for other data', async () => {
      const { key } = await create({ key_prefixes: ['b'], topics: ['b'] })
      expect(codeOf(await use(route, key))).toBe('PERMISSION_DENIED')
    })
  }
})

const SPACED_ROUTES = TENANT_ROUTES.filter(({ fields }) =>
  fields.some(({ type }) => type === 'key' || type === 'prefix'),
)

test.each(named(SPACED_ROUTES))('%s is refused to a key for other kinds of data', async (_name, route) => {
  const path = route.path.replace('/db/api/v1', '')
  const space = path.startsWith('/cache/') ? 'cache' : path.startsWith('/blob/') ? 'blob' : 'value'
  const { key } = await create({ spaces: ['value', 'cache', 'blob'].filter((one) => one !== space) })
  expect(codeOf(await use(route, key))).toBe('PERMISSION_DENIED')
  const allowed = await create({ spaces: [space] })
  expect(codeOf(await use(route, allowed.key))).not.toBe('PERMISSION_DENIED')
})

test('the operations and comparisons of a transaction can only use the kinds of data that the key may use', async () => {
  const { key } = await create({ spaces: ['value'] })
  const allowed = { op: 'set', key: 'a', value: '1' }
  for (const space of [undefined, 'value']) {
    expect((await call('batch', key, { operations: [{ ...allowed, space }] })).status).toBe(200)
  }
  const cached = { ...allowed, space: 'cache' }
  expect((await call('batch', key, { operations: [allowed, cached] })).status).toBe(403)
  for (const branch of ['then', 'else']) expect((await call('txn', key, { [branch]: [cached] })).status).toBe(403)
  expect((await call('txn', key, { compare: [{ op: 'exists', key: 'a', SPACE: 'cache' }] })).status).toBe(403)
})

test('only keys without restrictions see the address of the leader', async () => {
  const leaderSeenBy = async (token: string) => ((await call('ping', token)).json() as { leader: string }).leader
  expect(await leaderSeenBy(owner)).not.toBe('')
  expect(await leaderSeenBy((await create({})).key)).toBe('')
})

describe('a key with prefixes and topics', () => {
  let page: string
  beforeAll(async () => {
    page = (await create({ permissions: ['read', 'write', 'publish'], key_prefixes: ['todo:'], topics: ['chat.*'] }))
      .key
    for (const key of ['todo:1', 'secret']) await call('set', owner, { key, value: 'x' })
  })

  test.each([
    ['get?key=todo:1', 200],
    ['get?key=secret', 403],
    ['get?KEY=secret&key=todo:1', 400],
    ['iterate/prefix?prefix=todo:', 200],
    ['iterate/prefix?prefix=todo', 403],
    ['iterate/prefix', 403],
    ['iterate/entries?prefix=todo:&after=todo:0', 200],
    ['count', 403],
    ['cache/get?key=secret', 403],
  ])('%s answers %i', async (path, status) => {
    expect((await call(path, page)).status).toBe(status)
  })

  test.each([
    [{ op: 'set', key: 'todo:2', value: 'x' }, 200],
    [{ op: 'set', key: 'secret', value: 'x' }, 403],
    [{ op: 'set', KEY: 'secret', value: 'x' }, 403],
    [{ op: 'get', key: 'secret' }, 403],
    [{ op: 'publish', topic: 'chat.room', data: 1 }, 200],
    [{ op: 'publish', topic: 'chat.room.private', data: 1 }, 403],
    [{ op: 'publish', topic: 'news', data: 1 }, 403],
  ])('the operation %j in a batch returns %i, and in a txn too', async (operation, status) => {
    expect((await call('batch', page, { operations: [operation] })).status).toBe(status)
    expect((await call('txn', page, { then: [operation] })).status).toBe(status)
    expect((await call('txn', page, { else: [operation] })).status).toBe(status)
  })

  test.each(['watch?prefix=todo:&prefix=secret', 'watch?prefix=secret', 'watch', 'watch?prefix=todo:&%70refix=secret'])(
    'the stream %s is refused',
    async (path) => {
      const answer = await node.call('public', `/db/api/v1/${path}`, {
        token: page,
        headers: { accept: 'text/event-stream' },
      })
      expect(answer.status).toBe(403)
    },
  )

  test('a comparison cannot be used to guess other values', async () => {
    const compare = [{ op: 'value', key: 'secret', value: 'x' }]
    expect((await call('txn', page, { compare })).status).toBe(403)
  })
})

test('a key that can only write cannot use conditions to guess the content of a blob', async () => {
  await call('blob/set?key=answer', owner, 'yes')
  const headers = { 'If-Match': `"${createHash('sha256').update('yes').digest('hex')}"` }
  const part = 'blob/append?key=answer&upload=u&offset=0&size=9'
  const requests = [
    [part, { body: 'a part' }],
    ['blob/set?key=answer', { body: 'no' }],
    ['blob/delete', { body: { key: 'answer' } }],
  ] as const
  const { key: token } = await create({ permissions: ['write'] })
  for (const [path, request] of requests) {
    const answer = await node.call('public', `/db/api/v1/${path}`, { token, headers, ...request })
    expect([path, codeOf(answer)]).toEqual([path, 'PERMISSION_DENIED'])
  }
  const { key: reader } = await create({ permissions: ['read', 'write'] })
  expect((await node.call('public', `/db/api/v1/${part}`, { token: reader, headers, body: 'a part' })).status).toBe(200)
})

describe('managing keys', () => {
  test('a key is shown once, and listed with its ID, rights and last use', async () => {
    const { id, key } = await create({ permissions: ['read'], key_prefixes: ['a'] })
    expect(key.startsWith(id)).toBe(true)
    const answer = await call('keys/list', owner)
    expect(answer.text).not.toContain(key)
    const { keys } = answer.json() as { readonly keys: readonly Record<string, unknown>[] }
    expect(keys[0]).toMatchObject({ id: owner.slice(0, id.length), kind: 'entity', permissions: null })
    expect(keys.find((one) => one['id'] === id)).toEqual({
      id,
      kind: 'key',
      name: 'test',
      permissions: ['read'],
      spaces: ['value', 'cache', 'blob'],
      key_prefixes: ['a'],
      topics: null,
      requests_per_second: null,
      created_at: expect.any(String),
      expires_at: null,
      last_used_at: null,
    })
  })

  test('the prefixes and topics of a key are small, because no quota counts them', async () => {
    const create = (lists: object): Promise<Answer> => call('keys/create', owner, { name: 'x', ...lists })
    for (const name of ['key_prefixes', 'topics']) {
      expect((await create({ [name]: ['a'.repeat(1000), 'b'.repeat(1000)] })).status).toBe(200)
      const tooLarge = await create({ [name]: ['a', 'b', 'c'].map((letter) => letter.repeat(1000)) })
      expect([tooLarge.status, tooLarge.text]).toEqual([400, expect.stringContaining('at most 2048 bytes in total')])
    }
  })

  test('a key can be restricted by prefixes alone or by topics alone, with null for the other, as the client sends it', async () => {
    await create({ permissions: ['read'], key_prefixes: ['a'], topics: null })
    await create({ permissions: ['publish'], key_prefixes: null, topics: ['a'] })
  })

  test('a manager cannot create, take over or delete a key that may do more than itself', async () => {
    const spaces = ['value', 'cache']
    const manager = (await create({ permissions: ['read', 'manage'], spaces, key_prefixes: ['a'] })).key
    const requests: [string, unknown][] = [
      ['keys/create', { name: 'x', permissions: ['write'], key_prefixes: ['a'] }],
      ['keys/create', { name: 'x', permissions: ['read'] }],
      ['keys/create', { name: 'x', permissions: ['read'], key_prefixes: ['b'] }],
      ['keys/create', { name: 'x', permissions: ['read'], spaces: ['blob'], key_prefixes: ['a'] }],
      ['keys/rotate', { key: owner }],
      ['keys/delete', { key: (await create({})).id }],
      ['alias/set', {}],
    ]
    for (const [path, body] of requests) expect(codeOf(await call(path, manager, body))).toBe('PERMISSION_DENIED')
    const narrower = await create({ permissions: ['read'], spaces, key_prefixes: ['ab'] }, manager)
    expect((await call('get?key=ab', narrower.key)).status).toBe(404)
    expect((await call('keys/delete', manager, { key: narrower.id })).status).toBe(200)
  })

  test('a manager sees only the keys that it could have created', async () => {
    const own = await node.createKey()
    const manager = await create({ permissions: ['read', 'manage'], key_prefixes: ['a'] }, own)
    const narrower = await create({ permissions: ['read'], key_prefixes: ['ab'] }, own)
    await create({ permissions: ['read'], key_prefixes: ['b'] }, own)
    const idsFor = async (token: string): Promise<string[]> =>
      ((await call('keys/list', token)).json() as { readonly keys: readonly NewKey[] }).keys.map(({ id }) => id)
    expect((await idsFor(manager.key)).toSorted()).toEqual([manager.id, narrower.id].toSorted())
    expect(await idsFor(own)).toHaveLength(4)
  })

  test('a key that expires cannot get access for longer, not even after it has been rotated', async () => {
    const own = await node.createKey()
    const replacement = (await call('keys/rotate', own, { key: own })).json() as NewKey
    const manager = (await create({ ttl_ms: 60_000 })).key
    const lasting = (await create({})).id
    const requests: [string, string, unknown][] = [
      [own, 'keys/rotate', { key: replacement.id, overlap_ms: 0 }],
      [own, 'keys/rotate', { key: own }],
      [own, 'keys/create', { name: 'x', permissions: ['manage'] }],
      [own, 'alias/set', {}],
      [manager, 'keys/rotate', { key: lasting }],
      [manager, 'keys/rotate', { key: manager }],
      [manager, 'keys/create', { name: 'x', permissions: ['read'] }],
      [manager, 'keys/create', { name: 'x', permissions: ['read'], ttl_ms: 61_000 }],
    ]
    for (const [token, path, body] of requests) expect(codeOf(await call(path, token, body))).toBe('PERMISSION_DENIED')
    const shorter = await create({ ttl_ms: 30_000 }, manager)
    expect((await call('keys/rotate', manager, { key: shorter.id })).status).toBe(200)
    expect((await call('count', replacement.key)).status).toBe(200)
  })

  test('neither root nor an alias can manage keys, and no tenant those of another', async () => {
    const { alias } = (await call('alias/set', owner)).json() as { readonly alias: string }
    for (const token of [ROOT_KEY, alias]) expect(codeOf(await call('keys/list', token))).toBe('PERMISSION_DENIED')
    const other = await node.createKey()
    expect(codeOf(await call('keys/delete', other, { key: (await create({})).id }))).toBe('API_KEY_NOT_FOUND')
  })

  test("the tenant's own key can be rotated but not deleted, and the old one works until the overlap ends", async () => {
    const token = await node.createKey()
    await call('set', token, { key: 'a', value: 'kept' })
    expect(codeOf(await call('keys/delete', token, { key: token }))).toBe('INVALID_TARGET_KEY')
    const second = ((await call('keys/rotate', token, { key: token })).json() as NewKey).key
    for (const each of [token, second]) expect((await call('get?key=a', each)).json()).toEqual({ data: 'kept' })
    const third = ((await call('keys/rotate', second, { key: second, overlap_ms: 0 })).json() as NewKey).key
    expect((await call('get?key=a', second)).status).toBe(401)
    expect((await call('get?key=a', third)).status).toBe(200)
    expect((await call('keys/delete', third, { key: token })).status).toBe(200)
    expect((await call('get?key=a', token)).status).toBe(401)
    const found = await node.call('private', '/db/api/v1/admin/insight/entity', {
      token: ROOT_KEY,
      body: { root_api_key: third },
    })
    expect(found.json()).toMatchObject({ entity: { root_api_key: third } })
  })
})

/** An hour from now. */
const SOON = Date.now() / 1000 + 3_600
/** Clients look for the beginnings of these messages. */
const REFUSALS = [
  ['count', 'Unauthorized.'],
  ['ping', 'Authentication failed. Invalid or missing API key.'],
  ['events/subscribe', 'Invalid or missing token.'],
] as const

describe('a token signed with a key', () => {
  const ALL = { permissions: ['read', 'write'], all_keys: true }
  const sign = (claims: JWTPayload, key = owner, expiration: string | null = '5m'): Promise<string> => {
    const token = new SignJWT(claims).setProtectedHeader({ alg: 'HS256', kid: key.slice(0, 29) })
    if (expiration !== null) token.setExpirationTime(expiration)
    return token.sign(new TextEncoder().encode(key))
  }

  test('may do what its claims say, but never manage keys', async () => {
    await call('set', owner, { key: 'todo:1', value: 'x' })
    const token = await sign({ permissions: ['read', 'manage'], spaces: ['value'], key_prefixes: ['todo:'] })
    expect((await call('get?key=todo:1', token)).status).toBe(200)
    for (const path of ['get?key=other', 'cache/get?key=todo:1', 'blob/get?key=todo:1', 'limits']) {
      expect((await call(path, token)).status).toBe(403)
    }
    expect((await call('set', token, { key: 'todo:1', value: 'y' })).status).toBe(403)
    expect((await call('keys/list', token)).status).toBe(403)
    expect((await call('alias/set', token)).status).toBe(403)
  })

  test('is restricted, like a key, even if the restriction is written in camelCase', async () => {
    const restriction = { permissions: ['read'], keyPrefixes: ['todo:'] } as const
    for (const restricted of [await sign(restriction), (await create(restriction)).key]) {
      expect((await call('get?key=other', restricted)).status).toBe(403)
    }
  })

  test('may not do more than its key, and ends with it', async () => {
    const { id, key } = await create({ permissions: ['read'], key_prefixes: ['todo:'] })
    const token = await sign(ALL, key)
    expect((await call('get?key=todo:1', token)).status).toBe(200)
    expect((await call('get?key=other', token)).status).toBe(403)
    expect((await call('set', token, { key: 'todo:1', value: 'y' })).status).toBe(403)
    await call('keys/delete', owner, { key: id })
    expect((await call('get?key=todo:1', token)).status).toBe(401)
  })

  test('may be valid for a day, even if the clock of the application is a little ahead', async () => {
    expect((await call('count', await sign(ALL, owner, '86430s'))).status).toBe(200)
    expect((await call('count', await sign(ALL, owner, '86520s'))).status).toBe(401)
  })

  test("expires on time, even if the node's own clock is behind", async () => {
    const token = await sign(ALL)
    node.replicator.wallTimeMs = Date.now() + 10 * 60_000
    expect((await call('count', token)).status).toBe(401)
    node.replicator.wallTimeMs = null
    expect((await call('count', token)).status).toBe(200)
  })

  test.each([
    [{ exp: Date.now() / 1000 - 60 }, 'The token expired at '],
    [{ exp: Date.now() + 60_000 }, 'The claim "exp" must be in seconds, not in milliseconds'],
    [{ exp: '2030-01-01' }, 'The claim "exp" must be a number'],
    [{ exp: -1e300 }, 'The claim "exp" must be in seconds'],
    [{ exp: Date.now() / 1000 + 90_000 }, 'The token must expire within 24 hours'],
    [{}, 'The claim "exp" is missing'],
    [
      {
        exp: SOON,
        // The table is built when the file is loaded, which can be minutes before this test.
        get nbf() {
          return Date.now() / 1000 + 120
        },
      },
      'The token is not valid until ',
    ],
    [{ exp: SOON, nbf: Date.now() }, 'The claim "nbf" must be in seconds, not in milliseconds'],
    [{ exp: SOON, permissions: 'read' }, 'The claim "permissions" must be a list of read, write, '],
    [{ exp: SOON, spaces: ['files'] }, 'The claim "spaces" must be a list of value, cache, blob'],
    [{ exp: SOON, topics: 'a' }, 'The claim "topics" must be a list of strings'],
    [{ exp: SOON, key_prefixes: ['a', ''] }, 'The claim "key_prefixes" contains an empty string'],
    [{ exp: SOON, ...ALL, key_prefixes: ['a'.repeat(2049)] }, 'Each kind of list, such as "keys" or "topics", can '],
    [{ exp: SOON, key_prefix: ['a'] }, 'The claim "key_prefix" looks like a restriction'],
    [{ exp: SOON, prefixes: ['a'] }, 'The claim "prefixes" looks like a restriction'],
    [{ exp: SOON, Permision: ['read'] }, 'The claim "Permision" looks like a restriction'],
    [
      { exp: SOON, allow: ['get'] },
      'The claim "allow" must be a list of 1 to 16 rules. For a list of permissions, use',
    ],
    [{ exp: SOON, readOnly: true }, 'The claim "readOnly" looks like a restriction'],
    [{ exp: SOON, prefixs: ['a'] }, 'The claim "prefixs" looks like a restriction'],
    [{ exp: SOON, keys: ['a'] }, 'The claim "keys" looks like a restriction'],
    [{ exp: SOON, channels: ['a'] }, 'The claim "channels" looks like a restriction'],
    [{ exp: SOON, ttl: 60 }, 'The claim "ttl" looks like a restriction'],
    [{ exp: SOON, requests_per_second: 1 }, 'The claim "requests_per_second" looks like a restriction'],
    [{ exp: SOON, scope: 'read write' }, 'The claim "scope" looks like a restriction'],
    [{ exp: SOON, may: ['subscribe'] }, 'The claim "may" looks like a restriction'],
    [{ exp: SOON, insi: { permissions: ['read'] } }, 'The claim "insi" looks like a restriction'],
    [{ exp: SOON, insi: { read: true } }, 'The claim "insi" looks like a restriction'],
    [{ exp: SOON, app: { db: { keyPrefixes: ['a'] } } }, 'The claim "app" looks like a restriction'],
    [{ exp: SOON, apps: [{ scope: 'read' }] }, 'The claim "apps" looks like a restriction'],
    [{ exp: SOON, sub: { topics: ['a'] } }, 'The claim "sub" looks like a restriction'],
    [{ exp: SOON, insi: '{"spaces":["blob"]}' }, 'The claim "insi" looks like a restriction'],
    [
      { exp: SOON, resource_access: { insi: { roles: ['read'] } } },
      'The claim "resource_access" looks like a restriction',
    ],
    [{ exp: SOON, insi: { key_prefxes: ['a'] } }, 'The claim "insi" looks like a restriction'],
    [{ exp: SOON, permissions: ['read'], app: { key_prefixes: ['a'] } }, 'The claim "app" looks like a restriction'],
    [{ exp: SOON, insi: 'read' }, 'The claim "insi" looks like a restriction'],
    [{ exp: SOON, insi_topics: ['a'] }, 'The claim "insi_topics" looks like a restriction'],
    [
      { exp: SOON, 'https://a.example/prefixes': ['a'] },
      'The claim "https://a.example/prefixes" looks like a restriction',
    ],
    [{ exp: SOON, permissions: null }, 'The claim "permissions" must be a list of read, write, '],
    [{ exp: SOON, key_prefixes: null }, 'The claim "key_prefixes" must be a list of strings'],
  ])('with the claims %j says why it is refused', async (claims, reason) => {
    const token = await sign(claims as JWTPayload, owner, null)
    for (const [path, beginning] of REFUSALS) {
      const answer = await call(path, token)
      const { message } = answer.json() as { readonly message: string }
      expect([answer.status, message]).toEqual([401, expect.stringContaining(`${beginning} ${reason}`)])
    }
    // Only the owner of the key learns more about a token.
    const forged = `${token.slice(0, -8)}AAAAAAAA`
    expect((await call('count', forged)).text).not.toContain(reason.slice(0, 9))
  })

  test('says that it has expired, even if the node has already accepted it', async () => {
    const token = await sign(ALL)
    expect((await call('count', token)).status).toBe(200)
    node.replicator.wallTimeMs = Date.now() + 10 * 60_000
    expect((await call('count', token)).text).toContain('The token expired at ')
    node.replicator.wallTimeMs = null
  })

  test('can have other claims, and start a minute ahead of the clock of the cluster', async () => {
    const now = Math.floor(Date.now() / 1000)
    const registered = { iss: 'app', sub: 'alice', aud: 'insi', jti: '1', iat: now, nbf: now + 50, role: 'editor' }
    expect((await call('count', await sign({ ...ALL, ...registered }))).status).toBe(200)
  })

  test('can have the claims that identity providers add', async () => {
    const person = {
      name: 'Alice Reader',
      given_name: 'Alice',
      preferred_username: 'manage',
      picture: 'https://a.example/a',
    }
    const contact = { email: 'a@a.example', email_verified: true, phone_number: '1', locale: 'en', zoneinfo: 'UTC' }
    const session = {
      sid: '1',
      nonce: 'n',
      azp: 'app',
      acr: '1',
      amr: ['pwd'],
      auth_time: 1,
      at_hash: 'x',
      session_state: 'x',
    }
    const oauth = {
      client_id: 'app',
      scope: 'openid profile email read:orders',
      scp: ['openid'],
      cnf: { jkt: 'x' },
      typ: 'Bearer',
    }
    const groups = { roles: ['editor'], groups: ['staff'], entitlements: ['pro'], role: 'authenticated', wids: ['1'] }
    const keycloak = { 'allowed-origins': ['*'], realm_access: { roles: ['read'] }, resource_access: {} }
    const others = {
      tid: '1',
      oid: '1',
      uti: '1',
      upn: 'a',
      ver: '2.0',
      hd: 'a.example',
      'cognito:groups': ['a'],
      token_use: 'id',
    }
    const more = {
      app_metadata: { provider: 'email', plan: { expires_at: 1, limits: { seats: 5 } } },
      user_metadata: {},
      aal: 'aal1',
      is_anonymous: false,
      firebase: {},
      org_id: 'o',
      plan: 'free',
      type: 'user',
      upload: true,
    }
    const claims = { ...ALL, ...person, ...contact, ...session, ...oauth, ...groups, ...keycloak, ...others, ...more }
    const answer = await call('count', await sign(claims))
    expect([answer.status, answer.text]).toEqual([200, expect.any(String)])
  })

  test('is refused if it is expired, without an expiration, valid for too long, forged or malformed', async () => {
    const good = await sign(ALL)
    const forged = await new SignJWT(ALL)
      .setProtectedHeader({ alg: 'HS256', kid: owner.slice(0, 29) })
      .setExpirationTime('5m')
      .sign(new TextEncoder().encode(owner.slice(0, 29)))
    const tokens = [
      await sign(ALL, owner, '-1s'),
      await sign(ALL, owner, null),
      await sign(ALL, owner, '2 days'),
      await sign({ permissions: 'read' }),
      await sign({ permissions: ['fly'] }),
      await sign({ spaces: ['files'] }),
      await sign({ key_prefixes: [1] }),
      // Every operation of a request is checked against all of them.
      await sign({ ...ALL, topics: Array.from({ length: 33 }, () => '*') }),
      await sign({ ...ALL, key_prefixes: ['a'.repeat(2049)] }),
      forged,
      `${good}x`,
      good.replace('.', '..'),
      '..',
      `${Buffer.from('{"alg":"none"}').toString('base64url')}.${good.split('.')[1]}.`,
    ]
    for (const token of tokens) expect((await call('get?key=a', token)).status).toBe(401)
  })
})
