// admin ops, admin insight, api limits and api set-limits: shows what tenants use, and changes their limits.
import { Insight } from '../../client/insight.ts'
import { declaredLimitsText, sizeText } from '../../client/monitoring.ts'
import { LimitsClient } from '../../client/tenants.ts'
import { INSIGHT, TENANT } from '../../contract/insight-routes.ts'
import type { EntityInsight } from '../../contract/insight-routes.ts'
import { GENERATED_KEY } from '../../contract/key-shapes.ts'
import { KEY_ID_CHARS } from '../../contract/limits.ts'
import { USAGE_AND_LIMITS, limitWarnings } from '../../contract/tenant-routes.ts'
import type { Limits, UsageAndLimits } from '../../contract/tenant-routes.ts'
import { pageOf } from '../arguments.ts'
import { readPages } from '../pages.ts'
import { bytesText, singleLine, tableLines } from '../columns.ts'
import { CommandFailure, argument, invalidArgument, requireRoot, succeed } from '../command.ts'
import type { CommandContext } from '../command.ts'
import { orRemark, abbreviateKey } from '../output.ts'
import type { Line } from '../output.ts'
import { showReport } from './report.ts'

export const isKeyId = (key: string): boolean => key.length === KEY_ID_CHARS && GENERATED_KEY.test(key)

const SEPARATOR: Line = { text: '--------------------', color: 'green' }

const RATE_COLUMN = 16
const COUNTER_COLUMN = 23
const COUNTER_LABELS: Labels = [
  ['bytes_on_disk', 'Bytes on Disk:'],
  ['bytes_in_memory', 'Bytes in Memory:'],
  ['events_emitted', 'Events Emitted:'],
  ['subscribers', 'Subscribers:'],
]
const TERMINAL_LABELS: Labels = [
  ['bytes_on_disk', 'Disk:'],
  ['bytes_in_memory', 'Cache:'],
  ['events_emitted', 'Events in 24 h:'],
  ['subscribers', 'Subscribers:'],
  ['api_keys', 'API keys:'],
]

export async function operations(context: CommandContext): Promise<void> {
  const rates = await new Insight(context.http()).operationRates()
  const { isTerminal } = context.output
  const labeled = [
    ['System:', rates.system],
    [isTerminal ? 'Values:' : 'Value Store:', rates.values],
    ['Cache:', rates.cache],
    ['Events:', rates.events],
    ['Subscribers:', rates.subscribers],
    [isTerminal ? 'Files:' : 'Blobs:', rates.blobs],
  ] as const
  const lines = labeled.map(([label, rate]) => `  ${label}`.padEnd(RATE_COLUMN) + rate.toFixed(2))
  context.result([{ text: 'Operations Per Second:', color: 'cyan' }, ...lines], rates)
}

export async function tenant(context: CommandContext): Promise<void> {
  const found = await new Insight(context.http()).entity(argument(context, 0))
  if (wantsKeyOnly(context)) context.result([wholeKey(found.token)], { key: found.token })
  else showTenant(context, shownOf(context, found))
}

export const hidesKeys = ({ flags }: CommandContext): boolean => flags['no-keys'] === true

export function wantsKeyOnly(context: CommandContext): boolean {
  if (context.flags['key-only'] !== true) return false
  if (hidesKeys(context)) throw invalidArgument('use either --key-only or --no-keys')
  return true
}

export const idOf = (key: string): string => key.slice(0, KEY_ID_CHARS)

const shownOf = (context: CommandContext, found: EntityInsight): EntityInsight =>
  hidesKeys(context) ? { ...found, token: idOf(found.token), aliases: found.aliases.map(idOf) } : found

/** Operators only get the ID of a key. */
export function wholeKey(key: string): string {
  if (!isKeyId(key)) return key
  throw new CommandFailure(['Error: the tenant exists, and only root can see its API key.'])
}

export async function entityByAlias(context: CommandContext): Promise<void> {
  showTenant(context, await new Insight(context.http()).entityByAlias(argument(context, 0)))
}

export async function tenants(context: CommandContext): Promise<void> {
  const isTable = (context.output.isTerminal || hidesKeys(context)) && context.format === 'table'
  const { offset = 0, limit } = pageOf(context.args)
  const insight = new Insight(context.http())
  const { items, next } = await readPages(limit, async (start = offset, count) => {
    const page = await insight.entities({ offset: start, limit: count })
    return { items: page.entities, next: page.nextOffset }
  })
  const found = { entities: items, nextOffset: next }
  if (isTable) {
    const more = found.nextOffset === null ? [] : [`There are more. To see them, add the offset ${found.nextOffset}.`]
    return context.result([...tenantTable(found.entities), ...more], null)
  }
  const lines = found.entities.flatMap((one, at) => [...(at === 0 ? [] : [SEPARATOR]), ...tenantLines(context, one)])
  context.result(orRemark(lines, 'No entities found.'), {
    entities: found.entities.map((one) => TENANT.toWire(shownOf(context, one))),
    next_offset: found.nextOffset,
  })
  if (found.nextOffset !== null) context.inform('There are more tenants', { offset: found.nextOffset })
}

/** Names and IDs are arguments of other commands, so they are never shortened. */
function tenantTable(all: readonly EntityInsight[]): Line[] {
  if (all.length === 0)
    return [{ text: 'There are no tenants. Create one with insic tenant ensure NAME', color: 'yellow' }]
  const hasAdmins = all.some(({ createdBy }) => createdBy !== 'root')
  const byName = Map.groupBy(all, ({ name }) => name)
  const share = (used: number, limit: number | null): string =>
    sizeText(used) + (limit === null ? '' : ` of ${sizeText(limit)}`)
  const rows = all
    .toSorted((one, other) => one.name.localeCompare(other.name))
    .map(({ createdBy, name, revoked, status, token, usage: { limits, usage } }) => [
      singleLine(name),
      share(usage.diskBytes, limits.diskBytes),
      share(usage.memoryBytes, limits.memoryBytes),
      revoked === true ? 'revoked' : status,
      ...(hasAdmins ? [singleLine(createdBy)] : []),
      byName.get(name)?.length === 1 && !GENERATED_KEY.test(name) ? '' : token.slice(0, KEY_ID_CHARS),
    ])
  return tableLines(
    [
      'TENANT',
      'DISK',
      'CACHE',
      'STATE',
      ...(hasAdmins ? ['CREATED BY'] : []),
      ...(rows.some((fields) => fields.at(-1)) ? ['KEY ID'] : []),
    ],
    rows,
  )
}

function showTenant(context: CommandContext, found: EntityInsight): void {
  context.result(tenantLines(context, found), INSIGHT.entity.output.toWire({ entity: found }))
}

function tenantLines({ output }: CommandContext, found: EntityInsight): Line[] {
  // Others may see the screen, and the ID of a key is enough for commands that refer to it. Scripts get the key.
  const shown = (token: string): string => (output.isTerminal ? token.slice(0, KEY_ID_CHARS) : token)
  const { usage } = TENANT.toWire(found) as { readonly usage: Readonly<Record<'usage' | 'max_limits', WireCounters>> }
  const sizeOf = (bytes: number): string => bytesText(output, bytes)
  const labels = output.isTerminal ? TERMINAL_LABELS : COUNTER_LABELS
  const aliases: Line[] =
    found.aliases.length === 0
      ? ['  Aliases:         None']
      : [output.isTerminal ? '  Alias IDs:' : '  Aliases:', ...found.aliases.map((alias) => `    - ${shown(alias)}`)]
  return [
    { text: output.isTerminal ? 'Tenant Details:' : 'Entity Details:', color: 'cyan' },
    `  Name:            ${singleLine(found.name)}`,
    ...(found.revoked === true ? ['  Revoked:         none of its keys work'] : []),
    `  ${isKeyId(shown(found.token)) ? 'Key ID:      ' : 'Root API Key:'}    ${shown(found.token)}`,
    `  Key UUID:        ${found.keyUuid}`,
    `  Data Scope UUID: ${found.scopeUuid}`,
    ...(found.createdBy === 'root' ? [] : [`  Created By:      ${singleLine(found.createdBy)}`]),
    ...aliases,
    ...(found.serviceAccounts?.length ? ['  ServiceAccounts:'] : []),
    ...(found.serviceAccounts ?? []).map(
      ({ name, namespace, permissions }) => `    - ${singleLine(`${namespace}/${name} (${permissions.join(', ')})`)}`,
    ),
    '',
    output.isTerminal ? '  Quotas:' : '  Maximum Limits:',
    ...counterLines(sizeOf, usage.max_limits, labels, '    ', COUNTER_COLUMN),
    '',
    '  Current Usage:',
    ...counterLines(sizeOf, usage.usage, labels, '    ', COUNTER_COLUMN),
    '',
  ]
}

const NUMBER_COLUMN = 21

/** Keyed by the API's names, which are the same for limits and usage. */
const LABELS: Labels = [
  ['bytes_on_disk', 'Bytes on Disk:'],
  ['bytes_in_memory', 'Bytes in Memory:'],
  ['events_emitted', 'Events per Day:'],
  ['subscribers', 'Subscribers:'],
  ['rate_per_second_data_limit', 'RPS Data Limit:'],
  ['rate_per_second_event_limit', 'RPS Event Limit:'],
]

const FLAG_MEMBERS: Readonly<Record<string, keyof Limits>> = {
  disk: 'diskBytes',
  mem: 'memoryBytes',
  events: 'eventsPerDay',
  subs: 'subscribers',
  'api-keys': 'apiKeys',
  'rps-data': 'dataRequestsPerSecond',
  'rps-event': 'eventRequestsPerSecond',
}

/** The value of a flag that is not set. */
const UNCHANGED = -1

export async function showLimits(context: CommandContext): Promise<void> {
  const [key] = context.args
  if (context.flags['report'] === true) {
    if (key !== undefined)
      throw invalidArgument('--report shows your own tenant. Use its API key, and leave out the argument')
    return showReport(context)
  }
  if (key !== undefined) requireRoot(context.isRoot, 'api limits <key_value>')
  const client = new LimitsClient(context.http())
  const found = key === undefined ? await client.own() : await client.of(key)
  context.result(limitLines(found, key), USAGE_AND_LIMITS.toWire(found))
  // Scripts read the lines above, so a new one could break them.
  const [used, quota] = [found.usage.apiKeys, found.limits.apiKeys]
  if (used !== undefined && quota !== null) context.inform('API keys', { used, quota })
}

export async function setLimits(context: CommandContext): Promise<void> {
  const limits = limitFlags(context)
  await new LimitsClient(context.http()).set(argument(context, 0), limits)
  const tenant = await new Insight(context.http()).entity(argument(context, 0)).catch(() => null)
  for (const warning of limitWarnings(limits, tenant?.usage.usage)) context.output.warn(warning)
  const undoing = tenant === null ? undefined : declaredLimitsText(tenant, singleLine(tenant.name))
  if (undoing !== undefined) context.output.complain({ text: `Warning: ${undoing}`, color: 'yellow' })
  succeed(context)
}

/** The limits that the flags set. */
export function limitFlags(context: CommandContext): Partial<Record<keyof Limits, number>> {
  const limits: Partial<Record<keyof Limits, number>> = {}
  for (const [flag, member] of Object.entries(FLAG_MEMBERS)) {
    const value = context.flags[flag]
    if (typeof value === 'number' && value !== UNCHANGED) limits[member] = value
  }
  const negative = Object.keys(FLAG_MEMBERS).find((flag) => Number(context.flags[flag]) < UNCHANGED)
  // Scripts can send any number.
  if (negative !== undefined && context.output.isTerminal) {
    throw invalidArgument(`--${negative} must not be negative. 0 allows nothing, and -1 keeps the current quota`)
  }
  return limits
}

/** Scripts read these numbers, also on a terminal. */
function limitLines(found: UsageAndLimits, key: string | undefined): Line[] {
  const { max_limits: limits, usage } = USAGE_AND_LIMITS.toWire(found) as Readonly<Record<string, WireCounters>>
  const suffix = key === undefined ? ' (for current key):' : ':'
  return [
    ...(key === undefined ? [] : [{ text: `Limits for key ${abbreviateKey(key)}`, color: 'cyan' } as const]),
    { text: `Maximum Limits${suffix}`, color: 'cyan' },
    ...counterLines(String, limits, LABELS, '  ', NUMBER_COLUMN),
    '',
    { text: `Current Usage${suffix}`, color: 'cyan' },
    ...counterLines(String, usage, LABELS, '  ', NUMBER_COLUMN),
  ]
}

type Labels = readonly (readonly [wireName: string, label: string])[]
type WireCounters = Readonly<Record<string, number>>

/** One line for each counter, with the numbers aligned at `column`. */
function counterLines(
  sizeOf: (bytes: number) => string,
  counters: WireCounters = {},
  labels: Labels,
  indent: string,
  column: number,
): Line[] {
  return labels.flatMap(([wireName, label]) => {
    const value = counters[wireName]
    return value === undefined
      ? []
      : [(indent + label).padEnd(column) + (wireName.startsWith('bytes') ? sizeOf(value) : value)]
  })
}
