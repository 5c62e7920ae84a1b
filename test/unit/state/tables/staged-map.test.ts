// The leader looks at the sorted tenants and keys several times per second.
import * as fc from 'fast-check'
import { SortedView, StagedMap } from '../../../../src/state/tables/staged-map.ts'

test('a change of one of many values needs far fewer comparisons than sorting all of them', () => {
  let comparisonCount = 0
  const map = new StagedMap<number, number>()
  const compare = (one: number, other: number): number => {
    comparisonCount += 1
    return one - other
  }
  const view = new SortedView(map, { includes: () => true, compare })
  for (let key = 0; key < 1_000; key += 1) map.set(key, (key * 7_919) % 1_000)
  view.update()
  map.commit()
  expect([...view.from()]).toHaveLength(1_000)
  comparisonCount = 0
  map.set(10, 5_000)
  view.update()
  map.commit()
  expect([...view.from()].at(-1)).toBe(5_000)
  expect(comparisonCount).toBeLessThan(100)
})

test('the values are always complete and sorted', () => {
  // The third member is not compared.
  const value = fc.option(fc.tuple(fc.nat(9), fc.nat(9), fc.nat()), { nil: undefined })
  const batch = fc.array(fc.tuple(fc.nat(9), value), { maxLength: 12 })
  fc.assert(
    fc.property(fc.array(batch, { maxLength: 20 }), (batches) => {
      const map = new StagedMap<number, readonly [rank: number, key: number, content: number]>()
      const order = {
        includes: ([rank]: readonly number[]) => rank !== 0,
        compare: ([rank = 0, key = 0]: readonly number[], [otherRank = 0, otherKey = 0]: readonly number[]) =>
          rank - otherRank || key - otherKey,
      }
      const view = new SortedView(map, order)
      for (const changes of batches) {
        for (const [key, changed] of changes) {
          if (changed === undefined) map.delete(key)
          else map.set(key, [changed[0], key, changed[2]])
        }
        view.update()
        map.commit()
        expect([...view.from()]).toEqual([...map.committedValues()].filter(order.includes).sort(order.compare))
      }
    }),
  )
})

test('thousands of values can be read from any place while they come and go', () => {
  const map = new StagedMap<number, number>()
  const view = new SortedView(map, { includes: () => true, compare: (one, other) => one - other })
  for (const isKept of [() => true, (value: number) => value < 300 || value % 700 === 0, () => false]) {
    for (let key = 0; key < 3_000; key += 1) {
      const value = (key * 7_919) % 3_000
      if (isKept(value)) map.set(key, value)
      else map.delete(key)
    }
    view.update()
    map.commit()
    const all = [...map.committedValues()].sort((one, other) => one - other)
    for (const start of [0, 127, 128, 299, 300, 2_999, 3_000]) {
      expect([...view.from((value) => value < start)]).toEqual(all.filter((value) => value >= start))
      expect(view.slice(start, 500)).toEqual(all.slice(start, start + 500))
    }
  }
})

test('two values can swap their positions', () => {
  const map = new StagedMap<string, string>()
  const view = new SortedView(map, {
    includes: () => true,
    compare: (one, other) => (one < other ? -1 : one > other ? 1 : 0),
  })
  const commit = (values: Readonly<Record<string, string>>): void => {
    for (const [key, value] of Object.entries(values)) map.set(key, value)
    view.update()
    map.commit()
  }
  commit({ one: 'a', two: 'b', three: 'c' })
  expect([...view.from()]).toEqual(['a', 'b', 'c'])
  commit({ one: 'c', two: 'a', three: 'b' })
  expect([...view.from()]).toEqual(['a', 'b', 'c'])
  map.delete('one')
  commit({})
  expect([...view.from()]).toEqual(['a', 'b'])
})
