// Copies the log of a running cluster to the location of its backups. See docs/architecture/log-archive.md.
import { setMaxListeners } from 'node:events'
import { must } from '../base/assert.ts'
import { delay } from '../base/clock.ts'
import type { Clock } from '../base/clock.ts'
import { LocationTaken, admit } from './admission.ts'
import type { Applicant } from './admission.ts'
import { shortClusterId } from './archive.ts'
import type { Archive } from './archive.ts'
import { IDLE_MS_MAX, writeEnd } from './history.ts'
import { IncomingBackup } from './incoming-backup.ts'
import { LOG_FOLDER, listLog, objectName, periodsOf } from './log-catalog.ts'
import type { LogObject } from './log-catalog.ts'
import { isQuiet, readPages } from './log-page.ts'
import type { LogPage } from './log-page.ts'
import { LogWriter } from './log-writer.ts'
import type { Bytes, LogFile } from './log-writer.ts'
import { NodeWatch } from './node-watch.ts'

/** A busy node keeps applied entries for less than a second. */
const POLL_MS = 100
const RETRY_MS = 1_000
const SEGMENT_MS = 5_000
/** A segment that changes no data is replaced by a longer one up to this size, which is about an hour. */
const QUIET_PAGES_MAX = 1_200
const SEGMENT_BYTES = 8 * 2 ** 20
/** How long entries wait for the files of a segment. */
const EARLY_MS = 2_000
/** How much of the log can wait in memory for a slow archive, and what a page takes besides its bytes. */
const WAITING_BYTES_MAX = 64 * 2 ** 20
const PAGE_BYTES = 1024
/** How often the archive is checked for new backups and missing objects. Less often if listing it takes many requests. */
const CHECK_MS = 60_000
const CHECK_MS_PER_OBJECT = 30
/** How soon a location that another cluster has is tried again, if that may change, and if not. */
const ADMISSION_MS = 5_000
const REFUSAL_MS = 600_000
/** How long a stopping process keeps storing what it has fetched. */
const STOP_MS_MAX = 10_000
/** The pause between bases doubles up to this, so that constant gaps or errors neither fill the archive nor keep a node busy. */
const BASE_PAUSE_MS_MAX = 1_800_000

/** What a request for a page tells the node. */
export interface Position {
  readonly after: number | undefined
  readonly archivedMs: number
  readonly archivedIndex: number | undefined
}

export interface ArchiverDeps extends Omit<Applicant, 'cluster'> {
  readonly archive: Archive
  readonly clock: Clock
  /** The routes of the log in contract/cluster-routes.ts. */
  readonly source: {
    /** With `nodeId`, asks only that node for what it has, even if it has no leader. */
    page(position: Position, nodeId?: string): Promise<Bytes>
    nodeIds(): Promise<readonly string[]>
    base(signal: AbortSignal): Promise<Bytes>
    file(file: LogFile): Promise<Bytes>
    estimateBytes(): Promise<number>
  }
  readonly tell: (level: 'INFO' | 'WARN', message: string, fields: Readonly<Record<string, string>>) => void
  /** The step is repeated afterward. */
  readonly onError: (error: unknown) => void
  readonly signal: AbortSignal
  /** How long to go on after the signal if the nodes are stopping too. */
  readonly lingerMs: number
}

/** Entries without a gap. They can be restored once they have a base. */
interface Run {
  readonly cluster: string
  through: number
  timeMs: number
  base: LogObject | undefined
  stored: LogObject | undefined
  /** The pages of `stored`, if the next segment can replace it. */
  quiet?: readonly LogPage[] | undefined
  /** The end of the last page that has changed data. */
  changedThrough?: number
  /** The end of the last early segment. */
  earlyThrough?: number
}

interface Item {
  readonly page: LogPage
  readonly run: Run
}

export class LogArchiver {
  readonly #deps: ArchiverDeps
  readonly #folder: Archive
  readonly #writer: LogWriter
  readonly #waiting: Item[] = []
  /** The next segment, until its files have been copied. Between two attempts, its items are waiting again. */
  #copying: { readonly run: Run; readonly items: readonly Item[]; readonly sinceMs: number } | undefined
  readonly #stopping = new AbortController()
  readonly #givingUp = new AbortController()
  #waitingBytes = 0
  #run: Run | undefined
  /** The latest time that can be restored. Never 0, which means that nothing is archiving. */
  #archivedMs = 1
  #admitted: string | undefined
  #idleMs = SEGMENT_MS
  #newestBackup: string | undefined
  #basePauseMs = RETRY_MS
  /** Monotonic times. */
  #segmentAtMs = 0
  #idleAtMs = 0
  #earlyAtMs = 0
  #admitAtMs = 0
  #checkAtMs = 0
  #listAtMs = 0
  #baseAtMs = 0

  constructor(deps: ArchiverDeps) {
    this.#deps = deps
    this.#folder = deps.archive.folder(LOG_FOLDER)
    this.#writer = new LogWriter({
      folder: this.#folder,
      read: (file) => deps.source.file(file),
      onGone: ({ index }) =>
        deps.tell('WARN', 'A file was rejected, deleted or damaged before it was archived', { entry: String(index) }),
      signal: this.#givingUp.signal,
    })
  }

  /** Resolves after the signal has aborted. What was fetched is stored first, because the nodes may no longer have it. */
  async run(): Promise<void> {
    const { archive, clock, onError, source } = this.#deps
    const { signal } = this.#stopping
    for (const one of [signal, this.#givingUp.signal]) setMaxListeners(0, one)
    signal.addEventListener('abort', () => clock.after(STOP_MS_MAX, () => this.#givingUp.abort(), { unref: true }))
    const nodes = new NodeWatch({ clock, signal, nodeIds: () => source.nodeIds(), ask: (id) => this.#fetchFrom(id) })
    const steps = [
      () => this.#fetch(nodes),
      () => this.#storeSegment(),
      () => this.#storeEarly(),
      () => this.#storeBaseIfDue(),
    ]
    const [haveNodesStopped] = await Promise.all([
      nodes.outlast(this.#deps.signal, this.#deps.lingerMs).finally(() => this.#stopping.abort()),
      ...steps.map((step) => this.#repeat(step)),
    ])
    try {
      do this.#segmentAtMs = this.#idleAtMs = 0
      while (await this.#storeSegment())
      const last = this.#run?.stored
      if (haveNodesStopped && last && last.cluster === this.#admitted)
        await writeEnd(archive, last.cluster, Math.max(last.timeMs, this.#run?.base?.timeMs ?? 0))
    } catch (error) {
      onError(error)
    }
  }

  /** `step` resolves with true if it has more to do. */
  async #repeat(step: () => Promise<boolean | void>): Promise<void> {
    const { clock, onError } = this.#deps
    const { signal } = this.#stopping
    while (!signal.aborted) {
      try {
        if ((await step()) !== true) await delay(clock, POLL_MS, signal)
      } catch (error) {
        if (!signal.aborted) onError(error)
        await delay(clock, RETRY_MS, signal).catch(() => {})
      }
    }
  }

  #position(): Position {
    const run = this.#run
    const stored = run?.base && run.stored
    // Without new changes, the archive is as recent as the last answer.
    if (stored) this.#archivedMs = stored.through >= (run.changedThrough ?? 0) ? run.timeMs : stored.timeMs
    return { after: run?.through, archivedMs: this.#archivedMs, archivedIndex: run?.stored && (stored?.through ?? 0) }
  }

  async #page(position: Position, nodeId?: string): Promise<LogPage> {
    return must((await readPages(await this.#deps.source.page(position, nodeId)))[0], 'there is a page')
  }

  async #fetch(nodes: NodeWatch): Promise<boolean> {
    const { tell } = this.#deps
    if (this.#waitingBytes >= WAITING_BYTES_MAX) return false
    const position = this.#position()
    const page = await this.#page(position)
    nodes.noteAnswer()
    const cluster = shortClusterId(page.clusterId)
    const fresh = { cluster, through: page.after, timeMs: 0, base: undefined, stored: undefined }
    let run = this.#run
    if (run?.cluster !== cluster) {
      const last = periodsOf(await listLog(this.#folder, `${cluster}-`), cluster).at(-1)
      this.#run = last ? { ...last.end, base: last.bases.at(-1), stored: last.end } : fresh
      tell('INFO', 'Archiving the log', { cluster, after: String(this.#run.through) })
      return true
    }
    // Another node was faster.
    if (position.after !== run.through) return true
    if (page.after !== run.through) {
      const gap = { after: String(run.through), through: String(page.after) }
      tell('WARN', 'The archive has a gap, because the node no longer has these entries', gap)
      run = this.#run = fresh
    }
    this.#accept(run, page)
    return page.stateHash === null
  }

  /** Tells a node how far the archive is, and takes its entries if they are the next ones. The others may have stopped. */
  async #fetchFrom(nodeId: string): Promise<LogPage['ending']> {
    const canTake = this.#waitingBytes < WAITING_BYTES_MAX
    const position = this.#position()
    const page = await this.#page({ ...position, after: canTake ? position.after : undefined }, nodeId)
    const run = this.#run
    if (run?.cluster === shortClusterId(page.clusterId) && page.after === run.through && !isEmpty(page))
      this.#accept(run, page)
    // A new value, so that it also counts while a segment is being stored.
    if (page.ending === 'stopping') this.#segmentAtMs = this.#idleAtMs = this.#deps.clock.monotonicMs()
    return page.ending
  }

  #accept(run: Run, page: LogPage): void {
    run.through = page.through
    if (!isQuiet(page)) run.changedThrough = page.through
    run.timeMs = Math.max(run.timeMs, page.timeMs)
    const previous = this.#waiting.at(-1)
    // An empty page only has a time, so the next one replaces it.
    if (previous?.run === run && isEmpty(previous.page)) this.#forget(this.#waiting.splice(-1))
    this.#waiting.push({ page: { ...page, timeMs: run.timeMs }, run })
    this.#waitingBytes += page.bytes.length + PAGE_BYTES
  }

  #forget(items: readonly Item[]): void {
    for (const { page } of items) this.#waitingBytes -= page.bytes.length + PAGE_BYTES
  }

  async #storeSegment(): Promise<boolean> {
    const [next] = this.#waiting
    if (next === undefined || !(await this.#isAdmitted(next.run.cluster))) return false
    const first = must(this.#waiting[0], 'only this method takes the last page')
    const [nowMs, dueMs] = [this.#deps.clock.monotonicMs(), this.#segmentAtMs]
    if (first.run.cluster !== this.#admitted || (nowMs < this.#segmentAtMs && this.#waitingBytes < SEGMENT_BYTES))
      return false
    const { run } = first
    const isIdle = this.#run === run && run.stored !== undefined && run.stored.through >= (run.changedThrough ?? 0)
    if (isIdle && nowMs < this.#idleAtMs) return false
    const items = this.#waiting.splice(0, fitting(this.#waiting).length)
    const isAll = this.#waiting.length === 0
    const replaced = isIdle ? run.quiet : undefined
    const pages = [...(replaced?.filter((page) => !isEmpty(page)) ?? []), ...items.map(({ page }) => page)]
    let segment: LogObject
    try {
      this.#copying = { run, items, sinceMs: this.#copying?.sinceMs ?? nowMs }
      await this.#writer.copyFiles(run.cluster, filesOf(items))
      this.#copying = undefined
      segment = await this.#writer.writePages(run.cluster, 'log', pages)
    } catch (error) {
      this.#waiting.unshift(...items)
      this.#copying &&= { ...this.#copying, items: [] }
      throw error
    }
    this.#forget(items)
    const previous = run.stored
    run.stored = segment
    run.quiet = isIdle && pages.length < QUIET_PAGES_MAX ? pages : undefined
    if (isAll && !isIdle && this.#segmentAtMs === dueMs) this.#segmentAtMs = nowMs + SEGMENT_MS
    this.#idleMs = isIdle ? Math.min(2 * this.#idleMs, IDLE_MS_MAX) : SEGMENT_MS
    this.#idleAtMs = nowMs + this.#idleMs
    if (previous?.kind === 'log' && (replaced || isEmpty(previous)) && objectName(previous) !== objectName(segment))
      await this.#folder.remove(objectName(previous))
    return true
  }

  /** While a large file holds up the segments, stores their entries and small files anyway, in case everything is lost meanwhile. */
  async #storeEarly(): Promise<boolean> {
    const [copying, nowMs] = [this.#copying, this.#deps.clock.monotonicMs()]
    if (!copying || nowMs < Math.max(copying.sinceMs + EARLY_MS, this.#earlyAtMs)) return false
    const { run } = copying
    const { changedThrough = 0, earlyThrough = 0 } = run
    if (changedThrough <= earlyThrough) return false
    const due = [...copying.items, ...this.#waiting].filter(
      (item) => item.run === run && item.page.through > earlyThrough,
    )
    const items = fitting(due)
    const small = filesOf(items).filter(({ sizeBytes }) => sizeBytes <= SEGMENT_BYTES)
    await this.#writer.copyFiles(run.cluster, small)
    const pages = items.map(({ page }) => page)
    run.earlyThrough = (await this.#writer.writePages(run.cluster, 'early', pages)).through
    if (items.length === due.length) this.#earlyAtMs = nowMs + EARLY_MS
    return true
  }

  async #isAdmitted(cluster: string): Promise<boolean> {
    const { archive, clock } = this.#deps
    if (this.#admitted === cluster) return true
    if (clock.monotonicMs() < this.#admitAtMs) return false
    try {
      await admit(archive, { ...this.#deps, cluster }, clock.nowMs())
    } catch (error) {
      if (error instanceof LocationTaken)
        this.#admitAtMs = clock.monotonicMs() + (error.isCertain ? REFUSAL_MS : ADMISSION_MS)
      throw error
    }
    this.#admitted = cluster
    return true
  }

  /** Each run needs a base. So does each backup, so that the log before it can be removed later. */
  async #storeBaseIfDue(): Promise<void> {
    const { archive, clock } = this.#deps
    const [run, nowMs] = [this.#run, clock.monotonicMs()]
    if (run?.stored === undefined || run.cluster !== this.#admitted) return
    if (nowMs < this.#baseAtMs || (run.base && nowMs < this.#checkAtMs)) return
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
    const objects = await listLog(this.#folder, `${run.cluster}-`)
    this.#listAtMs = clock.monotonicMs() + objects.length * CHECK_MS_PER_OBJECT
    if (periodsOf(objects, run.cluster).some(({ end }) => end.through >= stored.through)) return
    tell('WARN', 'The archive has a gap, because some of its files are missing', {})
    run.base = undefined
  }

  async #storeBase(run: Run): Promise<void> {
    const { source, tell } = this.#deps
    const { signal } = this.#stopping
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
      await this.#writer.write(base, incoming.bytes(), () => source.estimateBytes())
      run.base = base
      tell('INFO', 'Stored a full copy of the data', { name: objectName(base) })
    } finally {
      ended.abort()
    }
  }
}

/** The first items that can share a segment. */
function fitting(items: readonly Item[]): readonly Item[] {
  let sizeBytes = 0
  const count = items.findIndex(
    ({ page, run }, at) => run !== items[0]?.run || (at > 0 && (sizeBytes += page.bytes.length) > SEGMENT_BYTES),
  )
  return count === -1 ? items : items.slice(0, count)
}

const filesOf = (items: readonly Item[]): LogFile[] => items.flatMap(({ page }) => page.files)

const isEmpty = ({ after, through }: LogObject | LogPage): boolean => after === through
