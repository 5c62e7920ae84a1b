// Error messages. Do not change them, because scripts search for them.
import { durationText } from '../base/time-text.ts'
import { InsiError, messageOf } from '../base/errors.ts'
import { ClientError } from '../client/errors.ts'
import { CommandFailure, UsageFailure } from './command.ts'
import { FlagFailure } from './flags.ts'

const CONFLICT_TEXT = 'operation failed due to a conflict (e.g., key exists for blob, setnx, or cas failed)'

/** Conflicts with the cluster's state or a key's type, not with another write. */
const OTHER_CONFLICTS: ReadonlySet<string> = new Set([
  'DATABASE_NOT_EMPTY',
  'QUORUM_AT_RISK',
  'CHANGE_PENDING',
  'MEMBER_EXISTS',
  'MEMBER_LEADS',
  'MEMBER_NOT_READY',
  'ENTITY_AMBIGUOUS',
  'ENTITY_EXISTS',
  'ENTITY_NOT_DECLARED',
  'CHOSEN_KEY_IN_USE',
  'KEY_NAME_TAKEN',
  'RESTORE_FAILED',
  'RESTORE_UNDER_WAY',
  'WRONG_TYPE',
])

const BLOB_CONFLICTS: ReadonlySet<string> = new Set(['BLOB_EXISTS', 'BLOB_JUST_DELETED'])

/** The text after `Error: `. */
export function errorText(error: unknown): string {
  if (!(error instanceof ClientError) || error.facts.status === undefined) return messageOf(error)
  const { status, isApiAnswer, quota, rateLimit, retryAfterMs } = error.facts
  const code: string = error.code
  switch (code) {
    case 'REDIRECT_REFUSED':
      return error.message
    case 'RATE_LIMITED':
      return `rate limited: ${error.message}. Try again in ${durationText(retryAfterMs ?? 0)}. (Limit: ${rateLimit?.limit ?? 0}, Burst: ${rateLimit?.burst ?? 0})`
    case 'DISK_LIMIT_EXCEEDED':
    case 'MEMORY_LIMIT_EXCEEDED':
    case 'EVENTS_LIMIT_EXCEEDED': {
      const resource = error.code.replace('_LIMIT_EXCEEDED', '').toLowerCase()
      return `${resource} limit exceeded: ${error.message}. Current: ${quota?.current ?? 0}, Limit: ${quota?.limit ?? 0}`
    }
    case 'SUBSCRIBER_LIMIT_EXCEEDED':
    case 'TOO_MANY_CONNECTIONS':
      return `subscriber limit exceeded: ${error.message}`
    case 'KEY_NOT_FOUND':
      return 'key not found'
    case 'API_KEY_NOT_FOUND':
      return 'api key not found'
  }
  // The server names the field of the request, but the user can only set the flag.
  const message = error.message
    .replace('Set key_encoding', 'Set --key-encoding')
    .replace('set the ID to', 'add --id')
    .replaceAll(/set `(as|into)` to/g, 'add --$1')
  if (OTHER_CONFLICTS.has(error.code)) return `${error.code} - ${message}`
  if (status === 409 || status === 412 || BLOB_CONFLICTS.has(error.code)) return CONFLICT_TEXT
  if (isApiAnswer === true) return `server error (status ${status}): ${error.code} - ${message}`
  return foreignText(error, status)
}

/** The error as one JSON object, for `-o json`. */
export function errorJson(error: unknown): Record<string, unknown> {
  const facts = error instanceof ClientError ? error.facts : {}
  const isMisuse = error instanceof UsageFailure || error instanceof FlagFailure
  const hasCode = isMisuse || error instanceof InsiError || error instanceof CommandFailure
  const [firstLine = ''] = error instanceof CommandFailure ? error.lines : [messageOf(error)]
  return {
    error_type: hasCode ? error.code : 'FAILED',
    message: firstLine.replace(/^Error: /, ''),
    hint: facts.hint,
    status: facts.status,
    request_id: facts.requestId,
    retry_after_ms: facts.retryAfterMs,
  }
}

// A response that did not come from Insi, but from a proxy or another program.
function foreignText(error: ClientError, status: number): string {
  const { method, url } = error.facts
  if (status === 400) return `server returned status 400 Bad Request: ${error.message}`
  if (status === 404) return `endpoint not found (404) at ${url}: ${error.message}`
  if (status >= 200 && status < 300) return error.message
  return `server returned status ${status} for ${method} ${url}: ${error.message}`
}
