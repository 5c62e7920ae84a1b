// Explains why a token stopped working during a request. The services throw a general 401, and this adds the reason.
import { InsiError } from '../../base/errors.ts'
import { endOfAccount } from '../requests/caller.ts'
import type { Caller } from '../requests/caller.ts'
import { refusedAccount } from './service-accounts.ts'
import { refusedToken } from './signed-tokens.ts'

/** Only changes a 401 that has no reason yet, and only for a token. */
export function withEndOfToken<Thrown>(error: Thrown, caller: Caller | null): Thrown | InsiError {
  const isBare = error instanceof InsiError && error.code === 'AUTHENTICATION_FAILED' && !('reason' in error.details)
  if (!isBare || caller?.tokenId === undefined) return error
  const { account } = caller
  if (account !== undefined) return refusedAccount(account.name, endOfAccount(account))
  return refusedToken('The token has expired, or the API key that signed it was deleted')
}
