// Reads of many members take turns in the main thread. They read each page once, and show the collection at one moment.
import { Executor } from '../../../src/executor/executor.ts'
import { RedisConnection } from '../../../src/redis/session/connection.ts'
import { isPageKey } from '../../../src/state/collection-records.ts'
import { StateReader } from '../../../src/state/state-reader.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

const COUNT = 4_000
const RANKS = Array.from({ length: COUNT }, (_, at) => at)
const textAt = (at: number): string => String(at).padStart(100, '0')
const TEXTS = RANKS.map(textAt)
const PAIRS = TEXTS.flatMap((text, at) => [text, String(at)])
/** Few enough to keep their order. */
const WIDE = TEXTS.slice(0, 400).flatMap((text, at) => [`f${400 - at}`, text.repeat(10)])

let node: RedisNode
let client: RedisClient
let other: RedisClient
let pages: string[] = []
let [threadCount, turnPageCount, turnPageCountMax] = [0, 0, 0]
let onPause: (() => Promise<unknown>) | undefined

function observe(prototype: object, name: string, around: (call: () => unknown, args: unknown[]) => unknown): void {
  const original = Reflect.get(prototype, name) as (...args: unknown[]) => unknown
  Reflect.set(prototype, name, function (this: unknown, ...args: unknown[]) {
    return around(() => original.apply(this, args), args)
  })
}

beforeAll(async () => {
  observe(Executor.prototype, 'runHere', (call) => ((threadCount += 1), call()))
  observe(StateReader.prototype, 'get', (call, args) => {
    const key = args[2] as Buffer
    if (isPageKey(key)) {
      pages.push(key.toString('hex'))
      turnPageCountMax = Math.max(turnPageCountMax, (turnPageCount += 1))
    }
    return call()
  })
  observe(RedisConnection.prototype, 'nextTurn', async (call) => {
    await call()
    const work = pages.length > 0 ? onPause : undefined
    if (work !== undefined) onPause = undefined
    await work?.()
    turnPageCount = 0
  })
  node = await RedisNode.start()
  const key = await node.http.createKey()
  ;[client, other] = [await node.connect(key), await node.connect(key)]
  // Only a later change stores it in pieces.
  await client.line('SETBIT bits 8000000 1')
  await client.sendAll([
    ['RPUSH', 'list', ...TEXTS],
    ['HSET', 'hash', ...PAIRS],
    ['HSET', 'wide', ...WIDE],
    ...[3, 1_048_575, 1_048_576].map((at) => ['SETBIT', 'bits', String(at), '1']),
    ['SET', 'whole', 'a'.repeat(2 ** 20)],
    ['SADD', 'set', ...TEXTS],
    ['ZADD', 'zset', ...PAIRS.toReversed()],
    ...TEXTS.map((text, at) => ['XADD', 'stream', `1-${at}`, 'f', text]),
  ])
})
afterAll(() => node.stop())

function read(line: string): Promise<unknown> {
  ;[pages, threadCount, turnPageCount, turnPageCountMax] = [[], 0, 0, 0]
  return client.line(line)
}

test.each<[string, unknown]>([
  ['LRANGE list 0 -1', TEXTS],
  ['HGETALL hash', PAIRS],
  ['HKEYS hash', TEXTS],
  ['BITCOUNT bits', 4],
  ['BITCOUNT bits 4 7999999 BIT', 2],
  ['BITPOS bits 1 1048577 -1 BIT', 8_000_000],
  ['BITCOUNT whole', 3 * 2 ** 20],
  ['HGETALL wide', WIDE],
  ['SMEMBERS set', TEXTS],
  ['ZRANGE zset 0 -1 WITHSCORES', PAIRS],
  ['ZRANGE zset +inf -inf BYSCORE REV LIMIT 5 3000', TEXTS.toReversed().slice(5, 3_005)],
  ['XRANGE stream - +', TEXTS.map((text, at) => [`1-${at}`, ['f', text]])],
  [
    'XREVRANGE stream + - COUNT 3000',
    RANKS.slice(-3_000)
      .map((at) => [`1-${at}`, ['f', textAt(at)]])
      .toReversed(),
  ],
])('%s needs no thread, repeats no work, and takes short turns', async (line, expected) => {
  expect(await read(line)).toEqual(expected)
  expect(threadCount).toBe(0)
  // The search for the ends of a range is repeated.
  expect(pages.length - new Set(pages).size).toBeLessThan(10)
  expect(turnPageCountMax).toBeLessThan(110)
})

test.each(['LRANGE list 0 -1', 'HGETALL hash', 'SMEMBERS set'])(
  '%s reads few pages in a turn, because a neighbor waits for several turns in each request',
  async (line) => {
    await read(line)
    expect(pages.length).toBeGreaterThan(100)
    expect(turnPageCountMax).toBeLessThan(20)
  },
)

test('BITPOS stops at the bit that it finds', async () => {
  expect(await read('BITPOS bits 1')).toBe(3)
  expect(pages).toHaveLength(32)
})

test.each([
  [0, 'LSET copy -1 new'],
  [0, 'LTRIM copy 0 5'],
  [0, 'DEL copy'],
  [0, 'SET copy text'],
  [0, 'FLUSHALL'],
  [1, 'LSET copy -1 new'],
])('a read in database %i does not see %s between its turns', async (database, write) => {
  const key = await node.http.createKey()
  ;[client, other] = [await node.connect(key), await node.connect(key)]
  for (const one of [client, other]) await one.line(`SELECT ${database}`)
  await client.sendAll([['RPUSH', 'copy', ...TEXTS]])
  const reading = read('LRANGE copy 0 -1')
  onPause = () => other.line(write)
  expect(await reading).toEqual(TEXTS)
  expect([onPause, threadCount]).toEqual([undefined, 0])
  expect(await client.line('LINDEX copy -1')).not.toBe(TEXTS.at(-1))
})

test('BITCOUNT does not see a change between its turns', async () => {
  for (const at of [8_000_000, 0]) await client.line(`SETBIT changed ${at} 1`)
  const reading = read('BITCOUNT changed')
  onPause = () => other.line('BITFIELD changed SET u8 0 255 SET u8 7000000 255')
  expect([await reading, onPause]).toEqual([2, undefined])
})

test('a read that is too large goes to a thread before it has read a page', async () => {
  const members = TEXTS.slice(0, 500).map((text) => text.repeat(100))
  for (let at = 0; at < 500; at += 100) await client.sendAll([['RPUSH', 'large', ...members.slice(at, at + 100)]])
  let pageCountBefore = -1
  observe(Executor.prototype, 'runHere', (call) => ((pageCountBefore = pages.length), call()))
  expect(await read('LRANGE large 0 -1')).toEqual(members)
  expect(pageCountBefore).toBe(0)
})
