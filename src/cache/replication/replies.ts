// Lets a primary answer a write that is sent again, without applying it twice. The results of each batch travel with its records, so
// a new primary can look up a write and its result in the recent batches.
import { bytes, list, nullable, struct, uint } from '../../base/binary-fields.ts'
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import type { CacheBatch } from '../../peers/service-messages.ts'
import type { CommandResult } from '../../state/commands/commands.ts'
import { rememberedResult } from '../../state/tables/result-table.ts'
import { REPLIES_PREFIX } from '../../storage/keyspace.ts'

/** For the results of a batch together. For those that do not fit, it only says that the write was applied. */
const RESULTS_BYTES_MAX = 256 * 1024
const EXPECTED_BYTES = 64

/** Identifies a write. Each process of a node has its own `senderId`. */
export interface WriteName {
  readonly senderId: number
  readonly sequence: number
}

const textOf = ({ senderId, sequence }: WriteName): string => `${senderId} ${sequence}`

const foundRecord = nullable(struct({ sizeBytes: uint, expiresAtMs: uint, value: nullable(bytes) }))
const replies = list(struct({ senderId: uint, sequence: uint, result: nullable(bytes) }))

/** The result, followed by the records that it and its operations have found. */
export function encodeResult(result: CommandResult): Buffer {
  const writer = new ByteWriter(EXPECTED_BYTES)
  rememberedResult.write(writer, result)
  for (const one of partsOf(result)) {
    const record = one.ok ? one.record : undefined
    foundRecord.write(writer, record === undefined ? null : { ...record, value: record.value ?? null })
  }
  return writer.finish()
}

export function decodeResult(data: Uint8Array): CommandResult {
  const reader = new ByteReader(data)
  const result = rememberedResult.read(reader)
  for (const one of partsOf(result)) {
    const found = foundRecord.read(reader)
    if (found === null) continue
    const { value, ...record } = found
    Object.assign(one, { record: value === null ? record : { ...record, value: Buffer.from(value) } })
  }
  return result
}

const partsOf = (result: CommandResult): CommandResult[] => [result, ...((result.ok && result.results) || [])]

/** The replies are the key of a deletion. No such key exists, so applying the record changes nothing. */
export function recordOfReplies(all: readonly (readonly [WriteName, CommandResult])[]): CacheBatch['records'][number] {
  const writer = new ByteWriter(EXPECTED_BYTES * all.length).uint8(REPLIES_PREFIX)
  let leftBytes = RESULTS_BYTES_MAX
  const replyOf = ([{ senderId, sequence }, result]: (typeof all)[number]) => {
    const encoded = encodeResult(result)
    if (encoded.length > leftBytes) return { senderId, sequence, result: null }
    leftBytes -= encoded.length
    return { senderId, sequence, result: encoded }
  }
  replies.write(writer, all.map(replyOf))
  return { key: writer.finish(), value: null, revision: 0 }
}

/** The replies of each batch that has been searched. */
const repliesByBatch = new WeakMap<CacheBatch, ReadonlyMap<string, Uint8Array | null>>()

/**
 * The result of a write that can only have been applied after `afterIndex`. Undefined if it has certainly not been applied. `batches` are
 * the newest ones, without a gap.
 */
export function findReply(
  batches: readonly CacheBatch[],
  name: WriteName,
  afterIndex: number,
): CommandResult | 'forgotten' | undefined {
  // The sender means another cache, which has been lost.
  if (afterIndex > (batches.at(-1)?.through.index ?? 0)) return 'forgotten'
  for (const batch of batches.toReversed()) {
    if (batch.through.index <= afterIndex) return undefined
    const found = repliesIn(batch).get(textOf(name))
    if (found !== undefined) return found === null ? 'forgotten' : decodeResult(found)
  }
  return 'forgotten'
}

function repliesIn(batch: CacheBatch): ReadonlyMap<string, Uint8Array | null> {
  let known = repliesByBatch.get(batch)
  if (known === undefined) {
    const key = batch.records.at(-1)?.key
    const all = key?.[0] === REPLIES_PREFIX ? replies.read(new ByteReader(key.subarray(1))) : []
    repliesByBatch.set(batch, (known = new Map(all.map((one) => [textOf(one), one.result]))))
  }
  return known
}
