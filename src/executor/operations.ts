// Runs the operations of plans against an overlay, also on strings that are too long for the state machine.
import { expiryOf } from '../base/expiry.ts'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../base/peer-message-size.ts'
import { emptyState } from '../collections/collection.ts'
import type { CollectionState } from '../collections/collection.ts'
import { lengthOf, readLong, writeLong } from '../collections/long-string.ts'
import { StringDraft } from '../collections/string-draft.ts'
import type { Space } from '../contract/limits.ts'
import { isRead, mayCreateWithoutTtl } from '../redis/commands/plan.ts'
import type { PlannedOperation, UpdateOperation } from '../redis/commands/plan.ts'
import { NoRoom, checkValueSize } from '../redis/protocol/errors.ts'
import { bumped, changedSizeBytes, needsString, updated } from '../state/apply/updated.ts'
import { accepted, rejected } from '../state/commands/commands.ts'
import type { CommandResult } from '../state/commands/commands.ts'
import { eventsOfMove, eventsOfUpdate } from '../state/key-events.ts'
import { STRING_PIECE_BYTES, WHOLE_STRING_BYTES_MAX } from '../state/string-pieces.ts'
import type { Content } from './effects.ts'
import type { Place } from './formats.ts'
import { sizeOf } from './overlay.ts'
import type { Overlay } from './overlay.ts'

const NO_BYTES = Buffer.alloc(0)
const PREPARED_COUNT = 1_024
/** Commands can go through a string many times. Writing this much takes as long as looking at a member. */
const BYTES_PER_VISIT = 128
/** The same for reading it. */
const READ_BYTES_PER_VISIT = 512

/** Gives the results that the operations would have if they were stored now. */
export function runOperations(overlay: Overlay, operations: readonly PlannedOperation[]): CommandResult[] {
  let resultsBytes = 0
  return operations.map((operation, at) => {
    overlay.tidy(resultsBytes)
    if (operations.length > 1 && at % PREPARED_COUNT === 0)
      overlay.prepare(
        operations
          .slice(at, at + PREPARED_COUNT)
          .filter((one) => one.op !== 'publish')
          .filter((one) => one.op === 'update' || overlay.batch.batchLimits.isLarge),
      )
    if (operation.op === 'publish') {
      overlay.publish(operation)
      return accepted(0)
    }
    const result = change(overlay, operation)
    resultsBytes += (result.ok && result.record?.value?.length) || 0
    return result
  })
}

/** The bytes of a string. */
export function stringOf(overlay: Overlay, space: Space, content: Content, start?: number, end?: number): Buffer {
  const long = longOf(content)
  if (long === undefined) {
    const { draft, payload } = content
    const bytes = draft?.read(start, end) ?? (start === undefined ? payload : payload.subarray(start, end))
    if (draft !== undefined) overlay.countRead(bytes.length)
    overlay.onVisit(Math.floor(bytes.length / READ_BYTES_PER_VISIT))
    return bytes
  }
  overlay.countRead(Math.max(0, Math.min(end ?? Infinity, lengthOf(long)) - (start ?? 0)))
  return readLong(long, overlay.pagesOf(space), start, end)
}

export function storeString(overlay: Overlay, { key, space }: Place, payload: Buffer, expiresAtMs: number): void {
  overlay.notifyIfNew({ key, space })
  overlay.onVisit(Math.floor(payload.length / BYTES_PER_VISIT))
  if (payload.length <= PEER_VALUE_SIZE_BYTES_MAX) return overlay.store(space, key, { payload, expiresAtMs })
  // Only a large commit can store a long value.
  if (!overlay.batch.batchLimits.isLarge) throw new NoRoom()
  const collection = writeLong(emptyState('string'), overlay.pagesOf(space), 0, payload)
  overlay.store(space, key, { payload: NO_BYTES, expiresAtMs, collection })
}

export function stringBytesOf(content: Content): number {
  const long = longOf(content)
  return long === undefined ? sizeOf(content) : lengthOf(long)
}

const longOf = (content: Content | undefined): CollectionState | undefined =>
  content?.collection?.type === 'string' ? content.collection : undefined

function change(overlay: Overlay, operation: Exclude<PlannedOperation, { readonly op: 'publish' }>): CommandResult {
  const { cacheTtlMs, nowMs } = overlay.batch
  const { key, space } = operation
  const expiryAfter = (ttlMs: number | null): number => expiryOf(ttlMs ?? (space === 'cache' ? cacheTtlMs : 0), nowMs)
  // It does not depend on the record, so other writers cannot get in its way.
  const found = operation.op === 'replace' ? undefined : overlay.contentOf(space, key)
  if (found === 'lost' && needsValue(operation)) return rejected('VALUE_LOST')
  const current = found === 'lost' ? { payload: Buffer.alloc(0), expiresAtMs: 0 } : found
  if (operation.op === 'update' && isRead(operation)) overlay.noteRead(space, current !== undefined)
  switch (operation.op) {
    case 'setnx':
    case 'replace':
      if (current !== undefined) return rejected('KEY_EXISTS')
      storeString(overlay, operation, operation.value, expiryAfter(operation.ttlMs))
      overlay.notify(operation, 'set')
      if (expiryAfter(operation.ttlMs) !== 0) overlay.notify(operation, 'expire')
      return accepted(0)
    case 'count': {
      if (current?.collection !== undefined) return rejected(longOf(current) ? 'NOT_AN_INTEGER' : 'WRONG_TYPE')
      if (current?.draft !== undefined) return rejected('NOT_AN_INTEGER')
      const value = bumped(current?.payload, { delta: operation.delta, min: null, isStrict: true })
      if (typeof value === 'string') return rejected(value)
      storeString(overlay, operation, value, current?.expiresAtMs ?? expiryAfter(null))
      overlay.notify(operation, 'incrby')
      return accepted(0, { value })
    }
    case 'copy': {
      const { isMove, isNew } = operation
      const target = operation.target as Buffer
      if (current === undefined || (isNew && overlay.exists(space, target))) return accepted(0, { succeeded: false })
      if (key.equals(target)) return accepted(0, { succeeded: true })
      if (isMove) overlay.delete(space, key)
      overlay.store(space, target, current)
      const [fromEvent, toEvent] = eventsOfMove(space, key, target)
      overlay.notify({ space, key: target }, 'new')
      overlay.notify(operation, fromEvent)
      overlay.notify({ space, key: target }, toEvent)
      return accepted(0, { succeeded: true })
    }
    case 'update':
      if (current !== undefined || !mayCreateWithoutTtl(operation)) return update(overlay, operation, current)
      return update(overlay, { ...operation, expiry: { type: 'at', ms: expiryAfter(null) } }, current)
  }
}

function update(overlay: Overlay, operation: UpdateOperation, current: Content | undefined): CommandResult {
  const { change, key, space, withValue } = operation
  const [long, type = 'string'] = [longOf(current), current?.collection?.type]
  if (type !== 'string' && needsString(operation)) return rejected('WRONG_TYPE')
  const sizeBytes = long ? lengthOf(long) : sizeOf(current) + (current?.collection?.pagesBytes ?? 0)
  const notify = (next: object | null): void => {
    for (const event of operation.events ?? eventsOfUpdate(operation, next)) overlay.notify(operation, event)
  }
  const isPartial = change.type === 'append' || change.type === 'splice'
  if (isPartial) {
    checkValueSize(changedSizeBytes(change, sizeBytes), operation.valueBytesMax)
    // Before the string is built, which can be long.
    overlay.sizeGuard?.requireWhole(operation, changedSizeBytes(change, sizeBytes))
  }
  const written =
    current &&
    isPartial &&
    withPart(overlay, space, current, 'offset' in change ? change.offset : sizeBytes, change.value)
  if (current && written) {
    overlay.store(space, key, written)
    notify(current)
    return accepted(0, { succeeded: true, record: { sizeBytes, expiresAtMs: current.expiresAtMs } })
  }
  const seen =
    current && (long ?? current.draft) && needsString(operation)
      ? { ...current, payload: stringOf(overlay, space, current, ...(operation.rangeIn?.(sizeBytes) ?? [])) }
      : current
  const { next, succeeded } = updated(seen, operation, overlay.batch.nowMs)
  if (typeof next === 'string') return rejected(next)
  if (next === null && current) overlay.delete(space, key)
  else if (next && current && change.type === 'none')
    overlay.storeChecked(space, key, { ...current, expiresAtMs: next.expiresAtMs })
  else if (next) storeString(overlay, operation, next.value as Buffer, next.expiresAtMs)
  if (next || (next === null && current)) notify(next)
  if (seen === undefined) return accepted(0, { succeeded })
  const details = type === 'string' ? withValue && { value: seen.payload } : { type }
  return accepted(0, { succeeded, record: { sizeBytes, expiresAtMs: seen.expiresAtMs, ...details } })
}

/** Overwrites a string from `offset` on. Undefined if it is stored whole: it is short, most of it changes, or it becomes a long one. */
function withPart(
  overlay: Overlay,
  space: Space,
  content: Content,
  offset: number,
  value: Uint8Array,
): Content | undefined {
  const long = longOf(content)
  const rest = { payload: NO_BYTES, expiresAtMs: content.expiresAtMs }
  if (long !== undefined) return { ...rest, collection: writeLong(long, overlay.pagesOf(space), offset, value) }
  const sizeBytes = Math.max(sizeOf(content), offset + value.length)
  if (sizeBytes <= Math.max(WHOLE_STRING_BYTES_MAX, 2 * value.length) || sizeBytes > PEER_VALUE_SIZE_BYTES_MAX)
    return undefined
  overlay.onVisit(Math.floor((STRING_PIECE_BYTES + value.length) / BYTES_PER_VISIT))
  return { ...rest, draft: (content.draft ?? StringDraft.ofWhole(content.payload)).written(offset, value) }
}

/** The others also work on a value that is lost. */
const needsValue = (operation: PlannedOperation): boolean =>
  operation.op === 'update' ? needsString(operation) || operation.change.type === 'none' : operation.op !== 'setnx'
