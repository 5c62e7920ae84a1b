// Creates the listeners of a node from its services: public, private and, if configured, ops.
import type { Address } from '../base/address.ts'
import { must } from '../base/assert.ts'
import type { Clock } from '../base/clock.ts'
import { NetworkList } from '../base/network-list.ts'
import { CONSOLE_ROUTES } from '../contract/node-routes.ts'
import { REDIS } from '../contract/redis-routes.ts'
import type { Listener, Route } from '../contract/route.ts'
import { ROUTES } from '../contract/routes.ts'
import { DEFAULT_CACHE_BITS } from '../state/database-keys.ts'
import type { TlsMaterial } from '../tls/tls-material.ts'
import type { GuardOptions } from './connection-guard.ts'
import { createApp } from './app.ts'
import type { AppDeps, Handlers, HttpDeps } from './context.ts'
import { findEndpoint } from './endpoints.ts'
import { isSocketRequest } from './event-handshake.ts'
import { serveSockets } from './event-sockets.ts'
import { accessLog, requestIds } from './middleware/observe.ts'
import { activityHandlers } from './routes/activity.ts'
import { blobHandlers } from './routes/blobs.ts'
import { clusterHandlers } from './routes/cluster.ts'
import { consoleHandlers } from './routes/console.ts'
import { eventHandlers } from './routes/events.ts'
import { exportHandlers } from './routes/export.ts'
import { dataHandlers } from './routes/key-values.ts'
import { liveHandlers } from './routes/live.ts'
import { nodeHandlers } from './routes/node.ts'
import { redisHandlers } from './routes/redis.ts'
import { tenantHandlers } from './routes/tenants.ts'
import { transactionHandlers } from './routes/transactions.ts'
import { HttpServer } from './server.ts'

/** How long event stream clients wait before they reconnect: a minimum plus a random time. */
const STREAM_RETRY_MS_MIN = 500
const STREAM_RETRY_SPREAD_MS = 2_500

export interface HttpListeners {
  readonly public: HttpServer
  readonly private: HttpServer
  readonly ops: HttpServer | null
}

const REQUEST_ID_PREFIX_BYTES = 4

/** Creates the listeners. They do not accept connections until their servers are started. */
export function createHttp(deps: HttpDeps): HttpListeners {
  const node = must(deps.config.nodes[deps.nodeId], `node ${deps.nodeId} is configured`)
  const trustedProxies = new NetworkList(deps.config.trustedProxies)
  const handlers: Handlers = {
    ...dataHandlers(deps),
    ...blobHandlers(deps),
    ...transactionHandlers(deps),
    ...exportHandlers(deps),
    ...redisHandlers(deps, trustedProxies),
    ...liveHandlers(deps),
    ...activityHandlers(deps, trustedProxies),
    ...tenantHandlers(deps),
    ...clusterHandlers(deps),
    ...eventHandlers(deps),
    ...consoleHandlers(deps),
    ...nodeHandlers(deps),
  }
  const appDeps: AppDeps = {
    ...deps,
    trustedProxies,
    logAccess: accessLog(deps),
    node: {
      nodeId: deps.nodeId,
      trustedProxies,
      term: () => deps.replicator.term,
      appliedIndex: () => deps.reader.appliedIndex,
      cacheRevision: () => deps.reader.revisionIn('cache'),
      isCache: ({ tenantId }, db) =>
        ((deps.reader.tenant(tenantId)?.cacheBits ?? DEFAULT_CACHE_BITS) & (1 << db)) !== 0,
      date: dateHeader(deps.services.clock),
      streamRetryMs: () => STREAM_RETRY_MS_MIN + deps.random.int(STREAM_RETRY_SPREAD_MS),
      valueSizeBytesMax: deps.config.limits.valueSizeBytesMax,
    },
    nextRequestId: requestIds(Buffer.from(deps.random.bytes(REQUEST_ID_PREFIX_BYTES)).toString('hex')),
  }
  const { console, limits } = deps.config
  const listener = (name: Listener, address: Address, tls: TlsMaterial | null): HttpServer => {
    const isPublic = name === 'public'
    const hasConsole = console === 'public' ? name !== 'ops' : console === 'private' && name === 'private'
    // Load balancers send no new connections to a node that is not ready. Clients with an open one have to leave as well.
    const { health, heapBytes, leaving, refusals, capacities } = deps.services
    const isLeaving = isPublic ? () => health.sendsClientsAway : () => false
    const upgrades = isPublic ? isSocketRequest : () => false
    const routes = routesOf(name, hasConsole)
    const app = createApp(appDeps, { name, hasConsole, findEndpoint: findEndpoint(routes, handlers, deps) })
    const onLimit: GuardOptions['onLimit'] = (owner, limit) => refusals.note(owner, limit, 'connection')
    const capacity = capacities[name]
    const onFull = (): void => void refusals.note(null, capacity.refusal(capacity.countMax), 'connection')
    const options = { ...limits, ...address, heapBytes, tls, upgrades, isLeaving, onLimit, capacity, onFull }
    const server = new HttpServer(app.listener(), deps, {
      ...options,
      phases: leaving,
      schedule: (callback) => deps.replicator.channel.schedule(callback),
      nodeLoad: isPublic ? deps.services.deadlines.nodeLoad : undefined,
      onDropped: () => onLimit(null, 'waitingRequests'),
    })
    if (isPublic) serveSockets(app, server.server, deps.clock)
    return server
  }
  return {
    public: listener('public', node.publicBinding, deps.tls),
    private: listener('private', node.privateBinding, deps.tls),
    ops: node.opsBinding === null ? null : listener('ops', node.opsBinding, null),
  }
}

/** The private listener also has the routes of the ops listener and, only for the console, those of the public one. */
function routesOf(name: Listener, hasConsole: boolean): readonly Route[] {
  return ROUTES.filter((route) => {
    if (CONSOLE_ROUTES.includes(route)) return hasConsole
    if (name !== 'private') return route.listener === name
    // Here, its path is that of the console, which does not need it.
    if (route === REDIS.command) return false
    return route.listener !== 'public' || hasConsole
  })
}

/** Formats the current time, once per second. */
function dateHeader(clock: Clock): () => string {
  let second = 0
  let text = ''
  return () => {
    const now = Math.floor(clock.nowMs() / 1000)
    if (now !== second) text = new Date(now * 1000).toUTCString()
    second = now
    return text
  }
}
