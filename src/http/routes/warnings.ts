// Warns about operations whose result may be a surprise. `place` is where the operation is in a list, such as `then[0]: `.
import type { GrantSpace } from '../../contract/grant.ts'
import { VALUES } from '../../contract/key-value-routes.ts'
import { ITERATE_LIMIT_MAX } from '../../contract/limits.ts'
import { warn } from '../answers.ts'
import type { RequestContext } from '../context.ts'
import { callerOf } from '../middleware/authenticate.ts'

export function warnOfFloor(
  ctx: RequestContext,
  min: bigint | false | null,
  sum: string,
  isFloored: boolean | undefined,
  place = '',
): void {
  if (isFloored === false || sum !== String(min)) return
  const verb = isFloored ? 'was' : 'may have been'
  warn(ctx, `${place}The result ${verb} raised to ${min}. To allow lower results, send "min": null.`)
}

export function warnOfLimit(ctx: RequestContext, limit: unknown): void {
  if (Number(limit) > ITERATE_LIMIT_MAX) warn(ctx, `"limit" was lowered to ${ITERATE_LIMIT_MAX}.`)
}

const DATABASE_NUMBER = /^(\d|1[0-5])$/

/** Each number names a database of values and one of the cache, and Redis clients see only one of them. `db` has not been validated. */
export function warnOfDatabase(ctx: RequestContext, space: GrantSpace | undefined, db: unknown): void {
  if (space !== 'value' && space !== 'cache') return
  if ((typeof db !== 'number' && typeof db !== 'string') || !DATABASE_NUMBER.test(String(db))) return
  const isCache = ctx.state.node.isCache(callerOf(ctx), Number(db))
  if (isCache === (space === 'cache')) return
  const [kind, verb] = isCache ? ['a cache', 'add'] : ['durable', 'leave out']
  const advice = `To share keys with them, ${verb} cache/ in the path, or "space": "cache" in an operation.`
  const text = `Database ${db} is ${kind} for Redis clients, so they do not see the keys that this request uses. ${advice}`
  // Programs take a `warning` from bump to mean that the result was raised.
  warn(ctx, text, { isInBody: ctx.state.endpoint?.route !== VALUES.bump })
}
