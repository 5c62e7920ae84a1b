// Runs Redis commands over HTTP.
import { LONE_SELECT_REPLY, REDIS } from '../contract/redis-routes.ts'
import { base64Of, bytesOf } from './bytes.ts'
import { ClientError, isErrorReply, requireArgument, requireFinite } from './errors.ts'
import { isUnsafeInteger } from './exact-json.ts'
import { checked } from './options.ts'
import type { CallOptions } from './options.ts'
import type { Authorized, HttpClient } from './transport/http.ts'
import { pipelinePartOf } from './transport/pipelines.ts'
import { READ_COMMANDS } from './transport/read-commands.ts'

/** A longer text may not fit into a request as JSON, in which a character can take six bytes. */
const TEXT_CHARS_MAX = 256 * 1024

/** The name of a command, and its arguments. */
export type RedisCommand = readonly (string | number | bigint | Uint8Array)[]

/** A reply as in version 2 of the protocol. Strings that are not text are bytes, and integers beyond 2^53 are strings. */
export type RedisReply = null | number | string | Uint8Array | RedisReply[]

export interface RedisOptions extends CallOptions {
  /** The database. Default 0. */
  readonly db?: number | undefined
  /** Runs the commands as a transaction. */
  readonly atomic?: boolean | undefined
  /**
   * Sends an idempotency key, so that the call is retried like other writes, and takes effect only once. For one command or a transaction, on
   * durable databases.
   */
  readonly idempotent?: boolean | undefined
  /** Returns all strings as bytes. */
  readonly as?: 'bytes' | undefined
}

/** A command as the API takes it. */
export const wordsOf = (args: RedisCommand): unknown[] => args.map(wordOf)

function wordOf(one: RedisCommand[number]): unknown {
  if (typeof one === 'bigint' || (typeof one === 'number' && isUnsafeInteger(one))) return String(BigInt(one))
  const isLong = typeof one === 'string' && one.length > TEXT_CHARS_MAX
  return isLong || one instanceof Uint8Array ? { base64: base64Of(one) } : requireFinite('an argument', one)
}

/** Returns a reply or an error for each command. */
export async function runRedis(
  http: HttpClient,
  commands: readonly RedisCommand[],
  options: RedisOptions,
): Promise<(RedisReply | ClientError)[]> {
  const { as, atomic, db, idempotent, ...others } = checked(options, 'as', 'atomic', 'db', 'idempotent')
  requireArgument(
    idempotent !== true || atomic === true || commands.length < 2,
    'several commands can only be idempotent with atomic: true',
  )
  if (commands.length === 0) return []
  const all = db === undefined ? commands : [['SELECT', db], ...commands]
  const words = all.map(wordsOf)
  const isRead = commands.every(onlyReads)
  const isIdempotent = idempotent === true && !isRead
  const route = atomic === true || isIdempotent ? REDIS.transaction : REDIS.pipeline
  // A call's own limit for waiting must not depend on other calls.
  const canShare = route === REDIS.pipeline && others.timeoutMs === undefined && !('waitForReady' in others)
  const part = canShare ? pipelinePartOf(words, db) : undefined
  const replyOf = (json: unknown): RedisReply | ClientError => {
    if (Array.isArray(json)) return json.map(replyOf) as RedisReply
    if (typeof json === 'string' && as === 'bytes') return bytesOf({ value: json })
    if (typeof json !== 'object' || json === null) return json as RedisReply
    const { base64, error, error_type: code = 'COMMAND_FAILED', result } = json as Readonly<Record<string, string>>
    if (base64 !== undefined) return bytesOf({ value: base64, encoding: 'base64' })
    return error === undefined ? replyOf(result) : new ClientError(code as 'COMMAND_FAILED', error)
  }
  let sent: Authorized | undefined
  const onAnswer = (request: Authorized): void => void (sent = request)
  const run = async (): Promise<(RedisReply | ClientError)[]> => {
    const replies = replyOf(
      await http.ask(route, {}, { ...others, isIdempotent, isRead, onAnswer, part, body: JSON.stringify(words) }),
    ) as RedisReply[]
    const selected = db === undefined ? null : replies.shift()
    if (selected instanceof Error) throw selected
    return replies
  }
  const replies = await run()
  // As after a 403. Commands that have had an effect must not run again, and a script can be denied halfway.
  const newToken = sent !== undefined && replies.some(isDenial) ? await http.tokenAfter(sent, others.signal) : undefined
  const hadNoEffect = replies.every(isDenial) && !commands.some(([name]) => /^(eval|fcall)/i.test(String(name)))
  return newToken !== undefined && hadNoEffect ? run() : replies
}

const onlyReads = ([name, first]: RedisCommand): boolean =>
  READ_COMMANDS.includes(String(name).toUpperCase()) ||
  /^(ping|select)$/i.test(String(name)) ||
  (name === 'CLIENT' && first === 'INFO')

const isDenial = (reply: unknown): boolean => isErrorReply(reply, 'forbidden')

/** Throws if the reply is an error. */
export async function runOneRedis(http: HttpClient, command: RedisCommand, options: RedisOptions): Promise<unknown> {
  // The command is sent in a pipeline, where the server accepts it.
  if (/^select$/i.test(String(command[0]))) throw new ClientError('COMMAND_FAILED', LONE_SELECT_REPLY)
  const [reply] = await runRedis(http, [command], options)
  if (reply instanceof Error) throw reply
  return reply
}

/** Numbers the items of a reply as redis-cli does. Each item is a list of lines. */
export function numbered(items: readonly (readonly string[])[]): string[] {
  if (items.length === 0) return ['(empty array)']
  return items.flatMap((lines, at) => {
    const label = `${at + 1}) `
    return lines.map((line, index) => (index === 0 ? label : ' '.repeat(label.length)) + line)
  })
}
