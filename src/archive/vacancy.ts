// Decides whether an empty cluster may start beside a backup location.
import { ArchiveError } from './archive.ts'
import type { Archive } from './archive.ts'
import { describe, headsOf, readHistory } from './history.ts'
import { openDirectory } from './location.ts'

/** Trying again does not help. */
export class LocationHasData extends ArchiveError {}

/** Throws LocationHasData, or another ArchiveError if the location cannot be read. */
export async function requireVacant(location: string): Promise<void> {
  const archive = await openDirectory(location)
  const history = await readHistory(archive)
  if (history.length === 0) return refuseNamedBackups(archive, location)
  const clusters = headsOf(history).map(describe).join(' and ')
  throw new LocationHasData(
    `${location} has the data of the cluster ${clusters}. To get it back, set backup.restore to latest`,
  )
}

/** For a location without a history. Nothing says which of these backups is the latest. */
export async function refuseNamedBackups(archive: Archive, location: string): Promise<void> {
  const named = (await archive.names()).find((name) => name.endsWith('.insi'))
  if (named === undefined) return
  throw new LocationHasData(
    `${location} only has backups that were named by hand, such as ${named}. Use insid restore with one of them`,
  )
}
