// Records a request in its tenant's hot keys and for MONITOR, and describes a slow one.
import { EVENTS } from '../contract/event-routes.ts'
import { COLLECTIONS } from '../contract/insight-routes.ts'
import type { Route } from '../contract/route.ts'
import { COMPARISONS, TRANSACTIONS } from '../contract/transaction-routes.ts'
import { subjectOf } from '../services/monitoring/slow-commands.ts'
import type { SlowDetails } from '../services/monitoring/slow-commands.ts'
import type { Caller } from '../services/requests/caller.ts'
import { latin1OfTopic } from '../services/streams/events/binary-topics.ts'
import type { Space } from '../state/commands/commands.ts'
import { STANDARD_DATABASES, databaseOfKey, nameOf } from '../state/database-keys.ts'
import type { AppDeps, RequestContext } from './context.ts'
import { keyScopeOf } from './key-scope.ts'
import { clientAddressOf } from './middleware/filter-address.ts'
import { REQUEST_WORDS, bodyFields, readFields } from './request-fields.ts'

/** What is used of a parsed request, or of an operation in it. */
interface Operation {
  readonly op?: string
  readonly space?: Space
  readonly key?: Buffer | null
  readonly prefix?: Buffer
  readonly topic?: string
  readonly value?: Buffer | bigint | null
  readonly newValue?: Buffer | null
  readonly data?: Buffer
}
type Lists = Partial<Record<'compare' | 'else' | 'operations' | 'then', readonly Operation[]>>

const NONE = [] as const

/** Other routes are left out, because their fields can have API keys. A transaction counts with both of its branches. */
function operationsOf(route: Route, input: (Lists & Operation) | null): readonly Operation[] {
  if (input === null) return NONE
  if (route.space === 'value' || route.space === 'cache' || route === EVENTS.publish) return [input]
  if (route === TRANSACTIONS.batch) return input.operations ?? NONE
  return route === TRANSACTIONS.txn ? [input.compare, input.then, input.else].flatMap((one) => one ?? NONE) : NONE
}

const spaceOf = (route: Route, { space }: Operation): Space => space ?? (route.space === 'cache' ? 'cache' : 'value')

const isWrite = ({ kind }: Route, { op }: Operation): boolean =>
  op === undefined ? kind === 'write' : op !== 'get' && !(op in COMPARISONS)

/** Call this for every request that has been answered. */
export function noteTraffic(ctx: RequestContext, deps: AppDeps, caller: Caller, route: Route, nowMs: number): void {
  const operations = operationsOf(route, ctx.state.input)
  if (operations.length === 0) return
  const { feeds, hotKeys } = deps.services.traffic
  const sampler = hotKeys.samplerOf(caller.tenantId, nowMs)
  for (const one of operations) {
    const { key } = one
    if (key && sampler.wants()) sampler.add(databaseOfKey(spaceOf(route, one), key), nameOf(key), isWrite(route, one))
  }
  if (!feeds.isWanted(caller.tenantId)) return
  const address = clientAddressOf(ctx, deps.trustedProxies)
  for (const one of operations) {
    const { database, name } = placeOf(ctx, route, one)
    const content = one.newValue ?? one.value ?? one.data ?? []
    const args = [
      one.op === undefined ? route.name : `${route.name}.${one.op}`,
      one.topic === undefined ? (name ?? []) : latin1OfTopic(one.topic),
      typeof content === 'bigint' ? String(content) : content,
    ].flat()
    const sender = { db: database.number, address, port: 0 }
    feeds.add(caller.tenantId, sender, args, one.topic === undefined ? 'keys' : 'messages')
  }
}

/** With its key or prefix. */
function placeOf(ctx: RequestContext, route: Route, operation: Operation) {
  const { key, prefix } = operation
  if (key) return { database: databaseOfKey(spaceOf(route, operation), key), name: nameOf(key) }
  if (prefix === undefined || operation.op !== undefined) return { database: STANDARD_DATABASES.value, name: prefix }
  const fields = route.kind === 'write' ? bodyFields(ctx, REQUEST_WORDS) : readFields(ctx, REQUEST_WORDS)
  return { database: keyScopeOf(fields, route).database, name: prefix }
}

/** With its first key, or its prefix. */
export function describeSlow(ctx: RequestContext, deps: AppDeps, route: Route, durationMs: number): SlowDetails {
  const operations = operationsOf(route, ctx.state.input)
  const first = operations.find(({ key, prefix }) => key ?? prefix?.length)
  const place = first && placeOf(ctx, route, first)
  const subject = place && subjectOf(place.database, place.name)
  // A request for a prefix works until it has its answer. All others are brief, and can only have waited.
  const runningMs = operations.some(({ prefix }) => prefix !== undefined) ? durationMs : 0
  const address = clientAddressOf(ctx, deps.trustedProxies)
  // The console and the list of queues read all keys, which would hide the slow requests of the application.
  const isUnlisted = ctx.state.session !== null || route === COLLECTIONS
  return { ...subject, fullName: route.name, isRoute: true, runningMs, address, clientName: '', isUnlisted }
}
