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
import { ROOT, code, commonItems, markdownFile, replaceSection, table } from './markdown.ts'
import type { GeneratedFile } from './markdown.ts'

const FILE = 'docs/reference/API-REFERENCE.md'
/** The section "Databases and binary keys" explains these for all routes that have `key_encoding`. */
const KEY_FIELDS = ['db', 'key_encoding']

const USES_OF_COMMON_FIELD_MIN = 3
/** A response or a list of errors that is longer is written only for the first route that has it. */
const REPEATED_CHARS_MAX = 100

const shortPathOf = (route: Route): string => code(route.path.replace('/db/api/v1/', ''))
const cacheRouteOf = (route: Route): Route | undefined =>
  ROUTES.find((other) => other.path.includes('/cache/') && other.path.replace('/cache/', '/') === route.path)
/** A route of the cache is described together with the route for values. */
const DESCRIBED = ROUTES.filter((route) => !ROUTES.some((other) => cacheRouteOf(other) === route))

const allFieldsOf = (route: Route): RequestField[] => [...route.fields, ...(route.conditions ?? [])]
const textOf = ({ name, type, meaning }: RequestField): string => `${name} ${wireType(type)} ${meaning}`
const COMMON_FIELDS = commonItems(DESCRIBED.flatMap(allFieldsOf), textOf, USES_OF_COMMON_FIELD_MIN)
const isCommon = (field: RequestField): boolean => COMMON_FIELDS.some((common) => textOf(common) === textOf(field))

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
    routes: [accessTable(), commonFieldsSection(), ...DESCRIBED.map(routeSection)].join('\n\n'),
    errors: errorTable(),
  }
  let document = read(FILE)
  for (const [name, content] of Object.entries(sections)) {
    document = replaceSection(document, name, content, 'src/contract')
  }
  return markdownFile(FILE, document)
}

const OPERATORS = { none: '', viewer: ' or an operator key', admin: " or an admin's key" }

function accessOf({ addressLimiter, auth, keyLimiter, listener }: Route): string[] {
  return [listener === 'ops' ? 'private and ops' : listener, auth, keyLimiter, addressLimiter]
}

/** One row for all routes that have the same listener, API key and rate limits. */
function accessTable(): string {
  const groups = Map.groupBy(ROUTES, (route) => accessOf(route).join())
  const rows = [...groups].map(([access, routes]) => {
    const paths = new Set(routes.map(shortPathOf))
    return [...access.split(','), [...paths].join(', ')]
  })
  return table(['Listener', 'API key', 'Rate limit per key', 'Rate limit per address', 'Routes'], rows)
}

function commonFieldsSection(): string {
  const rows = COMMON_FIELDS.map(({ name, type, meaning }) => [
    code(name),
    wireType(type),
    KEY_FIELDS.includes(name) ? 'See [Databases and binary keys](#databases-and-binary-keys).' : meaning,
  ])
  return `### Common fields\n\n${tableOf(['Field', 'Type', 'Meaning'], rows)}`
}

function fieldsOf(route: Route): string[] {
  const { common = [], own = [] } = Object.groupBy(allFieldsOf(route), (field) => (isCommon(field) ? 'common' : 'own'))
  const names = common.map(({ name, required }) => code(name) + (required ? ' (required)' : ''))
  return [
    ...(common.length === 0 ? [] : [`[Fields](#common-fields): ${names.join(', ')}.`]),
    ...(own.length === 0 ? [] : [fieldTable(own)]),
  ]
}

const titleOf = (route: Route): string => `${route.methods.join(', ')} ${route.path}`
const errorsOf = (route: Route): string => `${route.errors.map(code).join(', ')}.`

/** The text, or a link to an earlier route that has the same one. */
function once(route: Route, describe: (route: Route) => string): string {
  const text = describe(route)
  const first = DESCRIBED.find((other) => describe(other) === text) ?? route
  if (first === route || text.length <= REPEATED_CHARS_MAX) return text
  const anchor = titleOf(first).toLowerCase().replaceAll(' ', '-').replaceAll(/[,/.]/g, '')
  return `as for [${shortPathOf(first)}](#${anchor}).`
}

function cacheNoteOf(route: Route): string[] {
  const cache = cacheRouteOf(route)
  if (cache === undefined) return []
  const requestOf = (one: Route): string => JSON.stringify([one.methods, fieldsOf(one)])
  if (requestOf(cache) !== requestOf(route))
    throw new Error(`${cache.path} has other fields, so it needs its own section`)
  const expected: Route['errors'] = route.errors.map((name) =>
    name === 'DISK_LIMIT_EXCEEDED' ? 'MEMORY_LIMIT_EXCEEDED' : name,
  )
  const sentences = [
    `For the cache, use ${shortPathOf(cache)}.`,
    ...(answerOf(cache) === answerOf(route) ? [] : [`Its response is ${answerOf(cache)}.`]),
    ...expected.filter((name) => !cache.errors.includes(name)).map((name) => `It does not return ${code(name)}.`),
    ...cache.errors.filter((name) => !expected.includes(name)).map((name) => `It can also return ${code(name)}.`),
  ]
  return [sentences.join(' ')]
}

function routeSection(route: Route): string {
  return [
    `### ${titleOf(route)}`,
    route.auth === 'root' ? `${route.meaning} Needs the root key${OPERATORS[route.role ?? 'none']}.` : route.meaning,
    ...fieldsOf(route),
    `Response: ${once(route, answerOf)}`,
    ...(route.errors.length === 0 ? [] : [`Errors: ${once(route, errorsOf)}`]),
    ...cacheNoteOf(route),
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

/** The names of the fields. `space` and the fields for keys are explained above the table. */
function fieldNames({ exactlyOneOf, fields }: Input): string {
  const [first, second] = exactlyOneOf ?? []
  return fields
    .flatMap(({ name }) => {
      if (name === 'space' || KEY_FIELDS.includes(name) || name === second) return []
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

/** One row for all codes that differ in nothing else. */
function errorTable(): string {
  const all = Object.entries(ERRORS)
    .toSorted(([, a], [, b]) => a.status - b.status)
    .map(([name, { status, retryable, fault, meaning, hint }]) => ({
      name,
      cells: [String(status), retryable ? 'yes' : 'no', fault, meaning, hint],
    }))
  const rows = [...Map.groupBy(all, ({ cells }) => cells.join()).values()].map((errors) => [
    errors.map(({ name }) => code(name)).join(', '),
    ...(errors[0]?.cells ?? []),
  ])
  return tableOf(['Code', 'Status', 'Retry', '[Fault](ALERTS.md#the-service-level)', 'Message', 'Hint'], rows)
}

const tableOf: typeof table = (heads, rows) =>
  table(
    heads,
    rows.map((cells) => cells.map((cell) => cell.replaceAll('*', '\\*'))),
  )
