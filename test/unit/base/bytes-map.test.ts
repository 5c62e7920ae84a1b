// A map whose keys are bytes.
import { BytesMap } from '../../../src/base/bytes-map.ts'
import { hashOfBytes } from '../../../src/base/hash-mix.ts'

test.each([
  ['short', 'costarring', 'liquid'],
  ['long', 'plumless'.padStart(150), 'buckeroo'.padStart(150)],
])('%s keys with the same hash stay apart, also after one of them is removed', (_size, one, other) => {
  expect(hashOfBytes(Buffer.from(one))).toBe(hashOfBytes(Buffer.from(other)))
  const map = new BytesMap<number>()
  const set = (key: string, value: number): number | undefined => map.set(Buffer.from(key), value)
  expect([set(one, 1), map.get(Buffer.from(other)), set(other, 2), set('', 3), set(other, 4)]).toEqual([
    undefined,
    undefined,
    undefined,
    undefined,
    2,
  ])
  expect([map.size, map.values()]).toEqual([3, [1, 4, 3]])
  map.pop()
  map.pop()
  expect([map.get(Buffer.from(one)), map.get(Buffer.from(other)), map.values()]).toEqual([1, undefined, [1]])
})
