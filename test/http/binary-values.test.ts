// Values that are not text, in every request and response that has values.
import { eventually } from '../support/eventually.ts'
import { HttpNode } from '../support/nodes/http-node.ts'
import { InsiClient } from '../../src/client/client.ts'
import type { WatchFrame } from '../../src/client/watch.ts'
import { bytesOf } from '../../src/client/bytes.ts'

const BYTES = Uint8Array.from({ length: 256 }, (_, at) => at)
const BASE64 = Buffer.from(BYTES).toString('base64')
const OTHER = Uint8Array.of(0xff, 0x00)

let node: HttpNode
let token: string
let client: InsiClient
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
  const publicUrl = `http://127.0.0.1:${node.port('public')}`
  client = new InsiClient({ endpoints: [{ publicUrl }], apiKey: token })
})
afterEach(() => client.close())

const post = async (path: string, body: unknown): Promise<unknown> => {
  const { status, text } = await node.call('public', `/db/api/v1/${path}`, { token, body })
  return text === '' ? status : { status, ...(JSON.parse(text) as object) }
}

test.each(['', 'cache/'])('%s values that are not text arrive unchanged everywhere', async (space) => {
  expect(await post(`${space}set`, { key: 'a', value: BASE64, encoding: 'base64' })).toBe(200)
  expect(await post(`${space}get`, { key: 'a' })).toEqual({ status: 200, data: BASE64, encoding: 'base64' })
  expect(await post(`${space}iterate/entries`, {})).toMatchObject({
    entries: [{ key: 'a', value: BASE64, encoding: 'base64' }],
  })
  const swap = { key: 'a', old_value: BASE64, new_value: '/w==', encoding: 'base64' }
  expect(await post(`${space}cas`, swap)).toBe(200)
  expect(await post(`${space}getdel`, { key: 'a' })).toEqual({ status: 200, data: '/w==', encoding: 'base64' })
})

test('text stays text, even if it was sent in base64', async () => {
  expect(await post('set', { key: 'a', value: 'w7w=', encoding: 'base64' })).toBe(200)
  expect(await post('get', { key: 'a' })).toEqual({ status: 200, data: 'ü' })
})

test('batch and txn have an encoding for each operation and result', async () => {
  const set = { op: 'set', key: 'a', value: BASE64, encoding: 'base64' }
  const get = { op: 'get', key: 'a' }
  const result = { ok: true, data: BASE64, encoding: 'base64' }
  expect(await post('batch', { operations: [set, get] })).toMatchObject({ results: [{ ok: true }, result] })
  const compare = [{ op: 'value', key: 'a', value: BASE64, encoding: 'base64' }]
  expect(await post('txn', { compare, then: [get] })).toMatchObject({ succeeded: true, results: [result] })
})

test.each([
  ['another encoding', { value: 'YQ==', encoding: 'hex' }, 'INVALID_FIELD'],
  ['text that is not base64', { value: 'a b', encoding: 'base64' }, 'INVALID_VALUE'],
  ['base64 without padding', { value: 'YQ', encoding: 'base64' }, 'INVALID_VALUE'],
])('%s is rejected', async (_name, value, code) => {
  expect(await post('set', { key: 'a', ...value })).toMatchObject({ status: 400, error_type: code })
})

test('the client takes and returns bytes, and refuses to return them as text', async () => {
  const { values } = client
  await values.set('a', BYTES)
  await values.cas('a', { oldValue: BYTES, newValue: OTHER })
  expect(await values.getBytes('a')).toEqual(OTHER)
  await expect(values.get('a')).rejects.toMatchObject({ code: 'NOT_TEXT' })
  await values.setnx('text', 'ü')
  expect(await values.getBytes('text')).toEqual(Uint8Array.of(0xc3, 0xbc))
  await values.cas('text', { oldValue: 'ü', newValue: BYTES })
  await expect(values.getdel('text')).rejects.toMatchObject({ code: 'NOT_TEXT', cause: BYTES })
  expect(await values.getdelBytes('a')).toEqual(OTHER)
  expect(await values.getBytes('a')).toBeUndefined()
})

test('a watch and a live view have the encoding too', async () => {
  const { values } = client
  await values.set('a', BYTES)
  const watch = await values.watch('')
  const views = values.live('')
  const first = (await views.next()).value
  await values.set('b', OTHER)
  const frames: WatchFrame[] = []
  void (async () => {
    for await (const frame of watch) frames.push(frame)
  })()
  const [frame] = await eventually('the change', () => (frames.length > 0 ? frames : undefined))
  expect(frame?.changes).toEqual([{ key: 'b', value: '/wA=', encoding: 'base64', expiresAt: null }])
  watch.close()
  const second = (await views.next()).value
  await views.return()
  if (!first || !second) throw new Error('the live view ended')
  expect([...second.entries.values()].map(bytesOf)).toEqual([BYTES, OTHER])
})
