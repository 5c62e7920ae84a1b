// A HyperLogLog in the format of Redis: 16,384 registers, each with the longest run of zeros among the hashes that belong to it.
//
//   sketch  "HYLL" | isSparse u8 | 3 unused bytes | the last count u64, whose highest bit says that it is outdated | registers
//   dense   6 bits for each register, lowest first
//   sparse  runs, with their length - 1 as x:  00xxxxxx zeros  |  01xxxxxx xxxxxxxx zeros  |  1vvvvvxx the value v + 1
import { fail } from '../options.ts'

const INDEX_BITS = 14
const REGISTER_COUNT = 2 ** INDEX_BITS
const VALUE_MAX = 64 - INDEX_BITS + 1
const HEADER = Buffer.from('HYLL\0\0\0\0\0\0\0\0\0\0\0\x80', 'latin1')
const [MAGIC_BYTES, ENCODING_AT] = [4, 4]
const DENSE_BYTES = HEADER.length + (REGISTER_COUNT * 6) / 8
const [SPARSE_BYTES_MAX, SPARSE_VALUE_MAX] = [3_000, 32]
const [HASH_SEED, HASH_FACTOR, HASH_SHIFT] = [0xadc83b19n, 0xc6a4a7935bd1e995n, 47n]

export class Sketch {
  readonly #registers = new Uint8Array(REGISTER_COUNT)
  #isDense = false

  /** Adds all elements of a stored sketch. */
  merge(stored: Buffer): void {
    const isDense = stored[ENCODING_AT] === 0 && stored.length === DENSE_BYTES
    const isSparse = stored[ENCODING_AT] === 1 && stored.length >= HEADER.length
    if ((!isDense && !isSparse) || HEADER.compare(stored, 0, MAGIC_BYTES, 0, MAGIC_BYTES) !== 0)
      fail('WRONGTYPE Key is not a valid HyperLogLog string value.')
    this.#isDense ||= isDense
    let [at, index] = [HEADER.length, 0]
    while (at < stored.length && index <= REGISTER_COUNT) {
      const byte = stored[at] ?? 0
      if (isDense) {
        const bits = stored.readUIntLE(at, 3)
        for (let shift = 0; shift < 24; shift += 6) this.#raise(index++, (bits >> shift) & 63)
        at += 2
      } else if (byte >= 0x80)
        for (let left = byte & 3; left >= 0; left -= 1) this.#raise(index++, ((byte >> 2) & 31) + 1)
      else index += 1 + (byte < 0x40 ? byte : ((byte & 63) << 8) | (stored[(at += 1)] ?? 0))
      at += 1
    }
    if (index !== REGISTER_COUNT) fail('INVALIDOBJ Corrupted HLL object detected')
  }

  /** Returns whether a register has changed. */
  add(element: string): boolean {
    const hash = murmurHash64(element)
    let value = 1
    for (let rest = hash >> BigInt(INDEX_BITS); value < VALUE_MAX && (rest & 1n) === 0n; rest >>= 1n) value += 1
    return this.#raise(Number(BigInt.asUintN(INDEX_BITS, hash)), value)
  }

  /** Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches", algorithm 6. */
  get count(): number {
    const counts = new Uint16Array(64)
    for (const value of this.#registers) counts[value] = (counts[value] ?? 0) + 1
    let sum = REGISTER_COUNT * tau(1 - (counts[VALUE_MAX] ?? 0) / REGISTER_COUNT)
    for (let value = VALUE_MAX - 1; value > 0; value -= 1) sum = (sum + (counts[value] ?? 0)) / 2
    sum += REGISTER_COUNT * sigma((counts[0] ?? 0) / REGISTER_COUNT)
    return Math.min(Number.MAX_SAFE_INTEGER, Math.round(REGISTER_COUNT ** 2 / (2 * Math.LN2) / sum))
  }

  encode(): Buffer {
    const sparse = this.#isDense ? null : this.#sparse()
    if (sparse !== null) return Buffer.from(sparse)
    const dense = Buffer.concat([HEADER], DENSE_BYTES)
    for (let [at, index] = [HEADER.length, 0]; at < DENSE_BYTES; at += 3) {
      let bits = 0
      for (let shift = 0; shift < 24; shift += 6) bits |= (this.#registers[index++] ?? 0) << shift
      dense.writeUIntLE(bits, at, 3)
    }
    return dense
  }

  /** Null if it does not fit. */
  #sparse(): number[] | null {
    const bytes = [...HEADER].with(ENCODING_AT, 1)
    for (let index = 0; index < REGISTER_COUNT; index += 1) {
      const value = this.#registers[index] ?? 0
      const moreMax = value === 0 ? Infinity : 3
      let more = 0
      for (; this.#registers[index + 1] === value && more < moreMax; index += 1) more += 1
      if (value > 0) bytes.push(0x80 | ((value - 1) << 2) | more)
      else if (more < 0x40) bytes.push(more)
      else bytes.push(0x40 | (more >> 8), more & 0xff)
      if (value > SPARSE_VALUE_MAX || bytes.length > SPARSE_BYTES_MAX) return null
    }
    return bytes
  }

  #raise(index: number, value: number): boolean {
    const isHigher = value > (this.#registers[index] ?? 0)
    if (isHigher) this.#registers[index] = value
    return isHigher
  }
}

function sigma(share: number): number {
  if (share === 1) return Infinity
  let sum = share
  for (let [power, weight] = [share ** 2, 1]; power > 0; power **= 2, weight *= 2) sum += power * weight
  return sum
}

function tau(share: number): number {
  let sum = 1 - share
  for (let step = 1; step <= 64; step += 1) sum -= (1 - share ** (2 ** -step)) ** 2 / 2 ** step
  return sum / 3
}

/** MurmurHash64A by Austin Appleby. */
function murmurHash64(text: string): bigint {
  const times = (value: bigint): bigint => BigInt.asUintN(64, value * HASH_FACTOR)
  const folded = (value: bigint): bigint => value ^ (value >> HASH_SHIFT)
  const bytes = Buffer.from(text + '\0'.repeat(7), 'latin1')
  let hash = HASH_SEED ^ times(BigInt(text.length))
  for (let at = 0; at < text.length; at += 8) {
    const block = bytes.readBigUInt64LE(at)
    hash = times(hash ^ (at + 8 > text.length ? block : times(folded(times(block)))))
  }
  return folded(times(folded(hash)))
}
