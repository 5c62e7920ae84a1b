// Refuses a request whose tenant was restored, or has got other caches, since its client asked. A job of many requests, such as an import,
// could otherwise continue on data that has lost its earlier writes.
import { hash } from 'node:crypto'
import { insiError } from '../../contract/errors.ts'
import { GENERATION_HEADER } from '../../contract/route.ts'
import type { Caller } from '../../services/requests/caller.ts'
import type { HttpDeps, Middleware, RequestContext } from '../context.ts'

const NAME = GENERATION_HEADER.toLowerCase()
const GENERATION_CHARS = 16

export function checkGeneration(deps: HttpDeps): Middleware {
  return (ctx, next) => {
    if (ctx.state.caller !== null) requireGeneration(ctx, deps, ctx.state.caller)
    return next()
  }
}

/** A write that passes cannot reach restored data either, because the log refuses it if the caller's tenant has been replaced. */
export function requireGeneration(ctx: RequestContext, { reader, replicator }: HttpDeps, caller: Caller): void {
  const expected = ctx.req.headers[NAME]
  if (expected === undefined) return
  const facts = [
    replicator.status().clusterId,
    caller.tenantId,
    caller.scope,
    reader.tenant(caller.tenantId)?.cacheBits,
  ]
  const generation = hash('sha256', facts.join()).slice(0, GENERATION_CHARS)
  if (expected !== '*' && expected !== generation) throw insiError('GENERATION_CHANGED')
  if (!ctx.res.headersSent) ctx.res.setHeader(GENERATION_HEADER, generation)
}
