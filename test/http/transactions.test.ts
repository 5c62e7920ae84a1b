// batch and txn: several operations in one commit.
import { systemClock } from '../../src/base/clock.ts'
import { ERRORS } from '../../src/contract/errors.ts'
import { openSocket } from '../support/connections/event-client.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import type { Answer } from '../support/nodes/http-node.ts'

let node: HttpNode
let token: string
/** While this is set, no rate limit recovers. */
let stoppedAtMs: number | undefined
beforeAll(async () => {
  const monotonicMs = (): number => stoppedAtMs ?? systemClock.monotonicMs()
  node = await HttpNode.start({ clock: { ...systemClock, monotonicMs } })
})
afterAll(() => node.stop())
beforeEach(async () => {
  stoppedAtMs = undefined
  token = await node.createKey()
})

const post = (path: string, body: unknown): Promise<Answer> =>
  node.call('public', `/db/api/v1/${path}`, { token, body })
const valueOf = async (path: string, key: string): Promise<unknown> => {
  const answer = await post(path, { key })
  return answer.status === 404 ? null : (answer.json() as { readonly data: string }).data
}

test('a batch and a txn read what the operations before have written', async () => {
  const operations = [
    { op: 'get', key: 'r' },
    { op: 'set', key: 'r', value: 'ü' },
    { op: 'get', key: 'r' },
  ]
  const read = { results: [{ ok: true }, { ok: true }, { ok: true, data: 'ü' }] }
  expect((await post('batch', { operations })).json()).toMatchObject(read)
  expect((await post('txn', { then: [operations[1], operations[2]] })).json()).toMatchObject({
    results: read.results.slice(1),
  })
})

test('a batch that only reads returns the same as one that also writes, without an entry in the log', async () => {
  const written = await post('batch', {
    operations: [
      { op: 'set', key: 'a', value: 'ü' },
      { op: 'set', key: 'b', value: '/w==', encoding: 'base64', space: 'cache' },
    ],
  })
  const { results } = written.json() as { readonly results: readonly { readonly revision: number }[] }
  const [value = 0, cached = 0] = results.map(({ revision }) => revision)
  const gets = [
    { op: 'get', key: 'a' },
    { op: 'get', key: 'b', space: 'cache' },
    { op: 'get', key: 'b' },
  ]
  const read = { results: [{ ok: true, data: 'ü' }, { ok: true, data: '/w==', encoding: 'base64' }, { ok: true }] }
  // The cache has its own revisions.
  const withRevisions = (revisions: readonly number[]) => ({
    results: read.results.map((result, at) => ({ ...result, revision: revisions[at] })),
  })
  for (const _ of [1, 2]) {
    expect((await post('batch', { operations: gets })).json()).toEqual(withRevisions([value, cached, value]))
  }
  const mixed = (await post('batch', { operations: [...gets, { op: 'delete', key: 'none' }] })).json() as typeof read
  expect(mixed.results.slice(0, 3)).toEqual(withRevisions([value + 1, cached + 1, value + 1]).results)
})

test('a batch that only reads returns at most about 4 MiB', async () => {
  await post('set', { key: 'large', value: 'x'.repeat(1024 * 1024) })
  const operations = Array.from({ length: 6 }, () => ({ op: 'get', key: 'large' }))
  const { results } = (await post('batch', { operations })).json() as {
    results: { ok: boolean; error_type?: string }[]
  }
  expect(results.map((one) => one.ok || one.error_type)).toEqual([
    ...Array(4).fill(true),
    ...Array(2).fill('TOO_MUCH_STORED_DATA'),
  ])
})

test('a batch executes each operation independently, in order and in one commit', async () => {
  const answer = await post('batch', {
    operations: [
      { op: 'set', key: 'a', value: '1', ttl_ms: 60_000 },
      { op: 'setnx', key: 'a', value: '2' },
      { op: 'cas', key: 'a', old_value: '1', new_value: '3' },
      { op: 'cas', key: 'a', revision: 0, new_value: '4' },
      { op: 'bump', key: 'n', value: '41' },
      { op: 'bump', key: 'n', value: '1' },
      { op: 'set', space: 'cache', key: 'a', value: 'cached' },
      { op: 'expire', key: 'missing', ttl_ms: null },
      { op: 'publish', topic: 't', data: { x: [1] } },
      { op: 'delete', key: 'a' },
    ],
  })
  expect(answer.status).toBe(200)
  const { results } = answer.json() as { readonly results: readonly Record<string, unknown>[] }
  expect(results.map((one) => one['ok'] === true || one['error_type'])).toEqual([
    true,
    'KEY_EXISTS',
    true,
    'REVISION_MISMATCH',
    true,
    true,
    true,
    'KEY_NOT_FOUND',
    true,
    true,
  ])
  const revisions = results.filter((_, at) => at !== 6).flatMap((one) => one['revision'] ?? [])
  expect(new Set(revisions).size).toBe(1)
  expect(results[1]).toEqual({
    ok: false,
    error_type: 'KEY_EXISTS',
    message: "key 'a' already exists",
    hint: ERRORS.KEY_EXISTS.hint,
  })
  expect(results[5]).toMatchObject({ data: '42' })
  expect(results[8]).toMatchObject({ event_id: expect.any(Number) })
  expect([await valueOf('get', 'a'), await valueOf('get', 'n'), await valueOf('cache/get', 'a')]).toEqual([
    null,
    '42',
    'cached',
  ])
})

test('a batch with no operations, too many or too large ones is refused', async () => {
  const set = { op: 'set', key: 'a', value: '1' }
  expect((await post('batch', {})).status).toBe(400)
  expect((await post('batch', { operations: [] })).status).toBe(400)
  expect((await post('batch', { operations: Array.from({ length: 1025 }, () => set) })).status).toBe(400)
  const large = { ...set, value: 'x'.repeat(1_000_000) }
  const answer = await post('batch', { operations: Array.from({ length: 5 }, () => large) })
  expect([answer.status, answer.text]).toEqual([413, expect.stringContaining('together are too large')])
  expect((await post('batch', { operations: Array.from({ length: 1024 }, () => set) })).status).toBe(200)
})

test('a batch error names the invalid element', async () => {
  const answer = await post('batch', {
    operations: [
      { op: 'set', key: 'a', value: '1' },
      { op: 'set', key: 'b' },
    ],
  })
  expect(answer.json()).toMatchObject({
    error_type: 'MISSING_FIELD',
    message: 'Missing value in batch request payload: operations[1]',
  })
})

test('a txn executes then if every comparison holds, and else otherwise', async () => {
  await post('set', { key: 'a', value: '1' })
  const swap = {
    compare: [
      { key: 'a', op: 'value', value: '1' },
      { key: 'a', op: 'exists' },
      { key: 'lock', op: 'missing' },
      { key: 'a', space: 'cache', op: 'missing' },
    ],
    then: [
      { op: 'set', key: 'a', value: '2' },
      { op: 'set', key: 'b', value: '2', space: 'cache' },
      { op: 'publish', topic: 'changed', data: 'a' },
    ],
    else: [{ op: 'bump', key: 'missed', value: '1' }],
  }
  const first = await post('txn', swap)
  expect(first.json()).toEqual({
    succeeded: true,
    revision: Number(first.headers['x-insi-revision']),
    results: [
      { ok: true, revision: expect.any(Number) },
      { ok: true, revision: expect.any(Number) },
      { ok: true, revision: expect.any(Number), event_id: expect.any(Number) },
    ],
  })
  expect([await valueOf('get', 'a'), await valueOf('cache/get', 'b')]).toEqual(['2', '2'])
  const second = await post('txn', swap)
  expect(second.json()).toMatchObject({ succeeded: false, results: [{ ok: true, data: '1' }] })
  const byRevision = {
    compare: [{ key: 'a', op: 'revision', revision: Number(first.headers['x-insi-revision']) }],
    then: [{ op: 'delete', key: 'a' }],
  }
  expect((await post('txn', byRevision)).json()).toMatchObject({ succeeded: true })
  expect((await post('txn', byRevision)).json()).toMatchObject({ succeeded: false, results: [] })
})

test('in a comparison, a missing key has revision 0, as for cas', async () => {
  const create = {
    compare: [{ key: 'new', op: 'revision', revision: 0 }],
    then: [{ op: 'set', key: 'new', value: '1' }],
  }
  expect((await post('txn', create)).json()).toMatchObject({ succeeded: true })
  expect((await post('txn', create)).json()).toMatchObject({ succeeded: false })
})

test('a comparison whose revision is null is refused like one without it', async () => {
  const answer = await post('txn', { compare: [{ op: 'revision', key: 'a', revision: null }] })
  expect(answer.json()).toMatchObject({
    error_type: 'MISSING_FIELD',
    message: 'Missing revision in txn request payload: compare[0]',
  })
})

test('a txn with a refused operation changes nothing and names the operation', async () => {
  const answer = await post('txn', {
    then: [
      { op: 'set', key: 'a', value: '1' },
      { op: 'set', key: 'a', value: '1', space: 'cache' },
      { op: 'publish', topic: 't', data: 1 },
      { op: 'bump', key: 'a', value: '1' },
      { op: 'setnx', key: 'a', value: '2' },
    ],
  })
  expect(answer.status).toBe(409)
  expect(answer.json()).toMatchObject({ error_type: 'KEY_EXISTS', message: expect.stringContaining('operation 4') })
  expect([await valueOf('get', 'a'), await valueOf('cache/get', 'a')]).toEqual([null, null])
  const limits = (await node.call('public', '/db/api/v1/limits', { token })).json()
  expect(limits).toMatchObject({ usage: { bytes_on_disk: 0, bytes_in_memory: 0, events_emitted: 0 } })
})

test('a txn over the disk limit returns the numbers and changes nothing', async () => {
  await node.call('private', '/db/api/v1/admin/limits/set', {
    token: ROOT_KEY,
    body: { api_key: token, limits: { bytes_on_disk: 10 } },
  })
  const answer = await post('txn', {
    then: [
      { op: 'set', key: 'a', value: '12345' },
      { op: 'set', key: 'b', value: '12345' },
    ],
  })
  expect(answer.json()).toMatchObject({ error_type: 'DISK_LIMIT_EXCEEDED' })
  expect(answer.headers['x-disk-usage-limit']).toBe('10')
  expect(await valueOf('get', 'a')).toBeNull()
})

describe('events published by a batch or txn', () => {
  const publishOf = (data: string): string => `{"op":"publish","topic":"t","data":${data}}`
  const setLimits = (limits: Readonly<Record<string, number>>): Promise<Answer> =>
    node.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body: { api_key: token, limits } })
  const published = (count: number) => ({ operations: Array.from({ length: count }, () => JSON.parse(publishOf('1'))) })
  const publish = (): Promise<Answer> => post('events', { topic: 't', data: 1 })

  test('keep their data byte for byte, including numbers that JavaScript cannot represent', async () => {
    const data = [
      '9007199254740993',
      '{"n": 123456789012345678901234567890, "x":[1.10, {"}":"],"}]}',
      '"a\\"]}"',
      '1e400',
    ]
    const reader = await openSocket(`ws://127.0.0.1:${node.port('public')}/db/api/v1/events/subscribe?topic=t`, {
      headers: { authorization: token },
    })
    const [first = '', second = '', ...rest] = data
    await post(
      'batch',
      ` { "_x" : [[{}]], "operations" : [ {"op":"delete","key":"data"} ,${publishOf(first)} , ${publishOf(second)}] }`,
    )
    await post('txn', `{"then":[${rest.map(publishOf).join(',')}],"else":[${publishOf('"no"')}]}`)
    await reader.take(data.length)
    const texts = reader.frames.map((frame) =>
      frame.slice(frame.indexOf('"data":') + 7, frame.lastIndexOf(',"emitted_at"')),
    )
    expect(texts).toEqual(data)
    await reader.close()
  })

  test('count individually towards the event rate, and either all or none of a request are accepted', async () => {
    await setLimits({ rate_per_second_event_limit: 5 })
    stoppedAtMs = systemClock.monotonicMs()
    expect((await post('batch', published(3))).status).toBe(200)
    const refused = await post('batch', published(4))
    expect([refused.status, refused.headers['x-ratelimit-limit'], refused.headers['retry-after']]).toEqual([
      429,
      '5',
      '1',
    ])
    expect((await post('txn', { then: published(2).operations, else: published(1).operations })).status).toBe(200)
    expect((await publish()).status).toBe(429)
    expect((await post('batch', { operations: [{ op: 'delete', key: 'k' }] })).status).toBe(200)
  })

  test('are refused permanently if there are more than the key may publish at once', async () => {
    await setLimits({ rate_per_second_event_limit: 5 })
    const refused = await post('batch', published(6))
    expect(refused.status).toBe(400)
    expect(refused.json()).toMatchObject({ error_type: 'INVALID_FIELD' })
    expect((await post('batch', published(5))).status).toBe(200)
    await setLimits({ rate_per_second_event_limit: 0 })
    expect((await post('batch', published(1))).status).toBe(429)
  })

  test('count towards the daily quota, in a txn too, but not if the txn is refused', async () => {
    await setLimits({ events_emitted: 4, rate_per_second_event_limit: 1000 })
    expect((await publish()).status).toBe(200)
    const { results } = (await post('batch', published(2))).json() as { readonly results: { ok: boolean }[] }
    expect(results.map(({ ok }) => ok)).toEqual([true, true])
    expect((await post('txn', { then: published(2).operations })).json()).toMatchObject({
      error_type: 'EVENTS_LIMIT_EXCEEDED',
    })
    expect((await post('txn', { then: published(1).operations })).status).toBe(200)
    expect((await publish()).json()).toMatchObject({ error_type: 'EVENTS_LIMIT_EXCEEDED' })
    expect((await post('limits', {})).json()).toMatchObject({ usage: { events_emitted: 4 } })
  })
})
