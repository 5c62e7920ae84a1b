// The table of HTTP routes. The server's listeners, docs/reference/API-REFERENCE.md, the OpenAPI description and the bad-input tests are all based on it. A
// route that is not here does not exist.
import { BLOBS } from './blob-routes.ts'
import { CLUSTER } from './cluster-routes.ts'
import { ALIASES, ENTITY_ENSURE, ENTITY_RESTORE, KEYS, LIMIT_ROUTES, PING, SETTING_ROUTES } from './entity-routes.ts'
import { EVENTS } from './event-routes.ts'
import { INSIGHT, AUDIT, COLLECTIONS, LOADED_ACCOUNTS, MONITOR, TRAFFIC } from './insight-routes.ts'
import { ENTITY_KEYS, ENTITY_ROTATE, KEY_SECRET_RENEW, OPERATOR_KEYS } from './key-routes.ts'
import { CACHE, VALUES } from './key-value-routes.ts'
import { NODE_ROUTES } from './node-routes.ts'
import { REDIS, REDIS_LIVE } from './redis-routes.ts'
import type { Route } from './route.ts'
import { TRANSACTIONS } from './transaction-routes.ts'

const ENTITY_ROUTES: readonly Route[] = [
  PING,
  LIMIT_ROUTES.own,
  ...Object.values(SETTING_ROUTES),
  ...Object.values(ALIASES),
  ...Object.values(KEYS),
  ENTITY_ENSURE,
  ENTITY_RESTORE,
  ENTITY_ROTATE,
  KEY_SECRET_RENEW,
  ...Object.values(OPERATOR_KEYS),
  LIMIT_ROUTES.get,
  LIMIT_ROUTES.set,
  ...Object.values(INSIGHT),
  AUDIT,
  LOADED_ACCOUNTS,
]

export const ROUTES: readonly Route[] = [
  ...Object.values(VALUES),
  ...Object.values(CACHE),
  ...Object.values(BLOBS),
  ...Object.values(TRANSACTIONS),
  ...Object.values(REDIS),
  REDIS_LIVE,
  ...Object.values(EVENTS),
  COLLECTIONS,
  ...Object.values(TRAFFIC),
  MONITOR,
  ...ENTITY_ROUTES,
  ...Object.values(ENTITY_KEYS),
  ...Object.values(CLUSTER),
  ...NODE_ROUTES,
]
