// Checks all data on this node's disk for damage in the background, slowly enough not to disturb requests. Each round has two parts:
//
//   files    checks the checksums of all tables. Finds data that has changed on the disk.
//   records  reads every record and compares their combined hash with the one that is updated on each write. Finds damaged data that a
//            compaction has copied to a new table, which then has valid checksums.
//
// Damage is not repaired here. The node stops with an error and repairs its data on the next start.
import { delay } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import type { InsiError } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'
import { SCRUB_FIRST_PAUSE_MS_MAX, SCRUB_PAUSE_MS } from '../../contract/limits.ts'
import { isDamage } from '../../state/state-machine.ts'
import type { StateMachine } from '../../state/state-machine.ts'
import type { Parts } from '../parts.ts'

/** Records are read in chunks that take less than a millisecond. */
const SCRUB_RECORDS_BYTES_PER_SECOND = 4 * 1024 * 1024
/** Disk space cannot be freed while the records are checked, so the check speeds up once the data has shrunk to this share. */
const SHRUNK_SHARE = 0.95
const HURRIED_BYTES_PER_SECOND = 64 * 1024 * 1024
const SCRUB_CHUNK_BYTES = 64 * 1024

/** Tables are read at this speed, or faster if it would otherwise take longer than SCRUB_FILES_DURATION_MS. */
const SCRUB_BYTES_PER_SECOND_MIN = 1024 * 1024
const SCRUB_FILES_DURATION_MS = 12 * 3_600_000

const MS_PER_SECOND = 1_000

export interface ScrubStatus {
  readonly part: 'waiting' | 'files' | 'records'
  /** Progress of the file check in the current round. */
  readonly checkedFileCount: number
  readonly fileCount: number
  /** Wall-clock time at which the last round without errors finished. Null before the first one. */
  readonly completedAtMs: number | null
  /** Number of damaged values that are lost. Writing or deleting their keys lowers the number. */
  readonly lostValueCount: number
  /** Since the process started. */
  readonly checkedBytes: Readonly<Record<'files' | 'records', number>>
}

interface ScrubberDeps extends Parts<'clock' | 'random' | 'log' | 'reader' | 'replicator'> {
  readonly source: Pick<StateMachine, 'checkFiles' | 'contentBytes' | 'openSnapshot'>
  /** Called if the state is damaged. The node must then be restarted. */
  readonly onDamage: (error: InsiError) => void
}

export class Scrubber {
  readonly #deps: ScrubberDeps
  readonly #abortion = new AbortController()
  #ended: Promise<void> = Promise.resolve()
  #recordBytesPerSecond = SCRUB_RECORDS_BYTES_PER_SECOND
  #progress: Omit<ScrubStatus, 'lostValueCount'> = {
    part: 'waiting',
    checkedFileCount: 0,
    fileCount: 0,
    completedAtMs: null,
    checkedBytes: { files: 0, records: 0 },
  }

  constructor(deps: ScrubberDeps) {
    this.#deps = deps
  }

  get status(): ScrubStatus {
    return { ...this.#progress, lostValueCount: this.#deps.reader.lostValueCount }
  }

  start(): void {
    this.#ended = this.#run()
  }

  /** Resolves when all reads have stopped. */
  async stop(): Promise<void> {
    this.#abortion.abort(insiError('NODE_STOPPING'))
    await this.#ended
  }

  /** Speeds up a check of the records that is in progress, because it keeps old tables on the disk. */
  hurry(): void {
    this.#recordBytesPerSecond = HURRIED_BYTES_PER_SECOND
  }

  /** Checks everything once, at the normal speed. Throws InsiError STATE_CORRUPT or RECORD_CORRUPT. */
  async scrub(): Promise<void> {
    await this.#checkFiles()
    await this.#checkRecords()
    this.#update({ part: 'waiting', completedAtMs: this.#deps.clock.nowMs() })
  }

  async #run(): Promise<void> {
    const { log, onDamage, random } = this.#deps
    // Nodes that are started together should not all read their disks at the same time.
    let pauseMs = random.int(SCRUB_FIRST_PAUSE_MS_MAX)
    for (;;) {
      try {
        await this.#pause(pauseMs)
        pauseMs = SCRUB_PAUSE_MS
        await this.scrub()
      } catch (error) {
        if (this.#abortion.signal.aborted) return
        if (isDamage(error)) {
          log.error({ reason: messageOf(error) }, 'the data on the disk is damaged')
          onDamage(error)
          return
        }
        log.warn({ reason: messageOf(error) }, 'could not check the data for damage, will retry later')
      }
      this.#update({ part: 'waiting' })
    }
  }

  async #checkFiles(): Promise<void> {
    this.#update({ part: 'files', checkedFileCount: 0, fileCount: 0 })
    await this.#deps.source.checkFiles(async (sizeBytes, fileCount) => {
      const { checkedBytes, checkedFileCount } = this.#progress
      const files = checkedBytes.files + sizeBytes
      this.#update({ checkedFileCount: checkedFileCount + 1, fileCount, checkedBytes: { ...checkedBytes, files } })
      const pauseMsMax = (sizeBytes / SCRUB_BYTES_PER_SECOND_MIN) * MS_PER_SECOND
      await this.#pause(Math.min(pauseMsMax, SCRUB_FILES_DURATION_MS / fileCount))
    })
  }

  /**
   * Faster than the file check, because the store must keep overwritten data until this one ends. On a disk without much free space, this
   * data could fill it up.
   */
  async #checkRecords(): Promise<void> {
    const { reader, replicator, source } = this.#deps
    if (reader.appliedIndex === 0) return
    this.#update({ part: 'records' })
    const snapshot = await source.openSnapshot()
    const shrunkBytes = source.contentBytes * SHRUNK_SHARE
    this.#recordBytesPerSecond = SCRUB_RECORDS_BYTES_PER_SECOND
    let bytesUntilLook = 0
    try {
      for await (const { length } of snapshot.chunks(SCRUB_CHUNK_BYTES)) {
        if (replicator.status().diskRoom !== 'ample') throw insiError('DISK_FULL', 'The disk is almost full')
        const { checkedBytes } = this.#progress
        this.#update({ checkedBytes: { ...checkedBytes, records: checkedBytes.records + length } })
        // Once a second, because it adds up all tenants.
        if ((bytesUntilLook -= length) <= 0) {
          bytesUntilLook = this.#recordBytesPerSecond
          if (source.contentBytes < shrunkBytes) this.hurry()
        }
        await this.#pause((length / this.#recordBytesPerSecond) * MS_PER_SECOND)
      }
    } finally {
      await snapshot.close()
    }
  }

  #update(change: Partial<ScrubStatus>): void {
    this.#progress = { ...this.#progress, ...change }
  }

  /** Rejects when the scrubber is stopped. */
  #pause(durationMs: number): Promise<void> {
    return delay(this.#deps.clock, durationMs, this.#abortion.signal)
  }
}
