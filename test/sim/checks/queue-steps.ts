// A script that changes a list and a sorted set. What it does depends only on how often it has run, so every reply can be checked.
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

export const commandOf = (line: string, script: string | null = null) => ({
  args: line.split(' ').map((one) => Buffer.from(one)),
  text: script === null ? null : Buffer.from(script),
})

export const STEP = [commandOf('EVAL  0', STEP_SCRIPT), commandOf('LRANGE list 0 -1'), commandOf('ZRANGE zset 0 -1')]

/** The replies to STEP, when it runs for the nth time. */
export function repliesOfStep(n: number): string {
  const [list, zset]: [number[], number[]] = [[], []]
  for (let step = Math.max(1, n - (n % STEPS_PER_DELETION)); step <= n; step += 1) {
    list.push(step)
    zset.push(step)
    zset.sort((one, other) => ((one * 7) % 31) - ((other * 7) % 31))
    if (step % 3 === 0) for (const one of [list, zset]) one.shift()
  }
  const arrayOf = (numbers: readonly number[]): string =>
    `*${numbers.length}\r\n${numbers.map((one) => `$${`${one}${PADDING}`.length}\r\n${one}${PADDING}\r\n`).join('')}`
  return `:${n}\r\n${arrayOf(list)}${arrayOf(zset)}`
}
