// The commands for bits go through whole words. Ranges and strings can begin and end anywhere in those.
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { SeededRandom } from '../../support/seeded-random.ts'

let node: RedisNode
beforeAll(async () => void (node = await RedisNode.start()))
afterAll(() => node.stop())

test.each([0, 1])('BITCOUNT and BITPOS find the same as a look at each bit, among %is', async (usual) => {
  const [client, random] = [await node.connect(), new SeededRandom(usual + 1)]
  const bits = Array.from({ length: 8 * 43 }, () => (random.int(70) === 0 ? 1 - usual : usual))
  await client.line(`BITFIELD a ${bits.map((bit, at) => `SET u1 ${at} ${bit}`).join(' ')}`)
  const ranges = Array.from({ length: 200 }, () => [random.int(bits.length), random.int(bits.length)] as const)
  const lines = ranges.flatMap(([first, last]) =>
    ['BITCOUNT a', 'BITPOS a 0', 'BITPOS a 1'].map((start) => `${start} ${first} ${last} BIT`.split(' ')),
  )
  expect(await client.sendAll(lines)).toEqual(
    ranges.flatMap(([first, last]) => [
      bits.slice(first, last + 1).filter(Boolean).length,
      ...[0, 1].map((wanted) => bits.findIndex((bit, at) => bit === wanted && at >= first && at <= last)),
    ]),
  )
})

test.each([
  ['AND', 'aaa\0\0\0\0'],
  ['OR', 'cccaaaa'],
  ['XOR', '\x02\x02\x02aaaa'],
])('BITOP %s fills up a short string with zeros', async (name, expected) => {
  const client = await node.connect()
  await client.line('MSET long aaaaaaa short ccc')
  expect([await client.line(`BITOP ${name} to long short`), await client.line('GET to')]).toEqual([7, expected])
})
