import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import type { Answer, CallOptions } from '../support/nodes/http-node.ts'
import { VirtualClock } from '../support/virtual-clock.ts'
import { replaceMethod } from '../sim/replace-method.ts'

let node: HttpNode
let token: string
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
})

const call = (path: string, options: CallOptions = {}): Promise<Answer> =>
  node.call('public', `/db/api/v1/${path}`, { token, ...options })
const post = (path: string, body: unknown): Promise<Answer> => call(path, { body })
const data = (answer: Answer): unknown => (answer.json() as { readonly data: unknown }).data

describe.each(['', 'cache/'])('keys and values under %j', (space) => {
  test('a value that was set can be read by GET and by POST', async () => {
    const set = await post(`${space}set`, { key: 'user', value: 'Alice' })
    expect([set.status, set.text, set.headers['content-type']]).toEqual([200, '', undefined])
    const read = await call(`${space}get?key=user`)
    expect([read.status, read.text]).toEqual([200, '{"data":"Alice"}\n'])
    expect(read.headers['content-type']).toBe('application/json')
    expect(data(await post(`${space}get`, { key: 'user' }))).toBe('Alice')
  })

  test('keys and values can be any text, including the empty value', async () => {
    for (const text of ['', 'ü€𝄞', '"quoted"\\', 'a\tb\nc', '<&>', 'x'.repeat(100_000)]) {
      await post(`${space}set`, { key: `key ${text.slice(0, 50)}`, value: text })
      const read = await call(`${space}get?key=${encodeURIComponent(`key ${text.slice(0, 50)}`)}`)
      expect(data(read)).toBe(text)
    }
  })

  test('get reports a missing key like the other routes', async () => {
    const answers = [await call(`${space}get?key=nothing`), await post(`${space}getdel`, { key: 'nothing' })]
    const [read, removed] = answers.map((one) => ({ ...(one.json() as object), status: one.status }))
    expect(read).toEqual({ ...removed, request_id: expect.stringMatching(/./) })
  })

  test('a missing key is a 404, and deleting it succeeds', async () => {
    const read = await call(`${space}get?key=nothing`)
    expect([read.status, (read.json() as { readonly error_type: string }).error_type]).toEqual([404, 'KEY_NOT_FOUND'])
    expect((await post(`${space}delete`, { key: 'nothing' })).status).toBe(200)
  })

  test('delete removes', async () => {
    await post(`${space}set`, { key: 'a', value: '1' })
    expect((await post(`${space}delete`, { key: 'a' })).status).toBe(200)
    expect((await call(`${space}get?key=a`)).status).toBe(404)
  })

  test('setnx creates a key once, and the conflict names the key, not the scope', async () => {
    expect((await post(`${space}setnx`, { key: 'a', value: '1' })).status).toBe(200)
    const again = await post(`${space}setnx`, { key: 'a', value: '2' })
    expect([again.status, (again.json() as { readonly message: string }).message]).toEqual([
      409,
      "key 'a' already exists",
    ])
    expect(data(await call(`${space}get?key=a`))).toBe('1')
  })

  test('cas replaces only the expected value', async () => {
    const missing = await post(`${space}cas`, { key: 'a', old_value: '', new_value: '1' })
    expect([missing.status, missing.text]).toEqual([412, expect.stringContaining('key does not exist')])
    await post(`${space}set`, { key: 'a', value: '1' })
    const changed = await post(`${space}cas`, { key: 'a', old_value: '0', new_value: '2' })
    expect([changed.status, changed.text]).toEqual([409, expect.stringContaining('conflict: value has changed')])
    expect((await post(`${space}cas`, { key: 'a', old_value: '1', new_value: '2' })).status).toBe(200)
    expect(data(await call(`${space}get?key=a`))).toBe('2')
  })

  test('iterate lists keys in byte order by prefix, offset and limit', async () => {
    for (const key of ['b2', 'a', 'b1', 'b10', 'ü', 'c']) await post(`${space}set`, { key, value: 'x' })
    const keysOf = (answer: Answer): unknown => (space === '' ? data(answer) : answer.json())
    expect(keysOf(await call(`${space}iterate/prefix`))).toEqual(['a', 'b1', 'b10', 'b2', 'c', 'ü'])
    expect(keysOf(await call(`${space}iterate/prefix?prefix=b`))).toEqual(['b1', 'b10', 'b2'])
    expect(keysOf(await call(`${space}iterate/prefix?prefix=b*`))).toEqual(['b1', 'b10', 'b2'])
    expect(keysOf(await call(`${space}iterate/prefix?prefix=b&offset=1&limit=1`))).toEqual(['b10'])
    expect(keysOf(await call(`${space}iterate/prefix?limit=0`))).toHaveLength(6)
    expect(keysOf(await call(`${space}iterate/prefix?offset=-1&limit=-1`))).toHaveLength(6)
    expect(keysOf(await post(`${space}iterate/prefix`, { prefix: 'b', offset: 2, limit: 5 }))).toEqual(['b2'])
    expect(keysOf(await call(`${space}iterate/prefix?prefix=z`))).toBeNull()
  })

  test("tenants do not see each other's data", async () => {
    await post(`${space}set`, { key: 'a', value: 'mine' })
    const other = await node.createKey()
    expect((await call(`${space}get?key=a`, { token: other })).status).toBe(404)
    await node.call('public', `/db/api/v1/${space}set`, { token: other, body: { key: 'a', value: 'theirs' } })
    expect(data(await call(`${space}get?key=a`))).toBe('mine')
    expect((await call(`${space}get?key=a`, { token: ROOT_KEY })).status).toBe(404)
  })
})

test('bump is exact, has a default floor of 0, and returns the new value', async () => {
  const bump = async (body: unknown): Promise<unknown> => data(await post('bump', body))
  expect(await bump({ key: 'n', value: '5' })).toBe('5')
  expect(await bump({ key: 'n', value: '-7' })).toBe('0')
  expect(await bump({ key: 'n', value: '-7', min: null })).toBe('-7')
  expect(await bump({ key: 'n', value: '-1', min: -10 })).toBe('-8')
  expect(await bump({ key: 'n', value: '-9', min: '-10' })).toBe('-10')
  expect(await bump({ key: 'big', value: '9223372036854775807' })).toBe('9223372036854775807')
  const overflow = await post('bump', { key: 'big', value: '+1' })
  expect([overflow.status, (overflow.json() as { readonly error_type: string }).error_type]).toEqual([
    400,
    'INTEGER_OVERFLOW',
  ])
  expect(data(await call('get?key=big'))).toBe('9223372036854775807')
})

test('bump refuses values that are not integers with the wording of the contract', async () => {
  await post('set', { key: 'text', value: 'abc' })
  const existing = await post('bump', { key: 'text', value: '1' })
  expect([existing.status, existing.text]).toEqual([
    400,
    expect.stringContaining('The existing value is not a valid integer, cannot bump.'),
  ])
  for (const value of [' 7', '1.0', '', 'x', '9223372036854775808', '--1']) {
    const answer = await post('bump', { key: 'n', value })
    expect([answer.status, answer.text]).toEqual([
      400,
      expect.stringContaining('The value to bump by must be a valid integer.'),
    ])
  }
})

test('a write over the quota is refused with usage and limit in the headers, and one that frees space is accepted', async () => {
  const setLimits = (limits: unknown): Promise<Answer> =>
    node.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body: { api_key: token, limits } })
  await post('set', { key: 'a', value: 'x'.repeat(100) })
  await post('cache/set', { key: 'a', value: 'x'.repeat(100) })
  await setLimits({ bytes_on_disk: 50, bytes_in_memory: 60 })
  const disk = await post('set', { key: 'b', value: 'y' })
  expect([disk.status, disk.headers['x-current-disk-usage'], disk.headers['x-disk-usage-limit']]).toEqual([
    400,
    '101',
    '50',
  ])
  expect(disk.json()).toMatchObject({ error_type: 'DISK_LIMIT_EXCEEDED', message: 'Disk usage limit exceeded' })
  expect(disk.headers['x-current-memory-usage']).toBeUndefined()
  const memory = await post('cache/set', { key: 'b', value: 'y'.repeat(60) })
  expect([memory.status, memory.headers['x-current-memory-usage'], memory.headers['x-memory-usage-limit']]).toEqual([
    400,
    '101',
    '60',
  ])
  expect(memory.json()).toMatchObject({ error_type: 'MEMORY_LIMIT_EXCEEDED', message: 'Memory usage limit exceeded' })
  expect((await post('set', { key: 'a', value: 'x'.repeat(90) })).status).toBe(200)
})

test('values have a limit in bytes and keys one of 32 KiB, and the message names both', async () => {
  expect((await post('set', { key: 'k', value: 'x'.repeat(1024 * 1024) })).status).toBe(200)
  const value = await post('set', { key: 'k', value: 'x'.repeat(1024 * 1024 + 1) })
  expect([value.status, value.json()]).toEqual([
    400,
    expect.objectContaining({
      error_type: 'VALUE_TOO_LARGE',
      message: 'Value is too large: 1048577 bytes. The limit is 1048576 bytes',
    }),
  ])
  const longest = 'ü'.repeat(16 * 1024)
  expect((await post('set', { key: longest, value: 'v' })).status).toBe(200)
  expect(data(await call(`get?key=${encodeURIComponent(longest)}`))).toBe('v')
  const key = await call(`get?key=${encodeURIComponent(`${longest}x`)}`)
  expect([key.status, key.json()]).toEqual([
    400,
    expect.objectContaining({ message: 'Key is too large: 32769 bytes. The limit is 32768 bytes' }),
  ])
})

test('a value of one megabyte of characters that JSON escapes sixfold is accepted', async () => {
  const body = `{"key":"escaped","value":"${'\\u0001'.repeat(1024 * 1024)}"}`
  expect((await post('set', body)).status).toBe(200)
  expect(data(await call('get?key=escaped'))).toBe('\u0001'.repeat(1024 * 1024))
})

test('member names are case-insensitive, and two spellings of one are refused', async () => {
  expect((await post('set', { KEY: 'a', Value: '1' })).status).toBe(200)
  expect((await post('set', { KEY: 'b', key: 'c', value: '2' })).status).toBe(400)
  expect(data(await call('get?key=a'))).toBe('1')
})

test('a member that is disabled with an underscore has no effect', async () => {
  expect((await post('set', { key: 'a', value: '1', _ttl_ms: 0 })).status).toBe(200)
})

test('JSON is accepted with the content types that clients send by default', async () => {
  const types = [
    'application/json; charset=utf-8',
    'application/x-www-form-urlencoded',
    'text/plain;charset=UTF-8',
    'application/merge-patch+json',
  ]
  for (const type of types) {
    const answer = await call('set', { body: { key: 'a', value: type }, headers: { 'Content-Type': type } })
    expect([type, answer.status]).toEqual([type, 200])
  }
})

test('a compressed body is refused as compressed, not as invalid JSON', async () => {
  const compressed = await call('set', { body: { key: 'a', value: 'b' }, headers: { 'Content-Encoding': 'gzip' } })
  expect(compressed.status).toBe(415)
  expect(compressed.json()).toMatchObject({ message: 'Unsupported content encoding: gzip' })
  const plain = await call('set', { body: { key: 'a', value: 'b' }, headers: { 'Content-Encoding': 'identity' } })
  expect(plain.status).toBe(200)
})

test('cache entries expire after the default TTL, values never do', async () => {
  const clock = new VirtualClock()
  const other = await HttpNode.start({ clock, config: 'cache: { standard-ttl: 1m }' })
  const key = await other.createKey()
  const on = (path: string, body?: unknown): Promise<Answer> =>
    other.call('public', `/db/api/v1/${path}`, { token: key, ...(body === undefined ? {} : { body }) })
  for (const space of ['', 'cache/']) await on(`${space}set`, { key: 'a', value: '1' })
  await on('batch', { operations: [{ op: 'bump', space: 'cache', key: 'counter', value: '1' }] })
  const statuses = (): Promise<number[]> =>
    Promise.all(['a', 'counter'].map(async (name) => (await on(`cache/get?key=${name}`)).status))
  clock.advance(59_000)
  expect(await statuses()).toEqual([200, 200])
  clock.advance(2_000)
  expect(await statuses()).toEqual([404, 404])
  expect((await on('cache/iterate/prefix')).json()).toBeNull()
  expect((await on('get?key=a')).status).toBe(200)
  expect((await on('cache/setnx', { key: 'a', value: '2' })).status).toBe(200)
  await other.stop()
})

test('counting stops when the client disconnects', async () => {
  const client = new AbortController()
  const ended = Promise.withResolvers<unknown>()
  const restore = replaceMethod(node.state.reader, 'count', () => (_space, _tenantId, _prefix, _nowMs, signal) => {
    client.abort()
    return new Promise((_, reject) => {
      signal?.addEventListener('abort', () => {
        ended.resolve(signal.reason)
        reject(signal.reason as Error)
      })
    })
  })
  const url = `http://127.0.0.1:${node.port('public')}/db/api/v1/count?prefix=`
  const headers = { authorization: token }
  await expect(fetch(url, { headers, signal: client.signal })).rejects.toThrow()
  expect(await ended.promise).toMatchObject({ name: 'RequestAborted' })
  restore()
})
