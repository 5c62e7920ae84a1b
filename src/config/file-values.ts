// Matches the parsed file against the known options. Alternative spellings are normalized, and unknown keys are reported.
import { NAME_CHARS_MAX } from '../contract/limits.ts'
import type { Fault, Location } from './faults.ts'
import { CLUSTER_OPTIONS, NODES, NODE_OPTIONS, TENANTS, TENANT_OPTIONS } from './options.ts'
import type { Section } from './options.ts'
import { NODE_ID_PATTERN } from './schema.ts'
import type { SourceMap, SourceNode } from './source-file.ts'
import { nearestName, snakeCase } from './spelling.ts'

const DECLARED_TENANTS_MAX = 1_000

/** A value that has not been validated, and its location. */
export interface RawValue {
  readonly value: unknown
  readonly location: Location
}

interface RawNode {
  readonly location: Location
  readonly values: Map<string, RawValue>
}

export interface RawConfig {
  /** By option name. */
  readonly values: Map<string, RawValue>
  readonly nodes: Map<string, RawNode>
  /** The options of each declared tenant. */
  readonly entities: Map<string, Map<string, RawValue>>
}

/** Reads the values from the file. Reports unknown keys, options that are set twice, and sections that are not maps. */
export function readFileValues(root: SourceNode, faults: Fault[]): RawConfig {
  const raw: RawConfig = { values: new Map(), nodes: new Map(), entities: new Map() }
  if (root.type === 'value') {
    if (root.value !== null) faults.push({ location: root.location, message: 'the file must be a map of options' })
    return raw
  }
  const nodesEntry = root.entries.find((entry) => entry.key === NODES)
  const tenantsEntry = root.entries.find((entry) => entry.key === TENANTS)
  const others = root.entries.filter((entry) => entry !== nodesEntry && entry !== tenantsEntry)
  const sink = { where: '', otherKeys: [NODES, TENANTS], values: raw.values, faults }
  readSection({ ...root, entries: others }, CLUSTER_OPTIONS, sink)
  if (nodesEntry !== undefined) readNodes(nodesEntry.node, raw.nodes, faults)
  if (tenantsEntry !== undefined) readTenants(tenantsEntry.node, raw.entities, faults)
  return raw
}

interface Sink {
  /** Path of the section within the file. Empty at the top level. */
  readonly where: string
  /** Additional valid keys, for "did you mean" suggestions. */
  readonly otherKeys: readonly string[]
  readonly values: Map<string, RawValue>
  readonly faults: Fault[]
}

function readSection(map: SourceMap, section: Section, sink: Sink): void {
  const { values, faults } = sink
  const seen = new Map<string, string>()
  for (const { key, location, node } of map.entries) {
    const name = section.spellings.get(key)
    const member = name === undefined ? undefined : section.members.get(name)
    if (name === undefined || member === undefined) {
      faults.push({ location, message: unknownKey(key, section, sink) })
      continue
    }
    const earlier = seen.get(name)
    if (earlier !== undefined) {
      faults.push({ location, message: `"${key}" is the same option as "${earlier}" above. Remove one of them` })
      continue
    }
    seen.set(name, key)
    const isEmpty = node.type === 'value' && node.value === null
    if (isEmpty) continue
    if (member.type === 'option') {
      values.set(member.name, { value: node.type === 'map' ? {} : node.value, location: node.location })
    } else if (node.type === 'map') {
      readSection(node, member, { ...sink, where: member.name, otherKeys: [] })
    } else {
      faults.push({ location: node.location, message: `${member.name} must contain options: ${keysOf(member)}` })
    }
  }
}

function readNodes(nodes: SourceNode, found: Map<string, RawNode>, faults: Fault[]): void {
  if (nodes.type === 'value') {
    if (nodes.value !== null) faults.push({ location: nodes.location, message: 'nodes must be a map of node IDs' })
    return
  }
  for (const { key, location, node } of nodes.entries) {
    if (!NODE_ID_PATTERN.test(key)) {
      faults.push({
        location,
        message: `"${key}" is not a valid node ID. Use up to 63 letters, digits, dots, dashes and underscores, starting with a letter or digit`,
      })
      continue
    }
    const values = new Map<string, RawValue>()
    const where = `nodes.${key}`
    if (node.type === 'map') readSection(node, NODE_OPTIONS, { where, otherKeys: [], values, faults })
    else if (node.value !== null)
      faults.push({ location: node.location, message: `${where} must contain the bindings of the node` })
    found.set(key, { location, values })
  }
}

function readTenants(tenants: SourceNode, found: RawConfig['entities'], faults: Fault[]): void {
  const fail = (location: Location, message: string): void => void faults.push({ location, message })
  if (tenants.type === 'value') {
    if (tenants.value !== null)
      fail(tenants.location, 'entities must be a map of names, such as entities: { shop: {} }')
    return
  }
  if (tenants.entries.length > DECLARED_TENANTS_MAX) {
    return fail(tenants.location, `entities can have at most ${DECLARED_TENANTS_MAX} entries`)
  }
  for (const { key, location, node } of tenants.entries) {
    const isName = key !== '' && key === key.trim() && key.isWellFormed() && !key.includes('\0')
    const values = new Map<string, RawValue>()
    const where = `${TENANTS}.${key}`
    if (!isName || Array.from(key).length > NAME_CHARS_MAX) {
      fail(location, `the name of a tenant must have 1 to ${NAME_CHARS_MAX} characters, without space around them`)
    } else if (node.type === 'map') readSection(node, TENANT_OPTIONS, { where, otherKeys: [], values, faults })
    else if (node.value !== null) fail(node.location, `${where} must contain options: ${keysOf(TENANT_OPTIONS)}`)
    for (const entry of node.type === 'map' ? node.entries : []) {
      const isEmptyKey =
        /^api_?key(_?file)?$/i.test(entry.key) && entry.node.type === 'value' && entry.node.value === null
      // Otherwise, a template without its variable would revoke the key.
      if (isEmptyKey) fail(entry.location, `a key in ${where} is empty. Put it in quotes, or remove the option`)
    }
    found.set(key, values)
  }
}

function keysOf(section: Section): string {
  return [...section.members.keys()].join(', ')
}

function unknownKey(key: string, section: Section, sink: Sink): string {
  const where = sink.where === '' ? '' : ` in ${sink.where}`
  // Without a space, the value is part of the key, and it may be a secret.
  if (/^\w+:./.test(key)) return `there is no space after "${key.slice(0, key.indexOf(':') + 1)}"${where}`
  const nearest = nearestName(key, [...section.members.keys(), ...sink.otherKeys])
  if (nearest === undefined) return `unknown key "${key}"${where}`
  const spelling = key.includes('_') ? snakeCase(nearest) : nearest
  return `unknown key "${key}"${where}: did you mean "${spelling}"?`
}
