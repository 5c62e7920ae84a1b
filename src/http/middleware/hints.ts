// Fits the hint of an error to the request: says what is wrong with its API key, what takes up its quota, or which port has its route.
import type { ErrorDetails } from '../../base/errors.ts'
import type { Config } from '../../config/config.ts'
import { ERRORS } from '../../contract/errors.ts'
import type { ErrorCode } from '../../contract/errors.ts'
import { OPERATOR_KEY } from '../../contract/key-shapes.ts'
import { ROUTES } from '../../contract/routes.ts'
import { isAccountToken } from '../../services/access/service-accounts.ts'
import { permissionHint } from '../../services/requests/caller.ts'
import { sessionEndOf } from '../console-session.ts'
import type { RequestContext } from '../context.ts'
import { pathOf } from '../query.ts'
import { presentedTextOf } from './authenticate.ts'

/** What is sent if a variable is not set, or if an example is copied unchanged. */
const PLACEHOLDER = /^(?:undefined|null|none|nil|(?:your_|insi_)?(?:api_)?(?:key|token)|insi_\.\.\.|\$\{?\w+\}?|<.*>)$/i

export function hintOf(
  code: ErrorCode,
  ctx: RequestContext,
  node: Config['nodes'][string] | undefined,
  details: ErrorDetails = {},
): string {
  if (Number(details['unfinishedBytes']) > 0)
    return 'List unfinished uploads with `insic file uploads` or blob/uploads. Cancel those that were abandoned, or wait 15 minutes until they expire. Otherwise, ask for a higher limit.'
  if (code === 'DISK_LIMIT_EXCEEDED' && details['current'] === 0) return 'Store less data, or ask for a higher limit.'
  if (code === 'AUTHENTICATION_FAILED') return sessionEndOf(ctx, details) ?? keyHint(presentedTextOf(ctx))
  if (code === 'PERMISSION_DENIED') return permissionHint(ctx.state.caller)
  if (code === 'NO_LEADER' && OPERATOR_KEY.test(presentedTextOf(ctx)))
    return `${ERRORS[code].hint} ${ctx.state.endpoint?.route.onCall ? 'This node cannot check your operator key. The root key still works.' : 'Meanwhile, a valid operator key works for: insic cluster status.'}`
  // With the console, the private listener also finds public routes. Any other route that was found is turned off.
  const isTurnedOff = (ctx.state.endpoint?.route.listener ?? 'public') !== 'public'
  if (code !== 'ROUTE_NOT_FOUND' || isTurnedOff) return ERRORS[code].hint
  const path = pathOf(ctx.req.url ?? '')
  if (path.endsWith('/cache/bump'))
    return 'The cache has no bump route. Use cache/cas, or the Redis command INCRBY in a cache database.'
  const route = ROUTES.find((one) => one.path === path && !one.name.startsWith('console.'))
  if (route === undefined || node === undefined) return ERRORS[code].hint
  // The private listener also has the routes of the ops listener.
  const [name, { port }] =
    route.listener === 'public' ? ['public', node.publicBinding] : ['private', node.privateBinding]
  return `This route is on the ${name} listener${port === 0 ? '' : `, which has port ${port} on this node`}.`
}

/** Depends only on the text that was sent, so it reveals nothing about the keys that exist. */
function keyHint(text: string): string {
  if (text === '') return ERRORS.AUTHENTICATION_FAILED.hint
  if (text.toLowerCase() === 'bearer' || PLACEHOLDER.test(text))
    return 'The request has a placeholder instead of an API key. Check that the variable with your key is set.'
  if (isAccountToken(text))
    return "Check the pod's serviceAccountName, the audience of its token, and serviceAccounts in the chart's values. Read the token file again for each request."
  return 'The API key or token is not valid. Check that it is complete, belongs to this cluster, and has not expired or been deleted.'
}
