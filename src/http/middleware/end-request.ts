// Ends a request: makes a refusal wait for its turn, and gives back the request's place in line and its memory.
import { InsiError } from '../../base/errors.ts'
import { UNITS } from '../../services/fairness/work.ts'
import type { HttpDeps, Middleware } from '../context.ts'
import { waitToRefuse } from './wait-in-line.ts'

/** Must surround all middleware that holds memory, or that can refuse a known caller. */
export function endRequest(deps: HttpDeps): Middleware {
  return async (ctx, next) => {
    const { state } = ctx
    try {
      await next()
    } catch (error) {
      if (error instanceof InsiError && error.code !== 'OVERLOADED')
        await waitToRefuse(ctx, deps, error).catch(() => {})
      throw error
    } finally {
      state.ticket?.end(state.endpoint?.route.commands === true ? 0 : state.sentBytes * UNITS.sentByte)
      state.held?.release()
      state.unparsed?.release()
    }
  }
}
