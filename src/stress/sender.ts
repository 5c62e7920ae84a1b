// Sends operations to the cluster, measures them, and determines whether failed ones may have taken effect. Each operation starts with a
// random node, so that every node must keep the promises. If that node cannot respond, the client library tries the others.
import { setMaxListeners } from 'node:events'
import type { Clock } from '../base/clock.ts'
import type { Random } from '../base/random.ts'
import { AdminClient } from '../client/admin-client.ts'
import { ClientError, isErrorReply } from '../client/errors.ts'
import { RETRY_DEFAULT } from '../client/options.ts'
import type { EndpointOptions } from '../client/options.ts'
import { RedisClient, RedisReplyError } from '../client/redis-client.ts'
import type { Reply } from '../client/redis-client.ts'
import { EndpointList } from '../client/transport/endpoints.ts'
import { HttpClient } from '../client/transport/http.ts'
import { NodeTransport } from '../client/transport/node-transport.ts'
import { ERRORS, isErrorCode } from '../contract/errors.ts'
import { violation } from './guarantees.ts'
import type { RecordedOperation, Scorecard } from './guarantees.ts'
import type { MeasuredKind, Measurements } from './measurements.ts'

/** The cluster under test. */
export interface TestedCluster {
  /** `name` appears in reports. Default: the host and port. `redisUrl` is absent if the Redis protocol is not tested. */
  readonly endpoints: readonly (EndpointOptions & { readonly name?: string; readonly redisUrl?: string })[]
  readonly rootKey: string
  readonly skipVerify: boolean
}

interface SenderParts extends TestedCluster {
  readonly clock: Clock
  readonly random: Random
  readonly measurements: Measurements
  readonly scorecard: Scorecard
}

/** The kind of a request, and when it was due in monotonic time. */
export interface Due {
  readonly kind: MeasuredKind
  readonly dueMs: number
}

/** `rejected`: nothing was changed. `unknown`: a write may have been applied, or may still be. */
type Outcome<Value> =
  { readonly type: 'ok'; readonly value: Value } | { readonly type: 'rejected' | 'unknown'; readonly code: string }

interface ConnectOptions {
  /** Default: the root key. */
  readonly apiKey?: string
  /** If false, the client library reports the first failure. */
  readonly isRetried?: boolean
}

interface Judged<Value> {
  readonly operation: RecordedOperation
  /** If given, the latency since then is recorded. */
  readonly due?: Due | undefined
  /** Error codes that are a normal response to this operation. */
  readonly expected?: readonly string[]
  /** Human-readable. */
  readonly describe: (value: Value) => string
}

interface Request<Value> extends ConnectOptions, Judged<Value> {
  readonly send: (client: AdminClient) => Promise<Value>
}

interface RedisRequest<Value> extends Judged<Value>, Pick<RedisCall, 'apiKey' | 'space' | 'command'> {
  readonly parse: (reply: Reply) => Value
}

/** Client error codes for requests that got no response. They do not break any of the cluster's promises. */
const UNAVAILABLE: readonly string[] = ['UNREACHABLE', 'TIMED_OUT', 'CONNECTION_LOST', 'CLIENT_CLOSED']
/** The client library does not retry these, but the cluster accepts the same request again once its disks have space. */
const FULL = 'DISK_FULL'

export class Sender {
  readonly clock: Clock
  readonly scorecard: Scorecard
  readonly measurements: Measurements
  readonly #parts: SenderParts
  readonly #transport: NodeTransport
  readonly #redisUrls: readonly string[]
  readonly #closing = new AbortController()
  #nextId = 1

  constructor(parts: SenderParts) {
    this.clock = parts.clock
    this.scorecard = parts.scorecard
    this.measurements = parts.measurements
    this.#parts = parts
    this.#transport = new NodeTransport({ clock: parts.clock, skipVerify: parts.skipVerify })
    this.#redisUrls = parts.endpoints.flatMap(({ redisUrl }) => redisUrl ?? [])
    setMaxListeners(0, this.#closing.signal)
  }

  get hasRedis(): boolean {
    return this.#redisUrls.length > 0
  }

  operation(name: string): RecordedOperation {
    return {
      id: this.#nextId++,
      name,
      startedMs: this.clock.nowMs(),
      endedMs: null,
      node: null,
      outcome: 'no response',
    }
  }

  async call<Value>(request: Request<Value>): Promise<Outcome<Value>> {
    const { client, nodes } = this.connect(request)
    return this.#judge(request, async () => [await request.send(client), nodes.inOrder()[0].publicUrl])
  }

  /** Sends a command with the Redis protocol, and every second one in a transaction. It is not repeated. */
  async callRedis<Value>(request: RedisRequest<Value>): Promise<Outcome<Value>> {
    const { random, skipVerify } = this.#parts
    const url = this.#redisUrls[random.int(this.#redisUrls.length)] ?? ''
    const isTransaction = request.operation.id % 2 === 0
    const call = { ...request, url, skipVerify, isTransaction, signal: this.#closing.signal }
    return this.#judge(request, async () => [request.parse(await askRedis(call)), new URL(url)])
  }

  /** `send` returns the response and the URL of the node that sent it. */
  async #judge<Value>(request: Judged<Value>, send: () => Promise<[Value, URL]>): Promise<Outcome<Value>> {
    const { describe, due, expected = [], operation } = request
    try {
      const [value, url] = await send()
      operation.node = this.#nameOf(url)
      operation.outcome = describe(value)
      this.scorecard.checked('answers')
      return { type: 'ok', value }
    } catch (error) {
      const outcome = this.#failed(error, expected, operation)
      if (due !== undefined && !expected.includes(outcome.code)) this.measurements.failed(outcome.code)
      return outcome
    } finally {
      operation.endedMs = this.clock.nowMs()
      if (due !== undefined) this.measurements.record(due.kind, this.clock.monotonicMs() - due.dueMs)
    }
  }

  /** Creates a client for a single operation. The first of `nodes` is the one that responded last. */
  connect({ apiKey = this.#parts.rootKey, isRetried = true }: ConnectOptions = {}) {
    const { clock, endpoints, random } = this.#parts
    const first = random.int(endpoints.length)
    const nodes = new EndpointList([...endpoints.slice(first), ...endpoints.slice(0, first)], clock)
    const retry = isRetried ? RETRY_DEFAULT : { roundsMax: 1 }
    const http = new HttpClient({ endpoints, apiKey, transport: this.#transport, clock, random, retry }, nodes)
    return { client: new AdminClient(http), nodes }
  }

  close(): void {
    this.#closing.abort()
    this.#transport.close()
  }

  #failed(
    error: unknown,
    expected: readonly string[],
    operation: RecordedOperation,
  ): Exclude<Outcome<never>, { type: 'ok' }> {
    if (!(error instanceof ClientError)) throw error
    const { code, facts } = error
    operation.outcome = code
    if (facts.url !== undefined) operation.node = this.#nameOf(new URL(facts.url))
    if (expected.includes(code)) return { type: 'rejected', code }
    if (code === 'OUTCOME_UNKNOWN') return { type: 'unknown', code }
    const isDocumented = isErrorCode(code) && ERRORS[code].retryable
    // A proxy between fwit-t and the cluster may also respond.
    const isGateway = code === 'UNEXPECTED_ANSWER' && (facts.status ?? 0) >= 500
    if (isDocumented || isGateway || UNAVAILABLE.includes(code) || code === FULL) return { type: 'rejected', code }
    operation.outcome = `${code}: ${error.message}`
    this.scorecard.broken(violation('answers', `A valid request failed with ${code}`, operation))
    return { type: 'unknown', code }
  }

  #nameOf({ host }: URL): string {
    const isHost = (url: string | undefined): boolean => URL.parse(url ?? '')?.host === host
    const endpoint = this.#parts.endpoints.find(({ privateUrl, publicUrl, redisUrl }) =>
      [publicUrl, privateUrl, redisUrl].some(isHost),
    )
    return endpoint?.name ?? host
  }
}

interface RedisCall {
  /** Of the listener, such as `redis://127.0.0.1:6379`. */
  readonly url: string
  readonly apiKey: string
  readonly space: 'values' | 'cache'
  readonly command: readonly string[]
  /** Sends the command between MULTI and EXEC. */
  readonly isTransaction: boolean
  readonly signal: AbortSignal
  readonly skipVerify: boolean
}

/**
 * Uses a new connection, so that a command to a node that is down certainly had no effect. Failures become errors of the client library, so
 * that both protocols are judged by the same rules.
 */
async function askRedis(call: RedisCall): Promise<Reply> {
  const { apiKey, command, isTransaction, signal, skipVerify, space, url } = call
  let client: RedisClient | undefined
  try {
    client = await RedisClient.connect(`${url}/${space === 'values' ? 0 : 1}`, apiKey, signal, { skipVerify })
    const replies = await client.ask(isTransaction ? [['MULTI'], command, ['EXEC']] : [command])
    const reply = replies.at(-1) ?? null
    return isTransaction ? ((reply as readonly Reply[])[0] ?? null) : reply
  } catch (error) {
    throw failureOf(error as Error, call, client !== undefined)
  } finally {
    client?.close()
  }
}

function failureOf({ cause, message }: Error, { command, url }: RedisCall, isSent: boolean): ClientError {
  const fail = (code: ConstructorParameters<typeof ClientError>[0]): ClientError =>
    new ClientError(code, message, { url })
  if (!(cause instanceof RedisReplyError)) {
    if (!isSent) return fail('UNREACHABLE')
    return fail(command[0] === 'GET' ? 'CONNECTION_LOST' : 'OUTCOME_UNKNOWN')
  }
  if (isErrorReply(cause, 'loading', 'tryAgain')) return fail('NO_LEADER')
  // The tenants under load have no quotas, so only a full disk rejects their writes.
  if (isErrorReply(cause, 'noRoom')) return fail('DISK_FULL')
  return fail(isErrorReply(cause, 'outcomeUnknown') ? 'OUTCOME_UNKNOWN' : 'UNEXPECTED_ANSWER')
}
