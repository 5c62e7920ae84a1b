// What Redis clients see of HTTP writes that keep a TTL, and what these make of strings that only Redis commands write.
import { connect } from '../../../src/client/index.ts'
import type { InsiClient } from '../../../src/client/index.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

const EXPIRES_AT_MS = Date.UTC(2200, 0)

let node: RedisNode
let key: string
let insi: InsiClient
beforeAll(async () => (node = await RedisNode.start({ config: 'limits: { valueSizeMax: 20MiB }' })))
afterAll(() => node.stop())
beforeEach(async () => {
  key = await node.http.createKey()
  insi = connect(`http://127.0.0.1:${node.http.port('public')}`, key)
})
afterEach(() => insi.close())

test('a write that keeps the TTL is announced like SET with KEEPTTL', async () => {
  const [writer, listener] = [await node.connect(key), await node.connect(key)]
  await writer.line(`SET k 1 PXAT ${EXPIRES_AT_MS}`)
  await writer.line('CONFIG SET notify-keyspace-events KA')
  await listener.line('PSUBSCRIBE __keyspace@*')
  await insi.values.set('k', '2', { keepTtl: true })
  await writer.line('SET k 3 KEEPTTL')
  await writer.line('DEL k')
  const heard = (): unknown[] => listener.others.map((one) => (one as unknown[]).at(-1))
  await eventually('all have arrived', () => heard().includes('del') || undefined)
  expect(heard()).toEqual(['set', 'set', 'del'])
})

test.each([100_000, 4_000_000])('a string that has grown to %i bytes is no number, and keeps its TTL', async (size) => {
  const writer = await node.connect(key)
  await writer.line(`SET k 1 PXAT ${EXPIRES_AT_MS}`)
  await writer.line(`SETRANGE k ${size - 1} 1`)
  const compared = insi.transactions.txn({ compare: [{ op: 'greater', key: 'k', value: 0 }] })
  await expect(compared).rejects.toMatchObject({ code: 'NOT_AN_INTEGER' })
  await insi.values.set('k', 'short', { keepTtl: true })
  expect([await writer.line('GET k'), await writer.line('PEXPIRETIME k')]).toEqual(['short', EXPIRES_AT_MS])
})
