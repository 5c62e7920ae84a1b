// Fast hashes of numbers and of keys.
import { crc32 } from 'node:zlib'

/** Up to this size, a loop over a key is faster than a native call. */
export const SHORT_KEY_BYTES_MAX = 128
const GOLDEN_RATIO = 0x9e3779b1

/**
 * Adds `value` to `hash`. Two different hashes remain different if the same values are added to them. The result is an unsigned 32-bit
 * number.
 */
export function mix(hash: number, value: number): number {
  const product = Math.imul(hash ^ value, GOLDEN_RATIO)
  return (product ^ (product >>> 15)) >>> 0
}

/** The integer below `count` at position `at` of the random sequence for a 32-bit seed. Similar seeds give unrelated sequences. */
export function seededInt(seed: number, at: number, count: number): number {
  const high = scramble(scramble(seed) + Math.imul(at + 1, GOLDEN_RATIO))
  const low = scramble(high ^ seed) >>> 12
  return (high * 2 ** 20 + low) % count
}

/** Unlike in mix(), each bit of the value affects all bits of the result. This is the last step of MurmurHash3. */
function scramble(value: number): number {
  const first = Math.imul(value ^ (value >>> 16), 0x85_eb_ca_6b)
  const second = Math.imul(first ^ (first >>> 13), 0xc2_b2_ae_35)
  return (second ^ (second >>> 16)) >>> 0
}

/** FNV-1a, or CRC-32 for long keys, as a signed 32-bit number. Collisions are easy to find, so they must be harmless. */
export function hashOfBytes(key: Uint8Array): number {
  if (key.length > SHORT_KEY_BYTES_MAX) return crc32(key) | 0
  let hash = 0x81_1c_9d_c5 | 0
  for (let at = 0; at < key.length; at += 1) hash = Math.imul(hash ^ (key[at] ?? 0), 0x01_00_01_93)
  return hash ^ (hash >>> 15)
}
