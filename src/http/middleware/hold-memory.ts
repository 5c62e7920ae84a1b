// Counts the memory of each request toward its entity until it ends, and rejects the request if the entity has too much in progress.
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { Owner } from '../../services/fairness/byte-budget.ts'
import { outOfClientMemory } from '../../services/fairness/client-memory.ts'
import type { HttpDeps, Middleware, RequestContext } from '../context.ts'

/** Who has sent the latest request of each connection. */
export const ownersOfSockets = new WeakMap<Socket, Owner>()

/** What Node.js, Koa and the services keep for a request or a stream, and for each of its headers, besides their text. */
const REQUEST_BYTES = 8 * 1024
const HEADER_BYTES = 100

/** The heap that a request needs without its body. The text counts twice, because fields are parsed from it. */
export function memoryOfRequest({ rawHeaders, url = '' }: IncomingMessage): number {
  let sizeBytes = REQUEST_BYTES + (rawHeaders.length / 2) * HEADER_BYTES + 2 * url.length
  for (const { length } of rawHeaders) sizeBytes += length
  return sizeBytes
}

/** Requests without a key are answered at once, so only their bodies count. */
export function holdMemory({ services: { memory } }: HttpDeps): Middleware {
  return (ctx, next) => {
    const { state } = ctx
    if (state.caller !== null) state.held = memory.requests.begin(state.caller)
    requireMemory(ctx, memoryOfRequest(ctx.req))
    return next()
  }
}

/** Counts more memory until the request has been answered. Throws OVERLOADED. */
export function requireMemory({ state }: RequestContext, sizeBytes: number): void {
  if (state.held?.add(sizeBytes) === false) throw outOfClientMemory()
}
