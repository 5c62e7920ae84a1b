// Removes old backups, and the parts of the archived log that only they need.
import type { Archive, StoredBackup } from './archive.ts'
import { lineOf, readHistory, readRecords } from './history.ts'
import { LOG_FOLDER, pruneLog, removeObjects } from './log-catalog.ts'

/** A cluster that was only copied shows that with its next backup, even if it makes one a week. */
const REPLACED_MS_MIN = 8 * 86_400_000

/** Removes the oldest backups of `cluster` with their archived log, and keeps the newest `keep`. Returns the names of the removed ones. */
export async function removeSurplus(
  archive: Archive,
  backups: readonly StoredBackup[],
  { cluster, keep }: { readonly cluster: string; readonly keep: number },
): Promise<string[]> {
  const own = backups.filter((backup) => backup.cluster === cluster)
  const surplus = own.slice(0, Math.max(0, own.length - keep)).map(({ name }) => name)
  for (const name of surplus) await archive.remove(name)
  const oldest = own[surplus.length]
  if (surplus.length === 0 || oldest === undefined) return surplus
  await pruneLog(archive.folder(LOG_FOLDER), cluster, Date.parse(oldest.createdAt))
  return [...(await removeReplaced(archive, cluster)), ...surplus]
}

/** The clusters that `cluster` has replaced are older than all of its backups. Their records stay. */
async function removeReplaced(archive: Archive, cluster: string): Promise<string[]> {
  const records = await readRecords(archive)
  const record = records.find((one) => one.cluster === cluster)
  if (!record?.parent) return []
  const ancestors = new Set([record.parent])
  for (const child of ancestors) ancestors.add(records.find((one) => one.cluster === child)?.parent ?? child)
  const history = await readHistory(archive)
  const head = history.find((one) => one.cluster === cluster)
  const removed: string[] = []
  for (const one of head ? lineOf(history, head).slice(1) : []) {
    if ((head?.lastMs ?? 0) - one.lastMs < REPLACED_MS_MIN) continue
    // Any other one may only share the location.
    if (!ancestors.has(one.cluster) && !ancestors.has(one.parent ?? '')) continue
    await removeObjects(archive.folder(LOG_FOLDER), one.objects)
    for (const { name } of one.backups) {
      await archive.remove(name)
      removed.push(name)
    }
  }
  return removed
}
