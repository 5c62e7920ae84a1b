// Every route of the table with every kind of bad input: it must return a documented 4xx with code, message and hint, and the server must
// keep responding. The inputs are derived from the table, so new routes are covered without a change here.
import { ERRORS } from '../../src/contract/errors.ts'
import type { ErrorEntry } from '../../src/contract/errors.ts'
import { routeBodyBytesMax } from '../../src/http/endpoints.ts'
import { JSON_VALUES_MAX, KEY_BYTES_MAX, TTL_MS_MAX, VALUE_BYTES_MAX_DEFAULT } from '../../src/contract/limits.ts'
import type { FieldType } from '../../src/contract/field-schemas.ts'
import type { RequestField, Method, Route } from '../../src/contract/route.ts'
import { ROUTES } from '../../src/contract/routes.ts'
import { GOOD } from '../support/good-fields.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import type { Answer, CallOptions } from '../support/nodes/http-node.ts'
import { runCount, sampled } from '../support/run-count.ts'

let node: HttpNode
let tenantKey: string
beforeAll(async () => {
  node = await HttpNode.start()
  tenantKey = await node.createKey()
  await node.call('public', '/db/api/v1/set', { token: tenantKey, body: { key: 'kept', value: 'data' } })
})
afterAll(async () => {
  // The server still responds, and its data is intact.
  const kept = await node.call('public', '/db/api/v1/get?key=kept', { token: tenantKey })
  await node.stop()
  expect(kept.json()).toEqual({ data: 'data' })
})

const send = (route: Route, options: CallOptions & { readonly query?: string } = {}): Promise<Answer> =>
  node.call(route.listener, `${route.path}${options.query ?? ''}`, {
    ...(route.auth === 'none' ? {} : { token: route.auth === 'root' ? ROOT_KEY : tenantKey }),
    ...options,
  })

/** By message. These replace the hints of the catalog. */
const OWN_HINTS: Readonly<Record<string, { hint: string }>> = {
  'No operator key has this name or ID': { hint: 'List them with: insic operator list.' },
}
const NAMES_LIMIT = /would exceed the size limit for .* \(.+\)\./

/** The response has one of `codes`, with the status, hint and headers that the catalog and the reference promise. */
function expectRefusal(answer: Answer, ...codes: (keyof typeof ERRORS)[]): void {
  const { headers, status } = answer
  const body = answer.json() as Readonly<Record<string, string>>
  const code = codes.find((one) => one === body['error_type']) ?? codes[0]
  const entry: ErrorEntry = { ...ERRORS[code as keyof typeof ERRORS], ...OWN_HINTS[body['message'] ?? ''] }
  // See hints.test.ts.
  const isNoText = /^Invalid JSON payload.*value" must be a string$/.test(body['message'] ?? '')
  const usualHint = isNoText ? 'Send a number or JSON as text, such as "21.5" or "[1,2]".' : entry.hint
  const hint = code === 'AUTHENTICATION_FAILED' ? (expect.stringMatching(/key/i) as string) : usualHint
  // One comparison, because thousands of responses are checked.
  const type = headers['content-type']
  expect({ status, body, type, sniffing: headers['x-content-type-options'] }).toEqual({
    status: entry.status,
    body: {
      error_type: code,
      message: expect.stringMatching(entry.status === 404 ? /\w/ : /^(?!.*404).*\w/s),
      hint: body['hint']?.startsWith(`${entry.hint} `) && NAMES_LIMIT.test(body['hint']) ? body['hint'] : hint,
      request_id: headers['x-request-id'],
      ...('error' in body && { error: body['message'] }),
    },
    type: 'application/json',
    sniffing: 'nosniff',
  })
  if (entry.status < 400 || entry.status > 499) throw new Error(`${entry.status} is not a refusal`)
}

const WRONG_LISTS: readonly unknown[] = [
  1,
  'x',
  true,
  {},
  null,
  [1],
  ['x'],
  [null],
  [[]],
  [{}],
  [{ key: 'a' }],
  [{ op: 'set' }],
  [{ op: 'none', key: 'a' }],
  [{ op: 1, key: 'a' }],
  [{ op: 'value', key: 'a', value: 1 }],
  [{ op: 'exists', key: 1 }],
  [{ op: 'exists', key: 'a', space: 'x' }],
  Array.from({ length: 1025 }, () => ({ op: 'exists', key: 'a' })),
]
const WRONG_TYPES: Readonly<Record<FieldType, readonly unknown[]>> = {
  key: [1, true, {}, ['a'], null],
  prefix: [1, true, {}, ['a']],
  value: [1, true, {}, ['a'], null],
  encoding: ['utf8', 1, true, {}],
  increment: [1.5, 2 ** 60, true, {}, null],
  bound: [1.5, 2 ** 60, 'x', true, {}, null],
  floor: [1.5, 'x', true, {}, 2 ** 60],
  offset: ['1', 1.5, true, {}, 2 ** 60],
  count: ['1', 1.5, true, {}, 2 ** 60],
  name: [1, true, {}, null],
  text: [1, true, {}, null],
  token: [1, true, {}, null],
  secret: [1, true, {}, ['a']],
  topic: [1, true, {}],
  member: [1, true, {}, null],
  address: [1, true, {}, null, 'no-port'],
  duration: ['1', 1.5, true, {}, -1],
  replacementStep: ['stop', 1, true, {}, null],
  role: ['root', 'Admin', 1, true],
  level: [1, true, {}, ['info'], null, 'INFO', 'trace'],
  limits: [1, 'x', [], null, { subscribers: 'x' }, { subscribers: 0.5 }],
  permissions: [1, 'read', {}, [], [1], ['x'], null],
  spaces: [1, 'value', {}, [1], ['values']],
  prefixes: [1, 'a', {}, [1], [''], [null]],
  topics: [1, 'a', {}, [1]],
  mediaTypes: [1, '', 'image/png', {}, [1], ['png'], ['.png'], ['*/*']],
  sizeLimit: ['', '5MB', -1, 0.5, {}],
  rules: [1, '', {}, [], ['read'], [{}], [{ permissions: ['read'], prefix: 'a' }]],
  overlap: ['1', -1, 1.5, true, {}, 2 ** 60],
  rate: ['1', 0, -1, 1.5, true, {}, 2 ** 60],
  json: [],
  ttl: ['1', 0, -1, 1.5, true, {}, TTL_MS_MAX + 1],
  expiry: ['1', 0, -1, 1.5, true, {}, TTL_MS_MAX + 1],
  boolean: ['1', 1, 'true', {}, null],
  revision: ['1', -1, 1.5, true, {}, 2 ** 60],
  size: ['1', -1, 1.5, true, {}, 2 ** 60],
  space: ['x', '', 1, null],
  keyEncoding: ['utf8', '', 1, true, {}],
  database: ['1', 16, -1, 1.5, true, {}],
  switch: [1, 'yes', {}],
  databases: [1, '1', '', {}, [16], [-1], ['1'], [1.5], [null]],
  accounts: [1, 'shop', '', {}, [1], [null], [{ name: 'api' }]],
  names: [1, 'shop', '', {}, [1], [null]],
  variants: WRONG_LISTS,
}
const LONE_SURROGATE_JSON = String.raw`"a\ud800b"`
const goodBody = (route: Route): Record<string, unknown> =>
  Object.fromEntries(route.fields.map((field) => [field.name, GOOD[field.type]]))
const bodyWith = (route: Route, field: RequestField, json: string): string =>
  `{${route.fields.map((one) => `${JSON.stringify(one.name)}:${one === field ? json : JSON.stringify(GOOD[one.type])}`).join(',')}}`

const KEYED = ROUTES.filter((route) => route.auth !== 'none')
/** Streams and uploads take their fields from the query; they have their own test files. */
const PLAIN = ROUTES.filter((route) => route.stream !== true && route.upload !== true)
const WITH_BODY = PLAIN.filter((route) => route.fields.length > 0)
const READS = PLAIN.filter((route) => route.kind === 'read')
const fieldsOf = (routes: readonly Route[], ...types: FieldType[]): [string, Route, RequestField][] =>
  routes.flatMap((route) =>
    route.fields
      .filter((field) => types.includes(field.type))
      .map((field): [string, Route, RequestField] => [`${route.name} ${field.name}`, route, field]),
  )
const named = (routes: readonly Route[]): [string, Route][] => routes.map((route) => [route.name, route])

describe.each(named(KEYED))('%s', (_name, route) => {
  const [method = 'GET'] = route.methods

  test('is refused without a token', async () => {
    const answer = await node.call(route.listener, route.path, { method })
    expectRefusal(answer, 'AUTHENTICATION_FAILED')
    expect('error' in (answer.json() as object)).toBe(route.commands === true)
    expect(answer.headers['www-authenticate']).toBe('Bearer')
  })

  test.each(
    sampled([
      '',
      ' ',
      'garbage',
      'insi_',
      'insi_AAAA',
      `insi_${'A'.repeat(46)}`,
      'x'.repeat(100_000),
      ROOT_KEY.slice(1),
    ]),
  )('is refused with an invalid token', async (token) => {
    expectRefusal(await node.call(route.listener, route.path, { method, token }), 'AUTHENTICATION_FAILED')
  })

  if (route.auth === 'root') {
    test('is refused with the key of a tenant', async () => {
      expectRefusal(await node.call(route.listener, route.path, { method, token: tenantKey }), 'ROOT_REQUIRED')
    })
  }
})

describe.each(named(ROUTES))('%s', (_name, route) => {
  test('refuses other methods and lists the allowed ones', async () => {
    const here = ROUTES.filter(({ listener, path }) => listener === route.listener && path === route.path)
    const known = here.flatMap(({ kind, methods }): string[] => {
      return kind !== 'write' && methods.includes('GET') ? [...methods, 'HEAD'] : [...methods]
    })
    for (const method of ['GET', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'].filter((one) => !known.includes(one))) {
      const answer = await send(route, { method })
      expectRefusal(answer, 'METHOD_NOT_ALLOWED')
      expect(answer.headers.allow?.split(', ').toSorted()).toEqual(known.toSorted())
    }
  })

  test('is not found under a path that is almost right', async () => {
    const near = [`${route.path}/`, `${route.path}x`, route.path.toUpperCase(), `/${route.path}`]
    for (const path of near.filter((one) => one !== route.path)) {
      expectRefusal(await node.call(route.listener, path, { token: ROOT_KEY }), 'ROUTE_NOT_FOUND')
    }
  })
})

describe.each(named(WITH_BODY))('%s', (_name, route) => {
  const post = (body: string | Buffer, headers: Record<string, string> = {}): Promise<Answer> =>
    send(route, { method: 'POST', body, headers })

  test.each(sampled(['multipart/form-data; boundary=x', 'image/png', 'application/xml', 'text/html', ';', 'json']))(
    'refuses the content type %j',
    async (type) => {
      expectRefusal(await post(JSON.stringify(goodBody(route)), { 'Content-Type': type }), 'UNSUPPORTED_MEDIA_TYPE')
    },
  )

  test('refuses truncated JSON, wherever it is cut off', async () => {
    const whole = JSON.stringify(goodBody(route))
    for (let length = 1; length < whole.length; length += Math.ceil(whole.length / runCount(whole.length)))
      expectRefusal(await post(whole.slice(0, length)), 'INVALID_JSON')
  })

  test('refuses a body with too many values', async () => {
    const answer = await post('['.repeat(2 * JSON_VALUES_MAX))
    expect([answer.status, answer.json()]).toMatchObject([413, { error_type: 'BODY_TOO_LARGE' }])
  })

  test.each(
    sampled([
      '[]',
      'null',
      '1',
      '"text"',
      'true',
      '{}{}',
      '{} x',
      '{"a":1,}',
      '\u0000',
      '<a/>',
      'a=b',
      '['.repeat(JSON_VALUES_MAX / 2),
    ]),
  )('refuses body %#, which is not a single JSON object', async (body) => {
    expectRefusal(await post(body), 'INVALID_JSON')
  })

  test('refuses bytes that are not UTF-8', async () => {
    expectRefusal(await post(Buffer.from('{"key":"\xff","value":"x"}', 'latin1')), 'INVALID_JSON')
  })

  test('refuses a body over its limit', async () => {
    const tooLong = ' '.repeat(routeBodyBytesMax(route, VALUE_BYTES_MAX_DEFAULT) + 1)
    expectRefusal(await post(tooLong), 'BODY_TOO_LARGE')
  })
})

describe.each(
  PLAIN.flatMap((route) =>
    route.fields.map((field): [string, Route, RequestField] => [`${route.name} ${field.name}`, route, field]),
  ),
)('%s', (_name, route, field) => {
  test('is refused if it has the wrong type', async () => {
    // Null counts as absent, so it is only wrong for a field that a request needs.
    const takesNull = !field.required && field.type !== 'permissions'
    for (const wrong of WRONG_TYPES[field.type].filter((one) => one !== null || !takesNull)) {
      const answer = await send(route, { method: 'POST', body: { ...goodBody(route), [field.name]: wrong } })
      expectRefusal(answer, 'INVALID_FIELD', 'INVALID_LIMITS', 'MISSING_FIELD')
    }
  })

  if (field.required) {
    test('is refused if it is missing', async () => {
      const { [field.name]: _, ...rest } = goodBody(route)
      expectRefusal(await send(route, { method: 'POST', body: rest }), 'MISSING_FIELD')
      if (route.kind === 'read') expectRefusal(await send(route, { method: 'GET' }), 'MISSING_FIELD')
    })
  }
})

describe.each(fieldsOf(PLAIN, 'key', 'prefix', 'topic'))('%s', (_name, route, field) => {
  const withText = (json: string): Promise<Answer> =>
    send(route, { method: 'POST', body: bodyWith(route, field, json) })

  test('is refused if it contains NUL or lone surrogates or is too long', async () => {
    const isTopic = field.type === 'topic'
    const [malformed, tooLarge] = isTopic
      ? (['INVALID_TOPIC', 'INVALID_TOPIC'] as const)
      : (['INVALID_KEY', 'KEY_TOO_LARGE'] as const)
    expectRefusal(await withText(String.raw`"a\u0000b"`), malformed)
    expectRefusal(await withText(LONE_SURROGATE_JSON), malformed)
    expectRefusal(await withText(JSON.stringify('x'.repeat(KEY_BYTES_MAX + 1))), tooLarge)
    expectRefusal(await withText(JSON.stringify('€'.repeat(KEY_BYTES_MAX / 2))), tooLarge)
    if (field.required) expectRefusal(await withText('""'), 'MISSING_FIELD')
  })

  if (route.kind === 'read') {
    test('has the same rules in a query', async () => {
      const get = (value: string): Promise<Answer> => send(route, { method: 'GET', query: `?${field.name}=${value}` })
      expectRefusal(await get('a%00b'), 'INVALID_KEY')
      expectRefusal(await get('%ED%A0%80'), 'INVALID_PARAMETER')
      expectRefusal(await get('%ff'), 'INVALID_PARAMETER')
      expectRefusal(await get('%'), 'INVALID_PARAMETER')
      expectRefusal(await get('x'.repeat(KEY_BYTES_MAX + 1)), 'KEY_TOO_LARGE')
      if (field.required) expectRefusal(await get(''), 'MISSING_FIELD')
    })
  }
})

describe.each(fieldsOf(PLAIN, 'value'))('%s', (_name, route, field) => {
  test('is refused if it contains lone surrogates or is too long', async () => {
    expectRefusal(
      await send(route, { method: 'POST', body: bodyWith(route, field, LONE_SURROGATE_JSON) }),
      'INVALID_VALUE',
    )
    const long = JSON.stringify('x'.repeat(VALUE_BYTES_MAX_DEFAULT + 1))
    expectRefusal(await send(route, { method: 'POST', body: bodyWith(route, field, long) }), 'VALUE_TOO_LARGE')
  })
})

describe.each(fieldsOf(PLAIN, 'name'))('%s', (_name, route, field) => {
  test.each(sampled(['""', '"  "', JSON.stringify('x'.repeat(129)), String.raw`"a\u0000b"`, LONE_SURROGATE_JSON]))(
    'of %s is refused',
    async (json) => {
      expectRefusal(await send(route, { method: 'POST', body: bodyWith(route, field, json) }), 'INVALID_NAME')
    },
  )
})

describe.each(fieldsOf(PLAIN, 'token'))('%s', (_name, route, field) => {
  test.each(
    sampled(['""', '"garbage"', '"insi_"', JSON.stringify(`insi_${'A'.repeat(46)}`), '"\\u0000"', LONE_SURROGATE_JSON]),
  )('of %s is refused', async (json) => {
    const answer = await send(route, { method: 'POST', body: bodyWith(route, field, json) })
    expectRefusal(answer, 'MISSING_FIELD', 'INVALID_TARGET_KEY', 'API_KEY_NOT_FOUND', 'ALIAS_NOT_FOUND')
  })
})

describe.each(fieldsOf(READS, 'offset', 'count'))('%s', (_name, route, field) => {
  const others = route.fields.filter((one) => one !== field && one.required)
  const query = (value: string): string =>
    `?${[...others.map((one) => `${one.name}=${String(GOOD[one.type])}`), `${field.name}=${value}`].join('&')}`

  test.each(sampled(['x', '1.5', '1e3', '0x10', '99999999999999999999', '%00', 'null', '1;2']))(
    'is refused as %j in a query',
    async (value) => {
      const answer = await send(route, { method: 'GET', query: query(value) })
      expectRefusal(answer, 'INVALID_PARAMETER')
      expect(answer.text).toContain(`Invalid ${field.name} parameter`)
    },
  )
})

describe.each(named(READS))('%s', (_name, route) => {
  const goodQuery = route.fields
    .map((field) => `${field.name}=${encodeURIComponent(String(GOOD[field.type]))}`)
    .join('&')

  test.each(sampled(['strong', 'LOCAL', '%', 'local,linearizable', '%00']))('refuses consistency=%s', async (mode) => {
    for (const method of route.methods) {
      const body = method === 'POST' && route.fields.length > 0 ? { body: goodBody(route) } : {}
      const query = `?${method === 'GET' ? `${goodQuery}&` : ''}consistency=${mode}`
      expectRefusal(await send(route, { method, query, ...body }), 'INVALID_PARAMETER')
    }
  })
})

test('every kind of field has a valid value and invalid ones, so that every route is really covered', () => {
  for (const route of ROUTES) for (const field of route.fields) expect(Object.keys(GOOD)).toContain(field.type)
  const methods: readonly Method[] = ROUTES.flatMap((route) => route.methods)
  expect(new Set(methods).size).toBeGreaterThan(1)
})
