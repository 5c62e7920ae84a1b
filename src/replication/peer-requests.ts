// Requests to other nodes that do not concern the log (identification, joining, operators' requests, services), and their responses.
import type { Clock, Timer } from '../base/clock.ts'
import type { Random } from '../base/random.ts'
import type {
  IdentityResponse,
  PeerMessageOf,
  PeerRequest,
  PeerRequestOf,
  PeerRequestType,
  PeerResponse,
  PeerResponseTo,
} from './peer-messages.ts'
import type { PeerIdentity, PeerTransport } from './ports.ts'

/** Responds to a request. If this returns null, no response is sent, and the sender times out. Must not reject. */
export type Responder<Type extends PeerRequestType> = (
  from: PeerIdentity,
  request: PeerRequestOf<Type>,
) => PeerResponseTo<Type> | null | Promise<PeerResponseTo<Type> | null>

interface Waiting {
  readonly raftAddress: string
  readonly type: PeerRequestType
  readonly timer: Timer
  readonly resolve: (response: PeerResponse | null) => void
}

/** Request IDs start at a random number, so that a response to an earlier process is not mistaken for a response to this one. */
export function firstRequestId(random: Random): number {
  return 1 + random.int(2 ** 31)
}

export class PeerRequests {
  readonly #clock: Clock
  readonly #transport: Pick<PeerTransport, 'send'>
  readonly #waiting = new Map<number, Waiting>()
  readonly #responders = new Map<PeerRequestType, Responder<PeerRequestType>>()
  #nextRequestId: number
  #isStopped = false

  constructor(clock: Clock, transport: Pick<PeerTransport, 'send'>, random: Random) {
    this.#clock = clock
    this.#transport = transport
    this.#nextRequestId = firstRequestId(random)
  }

  /** Sends a request and resolves with the response, or with null after a timeout or a lost connection. */
  ask(raftAddress: string, request: PeerRequestOf<'identity'>, timeoutMs: number): Promise<IdentityResponse | null>
  ask<Request extends PeerRequest>(
    raftAddress: string,
    request: Request,
    timeoutMs: number,
  ): Promise<PeerResponseTo<Request['type']> | null>
  ask(raftAddress: string, request: PeerRequest, timeoutMs: number): Promise<PeerResponse | null> {
    if (this.#isStopped) return Promise.resolve(null)
    const requestId = this.#nextRequestId++
    return new Promise((resolve) => {
      const timer = this.#clock.after(timeoutMs, () => this.#end(requestId, null))
      const { type } = request
      this.#waiting.set(requestId, { raftAddress, type, timer, resolve })
      if (!this.#transport.send(raftAddress, { type: 'Request', requestId, request })) this.#end(requestId, null)
    })
  }

  respond(type: 'identity', responder: (from: PeerIdentity) => Promise<IdentityResponse | null>): void
  respond<Type extends PeerRequestType>(type: Type, responder: Responder<Type>): void
  respond(type: PeerRequestType, responder: unknown): void {
    this.#responders.set(type, responder as Responder<PeerRequestType>)
  }

  async onRequest(from: PeerIdentity, { requestId, request }: PeerMessageOf<'Request'>): Promise<void> {
    const response = (await this.#responders.get(request.type)?.(from, request)) ?? null
    if (response !== null) this.#transport.send(from.raftAddress, { type: 'Response', requestId, response })
  }

  onResponse({ requestId, response }: PeerMessageOf<'Response'>): void {
    const asked = response.type === 'marked' ? 'identity' : response.type
    if (this.#waiting.get(requestId)?.type === asked) this.#end(requestId, response)
  }

  onDisconnect(raftAddress: string): void {
    for (const [requestId, waiting] of this.#waiting) {
      if (waiting.raftAddress === raftAddress) this.#end(requestId, null)
    }
  }

  /** Cancels all current and future requests. */
  stop(): void {
    this.#isStopped = true
    for (const requestId of this.#waiting.keys()) this.#end(requestId, null)
  }

  #end(requestId: number, response: PeerResponse | null): void {
    const waiting = this.#waiting.get(requestId)
    if (waiting === undefined) return
    this.#waiting.delete(requestId)
    waiting.timer.cancel()
    waiting.resolve(response)
  }
}
