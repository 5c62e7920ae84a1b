// While the cluster's time is ahead, clients still send and get times of the wall clock.
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

const HOUR_MS = 3_600_000
const END_MS = Date.now() + HOUR_MS
const hoursFromNow = (timeMs: number): number => Math.round(Math.abs(timeMs - Date.now()) / HOUR_MS)

let node: RedisNode
let client: RedisClient
let token: string
beforeAll(async () => {
  node = await RedisNode.start()
  token = await node.http.createKey()
  Object.defineProperty(node.http.replicator, 'clusterTimeMs', { get: () => Date.now() + 2 * HOUR_MS })
  node.http.replicator.clockAheadMs = 2 * HOUR_MS
  client = await node.connect(token)
})
afterAll(() => node.stop())

const WAYS: Record<string, (words: string[]) => Promise<unknown>> = {
  alone: (words) => client.send(...words),
  'in a script': (words) => client.send('EVAL', 'return redis.call(unpack(ARGV))', 0, ...words),
  'in a transaction': async (words) => ((await client.sendAll([['MULTI'], words, ['EXEC']]))[2] as unknown[])[0],
}

describe.each([1, 0])('database %i', (number) => {
  test.each(Object.entries(WAYS))('%s', async (_name, way) => {
    const send = async (text: string) => String(await way(text.replace(/\bEND/, String(END_MS)).split(' ')))
    await client.sendAll([['SELECT', number], ['FLUSHDB']])
    for (const text of ['SET k v PXAT END', 'PEXPIREAT k END', 'GETEX k PXAT END', 'MSETEX 1 k v PXAT END']) {
      await send('SET k v')
      await send(text)
      expect([text, await send('PEXPIRETIME k')]).toEqual([text, String(END_MS)])
    }
    expect(Math.round(Number(await send('PTTL k')) / HOUR_MS)).toBe(1)
    for (const text of [
      'HPEXPIREAT h END FIELDS 1 f',
      'HSETEX h PXAT END FIELDS 1 f v',
      'HGETEX h PXAT END FIELDS 1 f',
    ]) {
      await send('HSET h f v')
      await send(text)
      expect([text, await send('HPEXPIRETIME h FIELDS 1 f')]).toEqual([text, String(END_MS)])
    }
    await send(`PEXPIREAT h ${Date.now() - 1_000}`)
    expect(await send('EXISTS h')).toBe('0')
    expect(hoursFromNow(Number.parseInt(await send('TIME')) * 1_000)).toBe(0)
    const id = await send('XADD s * a 1')
    expect(hoursFromNow(Number.parseInt(id))).toBe(0)
    await send('XGROUP CREATE s g 0')
    await send(`XCLAIM s g c 0 ${id} FORCE TIME ${END_MS - 2 * HOUR_MS}`)
    expect(await send('XINFO STREAM s FULL')).toContain(String(END_MS - 2 * HOUR_MS))
    expect(Math.round(Number((await send('XPENDING s g - + 1')).split(',')[2]) / HOUR_MS)).toBe(1)
  })
})

/** Opens a stream, and returns the first time in this field. */
async function streamed(target: string, field: string, cause: () => Promise<unknown>): Promise<number> {
  const headers = { authorization: token, accept: 'text/event-stream' }
  const response = await fetch(`http://127.0.0.1:${node.http.port('public')}/db/api/v1/${target}`, { headers })
  await cause()
  let text = ''
  for await (const chunk of response.body ?? []) {
    const found = new RegExp(`"${field}":"(.+?)"`).exec((text += Buffer.from(chunk).toString()))
    if (found) return Date.parse(found[1] ?? '')
  }
  throw new Error(text)
}

test('over HTTP', async () => {
  await client.send('SELECT', 0)
  expect(await streamed('watch?prefix=k', 'expires_at', () => client.send('SET', 'k', 1, 'PXAT', END_MS))).toBe(END_MS)
  const { text } = await node.http.call('public', '/db/api/v1/get?key=k&meta=1', { token })
  expect(text).toContain(new Date(END_MS).toISOString())
  expect(
    hoursFromNow(await streamed('events/subscribe?topic=t', 'emitted_at', () => client.send('PUBLISH', 't', 1))),
  ).toBe(0)
})

test('the audit log has the right times from before and after the jump', async () => {
  await node.http.createKey()
  const answer = await node.http.call('private', '/db/api/v1/admin/audit', { token: ROOT_KEY })
  const { records } = answer.json() as { records: { time: string }[] }
  expect(new Set(records.map(({ time }) => hoursFromNow(Date.parse(time))))).toEqual(new Set([0]))
})
