// Reads secrets and API keys. Every program has to use this, so that all of them get the same keys.
import { isIssued } from '../contract/key-shapes.ts'

/** What people save with a secret by mistake. Completes "the secret …". */
const STRAY_TEXT: readonly (readonly [pattern: RegExp, description: string])[] = [
  [/[\uFFFD\0]/, 'is not saved as UTF-8'],
  [/^\uFEFF/, 'starts with a byte order mark'],
  [/^["'“”„‘’«].*["'“”‘’»]$/s, 'is in quotes'],
  [/^\s|\s$/, 'starts or ends with a space or line break'],
  [/^(export +)?\w*(secret|key)\w* *[=:] *[^\s=]/i, 'starts with a name'],
]

/**
 * Removes a final line break. Everything else is part of the secret. The content of a secret file takes the place of an environment variable,
 * so this is applied once to the file and once to the variable. Keys of existing clusters depend on this.
 */
export function secretOf(text: string): string {
  return text.replace(/\r?\n$/, '')
}

/** Describes text that probably does not belong to the secret, or returns null. It cannot be removed, because existing clusters use it. */
export function strayTextIn(secret: string): string | null {
  return STRAY_TEXT.find(([pattern]) => pattern.test(secret))?.[1] ?? null
}

/**
 * The API key in `text`, without its name, quotes and space around it, as in `INSI_API_KEY="insi_…"` or in the output of
 * `insic admin create-key`. Undefined if there is no key that Insi has issued. All of the text may then be a chosen key.
 */
export function apiKeyIn(text: string): string | undefined {
  const written = /^API Key: (.*)$/m.exec(text)?.[1] ?? text
  const key = /^(?:(?:export +)?\w+=)?["'“”‘’]?([\w+/.-]+={0,2})["'“”‘’]?$/.exec(written.trim())?.[1]
  return key !== undefined && isIssued(key) ? key : undefined
}
