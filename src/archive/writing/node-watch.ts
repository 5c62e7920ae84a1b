// Keeps the archiver in touch with every node, so that it outlasts them when everything is stopped at once.
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'

const ASK_MS = 1_000
const ASK_STOPPING_MS = 50
const MEMBERS_MS = 10_000
/** A node that has failed to answer so often in a row is not waited for. */
const FAILURES_MAX = 5

/** `relieved`: the node has heard from another archiver that is further. */
export type NodeAnswer = 'running' | 'stopping' | 'relieved'

export interface NodeWatchDeps {
  readonly clock: Clock
  readonly nodeIds: () => Promise<readonly string[]>
  readonly ask: (nodeId: string) => Promise<NodeAnswer>
  /** Ends the requests. */
  readonly signal: AbortSignal
}

interface Heard {
  readonly answer: NodeAnswer | undefined
  /** Since that answer. */
  readonly failureCount: number
}

const hasStopped = (heard: Heard | undefined): boolean => heard?.answer === 'stopping' && heard.failureCount > 0

export class NodeWatch {
  readonly #deps: NodeWatchDeps
  /** For each node that is being asked. */
  readonly #heard = new Map<string, Heard>()
  #members: readonly string[] = []

  constructor(deps: NodeWatchDeps) {
    this.#deps = deps
  }

  /**
   * Asks each node regularly. After `stop` has aborted, resolves once no node is left, once another archiver has taken over, or after
   * `lingerMs`. Resolves with true if every node has said that it stops.
   */
  async outlast(stop: AbortSignal, lingerMs: number): Promise<boolean> {
    const { clock } = this.#deps
    await this.#findMembers()
    void this.#followMembers()
    if (!stop.aborted) await new Promise((resolve) => stop.addEventListener('abort', resolve))
    for (const endMs = clock.monotonicMs() + lingerMs; ; await this.#pause(ASK_STOPPING_MS)) {
      const all = this.#members.map((nodeId) => this.#heard.get(nodeId))
      if (all.length > 0 && all.every(hasStopped)) return true
      const areGone = all.every((heard) => hasStopped(heard) || (heard?.failureCount ?? 0) >= FAILURES_MAX)
      const isRelieved = all.some((heard) => heard?.answer === 'relieved')
      if (areGone || isRelieved || clock.monotonicMs() >= endMs) return false
    }
  }

  async #followMembers(): Promise<void> {
    for (;;) {
      await this.#pause(this.#members.length === 0 ? ASK_MS : MEMBERS_MS)
      if (this.#deps.signal.aborted) return
      await this.#findMembers()
    }
  }

  async #findMembers(): Promise<void> {
    this.#members = await this.#deps.nodeIds().catch(() => this.#members)
    for (const nodeId of this.#members) if (!this.#heard.has(nodeId)) void this.#follow(nodeId)
  }

  async #follow(nodeId: string): Promise<void> {
    const { ask, clock, signal } = this.#deps
    let heard: Heard = { answer: undefined, failureCount: 0 }
    this.#heard.set(nodeId, heard)
    while (!signal.aborted && this.#members.includes(nodeId)) {
      const askedAtMs = clock.monotonicMs()
      const answer = await ask(nodeId).catch(() => undefined)
      heard = answer === undefined ? { ...heard, failureCount: heard.failureCount + 1 } : { answer, failureCount: 0 }
      this.#heard.set(nodeId, heard)
      // The node may have waited for new entries before it answered.
      const tookMs = answer === undefined ? 0 : clock.monotonicMs() - askedAtMs
      await this.#pause(answer === 'stopping' ? ASK_STOPPING_MS : Math.max(0, ASK_MS - tookMs))
    }
    this.#heard.delete(nodeId)
  }

  #pause(durationMs: number): Promise<void> {
    return delay(this.#deps.clock, durationMs, this.#deps.signal).catch(() => {})
  }
}
