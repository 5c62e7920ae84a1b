// Makes the next command of a session wait for memory, but not forever, because the client that holds it may wait for this one.
import { delay } from '../../base/clock.ts'
import { REDIS_LOGIN_BYTES_MAX } from '../../contract/limits.ts'
import { outOfClientMemory } from '../../services/admission/memory/client-memory.ts'
import { NO_AUTH, RedisError, Shortage, tooMuchToCopy } from '../protocol/errors.ts'
import type { Admit } from '../protocol/request-parser.ts'
import { SMALL_ARGUMENT_COUNT_MAX, memoryOfCommand } from './connection-memory.ts'
import type { CommandShare } from './connection-memory.ts'
import type { RedisConnection } from './connection.ts'

/** How often a command that waits for memory asks again. */
const MEMORY_POLL_MS = 50

export class MemoryWaits {
  readonly #session: RedisConnection
  readonly #share: CommandShare
  /** When the next command began to wait. */
  #heldBackSinceMs: number | null = null
  /** Why the next command has been discarded, unless it was too large. */
  #refusal: Error | null = null
  #refusedAtMs = Number.NEGATIVE_INFINITY

  constructor(session: RedisConnection, share: CommandShare) {
    this.#session = session
    this.#share = share
  }

  /** Larger commands are discarded. */
  get commandBytesMax(): number {
    const { deps, isLoggedIn } = this.#session
    return isLoggedIn ? deps.services.commandBytesMax / 2 : REDIS_LOGIN_BYTES_MAX
  }

  admit(argumentCount: number): ReturnType<Admit> {
    const { deps, isLoggedIn, memory } = this.#session
    // All clients without a key share one account, so they must not use it up.
    if (!isLoggedIn && argumentCount > SMALL_ARGUMENT_COUNT_MAX) this.#refusal = new RedisError(NO_AUTH)
    else if (!memory.addCommand(argumentCount, this.#share)) {
      const isTooLarge = !deps.services.memory.requests.canEverHold(memoryOfCommand(argumentCount))
      // Otherwise, each command of a long pipeline would wait again.
      const isHopeless = isTooLarge || deps.services.deadlines.leftMs(null, this.#refusedAtMs) > 0
      if (this.#heldBackSinceMs === null || (!isHopeless && !this.#hasWaitedEnough('commands'))) return 'wait'
      this.#refusedAtMs = deps.clock.monotonicMs()
      this.#refusal = isTooLarge
        ? new RedisError('ERR the command has too many arguments for the memory of this node', {
            limit: 'requestMemory',
          })
        : outOfClientMemory()
    }
    this.#heldBackSinceMs = null
    return this.#refusal === null ? 'read' : 'discard'
  }

  /** Call this once for each command that has been discarded. Returns the reason. */
  takeRefusal(sizeBytes: number): Error {
    const refusal = this.#refusal
    this.#refusal = null
    if (refusal !== null) return refusal
    if (this.#session.isLoggedIn) return tooMuchToCopy(sizeBytes, this.commandBytesMax)
    return new RedisError(`ERR the command is too large before the login. The limit is ${this.commandBytesMax} bytes`, {
      limit: 'loginCommand',
    })
  }

  /** Returns false if the rest of a large command has to wait. Throws if it has waited for too long. */
  expect(sizeBytes: number): boolean {
    if (!this.#session.memory.setArriving(sizeBytes)) {
      if (this.#hasWaitedEnough('arriving'))
        throw new Shortage('ERR too many commands are arriving at the same time', { limit: 'arrivingMemory' })
      return false
    }
    this.#heldBackSinceMs = null
    return true
  }

  /** Resolves when it is time to ask again. */
  wait(): Promise<void> {
    const { clock } = this.#session.deps
    this.#heldBackSinceMs ??= clock.monotonicMs()
    return delay(clock, MEMORY_POLL_MS)
  }

  #hasWaitedEnough(memory: 'arriving' | 'commands'): boolean {
    if (this.#heldBackSinceMs === null) return false
    const { deps, owner, tenant } = this.#session
    const sinceMs = Math.max(this.#heldBackSinceMs, tenant.queuedUntilMs[memory])
    return deps.services.deadlines.leftMs(owner?.tenantId ?? null, sinceMs) <= 0
  }
}
