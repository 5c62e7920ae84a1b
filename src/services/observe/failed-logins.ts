// Logs the failed logins of HTTP and Redis clients. A line has the kind of secret and the ID of its API key, but no text from the client.
import { LineBudget } from '../../base/log.ts'
import { Repeats } from '../../base/repeats.ts'
import { ROOT_KEY } from '../../contract/key-shapes.ts'
import { FAILURE_LINES_PER_SECOND_MAX, SIGNED_TOKEN_CHARS_MAX } from '../../contract/limits.ts'
import { CONSOLE_API_KEY } from '../../contract/route.ts'
import { isAccountToken } from '../authorization/service-accounts.ts'
import { claimedSignerOf } from '../authorization/signed-tokens.ts'
import type { TokenSecret } from '../authorization/token-secret.ts'
import { keyIdOf, parseToken } from '../authorization/tokens.ts'
import type { Parts } from '../core/parts.ts'
import { withShortIds } from './audit.ts'

const LINE_INTERVAL_MS = 60_000

export function failedLoginLog({ clock, log }: Parts<'clock' | 'log'>, secret: TokenSecret) {
  const repeats = new Repeats(LINE_INTERVAL_MS)
  // Strangers cannot send a key that the cluster has issued, so they cannot hide an application that has an old one.
  const issuedLines = new LineBudget(FAILURE_LINES_PER_SECOND_MAX)
  const otherLines = new LineBudget(FAILURE_LINES_PER_SECOND_MAX)
  /** `text` is empty if the client has sent no secret. Redis clients have no `route`. */
  return (text: string, address: string, route = 'redis'): void => {
    const key = parseToken(text)
    const named = key ?? claimedSignerOf(text)
    const sent = key ? 'key' : named ? 'token' : kindOf(text)
    const isIssued = key !== undefined && secret.isGenuine(text, key)
    const id = [address, route === 'redis', isIssued ? key.keyUuid : sent].join()
    const counts = repeats.take(id, clock.monotonicMs(), isIssued ? issuedLines : otherLines)
    // Browsers, probes and redis-cli routinely try without a key.
    const level = text === '' ? 'info' : 'warn'
    if (counts !== null)
      log[level](withShortIds({ address, route, sent, keyId: named && keyIdOf(named), ...counts }), 'login failed')
  }
}

function kindOf(text: string): string {
  if (text === '') return 'nothing'
  if (text.split(':', 1)[0] === CONSOLE_API_KEY) return 'session'
  if (text.length <= SIGNED_TOKEN_CHARS_MAX && isAccountToken(text)) return 'account token'
  return ROOT_KEY.test(text) ? 'root key' : 'other'
}
