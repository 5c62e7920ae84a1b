// A tenant's value store.
import { VALUES } from '../contract/key-value-routes.ts'
import { ClientError, requireArgument } from './errors.ts'
import { KeyValueStore, changedScope, requireKey } from './key-values.ts'
import type { KeyScope } from './key-values.ts'
import { checked } from './options.ts'
import type { CallOptions } from './options.ts'
import type { HttpClient } from './transport/http.ts'

type BumpOptions = CallOptions & {
  floor?: bigint | number | null
  /** The TTL if this creates the key. An existing key keeps its expiration. */
  ttlMs?: number | undefined
}

const INTEGER = /^[+-]?\d+$/

export class Values extends KeyValueStore {
  constructor(http: HttpClient, scope?: KeyScope) {
    super(http, VALUES, scope)
  }

  override in(scope: KeyScope): Values {
    return new Values(this.http, changedScope(this.scope, scope))
  }

  /**
   * Adds `by` (1 by default) to a 64-bit integer and returns the result, which is a bigint if `by` is one, or if it is not safe as a number.
   * A missing key counts as 0. The result can be negative, unless you set a lower bound in `floor`. NOT_AN_INTEGER,
   * INTEGER_OVERFLOW.
   */
  async bump(key: string, by?: number | string, options?: BumpOptions): Promise<number>
  async bump(key: string, by: bigint, options?: BumpOptions): Promise<bigint>
  async bump(key: string, by: bigint | number | string, options?: BumpOptions): Promise<bigint | number>
  async bump(key: string, by: bigint | number | string = 1, options: BumpOptions = {}): Promise<bigint | number> {
    requireKey(key)
    const { floor, ttlMs, ...others } = checked(options, 'floor', 'ttlMs')
    const value = integerText(by)
    const min = wireFloor(floor ?? null)
    const { data } = await this.http.ask(VALUES.bump, { ...this.scope, key, value, min, ttlMs }, others)
    if (!INTEGER.test(data)) {
      throw new ClientError('UNEXPECTED_ANSWER', 'the response does not match the API: not an integer')
    }
    return typeof by !== 'bigint' && Number.isSafeInteger(Number(data)) ? Number(data) : BigInt(data)
  }
}

/** @internal A number beyond 2^53 may already have been rounded, and its text has yet other digits. */
export function integerText(integer: bigint | number | string): string {
  const text = String(integer)
  requireArgument(INTEGER.test(text), `not an integer: ${text}`)
  requireArgument(typeof integer !== 'number' || Number.isSafeInteger(integer), `${text} is not exact. Use a bigint`)
  return text
}

// JSON numbers are exact only up to 2^53.
function wireFloor(floor: bigint | number | null): number | null {
  if (floor === null) return null
  const number = Number(floor)
  requireArgument(Number.isSafeInteger(number), 'floor is not an integer below 2^53')
  return number
}
