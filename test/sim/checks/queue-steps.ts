// A script that changes a list and a sorted set. What it does depends only on how often it has run, so every reply can be checked.
import { arrayOf } from '../world/sim-redis.ts'

const STEPS_PER_DELETION = 25
/** A few elements fill a page. */
const PADDING = '.'.repeat(200)

const STEP_SCRIPT = `
  local n = redis.call("INCR", "steps")
  if n % ${STEPS_PER_DELETION} == 0 then redis.call("DEL", "list", "zset") end
  local element = string.format("%d", n) .. string.rep(".", ${PADDING.length})
  redis.call("RPUSH", "list", element)
  redis.call("ZADD", "zset", n * 7 % 31, element)
  if n % 3 == 0 then redis.call("LPOP", "list") redis.call("ZPOPMIN", "zset") end
  return n`

export const STEP = [
  ['MULTI'],
  ['EVAL', STEP_SCRIPT, '0'],
  ['LRANGE', 'list', '0', '-1'],
  ['ZRANGE', 'zset', '0', '-1'],
  ['EXEC'],
]

/** The reply to the EXEC of STEP, when it runs for the nth time. */
export function repliesOfStep(n: number): string {
  const [list, zset]: [number[], number[]] = [[], []]
  for (let step = Math.max(1, n - (n % STEPS_PER_DELETION)); step <= n; step += 1) {
    list.push(step)
    zset.push(step)
    zset.sort((one, other) => ((one * 7) % 31) - ((other * 7) % 31))
    if (step % 3 === 0) for (const one of [list, zset]) one.shift()
  }
  const arrays = [list, zset].map((numbers) => arrayOf(numbers.map((one) => `${one}${PADDING}`)))
  return `*3\r\n:${n}\r\n${arrays.join('')}`
}
