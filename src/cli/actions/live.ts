// live: follows a Redis command, and prints its results.
import { InsiClient } from '../../client/client.ts'
import type { ClientError } from '../../client/errors.ts'
import { integerFlag } from '../arguments.ts'
import { invalidArgument } from '../command.ts'
import type { CommandContext } from '../command.ts'
import { tokenWaitText } from '../token-wait.ts'

export async function live(context: CommandContext): Promise<void> {
  const { args, output } = context
  if (args.some((word) => /^--db(=|$)/.test(word))) throw invalidArgument('write --db before the Redis command')
  const onConnection = (isOnline: boolean, reason?: ClientError): void => {
    if (!isOnline) output.complain(tokenWaitText(reason) ?? 'The connection was lost. Reconnecting.')
  }
  const options = { db: integerFlag(context, 'db'), signal: context.interruption(), onConnection }
  for await (const result of new InsiClient(context.http()).live(args, options)) output.print(jsonOf(result))
}

/** As the server sends it. */
function jsonOf(value: unknown): string {
  if (value === Infinity || value === -Infinity) return value > 0 ? '1e999' : '-1e999'
  if (value instanceof Uint8Array) return JSON.stringify({ base64: Buffer.from(value).toString('base64') })
  if (Array.isArray(value)) return `[${value.map(jsonOf).join(',')}]`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  const members = Object.entries(value).map(([name, one]) => `${JSON.stringify(name)}:${jsonOf(one)}`)
  return `{${members.join(',')}}`
}
