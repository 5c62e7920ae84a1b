// The binary format of the commands kv.update, kv.copy, kv.put and kv.patch, after their key.
import { boolean, choice, nullable, struct, tagged } from '../../base/binary-fields.ts'
import type { ValueOf } from '../../base/binary-fields.ts'
import { countedList, longBytes, shortBytes, uint32, uint48, uint8 } from './fixed-size-fields.ts'

const nothing = struct({})

const condition = tagged({
  exists: nothing,
  missing: nothing,
  /** The record never expires. */
  permanent: nothing,
  temporary: nothing,
  /** The new expiration is later, or earlier, than the current one. Never is later than all others. */
  later: nothing,
  earlier: nothing,
  equal: struct({ value: longBytes }),
})
export type UpdateCondition = ValueOf<typeof condition>

const change = tagged({
  /** Keeps the value. Does not create a record. */
  none: nothing,
  set: struct({ value: longBytes }),
  delete: nothing,
  append: struct({ value: longBytes }),
  /** Overwrites the value from `offset` on. Missing bytes before it are 0. */
  splice: struct({ offset: uint32, value: longBytes }),
  /** Adds a decimal number. */
  add: struct({ value: shortBytes }),
})
export type UpdateChange = ValueOf<typeof change>

export const update = struct({
  conditions: countedList(uint8, condition),
  change,
  /** `at` and `after` are in milliseconds, and 0 means never. With `keep`, a new record never expires. */
  expiry: struct({ type: choice(['keep', 'at', 'after']), ms: uint48 }),
  /** Whether the result includes the value. */
  withValue: boolean,
  valueBytesMax: uint32,
})
export type Update = ValueOf<typeof update>

export const copy = struct({ target: shortBytes, isMove: boolean, isNew: boolean })
export type Copy = ValueOf<typeof copy>

export const put = struct({
  /** Null deletes the record. */
  value: nullable(longBytes),
  expiresAtMs: uint48,
  /** See RecordWrite. */
  isCollection: boolean,
  keepsPages: boolean,
  /** All changes of its command together need no more room, so quotas and full disks do not stop it. */
  isFree: boolean,
})
export type Put = ValueOf<typeof put>

export const patch = struct({
  /** Of the whole string, which cannot shrink. New bytes outside of the ranges are 0. */
  sizeBytes: uint32,
  ranges: countedList(uint32, struct({ offset: uint32, value: longBytes })),
  expiresAtMs: uint48,
  isFree: boolean,
})
export type Patch = ValueOf<typeof patch>
