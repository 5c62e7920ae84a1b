// Writes a row whose fields are separated by tabs, for tools such as `cut`.
import type { EncodedValue } from '../client/bytes.ts'

const ESCAPES: Readonly<Record<string, string>> = { '\t': '\\t', '\n': '\\n', '\r': '\\r', '\\': '\\\\' }

/**
 * Joins the fields of a row. Tabs, line breaks and backslashes in a field are escaped as \t, \n, \r and \\. In a binary value, all
 * bytes except printable ASCII are escaped as \x00 to \xff.
 */
export function row(...fields: readonly (string | EncodedValue)[]): string {
  return fields.map((field) => escaped(typeof field === 'string' ? { value: field } : field)).join('\t')
}

function escaped({ value, encoding }: EncodedValue): string {
  const text = encoding === undefined ? value : Buffer.from(value, encoding).toString('latin1')
  const ascii = text.replaceAll(/[\t\n\r\\]/g, (found) => ESCAPES[found] ?? found)
  if (encoding === undefined) return ascii
  return ascii.replaceAll(/[^ -~]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`)
}
