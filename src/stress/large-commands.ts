// Now and then, a script increments more counters than fit in one log entry, and fills a long value with the same number. All of them must
// behave like a single counter.
import { delay } from '../base/clock.ts'
import { CounterHistory } from './counter-history.ts'
import { violation } from './guarantees.ts'
import { createTenant } from './tenants.ts'
import type { RunContext } from './tenants.ts'

const KEY_COUNT = 4_200
const READS_PER_WRITE = 10
const PAUSE_MS = 500

/** Both scripts return the lowest and the highest number that they have seen. The value has 5 MB. */
const WRITE = `
  local low, high = math.huge, 0
  for key = 1, ${KEY_COUNT} do
    local number = redis.call('INCR', key)
    low, high = math.min(low, number), math.max(high, number)
  end
  redis.call('SET', 'long', string.rep(string.format('%10d', high), 500000))
  return { low, high }`
const READ = `
  local numbers = { redis.call('GETRANGE', 'long', 0, 9), redis.call('GETRANGE', 'long', -10, -1) }
  for key = 1, ${KEY_COUNT}, 100 do table.insert(numbers, redis.call('GET', key) or 0) end
  for at, text in ipairs(numbers) do numbers[at] = tonumber(text) or 0 end
  return { math.min(unpack(numbers)), math.max(unpack(numbers)) }`

export async function probeLargeCommands(context: RunContext, signal: AbortSignal): Promise<void> {
  const { sender } = context
  const history = new CounterHistory()
  const send = async (apiKey: string, isWrite: boolean): Promise<void> => {
    const operation = sender.operation(`redis ${isWrite ? 'increment' : 'read'} large`)
    const call = history.begin(operation, Number(isWrite))
    const outcome = await sender.callRedis({
      apiKey,
      operation,
      space: 'values',
      command: ['EVAL', isWrite ? WRITE : READ, '0'],
      parse: (reply) => [reply].flat().map(Number),
      describe: (numbers) => numbers.join(' to '),
    })
    if (outcome.type !== 'ok') return history[outcome.type](call)
    const [low, high = 0] = outcome.value
    const half = low === high ? null : violation('transactions', 'Only a part of a large script was visible', operation)
    sender.scorecard.checked('transactions', half)
    sender.scorecard.checked('counters', history.returned(call, high))
  }
  let apiKey: string | null = null
  while (!signal.aborted) {
    apiKey ??= await createTenant(context, 'large')
    if (apiKey === null) continue
    const write = send(apiKey, true)
    for (let count = 0; count < READS_PER_WRITE && !signal.aborted; count++) {
      await delay(sender.clock, context.random.int(2 * PAUSE_MS), signal).catch(() => {})
      await send(apiKey, false)
    }
    await write
  }
}
