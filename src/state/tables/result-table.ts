// The results that are remembered for idempotency keys: their size per tenant, when they expire, and how they are stored. See once.ts.
import { assert } from '../../base/assert.ts'
import { boolean, struct } from '../../base/binary-fields.ts'
import type { Field, ValueOf } from '../../base/binary-fields.ts'
import { IDEMPOTENCY_AHEAD_MS_MAX, IDEMPOTENCY_WINDOW_MS } from '../../contract/limits.ts'
import { PREFIXES, createdAtMsOfResult, resultMemoryKey, resultRange } from '../../storage/keyspace.ts'
import { FINGERPRINT_BYTES } from '../commands/command-codec.ts'
import type { CommandResult, RejectionCode, TenantId } from '../commands/commands.ts'
import {
  bytesOfSize,
  countedList,
  longBytes,
  pairOf,
  payloadOf,
  safeInteger,
  shortText,
  uint16,
  uint32,
  uint48,
  uint8,
} from '../commands/fixed-size-fields.ts'
import type { EntryWrites } from '../pending-writes.ts'
import type { ExpiryKeys } from './expiry-index.ts'
import { RowTable } from './row-table.ts'
import { WholeResults } from './whole-results.ts'

/** Total size of the results remembered for a tenant, including 128 bytes of overhead each. Enough for a million small ones. */
export const IDEMPOTENCY_RESULTS_BYTES_MAX = 128 * 1024 * 1024

/** Added to the size of each result's payload, to limit the number of small results. */
const RESULT_OVERHEAD_BYTES = 128
/** How far in the future a key's creation time can be while there are many results. */
const CROWDED_AHEAD_MS_MAX = 5_000

export const RESULT_EXPIRY: ExpiryKeys = {
  prefix: PREFIXES.result,
  rangeOf: resultRange,
  expiresAtMsOf: (key) => createdAtMsOfResult(key) + IDEMPOTENCY_WINDOW_MS,
}

const resultMemoryRow = struct({
  /** Total size of the remembered results. */
  sizeBytes: uint48,
  /** Results may have been forgotten if their keys were created at this time or earlier. */
  forgottenThroughMs: uint48,
})
type ResultMemoryRow = ValueOf<typeof resultMemoryRow>

export class ResultMemoryTable extends RowTable<ResultMemoryRow> {
  /** How much a tenant's results can take up before the oldest are forgotten. */
  tenantBytesMax = IDEMPOTENCY_RESULTS_BYTES_MAX
  readonly whole = new WholeResults()

  constructor() {
    super(resultMemoryKey, resultMemoryRow)
  }

  /** Removes the row of a deleted tenant. Its results must have been removed. */
  override remove(tx: EntryWrites, tenantId: TenantId): void {
    assert(this.get(tenantId).sizeBytes === 0, 'a deleted entity has no remembered results')
    super.remove(tx, tenantId)
  }
}

export function sizeOfResult(payload: Buffer): number {
  return RESULT_OVERHEAD_BYTES + payload.length
}

/** Why a request with an unknown key is rejected at `timeMs` because of the key's creation time. Undefined if it can be applied. */
export function refusalOfNewKey(
  key: Buffer,
  timeMs: number,
  { forgottenThroughMs, sizeBytes }: ResultMemoryRow,
  tenantBytesMax: number,
): 'IDEMPOTENCY_KEY_EXPIRED' | 'IDEMPOTENCY_KEY_TOO_NEW' | undefined {
  const createdAtMs = createdAtMsOfResult(key)
  if (createdAtMs > timeMs + IDEMPOTENCY_AHEAD_MS_MAX) return 'IDEMPOTENCY_KEY_TOO_NEW'
  // The oldest results are forgotten first. If results from the future used up the space, current keys would count as forgotten.
  const isCrowded = sizeBytes > tenantBytesMax / 2
  if (isCrowded && createdAtMs > timeMs + CROWDED_AHEAD_MS_MAX) return 'IDEMPOTENCY_KEY_TOO_NEW'
  const isOld = createdAtMs + IDEMPOTENCY_WINDOW_MS <= timeMs || createdAtMs <= forgottenThroughMs
  return isOld ? 'IDEMPOTENCY_KEY_EXPIRED' : undefined
}

// The binary format of a remembered result. Lists every field explicitly, because replicas on different releases must write the same bytes.
//
//   result     accepted u8 | members u8 (one bit for each optional member, in the order of MEMBER_FIELDS) | revision u48 | the members
//   rejection  accepted u8 | code text | hasDetails u8 | details

type Accepted = Extract<CommandResult, { readonly ok: true }>
type Rejected = Extract<CommandResult, { readonly ok: false }>

const result: Field<CommandResult> = {
  write: (writer, one) => {
    boolean.write(writer, one.ok)
    if (one.ok) accepted.write(writer, one)
    else rejected.write(writer, one)
  },
  read: (reader) => (reader.flag() ? accepted.read(reader) : rejected.read(reader)),
}

/** The optional members. Existing positions must not change. */
const MEMBER_FIELDS = {
  value: longBytes,
  entityId: uint32,
  removedCount: uint48,
  done: boolean,
  eventId: safeInteger,
  epoch: uint48,
  succeeded: boolean,
  results: countedList(uint16, result),
} satisfies Record<Exclude<keyof Accepted, 'ok' | 'revision' | 'record' | 'isFloored'>, unknown>
const MEMBERS = Object.entries(MEMBER_FIELDS).map(([name, field], at) => {
  return { name: name as keyof Accepted, field: field as Field<unknown>, bit: 1 << at }
})

const accepted: Field<Accepted> = {
  write: (writer, one) => {
    const present = MEMBERS.filter(({ name }) => one[name] !== undefined)
    writer.uint8(present.reduce((bits, { bit }) => bits | bit, 0)).uint48(one.revision)
    for (const { field, name } of present) field.write(writer, one[name])
  },
  read: (reader) => {
    const bits = reader.uint8()
    const revision = reader.uint48()
    const present = MEMBERS.filter(({ bit }) => (bits & bit) !== 0)
    return { ok: true, revision, ...Object.fromEntries(present.map(({ field, name }) => [name, field.read(reader)])) }
  },
}

const detailList = countedList(uint8, pairOf(shortText, safeInteger))

const rejected: Field<Rejected> = {
  write: (writer, { code, details }) => {
    writer.text(code).uint8(Number(details !== undefined))
    if (details === undefined) return
    detailList.write(
      writer,
      Object.entries(details).sort(([one], [other]) => (one < other ? -1 : 1)),
    )
  },
  read: (reader) => {
    const code = reader.text() as RejectionCode
    return reader.flag()
      ? { ok: false, code, details: Object.fromEntries(detailList.read(reader)) }
      : { ok: false, code }
  },
}

export { result as rememberedResult }

const remembered = struct({ fingerprint: bytesOfSize(FINGERPRINT_BYTES), result })
export type RememberedResult = ValueOf<typeof remembered>
export const rememberedPayload = payloadOf('a remembered result', remembered)
