// The loop around the Raft core. All input is queued and passed to the core in turns. Each turn then carries out what the core requests.
//
//   messages, proposals, reads --> turn --> messages ------------------------------------> peers
//                                   |  \--> hard state, log --> flush --> durable messages --> peers
//                                   |                             |
//                                   +<----- persisted ------------+
//
// Only one flush runs at a time (group commit). All changes made in the meantime share the next one.
import type { Timer } from '../../base/clock.ts'
import { asError, InsiError, messageOf } from '../../base/errors.ts'
import type { Raft } from '../../raft/raft.ts'
import type { HardState, MemberId, Message, ReadState, SnapshotMeta } from '../../raft/types.ts'
import type { ReplicaLog } from './replica-log.ts'
import type { ReplicaDeps } from '../replica-options.ts'

/** Maximum number of peer messages waiting for a turn. Raft resends dropped messages. */
const INBOX_MESSAGES_MAX = 8_192
/** Maximum number of messages waiting for a flush. This is only reached if the disk hangs. Raft resends dropped messages. */
const DURABLE_MESSAGES_MAX = 8_192
/** Maximum number of messages per turn, so that proposals and ticks do not have to wait long. */
const TURN_MESSAGES_MAX = 1_024
/** How long the commit index waits for the next entries. Sending it separately adds four messages to the six of a write. */
const COMMIT_DELAY_MS = 2

/** Callbacks of the loop. They are called synchronously during a turn. */
export interface LoopHooks {
  send(message: Message): void
  /** Passes waiting proposals and reads to the core. */
  beforeEffects(): void
  onReadStates(states: readonly ReadState[]): void
  onSnapshotsToSend(members: readonly MemberId[]): void
  /** The core has accepted a staged snapshot. There are no flushes until releaseFlushes() is called. */
  onInstallSnapshot(meta: SnapshotMeta): void
  /** Called at the end of a turn. The commit index, the durable index, the role or the membership may have changed. */
  afterEffects(): void
  /** A flush with new entries begins. The result is called when it has ended. */
  onSync(sizeBytes: number): () => void
}

export interface LoopDeps extends Pick<ReplicaDeps, 'clock' | 'observer' | 'onFatal' | 'schedule'> {
  readonly raft: Raft
  readonly log: ReplicaLog
  readonly hooks: LoopHooks
}

export class ReplicaLoop {
  readonly #deps: LoopDeps
  #inbox: Message[] = []
  #isTurnScheduled = false
  #isInTurn = false
  #isStopped = false
  /** The latest hard state that is not part of a flush yet. */
  #hardState: HardState | null = null
  /** Messages that can be sent after the next flush. */
  #durableMessages: Message[] = []
  /** Messages that can be sent after the current flush. Null if there is none. */
  #flushMessages: Message[] | null = null
  #flush: Promise<void> | null = null
  #areFlushesHeld = false
  #flushingSinceMs: number | null = null
  #commitTimer: Timer | null = null

  constructor(deps: LoopDeps) {
    this.#deps = deps
  }

  /** Monotonic start time of the current flush, or null. */
  get flushingSinceMs(): number | null {
    return this.#flushingSinceMs
  }

  /** Queues a message from a peer. Drops it if too many are waiting. */
  receive(message: Message): void {
    if (this.#isStopped) return
    if (this.#inbox.length >= INBOX_MESSAGES_MAX) {
      this.#deps.observer.onMessageDropped()
      return
    }
    this.#inbox.push(message)
    this.requestTurn()
  }

  /** Schedules a turn. All requests made before it starts share that turn. */
  requestTurn(): void {
    if (this.#isTurnScheduled || this.#isStopped) return
    this.#isTurnScheduled = true
    this.#deps.schedule(() => {
      this.#isTurnScheduled = false
      this.runTurn()
    })
  }

  runTurn(): void {
    if (this.#isStopped || this.#isInTurn) return
    this.#isInTurn = true
    this.#guard(() => {
      this.#stepInbox()
      this.#deps.hooks.beforeEffects()
      this.#carryOutEffects()
      this.#startFlushIfDue()
      this.#announceCommitSoon()
      this.#deps.hooks.afterEffects()
    })
    this.#isInTurn = false
  }

  /** Calls the core outside of a turn and returns its result. Undefined if the loop has stopped. The next turn handles the consequences. */
  tell<Result>(report: (raft: Raft) => Result): Result | undefined {
    if (this.#isStopped) return undefined
    const result = this.#guard(() => report(this.#deps.raft))
    this.requestTurn()
    return result
  }

  /** Handles a message immediately, before those that are waiting, and carries out what the core requests. */
  stepNow(message: Message): void {
    if (this.#isStopped) return
    this.#guard(() => {
      this.#deps.raft.step(message)
      this.#carryOutEffects()
      this.#startFlushIfDue()
    })
    this.requestTurn()
  }

  /** Call this when the snapshot from onInstallSnapshot() has replaced the state. The log reset can then become durable. */
  releaseFlushes(): void {
    this.#areFlushesHeld = false
    this.requestTurn()
  }

  /** Runs no more turns. Resolves when the log is durable and no flush is running. */
  async stop(): Promise<void> {
    const hasFailed = this.#isStopped
    this.#isStopped = true
    this.#inbox = []
    this.#commitTimer?.cancel()
    await this.#flush
    if (!hasFailed && this.#needsFlush() && !this.#areFlushesHeld) await this.#runFlush()
  }

  #stepInbox(): void {
    const count = Math.min(this.#inbox.length, TURN_MESSAGES_MAX)
    if (count === 0) return
    const messages = this.#inbox
    this.#inbox = count === messages.length ? [] : messages.slice(count)
    for (let position = 0; position < count; position++) {
      const message = messages[position]
      if (message !== undefined) this.#deps.raft.step(message)
    }
    if (this.#inbox.length > 0) this.requestTurn()
  }

  #carryOutEffects(): void {
    const { raft, hooks } = this.#deps
    while (raft.hasEffects()) {
      const effects = raft.takeEffects()
      for (const message of effects.messages) hooks.send(message)
      if (effects.hardState !== null) this.#hardState = effects.hardState
      if (effects.installSnapshot !== null) {
        this.#areFlushesHeld = true
        hooks.onInstallSnapshot(effects.installSnapshot)
      }
      this.#sendWhenDurable(effects.durableMessages)
      if (effects.readStates.length > 0) hooks.onReadStates(effects.readStates)
      if (effects.snapshotsToSend.length > 0) hooks.onSnapshotsToSend(effects.snapshotsToSend)
    }
  }

  #announceCommitSoon(): void {
    if (this.#deps.raft.hasUnsentCommit) {
      this.#commitTimer ??= this.#deps.clock.after(COMMIT_DELAY_MS, () => {
        this.#commitTimer = null
        this.tell((raft) => raft.announceCommit())
      })
    } else {
      this.#commitTimer?.cancel()
      this.#commitTimer = null
    }
  }

  #sendWhenDurable(messages: readonly Message[]): void {
    if (messages.length === 0) return
    if (this.#durableMessages.length >= DURABLE_MESSAGES_MAX) this.#deps.observer.onMessageDropped()
    else if (this.#needsFlush()) this.#durableMessages.push(...messages)
    // Nothing has changed since the current flush started, so these messages only depend on that flush.
    else if (this.#flushMessages !== null) this.#flushMessages.push(...messages)
    else for (const message of messages) this.#deps.hooks.send(message)
  }

  #needsFlush(): boolean {
    return this.#hardState !== null || this.#deps.log.isDirty || this.#durableMessages.length > 0
  }

  #startFlushIfDue(): void {
    if (this.#flush !== null || this.#areFlushesHeld || this.#deps.log.isCutting || !this.#needsFlush()) return
    this.#flush = this.#runFlush()
  }

  async #runFlush(): Promise<void> {
    const { clock, log, observer } = this.#deps
    const hardState = this.#hardState
    const messages = this.#durableMessages
    this.#hardState = null
    this.#durableMessages = []
    this.#flushMessages = messages
    const startedMs = clock.monotonicMs()
    this.#flushingSinceMs = startedMs
    const [entryCount, sizeBytes] = [log.lastIndex - log.durableIndex, log.unflushedBytes]
    const onSynced = entryCount > 0 ? this.#deps.hooks.onSync(sizeBytes) : undefined
    try {
      await log.flush(hardState)
    } catch (error) {
      this.#flushMessages = null
      this.#flush = null
      this.#fail(
        new InsiError('STORAGE_FAILED', `the log could not be made durable: ${messageOf(error)}`, { cause: error }),
      )
      return
    }
    this.#flushingSinceMs = null
    onSynced?.()
    observer.onFlush({ durationMs: clock.monotonicMs() - startedMs, entryCount, sizeBytes })
    this.#flushMessages = null
    this.#flush = null
    if (this.#isStopped) return
    this.#guard(() => this.#reportDurable(messages))
    this.runTurn()
  }

  #reportDurable(messages: readonly Message[]): void {
    const { hooks, log, raft } = this.#deps
    for (const message of messages) hooks.send(message)
    const term = log.termAt(log.durableIndex)
    if (term !== undefined) raft.persisted(log.durableIndex, term)
  }

  /** Runs a step of the loop. An exception means that an invariant is broken and the node must not continue. */
  #guard<Result>(step: () => Result): Result | undefined {
    try {
      return step()
    } catch (error) {
      this.#fail(asError(error))
      return undefined
    }
  }

  #fail(error: Error): void {
    if (this.#isStopped) return
    this.#isStopped = true
    this.#deps.onFatal(error)
  }
}
