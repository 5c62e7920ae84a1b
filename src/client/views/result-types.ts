// The types of results that follow from a Redis command.
import type { StreamEntries } from '../live-commands.ts'
import type { RedisCommand, RedisReply } from '../redis.ts'

/** A string that is not text is bytes. */
type Text = string | Uint8Array
/** An integer beyond 2^53 is a string. */
type Integer = number | string

// prettier-ignore
type Counting =
  | 'BITCOUNT' | 'BITPOS' | 'EXISTS' | 'GETBIT' | 'HEXISTS' | 'HLEN' | 'HSTRLEN' | 'LLEN' | 'PFCOUNT' | 'PTTL' | 'SCARD' | 'SINTERCARD'
  | 'SISMEMBER' | 'STRLEN' | 'TTL' | 'XLEN' | 'ZCARD' | 'ZCOUNT' | 'ZINTERCARD' | 'ZLEXCOUNT'
// prettier-ignore
type CountingWrite =
  | 'APPEND' | 'DEL' | 'EXPIRE' | 'HDEL' | 'HSET' | 'HSETNX' | 'LPUSH' | 'LREM' | 'PERSIST' | 'PEXPIRE' | 'PUBLISH' | 'RPUSH' | 'SADD'
  | 'SETNX' | 'SREM' | 'UNLINK' | 'XACK' | 'XDEL' | 'XTRIM' | 'ZREM'
// prettier-ignore
type Listing = 'HKEYS' | 'HVALS' | 'LRANGE' | 'SDIFF' | 'SINTER' | 'SMEMBERS' | 'SUNION' | 'ZRANGEBYLEX' | 'ZREVRANGEBYLEX'
type Ranging = 'ZRANGE' | 'ZRANGEBYSCORE' | 'ZREVRANGE' | 'ZREVRANGEBYSCORE'

/** These are the same in `live` and `redis`. */
interface Shared
  extends
    Record<Counting, number>,
    Record<Listing, Text[]>,
    Record<'GET' | 'HGET' | 'LINDEX', Text | null>,
    Record<'HMGET' | 'MGET', (Text | null)[]> {
  GETRANGE: Text
  SMISMEMBER: number[]
  TYPE: string
}

/** `Yes` if `Word` is among `Words`, and `No` if not. Both if only the running program knows. */
type IfHas<Words, Word extends string, Yes, No> = Words extends readonly [infer First, ...infer Rest]
  ? First extends string
    ? Word extends Uppercase<First>
      ? Yes | (string extends First ? IfHas<Rest, Word, Yes, No> : never)
      : IfHas<Rest, Word, Yes, No>
    : IfHas<Rest, Word, Yes, No>
  : Words extends readonly []
    ? No
    : Yes | No

type AfterTwo<Args> = Args extends readonly [unknown, unknown, ...infer Rest] ? Rest : Args
type AfterThree<Args> = Args extends readonly [unknown, ...infer Rest] ? AfterTwo<Rest> : Args
type Ranked<Args, WithScore> = IfHas<AfterTwo<Args>, 'WITHSCORE', WithScore, number> | null

/** `reduce` does not compile on a union of lists, unless each of them also has the methods of one common list. */
type Entries = StreamEntries['entries'] & StreamEntries['entries'][number][]
type Members<Args> = IfHas<AfterThree<Args>, 'WITHSCORES', { member: Text; score: number }[], Text[]>
type Reducible<Lists extends unknown[]> = Lists[number][] extends Lists ? Lists : Lists[number][] & Lists

/** A stream's entries are a union, so that programs can cast them to a read-only or a mutable list. */
interface LiveResults<Args>
  extends
    Shared,
    Record<Ranging, Reducible<Members<Args>>>,
    Record<'ZRANK' | 'ZREVRANK', Ranked<Args, { rank: number; score: number }>>,
    Record<'XRANGE' | 'XREVRANGE', StreamEntries['entries'] | Entries> {
  HGETALL: Record<string, Text>
  XREAD: StreamEntries | (Omit<StreamEntries, 'entries'> & { readonly entries: Entries })
  ZMSCORE: (number | null)[]
  ZSCORE: number | null
}

interface Replies<Args>
  extends
    Shared,
    Record<CountingWrite, number>,
    Record<'DECR' | 'DECRBY' | 'HINCRBY' | 'INCR' | 'INCRBY', Integer>,
    Record<Ranging | 'HGETALL' | 'KEYS', Text[]>,
    Record<'ZRANK' | 'ZREVRANK', Ranked<Args, [number, string]>>,
    Record<'XRANGE' | 'XREVRANGE', [string, Text[]][]>,
    Record<'GETDEL' | 'GETEX' | 'SET', Text | null>,
    Record<'XADD' | 'ZSCORE', string | null> {
  ZINCRBY: string
  ZMSCORE: (string | null)[]
}

type Lookup<Table, Name, Otherwise> = Name extends keyof Table ? Table[Name] : Otherwise

/** What `live` yields for a command. */
export type LiveResult<Name extends string, Args extends RedisCommand> = Lookup<
  LiveResults<Args>,
  Uppercase<Name>,
  unknown
>

/** What `redis` returns for a command. */
export type ReplyTo<Name extends string, Args extends RedisCommand> = Lookup<Replies<Args>, Uppercase<Name>, RedisReply>
