// The longest lists, sorted sets and streams of a tenant, in the API and in the metrics.
import { systemClock } from '../../../src/base/clock.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { metricsSourcesOf } from '../../support/nodes/metrics-sources.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

const API = '/db/api/v1'

let node: RedisNode
let token: string
let client: RedisClient
let skippedMs: number
beforeEach(async () => {
  skippedMs = 0
  const clock = { ...systemClock, nowMs: () => systemClock.nowMs() + skippedMs }
  node = await RedisNode.start({ clock, config: 'metrics: { entities: true }' })
  node.http.metrics.readFrom(metricsSourcesOf(node.http))
  token = await node.http.createKey('shop')
  client = await node.connect(token)
})
afterEach(() => node.stop())

const push = (key: string | Buffer, count: number) => ['RPUSH', key, ...Array<string>(count).fill('x')]

async function samples(): Promise<string[]> {
  const { text } = await node.http.call('ops', '/metrics/entities')
  return Array.from(text.matchAll(/^insi_entity_collection_members\{entity="[^"]+",(.*)$/gm), ([, rest = '']) => rest)
}

interface Row {
  readonly key: string
  readonly members: number
  readonly growth_per_minute: number | null
  readonly group_count: number
  readonly groups: readonly unknown[]
}

async function rows(query = '', key = token): Promise<readonly Row[]> {
  const answer = await node.http.call('public', `${API}/activity/collections${query}`, { token: key })
  expect(answer.status).toBe(200)
  return (answer.json() as { readonly collections: readonly Row[] }).collections
}

const lengths = async (query = '', key = token): Promise<string[]> =>
  (await rows(query, key)).map((one) => `${one.key} ${one.members}`)

test('it lists the lists, sorted sets and streams of all databases, and none of other tenants', async () => {
  await client.sendAll([push('list', 4), ['HSET', 'hash', 'a', 1], ['SADD', 'set', 'a'], ['SET', 'text', 'a']])
  await client.sendAll([['SELECT', 1], ['ZADD', 'cached', 1, 'a', 2, 'b'], ['SELECT', 15], push(Buffer.of(0xff), 3)])
  await client.line('XADD stream * a 1')
  await (await node.connect()).send(...push('foreign', 9))
  expect(await rows()).toMatchObject([
    { key: 'list', db: 0, space: 'value', type: 'list', members: 4, growth_per_minute: 4, growing: false, groups: [] },
    { key: '/w==', key_encoding: 'base64', db: 15, members: 3 },
    { key: 'cached', db: 1, space: 'cache', type: 'zset', members: 2 },
    { key: 'stream', db: 15, type: 'stream', members: 1 },
  ])
  expect(await lengths('?limit=1')).toEqual(['list 4'])
})

test.each([0, 1])('forgotten ones move up when the longest in database %i are gone', async (db) => {
  const numbers = Array.from({ length: 600 }, (_, at) => at)
  await client.sendAll([['SELECT', db], ...numbers.map((at) => push(`q${at}`, at < 2 ? at + 1 : 5))])
  expect(await rows('?limit=1000')).toHaveLength(100)
  const removals = (key: string) => [
    ['LTRIM', key, 1, 0],
    ['DEL', key],
    ['PEXPIRE', key, 30_000],
    ['SET', key, 'text'],
  ]
  await client.sendAll(numbers.slice(2).map((at) => removals(`q${at}`)[at % 4] ?? []))
  skippedMs += 60_000
  expect(await lengths()).toEqual(['q1 2', 'q0 1'])
  await client.line('RENAME q0 renamed')
  expect(await lengths()).toEqual(['q1 2', 'renamed 1'])
  await client.line('FLUSHDB')
  expect(await lengths()).toEqual([])
})

test('the first look shows which one grows', async () => {
  await client.sendAll([push('board', 500), push('wait', 20), push('draining', 50)])
  skippedMs += 120_000
  await client.sendAll([push('wait', 30), ['LPOP', 'draining', 10]])
  const growths = (await rows()).map((one) => `${one.key} ${one.growth_per_minute}`)
  expect(growths).toEqual(['board 0', 'wait 30', 'draining -10'])
})

test('a list ends early if the names are long', async () => {
  await client.sendAll(Array.from({ length: 30 }, (_, at) => push(String(at).padEnd(30_000, '.'), at + 1)))
  expect((await rows()).map(({ members }) => members)).toEqual([30, 29, 28])
})

test('the groups of a stream are those of XINFO GROUPS, up to a hundred', async () => {
  await client.sendAll(Array.from({ length: 300 }, (_, at) => ['XADD', 's', `${at + 1}-0`, 'field', 'value']))
  for (const line of [
    'XGROUP CREATE s mail 0',
    'XGROUP CREATE s search 250',
    'XREADGROUP GROUP mail ann COUNT 70 STREAMS s >',
    'XREADGROUP GROUP mail bob COUNT 30 STREAMS s >',
    'XACK s mail 1-0 2-0',
  ])
    await client.line(line)
  const groups = [
    { name: 'mail', lag: 200, pending: 98, consumers: 2 },
    { name: 'search', lag: 50, pending: 0, consumers: 0 },
  ]
  expect(await rows()).toMatchObject([{ group_count: 2, groups }])
  expect(await client.line('XINFO GROUPS s')).toEqual(
    groups.map((one) => expect.arrayContaining(Object.entries(one).flat())),
  )
  await client.sendAll(Array.from({ length: 100 }, (_, at) => ['XGROUP', 'CREATE', 's', `z${at}`, '$']))
  expect((await rows()).map((one) => [one.group_count, one.groups.length])).toEqual([[102, 100]])
})

test('a restored tenant has the lengths of its backup', async () => {
  await client.sendAll([push('jobs', 3), ['SELECT', 1], push('cached', 2)])
  const url = `http://127.0.0.1:${node.http.port('private')}${API}/cluster/backup`
  const body = Buffer.from(await (await fetch(url, { headers: { Authorization: ROOT_KEY } })).arrayBuffer())
  await client.sendAll([['FLUSHALL'], push('later', 9)])
  expect(await lengths()).toEqual(['later 9'])
  await node.http.call('private', `${API}/admin/entity/restore?entity=shop`, { token: ROOT_KEY, method: 'PUT', body })
  expect(await lengths()).toEqual(['jobs 3', 'cached 2'])
})

test('the metric has the ten longest, and five more that grow', async () => {
  await client.sendAll(Array.from({ length: 20 }, (_, at) => push(`board:${at}`, 100 - at)))
  skippedMs += 120_000
  await client.sendAll(Array.from({ length: 7 }, (_, at) => push(`wait:${at}`, 10 - at)))
  expect(await samples()).toEqual([
    ...Array.from({ length: 10 }, (_, at) => `db="0",key="board:${at}",type="list"} ${100 - at}`),
    ...Array.from({ length: 5 }, (_, at) => `db="0",key="wait:${at}",type="list"} ${10 - at}`),
  ])
})

test('finished jobs do not push a growing list out of the metric', async () => {
  const members = [1, 'a', 2, 'b', 3, 'c']
  await client.sendAll([...Array.from({ length: 20 }, (_, at) => ['ZADD', `done:${at}`, ...members]), push('wait', 2)])
  expect(await samples()).toContain('db="0",key="wait",type="list"} 2')
})

test('the metric escapes names, and has no API key that is part of one', async () => {
  await client.sendAll([push('"a"\n\\', 3), push(Buffer.of(0xff), 2), ['SELECT', 1], ['ZADD', `rate:${token}`, 1, 'a']])
  expect(await samples()).toEqual([
    String.raw`db="0",key="\"a\"\\x0a\\",type="list"} 3`,
    String.raw`db="0",key="\\xff",type="list"} 2`,
    expect.stringMatching(/^db="1",key="rate:\*…[\da-f]{8}",type="zset"\} 1$/),
  ])
})
