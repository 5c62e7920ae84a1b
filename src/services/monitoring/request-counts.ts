// What the node records about a request of either protocol: its rates, its load, its duration and its entry in the audit log. Every request
// is described by a route of the contract, even if it did not arrive over HTTP.
import type { Clock } from '../../base/clock.ts'
import type { RequestTrace } from '../../base/request-trace.ts'
import type { Fault } from '../../contract/errors.ts'
import type { SlowRequest } from '../../contract/node-routes.ts'
import type { Route } from '../../contract/route.ts'
import { ROUTES } from '../../contract/routes.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { StateReader } from '../../state/state-reader.ts'
import type { RequestOrigin } from '../requests/audit-note.ts'
import type { Caller } from '../requests/caller.ts'
import type { AuditService } from './audit.ts'
import type { OperationKind, OperationsService } from './operation-rates.ts'
import type { LoadHistory, LoadKind } from './request-history.ts'
import type { SlowCommands, SlowDetails } from './slow-commands.ts'

interface RequestCountsParts {
  readonly clock: Clock
  readonly audit: AuditService
  readonly load: LoadHistory
  readonly operations: OperationsService
  readonly reader: Pick<StateReader, 'tenant'>
  readonly slowCommands: SlowCommands
}

/** A request over either protocol, once it has its answer. */
type DoneRequest = Pick<SlowRequest, 'error' | 'requestId' | 'status'> & {
  readonly caller: Caller | null
  readonly fault: Fault
  /** Without the time in which it has blocked, or waited for its client. */
  readonly durationMs: number
  /** The part of that which its tenant has not caused. Null if it does not count for the tenant's latency. */
  readonly clusterMs: number | null
  readonly slow?: SlowDetails | undefined
  readonly trace: Pick<RequestTrace, 'phasesMs'> | null
}

const SYSTEM_ROUTES = /^(ping|limits|admin\.(api\.delete|limits|insight|metrics)(\..+)?)$/

const RULES = new Map(ROUTES.map((route) => [route, { operation: operationKindOf(route), load: loadKindOf(route) }]))

export function createRequestCounts(parts: RequestCountsParts) {
  const { audit, clock, load, operations, reader, slowCommands } = parts
  return {
    tenantTraffic: operations.traffic,

    /** Counts requests for the operation rates. `arrivedMs` is monotonic. */
    countOperation(route: Route, arrivedMs: number, count = 1): void {
      const kind = RULES.get(route)?.operation ?? null
      if (kind !== null) operations.count(kind, arrivedMs, count)
    },

    /** The caller for a request whose changes are recorded in the audit log, if its route says so. */
    audited(caller: Caller, { audited }: Route, origin: () => RequestOrigin): Caller {
      return audited === true ? { ...caller, audit: audit.trailOf(caller, origin()) } : caller
    },

    /** Counts a request that has been answered, or `count` similar ones, and remembers it if it was slow. */
    done(route: Route, request: DoneRequest, count = 1): void {
      const { caller, clusterMs, durationMs, fault, slow } = request
      const kind = RULES.get(route)?.load ?? null
      if (kind === null) return
      load.count(kind, durationMs, fault === 'cluster', count)
      if (caller !== null && clusterMs !== null)
        operations.traffic.countLatency(caller.tenantId, durationMs, clusterMs, count)
      if (slow === undefined || kind === 'other') return
      const { error, requestId, status, trace } = request
      const outcome = { error, requestId, status, durationMs, phasesMs: trace?.phasesMs() ?? {} }
      const tenantId = caller?.tenantId ?? null
      const entity = tenantId === ROOT_TENANT_ID ? 'root' : ((caller && reader.tenant(caller.tenantId)?.name) ?? null)
      slowCommands.add({ ...slow, ...outcome, entity, tenantId, timeMs: clock.nowMs() }, count)
    },
  }
}

/** Null if the request is not counted. Published events are counted when they are applied. */
function operationKindOf({ name, addressLimiter, commands }: Route): OperationKind | null {
  if (commands === true) return null
  if (name === 'event.subscribe') return 'subscribers'
  if (name === 'event.purge' || name === 'event.shake') return 'events'
  if (name.startsWith('blob.')) return 'blobs'
  if (addressLimiter === 'values' || addressLimiter === 'cache') return addressLimiter
  return SYSTEM_ROUTES.test(name) ? 'system' : null
}

/** Null for streams, and for requests from operators and probes, which would hide those from applications. */
function loadKindOf({ commands, kind, linkable, listener, name, stream, upload }: Route): LoadKind | null {
  // Redis commands are counted one by one.
  if (listener !== 'public' || stream === true || commands === true) return null
  // The duration of uploads and downloads depends on the size of the file and on the client. A report waits for silent nodes.
  if (kind === 'node' || name === 'limits' || upload === true || linkable === true) return 'other'
  return kind === 'read' ? 'reads' : 'writes'
}
