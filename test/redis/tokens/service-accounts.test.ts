// The tokens of ServiceAccounts, through both doors of one node.
import { once } from 'node:events'
import { request } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { SignJWT } from 'jose'
import { parseServiceAccounts } from '../../../src/config/service-accounts.ts'
import { SESSION_CHECK_INTERVAL_MS } from '../../../src/contract/limits.ts'
import { API_PREFIX } from '../../../src/contract/route.ts'
import { ROUTES } from '../../../src/contract/routes.ts'
import type { ServiceAccountsFile } from '../../../src/contract/service-accounts.ts'
import { Executor } from '../../../src/executor/executor.ts'
import { workFormat } from '../../../src/executor/formats.ts'
import type { Submitted } from '../../../src/executor/formats.ts'
import type { JobsRequest } from '../../../src/executor/pending-request.ts'
import { JobSender } from '../../../src/executor/sending/job-sender.ts'
import { createLog } from '../../../src/logging/pino-log.ts'
import { replaceMethod } from '../../sim/replace-method.ts'
import { openSocket } from '../../support/connections/event-client.ts'
import type { SocketReader } from '../../support/connections/event-client.ts'
import { eventually } from '../../support/eventually.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { AUDIENCE, ISSUER, ownerIn, testIssuer } from '../../support/service-accounts.ts'
import type { TestIssuer, TokenOptions } from '../../support/service-accounts.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

const API = { namespace: 'shop', name: 'api' }
const NIGHTLY = { namespace: 'reports', name: 'nightly', permissions: ['read' as const] }
const NAME = 'system:serviceaccount:shop:api'
const LIFETIME_MS = 5_000

let node: RedisNode
let clock: VirtualClock
let written: string[]
let key: string
let owners: Record<string, string>
let token: string
const sockets: SocketReader[] = []
let [issuer, rsa, stranger] = [] as unknown as [TestIssuer, TestIssuer, TestIssuer]

beforeAll(async () => {
  ;[issuer, rsa, stranger] = await Promise.all([testIssuer(), testIssuer('RS256'), testIssuer()])
})
beforeEach(async () => {
  written = []
  clock = new VirtualClock()
  const destination = { write: (line: string) => void written.push(line) }
  const log = await createLog({ level: 'info', format: 'json', color: false, secrets: [], destination })
  node = await RedisNode.start({ clock, log })
  owners = {}
  key = await declare('shop')
  trust()
  token = await sign()
})
afterEach(async () => {
  await Promise.all(sockets.splice(0).map((one) => one.close()))
  await node.stop()
})

function trust(changes: Partial<ServiceAccountsFile> = {}): void {
  const usual = issuer.section(changes.tenants ?? { shop: [API, NIGHTLY] })
  const file = { ...usual, owners: { ...usual.owners, ...owners }, keys: [issuer.key, rsa.key], ...changes }
  node.http.services.serviceAccounts.trust(parseServiceAccounts(JSON.stringify(file)))
}
const sign = (options: TokenOptions = {}, signer = issuer, { name, namespace } = API): Promise<string> =>
  signer.token(namespace, name, { nowMs: clock.nowMs(), lifetimeMs: LIFETIME_MS, ...options })
const call = (path: string, presented: string, body?: unknown) =>
  node.http.call('public', `${API_PREFIX}${path}`, { token: presented, body })
const admin = async (path: string, body?: unknown) =>
  (await node.http.call('private', `${API_PREFIX}/admin/${path}`, { token: ROOT_KEY, body })).json()
async function declare(name: string): Promise<string> {
  const declared = (await admin('api/ensure', { key_name: name })) as { key: string }
  owners[name] = ownerIn(await admin('insight/entity', { root_api_key: declared.key }))
  return declared.key
}
async function subscribe(presented: string): Promise<SocketReader> {
  const socket = await openSocket(
    `ws://127.0.0.1:${node.http.port('public')}${API_PREFIX}/events/subscribe?topic=news&token=${presented}`,
  )
  sockets.push(socket)
  return socket
}
const error = (text: string) => expect.objectContaining({ message: expect.stringContaining(text) })
const encoded = (part: object): string => Buffer.from(JSON.stringify(part)).toString('base64url')

async function expectRefusal(presented: string, reason: string): Promise<void> {
  const answer = await call('/get?key=a', presented)
  const redis = await node.connect(null)
  const replies = [await redis.send('AUTH', presented), await redis.send('HELLO', 3, 'AUTH', 'default', presented)]
  expect([answer.status, answer.json(), ...replies]).toEqual([401, error(reason), error(reason), error(reason)])
  expect(await redis.line('GET a')).toEqual(error('NOAUTH'))
  const shown = [JSON.stringify(answer.json()), ...replies.map(String), ...written].join()
  for (const part of presented.split('.').filter(Boolean)) expect(shown).not.toContain(part)
}

test.each(['ES256', 'RS256'])('a token with %s works wherever an API key does', async (algorithm) => {
  const own = await sign({}, algorithm === 'RS256' ? rsa : issuer)
  const [socket, redis, greeted] = [await subscribe(own), await node.connect(own), await node.connect(null)]
  expect((await call('/set', own, { key: 'a', value: '1' })).status).toBe(200)
  expect(await redis.send('EVAL', "return redis.call('INCR', KEYS[1])", 1, 'a')).toBe(2)
  await greeted.send('HELLO', 3, 'AUTH', 'insi-sentinel', own)
  expect(await greeted.line('SENTINEL GET-MASTER-ADDR-BY-NAME insi')).toHaveLength(2)
  expect((await node.http.call('public', '/', { token: own, body: ['INCR', 'a'] })).json()).toEqual({ result: 3 })
  expect((await call('/get?key=a', key)).json()).toEqual({ data: '3' })
  await redis.line('PUBLISH news hello')
  expect(await socket.next()).toMatchObject({ data: 'hello' })
})

test('tokens and connections keep working through a change of the issuer', async () => {
  const redis = await node.connect(token)
  const renewed = await sign({ claims: { iss: 'https://new.invalid' } })
  expect((await call('/ping', renewed)).status).toBe(200)
  trust({ issuer: 'https://new.invalid' })
  expect([(await call('/ping', token)).status, await redis.line('INCR a')]).toEqual([200, 1])
})

test('a key can be listed twice', async () => {
  trust({ keys: [issuer.key, rsa.key, issuer.key] })
  expect((await call('/ping', token)).status).toBe(200)
})

const claiming = (claims: Record<string, unknown>) => () => sign({ claims })
test.each<[string, () => Promise<string>, string]>([
  ["a pod's default audience", claiming({ aud: [ISSUER] }), `wrong audience. It must be "${AUDIENCE}"`],
  ['a longer audience', claiming({ aud: `${AUDIENCE}-staging` }), 'wrong audience'],
  ['no audience', claiming({ aud: undefined }), 'wrong audience'],
  ['no expiration', claiming({ exp: undefined }), '"exp" is missing'],
  ['an expiration in the past', () => sign({ nowMs: clock.nowMs() - LIFETIME_MS }), 'expired at'],
  ['a start in the future', () => sign({ nowMs: clock.nowMs() + 120_000 }), 'not valid until'],
  ['a lifetime of two days', () => sign({ lifetimeMs: 48 * 3_600_000 }), 'within 24 hours'],
  ['another name', claiming({ sub: `${NAME}2` }), 'No tenant lists'],
  ['another namespace', claiming({ sub: 'system:serviceaccount:reports:api' }), 'No tenant lists'],
  ['an unknown key', () => sign({}, stranger), 'not signed with a key that this node knows'],
  ['its own key', () => sign({ header: { jwk: stranger.key, kid: issuer.key.kid } }, stranger), 'signature'],
  [
    'addresses of keys',
    () => {
      const url = `http://127.0.0.1:${node.http.port('public')}/keys`
      return sign({ header: { jku: url, x5u: url } }, stranger)
    },
    'not signed with a key that this node knows',
  ],
  [
    'the claims of another token',
    async () => token.replace(/\..*\./, `.${(await sign()).split('.')[1]}.`),
    'signature',
  ],
  ['no signature', async () => `${encoded({ alg: 'none', kid: issuer.key.kid })}.${token.split('.')[1]}.`, 'algorithm'],
  ['another algorithm', async () => sign({}, await testIssuer('PS256')), 'algorithm'],
  [
    'the public key as its secret',
    () =>
      new SignJWT({ iss: ISSUER, aud: AUDIENCE, sub: NAME, exp: clock.nowMs() / 1000 + 60 })
        .setProtectedHeader({ alg: 'HS256', kid: String(rsa.key.kid) })
        .sign(Buffer.from(JSON.stringify(rsa.key))),
    '"kid"',
  ],
])('a token with %s is refused', async (_, make, reason) => expectRefusal(await make(), reason))

test('without the file, a token that has worked is refused, and counts as a failed login', async () => {
  await node.connect(token)
  node.http.services.serviceAccounts.trust(null)
  await expectRefusal(token, 'trusts no ServiceAccounts')
  expect(written.filter((line) => /"sent":"account token".*login failed/.test(line))).toHaveLength(2)
})

test('an account needs a tenant that is declared and not revoked', async () => {
  trust({ tenants: { blog: [API] } })
  await node.http.createKey('blog')
  await expectRefusal(token, 'has not been declared')
  trust()
  const redis = await node.connect(token)
  await admin('api/ensure', { key_name: 'shop', revoked: true })
  await expectRefusal(token, 'revoked')
  expect(await redis.line('GET a')).toBeInstanceOf(Error)
})

test('an account has no access to a later tenant with the name of its own', async () => {
  expect((await call('/ping', token)).status).toBe(200)
  await admin('api/delete', { key })
  await call('/set', await declare('shop'), { key: 'a', value: 'of the new team' })
  expect((await call('/get?key=a', token)).status).toBe(401)
  await expectRefusal(token, 'has been deleted')
})

test.each([
  ['a rotation', /^\S+/],
  ['a restore of the tenant', /\S+$/],
])('an account keeps its access if %s has changed one of the IDs', async (_, id) => {
  trust({ owners: { shop: owners['shop']?.replace(id, '00000000-0000-4000-8000-000000000000') ?? '' } })
  expect((await call('/ping', token)).status).toBe(200)
})

test('a connection stays open while the reconcilers of 0.8.0 and of this release take turns', async () => {
  const redis = await node.connect(token)
  for (const changes of [{ owners: { shop: 'insi.insi,shop' } }, {}]) {
    trust(changes)
    clock.advance(SESSION_CHECK_INTERVAL_MS)
    expect(await redis.line('SET a 1')).toBe('OK')
  }
})

test('an account only has its permissions, whatever its token claims', async () => {
  const reader = await sign({ claims: { permissions: ['write'] } }, issuer, NIGHTLY)
  const redis = await node.connect(reader)
  expect((await call('/set', reader, { key: 'a', value: '1' })).status).toBe(403)
  expect(await redis.line('SET a 1')).toEqual(error('NOPERM'))
  expect(await redis.send('EVAL', "return redis.call('SET', KEYS[1], 1)", 1, 'a')).toBeInstanceOf(Error)
  expect(await redis.line('GET a')).toBeNull()
})

test('an account manages no keys and opens no links', async () => {
  const routes = ROUTES.filter(({ path }) => /\/(keys\/(?!own)|alias\/|settings\/set)/.test(path))
  expect(routes.length).toBeGreaterThan(8)
  for (const { kind, listener, path } of routes) {
    const answer = await node.http.call(listener, path, { token, body: kind === 'write' ? {} : undefined })
    expect([path, answer.status]).toEqual([path, 403])
  }
  expect((await node.http.call('public', `${API_PREFIX}/blob/get?key=a&token=${token}`)).status).toBe(401)
})

test('an account does not see the commands of others', async () => {
  expect(await (await node.connect(token)).line('MONITOR')).toEqual(error('NOPERM'))
  expect((await call('/activity/monitor', token)).status).toBe(403)
})

test('connections, streams and uploads outlive their token and its signing key', async () => {
  const [redis, socket] = [await node.connect(token), await subscribe(token)]
  const place = { host: '127.0.0.1', port: node.http.port('public'), path: `${API_PREFIX}/blob/set?key=file` }
  const upload = request({ ...place, method: 'PUT', headers: { authorization: token, expect: '100-continue' } })
  await once(upload, 'continue')
  clock.advance(LIFETIME_MS + SESSION_CHECK_INTERVAL_MS)
  await expectRefusal(token, 'expired at')
  const [answer] = (await once(upload.end('content'), 'response')) as [IncomingMessage]
  expect(answer.resume().statusCode).toBe(200)

  const fresh = await sign()
  await node.connect(fresh)
  trust({ keys: [stranger.key] })
  await expectRefusal(fresh, 'not signed with a key that this node knows')
  await node.connect(await sign({}, stranger))
  clock.advance(SESSION_CHECK_INTERVAL_MS)
  expect(await redis.line('SET a 1')).toBe('OK')
  await redis.line('PUBLISH news hello')
  expect(await socket.next()).toMatchObject({ data: 'hello' })
})

test('a subscriber can sign in again with a renewed token, but not as another account', async () => {
  const redis = await node.connect(token)
  await redis.line('HELLO 3')
  redis.socket.write('SUBSCRIBE news\r\n')
  await eventually('it has subscribed', () => redis.pushes[0] ?? undefined)
  expect(await redis.send('AUTH', await sign())).toBe('OK')
  expect(await redis.send('AUTH', await sign({}, issuer, NIGHTLY))).toEqual(error('unsubscribe before'))
  trust({ tenants: { shop: [{ ...API, permissions: ['read'] }] } })
  expect(await redis.send('AUTH', token)).toBeInstanceOf(Error)
})

test.each<[string, Partial<ServiceAccountsFile>]>([
  ['removing an account', { tenants: { shop: [NIGHTLY] } }],
  ['taking a permission away', { tenants: { shop: [{ ...API, permissions: ['read', 'subscribe'] }] } }],
  ['moving an account to another tenant', { tenants: { blog: [API] } }],
  ['changing the audience', { audience: 'other' }],
])('%s ends its connections and streams', async (_, changes) => {
  await declare('blog')
  const [busy, idle, blocked] = [await node.connect(token), await node.connect(token), await node.connect(token)]
  const [other, socket] = [await node.connect(key), await subscribe(token)]
  const popped = blocked.line('BLPOP jobs 0')
  await eventually(
    'it waits',
    async () => JSON.stringify(await other.line('CLIENT LIST')).includes('flags=b') || undefined,
  )
  trust(changes)
  expect(await busy.line('SET a 1')).toBeInstanceOf(Error)
  clock.advance(SESSION_CHECK_INTERVAL_MS)
  await Promise.all([busy.ended(), idle.ended(), blocked.ended(), popped])
  expect(await socket.ended).toEqual({ code: 4401, reason: 'account removed' })
  expect(await other.line('GET a')).toBeNull()
})

test('a blocked command takes nothing once its account has been removed', async () => {
  const [blocked, other] = [await node.connect(token), await node.connect(key)]
  const popped = blocked.line('BLPOP jobs 0')
  await eventually(
    'it waits',
    async () => JSON.stringify(await other.line('CLIENT LIST')).includes('flags=b') || undefined,
  )
  trust({ tenants: {} })
  await other.line('RPUSH jobs first')
  expect(await popped).toBeInstanceOf(Error)
  expect(await other.line('LLEN jobs')).toBe(1)
})

test('a script that waits for its turn ends with its account', async () => {
  const [redis, other] = [await node.connect(token), await node.connect(key)]
  const [arrived, release] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const restore = replaceMethod(Executor.prototype, 'run', (original) => {
    return async function (this: Executor, ...words: Parameters<Executor['run']>) {
      arrived.resolve()
      await release.promise
      return original.apply(this, words)
    }
  })
  const restoreSender = replaceMethod(JobSender.prototype, 'run', (original) => {
    return function (this: JobSender, submitted: Submitted) {
      const outcome = original.call(this, submitted)
      if (submitted.caller.account !== undefined) release.resolve(trust({ tenants: {} }))
      return outcome
    }
  })
  try {
    const first = other.send('EVAL', "return redis.call('INCR', KEYS[1])", 1, 'a')
    await arrived.promise
    expect(await redis.send('EVAL', "return redis.call('DEL', KEYS[1])", 1, 'a')).toEqual(error('NOAUTH'))
    expect([await first, await other.line('EXISTS a')]).toEqual([1, 1])
  } finally {
    restore()
    restoreSender()
  }
})

test.each([
  ['write', 'run', ['EVAL', "for i = 1, 1000000 do end return redis.call('STRLEN', KEYS[1])", 1, 'a']],
  ['read', 'runHere', ['LCS', 'a', 'a', 'LEN']],
] as const)('a slow %s runs once and causes no cooldown, as with an API key', async (_, method, command) => {
  const redis = await node.connect(token)
  await redis.send('SET', 'a', 'x'.repeat(4_000))
  const asToken: boolean[] = []
  const restore = replaceMethod(Executor.prototype, method, (original) => {
    return function (this: Executor, sent: JobsRequest) {
      asToken.push(workFormat.decode(Buffer.from(sent.work)).isOfSignedToken)
      return (original as Executor['runHere']).call(this, sent)
    }
  })
  expect(await redis.send(...command).finally(restore)).toBe(4_000)
  expect(asToken).toEqual([false])
})

test('jobs that share a request keep the permissions of their own account', async () => {
  trust({ tenants: { shop: [{ ...API, permissions: ['read', 'write'] }] } })
  const clients = [await node.connect(key), await node.connect(token), await node.connect(key)]
  const replies = await Promise.all(clients.map((one) => one.send('EVAL', "return redis.call('PUBLISH', 'a', 1)", 0)))
  expect(replies).toEqual([0, expect.any(Error), 0])
})

test('CLIENT LIST shows an account its own connections, and no others', async () => {
  const [redis, worker] = [await node.connect(token), await node.connect(await sign())]
  const nightly = await node.connect(await sign({}, issuer, NIGHTLY))
  const owner = await node.connect(key)
  for (const [name, one] of Object.entries({ redis, worker, nightly, owner })) await one.line(`CLIENT SETNAME ${name}`)
  const names = async (filter: string) =>
    JSON.stringify(await redis.line(`CLIENT LIST${filter}`)).match(/(?<= name=)\w+/g)
  expect(await names('')).toEqual(['redis', 'worker'])
  expect(await names(` USER ${NAME} NAME worker`)).toEqual(['worker'])
  for (const filter of [
    ' USER default',
    ` NOT-USER ${NAME}`,
    ' NAME nightly',
    ` ID ${Number(await owner.line('CLIENT ID'))}`,
  ])
    expect(await names(filter)).toBeNull()
  expect(await redis.line('CLIENT KILL NAME worker')).toEqual(error('NOPERM'))
})

test('a connection gains a new permission, and survives the rotation of the tenant key while it is in use', async () => {
  const redis = await node.connect(await sign({}, issuer, NIGHTLY))
  trust({ tenants: { shop: [{ ...NIGHTLY, permissions: ['read', 'write'] }] } })
  clock.advance(SESSION_CHECK_INTERVAL_MS)
  expect((await call('/keys/rotate', key, { key, overlap_ms: 0 })).status).toBe(200)
  expect(await redis.line('SET a 1')).toBe('OK')
})

test('the audit log and the lists of clients name the account', async () => {
  const redis = await node.connect(token)
  await subscribe(token)
  await redis.line('SET a 1')
  expect(await redis.line('FLUSHDB')).toBe('OK')
  const { records } = (await admin('audit')) as { records: { by: unknown }[] }
  expect(records[0]?.by).toEqual({ kind: 'entity', entity: 'shop', key: NAME, key_id: null, via: 'token' })
  expect((await call('/activity/clients', key)).json()).toMatchObject({
    clients: [{ account: NAME }, { account: NAME }],
  })
  const owner = await node.connect(key)
  expect(await owner.line('CLIENT LIST')).toContain(`user=${NAME}`)
  expect(await owner.line(`CLIENT KILL USER ${NAME}`)).toBe(1)
})

test('a signature is checked once, and only a few are checked at a time', async () => {
  let [count, runningCount, runningMax] = [0, 0, 0]
  const restore = replaceMethod(crypto.subtle, 'verify', (original) => (...words) => {
    count += 1
    runningMax = Math.max(runningMax, (runningCount += 1))
    return original.apply(crypto.subtle, words).finally(() => (runningCount -= 1))
  })
  try {
    for (let round = 0; round < 3; round += 1) await call('/ping', token)
    expect(count).toBe(1)
    const forged = await sign({ header: { kid: issuer.key.kid } }, stranger)
    await Promise.allSettled(
      Array.from({ length: 100 }, async () => node.http.services.authenticator.authenticate(forged)),
    )
    expect(runningMax).toBeLessThanOrEqual(16)
  } finally {
    restore()
  }
})
