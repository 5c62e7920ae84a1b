// Scripts write a counter to several places of a string, which is then stored in pieces. No reader or watcher may see two different numbers.
import type { SimNode } from '../world/sim-node.ts'
import { CacheWatcher } from './cache-watcher.ts'
import { CACHE, VALUES, numberIn } from './tenant.ts'
import type { Application } from './tenant.ts'

/** The second number is in two pieces. */
const OFFSETS = [0, 4_092, 9_000]
const DIGITS = 8

const ADD = `local n = (tonumber(redis.call("GETRANGE", "text", 0, ${DIGITS - 1})) or 0) + 1
for _, offset in ipairs({${OFFSETS.join(', ')}}) do redis.call("SETRANGE", "text", offset, ("%0${DIGITS}d"):format(n)) end
redis.call("APPEND", "text", ("x"):rep(n % 50))
if n % 7 == 0 then redis.call("SET", "text", redis.call("GETRANGE", "text", 0, 9100)) end
if n % 5 == 0 then redis.call("COPY", "text", "copy", "REPLACE") end
return n`

const GET = ['GET', 'text']
/** Beside a write, the client's node reads the string without a barrier, and the leader checks its revision. */
const READS = [[GET], [['MULTI'], ['HINCRBY', 'reads', 'count', '1'], GET, ['EXEC']]]

export const stringParts: Application = (tenant) => {
  const { random, world } = tenant
  function numberOf(text: string): number {
    const numbers = new Set(OFFSETS.map((offset) => Number(text.slice(offset, offset + DIGITS))))
    if (numbers.size > 1) world.trace.violate(`a string has the numbers ${[...numbers].join(', ')}`)
    return [...numbers][0] ?? 0
  }
  const watcher = new CacheWatcher(tenant, (key, value) => void (key === 'text' && numberOf(value ?? '')))
  const checks = [VALUES, CACHE].map((database) => {
    const n = tenant.counter('n', database)
    const send = (node: SimNode, ...words: string[]) => tenant.send(node, database, words)
    const get = async (node: SimNode): Promise<number | null> => {
      const reply = await tenant.send(node, database, ...random.pick(READS))
      return reply === null ? null : numberOf(reply.slice(reply.indexOf('\n', reply.indexOf('$')) + 1))
    }
    const read = (node: SimNode) => n.read(() => get(node))
    tenant.repeat(2, 200, (node) => n.add(() => send(node, 'EVAL', ADD, '0').then(numberIn)))
    tenant.repeat(2, 300, read)
    // These need no executor, and the model checks them.
    const others = [
      ['APPEND', 'copy', 'y'.repeat(1_500)],
      ['SETRANGE', 'copy', '8190', 'four'],
      ['GETEX', 'copy', 'PX', '400'],
      ['COPY', 'text', 'copy'],
      ['GETDEL', 'copy'],
    ]
    tenant.repeat(1, 200, (node) => send(node, ...random.pick(others)))
    return async () => {
      await tenant.succeed(read)
      n.checkGaps()
    }
  })
  return async () => {
    for (const check of checks) await check()
    await watcher.catchUp()
  }
}
