// The logging interface. Only the top level depends on a specific logging library.

/** From most to least verbose. */
export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const
export type LogLevel = (typeof LOG_LEVELS)[number]

/** Controls the minimum level of the lines that are written. */
export interface LogLevelControl {
  readonly level: LogLevel
  setLevel(level: LogLevel): void
}

export type LogFields = Readonly<Record<string, unknown>>

/**
 * A structured log. The fields come first, followed by a constant message that starts with a lowercase letter. Never log a token or secret.
 */
export interface Log {
  debug(fields: LogFields, message: string): void
  info(fields: LogFields, message: string): void
  warn(fields: LogFields, message: string): void
  error(fields: LogFields, message: string): void
  /** Returns a log that adds `fields` to each line. With `level`, it has that minimum level, whatever is configured. */
  child(fields: LogFields, level?: LogLevel): Log
}

/** A log whose level can be changed at runtime, including the level of all child logs. */
export interface AdjustableLog extends Log, LogLevelControl {}

/** Discards everything. */
export const silentLog: Log = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  child: () => silentLog,
}

const WINDOW_MS = 1_000

/** Limits how many lines of one kind are written per second, so that clients cannot fill the disk with them. */
export class LineBudget {
  readonly #linesMax: number
  #window = -1
  #left = 0
  #skippedCount = 0

  constructor(linesMax: number) {
    this.#linesMax = linesMax
  }

  /** Returns null if no line may be written now, otherwise the number of lines skipped since the last one. */
  take(nowMs: number): number | null {
    const window = Math.floor(nowMs / WINDOW_MS)
    if (window !== this.#window) {
      this.#window = window
      this.#left = this.#linesMax
    }
    if (this.#left === 0) {
      this.#skippedCount += 1
      return null
    }
    this.#left -= 1
    const skippedCount = this.#skippedCount
    this.#skippedCount = 0
    return skippedCount
  }
}
