// What the commands of one tenant have done on this node. It has no keys or values.

/** Scripts can make up kinds of errors. Further ones count as ERR. */
const ERROR_KINDS_MAX = 32

interface Calls {
  count: number
  durationMs: number
  /** Refused by a limit, or before they ran. They are not in `count`. */
  rejectedCount: number
  failedCount: number
}

/** Numbers that can be added up for all nodes, by their names in INFO. A name with a space is a part of a line. */
export type Figures = Readonly<Record<string, number>>

export class CommandStats {
  /** By the full name of the command. */
  readonly calls = new Map<string, Calls>()
  /** By the first word of the error. */
  readonly errors = new Map<string, number>()

  get size(): number {
    return this.calls.size + this.errors.size
  }

  countCall(fullName: string, result: 'ok' | 'failed' | 'rejected', durationMs: number): void {
    let calls = this.calls.get(fullName)
    if (calls === undefined)
      this.calls.set(fullName, (calls = { count: 0, durationMs: 0, rejectedCount: 0, failedCount: 0 }))
    if (result === 'failed') calls.failedCount += 1
    if (result === 'rejected') calls.rejectedCount += 1
    else {
      calls.count += 1
      calls.durationMs += durationMs
    }
  }

  figures(): Figures {
    const figures: Record<string, number> = {
      total_error_replies: this.errors.values().reduce((sum, count) => sum + count, 0),
    }
    for (const [name, { count, durationMs, failedCount, rejectedCount }] of this.calls) {
      const parts = {
        calls: count,
        usec: Math.round(durationMs * 1_000),
        rejected_calls: rejectedCount,
        failed_calls: failedCount,
      }
      for (const [part, value] of Object.entries(parts)) figures[`cmdstat_${name} ${part}`] = value
    }
    for (const [kind, count] of this.errors) figures[`errorstat_${kind} count`] = count
    return figures
  }

  countError(word: string): void {
    const kind = this.errors.has(word) || this.errors.size < ERROR_KINDS_MAX ? word : 'ERR'
    this.errors.set(kind, (this.errors.get(kind) ?? 0) + 1)
  }
}
