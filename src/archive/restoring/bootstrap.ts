// Carries out the decisions of start-decision.ts for a node without a cluster, one step at a time.
import type { Clock } from '../../base/clock.ts'
import { isDenied } from '../archive.ts'
import type { Archive } from '../archive.ts'
import { claim, withdraw, writeUnused } from '../catalog/history.ts'
import { LOG_FOLDER } from '../catalog/log-catalog.ts'
import { hasBaseAt, segmentsBetween } from '../catalog/long-log.ts'
import type { Origin } from '../catalog/origins.ts'
import { SilenceTimer } from '../catalog/silence-timer.ts'
import { findTraces, survey } from '../catalog/survey.ts'
import type { SurveyOptions } from '../catalog/survey.ts'
import { furthest, hasData } from '../catalog/timelines.ts'
import { withdrawAttempts } from '../writing/location-writer.ts'
import { recordOf } from '../writing/writer-verdict.ts'
import { futureTime, undoPlanOf } from './replacement.ts'
import type { Replacing } from './replacement.ts'
import { firstObjectOf } from './restore-plan.ts'
import type { Plan } from './restore-plan.ts'
import { NO_EVIDENCE, decideStart } from './start-decision.ts'
import type { Decision, Place, Restore, Situation, RestoreSettings } from './start-decision.ts'

/** How often the whole location is read while the old cluster is being archived. */
const SURVEY_MS = 60_000

export interface BootstrapSettings extends RestoreSettings {
  readonly location: string | null
  readonly restoreFrom: string | null
  readonly owner: string | null
}

/** A restored cluster that does not run yet. */
export interface Staged {
  readonly cluster: string
  readonly origin: Origin
  /** What its data lacks although the plan was complete, or null. */
  readonly loss: string | null
}

export interface BootstrapDeps extends Required<Pick<SurveyOptions, 'indexOf'>> {
  readonly settings: BootstrapSettings
  readonly clock: Clock
  /** After it, nothing is restored or claimed. */
  readonly signal?: AbortSignal
  readonly open: (location: string) => Promise<Archive>
  readonly reports: () => Pick<Situation, 'evidence' | 'objection'>
  /** Replaces the result of any earlier call. */
  readonly stage: (archive: Archive, restore: Restore) => Promise<Staged>
  /** Reads all of the first object of the plan. Rejects if it is damaged. */
  readonly verify: (archive: Archive, plan: Plan) => Promise<void>
}

export type Outcome =
  | Extract<Decision, { readonly type: 'wait' | 'empty' }>
  /** Call step() again. */
  | { readonly type: 'continue' }
  /** The staged cluster can start. */
  | { readonly type: 'adopt'; readonly remarks: readonly string[] }

export async function surveyPlace(
  archive: Archive,
  location: string,
  indexOf?: SurveyOptions['indexOf'],
  extent: Pick<SurveyOptions, 'depth' | 'keepsFiles'> = {},
): Promise<Place> {
  const view = await survey(archive, { ...extent, indexOf })
  return { ...view, location, traces: view.clusters.length === 0 ? await findTraces(archive) : null }
}

export class Bootstrap {
  readonly #deps: BootstrapDeps
  readonly #silence: SilenceTimer
  #staged: (Staged & { readonly restore: Restore; readonly evidence: string }) | null = null
  #verified: string | undefined
  /** The last outcome, if it was to wait for the base backup of the old cluster. */
  #awaited:
    | { readonly outcome: Outcome; readonly folder: Archive; readonly order: string; readonly untilMs: number }
    | undefined

  constructor(deps: BootstrapDeps) {
    this.#deps = deps
    this.#silence = new SilenceTimer(deps.clock)
  }

  /** Call this only while no node has a cluster. Rejects if a location cannot be read, or a restore fails. Can then be repeated. */
  async step(replacing: Replacing | null = null): Promise<Outcome> {
    const { clock, open, signal, stage, verify } = this.#deps
    const order = JSON.stringify(replacing)
    const awaited = this.#awaited
    const isWaiting = replacing !== null && awaited?.order === order && clock.monotonicMs() < awaited.untilMs
    if (isWaiting && !(await hasBaseAt(awaited.folder, replacing.cluster, replacing.heldThrough)))
      return awaited.outcome
    this.#awaited = undefined
    const situation = await this.#look(replacing)
    const { own } = situation
    if (replacing && own && (await withdrawAttempts(await open(own.location), own, replacing.cluster)))
      return { type: 'continue' }
    const decision = decideStart(situation)
    switch (decision.type) {
      case 'wait':
        if (decision.isRoutine && own && replacing?.heldThrough && undoPlanOf(own.clusters, replacing) === null) {
          const folder = (await open(own.location)).folder(LOG_FOLDER)
          this.#awaited = { outcome: decision, folder, order, untilMs: clock.monotonicMs() + SURVEY_MS }
          // A base backup that is stored again has the same name.
          this.#verified = undefined
        }
        return decision
      case 'empty': {
        const isUnsure = situation.own?.traces?.hidden === null
        const reason = `${decision.reason}${isUnsure ? '. Deleted objects may have old versions, but listing those is denied' : ''}`
        return { type: 'empty', reason }
      }
      case 'restore': {
        this.#staged = null
        this.#verified = undefined
        const archive = await open(decision.location)
        const plan = await withSegments(archive, decision.plan)
        signal?.throwIfAborted()
        const staged = await stage(archive, { ...decision, plan })
        this.#staged = { ...staged, restore: decision, evidence: gistOf(situation.evidence) }
        return { type: 'continue' }
      }
      case 'verify':
        await verify(await open(decision.location), decision.plan)
        this.#verified = firstObjectOf(decision.plan)
        return { type: 'continue' }
      case 'adopt':
        signal?.throwIfAborted()
        return this.#takeOver(situation, decision)
    }
  }

  /** What step() would decide once the cluster has stopped. */
  async tryOut(replacing: Replacing): Promise<Decision> {
    return decideStart({ ...(await this.#look(replacing)), evidence: NO_EVIDENCE, staged: null })
  }

  async #look(replacing: Replacing | null): Promise<Situation> {
    const { clock, open, reports, settings } = this.#deps
    const { location, restoreFrom } = settings
    const restore = replacing === null ? settings.restore : 'latest'
    const { cluster = '', target } = replacing ?? {}
    if (typeof target === 'number' && target > clock.nowMs() && location !== null)
      await writeUnused(await open(location), { cluster, value: futureTime(target) })
    const surveyedAtMs = clock.monotonicMs()
    const own = restore === 'never' ? null : await this.#survey(location, restore, replacing)
    const needsSource = restore !== 'never' && own?.clusters.some(hasData) !== true
    const source = needsSource ? await this.#survey(restoreFrom, restore, replacing) : null
    const { evidence, objection } = reports()
    // The witness also says which tenants a restore revokes.
    if (this.#staged?.evidence !== gistOf(evidence)) this.#staged = null
    return {
      ...settings,
      evidence,
      objection,
      replacing,
      hasSource: restoreFrom !== null,
      own,
      source,
      silentMs: (clusters) => this.#silence.silentMs(clusters, surveyedAtMs),
      nowMs: clock.nowMs(),
      staged: this.#staged,
      verified: this.#verified,
    }
  }

  async #survey(
    location: string | null,
    restore: RestoreSettings['restore'],
    replacing: Replacing | null,
  ): Promise<Place | null> {
    if (location === null) return null
    const { indexOf, open } = this.#deps
    const extent = { depth: 'outline', keepsFiles: !replacing?.isTrial } as const
    return surveyPlace(await open(location), location, restore === null ? undefined : indexOf, extent)
  }

  /** Claims the location, and then makes sure that nothing was stored before the previous writer could learn of that. */
  async #takeOver({ own, owner, replacing }: Situation, { isCopy, remarks, rivals }: Restore): Promise<Outcome> {
    const { clock, indexOf, open, settings } = this.#deps
    const staged = this.#staged
    const adopt = (...more: string[]): Outcome => ({ type: 'adopt', remarks: [...remarks, ...more] })
    if (isCopy) return adopt('this is a copy, so the original cluster may still be running')
    // The programs that write for it may have the owner that this node lacks.
    if (staged === null || own === null || rivals.some((one) => (one.owner ?? owner) !== owner)) return adopt()
    const archive = await open(own.location)
    const { cluster, origin } = staged
    const record = recordOf(own.clusters, { cluster, owner, origins: [origin], settings }, clock.nowMs())
    // After an error, the claim may exist or not. The next attempt restores another cluster, which replaces this one.
    this.#staged = null
    try {
      if (!(await claim(archive, own.history, { ...record, replacing: replacing?.cluster })))
        return { type: 'continue' }
    } catch (error) {
      if (!isDenied(error)) throw error
      return adopt('this node may not write to the location, so only the first backup or segment will claim it')
    }
    const after = await survey(archive, { depth: 'outline', indexOf })
    const isUnchanged = own.clusters.every((before) => {
      const now = after.clusters.find((one) => one.cluster === before.cluster)
      return !rivals.some((one) => one.cluster === before.cluster) || (now?.last.through ?? 0) <= before.last.through
    })
    if (isUnchanged && after.history.claims.at(-1)?.cluster === cluster) return adopt()
    await withdraw(archive, after.history, cluster)
    return { type: 'continue' }
  }
}

/** Replaces the joined segments of an outline with those that can be read. */
async function withSegments(archive: Archive, plan: Plan): Promise<Plan> {
  if ('name' in plan || plan.isSeparated) return plan
  const { early = [], log } = Object.groupBy(plan.segments, ({ kind }) => kind)
  if (log === undefined) return plan
  const segments = await segmentsBetween(archive.folder(LOG_FOLDER), plan.base, furthest(log).through)
  return { ...plan, segments: segments.concat(early) }
}

/** Leaves out the keys, because a team that edits its Secret must not restart the restore. */
const gistOf = (evidence: Situation['evidence']): string => JSON.stringify({ ...evidence, tenantKeys: undefined })
