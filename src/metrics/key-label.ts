// Turns the name of a key into the value of a label. Metrics are read without an API key, and applications put tokens into names.
import { createHash } from 'node:crypto'
import { escapeBytes } from '../base/escaped-bytes.ts'

const NAME_BYTES_MAX = 100
/** A token that begins before the end must still be recognized. */
const EXAMINED_BYTES_MAX = 1_024
const HASH_CHARS = 8
const LONG_WORD = /[\w+/=.-]{20,}/g
/** Random text changes between letters and digits, and from lower to upper case, much more often than words do. */
const CHANGE = /[a-z][A-Z]|[A-Za-z]\d|\d[A-Za-z]/g
const CHANGES_MIN = 5

const looksSecret = (word: string): boolean =>
  word.includes('insi_') || (word.match(CHANGE) ?? []).length >= CHANGES_MIN

/** A name that was shortened or masked ends with a hash, so that it still has its own series. */
export function keyLabelOf(name: Buffer): string {
  const masked = name
    .toString('latin1', 0, EXAMINED_BYTES_MAX)
    .replaceAll(LONG_WORD, (word) => (looksSecret(word) ? '*' : word))
  const shown = Buffer.from(masked.slice(0, NAME_BYTES_MAX), 'latin1')
  if (shown.equals(name)) return escapeBytes(name)
  return `${escapeBytes(shown)}…${createHash('sha256').update(name).digest('hex').slice(0, HASH_CHARS)}`
}
