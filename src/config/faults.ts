// Configuration errors. All errors are reported together, each with its location. They never contain secrets.
import { InsiError } from '../base/errors.ts'

/** Where a value was set. */
export type Location =
  | { readonly type: 'file'; readonly line: number; readonly column: number }
  | { readonly type: 'environment'; readonly variable: string }
  | { readonly type: 'flag'; readonly flag: string }

export interface Fault {
  /** Null if the option is missing. */
  readonly location: Location | null
  readonly message: string
  /** How to fix the error. Can span several lines. */
  readonly hint?: string
}

/** Contains all errors in a configuration. The message is meant to be printed unchanged. */
export class ConfigError extends InsiError {
  readonly path: string
  readonly faults: readonly Fault[]

  constructor(path: string, faults: readonly Fault[]) {
    super('CONFIG_INVALID', describeFaults(path, faults))
    this.path = path
    this.faults = faults
  }
}

function describeFaults(path: string, faults: readonly Fault[]): string {
  const sorted = [...faults].sort((left, right) => orderOf(left) - orderOf(right))
  const head = `failed to load configuration from ${path}`
  const [first] = sorted
  if (sorted.length === 1 && first !== undefined && first.location === null) {
    return `${head}: ${first.message}${indented(first.hint, '  ')}`
  }
  const lines = sorted.map(
    (fault) => `  ${describeLocation(path, fault.location)}: ${fault.message}${indented(fault.hint, '      ')}`,
  )
  return `${head}: ${sorted.length} ${sorted.length === 1 ? 'error' : 'errors'}\n${lines.join('\n')}`
}

function indented(hint: string | undefined, indent: string): string {
  return hint === undefined ? '' : `\n${hint.replaceAll(/^/gm, indent)}`
}

/** Sorts missing options first, then the file from top to bottom, then environment variables and flags. */
function orderOf(fault: Fault): number {
  if (fault.location === null) return 0
  return fault.location.type === 'file' ? fault.location.line + fault.location.column / 10_000 : Number.MAX_SAFE_INTEGER
}

function describeLocation(path: string, location: Location | null): string {
  if (location === null) return path
  if (location.type === 'environment') return `environment variable ${location.variable}`
  if (location.type === 'flag') return `flag ${location.flag}`
  return `${path}:${location.line}:${location.column}`
}
