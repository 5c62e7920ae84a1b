// Fast hashes of numbers and of keys.

const GOLDEN_RATIO = 0x9e3779b1

/**
 * Adds `value` to `hash`. Two different hashes remain different if the same values are added to them. The result is an unsigned 32-bit
 * number.
 */
export function mix(hash: number, value: number): number {
  const product = Math.imul(hash ^ value, GOLDEN_RATIO)
  return (product ^ (product >>> 15)) >>> 0
}

/** FNV-1a, as a signed 32-bit number. Collisions are easy to find, so they must be harmless. */
export function hashOfBytes(key: Uint8Array): number {
  let hash = 0x81_1c_9d_c5 | 0
  for (let at = 0; at < key.length; at += 1) hash = Math.imul(hash ^ (key[at] ?? 0), 0x01_00_01_93)
  return hash ^ (hash >>> 15)
}
