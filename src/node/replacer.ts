// Does a node's part when its cluster is replaced. The reconciler repeats each order until the report shows that it was carried out, and
// reconciler/replacement-plan.ts has their sequence.
import { shortClusterId } from '../archive/archive.ts'
import { LOG_FOLDER } from '../archive/catalog/log-catalog.ts'
import { hasBaseAt } from '../archive/catalog/long-log.ts'
import { openDirectory } from '../archive/location.ts'
import { parseReplacement } from '../archive/restoring/replacement.ts'
import type { Replacing } from '../archive/restoring/replacement.ts'
import { storeLastWrites } from '../archive/writing/last-writes.ts'
import { assert } from '../base/assert.ts'
import { systemClock as clock } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import type { Config } from '../config/config.ts'
import type { ReplacementOrder } from '../contract/cluster-routes.ts'
import type { ReplacementReport } from '../contract/cluster-view.ts'
import type { ReplicaStatus } from '../contract/replica-status.ts'
import { deleteRetired, retiredDirectory, stoppedLog, succeeded, writeReplacement } from '../recovery/recovery.ts'
import type { Founder, Held, ReplacementRecord, Retirement } from '../recovery/recovery.ts'
import type { IdentityMarker } from '../replication/replica-options.ts'

/** How long the result of a trial, or a failure to store the data, is reported before it is tried again. */
const REPEAT_MS = 5_000
/** How often an unreadable copy is stored again. A bucket with versions keeps each one. */
const REPAIRS_MAX = 3

export interface ReplacerDeps {
  readonly config: Config
  readonly nodeId: string
  readonly directory: string
  readonly version: string
  readonly log: Log
  readonly status: () => ReplicaStatus
  readonly founder: () => Founder
  /** Stops the node, and starts it again in this process. */
  readonly restart: () => void
}

export class Replacer implements Retirement {
  readonly #deps: ReplacerDeps
  readonly #stopping = new AbortController()
  #record: ReplacementRecord | null
  #hasKnownLeader = false
  /** The cluster that the node is stopping to leave. */
  #leaving: string | undefined
  #isRestarting = false
  /** The last order to restore. A node that starts has none, so nothing happens without the reconciler. */
  #wanted: (Replacing & { readonly value: ReplacementOrder['value'] }) | null = null
  #isStored = false
  #repairCount = 0
  /** The cluster that a retired node may join. */
  #successorId: string | null = null
  /** The order in progress. It never rejects. */
  #work: Promise<void> | undefined
  /** The upload in progress. Any other order is more urgent. */
  #storing: AbortController | undefined
  #result: { readonly order: ReplacementOrder; readonly problem: string | null; readonly atMs: number } | undefined
  #deleting: Promise<void> = Promise.resolve()

  constructor(deps: ReplacerDeps, record: ReplacementRecord | null) {
    this.#deps = deps
    this.#record = record
    if (record?.phase === 'serving') this.#deleteRetired()
  }

  get #retired(): ReplacementRecord | null {
    return this.#record?.phase === 'retired' ? this.#record : null
  }

  get reason(): string | null {
    const retired = this.#successorId === null ? this.#retired : null
    return retired && `the cluster ${retired.clusterId} has stopped, because backup.replaceCluster names it`
  }

  get replacing(): Replacing | null {
    return this.#wanted
  }

  get keys(): Retirement['keys'] {
    const { operatorKeyUuids, tenants } = this.#retired?.held ?? {}
    return { operatorKeyUuids, tenants }
  }

  /** The marker as this node must read it. It only lets a retired node create a cluster, or confirm that none exists, on order. */
  markerFor(marker: IdentityMarker): IdentityMarker {
    const read = async (): Promise<string | null> => {
      const marked = await marker.read()
      const retired = this.#retired
      if (retired !== null) return this.#wanted === null ? (this.#successorId ?? retired.clusterId) : null
      const isOutdated = marker.write === null && this.#record?.formerIds.includes(marked ?? '') === true
      return isOutdated ? (this.#record?.clusterId ?? null) : marked
    }
    // Only a marker that the node cannot write limits which cluster it joins.
    const isRetired = (): boolean => this.#retired !== null
    return {
      path: marker.path,
      read,
      get write() {
        return isRetired() ? null : marker.write
      },
    }
  }

  noteLeader(): void {
    this.#hasKnownLeader = true
  }

  async handOn(restoredDirectory: string, clusterId: string): Promise<void> {
    const retired = this.#retired
    if (retired !== null) await writeReplacement(restoredDirectory, succeeded(retired, clusterId))
  }

  /** Begins to carry out the order, unless another one is in progress. */
  obey(order: ReplacementOrder): ReplacementReport {
    const isCalledOff = order.step === 'resume' || order.step === 'finish'
    if (isCalledOff) this.#storing?.abort()
    if (isCalledOff || (order.step === 'restore' && order.value !== this.#wanted?.value)) this.#wanted = null
    const result = this.#result
    const isRecent = result !== undefined && clock.monotonicMs() - result.atMs < REPEAT_MS
    const isRepeated = result?.order.step === order.step && result.order.value === order.value
    const isBusy = this.#work !== undefined || this.#isRestarting
    if (order.step !== 'report' && !(isRecent && isRepeated) && !isBusy) {
      this.#work = this.#carryOut(order)
        .then(() => null, messageOf)
        .then((problem) => {
          this.#result = { order, problem, atMs: clock.monotonicMs() }
          this.#work = undefined
        })
    }
    const { appliedIndex, clusterId, quarantined, repairing } = this.#deps.status()
    const usableIndex = (quarantined ?? repairing) === null ? appliedIndex : 0
    const isPassed = isRecent && result.order.step === 'check' && result.problem === null
    const record = this.#record
    const ownId = clusterId ?? record?.clusterId ?? null
    return {
      state: this.#state(),
      clusterId: ownId,
      formerIds: record?.clusterId === ownId ? record.formerIds : [],
      through: this.#retired === null ? usableIndex : (this.#retired.held?.through ?? 0),
      checkedValue: isPassed ? (result.order.value ?? null) : null,
      problem: isRepeated ? result.problem : null,
    }
  }

  #state(): ReplacementReport['state'] {
    const { clusterId, leader, quarantined, repairing, role } = this.#deps.status()
    if (this.#isRestarting || this.#deps.founder().isFinished) return 'restarting'
    if (this.#retired !== null) return 'retired'
    if ((quarantined ?? repairing) !== null) return 'unsure'
    if (clusterId === null) return 'empty'
    if (leader !== null) return role === 'leader' ? 'leader' : 'follower'
    return this.#hasKnownLeader ? 'leaderless' : 'unsure'
  }

  async #carryOut({ clusterId, heldThrough, step, storingNode, value }: ReplacementOrder): Promise<void> {
    const { founder, nodeId, status } = this.#deps
    const retired = this.#retired
    const wanted = (isTrial: boolean): Replacing => {
      const replacement = parseReplacement(value ?? '')
      if (typeof replacement === 'string') throw new Error(replacement)
      if (replacement.cluster !== shortClusterId(clusterId)) throw new Error('the value names another cluster')
      return { ...replacement, heldThrough: heldThrough ?? 0, isTrial }
    }
    if (retired === null) {
      if ((status().clusterId ?? clusterId) !== clusterId) throw new Error(`${nodeId} belongs to another cluster`)
      if (step === 'check') await founder().tryOut(wanted(true))
      if (step === 'retire') await this.#retire(clusterId)
    } else if (step === 'finish') {
      if (![retired.clusterId, ...retired.formerIds].includes(clusterId)) this.#successorId = clusterId
    } else if (step === 'resume' && retired.clusterId === clusterId) await this.#resume(retired)
    else if (step === 'restore') {
      // The value has come back while the node could not resume.
      if (founder().isStopped) return this.#restart()
      this.#successorId = null
      this.#wanted = { ...wanted(false), value }
      if (storingNode === nodeId && retired.held) await this.#store(retired.clusterId, retired.held)
    }
  }

  async #retire(clusterId: string): Promise<void> {
    await this.#deleting
    await deleteRetired(this.#deps.directory)
    this.#deps.log.warn(
      { clusterId },
      'the node stops and keeps its data, because backup.replaceCluster names its cluster',
    )
    this.#leaving = clusterId
    this.#restart()
  }

  get isLeaving(): boolean {
    return this.#leaving !== undefined
  }

  /** Call this when the log and the state are closed. Only then does the node know the last write that it has acknowledged. */
  async noteStopped(held: () => Held | undefined): Promise<void> {
    this.#stopping.abort()
    const clusterId = this.#leaving
    if (clusterId === undefined) return
    const formerIds = this.#record?.clusterId === clusterId ? this.#record.formerIds : []
    await this.#write({ phase: 'leaving', clusterId, formerIds, held: held() })
  }

  async storeAgain(): Promise<void> {
    while (this.#work !== undefined) await this.#work
    const retired = this.#retired
    if (!retired?.held || !this.#isStored || this.#wanted === null || this.#isRestarting) return
    if (++this.#repairCount > REPAIRS_MAX) return
    this.#work = this.#store(retired.clusterId, retired.held, true)
      .catch((error: unknown) =>
        this.#deps.log.warn({ reason: messageOf(error) }, 'could not replace the unreadable copy'),
      )
      .finally(() => (this.#work = undefined))
    await this.#work
  }

  /** Stores the rest of the log, and a base backup. Only does so again if that is missing or unreadable. */
  async #store(clusterId: string, { voter, ...position }: Held, isUnreadable = false): Promise<void> {
    const { config, directory, nodeId, version: insiVersion } = this.#deps
    const { archiveLog, location, owner } = config.backup
    if (location === null) throw new Error(`${nodeId} has no backup location`)
    this.#storing = new AbortController()
    const signal = AbortSignal.any([this.#storing.signal, this.#stopping.signal])
    const archive = await openDirectory(location)
    const data = { ...position, clusterId, nodeId, insiVersion, directory: retiredDirectory(directory) }
    const log = stoppedLog(data, archive, signal)
    const writer = { archive, clock, cluster: shortClusterId(clusterId), owner, origins: () => log.origins() }
    const archiver = { expectsArchiver: archiveLog, archivedThrough: null, isHandedOver: true }
    const givenUp = new Promise((resolve) => signal.addEventListener('abort', resolve))
    const store = async (): Promise<void> => {
      const isThere =
        this.#isStored &&
        !isUnreadable &&
        (await hasBaseAt(archive.folder(LOG_FOLDER), writer.cluster, position.through))
      if (isThere || signal.aborted) return
      await storeLastWrites({ ...writer, ...archiver, settings: config.backup, voter, log, isReplaced: true })
    }
    try {
      // Storage that hangs must not keep the old cluster from coming back.
      await Promise.race([store(), givenUp])
      this.#isStored ||= !signal.aborted
    } catch (cause) {
      const advice = 'If this lasts, remove the value. The cluster then starts again, and repairs damaged files'
      throw new Error(`cannot store the old data: ${messageOf(cause).replace(/\.$/, '')}. ${advice}`, { cause })
    } finally {
      await log.close()
    }
  }

  async #resume(retired: ReplacementRecord): Promise<void> {
    const { founder, log } = this.#deps
    if (founder().isFinished) return
    await founder().discard()
    await this.#write({ ...retired, phase: 'returning' })
    log.warn({ clusterId: retired.clusterId }, 'the cluster is not replaced, and the node starts with its data again')
    this.#restart()
  }

  /** An order alone deletes nothing. The new cluster must have admitted the node. */
  async noteJoined(clusterId: string): Promise<void> {
    const retired = this.#retired
    if (retired === null) return
    assert(clusterId === this.#successorId, 'a retired node only joins the cluster that has replaced its own')
    await this.#write(succeeded(retired, clusterId))
    this.#deps.log.info({ clusterId }, 'the node joins the new cluster, and deletes its old data')
    this.#deleteRetired()
  }

  #deleteRetired(): void {
    const { directory, log } = this.#deps
    this.#deleting = deleteRetired(directory).catch((error: unknown) =>
      log.warn({ reason: messageOf(error) }, 'could not delete the data of the replaced cluster'),
    )
  }

  async #write(record: ReplacementRecord): Promise<void> {
    await writeReplacement(this.#deps.directory, record)
    // The node only acts on the other phases when it starts.
    if (record.phase === 'retired' || record.phase === 'serving') this.#record = record
  }

  #restart(): void {
    this.#isRestarting = true
    this.#deps.restart()
  }
}
