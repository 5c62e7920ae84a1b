// Reads a Redis command from a URL, as in Upstash's REST API: /set/foo/bar, or /set/foo?EX=100 with the value as the body.
import type { IncomingMessage } from 'node:http'
import { insiError } from '../contract/errors.ts'
import { pathOf, queryOf, queryValue } from './query.ts'

export const PATH_COMMAND_METHODS: readonly string[] = ['GET', 'POST', 'PUT']
const TOKEN = '_token'
/** A request to the API that lacks the prefix. */
const WITHOUT_PREFIX = /^\/\w+\?(key|prefix)=/

/** What may be the name of a command. Empty if the URL cannot have one. */
export function commandNameIn(url: string): string {
  return WITHOUT_PREFIX.test(url) ? '' : (/^\/(\w+)(\/|$)/.exec(pathOf(url))?.[1]?.toUpperCase() ?? '')
}

/** The parts of the path, the body unless it is empty, and the names and values in the query. Throws INVALID_PARAMETER. */
export function commandIn({ url = '' }: IncomingMessage, body: Buffer): Buffer[] {
  const options = queryOf(url)
    .split('&')
    .filter((one) => one !== '')
    .map((one) => one.replaceAll('+', ' ').split(/=(.*)/s, 2).map(bytesOf))
    .filter(([name]) => String(name) !== TOKEN)
  return [...partsOf(url), ...(body.length === 0 ? [] : [body]), ...options.flat()]
}

export const isSubscription = (name: string): boolean => ['SUBSCRIBE', 'PSUBSCRIBE', 'MONITOR'].includes(name)

/** Only the path counts, because Upstash's library sends an empty list as the body. */
export const subscriptionIn = ({ url = '' }: IncomingMessage): Buffer[] => partsOf(url)

const partsOf = (url: string): Buffer[] => pathOf(url).split('/').slice(1).map(bytesOf)

/** The API key in the query. */
export function queryToken({ url = '' }: IncomingMessage): string | undefined {
  try {
    // The root key can contain a plus sign.
    return queryValue(queryOf(url).replaceAll('+', '%2B'), TOKEN)
  } catch {
    throw insiError('AUTHENTICATION_FAILED')
  }
}

function bytesOf(encoded: string): Buffer {
  if (/%(?![\da-f]{2})/i.test(encoded)) throw insiError('INVALID_PARAMETER', 'In a URL, write a percent sign as %25')
  const text = encoded.replaceAll(/%(..)/g, (_, hex: string) => String.fromCodePoint(Number.parseInt(hex, 16)))
  return Buffer.from(text, 'latin1')
}
