// Lets a body be parsed once the node has the time and the memory for that.
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { KeyedSemaphore } from '../../services/requests/keyed-semaphore.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { HttpDeps, Middleware, RequestContext } from '../context.ts'
import { SMALL_BODY_BYTES_MAX, TINY_BODY_BYTES_MAX } from './body.ts'

/** The heap that a JSON value needs besides its text, with the part of an operation that is made from it. */
const VALUE_BYTES = 200

export function throttleParsing({ clock }: HttpDeps): Middleware {
  const throttled = parseThrottle(clock)
  return (ctx, next) => {
    if (ctx.state.body.length <= SMALL_BODY_BYTES_MAX || ctx.state.caller === null) return parse(ctx, next)
    return throttled(async () => parse(ctx, next), ctx.state.caller.tenantId)
  }
}

function parse(ctx: RequestContext, next: () => Promise<void>): Promise<void> {
  const { body, unparsed, valueCount } = ctx.state
  unparsed?.release()
  // Strings can need two bytes for each character. A small body has already been counted once.
  const textBytes = (body.length > SMALL_BODY_BYTES_MAX ? 2 : 1) * body.length
  if (body.length > TINY_BODY_BYTES_MAX) ctx.state.ticket.requireMemory(textBytes + VALUE_BYTES * valueCount)
  return next()
}

/** If the process was suspended in the meantime, the duration says nothing about the parsing. */
const PAUSE_MS_MAX = 50

/**
 * Parsing a large body blocks the event loop. Large bodies are therefore parsed one at a time, each followed by an equally long pause. This
 * leaves at least half of the time for other requests. Only the part of `work` before its first `await` counts as parsing.
 */
export function parseThrottle(clock: Clock): (work: () => Promise<void>, tenantId?: TenantId) => Promise<void> {
  let latest = Promise.resolve()
  let nextMs = 0
  const turns = new KeyedSemaphore({ runningMax: 1, waitingMax: Infinity })
  const pause = (): Promise<void> => {
    const waitMs = nextMs - clock.monotonicMs()
    return waitMs > 0 ? delay(clock, waitMs) : new Promise((resolve) => setImmediate(resolve))
  }
  return async (work, tenantId = 0) => {
    const parseNext = (): { done: Promise<void> } => {
      const startedMs = clock.monotonicMs()
      const done = work()
      const endedMs = clock.monotonicMs()
      nextMs = endedMs + Math.min(endedMs - startedMs, PAUSE_MS_MAX)
      return { done }
    }
    // Tenants take turns, because a batch has not waited in a queue yet.
    const { done } = await turns.run(tenantId, () => (latest = latest.then(pause)).then(parseNext))
    return done
  }
}
