// Rejects requests that the caller's API key does not allow. This covers every route, because it reads the same fields as the handlers, by
// their types in the contract. Keys without a grant skip this check.
import type { RequestField, Route } from '../../contract/route.ts'
import { requireAccess, requireKeys, requirePrefix, requireTopic } from '../../services/access/grants.ts'
import type { Access } from '../../services/access/grants.ts'
import type { Caller } from '../../services/requests/caller.ts'
import type { HttpDeps, Middleware, RequestContext } from '../context.ts'
import { spaceField, topicField } from '../field-types.ts'
import { eachVariant, locating } from '../input.ts'
import { keyScopeOf } from '../key-scope.ts'
import type { KeyScope } from '../key-scope.ts'
import { REQUEST_WORDS, bodyFields, eachValue, readFields } from '../request-fields.ts'
import type { Fields } from '../request-fields.ts'
import { authenticateAgain } from './authenticate.ts'

export function authorize({ services }: HttpDeps): Middleware {
  return (ctx, next) => {
    const { caller, endpoint } = ctx.state
    // The role has been checked, but the key may have been revoked while the body was arriving.
    if (caller?.role !== undefined) return authenticateAgain(ctx, services.authenticator).then(next)
    if (caller !== null && endpoint !== null) requireRights(ctx, caller, endpoint.route)
    return next()
  }
}

export function requireRights(ctx: RequestContext, caller: Caller, route: Route): void {
  if (caller.grants.length === 0) return
  const { fields, kind, stream, upload } = route
  const access = requireAccess(caller, route)
  // For uploads, the key is checked when it arrives.
  if (fields.length === 0 || upload === true) return
  const source = kind === 'write' ? bodyFields(ctx, REQUEST_WORDS) : readFields(ctx, REQUEST_WORDS)
  const scope = keyScopeOf(source, route)
  for (const field of fields) {
    // Streams can have several topics or prefixes.
    if (stream === true) eachValue(ctx, field.name, (one) => checkField(access, one, field, scope))
    else if (field.type === 'variants') checkVariants(caller, source, field)
    else if (field.needs === undefined) checkField(access, source, field, scope)
    else checkField(requireAccess(caller, { needs: field.needs, space: route.space }), source, field, scope)
  }
}

function checkField(access: Access, source: Fields, { name, required, type }: RequestField, scope: KeyScope): void {
  if (type === 'prefix') {
    for (const stored of scope.storedPrefixes(scope.prefix(source, name))) requirePrefix(access, stored)
  } else if (type === 'topic') requireTopic(access, topicField(source, name))
  else if (type === 'key' && (required || (source.get(name) ?? '') !== '')) requireKeys(access, scope.key(source, name))
}

function checkVariants(caller: Caller, source: Fields, field: RequestField): void {
  if ((source.get(field.name) ?? null) === null) return
  for (const { location, source: element, variant } of eachVariant(source, field, field.name)) {
    locating(location, () => {
      const space = variant.fields.find(({ type }) => type === 'space')
      const access = requireAccess(caller, { needs: variant.needs, space: space && spaceField(element, space.name) })
      const scope = keyScopeOf(element, variant)
      for (const one of variant.fields) checkField(access, element, one, scope)
    })
  }
}
