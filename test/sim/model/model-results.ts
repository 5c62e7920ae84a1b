// The results that the model remembers for the requests of one tenant. No run has so many that some would be dropped to make room.
import type { CommandResult, OnceCommand, ReceiptCommand } from '../../../src/state/commands/commands.ts'
import { rejection } from './model-operations.ts'
import { byText } from './model-tenant.ts'

const WINDOW_MS = 120_000
const AHEAD_MS_MAX = 60_000
const FORGOTTEN_PER_REQUEST = 4

export interface ModelResult {
  readonly fingerprint: string
  readonly result: CommandResult
}

export class ModelResults {
  /** By idempotency key in hexadecimal digits, which begin with its creation time. */
  readonly all = new Map<string, ModelResult>()
  /** The creation time of the newest key whose result is gone because the data of the tenant was replaced. */
  #forgottenThroughMs = 0

  /** Applies a request unless it was applied before. */
  once(command: OnceCommand, timeMs: number, apply: () => CommandResult): CommandResult {
    const key = Buffer.from(command.idempotencyKey).toString('hex')
    const fingerprint = Buffer.from(command.fingerprint).toString('hex')
    const known = this.all.get(key)
    if (known !== undefined) {
      if (known.fingerprint !== fingerprint) return rejection('IDEMPOTENCY_KEY_REUSED')
      const { result } = known
      return !result.ok && result.code === 'IDEMPOTENCY_KEY_EXPIRED' ? { ...result, details: { applied: 1 } } : result
    }
    const refusal = this.#refusalOf(key, timeMs)
    if (refusal !== null) return refusal
    const result = apply()
    if (!result.ok && result.details?.['locked'] === 1) return result
    this.all.set(key, { fingerprint, result: withoutRecords(result) })
    this.forget(timeMs, FORGOTTEN_PER_REQUEST)
    return result
  }

  #refusalOf(key: string, timeMs: number): CommandResult | null {
    if (createdAtMsOf(key) > timeMs + AHEAD_MS_MAX) return rejection('IDEMPOTENCY_KEY_TOO_NEW')
    const isForgotten = createdAtMsOf(key) <= this.#forgottenThroughMs
    return isForgotten || isOver(key, timeMs) ? rejection('IDEMPOTENCY_KEY_EXPIRED') : null
  }

  receipt({ fingerprint, key: id, sequence, value }: ReceiptCommand, revision: number, timeMs = 0): CommandResult {
    const key = Buffer.from(id).toString('hex')
    const known = this.all.get(key)?.result
    if (fingerprint !== undefined) {
      const refusal = known === undefined ? this.#refusalOf(key, timeMs) : rejection('KEY_EXISTS')
      if (refusal !== null) return refusal
      const result: CommandResult =
        value.length > 0 ? { ok: true, revision, value: Buffer.from(value) } : rejection('IDEMPOTENCY_KEY_EXPIRED')
      this.all.set(key, { fingerprint: Buffer.from(fingerprint).toString('hex'), result })
      return { ok: true, revision }
    }
    if (known !== undefined && !(known.ok && (known.epoch ?? 0) < sequence)) return rejection('KEY_EXISTS')
    const result = { ok: true, revision, value: Buffer.from(value), epoch: sequence } as const
    this.all.set(key, { fingerprint: '0'.repeat(32), result })
    return { ok: true, revision }
  }

  /** Runs a command with `count` receipts, which are only kept if it succeeds. */
  withReceipts(count: number, timeMs: number, apply: () => CommandResult): CommandResult {
    const before = [...this.all]
    const result = apply()
    if (!result.ok) {
      this.all.clear()
      for (const [key, one] of before) this.all.set(key, one)
    }
    this.forget(timeMs, count * FORGOTTEN_PER_REQUEST)
    return result
  }

  /** Rejects the requests that may have been applied to `replaced`, except those from more than a second in the future. */
  forgetAllOf(replaced: ModelResults, timeMs: number): void {
    const times = [...replaced.all.keys()].map(createdAtMsOf).filter((createdAtMs) => createdAtMs <= timeMs + 1_000)
    this.#forgottenThroughMs = Math.max(replaced.#forgottenThroughMs, ...times)
  }

  /** Returns how many results it has removed, and how many there were to remove. */
  forget(timeMs: number, countMax: number): readonly [removed: number, old: number] {
    const old = [...this.all.keys()].filter((key) => isOver(key, timeMs)).toSorted(byText)
    const removed = old.slice(0, countMax)
    for (const key of removed) this.all.delete(key)
    return [removed.length, old.length]
  }

  /** Removes the oldest results, even if they have not expired. Returns how many it has removed. */
  remove(countMax: number): number {
    const removed = [...this.all.keys()].toSorted(byText).slice(0, countMax)
    for (const key of removed) this.all.delete(key)
    return removed.length
  }
}

/** Results of kv.update are remembered without the record that was there before, and those of kv.bump without `isFloored`. */
export function withoutRecords(result: CommandResult): CommandResult {
  if (!result.ok) return result
  const { isFloored: _isFloored, record: _record, results, ...others } = result
  return { ...others, ...(results === undefined ? {} : { results: results.map(withoutRecords) }) }
}

function isOver(key: string, timeMs: number): boolean {
  return createdAtMsOf(key) + WINDOW_MS <= timeMs
}

function createdAtMsOf(key: string): number {
  return Number.parseInt(key.slice(0, 12), 16)
}
