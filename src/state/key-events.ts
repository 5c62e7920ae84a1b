// What can happen to a key, in the words of Redis's keyspace notifications, and which of that a tenant wants to hear.
import type { Space } from '../contract/limits.ts'
import type { Update } from './commands/update-codec.ts'
import { databaseOfKey } from './database-keys.ts'

/** Each flag of `notify-keyspace-events` is stored as the bit of its position. K and E choose the channels. */
export const NOTIFY_FLAGS = 'g$lshzxetdnKE'

const EVENTS = {
  g: ['del', 'expire', 'persist', 'rename_from', 'rename_to', 'move_from', 'move_to', 'copy_to'],
  $: ['set', 'setrange', 'setbit', 'append', 'incrby', 'incrbyfloat', 'pfadd'],
  l: ['lpush', 'rpush', 'lpop', 'rpop', 'linsert', 'lset', 'lrem', 'ltrim', 'sortstore'],
  s: ['sadd', 'srem', 'spop', 'sinterstore', 'sunionstore', 'sdiffstore'],
  h: ['hset', 'hdel', 'hincrby', 'hincrbyfloat', 'hexpire', 'hpersist', 'hexpired'],
  z: [
    'zadd',
    'zincr',
    'zrem',
    'zremrangebyrank',
    'zremrangebyscore',
    'zremrangebylex',
    'zpopmin',
    'zpopmax',
    'zrangestore',
    'zinterstore',
    'zunionstore',
    'zdiffstore',
    'georadiusstore',
    'geosearchstore',
  ],
  t: [
    'xadd',
    'xtrim',
    'xdel',
    'xsetid',
    'xgroup-create',
    'xgroup-setid',
    'xgroup-destroy',
    'xgroup-createconsumer',
    'xgroup-delconsumer',
  ],
  x: ['expired'],
  e: ['evicted'],
  n: ['new'],
} as const

export type KeyEvent = (typeof EVENTS)[keyof typeof EVENTS][number]

export const bitOfFlag = (flag: string): number => 1 << NOTIFY_FLAGS.indexOf(flag)

const CHANNEL_BITS = bitOfFlag('K') | bitOfFlag('E')
const BITS = new Map<string, number>(
  Object.entries(EVENTS).flatMap(([flag, events]) => events.map((one) => [one, bitOfFlag(flag)] as const)),
)

export const isNotified = (notifyBits: number, event: string): boolean =>
  (notifyBits & CHANNEL_BITS) !== 0 && (notifyBits & (BITS.get(event) ?? 0)) !== 0

const OF_CHANGE = { set: 'set', append: 'append', splice: 'setrange', add: 'incrbyfloat', delete: 'del' } as const

/** For an update that has changed its key. `next` is null if the key is gone. */
export function eventsOfUpdate({ change, expiry }: Pick<Update, 'change' | 'expiry'>, next: object | null): KeyEvent[] {
  if (next === null) return [change.type === 'delete' ? 'del' : 'expired']
  if (change.type === 'none') return [expiry.ms === 0 ? 'persist' : 'expire']
  return expiry.ms === 0 ? [OF_CHANGE[change.type]] : [OF_CHANGE[change.type], 'expire']
}

/** For the key that is moved, and for its target. */
export const eventsOfMove = (space: Space, key: Uint8Array, target: Uint8Array): [KeyEvent, KeyEvent] =>
  databaseOfKey(space, key).number === databaseOfKey(space, target).number
    ? ['rename_from', 'rename_to']
    : ['move_from', 'move_to']
