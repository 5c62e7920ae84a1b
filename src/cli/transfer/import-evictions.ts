// Finds out which keys `import` replaces, and which of those that it has put into the cache were evicted.
import { batchInParts } from '../../client/transactions.ts'
import { idOfKey } from './import-entry.ts'
import type { KeyPlace, PlacedEntry } from './import-entry.ts'
import type { Target } from './import-target.ts'
import { KeyRecords } from './key-records.ts'
import type { LeftOut } from './left-out.ts'
import { inBatches } from './string-writer.ts'

type Remembered = KeyPlace & Pick<PlacedEntry, 'expiresMs'>

export class Evictions {
  readonly #keys = new KeyRecords<Remembered>(idOfKey)

  /** `sentMs` is a time before the entry was stored. */
  remember({ db, expiresMs, key, keyEncoding, space, ttlMs }: PlacedEntry, sentMs: number): void {
    this.#keys.add({ space, db, key, keyEncoding, expiresMs: expiresMs ?? (ttlMs && sentMs + ttlMs) })
  }

  /** Returns how many keys are gone although they have not expired, and adds them to `leftOut`. */
  async count(target: Target, leftOut: LeftOut): Promise<number> {
    let count = 0
    // The last entry of a key has set its TTL.
    for (const keys of inBatches(this.#keys.byKey().flatMap((all) => all.slice(-1)))) {
      for (const entry of await missingOf(target, keys)) {
        if (target.hasExpired(entry)) continue
        leftOut.add('evicted', entry.key)
        count += 1
      }
    }
    return count
  }
}

/** The keys that do not exist. */
export async function missingOf<Key extends KeyPlace>({ insi, signal }: Target, all: readonly Key[]): Promise<Key[]> {
  const missing: Key[] = []
  for (let keys = all; keys.length > 0;) {
    const operations = keys.map(
      ({ db, key, keyEncoding, space }) => ({ op: 'get', space, key, keyEncoding, db }) as const,
    )
    const results = await batchInParts(insi.transactions, operations, { signal })
    // A collection is there if reading it fails.
    missing.push(...keys.filter((_, at) => results[at]?.ok === true && (results[at].data ?? null) === null))
    // A batch can only read a few MiB.
    keys = keys.filter((_, at) => at > 0 && results[at]?.errorType === 'TOO_MUCH_STORED_DATA')
  }
  return missing
}
