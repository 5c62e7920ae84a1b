// What the node records about a request of either protocol: its rates, its load, its duration and its entry in the audit log. Every request
// is described by a route of the contract, even if it did not arrive over HTTP.
import type { Clock } from '../../base/clock.ts'
import type { Route } from '../../contract/route.ts'
import { ROUTES } from '../../contract/routes.ts'
import type { RequestOrigin } from '../requests/audit-note.ts'
import type { Caller } from '../requests/caller.ts'
import type { AuditService } from './audit.ts'
import type { OperationKind, OperationsService } from './operation-rates.ts'
import type { DoneRequest, LoadHistory, LoadKind, SlowRequests } from './request-history.ts'
import type { SlowCommands } from './slow-commands.ts'

interface RequestCountsParts {
  readonly clock: Clock
  readonly audit: AuditService
  readonly load: LoadHistory
  readonly operations: OperationsService
  readonly slowCommands: SlowCommands
  readonly slowRequests: SlowRequests
}

const SYSTEM_ROUTES = /^(ping|limits|admin\.(api\.delete|limits|insight|metrics)(\..+)?)$/

const RULES = new Map(ROUTES.map((route) => [route, { operation: operationKindOf(route), load: loadKindOf(route) }]))

export function createRequestCounts(parts: RequestCountsParts) {
  const { audit, clock, load, operations, slowCommands, slowRequests } = parts
  return {
    tenantTraffic: operations.traffic,

    /** Counts requests for the operation rates. `arrivedMs` is monotonic. */
    countOperation(route: Route, arrivedMs: number): void {
      const kind = RULES.get(route)?.operation ?? null
      if (kind !== null) operations.count(kind, arrivedMs)
    },

    /** The caller for a request whose changes are recorded in the audit log, if its route says so. */
    audited(caller: Caller, { audited }: Route, origin: () => RequestOrigin): Caller {
      return audited === true ? { ...caller, audit: audit.trailOf(caller, origin()) } : caller
    },

    /** Counts a request that has been answered, or `count` similar ones, and remembers it if it was slow. */
    done(route: Route, request: DoneRequest, count = 1): void {
      const { caller, durationMs, fault, slow } = request
      const kind = RULES.get(route)?.load ?? null
      if (kind !== null) load.count(kind, durationMs, fault === 'cluster', count)
      if (slow === undefined) return
      const isOfData = kind === 'reads' || kind === 'writes'
      if (isOfData) slowRequests.note(slow.isRoute ? slow.fullName : slow.fullName.toUpperCase(), request)
      const isListed = !slow.isRoute || (isOfData && !slow.isUnlisted)
      if (isListed && caller) slowCommands.add(caller.tenantId, { ...slow, durationMs, timeMs: clock.nowMs() }, count)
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
function loadKindOf({ commands, kind, linkable, listener, stream, upload }: Route): LoadKind | null {
  // Redis commands are counted one by one.
  if (listener !== 'public' || stream === true || commands === true) return null
  // The duration of uploads and downloads depends on the size of the file and on the client.
  if (kind === 'node' || upload === true || linkable === true) return 'other'
  return kind === 'read' ? 'reads' : 'writes'
}
