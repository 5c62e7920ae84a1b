// A new primary that is not in the in-sync set asks the other members for a copy that is. This decides how long it tries, because the cache
// is unavailable during the search, and empty if it fails.
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import { hasInSyncFile } from './copy-rules.ts'
import type { CacheFollower } from './follower.ts'
import { CHUNK_TIMEOUT_MS } from './whole-copy.ts'

/** The pause between attempts. */
export const POLL_MS = 50
const ASK_MS = 1_000
/** How long it waits while a member that may have such a copy is silent, is still loading it, or fails to send it. */
const PATIENCE_MS = 60_000
/** The same after most members have lost their memory, because the silent ones have probably lost theirs as well. */
const CRASH_PATIENCE_MS = 4_000
const FETCH_MS_MAX = 3_600_000
/** A transfer starts again after this long without a message. The sender has given up by then, so that two never disturb each other. */
const STALL_MS = CHUNK_TIMEOUT_MS + ASK_MS
/** The same if another member has a copy as well. */
const NEXT_HOLDER_MS = 3_000
const KEPT_FILE = 'a node has too little memory for its cache file. The cluster status says what to do'
const SILENT_HOLDER =
  'a node with the cache file does not respond. Start it with more memory. To give up its file, restart the leader'

export class CopySearch {
  readonly #clock: Clock
  readonly #channel: PeerChannel
  readonly #follower: CacheFollower
  #waitedMs = 0
  #hasFoundHolder = false
  #hasFoundFile = false
  /** The members that had an in-sync file when they last said what they have. */
  #withFile: readonly string[] = []
  /** For the log: the Raft addresses that did not answer the last attempt, and when the search ends without progress. */
  status: { readonly silentNodes?: readonly string[]; readonly emptyInSeconds?: number; readonly reason?: string } = {}

  /** Use one search for each leadership. */
  constructor(clock: Clock, channel: PeerChannel, follower: CacheFollower) {
    this.#clock = clock
    this.#channel = channel
    this.#follower = follower
  }

  /** Tries once to get one of the copies `inSyncIds`. Resolves with false if there is no point in another attempt. */
  async attempt(term: number, inSyncIds: readonly number[]): Promise<boolean> {
    const channel = this.#channel
    const addresses = channel.otherAddresses()
    const ask = (address: string) => channel.ask(address, { type: 'cache-join', term }, ASK_MS)
    const answers = await this.#counted(ASK_MS, Promise.all(addresses.map(ask)))
    const holders = addresses.filter((_, at) => {
      const answer = answers[at]
      return answer?.points[0] !== undefined && inSyncIds.includes(answer.runId)
    })
    if (holders.length > 0) this.status = {}
    if (holders.length > 0 && !this.#hasFoundHolder) {
      // The transfer gets its own time.
      ;[this.#hasFoundHolder, this.#waitedMs] = [true, 0]
      // The leadership moves faster than a copy.
      if (await this.#handOver(holders, false)) return true
    }
    for (const address of holders) {
      // A node that is too small for the cache cannot lead it.
      if (this.#follower.declined !== null && (await this.#handOver([address], true))) return true
      if (this.#follower.declined?.term === term) continue
      const stallMs = address === holders.at(-1) ? STALL_MS : NEXT_HOLDER_MS
      if (await this.#counted(stallMs, this.#fetch(address, term, stallMs))) return true
    }
    const members = [this.#follower, ...answers.filter((one) => one !== null)]
    const silentNodes = addresses.filter((_, at) => answers[at] === null)
    this.#withFile = addresses.filter((address, at) => {
      const answer = answers[at]
      return answer?.isLoading === false ? hasInSyncFile(answer.points, inSyncIds) : this.#withFile.includes(address)
    })
    if (this.#withFile.length > 0 || hasInSyncFile(this.#follower.points, inSyncIds)) {
      // Only the operator gives up such a file.
      ;[this.#hasFoundFile, this.#waitedMs] = [true, 0]
      const silentHolders = silentNodes.filter((address) => this.#withFile.includes(address))
      this.status =
        silentHolders.length === 0 ? { reason: KEPT_FILE } : { silentNodes: silentHolders, reason: SILENT_HOLDER }
      return true
    }
    const isComing = holders.length > 0 || answers.some((one) => one?.isLoading === true)
    // A member without a known address was not asked.
    if (!isComing && !answers.includes(null) && members.length >= channel.memberCount) return false
    const emptyCount = members.filter(({ points }) => points.length === 0).length
    const hasCrashed = !isComing && !this.#hasFoundFile && emptyCount > channel.memberCount / 2
    this.#waitedMs += POLL_MS
    const leftMs = (hasCrashed ? CRASH_PATIENCE_MS : PATIENCE_MS) - this.#waitedMs
    this.status = { silentNodes, emptyInSeconds: Math.ceil(leftMs / 1_000) }
    return leftMs > 0
  }

  #handOver(holders: readonly string[], isTooSmall: boolean): Promise<boolean> {
    return this.#counted(STALL_MS, this.#channel.passLeadershipTo?.(holders, isTooSmall) ?? Promise.resolve(false))
  }

  /** Counts at most `durationMsMax`. The rest was progress, or a pause of this process, which says nothing about the others. */
  async #counted<Result>(durationMsMax: number, work: Promise<Result>): Promise<Result> {
    const startMs = this.#clock.monotonicMs()
    const result = await work
    this.#waitedMs += Math.min(durationMsMax, this.#clock.monotonicMs() - startMs)
    return result
  }

  /** Asks a member to send its copy. Resolves with whether it has arrived. */
  async #fetch(address: string, term: number, stallMs: number): Promise<boolean> {
    const clock = this.#clock
    const sinceMs = clock.monotonicMs()
    const progress = { isOver: false }
    const fetched = this.#channel.ask(address, { type: 'cache-fetch', term }, FETCH_MS_MAX)
    const ended = fetched.then(() => (progress.isOver = true))
    while (!progress.isOver && clock.monotonicMs() - Math.max(sinceMs, this.#follower.receivingMs) < stallMs) {
      await Promise.race([ended, delay(clock, POLL_MS)])
    }
    return this.#follower.joinedTerm === term
  }
}
