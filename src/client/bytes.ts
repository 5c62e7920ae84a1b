// Values that are not text. The API encodes them as base64.
import { ClientError, requireArgument, requireWellFormed } from './errors.ts'

export type Value = string | Uint8Array

/** A value as the API represents it. If `encoding` is absent, it is text. */
export interface EncodedValue {
  readonly value: string
  readonly encoding?: 'base64' | undefined
}

/** The bytes of an entry's value. */
export function bytesOf({ value, encoding }: EncodedValue): Uint8Array<ArrayBuffer> {
  if (encoding === undefined) return new TextEncoder().encode(value)
  const text = atob(value)
  const bytes = new Uint8Array(text.length)
  for (let at = 0; at < text.length; at += 1) bytes[at] = text.charCodeAt(at)
  return bytes
}

/** Throws NOT_TEXT if the value is not text. The bytes are the cause of the error, because getdel() has already deleted them. */
export function textOf(encoded: EncodedValue): string {
  if (encoded.encoding === undefined) return encoded.value
  throw new ClientError('NOT_TEXT', 'the value is not text', {}, bytesOf(encoded))
}

/** Encodes values as request fields. If any of them is binary, all are sent as base64. */
export function valueFields<Name extends string>(values: {
  readonly [_ in Name]: Value | undefined
}): EncodedFields<Name> {
  const all = Object.entries(values).filter(([, value]) => value !== undefined)
  const isBinary = all.some(([, value]) => value instanceof Uint8Array)
  const encoded = all.map(([name, value]: [string, unknown]) => {
    const isValue = typeof value === 'string' || value instanceof Uint8Array
    requireArgument(isValue, `${name} must be text or bytes. For JSON, use values.json`)
    return [name, isBinary ? base64Of(value) : value]
  })
  return { ...Object.fromEntries(encoded), ...(isBinary && { encoding: 'base64' }) } as EncodedFields<Name>
}

type EncodedFields<Name extends string> = { readonly [_ in Name]: string } & { readonly encoding?: 'base64' }

const ARGUMENTS_MAX = 8192

export function base64Of(value: Value): string {
  const bytes = typeof value === 'string' ? new TextEncoder().encode(requireWellFormed('the text', value)) : value
  let text = ''
  for (let at = 0; at < bytes.length; at += ARGUMENTS_MAX)
    text += Reflect.apply(String.fromCharCode, null, bytes.subarray(at, at + ARGUMENTS_MAX))
  return btoa(text)
}

/** The bytes of an escaped key. */
export function bytesOfKey(key: string): Uint8Array {
  const parts = key === String.raw`\x` ? [] : key.split(/\\x([\da-fA-F]{2})/)
  return Uint8Array.from(
    parts.flatMap((part, at) => (at % 2 === 1 ? Number.parseInt(part, 16) : [...new TextEncoder().encode(part)])),
  )
}

/** One character for each byte. */
export const fromBase64Url = (text: string): string => atob(text.replaceAll('-', '+').replaceAll('_', '/'))
