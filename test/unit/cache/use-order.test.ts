// The order in which cache entries are evicted, with more entries than it keeps in exact order.
import { UseOrder } from '../../../src/cache/use-order.ts'
import { PREFIXES, dataKey } from '../../../src/storage/keyspace.ts'

const COUNT = 6_400
const keyOf = (number: number): Buffer => dataKey(PREFIXES.cache, 0, Buffer.from(String(number)))

test('an entry that is read all the time is among the last to be evicted, and each is evicted once', () => {
  const order = new UseOrder()
  for (let number = 0; number < COUNT; number += 1) {
    order.note(0, keyOf(number).toString('latin1'))
    order.touch(keyOf(0))
  }
  const last = keyOf(COUNT - 1).toString('latin1')
  order.remove(0, last)
  order.note(0, last)
  const evicted: string[] = []
  for (let key = order.oldest(0, new Set()); key !== undefined; key = order.oldest(0, new Set())) {
    evicted.push(key)
    order.remove(0, key)
  }
  expect([evicted.length, evicted[0], evicted.at(-1)]).toEqual([COUNT, keyOf(1).toString('latin1'), last])
  expect(evicted.indexOf(keyOf(0).toString('latin1'))).toBeGreaterThan(COUNT * 0.98)
})
