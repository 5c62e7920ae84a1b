// The routes and errors of the HTTP API.
import { ERRORS } from '../../src/contract/errors.ts'
import type { ErrorEntry } from '../../src/contract/errors.ts'
import { FIELD_SCHEMAS } from '../../src/contract/field-schemas.ts'
import { successStatus } from '../../src/contract/openapi/document.ts'
import { takesIdempotencyKey } from '../../src/contract/route.ts'
import type { RequestField, Input, Route } from '../../src/contract/route.ts'
import { ROUTES } from '../../src/contract/routes.ts'
import { typeOf } from './schema.ts'
import { REQUIRED_FIELDS } from './surface.ts'
import type { Surface, SurfaceMap } from './surface.ts'

export const httpSurface = (): SurfaceMap => ({
  routes: Object.fromEntries(ROUTES.map((route) => [route.name, routeSurface(route)])),
  errors: Object.fromEntries(
    Object.entries<ErrorEntry>(ERRORS).map(([code, { retryable, status }]) => [
      code,
      `${status}${retryable ? ', can be retried' : ''}`,
    ]),
  ),
})

function routeSurface(route: Route): SurfaceMap {
  const { answer = 'empty', auth, errors, header, listener, methods, output, path } = route
  return {
    path,
    methods,
    listener,
    'API key': auth,
    ...inputSurface({ ...route, fields: [...route.fields, ...(route.conditions ?? [])] }),
    ...(takesIdempotencyKey(route) ? { 'Idempotency-Key': 'accepted' } : {}),
    status: String(successStatus(route)),
    ...(header === undefined ? {} : { header: header.name }),
    response: output === undefined ? (answer === 'empty' ? 'empty' : 'not JSON') : typeOf(output.schema),
    ...(errors.length === 0 ? {} : { errors }),
  }
}

/** Defaults are those in the API reference. */
function inputSurface({ exactlyOneOf, fields, needs }: Input): SurfaceMap {
  const required = fields.filter((field) => field.required).map(({ name }) => name)
  const defaults = fields.flatMap(({ meaning, name }) => {
    const [, value] = /\bDefault `?(\w+)/.exec(meaning) ?? []
    return value === undefined ? [] : [[name, value]]
  })
  return {
    permissions: needs === null ? 'unrestricted keys only' : needs.join(', ') || 'none',
    [REQUIRED_FIELDS]: required.join(', ') || 'nothing',
    ...(exactlyOneOf === undefined ? {} : { 'requires one of': exactlyOneOf }),
    ...(fields.length === 0
      ? {}
      : { fields: Object.fromEntries(fields.map((field) => [field.name, fieldType(field)])) }),
    ...(defaults.length === 0 ? {} : { defaults: Object.fromEntries(defaults) as SurfaceMap }),
  }
}

function fieldType({ shape, type, variants }: RequestField): Surface {
  if (variants === undefined) return typeOf(shape?.schema ?? FIELD_SCHEMAS[type])
  return Object.fromEntries(Object.entries(variants).map(([op, variant]) => [op, inputSurface(variant)]))
}
