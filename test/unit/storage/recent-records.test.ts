// The copies of recent records are never outdated, however they displace each other.
import * as fc from 'fast-check'
import { RecentRecords } from '../../../src/storage/recent-records.ts'

const key = fc.oneof(
  fc.integer({ min: 0, max: 40 }).map((number) => Buffer.from(`key ${number}`)),
  // These two have the same hash.
  fc.constantFrom(Buffer.from('costarring'), Buffer.from('liquid'), Buffer.alloc(70, 1), Buffer.alloc(9_000, 1)),
  // So do these long ones.
  fc.constantFrom('plumless', 'buckeroo').map((end) => Buffer.from(end.padStart(150))),
)
const size = fc.oneof(
  { weight: 9, arbitrary: fc.nat(80) },
  { weight: 1, arbitrary: fc.constantFrom(990, 9_000, 65_535) },
)
const value = fc.option(fc.tuple(size, fc.nat(255)), { nil: undefined })

test('a record is either unknown or has its last value', () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(key, value), { maxLength: 150, size: 'max' }), (writes) => {
      const recent = new RecentRecords(1_000)
      const stored = new Map<string, Buffer | undefined>()
      for (const [name, content] of writes) {
        const bytes = content && Buffer.alloc(...content)
        recent.set(name, bytes)
        stored.set(String(name), bytes)
        if (name.length + (bytes?.length ?? 0) < 200 && recent.get(name) === null) return false
        for (const [text, last] of stored) {
          const found = recent.get(Buffer.from(text))
          if (found !== null && (found && last ? !found.equals(last) : found !== last)) return false
        }
      }
      return true
    }),
    { seed: 1, numRuns: 100 },
  )
})

test('a value that was returned does not change later', () => {
  const recent = new RecentRecords(1_000)
  recent.set(Buffer.from('a'), Buffer.from('old'))
  const found = recent.get(Buffer.from('a'))
  recent.set(Buffer.from('a'), Buffer.from('new'))
  expect([String(found), String(recent.get(Buffer.from('a')))]).toEqual(['old', 'new'])
})
