// The audit log and the node's log name who has acted, who has asked for all data or API keys, and who has failed to log in.
import { createHmac } from 'node:crypto'
import type { LogLevel } from '../../src/base/log.ts'
import { FAILURE_LINES_PER_SECOND_MAX, KEY_ID_CHARS } from '../../src/contract/limits.ts'
import { API_PREFIX, BINARY_CONTENT_TYPE } from '../../src/contract/route.ts'
import { ROUTES } from '../../src/contract/routes.ts'
import { ACCESS_LINES_PER_SECOND_MAX } from '../../src/http/middleware/observe.ts'
import { createLog } from '../../src/logging/pino-log.ts'
import { decodeCommand } from '../../src/state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../../src/state/commands/commands.ts'
import { sessionHeaders } from '../support/connections/console-session.ts'
import { eventually } from '../support/eventually.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import type { Answer } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

type Fields = Record<string, unknown>
type Headers = Record<string, string>

const REVEALED = 'request for all data or API keys'
const FAILED = 'login failed'

let node: RedisNode
let clock: VirtualClock
let written: string[]
let key: string

async function start(level: LogLevel): Promise<void> {
  written = []
  clock = new VirtualClock()
  const destination = { write: (line: string) => void written.push(line) }
  const log = await createLog({ level, format: 'json', color: false, secrets: [], destination })
  node = await RedisNode.start({ clock, log, logLevel: log, config: 'trustedProxies: [127.0.0.1]' })
  key = await node.http.createKey('shop')
  written.length = 0
}

const lines = (message: string) => written.map((one) => JSON.parse(one) as Fields).filter(({ msg }) => msg === message)
const shortId = (apiKey: string): string => apiKey.slice('insi_'.length, KEY_ID_CHARS)
const from = (address: string, authorization: string): Headers => ({ authorization, 'x-forwarded-for': address })
const textIn = (answer: Answer, name: string): string => String((answer.json() as Fields)[name])

function call(name: string, who: string | Headers, body: unknown = {}): Promise<Answer> {
  const { listener, path } = ROUTES.find((one) => one.name === name)!
  const headers = typeof who === 'string' ? { authorization: who } : who
  return node.http.call('cookie' in headers ? 'private' : listener, path, { method: 'POST', headers, body })
}

async function sessionOf(apiKey: string, tenantKey?: string): Promise<Headers> {
  const { headers } = await call('console.signIn', apiKey)
  const tenant = tenantKey === undefined ? undefined : await node.http.services.authenticator.authenticate(tenantKey)
  return sessionHeaders(
    (path, sent) => node.http.call('private', path, { headers: sent }),
    headers['set-cookie'],
    tenant?.scope,
  )
}

function tokenOf(apiKey: string): string {
  const claims = { exp: Math.floor(clock.nowMs() / 1_000) + 600, permissions: ['read', 'write'], all_keys: true }
  const text = [{ alg: 'HS256', kid: apiKey.slice(0, KEY_ID_CHARS) }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  return `${text}.${createHmac('sha256', apiKey).update(text).digest('base64url')}`
}

async function records(action: string): Promise<Fields[]> {
  return ((await call('admin.audit', ROOT_KEY, { action })).json() as { records: Fields[] }).records
}

async function useUpAccessLog(): Promise<void> {
  for (let count = 0; count < ACCESS_LINES_PER_SECOND_MAX; count += 1) await call('value.get', key, { key: 'a' })
}

test('a route that returns an API key, or binary data to root, declares that in `reveals`', () => {
  const wrong = ROUTES.filter(({ auth, output, produces, reveals, stream }) => {
    const hasKey = JSON.stringify(output?.schema ?? '').includes('"insi_…"')
    const hasData = auth === 'root' && (produces === BINARY_CONTENT_TYPE || stream === true)
    return (hasKey || hasData) !== (reveals !== undefined)
  })
  expect(wrong.map(({ name }) => name)).toEqual([])
})

describe('with a node', () => {
  afterEach(() => node.stop())

  test('no other route answers with an API key', async () => {
    await start('error')
    const alias = textIn(await call('alias.set', key), 'alias')
    const known: Fields = { alias, api_key: 'shop', root_api_key: 'shop', tenant: 'shop' }
    const found = new Set<string>()
    for (const { fields, kind, name, stream } of ROUTES) {
      if (kind === 'write' || stream === true || name.startsWith('activity.')) continue
      const body = Object.fromEntries(fields.map((field) => [field.name, known[field.name]]))
      for (const who of [ROOT_KEY, key]) if (/insi_[\w-]{46}/.test((await call(name, who, body)).text)) found.add(name)
    }
    expect(found).toContain('admin.insight.entity')
    expect(ROUTES.filter(({ name, reveals }) => found.has(name) && !reveals).map(({ name }) => name)).toEqual([])
  })

  test.each([
    ['key.create', { name: 'app', permissions: ['read'] }, 'key.create'],
    ['value.deleteRange', { prefix: 'a' }, 'values.delete'],
    ['redis.pipeline', [['FLUSHDB']], 'values.delete'],
    ['redis.transaction', [['FLUSHALL']], 'values.delete'],
    ['redis.pipeline', [['EVAL', 'return redis.call("FLUSHDB")', '0']], 'values.delete'],
  ])("%s with %j in root's console is recorded as root's", async (name, body, action) => {
    await start('info')
    await call('value.set', key, { key: 'a', value: '1' })
    expect((await call(name, await sessionOf(ROOT_KEY, key), body)).status).toBe(200)
    expect(lines('request').at(-1)).toMatchObject({ by: 'root' })
    const by = { kind: 'root', entity: 'root', key_id: null, via: 'console' }
    expect((await records(action))[0]).toMatchObject({ entity: 'shop', by })
  })

  test("what root does for a tenant counts toward root's share of the records, so the tenant cannot push it out", async () => {
    await start('error')
    const { authenticator } = node.http.services
    const accounts: number[] = []
    const propose = node.http.replicator.propose.bind(node.http.replicator)
    node.http.replicator.propose = (data) => {
      for (let one = decodeCommand(data); one !== undefined && 'command' in one; one = one.command)
        if (one.type === 'audited') accounts.push(one.tenantId)
      return propose(data)
    }
    for (const [name, who] of Object.entries({ a: key, b: await sessionOf(ROOT_KEY, key) }))
      await call('key.create', who, { name, permissions: ['read'] })
    expect(accounts).toEqual([(await authenticator.authenticate(key)).tenantId, ROOT_TENANT_ID])
  })

  test('a token is told from its API key through both doors, and records are logged at any level', async () => {
    await start('error')
    const client = await node.connect(tokenOf(key))
    for (const flush of [
      () => client.send('FLUSHDB'),
      () => call('value.deleteRange', tokenOf(key), { prefix: 'a' }),
      async () => call('redis.pipeline', await sessionOf(key), [['FLUSHDB']]),
    ]) {
      await call('value.set', key, { key: 'a', value: '1' })
      await flush()
    }
    const by = { kind: 'entity', entity: 'shop', key: '', keyId: shortId(key) }
    expect(lines('audit').map((line) => line['by'])).toEqual([{ ...by, via: 'token' }, { ...by, via: 'token' }, by])
  })

  test('under load, the access log still has administration, and names the operator', async () => {
    await start('info')
    const ann = textIn(await call('admin.operator.create', ROOT_KEY, { name: 'ann', role: 'viewer' }), 'key')
    await useUpAccessLog()
    await call('admin.audit', ann)
    expect(lines('request').at(-1)).toMatchObject({ entity: 'viewer', by: 'ann' })
  })

  test.each(['info', 'error'] as const)('at level %s, each backup and list of tenants is logged', async (level) => {
    await start(level)
    await useUpAccessLog()
    const routes = Array.from({ length: 20 }, (_, at) => (at % 10 ? 'admin.insight.entities' : 'cluster.backup'))
    for (const name of routes) expect((await call(name, from('192.0.2.7', ROOT_KEY))).status).toBe(200)
    const who = { by: { kind: 'root' }, address: '192.0.2.7' }
    expect(lines(REVEALED)).toMatchObject(routes.map((route) => ({ route, ...who })))
    expect(await records('cluster.backup')).toMatchObject([who, who])
  })

  test.each(['NO_LEADER', 'DISK_FULL', 'no answer'] as const)('a backup works if its record gets %s', async (code) => {
    await start('error')
    if (code === 'no answer') node.http.replicator.propose = () => new Promise(() => {})
    else node.http.replicator.refuseWith(code)
    const path = `${API_PREFIX}/cluster/backup?consistency=local`
    expect((await node.http.call('private', path, { token: ROOT_KEY })).status).toBe(200)
    expect(lines(REVEALED)).toMatchObject([{ route: 'cluster.backup' }])
    Reflect.deleteProperty(node.http.replicator, 'propose')
  })

  test('a linearizable backup stops waiting for its record', async () => {
    await start('error')
    let isProposed = false
    node.http.replicator.propose = () => new Promise(() => (isProposed = true))
    const answer = call('cluster.backup', ROOT_KEY)
    await eventually('the record is proposed', () => isProposed || undefined)
    Reflect.deleteProperty(node.http.replicator, 'propose')
    clock.advance(1_000)
    expect((await answer).status).toBe(200)
  })

  test('polls get a line a minute for each address and key', async () => {
    await start('error')
    for (const address of ['192.0.2.1', '192.0.2.1', '192.0.2.2']) {
      await call('cluster.log', from(address, ROOT_KEY))
      await call('alias.list', from(address, key))
    }
    expect(lines(REVEALED)).toHaveLength(4)
    clock.advance(60_000)
    await call('cluster.log', from('192.0.2.1', ROOT_KEY))
    expect(lines(REVEALED)[4]).toMatchObject({ route: 'cluster.log', address: '192.0.2.1', repeats: 1 })
    expect(lines('audit')).toEqual([])
  })

  test("one tenant's requests for API keys do not hide another's", async () => {
    await start('error')
    const other = await node.http.createKey('other')
    written.length = 0
    for (let at = 0; at < 25; at += 1) await call('alias.list', from(`192.0.2.${at}`, key))
    expect(lines(REVEALED)).toHaveLength(20)
    await call('alias.list', other)
    expect(lines(REVEALED).at(-1)).toMatchObject({ by: { entity: 'other' } })
  })

  test('an archiver that keeps asking for a base is logged, but leaves no record', async () => {
    await start('error')
    for (let count = 0; count < 3; count += 1)
      await eventually(
        'there is a base',
        async () => (await call('cluster.logBase', ROOT_KEY)).status === 200 || undefined,
      )
    expect(await records('cluster.backup')).toEqual([])
    expect(lines(REVEALED)[2]).toMatchObject({ route: 'cluster.logBase' })
  })

  test('each way to fail a login over HTTP is logged under load, without the secret', async () => {
    await start('info')
    const session = await sessionOf(key)
    await useUpAccessLog()
    await call('admin.api.rotate', ROOT_KEY, { tenant: 'shop', overlap_ms: 0 })
    written.length = 0
    const old = { sent: 'key', keyId: shortId(key) }
    const ways: [string, Headers, Fields][] = [
      ['ping', { authorization: key }, old],
      ['ping', { authorization: tokenOf(key) }, { ...old, sent: 'token' }],
      ['ping', {}, { sent: 'nothing', level: 'info' }],
      ['ping', { authorization: `Basic ${btoa('canary:canary')}` }, { sent: 'other' }],
      ['ping', session, old],
      ['ping', { ...session, cookie: `${session['cookie']}canary` }, { sent: 'session' }],
      ['console.signIn', { authorization: 'canary.canary' }, { sent: 'other' }],
      ['redis.pipeline', { authorization: key }, old],
      ['cluster.backup', { authorization: btoa('0'.repeat(64)) }, { sent: 'root key' }],
      ['cluster.backup', { authorization: await node.http.createKey() }, { sent: 'key' }],
    ]
    for (const [at, [name, headers]] of ways.entries())
      await call(name, { ...headers, 'x-forwarded-for': `192.0.2.${at}` })
    // The console asks this before it shows its form.
    await call('key.own', { authorization: 'session', cookie: 'other=1' })
    const headers = {
      connection: 'Upgrade',
      upgrade: 'websocket',
      'sec-websocket-version': '13',
      'sec-websocket-key': btoa('0'.repeat(16)),
    }
    await node.http.call('public', `${API_PREFIX}/events/subscribe?topic=a&token=${key}`, { headers })
    expect(lines(FAILED)).toMatchObject([
      ...ways.map(([route, , fields], at) => ({ level: 'warn', route, address: `192.0.2.${at}`, ...fields })),
      { route: 'event.subscribe', ...old },
    ])
    expect(written.join('')).not.toMatch(new RegExp(`canary|redacted|${key.slice(KEY_ID_CHARS)}`))
  })

  test.each([
    ['AUTH', 'other', ['AUTH', 'canary']],
    ['a secret as the user name', 'other', ['AUTH', 'canary', 'default']],
    ['HELLO', 'other', ['HELLO', '3', 'AUTH', 'canary', 'canary']],
    ['a huge password', 'nothing', ['AUTH', 'canary'.repeat(20_000)]],
    ['HELLO alone', 'nothing', ['HELLO', '3']],
    ['no login', 'nothing', ['GET', 'canary']],
  ])('twenty failures of a Redis client with %s leave one line', async (_name, sent, args) => {
    await start('info')
    const client = await node.connect(null)
    for (let count = 0; count < 20; count += 1) await client.send(...args)
    expect(lines(FAILED)).toMatchObject([{ route: 'redis', address: '127.0.0.1', sent }])
    expect(written.join('')).not.toContain('canary')
  })

  test('noise does not hide an application with an old key', async () => {
    await start('warn')
    const client = await node.connect(key)
    await call('key.rotate', key, { key, overlap_ms: 0 })
    const noise = Array.from({ length: FAILURE_LINES_PER_SECOND_MAX + 5 }, (_, at) => at)
    for (const at of noise) await call('ping', `${key.slice(0, 10)}${1000 + at}${key.slice(14)}`)
    await call('ping', from('198.51.100.1', 'an-old-chosen-key'))
    expect(lines(FAILED)).toMatchObject([{ address: '127.0.0.1' }, { address: '198.51.100.1' }])
    for (const at of noise) await call('ping', from(`192.0.2.${at}`, 'wrong'))
    expect(lines(FAILED)).toHaveLength(FAILURE_LINES_PER_SECOND_MAX)
    await call('ping', key)
    await client.send('GET', 'a')
    expect(lines(FAILED).slice(-2)).toMatchObject(['ping', 'redis'].map((route) => ({ route, keyId: shortId(key) })))
  })

  test('replacing all keys of a tenant ends the access that was gained with one', async () => {
    await start('error')
    const alias = textIn(await call('alias.set', key), 'alias')
    const manager = textIn(await call('key.create', key, { name: 'a', permissions: ['write', 'manage'] }), 'key')
    const child = textIn(await call('key.create', manager, { name: 'b', permissions: ['write'], ttl_ms: 1e6 }), 'key')
    const successor = textIn(await call('key.rotate', key, { key: manager }), 'key')
    const gained = [alias, manager, child, successor, tokenOf(alias), await sessionOf(alias)]
    const statuses = () =>
      Promise.all(gained.map(async (who) => (await call('value.set', who, { key: 'a', value: '1' })).status))
    const client = await node.connect(alias)
    await call('key.rotate', key, { key, overlap_ms: 0 })
    expect(await statuses()).toEqual(gained.map(() => 200))
    await call('admin.api.rotate', ROOT_KEY, { tenant: 'shop', overlap_ms: 0 })
    expect(await statuses()).toEqual(gained.map(() => 401))
    expect(await client.send('GET', 'a')).toHaveProperty('message', expect.stringContaining('NOAUTH'))
  })
})
