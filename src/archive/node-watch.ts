// Keeps the archiver in touch with every node, so that it outlasts them when everything is stopped at once.
import { delay } from '../base/clock.ts'
import type { Clock } from '../base/clock.ts'
import type { LogPage } from './log-page.ts'

const ASK_MS = 1_000
const ASK_STOPPING_MS = 50
const MEMBERS_MS = 10_000
/** No node has answered for so long, so all have stopped. */
const GONE_MS = 5_000
/** Nodes that were told to stop together with the archiver show that within this time. */
const CALM_MS = 20_000

export interface NodeWatchDeps {
  readonly clock: Clock
  readonly nodeIds: () => Promise<readonly string[]>
  readonly ask: (nodeId: string) => Promise<LogPage['ending']>
  /** Ends the requests. */
  readonly signal: AbortSignal
}

export class NodeWatch {
  readonly #deps: NodeWatchDeps
  readonly #asked = new Set<string>()
  /** When the last request to each node that has failed was sent. */
  readonly #failedAtMs = new Map<string, number>()
  #members: readonly string[] = []
  /** Monotonic times: when a node last answered, and when one last failed to, or was about to stop. */
  #answerAtMs = -Infinity
  #unrestAtMs = -Infinity

  constructor(deps: NodeWatchDeps) {
    this.#deps = deps
  }

  /**
   * Asks each node regularly. After `stop` has aborted, resolves once all nodes have stopped (with true), once it is clear that they keep
   * running, or after `lingerMs`.
   */
  async outlast(stop: AbortSignal, lingerMs: number): Promise<boolean> {
    const { clock } = this.#deps
    void this.#followMembers()
    if (!stop.aborted) await new Promise((resolve) => stop.addEventListener('abort', resolve))
    const stoppedMs = clock.monotonicMs()
    for (let nowMs = stoppedMs; nowMs < stoppedMs + lingerMs; nowMs = clock.monotonicMs()) {
      if (this.#areAllGone(nowMs)) return this.#answerAtMs > stoppedMs - GONE_MS
      if (nowMs - Math.max(stoppedMs, this.#unrestAtMs) > CALM_MS) break
      await this.#pause(ASK_STOPPING_MS)
    }
    return false
  }

  /** Call this when a node has answered another request. */
  noteAnswer(): void {
    this.#answerAtMs = this.#deps.clock.monotonicMs()
  }

  /** Time alone is no proof, because this process may have been paused. */
  #areAllGone(nowMs: number): boolean {
    const failuresMs = this.#members.map((nodeId) => this.#failedAtMs.get(nodeId) ?? -Infinity)
    return Math.min(nowMs, ...failuresMs) > this.#answerAtMs + GONE_MS
  }

  async #followMembers(): Promise<void> {
    const { nodeIds, signal } = this.#deps
    while (!signal.aborted) {
      this.#members = await nodeIds().catch(() => this.#members)
      for (const nodeId of this.#members) if (!this.#asked.has(nodeId)) void this.#follow(nodeId)
      await this.#pause(this.#members.length === 0 ? ASK_MS : MEMBERS_MS)
    }
  }

  async #follow(nodeId: string): Promise<void> {
    const { ask, clock, signal } = this.#deps
    this.#asked.add(nodeId)
    while (!signal.aborted && this.#members.includes(nodeId)) {
      const askedMs = clock.monotonicMs()
      const ending = await ask(nodeId).catch(() => 'silent' as const)
      if (ending === 'silent') this.#failedAtMs.set(nodeId, askedMs)
      else this.noteAnswer()
      if (ending !== undefined) this.#unrestAtMs = clock.monotonicMs()
      await this.#pause(ending === 'stopping' ? ASK_STOPPING_MS : ASK_MS)
    }
    this.#asked.delete(nodeId)
  }

  #pause(durationMs: number): Promise<void> {
    return delay(this.#deps.clock, durationMs, this.#deps.signal).catch(() => {})
  }
}
