// Uses a list and a sorted set as a queue while the load runs, in a separate tenant.
import { delay } from '../base/clock.ts'
import type { Reply } from '../client/redis-client.ts'
import { violation } from './guarantees.ts'
import { PADDING, QUEUE_LENGTH, QueueHistory, numberOf } from './queue-history.ts'
import type { Contents } from './queue-history.ts'
import type { RunContext } from './tenants.ts'

const LOOPS = 2
const PAUSE_MS = 300
/** A push with an unknown outcome can still be applied during the final check. */
const ATTEMPTS_MAX = 5
const ATTEMPT_PAUSE_MS = 1_000

const PUSH_SCRIPT = `
  local number = tonumber(string.match(redis.call('LINDEX', KEYS[1], -1) or '0', '%d+')) + 1
  local element = string.format('%d', number) .. ARGV[1]
  redis.call('RPUSH', KEYS[1], element)
  redis.call('ZADD', KEYS[2], number, element)
  local list, zset = {}, {}
  if number > ${QUEUE_LENGTH} then list, zset = { redis.call('LPOP', KEYS[1]) }, { redis.call('ZPOPMIN', KEYS[2])[1] } end
  for _, one in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do table.insert(list, one) end
  for _, one in ipairs(redis.call('ZRANGE', KEYS[2], 0, -1)) do table.insert(zset, one) end
  return { list, zset }`
const COMMANDS = {
  push: ['EVAL', PUSH_SCRIPT, '2', 'list', 'zset', PADDING],
  LRANGE: ['LRANGE', 'list', '0', '-1'],
  ZRANGE: ['ZRANGE', 'zset', '0', '-1'],
} as const

export class Queue {
  readonly #context: RunContext
  readonly #history = new QueueHistory()
  readonly #apiKey: string | null
  /** Further violations would only be consequences. */
  #isBroken = false

  /** Does nothing without `apiKey`. */
  constructor(context: RunContext, apiKey: string | null) {
    this.#context = context
    this.#apiKey = apiKey
  }

  async run(signal: AbortSignal): Promise<void> {
    const { random, sender } = this.#context
    const apiKey = this.#apiKey
    if (apiKey === null) return
    const loop = async (): Promise<void> => {
      while (!signal.aborted) {
        await this.#send(apiKey, 'push')
        await this.#send(apiKey, random.int(2) === 0 ? 'LRANGE' : 'ZRANGE')
        await delay(sender.clock, PAUSE_MS, signal).catch(() => {})
      }
    }
    await Promise.all(Array.from({ length: LOOPS }, loop))
  }

  /** Reads both collections, and compares their size with the usage. Returns false if the cluster did not respond. */
  async finalCheck(): Promise<boolean> {
    const apiKey = this.#apiKey
    if (apiKey === null) return true
    const { sender } = this.#context
    for (let attempt = 1; ; attempt++) {
      const isRead = (await this.#send(apiKey, 'LRANGE')) && (await this.#send(apiKey, 'ZRANGE'))
      const sizeBytes = (await this.#sizeBytesOf(apiKey, 'list')) + (await this.#sizeBytesOf(apiKey, 'zset'))
      const operation = sender.operation('usage of queue')
      const usage = await sender.call({
        apiKey,
        operation,
        send: async ({ limits }) => (await limits.own()).usage.diskBytes,
        describe: (usedBytes) => `${usedBytes} bytes`,
      })
      const isAnswered = isRead && usage.type === 'ok' && !Number.isNaN(sizeBytes)
      const isExact = isAnswered && usage.value === sizeBytes
      if (isExact || attempt === ATTEMPTS_MAX) {
        const message = `The usage is wrong. The actual size is ${sizeBytes} bytes of collections`
        if (isAnswered) sender.scorecard.checked('quotas', isExact ? null : violation('quotas', message, operation))
        return isAnswered
      }
      await delay(sender.clock, ATTEMPT_PAUSE_MS)
    }
  }

  /** NaN if the cluster did not respond. */
  async #sizeBytesOf(apiKey: string, key: string): Promise<number> {
    const { sender } = this.#context
    const request = {
      apiKey,
      space: 'values',
      command: ['MEMORY', 'USAGE', key],
      parse: Number,
      describe: String,
    } as const
    const outcome = await sender.callRedis({
      ...request,
      operation: sender.operation(`redis MEMORY USAGE queue/${key}`),
    })
    return outcome.type === 'ok' ? outcome.value : Number.NaN
  }

  /** Returns whether the cluster has responded. */
  async #send(apiKey: string, name: keyof typeof COMMANDS): Promise<boolean> {
    const { sender } = this.#context
    const operation = sender.operation(`redis ${name} queue`)
    const check = this.#history.begin(operation, name === 'push')
    const outcome = await sender.callRedis({
      apiKey,
      operation,
      space: 'values',
      command: COMMANDS[name],
      parse: (reply): Contents => (name === 'push' ? itemsOf(reply) : [reply]).map((one) => itemsOf(one).map(String)),
      describe: ([first]) => `up to ${numberOf(first?.at(-1) ?? '0')}`,
    })
    const found = check(outcome.type === 'ok' ? outcome.value : outcome.type)
    if (outcome.type === 'ok' && !this.#isBroken) sender.scorecard.checked('queues', found)
    this.#isBroken ||= found !== null
    return outcome.type === 'ok'
  }
}

const itemsOf = (reply: Reply): readonly Reply[] => (Array.isArray(reply) ? (reply as readonly Reply[]) : [reply])
