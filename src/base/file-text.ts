// Turns the bytes of a file into text. It is UTF-8, unless a byte order mark says UTF-16, as Windows PowerShell saves it. The mark is not
// part of the text.
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js'

/** `start` is the beginning of the file. With `fatal`, invalid bytes are an error. Otherwise, they become U+FFFD. */
export function decoderFor(start: Uint8Array, options: { readonly fatal: boolean }): TextDecoder {
  return new TextDecoder(getBOMEncoding(start) ?? 'utf-8', options)
}

/** For files with settings, where a comment in another encoding must not keep a node from starting. */
export const fileTextOf = (content: Uint8Array): string => decoderFor(content, { fatal: false }).decode(content)
