// Words the refusal of a caller whose token was valid when its request began. The services only notice that its access has ended.
import { InsiError } from '../../base/errors.ts'
import { endOfAccount } from '../core/caller.ts'
import type { Caller } from '../core/caller.ts'
import { refusedAccount } from './service-accounts.ts'
import { refusedToken } from './signed-tokens.ts'

/** Returns other errors, those with a reason and those for API keys as they are. */
export function withEndOfToken<Thrown>(error: Thrown, caller: Caller | null): Thrown | InsiError {
  const isBare = error instanceof InsiError && error.code === 'AUTHENTICATION_FAILED' && !('reason' in error.details)
  if (!isBare || caller?.tokenId === undefined) return error
  const { account } = caller
  if (account !== undefined) return refusedAccount(account.name, endOfAccount(account))
  return refusedToken('The token has expired, or the API key that signed it was deleted')
}
