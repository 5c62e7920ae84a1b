// Remembers a small record for each of many millions of keys, compressed, and returns those of the same key together.
import { deserialize, serialize } from 'node:v8'
import { crc32, deflateSync, inflateSync } from 'node:zlib'

/** Only one partition is unpacked at a time. */
const PARTITION_COUNT = 256
const UNPACKED_SIZE_MAX = 16 * 1024
/** What a record counts besides its key. */
const RECORD_SIZE = 64

export class KeyRecords<Item> {
  readonly #idOf: (item: Item) => string
  readonly #partitions = new Map<number, { readonly packed: Buffer[]; recent: Item[]; size: number }>()

  constructor(idOf: (item: Item) => string) {
    this.#idOf = idOf
  }

  add(item: Item): void {
    const id = this.#idOf(item)
    const number = crc32(id) % PARTITION_COUNT
    const partition = this.#partitions.get(number) ?? { packed: [], recent: [], size: 0 }
    this.#partitions.set(number, partition)
    partition.recent.push(item)
    partition.size += id.length + RECORD_SIZE
    if (partition.size < UNPACKED_SIZE_MAX) return
    // The copy frees the larger buffer that zlib has written to.
    partition.packed.push(Buffer.from(deflateSync(serialize(partition.recent))))
    partition.recent = []
    partition.size = 0
  }

  /** The records of each key, in the order in which they were added. */
  *byKey(): Generator<Item[], void> {
    for (const { packed, recent } of this.#partitions.values()) {
      const items = packed.flatMap((bytes) => deserialize(inflateSync(bytes)) as Item[])
      yield* Map.groupBy(items.concat(recent), this.#idOf).values()
    }
  }
}
