// Remembers the other members on disk: which commands they support (see command-versions.ts), and their starts, in order to detect disks
// that have been rolled back. A member with such a disk has forgotten votes and acknowledgments.
//
// Every start of a member begins a new run, whose ID is stored on its disk before any peer learns about it. Peers store the latest run of
// each member on their own disks before accepting any messages from it. If a peer has seen a run that is missing on the member's disk, the
// disk is outdated. A disk that was copied during the latest run cannot be detected this way. See Replica for the remaining cases.
import { crc32 } from 'node:zlib'
import { must } from '../../base/assert.ts'
import { messageOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { MemberId } from '../../raft/types.ts'
import type { Disk } from '../../storage/disk.ts'
import type { MemberRuns } from '../ports.ts'

export const PEER_MEMORY_PATH = 'peers.json'
/** Maximum number of members remembered. It is larger than any cluster, because removed members may come back. */
const MEMBERS_MAX = 64

/** Where a member was met, and where this node's configuration expected it at the time. */
export interface MeetingPlace {
  readonly address: string
  readonly configured: string | undefined
}

/** The latest known run of a member. */
interface MetRun {
  readonly number: number
  readonly id: string
  /** Absent if 0.6.0 or earlier has met the run. */
  readonly place?: MeetingPlace | undefined
}

/** `new`: call remember() before accepting messages. `outdated`: the member's disk has been rolled back, or the run ended long ago. */
export type RunVerdict = 'known' | 'new' | 'outdated'

/** Compares the runs reported by a member with `met`, the latest run that the peer has seen. Has no side effects. */
export function judgeRuns(runs: MemberRuns, met: MetRun | undefined): RunVerdict {
  // The member is unknown, or it has been started so often since then that it no longer remembers that run.
  if (met === undefined || runs.number - met.number >= runs.ids.length) return 'new'
  if (met.number > runs.number) return 'outdated'
  if (runs.ids.at(met.number - runs.number - 1) !== met.id) return 'outdated'
  return met.number === runs.number ? 'known' : 'new'
}

interface MemoryContent {
  readonly clusterId: string | null
  readonly met: readonly (readonly [MemberId, MetRun])[]
  /** The command version of each member, and the run that has announced it. */
  readonly versions?: readonly (readonly [member: MemberId, version: number, runNumber?: number])[]
  /** The IDs of runs that were rejected as copies. */
  readonly copies?: readonly string[]
}

/** The content has a checksum, because a wrong number would make healthy members discard their data. */
interface MemoryFile {
  readonly crc32?: number
  readonly memory?: MemoryContent
}

export class PeerMemory {
  readonly #disk: Disk
  /** The cluster that this node belongs to, in case the identity file is lost. */
  #clusterId: string | null
  readonly #met: Map<MemberId, MetRun>
  readonly #versions: Map<MemberId, readonly [version: number, runNumber: number]>
  #copies: readonly string[]
  /** The file was damaged, so it is not known which members this node has met. */
  readonly #isDamaged: boolean
  /** Writes are made one at a time. */
  #written: Promise<void> = Promise.resolve()

  private constructor(disk: Disk, { clusterId, copies = [], met, versions = [] }: MemoryContent, isDamaged = false) {
    this.#disk = disk
    this.#isDamaged = isDamaged
    this.#clusterId = clusterId
    this.#met = new Map(met)
    this.#copies = copies
    this.#versions = new Map(
      versions.map(([member, version, runNumber]) => [
        member,
        [version, runNumber ?? this.#met.get(member)?.number ?? 0],
      ]),
    )
  }

  /** A damaged file is treated as empty, because it is only an additional safeguard against disks that lose acknowledged data. */
  static async open(disk: Disk): Promise<PeerMemory> {
    const bytes = await disk.readFile(PEER_MEMORY_PATH)
    try {
      const { crc32: sum, memory } = JSON.parse(bytes?.toString('utf8') ?? '{}') as MemoryFile
      if (memory !== undefined && sum === checksum(memory)) return new PeerMemory(disk, memory)
    } catch {
      // Treated like a wrong checksum.
    }
    return new PeerMemory(disk, { clusterId: null, met: [] }, bytes !== undefined)
  }

  /** Records that this node belongs to the cluster. Rejects if the disk fails. */
  async belongTo(clusterId: string): Promise<void> {
    const saved = this.#written.then(async () => {
      await this.#save(clusterId, this.#met)
      this.#clusterId = clusterId
    })
    this.#written = saved.catch(() => {})
    await saved
  }

  /** Whether this node has certainly never been in contact with another one. */
  get isEmpty(): boolean {
    return this.#met.size === 0 && !this.#isDamaged
  }

  get clusterId(): string | null {
    return this.#clusterId
  }

  /** Undefined if this node has never learned the member's command version. */
  versionOf(member: MemberId): number | undefined {
    return this.#versions.get(member)?.[0]
  }

  /** The number of the run that has announced versionOf(). -1 if there is none. */
  versionRunOf(member: MemberId): number {
    return this.#versions.get(member)?.[1] ?? -1
  }

  /** Records the command version of `member`. Applies immediately. Resolves when it is durable. Never rejects. */
  rememberVersion(member: MemberId, version: number, runNumber: number, log: Log): Promise<void> {
    setNewest(this.#versions, member, [version, runNumber], MEMBERS_MAX)
    return this.#saveOrWarn(member, 'which commands a member supports', log)
  }

  /** Whether this run or an earlier one on the same disk was rejected as a copy. */
  isCopy({ ids }: MemberRuns): boolean {
    return ids.some((id) => this.#copies.includes(id))
  }

  rememberCopy(member: MemberId, { ids }: MemberRuns, log: Log): void {
    const id = must(ids.at(-1), 'a run has an id')
    if (this.#copies.includes(id)) return
    this.#copies = [...this.#copies, id].slice(-MEMBERS_MAX)
    void this.#saveOrWarn(member, 'that a member has a copy', log)
  }

  #saveOrWarn(member: MemberId, what: string, log: Log): Promise<void> {
    this.#written = this.#written.then(async () => {
      try {
        await this.#save(this.#clusterId, this.#met)
      } catch (error) {
        log.warn({ member, reason: messageOf(error) }, `could not record on disk ${what}`)
      }
    })
    return this.#written
  }

  placeOf(member: MemberId): MeetingPlace | undefined {
    return this.#met.get(member)?.place
  }

  judge(member: MemberId, runs: MemberRuns): RunVerdict {
    const met = this.#met.get(member)
    // This is called for every message, so check the most common case first.
    return met !== undefined && met.id === runs.ids.at(-1) ? 'known' : judgeRuns(runs, met)
  }

  /** Records the latest run of `member`. Resolves when it is durable, and the run is then `known`. Never rejects. */
  remember(
    clusterId: string | null,
    member: MemberId,
    runs: MemberRuns,
    log: Log,
    place?: MeetingPlace,
  ): Promise<void> {
    this.#written = this.#written.then(async () => {
      // Skip this if a previous call has already recorded the run.
      if (this.judge(member, runs) === 'new') await this.#write(clusterId, member, runs, log, place)
    })
    return this.#written
  }

  async #write(
    clusterIdThen: string | null,
    member: MemberId,
    runs: MemberRuns,
    log: Log,
    place?: MeetingPlace,
  ): Promise<void> {
    const id = must(runs.ids.at(-1), 'a run has an id')
    // The node may have joined its cluster in the meantime.
    const clusterId = clusterIdThen ?? this.#clusterId
    const run = { number: runs.number, id, place }
    // A copy that was admitted has replaced its original.
    this.#copies = this.#copies.filter((copy) => !runs.ids.includes(copy))
    const met = new Map(this.#met)
    setNewest(met, member, run, MEMBERS_MAX)
    try {
      await this.#save(clusterId, met)
    } catch (error) {
      // Members must be able to communicate even if this disk is full.
      log.warn({ member, reason: messageOf(error) }, 'could not record on disk that a member has started')
    }
    this.#clusterId = clusterId
    // Until the next start, this node also remembers the members that no longer fit into the file.
    setNewest(this.#met, member, run, Number.POSITIVE_INFINITY)
  }

  #save(clusterId: string | null, met: ReadonlyMap<MemberId, MetRun>): Promise<void> {
    const versions = [...this.#versions].map(([member, known]) => [member, ...known] as const)
    const memory: MemoryContent = { clusterId, met: [...met], versions, copies: this.#copies }
    const text = JSON.stringify({ crc32: checksum(memory), memory })
    return this.#disk.writeFileAtomic(PEER_MEMORY_PATH, Buffer.from(`${text}\n`))
  }
}

/** CRC32 of the content as JSON, in the order in which it is written. */
function checksum(memory: MemoryContent): number {
  return crc32(JSON.stringify(memory))
}

/**
 * Sets an entry and moves it to the end of the map. If there are more than `countMax`, removes those that have not been set for the longest
 * time.
 */
export function setNewest<Value>(map: Map<MemberId, Value>, member: MemberId, value: Value, countMax: number): void {
  map.delete(member)
  map.set(member, value)
  for (const oldest of map.keys()) {
    if (map.size <= countMax) return
    map.delete(oldest)
  }
}
