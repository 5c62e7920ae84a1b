// Turns commands into the sources of live views. Each page is authorized like a client that sends the command. The reads that pages share
// then run on a connection of the tenant, with its limits and metrics.
import { latin1Of } from '../../base/latin1.ts'
import { insiError } from '../../contract/errors.ts'
import { LIVE_ARGUMENTS_MAX, LIVE_RESULT_BYTES_MAX } from '../../contract/limits.ts'
import { UNKNOWN_OUTCOME_REPLY } from '../../contract/redis-routes.ts'
import type { LiveRequest } from '../../contract/redis-routes.ts'
import type { LiveCommand, LivePart, LiveSource } from '../../services/changes/live-pages.ts'
import type { Caller } from '../../services/core/caller.ts'
import { hasFlag, keyNamesOf } from '../commands/command.ts'
import type { TableEntry } from '../commands/command.ts'
import { idOf } from '../commands/streams/stream.ts'
import { contextOf, prepare } from '../dispatch/request.ts'
import { runRequest } from '../http-requests.ts'
import { word } from '../protocol/arguments.ts'
import { RedisError, SYNTAX_ERROR, failureOf as causeOf } from '../protocol/errors.ts'
import type { ConnectionDeps, RedisConnection } from '../session/connection.ts'
import { ReplyJson, errorTypeOf, failureOf, jsonOfBytes, resultOf } from './reply-json.ts'
import type { ListShape } from './reply-json.ts'
import { POSITION, stepFrom } from './stream-position.ts'
import type { StreamFacts } from './stream-position.ts'

type Args = readonly Buffer[]

/** Their results change although no key does. */
const TIMED: ReadonlySet<string> = new Set(['ttl', 'pttl', 'httl', 'hpttl', 'xpending', 'xinfo|consumers'])
const ENTRIES_PER_READ_MAX = 512
const TOO_LARGE = `ERR the result is too large to follow. The limit is ${LIVE_RESULT_BYTES_MAX} bytes`
/** These say nothing about the data. */
const TEMPORARY = ['TRYAGAIN', 'NOAUTH', UNKNOWN_OUTCOME_REPLY]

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
  const { signal } = new AbortController()
  const nothing = { token: '', address: '', commands: [], isTransaction: false, signal, receive: () => {} }
  await runRequest(deps, nothing, (connection) => {
    connection.actFor(caller)
    connection.select(request.db)
    for (const [at, args] of (request.commands as readonly Args[]).entries()) {
      try {
        commands.push(partsOf(connection, args, reads, positions[at] ?? []))
      } catch (error) {
        const cause = causeOf(error)
        if (request.commands.length === 1) throw insiError(errorTypeOf(cause.text), cause.text)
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
    throw new RedisError(`ERR the command is too long to follow. The limit is ${LIVE_ARGUMENTS_MAX} arguments`)
  const context = contextOf(connection)
  const { command, error } = prepare(connection, args, context)
  if (error !== null) throw error
  const hasPattern = hasFlag(command, 'finds-keys') && args.slice(2).some((one) => one.includes('*'))
  if (command.access !== 'get' || command.serve !== undefined || hasPattern)
    throw new RedisError(`ERR ${command.name} cannot be followed. Use a command that only reads the keys that it names`)
  const keys = keyNamesOf(command, args)
  if (keys.length === 0) throw new RedisError(SYNTAX_ERROR)
  const sourceOf = (what: Args, names: Args, read: LiveSource['read']): LiveSource => ({
    id: JSON.stringify([context.space, context.number, reads.isRaw, command.name, ...what.map(latin1Of)]),
    space: context.space,
    number: context.number,
    names: names.map(latin1Of),
    isTimed: TIMED.has(command.fullName),
    read,
  })
  if (command.name !== 'XREAD')
    return [{ source: sourceOf(args.slice(1), keys, reads.ofCommand(command, args)), position: '', isResumed: false }]
  return keys.map((key, at) => {
    const [start, resumed = ''] = [word(args.at(at - keys.length)), since[at]]
    if (start !== '$' && start !== '+') idOf(start)
    if (resumed !== '') idOf(resumed.split('/')[0])
    return {
      source: sourceOf([key], [key], reads.ofStream(key)),
      position: resumed || start,
      isResumed: resumed !== '',
    }
  })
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

  constructor(deps: ConnectionDeps, { entityId, keyUuid, scope }: Caller, { db, isRaw }: LiveRequest) {
    this.isRaw = isRaw
    this.#deps = deps
    this.#db = db
    // It outlasts the key of the first page. Like those of a token, its slow commands do not hold up the tenant's backend.
    const unrestricted = { kind: 'root', grants: [], endsAtMs: null, tokenId: `live ${entityId}` } as const
    this.#caller = { ...unrestricted, entityId, keyUuid, presentedKeyUuid: keyUuid, scope }
  }

  ofCommand(command: TableEntry, args: Args): LiveSource['read'] {
    return async (_position, spend, signal) => {
      const bytes = await this.#run([args], this.isRaw ? 2 : 3, signal)
      if (bytes === null) return this.#tooLarge()
      const reply = new ReplyJson(bytes, spend, this.isRaw)
      return reply.error === null ? resultOf([await reply.next(shapeOf(command))]) : lasting(reply.error)
    }
  }

  ofStream(key: Buffer): LiveSource['read'] {
    let countMax = ENTRIES_PER_READ_MAX
    const read: LiveSource['read'] = async (position, spend, signal) => {
      const commands = [
        ['XINFO', 'STREAM', key],
        ['XREAD', 'COUNT', String(countMax), 'STREAMS', key, position.split('/')[0] ?? ''],
      ].map((args) => args.map((one) => Buffer.from(one)))
      const bytes = await this.#run(commands, 3, signal)
      if (bytes === null) {
        if (countMax === 1) return this.#tooLarge()
        countMax = Math.ceil(countMax / 8)
        return read(position, spend, signal)
      }
      const reply = new ReplyJson(bytes, spend, this.isRaw)
      // MULTI, the two commands, and the beginning of EXEC.
      for (let count = 0; count < 4; count += 1) {
        if (reply.error !== null) return lasting(reply.error)
        reply.head()
      }
      const { error } = reply
      if (error !== null && !error.startsWith('ERR no such key')) return lasting(error)
      const facts = String(await reply.next())
      if (reply.error !== null) return lasting(reply.error)
      const hasEntries = reply.head()[0] === '%'
      const entries = hasEntries ? await reply.next().then(() => reply.next('entries')) : '[]'
      const step = stepFrom(position, error === null ? (JSON.parse(facts) as StreamFacts) : null, reply.ids, countMax)
      if (bytes.length < LIVE_RESULT_BYTES_MAX / 4) countMax = Math.min(2 * countMax, ENTRIES_PER_READ_MAX)
      const json = [`{"key":${jsonOfBytes(key)},"entries":`, entries, `,"gap":${step.hasGap}}`]
      return resultOf(json, { ...step, isEmpty: !hasEntries && !step.hasGap })
    }
    return read
  }

  /** Several commands are a transaction. Null if the replies are too large. */
  async #run(commands: readonly Args[], version: 2 | 3, signal: AbortSignal): Promise<Buffer | null> {
    const parts: Uint8Array[] = []
    let sizeBytes = 0
    const receive = (bytes: Uint8Array): void => {
      sizeBytes += bytes.length
      if (sizeBytes > LIVE_RESULT_BYTES_MAX) throw new RedisError(TOO_LARGE)
      parts.push(bytes)
    }
    const request = { token: '', address: '', commands, isTransaction: commands.length > 1, signal, receive }
    try {
      await runRequest(this.#deps, request, (connection) => {
        connection.actFor(this.#caller)
        connection.select(this.#db)
        connection.name = 'live-view'
        connection.out.version = version
      })
    } catch (error) {
      if (sizeBytes <= LIVE_RESULT_BYTES_MAX) throw error
    }
    return sizeBytes > LIVE_RESULT_BYTES_MAX ? null : Buffer.concat(parts)
  }

  #tooLarge() {
    this.#deps.services.refusals.note(this.#caller, 'liveResult', 'stream')
    return failureOf(TOO_LARGE)
  }
}

/** Throws if the error is temporary. */
function lasting(error: string) {
  if (TEMPORARY.some((one) => error.startsWith(one))) throw new Error(error)
  return failureOf(error)
}
