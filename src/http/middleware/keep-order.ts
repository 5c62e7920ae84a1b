// Makes pipelined requests take effect in the order in which the client sent them.
import type { Socket } from 'node:net'
import type { HttpDeps, Middleware, RequestContext } from '../context.ts'
import { RequestAborted } from './body.ts'

/** A request that has not finished. */
interface Turn {
  readonly ctx: RequestContext
  readonly isWrite: boolean
  /** Nothing waits for streams, because they do not end by themselves. */
  readonly isStream: boolean
  /** Null unless the request is waiting. */
  begin: (() => void) | null
  isDropped?: boolean
}

/** A write waits for all earlier requests, and a read only for earlier writes. */
export function keepOrder({ clock }: HttpDeps): Middleware {
  const queues = new WeakMap<Socket, Turn[]>()
  const newQueue = (socket: Socket): Turn[] => {
    const queue: Turn[] = []
    queues.set(socket, queue)
    socket.once('end', () => {
      const last = queue.at(-1)?.ctx
      // The wait starts at the end of the request. If its body is still unread, assume that it came with the headers.
      const sentMs = last && (last.req.readableDidRead ? last.state.bodyEndMs : last.state.startedMs)
      const nowMs = clock.monotonicMs()
      for (const { ctx } of queue) ctx.state.ticket.patienceMs = nowMs - (sentMs ?? nowMs)
    })
    socket.once('close', () => {
      for (const turn of queue) {
        turn.ctx.state.ticket.patienceMs = Infinity
        turn.isDropped = turn.begin !== null
        turn.begin?.()
      }
    })
    return queue
  }
  return (ctx, next) => {
    const { socket } = ctx.req
    const route = ctx.state.endpoint?.route
    const queue = queues.get(socket) ?? newQueue(socket)
    const turn: Turn = { ctx, isWrite: route?.kind === 'write', isStream: route?.stream === true, begin: null }
    const mustWait = queue.some((one) => !one.isStream && (turn.isWrite || one.isWrite))
    queue.push(turn)
    ctx.state.endTurn = () => {
      const at = queue.indexOf(turn)
      if (at === 0) queue.shift()
      else queue.splice(at, 1)
      beginNext(queue)
    }
    if (!mustWait) return next()
    return new Promise<void>((begin) => (turn.begin = begin)).then(() => {
      if (turn.isDropped === true) throw new RequestAborted()
      return next()
    })
  }
}

function beginNext(queue: readonly Turn[]): void {
  let isFirst = true
  for (const turn of queue) {
    if (isFirst || !turn.isWrite) {
      turn.begin?.()
      turn.begin = null
    }
    if (turn.isWrite) return
    isFirst &&= turn.isStream
  }
}
