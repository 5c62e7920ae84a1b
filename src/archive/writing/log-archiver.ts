// Copies the log of a running cluster to the location of its backups. See docs/architecture/log-archive.md.
import { setMaxListeners } from 'node:events'
import { must } from '../../base/assert.ts'
import { delay } from '../../base/clock.ts'
import { InsiError, messageOf } from '../../base/errors.ts'
import { NO_BASE_YET } from '../../contract/cluster-view.ts'
import { wallTimeOf } from '../catalog/excess-marks.ts'
import { contradicts, spanAt } from '../formats/spans.ts'
import type { Span } from '../../contract/backup-stream.ts'
import { backupKeys } from '../../config/backup-keys.ts'
import { isDenied, isMissingObject, shortClusterId } from '../archive.ts'
import type { Archive } from '../archive.ts'
import { checkpointOf, readMarks, writeEnd } from '../catalog/history.ts'
import { LOG_FOLDER, listLog, objectName, periodsOf } from '../catalog/log-catalog.ts'
import type { LogObject } from '../catalog/log-catalog.ts'
import { sampleLog, tailOfLog } from '../catalog/long-log.ts'
import { manifestOf } from '../catalog/survey.ts'
import { IDLE_MS_MAX } from '../catalog/timelines.ts'
import { hasAgeHeader } from '../formats/encryption.ts'
import { IncomingBackup } from '../formats/incoming-backup.ts'
import { isQuiet, readPages } from '../formats/log-page.ts'
import type { LogPage } from '../formats/log-page.ts'
import type { RestoreSettings } from '../restoring/start-decision.ts'
import { lastSpan } from './continuity.ts'
import type { Applied } from './continuity.ts'
import { ExcessRecorder } from './excess-recorder.ts'
import type { WriterDeps } from './location-writer.ts'
import { LogWriter } from './log-writer.ts'
import type { Bytes, LogFile } from './log-writer.ts'
import { NodeWatch } from './node-watch.ts'
import type { NodeAnswer } from './node-watch.ts'
import { WriterLease } from './writer-lease.ts'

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
const LIST_MS_PER_OBJECT = 30
/** A mark follows each check, but waits no longer than this for a slow listing or base. */
const MARK_MS_MAX = 90_000
/** An error is reported to the nodes once it has lasted so long. */
const FAILING_MS = 5_000
/** How long a stopping process keeps storing what it has fetched. */
const STOP_MS_MAX = 10_000
/** The pause between bases doubles up to this, so that constant gaps or errors neither fill the archive nor keep a node busy. */
const BASE_PAUSE_MS_MAX = 1_800_000

/** What a request for a page tells the node. */
export interface Position {
  readonly after: number | undefined
  readonly archivedMs: number
  readonly archivedIndex: number | undefined
  /** The cluster that the other fields are about. */
  readonly archivedCluster: string | undefined
  /** Why the archive does not get further, or a restore would not use it. */
  readonly problem: string | undefined
}

export interface ArchiverDeps extends Omit<WriterDeps, 'applied' | 'cluster' | 'hosts'> {
  /** The routes of the log in contract/cluster-routes.ts. */
  readonly source: {
    /** With `nodeId`, asks only that node for what it has, even if it has no leader. With `wait`, the node may wait for new entries until that aborts. */
    page(position: Position, nodeId?: string, wait?: AbortSignal): Promise<Bytes>
    nodeIds(): Promise<readonly string[]>
    base(signal: AbortSignal): Promise<Bytes>
    file(file: LogFile): Promise<Bytes>
    estimateBytes(): Promise<number>
  }
  readonly tell: (level: 'INFO' | 'WARN', message: string, fields: Readonly<Record<string, string>>) => void
  /** The step is repeated afterward. */
  readonly onError: (error: unknown) => void
  readonly signal: AbortSignal
  /** How long to go on after the signal while nodes are running and no other archiver has taken over. */
  readonly lingerMs: number
}

/** Entries without a gap. They can be restored once they have a base. */
interface Run {
  readonly cluster: string
  readonly lease: WriterLease
  through: number
  timeMs: number
  base: LogObject | undefined
  /** It continues a long log, whose base has not been looked for yet. */
  isUnchecked?: boolean
  /** Why the last search for that base has failed. */
  checkProblem?: string
  /** The keys that `base` is known to work with. */
  keys?: string
  stored: LogObject | undefined
  /** The spans of the last entry that was fetched, and of the last one in `stored`. */
  span?: Span | undefined
  storedSpan?: Span | undefined
  /** The entry of the archive that it continues, until it has a base that it can trust. */
  joint?: number | undefined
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
  /** The last entry of each node that has said that it stops. Infinite if it had more than it has sent. */
  readonly #stoppedAt = new Map<string, number>()
  #waitingBytes = 0
  #run: Run | undefined
  #excesses: ExcessRecorder | undefined
  /** The latest time that can be restored. Never 0, which means that nothing is archiving. */
  #archivedMs = 1
  #settings: RestoreSettings = { restore: null, restoreCluster: null }
  /** The last answer of a node that knows where the members are. */
  #nodePage: Pick<LogPage, 'clusterId' | 'hosts'> | undefined
  #failure: { readonly problem: string; readonly sinceMs: number } | undefined
  #idleMs = SEGMENT_MS
  #newestBackup: string | undefined
  #basePauseMs = RETRY_MS
  /** The last entry that a mark in the location says is stored. */
  #markedThrough = 0
  /** The monotonic times before which each kind of work is not done. */
  readonly #dueMs = {
    segment: 0,
    idleSegment: 0,
    earlySegment: 0,
    base: 0,
    newBackupCheck: 0,
    lostObjectCheck: 0,
    mark: 0,
  }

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
      () => this.#fetch(),
      () => this.#noteOutcome(this.#storeSegment()),
      () => this.#storeEarly(),
      () => this.#storeBaseIfDue(),
      () => this.#markIfDue(),
    ]
    const [haveNodesStopped] = await Promise.all([
      nodes.outlast(this.#deps.signal, this.#deps.lingerMs).finally(() => this.#stopping.abort()),
      ...steps.map((step) => this.#repeat(step)),
    ])
    try {
      do this.#dueMs.segment = this.#dueMs.idleSegment = 0
      while (await this.#storeSegment())
      const run = this.#run
      if (run?.stored === undefined || !run.lease.isGranted) return
      await this.#mark(run)
      const timeMs = Math.max(run.stored.timeMs, run.base?.namedMs ?? run.base?.timeMs ?? 0)
      // A restore takes this mark as proof that no write is missing.
      if (haveNodesStopped && run.stored.through >= Math.max(...this.#stoppedAt.values()))
        await writeEnd(archive, run.cluster, timeMs)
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

  async #noteOutcome(storing: Promise<boolean>): Promise<boolean> {
    try {
      const hasMore = await storing
      this.#failure = undefined
      return hasMore
    } catch (error) {
      const sinceMs = this.#failure?.sinceMs ?? this.#deps.clock.monotonicMs()
      this.#failure = { problem: `the archiver cannot store the log: ${messageOf(error)}`, sinceMs }
      throw error
    }
  }

  #position(): Position {
    const run = this.#run
    const base = run && trustedBase(run)
    const stored = base || run?.isUnchecked ? run?.stored : undefined
    const isGranted = run?.lease.isGranted === true
    // Without new changes, the archive is as recent as the last answer.
    if (stored) this.#archivedMs = isGranted && areChangesStored(run) ? run.timeMs : stored.timeMs
    const isFailing = this.#deps.clock.monotonicMs() >= (this.#failure?.sinceMs ?? Infinity) + FAILING_MS
    const failure = isFailing ? this.#failure?.problem : undefined
    const lack = isGranted && !base ? NO_BASE_YET : undefined
    return {
      after: run?.lease.isUndone ? undefined : run?.through,
      archivedMs: this.#archivedMs,
      // The nodes drop entries that are reported here, so their base must be known.
      archivedIndex: isGranted ? ((base && stored?.through) ?? 0) : undefined,
      archivedCluster: run?.cluster,
      problem: run?.lease.problem ?? failure ?? (run?.isUnchecked ? run.checkProblem : lack),
    }
  }

  async #page(position: Position, nodeId?: string): Promise<LogPage> {
    // A signal that lives as long as the process would keep memory for every request.
    const wait = this.#mayWait(position) ? new AbortController() : undefined
    const endWait = (): void => wait?.abort()
    this.#stopping.signal.addEventListener('abort', endWait)
    try {
      return must((await readPages(await this.#deps.source.page(position, nodeId, wait?.signal)))[0], 'there is a page')
    } finally {
      this.#stopping.signal.removeEventListener('abort', endWait)
    }
  }

  /** Only while all is stored and well. Otherwise, the nodes need the next report soon, and a lost cluster must be noticed soon. */
  #mayWait({ after, archivedIndex, problem }: Position): boolean {
    const isWell = after !== undefined && Boolean(archivedIndex) && problem === undefined
    return isWell && this.#run !== undefined && areChangesStored(this.#run) && !this.#deps.signal.aborted
  }

  async #fetch(): Promise<boolean> {
    const { tell } = this.#deps
    if (this.#run?.lease.isUndone) this.#forget(this.#waiting.splice(0))
    if (this.#waitingBytes >= WAITING_BYTES_MAX) return false
    const position = this.#position()
    const page = await this.#page(position).catch((error: unknown) => {
      // The cluster may be lost, and a restore must find all that was fetched.
      this.#hurry()
      throw error
    })
    const cluster = shortClusterId(page.clusterId)
    let run = this.#run
    const lease = run?.cluster === cluster ? run.lease : this.#leaseFor(page)
    const fresh = { cluster, lease, through: page.after, timeMs: 0, base: undefined, stored: undefined }
    if (run?.cluster !== cluster) {
      const last = await findLogEnd(this.#deps.archive, cluster)
      this.#run = last ? { ...last.end, lease, base: last.base, stored: last.end, isUnchecked: !last.base } : fresh
      if (page.spans) this.#run.joint = last?.end.through
      this.#archivedMs = 1
      this.#dueMs.base = this.#markedThrough = 0
      this.#dueMs.mark = this.#deps.clock.monotonicMs() + MARK_MS_MAX
      tell('INFO', 'Archiving the log', { cluster, after: String(this.#run.through) })
      return true
    }
    if (lease.isUndone) {
      // The disks that have the archived entries may come back.
      if (await lease.renew(this.#settings)) this.#run = undefined
      return false
    }
    if (hasGoneBack(run, page, page.after < (position.after ?? 0))) return true
    // Another node was faster.
    if (position.after !== run.through) return true
    if (page.after !== run.through) {
      await this.#fetchFromAny(run)
      if (position.after !== run.through || lease.isUndone) return true
      const gap = { after: String(run.through), through: String(page.after) }
      tell('WARN', 'The archive has a gap, because the node no longer has these entries', gap)
      run = this.#run = fresh
      // Other programs only find the segments after a gap by a mark.
      this.#dueMs.mark = 0
    }
    this.#accept(run, page)
    return page.stateHash === null
  }

  #leaseFor(first: LogPage): WriterLease {
    let known = first
    const applied = async (wanted: number): Promise<Applied> => {
      // The entries of a cluster that has lost its quorum must be stored without delay.
      const mustAsk = lease.isUndone || (known.through < wanted && !lease.isGranted)
      const page = mustAsk ? await this.#page({ ...this.#position(), after: undefined }).catch(() => null) : null
      if (page?.clusterId === first.clusterId) known = page
      const run = this.#run?.lease === lease && lease.isGranted ? this.#run : undefined
      const spans = [...(known.spans ?? []), run?.storedSpan ?? [], run?.span ?? []].flat()
      return { through: Math.max(known.through, run?.through ?? 0), spans, isCurrent: known === page }
    }
    const hosts = () => (this.#nodePage?.clusterId === first.clusterId ? this.#nodePage : first).hosts
    const cluster = shortClusterId(first.clusterId)
    const lease = new WriterLease({ ...this.#deps, cluster, applied, hosts }, this.#deps.tell)
    return lease
  }

  /** Another node may still have the entries that one lacks. The node that sends a base keeps them. Resolves when one has sent some. */
  async #fetchFromAny(run: Run): Promise<void> {
    const { through } = run
    const fetch = async (nodeId: string): Promise<void> => {
      await this.#fetchFrom(nodeId)
      if (run.through === through) throw new Error('the node does not have the entries')
    }
    await Promise.any((await this.#deps.source.nodeIds().catch(() => [])).map(fetch)).catch(() => {})
  }

  /** Tells a node how far the archive is, and takes its entries if they are the next ones. The others may have stopped. */
  async #fetchFrom(nodeId: string): Promise<NodeAnswer> {
    const canTake = this.#waitingBytes < WAITING_BYTES_MAX
    const position = this.#position()
    const page = await this.#page({ ...position, after: canTake ? position.after : undefined }, nodeId)
    const run = this.#run
    if (
      run?.cluster === shortClusterId(page.clusterId) &&
      !hasGoneBack(run, page) &&
      page.after === run.through &&
      !isEmpty(page)
    )
      this.#accept(run, page)
    this.#settings = page.node ?? this.#settings
    if (page.hosts?.hasHadLeader === true) this.#nodePage = page
    if (page.ending === 'stopping') {
      this.#stoppedAt.set(nodeId, page.stateHash === null ? Infinity : page.through)
      this.#hurry()
      return 'stopping'
    }
    return (page.node?.archivedThrough ?? 0) > (this.#run?.stored?.through ?? 0) ? 'relieved' : 'running'
  }

  /** A new value, so that it also counts while a segment is being stored. */
  #hurry(): void {
    this.#dueMs.segment = this.#dueMs.idleSegment = this.#deps.clock.monotonicMs()
  }

  #accept(run: Run, page: LogPage): void {
    run.through = page.through
    const span = spanAt(page.spans, page.through) ?? run.span
    // Another history can begin here, and a backup or a stopping node may have stored more of the old one than this run has.
    if (span && run.span && span.from > page.after) run.lease.expire()
    run.span = span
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
    const run = this.#waiting[0]?.run
    if (run === undefined || run.lease.isUndone) return false
    if (!(await run.lease.renew(this.#settings))) {
      // The pages of a cluster that was replaced must not hold up those of its successor.
      const others = this.#waiting.findIndex((item) => item.run.cluster !== run.cluster)
      this.#forget(this.#waiting.splice(0, Math.max(0, others)))
      return others > 0
    }
    if (run.joint !== undefined) await run.lease.writer.continuity.noteJoint(run.joint)
    const nowMs = this.#deps.clock.monotonicMs()
    const dueMs = this.#dueMs.segment
    if (this.#waiting[0]?.run !== run || (nowMs < dueMs && this.#waitingBytes < SEGMENT_BYTES)) return false
    const isIdle = this.#run === run && areChangesStored(run)
    if (isIdle && nowMs < this.#dueMs.idleSegment) return false
    const items = this.#waiting.splice(0, fitting(this.#waiting).length)
    const isAll = this.#waiting.length === 0
    const replaced = isIdle ? run.quiet : undefined
    const pages = [...(replaced?.filter((page) => !isEmpty(page)) ?? []), ...items.map(({ page }) => page)]
    let segment: LogObject
    try {
      this.#copying = { run, items, sinceMs: this.#copying?.sinceMs ?? nowMs }
      await this.#writer.copyFiles(run.cluster, filesOf(items))
      this.#copying = undefined
      if (this.#excesses?.cluster !== run.cluster)
        this.#excesses = new ExcessRecorder(this.#deps.archive, run.cluster, run.stored)
      await this.#excesses.note(pages)
      segment = await this.#writer.writePages(run.cluster, 'log', pages)
    } catch (error) {
      this.#waiting.unshift(...items)
      this.#copying &&= { ...this.#copying, items: [] }
      throw error
    }
    this.#forget(items)
    const previous = run.stored
    run.stored = segment
    run.storedSpan = spanAt(pages.at(-1)?.spans, segment.through)
    run.quiet = isIdle && pages.length < QUIET_PAGES_MAX ? pages : undefined
    if (isAll && !isIdle && this.#dueMs.segment === dueMs) this.#dueMs.segment = nowMs + SEGMENT_MS
    this.#idleMs = isIdle ? Math.min(2 * this.#idleMs, IDLE_MS_MAX) : SEGMENT_MS
    this.#dueMs.idleSegment = nowMs + this.#idleMs
    if (previous?.kind === 'log' && (replaced || isEmpty(previous)) && objectName(previous) !== objectName(segment))
      await this.#folder.remove(objectName(previous))
    return true
  }

  /** While a large file holds up the segments, stores their entries and small files anyway, in case everything is lost meanwhile. */
  async #storeEarly(): Promise<boolean> {
    const copying = this.#copying
    const nowMs = this.#deps.clock.monotonicMs()
    if (!copying || nowMs < Math.max(copying.sinceMs + EARLY_MS, this.#dueMs.earlySegment)) return false
    const { run } = copying
    if (!run.lease.isGranted) return false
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
    if (items.length === due.length) this.#dueMs.earlySegment = nowMs + EARLY_MS
    return true
  }

  /** Each run needs a base. So does each backup, so that the log before it can be removed later. */
  async #storeBaseIfDue(): Promise<void> {
    const { archive, clock } = this.#deps
    const run = this.#run
    const nowMs = clock.monotonicMs()
    if (run?.stored === undefined || !run.lease.isGranted) return
    if (run.isUnchecked) await this.#checkBase(run, run.stored)
    await this.#forgetUnreadableBase(run)
    run.base = trustedBase(run)
    if (run.base) run.joint = undefined
    if (nowMs < this.#dueMs.base || (run.base && nowMs < this.#dueMs.newBackupCheck)) return
    if (run.base && nowMs >= this.#dueMs.lostObjectCheck) await this.#checkBase(run, run.stored)
    const backup = (await archive.list()).findLast(({ cluster }) => cluster === run.cluster)
    const isNew = backup !== undefined && backup.name !== this.#newestBackup
    if (
      run.base === undefined ||
      (isNew && Date.parse(backup.createdAt) > wallTimeOf(this.#excesses?.marks, run.base))
    ) {
      const isRoutine = run.base !== undefined
      const isFrequent = nowMs - this.#dueMs.base < BASE_PAUSE_MS_MAX
      this.#basePauseMs = isFrequent ? Math.min(2 * this.#basePauseMs, BASE_PAUSE_MS_MAX) : RETRY_MS
      await this.#storeBase(run).finally(() => (this.#dueMs.base = clock.monotonicMs() + this.#basePauseMs))
      if (isRoutine) {
        this.#dueMs.base = 0
        this.#basePauseMs = RETRY_MS
      }
    }
    this.#newestBackup = backup?.name
    this.#dueMs.newBackupCheck = nowMs + CHECK_MS
    this.#dueMs.mark = 0
  }

  async #markIfDue(): Promise<void> {
    const run = this.#run
    const nowMs = this.#deps.clock.monotonicMs()
    if (run?.stored === undefined || !run.lease.isGranted || nowMs < this.#dueMs.mark) return
    this.#dueMs.mark = nowMs + MARK_MS_MAX
    // The next archiver looks for the end of the log near the mark, so an idle log gets one too, once an hour.
    if (Math.max(run.changedThrough ?? 0, run.stored.after) > this.#markedThrough) await this.#mark(run)
  }

  async #mark({ lease, stored, storedSpan }: Run): Promise<void> {
    if (stored === undefined) return
    await lease.writer.noteStored(stored, storedSpan)
    this.#markedThrough = stored.through
  }

  /** A restore must work with the keys of today. */
  async #forgetUnreadableBase(run: Run): Promise<void> {
    const keys = await backupKeys()
    if (run.base === undefined || run.keys === keys.join()) return
    if (run.keys === undefined && (await this.#fits(run.base, keys))) return void (run.keys = keys.join())
    this.#deps.tell('INFO', 'The last full copy of the data was not made with the current keys', {})
    run.base = undefined
    this.#dueMs.base = 0
  }

  async #fits(base: LogObject, keys: readonly string[]): Promise<boolean> {
    if (keys.length === 0) return true
    const read = () => this.#folder.read(objectName(base))
    try {
      if (!(await hasAgeHeader(await read()))) return false
      // Public keys cannot be tried.
      if (keys.some((key) => !key.startsWith('age1'))) await manifestOf(await read())
      return true
    } catch (error) {
      if (error instanceof InsiError || isMissingObject(error)) return false
      throw error
    }
  }

  /** A base is of no use if it, or a segment after it, has been deleted. */
  async #checkBase(run: Run, stored: LogObject): Promise<void> {
    const { clock, tell } = this.#deps
    const { objectCount, self } = await run.lease.review(this.#settings).catch((error: unknown) => {
      run.checkProblem = `the archiver cannot check the archived log: ${messageOf(error)}`
      throw error
    })
    this.#dueMs.lostObjectCheck = clock.monotonicMs() + objectCount * LIST_MS_PER_OBJECT
    const period = self?.periods.findLast(({ end }) => end.through >= stored.through)
    run.isUnchecked = false
    if (period !== undefined) return void (run.base ??= period.bases.at(-1))
    tell('WARN', 'The archive has a gap, because some of its files are missing', {})
    run.base = undefined
  }

  async #storeBase(run: Run): Promise<void> {
    const { source, tell } = this.#deps
    const { signal } = this.#stopping
    const ended = new AbortController()
    try {
      const keys = await backupKeys()
      const { through } = run
      const incoming = await IncomingBackup.begin(await source.base(AbortSignal.any([signal, ended.signal])))
      const { clusterId, createdAt, index } = incoming.manifest
      const isOwn = shortClusterId(clusterId) === run.cluster
      if (isOwn && hasGoneBack(run, { spans: [lastSpan(incoming.manifest)] }, index < through)) return
      const base = {
        cluster: shortClusterId(clusterId),
        after: index,
        through: index,
        timeMs: Date.parse(createdAt),
        kind: 'base',
      }
      await this.#writer.write(base, incoming.bytes(), () => source.estimateBytes())
      run.base = base
      run.joint = undefined
      run.keys = keys.join()
      tell('INFO', 'Stored a full copy of the data', { name: objectName(base) })
    } finally {
      ended.abort()
    }
  }
}

/** Where an archiver continues. A long log is not listed, so its base is unknown. */
export async function findLogEnd(
  archive: Archive,
  cluster: string,
): Promise<{ readonly end: LogObject; readonly base?: LogObject | undefined } | undefined> {
  const folder = archive.folder(LOG_FOLDER)
  const { isAll, objects } = await sampleLog(folder, `${cluster}-`)
  const marks = isAll
    ? []
    : await readMarks(archive, cluster).catch((error: unknown) => (isDenied(error) ? [] : Promise.reject(error)))
  const end = (await tailOfLog(folder, cluster, checkpointOf(marks))).at(-1)
  if (end !== undefined) return { end }
  const last = periodsOf(isAll ? objects : await listLog(folder, `${cluster}-`), cluster).at(-1)
  return last && { end: last.end, base: last.bases.at(-1) }
}

/** Without a proof that both sides of a joint are one history, a restore must not have to cross it. */
const trustedBase = ({ base, joint, lease }: Run): LogObject | undefined =>
  joint === undefined || (base?.through ?? 0) > lease.writer.continuity.doubtedThrough(joint) ? base : undefined

/** Ends the lease if a node's answer shows that the cluster lacks entries of the run. `isShorter` must be confirmed by a quorum. */
function hasGoneBack({ lease, span, through }: Run, { spans }: Pick<LogPage, 'spans'>, isShorter = false): boolean {
  if (!lease.isUndone && (isShorter || (span && contradicts(spans, span)))) lease.noteLacked(through)
  return lease.isUndone
}

/** The first items that can share a segment. */
function fitting(items: readonly Item[]): readonly Item[] {
  let sizeBytes = 0
  const count = items.findIndex(
    ({ page, run }, at) => run !== items[0]?.run || (at > 0 && (sizeBytes += page.bytes.length) > SEGMENT_BYTES),
  )
  return count === -1 ? items : items.slice(0, count)
}

const areChangesStored = ({ changedThrough = 0, stored }: Run): boolean =>
  stored !== undefined && stored.through >= changedThrough

const filesOf = (items: readonly Item[]): LogFile[] => items.flatMap(({ page }) => page.files)

const isEmpty = ({ after, through }: LogObject | LogPage): boolean => after === through
