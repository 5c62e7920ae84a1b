// Decides which calls of Redis commands can share a pipeline. They must do the same there as in a request of their own.
import { DATABASE_COUNT } from '../../contract/limits.ts'
import { REDIS } from '../../contract/redis-routes.ts'
import type { Route } from '../../contract/route.ts'
import { OPERATION_CHARS_MAX } from '../options.ts'
import { READ_COMMANDS } from './read-commands.ts'

/** Each key counts as at least this much of a batch, because all keys of a request wait for their rate limits within its timeout. */
const KEY_CHARS_MIN = 1024
/** Any argument of these counts as a key. */
const WITH_MANY_KEYS = /^(DEL|EXISTS|MGET|MSET|PFCOUNT|TOUCH|UNLINK|[SZ](DIFF|INTER|UNION))/

/** Without those that may block, change the session, or visit all keys. */
const READS = new Set(READ_COMMANDS.filter((name) => !['DBSIZE', 'KEYS', 'SCAN', 'WATCH', 'XREAD'].includes(name)))

/**
 * These are quick, and return no stored data. If the replies of a request are too large together, all of them are lost. Reads can then be
 * repeated, but pops and scripts cannot.
 */
const WRITES = new Set(
  `APPEND DECR DECRBY DEL EXPIRE EXPIREAT GEOADD HDEL HEXPIRE HEXPIREAT HINCRBY HINCRBYFLOAT HMSET HPERSIST HPEXPIRE HPEXPIREAT HSET HSETNX
  INCR INCRBY INCRBYFLOAT LPUSH LPUSHX LSET LTRIM MSET MSETNX PERSIST PEXPIRE PEXPIREAT PFADD PSETEX RPUSH RPUSHX SADD SET SETBIT SETEX
  SETNX SREM UNLINK XACK XADD XDEL XTRIM ZADD ZINCRBY ZREM ZREMRANGEBYLEX ZREMRANGEBYRANK ZREMRANGEBYSCORE`.split(
    /\s+/,
  ),
)

/** A command as the API takes it. */
type Words = readonly unknown[]

/** The route of the batches whose calls need the same session. */
export interface Pipeline extends Route {
  /** Is sent once, before the commands of all calls. Each call also gets these replies. */
  readonly opening: readonly Words[]
  readonly onlyReads: boolean
}

/** The commands of a call that can be part of a pipeline. */
export interface PipelinePart {
  readonly batchRoute: Pipeline
  /** Writes with the same first key keep their order. */
  readonly target: string | undefined
  /** The commands as JSON, without brackets around them. */
  readonly text: string
  readonly sizeChars: number
  readonly commandCount: number
}

const pipelines = new Map<string, Pipeline>()

export const isPipeline = (route: Route): route is Pipeline => 'opening' in route

const nameOf = (word: unknown): string => (typeof word === 'string' ? word.toUpperCase() : '')
const keyCountOf = (words: Words): number => (WITH_MANY_KEYS.test(nameOf(words[0])) ? Math.max(1, words.length - 1) : 1)
const isRead = ([name]: Words): boolean => READS.has(nameOf(name))
const isWrite = ([name, , , ...options]: Words): boolean =>
  WRITES.has(nameOf(name)) &&
  (nameOf(name) !== 'SET' || options.every((one) => typeof one !== 'object' && nameOf(one) !== 'GET'))

/** `all` begins with SELECT if there is a `db`. Returns undefined if the commands need a request of their own. */
export function pipelinePartOf(all: readonly Words[], db: number | undefined): PipelinePart | undefined {
  if (db !== undefined && !(Number.isInteger(db) && db >= 0 && db < DATABASE_COUNT)) return undefined
  const start = db === undefined ? 0 : 1
  // Between the reads of different calls, it would make each of them wait for the leader separately.
  const hasInfo = all[start]?.length === 2 && all[start][0] === 'CLIENT' && all[start][1] === 'INFO'
  const commands = all.slice(start + Number(hasInfo))
  const keyChars = KEY_CHARS_MIN * commands.reduce((sum, one) => sum + keyCountOf(one), 0)
  if (keyChars > OPERATION_CHARS_MAX) return undefined
  const onlyReads = commands.every(isRead)
  if (commands.length === 0 || !(onlyReads || commands.every(isWrite))) return undefined
  const text = JSON.stringify(commands).slice(1, -1)
  if (text.length > OPERATION_CHARS_MAX) return undefined
  const name = `${db} ${hasInfo} ${onlyReads}`
  const batchRoute = pipelines.get(name) ?? { ...REDIS.pipeline, opening: all.slice(0, -commands.length), onlyReads }
  pipelines.set(name, batchRoute)
  return {
    batchRoute,
    target: onlyReads ? undefined : `${JSON.stringify(commands[0]?.[1])}\0redis${db ?? 0}`,
    text,
    sizeChars: Math.max(text.length, keyChars),
    commandCount: commands.length,
  }
}
