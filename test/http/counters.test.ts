import { newIdempotencyKey } from '../../src/client/transport/idempotency-key.ts'
import { PREVIOUS_RELEASE } from '../../src/config/previous-release.ts'
import { COMMAND_VERSION } from '../../src/state/commands/command-codec.ts'
import { HttpNode } from '../support/nodes/http-node.ts'

let node: HttpNode
let token: string
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
  node.replicator.announce(COMMAND_VERSION)
})

async function post(path: string, body: unknown): Promise<{ data?: string; results?: { data?: string }[] }> {
  const answer = await node.call('public', `/db/api/v1/${path}`, { token, body })
  expect(answer.status).toBe(200)
  return answer.text === '' ? {} : (answer.json() as object)
}

async function bumped(stored: string, value: string, more: object = {}): Promise<string | undefined> {
  await post('set', { key: 'n', value: stored })
  return (await post('bump', { key: 'n', value, ...more })).data
}

test.each([
  ['5', '-10', '0'],
  ['5', '-5', '0'],
  ['5', '-3', '2'],
  ['0', '-1', '0'],
  ['-00', '-1', '0'],
  ['-100', '1', '-99'],
  ['-100', '0', '-100'],
  ['-100', '-1', '-101'],
  ['-01', '-1', '-2'],
  ['-1', '5', '4'],
  ['1', '-9223372036854775808', '0'],
])('on its own route, %s plus %s is %s', async (stored, value, sum) => {
  expect(await bumped(stored, value)).toBe(sum)
})

test('a decrement below the smallest integer changes nothing', async () => {
  await post('set', { key: 'n', value: '-9223372036854775808' })
  const answer = await node.call('public', '/db/api/v1/bump', { token, body: { key: 'n', value: '-1' } })
  expect(answer.json()).toMatchObject({ error_type: 'INTEGER_OVERFLOW' })
  expect(await post('get', { key: 'n' })).toEqual({ data: '-9223372036854775808' })
})

test('a floor that was asked for bounds every result', async () => {
  expect([await bumped('-100', '1', { min: 0 }), await bumped('5', '-10', { min: null })]).toEqual(['0', '-5'])
})

test('a decrement does not undo a concurrent write that makes the number negative', async () => {
  await post('set', { key: 'n', value: '1000' })
  const decrements = () => Array.from({ length: 20 }, () => post('bump', { key: 'n', value: '-1' }))
  await Promise.all([...decrements(), post('bump', { key: 'n', value: '-2000', min: null }), ...decrements()])
  expect(await post('get', { key: 'n' })).toEqual({ data: '-1040' })
})

test.each(['value', 'cache'])('txn and batch have no floor in the space %s unless one is asked for', async (space) => {
  const bump = (key: string, value: string, min?: number) => ({ op: 'bump', space, key, value, min })
  const moved = await post('txn', { then: [bump('a', '5'), bump('a', '-8'), bump('b', '8')] })
  expect(moved.results?.map(({ data }) => data)).toEqual(['5', '-3', '8'])
  const { results } = await post('batch', { operations: [bump('a', '-1'), bump('b', '-9', 0)] })
  expect(results?.map(({ data }) => data)).toEqual(['-4', '0'])
})

test('fifty checkouts with ten in stock show that forty are missing', async () => {
  await post('set', { key: 'stock', value: '10' })
  await Promise.all(Array.from({ length: 50 }, () => post('txn', { then: [{ op: 'bump', key: 'stock', value: -1 }] })))
  expect(await post('get', { key: 'stock' })).toEqual({ data: '-40' })
})

test('a decrement is applied once, even if the upgrade is confirmed before it is repeated', async () => {
  await post('set', { key: 'n', value: '10' })
  const headers = { 'idempotency-key': newIdempotencyKey(Date.now()) }
  for (const version of [PREVIOUS_RELEASE.commandVersion, COMMAND_VERSION]) {
    node.replicator.announce(version)
    const answer = await node.call('public', '/db/api/v1/bump', { token, headers, body: { key: 'n', value: '-3' } })
    expect(answer.json()).toEqual({ data: '7' })
  }
})

test('while a rollback to 0.8.0 is possible, a decrement works as it does there', async () => {
  node.replicator.announce(PREVIOUS_RELEASE.commandVersion)
  expect([await bumped('5', '-10'), await bumped('-100', '-1'), await bumped('-100', '1')]).toEqual(['0', '0', '-99'])
})
