// How the client divides an upload if its requests are refused or lost, or if its stream fails.
import { randomBytes } from 'node:crypto'
import { EventEmitter, on } from 'node:events'
import { Readable } from 'node:stream'
import { systemClock } from '../../../src/base/clock.ts'
import { connect } from '../../../src/client/client.ts'
import { HAS_SOFT_LIMITS } from '../../../src/client/options.ts'
import { FetchTransport } from '../../../src/client/transport/fetch-transport.ts'
import { TransportFailure } from '../../../src/client/transport/transport.ts'
import type { Answer, Exchange } from '../../../src/client/transport/transport.ts'
import { insiError } from '../../../src/contract/errors.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'

const KIB = 1024
const CONTENT = randomBytes(2048 * KIB)
const PAGE = '<html>\r\n<head><title>413 Too Large</title></head>\r\n<body><hr></body></html>'

let node: HttpNode
let token: string
let skippedMs = 0
beforeAll(async () => {
  node = await HttpNode.start()
})
beforeEach(async () => {
  token = await node.createKey()
})
afterAll(() => node.stop())

/** `intercept` can respond in place of the node. */
function clientWith(
  intercept: (sizeKib: number, count: number) => Answer | void | Promise<void> = () => {},
  interceptOthers: (route: string | undefined) => Answer | void = () => {},
  limits: object = { retry: { backoffMinMs: 1, backoffMaxMs: 1, roundsMax: 1 }, [HAS_SOFT_LIMITS]: true },
) {
  const real = new FetchTransport(systemClock)
  const sizesKib: number[] = []
  const routes: string[] = []
  const exchange = async (request: Exchange): Promise<Answer> => {
    routes.push(request.url.pathname.replace('/db/api/v1/', ''))
    if (typeof request.body !== 'object') return interceptOthers(routes.at(-1)) ?? real.exchange(request)
    const sizeKib = Math.round(Number(request.body.size) / KIB)
    return (await intercept(sizeKib, sizesKib.push(sizeKib))) ?? real.exchange(request)
  }
  const { blobs } = connect(`http://127.0.0.1:${node.port('public')}`, token, {
    transport: { exchange, close: () => {} },
    ...limits,
    clock: { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + skippedMs },
  })
  const stored = async (): Promise<Buffer> => Buffer.concat(await Readable.from((await blobs.get('a')) ?? []).toArray())
  return { blobs, routes, sizesKib, stored }
}

const refuse = (): Answer => ({ status: 413, headers: { server: 'nginx' }, text: PAGE })
function hide(): never {
  throw new TransportFailure('lost', 'Failed to fetch')
}
const unfinished = async (): Promise<unknown> =>
  (await node.call('public', '/db/api/v1/blob/uploads', { token })).json()

/** It uses one buffer for all chunks. */
async function* slowStream(atEnd = async (): Promise<void> => {}): AsyncGenerator<Buffer> {
  const chunk = Buffer.alloc(512 * KIB)
  for (let at = 0; at < CONTENT.length; at += chunk.length) {
    skippedMs += 60_000
    CONTENT.copy(chunk, 0, at)
    yield chunk
  }
  await atEnd()
}

test.each([
  ['nothing refuses it', () => {}, [2048]],
  ['a proxy refuses it', refuse, [2048, 1024, 1024]],
  ['a browser hides the refusal', hide, [2048, 1024, 1024]],
])('a file arrives in few parts if %s', async (_name, fail, expected) => {
  const { blobs, sizesKib, stored } = clientWith((sizeKib) => (sizeKib > 1024 ? fail() : undefined))
  await blobs.set('a', CONTENT)
  expect([sizesKib, await stored()]).toEqual([expected, CONTENT])
})

test('a small file is divided, too', async () => {
  const { blobs, stored } = clientWith((sizeKib) => (sizeKib > 100 ? refuse() : undefined))
  await blobs.set('a', CONTENT.subarray(0, 200 * KIB))
  expect(await stored()).toEqual(CONTENT.subarray(0, 200 * KIB))
})

test.each([
  ['UNEXPECTED_ANSWER', '413 Too Large (from the proxy nginx). Raise its limit for request bodies', refuse, 4],
  ['UPLOAD_INCOMPLETE', 'the file was not stored: Failed to fetch', hide, 8],
  [
    'UPLOAD_INCOMPLETE',
    'the file was not stored: 504 Time-out (from a proxy or another program)',
    () => ({ status: 504, headers: {}, text: '<html><body><h1>504 Time-out</h1>\nMore</body></html>' }),
    8,
  ],
])('attempts without progress soon end with %s', async (code, message, fail, count) => {
  const { blobs, sizesKib } = clientWith(fail)
  await expect(blobs.set('a', CONTENT)).rejects.toMatchObject({ code, message })
  expect(sizesKib).toHaveLength(count)
})

test('a stream does not begin with blob/received, which would wait for a node that is frozen', async () => {
  const { blobs, routes, stored } = clientWith()
  await blobs.set('a', new Blob(Array(5).fill(CONTENT)).stream())
  expect(routes).toEqual(['blob/append', 'blob/append', 'blob/commit'])
  expect((await stored()).equals(Buffer.concat(Array(5).fill(CONTENT)))).toBe(true)
})

test.each([KIB, CONTENT.length])('a stream of %d bytes survives a lost request', async (size) => {
  const real = new FetchTransport(systemClock)
  let count = 0
  const exchange = async (request: Exchange): Promise<Answer> => {
    const answer = await real.exchange(request)
    return typeof request.body === 'object' && ++count === 1 ? hide() : answer
  }
  const { blobs } = connect(`http://127.0.0.1:${node.port('public')}`, token, { transport: { exchange, close() {} } })
  await blobs.set('a', Readable.from([CONTENT.subarray(0, size)]), { overwrite: false })
  expect((await clientWith().stored()).equals(CONTENT.subarray(0, size))).toBe(true)
})

const refusalOf = (code: string, status: number): Answer => ({
  status,
  headers: { 'retry-after': '0' },
  text: JSON.stringify({ error_type: code, message: code }),
})

test('a small stream that is too slow for its idempotency key is sent as a part', async () => {
  const { blobs, routes, stored } = clientWith((): Answer | void =>
    routes.at(-1) === 'blob/set' ? refusalOf('IDEMPOTENCY_KEY_EXPIRED', 410) : undefined,
  )
  await blobs.set('a', Readable.from(['slow']))
  expect(String(await stored())).toBe('slow')
})

test.each([
  ['RATE_LIMITED', 429],
  ['NO_LEADER', 503],
])('a stream that has begun waits during %s, but not forever', async (code, status) => {
  const refusal = refusalOf(code, status)
  const commits = [refusal]
  const { blobs, stored } = clientWith(
    (_, count) => (count === 2 ? refusal : undefined),
    () => commits.pop(),
  )
  await blobs.set('a', Readable.from(Array(5).fill(CONTENT)))
  expect((await stored()).length).toBe(5 * CONTENT.length)
  const refused = clientWith((_, count) => {
    skippedMs += 60_000
    return count > 1 ? refusal : undefined
  })
  await expect(refused.blobs.set('a', slowStream())).rejects.toMatchObject({ code })
})

test.each([
  [{}, 'stored'],
  [{ retry: { roundsMax: 100 } }, 'stored'],
  [{ totalTimeoutMs: 2_000 }, 'NO_LEADER'],
  [{ retry: { roundsMax: 1 } }, 'NO_LEADER'],
  [{ retry: { retryAfterMaxMs: 0 } }, 'NO_LEADER'],
])('with the options %j, an upload that meets an outage of 31 s ends as %s', async (limits, outcome) => {
  const commits = [refusalOf('NO_LEADER', 503)]
  const refuseLate = (): Answer | undefined => {
    skippedMs += 31_000
    return commits.pop()
  }
  const { blobs } = clientWith(undefined, refuseLate, limits)
  const ended = blobs.set('a', Readable.from([CONTENT])).then(
    () => 'stored',
    (error: { readonly code: string }) => error.code,
  )
  expect(await ended).toBe(outcome)
})

test('a commit that finds no leader is repeated, although it has already claimed the parts', async () => {
  const { proposer } = node.services
  const applyFor = proposer.applyFor.bind(proposer)
  proposer.applyFor = () => {
    proposer.applyFor = applyFor
    return Promise.reject(insiError('NO_LEADER'))
  }
  const { blobs, stored } = clientWith()
  await blobs.set('a', slowStream())
  expect(CONTENT.equals(await stored())).toBe(true)
})

test('a part is sent again while its stream is silent', async () => {
  const resent = Promise.withResolvers<void>()
  const real = new FetchTransport(systemClock)
  let count = 0
  const exchange = async (request: Exchange): Promise<Answer> => {
    if (typeof request.body !== 'object') return real.exchange(request)
    if (++count === 1) return Readable.from(request.body.stream()).toArray().then(refuse)
    resent.resolve()
    return real.exchange(request)
  }
  const { blobs } = connect(`http://127.0.0.1:${node.port('public')}`, token, { transport: { exchange, close() {} } })
  const content = Buffer.concat(Array(5).fill(CONTENT))
  await blobs.set(
    'a',
    new ReadableStream({
      start: (unread) => unread.enqueue(content),
      pull: (unread) => resent.promise.then(() => unread.close()),
    }),
  )
  expect(content.equals(await clientWith().stored())).toBe(true)
})

test('a stream that exceeds its size while a part is being sent is not stored', async () => {
  const { blobs } = clientWith()
  const stream = Readable.from([Buffer.alloc(9 * KIB * KIB), Buffer.alloc(9 * KIB * KIB)])
  await expect(blobs.set('a', stream, { size: 16 * KIB * KIB })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  expect(await blobs.keys('')).toEqual([])
})

test('a silent iterator is closed when its upload fails', async () => {
  const emitter = new EventEmitter()
  const silent = on(emitter, 'data') as AsyncIterable<never>
  await expect(clientWith().blobs.set('a', silent, { timeoutMs: 1 })).rejects.toMatchObject({ code: 'TIMED_OUT' })
  expect(emitter.listenerCount('data')).toBe(0)
})

test('a commit without a response has an unknown outcome', async () => {
  const { blobs } = clientWith(undefined, (route) => (route === 'blob/commit' ? hide() : undefined))
  await expect(blobs.set('a', slowStream())).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
})

test('an aborted stream has freed its parts when the call ends', async () => {
  const controller = new AbortController()
  const { blobs, routes } = clientWith((_, count) => (count === 2 ? controller.abort() : undefined))
  await expect(blobs.set('a', slowStream(), { signal: controller.signal })).rejects.toMatchObject({
    name: 'AbortError',
  })
  expect([routes.at(-1), await unfinished()]).toEqual(['blob/cancel', { uploads: [] }])
})

test.each([KIB, CONTENT.length])('a stream that has reached its size of %d but stays open is stored', async (size) => {
  const { blobs, stored } = clientWith()
  const content = CONTENT.subarray(0, size)
  await blobs.set('a', new ReadableStream({ start: (unread) => unread.enqueue(content) }), { size })
  expect(await stored()).toEqual(content)
})

test('a late repeat of a part does not complete a stream that has grown since', async () => {
  const append = (body: string, offset: number, size: number): Promise<unknown> =>
    node.call('public', `/db/api/v1/blob/append?key=a&upload=u&offset=${offset}&size=${size}`, { token, body })
  await append('ab', 0, 4)
  await append('cd', 2, 6)
  await append('ab', 0, 4)
  await append('ef', 4, 6)
  await node.call('public', '/db/api/v1/blob/commit', { token, body: { key: 'a', upload: 'u' } })
  expect(String(await clientWith().stored())).toBe('abcdef')
})

test('a slow stream is sent as it arrives, and survives a lost request', async () => {
  const { blobs, sizesKib, stored } = clientWith((_, count) => (count === 2 ? hide() : undefined))
  await blobs.set('a', slowStream())
  expect([sizesKib[0], CONTENT.equals(await stored())]).toEqual([1024, true])
})

test('if the earlier parts are lost, a stream is stored only if it can be read again', async () => {
  const lose = async (_: number, count: number): Promise<void> => {
    if (count === 2) await node.call('public', '/db/api/v1/blob/cancel', { token, body: { key: 'a' } })
  }
  await expect(clientWith(lose).blobs.set('a', slowStream())).rejects.toMatchObject({ code: 'UPLOAD_EXPIRED' })
  const { blobs, stored } = clientWith(lose)
  expect(await blobs.keys('')).toEqual([])
  await blobs.set('a', { size: CONTENT.length, stream: slowStream })
  expect(await stored()).toEqual(CONTENT)
})

test('nothing remains of a stream that fails, stays silent, or has the wrong size', async () => {
  const { blobs, stored } = clientWith()
  await blobs.set('a', 'old')
  await expect(
    blobs.set(
      'a',
      slowStream(() => Promise.reject(new Error('broken'))),
    ),
  ).rejects.toMatchObject({ code: 'UPLOAD_INCOMPLETE', message: expect.stringContaining('broken') })
  const changed = { code: 'INVALID_ARGUMENT', message: expect.stringContaining('The file changed') }
  for (const size of [0, 1536 * KIB, CONTENT.length + 1]) {
    for (const content of [slowStream(), { size: null, stream: slowStream }])
      await expect(blobs.set('a', content, { size })).rejects.toMatchObject(changed)
  }
  await expect(blobs.set('a', new ReadableStream(), { timeoutMs: 1 })).rejects.toMatchObject({ code: 'TIMED_OUT' })
  expect([String(await stored()), await unfinished()]).toEqual(['old', { uploads: [] }])
})
