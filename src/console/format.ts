// Turns values and errors into text for people.
import { visibleText } from '../base/visible-text.ts'
import { EVENT_LEVELS_MAX } from '../contract/limits.ts'
import { ClientError } from '../client/errors.ts'
import { isJson } from '../client/exact-json.ts'
import { sizeText } from '../client/monitoring.ts'

const DURATION_UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['m', 60_000],
  ['s', 1_000],
] as const

/** A name that someone else may have chosen, so that it cannot look like another one. */
export function nameText(name: string): string {
  return visibleText(name).replaceAll(/\p{Cc}/gu, '\uFFFD')
}

/** The escaped form of a key that was typed, in which a backslash is only a backslash. */
export const escapedKey = (text: string): string => text.replaceAll(/\\(?=x[\da-fA-F]{2})|^\\(?=x$)/g, String.raw`\x5c`)

export function number(value: number | null | undefined): string {
  return value === null || value === undefined ? '–' : value.toLocaleString('en-US')
}

/** What the rows of a page are called. */
export const nounOf = (page: string | undefined): string => (page === 'files' ? 'file' : 'key')

/** Example: `2,000 keys`. */
export function counted(count: number, noun: string): string {
  return `${number(count)} ${noun}${count === 1 ? '' : 's'}`
}

export function hexOf(bytes: Iterable<number>): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(' ')
}

/** Example: 90 s becomes `1.5m`. */
export function duration(durationMs: number): string {
  const [unit, unitMs] = DURATION_UNITS.find(([, one]) => durationMs >= one) ?? ['s', 1_000]
  return `${Number((durationMs / unitMs).toFixed(1))}${unit}`
}

/** The local time with its offset, which --at accepts. */
export function exactTime(text: string, offsetMinutes = -new Date(text).getTimezoneOffset()): string {
  const local = new Date(Date.parse(text) + offsetMinutes * 60_000).toISOString()
  const offset = new Date(Math.abs(offsetMinutes) * 60_000).toISOString().slice(11, 16)
  return `${local.slice(0, 10)} ${local.slice(11, 19)}${offsetMinutes < 0 ? '-' : '+'}${offset}`
}

/** The style `medium` has seconds. */
export function time(text: string | null, timeStyle: 'short' | 'medium' = 'short'): string {
  return text === null ? '–' : new Date(text).toLocaleString(undefined, { dateStyle: 'medium', timeStyle })
}

/** Whether a text is probably a time in milliseconds. It is then between 2017 and 2049. */
export const isTimestamp = (text: string): boolean => /^(1[5-9]|2[0-4])\d{11}$/.test(text)

type JsonPart = readonly [kind: 'name' | 'text' | 'number' | 'word' | 'mark', text: string]

const JSON_TOKEN = /"(?:[^"\\]|\\.)*"(?=\s*(:)?)|[[\]{}:,]|[^\s"[\]{}:,]+/g

/**
 * Indents a JSON text and splits it into parts. Returns undefined if it is not a JSON object or list, or is
 * nested more deeply than an event can be. Works on the text itself, because
 * parsing would change large numbers.
 */
export function formatJson(text: string): readonly JsonPart[] | undefined {
  if (!looksLikeJson(text) || !isJson(text)) return undefined
  const parts: JsonPart[] = []
  let depth = 0
  let last = ''
  for (const { 0: token, 1: colon } of text.matchAll(JSON_TOKEN)) {
    const isEnd = token === '}' || token === ']'
    if (isEnd) depth -= 1
    const isFirst = last === '{' || last === '['
    if ((isEnd && !isFirst) || (!isEnd && (isFirst || last === ','))) parts.push(['mark', `\n${'  '.repeat(depth)}`])
    if (token === '{' || token === '[') depth += 1
    if (depth > EVENT_LEVELS_MAX) return undefined
    parts.push([kindOf(token, colon !== undefined), token === ':' ? ': ' : token])
    last = token
  }
  return parts
}

function kindOf(token: string, isName: boolean): JsonPart[0] {
  if (token.startsWith('"')) return isName ? 'name' : 'text'
  if (/^[[\]{}:,]$/.test(token)) return 'mark'
  return /^[-\d]/.test(token) ? 'number' : 'word'
}

/** JSON with indentation. Any other text is returned as it is. */
export function indented(text: string): string {
  const parts = formatJson(text)
  return parts === undefined ? text : parts.map(([, part]) => part).join('')
}

/** Whether a text begins like a JSON object or list. It can still be broken. */
export function looksLikeJson(text: string): boolean {
  return /^\s*[[{]/.test(text)
}

/** The API's own messages name fields that people do not see here. */
const TEXTS: Readonly<Record<string, string>> = {
  KEY_EXISTS: 'There is already a key with this name. Choose another one, or edit that key.',
  REVISION_MISMATCH: 'Someone has changed this key in the meantime. Look at the new value, then save again.',
  CAS_KEY_MISSING: 'This key was deleted in the meantime.',
  KEY_NOT_FOUND: 'This does not exist anymore.',
  OUTCOME_UNKNOWN: 'The node did not confirm the change in time. Check whether it took effect before you try again.',
  NO_LEADER: 'This node cannot reach a leader. Try again, or open the console of another node.',
  AUTHENTICATION_FAILED: 'The node did not accept your session.',
  INVALID_TOPIC: 'This is not a valid topic. Use words with dots between them, such as orders.new.',
  RATE_LIMITED: 'You have reached the limit of requests per second. Try again in a moment.',
  DISK_FULL: 'The disk of the cluster is full. Delete data, or enlarge the disk.',
}
const UNANSWERED: ReadonlySet<string> = new Set(['UNREACHABLE', 'CONNECTION_LOST', 'TIMED_OUT'])
const QUOTAS: Readonly<Record<string, string>> = {
  DISK_LIMIT_EXCEEDED: 'Values and files',
  MEMORY_LIMIT_EXCEEDED: 'The cache',
}

export function errorNotice(error: unknown): string {
  if (!(error instanceof ClientError)) return error instanceof Error ? error.message : 'Something went wrong.'
  if (UNANSWERED.has(error.code))
    return `Your browser gets no response from the node (${error.message}). Check the node and your connection or port forward, or open the console of another node.`
  const { quota } = error.facts
  const resource = QUOTAS[error.code]
  if (quota !== undefined && resource !== undefined) {
    return `${resource} may use ${sizeText(quota.limit)}, and already use ${sizeText(quota.current)}. Delete something, or ask for a higher quota.`
  }
  return TEXTS[error.code] ?? inWordsOfScreen(error.message)
}

/** Those whose label is not their name with spaces. */
const FIELD_LABELS: Readonly<Record<string, string>> = {
  api_keys: 'API keys',
  ttl_ms: 'Expires in',
  key_name: 'Name',
  new_value: 'Value',
  key_prefixes: 'Only keys that start with',
  topics: 'Only these topics',
}

/** Uses labels and units, and leaves out how the console has asked. */
function inWordsOfScreen(message: string): string {
  return message
    .replace(/^(?:ERR |operation \d+: |Bad Request: )/, '')
    .replace(/^Invalid (?:JSON payload for \w+|request body): (?:then\[\d+\]: )?/, '')
    .replace(/ \(user_script:\d+\)$/, '')
    .replace(/^(\w+) is missing from request$/, '"$1" cannot be empty')
    .replaceAll(/\b(\d+) bytes\b/g, (_, count: string) => sizeText(Number(count)))
    .replace(/^"(\w+)"(.*)/s, (_, name: string, rule: string) => {
      const label = FIELD_LABELS[name] ?? capitalized(name.replace(/_(?:ms|bytes)$/, '').replaceAll('_', ' '))
      const withUnit = (_all: string, ms: string): string => (Number(ms) < 1_000 ? `${ms}ms` : duration(Number(ms)))
      return `“${label}”${name.endsWith('_ms') ? rule.replaceAll(/(\d+)(?: milliseconds| ms)?/g, withUnit) : rule}`
    })
}

const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1)
