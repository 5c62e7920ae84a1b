// Clients that close their sending side and then read, as `nc -N` does. They get all their replies, through both protocols.
import { once } from 'node:events'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { makeCertificate } from '../../support/certificates.ts'
import { eventually } from '../../support/eventually.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { stallWrites } from '../../support/nodes/stalled-writes.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

const REFUSAL = '-ERR a blocking command needs an open connection, so it and the later commands were not run\r\n'
let node: RedisNode
let clock: VirtualClock
let token: string

beforeEach(async () => {
  clock = new VirtualClock()
  node = await RedisNode.start({ clock })
  token = await node.http.createKey()
})
afterEach(() => node.stop())

const until = (what: string, isTrue: () => boolean) => eventually(what, () => isTrue() || undefined)
const command = async (line: string) => (await node.connect(token)).line(line)
const countOf = (pattern: RegExp, text: string): number => text.match(pattern)?.length ?? 0

/** Lets the node see what was sent before, and then lets time pass. */
async function pass(durationMs: number): Promise<void> {
  for (let count = 0; count < 5; count += 1) await node.http.call('ops', '/livez')
  clock.advance(durationMs)
}

/** `all` resolves with what the socket has received when it is closed. */
function read(socket: Socket) {
  const seen = { socket, text: '', all: once(socket, 'close').then((): string => seen.text) }
  socket.setEncoding('latin1').on('data', (text: string) => (seen.text += text))
  return seen
}

const openRedis = () => read(connect(node.port, '127.0.0.1'))
const openHttp = () => read(connect(node.http.port('public'), '127.0.0.1'))

function pipe(connection: ReturnType<typeof read>, text: string) {
  connection.socket.end(text)
  return connection
}

const pipeRedis = (lines: string) => pipe(openRedis(), `AUTH ${token}\n${lines}`)

function requestOf(route: string, body?: object, version = '1.1'): string {
  const text = body === undefined ? '' : JSON.stringify(body)
  const headers = `Host: localhost\r\nAuthorization: ${token}\r\nAccept: text/event-stream\r\nContent-Length: ${text.length}`
  return `${body === undefined ? 'GET' : 'POST'} /db/api/v1/${route} HTTP/${version}\r\n${headers}\r\n\r\n${text}`
}

/** Refuses all operations until the result is called. */
function limitRate(): () => void {
  const { rateTokens } = node.http.services.admission
  const denial = { limit: 1, burst: 100, retryAfterMs: 1 } as ReturnType<typeof rateTokens.limitKey>
  rateTokens.limitKey = () => denial
  return () => void Reflect.deleteProperty(rateTokens, 'limitKey')
}

describe('Redis', () => {
  const TRANSACTIONS = 'MULTI\nINCR s\nEXPIRE s 600\nEXEC\n'.repeat(10)

  /** Starts a load that stops in its middle until `end` is called. */
  async function beginLoad(lines: string) {
    const { end, held } = stallWrites(node.http, 'slow')
    const { all } = pipeRedis(`${lines}SELECT 0\nSET other slow\nSELECT 0\n${lines}`)
    await until('it has stopped', () => held.length > 0)
    return { all, end }
  }

  test('four loaders of one counter lose nothing', async () => {
    const lines = 'INCR visits\n'.repeat(500)
    const first = await beginLoad(lines)
    const others = [openRedis(), openRedis(), openRedis()]
    for (const { socket } of others) socket.write(`AUTH ${token}\n${lines}${lines}`)
    await pass(100)
    for (const { socket } of others) socket.end()
    await pass(6_000)
    await first.end()
    const replies = await Promise.all([first, ...others].map(({ all }) => all))
    expect(replies.map((text) => countOf(/^:\d+/gm, text))).toEqual([1_000, 1_000, 1_000, 1_000])
    expect(await command('GET visits')).toBe('4000')
  })

  test('a client that closes its side a second later loses nothing beside a load', async () => {
    const load = await beginLoad(TRANSACTIONS)
    const { all, socket } = openRedis()
    socket.write(`AUTH ${token}\n${'INCR s\n'.repeat(10)}`)
    await pass(1_000)
    socket.end()
    await pass(6_000)
    await load.end().then(() => load.all)
    expect([countOf(/^:\d+/gm, await all), await command('GET s')]).toEqual([10, '30'])
  })

  test('an ordinary connection does not wait for a load', async () => {
    const load = await beginLoad(TRANSACTIONS)
    expect(await command('INCR s')).toBe(11)
    await load.end().then(() => load.all)
    expect(await command('GET s')).toBe('21')
  })

  test('a command that blocks ends the connection', async () => {
    expect(await pipeRedis('INCR n\nBLPOP jobs 0\nINCR n\n').all).toBe(`+OK\r\n:1\r\n${REFUSAL}`)
  })

  test.each(['BRPOP jobs 0', 'BLMOVE jobs taken LEFT LEFT 0'])(
    '%s takes no job that is pushed after its client has closed',
    async (line) => {
      const { end, held } = stallWrites(node.http, 'slow')
      const { all } = pipeRedis(`SET done slow\n${line}\n`)
      await until('it has stopped', () => held.length > 0)
      await pass(0)
      await command('LPUSH jobs job')
      await end()
      expect([await all, await command('LLEN jobs')]).toEqual([`+OK\r\n+OK\r\n${REFUSAL}`, 1])
    },
  )

  /** An error would reach the application, for example whenever a worker of BullMQ closes. */
  describe('a client that has only sent a blocking command gets no reply', () => {
    async function logIn() {
      const connection = openRedis()
      connection.socket.write(`AUTH ${token}\n`)
      await until('it has logged in', () => connection.text !== '')
      return connection
    }

    test('if it closes while the command waits', async () => {
      const { all, socket } = await logIn()
      socket.write('BZPOPMIN marker 0\n')
      await eventually('it waits', async () => /blocked_clients:1/.exec((await command('INFO')) as string) ?? undefined)
      socket.end()
      expect(await all).toBe('+OK\r\n')
    })

    test('if it closes at once', async () => {
      expect(await pipe(await logIn(), 'BZPOPMIN marker 0\n').all).toBe('+OK\r\n')
    })

    test('unless another command follows', async () => {
      expect(await pipe(await logIn(), 'BZPOPMIN marker 0\nINCR n\n').all).toBe(`+OK\r\n${REFUSAL}`)
    })
  })

  test('a blocked command sees the close behind a large value', async () => {
    const { all } = pipeRedis(`BRPOP jobs 0\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$3000000\r\n${'x'.repeat(3_000_000)}\r\n`)
    expect(await all).toBe(`+OK\r\n${REFUSAL}`)
  })
})

test.each([
  ['Redis', () => pipeRedis('INCRBY n 42\n'), ':42'],
  ['HTTP', () => pipe(openHttp(), requestOf('pipeline', [['INCRBY', 'n', '42']])), '{"result":42}'],
])('commands wait for their rate limit: %s', async (_, send, reply) => {
  const allow = limitRate()
  const { all, socket } = send()
  await once(socket, 'finish')
  for (let count = 0; count < 3; count += 1) await pass(100)
  allow()
  await until('it has ended', () => (clock.advance(10), socket.closed))
  expect(await all).toContain(reply)
})

test('commands that wait for their rate limit do not run if their client closes its side after a timeout', async () => {
  const client = await node.connect(token)
  const allow = limitRate()
  const replies = client.sendAll([1, 2].map((element) => ['RPUSH', 'list', element]))
  await pass(1_000)
  client.socket.end()
  await until('it has ended', () => (clock.advance(10), client.socket.closed))
  allow()
  expect([await replies, await command('LLEN list')]).toEqual([[new Error('closed'), new Error('closed')], 0])
})

describe('HTTP', () => {
  /** A node in memory would otherwise respond before it sees the close. */
  async function responseTo(request: string, socket: Socket): Promise<string> {
    const { replicator } = node.http
    const { promise, resolve } = Promise.withResolvers<void>()
    const readBarrier = replicator.readBarrier.bind(replicator)
    replicator.readBarrier = () => promise.then(readBarrier)
    const { end } = stallWrites(node.http, '')
    const { all } = pipe(read(socket), request)
    await once(socket, 'finish')
    await pass(0)
    resolve()
    return end().then(() => all)
  }

  describe.each(['1.0', '1.1'])('%s', (version) => {
    test.each<[string, object | undefined]>([
      ['set', { key: 'k', value: 'v' }],
      ['batch', { operations: [{ op: 'set', key: 'k', value: 'v' }] }],
      ['pipeline', [['HSET', 'k', 'f', 'v'], ['PING'], ['HGET', 'k', 'f']]],
      ['blob/set?key=f', { some: 'content' }],
      ['iterate/prefix?prefix=k', undefined],
    ])('%s is answered', async (route, body) => {
      const socket = connect(node.http.port('public'), '127.0.0.1')
      expect(await responseTo(requestOf(route, body, version), socket)).toMatch(/^HTTP\/1.1 200/)
    })
  })

  test('pipelined requests are answered in their order', async () => {
    const { end, held } = stallWrites(node.http, 'slow')
    const sets = ['slow', 'last'].map((value) => requestOf('set', { key: 'k', value }))
    const { all } = pipe(openHttp(), sets.join('') + requestOf('get?key=k'))
    await until('it has begun', () => held.length > 0)
    await pass(2_000)
    await end()
    expect((await all).match(/HTTP\/1.1 \d+|"data":"\w+"/g)).toEqual([
      ...Array<string>(3).fill('HTTP/1.1 200'),
      '"data":"last"',
    ])
  })

  test('a slow body does not count as waiting for a reply', async () => {
    const allow = limitRate()
    const request = requestOf('pipeline', [['INCRBY', 'n', '42']])
    const { all, socket } = openHttp()
    socket.write(request.slice(0, -5))
    await pass(2_000)
    await once(socket.end(request.slice(-5)), 'finish')
    for (let count = 0; count < 3; count += 1) await pass(100)
    allow()
    await until('it has ended', () => (clock.advance(10), socket.closed))
    expect(await all).toContain('{"result":42}')
  })

  async function restartWithTls(): Promise<Socket> {
    await node.stop()
    node = await RedisNode.start({ clock, tls: makeCertificate() })
    token = ROOT_KEY
    return connectTls({ port: node.http.port('public'), host: '127.0.0.1', rejectUnauthorized: false })
  }

  test('TLS makes no difference', async () => {
    const socket = await restartWithTls()
    expect(await responseTo(requestOf('set', { key: 'k', value: 'v' }), socket)).toMatch(/^HTTP\/1.1 200/)
  })

  test.each(['/db/api/v1/watch?prefix=k', '/subscribe/news'])('the stream %s begins, and then ends', async (path) => {
    expect(await pipe(openHttp(), requestOf('').replace('/db/api/v1/', path)).all).toMatch(/^HTTP\/1.1 200/)
    await until('nothing is held', () => node.http.services.memory.requests.totalBytes === 0)
  })

  /** Starts a count that lasts until `end` is called. */
  async function beginCount(connection = openHttp()) {
    const begun = Promise.withResolvers<AbortSignal | undefined>()
    const ended = Promise.withResolvers<number>()
    node.http.services.values.count = (_caller, _prefix, _consistency, signal) => (begun.resolve(signal), ended.promise)
    return { client: pipe(connection, requestOf('count?prefix=k')), signal: await begun.promise, end: ended.resolve }
  }

  test('a long read is answered after an interim response', async () => {
    const { client, end } = await beginCount()
    await until('it is probed', () => (clock.advance(250), client.text !== ''))
    await pass(1_000)
    end(7)
    expect(await client.all).toMatch(/^HTTP\/1.1 100 Continue\r\n\r\nHTTP\/1.1 200/)
  })

  test('with TLS, it gets three at most', async () => {
    const { client, end } = await beginCount(read(await restartWithTls()))
    await until('it is probed', () => (clock.advance(250), countOf(/100 Continue/g, client.text) >= 3))
    clock.advance(3_000)
    end(7)
    expect(await client.all).toMatch(/^(HTTP\/1.1 100 Continue\r\n\r\n){3}HTTP\/1.1 200/)
  })

  test.each([false, true])('a long read ends if its client has really left (TLS: %s)', async (hasTls) => {
    const { client, end, signal } = await beginCount(hasTls ? read(await restartWithTls()) : openHttp())
    client.socket.destroy()
    await until('it is aborted', () => (clock.advance(250), signal?.aborted === true))
    end(0)
  })
})
