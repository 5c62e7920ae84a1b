// The console: its page, and the session that keeps the API key away from scripts.
import { createHash } from 'node:crypto'
import { CONSOLE_SESSION_LIFETIME_MS } from '../../src/contract/limits.ts'
import { REDIS } from '../../src/contract/redis-routes.ts'
import { API_PREFIX } from '../../src/contract/route.ts'
import { ROUTES } from '../../src/contract/routes.ts'
import { sessionHeaders } from '../support/connections/console-session.ts'
import { eventually } from '../support/eventually.ts'
import { HttpNode, ROOT_KEY, SECRET } from '../support/nodes/http-node.ts'
import type { Answer } from '../support/nodes/http-node.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

const SESSION = '/db/api/v1/console/session'

let node: HttpNode
let key: string
async function start(config = '', clock?: VirtualClock): Promise<void> {
  node = await HttpNode.start({ config, ...(clock === undefined ? {} : { clock }) })
  key = await node.createKey('the pet shop')
}
beforeEach(() => start())
afterEach(() => node.stop())

/** What the page of each session sends as its API key, by cookie. */
const pages = new Map<string, string>()
const pageOf = (cookie: string): string => pages.get(cookie) ?? 'session'

async function signIn(token = key): Promise<string> {
  const { headers, status } = await node.call('private', SESSION, { token, method: 'POST' })
  expect(status).toBe(204)
  const cookie = String(headers['set-cookie'])
  const page = await sessionHeaders((path, sent) => node.call('private', path, { headers: sent }), cookie)
  pages.set(cookie, page.authorization)
  return cookie
}

/** Sends a request as the page does. */
function ask(cookie: string, path = '/db/api/v1/set', headers: Readonly<Record<string, string>> = {}): Promise<Answer> {
  const body = path.endsWith('set') ? { key: 'k', value: 'v' } : undefined
  const [pair = ''] = cookie.split(';')
  return node.call('private', path, {
    headers: { authorization: pageOf(cookie), cookie: `other=1; ${pair}`, ...headers },
    ...(body === undefined ? {} : { body }),
  })
}

const elements = (page: string, tag: string): string[] =>
  [...page.matchAll(new RegExp(`<${tag}>([\\s\\S]*?)</${tag}>`, 'g'))].map(([, text = '']) => text)

test('by default, only the private listener serves the page', async () => {
  const page = await node.call('private', '/')
  expect([page.status, page.headers['content-type']]).toEqual([200, 'text/html; charset=utf-8'])
  expect(page.headers['x-content-type-options']).toBe('nosniff')
  expect(page.headers['cache-control']).toBe('no-store')
  expect((await node.call('public', '/')).text).not.toContain('<html')
  expect((await node.call('ops', '/')).status).toBe(404)
})

test('the page may run its own script and style, contact its own node, and nothing else', async () => {
  const { headers, text } = await node.call('private', '/')
  const policy = String(headers['content-security-policy'])
  const directives = new Map(policy.split('; ').map((directive) => [directive.split(' ')[0], directive]))
  expect(directives.get('default-src')).toBe("default-src 'none'")
  expect(directives.get('connect-src')).toBe("connect-src 'self'")
  expect(policy).not.toMatch(/unsafe|https?:|\*/)
  for (const [tag, directive] of [
    ['script', 'script-src'],
    ['style', 'style-src'],
  ] as const) {
    const texts = elements(text, tag)
    expect(texts).toHaveLength(1)
    const hashes = texts.map((one) => `'sha256-${createHash('sha256').update(one).digest('base64')}'`)
    expect(directives.get(directive)).toBe(`${directive} ${hashes.join(' ')}`)
  }
  // What a hash-based policy would block silently.
  expect(text).not.toMatch(/\sstyle=|\son[a-z]+=|<script\s|<style\s/)
})

test('the page stores nothing and contains no secrets', async () => {
  const { text } = await node.call('private', '/', { token: ROOT_KEY })
  expect(text).not.toMatch(/localStorage|sessionStorage|document\.cookie|indexedDB/)
  for (const secret of [ROOT_KEY, SECRET, key, 'the pet shop']) expect(text).not.toContain(secret)
})

test('the page fits on a phone and follows the color scheme of the browser', async () => {
  const { text } = await node.call('private', '/')
  expect(text).toContain('<meta name="viewport" content="width=device-width, initial-scale=1" />')
  expect(text).toMatch(/prefers-color-scheme: ?dark/)
})

test('with `console: public`, the public listener serves the console as well, and with `none`, neither does', async () => {
  await node.stop()
  await start('console: public')
  expect((await node.call('public', '/')).text).toContain('<html')
  await node.stop()
  await start('console: none')
  expect((await node.call('private', '/')).status).toBe(404)
  expect((await node.call('private', SESSION, { token: key, method: 'POST' })).status).toBe(404)
  expect((await node.call('private', '/db/api/v1/get?key=k', { token: key })).status).toBe(404)
})

test('after signing in, the page can use the data with a cookie that scripts cannot read', async () => {
  const cookie = await signIn()
  expect(cookie).toMatch(
    new RegExp(
      `^insi_session${node.port('private')}=[\\w.-]+; Max-Age=43200; Path=/db/api/v1; HttpOnly; SameSite=Strict$`,
    ),
  )
  expect((await ask(cookie)).status).toBe(200)
  expect((await node.call('public', '/db/api/v1/get?key=k', { token: key })).json()).toEqual({ data: 'v' })
  expect((await ask(cookie, '/db/api/v1/keys/own')).json()).toMatchObject({ kind: 'entity', entity: 'the pet shop' })
  expect((await ask(cookie, '/db/api/v1/admin/overview')).status).toBe(401)
  expect((await ask(await signIn(ROOT_KEY), '/db/api/v1/admin/overview')).status).toBe(200)
})

test.each([
  ['/tools/insi', '/tools/insi/db/api/v1'],
  ['/a; Domain=example.com', '/db/api/v1'],
])('the cookie of a page at %s is set and deleted for %s', async (pagePath, cookiePath) => {
  for (const method of ['POST', 'DELETE']) {
    const { headers } = await node.call('private', SESSION, {
      token: key,
      method,
      headers: { 'x-insi-console-path': pagePath },
    })
    expect(String(headers['set-cookie'])).toContain(`; Path=${cookiePath}; HttpOnly`)
  }
})

test('root can act for a tenant, but only while the session of root lasts', async () => {
  const cookie = await signIn(ROOT_KEY)
  const { scope } = await node.services.authenticator.authenticate(key)
  const forTenant = { authorization: `${pageOf(cookie)}:${scope}` }
  expect((await ask(cookie, '/db/api/v1/keys/own', forTenant)).json()).toMatchObject({ entity: 'the pet shop' })
  const other = await signIn(await node.createKey('another tenant'))
  expect((await ask(other, '/db/api/v1/keys/own', forTenant)).status).toBe(410)
  expect((await ask(other, '/db/api/v1/keys/own', { authorization: `${pageOf(other)}:${scope}` })).status).toBe(401)
  expect((await ask('', '/db/api/v1/keys/own', forTenant)).status).toBe(401)
  const [pair = ''] = cookie.split(';')
  const signOut = { headers: { authorization: pageOf(cookie), cookie: pair }, method: 'DELETE' }
  expect((await node.call('private', SESSION, signOut)).status).toBe(204)
  expect((await ask(cookie, '/db/api/v1/keys/own', forTenant)).status).toBe(401)
})

test('only the console can use the data on the private listener', async () => {
  for (const path of ['/db/api/v1/get?key=k', '/db/api/v1/ping', '/db/api/v1/events/subscribe?topic=t']) {
    const answer = await node.call('private', path, { token: key })
    expect([answer.status, answer.json()]).toEqual([404, expect.objectContaining({ message: '404 page not found' })])
  }
})

test('the cookie alone, a request from another site and a changed cookie are all rejected', async () => {
  const cookie = await signIn()
  const pair = cookie.split(';')[0] ?? ''
  expect((await node.call('private', '/db/api/v1/get?key=k', { headers: { cookie: pair } })).status).toBe(404)
  expect((await ask(cookie, undefined, { 'sec-fetch-site': 'same-site' })).status).toBe(401)
  expect((await ask(cookie, undefined, { 'sec-fetch-site': 'cross-site' })).status).toBe(401)
  expect((await ask(`${pair.slice(0, -2)}${pair.endsWith('AA') ? 'BA' : 'AA'}`)).status).toBe(401)
  expect((await ask('')).status).toBe(401)
})

test('a session ends with its API key, when the user signs out, and after twelve hours', async () => {
  const cookie = await signIn()
  await node.call('private', '/db/api/v1/admin/api/delete', { token: ROOT_KEY, body: { key } })
  expect((await ask(cookie)).status).toBe(401)
  const { headers } = await node.call('private', SESSION, { method: 'DELETE' })
  expect(String(headers['set-cookie'])).toMatch(/^insi_session\d+=; Max-Age=0;/)
  await node.stop()
  const clock = new VirtualClock()
  await start('', clock)
  const long = await signIn(ROOT_KEY)
  clock.advance(CONSOLE_SESSION_LIFETIME_MS - 2_000)
  expect((await ask(long)).status).toBe(200)
  clock.advance(4_000)
  expect((await ask(long)).status).toBe(401)
})

const signOut = (cookie: string, authorization = pageOf(cookie)) =>
  node.call('private', SESSION, {
    method: 'DELETE',
    headers: { cookie: cookie.split(';')[0] ?? '', authorization },
  })

test('signing out ends this session everywhere, also for a copy of its cookie, and no other session', async () => {
  for (const token of [key, ROOT_KEY]) {
    const [cookie, other] = [await signIn(token), await signIn(token)]
    const { headers, status } = await signOut(cookie)
    expect([status, String(headers['set-cookie'])]).toEqual([204, expect.stringContaining('=; Max-Age=0;')])
    expect((await ask(cookie)).status).toBe(401)
    expect((await ask(other)).status).toBe(200)
    expect((await signOut(cookie)).status).toBe(204)
  }
})

test('a session cannot start another one, which would outlive it', async () => {
  const cookie = await signIn()
  const { headers, status } = await node.call('private', SESSION, {
    method: 'POST',
    headers: { authorization: pageOf(cookie), cookie: cookie.split(';')[0] ?? '' },
  })
  expect([status, headers['set-cookie']]).toEqual([401, undefined])
})

test('signing out ends the open streams of the session', async () => {
  const cookie = await signIn()
  const stream = node.call('private', '/db/api/v1/watch?prefix=a', {
    headers: { cookie: cookie.split(';')[0] ?? '', authorization: pageOf(cookie), accept: 'text/event-stream' },
  })
  await eventually('the stream is open', () => (node.services.watches.count === 1 ? true : undefined))
  await signOut(cookie)
  expect((await stream).text).toContain('token expired')
})

test('without a leader, signing out fails and the session remains, but the cookie can be deleted', async () => {
  const cookie = await signIn(ROOT_KEY)
  node.replicator.refuseWith('NO_LEADER')
  const { headers, status } = await signOut(cookie)
  expect([status, headers['set-cookie']]).toEqual([503, undefined])
  expect((await ask(cookie, '/db/api/v1/keys/own')).status).toBe(200)
  expect((await node.call('private', SESSION, { method: 'DELETE' })).status).toBe(204)
})

test('an invalid API key cannot sign in', async () => {
  const { headers, status } = await node.call('private', SESSION, { token: `${key}x`, method: 'POST' })
  expect([status, headers['set-cookie']]).toEqual([401, undefined])
})

test('each route refuses a request that is meant for another identity, or that names none', async () => {
  const [first, root] = [await signIn(await node.createKey('the pet shop')), await signIn(ROOT_KEY)]
  const cookie = root.split(';')[0] ?? ''
  const accepted = []
  // The private listener has the page in place of REDIS.command.
  for (const { methods, name, path } of ROUTES.filter((one) => one.auth !== 'none' && one !== REDIS.command)) {
    for (const authorization of [pageOf(first), 'session', 'session:']) {
      const url = path.startsWith(API_PREFIX) ? path : API_PREFIX + path
      const answer = await node.call('private', url, { method: methods[0] ?? '', headers: { authorization, cookie } })
      if (answer.status !== 410) accepted.push([name, authorization, answer.status])
    }
  }
  expect(accepted).toEqual([['key.own', 'session', 200]])
})

test('a page cannot change the data of another key of its tenant, or end its session', async () => {
  const created = await node.call('public', '/db/api/v1/keys/create', {
    token: key,
    body: { name: 'writer', permissions: ['read', 'write'] },
  })
  const [first, second] = [await signIn(), await signIn((created.json() as { key: string }).key)]
  const answer = await ask(second, undefined, { authorization: pageOf(first) })
  expect(answer.json()).toMatchObject({ error_type: 'IDENTITY_CHANGED' })
  expect((await node.call('public', '/db/api/v1/get?key=k', { token: key })).status).toBe(404)
  const { headers, status } = await signOut(second, pageOf(first))
  expect([status, headers['set-cookie']]).toEqual([410, undefined])
  expect((await ask(second)).status).toBe(200)
  // The next session with the same key has the same identity.
  expect(pageOf(await signIn())).toBe(pageOf(first))
  expect((await node.call('public', '/db/api/v1/keys/own', { token: key })).text).not.toContain('identity_id')
})

test('a refusal says why the session has ended, but only to whoever has its cookie', async () => {
  const hintOf = async (cookie: string): Promise<unknown> =>
    ((await ask(cookie, '/db/api/v1/keys/own')).json() as { hint: string }).hint
  const [left, deleted] = [await signIn(), await signIn()]
  await signOut(left)
  expect(await hintOf(left)).toBe('You have signed out elsewhere.')
  await node.call('private', '/db/api/v1/admin/api/delete', { token: ROOT_KEY, body: { key } })
  expect(await hintOf(deleted)).toMatch(/^Your API key has been deleted/)
  const stranger = await ask('', '/db/api/v1/keys/own', { authorization: pageOf(deleted) })
  expect(stranger.json()).toMatchObject({ hint: 'Your session has expired.' })
})
