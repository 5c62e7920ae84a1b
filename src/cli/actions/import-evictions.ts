// Remembers the keys that `import` has put into the cache, to find out afterward which of them were evicted.
import { deflateSync, inflateSync } from 'node:zlib'
import type { Transactions } from '../../client/transactions.ts'
import type { KeyEncoding } from '../../contract/encoded-key.ts'
import { BATCH_COMMANDS_MAX } from '../../contract/limits.ts'
import { runsOf } from './collection-parts.ts'
import type { ImportedEntry } from './import-file.ts'
import type { LeftOut } from './left-out.ts'

type Remembered = readonly [key: string, keyEncoding: KeyEncoding | null, db: number | null, expiresMs: number | null]

export class Evictions {
  /** Compressed, so that a key takes a few bytes. */
  readonly #batches: Buffer[] = []

  /** `sentMs` is a time before the entries were stored. */
  remember(entries: readonly ImportedEntry[], sentMs: number): void {
    for (const run of runsOf(entries, BATCH_COMMANDS_MAX, () => 1)) {
      const keys = run.map(({ db, key, keyEncoding, ttlMs }) => [key, keyEncoding, db, ttlMs && sentMs + ttlMs])
      this.#batches.push(Buffer.from(deflateSync(JSON.stringify(keys))))
    }
  }

  /** Returns how many keys are gone although they have not expired, and adds them to `leftOut`. */
  async count(transactions: Transactions, leftOut: LeftOut, signal: AbortSignal): Promise<number> {
    let count = 0
    for (const batch of this.#batches) {
      for (let keys = JSON.parse(inflateSync(batch).toString()) as Remembered[]; keys.length > 0;) {
        const operations = keys.map(
          ([key, keyEncoding, db]) =>
            ({ op: 'get', space: 'cache', key, keyEncoding: keyEncoding ?? undefined, db: db ?? undefined }) as const,
        )
        const results = await transactions.batch(operations, { signal })
        for (const [at, [key, , , expiresMs]] of keys.entries()) {
          // A collection is there if reading it fails.
          const isGone = results[at]?.ok === true && (results[at].data ?? null) === null
          if (!isGone || (expiresMs ?? Infinity) <= Date.now()) continue
          leftOut.add('evicted', key)
          count += 1
        }
        // A batch can only read a few MiB.
        keys = keys.filter((_, at) => at > 0 && results[at]?.errorType === 'TOO_MUCH_STORED_DATA')
      }
    }
    return count
  }
}
