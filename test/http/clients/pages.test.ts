// What a page gets from a real node: heartbeats, more rights with a new token, and results that match their types.
import { once } from 'node:events'
import { WebSocket } from 'ws'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import { HEARTBEATS_ACCEPT, STREAM_ACCEPT } from '../../../src/client/transport/event-stream.ts'
import { HEARTBEATS_WANTED } from '../../../src/contract/event-routes.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'

let node: HttpNode
let url: string
let key: string
let backend: InsiClient
beforeAll(async () => {
  node = await HttpNode.start()
  url = `http://127.0.0.1:${node.port('public')}`
  key = await node.createKey()
  backend = connect(url, key)
  await backend.redis([
    ['MSET', 'a', 1, 'b', 2, 'long', 'x'.repeat(50_000)],
    ['HSET', 'h', 'name', 'Ann'],
    ['ZADD', 'z', 10, 'ann'],
    ['XADD', 's', '1-0', 'name', 'Ann'],
  ])
})
afterAll(async () => {
  backend.close()
  await node.stop()
})

async function first<Of>(items: AsyncIterable<Of>): Promise<Of> {
  for await (const item of items) return item
  throw new Error('there is no result')
}

test.each([true, false])('a stream has new comments only if its client asks for heartbeats: %s', async (isWanted) => {
  const path = `/db/api/v1/redis/live?command=["GET","long"]&token=${key}`
  const response = await fetch(url + path, { headers: { accept: isWanted ? HEARTBEATS_ACCEPT : STREAM_ACCEPT } })
  const beginning = Buffer.from(await first(response.body as AsyncIterable<Uint8Array>)).toString()
  expect(beginning).toMatch(isWanted ? /^: heartbeats 3000 \d{13}\n\nretry/ : /^retry/)

  const socket = new WebSocket(url + path, ['insi.stream', ...(isWanted ? [HEARTBEATS_WANTED] : [])])
  const messages: string[] = []
  socket.on('message', (message: Buffer) => messages.push(String(message).slice(0, 12).trim()))
  await eventually('the result', () => messages.find((one) => one.startsWith('data')))
  expect(messages.filter((one) => /^: \w/.test(one))).toEqual(isWanted ? [': heartbeats', ': long'] : [])
  socket.close()
  await once(socket, 'close')
})

test('a WebSocket can get a long message in parts, which end between characters', async () => {
  const text = '€'.repeat(30_000)
  await connect(url, key).values.set('euros', text)
  const path = `/db/api/v1/redis/live?command=["GET","euros"]&token=${key}`
  const socket = new WebSocket(url + path, ['insi.stream', HEARTBEATS_WANTED, 'insi.parts'])
  const parts: Buffer[] = []
  socket.on('message', (part: Buffer) => parts.push(part))
  await eventually('the result', () => parts.join('').includes(text) || undefined)
  socket.close()
  await once(socket, 'close')
  expect(Math.max(...parts.map(({ length }) => length))).toBeLessThanOrEqual(16 * 1024)
  expect(parts.join('')).not.toContain(': long')
})

const READS: Readonly<Record<string, (page: InsiClient) => Promise<unknown>>> = {
  'a request': (page) => page.values.get('b'),
  'a Redis command': (page) => page.redis(['GET', 'b']),
  'a view': (page) => first(page.live(['GET', 'b'])),
  'one of two views': async (page) => {
    const other = page.live(['GET', 'a'])
    try {
      return (await Promise.all([first(page.live(['GET', 'b'])), other.next()]))[0]
    } finally {
      await other.return()
    }
  },
}

test.each(Object.entries(READS))('if %s is denied, the client asks for a new token once', async (_name, read) => {
  const keys = ['a']
  let count = 0
  const page = connect(url, () => backend.keys.createToken({ permissions: ['read'], keys, ttlMs: 600_000 + ++count }))
  await expect(read(page)).rejects.toMatchObject({ code: expect.stringMatching(/PERMISSION_DENIED|COMMAND_FAILED/) })
  expect(count).toBe(2)
  keys.push('b')
  expect([await read(page), count]).toEqual(['2', 3])
  keys.shift()
  await page.refreshToken()
  expect(count).toBe(4)
  await expect(page.values.get('a')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
  page.close()
})

test.each([true, false])('commands that are denied together share one new token (batching: %s)', async (batching) => {
  let count = 0
  const token = () => backend.keys.createToken({ permissions: ['read'], keys: [++count > 1 ? 'b' : 'a'] })
  const page = connect(url, token, { batching })
  const replies = await Promise.all(Array.from({ length: 20 }, () => page.redis(['GET', 'b'])))
  expect([new Set(replies), count]).toEqual([new Set(['2']), 2])
  page.close()
})

test('after refreshToken, what only the previous user may see ends', async () => {
  let user = 'a'
  const rules = { permissions: ['read', 'subscribe'] } as const
  const page = connect(url, () => backend.keys.createToken({ ...rules, keyPrefixes: [user, 'h'], topicNames: [user] }))
  const [own, shared, entries] = [page.live(['GET', 'a']), page.live(['HGET', 'h', 'age']), page.values.live('a')]
  await Promise.all([own.next(), shared.next(), entries.next()])
  const events = await page.events.subscribe('a')
  const ends = Promise.allSettled([own.next(), entries.next(), first(events)])
  const denied = { reason: { code: 'PERMISSION_DENIED' } }
  user = 'b'
  await page.refreshToken()
  expect(await ends).toMatchObject([denied, denied, denied])
  await backend.redis(['HSET', 'h', 'age', 30])
  expect((await shared.next()).value).toBe('30')
  await backend.redis(['HDEL', 'h', 'age'])
  page.close()
})

test('commands that have had an effect do not run again with a new token', async () => {
  let count = 0
  const rules = { permissions: ['read', 'write'], keys: ['n'] } as const
  const page = connect(url, () => backend.keys.createToken({ ...rules, ttlMs: 600_000 + ++count }))
  await page.redis([
    ['INCR', 'n'],
    ['GET', 'b'],
  ])
  expect([await backend.values.get('n'), count]).toEqual(['1', 2])
  page.close()
})

/** The compiler checks that `expected` has the type of `result`, and that this type is not `unknown`. */
async function check<Of>(result: Promise<Of>, expected: unknown extends Of ? never : NoInfer<Of>): Promise<void> {
  expect(await result).toEqual(expected)
}

test('results have the types that follow from their commands', async () => {
  const entries = [{ id: '1-0', fields: { name: 'Ann' } }]
  await check(first(backend.live(['hgetall', 'h'])), { name: 'Ann' })
  await check(first(backend.live(['HMGET', 'h', 'name', 'age'])), ['Ann', null])
  await check(first(backend.live(['ZRANGE', 'z', 0, 9])), ['ann'])
  await check(first(backend.live(['ZRANGE', 'z', 0, 9, 'REV', 'withscores'])), [{ member: 'ann', score: 10 }])
  await check(first(backend.live(['ZRANK', 'z', 'ann'])), 0)
  await check(first(backend.live(['ZRANK', 'z', 'ann', 'WITHSCORE'])), { rank: 0, score: 10 })
  await check(first(backend.live(['ZMSCORE', 'z', 'ann', 'bob'])), [10, null])
  await check(first(backend.live(['XRANGE', 's', '-', '+'])), entries)
  await check(first(backend.live(['XREAD', 'STREAMS', 's', 0])), { key: 's', entries, gap: false })
  await check(backend.redis(['HGETALL', 'h']), ['name', 'Ann'])
  await check(backend.redis(['ZSCORE', 'z', 'ann']), '10')
  await check(backend.redis(['ZRANK', 'z', 'ann', 'WITHSCORE']), [0, '10'])
  await check(backend.redis(['XRANGE', 's', '-', '+']), [['1-0', ['name', 'Ann']]])
  await check(backend.redis(['HEXISTS', 'h', 'name']), 1)
})
