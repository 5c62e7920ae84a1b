// Writes the routes and errors in docs/API-REFERENCE.md, and the operations in docs/API.md, from src/contract. A test fails if you change
// the contract without running this script.
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { ERRORS } from '../src/contract/errors.ts'
import type { ErrorEntry } from '../src/contract/errors.ts'
import type { JsonObject } from '../src/contract/shape.ts'
import { FIELD_SCHEMAS } from '../src/contract/field-schemas.ts'
import { successStatus } from '../src/contract/openapi.ts'
import { COMPARISONS, OPERATIONS } from '../src/contract/transaction-routes.ts'
import type { RequestField, Input, Route, Variants } from '../src/contract/route.ts'
import { ROUTES } from '../src/contract/routes.ts'
import { ROOT, markdownFile, replaceSection, table } from './markdown.ts'
import type { GeneratedFile } from './markdown.ts'

/** Returns the current content of the guide and the reference. */
export async function renderApiDocs(): Promise<GeneratedFile[]> {
  const routes = linkedToGuide(ROUTES.map(routeSection).join('\n\n'))
  return [
    await withSections('docs/API.md', { operations: variantTable(OPERATIONS), comparisons: variantTable(COMPARISONS) }),
    await withSections('docs/API-REFERENCE.md', { routes, errors: errorTable() }),
  ]
}

async function withSections(file: string, sections: Readonly<Record<string, string>>): Promise<GeneratedFile> {
  let document = await readFile(path.join(ROOT, file), 'utf8')
  for (const [name, content] of Object.entries(sections)) {
    document = replaceSection(document, name, content, 'src/contract')
  }
  return markdownFile(file, document)
}

/** Descriptions in the contract refer to sections of the guide, with a link or by their title. */
const linkedToGuide = (text: string): string =>
  text
    .replaceAll('](#', '](API.md#')
    .replace(
      /(?<=[Ss]ee )"([^"]+)"/g,
      (_, title: string) => `[${title}](API.md#${title.toLowerCase().replaceAll(' ', '-')})`,
    )

function routeSection(route: Route): string {
  const facts = [`Listener: ${route.listener === 'ops' ? 'private and ops' : route.listener}`, `API key: ${route.auth}`]
  if (route.keyLimiter !== 'none') facts.push(`rate limit per key: ${route.keyLimiter}`)
  if (route.addressLimiter !== 'none') facts.push(`rate limit per address: ${route.addressLimiter}`)
  return [
    `### ${route.methods.join(', ')} ${route.path}`,
    `${route.meaning} ${facts.join(' · ')}.`,
    ...(route.fields.length === 0 ? [] : [fieldTable(route.fields)]),
    `Response: ${answerOf(route)}`,
    ...(route.errors.length === 0 ? [] : [`Errors: ${route.errors.map(errorOf).join(', ')}.`]),
  ].join('\n\n')
}

function fieldTable(fields: readonly RequestField[]): string {
  const rows = fields.map(({ name, type, required, meaning }) => [
    `\`${name}\``,
    wireType(type),
    required ? 'yes' : 'no',
    meaning,
  ])
  return tableOf(['Field', 'Type', 'Required', 'Meaning'], rows)
}

function variantTable(variants: Variants): string {
  const heads = ['`op`', 'Fields', 'Result']
  const rows = Object.entries(variants).map(([op, variant]) => [
    `\`${op}\``,
    fieldNames(variant),
    variant.returns ?? '',
  ])
  const columns = rows.some(([, , result]) => result !== '') ? heads.length : heads.length - 1
  return tableOf(
    heads.slice(0, columns),
    rows.map((cells) => cells.slice(0, columns)),
  )
}

/** The names of the fields. `space` is explained above the table. */
function fieldNames({ exactlyOneOf, fields }: Input): string {
  const [first, second] = exactlyOneOf ?? []
  return fields
    .flatMap(({ name }) => {
      if (name === 'space' || name === second) return []
      return name === first ? `\`${name}\` or \`${second}\`` : `\`${name}\``
    })
    .join(', ')
}

function wireType(type: RequestField['type']): string {
  const { items, type: names } = FIELD_SCHEMAS[type] as { items?: object; type?: string | readonly string[] }
  if (names === undefined) return 'any JSON'
  const list = items === undefined ? 'array of objects' : 'array of strings'
  return [names]
    .flat()
    .map((name) => (name === 'array' ? list : name))
    .join(' or ')
}

function answerOf(route: Route): string {
  const { answer = 'empty', output } = route
  const status = successStatus(route)
  return output === undefined ? `${status}, ${answer}.` : `${status} \`${JSON.stringify(exampleOf(output.schema))}\``
}

/** Builds an example value from the examples in a schema. */
function exampleOf(schema: JsonObject): unknown {
  const { anyOf, examples, items, properties, additionalProperties } = schema as {
    readonly anyOf?: readonly JsonObject[]
    readonly examples?: readonly unknown[]
    readonly items?: JsonObject
    readonly properties?: Readonly<Record<string, JsonObject>>
    readonly additionalProperties?: JsonObject
  }
  if (examples !== undefined) return examples[0]
  if (anyOf?.[0] !== undefined) return exampleOf(anyOf[0])
  if (items !== undefined) return [exampleOf(items)]
  if (additionalProperties !== undefined) return { '…': exampleOf(additionalProperties) }
  return Object.fromEntries(Object.entries(properties ?? {}).map(([name, one]) => [name, exampleOf(one)]))
}

function errorOf(code: Route['errors'][number]): string {
  return `${ERRORS[code].status} \`${code}\``
}

function errorTable(): string {
  const rows = Object.entries<ErrorEntry>(ERRORS)
    .toSorted(([, a], [, b]) => a.status - b.status)
    .map(([code, { status, retryable, meaning, hint }]) => [
      `\`${code}\``,
      String(status),
      retryable ? 'yes' : 'no',
      meaning,
      hint,
    ])
  return tableOf(['Code', 'Status', 'Retry', 'Message', 'Hint'], rows)
}

const tableOf: typeof table = (heads, rows) =>
  table(
    heads,
    rows.map((cells) => cells.map((cell) => cell.replaceAll('*', '\\*'))),
  )
