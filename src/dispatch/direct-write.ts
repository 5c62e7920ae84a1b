// The path for writes that the state machine can apply without the executor.
import { InsiError } from '../base/errors.ts'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../base/peer-message-size.ts'
import { insiError } from '../contract/errors.ts'
import { OPERATIONS_BYTES_MAX } from '../contract/limits.ts'
import { isRead, mayCreateWithoutTtl, updateOf } from '../redis/commands/plan.ts'
import type { PlannedOperation, UpdateOperation } from '../redis/commands/plan.ts'
import { isWorkersWrite } from '../redis/commands/queue-libraries.ts'
import { dependsOnStored, hasSizeLimit } from '../services/access/value-sizes.ts'
import type { Caller } from '../services/requests/caller.ts'
import { isQuotaCode } from '../services/values/quota-margin.ts'
import type { Ran } from '../services/values/transactions.ts'
import { needsString } from '../state/apply/updated.ts'
import type { CommandResult, Compare } from '../state/commands/commands.ts'
import { answerWith, operationsOf } from './request.ts'
import type { DispatchContext, Request } from './request.ts'

const OPERATION_OVERHEAD_BYTES = 64
/** They reject a commit as a whole, but perhaps only because of one of its commands. */
const SIZE_CODES: ReadonlySet<string> = new Set(['BODY_TOO_LARGE', 'CACHE_FULL', 'DISK_FULL', 'TOO_MUCH_STORED_DATA'])

export const isSizeRefusal = (error: unknown): boolean => error instanceof InsiError && SIZE_CODES.has(error.code)

export const isDirect = (request: Request): boolean =>
  request.plan !== null && request.args.every(({ length }) => length <= PEER_VALUE_SIZE_BYTES_MAX)

/** Only a job reports which changes are the connection's own, reads a part of a string without the rest, or limits the size of a result. */
const needsJob = (
  { caller, connection: { tracker } }: DispatchContext,
  operations: readonly PlannedOperation[],
): boolean =>
  (tracker?.ownWrites !== undefined && operations.some(({ op }) => op !== 'publish')) ||
  (operations.length > 1 && operations.some((one) => 'rangeIn' in one)) ||
  (hasSizeLimit(caller) && operations.some(dependsOnStored))

const writerOf = ({ caller, connection: { ticket } }: DispatchContext): Caller => ({ ...caller, ticket })

/** Answers at least the first request. Resolves with false instead, and has changed nothing, if they have to run as jobs. */
export async function writeDirectly(context: DispatchContext, requests: readonly Request[]): Promise<boolean> {
  const { connection } = context
  const caller = writerOf(context)
  const { transactions } = connection.deps.services
  const operations = operationsOf(requests)
  if (needsJob(context, operations)) return false
  const [only] = operations
  const needsTtl = requests[0]?.context.standardTtlMs !== 0 && operations.some(mayCreateWithoutTtl)
  if (!needsTtl && only !== undefined && operations.length === 1) {
    const shared = transactions.shared.submit(caller, only)
    const results = shared === undefined ? (await transactions.run(caller, operations)).results : [await shared]
    // Only the executor can use the margin.
    if (results[0]?.ok === false && isQuotaCode(results[0].code) && 'key' in only && isWorkersWrite([only]))
      return false
    // The same goes for long strings.
    if (results[0]?.ok === false && results[0].code === 'VALUE_TOO_LARGE') return false
    answerWith(context, requests, results)
  } else if (!needsTtl && requests.every(isIndependent)) await writeEach(context, requests, operations)
  else {
    const outcome = await writeTogether(context, operations)
    if (outcome === null) return false
    answerWith(context, requests, outcome.results)
  }
  return true
}

/** Resolves with null, and has changed nothing, if any operation fails. Only the executor knows what Redis does with the others then. */
export async function writeTogether(
  context: DispatchContext,
  operations: readonly PlannedOperation[],
  compare: readonly Compare[] = [],
): Promise<Ran | null> {
  const { connection } = context
  const { config, services } = connection.deps
  if (needsJob(context, operations)) return null
  // An existing key would make it fail.
  const withoutSetnx = (one: PlannedOperation): PlannedOperation => {
    if (one.op !== 'setnx') return one
    const expiry = { type: 'after', ms: one.ttlMs ?? (one.space === 'cache' ? config.cache.standardTtlMs : 0) } as const
    const update = { conditions: [{ type: 'missing' }], change: { type: 'set', value: one.value }, expiry } as const
    return updateOf(one.key, { space: one.space, valueBytesMax: one.value.length }, update)
  }
  // Only a job can give these keys the standard TTL, so they have to exist, and no other operation may delete them.
  const updates = config.cache.standardTtlMs === 0 ? [] : (operations.filter(mayCreateWithoutTtl) as UpdateOperation[])
  const existing = updates.flatMap(({ key, space }): Compare[] =>
    space === 'cache' ? [{ type: 'exists', space, key }] : [],
  )
  if (existing.length > 0 && !operations.every((one) => mayCreateWithoutTtl(one) || isRead(one))) return null
  return services.transactions
    .run(writerOf(context), operations.map(withoutSetnx), { compare: [...compare, ...existing], isAtomic: true })
    .then((ran) => (ran.succeeded || existing.length === 0 ? ran : null))
    .catch((error: unknown) => {
      if (error instanceof InsiError && (error.details['operation'] !== undefined || isSizeRefusal(error))) return null
      throw error
    })
}

/** Whether no limit can reject a part of the command, or let a later command overtake it. */
function isIndependent({ context, plan, transaction }: Request, _at: number, all: readonly Request[]): boolean {
  if (transaction !== undefined) return false
  const operations = plan?.operations ?? []
  return operations.every((one) => {
    // The cache and the log each have their own limit for a commit.
    if (context.space === 'cache' && (one.op === 'publish') !== (all[0]?.command.access === 'publish')) return false
    if (one.op !== 'publish' && operations.length === 1 && isWorkersWrite([one])) return false
    return operations.length === 1 && (one.op !== 'update' || !needsString(one))
  })
}

/** A commit rejects its last operations if those before them have processed too much stored data. These run in the next one. */
async function writeEach(
  context: DispatchContext,
  requests: readonly Request[],
  operations: readonly PlannedOperation[],
): Promise<void> {
  const { transactions } = context.connection.deps.services
  let results: readonly CommandResult[] = []
  try {
    while (results.length < operations.length) {
      const next = await transactions.run(writerOf(context), nextCommit(operations, results.length))
      const last = next.results.findLastIndex((one) => one.ok || one.code !== 'TOO_MUCH_STORED_DATA')
      results = results.concat(next.results.slice(0, Math.max(0, last) + 1))
    }
  } catch (error) {
    throw answerWith(context, requests, results) > 0 ? insiError('OUTCOME_UNKNOWN') : error
  }
  answerWith(context, requests, results)
}

/** The operations from `start` on that share a commit. Only messages that grow as JSON need more. */
function nextCommit(operations: readonly PlannedOperation[], start: number): readonly PlannedOperation[] {
  let sizeBytes = 0
  return operations.slice(start).filter((one, at) => {
    sizeBytes += OPERATION_OVERHEAD_BYTES + (one.op === 'publish' ? one.topic.length + one.data.length : one.key.length)
    if (one.op === 'replace' || one.op === 'setnx') sizeBytes += one.value.length
    return at === 0 || sizeBytes <= OPERATIONS_BYTES_MAX
  })
}
