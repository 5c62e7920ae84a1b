// Requests that succeed, but may not do what their sender expects. The response says so.
import { API_PREFIX } from '../../../src/contract/route.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'

let node: HttpNode
let token: string
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
})

const call = (route: string, body?: unknown) => node.call('public', `${API_PREFIX}/${route}`, { token, body })
const warningOf = async (route: string, body?: unknown) => (await call(route, body)).headers['x-insi-warning']
const nextOffsetOf = async (route: string) => (await call(route)).headers['x-insi-next-offset']

describe('a list that was cut', () => {
  test.each([
    ['value', 'iterate/prefix'],
    ['cache', 'cache/iterate/prefix'],
  ])('of %s keys has the next offset, and only keys in its body', async (space, route) => {
    const keys = Array.from({ length: 101 }, (_, at) => String(100 + at))
    await call('batch', { operations: keys.map((key) => ({ op: 'set', space, key, value: '' })) })
    const page = keys.slice(0, 100)
    expect((await call(route)).json()).toEqual(space === 'value' ? { data: page } : page)
    for (const query of ['', 'offset=98&limit=2', 'key_encoding=escaped'])
      expect(await nextOffsetOf(`${route}?${query}`)).toBe('100')
    for (const query of ['offset=1', 'offset=100', 'after=100', 'limit=101', 'limit=10000'])
      expect(await nextOffsetOf(`${route}?${query}`)).toBeUndefined()
  })

  test('of files has the next offset', async () => {
    for (const key of ['a', 'b']) await call(`blob/set?key=${key}`, 'content')
    expect(await nextOffsetOf('blob/iterate/prefix?limit=1')).toBe('1')
    expect(await nextOffsetOf('blob/iterate/prefix?limit=2')).toBeUndefined()
  })

  test.each(['collections', 'hot-keys'])('of %s is marked', async (list) => {
    const body = Array.from({ length: 1000 }, (_, at) => ['RPUSH', at < 500 ? 'a' : 'b', 'job'])
    await node.call('public', '/pipeline', { token, body })
    const cut = await call(`activity/${list}?limit=1`)
    expect(cut.headers['x-insi-truncated']).toBe('true')
    expect(cut.text.match(/"key":/g)).toHaveLength(1)
    expect((await call(`activity/${list}?limit=2`)).headers).not.toHaveProperty('x-insi-truncated')
  })
})

describe('a database that is something else for Redis clients', () => {
  const entry = { key: 'k', value: 'v' }

  test.each([
    ['set', { ...entry, DB: 1 }],
    ['get?key=missing&db=1', undefined],
    ['count', { prefix: '', db: 1 }],
    ['delete/range', { prefix: 'k', db: 1 }],
    ['batch', { operations: [{ op: 'set', ...entry, db: 1 }] }],
    ['txn', { compare: [{ op: 'exists', key: 'k', db: 1 }] }],
    ['txn', { then: [{ op: 'get', key: 'k', db: 1 }] }],
  ])('causes a warning in %s', async (route, body) => {
    expect(await warningOf(route, body)).toContain('Database 1 is a cache')
  })

  test('does not make a counter look as if it had reached its minimum', async () => {
    const answer = await call('bump', { key: 'k', value: '1', db: 1 })
    expect(answer.json()).toEqual({ data: '1' })
    expect(answer.headers['x-insi-warning']).toContain('Database 1 is a cache')
  })

  test('is also reported if the counter has reached its minimum', async () => {
    const answer = await call('bump', { key: 'k', value: '-1', db: 1 })
    expect(answer.text).toContain('"warning":"The result was raised')
    expect(answer.text).not.toContain('Database 1')
    expect(answer.headers['x-insi-warning']).toMatch(/^Database 1 is a cache.* The result was raised/)
  })

  test('still stores the value', async () => {
    await call('set', { ...entry, db: 1 })
    expect((await call('get?key=k&db=1')).json()).toMatchObject({ data: 'v' })
    expect((await call('cache/get?key=k')).status).toBe(404)
  })

  test("depends on the tenant's settings, and only counts if the request names it", async () => {
    expect(await warningOf('cache/set', { ...entry, db: 2 })).toContain('Database 2 is durable')
    await call('settings/set', { cache_databases: [0, 2] })
    expect(await warningOf('cache/set', { ...entry, db: 2 })).toBeUndefined()
    for (const db of [1, null, undefined]) {
      expect(await warningOf('set', { ...entry, db })).toBeUndefined()
      expect(await warningOf('batch', { operations: [{ op: 'set', ...entry, db }] })).toBeUndefined()
    }
  })
})
