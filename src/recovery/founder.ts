// Runs the steps of archive/restoring/bootstrap.ts while a node waits, and restores into a directory inside the node's own. The next start of the
// node takes that over.
import { rename, rm } from 'node:fs/promises'
import path from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { ArchiveError, isMissingDirectory, shortClusterId } from '../archive/archive.ts'
import type { Archive } from '../archive/archive.ts'
import { removeMarks, writeMark } from '../archive/catalog/history.ts'
import { LOG_FOLDER, objectName } from '../archive/catalog/log-catalog.ts'
import { indexOfBackup, manifestOf } from '../archive/catalog/survey.ts'
import { decompressed } from '../archive/formats/compression.ts'
import { IncomingBackup } from '../archive/formats/incoming-backup.ts'
import { openDirectory } from '../archive/location.ts'
import { Bootstrap } from '../archive/restoring/bootstrap.ts'
import type { Outcome, Staged } from '../archive/restoring/bootstrap.ts'
import type { Replacing } from '../archive/restoring/replacement.ts'
import { firstObjectOf } from '../archive/restoring/restore-plan.ts'
import type { Plan } from '../archive/restoring/restore-plan.ts'
import { NO_EVIDENCE, intentOf } from '../archive/restoring/start-decision.ts'
import type { Restore, Situation } from '../archive/restoring/start-decision.ts'
import { must } from '../base/assert.ts'
import { delay } from '../base/clock.ts'
import type { Clock } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { syncDirectory } from '../base/files.ts'
import type { Log } from '../base/log.ts'
import { timeText } from '../base/time-text.ts'
import type { Config } from '../config/config.ts'
import type { WitnessReport } from '../contract/cluster-view.ts'
import type { FirstStart } from '../replication/replica-options.ts'
import { LOCK_DIRECTORY } from '../storage/directory-lock.ts'
import { moveContent } from '../storage/set-aside.ts'
import { openPlan } from './replay-plan.ts'
import { lossIn, restorePlan } from './restore-from-log.ts'
import type { Restored, RestoredNode } from './restore-node.ts'
import { RestoreProgress } from './restore-progress.ts'
import type { KnownKeys } from './revoke-tenants.ts'

const UNFINISHED = 'restore'
const FINISHED = 'restored'
const RETRY_MS_MIN = 2_000
const RETRY_MS_MAX = 15_000
/** An empty location usually answers sooner, so that the node has no reason to report that it waits. */
const QUICK_MS = 1_000
const READING = 'it is reading the backup location'

/** A node's part in the replacement of its cluster. */
export interface Retirement {
  /** Why the node has left its cluster, or null. */
  readonly reason: string | null
  /** Null unless the node may create the new cluster. */
  readonly replacing: Replacing | null
  /** The tenants and keys of the old cluster, if this node has had its data. */
  readonly keys: KnownKeys
  /** Uploads the old data again, if this node has stored it. Never rejects. */
  storeAgain(): Promise<void>
  noteJoined(clusterId: string): Promise<void>
  /** Notes in the directory of a restored cluster what it replaces. */
  handOn(restoredDirectory: string, clusterId: string): Promise<void>
}

export interface FounderDeps {
  readonly backup: Config['backup']
  readonly instanceSecrets: readonly string[]
  readonly node: RestoredNode
  readonly clock: Clock
  readonly log: Log
  readonly retirement: Retirement
  /** The node must start again, to take over the restored data. */
  readonly onFinished: () => void
}

type Ending = Extract<Outcome, { readonly type: 'adopt' | 'empty' }>

export class Founder implements FirstStart {
  readonly #deps: FounderDeps
  readonly #bootstrap: Bootstrap
  readonly #progress: RestoreProgress
  readonly #ended = new AbortController()
  /** The step in progress. It never rejects. */
  #step: Promise<void> | undefined
  #staging: Promise<Staged> | undefined
  #ending: Ending | undefined
  /** What the last step was to replace the cluster with. */
  #target: Replacing['target'] | undefined
  /** Completes "this node has no data, and". */
  #status = READING
  #pauseMs = RETRY_MS_MIN
  #nextStepMs = 0
  /** What backup.checkedBy has reported. Null means that the location is empty. */
  #reported: string | null | undefined
  #witnessReport: WitnessReport | undefined
  #restored: (Restored & Pick<Restore, 'location' | 'mayLackWrites'>) | undefined
  /** From here on, the restored cluster starts, whatever happens. */
  isFinished = false

  constructor(deps: FounderDeps) {
    this.#deps = deps
    this.#progress = new RestoreProgress(deps.clock)
    this.#bootstrap = new Bootstrap({
      settings: deps.backup,
      clock: deps.clock,
      open: openDirectory,
      indexOf: indexOfBackup,
      reports: () => this.#reports(),
      stage: (archive, restore) =>
        (this.#staging = this.#stage(archive, restore)).catch(async (error: unknown) => {
          const { plan } = restore
          const { cluster, heldThrough } = deps.retirement.replacing ?? {}
          // A restore of the latest data is the first to read the copy of the old cluster.
          const isCopy = 'base' in plan && plan.cluster === cluster && plan.base.through === heldThrough
          if (isCopy && !this.isStopped) await this.#verify(archive, plan)
          throw error
        }),
      verify: (archive, plan) => this.#verify(archive, plan),
      signal: this.#ended.signal,
    })
  }

  get retired() {
    const { reason, replacing } = this.#deps.retirement
    return reason === null ? null : { reason, mayBootstrap: replacing !== null }
  }

  get isRestoring(): boolean {
    return !this.isStopped && this.#progress.isMoving
  }

  get isStopped(): boolean {
    return this.#ended.signal.aborted
  }

  /** Each step begins here, right after the other nodes have confirmed that they have no cluster. */
  async obstacle(signal: AbortSignal): Promise<string | null> {
    const { backup, clock, log, retirement } = this.#deps
    const mayOnlyJoin = (): boolean => retirement.reason !== null && retirement.replacing === null
    if (mayOnlyJoin()) return retirement.reason
    const isStepDue = this.#step === undefined && this.#ending === undefined && clock.monotonicMs() >= this.#nextStepMs
    if (isStepDue) this.#step = this.#takeStep().finally(() => (this.#step = undefined))
    await Promise.race([this.#step, delay(clock, QUICK_MS, signal)])
    if (!isDeepStrictEqual(this.#target, retirement.replacing?.target)) this.#ending = undefined
    const ending = this.#ending
    const situation = retirement.reason === null ? 'this node has no data' : 'this node replaces its cluster'
    if (ending === undefined || this.isStopped || mayOnlyJoin()) return `${situation}, and ${this.#status}`
    if (ending.type === 'adopt') return this.#finish(ending.remarks, signal)
    const hasLocation = (backup.location ?? backup.checkedBy ?? backup.restore) !== null
    if (hasLocation) log.warn({ reason: ending.reason }, 'nothing is restored, and the cluster starts empty')
    else log.info({ reason: 'backup.location is not set' }, 'the cluster starts empty')
    return null
  }

  /** Hands the restored data to the next start of the node. */
  async #finish(remarks: readonly string[], signal: AbortSignal): Promise<never> {
    const { node, onFinished, retirement } = this.#deps
    this.isFinished = true
    await retirement.handOn(path.join(node.directory, UNFINISHED), must(this.#restored, 'it has restored').clusterId)
    await rename(path.join(node.directory, UNFINISHED), path.join(node.directory, FINISHED))
    await syncDirectory(node.directory)
    this.#logRestore(remarks)
    onFinished()
    // The node must not join another cluster anymore.
    if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
    throw signal.reason
  }

  /** Takes the result of `insic cluster check-location`. */
  report(problem: string | null): void {
    if (problem !== this.#reported) this.#nextStepMs = 0
    this.#reported = problem
  }

  /** Takes a report of backup.witness. */
  hear(witnessReport: WitnessReport): void {
    if (JSON.stringify(witnessReport) !== JSON.stringify(this.#witnessReport)) this.#nextStepMs = 0
    this.#witnessReport = witnessReport
  }

  /** Keeps what has been restored, so that the next start can continue. */
  async stop(): Promise<void> {
    this.#ended.abort()
    // Storage that hangs must not hold up the node. Only a restore uses its directory.
    await this.#staging?.catch(() => {})
  }

  async discard(joinedId: string | null = null): Promise<void> {
    await this.stop()
    if (joinedId !== null) await this.#deps.retirement.noteJoined(joinedId)
    await rm(path.join(this.#deps.node.directory, UNFINISHED), { recursive: true, force: true })
  }

  /** Rejects with the reason if the cluster could not be replaced. Reads the beginning of the data, which shows whether the key fits. */
  async tryOut(replacing: Replacing): Promise<void> {
    const decision = await this.#bootstrap.tryOut(replacing)
    if ('reason' in decision) throw new ArchiveError(decision.reason)
    const archive = await openDirectory(decision.location)
    const { backup, clock } = this.#deps
    if (replacing.heldThrough > 0 && decision.location === backup.location) {
      // The old data must be stored there next.
      const probe = { cluster: replacing.cluster, kind: 'alive', through: 0, timeMs: clock.nowMs() } as const
      await writeMark(archive, probe)
      await removeMarks(archive, [probe])
    }
    await manifestOf(await openFirstObject(archive, decision.plan))
  }

  async #verify(archive: Archive, plan: Plan): Promise<void> {
    this.#status = 'it is reading back the archived copy of the old cluster'
    try {
      const backup = await IncomingBackup.begin(decompressed(await openFirstObject(archive, plan)))
      for await (const _ of backup.bytes()) {
        this.#ended.signal.throwIfAborted()
        this.#progress.noteData()
      }
    } catch (cause) {
      // The step waits for this, so that the upload cannot overwrite a copy that was verified.
      if (!this.isStopped) await this.#deps.retirement.storeAgain()
      const problem = `the copy of the old cluster in ${firstObjectOf(plan)} cannot be read back: ${messageOf(cause)}`
      throw new ArchiveError(
        `${problem.replace(/\.$/, '')}. If this persists, remove backup.replaceCluster to start the old cluster again`,
        { cause },
      )
    }
  }

  async #takeStep(): Promise<void> {
    const { backup, clock, retirement } = this.#deps
    const { replacing } = retirement
    this.#target = replacing?.target
    this.#progress.noteStep()
    const outcome = await this.#bootstrap.step(replacing).catch((error: unknown): Outcome => {
      const advice = isMissingDirectory(error) ? '. Mount or create the directory' : ''
      // Someone who wants a restore is not advised to start empty because of an error.
      const wantsRestore = backup.restore !== null || replacing !== null
      const wayOut = wantsRestore ? '' : '. To start empty, set backup.restore to never'
      return { type: 'wait', reason: `${messageOf(error).replace(/\.$/, '')}${advice}${wayOut}` }
    })
    if (outcome.type === 'wait') {
      const { isRoutine = false, reason } = outcome
      if (!isRoutine) this.#progress.noteRefusal()
      const refusal = replacing === null ? 'does not start an empty cluster' : 'cannot restore'
      this.#status = isRoutine ? reason : `${refusal}: ${reason}`
      this.#pauseMs = isRoutine ? RETRY_MS_MIN : this.#pauseMs
      this.#nextStepMs = clock.monotonicMs() + this.#pauseMs
      this.#pauseMs = Math.min(RETRY_MS_MAX, 2 * this.#pauseMs)
    } else if (outcome.type !== 'continue') this.#ending = outcome
  }

  #reports(): Pick<Situation, 'evidence' | 'objection'> {
    const { checkedBy, restore, witness } = this.#deps.backup
    const unchecked = `${checkedBy} has not reported that the backup location is empty. To restore from there, set backup.restore to latest`
    const isChecked = checkedBy === null || restore !== null || this.#reported === null
    const nothing = witness === null ? NO_EVIDENCE : { missing: witness }
    return { evidence: this.#witnessReport ?? nothing, objection: isChecked ? null : (this.#reported ?? unchecked) }
  }

  async #stage(archive: Archive, restore: Restore): Promise<Staged> {
    const { backup, instanceSecrets, log, node, retirement } = this.#deps
    const { askedMs, forkMs, location, mayLackWrites, plan, rivals } = restore
    const isBehind = askedMs !== null || mayLackWrites || rivals.some(({ cluster }) => cluster !== plan.cluster)
    const inSecrets = (isBehind && this.#witnessReport?.tenantKeys) || []
    const intent = intentOf(restore, backup.restoreCluster)
    const target = { ...node, directory: path.join(node.directory, UNFINISHED) }
    const restored = await restorePlan(target, openPlan(archive, plan), {
      intent,
      tenants: this.#witnessReport,
      laterKeys: { ...retirement.keys, forkMs, isToTime: askedMs !== null, inSecrets, instanceSecrets, log },
      signal: this.#ended.signal,
      isReplaceable: true,
      onProgress: (text) => {
        this.#progress.noteData()
        this.#status = `it is restoring ${location} as of ${timeText(plan.reachedMs)}: ${text}`
      },
    })
    this.#restored = { ...restored, location, mayLackWrites }
    const cluster = shortClusterId(restored.clusterId)
    // A person who asks for a time or another cluster gives up the tenants that came later.
    const isOtherCluster = typeof retirement.replacing?.target === 'object'
    const tenant = isOtherCluster || askedMs !== null ? undefined : restored.unknownTenants[0]
    const lostTenant = tenant && `the Secret of the tenant ${tenant} has a key, but the restored data lacks that tenant`
    return { cluster, origin: restored.origin, loss: lostTenant ?? lossIn(restored) }
  }

  #logRestore(remarks: readonly string[]): void {
    const { log } = this.#deps
    for (const remark of remarks) log.warn({}, remark)
    const { location, lostFiles = [], manifest, mayLackWrites } = this.#restored ?? {}
    const facts = {
      location,
      fromCluster: manifest?.clusterId,
      restoredTo: manifest?.createdAt,
      lostFileCount: lostFiles.length,
      mayLackWrites,
    }
    log[lostFiles.length > 0 || mayLackWrites ? 'warn' : 'info'](facts, 'the data was restored')
  }
}

const openFirstObject = (archive: Archive, plan: Plan) =>
  'name' in plan ? archive.read(plan.name) : archive.folder(LOG_FOLDER).read(objectName(plan.base))

/** Replaces the empty data of a node with what a Founder has restored, if anything. Can be repeated. The directory must be locked. */
export async function adoptRestored(directory: string): Promise<void> {
  const restored = path.join(directory, FINISHED)
  await moveContent(restored, directory, (name) => !name.startsWith(LOCK_DIRECTORY))
  await rm(restored, { recursive: true, force: true })
}
