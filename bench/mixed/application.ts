// What the requests of one process send to the client that they share: sessions, counters, transactions, a script and a queue.
import type { Redis } from 'ioredis'
import type { InsiClient } from '../../src/client/index.ts'
import { LIMITER } from '../ratios.ts'
import { CALLERS, repeating, sent, textOf } from './callers.ts'
import type { Meter } from './callers.ts'

type Command = [name: string, ...args: string[]]

/** Several commands are a transaction. Resolves when they are on the disks of a majority. */
type Send = (commands: Command[]) => Promise<unknown>

const SESSION = textOf(2_000)
const JOB = textOf(100)

const STEPS: readonly ((user: number) => Command[])[] = [
  (user) => [['GET', `session:${user}`]],
  (user) => [['EVAL', LIMITER, '1', `limit:${user}`]],
  (user) => [['HINCRBY', 'views', `page:${user % 10}`, '1']],
  () => [['LPUSH', 'jobs', JOB]],
  (user) => [
    ['INCR', `visits:${user}`],
    ['EXPIRE', `visits:${user}`, '3600'],
  ],
  (user) => [['SET', `session:${user}`, SESSION, 'EX', '3600']],
  () => [['RPOP', 'jobs']],
]

/** The callers are at different steps. */
export const application = (send: Send): Meter =>
  repeating(CALLERS, (user, turn) => send(STEPS[(user + turn) % STEPS.length]?.(user) ?? []))

export const throughIoredis =
  (redis: Redis): Send =>
  (commands) => {
    const [[name, ...args] = ['']] = commands
    if (commands.length === 1) return redis.call(name, ...args)
    return sent(redis.multi(commands.map(([first, ...rest]) => [first.toLowerCase(), ...rest])))
  }

export const throughInsi =
  (insi: InsiClient): Send =>
  async (commands) => {
    for (const reply of await insi.redis(commands, { atomic: commands.length > 1 }))
      if (reply instanceof Error) throw reply
  }
