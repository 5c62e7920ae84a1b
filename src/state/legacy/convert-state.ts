// Converts a state in an old format when it is opened, by installing a snapshot of itself.
import type { ReplaceableStore } from '../../storage/ordered-store.ts'
import { APPLIED_KEY, INSTALLED_KEY, isOutdated } from '../meta-records.ts'
import { InstallingSnapshot } from '../snapshots/installing-snapshot.ts'
import { StreamedSnapshot } from '../snapshots/streamed-snapshot.ts'

/** Size of the records that are converted at once. */
const CONVERTED_BYTES_MAX = 1024 * 1024

/** Replaces a state in an old format with one in the current format. A crash at any time leaves one of the two. */
export async function convertOutdated(stores: ReplaceableStore): Promise<void> {
  const store = stores.current()
  const applied = store.get(APPLIED_KEY)
  if (applied === undefined || !isOutdated(applied)) return
  const incoming = new InstallingSnapshot(await stores.beginReplacement(), {
    commit: () => stores.commitReplacement(),
    abort: () => stores.abortReplacement(),
  })
  const snapshot = new StreamedSnapshot(store, () => {})
  try {
    await incoming.receive(snapshot.chunks(CONVERTED_BYTES_MAX))
  } finally {
    await snapshot.close()
  }
  await incoming.commitConverted(store.get(INSTALLED_KEY))
}
