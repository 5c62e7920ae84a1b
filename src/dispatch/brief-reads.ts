// Runs short reads of collections in the main thread.
import { must } from '../base/assert.ts'
import { asError } from '../base/errors.ts'
import { seededInt } from '../base/hash-mix.ts'
import { foundAt } from '../executor/attempt.ts'
import { ENTRY_LIMITS } from '../executor/batch-limits.ts'
import { CollectionCall } from '../executor/collection-call.ts'
import type { CallParts, RestOfReply } from '../executor/collection-call.ts'
import { SEED_COUNT } from '../executor/formats.ts'
import type { Answer, Question, Seen } from '../executor/formats.ts'
import { BRIEF_BYTES_MAX, BriefWork } from '../executor/main-thread.ts'
import { runOperations } from '../executor/operations.ts'
import { Overlay } from '../executor/overlay.ts'
import { hasFlag } from '../redis/commands/command.ts'
import type { PlanContext } from '../redis/commands/plan.ts'
import { textsOf } from '../redis/protocol/arguments.ts'
import { NoRoom, isRefusal } from '../redis/protocol/errors.ts'
import { ReplyWriter } from '../redis/protocol/reply-writer.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import { isPageKey, isTimed } from '../state/collection-records.ts'
import { NotFetched, storeKeysAt } from '../state/fetching.ts'
import type { Entries } from '../state/state-reader.ts'
import type { Reply, Request } from './request.ts'

/** A command starts over for each record that has to be fetched. One that needs more is left to a thread. */
const REPEATED_RECORDS_MAX = 32
/** The work of a long read in one turn: about fifteen pages. A request of another tenant needs several turns, and waits for this in each. */
const TURN_BYTES = BRIEF_BYTES_MAX / 8

export const isCold = ({ deps }: RedisConnection): boolean => deps.reader.coldReads?.isCold === true

/** A read that has stopped before its members. */
export interface PausedRead {
  /** Of the pages that it needs, roughly, or of its reply so far if that is larger. */
  readonly sizeBytes: () => number
  /** Does the work of one turn, with the pages in `entries`. Returns the parts of the reply once it is complete. */
  readonly resume: (entries: Entries) => Buffer[] | undefined
}

/** Gives commands the state of this node, as long as they are brief. Then it throws NoRoom. */
export class BriefReads {
  /** If it is set, the keys that are read are added to it. */
  seen: Seen[] | undefined
  /** Whether run() stops before members for which there is no time left. It then returns null, and sets `paused`. */
  mayPause = false
  paused: PausedRead | undefined
  readonly #connection: RedisConnection
  readonly #entries: Entries
  /** Where a paused read finds its pages. */
  #pages: Entries | undefined
  readonly #work: BriefWork
  /** Of the current command. */
  #recordCount = 0
  #isTrial = false
  /** The time of the current transaction, so that no key expires in its middle. */
  #transactionMs: number | undefined

  constructor(connection: RedisConnection, entries: Entries, bytesMax?: number) {
    this.#connection = connection
    this.#entries = entries
    this.#work = new BriefWork(bytesMax)
  }

  get leftBytes(): number {
    return this.#work.leftBytes
  }

  callTo(
    context: PlanContext,
    out: ReplyWriter,
    seed = 0,
    overlay = this.#newOverlay(),
    putOff?: CallParts['putOff'],
  ): CollectionCall {
    return new CollectionCall({
      overlay,
      context,
      grants: this.#connection.caller.grants,
      out,
      seed,
      replyBytesMax: this.#work.leftBytes,
      putOff,
    })
  }

  /** Like run(), but leaves no trace. */
  tryOut(request: Request, seed: number): Buffer | Error | null {
    return this.run(request, seed, true)
  }

  /** Adds the records that the following commands will miss first, as far as there is time, so that they are fetched together. */
  addMissing({ storeKeys }: NotFetched, following: readonly Request[], seedAt: (at: number) => number): void {
    for (const [at, request] of following.entries()) {
      try {
        if (request.plan === null && request.transaction === undefined && this.tryOut(request, seedAt(at)) === null)
          return
      } catch (error) {
        if (!(error instanceof NotFetched)) throw error
        storeKeys.push(...error.storeKeys)
      }
    }
  }

  /** Like run(), but also for a transaction. That is null unless all its commands can run at once. */
  runWhole(request: Request, seed: number): Reply | null {
    if (request.transaction === undefined) return this.run(request, seed)
    const { mayPause } = this
    const replies = []
    this.mayPause = false
    this.#transactionMs = this.#connection.deps.services.clock.nowMs()
    try {
      for (const one of request.transaction.queued) {
        const reply = this.run(one, seededInt(seed, replies.length, SEED_COUNT))
        if (reply === null || (reply instanceof Error && isRefusal(reply))) return null
        replies.push(reply)
      }
      return { replies }
    } finally {
      this.mayPause = mayPause
      this.#transactionMs = undefined
    }
  }

  /** Null if there is no time left for the command. */
  run({ args, command, context, plan }: Request, seed: number, isTrial = false): Buffer | Error | null {
    // A lease of the cache only covers the keys that are named.
    if (hasFlag(command, 'finds-keys') && !(isTrial && this.#entries === this.#connection.deps.reader)) return null
    const out = new ReplyWriter()
    out.version = this.#connection.out.version
    this.#recordCount = 0
    this.#isTrial = isTrial
    try {
      this.#work.onArguments(args.length)
      const overlay = this.#newOverlay()
      const putOff =
        this.mayPause && !isTrial ? (rest: RestOfReply) => this.#putOff(rest, context, overlay, out) : undefined
      if (plan !== null) plan.reply(out, runOperations(overlay, plan.operations))
      else
        this.callTo(context, out, seed, overlay, putOff).run('get', must(command.run, 'it has no plan'), textsOf(args))
      if (this.paused !== undefined) return null
      this.#work.leftBytes -= out.sizeBytes
      if (!isTrial) this.#countReads(context, overlay)
      return out.take()
    } catch (error) {
      if (error instanceof NotFetched && this.#recordCount < REPEATED_RECORDS_MAX) throw error
      return error instanceof NoRoom || error instanceof NotFetched ? null : asError(error)
    }
  }

  #putOff(
    { memberCount, sizeBytes, step }: RestOfReply,
    context: PlanContext,
    overlay: Overlay,
    out: ReplyWriter,
  ): boolean {
    if (sizeBytes === 0 || this.#work.hasRoomFor(memberCount, sizeBytes)) return false
    const resume = (entries: Entries): Buffer[] | undefined => {
      this.#pages = entries
      overlay.forgetLeaves(context.space)
      this.#work.leftBytes = BRIEF_BYTES_MAX
      // The rest is for a large member.
      while (this.#work.leftBytes > BRIEF_BYTES_MAX - TURN_BYTES && !isCold(this.#connection)) {
        if (step()) continue
        this.#countReads(context, overlay)
        return out.takeParts()
      }
      return undefined
    }
    this.paused = { sizeBytes: () => Math.max(sizeBytes, out.sizeBytes), resume }
    return true
  }

  #countReads({ space }: PlanContext, { tally }: Overlay): void {
    const { caller, deps, tenant } = this.#connection
    deps.services.keyReads.add(caller.tenantId, tally)
    tenant.hitCount += tally[space].hit
    tenant.missCount += tally[space].miss
  }

  #newOverlay(): Overlay {
    const nowMs = this.#transactionMs ?? this.#connection.deps.services.clock.nowMs()
    const batch = {
      nowMs,
      cacheTtlMs: 0,
      notifyBits: 0,
      batchLimits: ENTRY_LIMITS,
      idStart: Buffer.alloc(0),
      records: [],
    }
    const overlay = new Overlay(batch, (question) => this.#answer(question, nowMs))
    overlay.readsAhead = () => isCold(this.#connection)
    overlay.onVisit = (count) => this.#work.onMembers(count)
    return overlay
  }

  #answer(question: Question, nowMs: number): Answer {
    const { deps } = this.#connection
    const { tenantId } = this.#connection.caller
    if (question.type === 'cursor')
      return {
        type: 'cursor',
        cursor: this.#isTrial ? 0 : deps.questions.remember({ tenantId, space: question.space, after: question.key }),
      }
    const scanned = question.type === 'member' ? deps.questions.cursors.use(question.cursor) : undefined
    if (scanned?.tenantId === tenantId) return { type: 'member', key: scanned.after }
    const places = question.type === 'records' ? question.places : []
    const [place] = places
    // The primary of the cache only sends the keys that a command names.
    if (place === undefined || (isPageKey(place.key) && this.#entries !== deps.reader)) throw new NoRoom()
    try {
      const found = foundAt(this.#pages ?? this.#entries, tenantId, place, nowMs)
      // A field expires without a new revision.
      if (this.seen && found.isCollection && found.value && isTimed(found.value)) throw new NoRoom()
      if (this.seen && !isPageKey(place.key))
        this.seen.push({ space: place.space, key: place.key, revision: found.revision })
      this.#recordCount += 1
      this.#work.onRecord(found)
      return { type: 'records', records: [found] }
    } catch (error) {
      if (error instanceof NotFetched)
        error.storeKeys.push(...storeKeysAt(deps.reader, tenantId, places.slice(1, REPEATED_RECORDS_MAX)))
      throw error
    }
  }
}
