// Compares the OpenAPI description with the requests that a node accepts, and with its streams. HttpNode checks the responses of all tests.
import { globSync, readFileSync } from 'node:fs'
import { SHARED_PARAMETERS } from '../../../src/contract/openapi/headers.ts'
import { API_PREFIX, methodOf } from '../../../src/contract/route.ts'
import type { Route } from '../../../src/contract/route.ts'
import { ROUTES } from '../../../src/contract/routes.ts'
import { checkAnswer, exact, operationOf } from '../../support/answer-check.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'

let node: HttpNode
let token: string
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
})

const call = (route: string, body?: unknown, headers = {}) =>
  node.call('public', `${API_PREFIX}/${route}`, { token, body, headers })

const parametersOf = (route: Route, place: string): string[] =>
  operationOf(route).parameters.flatMap((one) => (one.in === place ? one.name : []))

function fieldsOf(route: Route): string[] {
  const body = exact(operationOf(route).requestBody?.content?.['application/json']?.schema ?? {}) as {
    readonly properties?: object
  }
  const names = [...parametersOf(route, 'query'), ...Object.keys(body.properties ?? {})]
  return names.filter((name) => !['id', 'consistency'].includes(name))
}

/** Downloads ignore unknown parameters. */
const WITH_FIELDS = ROUTES.filter(({ fields, linkable }) => fields.length > 0 && linkable !== true)

test.each(WITH_FIELDS)('$name uses the described fields, and none of any other route', async (route) => {
  const method = methodOf(route)
  const [listener, key] = route.listener === 'private' ? (['private', ROOT_KEY] as const) : (['public', token] as const)
  const used = []
  for (const name of new Set(WITH_FIELDS.flatMap(fieldsOf))) {
    // The first unknown field is reported. The second one keeps the request from running.
    const body = method === 'POST' ? { [name]: 'x', unheard: 'x' } : undefined
    const query = body === undefined ? `?${name}=x&unheard=x` : ''
    const { text } = await node.call(listener, route.path + query, { method, token: key, body })
    if (!new RegExp(`"${name}\\\\" is unknown|Unknown parameter \\\\"${name}\\\\"`).test(text)) used.push(name)
  }
  // getdel shares its schema with delete, and setnx with set.
  const conditions = route.name.endsWith('.getdel') ? ['value', 'revision', 'encoding'] : []
  const others = route.name.endsWith('.setnx') ? ['keep_ttl'] : conditions
  expect(new Set([...used, ...others])).toEqual(new Set(fieldsOf(route)))
})

test('each request header that the server reads is described', () => {
  const files = globSync(`${import.meta.dirname}/../../../src/http/**/*.ts`)
  const read = files.flatMap((file) => readFileSync(file, 'utf8').match(/(?<=headers\[')[a-z-]+/g) ?? [])
  const described = [
    ...ROUTES.flatMap((route) => parametersOf(route, 'header')),
    ...Object.keys(SHARED_PARAMETERS.header),
  ].map((name) => name.toLowerCase())
  const forTransport =
    /^(sec-|access-control-|x-forwarded-|content-(type|length|range)|transfer-encoding|user-agent|x-amz-trailer)/
  expect(read).toContain('if-match')
  expect(read.filter((name) => !described.includes(name) && !forTransport.test(name))).toEqual([])
})

test('the statuses of a download are described', async () => {
  await call('blob/set?key=f', 'content')
  const conditions = [{ Range: 'bytes=1-2' }, { 'If-None-Match': '*' }, { 'If-Match': '"x"' }, { Range: 'bytes=9-' }]
  const answers = await Promise.all(conditions.map((headers) => call('blob/get?key=f', undefined, headers)))
  expect(answers.map(({ status }) => status)).toEqual([206, 304, 412, 416])
})

test.each(ROUTES.filter(({ stream }) => stream))('the frames of $name are described', async ({ name, path }) => {
  const { alias } = (await call('alias/set', {})).json() as { readonly alias: string }
  const query = { 'event.subscribe': 'topic=t', 'redis.live': 'command=["GET","news"]&command=["NONE"]' }[name] ?? ''
  const url = `http://127.0.0.1:${node.port('public')}${path}?${query}`
  const { body, headers, status } = await fetch(url, { headers: { Authorization: alias, Accept: 'text/event-stream' } })
  // fetch() cancels an unused body when its response is garbage collected.
  const chunks = body!.pipeThrough(new TextDecoderStream())
  checkAnswer('GET', path, { status, headers: Object.fromEntries(headers), text: '' })
  for (const route of ['set', 'cache/set']) await call(route, { key: 'news', value: 'news', ttl_ms: 600_000 })
  await call('blob/set?key=news', 'content')
  await call('events', { topic: 't', data: 'news' })
  let received = ''
  for await (const chunk of chunks) {
    received += chunk
    if (received.includes('news')) await call('alias/delete', { alias })
  }
  expect(received).toMatch(/news.*event: close/s)
  for (const [text] of received.matchAll(/(?<=^data: ).*/gm)) checkAnswer('GET', path, { status: 101, text })
})
