// Whether a cluster existed before this start. What its data depends on must keep working.
import { readdirSync, statSync } from 'node:fs'
import path from 'node:path'

interface DataPaths {
  readonly insiHome: string
  readonly identityMarkerFile: string | null
  readonly nodeIds: readonly string[]
}

/**
 * Whether a cluster existed before this start, so that what its data depends on must keep working: one of the nodes has data on this
 * machine, or an identity marker contains the ID of their cluster.
 */
export function hasCluster({ identityMarkerFile, insiHome, nodeIds }: DataPaths): boolean {
  const own = nodeIds.flatMap((nodeId) => [`${nodeId}/identity.json`, `${nodeId}.cluster-id`])
  const files = own.map((name) => path.join(insiHome, name))
  return (identityMarkerFile === null ? files : [...files, identityMarkerFile]).some(hasContent)
}

/** The data directories in `insiHome` that belong to none of `nodeIds`. */
export function unlistedDirectories(insiHome: string, nodeIds: readonly string[]): string[] {
  try {
    return readdirSync(insiHome)
      .filter((name) => !nodeIds.includes(name))
      .map((name) => path.resolve(insiHome, name))
      .filter((directory) => hasContent(path.join(directory, 'identity.json')))
  } catch {
    return []
  }
}

function hasContent(file: string): boolean {
  try {
    return statSync(file).size > 0
  } catch {
    return false
  }
}
