// What middleware and handlers work with: the parts of the node, and the state that a request carries.
import type Koa from 'koa'
import type { LogLevelControl } from '../base/log.ts'
import type { NetworkList } from '../base/network-list.ts'
import type { RequestTrace } from '../base/request-trace.ts'
import type { Fault } from '../contract/errors.ts'
import type { ActivityReports } from '../contract/insight-routes.ts'
import type { TenantReport } from '../contract/report-route.ts'
import type { LiveRequest, RedisSubscription } from '../contract/redis-routes.ts'
import type { Consistency, Route } from '../contract/route.ts'
import type { Metrics } from '../metrics/metrics.ts'
import type { Ticket, TicketedRequest } from '../services/admission/ticket.ts'
import type { ReplacementOrder } from '../contract/cluster-routes.ts'
import type { ReplacementReport, WitnessReport } from '../contract/cluster-view.ts'
import type { ConsoleSession } from '../services/access/console-sessions.ts'
import type { ByteBudget, HeldBytes } from '../services/admission/memory/byte-budget.ts'
import type { Caller } from '../services/requests/caller.ts'
import type { Services, ServicesDeps } from '../services/services.ts'
import type { LiveCommand } from '../services/streams/changes/live-pages.ts'
import type { HeadReaders } from '../services/values/key-values.ts'
import type { TlsMaterial } from '../tls/tls-material.ts'

export interface HttpDeps
  extends HeadReaders, Pick<ServicesDeps, 'clock' | 'config' | 'log' | 'random' | 'reader' | 'replicator' | 'version'> {
  readonly nodeId: string
  readonly logLevel: LogLevelControl
  readonly services: Services
  readonly metrics: Pick<Metrics, 'onArrived' | 'onRequest' | 'service' | 'contentType' | 'text' | 'tenantsText'>
  /** If null, the public and private listeners do not use TLS. */
  readonly tls: TlsMaterial | null
  readonly runtimeVersion: string
  /** Null means that the backup location is empty. */
  readonly onLocationChecked: (problem: string | null) => void
  readonly onWitnessReport: (witnessReport: WitnessReport) => void
  readonly onReplacement: (order: ReplacementOrder) => ReplacementReport
  readonly runRedis: (request: TicketedRequest) => Promise<void>
  readonly liveCommandsOf: (caller: Caller, request: LiveRequest) => Promise<LiveCommand[]>
  readonly activityOf: (caller: Caller) => ActivityReports
  readonly reportOf: (caller: Caller) => Promise<TenantReport>
  readonly subscribeRedis: (request: RedisSubscription) => Promise<void>
  /** Whether runRedis() can run the command with this name, which is in upper case. */
  readonly isRedisCommand: (name: string) => boolean
}

/** What the listeners of a node share. */
export interface AppDeps extends HttpDeps {
  readonly trustedProxies: NetworkList
  readonly node: NodeFacts
  /** Logs a request that was answered at `nowMs`. */
  readonly logAccess: (ctx: RequestContext, durationMs: number, nowMs: number) => void
  readonly nextRequestId: () => string
}

/** Facts about this node that responses depend on. */
interface NodeFacts {
  readonly nodeId: string
  readonly trustedProxies: NetworkList
  term(): number
  appliedIndex(): number
  /** The newest revision of the cache. */
  cacheRevision(): number
  /** Whether this database is a cache for the caller's Redis clients. */
  isCache(caller: Caller, db: number): boolean
  /** For the Date header. Clients create idempotency keys from it, so it follows the cluster's time and not this node's clock. */
  date(): string
  /** How long a client of an event stream should wait before it reconnects. Random, so that they do not all return at once. */
  streamRetryMs(): number
  readonly valueSizeBytesMax: number
}

export interface RequestState {
  requestId: string
  /** Monotonic time at which the request arrived. */
  startedMs: number
  node: NodeFacts
  /** Set once the path and method have been matched to a route. */
  endpoint: Endpoint | null
  /** Set by authenticate for routes that need a key. */
  caller: Caller | null
  /** The console session that the request belongs to. */
  session: ConsoleSession | null
  /** The raw body. Empty for uploads. */
  body: Buffer
  /** Monotonic time at which `body` was complete. Null before that, and for uploads. */
  bodyEndMs: number | null
  /** Roughly how many JSON values the body has. 0 if it is tiny. */
  valueCount: number
  /** The memory of the body until it is parsed. */
  unparsed: HeldBytes | null
  /** The fields of the request, once they have been parsed. */
  input: object | null
  /** The consistency of a read, for the response header. */
  read: Consistency | null
  ticket: Ticket
  /** Lets the requests begin that wait for this one on its connection. */
  endTurn: (() => void) | null
  /** The size of the response's body, unless that is a stream. */
  sentBytes: number
  /** Memory for the responses that clients have not read yet. */
  unread: ByteBudget
  /** Measures where time is spent. Null for requests that are not measured. */
  trace: RequestTrace | null
  /** Who is to blame for its error, which the status does not always show. */
  fault: Fault
  /** See warn(). */
  warnings: { readonly sentence: string; readonly isInBody: boolean }[] | null
}

export type RequestContext = Koa.ParameterizedContext<RequestState>
type Next = () => Promise<void>
export type Middleware = (ctx: RequestContext, next: Next) => Promise<void>

/** Sends the response through answers.ts, or throws an InsiError. */
export type Handler = (ctx: RequestContext) => Promise<void> | void

/** The handlers by route name. */
export type Handlers = Readonly<Record<string, Handler>>

/** A route from the route table and its handler. */
export interface Endpoint {
  /** The URL has a Redis command, and the body is one of its arguments. */
  readonly isPathCommand?: true
  readonly route: Route
  readonly handle: Handler
  /** Size limit for the body in bytes. 0 if it is not read into memory. */
  readonly bodyBytesMax: number
}
