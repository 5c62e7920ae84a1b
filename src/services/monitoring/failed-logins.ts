// Logs the failed logins of HTTP and Redis clients. A line has the kind of secret, and the ID of its API key or its ServiceAccount. It has no
// text from the client that Kubernetes has not signed.
import type { ErrorDetails } from '../../base/errors.ts'
import { LineBudget } from '../../base/log.ts'
import { Repeats } from '../../base/repeats.ts'
import { ROOT_KEY } from '../../contract/key-shapes.ts'
import { FAILURE_LINES_PER_SECOND_MAX } from '../../contract/limits.ts'
import { CONSOLE_API_KEY } from '../../contract/route.ts'
import { isAccountToken } from '../access/service-accounts.ts'
import { claimedSignerOf } from '../access/signed-tokens.ts'
import type { TokenSecret } from '../access/token-secret.ts'
import { keyIdOf, parseToken } from '../access/tokens.ts'
import type { Parts } from '../parts.ts'
import { withShortIds } from './audit.ts'

const LINE_INTERVAL_MS = 60_000

export function failedLoginLog({ clock, log }: Parts<'clock' | 'log'>, secret: TokenSecret) {
  const repeats = new Repeats(LINE_INTERVAL_MS)
  // Strangers cannot send a key that the cluster has issued, so they cannot hide an application that has an old one.
  const issuedLines = new LineBudget(FAILURE_LINES_PER_SECOND_MAX)
  // Any pod has a token with a valid signature.
  const accountLines = new LineBudget(FAILURE_LINES_PER_SECOND_MAX)
  const otherLines = new LineBudget(FAILURE_LINES_PER_SECOND_MAX)
  /** `text` is empty if the client has sent no secret. `refusal` has the details of the error. Redis clients have no `route`. */
  return (text: string, address: string, refusal: ErrorDetails = {}, route = 'redis'): void => {
    const key = parseToken(text)
    const named = key ?? claimedSignerOf(text)
    const sent = key ? 'key' : named ? 'token' : kindOf(text)
    const isIssued = key !== undefined && secret.isGenuine(text, key)
    // The reasons for other tokens can quote their claims.
    const { account, reason }: ErrorDetails = sent === 'account token' ? refusal : {}
    const id = [address, route === 'redis', isIssued ? key.keyUuid : sent, account, reason].join()
    const lines = isIssued ? issuedLines : account === undefined ? otherLines : accountLines
    const counts = repeats.take(id, clock.monotonicMs(), lines)
    // Browsers, probes and redis-cli routinely try without a key.
    const level = text === '' ? 'info' : 'warn'
    if (counts !== null)
      log[level](
        withShortIds({ address, route, sent, keyId: named && keyIdOf(named), account, reason, ...counts }),
        'login failed',
      )
  }
}

function kindOf(text: string): string {
  if (text === '') return 'nothing'
  if (text.split(':', 1)[0] === CONSOLE_API_KEY) return 'session'
  if (isAccountToken(text)) return 'account token'
  return ROOT_KEY.test(text) ? 'root key' : 'other'
}
