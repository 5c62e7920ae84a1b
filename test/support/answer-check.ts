// Checks responses against the OpenAPI description.
import { z } from 'zod'
import { openApiOf } from '../../src/contract/openapi/document.ts'
import { GENERAL_HEADERS } from '../../src/contract/openapi/headers.ts'
import { methodOf } from '../../src/contract/route.ts'
import type { Route } from '../../src/contract/route.ts'
import { ROUTES } from '../../src/contract/routes.ts'

export interface CheckedAnswer {
  readonly status: number
  readonly text: string
  readonly headers?: object
}

interface Message {
  readonly headers?: object
  readonly content?: Readonly<Record<string, { readonly schema: object }>>
}
interface Operation {
  readonly parameters: readonly { readonly name: string; readonly in: string }[]
  readonly requestBody?: Message
  readonly responses: Readonly<Record<string, Message>>
}
interface Description {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>
  readonly components: { readonly schemas: Readonly<Record<string, object>> }
}

/** For HTTP libraries, browsers and proxies, not for applications. */
const TRANSPORT_HEADER =
  /^(date|server|connection|keep-alive|transfer-encoding|vary|content-(type|length|security-policy)|referrer-policy|x-content-type-options|x-accel-buffering|access-control-.*)$/

let description: Description | undefined
const described = (): Description => (description ??= openApiOf(ROUTES, { version: '' }) as unknown as Description)

export const operationOf = (route: Route): Operation => described().paths[route.path]![methodOf(route).toLowerCase()]!

/** Throws if the description lacks the status, a header or a member of a response. */
export function checkAnswer(method: string, path: string, { headers = {}, status, text }: CheckedAnswer): void {
  const [pathname = ''] = path.split('?')
  const route = ROUTES.find(
    (candidate) => candidate.path === pathname && candidate.methods.some((one) => one === method),
  )
  if (route === undefined) return
  const { responses } = operationOf(route)
  const response = responses[status] ?? (status >= 400 ? responses['default'] : undefined)
  if (response === undefined) throw new Error(`${route.name} has no status ${status}`)
  const known = Object.keys({ ...GENERAL_HEADERS, ...response.headers }).map((name) => name.toLowerCase())
  const unknown = Object.keys(headers).find((name) => !known.includes(name) && !TRANSPORT_HEADER.test(name))
  if (unknown !== undefined) throw new Error(`the ${status} of ${route.name} has no header ${unknown}`)
  if (response.content === undefined && !/^(\{"warning":".*"\}\n)?$/.test(text))
    throw new Error(`${route.name} returned a body: ${text}`)
  const schema = response.content?.['application/json']?.schema
  if (schema === undefined) return
  const checked = formOf(schema).safeParse(JSON.parse(text))
  if (!checked.success)
    throw new Error(`${route.name} returned ${text}, which does not match its schema: ${checked.error.message}`)
}

const forms = new Map<string, z.ZodType>()

function formOf(schema: object): z.ZodType {
  const name = JSON.stringify(schema)
  const form = forms.get(name) ?? z.fromJSONSchema(exact(schema) as Parameters<typeof z.fromJSONSchema>[0])
  forms.set(name, form)
  return form
}

/** Resolves references, and rejects unknown properties. The published schema allows them, so that later releases can add some. */
export function exact(schema: unknown): unknown {
  if (Array.isArray(schema)) return schema.map(exact)
  if (typeof schema !== 'object' || schema === null) return schema
  if ('$ref' in schema) return exact(described().components.schemas[String(schema.$ref).replace(/.*\//, '')])
  const inner = Object.fromEntries(Object.entries(schema).map(([name, one]) => [name, exact(one)]))
  if (!('properties' in inner)) return inner
  const { allOf, properties, ...rest } = inner as { allOf?: [{ allOf: [{ properties: object }] }]; properties: object }
  return { additionalProperties: false, ...rest, properties: { ...properties, ...allOf?.[0].allOf[0].properties } }
}
