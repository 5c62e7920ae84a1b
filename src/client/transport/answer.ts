// Turns an HTTP response into its JSON or into a ClientError.
import type { ErrorCode } from '../../contract/errors.ts'
import { ClientError } from '../errors.ts'
import type { ClientErrorCode, ErrorFacts } from '../errors.ts'
import type { Answer } from './transport.ts'

const RETRY_AFTER_MS_DEFAULT = 1_000
const PAGE_CHARS_MAX = 8_192
const REASON_CHARS_MAX = 200

/** If a proxy responds with this status or higher, the server may still have received the request. */
const PROXY_ERROR_STATUS_MIN = 500

const QUOTA_HEADERS = [
  ['DISK_LIMIT_EXCEEDED', 'x-current-disk-usage', 'x-disk-usage-limit'],
  ['MEMORY_LIMIT_EXCEEDED', 'x-current-memory-usage', 'x-memory-usage-limit'],
  ['EVENTS_LIMIT_EXCEEDED', 'x-current-events', 'x-events-limit'],
] as const

/** The request, for error messages. */
export interface AskedFor {
  readonly method: string
  readonly url: URL
  readonly isRead: boolean
}

/** Origin and path. The query is left out because it contains the caller's data. */
export function printableUrl(url: URL): string {
  return url.origin + url.pathname
}

/** Parses the JSON of a 2xx response. Returns undefined for an empty body. Throws UNEXPECTED_ANSWER for anything else. */
export function parseSuccess(answer: Answer, asked: AskedFor): unknown {
  if (answer.text.length === 0) return undefined
  try {
    return JSON.parse(answer.text) as unknown
  } catch (error) {
    throw new ClientError(
      'UNEXPECTED_ANSWER',
      `the response from ${printableUrl(asked.url)} is not JSON: the address may belong to another program`,
      { ...factsOf(answer, asked), isApiAnswer: false },
      error,
    )
  }
}

/** Creates the error for an unsuccessful response. */
export function errorOfAnswer(answer: Answer, asked: AskedFor): ClientError {
  const body = parseObject(answer.text)
  const message = textMember(body, 'message') ?? foreignMessage(answer)
  const quota = quotaOf(answer)
  const named = textMember(body, 'error_type')
  const isApiAnswer = named !== undefined
  // Later releases may return new codes.
  const code = isApiAnswer ? (named as ErrorCode) : codeOfStatus(answer.status, asked, quota?.code)
  const hint = textMember(body, 'hint')
  const requestId = textMember(body, 'request_id')
  return new ClientError(code, message, {
    ...factsOf(answer, asked),
    isApiAnswer,
    ...(hint === undefined ? {} : { hint }),
    ...(requestId === undefined ? {} : { requestId }),
    ...(quota === undefined ? {} : { quota: { current: quota.current, limit: quota.limit } }),
    ...retryFacts(answer, code),
  })
}

/** Describes a response that is not from Insi. Of an error page, only the title is left. */
function foreignMessage({ headers, status, text }: Answer): string {
  const start = text.slice(0, PAGE_CHARS_MAX).trim()
  const summary = start.startsWith('<') ? (/<(?:title|h1)[^<>]*>([^<]+)/i.exec(start)?.[1] ?? '') : start
  const reason = oneLine(summary) || `Status ${status}`
  const name = headerText(headers, 'server') ?? headerText(headers, 'via')
  const sender = name === undefined ? 'a proxy or another program' : `the proxy ${oneLine(name)}`
  const advice = status === 413 ? '. Raise its limit for request bodies' : ''
  return `${reason} (from ${sender})${advice}`
}

const oneLine = (text: string): string =>
  text
    .replaceAll(/[\s\p{Cc}]+/gu, ' ')
    .trim()
    .slice(0, REASON_CHARS_MAX)

export function factsOf({ headers, status }: Answer, asked: AskedFor): ErrorFacts {
  const requestId = headerText(headers, 'x-request-id')
  return {
    status,
    method: asked.method,
    url: printableUrl(asked.url),
    ...(requestId === undefined ? {} : { requestId }),
  }
}

// For responses without an Insi error code, which come from a proxy or another program.
function codeOfStatus(status: number, asked: AskedFor, quotaCode: ErrorCode | undefined): ErrorCode | ClientErrorCode {
  if (quotaCode !== undefined) return quotaCode
  if (status === 429) return 'RATE_LIMITED'
  if (status === 401) return 'AUTHENTICATION_FAILED'
  if (!asked.isRead && status >= PROXY_ERROR_STATUS_MIN) return 'OUTCOME_UNKNOWN'
  return 'UNEXPECTED_ANSWER'
}

function quotaOf(answer: Answer): { code: ErrorCode; current: number; limit: number } | undefined {
  if (answer.status !== 400) return undefined
  for (const [code, currentHeader, limitHeader] of QUOTA_HEADERS) {
    const current = headerText(answer.headers, currentHeader)
    if (current === undefined) continue
    return { code, current: Number(current), limit: Number(headerText(answer.headers, limitHeader) ?? 0) }
  }
  return undefined
}

function retryFacts(answer: Answer, code: string): ErrorFacts {
  const seconds = Number(headerText(answer.headers, 'retry-after') ?? Number.NaN)
  const isStated = Number.isFinite(seconds) && seconds >= 0
  if (code !== 'RATE_LIMITED') return isStated ? { retryAfterMs: seconds * 1_000 } : {}
  return {
    retryAfterMs: isStated ? seconds * 1_000 : RETRY_AFTER_MS_DEFAULT,
    rateLimit: {
      limit: numberHeader(answer.headers, 'x-ratelimit-limit'),
      burst: numberHeader(answer.headers, 'x-ratelimit-burst'),
    },
  }
}

function numberHeader(headers: Answer['headers'], name: string): number {
  const value = Number(headerText(headers, name) ?? 0)
  return Number.isFinite(value) ? value : 0
}

function headerText(headers: Answer['headers'], name: string): string | undefined {
  const value = headers[name]
  const text = Array.isArray(value) ? value[0] : value
  return text === '' ? undefined : text
}

function parseObject(text: string): Readonly<Record<string, unknown>> | undefined {
  if (!text.startsWith('{')) return undefined
  try {
    return JSON.parse(text) as Readonly<Record<string, unknown>>
  } catch {
    return undefined
  }
}

function textMember(body: Readonly<Record<string, unknown>> | undefined, name: string): string | undefined {
  const value = body?.[name]
  return typeof value === 'string' ? value : undefined
}
