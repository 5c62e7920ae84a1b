// The routes that run several operations in one commit.
import { memberFinder } from '../../base/member-finder.ts'
import { encodeValue } from '../../contract/encoded-value.ts'
import { ERRORS, insiError } from '../../contract/errors.ts'
import { REVISION_HEADER } from '../../contract/route.ts'
import type { ValueOf } from '../../contract/shape.ts'
import { TRANSACTIONS } from '../../contract/transaction-routes.ts'
import type { OPERATION_RESULT } from '../../contract/transaction-routes.ts'
import { workKindOf } from '../../services/admission/work.ts'
import type { ParsedOperation } from '../../services/requests/operation-commands.ts'
import { rejectionText } from '../../services/values/key-values.ts'
import type { CommandResult, Space } from '../../state/commands/commands.ts'
import { databaseOfKey } from '../../state/database-keys.ts'
import type { Handlers, HttpDeps, RequestContext } from '../context.ts'
import { admitOperations } from '../middleware/admit.ts'
import { callerOf } from '../middleware/authenticate.ts'
import { payloadWords } from '../request-fields.ts'
import type { Fields } from '../request-fields.ts'
import { routeHandler } from '../route-handler.ts'
import { warnOfDatabase, warnOfFloor } from './warnings.ts'

const BATCH = payloadWords('batch')

export function transactionHandlers({ services }: HttpDeps): Handlers {
  const { transactions } = services
  return {
    ...routeHandler(
      TRANSACTIONS.batch,
      async ({ operations }, { caller, ctx, fields }) => {
        if (operations.length === 0) throw insiError('MISSING_FIELD', BATCH.missing('operations'))
        await admitOperations(
          ctx,
          workOf(
            [operations],
            [],
            operations.every(({ op }) => op === 'get'),
          ),
        )
        const results = await transactions.batch(caller, operations)
        warnOfAll(ctx, fields, 'operations', operations, results)
        const shown = results.map((result, at) => {
          const one = resultOf(result, operations[at])
          if (result.ok) return one
          const failure = { code: result.code, text: '' }
          if (ERRORS[result.code].fault === 'cluster') ctx.state.fault = 'cluster'
          services.refusals.note(caller, failure, TRANSACTIONS.batch.name)
          return { ...one, hint: services.refusals.explained(ERRORS[result.code].hint, caller, failure) }
        })
        return { results: shown }
      },
      BATCH,
    ),
    ...routeHandler(
      TRANSACTIONS.txn,
      async (request, { caller, ctx, fields, headers }) => {
        await admitOperations(ctx, workOf([request.then, request.else], request.compare, false))
        const { succeeded, revision, results } = await transactions.txn(caller, request)
        const branch = succeeded ? 'then' : 'else'
        warnOfDatabases(ctx, fields, 'compare', request.compare)
        warnOfAll(ctx, fields, branch, request[branch], results)
        headers.push(REVISION_HEADER.name, String(revision))
        return { succeeded, revision, results: results.map((result) => resultOf(result)) }
      },
      payloadWords('txn'),
    ),
  }
}

/** Only one of the `branches` runs. */
function workOf(branches: readonly (readonly ParsedOperation[])[], compares: readonly object[], isRead: boolean) {
  const publishCounts = branches.map((operations) => operations.filter(({ op }) => op === 'publish').length)
  const eventCount = Math.max(...publishCounts)
  // A txn can consist of comparisons.
  const dataCountMin = eventCount === 0 ? 1 : 0
  const dataCount = Math.max(dataCountMin, ...branches.map(({ length }, at) => length - (publishCounts[at] ?? 0)))
  const all = compares.concat(...branches)
  const usesCache = all.some((one) => 'space' in one && one.space === 'cache')
  return { dataCount, eventCount, operationCount: all.length, kind: workKindOf(usesCache ? 'cache' : 'value', isRead) }
}

function warnOfAll(
  ctx: RequestContext,
  fields: Fields,
  list: string,
  operations: readonly ParsedOperation[],
  results: readonly CommandResult[],
): void {
  warnOfDatabases(ctx, fields, list, operations)
  operations.forEach((one, at) => {
    const result = results[at]
    if (result?.ok !== true) return
    if (one.op === 'bump') warnOfFloor(ctx, one.min, String(result.value), result.isFloored, `${list}[${at}]: `)
  })
}

function warnOfDatabases(
  ctx: RequestContext,
  fields: Fields,
  list: string,
  operations: readonly { readonly op: string; readonly key?: Buffer; readonly space?: Space }[],
): void {
  const sent = fields.get(list) as readonly Record<string, unknown>[]
  operations.forEach(({ key, space }, at) => {
    if (key === undefined || space === undefined) return
    // This is faster than searching each operation for a field that few have.
    if (ctx.state.node.isCache(callerOf(ctx), databaseOfKey(space, key).number) === (space === 'cache')) return
    warnOfDatabase(ctx, space, memberFinder(sent[at] ?? {})('db'))
  })
}

function resultOf(result: CommandResult, operation?: ParsedOperation): ValueOf<typeof OPERATION_RESULT> {
  if (!result.ok) {
    const { current, limit } = result.details ?? {}
    const message = rejectionText(result.code, operation)
    return { ok: false, errorType: result.code, message, hint: ERRORS[result.code].hint, current, limit }
  }
  const { revision, value, eventId } = result
  const { text: data, encoding } = value === undefined ? {} : encodeValue(value)
  return { ok: true, revision, data, encoding, eventId }
}
