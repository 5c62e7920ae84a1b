// A client with CLIENT TRACKING gets the names of its old keys wherever the node knows them. Lettuce ignores "forget everything".
import { BRIEF_KEYS_MAX } from '../../../src/contract/limits.ts'
import type { RedisClient, Reply } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

const namesOf = (count: number): string[] => Array.from({ length: count }, (_, at) => `product:${at}`)
const [MANY, FEW] = [namesOf(8_000), namesOf(3)]

let node: RedisNode
let tenantId: number
let reader: RedisClient
let writer: RedisClient
beforeAll(async () => (node = await RedisNode.start()))
afterAll(() => node.stop())
beforeEach(async () => {
  const token = await node.http.createKey()
  ;({ tenantId } = await node.http.services.authenticator.authenticate(token))
  ;[reader, writer] = [await node.connect(token), await node.connect(token)]
  await reader.line('HELLO 3')
})
afterEach(async () => {
  reader.close()
  await eventually('its memory is free', () => node.http.services.memory.keys.totalBytes === 0 || undefined)
})

const change = (names: readonly string[]) => writer.send('MSET', ...names.flatMap((name) => [name, 'new']))

async function expectInvalidated(names: readonly string[]): Promise<void> {
  const heard = () => new Set(reader.pushes.flatMap((one) => (one as Reply[])[1]))
  await eventually('all have arrived', () => heard().has(null) || heard().size >= names.length || undefined)
  expect(heard().has(null)).toBe(false)
  expect([...heard()].map(String).sort()).toEqual(names.toSorted())
}

/** Runs `work` while a command of the reader is in progress. */
async function duringRead(work: () => Promise<unknown>): Promise<void> {
  const { transactions } = node.http.services
  const read = transactions.read.bind(transactions)
  transactions.read = async (...args) => {
    transactions.read = read
    await work()
    return read(...args)
  }
  await reader.line('GET other')
}

test.each([
  ['ON', MANY.map((name) => ['GET', name])],
  ['ON', [['MGET', ...MANY]]],
  ['ON', [['MULTI'], ...MANY.map((name) => ['GET', name]), ['EXEC']]],
  ['ON BCAST', []],
])('with TRACKING %s, many keys change during a read (%#)', async (mode, reads) => {
  await reader.sendAll([['CLIENT', 'TRACKING', ...mode.split(' ')], ...reads])
  expect(reader.pushes).toEqual([])
  const { keyWrites } = node.http.services
  await duringRead(async () => {
    let count = 0
    const leave = keyWrites.listen(tenantId, { onChanges: ({ length }) => (count += length), onMissed: () => {} })
    await change(MANY)
    await eventually('the tracker knows', () => count === MANY.length || undefined)
    leave()
  })

  await expectInvalidated(MANY)
  expect(reader.pushes.length).toBeGreaterThan(1)
})

test('the node has no room for the changes of a large command', async () => {
  await reader.sendAll([
    ['CLIENT', 'TRACKING', 'ON'],
    ['MGET', ...FEW],
  ])
  const { keys } = node.http.services.memory
  const changes = keys.begin({ tenantId })
  changes.force(keys.totalBytesMax / 2)
  await change(namesOf(BRIEF_KEYS_MAX))

  await expectInvalidated(FEW).finally(() => changes.release())
})

test('the node has room to track only some keys', async () => {
  const { keys } = node.http.services.memory
  const others = keys.begin(null)
  others.force(keys.totalBytesMax - 2_000_000)
  await reader.sendAll([
    ['CLIENT', 'TRACKING', 'ON'],
    ['MGET', ...MANY],
  ])
  expect(keys.totalBytes).toBeLessThan(keys.totalBytesMax)
  await change(MANY)

  await expectInvalidated(MANY).finally(() => others.release())
})

test.each([
  [
    'has installed a snapshot',
    () => node.http.services.keyWrites.onApplied('value', [{ type: 'installed', index: 1 }]),
  ],
  ['has missed changes', () => node.http.services.keyWrites.onMissed('value')],
])('the node %s', async (_, miss) => {
  await reader.sendAll([
    ['CLIENT', 'TRACKING', 'ON'],
    ['MGET', ...FEW],
  ])
  miss()

  await expectInvalidated(FEW)
})

test('tracking begins in the transaction that reads the keys', async () => {
  await reader.sendAll([['MULTI'], ['CLIENT', 'TRACKING', 'ON'], ['MGET', ...FEW], ['EXEC']])

  await expectInvalidated(FEW)
})

test('the connection that redirects its invalidations ends', async () => {
  const id = (await reader.line('CLIENT ID')) as number
  await writer.sendAll([['CLIENT', 'TRACKING', 'ON', 'REDIRECT', id], ['MGET', ...MANY], ['QUIT']])

  await expectInvalidated(MANY)
})
