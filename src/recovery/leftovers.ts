// Lists the data that a running node keeps beside its log, its state and its files. `cluster compact` does not touch it.
import { readdir } from 'node:fs/promises'
import path from 'node:path'
import { BLOB_DIRECTORIES, unfinishedContent } from '../storage/blob-files.ts'
import { LOCK_DIRECTORY } from '../storage/directory-lock.ts'
import { unusedStores } from '../storage/leveldb/replaceable-level-store.ts'
import { KEPT_PREFIX, SET_ASIDE_DIRECTORY } from '../storage/set-aside.ts'
import { CACHE_FILE, LOG_DIRECTORY, RETIRED_DIRECTORY, STATE_DIRECTORY } from './node-files.ts'

const USED: readonly string[] = [
  LOG_DIRECTORY,
  STATE_DIRECTORY,
  ...BLOB_DIRECTORIES,
  LOCK_DIRECTORY,
  'tls',
  'lost+found',
]
/** By the beginning of the name. */
const MEANINGS = Object.entries({
  [SET_ASIDE_DIRECTORY]: 'data that was set aside for a repair',
  [KEPT_PREFIX]: 'data that was kept after a repair',
  [RETIRED_DIRECTORY]: 'the data of a replaced cluster',
  [CACHE_FILE]: 'the cache from before a restart',
})

/** Each text has a path, and what is there. */
export async function leftoversIn(directory: string): Promise<string[]> {
  const found: string[] = []
  const add = (file: string, meaning: string): void => void found.push(`${path.resolve(directory, file)} (${meaning})`)
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    const meaning = MEANINGS.find(([start]) => entry.name.startsWith(start))?.[1]
    if (meaning !== undefined) add(entry.name, meaning)
    else if (entry.isDirectory() && !USED.includes(entry.name)) add(entry.name, 'a folder that the node does not use')
  }
  for (const name of await unusedStores(path.join(directory, STATE_DIRECTORY)))
    add(path.join(STATE_DIRECTORY, name), 'another copy of the database')
  const unfinished = await unfinishedContent(directory)
  if (unfinished !== undefined) add(unfinished, 'unfinished uploads')
  return found
}
