// Which permissions and limits apply to a command. They are those of a route of the HTTP API.
import { EVENTS } from '../../contract/event-routes.ts'
import { CACHE, VALUES } from '../../contract/key-value-routes.ts'
import type { StoreRoutes } from '../../contract/key-value-routes.ts'
import type { Space } from '../../contract/limits.ts'
import type { Route } from '../../contract/route.ts'
import { requireAccess, requireKeys, requireTopic } from '../../services/access/grants.ts'
import { requireSize } from '../../services/access/value-sizes.ts'
import type { Caller } from '../../services/requests/caller.ts'
import type { PlannedOperation } from './plan.ts'

/** A `script` has the limits of a write, but only needs the permissions for the commands that it calls. */
export type AccessName =
  | Extract<
      keyof StoreRoutes,
      'cas' | 'count' | 'delete' | 'deleteRange' | 'expire' | 'get' | 'getdel' | 'iterate' | 'set'
    >
  | 'append'
  | 'bump'
  | 'publish'
  | 'script'
  | 'subscribe'

const CHANNELS = { publish: EVENTS.publish, subscribe: EVENTS.subscribe }
const ROUTES: Readonly<Record<Space, Readonly<Record<AccessName, Route>>>> = {
  value: { ...VALUES, ...CHANNELS, script: VALUES.cas, append: { ...VALUES.set, needs: ['append'] } },
  cache: { ...CACHE, ...CHANNELS, script: CACHE.cas, bump: CACHE.cas, append: { ...CACHE.set, needs: ['append'] } },
}

export const routeOf = (name: AccessName, space: Space): Route => ROUTES[space][name]

export const onlyReads = (name: AccessName | null): boolean => name === 'get' || name === 'iterate' || name === 'count'

/** Channels belong to no database. */
export const needsDatabase = (name: AccessName | null): boolean =>
  name !== null && name !== 'publish' && name !== 'subscribe'

/** Throws PERMISSION_DENIED or VALUE_TOO_LARGE. */
export function authorize(
  caller: Pick<Caller, 'grants'>,
  route: Route,
  used: readonly (PlannedOperation | { readonly key: Buffer })[],
): void {
  if (caller.grants.length === 0) return
  const access = requireAccess(caller, route)
  for (const one of used) {
    if ('topic' in one) requireTopic(access, one.topic)
    else requireKeys(access, one.key)
    if ('target' in one) requireKeys(access, one.target)
    if ('op' in one) requireSize(caller, one)
  }
}
