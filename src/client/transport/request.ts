// Turns the input of a call into an HTTP request.
import { methodOf, programNameOf } from '../../contract/route.ts'
import type { Consistency, InputOf, Route } from '../../contract/route.ts'
import { requireFinite, requireKnown, requireWellFormed } from '../errors.ts'
import { jsonOf } from '../exact-json.ts'
import { URL_CHARS_MAX } from '../options.ts'
import { endpointUrl } from './endpoints.ts'
import type { ParsedEndpoint } from './endpoints.ts'

/** Request fields by their API names. Undefined fields are not sent. */
export type RequestFields = Readonly<Record<string, unknown>>

/** Request fields by their API names. */
export function fieldsOf<Of extends Route>(route: Of, input: InputOf<Of>): RequestFields {
  const known = route.conditions === undefined ? route.fields : [...route.fields, ...route.conditions]
  const values = input as Readonly<Record<string, unknown>>
  if (route.kind === 'write')
    requireKnown(
      Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)),
      known.map(({ name }) => programNameOf(name)),
    )
  const fields = known.map(({ name, shape }) => {
    const value = values[programNameOf(name)]
    requireFinite(name, value)
    return [name, shape === undefined || value === undefined ? value : shape.toWire(value)]
  })
  return Object.fromEntries(fields) as RequestFields
}

/** The request for one endpoint. Reads send their fields in the query, unless that would make the URL too long. */
export function buildRequest(
  endpoint: ParsedEndpoint,
  route: Route,
  fields: RequestFields,
  consistency: Consistency | undefined,
): { readonly method: string; readonly url: URL; readonly body: string | undefined } {
  const url = endpointUrl(endpoint, route)
  const all = route.kind === 'read' && consistency !== undefined ? { ...fields, consistency } : fields
  const method = methodOf(route)
  if (method !== 'GET' && method !== 'PUT') return { method, url, body: jsonOf(all) }
  const withQuery = new URL(url)
  for (const [name, value] of Object.entries(all)) {
    if (value === undefined || value === null) continue
    for (const one of Array.isArray(value) ? value : [value]) {
      const text = typeof one === 'string' ? one : JSON.stringify(one)
      withQuery.searchParams.append(name, requireWellFormed(name, text))
    }
  }
  // Some proxies reject long URLs. Every read also accepts its fields in a body.
  if (withQuery.href.length > URL_CHARS_MAX && route.stream !== true && method === 'GET')
    return { method: 'POST', url, body: jsonOf(all) }
  return { method, url: withQuery, body: undefined }
}
