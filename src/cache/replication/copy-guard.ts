// Collects the facts for copy-rules.ts from this node and the others, and explains why this node is not ready or cannot stop.
import { InsiError } from '../../base/errors.ts'
import { COPYING_CACHE } from '../../contract/cluster-view.ts'
import { isCopyNeeded, isReadyWith, keepsCache, roomFor } from './copy-rules.ts'
import type { CopyStatus } from './copy-rules.ts'
import type { CacheFollower } from './follower.ts'
import type { CacheGroupDeps, CacheSuccession } from './succession.ts'

const ASK_MS = 1_000
/** With fewer voters, no leader is elected until the node is back with its file. */
const TOLERANT_VOTERS_MIN = 3
const MIB = 1024 * 1024

export interface CopyProblem {
  readonly text: string
  readonly cure: string
}

const NEEDED: CopyProblem = {
  text: 'the node waits to stop, because no node that stays has an up-to-date copy of the cache',
  cure: 'Wait until another node has a copy. Stopping this node now can empty the cache.',
}
const COPYING: CopyProblem = {
  text: COPYING_CACHE,
  cure: "If this does not end, check the node's network and processor time.",
}

export class CopyGuard {
  readonly #deps: CacheGroupDeps
  readonly #follower: CacheFollower
  readonly #succession: CacheSuccession
  /** The leader's last answer while this node did not have the cache. */
  #heard: { readonly term: number; readonly status: CopyStatus } | null = null
  #unservedSinceMs: number | null = null
  #wasNeeded = false
  #wasStandingIn = false

  constructor(deps: CacheGroupDeps, follower: CacheFollower, succession: CacheSuccession) {
    this.#deps = deps
    this.#follower = follower
    this.#succession = succession
    deps.replicator.channel.respond('cache-status', () => ({
      type: 'cache-status',
      runId: follower.runId,
      sizeBytes: deps.stores.sizeBytes,
      hasCache: this.#hasCache,
      plan: deps.leaving.state,
      isNeeded: this.#isNeeded,
    }))
  }

  get #hasCache(): boolean {
    const { isHeldBack, primary } = this.#succession
    const { hasCopy, joinedTerm } = this.#follower
    return primary !== null || isHeldBack || (hasCopy && joinedTerm === this.#deps.replicator.term)
  }

  get #isNeeded(): boolean {
    return this.#wasNeeded && this.#deps.leaving.state === 'waits'
  }

  get #leader(): CopyStatus | null {
    return this.#heard?.term === this.#deps.replicator.term ? this.#heard.status : null
  }

  /** Empty while the replicated state is damaged or closed, because the node still has to answer probes and stop. */
  get #inSyncIds(): readonly number[] | null {
    try {
      return this.#deps.storedCache.inSyncIds
    } catch (error) {
      if (!(error instanceof InsiError)) throw error
      return []
    }
  }

  get #isUnserved(): boolean {
    return this.#inSyncIds === null || this.#succession.isWaiting || this.#leader?.hasCache === false
  }

  get hasDeclined(): boolean {
    return this.#follower.declined !== null
  }

  /** Such a node is ready only while the nodes with a copy cannot take clients. */
  get lacksCopy(): boolean {
    return !this.#hasCache && this.#inSyncIds !== null
  }

  /** Only matters until the node has been ready with a copy. */
  get isReady(): boolean {
    if (!this.#succession.isStarted) return false
    const { hasCopy, isReceiving } = this.#follower
    const sinceMs = this.#unservedSinceMs
    return isReadyWith({
      hasCache: this.#hasCache,
      isReceiving: this.#inSyncIds !== null && !hasCopy && isReceiving,
      hasDeclined: this.hasDeclined,
      wasStandingIn: this.#wasStandingIn,
      unservedMs: sinceMs !== null && this.#isUnserved ? this.#deps.clock.monotonicMs() - sinceMs : 0,
      leader: this.#leader,
    })
  }

  get problem(): CopyProblem | null {
    if (this.#hasCache) return this.#isNeeded ? NEEDED : null
    if (this.#follower.declined === null) return this.#follower.isReceiving ? COPYING : null
    const roomBytes = roomFor(this.#deps.sizeBytesMax)
    const sizeBytes = this.#leader?.sizeBytes ?? 0
    const size = sizeBytes > roomBytes ? ` of ${Math.ceil(sizeBytes / MIB)} MiB` : ''
    const text = `the cache${size} does not fit into this node's memory, which has room for ${Math.floor(roomBytes / MIB)} MiB`
    const file = this.#follower.keptFile
    if (file === null || !this.#isUnserved || this.#inSyncIds?.includes(file.runId) !== true)
      return { text, cure: 'Give the node more memory, or delete cache entries.' }
    return {
      text: `${text}. No node serves the cache, but its entries are kept in a file`,
      cure: `Give the node more memory. To give up the cache instead, delete ${file.saved.path} and restart the node.`,
    }
  }

  /** Call this about once a second. */
  async poll(): Promise<void> {
    const { clock, log, replicator, sizeBytesMax } = this.#deps
    const { channel, term } = replicator
    if (this.#hasCache || !this.#isUnserved) this.#unservedSinceMs = null
    else this.#unservedSinceMs ??= clock.monotonicMs()
    const isStandingIn = this.lacksCopy && this.isReady
    const problem = isStandingIn && !this.#wasStandingIn ? this.problem : null
    if (problem !== null) log.warn({}, `${problem.text}. ${problem.cure}`)
    this.#wasStandingIn = isStandingIn
    const { address } = channel.leadership
    if (this.#hasCache || address === null) return
    const status = await this.#ask(address)
    if (status === null) return
    this.#heard = { term, status }
    if (this.#follower.declined !== null && status.sizeBytes <= roomFor(sizeBytesMax)) this.#follower.tryAgain()
  }

  /** Why this node should not stop yet, or null. Call this after it has begun to wait. */
  async reasonToStay(): Promise<string | null> {
    const isNeeded = await this.#askIfNeeded()
    if (isNeeded && !this.#wasNeeded) this.#deps.log.warn({}, NEEDED.text)
    this.#wasNeeded = isNeeded
    return isNeeded ? NEEDED.text : null
  }

  async #askIfNeeded(): Promise<boolean> {
    const { leaving, replicator, stores } = this.#deps
    const { channel } = replicator
    if (leaving.state !== 'waits' || stores.sizeBytes === 0 || channel.voters.count < TOLERANT_VOTERS_MIN) return false
    const inSyncIds = this.#inSyncIds ?? []
    if (!this.#follower.isOneOf(inSyncIds)) return false
    const otherIds = inSyncIds.filter((runId) => runId !== this.#follower.runId)
    const kept = Promise.withResolvers<false>()
    const answers = channel.otherAddresses().map(async (address) => {
      const status = await this.#ask(address)
      if (keepsCache(status, otherIds)) kept.resolve(false)
      return status
    })
    return Promise.race([kept.promise, Promise.all(answers).then((others) => isCopyNeeded(otherIds, others))])
  }

  #ask(address: string): Promise<CopyStatus | null> {
    return this.#deps.replicator.channel.ask(address, { type: 'cache-status' }, ASK_MS)
  }
}
