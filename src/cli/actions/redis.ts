// redis: runs a Redis command, and prints its reply.
import { escapeBytes } from '../../base/escaped-bytes.ts'
import { numbered } from '../../client/redis.ts'
import { InsiClient } from '../../client/client.ts'
import type { RedisReply } from '../../client/redis.ts'
import { integerFlag } from '../arguments.ts'
import { invalidArgument } from '../command.ts'
import type { CommandContext } from '../command.ts'

export async function redis(context: CommandContext): Promise<void> {
  // It would be sent as an argument, to database 0.
  if (context.args.some((word) => /^--db(=|$)/.test(word))) throw invalidArgument('write --db before the Redis command')
  const reply = await new InsiClient(context.http()).redis(context.args, { db: integerFlag(context, 'db') })
  printReply(context, reply)
}

export function printReply(context: CommandContext, reply: RedisReply): void {
  context.result(linesOf(reply, context.output.isTerminal), { result: jsonOf(reply) })
}

/** People get numbered items, and scripts one line for each. */
function linesOf(reply: RedisReply | Error, isForPeople: boolean): string[] {
  if (reply instanceof Uint8Array) return [escapeBytes(Buffer.from(reply))]
  if (reply instanceof Error) return [`(error) ${reply.message}`]
  if (!Array.isArray(reply)) return [String(reply ?? (isForPeople ? '(nil)' : ''))]
  const lines = reply.map((item) => linesOf(item, isForPeople))
  return isForPeople ? numbered(lines) : lines.flat()
}

function jsonOf(reply: RedisReply | Error): unknown {
  if (reply instanceof Uint8Array) return { base64: Buffer.from(reply).toString('base64') }
  if (reply instanceof Error) return { error: reply.message }
  return Array.isArray(reply) ? reply.map(jsonOf) : reply
}
