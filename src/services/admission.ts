// The rules for a request that do not depend on its protocol: rate limits, the audit log, and what the node counts about it. Every
// request is described by a route of the contract, even if it did not arrive over HTTP.
import type { Clock } from '../base/clock.ts'
import type { Route } from '../contract/route.ts'
import { ROUTES } from '../contract/routes.ts'
import type { RateClass } from '../peers/service-messages.ts'
import type { Caller } from './core/caller.ts'
import type { AuditService } from './observe/audit.ts'
import type { RequestOrigin } from './core/audit-note.ts'
import type { OperationKind, OperationsService } from './observe/operation-rates.ts'
import type { DoneRequest, LoadHistory, LoadKind, SlowRequests } from './observe/request-history.ts'
import type { AddressLimiter } from './rates/addresses.ts'
import type { RateLimiter, RateVerdict } from './rates/limiter.ts'
import type { SlowCommands } from './traffic/slow-commands.ts'

interface AdmissionParts {
  readonly clock: Clock
  readonly addresses: AddressLimiter
  readonly audit: AuditService
  readonly load: LoadHistory
  readonly operations: OperationsService
  readonly rates: RateLimiter
  readonly slowCommands: SlowCommands
  readonly slowRequests: SlowRequests
}

const SYSTEM_ROUTES = /^(ping|limits|admin\.(api\.delete|limits|insight|metrics)(\..+)?)$/

const RULES = new Map(ROUTES.map((route) => [route, { operation: operationKindOf(route), load: loadKindOf(route) }]))

export type Admission = ReturnType<typeof createAdmission>

export function createAdmission(parts: AdmissionParts) {
  const { addresses, audit, clock, load, operations, rates, slowCommands, slowRequests } = parts
  return {
    entityTraffic: operations.traffic,

    /** Whether the limit for the client's address allows the request. The root key is exempt. */
    limitAddress({ addressLimiter }: Route, address: string, isRoot: () => boolean): RateVerdict {
      if (addressLimiter === 'none' || !addresses.limits(addressLimiter) || isRoot()) return null
      return addresses.admit(address, addressLimiter)
    },

    /** Counts requests for the operation rates. `arrivedMs` is monotonic. */
    countOperation(route: Route, arrivedMs: number): void {
      const kind = RULES.get(route)?.operation ?? null
      if (kind !== null) operations.count(kind, arrivedMs)
    },

    /** Whether the limits of the key and of its entity, counted across all nodes, allow `count` operations now. See RateLimiter.admit(). */
    limitKey(caller: Caller, rateClass: RateClass, count: number): RateVerdict | Promise<RateVerdict> {
      const entity = { entityId: caller.entityId, rateClass, keyUuid: null }
      if (caller.grants.every(({ requestsPerSecond }) => requestsPerSecond === null)) return rates.admit(entity, count)
      // The key's own limit comes first, so that requests beyond it do not count toward the entity's limit.
      const own = Promise.resolve(rates.admit({ ...entity, keyUuid: caller.presentedKeyUuid }, count))
      return own.then((denial) => denial ?? rates.admit(entity, count))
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
      if (isListed && caller) slowCommands.add(caller.entityId, { ...slow, durationMs, timeMs: clock.nowMs() }, count)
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
