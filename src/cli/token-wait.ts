// A stream does not end if its token is refused, because the token's file may get a better one.
import type { ClientError } from '../client/errors.ts'
import { isTokenFailure } from '../client/transport/api-key.ts'

/** What to tell the user. Undefined if the stream is offline for another reason. */
export const tokenWaitText = (reason: ClientError | undefined): string | undefined =>
  reason !== undefined && isTokenFailure(reason) ? `Waiting for a valid token: ${reason.message}` : undefined
