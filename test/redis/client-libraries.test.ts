// Popular client libraries, used as their documentation says.
import { Redis } from 'ioredis'
import { createClient } from '@redis/client'
import { eventually } from '../support/eventually.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import { useSteadyTime } from '../support/steady-time.ts'

useSteadyTime()

const COMMANDS = 2_000
const KEYS = 1_000

let node: RedisNode
let url: string
beforeAll(async () => {
  node = await RedisNode.start()
  url = `redis://:${await node.http.createKey()}@127.0.0.1:${node.port}`
})
afterAll(() => node.stop())

test('ioredis', async () => {
  const [client, subscriber] = [new Redis(`${url}/1`), new Redis(url)]
  try {
    await client.set('a', 1, 'EX', 100)
    expect([await client.incr('a'), await client.ttl('a'), await client.mget('a', 'b')]).toEqual([2, 100, ['2', null]])
    const pipeline = client.pipeline()
    for (let at = 0; at < COMMANDS; at++) pipeline.set(`key:${at}`, at)
    expect(new Set((await pipeline.exec())?.flat())).toEqual(new Set([null, 'OK']))
    const keys: string[] = []
    for await (const page of client.scanStream({ match: 'key:*', count: 1_000 })) keys.push(...(page as string[]))
    expect([keys.length, new Set(keys).size, await client.dbsize()]).toEqual([COMMANDS, COMMANDS, COMMANDS + 1])
    const results = await client.multi().get('a').set('a', 'x').incr('a').exec()
    expect(results?.map(([error, value]) => error?.message ?? value)).toEqual([
      '2',
      'OK',
      'ERR value is not an integer or out of range',
    ])
    const messages: string[][] = []
    subscriber.on('pmessage', (...message: string[]) => messages.push(message))
    await subscriber.psubscribe('news.*')
    await client.publish('news.a.b', 'hello')
    await eventually('the message has arrived', () => messages.length > 0 || undefined)
    expect(messages).toEqual([['news.*', 'news.a.b', 'hello']])
  } finally {
    await client.quit()
    subscriber.disconnect()
  }
})

test.each([2, 3] as const)('node-redis with version %i of the protocol', async (version) => {
  const client = createClient({ url, RESP: version })
  const subscriber = client.duplicate()
  try {
    await Promise.all([client.connect(), subscriber.connect()])
    await client.set('a', '1', { expiration: { type: 'EX', value: 100 } })
    expect([await client.incr('a'), await client.ttl('a'), await client.mGet(['a', 'b'])]).toEqual([
      2,
      100,
      ['2', null],
    ])
    await Promise.all(Array.from({ length: KEYS }, (_, at) => client.set(`key:${at}`, String(at))))
    const keys: string[] = []
    for await (const page of client.scanIterator({ MATCH: 'key:*', COUNT: 1_000 })) keys.push(...page)
    expect([keys.length, new Set(keys).size]).toEqual([KEYS, KEYS])
    await client.watch('a')
    expect(await client.multi().get('a').set('a', '3').exec()).toEqual(['2', 'OK'])
    await client.watch('a')
    await subscriber.set('a', '4')
    await expect(client.multi().set('a', '5').exec()).rejects.toThrow('watched keys has been changed')
    const messages: string[][] = []
    await subscriber.pSubscribe('news.*', (...message) => void messages.push(message))
    await subscriber.subscribe('news.a', (...message) => void messages.push(message))
    await client.publish('news.a', 'hello')
    await eventually('the messages have arrived', () => messages.length > 1 || undefined)
    expect(messages).toEqual([
      ['hello', 'news.a'],
      ['hello', 'news.a'],
    ])
  } finally {
    client.destroy()
    subscriber.destroy()
  }
})
