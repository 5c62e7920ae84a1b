// Turns commands into the sources of live views. Each page is authorized like a client that sends the command. The reads that pages share
// then run in a session of the tenant, with its limits and metrics.
import { LimitError } from '../../base/errors.ts'
import { keptTogether } from '../../base/kept-bytes.ts'
import { latin1Of } from '../../base/latin1.ts'
import { insiError } from '../../contract/errors.ts'
import { LIVE_ARGUMENTS_MAX, LIVE_RESULT_BYTES_MAX } from '../../contract/limits.ts'
import type { LiveRequest } from '../../contract/redis-routes.ts'
import { hasFlag, keyNamesOf } from '../../redis/commands/command.ts'
import type { TableEntry } from '../../redis/commands/command.ts'
import { idOf } from '../../redis/commands/streams/stream.ts'
import { word } from '../../redis/protocol/arguments.ts'
import {
  NoRoom,
  RedisError,
  SYNTAX_ERROR,
  Shortage,
  failureOf as causeOf,
  isPassing,
  replyCodeOf,
} from '../../redis/protocol/errors.ts'
import type { ConnectionDeps, RedisConnection } from '../../redis/session/connection.ts'
import type { Caller } from '../../services/requests/caller.ts'
import type { LiveCommand, LivePart, LiveResult, LiveSource } from '../../services/streams/changes/live-pages.ts'
import { storedKeyOf } from '../../state/database-keys.ts'
import { runRequest } from '../http-requests.ts'
import { contextOf, prepare } from '../request.ts'
import { ReplyJson, failureOf, jsonOfBytes, resultOf } from './reply-json.ts'
import type { ConvertedEntry, ListShape } from './reply-json.ts'
import { POSITION, rangeFrom, stepFrom } from './stream-position.ts'
import type { StreamFacts } from './stream-position.ts'

type Args = readonly Buffer[]

const ENTRIES_PER_READ_MAX = 512
/** Room for the entries of a stream, the one before them, and the beginning of the reply to XINFO. */
const STREAM_REPLY_BYTES_MAX = 2 * LIVE_RESULT_BYTES_MAX + 1024
const COMMA = Buffer.from(',')
const TOO_LARGE = `ERR the result is too large to follow. The limit is ${LIVE_RESULT_BYTES_MAX} bytes`

/** A command that is refused does not affect the others. If it is the only one, this rejects. */
export async function liveCommandsOf(
  deps: ConnectionDeps,
  caller: Caller,
  request: LiveRequest,
): Promise<LiveCommand[]> {
  const positions = request.since.split(',').map((one) => one.split(';'))
  if (!positions.flat().every((one) => one === '' || POSITION.test(one)))
    throw insiError('INVALID_PARAMETER', 'Invalid since parameter: must be the id of a message')
  const reads = new SharedReads(deps, caller, request)
  const commands: LiveCommand[] = []
  const nothing = { token: '', address: '', commands: [], isTransaction: false, receive: () => {} }
  await runRequest(deps, nothing, (connection) => {
    connection.actFor(caller)
    connection.select(request.db)
    for (const [at, args] of (request.commands as readonly (Args | Error)[]).entries()) {
      try {
        if (args instanceof Error) throw args
        commands.push(partsOf(connection, args, reads, positions[at] ?? []))
      } catch (error) {
        const cause = causeOf(error)
        const ownLimit = cause.limit === 'liveArguments' ? cause.limit : undefined
        if (request.commands.length === 1) throw new LimitError(ownLimit, replyCodeOf(cause.text), cause.text)
        deps.services.refusals.note(caller, cause, 'stream')
        commands.push(failureOf(connection.errorText(error)))
      }
    }
  })
  return commands
}

function partsOf(connection: RedisConnection, args: Args, reads: SharedReads, since: readonly string[]): LivePart[] {
  // The keys of a much longer command would only be checked when it runs.
  if (args.length > LIVE_ARGUMENTS_MAX)
    throw new RedisError(`ERR the command is too long to follow. The limit is ${LIVE_ARGUMENTS_MAX} arguments`, {
      limit: 'liveArguments',
    })
  const context = contextOf(connection)
  const { command, error } = prepare(connection, args, context)
  if (error !== null) throw error
  const hasPattern = hasFlag(command, 'finds-keys') && args.slice(2).some((one) => one.includes('*'))
  if (command.access !== 'get' || command.serve !== undefined || hasPattern)
    throw new RedisError(`ERR ${command.name} cannot be followed. Use a command that only reads the keys that it names`)
  const keys = keptTogether(keyNamesOf(command, args))
  if (keys.length === 0) throw new RedisError(SYNTAX_ERROR)
  const sourceOf = (what: Args, names: Args, read: LiveSource['read']): LiveSource => ({
    id: JSON.stringify([context.space, context.number, reads.isRaw, command.name, ...what.map(latin1Of)]),
    space: context.space,
    number: context.number,
    names: names.map(latin1Of),
    cost: command.name === 'XREAD' ? 2 : names.length,
    isTimed: hasFlag(command, 'depends-on-time'),
    read: (...request) => read(...request).catch(shortageOf),
  })
  if (command.name !== 'XREAD')
    return [{ source: sourceOf(args.slice(1), keys, reads.ofCommand(command, args)), position: '', isResumed: false }]
  return keys.map((key, at) => {
    const start = word(args.at(at - keys.length))
    const resumed = since[at] ?? ''
    const mark = since[keys.length + at] ?? ''
    if (start !== '$' && start !== '+') idOf(start)
    if (resumed !== '') idOf(resumed.split('/')[0])
    return {
      source: sourceOf([key], [key], reads.ofStream(key)),
      position: resumed === '' ? start : `${resumed};${mark}`,
      isResumed: resumed !== '',
    }
  })
}

/** Throws all other errors. */
function shortageOf(error: unknown): LiveResult {
  if (!(error instanceof Shortage)) throw error
  return { ...failureOf(error.message, 'OVERLOADED'), isShortage: true }
}

function shapeOf({ group, name }: TableEntry): ListShape {
  if (name === 'XRANGE' || name === 'XREVRANGE') return 'entries'
  if (name === 'ZRANK' || name === 'ZREVRANK') return 'ranked'
  return group === 'sorted-set' && name !== 'ZSCAN' ? 'scores' : 'plain'
}

class SharedReads {
  readonly isRaw: boolean
  readonly #deps: ConnectionDeps
  readonly #caller: Caller
  readonly #db: number

  constructor(deps: ConnectionDeps, { tenantId, scope }: Caller, { db, isRaw }: LiveRequest) {
    this.isRaw = isRaw
    this.#deps = deps
    this.#db = db
    // It has no key, so that it outlasts that of the first page, and shares no request with the commands of a key. Like those of a token,
    // its slow commands do not hold up the tenant's backend.
    const unrestricted = { kind: 'root', grants: [], endsAtMs: null, tokenId: `live ${tenantId}` } as const
    this.#caller = { ...unrestricted, tenantId, keyUuid: '', presentedKeyUuid: '', scope }
  }

  ofCommand(command: TableEntry, args: Args): LiveSource['read'] {
    return async (_position, signal) => {
      const { bytes } = await this.#run([args], this.isRaw ? 2 : 3, LIVE_RESULT_BYTES_MAX, signal)
      if (bytes.length > LIVE_RESULT_BYTES_MAX) return this.#tooLarge()
      const reply = this.#replyOf(bytes)
      return reply.error === null ? resultOf([await reply.next(shapeOf(command))]) : failureOf(reply.error)
    }
  }

  ofStream(key: Buffer): LiveSource['read'] {
    let countMax = ENTRIES_PER_READ_MAX
    return async (position, signal, wasRemoved) => {
      let from = position
      let hasAnchor = true
      let hasGap = wasRemoved
      const { appliedIndex } = this.#deps.reader
      for (;;) {
        const range = { position: from, countMax, hasAnchor }
        const found = await this.#readRange(key, rangeFrom(key, range), signal)
        if (typeof found === 'string') return failureOf(found)
        const step = found && stepFrom(range, { ...found, tenantId: this.#caller.tenantId })
        const sizeBytes = step?.entries.reduce((sum, { reply }) => sum + reply.length, 0) ?? 0
        if (step === null || sizeBytes > LIVE_RESULT_BYTES_MAX) {
          if (countMax === 1 && !hasAnchor) return this.#tooLarge()
          hasAnchor = countMax > 1
          countMax = Math.ceil(countMax / 8)
          continue
        }
        hasGap ||= step.hasGap
        const addedCount = found?.facts?.['entries-added'] ?? 0
        // A page that has seen no stream has no mark to compare. Only after the read does this node know of all earlier deletions.
        if (addedCount > 0 && position.startsWith('0-0/0;'))
          hasGap ||= this.#peakLengthOf(key, appliedIndex) > addedCount
        from = step.position
        if (step.startsOver) continue
        if (sizeBytes < LIVE_RESULT_BYTES_MAX / 4) countMax = Math.min(2 * countMax, ENTRIES_PER_READ_MAX)
        const entries = step.entries.flatMap(({ json }, at) => (at === 0 ? [json] : [COMMA, json]))
        const json = [`{"key":${jsonOfBytes(key)},"entries":[`, ...entries, `],"gap":${hasGap}}`]
        return resultOf(json, { position: from, hasMore: step.hasMore, isEmpty: entries.length === 0 && !hasGap })
      }
    }
  }

  #peakLengthOf(key: Buffer, untilRevision: number): number {
    const { tenantId } = this.#caller
    const database = this.#deps.reader.databaseOf(tenantId, this.#db)
    return this.#deps.services.watches.peakLengthOf(tenantId, database.space, storedKeyOf(database, key), untilRevision)
  }

  /** Resolves with the text of an error, or with null if the range is too large. */
  async #readRange(key: Buffer, range: readonly (Buffer | string)[], signal: AbortSignal) {
    // XINFO comes last, because it ends with two entries of any size.
    const commands = [range, ['XINFO', 'STREAM', key]].map((args) => args.map((one) => Buffer.from(one)))
    const { bytes, hasNoRoom } = await this.#run(commands, 3, STREAM_REPLY_BYTES_MAX, signal)
    if (hasNoRoom) return null
    return streamIn(this.#replyOf(bytes)).catch((error: unknown) => {
      if (bytes.length <= STREAM_REPLY_BYTES_MAX) throw error
      return null
    })
  }

  /** Several commands are a transaction. Replies are cut off just after `bytesMax`. Rejects with temporary errors. */
  async #run(commands: readonly Args[], version: 2 | 3, bytesMax: number, signal: AbortSignal) {
    const parts: Uint8Array[] = []
    const errors: unknown[] = []
    let leftBytes = bytesMax + 1
    const receive = (bytes: Uint8Array): void => {
      if (leftBytes > 0) parts.push(bytes.subarray(0, leftBytes))
      leftBytes -= bytes.length
    }
    const request = { token: '', address: '', commands, isTransaction: commands.length > 1, signal, receive }
    await runRequest(this.#deps, request, (connection) => {
      connection.actFor(this.#caller)
      connection.select(this.#db)
      connection.name = 'live-view'
      connection.out.version = version
      connection.onError = (error) => errors.push(error)
    })
    if (errors.some(isPassing)) throw errors.find(isPassing)
    return { bytes: Buffer.concat(parts), hasNoRoom: errors.some((error) => error instanceof NoRoom) }
  }

  #replyOf(bytes: Buffer): ReplyJson {
    const { channel } = this.#deps.replicator
    return new ReplyJson(bytes, () => new Promise((resolve) => channel.schedule(resolve)), this.isRaw)
  }

  #tooLarge() {
    this.#deps.services.refusals.note(this.#caller, 'liveResult', 'stream')
    return failureOf(TOO_LARGE)
  }
}

/** Takes the replies to a transaction with a range and XINFO. A string is an error. */
async function streamIn(reply: ReplyJson): Promise<string | { entries: ConvertedEntry[]; facts: StreamFacts | null }> {
  // MULTI, the two commands, and the beginning of EXEC.
  for (let count = 0; count < 4 && reply.error === null; count += 1) reply.head()
  if (reply.error !== null) return reply.error
  const entries = await reply.entries()
  // The range would have failed for any other reason than a missing key.
  if (reply.error !== null) return { entries, facts: null }
  reply.head()
  const next = async (): Promise<unknown> => JSON.parse(String(await reply.next()))
  const facts = new Map<unknown, unknown>()
  while (!facts.has('recorded-first-entry-id')) facts.set(await next(), await next())
  return { entries, facts: Object.fromEntries(facts) as StreamFacts }
}
