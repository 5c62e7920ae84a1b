// The longest lists, sorted sets and streams of a tenant, in the metrics.
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { metricsSourcesOf } from '../../support/nodes/metrics-sources.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { systemClock } from '../../../src/base/clock.ts'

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

test('the metric has the ten longest, and five more that grow', async () => {
  await client.sendAll(Array.from({ length: 20 }, (_, at) => push(`board:${at}`, 100 - at)))
  skippedMs += 120_000
  await client.sendAll(Array.from({ length: 7 }, (_, at) => push(`wait:${at}`, 10 - at)))
  expect(await samples()).toEqual([
    ...Array.from({ length: 10 }, (_, at) => `db="0",key="board:${at}",type="list"} ${100 - at}`),
    ...Array.from({ length: 5 }, (_, at) => `db="0",key="wait:${at}",type="list"} ${10 - at}`),
  ])
})

test('the metric escapes names, and has no API key that is part of one', async () => {
  await client.sendAll([push('"a"\n\\', 3), push(Buffer.of(0xff), 2), ['SELECT', 1], ['ZADD', `rate:${token}`, 1, 'a']])
  expect(await samples()).toEqual([
    String.raw`db="0",key="\"a\"\\x0a\\",type="list"} 3`,
    String.raw`db="0",key="\\xff",type="list"} 2`,
    expect.stringMatching(/^db="1",key="rate:\*…[\da-f]{8}",type="zset"\} 1$/),
  ])
})
