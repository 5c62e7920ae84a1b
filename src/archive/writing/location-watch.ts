// What a running node does at its location while no archiver does it: it gives signs of life, and finds out what a restore would get.
import { messageOf } from '../../base/errors.ts'
import { isDenied } from '../archive.ts'
import { readMarks, removeMarks, writeMark } from '../catalog/history.ts'
import { LOG_FOLDER } from '../catalog/log-catalog.ts'
import { tailOfLog } from '../catalog/long-log.ts'
import { survey } from '../catalog/survey.ts'
import { hasData } from '../catalog/timelines.ts'
import type { StoredCluster } from '../catalog/timelines.ts'
import { recoverableOf } from '../restoring/restore-plan.ts'
import type { RestoreSettings } from '../restoring/start-decision.ts'
import { stopsOf } from './last-writes.ts'
import { Elsewhere, LocationWriter, Refused, unusedValues, withdrawAttempts } from './location-writer.ts'
import type { WriterView, WriterDeps } from './location-writer.ts'
import { doubtAbout } from './writer-verdict.ts'

/** How often a location with a long log is read. In a directory, even a sample can read every name. */
const LONG_LOG_MS = 300_000

export interface Finding {
  /** The latest time that can be restored, or null. */
  readonly restorableMs: number | null
  readonly problem: string | null
  /** The cluster was replaced or went back in time, or the location belongs to another one. */
  readonly isRefused: boolean
  /** backup.restore or backup.restoreCluster has a value that no restore has used. */
  readonly hasUnusedValue: boolean
}

export interface AccessFault {
  /** What the node cannot do. `find`: the directory is missing, or is not the one that the archiver uses. */
  readonly cannot: 'find' | 'read' | 'write to'
  readonly reason: string
}

export class LocationWatch {
  readonly #deps: WriterDeps
  readonly #settings: RestoreSettings
  readonly #writer: LocationWriter
  #admitted: WriterView | undefined
  #surveyAtMs = 0
  #estimate: (Pick<Finding, 'problem' | 'restorableMs'> & { readonly of: StoredCluster }) | undefined

  constructor(deps: WriterDeps, settings: RestoreSettings) {
    this.#deps = deps
    this.#settings = settings
    this.#writer = new LocationWriter(deps)
  }

  /** At the last look, the node lacked stored entries, and no quorum could say whether the cluster has them. */
  get isBehind(): boolean {
    return this.#writer.continuity.verdict === 'behind'
  }

  /** Takes back the mark of the node's last stop. Resolves with false if that may be the mark of its original. */
  async noteStart(nodeId: string): Promise<boolean> {
    const { archive, cluster } = this.#deps
    if (!(await this.#writer.noteMove())) return false
    await removeMarks(archive, stopsOf(await readMarks(archive, cluster), nodeId)).catch(unlessDenied)
    return true
  }

  /** Call this at least every IDLE_MS_MAX. Throws ArchiveError. */
  async look(): Promise<Finding> {
    const { archive, clock, cluster } = this.#deps
    let admitted: WriterView
    try {
      admitted = await this.#stand()
    } catch (error) {
      this.#admitted = undefined
      if (!(error instanceof Refused)) throw error
      // This cluster runs, so its replacement was called off.
      if (
        !(error instanceof Elsewhere) &&
        (await withdrawAttempts(archive, await survey(archive, { depth: 'sample' }), cluster))
      )
        return this.look()
      return { restorableMs: null, problem: messageOf(error), isRefused: error.isLasting, hasUnusedValue: false }
    }
    const { clusters, doubt, history, sampled, self } = admitted
    // A cluster that shares its location without an owner leaves no files there.
    if (history.records.some((record) => record.cluster === cluster)) {
      const earlier = (await readMarks(archive, cluster)).filter(({ kind }) => kind === 'alive')
      await writeMark(archive, { cluster, kind: 'alive', through: 0, timeMs: clock.nowMs() }, earlier).catch(
        unlessDenied,
      )
    }
    // Only the archiver and the verification of backups look for gaps in a long log.
    const isLong = sampled.includes(cluster)
    const remains = self && !isLong ? recoverableOf(clusters, self) : undefined
    // Marks and segments alone cannot be restored.
    const hasCopy = self !== undefined && (isLong ? self.backups.length > 0 || self.periods.length > 0 : hasData(self))
    if (this.#estimate?.of !== self)
      this.#estimate = isLong && hasCopy ? { ...(await this.#checkMark(self)), of: self } : undefined
    const loss = hasCopy ? (remains?.loss ?? this.#estimate?.problem) : 'the location has no backup of this cluster yet'
    return {
      restorableMs: remains?.plan?.reachedMs ?? this.#estimate?.restorableMs ?? null,
      problem: doubt ?? loss ?? null,
      isRefused: false,
      hasUnusedValue: unusedValues(history, cluster, this.#settings).length > 0,
    }
  }

  /** The last mark of a long log only counts if a backup or a segment still reaches it. */
  async #checkMark({ backups, cluster, marks }: StoredCluster): Promise<Pick<Finding, 'problem' | 'restorableMs'>> {
    const mark = marks.findLast(({ kind }) => kind === 'stored')
    const backupMs = backups.at(-1)?.timeMs ?? null
    if (mark === undefined || (backupMs ?? 0) >= mark.timeMs) return { restorableMs: backupMs, problem: null }
    const end = (await tailOfLog(this.#deps.archive.folder(LOG_FOLDER), cluster, mark.through)).at(-1)
    if (end === undefined) return { restorableMs: backupMs, problem: null }
    if (end.through >= mark.through) return { restorableMs: mark.timeMs, problem: null }
    return { restorableMs: backupMs, problem: 'the newest backup or the end of the archived log is missing' }
  }

  async #stand(): Promise<WriterView> {
    const { archive, clock, cluster, owner } = this.#deps
    const settings = this.#settings
    try {
      if (this.#admitted?.self !== undefined && clock.monotonicMs() < this.#surveyAtMs)
        return (this.#admitted = (await this.#writer.confirm(settings)) ?? this.#admitted)
      this.#admitted = await this.#writer.admit(settings, false)
    } catch (error) {
      unlessDenied(error)
      // The node may only read.
      const view = await this.#writer.requireContinuity(await survey(archive, { depth: 'sample' }))
      const self = view.clusters.find((one) => one.cluster === cluster)
      this.#admitted = { ...view, self, doubt: doubtAbout(view, { cluster, owner, settings }) }
    }
    this.#surveyAtMs = clock.monotonicMs() + (this.#admitted.sampled.length > 0 ? LONG_LOG_MS : 0)
    return this.#admitted
  }
}

function unlessDenied(error: unknown): void {
  if (!isDenied(error)) throw error
}
