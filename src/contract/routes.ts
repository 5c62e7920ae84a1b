// The table of HTTP routes. The server's listeners, docs/reference/API-REFERENCE.md, the OpenAPI description and the bad-input tests are all based on it. A
// route that is not here does not exist.
import { BLOBS } from './blob-routes.ts'
import { CLUSTER } from './cluster-routes.ts'
import { EVENTS } from './event-routes.ts'
import { EXPORT } from './export-route.ts'
import { INSIGHT, AUDIT, COLLECTIONS, LOADED_ACCOUNTS, MONITOR, TRAFFIC } from './insight-routes.ts'
import { KEY_SECRET_RENEW, OPERATOR_KEYS, TENANT_KEYS, TENANT_ROTATE } from './key-routes.ts'
import { CACHE, VALUES } from './key-value-routes.ts'
import { NODE_ROUTES } from './node-routes.ts'
import { REDIS, REDIS_LIVE } from './redis-routes.ts'
import { OWN_LIMITS } from './report-route.ts'
import type { Route } from './route.ts'
import {
  ALIASES,
  BACKUP_TENANTS,
  KEYS,
  LIMIT_ROUTES,
  PING,
  SETTING_ROUTES,
  TENANT_ENSURE,
  TENANT_RESTORE,
} from './tenant-routes.ts'
import { TRANSACTIONS } from './transaction-routes.ts'

const TENANT_AND_KEY_ROUTES: readonly Route[] = [
  PING,
  OWN_LIMITS,
  ...Object.values(SETTING_ROUTES),
  ...Object.values(ALIASES),
  ...Object.values(KEYS),
  TENANT_ENSURE,
  TENANT_RESTORE,
  BACKUP_TENANTS,
  TENANT_ROTATE,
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
  EXPORT,
  ...Object.values(REDIS),
  REDIS_LIVE,
  ...Object.values(EVENTS),
  COLLECTIONS,
  ...Object.values(TRAFFIC),
  MONITOR,
  ...TENANT_AND_KEY_ROUTES,
  ...Object.values(TENANT_KEYS),
  ...Object.values(CLUSTER),
  ...NODE_ROUTES,
]
