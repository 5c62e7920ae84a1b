// Copies the log of a running cluster to the location of its backups. See docs/architecture/log-archive.md.
import { setMaxListeners } from 'node:events'
import { pipeline } from 'node:stream/promises'
import { must } from '../base/assert.ts'
import { delay } from '../base/clock.ts'
import type { Clock } from '../base/clock.ts'
import { shortClusterId } from './archive.ts'
import type { Archive } from './archive.ts'
import { compressor } from './compression.ts'
import { encrypted } from './encryption.ts'
import { IncomingBackup } from './incoming-backup.ts'
import { LOG_FOLDER, listLog, objectName, periodsOf, severalAtOnce } from './log-catalog.ts'
import type { LogObject } from './log-catalog.ts'
import { readPages } from './log-page.ts'
import type { LogPage } from './log-page.ts'

/** A busy node keeps applied entries for less than a second. */
const POLL_MS = 100
const RETRY_MS = 1_000
const SEGMENT_MS = 5_000
const SEGMENT_BYTES = 8 * 2 ** 20
/** How much of the log can wait in memory for a slow archive, and what a page takes besides its bytes. */
const WAITING_BYTES_MAX = 64 * 2 ** 20
const PAGE_BYTES = 1024
/** How often the archive is checked for new backups and missing objects. Less often if listing it takes many requests. */
const CHECK_MS = 60_000
const CHECK_MS_PER_OBJECT = 5
/** How long a stopping process keeps storing what it has fetched. */
const STOP_MS_MAX = 10_000
/** The pause between bases doubles up to this, so that constant gaps or errors neither fill the archive nor keep a node busy. */
const BASE_PAUSE_MS_MAX = 1_800_000

type Bytes = AsyncIterable<Uint8Array>

export interface ArchiverDeps {
  readonly archive: Archive
  readonly clock: Clock
  /** The routes of the log in contract/cluster-routes.ts. */
  readonly source: {
    page(after: number | undefined, archivedMs: number): Promise<Bytes>
    base(signal: AbortSignal): Promise<Bytes>
    file(file: LogPage['files'][number]): Promise<Bytes>
    estimateBytes(): Promise<number>
  }
  readonly tell: (level: 'INFO' | 'WARN', message: string, fields: Readonly<Record<string, string>>) => void
  /** The step is repeated afterward. */
  readonly onError: (error: unknown) => void
  readonly signal: AbortSignal
}

/** Entries without a gap. They can be restored once they have a base. */
interface Run {
  readonly cluster: string
  through: number
  timeMs: number
  base: LogObject | undefined
  stored: LogObject | undefined
}

class ContentGone extends Error {}

export class LogArchiver {
  readonly #deps: ArchiverDeps
  readonly #folder: Archive
  readonly #waiting: { readonly page: LogPage; readonly run: Run }[] = []
  readonly #givingUp = new AbortController()
  #waitingBytes = 0
  #run: Run | undefined
  /** The latest time that can be restored. Never 0, which means that nothing is archiving. */
  #archivedMs = 1
  #newestBackup: string | undefined
  #basePauseMs = RETRY_MS
  /** Monotonic times. */
  #segmentAtMs = 0
  #checkAtMs = 0
  #listAtMs = 0
  #baseAtMs = 0

  constructor(deps: ArchiverDeps) {
    this.#deps = deps
    this.#folder = deps.archive.folder(LOG_FOLDER)
  }

  /** Resolves after the signal has aborted. What was fetched is stored first, because the nodes may no longer have it. */
  async run(): Promise<void> {
    const { clock, onError, signal } = this.#deps
    setMaxListeners(0, this.#givingUp.signal)
    signal.addEventListener('abort', () => clock.after(STOP_MS_MAX, () => this.#givingUp.abort(), { unref: true }))
    const steps = [() => this.#fetch(), () => this.#storeSegment(), () => this.#storeBaseIfDue()]
    await Promise.all(steps.map((step) => this.#repeat(step)))
    try {
      this.#segmentAtMs = 0
      while (this.#waiting.length > 0) await this.#storeSegment()
    } catch (error) {
      onError(error)
    }
  }

  /** `step` resolves with true if it has more to do. */
  async #repeat(step: () => Promise<boolean | void>): Promise<void> {
    const { clock, onError, signal } = this.#deps
    while (!signal.aborted) {
      try {
        if ((await step()) !== true) await delay(clock, POLL_MS, signal)
      } catch (error) {
        if (!signal.aborted) onError(error)
        await delay(clock, RETRY_MS, signal).catch(() => {})
      }
    }
  }

  async #fetch(): Promise<boolean> {
    const { source, tell } = this.#deps
    if (this.#waitingBytes >= WAITING_BYTES_MAX) return false
    let run = this.#run
    if (run?.base && run.stored) this.#archivedMs = run.stored.timeMs
    const page = must((await readPages(await source.page(run?.through, this.#archivedMs)))[0], 'there is a page')
    const cluster = shortClusterId(page.clusterId)
    const fresh = { cluster, through: page.after, timeMs: 0, base: undefined, stored: undefined }
    if (run?.cluster !== cluster) {
      const last = periodsOf(await listLog(this.#folder), cluster).at(-1)
      this.#run = last ? { ...last.end, base: last.bases.at(-1), stored: last.end } : fresh
      tell('INFO', 'Archiving the log', { cluster, after: String(this.#run.through) })
      return true
    }
    if (page.after !== run.through) {
      const gap = { after: String(run.through), through: String(page.after) }
      tell('WARN', 'The archive has a gap, because the node no longer has these entries', gap)
      run = this.#run = fresh
    }
    run.through = page.through
    run.timeMs = Math.max(run.timeMs, page.timeMs)
    const previous = this.#waiting.at(-1)
    // An empty page only has a time, so the next one replaces it.
    if (previous?.run === run && isEmpty(previous.page)) this.#forget(this.#waiting.splice(-1))
    this.#waiting.push({ page: { ...page, timeMs: run.timeMs }, run })
    this.#waitingBytes += page.bytes.length + PAGE_BYTES
    return page.stateHash === null
  }

  #forget(items: readonly { readonly page: LogPage }[]): void {
    for (const { page } of items) this.#waitingBytes -= page.bytes.length + PAGE_BYTES
  }

  async #storeSegment(): Promise<boolean> {
    const [first] = this.#waiting
    const nowMs = this.#deps.clock.monotonicMs()
    if (first === undefined || (nowMs < this.#segmentAtMs && this.#waitingBytes < SEGMENT_BYTES)) return false
    const { run } = first
    let sizeBytes = 0
    const count = this.#waiting.findIndex(
      (item, at) => item.run !== run || (at > 0 && (sizeBytes += item.page.bytes.length) > SEGMENT_BYTES),
    )
    const items = this.#waiting.splice(0, count === -1 ? Infinity : count)
    const { through, timeMs } = (items.at(-1) ?? first).page
    const segment = { cluster: run.cluster, after: first.page.after, through, timeMs, kind: 'log' }
    try {
      await severalAtOnce(
        items.flatMap(({ page }) => page.files),
        (file) => this.#storeFile(run.cluster, file),
      )
      await this.#write(
        segment,
        items.map(({ page }) => page.bytes),
        async () => 0,
      )
    } catch (error) {
      this.#waiting.unshift(...items)
      throw error
    }
    this.#forget(items)
    const previous = run.stored
    run.stored = segment
    if (count === -1) this.#segmentAtMs = nowMs + SEGMENT_MS
    if (previous?.kind === 'log' && isEmpty(previous) && previous.timeMs < timeMs)
      await this.#folder.remove(objectName(previous))
    return true
  }

  async #storeFile(cluster: string, file: LogPage['files'][number]): Promise<void> {
    const { contentId, index, sizeBytes } = file
    const { source, tell } = this.#deps
    const content = async function* (): Bytes {
      let missingBytes = sizeBytes
      for await (const chunk of await source.file(file)) {
        missingBytes -= chunk.length
        yield chunk
      }
      if (missingBytes > 0) throw new ContentGone()
    }
    try {
      const object = { cluster, after: index, through: index, timeMs: 0, kind: contentId }
      await this.#write(object, content(), async () => sizeBytes)
    } catch (error) {
      if (!(error instanceof ContentGone)) throw error
      tell('WARN', 'A file was rejected, deleted or damaged before it was archived', { entry: String(index) })
    }
  }

  /** Each run needs a base. So does each backup, so that the log before it can be removed later. */
  async #storeBaseIfDue(): Promise<void> {
    const { archive, clock } = this.#deps
    const [run, nowMs] = [this.#run, clock.monotonicMs()]
    if (run?.stored === undefined || nowMs < this.#baseAtMs || (run.base && nowMs < this.#checkAtMs)) return
    if (run.base && nowMs >= this.#listAtMs) await this.#forgetLostBase(run, run.stored)
    const backup = (await archive.list()).findLast(({ cluster }) => cluster === run.cluster)
    const isNew = backup !== undefined && backup.name !== this.#newestBackup
    if (run.base === undefined || (isNew && Date.parse(backup.createdAt) > run.base.timeMs)) {
      const isRoutine = run.base !== undefined
      const isFrequent = nowMs - this.#baseAtMs < BASE_PAUSE_MS_MAX
      this.#basePauseMs = isFrequent ? Math.min(2 * this.#basePauseMs, BASE_PAUSE_MS_MAX) : RETRY_MS
      await this.#storeBase(run).finally(() => (this.#baseAtMs = clock.monotonicMs() + this.#basePauseMs))
      if (isRoutine) [this.#baseAtMs, this.#basePauseMs] = [0, RETRY_MS]
    }
    this.#newestBackup = backup?.name
    this.#checkAtMs = nowMs + CHECK_MS
  }

  /** A base is of no use if it, or a segment after it, has been deleted. */
  async #forgetLostBase(run: Run, stored: LogObject): Promise<void> {
    const { clock, tell } = this.#deps
    const objects = await listLog(this.#folder)
    this.#listAtMs = clock.monotonicMs() + objects.length * CHECK_MS_PER_OBJECT
    if (periodsOf(objects, run.cluster).some(({ end }) => end.through >= stored.through)) return
    tell('WARN', 'The archive has a gap, because some of its files are missing', {})
    run.base = undefined
  }

  async #storeBase(run: Run): Promise<void> {
    const { signal, source, tell } = this.#deps
    const ended = new AbortController()
    try {
      const incoming = await IncomingBackup.begin(await source.base(AbortSignal.any([signal, ended.signal])))
      const { clusterId, createdAt, index } = incoming.manifest
      const base = {
        cluster: shortClusterId(clusterId),
        after: index,
        through: index,
        timeMs: Date.parse(createdAt),
        kind: 'base',
      }
      await this.#write(base, incoming.bytes(), () => source.estimateBytes())
      run.base = base
      tell('INFO', 'Stored a full copy of the data', { name: objectName(base) })
    } finally {
      ended.abort()
    }
  }

  #write(object: LogObject, bytes: Bytes | Buffer[], estimateBytes: () => Promise<number>): Promise<void> {
    const { signal } = this.#givingUp
    return this.#folder.write(
      objectName(object),
      (target) => pipeline(bytes, compressor(), encrypted, target, { signal }),
      estimateBytes,
    )
  }
}

const isEmpty = ({ after, through }: LogObject | LogPage): boolean => after === through
