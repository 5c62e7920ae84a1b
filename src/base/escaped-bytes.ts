// Writes any bytes as text that people can read and type, and reads them again: `\xff` is a byte, and `\\` is a backslash.
import { latin1Of } from './latin1.ts'

/** A character in UTF-8 with several bytes, or else a byte that has to be escaped. */
const SPECIAL =
  /([\xc2-\xdf][\x80-\xbf]|(?:\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|[\xe1-\xec\xee\xef][\x80-\xbf])[\x80-\xbf]|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{2})|[^ -[\]-~]/g

export function escapeBytes(bytes: Uint8Array): string {
  const escaped = latin1Of(bytes).replaceAll(
    SPECIAL,
    (byte: string, character?: string) =>
      character ?? (byte === '\\' ? '\\\\' : `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`),
  )
  return Buffer.from(escaped, 'latin1').toString()
}
