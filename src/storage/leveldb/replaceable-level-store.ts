// Implements ReplaceableStore with directories. Each store is a generation, and a small file names the current one.
//
//   <directory>/CURRENT           "generation-000002\n", replaced by rename
//   <directory>/generation-000002 the current store
//   <directory>/generation-000003 a replacement being filled; deleted on the next start if it was never activated
//   <directory>/generation-000001 with a file KEPT inside: a damaged store, which is never deleted automatically
//   <directory>/generation-000002.stand-in answers reads while the current store is reopened
//   <directory>/salvage           the readable part of a damaged store, while its replacement is being filled
import { mkdir, readFile, readdir, rm, stat, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { assert } from '../../base/assert.ts'
import { InsiError } from '../../base/errors.ts'
import { silentLog } from '../../base/log.ts'
import { removeUnusedTables } from './level-check.ts'
import type { CheckOptions } from './level-check.ts'
import { copyDamaged } from './damaged-copy.ts'
import type { CopyReport } from './damaged-copy.ts'
import { LevelStore } from './level-store.ts'
import { STAND_IN_SUFFIX } from './stand-in.ts'
import { missingAsUndefined, syncDirectory } from '../../base/files.ts'
import { NodeDisk } from '../node-disk.ts'
import type { OrderedStore, ReplaceableStore } from '../ordered-store.ts'

const CURRENT_FILE = 'CURRENT'
const CURRENT_TEMPORARY_FILE = 'CURRENT.tmp'
const KEPT_FILE = 'KEPT'
const SALVAGE_DIRECTORY = 'salvage'
const FIRST_GENERATION = 1
const GENERATION_NAME = /^generation-(\d{6,})$/

interface Generation {
  readonly number: number
  readonly store: OrderedStore
}

export class ReplaceableLevelStore implements ReplaceableStore {
  readonly #directory: string
  readonly #options: CheckOptions
  #current: Generation
  #replacement: Generation | null = null
  /** If the current store is damaged, these directories are kept when it is replaced. */
  #kept: readonly string[]

  private constructor(
    directory: string,
    current: Generation,
    kept: readonly string[],
    { clock, log = silentLog }: CheckOptions = {},
  ) {
    this.#options = { clock, log }
    this.#directory = directory
    this.#current = current
    this.#kept = kept
  }

  /** Opens the current generation in `directory`, or creates the first one. Deletes leftovers. Throws like LevelStore.open(). */
  static async open(directory: string, options?: CheckOptions): Promise<ReplaceableLevelStore> {
    await mkdir(directory, { recursive: true })
    const named = await removeLeftovers(directory)
    const number = named ?? FIRST_GENERATION
    const location = path.join(directory, nameOf(number))
    // LevelDB does not sync its first manifest, so a store that was being created during a power cut looks damaged.
    if (named === undefined && !(await hasRecords(location))) await rm(location, { recursive: true, force: true })
    const store = await LevelStore.open(location, options)
    if (named === undefined) {
      await syncDirectory(location)
      await writeCurrent(directory, number)
    }
    return new ReplaceableLevelStore(directory, { number, store }, [], options)
  }

  /**
   * Opens the readable part of a damaged store, so that a replacement can be created from it. The damaged files are not changed, and are
   * kept after the replacement has been committed.
   */
  static async openDamaged(directory: string): Promise<{ stores: ReplaceableLevelStore; report: CopyReport }> {
    const named = await readCurrent(directory).catch(() => undefined)
    if (named !== undefined) {
      await removeOthers(directory, named)
      // An earlier repair failed after marking this store as kept. Until the next replacement is complete, the mark would be wrong.
      await rm(path.join(directory, nameOf(named), KEPT_FILE), { force: true })
      await syncDirectory(path.join(directory, nameOf(named)))
    }
    const numbers = await generationsIn(directory)
    const candidates = await Promise.all(numbers.map(async (each) => ((await isKept(directory, each)) ? [] : [each])))
    const number = named ?? Math.min(...candidates.flat())
    if (!numbers.includes(number)) throw pointerCorrupt()
    const copy = path.join(directory, SALVAGE_DIRECTORY)
    const report = await copyDamaged(path.join(directory, nameOf(number)), copy)
    const current = { number: Math.max(...numbers), store: await LevelStore.openDamaged(copy) }
    const kept = numbers.map((each) => path.join(directory, nameOf(each)))
    return { stores: new ReplaceableLevelStore(directory, current, kept), report }
  }

  current(): OrderedStore {
    return this.#current.store
  }

  /** Call this if no data was lost. Committing the replacement then deletes the damaged directories. */
  dropDamaged(): void {
    this.#kept = []
  }

  async beginReplacement(): Promise<OrderedStore> {
    await this.abortReplacement()
    const number = this.#current.number + 1
    const store = await LevelStore.open(this.#pathOf(number), this.#options)
    this.#replacement = { number, store }
    return store
  }

  async commitReplacement(onProgress?: () => void): Promise<void> {
    const replacement = this.#replacement
    assert(replacement !== null, 'a replacement has been started')
    await replacement.store.batch([], { sync: true })
    for (const kept of this.#kept) {
      await writeFile(path.join(kept, KEPT_FILE), '')
      await syncDirectory(kept)
    }
    await writeCurrent(this.#directory, replacement.number)
    onProgress?.()
    const old = this.#current
    this.#current = replacement
    this.#replacement = null
    await old.store.close()
    if (this.#kept.length > 0) return
    const oldPath = this.#pathOf(old.number)
    // One file at a time, because a large store has thousands.
    for (const name of (await readdir(oldPath).catch(missingAsUndefined)) ?? []) {
      onProgress?.()
      await rm(path.join(oldPath, name), { recursive: true, force: true })
    }
    await rm(oldPath, { recursive: true, force: true })
  }

  async abortReplacement(): Promise<void> {
    if (this.#replacement === null) return
    const { number, store } = this.#replacement
    this.#replacement = null
    await store.close()
    await rm(this.#pathOf(number), { recursive: true, force: true })
  }

  async close(): Promise<void> {
    await this.abortReplacement()
    await this.#current.store.close()
    if (this.#kept.length > 0) await rm(path.join(this.#directory, SALVAGE_DIRECTORY), { recursive: true, force: true })
  }

  #pathOf(number: number): string {
    return path.join(this.#directory, nameOf(number))
  }
}

/**
 * Deletes what unfinished work has left in `directory`, which can take up a lot of space: received snapshots, and tables that a compaction
 * wrote before the disk was full. Returns the current generation, or undefined if there is none yet. Throws InsiError STATE_CORRUPT.
 */
export async function removeLeftovers(directory: string): Promise<number | undefined> {
  const named = await readCurrent(directory)
  if (named === undefined) {
    // If there has never been a CURRENT file, only the first generation can exist.
    if ((await generationsIn(directory)).some((found) => found !== FIRST_GENERATION)) throw pointerCorrupt()
    await syncDirectory(path.dirname(directory))
  } else {
    // If a process was killed, the new name may only be in the page cache. Make it durable before deleting the previous generation.
    await syncDirectory(directory)
  }
  const number = named ?? FIRST_GENERATION
  await removeOthers(directory, number)
  await removeUnusedTables(path.join(directory, nameOf(number)))
  return named
}

/** The names of the stores in `directory` other than the current one. */
export async function unusedStores(directory: string): Promise<string[]> {
  const current = nameOf((await readCurrent(directory)) ?? FIRST_GENERATION)
  return (await readdir(directory)).filter((name) => name !== current && !name.startsWith(CURRENT_FILE))
}

/** Whether any table or write-ahead log of a store has content. */
async function hasRecords(location: string): Promise<boolean> {
  for (const name of (await readdir(location).catch(missingAsUndefined)) ?? []) {
    if (/\.(ldb|log)$/.test(name) && (await stat(path.join(location, name))).size > 0) return true
  }
  return false
}

function nameOf(number: number): string {
  return `generation-${String(number).padStart(6, '0')}`
}

async function generationsIn(directory: string): Promise<number[]> {
  const names = await readdir(directory)
  return names.flatMap((name) => {
    const match = GENERATION_NAME.exec(name)
    return match === null ? [] : [Number(match[1])]
  })
}

/** The number of the generation in CURRENT, or undefined if the file does not exist yet. */
async function readCurrent(directory: string): Promise<number | undefined> {
  const content = await readFile(path.join(directory, CURRENT_FILE), 'utf8').catch(missingAsUndefined)
  if (content === undefined) return undefined
  const match = GENERATION_NAME.exec(content.trimEnd())
  if (match === null || !content.endsWith('\n')) throw pointerCorrupt()
  const number = Number(match[1])
  const found = await generationsIn(directory)
  if (!found.includes(number)) throw pointerCorrupt()
  if (!(await isKept(directory, number))) return number
  // A store is kept once its replacement is complete. Either the process was killed before it changed CURRENT, or a bit in CURRENT has
  // flipped. In both cases, the replacement must not be deleted.
  for (const newer of found) if (newer > number && !(await isKept(directory, newer))) throw pointerCorrupt()
  return number
}

/** Durable when it resolves. The file is synced before its name, and the name before anything that depends on it. */
function writeCurrent(directory: string, number: number): Promise<void> {
  return new NodeDisk(directory).writeFileAtomic(CURRENT_FILE, Buffer.from(`${nameOf(number)}\n`))
}

async function isKept(directory: string, number: number): Promise<boolean> {
  return (await readdir(path.join(directory, nameOf(number)))).includes(KEPT_FILE)
}

async function removeOthers(directory: string, number: number): Promise<void> {
  for (const other of await generationsIn(directory)) {
    if (other === number || (await isKept(directory, other))) continue
    await rm(path.join(directory, nameOf(other)), { recursive: true, force: true })
  }
  for (const name of await readdir(directory))
    if (name === SALVAGE_DIRECTORY || name.endsWith(STAND_IN_SUFFIX))
      await rm(path.join(directory, name), { recursive: true, force: true })
  await rm(path.join(directory, CURRENT_TEMPORARY_FILE), { force: true })
}

function pointerCorrupt(): InsiError {
  return new InsiError(
    'STATE_CORRUPT',
    'The file that names the current store is damaged, or that store does not exist.',
  )
}
