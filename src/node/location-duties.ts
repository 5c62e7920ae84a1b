// Connects a node to its backup location: it watches the location while it runs, and stores its last writes there when it stops.
import { ArchiveError, hasWrongCredentials, isDenied, shortClusterId } from '../archive/archive.ts'
import type { Archive } from '../archive/archive.ts'
import { DamagedHistory } from '../archive/catalog/history.ts'
import type { Mark } from '../archive/catalog/history.ts'
import { originsOf } from '../archive/catalog/origins.ts'
import { IDLE_MS_MAX, SILENCE_MS } from '../archive/catalog/timelines.ts'
import type { Hosts } from '../archive/formats/log-page.ts'
import { openDirectory } from '../archive/location.ts'
import { watchAccess } from '../archive/writing/access-watch.ts'
import { storeLastWrites } from '../archive/writing/last-writes.ts'
import { LocationWatch } from '../archive/writing/location-watch.ts'
import { REFUSAL_MS, RecentlyUsed, Refused } from '../archive/writing/location-writer.ts'
import { delay, systemClock as clock } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import type { Config } from '../config/config.ts'
import type { AppliedMembers } from '../contract/replica-status.ts'
import { stoppedLog } from '../recovery/recovery.ts'
import type { Held } from '../recovery/recovery.ts'
import type { Replica } from '../replication/replica/replica.ts'
import { originRecords } from '../services/monitoring/audit.ts'
import type { Services } from '../services/services.ts'
import type { StateMachine } from '../state/state-machine.ts'

const TICK_MS = 1_000
/** How long a node tries to leave its mark if the archiver has its writes. A NetworkPolicy may keep it from the location. */
const MARK_MS_MAX = 3_000

export interface DutiesDeps {
  readonly config: Config
  readonly nodeId: string
  readonly directory: string
  readonly version: string
  readonly log: Log
  readonly replica: Replica
  readonly hosts: () => Hosts
  readonly state: StateMachine
  readonly services: Pick<Services, 'logFeed' | 'protection'>
}

/** The result remembers the other members, which a replica does not report while it applies entries or after it has stopped. */
export function trackHosts(replica: Replica, ownAddress: string): () => Hosts {
  let others: AppliedMembers['others'] = []
  let hasHadLeader = false
  return () => {
    const { leader, memberId } = replica.status()
    others = replica.channel.appliedMembers?.others ?? others
    hasHadLeader ||= leader !== null
    const known = others.flatMap((one) => (one.address === undefined ? [] : [[one.memberId, one.address] as const]))
    return { members: [[memberId, ownAddress], ...known], hasHadLeader }
  }
}

/** How far a stopped node has got. Undefined if it has no usable data. */
export function heldBy(replica: Replica, state: StateMachine, voter: Mark['voter']): Held | undefined {
  const { isCopy = false, quarantined, repairing } = replica.status()
  const { index: through, stateHash } = state.loaded.applied
  const isUsable = through > 0 && !isCopy && (quarantined ?? repairing) === null
  return isUsable ? { through, stateHash, spans: state.spans.all, timeMs: state.timeMs, voter } : undefined
}

export class LocationDuties {
  readonly #deps: DutiesDeps
  readonly #location: string
  readonly #stopping = new AbortController()
  /** The latest time at which this node may have given a sign of life. */
  #silentSinceMs = clock.monotonicMs()
  /** Opened once, because its client remembers credentials whose source may be gone when the node stops. */
  #archive: Archive | undefined
  #looking: Promise<unknown> | undefined
  /** Known once the node is stopping. */
  voter: Mark['voter']
  #lastHosts: Hosts | undefined
  #hasFailed = false

  constructor(deps: DutiesDeps, location: string) {
    this.#deps = deps
    this.#location = location
  }

  start(): void {
    // Both reject when the node stops.
    this.#watch().catch(() => {})
    this.#watchAccess().catch(() => {})
  }

  /** Call this while the node is still a member. */
  stopWatching(): void {
    const { count, isSelfVoter } = this.#deps.replica.channel.voters
    this.voter = isSelfVoter ? { nodeId: encodeURIComponent(this.#deps.nodeId), count } : undefined
    this.#lastHosts = this.#deps.hosts()
    this.#stopping.abort()
  }

  /** The node has failed, so it stores nothing when it stops. */
  giveUp(): void {
    this.#hasFailed = true
  }

  async #open(): Promise<Archive> {
    const archive = this.#archive ?? (await openDirectory(this.#location))
    return (this.#archive ??= archive)
  }

  /** The default leader restores the cluster. The others only need the location for their last writes. */
  async #watchAccess(): Promise<void> {
    const { config, nodeId, replica, services } = this.#deps
    const { archiveLog, restore } = config.backup
    const { signal } = this.#stopping
    const restores = nodeId === config.defaultLeader
    if (!restores && !archiveLog) return
    let clusterId: string | null
    while ((clusterId = replica.status().clusterId) === null) await delay(clock, TICK_MS, signal)
    await watchAccess(
      {
        clock,
        nodeId,
        open: () => this.#open(),
        cluster: shortClusterId(clusterId),
        // Without backup.restore, the secret key may be kept off the machines.
        data: !restores ? 'nothing' : restore === null || restore === 'never' ? 'open' : 'decrypt',
        mustWrite: archiveLog,
        expectsLog: () => archiveLog && services.protection.isArchiverStoring,
        report: (fault) => services.protection.noteAccess(fault, restores),
        reportEncryption: (isEncrypted) => (services.protection.isEncrypted = isEncrypted),
      },
      signal,
    )
  }

  /** Only the default leader must be able to reach the location, so the other nodes do not report a failed check. */
  async #watch(): Promise<void> {
    const { config, hosts, log, nodeId, replica, services, state } = this.#deps
    const { protection } = services
    const { signal } = this.#stopping
    const isDefaultLeader = nodeId === config.defaultLeader
    let watch: LocationWatch | undefined
    let isStartNoted = false
    let hasLooked = false
    let isLookOwed = false
    const applied = async (wanted: number) => {
      const mustAsk = state.appliedIndex < wanted && replica.status().leader !== null
      const isCurrent =
        mustAsk &&
        (await replica.readBarrier().then(
          () => true,
          () => false,
        ))
      return { through: state.appliedIndex, spans: state.spans.all, isCurrent }
    }
    const look = async (cluster: string): Promise<void> => {
      if (watch === undefined) {
        const origins = async () => originsOf(await originRecords(state.reader))
        const archive = await this.#open()
        const onMove = (warning: string): void => log.warn({}, warning)
        watch = new LocationWatch(
          { archive, clock, cluster, owner: config.backup.owner, origins, applied, hosts, onMove },
          config.backup,
        )
      }
      const { hasHadLeader } = hosts()
      isStartNoted ||= await watch.noteStart(encodeURIComponent(nodeId))
      // Until the location has the new addresses, a sign of life would look like that of an original.
      if (!isStartNoted && !hasHadLeader) return void (isLookOwed = true)
      const { quarantined, role } = replica.status()
      // A diverged node would keep marking the stored entries as undone.
      if (quarantined !== null || (!isDefaultLeader && role !== 'leader')) return void (protection.finding = undefined)
      const finding = await watch.look()
      if (isStartNoted) this.#silentSinceMs = clock.monotonicMs()
      hasLooked = !watch.isBehind
      protection.finding = hasLooked ? finding : undefined
      isLookOwed = !hasLooked
    }
    for (let dueMs = 0; ; await delay(clock, TICK_MS, signal)) {
      const { clusterId, leader, role } = replica.status()
      if (isLookOwed && leader !== null) [dueMs, isLookOwed] = [0, false]
      const isNeeded = !isStartNoted || (isDefaultLeader && !hasLooked) || !protection.isArchiverStoring
      if (clusterId === null || role === 'joining' || !isNeeded || clock.monotonicMs() < dueMs) continue
      dueMs = clock.monotonicMs() + IDLE_MS_MAX
      await (this.#looking = look(shortClusterId(clusterId)).catch((error: unknown) => {
        const unknown = { restorableMs: null, hasUnusedValue: false, ...protection.finding }
        protection.finding = isDefaultLeader ? { ...unknown, problem: messageOf(error), isRefused: false } : undefined
      }))
      if (protection.finding?.isRefused === true) dueMs = clock.monotonicMs() + REFUSAL_MS
    }
  }

  /**
   * Call this when the log and the state are closed. Unless the archiver has all that this node has acknowledged, it keeps trying until it
   * succeeds, is refused, or the process is killed. `keepsData`: the node can still store them later.
   */
  async storeLastWrites({ isHandedOver, keepsData }: { isHandedOver: boolean; keepsData: boolean }): Promise<void> {
    const { config, directory, log, nodeId, replica, services, state, version } = this.#deps
    const { archiveLog: expectsArchiver, owner } = config.backup
    const { clusterId } = replica.status()
    const held = heldBy(replica, state, this.voter)
    if (this.#hasFailed || clusterId === null || held === undefined) return
    const { through, voter } = held
    const archivedThrough = services.logFeed.archiver?.through ?? null
    const isSafe = isHandedOver || (archivedThrough ?? 0) >= through
    const isUrgent = !isSafe && !keepsData && (expectsArchiver || archivedThrough !== null)
    if (isUrgent) log.info({ through }, 'storing the writes that the archive lacks')
    const givingUp = new AbortController()
    const archive = await this.#open()
    const data = { clusterId, nodeId, insiVersion: version, directory, ...held }
    const stopped = stoppedLog(data, archive, givingUp.signal)
    const writer = { archive, clock, cluster: shortClusterId(clusterId), owner, origins: () => stopped.origins() }
    const deps = {
      ...writer,
      hosts: () => this.#lastHosts ?? this.#deps.hosts(),
      settings: config.backup,
      expectsArchiver,
      archivedThrough,
      isHandedOver: isSafe,
      keepsData,
      voter,
      log: stopped,
    }
    const store = async (): Promise<void> => {
      // A sign of life must not come after the mark of the stop.
      await Promise.race([this.#looking, delay(clock, TICK_MS)])
      for (; ; await delay(clock, TICK_MS)) {
        const mayHaveOwnSigns = clock.monotonicMs() < this.#silentSinceMs + SILENCE_MS
        try {
          await storeLastWrites(deps)
          return isUrgent ? log.info({ through }, 'the archive has all writes of this node') : undefined
        } catch (error) {
          if (!isUrgent) return log.debug({ reason: messageOf(error) }, 'could not note the stop in the location')
          const isFinal = error instanceof RecentlyUsed ? !mayHaveOwnSigns : !isPassing(error)
          log.warn({ reason: messageOf(error) }, `could not store the last writes${isFinal ? '' : ', will retry'}`)
          if (isFinal) return
        }
      }
    }
    await Promise.race([store(), ...(isUrgent ? [] : [delay(clock, MARK_MS_MAX, givingUp.signal).catch(() => {})])])
    givingUp.abort()
    await stopped.close()
  }
}

/** Whether the storage may just be unavailable. */
function isPassing(error: unknown): boolean {
  if (!(error instanceof ArchiveError) || error instanceof Refused || error instanceof DamagedHistory) return false
  return !isDenied(error) && !hasWrongCredentials(error)
}
