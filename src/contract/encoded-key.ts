// How keys are represented in JSON. A key can contain any bytes, but only requests with a `key_encoding` can use those that are not text.
import { isUtf8 } from 'node:buffer'
import { escapeBytes, unescapeBytes } from '../base/escaped-bytes.ts'
import { decodeBase64 } from './encoded-value.ts'
import type { ValueOfType } from './field-schemas.ts'

export type KeyEncoding = ValueOfType<'keyEncoding'>

const LOOPED_BYTES_MAX = 64

/** Whether the key can be used without an encoding. */
export function isTextKey(key: Buffer): boolean {
  // Most keys are short and ASCII, which is faster to check here.
  let at = 0
  while (at < key.length && at < LOOPED_BYTES_MAX && (key[at] ?? 0) > 0 && (key[at] ?? 0) < 0x80) at += 1
  return key.length > 0 && (at === key.length || (!key.includes(0) && isUtf8(key)))
}

/** Without an encoding, the key must be text. */
export function encodeKey(key: Buffer, encoding: KeyEncoding | null): string {
  return encoding === 'escaped' ? escapeBytes(key) : key.toString(encoding ?? 'utf8')
}

/** Undefined if the base64 is invalid. */
export function decodeKey(text: string, encoding: KeyEncoding | null): Buffer | undefined {
  if (encoding === null) return Buffer.from(text)
  return encoding === 'escaped' ? unescapeBytes(text) : decodeBase64(text)
}

/** Like a value, for an object that has its own `key_encoding`: text stays text, and anything else becomes base64. */
export function keyFields(key: Buffer): { readonly key: string; readonly keyEncoding?: 'base64' } {
  return isTextKey(key) ? { key: String(key) } : { key: key.toString('base64'), keyEncoding: 'base64' }
}
