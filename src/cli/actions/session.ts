// ping, root-key, completion, help, version.
import type { PingAnswer } from '../../client/client.ts'
import { PING } from '../../contract/tenant-routes.ts'
import { argument, invalidArgument } from '../command.ts'
import type { CommandContext } from '../command.ts'
import { SHELLS, completionScript } from '../completion.ts'
import type { Line } from '../output.ts'
import { insicVersion } from '../version.ts'

export async function ping(context: CommandContext): Promise<void> {
  const answer = await context.http().ask(PING, {})
  context.result(pingLines(answer), PING.output.toWire(answer))
}

/** Formats the response to a ping. */
export function pingLines(answer: PingAnswer): Line[] {
  return [
    { text: 'Ping Response:', color: 'bright-green' },
    ...Object.entries(PING.output.toWire(answer) as object).map(([name, value]) => `  ${name}: ${value}`),
  ]
}

export async function rootKey(context: CommandContext): Promise<void> {
  const key = await context.rootKey()
  context.result([key], { root_key: key })
}

export async function completion(context: CommandContext): Promise<void> {
  const name = argument(context, 0)
  const shell = SHELLS.find((candidate) => candidate === name)
  if (shell === undefined) {
    throw invalidArgument(`no completion script for '${name}'. Supported shells: ${SHELLS.join(', ')}.`)
  }
  const script = completionScript('insic', shell)
  context.result([script.trimEnd()], { shell, script })
}

export async function help(context: CommandContext): Promise<void> {
  const text = await context.help(context.args)
  if (text === undefined) throw invalidArgument(`there is no command '${context.args.join(' ')}'.`)
  context.result([text], { help: text })
}

export async function version(context: CommandContext): Promise<void> {
  const release = insicVersion()
  const lines = [`insi ${release} (Node.js ${process.versions.node})`]
  context.result(lines, { insi: release, node: process.versions.node })
}
