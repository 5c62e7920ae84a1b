// Queues whose consumers block. A number is added only after the previous one was taken, so a consumer that misses one stops them all.
import type { Words } from '../world/sim-redis.ts'

/** Each consumer waits for its own key, and competes with the others for the shared one. */
export const OWN_KEYS = ['first', 'second']
export const QUEUE_KEYS = ['shared', ...OWN_KEYS]

function queueOf(take: (keys: string) => string, add: string, isFilled = 'redis.call("EXISTS", key) == 1') {
  const ifEmpty = (script: string, ...args: Words): Words => [
    'EVAL',
    `for _, key in ipairs(KEYS) do if ${isFilled} then return 0 end end ${script}`,
    `${QUEUE_KEYS.length}`,
    ...QUEUE_KEYS,
    ...args,
  ]
  return {
    /** The reply contains `#` and the number. */
    take: (key: string) => take(`shared ${key}`).split(' '),
    add: (key: string) => ifEmpty(`redis.call(${add}, "#" .. redis.call("INCR", "added")) return 1`, key),
    /** Returns how many numbers were added, or 0 until all have been taken. */
    count: ifEmpty('return tonumber(redis.call("GET", "added"))'),
  }
}

export const BLOCKING_QUEUES = [
  queueOf((keys) => `BLPOP ${keys} 0`, '"RPUSH", ARGV[1]'),
  queueOf((keys) => `BZPOPMIN ${keys} 0`, '"ZADD", ARGV[1], 1'),
  queueOf(
    (keys) => `XREADGROUP GROUP group consumer BLOCK 0 STREAMS ${keys} > >`,
    '"XADD", ARGV[1], "*", "number"',
    // The group is lost with the cache.
    'redis.pcall("XGROUP", "CREATE", key, "group", 0, "MKSTREAM") and redis.call("XLEN", key) > redis.call("XPENDING", key, "group")[1]',
  ),
]
