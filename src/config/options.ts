// The schema's options as a list, with everything that the loader, the reference and the JSON schema need.
import * as z from 'zod'
import { must } from '../base/assert.ts'
import { KINDS, OPTIONS } from './option.ts'
import type { KindInfo, OptionInfo } from './option.ts'
import { clusterSchema, nodeSchema, tenantSchema } from './schema.ts'
import { snakeCase, spellingsOf } from './spelling.ts'

export interface Option extends KindInfo, OptionInfo {
  readonly type: 'option'
  /** Path from the top level of the file, or from a node, such as `cache.keys`. */
  readonly name: string
  readonly path: readonly string[]
  readonly schema: z.ZodType
  /** The default as it would be written in the file. Undefined if there is none. */
  readonly defaultInput: unknown
  readonly optional: boolean
  readonly secret: boolean
  /** For a node's option, the variable applies only to the node that runs in the same environment. */
  readonly environment: string
}

export interface Section {
  readonly type: 'section'
  readonly name: string
  readonly description: string
  /** By canonical key. */
  readonly members: ReadonlyMap<string, Option | Section>
  /** Maps every accepted spelling to the canonical one. */
  readonly spellings: ReadonlyMap<string, string>
}

/** Top-level key of the map of nodes. */
export const NODES = 'nodes'

/** Top-level key of the map of declared tenants. */
export const TENANTS = 'entities'

const { [NODES]: nodesSchema, [TENANTS]: tenantsSchema, ...topShape } = clusterSchema.shape

/** All options except those of the nodes and tenants. */
export const CLUSTER_OPTIONS: Section = sectionOf(z.strictObject(topShape), [])

/** The options of one node. */
export const NODE_OPTIONS: Section = sectionOf(nodeSchema, [])

export const NODES_DESCRIPTION: string = nodesSchema.description ?? ''

/** The options of one declared tenant. They have no environment variables. */
export const TENANT_OPTIONS: Section = sectionOf(tenantSchema, [])

export const TENANTS_DESCRIPTION: string = tenantsSchema.description ?? ''

/** All options in `section` and its subsections, in schema order. */
export function optionsOf(section: Section): Option[] {
  return [...section.members.values()].flatMap((member) => (member.type === 'option' ? [member] : optionsOf(member)))
}

function sectionOf(schema: z.ZodObject, path: readonly string[]): Section {
  const members = new Map<string, Option | Section>()
  const spellings = new Map<string, string>()
  for (const [key, member] of Object.entries(schema.shape) as [string, z.ZodType][]) {
    const memberPath = [...path, key]
    const inner = member instanceof z.ZodPrefault ? member.unwrap() : member
    const isSection = inner instanceof z.ZodObject
    members.set(key, isSection ? sectionOf(inner, memberPath) : optionOf(member, memberPath))
    for (const spelling of spellingsOf(key)) spellings.set(spelling, key)
  }
  return { type: 'section', name: path.join('.'), description: schema.description ?? '', members, spellings }
}

function optionOf(schema: z.ZodType, path: readonly string[]): Option {
  const name = path.join('.')
  const info = must(OPTIONS.get(schema), `${name} is made by option()`)
  const wrapped = schema instanceof z.ZodPrefault || schema instanceof z.ZodOptional
  const kind = must(KINDS.get(wrapped ? (schema.unwrap() as z.ZodType) : schema), `${name} has a kind`)
  return {
    type: 'option',
    name,
    path,
    schema,
    ...kind,
    ...info,
    defaultInput: schema instanceof z.ZodPrefault ? schema.def.defaultValue : undefined,
    optional: wrapped,
    secret: info.secret ?? false,
    environment: info.environment ?? environmentNameOf(path),
  }
}

function environmentNameOf(path: readonly string[]): string {
  return `INSI_${path.map((key) => snakeCase(key).toUpperCase()).join('_')}`
}
