// Finds the endpoint for a request.
import { Router } from '@koa/router'
import { assert, must } from '../base/assert.ts'
import { insiError } from '../contract/errors.ts'
import { EXPORT } from '../contract/export-route.ts'
import { CACHE, VALUES } from '../contract/key-value-routes.ts'
import {
  EXPORT_BODY_BYTES_MAX,
  OPERATIONS_BODY_BYTES_MAX,
  bodyBytesMax,
  redisBodyBytesMax,
} from '../contract/limits.ts'
import { REDIS } from '../contract/redis-routes.ts'
import { API_PREFIX } from '../contract/route.ts'
import type { Route } from '../contract/route.ts'
import { ROUTES } from '../contract/routes.ts'
import type { Endpoint, Handlers, HttpDeps, Middleware, RequestState } from './context.ts'
import { PATH_COMMAND_METHODS, commandNameIn, isSubscription } from './path-commands.ts'
import { pathOf } from './query.ts'

/** Values and cache entries skip the router, because comparing a path with one route after another takes a tenth of the time for a get. */
const HOT_ROUTES: ReadonlySet<Route> = new Set([...Object.values(VALUES), ...Object.values(CACHE)])

/** Every route in the table must have a handler, and every handler a route. An unknown path is a 404, and an unsupported method is a 405. */
export function findEndpoint(routes: readonly Route[], handlers: Handlers, deps: HttpDeps): Middleware {
  const { limits } = deps.config
  checkComplete(handlers)
  const router = new Router<RequestState>({ sensitive: true, strict: true })
  const endpoints = new Map<unknown, Endpoint>()
  const hot = new Map<string, Endpoint>()
  let pathCommand: Endpoint | undefined
  for (const route of routes) {
    const handle = must(handlers[route.name], `route ${route.name} has a handler`)
    const bytesMax = Math.max(
      routeBodyBytesMax(route, limits.valueSizeBytesMax),
      route.commands === true ? redisBodyBytesMax(limits.redisValueSizeBytesMax) : 0,
    )
    const isCapped = route.commands !== true || limits.hasBodySizeMax
    const endpoint = { route, handle, bodyBytesMax: isCapped ? Math.min(limits.bodySizeBytesMax, bytesMax) : bytesMax }
    // The cookie of the console is only sent to paths with the prefix.
    for (const path of route.commands === true
      ? [route.path, API_PREFIX + route.path.replace(/\/$/, '')]
      : [route.path]) {
      const layer = router.register(path, [...route.methods], handle)
      // The router adds HEAD to GET, but HEAD must not change anything.
      if (route.kind === 'write') layer.methods = [...route.methods]
      endpoints.set(layer, endpoint)
    }
    if (HOT_ROUTES.has(route)) hot.set(route.path, endpoint)
    if (route === REDIS.command) pathCommand = { ...endpoint, isPathCommand: true }
  }
  const isPathCommand = (name: string): boolean => isSubscription(name) || deps.isRedisCommand(name)
  const routed = (url: string, path: string, method: string): Endpoint => {
    const { path: layers, pathAndMethod } = router.match(path, method)
    // With the console, the private listener also has the public routes. Its own come later.
    const endpoint = endpoints.get(pathAndMethod.at(-1))
    if (endpoint !== undefined) return endpoint
    if (layers.length === 0) {
      if (pathCommand === undefined || !isPathCommand(commandNameIn(url))) throw insiError('ROUTE_NOT_FOUND')
      if (PATH_COMMAND_METHODS.includes(method)) return pathCommand
      throw insiError('METHOD_NOT_ALLOWED', undefined, { allow: PATH_COMMAND_METHODS.join(', ') })
    }
    const allowed = new Set(layers.flatMap(({ methods }) => methods))
    throw insiError('METHOD_NOT_ALLOWED', undefined, { allow: [...allowed].join(', ') })
  }
  return (ctx, next) => {
    const { url = '', method = '' } = ctx.req
    const path = pathOf(url)
    const known = hot.get(path)
    const methods: readonly string[] | undefined = known?.route.methods
    ctx.state.endpoint = known !== undefined && methods?.includes(method) === true ? known : routed(url, path, method)
    return next()
  }
}

function checkComplete(handlers: Handlers): void {
  const names = new Set(ROUTES.map((route) => route.name))
  for (const name of names) assert(Object.hasOwn(handlers, name), `route ${name} has no handler`)
  for (const name of Object.keys(handlers)) assert(names.has(name), `handler ${name} has no route`)
}

/** In bytes. 0 if the route takes no body. Routes without fields read one too, to refuse what it contains. */
export function routeBodyBytesMax(route: Route, valueBytesMax: number): number {
  const { auth, commands, fields, stream, upload } = route
  if (route === EXPORT) return EXPORT_BODY_BYTES_MAX
  if (auth === 'none' || stream === true || upload === true) return 0
  const valueCount = fields.filter(({ type }) => type === 'value' || type === 'json').length
  if (commands !== true && !fields.some(({ type }) => type === 'variants'))
    return bodyBytesMax(valueCount, valueBytesMax)
  return Math.max(OPERATIONS_BODY_BYTES_MAX, bodyBytesMax(1, valueBytesMax))
}
