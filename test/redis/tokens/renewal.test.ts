// A signed token is replaced by another with the same rights, on a connection that keeps state.
import { SignJWT } from 'jose'
import { createClient } from 'redis'
import { KEY_ID_CHARS, SESSION_CHECK_INTERVAL_MS } from '../../../src/contract/limits.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

const RIGHTS = { permissions: ['read', 'write', 'subscribe'], key_prefixes: ['own:'], topics: ['>'] }
const [SHORT_MS, LONG_MS] = [3_000, 3_600_000]
const REFUSED = new Error('ERR unsubscribe before you log in with another key or other permissions')

let node: RedisNode
let clock: VirtualClock
let key: string
let owner: RedisClient
beforeEach(async () => {
  clock = new VirtualClock()
  node = await RedisNode.start({ clock })
  key = await node.http.createKey()
  owner = await node.connect(key)
})
afterEach(() => node.stop())

const sign = (lifetimeMs: number, rights: object = RIGHTS, signer = key): Promise<string> =>
  new SignJWT({ allow: [rights], exp: (clock.nowMs() + lifetimeMs) / 1000 })
    .setProtectedHeader({ alg: 'HS256', kid: signer.slice(0, KEY_ID_CHARS) })
    .sign(Buffer.from(signer))
const post = (path: string, body: unknown) => node.http.call('public', `/db/api/v1/${path}`, { token: key, body })
const otherKey = async () => ((await post('alias/set', {})).json() as { alias: string }).alias
const passShortTime = (): void => clock.advance(SHORT_MS + SESSION_CHECK_INTERVAL_MS)
const hears = (client: RedisClient, text: string) =>
  eventually(`it gets ${text}`, () => JSON.stringify(client.pushes).includes(text) || undefined)

async function connect(token: string): Promise<RedisClient> {
  const client = await node.connect(token)
  await client.line('HELLO 3')
  return client
}

async function subscriber(token: string): Promise<RedisClient> {
  const client = await connect(token)
  client.socket.write('SUBSCRIBE news\r\n')
  await hears(client, 'news')
  return client
}

describe.each([[['AUTH']], [['HELLO', '3', 'AUTH', 'default']]])('with %j', (login) => {
  async function renew(client: RedisClient, token: string): Promise<void> {
    expect(await client.send(...login, token)).not.toBeInstanceOf(Error)
  }

  test('a subscription outlives its first token', async () => {
    const client = await subscriber(await sign(SHORT_MS))
    await renew(client, await sign(LONG_MS))
    passShortTime()
    await owner.line('PUBLISH news hello')
    await hears(client, 'hello')
  })

  test('so do tracked and watched keys', async () => {
    const client = await connect(await sign(SHORT_MS))
    for (const line of ['CLIENT TRACKING ON', 'GET own:a', 'WATCH own:a']) await client.line(line)
    await renew(client, await sign(LONG_MS))
    passShortTime()
    await owner.line('SET own:a 1')
    await hears(client, 'own:a')
    expect(await client.sendAll([['MULTI'], ['SET', 'own:a', 2], ['EXEC']])).toEqual(['OK', 'QUEUED', null])
  })

  test('a token that expires sooner ends the subscription sooner', async () => {
    const client = await subscriber(await sign(LONG_MS))
    await renew(client, await sign(SHORT_MS))
    passShortTime()
    await client.ended()
  })
})

test('invalidations still reach a connection after both have renewed their token', async () => {
  const [first, second] = [await sign(SHORT_MS), await sign(LONG_MS)]
  const [target, source] = [await connect(first), await connect(first)]
  const id = Number(await target.line('CLIENT ID'))
  await source.line(`CLIENT TRACKING ON REDIRECT ${id}`)
  await source.line('GET own:a')
  for (const client of [target, source]) expect(await client.send('AUTH', second)).toBe('OK')
  passShortTime()
  await owner.line('SET own:a 1')
  await hears(target, 'own:a')
  const redirect = async (token: string) => (await connect(token)).line(`CLIENT TRACKING ON REDIRECT ${id}`)
  expect([await redirect(second), await redirect(await sign(2 * LONG_MS))]).toEqual(['OK', expect.any(Error)])
})

test('a renewal can be part of a transaction, and a command can then block beyond the first token', async () => {
  const client = await connect(await sign(SHORT_MS))
  const replies = await client.sendAll([['MULTI'], ['AUTH', await sign(LONG_MS)], ['INCR', 'own:a'], ['EXEC']])
  expect(replies.at(-1)).toEqual(['OK', 1])
  const popped = client.line('BLPOP own:jobs 0')
  await eventually(
    'it waits',
    async () => JSON.stringify(await owner.line('CLIENT LIST')).includes('flags=b') || undefined,
  )
  passShortTime()
  await owner.line('RPUSH own:jobs first')
  expect(await popped).toEqual(['own:jobs', 'first'])
})

test('other rights, another signing key and the key itself are no renewal', async () => {
  const others = [
    await sign(LONG_MS, { ...RIGHTS, topics: ['news'] }),
    await sign(LONG_MS, RIGHTS, await otherKey()),
    key,
  ]
  const client = await subscriber(await sign(SHORT_MS))
  for (const other of others) {
    expect(await client.send('AUTH', other)).toEqual(REFUSED)
    const caching = await connect(await sign(SHORT_MS))
    await caching.line('CLIENT TRACKING ON')
    await caching.send('AUTH', other)
    await caching.ended()
  }
  passShortTime()
  await client.ended()
})

test('deleting the signing key ends a connection that has renewed its token', async () => {
  const signer = await otherKey()
  const client = await subscriber(await sign(SHORT_MS, RIGHTS, signer))
  expect(await client.send('AUTH', await sign(LONG_MS, RIGHTS, signer))).toBe('OK')
  expect((await post('alias/delete', { alias: signer })).status).toBe(200)
  clock.advance(SESSION_CHECK_INTERVAL_MS)
  await client.ended()
})

test('node-redis keeps its connection, its subscription and its cache when its provider renews the token', async () => {
  let renew: (credentials: { password: string }) => void = () => {}
  const [errors, messages]: [unknown[], string[]] = [[], []]
  const redis = createClient({
    socket: { host: '127.0.0.1', port: owner.socket.remotePort ?? 0, reconnectStrategy: false },
    RESP: 3,
    clientSideCache: { ttl: 0, maxEntries: 10 },
    credentialsProvider: {
      type: 'streaming-credentials-provider',
      subscribe: async ({ onNext }) => {
        renew = onNext
        return [{ password: await sign(SHORT_MS) }, { dispose: () => {} }]
      },
      onReAuthenticationError: (error) => errors.push(error),
    },
  })
  await redis.on('error', (error) => errors.push(error)).connect()
  try {
    await redis.subscribe('news', (message) => messages.push(message))
    await redis.get('own:a')
    renew({ password: await sign(LONG_MS) })
    await redis.ping()
    passShortTime()
    expect([await redis.get('own:a'), redis.clientSideCache?.stats().hitCount]).toEqual([null, 1])
    await owner.sendAll([
      ['SET', 'own:a', 'new'],
      ['PUBLISH', 'news', 'hello'],
    ])
    await eventually('the cache has the new value', async () => (await redis.get('own:a')) ?? undefined)
    await eventually('the message arrives', () => messages[0])
    expect(errors).toEqual([])
  } finally {
    if (redis.isOpen) redis.destroy()
  }
})
