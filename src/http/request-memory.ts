// How much memory a request needs, and whose it is.
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { Owner } from '../services/admission/memory/byte-budget.ts'

/** Who has sent the latest request of each connection. */
export const ownersOfSockets = new WeakMap<Socket, Owner>()

/** What Node.js, Koa and the services keep for a request or a stream, and for each of its headers, besides their text. */
const REQUEST_BYTES = 8 * 1024
const HEADER_BYTES = 100

/** The heap that a request needs without its body. The text counts twice, because fields are parsed from it. */
export function memoryOfRequest({ rawHeaders, url = '' }: IncomingMessage): number {
  let sizeBytes = REQUEST_BYTES + (rawHeaders.length / 2) * HEADER_BYTES + 2 * url.length
  for (const { length } of rawHeaders) sizeBytes += length
  return sizeBytes
}
