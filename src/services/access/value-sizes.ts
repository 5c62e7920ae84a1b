// Enforces `max_value_bytes` of rules. What an operation carries is checked here before it is sent. What depends on stored data is checked
// where the executor stores it (executor/size-guard.ts).
import { LimitError } from '../../base/errors.ts'
import type { GrantSpace } from '../../contract/grant.ts'
import { changedSizeBytes } from '../../state/apply/updated.ts'
import { nameOf } from '../../state/database-keys.ts'
import { mayQuote, subjectOf } from '../requests/caller.ts'
import type { StoreOperation } from '../requests/operation-commands.ts'
import { eventBytesMaxOf, mayWriteKeys, valueBytesMaxOf } from './grants.ts'
import type { Granted } from './grants.ts'

/** Under a lower limit, names can still be as long as a topic. */
const NAME_BYTES = 1024
/** Of the longest 64-bit integer. */
const COUNTER_BYTES = 20
/** What a reply can have besides one value. */
const REPLY_BYTES = 1024

export const hasSizeLimit = ({ grants }: Granted): boolean => grants.some(isLimited)
const isLimited = ({ rules }: Granted['grants'][number]): boolean =>
  rules.some(({ maxValueBytes }) => maxValueBytes !== undefined)

/**
 * How much of a command's reply is stored for retries. All callers of a tenant share that space, so a caller with a size limit also has one
 * for replies.
 */
export function storedReplyBytesMaxOf(caller: Granted): number {
  if (mayWriteKeys(caller, 'write') && !hasSizeLimit(caller)) return Infinity
  const highestOf = ({ rules }: Granted['grants'][number]): number =>
    Math.max(...rules.map(({ maxValueBytes = 0 }) => maxValueBytes))
  const limits = caller.grants.filter(isLimited).map(highestOf)
  return REPLY_BYTES + (limits.length === 0 ? 0 : Math.min(...limits))
}

/** What a caller may write to one key. Its methods throw VALUE_TOO_LARGE. */
export class SizeLimit {
  /** Infinite if the rules for this key have no limit. */
  readonly bytesMax: number
  readonly #caller: Granted
  readonly #key: Uint8Array

  constructor(caller: Granted, permission: 'append' | 'write', { key, space }: { key: Uint8Array; space: GrantSpace }) {
    this.bytesMax = valueBytesMaxOf(caller, permission, space, key)
    this.#caller = caller
    this.#key = key
  }

  requireValue(sizeBytes: number): void {
    if (sizeBytes > this.bytesMax) throw tooLarge(this.#caller, 'values and entries', this.bytesMax)
    this.requireName(nameOf(this.#key).length)
  }

  requireName(sizeBytes: number): void {
    const bytesMax = Math.max(NAME_BYTES, this.bytesMax)
    if (sizeBytes > bytesMax) throw tooLarge(this.#caller, 'names', bytesMax)
  }
}

/** Throws VALUE_TOO_LARGE. */
export function requireSize(caller: Granted, operation: StoreOperation): void {
  if (!hasSizeLimit(caller)) return
  if (operation.op === 'publish') {
    const bytesMax = eventBytesMaxOf(caller, operation.topic)
    if (operation.data.length > bytesMax) throw tooLarge(caller, 'events', bytesMax)
    return
  }
  const sizeBytes = writtenBytesOf(operation)
  if (sizeBytes !== null) new SizeLimit(caller, 'write', operation).requireValue(sizeBytes)
}

/** Whether requireSize() cannot know how large the result is. */
export const dependsOnStored = (operation: StoreOperation): boolean =>
  operation.op === 'copy' ||
  (operation.op === 'update' && 'value' in operation.change && operation.change.type !== 'set')

/** The least size of the resulting value. Null if the operation has none. */
function writtenBytesOf(operation: Exclude<StoreOperation, { readonly op: 'publish' }>): number | null {
  switch (operation.op) {
    case 'set':
    case 'setnx':
    case 'replace':
      return operation.value.length
    case 'cas':
      return operation.newValue.length
    case 'bump':
    case 'count':
      return COUNTER_BYTES
    case 'update':
      return 'value' in operation.change ? changedSizeBytes(operation.change, 0) : null
    case 'get':
    case 'delete':
    case 'expire':
    // The executor checks these.
    case 'copy':
    case 'put':
    case 'patch':
    case 'notice':
    case 'receipt':
      return null
  }
}

function tooLarge(caller: Granted, what: string, bytesMax: number): Error {
  const limit = mayQuote(String(bytesMax)) ? `up to ${bytesMax} bytes` : 'a smaller size'
  return new LimitError(
    'ruleValue',
    'VALUE_TOO_LARGE',
    `Value is too large. Because of "max_value_bytes", ${subjectOf(caller).replace('T', 't')} can only write ${what} of ${limit}`,
  )
}
