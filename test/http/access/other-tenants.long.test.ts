// No route and no Redis command shows or changes anything of another tenant. The requests come from the tables, so new ones are included.
import { once } from 'node:events'
import { get } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { inspect } from 'node:util'
import { must } from '../../../src/base/assert.ts'
import { methodOf } from '../../../src/contract/route.ts'
import type { Input, Route } from '../../../src/contract/route.ts'
import { ROUTES } from '../../../src/contract/routes.ts'
import { onlyReads } from '../../../src/redis/commands/access.ts'
import { COMMANDS, lookUp } from '../../../src/redis/commands/table.ts'
import { eventually } from '../../support/eventually.ts'
import { GOOD } from '../../support/good-fields.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { EXAMPLES, SETUP } from '../../valkey/examples.ts'

/** Only the owner ever sends this. It starts with the prefix that requests use. */
const SECRET = 'a-classified'
const SCRIPT = `return '${SECRET}'`
/** Positions in the log, random IDs, times, and what is counted in the background. */
const CHANGING = /"(as_of|id|sha256|tenant|\w+_at|events_emitted|subscribers)":[^,}]+/g

type Fields = Record<string, unknown>

const isStream = ({ produces, stream }: Route): boolean => stream === true || produces === 'text/event-stream'
const routes = ROUTES.filter((route) => route.auth !== 'none' && !isStream(route))
const examples = EXAMPLES.map(({ isSteady, words }) => {
  const args = words.map((word) => word.replace(/^\$/, '').replace('#', '1'))
  return { args, isSteady, command: lookUp(args.map((word) => Buffer.from(word))) }
})

const streams: IncomingMessage[] = []
let node: RedisNode
beforeEach(async () => (node = await RedisNode.start()))
afterEach(() => {
  for (const stream of streams.splice(0)) stream.destroy()
  return node.stop()
})

/** `target` is the API key that a request is about. */
function fieldsOf({ exactlyOneOf, fields }: Input, target = GOOD.token): Fields {
  const wanted = fields.filter(
    ({ name, required, variants }) =>
      required || variants || ['key', 'topic', 'permissions', exactlyOneOf?.[0]].includes(name),
  )
  return Object.fromEntries(
    wanted.map(({ name, type, variants }) => {
      if (variants) return [name, Object.entries(variants).map(([op, one]) => ({ op, ...fieldsOf(one) }))]
      return [name, type === 'token' ? target : GOOD[type]]
    }),
  )
}

const urlOf = ({ path }: Route, fields: Fields): string =>
  `${path}?${new URLSearchParams(fields as Record<string, string>).toString()}`

function send(token: string, route: Route, given: Fields, content = '1') {
  const [method, fields] = [methodOf(route), { ...fieldsOf(route), ...given }]
  const commands = route.name === 'redis.command' ? ['KEYS', '*'] : [['KEYS', '*']]
  return method === 'POST'
    ? node.http.call(route.listener, route.path, { token, body: route.commands ? commands : fields })
    : node.http.call(route.listener, urlOf(route, fields), { token, method, ...(route.upload && { body: content }) })
}

async function succeed(token: string, name: string, fields: Fields, content?: string) {
  const route = must(
    ROUTES.find((one) => one.name === name),
    'the route exists',
  )
  const answer = await send(token, route, fields, content)
  if (answer.status !== 200) throw new Error(`${name}: ${answer.text}`)
  return answer
}

/** Stores and publishes `text`, under the names that requests use and under itself. */
async function fill(token: string, text: string): Promise<void> {
  const [client, subscriber] = [await node.connect(token), await node.connect(token)]
  for (const key of [GOOD.key, text]) {
    for (const name of ['value.set', 'cache.set']) await succeed(token, name, { key, value: text })
    await succeed(token, 'blob.set', { key }, text)
    await succeed(token, 'blob.append', { key, size: 100, overwrite: true }, text)
  }
  await succeed(token, 'event.publish', { data: text })
  await succeed(token, 'key.create', { name: text })
  await client.sendAll([
    ...SETUP,
    ['HSET', `${text}:hash`, text, text],
    ['CLIENT', 'SETNAME', text],
    ['PUBLISH', 'own', text],
    ['SPUBLISH', 'own', text],
  ])
  await subscriber.sendAll(['SUBSCRIBE', 'SSUBSCRIBE', 'PSUBSCRIBE'].map((name) => [name, 'news']))
}

/** Sends either all reads or all other requests. `steady` has the answers without what differs from one call to the next. */
async function tour(token: string, isReading: boolean, target: string) {
  const [whole, steady]: [Record<string, string>, Fields] = [{}, {}]
  for (const route of routes.filter(({ kind }) => (kind === 'read') === isReading)) {
    const { status, text } = await send(token, route, fieldsOf(route, target))
    whole[route.name] = text
    steady[route.name] = isReading && status === 200 ? text.replaceAll(CHANGING, '') : status
  }
  for (const { args, command, isSteady } of examples.filter((one) => onlyReads(one.command.access) === isReading)) {
    const client = await node.connect(token)
    const text = inspect(await client.send(...args), { depth: null, maxArrayLength: null, maxStringLength: null })
    client.close()
    whole[args.join(' ')] = text
    if (isSteady && command.name !== 'ROLE') steady[args.join(' ')] = text
  }
  return { steady, revealing: Object.keys(whole).filter((request) => whole[request]?.includes(SECRET)) }
}

test('every Redis command has an example in test/valkey/examples.ts', () => {
  const all = [...COMMANDS.values()].flatMap((one) => [...(one.children?.values() ?? [one])])
  const missing = all.filter((one) => !examples.some(({ command }) => command === one))
  expect(missing.map(({ fullName }) => fullName)).toEqual([])
})

test('a tenant gets the same answers whether or not its neighbor has data, and changes none of it', async () => {
  const create = (name: string) => node.http.createKey(name)
  // The records of the owner lie between those of the two others.
  const [first, older, owner, newer] = [await create('b'), await create('c'), await create(SECRET), await create('d')]
  const { alias } = (await succeed(owner, 'alias.set', {})).json() as { alias: string }
  const tours = async (token: string) => [await tour(token, true, alias), await tour(token, false, alias)]
  const alone = (await tours(first)).map(({ steady }) => ({ steady, revealing: [] }))
  await fill(owner, SECRET)
  const own = await tour(owner, true, alias)
  expect(own.revealing).toEqual(
    expect.arrayContaining(['value.get', 'cache.get', 'blob.get', 'blob.uploads', 'key.list', 'export']),
  )
  for (const token of [older, newer]) expect(await tours(token)).toEqual(alone)
  expect((await tour(owner, true, alias)).steady).toEqual(own.steady)
})

test('no route accepts an API key of another tenant as its target', async () => {
  const [owner, other] = [await node.http.createKey(), await node.http.createKey()]
  const { alias } = (await succeed(owner, 'alias.set', {})).json() as { alias: string }
  const { id, key } = (await succeed(owner, 'key.create', {})).json() as { id: string; key: string }
  const manager = (await succeed(other, 'key.create', { permissions: ['manage'] })).json() as { key: string }
  for (const route of routes.filter(({ fields }) => fields.some(({ type }) => type === 'token'))) {
    for (const target of [owner, alias, id, key]) {
      for (const token of [other, manager.key]) {
        const { text } = await send(token, route, fieldsOf(route, target))
        // Any other reason would tell something about the key.
        expect(`${route.name} ${text}`).toContain(route.name.startsWith('key.') ? 'API_KEY_NOT_FOUND' : 'error_type')
      }
    }
  }
})

test('no stream carries anything of another tenant', async () => {
  const [owner, other] = [await node.http.createKey(), await node.http.createKey()]
  const received = new Map<string, unknown[]>()
  for (const route of ROUTES.filter((one) => one.auth === 'any' && isStream(one))) {
    const fields = route.name === 'redis.live' ? { command: JSON.stringify(['GET', GOOD.key]) } : fieldsOf(route)
    // Views of the same command share their reads, so the owner opens each stream first.
    for (const token of [owner, other]) {
      const headers = { Authorization: token, Accept: 'text/event-stream' }
      const request = get(`http://127.0.0.1:${node.http.port(route.listener)}${urlOf(route, fields)}`, { headers })
      const [response] = (await once(request, 'response')) as [IncomingMessage]
      const chunks: unknown[] = []
      streams.push(response.on('data', (chunk) => chunks.push(chunk)))
      received.set(route.name, chunks)
    }
  }
  for (const line of ['SUBSCRIBE own', 'SSUBSCRIBE own', 'PSUBSCRIBE *', 'MONITOR']) {
    const client = await node.connect(other)
    await client.line(line)
    received.set(line, client.others)
  }
  await fill(owner, SECRET)
  await fill(other, 'a-last')
  for (const [name, chunks] of received) {
    await eventually(`${name} has the tenant's own write`, () => chunks.join('').includes('a-last') || undefined)
    expect(`${name}: ${chunks.join('')}`).not.toContain(SECRET)
  }
})

test('the cursors, scripts and client IDs of another tenant are unknown', async () => {
  const [owner, other] = [await node.connect(), await node.connect()]
  const pairs = Array.from({ length: 2_000 }, (_, at) => `field-${at}`)
  for (const client of [owner, other]) await client.sendAll([...SETUP, ['MSET', ...pairs], ['HSET', 'h', ...pairs]])
  for (const scan of [['SCAN'], ['HSCAN', 'h']]) {
    const [cursor] = (await owner.send(...scan, 0, 'COUNT', 1)) as [string]
    for (const start of [[], ['EVAL', 'return redis.call(unpack(ARGV))', 0]]) {
      expect(await owner.send(...start, ...scan, cursor)).toHaveLength(2)
      expect(inspect(await other.send(...start, ...scan, cursor))).toContain('invalid cursor')
    }
  }
  const [hash, id] = (await owner.sendAll([
    ['SCRIPT', 'LOAD', SCRIPT],
    ['CLIENT', 'ID'],
  ])) as [string, number]
  expect(await owner.send('EVALSHA', hash, 0)).toBe(SECRET)
  for (const line of [`EVALSHA ${hash} 0`, `SCRIPT SHOW ${hash}`])
    expect(inspect(await other.line(line))).toContain('NOSCRIPT')
  expect(await other.send('CLIENT', 'KILL', 'ID', id)).toBe(0)
})
