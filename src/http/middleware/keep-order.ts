// Makes pipelined requests take effect in the order in which the client sent them, also after it has left.
import type { Socket } from 'node:net'
import type { HeldBytes } from '../../services/fairness/byte-budget.ts'
import type { HttpDeps, Middleware, RequestContext } from '../context.ts'
import { memoryOfRequest, ownersOfSockets } from '../request-memory.ts'
import { abandon, endWrite, outlivesClient } from './admit.ts'
import { RequestAborted } from './body.ts'

/** What a write needs in addition once its client has left, for its place among the others. */
const ABANDONED_BYTES = 8 * 1024

/** A request that has not finished. */
interface Turn {
  readonly ctx: RequestContext
  readonly isWrite: boolean
  /** Nothing waits for streams, because they do not end by themselves. */
  isStream: boolean
  /** Null unless the request is waiting. */
  begin: (() => void) | null
  /** Its memory, if it keeps waiting after its client has left. */
  held?: HeldBytes
  isDropped?: boolean
}

/** A write waits for all earlier requests, and a read only for earlier writes. */
export function keepOrder(deps: HttpDeps): Middleware {
  const { memory, refusals } = deps.services
  const lines = new WeakMap<Socket, Turn[]>()
  const keepsWaiting = (turn: Turn, socket: Socket): boolean => {
    const { req } = turn.ctx
    const owner = ownersOfSockets.get(socket) ?? null
    const held = memory.requests.begin(owner)
    if (held.add(memoryOfRequest(req) + ABANDONED_BYTES + req.readableLength)) turn.held = held
    else refusals.note(owner, 'requestMemory', 'connection')
    return turn.held !== undefined
  }
  const newLine = (socket: Socket): Turn[] => {
    const line: Turn[] = []
    lines.set(socket, line)
    const leave = (): void => {
      for (const turn of line) {
        // This comes first, because an abandoned write needs memory until all earlier ones of its keys have ended.
        if (turn.begin !== null && outlivesClient(turn.ctx)) turn.isDropped ??= !keepsWaiting(turn, socket)
        if (turn.isDropped !== true) abandon(turn.ctx, deps)
      }
    }
    socket.once('end', () => {
      leave()
      // Other writes may wait for these, so they must not wait until the client reads.
      if (socket.writableLength > 0 && line.some(({ ctx }) => ctx.state.ticket.writer.hasLeft)) socket.destroy()
    })
    socket.prependOnceListener('close', () => {
      leave()
      for (const turn of line) {
        turn.isDropped ??= turn.begin !== null
        if (turn.isDropped) turn.begin?.()
        // With some releases of Node.js, a response that was queued behind another one never ends.
        turn.isStream ||= !turn.isWrite
      }
      beginNext(line)
    })
    return line
  }
  return (ctx, next) => {
    const { socket } = ctx.req
    const route = ctx.state.endpoint?.route
    const line = lines.get(socket) ?? newLine(socket)
    const turn: Turn = { ctx, isWrite: route?.kind === 'write', isStream: route?.stream === true, begin: null }
    const mustWait = line.some((one) => !one.isStream && (turn.isWrite || one.isWrite))
    line.push(turn)
    ctx.state.endTurn = () => {
      const at = line.indexOf(turn)
      if (at === 0) line.shift()
      else line.splice(at, 1)
      endWrite(ctx, () => line.slice(at).map((later) => later.ctx))
      beginNext(line)
    }
    if (!mustWait) return next()
    return new Promise<void>((begin) => (turn.begin = begin)).then(() => {
      turn.held?.release()
      if (turn.isDropped === true) throw new RequestAborted()
      return next()
    })
  }
}

function beginNext(line: readonly Turn[]): void {
  let isFirst = true
  for (const turn of line) {
    if (isFirst || !turn.isWrite) {
      turn.begin?.()
      turn.begin = null
    }
    if (turn.isWrite) return
    isFirst &&= turn.isStream
  }
}
