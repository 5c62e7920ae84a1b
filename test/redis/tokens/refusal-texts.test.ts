// What a ServiceAccount and a signed token are told when they are refused, and what the log says about it.
import { SignJWT } from 'jose'
import { messageOf } from '../../../src/base/errors.ts'
import { parseServiceAccounts } from '../../../src/config/service-accounts.ts'
import { FAILURE_LINES_PER_SECOND_MAX, KEY_ID_CHARS } from '../../../src/contract/limits.ts'
import { createLog } from '../../../src/logging/pino-log.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { ownerIn, testIssuer } from '../../support/service-accounts.ts'
import type { TestIssuer, TokenOptions } from '../../support/service-accounts.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

const WRITE = { key: 'a', value: '1' }

let node: RedisNode
let clock: VirtualClock
let issuer: TestIssuer
let written: string[]
let key: string
let owner: string
beforeEach(async () => {
  written = []
  clock = new VirtualClock()
  issuer = await testIssuer()
  const destination = { write: (line: string) => void written.push(line) }
  const log = await createLog({ level: 'info', format: 'json', color: false, secrets: [], destination })
  node = await RedisNode.start({ clock, log })
  key = ((await admin('api/ensure', { key_name: 'shop' })) as { key: string }).key
  owner = ownerIn(await admin('insight/entity', { root_api_key: key }))
  trust('api')
})
afterEach(() => node.stop())

const admin = async (path: string, body: unknown) =>
  (await node.http.call('private', `/db/api/v1/admin/${path}`, { token: ROOT_KEY, body })).json()
function trust(name: string): void {
  const file = issuer.section({ shop: [{ namespace: 'shop', name, permissions: ['read'] }] }, owner)
  node.http.services.serviceAccounts.trust(parseServiceAccounts(JSON.stringify(file)))
}
const tokenOf = (name: string, options: TokenOptions = {}, signer = issuer): Promise<string> =>
  signer.token('shop', name, { nowMs: clock.nowMs(), ...options })
const call = async (path: string, token: string, body?: unknown) =>
  (await node.http.call('public', `/db/api/v1/${path}`, { token, body })).json() as { message: string; hint: string }
const failedLogins = () =>
  written.filter((line) => line.includes('login failed')).map((line) => JSON.parse(line) as Record<string, unknown>)

/** What both doors answer. */
async function refusalsOf(token: string): Promise<string[]> {
  const answers = [await call('get?key=a', token), await call('events/subscribe?topic=a', token)]
  const reply = await (await node.connect(null)).send('AUTH', token)
  return [...answers.map(({ hint, message }) => `${message} ${hint}`), messageOf(reply)]
}

test.each<[string, () => TokenOptions, string]>([
  ['default', () => ({}), 'No tenant lists'],
  ['api', () => ({ claims: { aud: 'other' } }), 'wrong audience'],
  ['api', () => ({ nowMs: clock.nowMs() - 7_200_000 }), 'expired at'],
])('both doors and the log name the account shop/%s and the reason', async (name, options, reason) => {
  const token = await tokenOf(name, options())
  for (const text of await refusalsOf(token)) {
    expect(text).toContain(`ServiceAccount shop/${name}`)
    expect(text).toContain(reason)
    expect(text).not.toContain('API key')
  }
  const line = { account: `shop/${name}`, reason: expect.stringContaining(reason) }
  expect(failedLogins()).toMatchObject([line, { ...line, route: 'redis' }])
  for (const part of token.split('.')) expect(written.join()).not.toContain(part)
})

test('the account of a token with an invalid signature is not named', async () => {
  const refusals = await refusalsOf(await tokenOf('forged', {}, await testIssuer()))
  const line = { reason: expect.stringContaining('not signed with a key') }
  expect(failedLogins()).toMatchObject([line, line])
  expect([...refusals, ...written].join()).not.toContain('forged')
})

test('only the log names an account with 404 in its name', async () => {
  expect((await refusalsOf(await tokenOf('page-404'))).join()).not.toContain('404')
  expect(failedLogins()[0]).toMatchObject({ account: 'shop/page-404' })
})

test('each account and reason gets a line, up to the limit of the log', async () => {
  for (let at = 0; at < 3 * FAILURE_LINES_PER_SECOND_MAX; at++) await call('ping', await tokenOf(`app-${at >> 1}`))
  const expected = Array.from({ length: FAILURE_LINES_PER_SECOND_MAX }, (_, at) => `shop/app-${at}`)
  expect(failedLogins().map(({ account }) => account)).toEqual(expected)
})

test('a connection whose account has been removed is told so', async () => {
  const redis = await node.connect(await tokenOf('api'))
  trust('other')
  expect(messageOf(await redis.line('GET a'))).toContain('NOAUTH The ServiceAccount shop/api has been removed')
  expect(failedLogins()).toMatchObject([{ account: 'shop/api', reason: expect.stringContaining('removed') }])
})

test('an account that lacks a permission is told about the values', async () => {
  const token = await tokenOf('api')
  const [answer, redis] = [await call('set', token, WRITE), await node.connect(token)]
  const replies = [await redis.line('SET a 1'), await redis.line('LPUSH b 1')]
  for (const text of [answer.message, ...replies.map(messageOf)])
    expect(text).toMatch(/The ServiceAccount shop\/api does not have the permission "write".*values/)
  expect(answer.hint).toBe('See docs/SERVICE-ACCOUNTS.md for what an account can do.')
  expect((await call('keys/list', token)).hint).not.toContain('key add')
  const script = await redis.send('EVAL', "return redis.call('SET', KEYS[1], 1)", 1, 'a')
  expect(messageOf(script)).toContain('This client does not have the permission "write"')
})

test('what no account or token can be granted needs an API key', async () => {
  const signed = await new SignJWT({ permissions: ['read'], all_keys: true, exp: clock.nowMs() / 1000 + 60 })
    .setProtectedHeader({ alg: 'HS256', kid: key.slice(0, KEY_ID_CHARS) })
    .sign(Buffer.from(key))
  for (const token of [await tokenOf('api'), signed]) {
    const answers = await Promise.all(['settings', 'alias/list', 'keys/list'].map((path) => call(path, token)))
    const reply = await (await node.connect(token)).line('SLOWLOG GET')
    for (const text of [...answers.map(({ hint, message }) => `${message} ${hint}`), messageOf(reply)]) {
      expect(text).toMatch(/This needs .*API key/)
      expect(text).not.toMatch(/values|Get a token/)
    }
  }
})

test('a signed token is told about the token', async () => {
  const token = await new SignJWT({ permissions: ['read'], key_prefixes: ['own:'], exp: clock.nowMs() / 1000 + 0.5 })
    .setProtectedHeader({ alg: 'HS256', kid: key.slice(0, KEY_ID_CHARS) })
    .sign(Buffer.from(key))
  const redis = await node.connect(token)
  expect([await call('set', token, WRITE), await call('get?key=a', token), await redis.line('GET a')]).toMatchObject([
    { message: 'This token does not have the permission "write"', hint: expect.stringContaining('docs/TOKENS.md') },
    { message: expect.stringMatching(/^This token can only use keys/) },
    { message: expect.stringMatching(/^NOPERM This token can only use keys/) },
  ])
  clock.advance(600)
  expect(messageOf(await redis.line('GET own:a'))).toContain('NOAUTH The token expired at')
  expect((await call('get?key=a', token)).message).toMatch(/^Unauthorized. The token expired at/)
})
