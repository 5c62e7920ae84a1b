// A configuration whose options are each valid, but have not been checked against each other yet. Invalid options are absent.
import { withoutPasswords } from '../base/address-passwords.ts'
import type { Fault, Location } from './faults.ts'
import type { RawConfig, RawValue } from './file-values.ts'
import { CLUSTER_OPTIONS, NODE_OPTIONS, TENANT_OPTIONS, optionsOf } from './options.ts'
import type { Option } from './options.ts'
import type { ClusterFile, NodeFile, TenantFile } from './schema.ts'

type Partially<T> = { readonly [K in keyof T]?: T[K] extends Record<string, unknown> ? Partially<T[K]> : T[K] }

type NodeDraft = Partially<NodeFile>

export interface Draft {
  readonly values: Partially<Omit<ClusterFile, 'nodes' | 'entities'>>
  readonly nodes: Readonly<Record<string, NodeDraft>>
  readonly entities: ReadonlyMap<string, Partially<TenantFile>>
  /** Location of an option by name. Use `nodes.<id>.<name>` for a node's option and `nodes.<id>` for the node itself. */
  locationOf(name: string): Location | null
}

/** Validates each option separately. If there are no errors, the draft is complete. */
export function draftOf(raw: RawConfig, faults: Fault[]): Draft {
  const locations = new Map<string, Location>()
  const values = parseOptions(optionsOf(CLUSTER_OPTIONS), '', raw.values, faults, locations)
  const nodes: Record<string, NodeDraft> = {}
  for (const [id, node] of raw.nodes) {
    const prefix = `nodes.${id}.`
    locations.set(`nodes.${id}`, node.location)
    reportMissingBindings(id, node.values, node.location, faults)
    nodes[id] = parseOptions(optionsOf(NODE_OPTIONS), prefix, node.values, faults, locations)
  }
  const tenants = new Map(
    [...raw.entities].map(([name, written]) => [
      name,
      parseOptions(optionsOf(TENANT_OPTIONS), `entities.${name}.`, written, faults, locations),
    ]),
  )
  return { values, nodes, entities: tenants, locationOf: (name) => locations.get(name) ?? null }
}

function parseOptions(
  options: readonly Option[],
  prefix: string,
  raw: ReadonlyMap<string, RawValue>,
  faults: Fault[],
  locations: Map<string, Location>,
): Record<string, unknown> {
  const parsed: Record<string, unknown> = {}
  for (const option of options) {
    const written = raw.get(option.name)
    const given = written && { ...written, value: decoded(option, written.value) }
    if (given !== undefined) locations.set(prefix + option.name, given.location)
    const result = option.schema.safeParse(given?.value)
    if (result.success) setAtPath(parsed, option.path, result.data)
    else if (given !== undefined) faults.push(wrongValue(option, prefix, given))
    else if (prefix === '')
      faults.push({ location: null, message: option.missing ?? `${option.name} is missing in config` })
  }
  return parsed
}

/**
 * Converts text to the option's type, because environment variables and flags are always text, and people put numbers in quotes. Invalid text
 * is returned unchanged.
 */
function decoded(option: Option, value: unknown): unknown {
  if (typeof value !== 'string') return value
  switch (option.kind) {
    case 'boolean':
      return value === 'true' ? true : value === 'false' ? false : value
    case 'integer':
    case 'number':
    case 'duration':
    case 'size':
      return /^\d+(\.\d+)?$/.test(value) ? Number(value) : value
    case 'list':
      return value.split(',').map((item) => item.trim())
    case 'choice':
    case 'address':
    case 'text':
      return value
  }
}

function reportMissingBindings(
  id: string,
  values: ReadonlyMap<string, RawValue>,
  location: Location,
  faults: Fault[],
): void {
  const missing = optionsOf(NODE_OPTIONS).filter((option) => !option.optional && !values.has(option.name))
  if (missing.length === 0) return
  const names = missing.map((option) => option.name).join(' and ')
  const message = `nodes.${id} is missing ${names}: raftBinding, privateBinding and publicBinding are required for each node`
  faults.push({ location, message })
}

function wrongValue(option: Option, prefix: string, given: RawValue): Fault {
  const name = prefix + option.name
  const shown = option.secret ? '' : `, not ${describeValue(given.value)}`
  const isEmptyOrZero = given.value === '' || given.value === 0
  const missing = isEmptyOrZero && option.missing !== undefined ? `${option.missing}: it` : name
  return { location: given.location, message: `${missing} must be ${option.expected}${shown}` }
}

/** Formats a value as it would appear in the file, shortened if it is long. */
function describeValue(value: unknown): string {
  const texts = [value].flat().filter((one) => typeof one === 'string')
  const shown = withoutPasswords(JSON.stringify(value) ?? 'nothing', texts).slice(0, 80)
  if (Array.isArray(value)) return `the list ${shown}`
  if (typeof value === 'object' && value !== null) return 'a group of options'
  return shown
}

function setAtPath(target: Record<string, unknown>, path: readonly string[], value: unknown): void {
  const [key, ...rest] = path
  if (key === undefined) return
  if (rest.length === 0) {
    target[key] = value
    return
  }
  const child = (target[key] ?? {}) as Record<string, unknown>
  target[key] = child
  setAtPath(child, rest, value)
}
