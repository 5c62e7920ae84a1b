import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { connect } from 'node:tls'
import { decodeCommand } from '../../src/state/commands/command-codec.ts'
import { makeCertificate } from '../support/certificates.ts'
import { eventually } from '../support/eventually.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import { RedisClient } from '../support/connections/redis-client.ts'
import { SingleNodeReplicator } from '../support/nodes/single-node-replicator.ts'

let node: RedisNode
let token: string
let client: RedisClient
beforeAll(async () => {
  node = await RedisNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.http.createKey()
  client = await node.connect(token)
})

const post = (path: string, body: unknown) => node.http.call('public', `/db/api/v1/${path}`, { token, body })
/** A further key of the tenant, with fewer permissions. */
async function restrictedKey(grant: object): Promise<string> {
  const created = await post('keys/create', {
    name: 'app',
    permissions: ['read', 'write', 'publish', 'subscribe'],
    ...grant,
  })
  return (created.json() as { readonly key: string }).key
}

const NO_AUTH = new Error('NOAUTH Authentication required.')
const NO_PERMISSION = expect.objectContaining({ message: expect.stringMatching(/^NOPERM /) as string }) as Error
const ABORTED = new Error('EXECABORT Transaction discarded because of previous errors.')

describe('login', () => {
  test('is required for everything else', async () => {
    client = await node.connect(null)
    for (const line of ['GET a', 'PING', 'SUBSCRIBE a', 'MULTI', 'INFO', 'foo']) {
      expect(await client.line(line)).toEqual(NO_AUTH)
    }
    expect(await client.line('HELLO 3')).toMatchObject({ message: expect.stringMatching(/^NOAUTH HELLO/) as string })
    expect(await client.line('AUTH wrong')).toMatchObject({ message: expect.stringMatching(/^WRONGPASS/) as string })
    expect(await client.line(`AUTH anyone ${token}`)).toBe('OK')
    expect(await client.line('GET a')).toBe(null)
  })

  test('with HELLO also selects the version of the protocol', async () => {
    client = await node.connect(null)
    const facts = await client.line(`HELLO 3 AUTH default ${token} SETNAME app`)
    expect([...(facts as ReadonlyMap<string, unknown>)]).toEqual(
      expect.arrayContaining([
        ['server', 'redis'],
        ['proto', 3],
      ]),
    )
    expect(
      await client.sendAll([
        ['CLIENT', 'GETNAME'],
        ['HELLO', 4],
        ['CONFIG', 'GET', 'x'],
      ]),
    ).toEqual(['app', new Error('NOPROTO unsupported protocol version'), new Map()])
    expect(await client.sendAll([['RESET'], ['GET', 'a']])).toEqual(['RESET', NO_AUTH])
  })

  test('ends when the key is deleted', async () => {
    const key = await restrictedKey({})
    const [idle, active] = [await node.connect(key), await node.connect(key)]
    await post('keys/delete', { key })
    // The node may already have closed the connection.
    const refusals = [new Error('NOAUTH The API key was deleted or has expired'), new Error('closed')]
    expect(refusals).toContainEqual(await active.line('GET a'))
    await Promise.all([idle.ended(), active.ended()])
  })
})

test('what clients send when they connect', async () => {
  const replies = await client.sendAll([
    ['CLIENT', 'SETINFO', 'LIB-NAME', 'x'],
    ['CLIENT', 'MAINT_NOTIFICATIONS', 'ON'],
    ['INFO'],
    ['PING'],
    ['PING', 'a'],
    ['ECHO', 'a'],
    ['SELECT', 16],
    ['COMMAND'],
    ['TIME'],
  ])
  expect(replies).toEqual([
    'OK',
    expect.any(Error),
    expect.stringContaining('\r\nloading:0\r\n'),
    'PONG',
    'a',
    'a',
    new Error('ERR DB index is out of range'),
    expect.arrayContaining([expect.arrayContaining(['get', 2])]),
    [expect.any(String), expect.any(String)],
  ])
})

test('everything that has arrived is answered in order before the connection ends', async () => {
  const malformed = '*1\r\n+x\r\n'
  const first = client.line('SET a 1')
  const replies = [first, client.write(`${malformed}GET a\r\n`)]
  expect(await Promise.all(replies)).toEqual(['OK', new Error("ERR Protocol error: expected '$', got '+'")])
  await client.ended()
  client = await node.connect(token)
  const large = 'x'.repeat(129 * 1024 * 1024)
  const sent = client.sendAll([['GET', 'a'], ['SET', 'a', large], ['GET', 'a'], ['QUIT'], ['SET', 'a', 2]])
  expect(await sent).toEqual(['1', expect.any(Error), '1', 'OK', new Error('closed')])
  client = await node.connect(token)
  expect(await client.line('GET a')).toBe('1')
})

/** Proposals wait until `release` is called. */
function holdProposals({ http: { replicator } }: RedisNode): { begun: Promise<void>; release: () => void } {
  const propose = replicator.propose.bind(replicator)
  const [begun, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  replicator.propose = async (command) => {
    begun.resolve()
    await released.promise
    return await propose(command)
  }
  return { begun: begun.promise, release: released.resolve }
}

test('a node that shuts down also answers what arrives while it is busy', async () => {
  const leaving = await RedisNode.start()
  client = await leaving.connect()
  // Otherwise, the second command would wait until the first has been acknowledged.
  client.socket.setNoDelay()
  const { begun, release } = holdProposals(leaving)
  const first = client.line('SET a 1')
  await begun
  const stopped = leaving.server.stop()
  const second = client.line('INCR a')
  // The command has arrived before this request.
  await leaving.http.call('private', '/livez')
  release()
  expect(await Promise.all([first, second])).toEqual(['OK', 2])
  await client.ended()
  client.close()
  await stopped
  await leaving.stop()
})

test('clients that subscribe while a node shuts down lose their connection after the reply, so that they subscribe again', async () => {
  const leaving = await RedisNode.start()
  const [early, late] = [await leaving.connect(), await leaving.connect()]
  const { begun, release } = holdProposals(leaving)
  const first = early.line('SUBSCRIBE a')
  await begun
  const stopped = leaving.http.services.events.stop()
  const second = late.line('SUBSCRIBE a')
  release()
  const subscribed = ['subscribe', 'a', 1]
  expect(await Promise.all([first, second])).toEqual([subscribed, subscribed])
  await Promise.all([early.ended(), late.ended()])
  await stopped
  await leaving.stop()
})

describe('transactions', () => {
  test('go on after a command that fails, and can be long', async () => {
    const commands = Array.from({ length: 300 }, () => ['INCR', 'a'])
    const sent = [['MULTI'], ['SET', 'b', 'x'], ['INCR', 'b'], ['SETEX', 'a', 'x', 1], ...commands, ['EXEC']]
    const replies = (await client.sendAll(sent)).at(-1) as unknown[]
    expect(replies.slice(0, 4)).toEqual(['OK', expect.any(Error), expect.any(Error), 1])
    expect(replies.at(-1)).toBe(300)
  })

  test('can contain PING and ECHO', async () => {
    const replies = await client.sendAll([['MULTI'], ['PING'], ['PING', 'a'], ['ECHO', 'b'], ['EXEC']])
    expect(replies.at(-1)).toEqual(['PONG', 'a', 'b'])
  })

  test('do nothing if a watched key has changed', async () => {
    const other = await node.connect(token)
    const attempt = async (change: string): Promise<unknown> => {
      await client.line('WATCH a b')
      await other.line(change)
      return (await client.sendAll([['MULTI'], ['SET', 'c', change], ['EXEC']])).at(-1)
    }
    expect([await attempt('SET a 1'), await attempt('GET a'), await attempt('DEL a')]).toEqual([null, ['OK'], null])
    expect([await attempt('DEL b'), await attempt('SET c 1'), await client.line('GET c')]).toEqual([
      ['OK'],
      ['OK'],
      'SET c 1',
    ])
    await other.line('SET a 1')
    expect(await attempt('GETEX a PERSIST')).toEqual(['OK'])
    await client.sendAll([['WATCH', 'a'], ['SET', 'a', 2], ['UNWATCH'], ['MULTI']])
    expect(await client.line('EXEC')).toEqual([])
  })

  test('are discarded after DISCARD, an unknown command, or one that lacks arguments', async () => {
    expect(await client.sendAll([['MULTI'], ['SET', 'a', 1], ['DISCARD'], ['EXEC']])).toEqual([
      'OK',
      'QUEUED',
      'OK',
      new Error('ERR EXEC without MULTI'),
    ])
    for (const command of ['FCALL a b c', 'GET', 'SCAN', 'AUTH']) {
      expect((await client.sendAll([['MULTI'], ['SET', 'a', 1], command.split(' '), ['EXEC']])).at(-1)).toEqual(ABORTED)
    }
    expect(await client.line('GET a')).toBe(null)
  })
})

describe('lists of keys', () => {
  test('SCAN returns every key once, in as many pages as needed', async () => {
    const keys = Array.from({ length: 450 }, (_, at) => `key:${at}`)
    await client.send('MSET', 'other', 1, ...keys.flatMap((key) => [key, 1]))
    const found: unknown[] = []
    let pages = 0
    for (let cursor: unknown = 0; cursor !== '0'; pages++) {
      const [next, page] = (await client.line(`SCAN ${String(cursor)} MATCH key:* COUNT 10 TYPE string`)) as unknown[]
      found.push(...(page as unknown[]))
      cursor = next
    }
    expect([new Set(found), found.length, pages > 2]).toEqual([new Set(keys), 450, true])
    expect(await client.line('SCAN 123')).toMatchObject({
      message: expect.stringContaining('invalid cursor') as string,
    })
    expect(await client.line('SCAN 0 COUNT 0')).toEqual(new Error('ERR syntax error'))
    expect(await client.line('SCAN 0 TYPE hash COUNT 1000')).toEqual(['0', []])
    expect(await client.sendAll([['KEYS', 'key:1?'], ['DBSIZE']])).toEqual([keys.slice(10, 20), 451])
  })

  test('FLUSHDB deletes one database, and FLUSHALL both', async () => {
    const fill = [
      ['SELECT', 1],
      ['SET', 'a', 1],
      ['SELECT', 0],
      ['SET', 'a', 1],
      ['SET', 'b', 1],
    ]
    await client.sendAll(fill)
    expect(await client.sendAll([['RANDOMKEY'], ['FLUSHDB'], ['DBSIZE'], ['SELECT', 1], ['DBSIZE']])).toEqual([
      expect.stringMatching(/^[ab]$/),
      'OK',
      0,
      'OK',
      1,
    ])
    await client.sendAll(fill)
    expect(await client.sendAll([['FLUSHALL', 'ASYNC'], ['DBSIZE'], ['SELECT', 1], ['DBSIZE'], ['RANDOMKEY']])).toEqual(
      ['OK', 0, 'OK', 0, null],
    )
  })
})

describe('a restricted key', () => {
  test('can only use its keys, and only sees those in lists', async () => {
    await client.line('MSET a:1 1 a:2 2 b:1 3 c 4')
    const app = await node.connect(await restrictedKey({ key_prefixes: ['a:', 'b:'], topics: ['>'] }))
    const denied = 'GET c,MGET a:1 c,SET c 1,MSET a:1 9 c 1,DEL a:1 c,INCR c,RENAME a:1 c,COPY c a:1,EXPIRE c 1,WATCH c'
    for (const line of denied.split(',')) expect([line, await app.line(line)]).toEqual([line, NO_PERMISSION])
    expect(await app.sendAll([['MULTI'], ['SET', 'a:1', 9], ['GET', 'c'], ['EXEC']])).toContainEqual(NO_PERMISSION)
    expect(await app.line('SCAN 0')).toEqual(['0', ['a:1', 'a:2', 'b:1']])
    const lists = [['KEYS', '*'], ['KEYS', 'c*'], ['DBSIZE'], ['FLUSHDB'], ['DBSIZE'], ['RANDOMKEY']]
    expect(await app.sendAll(lists)).toEqual([['a:1', 'a:2', 'b:1'], [], 3, 'OK', 0, null])
    expect(await client.line('KEYS *')).toEqual(['c'])
  })

  test('can only run the commands that its permissions and spaces allow', async () => {
    await client.line('SET a 1')
    const reader = await node.connect(await restrictedKey({ permissions: ['read'], spaces: ['value'] }))
    expect(await reader.sendAll([['GET', 'a'], ['STRLEN', 'a'], ['TTL', 'a'], ['DBSIZE']])).toEqual(['1', 1, -1, 1])
    const writes =
      'SET a 2,GETSET a 2,GETDEL a,GETEX a EX 1,APPEND a 1,INCR a,DEL a,EXPIRE a 1,PERSIST a,FLUSHDB,FLUSHALL'
    for (const line of [...writes.split(','), 'PUBLISH a 1', 'SUBSCRIBE a', 'PSUBSCRIBE *', 'PUBSUB NUMPAT']) {
      expect([line, await reader.line(line)]).toEqual([line, NO_PERMISSION])
    }
    expect(await reader.sendAll([['SELECT', 1], ['GET', 'a'], ['DBSIZE']])).toEqual([
      'OK',
      NO_PERMISSION,
      NO_PERMISSION,
    ])
    const writer = await node.connect(await restrictedKey({ permissions: ['write'] }))
    for (const line of [
      'GET a',
      'GETDEL a',
      'GETSET a 1',
      'SCAN 0',
      'WATCH a',
      'SET a 1 GET',
      'SET a 1 IFEQ 1',
      'RENAME a b',
      'STRLEN a',
    ]) {
      expect([line, await writer.line(line)]).toEqual([line, NO_PERMISSION])
    }
    expect(
      await writer.sendAll([
        ['SET', 'a', 2],
        ['DEL', 'a'],
      ]),
    ).toEqual(['OK', 1])
    const values = await node.connect(await restrictedKey({ spaces: ['value'] }))
    await client.line('SET a 1')
    expect([await values.line('FLUSHALL'), await client.line('GET a')]).toEqual([NO_PERMISSION, '1'])
  })

  test('only receives the topics that it may use', async () => {
    const app = await node.connect(await restrictedKey({ permissions: ['publish', 'subscribe'], topics: ['a.*'] }))
    expect(await app.line('SUBSCRIBE b')).toEqual(NO_PERMISSION)
    expect(await app.line('PUBLISH b 1')).toEqual(NO_PERMISSION)
    await client.line('SUBSCRIBE b a.x')
    expect(await app.line('PUBSUB CHANNELS')).toEqual(['a.x'])
    expect(await app.line('PUBSUB NUMSUB b a.x')).toEqual(['b', 0, 'a.x', 1])
    await app.line('PSUBSCRIBE *')
    for (const topic of ['b', 'a.b.c', 'a.b']) await post('events', { topic, data: topic })
    await eventually('the permitted message has arrived', () => app.others.length > 0 || undefined)
    expect(app.others).toEqual([['pmessage', '*', 'a.b', 'a.b']])
  })
})

describe('messages', () => {
  test('reach Redis and HTTP subscribers, whichever side has published them', async () => {
    const second = await node.connect(token)
    await second.line('HELLO 3')
    const subscribed = second.line('SUBSCRIBE news')
    await eventually('the client has subscribed', () => second.pushes.length > 0 || undefined)
    expect(second.pushes).toEqual([['subscribe', 'news', 1]])
    expect(
      await client.sendAll([
        ['PUBLISH', 'news', 'a'],
        ['PUBLISH', 'news', Buffer.of(0xff)],
      ]),
    ).toEqual([1, 1])
    await post('events', { topic: 'news', data: { b: 'c' } })
    await post('events', { topic: 'news', data: 'd' })
    await eventually('the messages have arrived', () => second.pushes.length > 4 || undefined)
    const messages = ['a', Buffer.of(0xff), '{"b":"c"}', 'd'].map((data) => ['message', 'news', data])
    expect(second.pushes.slice(1)).toEqual(messages)
    // In this version, other commands are possible meanwhile.
    void second.line('GET a')
    expect(await subscribed).toBe(null)
  })

  test('are counted once for each channel and pattern that receives them', async () => {
    const subscriber = await node.connect(token)
    const restricted = await node.connect(
      await restrictedKey({ permissions: ['publish', 'subscribe'], topics: ['other'] }),
    )
    await restricted.line('PSUBSCRIBE *')
    await subscriber.line('PSUBSCRIBE zzz*')
    expect(await client.line('PUBLISH ch x')).toBe(0)
    await subscriber.line('PSUBSCRIBE c*')
    await subscriber.line('SUBSCRIBE ch')
    expect(await client.line('PUBLISH ch x')).toBe(2)
  })

  test('a channel that is named twice is one subscription', async () => {
    const first = await client.line('SUBSCRIBE a a b')
    await eventually('all replies have arrived', () => client.others.length === 2 || undefined)
    expect([first, ...client.others].map(String)).toEqual(['subscribe,a,1', 'subscribe,a,1', 'subscribe,b,2'])
  })

  test('do not keep the place of a client that leaves while it subscribes', async () => {
    const { replicator, services } = node.http
    const countBefore = services.events.hub.count
    const accepted = once(node.server.server, 'connection')
    const leaving = await node.connect(token)
    const [socket] = (await accepted) as [Socket]
    const mayPropose = Promise.withResolvers<void>()
    let isReserving = false
    replicator.propose = async (command) => {
      // The subscribers of earlier tests cause proposals too.
      if (JSON.stringify(decodeCommand(command)).includes('subscription.acquire')) {
        isReserving = true
        await mayPropose.promise
      }
      return SingleNodeReplicator.prototype.propose.call(replicator, command)
    }
    void leaving.line('SUBSCRIBE a')
    await eventually('the node is reserving a place', () => isReserving || undefined)
    leaving.socket.resetAndDestroy()
    await eventually('the connection is closed', () => socket.closed || undefined)
    mayPropose.resolve()
    Reflect.deleteProperty(replicator, 'propose')
    await client.line('SUBSCRIBE a')
    expect(services.events.hub.count).toBe(countBefore + 1)
  })

  test('arrive once and in order if the client is slow, whatever else is published', async () => {
    const subscriber = await node.connect(token)
    await subscriber.line('PSUBSCRIBE a*')
    subscriber.socket.pause()
    const padding = 'x'.repeat(60_000)
    for (let round = 0; round < 130; round += 1) {
      await client.sendAll([
        ['PUBLISH', 'a', `${round} ${padding}`],
        ['PUBLISH', 'b', round],
        ['PUBLISH', 'b', round],
      ])
    }
    subscriber.socket.resume()
    await eventually('the last message has arrived', () =>
      subscriber.others.some((one) => Array.isArray(one) && String(one[3]).startsWith('129 ')) ? true : undefined,
    )
    const rounds = subscriber.others.map((one) => Number.parseInt(String((one as readonly string[])[3]), 10))
    expect(rounds).toEqual(Array.from({ length: 130 }, (_, round) => round))
  })

  test('are the only thing that clients of version 2 receive while they are subscribed', async () => {
    expect(await client.line('SUBSCRIBE a')).toEqual(['subscribe', 'a', 1])
    expect(await client.line('PSUBSCRIBE a*')).toEqual(['psubscribe', 'a*', 2])
    expect(await client.line('GET a')).toMatchObject({ message: expect.stringContaining('allowed in this') as string })
    expect(await client.line('PING')).toEqual(['pong', ''])
    await post('events', { topic: 'a', data: 1 })
    await eventually('the messages have arrived', () => client.others.length > 1 || undefined)
    expect(client.others).toEqual([
      ['message', 'a', '1'],
      ['pmessage', 'a*', 'a', '1'],
    ])
    expect(await client.line('UNSUBSCRIBE')).toEqual(['unsubscribe', 'a', 1])
    expect(await client.line('PUNSUBSCRIBE a*')).toEqual(['punsubscribe', 'a*', 0])
    expect(await client.line('GET a')).toBe(null)
  })
})

test('PUBLISH replies null if the cluster cannot confirm it, because libraries end the program after an error', async () => {
  for (const code of ['OUTCOME_UNKNOWN', 'NO_LEADER'] as const) {
    node.http.replicator.refuseWith(code)
    const replies = await client.sendAll([
      ['PUBLISH', 'a', 1],
      ['SET', 'a', 1],
    ])
    node.http.replicator.refuseWith(null)
    expect(replies).toEqual([null, expect.any(Error)])
  }
  expect(await (await node.connect()).line('PUBLISH a 1')).toBe(0)
})

test('a tenant that is too fast waits instead of getting errors', async () => {
  const limits = { rate_per_second_data_limit: 20 }
  await node.http.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body: { api_key: token, limits } })
  const begin = performance.now()
  for (let at = 0; at < 5; at++) {
    expect(await client.sendAll(Array.from({ length: 5 }, () => ['GET', 'a']))).toEqual(Array(5).fill(null))
  }
  expect(performance.now() - begin).toBeGreaterThan(200)
})

test('the connection is encrypted with the certificate of the node', async () => {
  const { cert, key } = makeCertificate({ issuer: makeCertificate(), hosts: ['localhost'] })
  const encrypted = await RedisNode.start({ tls: { cert, key } })
  try {
    const socket = connect({ port: encrypted.port, host: '127.0.0.1', rejectUnauthorized: false })
    await once(socket, 'secureConnect')
    expect(socket.getPeerCertificate().fingerprint256).toBe(new X509Certificate(cert).fingerprint256)
    const secured = new RedisClient(socket)
    expect(await secured.send('AUTH', ROOT_KEY)).toBe('OK')
    expect(await secured.line('SET a 1')).toBe('OK')
    expect(await secured.line('GET a')).toBe('1')
    // Writes end later with TLS, so the node waits for them after many replies, and after a large one.
    const large = 'x'.repeat(500_000)
    const pings = Array.from({ length: 100 }, () => ['PING'])
    expect(await secured.sendAll([...pings, ['ECHO', large], ['GET', 'a']])).toEqual([
      ...pings.map(() => 'PONG'),
      large,
      '1',
    ])
    secured.close()
  } finally {
    await encrypted.stop()
  }
})
