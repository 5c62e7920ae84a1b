// Works through many API keys, a few at a time, so that the requests of other tenants get their turn in between.

const KEYS_PER_BATCH = 128

/** Rejects with the first error, once the rest of its batch has ended. */
export async function inBatches<Key>(keys: readonly Key[], act: (key: Key) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < keys.length; from += KEYS_PER_BATCH) {
    const results = await Promise.allSettled(keys.slice(from, from + KEYS_PER_BATCH).map(act))
    for (const result of results) if (result.status === 'rejected') throw result.reason
  }
}
