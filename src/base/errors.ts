// The class for all operational errors. contract/errors.ts defines the meaning, HTTP status and hint of each code.

/** Details of an error. They are shown to the caller, so they must never contain a secret. */
export type ErrorDetails = Readonly<Record<string, string | number>>

/** An operational error with a code from the catalog in contract/errors.ts. */
export class InsiError extends Error {
  override readonly name = 'InsiError'
  readonly code: string
  readonly details: ErrorDetails

  constructor(code: string, message: string, options: { details?: ErrorDetails; cause?: unknown } = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause })
    this.code = code
    this.details = options.details ?? {}
  }
}

/** An error for which the hint of its code would be bad advice. */
export class HintedError extends InsiError {
  readonly hint: string

  constructor(code: string, message: string, hint: string) {
    super(code, message)
    this.hint = hint
  }
}

/** @public services/monitoring/limit-list.ts adds the names, so that lower layers can use them without importing it. */
export interface LimitNames {
  /** A rate limit that allows no requests at all. The tenant's quotas say which one. */
  readonly zeroRate: unknown
}
export type LimitName = keyof LimitNames

/** An error whose code alone does not say which limit caused it. */
export class LimitError extends InsiError {
  readonly limit: LimitName | undefined

  constructor(limit: LimitName | undefined, code: string, message: string, details: ErrorDetails = {}) {
    super(code, message, { details })
    this.limit = limit
  }
}

export const limitNameOf = (error: unknown): LimitName | undefined =>
  error instanceof Error && 'limit' in error && typeof error.limit === 'string' ? (error.limit as LimitName) : undefined

/** The message of any thrown value, for logs. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

/** Converts any thrown value to an Error. */
export function asError(error: unknown): Error {
  return error instanceof Error ? error : new Error(messageOf(error))
}
