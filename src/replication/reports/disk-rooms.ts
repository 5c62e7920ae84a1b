// Decides whether the cluster accepts more data. Each member reports to the leader how full its disk is. If too few voters could store more
// data, the leader rejects commands that add data before they enter the log, and notifies all members.
//
//   member --its disk space----------------> leader: counts the voters with enough space
//            and whether it has all blobs            and knows which learners can become voters
//   leader --whether data can be added-----> members: a full member frees its reserve, because only deletes will follow
import type { Log } from '../../base/log.ts'
import { majorityOf } from '../../raft/quorum.ts'
import type { MemberId } from '../../raft/types.ts'
import type { DiskRoom, DiskRoomWatch } from '../../storage/disk-space.ts'
import type { PeerMessageOf } from '../peer-messages.ts'
import type { ClusterMembers } from '../ports.ts'

const REPORT_INTERVAL_MS = 500
/**
 * A node hands over the leadership if only its own disk has been almost full for this long. It waits because all nodes have the same data,
 * so the other disks often fill up a moment later.
 */
const ALONE_MS = 3_000

export interface DiskRoomsDeps extends ClusterMembers<PeerMessageOf<'DiskRoomReport'>> {
  readonly diskRoom: DiskRoomWatch
  readonly logger: Log
  /** Whether this node is still copying blob content from others. */
  readonly isCopying: () => boolean
}

export class DiskRooms {
  readonly #deps: DiskRoomsDeps
  /** Reports received while this node is the leader. */
  readonly #reports = new Map<MemberId, DiskRoom>()
  /** The members that have the content of all blobs, according to their reports. */
  readonly withAllBlobs = new Set<MemberId>()
  #isFull = false
  #leader: MemberId | null = null
  #reported: DiskRoom = 'ample'
  #nextReportMs = 0
  #shortSinceMs: number | null = null

  constructor(deps: DiskRoomsDeps) {
    this.#deps = deps
  }

  /** Whether the cluster rejects commands that add data, as far as this node knows. */
  get isClusterFull(): boolean {
    return this.#isFull
  }

  /** This node has been short of disk space for a while, but enough other nodes have space, so one of them should be the leader. */
  isAloneWithoutRoom(nowMs: number): boolean {
    return this.#shortSinceMs !== null && nowMs - this.#shortSinceMs >= ALONE_MS
  }

  /** Whether a member is still copying blob content from others, as far as the leader knows. */
  isCopying(member: MemberId): boolean {
    if (member === this.#deps.self) return this.#deps.isCopying()
    return this.#reports.has(member) && !this.withAllBlobs.has(member)
  }

  /** A member's last report, or null if the leader has none. */
  roomOf(member: MemberId): DiskRoom | null {
    return member === this.#deps.self ? this.#deps.diskRoom.room : (this.#reports.get(member) ?? null)
  }

  /** Leader only: which commands must be rejected. */
  get refused(): 'none' | 'growth' | 'all' {
    const isOwnFull = this.#deps.diskRoom.room === 'full'
    if (this.#isFull) return isOwnFull ? 'all' : 'growth'
    return isOwnFull ? 'growth' : 'none'
  }

  tick(nowMs: number): void {
    const { diskRoom, self } = this.#deps
    const isShort = diskRoom.room !== 'ample' && !this.#isFull
    this.#shortSinceMs = isShort ? (this.#shortSinceMs ?? nowMs) : null
    const leader = this.#deps.leader()
    if (leader !== this.#leader) {
      this.#reports.clear()
      this.withAllBlobs.clear()
      this.#leader = leader
      this.#nextReportMs = nowMs
    }
    if (leader === null || (nowMs < this.#nextReportMs && diskRoom.room === this.#reported)) return
    this.#nextReportMs = nowMs + REPORT_INTERVAL_MS
    this.#reported = diskRoom.room
    if (leader === self) this.#decide(true)
    else this.#deps.send(leader, this.#message())
    diskRoom.allowSpending(this.#isFull)
  }

  onReport(from: MemberId, { isClusterFull, isCopying, room }: PeerMessageOf<'DiskRoomReport'>): void {
    const { diskRoom, leader, self } = this.#deps
    if (leader() === self) {
      this.#reports.set(from, room)
      if (isCopying) this.withAllBlobs.delete(from)
      else this.withAllBlobs.add(from)
      this.#decide(false)
    } else if (leader() === from) {
      this.#isFull = isClusterFull
      diskRoom.allowSpending(this.#isFull)
    }
  }

  #decide(isRepeated: boolean): void {
    const isFull = this.#lacksRoom()
    if (isFull === this.#isFull && !isRepeated) return
    if (isFull !== this.#isFull) {
      const rooms = Object.fromEntries(this.#deps.voters().map(({ id }) => [id, this.#roomKnown(id)]))
      if (isFull) this.#deps.logger.error({ rooms }, 'most disks are almost full, so writes that add data are rejected')
      else this.#deps.logger.info({ rooms }, 'the disks have enough free space again, so all writes are accepted')
    }
    this.#isFull = isFull
    this.#deps.broadcast(this.#message())
  }

  /** While members with enough space are unavailable, almost full disks count too. Full disks never do, because they store nothing. */
  #lacksRoom(): boolean {
    const voters = this.#deps.voters()
    const size = majorityOf(voters.length)
    if (voters.filter(({ id }) => this.#roomKnown(id) === 'ample').length < size) return true
    const active = voters.filter((voter) => voter.active)
    return active.length >= size && active.filter(({ id }) => this.#roomKnown(id) !== 'full').length < size
  }

  /** Until a new leader has heard from a member, it assumes that nothing has changed. */
  #roomKnown(member: MemberId): DiskRoom {
    return this.roomOf(member) ?? (this.#isFull ? 'short' : 'ample')
  }

  #message(): PeerMessageOf<'DiskRoomReport'> {
    const { diskRoom, isCopying } = this.#deps
    return { type: 'DiskRoomReport', room: diskRoom.room, isCopying: isCopying(), isClusterFull: this.#isFull }
  }
}
