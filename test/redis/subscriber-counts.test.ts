// PUBSUB counts the subscribers of every protocol, and a question about one channel does no work for the others.
import { once } from 'node:events'
import http from 'node:http'
import { TimeSlicer } from '../../src/redis/protocol/time-slicer.ts'
import { openSocket } from '../support/connections/event-client.ts'
import type { RedisClient } from '../support/connections/redis-client.ts'
import { eventually } from '../support/eventually.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

const SUBSCRIBE = '/db/api/v1/events/subscribe'

let node: RedisNode
let key: string
let client: RedisClient
beforeAll(async () => void (node = await RedisNode.start()))
beforeEach(async () => {
  key = await node.http.createKey()
  client = await node.connect(key)
})
afterAll(() => node.stop())

const socketFor = (query: string) =>
  openSocket(`ws://127.0.0.1:${node.http.port('public')}${SUBSCRIBE}?${query}`, { headers: { Authorization: key } })

async function streamOf(path: string): Promise<http.IncomingMessage> {
  const headers = { Authorization: key, Accept: 'text/event-stream' }
  const request = http.get({ host: '127.0.0.1', port: node.http.port('public'), path, headers })
  const [response] = (await once(request, 'response')) as [http.IncomingMessage]
  return response.on('error', () => {})
}

test('each subscriber of a topic counts once, until it leaves', async () => {
  const socket = await socketFor('topic=m1&topic=m1&topic=m2&topic=m.*&since=0')
  const streams = await Promise.all(
    [`${SUBSCRIBE}?topic=m1&topic=m.>`, '/subscribe/m1', '/psubscribe/x*'].map(streamOf),
  )
  const redis = await node.connect(key)
  for (const line of ['SUBSCRIBE m1', 'PSUBSCRIBE m.*', 'SSUBSCRIBE m2']) await redis.line(line)

  expect(await client.line('PUBSUB NUMSUB m1 m2 m.a m.* m1')).toEqual(['m1', 4, 'm2', 1, 'm.a', 0, 'm.*', 0, 'm1', 4])
  expect(await client.line('PUBSUB NUMSUB')).toEqual([])
  expect(await client.line('PUBSUB CHANNELS')).toEqual(['m1', 'm2'])
  expect(await client.line('PUBSUB NUMPAT')).toBe(3)
  expect(await client.line('PUBSUB SHARDNUMSUB m1 m2')).toEqual(['m1', 0, 'm2', 1])
  expect(await client.line('PUBSUB SHARDCHANNELS')).toEqual(['m2'])
  const stranger = await node.connect()
  expect(await stranger.line('PUBSUB NUMSUB m1')).toEqual(['m1', 0])
  expect([await stranger.line('PUBSUB CHANNELS'), await stranger.line('PUBSUB NUMPAT')]).toEqual([[], 0])

  await socket.close()
  for (const stream of streams) stream.destroy()
  redis.close()
  await eventually('all have left', async () => (await client.line('PUBSUB NUMPAT')) === 0 || undefined)
  const channelCount = async () => ((await client.line('PUBSUB CHANNELS')) as string[]).length
  await eventually('no channel is left', async () => (await channelCount()) === 0 || undefined)
  expect(await client.line('PUBSUB NUMSUB m1')).toEqual(['m1', 0])
})

test('INFO agrees, although no Redis client has subscribed', async () => {
  await socketFor('topic=m1&topic=m.*')
  expect(await client.line('INFO stats')).toContain('pubsub_channels:1\r\npubsub_patterns:1\r\n')
})

test('a restricted API key only learns about its topics', async () => {
  await socketFor('topic=own&topic=other')
  const body = { name: 'device', permissions: ['subscribe'], topics: ['own'] }
  const created = (await node.http.call('public', '/db/api/v1/keys/create', { token: key, body })).json()
  const device = await node.connect((created as { key: string }).key)
  expect(await device.line('PUBSUB NUMSUB own other')).toEqual(['own', 1, 'other', 0])
  expect(await device.line('PUBSUB CHANNELS')).toEqual(['own'])
})

test('NUMSUB does the same work beside many channels as beside one', async () => {
  const { hub } = node.http.services.events
  const [spend, countOf] = [TimeSlicer.prototype.spend, hub.exactCountOf] // oxlint-disable-line typescript/unbound-method
  const workOfOne = async (): Promise<number> => {
    let stepCount = 0
    TimeSlicer.prototype.spend = function (...args) {
      stepCount += 1
      spend.apply(this, args)
    }
    hub.exactCountOf = (...args) => ((stepCount += 1), countOf.apply(hub, args))
    const reply = await client.line('PUBSUB NUMSUB m1').finally(() => {
      ;[TimeSlicer.prototype.spend, hub.exactCountOf] = [spend, countOf]
    })
    expect(reply).toEqual(['m1', 1])
    return stepCount
  }
  await socketFor('topic=m1')
  const stepCount = await workOfOne()
  await socketFor(Array.from({ length: 100 }, (_, at) => `topic=other${at}`).join('&'))
  expect(await workOfOne()).toBe(stepCount)
})
