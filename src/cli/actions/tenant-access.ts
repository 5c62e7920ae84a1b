// Ends the access to a tenant: replaces its API keys, or deletes it.
import { ClientError } from '../../client/errors.ts'
import { Insight } from '../../client/insight.ts'
import { sizeText } from '../../client/monitoring.ts'
import { Entities } from '../../client/tenants.ts'
import { TENANT_ROTATE } from '../../contract/key-routes.ts'
import { GENERATED_KEY } from '../../contract/key-shapes.ts'
import { textFlag } from '../arguments.ts'
import { listLines, singleLine } from '../columns.ts'
import { CommandFailure, argument, confirm, succeed } from '../command.ts'
import type { CommandContext } from '../command.ts'
import { abbreviateKey } from '../output.ts'
import { row } from '../row.ts'
import { hidesKeys, idOf, isKeyId } from './insight.ts'
import { overlapOf } from './keys.ts'

export async function rotateTenant(context: CommandContext): Promise<void> {
  const { output } = context
  const overlapMs = overlapOf(context)
  const rotated = await new Entities(context.http()).rotate(argument(context, 0), { overlapMs })
  const { hasChosenKey, name } = rotated
  const shown = (whole: string): string => (hidesKeys(context) ? idOf(whole) : whole)
  const [key, otherKeys] = [shown(rotated.key), rotated.otherKeys.map((one) => ({ ...one, key: shown(one.key) }))]
  const rows = [[row(name), key], ...otherKeys.map((one) => [row(`${name} (${one.name || 'alias'})`), one.key])]
  const end = overlapMs === 0 ? 'no longer work' : `work for another ${textFlag(context, 'overlap')}`
  const lines = [
    ...listLines(output, ['FOR', hidesKeys(context) ? 'NEW KEY ID' : 'NEW API KEY'], rows),
    ...(output.isTerminal ? [`The old keys ${end}.`] : []),
  ]
  context.result(lines, TENANT_ROTATE.output.toWire({ ...rotated, key, otherKeys }))
  if (!output.isTerminal) context.inform(`The old keys ${end}`)
  if (hidesKeys(context) && otherKeys.length > 0)
    output.warn(
      'Its other API keys were replaced too. To get new ones that you can hand out, run this command again without --no-keys',
    )
  if (hasChosenKey)
    output.warn(
      'Its chosen API key still works. Change it in its declaration, or with --key-file or --revoke-key of insic tenant ensure. After a leak, run this command again afterward, because that key can get the new aliases',
    )
}

export async function deleteTenant(context: CommandContext): Promise<void> {
  const { flags, output } = context
  const key = argument(context, 0)
  await new Entities(context.http()).delete(flags.yes === true ? key : await confirmed(context, key))
  if (!output.isTerminal) context.inform('API key deleted successfully', { key: abbreviateKey(key) })
  succeed(context)
}

/** Asks only for a name or a UUID. Scripts pass a key, and may run on a terminal. Returns what to delete. */
async function confirmed(context: CommandContext, tenant: string): Promise<string> {
  if (GENERATED_KEY.test(tenant)) return tenant
  const lookUp = () =>
    new Insight(context.http()).entity(tenant).catch((error: unknown) => {
      const code = error instanceof ClientError ? error.code : ''
      if (code === 'KEY_IS_ALIAS' || code === 'API_KEY_NOT_FOUND') return null
      throw error
    })
  const found = await lookUp()
  if (found === null) return tenant
  if (isKeyId(found.token)) throw new CommandFailure(['Error: only root can delete a tenant.'])
  if (tenant.trim() !== found.name && ![found.keyUuid, found.scopeUuid].includes(tenant.toLowerCase())) return tenant
  const name = singleLine(found.name)
  const { diskBytes, memoryBytes } = found.usage.usage
  const what = `the tenant ${name} with ${sizeText(diskBytes)} of values and files, ${sizeText(memoryBytes)} of cache, and all its API keys`
  if (!context.input.isTerminal) throw new CommandFailure([`Error: this would delete ${what}. To confirm, add --yes.`])
  await confirm(context, `This deletes ${what}.`)
  if ((await lookUp())?.keyUuid !== found.keyUuid)
    throw new CommandFailure(['Error: the tenant has changed meanwhile. Nothing was deleted.'])
  return found.token
}
