// Searches all files below a directory for random texts.
import { randomBytes } from 'node:crypto'
import { readFile, readdir } from 'node:fs/promises'
import path from 'node:path'
import { missingAsUndefined } from '../../../src/base/files.ts'

export const newMarker = (): string => `m${randomBytes(47).toString('base64url')}`

/** The names of the markers that were found. A quarter of one is enough, because compression and block headers can interrupt it. */
export async function markersIn(directory: string, markers: Readonly<Record<string, string>>): Promise<string[]> {
  const found = new Set<string>()
  for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue
    const content = await readFile(path.join(entry.parentPath, entry.name)).catch(missingAsUndefined)
    // Its content may have moved to a new file.
    if (content === undefined) return markersIn(directory, markers)
    for (const [name, marker] of Object.entries(markers))
      if (marker.match(/.{16}/g)?.some((part) => content.includes(part))) found.add(name)
  }
  return Object.keys(markers).filter((name) => found.has(name))
}
