// What every program does around its writes to a location: it asks whether its cluster may write there, and leaves marks of how far it got.
import { assert } from '../../base/assert.ts'
import type { Clock } from '../../base/clock.ts'
import { BACKUP_KEY, backupKeys } from '../../config/backup-keys.ts'
import type { Span } from '../../contract/backup-stream.ts'
import { ArchiveError, matches } from '../archive.ts'
import type { Archive } from '../archive.ts'
import {
  checkpointOf,
  claim,
  readHistory,
  readMarks,
  withdraw,
  writeMark,
  writeRecord,
  writeSpan,
  writeUnused,
} from '../catalog/history.ts'
import type { History, Position } from '../catalog/history.ts'
import { LOG_FOLDER, objectName } from '../catalog/log-catalog.ts'
import { tailOfLog } from '../catalog/long-log.ts'
import type { Origin } from '../catalog/origins.ts'
import { SilenceTimer } from '../catalog/silence-timer.ts'
import { survey } from '../catalog/survey.ts'
import type { SurveyOptions, View } from '../catalog/survey.ts'
import { SILENCE_MS, WENT_BACK, ancestryOf, describe, hasData, lastSignMs } from '../catalog/timelines.ts'
import type { StoredCluster } from '../catalog/timelines.ts'
import { hasAgeHeader } from '../formats/encryption.ts'
import { attemptsAt } from '../restoring/replacement.ts'
import { unusedCluster, unusedTime } from '../restoring/start-decision.ts'
import type { RestoreSettings } from '../restoring/start-decision.ts'
import { Continuity } from './continuity.ts'
import type { ContinuityDeps } from './continuity.ts'
import { ELSEWHERE, Home } from './home.ts'
import type { HomeDeps } from './home.ts'
import { doubtAbout, judgeApplicant } from './writer-verdict.ts'
import type { Applicant } from './writer-verdict.ts'

/** How soon a cluster that was refused for a lasting reason asks again. */
export const REFUSAL_MS = 120_000

export interface WriterDeps extends ContinuityDeps, HomeDeps {
  readonly clock: Clock
  /** Newest first. */
  readonly origins: () => Promise<readonly Origin[]>
}

/** The cluster must not write to the location. */
export class Refused extends ArchiveError {
  /** Otherwise, another cluster may just have stopped. */
  readonly isLasting: boolean

  constructor(problem: string, isLasting = true) {
    super(problem)
    this.isLasting = isLasting
  }
}

/** The cluster may be a clone, so it must not even change a mark. */
export class Elsewhere extends Refused {}

/** The only evidence of an original is a recent sign of life. A cluster that has moved after a crash left that itself. */
export class RecentlyUsed extends Elsewhere {
  constructor() {
    super(`${ELSEWHERE}. If it has just moved, this ends within a minute`, false)
  }
}

export interface WriterView extends View {
  /** Undefined for a cluster that the location does not know yet. */
  readonly self: StoredCluster | undefined
  /** Why a restore would not continue this cluster, or null. */
  readonly doubt: string | null
}

export class LocationWriter {
  readonly continuity: Continuity
  readonly #home: Home
  readonly #deps: WriterDeps
  readonly #silence: SilenceTimer
  /** The records, claims and addresses at the last admission. */
  #admittedWith: string | undefined
  #origins: readonly Origin[] | undefined

  constructor(deps: WriterDeps) {
    this.#deps = deps
    this.continuity = new Continuity(deps)
    this.#home = new Home(deps)
    this.#silence = new SilenceTimer(deps.clock)
  }

  /**
   * Resolves once the location knows the cluster, and has noted the values that it does not use. With `mayClaim` false, a new cluster is
   * only told whether it could write. Throws Refused, or another ArchiveError.
   */
  async admit(
    settings: RestoreSettings,
    mayClaim = true,
    leastDepth: SurveyOptions['depth'] = 'sample',
  ): Promise<WriterView> {
    const { archive, clock, cluster, owner } = this.#deps
    await this.#requireHome()
    for (let depth = leastDepth; ;) {
      const surveyedAtMs = clock.monotonicMs()
      // A listing can take minutes, which must not count as the silence of another cluster.
      const startedMs = clock.nowMs()
      const view = await survey(archive, { depth, mayBeMissing: true })
      const isRecorded = view.history.records.some((record) => record.cluster === cluster)
      const origins = isRecorded ? [] : (this.#origins ??= await this.#deps.origins())
      const applicant = { cluster, owner, settings, origins }
      const writerVerdict = judgeApplicant(view, applicant, clock.nowMs())
      // A sample is enough to confirm a known writer. The record of a restored cluster only says how far the others have got. Any other
      // new record, and the refusal of a writer, need the whole log.
      const needsMore = writerVerdict.type === 'known' ? writerVerdict.record !== null : mayClaim
      const needed = writerVerdict.type !== 'refused' && writerVerdict.record?.parent ? 'ends' : 'outline'
      if (needsMore && view.sampled.length > 0 && depth !== needed) {
        depth = needed
        continue
      }
      if (writerVerdict.type !== 'known') this.#admittedWith = undefined
      if (writerVerdict.type === 'refused') throw new Refused(writerVerdict.problem)
      if (writerVerdict.type === 'claim') {
        this.#requireSilence(writerVerdict.rivals, surveyedAtMs, startedMs)
        if (!mayClaim) return { ...view, self: undefined, doubt: null }
        assert(view.sampled.length === 0 || depth === 'ends', 'a claim knows the end of every log')
        await claim(archive, view.history, writerVerdict.record)
      } else if (writerVerdict.record !== null) await writeRecord(archive, writerVerdict.record)
      else return this.#stand(view, applicant)
      depth = leastDepth
    }
  }

  /** Throws Refused if the cluster may be a clone, or lacks entries that it has stored. admit() includes this. */
  async requireContinuity(view: View): Promise<View> {
    await this.#requireHome()
    await this.#requireEntries(view)
    return view
  }

  /** Stores the new addresses of a cluster that has moved. Resolves with false if it may be a clone, or needs a leader first. */
  async noteMove(): Promise<boolean> {
    if (!(await this.#home.isElsewhere())) return true
    if (this.#deps.hosts?.()?.hasHadLeader !== true || (await this.#refusalAsClone()) !== null) return false
    await this.#home.update()
    return true
  }

  /** A cluster at other addresses has moved, unless the location shows that the original has continued. */
  async #refusalAsClone(): Promise<Elsewhere | null> {
    if (!(await this.#home.isElsewhere())) return null
    const { archive, clock, cluster } = this.#deps
    const startedMs = clock.nowMs()
    const view = await survey(archive, { depth: 'sample', mayBeMissing: true })
    const self = view.clusters.find((one) => one.cluster === cluster)
    if (self === undefined) return null
    const verdict = await this.continuity.peek(view, self)
    if (verdict !== 'continues') return new Elsewhere(ELSEWHERE, verdict === 'undone')
    // Recent activity in the location indicates a running original, unless this process was admitted earlier and caused it.
    const isInUse = this.#admittedWith === undefined && startedMs < (lastSignMs(self) ?? -Infinity) + SILENCE_MS
    // Another member may have noted the move during the survey.
    return isInUse && (await this.#home.isElsewhere()) ? new RecentlyUsed() : null
  }

  async #requireHome(): Promise<void> {
    const refusal = await this.#refusalAsClone()
    if (refusal === null) return
    this.#admittedWith = undefined
    throw refusal
  }

  async #requireEntries(view: View): Promise<void> {
    if (!(await this.continuity.check(view))) {
      this.#admittedWith = undefined
      throw new Refused(WENT_BACK)
    }
    // A single backup into a directory leaves no other files there.
    if (view.clusters.some(({ cluster }) => cluster === this.#deps.cluster)) await this.#home.update()
  }

  async #stand(view: View, applicant: Applicant): Promise<WriterView> {
    await this.#requireEntries(view)
    const noted = await this.#noteUnused(view.history, applicant.settings)
    this.#admittedWith = this.continuity.verdict === 'behind' ? undefined : this.#admissionsIn(view.history)
    const found = view.clusters.find(({ cluster }) => cluster === applicant.cluster)
    return {
      ...view,
      self: found && { ...found, undone: [] },
      doubt: doubtAbout({ ...view, history: noted }, applicant),
    }
  }

  /** Like admit(), but lists no data, and resolves with undefined, as long as no other cluster has come and no member has moved. */
  async confirm(settings: RestoreSettings): Promise<WriterView | undefined> {
    if (this.#admittedWith === undefined) return this.admit(settings)
    const history = await readHistory(this.#deps.archive)
    if (this.#admissionsIn(history) !== this.#admittedWith || (await this.continuity.isContradictedBy(history)))
      return this.admit(settings)
    await this.#noteUnused(history, settings)
    return undefined
  }

  #admissionsIn({ claims, filed, undone }: History): string {
    return JSON.stringify([claims, filed.toSorted(), undone, this.#deps.hosts?.()?.members.map(String).sort()])
  }

  /** A command that runs once cannot watch, so it trusts the clocks. No data depends on that: the record says what it replaces. */
  #requireSilence(rivals: readonly StoredCluster[], surveyedAtMs: number, startedMs: number): void {
    const living = rivals.find((one) => startedMs < (lastSignMs(one) ?? -Infinity) + SILENCE_MS)
    if (living === undefined || this.#silence.silentMs(rivals, surveyedAtMs) >= SILENCE_MS) return
    throw new Refused(`the cluster ${describe(living)} is still using the location, so nothing is stored there`, false)
  }

  async #noteUnused(history: History, settings: RestoreSettings): Promise<History> {
    const { archive, cluster } = this.#deps
    const missing = unusedValues(history, cluster, settings)
      .filter((value) => !history.unused.some((note) => note.cluster === cluster && note.value === value))
      .map((value) => ({ cluster, value }))
    for (const note of missing) await writeUnused(archive, note)
    return { ...history, unused: [...history.unused, ...missing] }
  }

  /** Call this after the location has got everything up to `position`, so that a restore notices if that disappears. */
  async noteStored({ through, timeMs }: Position, span?: Span): Promise<void> {
    const { archive, cluster } = this.#deps
    await writeSpan(archive, cluster, span)
    const earlier = (await readMarks(archive, cluster)).filter(({ kind }) => kind === 'stored')
    if (earlier.some((mark) => mark.through > through)) return
    await writeMark(archive, { cluster, kind: 'stored', through, timeMs }, earlier)
  }
}

/** Resolves with whether there were any. Only for a node of `cluster`, because its other programs keep running during a replacement. */
export async function withdrawAttempts(
  archive: Archive,
  { clusters, history }: View,
  cluster: string,
): Promise<boolean> {
  const attempts = attemptsAt(clusters, cluster)
  for (const attempt of attempts) await withdraw(archive, history, attempt.cluster)
  return attempts.length > 0
}

/** The restore settings of a running cluster that no restore of its timeline has used. */
export function unusedValues(
  { records }: History,
  cluster: string,
  { restore, restoreCluster }: RestoreSettings,
): string[] {
  const values: string[] = []
  if (typeof restore === 'number' && !records.some(({ askedMs }) => askedMs === restore))
    values.push(unusedTime(restore))
  const isSettled = restoreCluster === null || matches({ cluster }, restoreCluster)
  const ancestry = ancestryOf(records, cluster)
  const wasChosen = records.some((one) => one.chosen === restoreCluster && ancestry.includes(one.cluster))
  if (!isSettled && !wasChosen) values.push(unusedCluster(restoreCluster))
  return values
}

/** Throws Refused if the newest data of the cluster's timeline is encrypted, and this process has no key. */
export async function requireKey(archive: Archive, { clusters, sampled }: View, cluster: string): Promise<void> {
  if ((await backupKeys()).length > 0) return
  const ancestry = ancestryOf(clusters, cluster)
  const inTimeline = ancestry.flatMap((name) => clusters.filter((one) => one.cluster === name))
  const last = [...inTimeline, ...clusters].find((one) => hasData(one) || sampled.includes(one.cluster))
  if (last === undefined) return
  const folder = archive.folder(LOG_FOLDER)
  // An idle archiver keeps replacing its last segment, but the one before it and base backups stay.
  const tail = sampled.includes(last.cluster) ? await tailOfLog(folder, last.cluster, checkpointOf(last.marks)) : []
  const [newest] = [
    ...last.backups.slice(-1).map(({ name, timeMs }) => ({ name, timeMs, folder: archive })),
    ...[last.objects.findLast(({ kind }) => kind === 'base'), tail.at(-2) ?? tail[0]].flatMap((object) =>
      object ? { name: objectName(object), timeMs: object.timeMs, folder } : [],
    ),
  ].sort((a, b) => b.timeMs - a.timeMs)
  if (newest === undefined || !(await hasAgeHeader(await newest.folder.read(newest.name)))) return
  throw new Refused(
    `${newest.name} is encrypted, but this program has no key, so nothing is stored there. Set ${BACKUP_KEY}_FILE, or choose another location for plain data`,
  )
}
