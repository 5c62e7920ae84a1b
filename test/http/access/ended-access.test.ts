// Requests whose API key or token becomes invalid before their body has arrived. They must not change anything.
import { once } from 'node:events'
import { request } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { SignJWT } from 'jose'
import { systemClock } from '../../../src/base/clock.ts'
import { PERMISSIONS } from '../../../src/contract/grant.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import type { Answer } from '../../support/nodes/http-node.ts'
import { useSteadyTime } from '../../support/steady-time.ts'

useSteadyTime()

const API = '/db/api/v1'
const TTL_MS = 2_000

let node: HttpNode
let owner: string
beforeAll(async () => {
  node = await HttpNode.start()
})
beforeEach(async () => {
  owner = await node.createKey()
})
afterAll(() => node.stop())

const call = (path: string, token: string, body?: unknown): Promise<Answer> =>
  node.call('public', `${API}/${path}`, { token, ...(body === undefined ? {} : { body }) })
const create = async (more: object = {}): Promise<string> => {
  const made = await call('keys/create', owner, { name: 'short', permissions: PERMISSIONS, ...more })
  return (made.json() as { readonly key: string }).key
}

const ENDINGS: [string, () => Promise<{ readonly token: string; readonly end?: () => Promise<unknown> }>][] = [
  [
    'the signed token has expired',
    async () => ({
      token: await new SignJWT({
        permissions: ['read', 'write', 'publish', 'subscribe'],
        all_keys: true,
        topics: ['>'],
      })
        .setProtectedHeader({ alg: 'HS256', kid: owner.slice(0, 29) })
        .setExpirationTime(new Date(systemClock.nowMs() + TTL_MS))
        .sign(Buffer.from(owner)),
    }),
  ],
  ['the API key has expired', async () => ({ token: await create({ ttl_ms: TTL_MS }) })],
  [
    'the API key was deleted',
    async () => {
      const token = await create()
      return { token, end: () => call('keys/delete', owner, { key: token }) }
    },
  ],
]

/** Method and path of each request, the path that would return what it stores, and its body in two parts. */
const WRITES: [string, string, string, string, string][] = [
  ['PUT', 'blob/set?key=file', 'blob/get?key=file', 'the ', 'file'],
  ['PUT', 'blob/append?key=part&upload=u&offset=0&size=9', 'blob/get?key=part', 'the ', 'file'],
  ['POST', 'set', 'get?key=value', '{"key":"value",', '"value":"1"}'],
  ['POST', 'batch', 'get?key=batch', '{"operations":[', '{"op":"set","key":"batch","value":"1"}]}'],
]

test.each(ENDINGS)('if %s, no file, part of a file, value or batch is stored', async (_name, begin) => {
  const { end, token } = await begin()
  const writes = WRITES.map(([method, path, readPath, first, rest]) => {
    const place = { host: '127.0.0.1', port: node.port('public'), path: `${API}/${path}`, method }
    const sent = request({ ...place, headers: { authorization: token } })
    const answered = once(sent, 'response') as Promise<[IncomingMessage]>
    sent.write(first)
    return { path, readPath, sent, rest, answered }
  })
  // The requests have been authenticated.
  await eventually('the token is accepted', async () => (await call('ping', token)).status === 200 || undefined)
  await end?.()
  await eventually('the token is refused', async () => (await call('ping', token)).status === 401 || undefined)
  for (const { path, readPath, sent, rest, answered } of writes) {
    sent.end(rest)
    const [answer] = await answered
    const refusal = [path, 401, expect.stringContaining('AUTHENTICATION_FAILED')]
    expect([path, answer.statusCode, await text(answer)]).toEqual(refusal)
    expect([readPath, (await call(readPath, owner)).status]).toEqual([readPath, 404])
  }
})
