import * as fc from 'fast-check'
import {
  PREFIXES,
  dataKey,
  dataRange,
  expiryKey,
  expiryRange,
  parseExpiryKey,
  prefixRange,
  tenantIdOfKey,
} from '../../../src/storage/keyspace.ts'

const key = fc.uint8Array({ maxLength: 20 })
const tenantId = fc.nat({ max: 0xffff_ffff })
const prefix = fc.constantFrom(PREFIXES.value, PREFIXES.cache)
const contains = ({ start, end }: { start: Buffer; end: Buffer }, found: Buffer): boolean =>
  start.compare(found) <= 0 && found.compare(end) < 0

describe('the key space', () => {
  test('a range contains exactly the keys of its tenant that start with the prefix', () => {
    fc.assert(
      fc.property(prefix, prefix, tenantId, tenantId, key, key, (inRange, ofKey, tenant, other, start, tail) => {
        const range = dataRange(inRange, tenant, start)
        expect(contains(range, dataKey(inRange, tenant, Buffer.concat([start, tail])))).toBe(true)
        const isOurs =
          inRange === ofKey && tenant === other && Buffer.from(tail).subarray(0, start.length).equals(start)
        expect(contains(range, dataKey(ofKey, other, tail))).toBe(isOurs)
      }),
    )
  })

  test('ranges work for the last tenant and for keys that only consist of 0xff', () => {
    const last = dataKey(PREFIXES.cache, 0xffff_ffff, Buffer.from([255, 255]))
    expect(contains(dataRange(PREFIXES.cache, 0xffff_ffff, Buffer.from([255])), last)).toBe(true)
    expect(contains(prefixRange(PREFIXES.cache), last)).toBe(true)
  })

  test('an expiry key contains the time and the key, and sorts by time within its tenant', () => {
    fc.assert(
      fc.property(prefix, tenantId, key, fc.nat(), fc.nat(), (ofKey, tenant, text, one, two) => {
        const storeKey = dataKey(ofKey, tenant, text)
        expect(parseExpiryKey(expiryKey(one, storeKey))).toEqual({ expiresAtMs: one, storeKey })
        expect(contains(expiryRange(tenant), expiryKey(one, storeKey))).toBe(true)
        expect(tenantIdOfKey(storeKey)).toBe(tenant)
        const order = Math.sign(expiryKey(one, storeKey).compare(expiryKey(two, Buffer.concat([storeKey, storeKey]))))
        if (one !== two) expect(order).toBe(Math.sign(one - two))
      }),
    )
  })
})
