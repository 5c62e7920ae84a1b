// The routes about the node itself: health checks, metrics, its version and log level, an overview, and the OpenAPI documents.
import { insiError } from '../../contract/errors.ts'
import { LOADED_ACCOUNTS } from '../../contract/insight-routes.ts'
import { LOGGING, OVERVIEW, REQUESTS, VERSION } from '../../contract/node-routes.ts'
import type { NodeRequests } from '../../contract/node-routes.ts'
import { ROUTES } from '../../contract/routes.ts'
import type { Readiness } from '../../services/monitoring/health.ts'
import { publicOverviewOf } from '../../services/monitoring/public-views.ts'
import { sendJson, sendText } from '../answers.ts'
import type { Handler, Handlers, HttpDeps, RequestContext } from '../context.ts'
import { queryText } from '../request-fields.ts'
import { routeHandler } from '../route-handler.ts'

const UNAVAILABLE = 503

/** Anyone can read this, so it says nothing about this node. */
const WELCOME = `This is Insi: a durable key-value store with a cache, events and files, for HTTP and Redis clients.

Create an API key on a machine that has the configuration (in a checkout, use npx insic):
  export INSI_API_KEY=$(insic tenant ensure myapp --key-only)

Store a value, and read it. If this server has another address, use that:
  curl -H "Authorization: Bearer $INSI_API_KEY" localhost:8080/db/api/v1/set -d '{"key": "user", "value": "Alice"}'
  curl -H "Authorization: Bearer $INSI_API_KEY" 'localhost:8080/db/api/v1/get?key=user'

/openapi.json describes all routes. The console is on the private port, which is 8081 by default.
`

export function nodeHandlers(deps: HttpDeps): Handlers {
  const { config, log, logLevel, metrics, runtimeVersion, services, version } = deps
  const { health } = services
  return {
    'ops.livez': (ctx) => {
      const stall = health.fatalStall()
      if (stall === null) sendText(ctx, 200, 'ok\n')
      else sendText(ctx, UNAVAILABLE, `disk: ${stall}\nnot alive\n`)
    },
    'ops.readyz': (ctx) => {
      const isForRollout = queryText(ctx.req, 'rollout') !== undefined
      if (services.cluster.isMakingWay && isForRollout)
        return sendText(ctx, 200, 'not ready, but the next pod can be replaced\n')
      const readiness = health.readiness(isForRollout)
      const verbose = queryText(ctx.req, 'verbose') !== undefined
      // Details are for people, and Kubernetes stops using a deleted pod without a check.
      if (readiness.ready && !verbose && !isForRollout) services.leaving.noteProbe()
      sendHealth(ctx, readiness.ready, verbose ? checkLines(readiness) : firstFault(readiness))
    },
    'ops.startupz': (ctx) => {
      const started = health.passesStartup()
      sendHealth(ctx, started, started ? '' : firstFault(health.readiness()))
    },
    'ops.metrics': async (ctx) => sendText(ctx, 200, await metrics.text(), metrics.contentType),
    'ops.metricsEntities': async (ctx) => {
      if (!config.metrics.entities) throw insiError('ROUTE_NOT_FOUND')
      sendText(ctx, 200, await metrics.tenantsText(), metrics.contentType)
    },
    'ops.version': (ctx) =>
      sendJson(ctx, JSON.stringify(VERSION.output.toWire({ name: 'insi', version, node: runtimeVersion }))),
    ...routeHandler(LOGGING.get, (_input, { nodeId }) => ({ nodeId, level: logLevel.level })),
    ...routeHandler(LOGGING.set, ({ level }, { nodeId, requestId }) => {
      const before = logLevel.level
      logLevel.setLevel(level)
      log.warn({ requestId, from: before, to: level }, 'log level changed')
      return { nodeId, level: logLevel.level }
    }),
    ...routeHandler(LOADED_ACCOUNTS, (_input, { nodeId }) => ({ nodeId, sha256: services.serviceAccounts.fileSha256 })),
    ...routeHandler(OVERVIEW, async (_input, { caller, nodeId }) => {
      const overview = { nodeId, version, ...(await services.overview()) }
      return caller.isUnconfirmed ? publicOverviewOf(overview) : overview
    }),
    ...routeHandler(REQUESTS, async (_input, { caller }) => {
      const { nodes, silentNodes } = await services.requestsOfAll()
      return { nodes: caller.kind === 'root' ? nodes : nodes.map(withoutKeys), silentNodes }
    }),
    welcome: (ctx) => sendText(ctx, 200, WELCOME),
    'openapi.public': openApiHandler('public', version),
    'openapi.all': openApiHandler('all', version),
  }
}

/** The name of a key can be a secret, such as a session ID. */
function withoutKeys(node: NodeRequests): NodeRequests {
  return { ...node, slowest: node.slowest.map(({ key: _key, keyEncoding: _encoding, ...request }) => request) }
}

function sendHealth(ctx: RequestContext, ok: boolean, lines: string): void {
  sendText(ctx, ok ? 200 : UNAVAILABLE, `${lines}${ok ? 'ok' : 'not ready'}\n`)
}

function checkLines({ checks }: Readiness): string {
  return checks
    .map(({ cure, name, ok, text }) => {
      const advice = cure === undefined ? '' : `. ${cure}`
      return `[${ok ? '+' : '-'}] ${name}${text === '' ? '' : `: ${text}`}${advice}\n`
    })
    .join('')
}

function firstFault({ checks }: Readiness): string {
  const fault = checks.find((check) => !check.ok)
  return fault === undefined ? '' : `${fault.name}: ${fault.text}\n`
}

/** The document is created on the first request, because most nodes never get one and the schemas take memory. */
function openApiHandler(listener: 'public' | 'all', version: string): Handler {
  let document: Promise<string> | undefined
  const describe = async (): Promise<string> => {
    const { openApiOf } = await import('../../contract/openapi/document.ts')
    const routes = ROUTES.filter((route) => listener === 'all' || route.listener === listener)
    return JSON.stringify(openApiOf(routes, { version }))
  }
  return async (ctx) => sendJson(ctx, await (document ??= describe()))
}
