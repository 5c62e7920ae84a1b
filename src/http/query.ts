// Parses query strings directly from the request line. A general-purpose parser would cost more than serving the read.
import { unescape } from 'node:querystring'

/** The scheme and host of a request target in absolute form, as sent through some proxies (RFC 9112 §3.2.2). */
const ORIGIN = /^https?:\/\/[^/?]*/i

/** The path of a request target, without its query. */
export function pathOf(target: string): string {
  const local = target.startsWith('/') ? target : target.replace(ORIGIN, '')
  const mark = local.indexOf('?')
  return mark === -1 ? local : local.slice(0, mark)
}

/** The query of a request target without the question mark, or an empty string. */
export function queryOf(target: string): string {
  const mark = target.indexOf('?')
  return mark === -1 ? '' : target.slice(mark + 1)
}

/**
 * The first value of `name` (plain ASCII) in a query, or undefined. Throws URIError if it is not valid UTF-8. Bytes that were sent
 * without percent-encoding are treated as UTF-8.
 */
export function queryValue(query: string, name: string): string | undefined {
  return valueFrom(query, name, 0)?.value
}

/** All values of `name`, in order. Throws like queryValue(). */
export function queryValues(query: string, name: string): string[] {
  const values: string[] = []
  for (let found = valueFrom(query, name, 0); found !== undefined; found = valueFrom(query, name, found.end + 1)) {
    values.push(found.value)
  }
  return values
}

/** The names of the parameters, in order. Stops at one more than PARAMETERS_MAX. */
export function queryNames(query: string): string[] {
  // Most reads have no other parameter.
  if (query.startsWith('key=') && !query.includes('&')) return ['key']
  return query.split('&', PARAMETERS_MAX + 1).map((parameter) => {
    const equals = parameter.indexOf('=')
    // A query can end with `&`, which is as harmless as a label.
    const name = parameter === '' ? '_' : equals === -1 ? parameter : parameter.slice(0, equals)
    return name.includes('%') ? unescape(name) : name
  })
}

/** More than any request needs. The rest is not searched, because queries are read before the client is authenticated. */
export const PARAMETERS_MAX = 2_000

/** The first value at or after `from`, and where it ends. */
function valueFrom(query: string, name: string, from: number): { value: string; end: number } | undefined {
  let start = from
  let equals = -2
  for (let count = 0; start < query.length && count < PARAMETERS_MAX; count += 1) {
    let end = query.indexOf('&', start)
    if (end === -1) end = query.length
    // Searching the rest of the query each time would take too long.
    if (equals !== -1 && equals < start) equals = query.indexOf('=', start)
    const nameEnd = equals === -1 || equals > end ? end : equals
    if (isName(query, start, nameEnd, name)) {
      return { value: nameEnd === end ? '' : decode(query.slice(nameEnd + 1, end)), end }
    }
    start = end + 1
  }
  return undefined
}

/** Compares each character instead of decoding the name, because invalid text would throw an exception, which is slow. */
function isName(query: string, start: number, end: number, name: string): boolean {
  let at = start
  for (let index = 0; index < name.length; index += 1) {
    if (at >= end) return false
    let code = query.charCodeAt(at)
    if (code === PERCENT) {
      code = HEX_BYTE.test(query.slice(at + 1, at + 3)) ? Number.parseInt(query.slice(at + 1, at + 3), 16) : Number.NaN
      at += 2
    }
    if (code !== name.charCodeAt(index)) return false
    at += 1
  }
  return at === end
}

const PERCENT = 0x25
const HEX_BYTE = /^[\da-f]{2}$/i
const NEEDS_DECODING = /[%+\u0080-\u00ff]/
const NOT_ASCII = /[\u0080-\u00ff]/g

function decode(raw: string): string {
  if (!NEEDS_DECODING.test(raw)) return raw
  // Node.js represents each raw byte as one character. Percent-encode these characters so that all bytes are decoded together.
  const ascii = raw.replaceAll(NOT_ASCII, (byte) => `%${byte.charCodeAt(0).toString(16)}`)
  return decodeURIComponent(ascii.replaceAll('+', ' '))
}
