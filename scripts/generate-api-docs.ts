// Writes the routes, operations and errors in docs/reference/API-REFERENCE.md from src/contract. A test fails if you change the contract without
// running this script.
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { ERRORS } from '../src/contract/errors.ts'
import type { JsonObject } from '../src/contract/shape.ts'
import { FIELD_SCHEMAS } from '../src/contract/field-schemas.ts'
import { successStatus } from '../src/contract/openapi/document.ts'
import { RESPONSE_HEADERS } from '../src/contract/openapi/headers.ts'
import { COMPARISONS, OPERATIONS } from '../src/contract/transaction-routes.ts'
import type { RequestField, Input, Route, Variants } from '../src/contract/route.ts'
import { ROUTES } from '../src/contract/routes.ts'
import { ROOT, code, markdownFile, replaceSection, table } from './markdown.ts'
import type { GeneratedFile } from './markdown.ts'

const FILE = 'docs/reference/API-REFERENCE.md'
/** The section "Databases and binary keys" explains these for all routes that have `key_encoding`. */
const KEY_FIELDS = ['db', 'key_encoding']

const read = (file: string): string => readFileSync(path.join(ROOT, file), 'utf8')

/** Returns the current content of the reference. */
export function renderApiDocs(): Promise<GeneratedFile> {
  const sections = {
    headers: tableOf(
      ['Header', 'Meaning'],
      Object.entries(RESPONSE_HEADERS).map(([name, meaning]) => [code(name), meaning]),
    ),
    operations: variantTable(OPERATIONS),
    comparisons: variantTable(COMPARISONS),
    routes: [accessTable(), ...ROUTES.map(routeSection)].join('\n\n'),
    errors: errorTable(),
  }
  let document = read(FILE)
  for (const [name, content] of Object.entries(sections)) {
    document = replaceSection(document, name, content, 'src/contract')
  }
  return markdownFile(FILE, document)
}

const anchorOf = (title: string): string => title.toLowerCase().replaceAll(' ', '-')

const OPERATORS = { none: '', viewer: ' or an operator key', admin: " or an admin's key" }

function accessOf({ addressLimiter, auth, keyLimiter, listener }: Route): string[] {
  return [listener === 'ops' ? 'private and ops' : listener, auth, keyLimiter, addressLimiter]
}

/** One row for all routes that have the same listener, API key and rate limits. */
function accessTable(): string {
  const groups = Map.groupBy(ROUTES, (route) => accessOf(route).join())
  const rows = [...groups].map(([access, routes]) => {
    const paths = new Set(routes.map((route) => code(route.path.replace('/db/api/v1/', ''))))
    return [...access.split(','), [...paths].join(', ')]
  })
  return table(['Listener', 'API key', 'Rate limit per key', 'Rate limit per address', 'Routes'], rows)
}

/** A route of the cache refers to the route for values, if that has the same fields. */
function fieldsOf(route: Route): string[] {
  const own = ownFieldsOf(route)
  if (own.length === 0 || !route.path.includes('/cache/')) return own
  const twin = ROUTES.find((other) => other.path === route.path.replace('/cache/', '/'))
  if (twin === undefined || ownFieldsOf(twin).join() !== own.join()) return own
  const anchor = anchorOf(titleOf(twin)).replaceAll(/[,/]/g, '')
  return [`Has the same fields as [${code(twin.path)}](${path.basename(FILE)}#${anchor}).`]
}

function ownFieldsOf(route: Route): string[] {
  const hasKeyFields = route.fields.some(({ name }) => name === 'key_encoding')
  const keyFields = route.fields.filter(({ name }) => hasKeyFields && KEY_FIELDS.includes(name))
  const ownFields = [...route.fields, ...(route.conditions ?? [])].filter((field) => !keyFields.includes(field))
  const keyNames = keyFields.map(({ name }) => code(name)).join(' and ')
  return [
    ...(ownFields.length === 0 ? [] : [fieldTable(ownFields)]),
    ...(hasKeyFields ? [`Accepts [${keyNames}](#databases-and-binary-keys).`] : []),
  ]
}

const titleOf = (route: Route): string => `${route.methods.join(', ')} ${route.path}`

function routeSection(route: Route): string {
  return [
    `### ${titleOf(route)}`,
    route.auth === 'root' ? `${route.meaning} Needs the root key${OPERATORS[route.role ?? 'none']}.` : route.meaning,
    ...fieldsOf(route),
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

function errorOf(name: Route['errors'][number]): string {
  return `${ERRORS[name].status} ${code(name)}`
}

function errorTable(): string {
  const rows = Object.entries(ERRORS)
    .toSorted(([, a], [, b]) => a.status - b.status)
    .map(([name, { status, retryable, fault, meaning, hint }]) => [
      code(name),
      String(status),
      retryable ? 'yes' : 'no',
      fault,
      meaning,
      hint,
    ])
  return tableOf(['Code', 'Status', 'Retry', '[Fault](ALERTS.md#the-service-level)', 'Message', 'Hint'], rows)
}

const tableOf: typeof table = (heads, rows) =>
  table(
    heads,
    rows.map((cells) => cells.map((cell) => cell.replaceAll('*', '\\*'))),
  )
