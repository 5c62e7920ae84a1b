// Data comes back as it went in, through HTTP, Redis, the client and insic, or it is refused.
import * as fc from 'fast-check'
import { escapeBytes } from '../../../src/base/escaped-bytes.ts'
import { bytesOf } from '../../../src/client/bytes.ts'
import type { EncodedValue } from '../../../src/client/bytes.ts'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import { openSocket } from '../../support/connections/event-client.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { runCount } from '../../support/run-count.ts'
import { unicodeText } from '../../support/text-arbitrary.ts'
import { run } from '../../unit/cli/run.ts'

const ID = 1_234_567_890_123_456_789n

let node: RedisNode
let token: string
let insi: InsiClient
let redis: RedisClient
beforeAll(async () => void (node = await RedisNode.start()))
afterAll(() => node.stop())
const address = (): string => `127.0.0.1:${node.http.port('public')}`
beforeEach(async () => {
  token = await node.http.createKey()
  insi = connect(`http://${address()}`, token)
  redis = await node.connect(token)
})
afterEach(() => insi.close())

const insic = (words: readonly string[], options?: Parameters<typeof run>[2]) =>
  run(words, { INSI_PUBLIC_ADDRESS: address(), INSI_API_KEY: token }, options)

async function post(path: string, body: unknown): Promise<string> {
  const { status, text } = await node.http.call('public', `/db/api/v1/${path}`, { token, body })
  expect([status, text]).toEqual([200, text])
  return text
}

async function firstOf<Item>(items: AsyncIterable<Item>, count: number): Promise<Item[]> {
  const all: Item[] = []
  for await (const item of items) if (all.push(item) === count) break
  return all
}

/** The lines that `insic subscribe` prints for the first events. */
async function printedEvents(count: number, ...flags: string[]): Promise<string[]> {
  const stop = new AbortController()
  const lines = (text: string): string[] => text.split('\n').filter((line) => /^(\{|Received)/.test(line))
  const onStdout = (text: string): void => void (lines(text).length >= count && stop.abort())
  return lines(
    (await insic(['subscribe', 't', '--since', '0', ...flags], { interruption: stop.signal, onStdout })).stdout,
  )
}

const NUMBERS = ['1e400', '-0', '1.0', '1E3', '1e-400', '0.12345678901234567890', String(ID), '1234567890123456800']
const number = fc.oneof(
  fc.constantFrom(...NUMBERS),
  fc.bigInt().map(String),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map(String),
)
const WORDS = [
  '',
  '-',
  '--ttl=5m',
  '__proto__',
  'null',
  '\uFEFFa',
  '\uFFFD',
  'a\r\n',
  ' a ',
  '\\xff',
  '\\x',
  '*',
  '\0',
  '/w==',
]
const text = fc.oneof(fc.constantFrom(...WORDS), unicodeText)
const string = fc.oneof(text, fc.constant('\uD800')).map((one) => JSON.stringify(one))
/** Without spaces. */
const document = fc
  .tuple(
    fc.array(fc.oneof(number, string), { maxLength: 4 }),
    fc.constantFrom('__proto__', 'toJSON', 'rawJSON', 'data'),
    number,
  )
  .map(([items, name, last]) => `{"items":[${items.join()}],"${name}":${last}}`)
const bytes = fc.oneof(text, number, document, fc.uint8Array({ maxLength: 20 })).map((one) => Buffer.from(one))

test('any key and value that one door writes, each door reads', async () => {
  const values = insi.values.in({ keyEncoding: 'escaped' })
  const inBase64 = (key: Buffer) => ({ key: key.toString('base64'), key_encoding: 'base64' })
  const keyWords = (key: Buffer) => ['--key-encoding', 'escaped', '--', escapeBytes(key)]
  const writers: ((key: Buffer, value: Buffer) => Promise<unknown>)[] = [
    (key, value) => post('set', { ...inBase64(key), value: value.toString('base64'), encoding: 'base64' }),
    (key, value) => redis.send('SET', key, value),
    (key, value) => values.set(escapeBytes(key), value),
    (key, value) => insi.redis(['SET', key, value]),
    (key, stdin) => insic(['set', ...keyWords(key), '-'], { stdin }),
  ]
  const readers: ((key: Buffer) => Promise<unknown>)[] = [
    async (key) => {
      const { data, encoding } = JSON.parse(await post('get', inBase64(key))) as EncodedValue & { data: string }
      return Buffer.from(data, encoding)
    },
    (key) => redis.send('GET', key),
    (key) => values.getBytes(escapeBytes(key)),
    (key) => insi.redis(['GET', key]),
    async (key) => (await firstOf(insi.live(['GET', key]), 1))[0],
    async (key) => {
      const [entry] = await firstOf(values.entries(''), 1)
      return entry?.key === escapeBytes(key) && bytesOf(entry)
    },
    async (key) => bytesOf(JSON.parse((await insic(['-o', 'json', 'get', ...keyWords(key)])).stdout) as EncodedValue),
  ]
  const property = fc.asyncProperty(bytes, bytes, async (key, value) => {
    for (const write of writers) {
      await redis.send('FLUSHDB')
      await write(key, value)
      for (const read of readers) expect(Buffer.from((await read(key)) as Uint8Array)).toEqual(value)
    }
  })
  await fc.assert(property, { seed: 1, numRuns: runCount(150) })
})

test('any JSON that one door publishes, each door receives', async () => {
  const publishers: ((json: string) => Promise<unknown>)[] = [
    (json) => post('events', `{"topic":"t","data":${json}}`),
    (json) => redis.send('PUBLISH', 't', json),
    (json) => insi.redis(['PUBLISH', 't', json]),
    (json) => insic(['publish', 't', json]),
    (json) => insic(['publish', 't', '-'], { stdin: `${json}\n` }),
    (json) => insic(['txn'], { stdin: `{"then":[{"op":"publish","topic":"t","data":${json}}]}` }),
    // The client only gets all numbers from an update.
    async (json) => {
      await insi.values.set('k', json)
      await insi.values.json.update('k', (value) => value)
      await redis.send('PUBLISH', 't', (await insi.values.get('k')) ?? '')
    },
  ]
  const subscriber = await node.connect(token)
  await subscriber.send('SUBSCRIBE', 't')
  const socket = await openSocket(`ws://${address()}/db/api/v1/events/subscribe?topic=t`, {
    headers: { authorization: token },
  })
  const samples = [...NUMBERS, ...fc.sample(document, { seed: 1, numRuns: runCount(150) })]
  for (const json of samples) for (const publish of publishers) await publish(json)
  const sent = samples.flatMap((json) => publishers.map(() => json))
  const dataIn = (frame: string) => /,"data":(.*),"emitted_at":/s.exec(frame)?.[1]

  await eventually(
    'all have arrived',
    () => Math.min(subscriber.others.length, socket.frames.length) >= sent.length || undefined,
  )
  expect(subscriber.others.map((message) => (message as string[])[2])).toEqual(sent)
  expect(socket.frames.map(dataIn)).toEqual(sent)
  const events = await firstOf(await insi.events.subscribe('t', { since: 0 }), sent.length)
  expect(events.map((event) => event.text)).toEqual(sent)
  expect((await printedEvents(sent.length, '-o', 'json')).map(dataIn)).toEqual(sent)
})

describe('the client', () => {
  const DATA = { id: ID, zero: -0, large: 2 ** 60, half: '\uD800' }

  test('changes the status of an order, and not its ID', async () => {
    await redis.send('SET', 'order', `{"id":${ID},"status":"new"}`)
    const { revision = 0, value } = (await insi.values.json.getEntry<object>('order')) ?? {}
    await insi.values.json.cas('order', revision, { ...value, status: 'paid' })
    expect(await redis.send('GET', 'order')).toBe(`{"id":${ID},"status":"paid"}`)
  })

  test('reads the values, files and events that it has written, also if calls share a request', async () => {
    const { blobs, events, transactions, values } = insi
    await Promise.all([values.json.set('k', DATA), events.publish('t', DATA), events.publish('t', DATA)])
    await events.publish('t', DATA)
    await transactions.txn({ then: [{ op: 'publish', topic: 't', data: DATA }] })
    await blobs.set('k', `\uFEFF${await values.get('k')}`)
    expect([
      await values.json.get('k'),
      (await firstOf(values.json.entries('k'), 1))[0]?.value,
      (await firstOf(values.json.live('k'), 1))[0]?.entries.get('k')?.value,
      await (await blobs.get('k'))?.json(),
      ...(await firstOf(await events.subscribe('t', { since: 0 }), 4)).map(({ data }) => data),
    ]).toEqual(Array.from({ length: 8 }, () => DATA))
    expect(await (await blobs.get('k'))?.text()).toMatch(/^\uFEFF\{/)
  })

  test.each([Number.NaN, new Map([[1, 2]]), new Set([1]), Uint8Array.of(1), [undefined]])(
    'does not write %p as JSON',
    async (one) => {
      const data = { one }
      const calls = [
        () => insi.values.json.set('k', data),
        () => insi.cache.json.cas('k', 0, data),
        () => insi.events.publish('t', data),
        () => insi.transactions.batch([{ op: 'publish', topic: 't', data }]),
      ]
      for (const call of calls) await expect(call()).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
    },
  )

  test.each([
    ['INEXACT_NUMBER', '[1e400]'],
    ['NOT_TEXT', Uint8Array.of(255)],
  ])('throws %s for one value, and still yields the others', async (code, odd) => {
    const { json } = insi.values
    await Promise.all([insi.values.set('k1', odd), json.set('k2', 2)])
    await expect(json.get('k1')).rejects.toMatchObject({ code })
    await expect(json.getEntry('k1')).rejects.toMatchObject({ code })
    const [view] = await firstOf(json.live('k'), 1)
    for (const [first, second] of [await firstOf(json.entries('k'), 2), [...(view?.entries.values() ?? [])]]) {
      expect(() => first?.value).toThrow(expect.objectContaining({ code }))
      expect(second?.value).toBe(2)
    }
  })

  test('continues a subscription after a number that it cannot represent', async () => {
    for (const message of ['[1e400]', '2']) await redis.send('PUBLISH', 't', message)
    const [first, second] = await firstOf(await insi.events.subscribe('t', { since: 0 }), 2)
    expect(() => first?.data).toThrow(expect.objectContaining({ code: 'INEXACT_NUMBER' }))
    expect([first?.text, second?.data]).toEqual(['[1e400]', 2])
  })

  test('sends all digits of the arguments of Redis commands', async () => {
    expect(await insi.redis(['INCRBY', 'a', ID])).toBe(String(ID))
    expect(await insi.redis(['INCRBY', 'b', 2 ** 60])).toBe(String(2n ** 60n))
  })

  test.each([
    ['beside bytes', () => insi.values.cas('k', { oldValue: Uint8Array.of(1), newValue: '\uD800' })],
    ['in a file', () => insi.blobs.set('k', '\uD800')],
    ['in a stream', () => insi.blobs.set('k', ReadableStream.from(['a\uD800']) as never)],
    ['in a link', () => insi.blobs.url('\uD800')],
  ])('refuses a lone surrogate %s', async (_name, call) => {
    await expect(call()).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
    expect(await insi.blobs.get('k')).toBeUndefined()
  })

  test('does not return a binary file as text', async () => {
    await insi.blobs.set('k', Uint8Array.of(255))
    await expect((await insi.blobs.get('k'))?.text()).rejects.toMatchObject({
      code: 'NOT_TEXT',
      cause: Uint8Array.of(255),
    })
  })

  test('lists files in a loop, beyond the first page', async () => {
    const keys = Array.from({ length: 101 }, (_, at) => String(100 + at))
    await Promise.all(keys.map((key) => insi.blobs.set(key, '')))
    expect((await firstOf(insi.blobs.entries('', { after: null }), Infinity)).map(({ key }) => key)).toEqual(keys)
  })
})

describe('insic', () => {
  test.each([
    ['set k --ttl=5m', '--ttl looks like a flag'],
    ['set k -ttl=5m', '-ttl looks like a flag'],
    ['set k --tll=5m', '--tll looks like a flag'],
    ['set --tll=5m k', '--tll looks like a flag'],
    ['set k --help', '--help looks like a flag'],
    ['cache setnx k --root', '--root looks like a flag'],
    ['cas k --db 2', '--db looks like a flag'],
    ['publish t --explain', '--explain looks like a flag'],
    ['set k --ttl 5m', '--ttl goes before or after the arguments'],
  ])('%s is refused', async (line, hint) => {
    expect(await insic(line.split(' '), { stdin: 'x' })).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(hint) as unknown,
    })
    expect([await insi.values.count(''), await insi.cache.count('')]).toEqual([0, 0])
  })

  test.each(['-5', '-v', '-- a comment', '-----BEGIN'])('%s is a value', async (value) => {
    await insic(['set', 'k', value])
    expect(await insi.values.get('k')).toBe(value)
  })

  test("publishes text from stdin, and prints Go's format unless that loses digits", async () => {
    expect(await insic(['publish', 't', '-'], { stdin: Uint8Array.of(255) })).toMatchObject({ code: 1 })
    for (const stdin of ['x', `{"id":${ID},"n":[1250000,1.50,-0,1e400,"1e400"]}`])
      await insic(['publish', 't', '-'], { stdin })
    expect((await printedEvents(2)).map((line) => line.split('Data=')[1])).toEqual([
      'x',
      `map[id:${ID} n:[1.25e+06 1.5 -0 1e400 1e400]]`,
    ])
  })
})
