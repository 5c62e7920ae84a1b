// Runs several operations in one request: independently (batch), or all or none (txn).
import type { InputOfVariant, OutputOf, Variants } from '../contract/route.ts'
import { wireNameOf } from '../contract/shape.ts'
import type { ValueOf } from '../contract/shape.ts'
import { TRANSACTIONS } from '../contract/transaction-routes.ts'
import type { COMPARISONS, OPERATIONS, OPERATION_RESULT } from '../contract/transaction-routes.ts'
import { isTooLargeForProxy } from './errors.ts'
import type { CallOptions } from './options.ts'
import { Resource } from './transport/http.ts'
import { integerText } from './values.ts'

/** Their `value` is a 64-bit integer. */
const NUMERIC = ['bump', 'less', 'greater'] as const

type WithNumbers<Of> = Of extends { readonly op: (typeof NUMERIC)[number] }
  ? Omit<Of, 'value'> & { readonly value: bigint | number | string }
  : Of

/** One operation: `op`, and the parameters of the method with that name. See "Operations" in docs/reference/API-REFERENCE.md. */
export type Operation = WithNumbers<InputOfVariant<typeof OPERATIONS>>

/**
 * A condition of a txn. `then` runs only if all of them are true. `less` and `greater` compare the key's integer with `value`. A missing key
 * counts as 0. NOT_AN_INTEGER.
 */
export type Comparison = WithNumbers<InputOfVariant<typeof COMPARISONS>>

export type OperationResult = ValueOf<typeof OPERATION_RESULT>

/** `succeeded` is true if all comparisons were true and `then` was run, and false if `else` was run. */
export type TxnOutcome = OutputOf<typeof TRANSACTIONS.txn>

export class Transactions extends Resource {
  /** Runs operations in order in a single commit. If one fails, the others still take effect. */
  async batch(operations: readonly Operation[], options: CallOptions = {}): Promise<readonly OperationResult[]> {
    return (await this.http.ask(TRANSACTIONS.batch, { operations: wireOf<typeof OPERATIONS>(operations) }, options))
      .results
  }

  /**
   * Evaluates the comparisons, then runs one of the two lists atomically. If an operation fails, nothing is changed, and the call rejects
   * with the error code of that operation.
   */
  async txn(
    lists: {
      readonly compare?: readonly Comparison[]
      readonly then?: readonly Operation[]
      readonly else?: readonly Operation[]
    },
    options: CallOptions = {},
  ): Promise<TxnOutcome> {
    const { compare, then, else: otherwise } = lists
    const input = {
      ...lists,
      compare: compare && wireOf<typeof COMPARISONS>(compare),
      then: then && wireOf<typeof OPERATIONS>(then),
      else: otherwise && wireOf<typeof OPERATIONS>(otherwise),
    }
    return this.http.ask(TRANSACTIONS.txn, input, options)
  }
}

/** Renames the fields of operations or comparisons for the API, and writes their integers as text. Event data stays unchanged. */
function wireOf<Table extends Variants>(
  operations: readonly (Comparison | Operation)[],
): readonly InputOfVariant<Table>[] {
  return operations.map((operation) => {
    const members = Object.entries(operation).map(([name, value]) => [wireNameOf(name), value] as const)
    const wire = Object.fromEntries(members)
    const { keep_ttl: keepTtl, value } = wire as Readonly<Record<string, unknown>>
    const isNumber = typeof value === 'bigint' || typeof value === 'number'
    if (isNumber && NUMERIC.some((op) => op === operation.op)) wire['value'] = integerText(value)
    // Nodes of the previous release have a floor by default, and do not know `keep_ttl`.
    if (operation.op === 'bump') wire['min'] ??= null
    if (keepTtl === false) delete wire['keep_ttl']
    return wire as InputOfVariant<Table>
  })
}

/** @internal For operations that do not have to be in one request. */
export async function batchInParts(
  transactions: Transactions,
  operations: readonly Operation[],
  options: CallOptions = {},
): Promise<readonly OperationResult[]> {
  try {
    return await transactions.batch(operations, options)
  } catch (error) {
    if (!isTooLargeForProxy(error) || operations.length < 2) throw error
    const middle = operations.length >> 1
    const results = await batchInParts(transactions, operations.slice(0, middle), options)
    return [...results, ...(await batchInParts(transactions, operations.slice(middle), options))]
  }
}
