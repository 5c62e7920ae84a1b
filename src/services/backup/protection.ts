// Says up to when the cluster could be restored, and why not further. The archiver reports that, and without one the node looks itself.
import type { AccessFault, Finding } from '../../archive/writing/location-watch.ts'
import { durationText, timeText } from '../../base/time-text.ts'
import type { Config } from '../../config/config.ts'
import { NO_BASE_YET } from '../../contract/cluster-view.ts'
import type { NodeProblems, Protection } from '../../contract/node-routes.ts'
import type { Parts } from '../parts.ts'
import { regularWork } from '../requests/regular-work.ts'
import type { RegularWork } from '../requests/regular-work.ts'
import type { LogFeed } from './log-feed.ts'

const CHECK_MS = 1_000
/** An archiver asks every node at least every few seconds. It may be restarting for a moment. */
const ABSENT_MS = 15_000
/** After so long without a sign of the archiver, or with such a lag, the node gives signs of life itself. */
const STORING_MS = { silence: 5_000, lag: 15_000 }
const LAG_MS_MAX = 60_000
/** A new cluster needs a moment for its first base backup. Only the status shows that. */
const NEW_CLUSTER_MS = 60_000
const NEVER = 'backup.restore is never, so the cluster would start empty after a loss'
const UNCHECKED =
  'the nodes cannot read the backups, so nothing checks that they could be restored now. Set backup.restore to latest, or set backup.archiveLog'
const ACCESS_CURE = 'Give it access, so that it can store its last writes when it stops.'

export interface ProtectionDeps extends Parts<'clock' | 'log' | 'replicator'> {
  readonly backup: Config['backup']
  readonly logFeed: Pick<LogFeed, 'archivedMs' | 'archiver' | 'isBaseUnknown'>
}

export class ProtectionService {
  /** Logs changes. */
  readonly upkeep: RegularWork
  /** The node's last look at the location. */
  finding: Finding | undefined
  /** What the headers of the newest stored data say. */
  isEncrypted: boolean | undefined
  readonly #deps: ProtectionDeps
  /** When the node was last without a cluster, so that no archiver could reach it. */
  #joinedAtMs: number
  #logged: Omit<Protection, 'restorableUntil'> = { problem: null, warning: null }
  #access: (AccessFault & { readonly text: string; readonly preventsRestore: boolean }) | null = null

  constructor(deps: ProtectionDeps) {
    this.#deps = deps
    this.#joinedAtMs = deps.clock.monotonicMs()
    this.upkeep = regularWork(deps.clock, CHECK_MS, async () => this.#logChange())
  }

  /** Whether the archiver keeps the location up to date. */
  get isArchiverStoring(): boolean {
    const { archiver } = this.#deps.logFeed
    return archiver?.problem === null && this.#silenceMs < STORING_MS.silence && this.#lagMs < STORING_MS.lag
  }

  /** Whether there are backups that neither the node nor an archiver looks at. */
  get isUnchecked(): boolean {
    const { backup, logFeed } = this.#deps
    return backup.location === null && backup.checkedBy !== null && !backup.archiveLog && logFeed.archiver === null
  }

  /** Whether this node could store its last writes itself. */
  get canUseLocation(): boolean {
    return this.#deps.backup.location !== null && this.#access === null
  }

  /** Takes the result of a check of the node's own access. `restores`: this node would restore the cluster. */
  noteAccess(fault: AccessFault | null, restores: boolean): void {
    const { log } = this.#deps
    const before = this.#access
    const access = (this.#access = fault && {
      ...fault,
      text: `cannot ${fault.cannot} the backup location: ${fault.reason}`,
      preventsRestore: restores && fault.cannot !== 'write to',
    })
    if (access?.cannot === before?.cannot) return
    if (access === null) log.info({}, 'this node can use the backup location')
    else log.warn({ reason: access.reason }, `this node cannot ${access.cannot} the backup location`)
  }

  /** The faults that do not prevent a restore. A directory does not have to exist on the machines of the other nodes. */
  problems(): NodeProblems['problems'] {
    const access = this.#access
    if (access === null || access.preventsRestore || access.cannot === 'find') return []
    return [{ check: 'location', text: `it ${access.text}`, since: null, runbook: '', cure: ACCESS_CURE }]
  }

  /** Undefined if this node does not know. */
  get current(): Protection | undefined {
    const { backup, logFeed, replicator } = this.#deps
    const problem = this.#access?.preventsRestore
      ? `${replicator.status().nodeId} ${this.#access.text}`
      : this.#problem()
    if (problem === undefined) return undefined
    const restorableMs = Math.max(logFeed.archivedMs, this.finding?.restorableMs ?? 0)
    const unused = typeof backup.restore === 'number' ? 'backup.restore' : 'backup.restoreCluster'
    const warning = `${unused} was set while the cluster was running, so it will not take effect by itself after a loss`
    return {
      // An archiver that has stored nothing yet reports 1.
      restorableUntil: restorableMs > 1 ? timeText(restorableMs) : null,
      problem: problem ?? (backup.restore === 'never' ? NEVER : null),
      warning: this.finding?.hasUnusedValue === true ? warning : null,
      encrypted: backup.location === null && backup.checkedBy !== null ? null : this.isEncrypted,
    }
  }

  #problem(): string | null | undefined {
    const { backup, logFeed } = this.#deps
    const { archiver } = logFeed
    if (this.isUnchecked) return backup.restore === 'never' ? NEVER : UNCHECKED
    if (archiver !== null && this.#silenceMs < ABSENT_MS) {
      if (archiver.problem !== null) return archiver.problem
      if (logFeed.archivedMs <= 1) return NO_BASE_YET
      if (this.#lagMs < LAG_MS_MAX) return logFeed.isBaseUnknown ? undefined : null
      return `the archive is more than ${durationText(LAG_MS_MAX)} behind`
    }
    if (this.finding?.isRefused === true) return this.finding.problem
    if (archiver === null && !backup.archiveLog) return this.finding?.problem
    return this.#silenceMs < ABSENT_MS
      ? undefined
      : 'the archiver is not running, or cannot reach this node or the location'
  }

  get #silenceMs(): number {
    return this.#deps.clock.monotonicMs() - (this.#deps.logFeed.archiver?.atMs ?? this.#joinedAtMs)
  }

  get #lagMs(): number {
    return (this.#deps.replicator.wallTimeMs ?? 0) - this.#deps.logFeed.archivedMs
  }

  #logChange(): void {
    const { backup, clock, log, logFeed, replicator } = this.#deps
    if (replicator.status().role === 'joining') this.#joinedAtMs = clock.monotonicMs()
    const { problem, restorableUntil, warning } = this.current ?? { ...this.#logged, restorableUntil: null }
    if (warning !== null && warning !== this.#logged.warning) log.warn({}, warning)
    const isNew = clock.monotonicMs() - this.#joinedAtMs < NEW_CLUSTER_MS
    this.#logged = { ...this.#logged, warning }
    const awaitsArchiver = backup.archiveLog && logFeed.archiver === null && this.finding?.isRefused !== true
    if (isNew && (problem === NO_BASE_YET || awaitsArchiver)) return
    // A text can contain a time that keeps changing.
    if (kindOf(problem) !== kindOf(this.#logged.problem)) {
      if (problem === null) log.info({ restorableUntil }, 'the cluster is protected')
      else log.warn({ restorableUntil, reason: problem }, 'the cluster is not protected')
    }
    this.#logged = { problem, warning }
  }
}

const kindOf = (problem: string | null): string | undefined => problem?.replaceAll(/\d/g, '')
