// Watching keys: what is delivered, how to resume, when it is too late to resume, and what ends a watch.
import http from 'node:http'
import { eventually } from '../../support/eventually.ts'
import { openSocket } from '../../support/connections/event-client.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import type { Answer } from '../../support/nodes/http-node.ts'

interface Frame {
  readonly revision: number
  readonly changes: readonly { key: string; value: string | null; expires_at?: string | null }[]
}

interface Stream {
  readonly status: number
  text: string
  ended: boolean
  frames(): Frame[]
  close(): void
}

let node: HttpNode
let token: string
const streams: Stream[] = []
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
})
afterEach(() => {
  for (const stream of streams.splice(0)) stream.close()
})

const post = (path: string, body: unknown, key = token): Promise<Answer> =>
  node.call('public', `/db/api/v1/${path}`, { token: key, body })

function watch(
  path: string,
  options: { key?: string; port?: number; headers?: Record<string, string> } = {},
): Promise<Stream> {
  const headers = { authorization: options.key ?? token, accept: 'text/event-stream', ...options.headers }
  return new Promise((resolve, reject) => {
    const request = http.get(
      { host: '127.0.0.1', port: options.port ?? node.port('public'), path: `/db/api/v1/${path}`, headers },
      (response) => {
        const stream: Stream = {
          status: response.statusCode ?? 0,
          text: '',
          ended: false,
          frames: () =>
            stream.text
              .split('\n')
              .filter((line) => line.startsWith('data: {"revision"'))
              .map((line) => JSON.parse(line.slice('data: '.length)) as Frame),
          close: () => request.destroy(),
        }
        streams.push(stream)
        response.on('data', (chunk: Buffer) => (stream.text += String(chunk)))
        response.on('end', () => (stream.ended = true))
        response.on('error', () => {})
        resolve(stream)
      },
    )
    request.on('error', reject)
  })
}

const framesOf = (stream: Stream, count: number): Promise<Frame[]> =>
  eventually(`${count} frames`, () => (stream.frames().length >= count ? stream.frames() : undefined))

/** Whether the watch began. Otherwise the stream says why and ends, because browsers only reconnect after a 200. */
const hasBegun = (stream: Stream): Promise<boolean> =>
  eventually('the stream begins or ends', () => (stream.frames().length > 0 || stream.ended ? true : undefined)).then(
    () => stream.frames().length > 0,
  )

test('changes under the prefix are delivered with their revisions, others are not', async () => {
  const stream = await watch('watch?prefix=p:')
  expect(stream.status).toBe(200)
  const [begin] = await framesOf(stream, 1)
  expect(begin?.changes).toEqual([])
  await post('set', { key: 'q', value: '1' })
  await post('cache/set', { key: 'p:a', value: 'cached' })
  const set = await post('set', { key: 'p:a', value: '1', ttl_ms: 60_000 })
  await post('set', { key: 'p:a', value: '1' }, await node.createKey())
  await post('delete', { key: 'p:a' })
  const [, first, second, ...more] = await framesOf(stream, 3)
  expect(first).toEqual({
    revision: Number(set.headers['x-insi-revision']),
    changes: [{ key: 'p:a', value: '1', expires_at: expect.stringMatching(/Z$/) }],
  })
  expect(second?.changes).toEqual([{ key: 'p:a', value: null }])
  expect(more).toEqual([])
  expect(stream.text).toContain(`id: ${first?.revision}\n`)
})

test('changes of one commit arrive in one frame', async () => {
  const stream = await watch('watch')
  await framesOf(stream, 1)
  const operations = ['a', 'b', 'c'].map((key) => ({ op: 'set', key, value: key }))
  await post('batch', { operations })
  const [, frame] = await framesOf(stream, 2)
  expect(frame?.changes.map(({ key }) => key)).toEqual(['a', 'b', 'c'])
})

test('a list followed by a watch since its as_of misses nothing, and a watch resumes after its last revision', async () => {
  await post('set', { key: 'a', value: '1' })
  const first = await watch('watch')
  await framesOf(first, 1)
  const list = (await post('iterate/entries', {})).json() as { readonly as_of: number }
  await post('set', { key: 'a', value: '2' })
  await post('set', { key: 'a', value: '3' })
  const fromList = await watch(`watch?since=${list.as_of}`)
  const frames = await framesOf(fromList, 3)
  expect(frames.flatMap(({ changes }) => changes.map(({ value }) => value))).toEqual(['2', '3'])
  const resumed = await watch('watch', { headers: { 'last-event-id': String(frames[1]?.revision) } })
  expect((await framesOf(resumed, 2)).at(-1)).toEqual(frames[2])
})

test('a watch can resume even if nobody has watched the key on this node before', async () => {
  const old = await post('set', { key: 'a', value: '1' })
  await post('delete', { key: 'a' })
  await post('cache/set', { key: 'a', value: 'cached' })
  await post('set', { key: 'a', value: '2' })
  const revision = Number(old.headers['x-insi-revision'])
  const frames = await framesOf(await watch(`watch?since=${revision}`), 3)
  expect(frames.flatMap(({ changes }) => changes.map(({ value }) => value))).toEqual([null, '2'])
  expect(frames[0]?.revision).toBe(revision)
})

test('a watch cannot resume from what the buffer has dropped, but can from what it still holds', async () => {
  const stream = await watch('watch')
  const [begin] = await framesOf(stream, 1)
  const value = 'x'.repeat(1_000_000)
  for (let count = 0; count < 20; count += 1) await post('set', { key: 'a', value })
  const answer = await node.call('public', `/db/api/v1/watch?since=${begin?.revision}`, {
    token,
    headers: { accept: 'text/event-stream' },
  })
  // A browser comes back with the new position, after the page has listed the entries again.
  expect(answer.text).toMatch(
    /\nid: (\d+)\ndata: \{"type":"gap","missed_after":\d+,"missed_through":\1,"revision":\1,"changes":\[\]\}\n\nevent: close\ndata: \{"code":4410,"reason":"changes were lost: list again"\}\n\n$/,
  )
  const plain = await node.call('public', `/db/api/v1/watch?since=${begin?.revision}`, { token })
  expect(plain.json()).toMatchObject({ error_type: 'UPGRADE_REQUIRED' })
  // A new list is recent enough.
  const list = (await post('iterate/entries', { prefix: 'none' })).json() as { readonly as_of: number }
  expect((await watch(`watch?since=${list.as_of}`)).status).toBe(200)
  expect((await watch(`watch?since=${begin === undefined ? 0 : begin.revision + 15}`)).status).toBe(200)
  // A watcher that kept up has seen everything.
  expect(await framesOf(stream, 21)).toHaveLength(21)
})

test('an EventSource whose position is from other data gets a gap, and other clients an error', async () => {
  const ask = (query: string, headers: object): Promise<Answer> =>
    node.call('public', `/db/api/v1/watch?${query}`, { token, headers: { accept: 'text/event-stream', ...headers } })
  expect((await ask('', { 'last-event-id': '999999999' })).text).toContain(
    'data: {"type":"gap","missed_after":999999999,',
  )
  expect((await ask('since=999999999', {})).status).toBe(400)
})

test('the cache has its own watch route, which also supports WebSocket', async () => {
  const socket = await openSocket(`ws://127.0.0.1:${node.port('public')}/db/api/v1/cache/watch?prefix=a&token=${token}`)
  expect(await socket.next()).toMatchObject({ changes: [] })
  await post('set', { key: 'a', value: 'durable' })
  await post('cache/set', { key: 'a', value: 'cached' })
  expect(await socket.next()).toMatchObject({ changes: [{ key: 'a', value: 'cached' }] })
  await socket.close()
})

test('a watcher is told that a key has expired, even if nobody writes', async () => {
  node.services.purgeDriver.start()
  const stream = await watch('watch')
  await post('setnx', { key: 'lock', value: '1', ttl_ms: 500 })
  const [, , expired] = await framesOf(stream, 3)
  expect(expired?.changes).toEqual([expect.objectContaining({ key: 'lock', value: null })])
})

test('deleting the key ends its watches', async () => {
  const stream = await watch('watch')
  await framesOf(stream, 1)
  await node.call('private', '/db/api/v1/admin/api/delete', { token: ROOT_KEY, body: { key: token } })
  await eventually('the stream has ended', () => (stream.ended ? true : undefined))
  expect(stream.text).toContain('"code":4401')
})

test('the number of watches is limited, and a slot is released when one disconnects', async () => {
  const small = await HttpNode.start({ config: 'limits: { connectionsMax: 10 }' })
  const [key, port] = [await small.createKey(), small.port('public')]
  const open = () => watch('watch', { key, port })
  const opened = await Promise.all(Array.from({ length: 8 }, open))
  for (const stream of opened) expect(await hasBegun(stream)).toBe(true)
  const refused = await open()
  expect(await hasBegun(refused)).toBe(false)
  expect(refused.text).toMatch(/^retry: \d+\nevent: close\ndata: \{"code":1013,/)
  expect(await hasBegun(await watch('watch', { key: await small.createKey(), port }))).toBe(true)
  await eventually('the oldest has made room', () => (opened[0]?.ended === true ? true : undefined))
  opened[1]?.close()
  await eventually('there is room', async () => ((await hasBegun(await open())) ? true : undefined))
  await small.stop()
})

test('a watch that has had no changes for longer than the node keeps them gets the next one', async () => {
  const stream = await watch('watch?prefix=quiet')
  expect(await hasBegun(stream)).toBe(true)
  for (let count = 0; count < 20; count += 1) await post('set', { key: 'busy', value: 'x'.repeat(1_000_000) })
  const operations = ['busy', 'quiet1', 'quiet2'].map((key) => ({ op: 'set', key, value: '1' }))
  await post('batch', { operations })
  await eventually('it has the changes', () => stream.text.includes('quiet2') || stream.ended || undefined)
  expect(stream.text.match(/"key":"\w+"/g)).toEqual(['"key":"quiet1"', '"key":"quiet2"'])
})

test('a watch since a revision that does not exist yet is refused', async () => {
  const write = await post('set', { key: 'a', value: '1' })
  const revision = Number(write.headers['x-insi-revision'])
  // Not `revision + 1`: entries that the node adds by itself have revisions too.
  expect((await watch(`watch?since=${revision + 1_000_000}`)).status).toBe(400)
  expect((await watch(`watch?since=${revision}`)).status).toBe(200)
})

test.each(['since=-1', 'since=x', 'since=1.5', 'prefix=%00', 'prefix=%ff'])(
  'a watch with %s is refused',
  async (query) => {
    expect((await watch(`watch?${query}`)).status).toBe(400)
  },
)

test('a request that does not ask for a stream is refused', async () => {
  expect((await watch('watch', { headers: { accept: 'application/json' } })).status).toBe(400)
})

const ROUNDS_MAX = 20

test('a watcher that stops reading is ended with 4410 once changes that it has not read are dropped, and others continue', async () => {
  const url = `ws://127.0.0.1:${node.port('public')}/db/api/v1/watch?token=${token}`
  const [slow, quick] = [await openSocket(url), await openSocket(url)]
  const [begin] = await slow.take(1)
  await quick.take(1)
  slow.socket.pause()
  const caller = await node.services.authenticator.authenticate(token)
  const value = Buffer.alloc(1024 * 1024, 'x')
  const frames: Record<string, unknown>[] = []
  // It starts reading again as soon as it is ended: a closed socket waits two seconds for its peer.
  const resumed = eventually('the slow watcher is ended', () =>
    node.services.watches.count === 1 ? true : undefined,
  ).then(() => slow.socket.resume())
  // More than the buffers of the node and of the connection hold.
  for (let round = 0; node.services.watches.count === 2; round += 1) {
    expect(round).toBeLessThan(ROUNDS_MAX)
    await Promise.all(
      Array.from({ length: 8 }, () => node.services.values.set(caller, { key: Buffer.from('a'), value })),
    )
    frames.push(...(await quick.take(8)))
  }
  await resumed
  expect(await slow.ended).toEqual({ code: 4410, reason: 'changes were lost: list again' })
  // What it did receive had no gaps.
  const got = slow.events().slice(1)
  expect(got.map(({ revision }) => revision)).toEqual(frames.slice(0, got.length).map(({ revision }) => revision))
  expect(got.length).toBeLessThan(frames.length)
  expect(begin?.['revision']).toBeLessThan(Number(frames[0]?.['revision']))
  await quick.close()
})

test('when ten keys hold every slot of a node, another key still gets its fair share', async () => {
  const full = await HttpNode.start({ config: 'limits: { connectionsMax: 1250 }' })
  const port = full.port('public')
  const greedy = await Promise.all(Array.from({ length: 10 }, (_, at) => full.createKey(`greedy${at}`)))
  const watchesOf = (key: string, count: number): Promise<Stream[]> =>
    Promise.all(Array.from({ length: count }, () => watch('watch', { key, port })))
  const held: Stream[] = []
  for (const key of greedy) held.push(...(await watchesOf(key, 100)))
  expect(held.filter(({ status }) => status !== 200)).toEqual([])

  const late = await watchesOf(await full.createKey(), 100)
  const begun = await Promise.all(late.map(hasBegun))
  const admitted = late.filter((_, at) => begun[at])
  expect(admitted.length).toBeGreaterThanOrEqual(90)
  expect(admitted.length).toBeLessThan(100)
  const ended = await eventually('one watch ended for each new one', () => {
    const streams = held.filter((stream) => stream.ended)
    return streams.length === admitted.length ? streams : undefined
  })
  for (const { text } of ended) expect(text).toContain('"code":1013')
  // Everyone now has the same number, so no slot is reassigned.
  const again = await Promise.all(greedy.map((key) => watch('watch', { key, port })))
  expect(await Promise.all(again.map(hasBegun))).toEqual(greedy.map(() => false))
  await full.stop()
})
