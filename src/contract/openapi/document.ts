// Builds the OpenAPI 3.1 description of the API from the route table. It is the machine-readable version of docs/reference/API-REFERENCE.md.
import { BLOBS } from '../blob-routes.ts'
import { ERRORS } from '../errors.ts'
import type { ErrorCode } from '../errors.ts'
import type { JsonObject } from '../shape.ts'
import { FIELD_SCHEMAS } from '../field-schemas.ts'
import type { FieldType } from '../field-schemas.ts'
import { VALUES } from '../key-value-routes.ts'
import { CONSISTENCY_MODES, methodOf, takesIdempotencyKey } from '../route.ts'
import type { RequestField, Route } from '../route.ts'
import {
  GENERAL_HEADERS,
  RESPONSE_HEADERS,
  SHARED_PARAMETERS,
  errorHeadersOf,
  requestHeadersOf,
  successHeadersOf,
} from './headers.ts'
import { BODIES, RESPONSES, Schemas, nameIn, typeNameOf } from './schemas.ts'
import { FRAMES, frameNamesOf } from './stream-frames.ts'

const PROBES = ['/livez', '/readyz', '/startupz']
const TEXT: JsonObject = { type: 'string' }

const FILE_BODY: JsonObject = {
  description: 'The content, with its own `Content-Type`. `blob/set` also takes a form with the file in `blob`.',
  required: true,
  content: { 'application/octet-stream': { schema: { type: 'string', format: 'binary' } } },
}

const COMMANDS_BODY: JsonObject = {
  required: true,
  content: { 'application/json': { schema: { type: 'array', items: {} } } },
}

const INTRODUCTION =
  'Links lead to the manual, which is in the `docs` directory of Insi. Reads also accept their fields as a JSON body with POST. ' +
  'Fields and parameters that are not described are refused with a 400, unless they are null, start with `_`, or are `id`, `comment`, `description` or `note`. So is a conditional header that a write does not describe. Downloads ignore unknown parameters. ' +
  '`components.parameters` has further optional headers and query parameters. Errors also have the headers of the `default` response.'

/**
 * An optional member. Programs in Python read it by its key, which fails if it becomes an attribute. Their generator does not look into a
 * nested `allOf`, but the one for TypeScript does.
 */
const extraMember = (name: string, description: string): JsonObject => ({
  allOf: [{ allOf: [{ type: 'object', properties: { [name]: { ...TEXT, description } } }] }],
})

const ERROR: JsonObject = {
  type: 'object',
  description: `The status of each error: ${Object.entries(ERRORS)
    .map(([code, { status }]) => `${status} ${code}`)
    .sort()
    .join(', ')}.`,
  required: ['error_type', 'message', 'hint', 'request_id'],
  properties: {
    error_type: { type: 'string', enum: Object.keys(ERRORS) },
    message: TEXT,
    hint: TEXT,
    request_id: TEXT,
  },
  ...extraMember('error', 'Only for Redis commands: the message, for the libraries of Upstash.'),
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
  // These come last, so that they take no name from another schema.
  for (const [name, schema] of Object.entries(FRAMES)) schemas.add(schema, name)
  const shared = Object.entries(SHARED_PARAMETERS).flatMap(([place, meanings]) => textParameters(place, meanings))
  return {
    openapi: '3.1.0',
    info: {
      title: 'Insi',
      version,
      description: INTRODUCTION,
      license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
    },
    paths,
    components: {
      securitySchemes: { key: { type: 'http', scheme: 'bearer', description: 'A tenant, alias or root key.' } },
      schemas: schemas.all,
      parameters: Object.fromEntries(shared.map((one) => [one.name, one])),
      headers: Object.fromEntries(
        Object.entries(RESPONSE_HEADERS).map(([name, description]) => [name, { description, schema: TEXT }]),
      ),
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

/** All are plain text. With a format such as `uuid`, the generated Python client could not send a header. */
const textParameters = (place: string, meanings: Readonly<Record<string, string>>) =>
  Object.entries(meanings).map(([name, description]) => ({ name, in: place, description, schema: TEXT }))

function parametersOf(route: Route, hasBody: boolean, schemas: Schemas): JsonObject[] {
  const fields = hasBody ? [] : route.fields.map((field) => queryParameter(field, schemas))
  const headers = textParameters('header', requestHeadersOf(route))
  if (route.kind !== 'read') return [...fields, ...headers]
  const description = 'Use `local` to read the current state of this node without contacting the other nodes.'
  const schema = schemas.add({ type: 'string', enum: CONSISTENCY_MODES }, 'Consistency')
  return [...fields, { name: 'consistency', in: 'query', description, schema }, ...headers]
}

function queryParameter({ name, type, required, meaning }: RequestField, schemas: Schemas): JsonObject {
  return { name, in: 'query', required, description: meaning, schema: schemaOfType(type, schemas) }
}

/** Many routes have a key encoding. Without a name, generators would create a type for each. */
const schemaOfType = (type: FieldType, schemas: Schemas): JsonObject =>
  type === 'keyEncoding' ? schemas.add(FIELD_SCHEMAS[type], 'KeyEncoding') : FIELD_SCHEMAS[type]

/** Programs pass the same type to `delete` and `getdel`, so both need the same schema. */
const DELETE_CONDITIONS = VALUES.delete.conditions.map((field) => ({
  ...field,
  meaning: `${field.meaning} Not for \`getdel\`.`,
}))

/** The fields of the bodies that several routes share. */
const SHARED_FIELDS: Readonly<Record<string, readonly RequestField[]>> = {
  ExistingKey: [...VALUES.delete.fields, ...DELETE_CONDITIONS],
  NewValue: VALUES.set.fields,
}

function bodyOf({ fields: own, kind, name }: Route, schemas: Schemas): JsonObject {
  const fields = SHARED_FIELDS[nameIn(BODIES, name) ?? ''] ?? own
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

const headersOf = (names: readonly string[]): JsonObject =>
  Object.fromEntries(names.map((name) => [name, { $ref: `#/components/headers/${name}` }]))

function responsesOf(route: Route, hasBody: boolean, schemas: Schemas): JsonObject {
  const responses: Record<string, JsonObject> = {}
  for (const [status, response] of Object.entries(resultsOf(route, schemas)))
    responses[status] = { ...response, headers: headersOf(successHeadersOf(route)) }
  // One schema for all errors. With a type for each response, generated clients would have hundreds of files.
  const content = { 'application/json': { schema: schemas.add(ERROR, 'Error') } }
  for (const [status, codes] of codesByStatus(route, hasBody)) {
    const description = [...codes].map((code) => `${code}: ${ERRORS[code].meaning}`).join('\n')
    responses[status] = { description, content, headers: headersOf(errorHeadersOf(route, status, [...codes])) }
  }
  // Programs in Go read these from `JSONDefault`, which would be nil if their status had its own response.
  const description = 'Any other error, such as 403 PERMISSION_DENIED. The schema lists all statuses.'
  const headers = headersOf([
    ...Object.keys(GENERAL_HEADERS),
    'Retry-After',
    ...errorHeadersOf(route, 401, ['METHOD_NOT_ALLOWED']),
  ])
  return { ...responses, default: { description, content, headers } }
}

/** The responses that are not errors of the catalog, by status. */
function resultsOf(route: Route, schemas: Schemas): Record<number, JsonObject> {
  if (route.stream === true) return streamResponses(frameNamesOf(route.name))
  const success = successOf(route, schemas)
  return {
    [successStatus(route)]: success,
    ...(route === BLOBS.get && {
      206: { ...success, description: 'The part of the file that `Range` asks for.' },
      304: { description: 'The file has not changed.' },
    }),
    ...(PROBES.includes(route.path) && { 503: { ...success, description: 'The check that has failed.' } }),
  }
}

/** Generated clients would try to parse a whole event stream as one frame, so its schema is text. */
function streamResponses(frameNames: readonly string[]): Record<number, JsonObject> {
  const frames = { anyOf: frameNames.map((name) => ({ $ref: `#/components/schemas/${name}` })) }
  return {
    101: {
      description: 'A WebSocket. Each message is a frame.',
      content: { 'text/plain': { schema: TEXT }, 'application/json': { schema: frames } },
    },
    200: {
      description: `With \`Accept: text/event-stream\`: Server-Sent Events. Their data is a frame: ${frameNames[0]}, or CloseFrame at the end.`,
      content: { 'text/event-stream': { schema: TEXT } },
    },
  }
}

function withWarning(schema: JsonObject): JsonObject {
  const properties = schema['properties'] as JsonObject | undefined
  if (properties === undefined || 'warning' in properties) return schema
  return { ...schema, ...extraMember('warning', 'Why the result may be a surprise, if there is a reason.') }
}

/** The status of a successful response. */
export const successStatus = ({ status, stream }: Route): number => status ?? (stream === true ? 101 : 200)

function successOf({ answer, name, output, produces }: Route, schemas: Schemas): JsonObject {
  if (output !== undefined) {
    const schema = schemas.add(withWarning(output.schema), nameIn(RESPONSES, name) ?? typeNameOf(name))
    return { description: 'Done.', content: { 'application/json': { schema } } }
  }
  // With a schema for the warning, generated clients would fail to parse the empty body.
  if (answer === undefined) return { description: 'Done. The body is empty, unless it has a `warning`.' }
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
