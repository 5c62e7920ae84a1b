// The OpenAPI description is valid, contains everything in the route table, and is served without a key.
import { Validator } from '@seriousme/openapi-schema-validator'
import { ERRORS } from '../../../../src/contract/errors.ts'
import { openApiOf } from '../../../../src/contract/openapi/document.ts'
import { methodOf } from '../../../../src/contract/route.ts'
import { ROUTES } from '../../../../src/contract/routes.ts'
import { HttpNode } from '../../../support/nodes/http-node.ts'

interface Schema {
  readonly $ref?: string
  readonly properties?: object
  readonly required?: readonly string[]
}
interface Operation {
  readonly operationId: string
  readonly parameters: readonly { readonly name: string; readonly required?: boolean }[]
  readonly requestBody?: {
    readonly content: {
      readonly 'application/json'?: {
        readonly schema: Schema
      }
    }
  }
  readonly responses: Readonly<Record<string, unknown>>
}
interface Response {
  readonly content?: Readonly<Record<string, { readonly schema?: Schema }>>
}
type Paths = Readonly<Record<string, Readonly<Record<string, Operation>>>>

const document = openApiOf(ROUTES, { version: '1.2.3' })
const paths = document['paths'] as unknown as Paths
const { schemas } = document['components'] as unknown as { readonly schemas: Readonly<Record<string, Schema>> }
const schemaOf = (schema: Schema | undefined): Schema | undefined =>
  schema?.$ref === undefined ? schema : schemas[schema.$ref.replace('#/components/schemas/', '')]

test('it is valid OpenAPI 3.1', async () => {
  const validator = new Validator()
  expect(await validator.validate(structuredClone(document) as Record<string, unknown>)).toEqual({ valid: true })
  expect(validator.version).toBe('3.1')
})

test('it contains each route once, with its fields, responses and errors', () => {
  for (const route of ROUTES) {
    const method = methodOf(route)
    expect(route.methods).toContain(method)
    const operation = paths[route.path]?.[method.toLowerCase()]
    const content = operation?.requestBody?.content
    const body = schemaOf(content?.['application/json']?.schema)
    const names = route.fields.map((field) => field.name)
    // The body of an upload is the file.
    const isQuery = method === 'GET' || route.upload === true
    if (route.upload === true) expect(content).toHaveProperty('application/octet-stream')
    if (isQuery) expect(operation?.parameters.map(({ name }) => name)).toEqual(expect.arrayContaining(names))
    else if (names.length > 0) {
      // These share their schema with another route.
      const conditions = /^(value|cache)\.(delete|getdel)$/.test(route.name) ? ['value', 'revision', 'encoding'] : []
      const shared = route.name.endsWith('.setnx') ? ['keep_ttl'] : conditions
      expect(Object.keys(body?.properties ?? {})).toEqual([...names, ...shared])
      expect(body?.required ?? []).toEqual(route.fields.flatMap((field) => (field.required ? [field.name] : [])))
    }
    expect(Object.keys(operation?.responses ?? {})).toContain(
      String(route.status ?? (route.stream === true ? 101 : 200)),
    )
    for (const code of route.errors) {
      expect(JSON.stringify(operation?.responses[String(ERRORS[code].status)])).toContain(`${code}: `)
    }
  }
})

test('schemas are named after what they are, so that generated clients can be read', () => {
  expect(schemas).toMatchObject({ Value: {}, Entry: {}, Batch: {}, SetOperation: {}, Limits: {}, Error: {} })
  expect(Object.keys(schemas).join()).not.toMatch(/\d|Item/)
  // An object inside another would get a name such as BatchResponse200ResultsItem.
  const inline = Object.values(schemas).flatMap(({ properties = {} }) => JSON.stringify(Object.values(properties)))
  expect(inline.join()).not.toContain('"properties"')
})

test.each(['Client', 'ClientOption', 'ClientInterface', 'AuthenticatedClient', 'Response', 'Unset'])(
  'no schema is called %s, because generated clients have such a type of their own',
  (name) => expect(schemas).not.toHaveProperty(name),
)

test('all JSON responses have a schema that allows additional members', () => {
  let count = 0
  for (const operation of Object.values(paths).flatMap((path) => Object.values(path))) {
    const json = (operation.responses['200'] as Response | undefined)?.content?.['application/json']
    if (json === undefined) continue
    count += 1
    expect(Object.keys(json.schema ?? {})).not.toEqual([])
  }
  expect(count).toBeGreaterThan(40)
  expect(JSON.stringify(schemas)).not.toContain('"additionalProperties":false')
  const answer = paths['/db/api/v1/get']?.['get']?.responses['200'] as Response | undefined
  expect(schemaOf(answer?.content?.['application/json']?.schema)).toMatchObject({
    type: 'object',
    required: ['data'],
    properties: { data: { type: 'string' }, revision: { type: 'integer', minimum: 0 } },
  })
})

test('descriptions link to the sections that they name', () => {
  expect(JSON.stringify(document)).not.toMatch(/see \\"|\]\(#/i)
})

test('all operations have unique IDs', () => {
  const ids = Object.values(paths).flatMap((path) => Object.values(path).map(({ operationId }) => operationId))
  expect(new Set(ids).size).toBe(ids.length)
})

test('both listeners serve it without a key, and the public one leaves out the routes of other listeners', async () => {
  const node = await HttpNode.start()
  try {
    const pathsAt = async (listener: 'public' | 'private'): Promise<string[]> => {
      const answer = await node.call(listener, '/openapi.json')
      expect([answer.status, answer.headers['content-type']]).toEqual([200, 'application/json'])
      return Object.keys((answer.json() as { readonly paths: Paths }).paths)
    }
    expect(new Set(await pathsAt('private'))).toEqual(new Set(ROUTES.map(({ path }) => path)))
    const publicPaths = ROUTES.filter(({ listener }) => listener === 'public').map(({ path }) => path)
    expect(new Set(await pathsAt('public'))).toEqual(new Set(publicPaths))
  } finally {
    await node.stop()
  }
})
