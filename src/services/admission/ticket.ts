// Admits the work of one HTTP request or Redis connection. docs/architecture/requests.md lists the steps.
//
// A step returns a promise only if the work has to wait, because every `await` slows down a short read.
import { assert, must } from '../../base/assert.ts'
import type { Clock } from '../../base/clock.ts'
import { asError } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'
import type { RedisRequest } from '../../contract/redis-routes.ts'
import { STREAM_ENDS } from '../../contract/stream-ends.ts'
import type { RateClass } from '../../peers/service-messages.ts'
import type { StateReader } from '../../state/state-reader.ts'
import type { Caller, QueueSlot } from '../requests/caller.ts'
import { KEY_DELETED } from '../requests/read-gate.ts'
import { hasLostAccess, refusalOfStream } from '../requests/stream-access.ts'
import type { Client, Deadlines } from './deadlines.ts'
import type { HeldBytes } from './memory/byte-budget.ts'
import { outOfClientMemory } from './memory/client-memory.ts'
import type { ClientMemory } from './memory/client-memory.ts'
import type { Pause, RateTokens } from './rate-tokens.ts'
import { fillMsOf } from './rates/buckets.ts'
import type { RateDenial } from './rates/limiter.ts'
import type { PlaceInQueue, WorkQueues } from './work-queues.ts'
import type { WorkKind } from './work.ts'

export interface Admission {
  readonly clock: Clock
  readonly deadlines: Deadlines
  readonly queues: WorkQueues
  readonly memory: ClientMemory
  readonly reader: StateReader
  readonly rateTokens: RateTokens
}

/** Redis commands over HTTP. They use the ticket of their request, and their writes still run when its client has left. */
export interface TicketedRequest extends RedisRequest {
  readonly ticket?: Ticket
  /** Only for one command, or a transaction. */
  readonly idempotency?: Caller['idempotency']
  /** Called whenever the API key is checked again between commands. If it throws, they are refused. */
  readonly checkCaller?: (caller: Caller) => void
}

export class Ticket implements Client, QueueSlot {
  /** Null until the client has a valid key. */
  caller: Caller | null = null
  /** Clear this once a part of the work may have had an effect. */
  canBeRefused: boolean
  /** How long the client has waited before it closed its side. Infinity unless that is all that it has closed. */
  patienceMs = Infinity
  /** Work that is added to the next that enters a queue. */
  owedUnits = 0
  /** How often its work has entered a queue. */
  enteredCount = 0
  /** Called when work is dropped because it has waited too long. Nothing more may run for this client. */
  onLate: ((error: Error) => void) | undefined
  readonly #admission: Admission
  readonly #isGone: () => boolean
  #held: HeldBytes | undefined
  #place: PlaceInQueue | undefined
  /** Of the work that has last entered a queue. */
  #kind: WorkKind | undefined
  #units = 0
  #isClosed = false

  constructor(admission: Admission, canBeRefused: boolean, isGone: () => boolean) {
    this.#admission = admission
    this.canBeRefused = canBeRefused
    this.#isGone = isGone
  }

  get isGone(): boolean {
    return this.#isGone()
  }

  get #caller(): Caller {
    return must(this.caller ?? undefined, 'only the work of a known caller is admitted')
  }

  /** Counts memory until the ticket is closed. Returns false, and counts nothing, if the caller has too much in progress. */
  hold(sizeBytes: number): boolean {
    assert(!this.#isClosed, 'a closed ticket holds nothing')
    return this.caller === null || (this.#held ??= this.#admission.memory.requests.begin(this.caller)).add(sizeBytes)
  }

  /** The same, but throws OVERLOADED. */
  requireMemory(sizeBytes: number): void {
    if (!this.hold(sizeBytes)) throw outOfClientMemory()
  }

  /** Counts operations toward the limits of the key and its tenant. Without a `pause`, it refuses instead of waiting. */
  takeRateTokens(rateClass: RateClass, count: number, pause?: Pause): Promise<void> | undefined {
    const { rateTokens } = this.#admission
    if (count === 0) return undefined
    if (pause === undefined) return rateTokens.takeOrRefuse(this.#caller, rateClass, count)
    const waiting = rateTokens.takeOrWait(this.#caller, rateClass, count, pause)
    if (waiting === undefined) this.requireAccess()
    return waiting?.then(() => this.requireAccess())
  }

  /** Resolves when it is worth asking a rate limit again. */
  backOff({ burst, limit, retryAfterMs }: RateDenial): Promise<void> {
    return this.#admission.deadlines.backOff(this.#caller.tenantId, retryAfterMs, fillMsOf(burst, limit))
  }

  get hasEntered(): boolean {
    return this.#kind !== undefined
  }

  /** Waits in the tenant's queue. Rejects with OVERLOADED if that takes too long, or like requireAccess(). */
  enter(kind: WorkKind, units: number): Promise<void> | undefined {
    this.#kind = kind
    this.enteredCount += 1
    this.#units = units + this.owedUnits
    this.owedUnits = 0
    return this.#enter(kind, this)
  }

  #enter(kind: WorkKind, client: Client): Promise<void> | undefined {
    assert(this.#place === undefined && !this.#isClosed, 'an open ticket has at most one place')
    const place = this.#admission.queues.enter(this.#caller.tenantId, kind, this.#units, client)
    if (!(place instanceof Promise)) return this.#keep(place)
    return place.then(
      (given) => {
        this.#keep(given)
        this.requireAccess()
      },
      (error: unknown) => {
        assert(client.canBeRefused || client.isGone, 'a connected client that cannot be refused keeps waiting')
        this.onLate?.(asError(error))
        throw error
      },
    )
  }

  #keep(place: PlaceInQueue): undefined {
    this.#place = place
    if (this.#kind === 'other' || this.#isClosed) place.leave()
  }

  /** Gives up the place, because the work will take long for a reason other than load. */
  leave(): void {
    this.#place?.leave()
  }

  /** Waits for a place again, after `leave()`. Earlier steps of the work may have had an effect, so only a client that is gone is refused. */
  rejoin(): Promise<void> | undefined {
    const kind = this.#kind
    if (kind === undefined || this.#place === undefined) return undefined
    const [isGone, patienceMs] = [this.#isGone, () => this.patienceMs]
    this.end()
    return this.#enter(kind, {
      canBeRefused: false,
      get isGone() {
        return isGone()
      },
      get patienceMs() {
        return patienceMs()
      },
    })
  }

  /** Keeps the place for a while after the work has ended. */
  linger(durationMs: number): void {
    const place = this.#place
    this.#place = undefined
    this.#admission.clock.after(durationMs, () => place?.leave(), { unref: true })
  }

  /** Call this when the work that has entered has ended. `moreUnits` is what was not known before, such as the size of the reply. */
  end(moreUnits = 0): void {
    this.#place?.end(moreUnits)
    this.#place = undefined
  }

  /** Gives back everything. */
  close(moreUnits = 0): void {
    this.end(moreUnits)
    this.#held?.release()
    this.#isClosed = true
  }

  /** A key can be deleted, a token can expire, and a tenant can be restored during any wait. */
  requireAccess(): void {
    const { clock, reader } = this.#admission
    if (!hasLostAccess(reader, clock, this.#caller)) return
    const isRestored = refusalOfStream(reader, this.#caller) === STREAM_ENDS.restored
    throw isRestored ? insiError('ENTITY_RESTORED') : insiError('AUTHENTICATION_FAILED', KEY_DELETED)
  }
}
