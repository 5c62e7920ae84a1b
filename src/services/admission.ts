// The rules for a request that do not depend on its protocol: rate limits, the audit log, and what the node counts about it. Every
// request is described by a route of the contract, even if it did not arrive over HTTP.
import type { Route } from '../contract/route.ts'
import { ROUTES } from '../contract/routes.ts'
import type { RateClass } from '../peers/service-messages.ts'
import type { Caller } from './core/caller.ts'
import type { AuditService } from './observe/audit.ts'
import type { AuditOrigin } from './core/audit-note.ts'
import type { OperationKind, OperationsService } from './observe/operation-rates.ts'
import { SLOW_REQUEST_MS_MIN } from './observe/request-history.ts'
import type { DoneRequest, LoadHistory, LoadKind, SlowRequests } from './observe/request-history.ts'
import type { AddressLimiter } from './rates/addresses.ts'
import type { RateLimiter, RateRetrier, RateVerdict } from './rates/limiter.ts'

interface AdmissionParts {
  readonly addresses: AddressLimiter
  readonly audit: AuditService
  readonly load: LoadHistory
  readonly operations: OperationsService
  readonly rates: RateLimiter
  readonly slowRequests: SlowRequests
}

const SYSTEM_ROUTES = /^(ping|limits|admin\.(api\.delete|limits|insight|metrics)(\..+)?)$/

const RULES = new Map(ROUTES.map((route) => [route, { operation: operationKindOf(route), load: loadKindOf(route) }]))

export type Admission = ReturnType<typeof createAdmission>

export function createAdmission({ addresses, audit, load, operations, rates, slowRequests }: AdmissionParts) {
  return {
    /** Whether the limit for the client's address allows the request. The root key is exempt. */
    limitAddress({ addressLimiter }: Route, address: string, isRoot: () => boolean): RateVerdict {
      if (addressLimiter === 'none' || !addresses.limits(addressLimiter) || isRoot()) return null
      return addresses.admit(address, addressLimiter)
    },

    /** Counts requests for the operation rates. */
    countOperation(route: Route): void {
      const kind = RULES.get(route)?.operation ?? null
      if (kind !== null) operations.count(kind)
    },

    /** Counts a request for the traffic of its entity. */
    countTraffic({ entityId }: Caller): void {
      operations.traffic.count(entityId)
    },

    /** Whether the limits of the key and of its entity, counted across all nodes, allow `count` operations now. See RateLimiter.admit(). */
    limitKey(
      caller: Caller,
      rateClass: RateClass,
      count: number,
      retrier?: RateRetrier,
    ): RateVerdict | Promise<RateVerdict> {
      const entity = { entityId: caller.entityId, rateClass, keyUuid: null }
      if (caller.grants.every(({ requestsPerSecond }) => requestsPerSecond === null))
        return rates.admit(entity, count, retrier)
      // The key's own limit comes first, so that requests beyond it do not count toward the entity's limit.
      const own = Promise.resolve(rates.admit({ ...entity, keyUuid: caller.presentedKeyUuid }, count, retrier))
      return own.then((denial) => denial ?? rates.admit(entity, count, retrier))
    },

    countRejected({ entityId }: Caller): void {
      operations.traffic.countRejected(entityId)
    },

    /** The caller for a request whose changes are recorded in the audit log, if its route says so. */
    audited(caller: Caller, { audited }: Route, origin: () => AuditOrigin): Caller {
      return audited === true ? { ...caller, audit: audit.trailOf(caller, origin()) } : caller
    },

    /** Counts a request that has been answered, or `count` similar ones, and remembers it if it was slow. */
    done(route: Route, request: Omit<DoneRequest, 'route'>, isError: boolean, count = 1, name = route.name): void {
      const kind = RULES.get(route)?.load ?? null
      if (kind === null) return
      load.count(kind, request.durationMs, isError, count)
      if (kind !== 'other') slowRequests.note(name, request)
    },

    /** Whether a request belongs in the lists of slow ones. */
    isSlow(route: Route, durationMs: number): boolean {
      return durationMs >= SLOW_REQUEST_MS_MIN && (RULES.get(route)?.load ?? 'other') !== 'other'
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
