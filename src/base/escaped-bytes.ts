// Writes any bytes as text that people can read and type, and reads them again. `\xff` is one byte, and `\x` alone is no byte at all.
// Everything else is the text itself, including other backslashes.
import { latin1Of } from './latin1.ts'

const EMPTY = String.raw`\x`
/** Captures a UTF-8 character with several bytes. Otherwise, matches a byte that has to be escaped. */
const SPECIAL =
  /([\xc2-\xdf][\x80-\xbf]|(?:\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|[\xe1-\xec\xee\xef][\x80-\xbf])[\x80-\xbf]|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{2})|[^ -~]|\\(?=x[\da-fA-F]{2})|^\\(?=x$)/g

export function escapeBytes(bytes: Uint8Array): string {
  const escaped = latin1Of(bytes).replaceAll(
    SPECIAL,
    (byte: string, character?: string) => character ?? `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`,
  )
  return Buffer.from(escaped, 'latin1').toString() || EMPTY
}

export function unescapeBytes(text: string): Buffer {
  const bytes = latin1Of(Buffer.from(text === EMPTY ? '' : text)).replaceAll(/\\x([\da-fA-F]{2})/g, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  )
  return Buffer.from(bytes, 'latin1')
}
