// Writes docs/cluster.schema.json and the option tables of docs/reference/CONFIG.md from src/config/schema.ts.
// A test fails if you change the schema without running this script.
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { z } from 'zod'
import {
  CLUSTER_OPTIONS,
  NODES_DESCRIPTION,
  NODE_OPTIONS,
  TENANTS_DESCRIPTION,
  TENANT_OPTIONS,
  optionsOf,
} from '../src/config/options.ts'
import type { Option } from '../src/config/options.ts'
import { clusterSchema } from '../src/config/schema.ts'
import { spellingsOf } from '../src/config/spelling.ts'
import { ROOT, code, markdownFile, replaceSection, table } from './markdown.ts'
import type { GeneratedFile } from './markdown.ts'

/** Returns the current content of the generated files. */
export async function renderConfigDocs(): Promise<GeneratedFile[]> {
  const reference = await readFile(path.join(ROOT, 'docs/reference/CONFIG.md'), 'utf8')
  return [
    { path: 'docs/cluster.schema.json', content: `${JSON.stringify(jsonSchema(), null, 2)}\n` },
    await markdownFile(
      'docs/reference/CONFIG.md',
      replaceSection(reference, 'options', optionTables(), 'src/config/schema.ts'),
    ),
  ]
}

export type JsonSchema = Record<string, unknown>

/** The JSON schema of cluster.yaml, for editors. It accepts every spelling of an option, but editors suggest only the first one. */
export function jsonSchema(): JsonSchema {
  const raw = z.toJSONSchema(clusterSchema, { io: 'input' }) as JsonSchema
  const { $schema, ...rest } = withSpellings(raw, '#')
  return {
    $schema,
    title: 'cluster.yaml',
    description: 'Configuration of an Insi cluster. All nodes use the same file.',
    ...rest,
    // instanceSecret may come from the environment instead.
    required: ['nodes'],
  }
}

function withSpellings(schema: JsonSchema, pointer: string): JsonSchema {
  const cleaned = withoutNoise(schema)
  if (typeof cleaned['additionalProperties'] === 'object') {
    const inner = withSpellings(cleaned['additionalProperties'] as JsonSchema, `${pointer}/additionalProperties`)
    if (pointer.endsWith('/nodes')) return { ...cleaned, minProperties: 1, additionalProperties: inner }
    // A tenant needs no options.
    return { ...cleaned, additionalProperties: { ...inner, type: ['object', 'null'] } }
  }
  const properties = cleaned['properties'] as Record<string, JsonSchema> | undefined
  if (properties === undefined) return cleaned
  const spelled: Record<string, JsonSchema> = {}
  for (const [key, property] of Object.entries(properties)) {
    const place = `${pointer}/properties/${key}`
    spelled[key] = withSpellings(property, place)
    for (const spelling of spellingsOf(key).slice(1)) spelled[spelling] = { $ref: place, doNotSuggest: true }
  }
  const required = ((cleaned['required'] ?? []) as string[]).filter((key) => key !== 'instanceSecret')
  const { required: _, ...others } = cleaned
  const anySpelling = required.map((key) => ({
    anyOf: spellingsOf(key).map((spelling) => ({ required: [spelling] })),
  }))
  return { ...others, properties: spelled, ...(pointer === '#' || required.length === 0 ? {} : { allOf: anySpelling }) }
}

/** Removes upper limits that only say "a safe integer", and empty defaults of sections. */
function withoutNoise(schema: JsonSchema): JsonSchema {
  const kept = Object.entries(schema).filter(
    ([key, value]) =>
      !(key === 'maximum' && value === Number.MAX_SAFE_INTEGER) && !(key === 'default' && isEmptyObject(value)),
  )
  return Object.fromEntries(
    kept.map(([key, value]) => [
      key,
      key === 'anyOf' ? (value as JsonSchema[]).map((member) => withoutNoise(member)) : value,
    ]),
  )
}

function isEmptyObject(value: unknown): boolean {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && Object.keys(value).length === 0
}

function optionTables(): string {
  const top = [...CLUSTER_OPTIONS.members.values()].filter((member) => member.type === 'option')
  const sections = [...CLUSTER_OPTIONS.members.values()].filter((member) => member.type === 'section')
  return [
    `### Top-level options\n\n${tableOf(top)}`,
    `### nodes\n\n${NODES_DESCRIPTION} Options of each node, under \`nodes.<id>\`:\n\n${tableOf(optionsOf(NODE_OPTIONS))}`,
    `### entities\n\n${TENANTS_DESCRIPTION} Options of each tenant, under \`entities.<name>\`:\n\n${table(
      ['Option', 'Unit', 'Meaning'],
      optionsOf(TENANT_OPTIONS).map(({ description, name, unit }) => [code(name), unit, description]),
    )}`,
    ...sections.map((section) => `### ${section.name}\n\n${section.description}\n\n${tableOf(optionsOf(section))}`),
  ].join('\n\n')
}

function tableOf(options: readonly Option[]): string {
  const rows = options
    .filter(({ replacedBy }) => replacedBy === undefined)
    .map((option) => [
      code(option.name),
      code(option.environment),
      defaultOf(option),
      option.unit,
      option.description + (option.flag ? ` Flag: ${code(option.flag)}.` : ''),
    ])
  return table(['Option', 'Environment', 'Default', 'Unit', 'Meaning'], rows)
}

function defaultOf(option: Option): string {
  if (!option.optional) return '**required**'
  const value = option.defaultInput
  if (value === undefined) return '–'
  if (typeof value === 'number' && option.kind === 'duration') return code(durationText(value))
  if (typeof value === 'number' && option.kind === 'size') return code(sizeText(value))
  return code(typeof value === 'string' ? value : JSON.stringify(value).replaceAll('"', '').replaceAll(',', ', '))
}

function durationText(durationMs: number): string {
  if (durationMs % 3_600_000 === 0) return `${durationMs / 3_600_000}h`
  if (durationMs % 60_000 === 0) return `${durationMs / 60_000}m`
  return durationMs % 1_000 === 0 ? `${durationMs / 1_000}s` : `${durationMs}ms`
}

function sizeText(sizeBytes: number): string {
  if (sizeBytes % 2 ** 20 === 0) return `${sizeBytes / 2 ** 20}MiB`
  return sizeBytes % 2 ** 10 === 0 ? `${sizeBytes / 2 ** 10}KiB` : `${sizeBytes}B`
}
