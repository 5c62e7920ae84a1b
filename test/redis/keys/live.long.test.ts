// Live views of Redis commands: over plain HTTP, with the client and with insic.
import { once } from 'node:events'
import { get } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import type { LiveOptions, StreamEntries } from '../../../src/client/live-commands.ts'
import type { RedisCommand } from '../../../src/client/redis.ts'
import { LIVE_RESULT_BYTES_MAX } from '../../../src/contract/limits.ts'
import { STREAM_ENDS } from '../../../src/contract/stream-ends.ts'
import { liveCommandsOf } from '../../../src/dispatch/live/sources.ts'
import type { LivePart } from '../../../src/services/streams/changes/live-pages.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { HAS_ALL_CASES } from '../../support/run-count.ts'
import { run } from '../../unit/cli/run.ts'

const PATH = '/db/api/v1/redis/live'
let node: HttpNode
let url: string
let token: string
let insi: InsiClient
let ending: AbortController
beforeAll(async () => {
  node = await HttpNode.start({ config: 'cache: { eviction: evict }\nlimits: { commandMemory: 64MiB }' })
  node.services.purgeDriver.start()
  url = `http://127.0.0.1:${node.port('public')}`
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
  insi = connect(url, token)
  ending = new AbortController()
})
afterEach(async () => {
  ending.abort()
  insi.close()
  await until(() => expect([node.services.liveViews.counts.followed, node.services.events.hub.count]).toEqual([0, 0]))
})

const privateUrl = (): string => `http://127.0.0.1:${node.port('private')}`
const until = (check: () => unknown) => eventually('it holds', () => (check(), true), { pollMs: 5 })

function follow<Result>(command: RedisCommand, options: LiveOptions = {}, client = insi) {
  const results = client.live<Result>(command, { signal: ending.signal, ...options })
  return async () => (await results.next()).value as Result
}

/** Sends the query as it is typed, without an Accept header. */
async function page(query: string, key = token, headers = {}) {
  const options = { path: `${PATH}?${query}`, headers: { authorization: key, ...headers }, signal: ending.signal }
  const [response] = (await once(get(url, options).on('error', Boolean), 'response')) as [IncomingMessage]
  let text = ''
  response.on('data', (chunk: Buffer) => (text += String(chunk))).on('error', Boolean)
  const all = (name: string) => Array.from(text.matchAll(new RegExp(`^${name}: (.*)\n`, 'gm')), ([, line = '']) => line)
  const frames = () => all('data').map((line) => JSON.parse(line) as Record<string, unknown>)
  return { response, frames, ids: () => all('id'), results: () => frames().map(({ result }) => result) }
}

test('a plain request gets the result at once, and again only when it has changed', async () => {
  const { frames, results } = await page('command=["GET","a"]&command=["GET","b"]')
  await until(() => expect(results()).toEqual([null, null]))
  await insi.redis(['SET', 'a', 1])
  await until(() => expect(frames()[2]).toEqual({ view: 0, result: '1' }))
  const { read } = node.services.liveViews.counts
  await insi.redis(['SET', 'a', 1])
  await until(() => expect(node.services.liveViews.counts.read).toBe(read + 1))
  await insi.redis(['SET', 'b', 2])
  await until(() => expect(results()).toEqual([null, null, '1', '2']))
})

test('results have the shapes that people expect', async () => {
  const bytes = Uint8Array.of(255)
  await insi.redis([
    ['HSET', 'h', '__proto__', 'x', 'base64', 'y', 'fields', bytes, bytes, 'z'],
    ['ZADD', 'z', '-inf', 'low', 1.5, bytes, 'inf', 'high'],
    ['XADD', 's', '1-1', 'base64', 'v'],
    ['SET', 'bits', Uint8Array.of(127, 255, 255, 255, 255, 255, 255, 255)],
  ])
  const scores = [
    { member: 'low', score: -Infinity },
    { member: bytes, score: 1.5 },
    { member: 'high', score: Infinity },
  ]
  const cases: [RedisCommand, unknown][] = [
    [['HGETALL', 'none'], {}],
    [['ZRANGE', 'z', 0, -1, 'WITHSCORES'], scores],
    [['ZUNION', 1, 'z', 'WITHSCORES'], scores],
    [['ZRANGE', 'z', 0, 0], ['low']],
    [
      ['ZMSCORE', 'z', 'high', 'none'],
      [Infinity, null],
    ],
    [['ZRANK', 'z', bytes, 'WITHSCORE'], { rank: 1, score: 1.5 }],
    [['XRANGE', 's', '-', '+'], [{ id: '1-1', fields: { base64: 'v' } }]],
    [['BITFIELD_RO', 'bits', 'GET', 'i64', 0], ['9223372036854775807']],
    [['SORT_RO', 'none'], []],
    [['TYPE', 'h'], 'hash'],
  ]
  expect(await Promise.all(cases.map(([command]) => follow(command)()))).toEqual(cases.map(([, result]) => result))
  const fields = [
    ['__proto__', 'x'],
    ['base64', 'y'],
    ['fields', bytes],
    [String.raw`\xff`, 'z'],
  ]
  expect(Object.entries(await follow<object>(['HGETALL', 'h'])())).toEqual(fields)
  for (const command of [
    ['HGETALL', 'h'],
    ['ZRANGE', 'z', 0, -1, 'WITHSCORES'],
    ['XRANGE', 's', '-', '+'],
  ])
    expect(await follow(command, { raw: true })()).toEqual(await insi.redis(command))
})

describe.each([0, 1, 2])('in database %d', (db) => {
  test.each<[string, RedisCommand, unknown]>([
    ['the key expires', ['PEXPIRE', 'h', 30], {}],
    ['a field expires', ['HPEXPIRE', 'h', 30, 'FIELDS', 1, 'a'], { b: '2' }],
    ['a flush', ['FLUSHDB'], {}],
    [
      'a large command',
      [
        'EVAL',
        "redis.call('HDEL', 'h', 'a') for i = 1, 5000 do redis.call('SET', i, i) end redis.call('HSET', 'h', 'c', 3)",
        0,
      ],
      { b: '2', c: '3' },
    ],
    ['a script', ['EVAL', "redis.call('RENAME', 'h', 'other')", 0], {}],
  ])('the result is current after %s', async (_name, change, result) => {
    await insi.redis(['HSET', 'h', 'a', 1, 'b', 2], { db })
    const next = follow(['HGETALL', 'h'], { db })
    expect(await next()).toEqual({ a: '1', b: '2' })
    await insi.redis(change, { db })
    expect(await next()).toEqual(result)
  })
})

test('the result is current after an eviction', async () => {
  const body = { api_key: token, limits: { bytes_in_memory: 100 } }
  await node.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
  await insi.redis(['SET', 'a', 'x'.repeat(60)], { db: 1 })
  const next = follow(['STRLEN', 'a'], { db: 1 })
  expect(await next()).toBe(60)
  await insi.redis(['SET', 'b', 'x'.repeat(60)], { db: 1 })
  expect(await next()).toBe(0)
})

test('the result is current after a restore', async () => {
  const headers = { authorization: ROOT_KEY }
  const client = insi.withKey(await node.createKey('restored'))
  await client.redis(['SET', 'a', 'before'])
  const body = await (await fetch(`${privateUrl()}/db/api/v1/cluster/backup`, { headers })).arrayBuffer()
  await client.redis(['SET', 'a', 'after'])
  const next = follow(['GET', 'a'], {}, client)
  expect(await next()).toBe('after')
  await fetch(`${privateUrl()}/db/api/v1/admin/entity/restore?entity=restored`, { method: 'PUT', headers, body })
  expect(await next()).toBe('before')
  await client.redis(['SET', 'a', 'again'])
  expect(await next()).toBe('again')
})

test('a view notices a snapshot, and a TTL counts down', async () => {
  await insi.redis(['SET', 'a', 1, 'EX', 1000])
  const next = follow<number>(['PTTL', 'a'])
  expect(await next()).toBeGreaterThan(await next())
  ending.abort()
  ending = new AbortController()
  await follow(['GET', 'a'])()
  const { read } = node.services.liveViews.counts
  node.services.changes.onApplied([{ type: 'installed', index: node.state.reader.appliedIndex }])
  await until(() => expect(node.services.liveViews.counts.read).toBeGreaterThan(read))
})

test('fifty views share a connection, come and go, and an error ends only its own', async () => {
  const views = Array.from({ length: 50 }, (_, at) => follow(['ZRANGE', `board:${at}`, 0, 9, 'REV', 'WITHSCORES']))
  await Promise.all(views.map((next) => next()))
  expect([node.services.liveViews.counts.followed, node.services.events.hub.count]).toEqual([50, 1])
  for await (const value of insi.live(['GET', 'late'])) if (value === null) break
  await insi.redis([
    ['SET', 'board:0', 'text'],
    ['ZADD', 'board:49', 1, 'ann'],
  ])
  await expect(views[0]?.()).rejects.toMatchObject({
    code: 'COMMAND_FAILED',
    message: expect.stringMatching(/^WRONGTYPE/),
  })
  expect(await views[49]?.()).toEqual([{ member: 'ann', score: 1 }])
  await until(() => expect([node.services.liveViews.counts.followed, node.services.events.hub.count]).toEqual([49, 1]))
})

test('a view with an invalid argument ends no other', async () => {
  const next = follow(['GET', 'a'])
  await next()
  for (const key of [undefined, '\ud800'])
    await expect(follow(['GET', key as string])()).rejects.toMatchObject({
      message: expect.stringContaining('JSON array'),
    })
  await insi.redis(['SET', 'a', 1])
  expect(await next()).toBe('1')
})

test('views that do not fit into one URL get more connections', async () => {
  await Promise.all(['a', 'b', 'c'].map((name) => follow(['GET', name.repeat(3_000)])()))
  expect(node.services.events.hub.count).toBe(2)
})

test('what does more than read named keys is refused, and does not run', async () => {
  const commands = [
    ['SET', 'a', 1],
    ['KEYS', '*'],
    ['WATCH', 'a'],
    ['EVAL_RO', 'return 1', 0],
    ['SORT_RO', 'a', 'GET', '*'],
    ['GET'],
    ['NOPE'],
    ['XREAD', 'STREAMS', 's', '>'],
    ['ZUNION', 5, 'a'],
  ]
  const outcomes = await Promise.allSettled(commands.map((command) => follow(command)()))
  expect(outcomes).toMatchObject(commands.map(() => ({ reason: { code: 'COMMAND_FAILED' } })))
  expect(await insi.redis(['GET', 'a'])).toBeNull()
  for (const query of [
    '',
    'command=GET',
    'command=["PING"]',
    'command=["GET","a"]&db=16',
    'command=["GET","a"]&since=x',
  ])
    expect((await page(query)).response.statusCode).toBe(400)
})

test('pages with their own tokens share the reads, but only of what each may read', async () => {
  const tokenFor = (...keyPrefixes: string[]) => insi.keys.createToken({ permissions: ['read'], keyPrefixes })
  const query = 'command=["MGET","a","b"]'
  const tokens = await Promise.all(Array.from({ length: 20 }, (_, at) => tokenFor('a', 'b', `user:${at}`)))
  const pages = await Promise.all(tokens.map((one) => page(query, one)))
  await until(() => pages.forEach(({ results }) => expect(results()).toHaveLength(1)))
  expect((await page(query, await tokenFor('a'))).response.statusCode).toBe(403)
  const limited = await page(`${query}&command=["SUNION","a2","b"]&command=["EXISTS","a2"]`, await tokenFor('a'))
  await until(() => expect(limited.frames()).toHaveLength(3))
  const { read } = node.services.liveViews.counts
  await insi.redis(['SET', 'b', 'secret'])
  await until(() => pages.forEach(({ results }) => expect(results()[1]).toEqual([null, 'secret'])))
  expect(node.services.liveViews.counts.read).toBe(read + 1)
  const refusal = { error_type: 'PERMISSION_DENIED' }
  expect(limited.frames()).toMatchObject([refusal, refusal, { view: 2, result: 0 }])
  const other = await page(query, await node.createKey())
  await until(() => expect(other.results()).toEqual([[null, null]]))
})

test('a token for one key in one database can follow nothing else, although others do', async () => {
  const client = insi.withKey(await insi.keys.createToken({ permissions: ['read'], keys: ['p:1'], db: 2 }))
  expect(await follow(['HGETALL', 'p:1'], { db: 2 }, client)()).toEqual({})
  const others: [RedisCommand, number][] = [
    [['HGETALL', 'p:10'], 2],
    [['HGETALL', 'p:1'], 0],
    [['GET', 'p:1'], 3],
    [['XREAD', 'STREAMS', 'p:1', 'p:2', 0, 0], 2],
    [['ZUNION', 2, 'p:1', 'p:2'], 2],
    [['LCS', 'p:1', 'p:2'], 2],
  ]
  for (const [command, db] of others) {
    await follow(command, { db })()
    await expect(follow(command, { db }, client)()).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
  }
})

test('a deleted key and an expired token end their pages, and the others continue', async () => {
  const { id, key } = await insi.keys.create('first', { permissions: ['read'] })
  const deleted = await page('command=["GET","a"]', key)
  const brief = await eventually('a page has connected before its token expired', async () => {
    const one = await page(
      'command=["GET","a"]',
      await insi.keys.createToken({ permissions: ['read'], allKeys: true, ttlMs: 2_000 }),
    )
    return one.response.statusCode === 200 ? one : undefined
  })
  const next = follow(['GET', 'a'])
  await next()
  await insi.keys.delete(id)
  await insi.redis(['SET', 'a', 1])
  expect(await next()).toBe('1')
  await until(() => expect(deleted.frames().at(-1)).toEqual({ code: 4401, reason: 'key deleted' }))
  expect(deleted.results()).not.toContain('1')
  await until(() => expect(brief.frames().at(-1)).toEqual({ code: 4401, reason: 'token expired' }))
})

test('when a database becomes a cache, its views are authorized again', async () => {
  await insi.redis(['SET', 'a', 'durable'], { db: 2 })
  const client = insi.withKey(await insi.keys.createToken({ permissions: ['read'], allKeys: true, spaces: ['value'] }))
  const [own, limited] = [follow(['GET', 'a'], { db: 2 }), follow(['GET', 'a'], { db: 2 }, client)]
  expect([await own(), await limited()]).toEqual(['durable', 'durable'])
  await insi.redis(['DEL', 'a'], { db: 2 })
  expect([await own(), await limited()]).toEqual([null, null])
  await insi.settings.set({ cacheDatabases: [1, 2] })
  await insi.redis(['SET', 'a', 'cached'], { db: 2 })
  expect(await own()).toBe('cached')
  await expect(limited()).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
})

test('a connection counts as a subscriber, and a result has a size limit', async () => {
  const body = { api_key: token, limits: { subscribers: 1 } }
  await node.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
  await insi.redis(['SETRANGE', 'long', LIVE_RESULT_BYTES_MAX, 'x'])
  const { frames } = await page('command=["GET","long"]')
  await expect(follow(['GET', 'a'])()).rejects.toMatchObject({ code: 'SUBSCRIBER_LIMIT_EXCEEDED' })
  await until(() => expect(frames()).toMatchObject([{ error: expect.stringContaining('too large') }]))
  await insi.redis(['SET', 'long', 'short'])
  await until(() => expect(frames()[1]).toEqual({ view: 0, result: 'short' }))
})

test('a view can join the connection of a tenant that has no subscribers left', async () => {
  const body = { api_key: token, limits: { subscribers: 1 } }
  await node.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
  await follow(['GET', 'first'])()
  for (let at = 0; at < 2; at += 1) expect(await follow(['GET', at])()).toBeNull()
})

test('a view of many keys uses at most half of the rate limit', async () => {
  const perSecond = 20
  const body = { api_key: token, limits: { rate_per_second_data_limit: perSecond } }
  await node.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
  const { rateTokens } = node.services.admission
  const original = { limitKey: rateTokens.limitKey.bind(rateTokens) }
  const counts: number[] = []
  rateTokens.limitKey = ({ kind }, _rateClass, count) => {
    if (kind === 'root') counts.push(count)
    return null
  }
  const startMs = performance.now()
  await page('command=["MGET","a","b","c","d","e"]')
  // The budget of one second is there from the start, and the last read is paid for afterward.
  const usedCount = () => counts.slice(0, -1).reduce((sum, one) => sum + one, 0)
  await until(() => {
    node.services.keyWrites.onMissed('value')
    expect(usedCount()).toBeGreaterThan(perSecond)
  }).finally(() => Object.assign(rateTokens, original))
  expect(usedCount()).toBeLessThanOrEqual((perSecond / 2) * (1.1 + (performance.now() - startMs) / 1_000))
})

test('a page that does not read skips results, delays no other, and ends with the current one', async () => {
  const slow = await page('command=["GET","a"]')
  slow.response.pause()
  const next = follow<string>(['GET', 'a'])
  await next()
  const count = 10
  for (let at = 0; at < count; at += 1) {
    await insi.redis(['SETRANGE', 'a', 500_000, String(at)])
    expect((await next()).at(-1)).toBe(String(at))
  }
  await insi.redis(['SET', 'a', 'last'])
  slow.response.resume()
  await until(() => expect(slow.results().at(-1)).toBe('last'))
  expect(slow.results().length).toBeLessThan(count)
})

test('insic prints a line for each result', async () => {
  await insi.redis(['ZADD', 'z', 'inf', 'ann'])
  const environment = { INSI_API_KEY: token, INSI_PUBLIC_ADDRESS: new URL(url).host }
  const running = run(['live', 'ZRANGE', 'z', '0', '-1', 'WITHSCORES'], environment)
  const { read } = node.services.liveViews.counts
  await until(() => expect(node.services.liveViews.counts.read).toBeGreaterThan(read))
  await follow(['ZRANGE', 'z', 0, -1, 'WITHSCORES'])()
  await insi.events.purge()
  expect(await running).toEqual({ code: 0, stdout: '[{"member":"ann","score":1e999}]\n', stderr: '' })
})

describe('a stream', () => {
  const add = (from: number, to: number, key = 's') =>
    insi.redis(Array.from({ length: to - from + 1 }, (_, at) => ['XADD', key, `${from + at}-0`, 'n', from + at]))
  const numbersOf = ({ entries }: StreamEntries) => entries.map(({ fields }) => Number(fields['n']))

  test('has every entry once and in order, while views come and go and the loop is slow', async () => {
    await add(1, 1_200)
    const next = follow<StreamEntries>(['XREAD', 'BLOCK', 0, 'STREAMS', 's', 0])
    const all = [await next()]
    for (let at = 1_201; at <= 1_240; at += 1) {
      await add(at, at)
      await follow(['GET', at])()
    }
    while (all.at(-1)?.entries.at(-1)?.id !== '1240-0') all.push(await next())
    expect(all.flatMap(numbersOf)).toEqual(Array.from({ length: 1_240 }, (_, at) => at + 1))
    expect(all.filter(({ gap }) => gap)).toEqual([])
  })

  test.each<[string, RedisCommand[], number[], boolean]>([
    ['nothing is trimmed', [], [4, 5, 6], false],
    ['only what it has is trimmed', [['XTRIM', 's', 'MAXLEN', 3]], [4, 5, 6], false],
    ['one more is trimmed', [['XTRIM', 's', 'MAXLEN', 2]], [5, 6], true],
    ['all are trimmed', [['XTRIM', 's', 'MAXLEN', 0]], [], true],
    ['it is deleted', [['DEL', 's']], [], true],
    [
      'it is replaced',
      [
        ['DEL', 's'],
        ['XADD', 's', '9-0', 'n', 9],
      ],
      [9],
      true,
    ],
    [
      'it is replaced by one with earlier and later entries',
      [
        ['DEL', 's'],
        ['XADD', 's', '1-0', 'n', 1],
        ['XADD', 's', '9-0', 'n', 9],
      ],
      [9],
      true,
    ],
    ['one is deleted', [['XDEL', 's', '5-0']], [4, 6], false],
    ['the last one that it has is deleted', [['XDEL', 's', '3-0']], [4, 5, 6], false],
    ['the first one is deleted', [['XDEL', 's', '1-0']], [4, 5, 6], false],
  ])('continues after Last-Event-ID if %s', async (_name, changes, numbers, gap) => {
    await add(1, 3)
    const query = 'command=["GET","a"]&command=["XREAD","STREAMS","other","s","$","$"]'
    const first = await page(query)
    await until(() => expect(first.frames()).toHaveLength(3))
    first.response.destroy()
    await add(4, 6)
    await insi.redis(changes)
    const second = await page(query, token, { 'last-event-id': first.ids().at(-1) })
    await until(() => expect(second.frames()).toHaveLength(2))
    const result = second.frames().find(({ view }) => view === 1)?.['result'] as StreamEntries
    expect([result.key, numbersOf(result), result.gap]).toEqual(['s', numbers, gap])
  })

  const filled = (ids: number[], key = 's'): RedisCommand[] => ids.map((id) => ['XADD', key, id, 'n', id])
  const DEL = ['DEL', 's']
  test.each<[string, RedisCommand[]]>([
    ['one with a deleted entry', [DEL, ...filled([1, 2, 3, 4, 7]), ['XDEL', 's', 1]]],
    ['one with a deleted entry after the position', [DEL, ...filled([1, 7, 8]), ['XDEL', 's', 8]]],
    ['one with as many entries', [DEL, ...filled([1, 2, 7])]],
    ['one with the same last entry', [DEL, ...filled([4, 6, 7])]],
    ['one with the same IDs', [DEL, ...filled([5]), ['XADD', 's', 6, 'n', 0], ...filled([7])]],
    ['a renamed one', [...filled([5], 't'), ['XADD', 't', 6, 'n', 0], ...filled([7], 't'), ['RENAME', 't', 's']]],
    ['one after a flush', [['FLUSHDB'], ...filled([3, 4, 7])]],
  ])('that is replaced by %s reports a gap, also to a page that was away', async (_name, changes) => {
    await add(5, 6)
    const query = 'command=["XREAD","STREAMS","s","$"]'
    const staying = await page(query)
    await until(() => expect(staying.frames()).toHaveLength(1))
    const [id = ''] = staying.ids()
    // Version 0.3.0 must accept it, and finds the position in its first part.
    expect(id).toMatch(/^6-0\/2;\d{1,20}-\d{1,20}\/\d{1,15}$/)
    await insi.redis(changes, { atomic: true })
    const returning = await page(query, token, { 'last-event-id': id })
    const result = { entries: [{ id: '7-0' }], gap: true }
    await until(() => expect([staying.results()[1], returning.results()[0]]).toMatchObject([result, result]))
  })

  test.each([
    ['a flush', ['FLUSHDB'], 1],
    ['a new entry', ['XADD', 's', 9, 'n', 9], 1],
    ['no change', ['PING'], 0],
  ])('that is restored after %s reports a gap, and repeats no entry', async (name, change, resultCount) => {
    const headers = { authorization: ROOT_KEY }
    const tenant = name.replaceAll(' ', '-')
    const client = insi.withKey(await node.createKey(tenant))
    await client.redis(filled([1, 2]))
    const body = await (await fetch(`${privateUrl()}/db/api/v1/cluster/backup`, { headers })).arrayBuffer()
    if (resultCount > 0) await client.redis(filled([3]))
    const next = follow<StreamEntries>(['XREAD', 'STREAMS', 's', '$'], {}, client)
    await next()
    await client.redis(change)
    if (resultCount > 0) await next()
    await fetch(`${privateUrl()}/db/api/v1/admin/entity/restore?entity=${tenant}`, { method: 'PUT', headers, body })
    expect(await next()).toMatchObject({ entries: [], gap: true })
    await client.redis(filled([10]))
    expect(await next()).toMatchObject({ entries: [{ id: '10-0' }], gap: false })
  })

  test('reports each deletion to a connected page, even if the next stream looks the same', async () => {
    const fill = (middle: number) => insi.redis([...filled([1]), ['XADD', 's', 2, 'n', middle], ...filled([3])])
    await fill(0)
    const caller = await node.services.authenticator.authenticate(token)
    const commands = [['XREAD', 'STREAMS', 's', '$'].map((word) => Buffer.from(word))]
    const followed = await liveCommandsOf(node.connectionDeps, caller, { commands, db: 0, isRaw: false, since: '' })
    // The stream is not read while a frame is unsent, so no read finds it missing.
    const frames: { json: string; onSent: () => void }[] = []
    const stream = (await node.services.liveViews.admit(caller, followed)).attach({
      send: ({ json }, onSent) => frames.push({ json: String(json), onSent }),
      close: () => {},
    })
    await until(() => expect(frames).toHaveLength(1))
    for (const count of [1, 2]) {
      await insi.redis(DEL)
      await fill(count)
      frames.at(-1)?.onSent()
      await until(() => expect(frames[count]?.json).toContain('"entries":[],"gap":true'))
    }
    stream?.close(STREAM_ENDS.left)
  })

  test.each<[string, RedisCommand[], boolean]>([
    ['replaced', [DEL, ...filled([7])], true],
    ['extended', filled([7]), false],
  ])(
    'that was created and %s while a page was away reports a gap only for lost entries',
    async (_name, changes, gap) => {
      await add(1, 5)
      await insi.redis(DEL)
      const query = 'command=["XREAD","STREAMS","s","$"]'
      const first = await page(query)
      await until(() => expect(first.frames()).toHaveLength(1))
      first.response.destroy()
      await add(1, 3)
      await insi.redis(changes, { atomic: true })
      const second = await page(query, token, { 'last-event-id': first.ids()[0] })
      await until(() => expect(second.frames()).toHaveLength(1))
      expect(second.results()).toMatchObject([{ gap }])
    },
  )

  test.each<[string, RedisCommand[], number]>([
    ['is still missing', [], 0],
    ['has been created', filled([7]), 1],
  ])('that %s has no gap on a node that learns late of an earlier deletion', async (_name, changes, searchCount) => {
    const { services } = node
    const caller = await services.authenticator.authenticate(token)
    const commands = [['XREAD', 'STREAMS', 's', '$'].map((word) => Buffer.from(word))]
    const [parts] = await liveCommandsOf(node.connectionDeps, caller, { commands, db: 0, isRaw: false, since: '' })
    const { source } = (parts as LivePart[])[0]!
    const { progress } = await source.read('$', ending.signal, false)
    await add(1, 5)
    const { peakLengthOf } = services.watches
    let count = 0
    services.watches.peakLengthOf = (...args) => ((count += 1), peakLengthOf(...args))
    // These writes are applied after the read has begun, as on a follower that is behind.
    const enter = services.queues.enter.bind(services.queues)
    services.queues.enter = async (...args) => {
      services.queues.enter = enter
      for (const command of [DEL, ...changes]) await insi.redis(command)
      return enter(...args)
    }
    const { json } = await source.read(progress!.position, ending.signal, false)
    services.watches.peakLengthOf = peakLengthOf
    expect(JSON.parse(`{${String(json)}`)).toMatchObject({ result: { entries: changes.map(() => ({})), gap: false } })
    expect(count).toBe(searchCount)
  })

  test('continues after a position from version 0.3.0', async () => {
    await add(1, 3)
    const { results } = await page('command=["XREAD","STREAMS","s","$"]&since=2-0/2')
    await until(() => expect(results()).toMatchObject([{ entries: [{ id: '3-0' }], gap: false }]))
  })

  test('that is deleted and created again starts over', async () => {
    await add(5, 6)
    const next = follow<StreamEntries>(['XREAD', 'STREAMS', 's', '+'])
    expect(await next()).toEqual({ key: 's', entries: [{ id: '6-0', fields: { n: '6' } }], gap: false })
    await insi.redis(['DEL', 's'])
    expect((await next()).gap).toBe(true)
    await add(1, 1)
    expect(await next()).toEqual({ key: 's', entries: [{ id: '1-0', fields: { n: '1' } }], gap: true })
  })

  test('that is created again tells of the entries before its old position', async () => {
    await add(5, 5)
    const next = follow<StreamEntries>(['XREAD', 'STREAMS', 's', '$'])
    await next()
    await insi.redis(['DEL', 's'])
    await next()
    await insi.redis(
      [1, 7].map((id) => ['XADD', 's', id, 'n', id]),
      { atomic: true },
    )
    expect(await next()).toMatchObject({ entries: [{ id: '7-0' }], gap: true })
  })

  test.each([1, 2])('can be followed after an entry of %d times the size limit', async (factor) => {
    await insi.redis(['XADD', 's', 1, 'n', 1, 'text', 'x'.repeat(factor * LIVE_RESULT_BYTES_MAX + 2_000)])
    const next = follow<StreamEntries>(['XREAD', 'STREAMS', 's', '$'])
    await next()
    await insi.redis(['XADD', 's', 2, 'n', 2, 'text', 'x'])
    expect(numbersOf(await next())).toEqual([2])
    await expect(follow(['XREAD', 'STREAMS', 's', 0])()).rejects.toThrow('too large')
  })

  // The second one does not fit into the memory of a command.
  test.each(HAS_ALL_CASES ? [6, 45] : [6])('of %d large entries arrives in smaller parts', async (count) => {
    for (let at = 0; at < count; at += 1) await insi.redis(['XADD', 's', '*', 'n', at, 'text', 'x'.repeat(800_000)])
    const next = follow<StreamEntries>(['XREAD', 'STREAMS', 's', 0])
    const numbers: number[] = []
    while (numbers.length < 6) numbers.push(...numbersOf(await next()))
    expect(numbers.slice(0, 6)).toEqual([0, 1, 2, 3, 4, 5])
  })
})
