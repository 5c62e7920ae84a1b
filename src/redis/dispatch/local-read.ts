// Runs the commands that only read collections on the client's own node. Short ones run at once, and the others in a thread.
import { asError } from '../../base/errors.ts'
import { PROCESSED_OPERATIONS_PER_ENTITY_MAX } from '../../contract/limits.ts'
import type { Caller } from '../../services/caller.ts'
import { isPageKey } from '../../state/collection-records.ts'
import type { Entries } from '../../state/state-reader.ts'
import { textsOf, word } from '../protocol/arguments.ts'
import { COLLECTION_COMMANDS } from '../commands/table.ts'
import type { RedisConnection } from '../session/connection.ts'
import { isUnavailable } from '../protocol/errors.ts'
import { foundAt } from '../executor/attempt.ts'
import { CollectionCall } from '../executor/collection-call.ts'
import { SEED_COUNT } from '../executor/formats.ts'
import type { Answer, JobPart, Question } from '../executor/formats.ts'
import { NoRoom, Overlay } from '../executor/overlay.ts'
import { answer, collectionPartOf, jobOf, replyOf } from './job.ts'
import { routesOf } from '../commands/plan.ts'
import { ReplyWriter } from '../protocol/reply-writer.ts'

/** What commands can read and return before the node does something else. This takes a few milliseconds. */
const BRIEF_BYTES_MAX = 2 * 1024 * 1024
/** Reading and decoding a record, handling an argument, or looking at a member takes about as long as copying this much. */
const RECORD_BYTES = 16 * 1024
const ARGUMENT_BYTES = 2 * 1024
const MEMBER_BYTES = 128

/** Gives commands the state of this node, as long as they are brief. Then it throws NoRoom. */
export class BriefReads {
  readonly #connection: RedisConnection
  readonly #caller: Caller
  readonly #entries: Entries
  #leftBytes: number

  constructor(connection: RedisConnection, caller: Caller, entries: Entries, bytesMax = BRIEF_BYTES_MAX) {
    this.#connection = connection
    this.#caller = caller
    this.#entries = entries
    this.#leftBytes = bytesMax
  }

  callTo(out: ReplyWriter, overlay = this.#newOverlay()): CollectionCall {
    const { context, deps } = this.#connection
    const seed = deps.random.int(SEED_COUNT)
    return new CollectionCall({
      overlay,
      context,
      grants: this.#caller.grants,
      out,
      seed,
      replyBytesMax: this.#leftBytes,
    })
  }

  /** Null if there is no time left for the command. */
  run(args: readonly Buffer[]): Buffer | Error | null {
    const out = new ReplyWriter()
    out.version = this.#connection.out.version
    try {
      this.#spend(args.length * ARGUMENT_BYTES)
      const command = COLLECTION_COMMANDS.get(word(args[0]))
      const overlay = this.#newOverlay()
      if (command !== undefined) this.callTo(out, overlay).run(command, textsOf(args))
      const { database, deps, tenant } = this.#connection
      deps.services.keyReads.add(this.#caller.entityId, overlay.tally)
      tenant.hitCount += overlay.tally[database.space].hit
      tenant.missCount += overlay.tally[database.space].miss
      this.#leftBytes -= out.sizeBytes
      return out.take()
    } catch (error) {
      return error instanceof NoRoom ? null : asError(error)
    }
  }

  #newOverlay(): Overlay {
    const nowMs = this.#connection.context.nowMs()
    const batch = { nowMs, cacheTtlMs: 0, replyBytesMax: 0, idStart: Buffer.alloc(0), records: [] }
    const overlay = new Overlay(batch, (question) => this.#answer(question, nowMs))
    overlay.onVisit = (count) => this.#spend(count * MEMBER_BYTES)
    return overlay
  }

  #answer(question: Question, nowMs: number): Answer {
    const { deps } = this.#connection
    const { entityId } = this.#caller
    const place = question.type === 'records' ? question.places[0] : undefined
    // The primary of the cache only sends the keys that a command names.
    if (place === undefined || (isPageKey(place.key) && this.#entries !== deps.reader)) throw new NoRoom()
    const found = foundAt(this.#entries, entityId, place, nowMs)
    this.#spend(RECORD_BYTES + (found.value?.length ?? 0))
    return { type: 'records', records: [found] }
  }

  #spend(sizeBytes: number): void {
    this.#leftBytes -= sizeBytes
    if (this.#leftBytes < 0) throw new NoRoom()
  }
}

/** Resolves with the replies to the first commands, and at least one. */
export async function readSome(
  connection: RedisConnection,
  caller: Caller,
  parts: readonly [JobPart, ...JobPart[]],
): Promise<(Buffer | Error)[]> {
  const { database, deps } = connection
  const places = parts.flatMap(({ hints }) => hints)
  const replies = await deps.services.transactions.read(caller, places, (_, entries) => {
    const reads = new BriefReads(connection, caller, entries)
    const found: (Buffer | Error)[] = []
    for (const { command } of parts) {
      const reply = reads.run(command.args)
      if (reply === null) break
      found.push(reply)
    }
    return found
  })
  if (replies.length > 0) return replies
  const job = jobOf(connection, caller, database, parts[0])
  const hasNoCopy = database.space === 'cache' && deps.services.cacheGroup.isBehind
  return [replyOf(await (hasNoCopy ? deps.jobs.run(job) : deps.jobs.runHere(job)))]
}

export function isPlainRead(name: string): boolean {
  const command = COLLECTION_COMMANDS.get(name)
  return command?.route === 'get' && command.wait === undefined
}

/** Runs the command together with all such commands that have already arrived after it. */
export async function runReads(connection: RedisConnection, first: readonly Buffer[]): Promise<void> {
  const { database, deps, runner } = connection
  const caller = await connection.authenticated()
  const startedMs = deps.clock.monotonicMs()
  const { get: route } = routesOf(database.space)
  const requests = [first, ...connection.following(isPlainRead, PROCESSED_OPERATIONS_PER_ENTITY_MAX)]
  const parts = requests.map((args) => attempt(() => collectionPartOf(args, database)))
  let at = 0
  const reply = (one: Buffer | Error): void => {
    answer(connection, caller, { name: word(requests[at]?.[0]), route }, one, startedMs)
    at += 1
  }
  try {
    await runner.admitMany(caller, route, requests.length)
    for (let part = parts[at]; part !== undefined; part = parts[at]) {
      if (part instanceof Error) {
        reply(part)
        continue
      }
      if (at > 0) await connection.flush().then(() => connection.nextTurn())
      const end = parts.findIndex((one, other) => other > at && one instanceof Error)
      const others = parts.slice(at + 1, end === -1 ? parts.length : end) as JobPart[]
      const replies = await readSome(connection, caller, [part, ...others]).catch((error: unknown) => {
        if (isUnavailable(error)) throw error
        return [asError(error)]
      })
      for (const one of replies) reply(one)
    }
  } catch (error) {
    for (const args of requests.slice(at)) connection.fail(args, error, startedMs)
  }
}

function attempt<Result>(work: () => Result): Result | Error {
  try {
    return work()
  } catch (error) {
    return asError(error)
  }
}
