// A token that cannot be verified says why, without revealing whether its API key exists.
import { SignJWT } from 'jose'
import { connect } from '../../../src/client/client.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

let node: RedisNode
let key: string
beforeAll(async () => {
  node = await RedisNode.start()
  key = await node.http.createKey()
})
afterAll(() => node.stop())

const sign = (header: object, secret = key, claims: object = {}): Promise<string> =>
  new SignJWT({ permissions: ['read'], all_keys: true, ...claims })
    .setProtectedHeader({ alg: 'HS256', kid: secret.slice(0, 29), ...header })
    .setExpirationTime('1h')
    .sign(Buffer.from(secret))

async function messagesFor(token: string): Promise<string[]> {
  const answer = await node.http.call('public', '/db/api/v1/ping', { token })
  expect(answer.status).toBe(401)
  const reply = await (await node.connect(null)).send('AUTH', token)
  return [(answer.json() as { message: string }).message, (reply as Error).message]
}

test.each([
  ['The header "kid"', () => sign({ kid: undefined })],
  ['The header "kid"', () => sign({ kid: key })],
  ['The header "kid"', () => sign({ kid: 7 })],
  ['HS256', () => sign({ alg: 'HS512' })],
  ['The signature', () => sign({}, `${key}\n`)],
  ['4096 characters', () => sign({}, key, { about: 'x'.repeat(4_000) })],
])('a refusal mentions: %s', async (reason, token) => {
  for (const message of await messagesFor(await token())) {
    expect(message).toContain(reason)
    expect(message).not.toContain(key.slice(29))
  }
})

test('only a valid signature shows that an API key has been deleted', async () => {
  const insi = connect(`http://127.0.0.1:${node.http.port('public')}`, key)
  const signer = (await insi.keys.create('app', { permissions: ['read'] })).key
  const forged = await sign({}, `${signer}x`)
  const before = await messagesFor(forged)
  await insi.keys.delete(signer)
  expect(await messagesFor(forged)).toEqual(before)
  for (const message of await messagesFor(await sign({}, signer))) expect(message).toContain('has been deleted')
  insi.close()
})
