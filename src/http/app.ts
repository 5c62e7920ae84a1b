// The Koa application of a listener, with its middleware in order.
import type { RequestListener } from 'node:http'
import Koa from 'koa'
import { must } from '../base/assert.ts'
import { messageOf } from '../base/errors.ts'
import type { Listener } from '../contract/route.ts'
import { checkSession, useSession } from './console-session.ts'
import type { AppDeps, Middleware, RequestContext, RequestState } from './context.ts'
import { requireHonored } from './honored-fields.ts'
import { admitAddress, admitCaller, admitWork } from './middleware/admit.ts'
import { authenticate } from './middleware/authenticate.ts'
import { noteForAudit } from './middleware/audit.ts'
import { authorize } from './middleware/authorize.ts'
import { readBody } from './middleware/body.ts'
import { filterAddress } from './middleware/filter-address.ts'
import { checkGeneration } from './middleware/generation.ts'
import { checkHost, checkSite, cors } from './middleware/host-and-origin.ts'
import { keepOrder } from './middleware/keep-order.ts'
import { observeRequests, traceRequests } from './middleware/observe.ts'
import { throttleParsing } from './middleware/throttle-parsing.ts'

interface AppOptions {
  readonly name: Listener
  readonly findEndpoint: Middleware
  readonly hasConsole: boolean
}

/**
 * Koa without its own response handling. All responses are sent by answers.ts, so the work that Koa does for each response (a status,
 * end listeners, a respond step) would be wasted.
 */
export class App extends Koa<RequestState> {
  /** Replaces koa-compose, which creates a function for each middleware of each request. A middleware must not call `next` twice. */
  readonly compose = (chain: readonly Middleware[]) => (ctx: RequestContext) => {
    let at = 0
    const next = (): Promise<void> => {
      try {
        return must(chain[at++], 'the last middleware does not call next')(ctx, next)
      } catch (error) {
        return Promise.reject(error)
      }
    }
    return next()
  }

  /** The request callback for a Node.js server. */
  listener(): RequestListener {
    const callback = this.callback()
    return (request, response) => void callback(request, response)
  }

  async handleRequest(ctx: RequestContext, run: (ctx: RequestContext) => Promise<void>): Promise<void> {
    ctx.respond = false
    try {
      await run(ctx)
    } catch (error) {
      // The middleware handles all errors. If one still gets here, no response can be sent for it.
      this.emit('error', error, ctx)
      ctx.res.destroy()
    }
  }
}

/** The order matters. Cheap checks that reject the most requests come first, and bodies from unknown callers are never parsed. */
export function createApp(deps: AppDeps, { findEndpoint, hasConsole, name }: AppOptions): App {
  const app = new App()
  app.on('error', (error: unknown) => deps.log.error({ reason: messageOf(error) }, 'request ended without a response'))
  app.use(observeRequests(deps))
  if (name === 'public') app.use(cors(deps.config))
  app.use(checkHost)
  app.use(findEndpoint)
  app.use(traceRequests(deps))
  app.use(keepOrder(deps))
  // Probes and scrapes are not filtered. The operator's network controls who can reach the ops listener.
  if (name !== 'ops') app.use(filterAddress(deps, name))
  if (hasConsole) app.use(useSession(deps, name))
  app.use(admitAddress(deps))
  app.use(authenticate(deps))
  app.use(checkSite(deps, name))
  if (hasConsole) app.use(checkSession)
  app.use(admitCaller(deps))
  app.use(readBody(deps.services.memory.arriving, deps.clock))
  app.use(admitWork)
  app.use(throttleParsing(deps))
  app.use(authorize(deps))
  app.use(checkGeneration(deps))
  app.use(noteForAudit(deps))
  app.use(handle)
  return app
}

const handle: Middleware = (ctx) => {
  ctx.state.trace?.enter('parse')
  const { endpoint } = ctx.state
  if (endpoint !== null) requireHonored(ctx, endpoint.route, endpoint.isPathCommand === true)
  return Promise.resolve(endpoint?.handle(ctx))
}
