// Closes and opens a database when its files LOG and MANIFEST have grown, because LevelDB only starts new ones when it opens. Writes and
// other threads wait meanwhile. Reads cannot wait, so a stand-in answers them. If anything is in the way, it tries again later.
import { readdir, stat } from 'node:fs/promises'
import path from 'node:path'
import { delay, systemClock } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { syncDirectory } from '../../base/files.ts'
import type { Log } from '../../base/log.ts'
import { diskSpaceOf, diskThresholds } from '../disk-space.ts'
import { StandInFiles } from './stand-in.ts'

/** About 50 GB of writes. */
export const GROWTH_BYTES_MAX = 8 * 1024 * 1024
/** After an attempt has held up writes in vain, the files can grow by this share more. */
const RETRY_SHARE = 1 / 16
const WAIT_MS_MAX = 1_000
const POLL_INTERVAL_MS = 10

interface Database {
  open(): Promise<void>
  close(): Promise<void>
}

interface ReopenedLevel<Db extends Database> {
  readonly db: Db & { readonly location: string }
  /** The snapshots, iterators and loads that are open, with the database that they read. */
  readonly reads: ReadonlyMap<unknown, Db>
  /** Moves all writes into tables. Later ones wait until `work` has ended. */
  withoutWrites(work: () => Promise<void>): Promise<void>
  /** Rejects unless it has every batch. */
  openStandIn(directory: string): Promise<Db>
  endThreads(): Promise<void>
  /** Makes all later writes fail, and returns their error. */
  fail(cause: unknown): Error
}

export class Reopener<Db extends Database> {
  /** New reads must use it while it is set. */
  standIn: Db | null = null
  readonly #level: ReopenedLevel<Db>
  readonly #log: Log
  readonly #growthBytesMax: number
  readonly #holds = new Set<unknown>()
  #dueBytes: number
  #closed: Promise<void> | null = null
  #attempt: Promise<void> | null = null
  #isStopped = false

  constructor(level: ReopenedLevel<Db>, log: Log, growthBytesMax: number) {
    this.#level = level
    this.#log = log
    this.#growthBytesMax = this.#dueBytes = growthBytesMax
  }

  /** For work that needs the database itself, or its manifest. It stays open until the result is called. */
  async hold(): Promise<() => void> {
    while (this.#closed !== null) await this.#closed
    const release = (): void => void this.#holds.delete(release)
    this.#holds.add(release)
    return release
  }

  async whileOpen<Result>(work: () => Promise<Result>): Promise<Result> {
    const release = await this.hold()
    try {
      return await work()
    } finally {
      release()
    }
  }

  startIfDue(): void {
    if (this.#attempt !== null || this.#isStopped) return
    this.#attempt = this.#reopenIfDue()
      .catch((error: unknown) => this.#log.warn({ reason: messageOf(error) }, 'could not shorten the logs of LevelDB'))
      .finally(() => (this.#attempt = null))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#attempt
  }

  async #reopenIfDue(): Promise<void> {
    const { db, reads } = this.#level
    const sizeBytes = await sizeOfLogs(db.location)
    if (sizeBytes < this.#dueBytes) return
    // Opening writes files, and must not fail.
    const space = await diskSpaceOf(db.location)
    if (space !== null && space.freeBytes < diskThresholds(space.sizeBytes).shortBytes + 2 * sizeBytes) return
    // Nobody has to wait for an attempt during a backup or a compaction.
    const earlier = [...reads.keys(), ...this.#holds]
    if (!(await this.#until(() => !earlier.some((one) => reads.has(one) || this.#holds.has(one))))) return
    this.#dueBytes = sizeBytes + this.#growthBytesMax * RETRY_SHARE
    const files = new StandInFiles(db.location)
    let standIn: Db | undefined
    try {
      await files.prepare()
      if (this.#isStopped) return
      await this.#level.withoutWrites(async () => {
        await files.complete()
        standIn = await this.#level.openStandIn(files.directory)
        await this.#reopen(standIn)
      })
    } finally {
      // If the database could not be opened, the stand-in answers reads until the node has stopped.
      await this.#until(() => this.standIn === null && !this.#isRead(standIn), Infinity)
      await standIn?.close()
      await files.remove()
    }
  }

  async #reopen(standIn: Db): Promise<void> {
    const { db } = this.#level
    const startMs = systemClock.monotonicMs()
    const { promise, reject, resolve } = Promise.withResolvers<void>()
    promise.catch(() => {})
    ;[this.standIn, this.#closed] = [standIn, promise]
    const isFree = await this.#until(() => this.#holds.size === 0 && !this.#isRead(db))
    try {
      if (isFree) {
        await this.#level.endThreads()
        await db.close()
        await db.open()
        await syncDirectory(db.location)
      }
    } catch (error) {
      reject(this.#level.fail(error))
      throw error
    }
    ;[this.standIn, this.#closed] = [null, null]
    resolve()
    if (!isFree) return
    this.#dueBytes = (await sizeOfLogs(db.location)) + this.#growthBytesMax
    this.#log.info({ durationMs: Math.round(systemClock.monotonicMs() - startMs) }, 'shortened the logs of LevelDB')
  }

  #isRead(db: Db | undefined): boolean {
    return this.#level.reads.values().some((one) => one === db)
  }

  /** Resolves with false if it gives up. */
  async #until(condition: () => boolean, waitMsMax = WAIT_MS_MAX): Promise<boolean> {
    const endMs = systemClock.monotonicMs() + waitMsMax
    while (!this.#isStopped && !condition() && systemClock.monotonicMs() < endMs)
      await delay(systemClock, POLL_INTERVAL_MS)
    return !this.#isStopped && condition()
  }
}

async function sizeOfLogs(directory: string): Promise<number> {
  const names = (await readdir(directory)).filter((name) => name === 'LOG' || name.startsWith('MANIFEST-'))
  const sizes = await Promise.all(names.map(async (name) => (await stat(path.join(directory, name))).size))
  return sizes.reduce((sum, size) => sum + size, 0)
}
