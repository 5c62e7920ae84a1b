// The order in which cache entries are evicted, with more entries than it keeps in exact order.
import * as fc from 'fast-check'
import { UseOrder } from '../../../src/cache/use-order.ts'
import { PREFIXES, dataKey } from '../../../src/storage/keyspace.ts'

const COUNT = 6_400
const keyOf = (number: number): Buffer => dataKey(PREFIXES.cache, 0, Buffer.from(String(number)))

function evictAll(order: UseOrder): string[] {
  const evicted: string[] = []
  for (let key = order.oldest(0, new Set()); key !== undefined; key = order.oldest(0, new Set())) {
    evicted.push(key)
    order.remove(0, key)
  }
  return evicted
}

function filled(): UseOrder {
  const order = new UseOrder()
  for (let number = 0; number < COUNT; number += 1) order.note(0, `old ${number}`)
  return order
}

test('an entry that is read all the time is among the last to be evicted, and each is evicted once', () => {
  const order = new UseOrder()
  for (let number = 0; number < COUNT; number += 1) {
    order.note(0, keyOf(number).toString('latin1'))
    order.touch(keyOf(0))
  }
  const last = keyOf(COUNT - 1).toString('latin1')
  order.remove(0, last)
  order.note(0, last)
  const evicted = evictAll(order)
  expect([evicted.length, evicted[0], evicted.at(-1)]).toEqual([COUNT, keyOf(1).toString('latin1'), last])
  expect(evicted.indexOf(keyOf(0).toString('latin1'))).toBeGreaterThan(COUNT * 0.98)
})

test('a busy entry is not moved when it is written again, because each move would be slower than the last', () => {
  const order = filled()
  for (const key of ['busy', 'other']) order.note(0, key)
  order.remove(0, 'busy')
  order.note(0, 'busy')
  expect(evictAll(order).slice(-2)).toEqual(['busy', 'other'])
})

test('only the entries that exist are evicted, however often they have come and gone', () => {
  const step = fc.tuple(fc.constantFrom('note', 'queue', 'remove', 'undo'), fc.nat(200))
  const check = (steps: readonly (readonly [string, number])[]): void => {
    const [order, existing] = [filled(), new Set<string>()]
    for (const [kind, number] of steps) {
      const key = `new ${number}`
      order.remove(0, key)
      if (kind === 'undo') order.putBack(0, key, false)
      else if (kind !== 'remove') order.note(0, key, kind === 'queue')
      if (kind === 'remove') existing.delete(key)
      else existing.add(key)
    }
    const evicted = evictAll(order)
    expect(evicted).toHaveLength(COUNT + existing.size)
    expect(new Set(evicted.filter((key) => key.startsWith('new')))).toEqual(existing)
  }
  fc.assert(fc.property(fc.array(step, { maxLength: 1_000, size: 'max' }), check), { seed: 1, numRuns: 10 })
})

test('a busy entry is not evicted before older ones after the cache has become small', () => {
  const order = new UseOrder()
  for (let number = 0; number < 1_000; number += 1) order.note(0, `old ${number}`)
  order.note(0, 'busy')
  for (const key of ['old 0', 'old 1']) order.remove(0, key)
  for (let number = 2; number < 1_000; number += 1) order.note(0, `old ${number}`)
  order.remove(0, 'busy')
  order.note(0, 'busy')
  expect(evictAll(order).indexOf('busy')).toBe(998)
})
