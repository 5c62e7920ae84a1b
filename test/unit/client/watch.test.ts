// Watches over a real HTTP server: what they return, and how they handle broken connections.
import { getEventListeners } from 'node:events'
import { systemClock } from '../../../src/base/clock.ts'
import type { Clock } from '../../../src/base/clock.ts'
import { InsiClient } from '../../../src/client/client.ts'
import { SILENCE_MAX_MS } from '../../../src/client/transport/transport.ts'
import type { WatchFrame } from '../../../src/client/watch.ts'
import type { ErrorCode } from '../../../src/contract/errors.ts'
import { eventually } from '../../support/eventually.ts'
import { ScriptedServer, apiError, closedPort, json } from './scripted-server.ts'
import { accept } from './scripted-stream.ts'
import type { ScriptedStream, Serve } from './scripted-stream.ts'

let server: ScriptedServer
let client: InsiClient
/** How the server handles each connection: serves it, or rejects it with an error. It drops all later ones. */
let script: (ReturnType<typeof accept> | ErrorCode)[]

// Each test has its own server, so that a leftover connection attempt cannot use up what the next test has scripted.
beforeEach(async () => {
  script = []
  server = await ScriptedServer.start(() => {
    const next = script.shift() ?? 'drop'
    return typeof next === 'string' && next !== 'drop' ? apiError(next) : next
  })
  client = clientOf([server.url])
})
afterEach(async () => {
  client.close()
  await server.stop()
})

const asked = (): unknown[] => server.requests.map(({ query }) => query)

function clientOf(urls: readonly string[]): InsiClient {
  const endpoints = urls.map((publicUrl) => ({ publicUrl }))
  return new InsiClient({ endpoints, apiKey: 'insi_key', retry: { backoffMinMs: 1, backoffMaxMs: 5 } })
}

/** Sends the first message of a connection, then one for each revision in `revisions`, then calls `after`. */
function serve(beginsAfter: number, revisions: readonly number[], after: Serve = () => {}): ReturnType<typeof accept> {
  return accept(beginsAfter, (stream) => {
    for (const revision of revisions)
      stream.send(revision, { revision, changes: [{ key: `k${revision}`, value: null }] })
    after(stream)
  })
}

const drop: Serve = (stream) => stream.drop()

async function take(frames: AsyncIterable<WatchFrame>, count: number): Promise<WatchFrame[]> {
  const taken: WatchFrame[] = []
  for await (const frame of frames) if (taken.push(frame) === count) break
  return taken
}

const revisionsOf = (frames: readonly WatchFrame[]): number[] => frames.map(({ revision }) => revision)

test('starts at the requested revision, and reports up to which revision everything has been read', async () => {
  script = [serve(812, [815])]
  const watch = await client.values.watch('a b', { since: 812 })
  expect(watch.revision).toBe(812)
  expect(await take(watch, 1)).toEqual([{ revision: 815, changes: [{ key: 'k815', value: null, expiresAt: null }] }])
  expect(watch.revision).toBe(815)
  expect(asked()).toEqual([{ prefix: 'a b', since: '812' }])
})

test.each<[string, Serve]>([
  ['breaks', drop],
  ['is closed because the node is stopping', (stream) => stream.close({ code: 1012, reason: 'node is stopping' })],
])(
  'if a connection %s, it is reopened after the last revision, even if the server temporarily rejects it',
  async (_name, end) => {
    script = [serve(10, [11, 12], end), 'NO_LEADER', 'OVERLOADED', serve(12, [13], end), serve(13, [14])]
    const watch = await client.cache.watch('')
    expect(revisionsOf(await take(watch, 4))).toEqual([11, 12, 13, 14])
    const since = (revision: string) => ({ prefix: '', since: revision })
    expect(asked()).toEqual([{ prefix: '' }, since('12'), since('12'), since('12'), since('13')])
  },
)

test('if changes are no longer available, a gap is reported and the watch continues after it', async () => {
  script = [serve(10, [11], drop), 'WATCH_TOO_OLD', serve(40, [41])]
  const watch = await client.values.watch('')
  const [, gap, next] = await take(watch, 3)
  expect(gap).toEqual({ revision: 40, changes: [], gap: { missedAfter: 11, missedThrough: 40 } })
  expect(next?.revision).toBe(41)
})

test('a starting point that is too old is an error, because the missed changes cannot be recovered', async () => {
  script = ['WATCH_TOO_OLD']
  await expect(client.values.watch('', { since: 1 })).rejects.toMatchObject({ code: 'WATCH_TOO_OLD' })
})

test('a live view lists again if its node was replaced before it could watch', async () => {
  const listing = (asOf: number) => json({ entries: [], next: null, as_of: asOf })
  const answers = [listing(1), apiError('WATCH_TOO_OLD'), listing(40), serve(40, [41])]
  server.script = () => answers.shift() ?? 'drop'
  const live = client.values.live('')
  await live.next()
  expect((await live.next()).value).toMatchObject({ changes: [{ key: 'k41' }] })
  await live.return()
})

test.each<[string, typeof script]>([
  [
    'ends because the key was deleted',
    [serve(1, [], (stream) => stream.close({ code: 4401, reason: 'key deleted' })), 'AUTHENTICATION_FAILED'],
  ],
  ['is rejected because the key is invalid', [serve(1, [], drop), 'AUTHENTICATION_FAILED']],
])('a watch that %s fails with AUTHENTICATION_FAILED', async (_name, connections) => {
  script = connections
  const watch = await client.values.watch('')
  await expect(take(watch, 1)).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })
})

test('after a long outage, the watch fails with the last error', async () => {
  script = [serve(1, [], drop)]
  const watch = await client.values.watch('', { reconnectForMs: 20 })
  await expect(take(watch, 1)).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
})

test('an invalid message ends the watch with UNEXPECTED_ANSWER', async () => {
  script = [serve(1, [], (stream) => stream.send(2, '{"revision":"2"}'))]
  await expect(take(await client.values.watch(''), 1)).rejects.toMatchObject({ code: 'UNEXPECTED_ANSWER' })
})

test('another endpoint is used if the first one is unavailable', async () => {
  const away = await closedPort()
  client.close()
  client = clientOf([`http://127.0.0.1:${away}`, server.url])
  script = [serve(1, [2])]
  expect(revisionsOf(await take(await client.values.watch(''), 1))).toEqual([2])
})

test('an abort ends the watch without an error, both while it is waiting and while it is reconnecting', async () => {
  let opened: ScriptedStream | undefined
  script = [serve(1, [], (stream) => (opened = stream))]
  const waiting = new AbortController()
  const watch = await client.values.watch('', { signal: waiting.signal })
  const read = take(watch, 1)
  waiting.abort()
  expect(await read).toEqual([])
  await eventually('the server sees it', () => (opened?.isClosed === true ? true : undefined))

  const connecting = new AbortController()
  script = [serve(1, [], drop)]
  server.requests.length = 0
  const lost = take(await client.values.watch('', { signal: connecting.signal }), 1)
  await eventually('it tries again', () => (server.requests.length > 2 ? true : undefined))
  connecting.abort()
  expect(await lost).toEqual([])
})

test('a connection that is completely silent is closed and reopened', async () => {
  const silences: (() => void)[] = []
  const after: Clock['after'] = (delayMs, callback, options) => {
    if (delayMs !== SILENCE_MAX_MS) return systemClock.after(delayMs, callback, options)
    silences.push(callback)
    return { cancel: () => void silences.splice(silences.indexOf(callback), 1) }
  }
  client.close()
  client = new InsiClient({ endpoints: [{ publicUrl: server.url }], apiKey: 'k', clock: { ...systemClock, after } })
  script = [serve(1, [2]), serve(2, [3])]
  const frames = (await client.values.watch(''))[Symbol.asyncIterator]()
  expect((await frames.next()).value).toMatchObject({ revision: 2 })
  const next = frames.next()
  const [fire] = await eventually('it waits', () => (silences.length === 1 ? silences : undefined))
  fire?.()
  expect((await next).value).toMatchObject({ revision: 3 })
  expect(asked()[1]).toEqual({ prefix: '', since: '2' })
  await frames.return?.()
})

test("a finished watch leaves no listeners on the caller's signal", async () => {
  const { signal } = new AbortController()
  script = [serve(7, [8]), serve(8, [9])]
  for (let count = 0; count < 2; count += 1) await take(await client.values.watch('', { signal }), 1)
  await eventually('the signal is left alone', () =>
    getEventListeners(signal, 'abort').length === 0 ? true : undefined,
  )
})

test('a live view ignores changes that are older than its list', async () => {
  const entry = { key: 'k7', value: 'x', revision: 7, expires_at: null }
  const answers = [json({ entries: [entry], next: null, as_of: 5 }), serve(5, [7, 8])]
  server.script = () => answers.shift() ?? 'drop'
  const live = client.values.live('')
  await live.next()
  expect((await live.next()).value).toMatchObject({ changes: [{ key: 'k8' }] })
  await live.return()
})
