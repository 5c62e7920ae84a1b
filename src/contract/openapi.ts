// Builds the OpenAPI 3.1 description of the API from the route table. It is the machine-readable version of docs/API-REFERENCE.md.
import { ERRORS } from './errors.ts'
import type { ErrorCode } from './errors.ts'
import type { JsonObject } from './shape.ts'
import { FIELD_SCHEMAS } from './field-schemas.ts'
import type { FieldType } from './field-schemas.ts'
import { CONSISTENCY_MODES, methodOf, takesIdempotencyKey } from './route.ts'
import type { RequestField, Route } from './route.ts'

const TEXT: JsonObject = { type: 'string' }

const FILE_BODY: JsonObject = {
  required: true,
  content: { 'application/octet-stream': { schema: { type: 'string', format: 'binary' } } },
}

const COMMANDS_BODY: JsonObject = {
  required: true,
  content: { 'application/json': { schema: { type: 'array', items: {} } } },
}

const IDEMPOTENCY_KEY: JsonObject = {
  name: 'Idempotency-Key',
  in: 'header',
  description:
    'A new UUID version 7 for each write. If you repeat the request with the same key, it is applied only once.',
  // With the format `uuid`, the generated Python client could not send it.
  schema: TEXT,
}

const ERROR: JsonObject = {
  type: 'object',
  required: ['error_type', 'message', 'hint', 'request_id'],
  properties: {
    error_type: { type: 'string', enum: Object.keys(ERRORS) },
    message: TEXT,
    hint: TEXT,
    request_id: TEXT,
  },
}

const BODY_ERRORS: readonly ErrorCode[] = [
  'INVALID_JSON',
  'INVALID_FIELD',
  'MISSING_FIELD',
  'BODY_TOO_LARGE',
  'UNSUPPORTED_MEDIA_TYPE',
]
/** The errors that a field of each type can cause, in addition to INVALID_FIELD. */
const FIELD_ERRORS: Readonly<Partial<Record<FieldType, readonly ErrorCode[]>>> = {
  key: ['KEY_TOO_LARGE'],
  prefix: ['KEY_TOO_LARGE'],
  value: ['VALUE_TOO_LARGE', 'INVALID_VALUE'],
}
const READ_ERRORS: readonly ErrorCode[] = ['INVALID_PARAMETER', 'NO_LEADER', 'READ_TIMEOUT', 'NODE_QUARANTINED']
const WRITE_ERRORS: readonly ErrorCode[] = ['NO_LEADER', 'OVERLOADED', 'NODE_STOPPING', 'OUTCOME_UNKNOWN']

const IDEMPOTENCY_ERRORS: readonly ErrorCode[] = [
  'INVALID_IDEMPOTENCY_KEY',
  'IDEMPOTENCY_KEY_TOO_NEW',
  'IDEMPOTENCY_KEY_EXPIRED',
  'IDEMPOTENCY_KEY_REUSED',
]

/** The OpenAPI document for `routes`, as a JSON object. */
export function openApiOf(routes: readonly Route[], { version }: { readonly version: string }): JsonObject {
  const paths: Record<string, JsonObject> = {}
  const schemas = new Schemas()
  for (const route of routes) paths[route.path] = { ...paths[route.path], ...operationOf(route, schemas) }
  return {
    openapi: '3.1.0',
    info: { title: 'Insi', version, license: { name: 'Apache-2.0', identifier: 'Apache-2.0' } },
    paths,
    components: {
      securitySchemes: { key: { type: 'http', scheme: 'bearer', description: 'A tenant, alias or root key.' } },
      schemas: schemas.all,
    },
  }
}

/** Each operation once, even if several methods work. Otherwise, generated clients would have two functions for the same thing. */
function operationOf(route: Route, schemas: Schemas): JsonObject {
  const method = methodOf(route)
  const hasBody = method === 'POST' && route.fields.length > 0
  const other = route.upload === true ? FILE_BODY : route.commands === true ? COMMANDS_BODY : null
  const body = other ?? (hasBody ? bodyOf(route, schemas) : null)
  return {
    [method.toLowerCase()]: {
      operationId: route.name,
      summary: route.meaning,
      tags: [route.name.split('.')[0] ?? route.name],
      security: route.auth === 'none' ? [] : [{ key: [] }],
      parameters: parametersOf(route, hasBody, schemas),
      ...(body === null ? {} : { requestBody: body }),
      responses: responsesOf(route, hasBody, schemas),
    },
  }
}

function parametersOf(route: Route, hasBody: boolean, schemas: Schemas): JsonObject[] {
  const fields = hasBody ? [] : route.fields.map((field) => queryParameter(field, schemas))
  if (takesIdempotencyKey(route)) return [...fields, IDEMPOTENCY_KEY]
  if (route.kind !== 'read') return fields
  const description = 'Use `local` to read the current state of this node without contacting the other nodes.'
  const schema = schemas.add({ type: 'string', enum: CONSISTENCY_MODES }, 'Consistency')
  return [...fields, { name: 'consistency', in: 'query', description, schema }]
}

function queryParameter({ name, type, required, meaning }: RequestField, schemas: Schemas): JsonObject {
  return { name, in: 'query', required, description: meaning, schema: schemaOfType(type, schemas) }
}

/** Many routes have a key encoding. Without a name, generators would create a type for each. */
const schemaOfType = (type: FieldType, schemas: Schemas): JsonObject =>
  type === 'keyEncoding' ? schemas.add(FIELD_SCHEMAS[type], 'KeyEncoding') : FIELD_SCHEMAS[type]

function bodyOf({ fields, kind, name }: Route, schemas: Schemas): JsonObject {
  const required = requiredNames(fields)
  const properties = fields.map(
    (field) => [field.name, { ...schemaOf(field, schemas), description: field.meaning }] as const,
  )
  const schema = {
    type: 'object',
    properties: Object.fromEntries(properties),
    ...(required.length === 0 ? {} : { required }),
  }
  const reference = schemas.add(schema, nameIn(BODIES, name) ?? `${typeNameOf(name)}Request`)
  // A read can also take its fields from the query.
  return { required: kind === 'write', content: { 'application/json': { schema: reference } } }
}

const requiredNames = (fields: readonly RequestField[]): string[] =>
  fields.filter((field) => field.required).map((field) => field.name)

function schemaOf({ countMax = 0, name, shape, type, variants }: RequestField, schemas: Schemas): JsonObject {
  if (variants === undefined) return shape?.schema ?? schemaOfType(type, schemas)
  const oneOf = Object.entries(variants).map(([op, { fields }]) => {
    const members = fields.map((field) => [field.name, schemaOf(field, schemas)] as const)
    const properties = { op: { const: op }, ...Object.fromEntries(members) }
    const schema = { type: 'object', required: ['op', ...requiredNames(fields)], properties }
    return schemas.add(schema, typeNameOf(`${op} ${name === 'compare' ? 'comparison' : 'operation'}`))
  })
  return { ...FIELD_SCHEMAS[type], maxItems: countMax, items: { oneOf } }
}

function responsesOf(route: Route, hasBody: boolean, schemas: Schemas): JsonObject {
  const responses: Record<string, JsonObject> = { [successStatus(route)]: successOf(route, schemas) }
  // One schema for all errors. With a type for each response, generated clients would have hundreds of files.
  const content = { 'application/json': { schema: schemas.add(ERROR, 'Error') } }
  for (const [errorStatus, codes] of codesByStatus(route, hasBody)) {
    const description = [...codes].map((code) => `${code}: ${ERRORS[code].meaning}`).join('\n')
    responses[errorStatus] = { description, content }
  }
  return { ...responses, default: { description: 'Any other error in the catalog.', content } }
}

/** The status of a successful response. */
export const successStatus = ({ status, stream }: Route): number => status ?? (stream === true ? 101 : 200)

function successOf({ answer, name, output, produces }: Route, schemas: Schemas): JsonObject {
  if (output !== undefined) {
    const schema = schemas.add(output.schema, nameIn(RESPONSES, name) ?? typeNameOf(name))
    return { description: 'Done.', content: { 'application/json': { schema } } }
  }
  if (answer === undefined) return { description: 'Done; the body is empty.' }
  const schema = produces === undefined ? TEXT : { ...TEXT, format: 'binary' }
  return { description: answer, content: { [produces ?? 'text/plain']: { schema } } }
}

function codesByStatus(route: Route, hasBody: boolean): Map<number, Set<ErrorCode>> {
  const isKeyed = route.keyLimiter !== 'none'
  const codes: readonly ErrorCode[] = [
    ...route.errors,
    ...route.fields.flatMap(({ type }) => FIELD_ERRORS[type] ?? []),
    ...(route.auth === 'none' ? [] : (['AUTHENTICATION_FAILED'] as const)),
    ...(route.auth === 'root' ? (['ROOT_REQUIRED', 'PERMISSION_DENIED'] as const) : []),
    ...(isKeyed || route.addressLimiter !== 'none' ? (['RATE_LIMITED'] as const) : []),
    ...(hasBody ? BODY_ERRORS : []),
    ...(route.kind === 'read' ? READ_ERRORS : []),
    ...(route.kind === 'write' ? WRITE_ERRORS : []),
    ...(takesIdempotencyKey(route) ? IDEMPOTENCY_ERRORS : []),
  ]
  const byStatus = new Map<number, Set<ErrorCode>>()
  for (const code of codes) {
    const { status } = ERRORS[code]
    byStatus.set(status, (byStatus.get(status) ?? new Set()).add(code))
  }
  return byStatus
}

interface Schema {
  readonly anyOf?: readonly JsonObject[]
  readonly oneOf?: readonly JsonObject[]
  readonly enum?: readonly string[]
  readonly items?: JsonObject
  readonly properties?: Readonly<Record<string, JsonObject>>
  readonly additionalProperties?: JsonObject
}

/** The names of request bodies and responses, by route. The first word can be left out. All others are named after their route. */
const BODIES: Readonly<Record<string, string>> = {
  set: 'NewValue',
  setnx: 'NewValue',
  cas: 'ValueChange',
  bump: 'Increment',
  expire: 'Expiration',
  getdel: 'ExistingKey',
  delete: 'ExistingKey',
  deleteRange: 'KeyRange',
  batch: 'Batch',
  txn: 'Transaction',
  'event.publish': 'Event',
  'blob.commit': 'Upload',
  'blob.copy': 'BlobCopy',
  'blob.move': 'BlobMove',
  'blob.delete': 'ExistingBlob',
  'blob.deleteRange': 'BlobRange',
  'alias.delete': 'ExistingAlias',
  'settings.set': 'NewSettings',
  'key.create': 'KeyOptions',
  'key.delete': 'ExistingApiKey',
}
const RESPONSES: Readonly<Record<string, string>> = {
  get: 'Value',
  getdel: 'DeletedValue',
  iterate: 'KeyPage',
  entries: 'EntryPage',
  count: 'KeyCount',
  databases: 'DatabaseList',
  deleteRange: 'DeletedRange',
  batch: 'BatchResult',
  txn: 'TransactionResult',
  'value.bump': 'Sum',
  'blob.append': 'UploadProgress',
  'blob.received': 'UploadProgress',
  'blob.iterate': 'BlobPage',
  'blob.entries': 'FilePage',
  'blob.groups': 'ValueGroups',
  'alias.set': 'Alias',
  'alias.delete': 'Done',
  'key.delete': 'Done',
  'limits.set': 'Done',
  'settings.get': 'Settings',
  'settings.set': 'Done',
  'key.create': 'NewKey',
  'key.rotate': 'NewKey',
  limits: 'UsageAndLimits',
  'key.list': 'KeyList',
  'key.own': 'OwnKey',
}

/** Converts `max_limits` to MaxLimits. */
const typeNameOf = (words: string): string =>
  words
    .split(/[^A-Za-z0-9]/)
    .map((word) => word.charAt(0).toUpperCase() + word.slice(1))
    .join('')
/** Generated clients have their own `Client`. */
const singularOf = (name: string): string =>
  name === 'Clients' ? 'ConnectedClient' : name.replace(/ies$/, 'y').replace(/(?<!s)s$/, '')

/** Collects the schemas under names that make sense in generated clients, such as `Value` and `Batch`. */
class Schemas {
  readonly all: Record<string, JsonObject> = {}

  /**
   * Returns a reference to an object or a list of words, which gets this name. If another schema already has it, `owner` is put in front.
   * Other schemas stay where they are.
   */
  add(schema: JsonObject, name: string, owner = ''): JsonObject {
    const { additionalProperties, anyOf, enum: words = [], items, oneOf, properties = {} } = schema as Schema
    const addAll = (schemas: readonly JsonObject[]): JsonObject[] => schemas.map((one) => this.add(one, name, owner))
    const members = Object.entries(properties).map(
      ([member, one]) => [member, this.add(one, typeNameOf(member), name)] as const,
    )
    const own: JsonObject = {
      ...schema,
      ...(anyOf && { anyOf: addAll(anyOf) }),
      ...(oneOf && { oneOf: addAll(oneOf) }),
      ...(items && { items: this.add(items, singularOf(name), owner) }),
      ...(typeof additionalProperties === 'object' && {
        additionalProperties: this.add(additionalProperties, singularOf(name), owner),
      }),
      ...(members.length > 0 && { properties: Object.fromEntries(members) }),
    }
    // Generators create a separate type for each enum.
    const [word] = words
    if (word !== undefined && words.length === 1) {
      const { enum: _, ...rest } = own
      return { ...rest, const: word }
    }
    if (members.length === 0 && words.length === 0) return own
    const text = JSON.stringify(own)
    const free = [name, owner + name].find((one) => JSON.stringify(this.all[one] ?? own) === text)
    if (free === undefined) throw new Error(`different schemas are called ${name}: ${text}`)
    this.all[free] = own
    return { $ref: `#/components/schemas/${free}` }
  }
}

function nameIn(names: Readonly<Record<string, string>>, routeName: string): string | undefined {
  return names[routeName] ?? names[routeName.slice(routeName.indexOf('.') + 1)]
}
