// The commands with which the console reads and changes each type of collection.
import type { Value } from '../../client/bytes.ts'
import type { RedisCommand, RedisReply } from '../../client/redis.ts'
import type { CollectionType } from '../../contract/collection-types.ts'

/** Few, because each can be large. */
export const PAGE = 25

export interface Member {
  /** The field, the index, the member itself, or the ID. */
  readonly name: Value
  readonly value?: RedisReply | undefined
}

export interface MemberPage {
  readonly members: readonly Member[]
  /** Null after the last page. */
  readonly next: string | null
}

export interface CollectionKind {
  /** For the name and the value of a member. */
  readonly columns: readonly string[]
  /** `from` is null for the first page. */
  readonly read: (key: Value, from: string | null, count: number) => RedisCommand
  readonly pageOf: (reply: RedisReply[], from: string | null, count: number) => MemberPage
  /** What the user types for a new member. */
  readonly inputs: readonly string[]
  /** Its reply is 0 if the member exists. */
  readonly add: (key: Value, inputs: readonly string[]) => RedisCommand
  /** The reply to these is -1 if the member is no longer as the user saw it. */
  readonly change?: (key: Value, member: Member, value: string) => RedisCommand
  readonly remove: (key: Value, member: Member) => RedisCommand
}

const pairsOf = (items: RedisReply | undefined): Member[] =>
  (items as Value[]).flatMap((name, at, all) => (at % 2 === 0 ? { name, value: all[at + 1] } : []))

const cursorOf = ([cursor]: RedisReply[]): string | null => (cursor === '0' ? null : (cursor as string))

const ranks = (from: string | null, count: number): number[] => [Number(from), Number(from) + count - 1]

const byRank = (members: readonly Member[], from: string | null, count: number): MemberPage => ({
  members,
  next: members.length < count ? null : String(Number(from) + count),
})

/** Runs the Lua code in `then` only if the command `get` still returns the value of the member. */
const ifUnchanged =
  (get: string, then: string) =>
  (
    key: Value,
    { name, value }: Member,
    text: string = crypto.getRandomValues(new Uint32Array(4)).join(),
  ): RedisCommand => {
    const script = `local key, name, old, new = KEYS[1], unpack(ARGV) if redis.call('${get}', key, name) ~= old then return -1 end ${then}`
    return ['EVAL', script, 1, key, name, value as Value, text]
  }

export const KINDS: Readonly<Record<CollectionType, CollectionKind>> = {
  hash: {
    columns: ['Field', 'Value'],
    read: (key, from, count) => ['HSCAN', key, from ?? 0, 'COUNT', count],
    pageOf: (reply) => ({ members: pairsOf(reply[1]), next: cursorOf(reply) }),
    inputs: ['Field', 'Value'],
    add: (key, inputs) => ['HSETNX', key, ...inputs],
    // The field keeps its TTL. During an upgrade, the leader may not know HSETEX.
    change: ifUnchanged(
      'HGET',
      "if redis.pcall('HSETEX', key, 'KEEPTTL', 'FIELDS', 1, name, new) ~= 1 then redis.call('HSET', key, name, new) end",
    ),
    remove: ifUnchanged('HGET', "redis.call('HDEL', key, name)"),
  },
  list: {
    columns: ['Index', 'Element'],
    read: (key, from, count) => ['LRANGE', key, ...ranks(from, count)],
    pageOf: (reply, from, count) =>
      byRank(
        reply.map((value, at) => ({ name: String(Number(from) + at), value })),
        from,
        count,
      ),
    inputs: ['Element'],
    add: (key, inputs) => ['RPUSH', key, ...inputs],
    change: ifUnchanged('LINDEX', "redis.call('LSET', key, name, new)"),
    // No command removes by index, so the element first gets a random value.
    remove: ifUnchanged('LINDEX', "redis.call('LSET', key, name, new) redis.call('LREM', key, 1, new)"),
  },
  set: {
    columns: ['Member'],
    read: (key, from, count) => ['SSCAN', key, from ?? 0, 'COUNT', count],
    pageOf: (reply) => ({ members: (reply[1] as Value[]).map((name) => ({ name })), next: cursorOf(reply) }),
    inputs: ['Member'],
    add: (key, inputs) => ['SADD', key, ...inputs],
    remove: (key, { name }) => ['SREM', key, name],
  },
  zset: {
    columns: ['Member', 'Score'],
    read: (key, from, count) => ['ZRANGE', key, ...ranks(from, count), 'WITHSCORES'],
    pageOf: (reply, from, count) => byRank(pairsOf(reply), from, count),
    inputs: ['Member', 'Score'],
    add: (key, inputs) => ['ZADD', key, 'NX', ...inputs.toReversed()],
    change: ifUnchanged('ZSCORE', "redis.call('ZADD', key, new, name)"),
    remove: (key, { name }) => ['ZREM', key, name],
  },
  stream: {
    columns: ['ID', 'Fields'],
    read: (key, from, count) => ['XREVRANGE', key, from === null ? '+' : `(${from}`, '-', 'COUNT', count],
    pageOf: (reply, _from, count) => {
      const members = reply.flatMap(pairsOf)
      return { members, next: members.length < count ? null : (members.at(-1)?.name as string) }
    },
    inputs: ['Field', 'Value'],
    add: (key, inputs) => ['XADD', key, '*', ...inputs],
    remove: (key, { name }) => ['XDEL', key, name],
  },
}
