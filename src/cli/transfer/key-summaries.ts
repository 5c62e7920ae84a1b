// Reduces the entries of a key to a few numbers, and says how a key differs from its copy.
import { hash } from 'node:crypto'
import { expiryOfRow } from './collection-parts.ts'
import type { Part, Row } from './collection-parts.ts'
import type { ImportedEntry } from './import-entry.ts'

/** Requests take time, so a key and its copy do not expire at the same moment. */
export const TTL_TOLERANCE_MS = 5_000
/** A scan can repeat members. This many of a collection are remembered, so that they count once. */
const REMEMBERED_ROWS_MAX = 100_000

export interface Summary {
  readonly digest: bigint
  readonly expiresMs: number
  /** Of the times at which its fields expire. */
  readonly timesDigest: bigint
  /** When the key or its last field expires. */
  readonly endMs: number
}

/** A key that is about to expire may be missing on either side. Undefined if there is no difference. */
export function differenceOf(
  original: Summary | undefined,
  copy: Summary | undefined,
  { mayGainTtl, nowMs }: { readonly mayGainTtl: boolean; readonly nowMs: number },
): string | undefined {
  const isLasting = (one?: Summary): boolean => (one?.endMs ?? 0) > nowMs + TTL_TOLERANCE_MS
  if (original === undefined) return isLasting(copy) ? 'only_in_insi' : undefined
  if (copy === undefined) return isLasting(original) ? 'missing_in_insi' : undefined
  if (copy.digest !== original.digest) return 'different_value'
  if (copy.timesDigest !== original.timesDigest) return 'different_ttl'
  if (original.expiresMs === Infinity && (mayGainTtl || copy.expiresMs === Infinity)) return undefined
  return Math.abs(copy.expiresMs - original.expiresMs) > TTL_TOLERANCE_MS ? 'different_ttl' : undefined
}

const digestOf = (data: string | Buffer): bigint => hash('sha256', data, 'buffer').readBigUInt64BE()

/**
 * Returns a function that takes entries in order, and returns the summary of a key with its last one. The digest of a collection is a
 * sum, because servers return members in different orders. It leaves out the fields that expire soon after `nowMs`.
 */
export function summarizer(nowMs: number): (entry: ImportedEntry) => Summary | undefined {
  let [sum, timesSum, lastMs, position, seen] = [0n, 0n, 0, 0, new Set<bigint>()]
  return ({ encoding, expiresMs = Infinity, file, part, value }) => {
    if (part === undefined) {
      if (file?.isLast === false) return undefined
      const digest = digestOf(file === undefined ? Buffer.from(value, encoding) : JSON.stringify(file.facts))
      return { digest, expiresMs, timesDigest: 0n, endMs: expiresMs }
    }
    if (part.number === 0) [sum, timesSum, lastMs, position, seen] = [0n, 0n, 0, 0, new Set()]
    for (const row of part.rows) {
      const atMs = expiryOfRow(part, row)
      lastMs = Math.max(lastMs, atMs)
      if (atMs <= nowMs + TTL_TOLERANCE_MS) continue
      const words = comparable(part, row, position++).map((word) => Buffer.from(word).toString('base64'))
      const digest = digestOf([part.type, part.section, ...words].join())
      if (seen.has(digest)) continue
      sum += digest
      if (atMs < Infinity) timesSum += digest * BigInt(atMs)
      if (seen.size < REMEMBERED_ROWS_MAX) seen.add(digest)
    }
    return part.isLast
      ? { digest: sum, expiresMs, timesDigest: timesSum, endMs: Math.min(expiresMs, lastMs) }
      : undefined
  }
}

/** Without what depends on the server: how it writes scores, times of delivery, and the counters of streams. */
function comparable({ section, type }: Part, row: Row, position: number): Row {
  if (type === 'list') return [String(position), ...row]
  if (type === 'hash') return row.slice(0, 2)
  if (type === 'zset') return row.with(1, String(Number(String(row[1]).replace('inf', 'Infinity'))))
  if (section === 'pending') return row.toSpliced(3, 1)
  return section === 'ids' ? row.slice(0, 1) : section === 'groups' ? row.slice(0, 2) : row
}
