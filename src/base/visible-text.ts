// Shows characters that have no shape or that change the order of others, so that two different names never look the same.

/**
 * The first part matches what stays: complete emoji, and joiners between letters of the scripts that need them, from Arabic to Sinhala, Myanmar,
 * Khmer and Mongolian.
 */
const HIDDEN = String.raw`(\p{RGI_Emoji}|(?<=[\u0600-\u0DFF\u1000-\u109F\u1780-\u18AF])[\u200C\u200D](?=[\u0600-\u0DFF\u1000-\u109F\u1780-\u18AF]))|[\p{Default_Ignorable_Code_Point}\p{Zl}\p{Zp}\u2800]`
/** Compiled only for text that needs it, because that would delay each start of insic. */
let hidden: RegExp | undefined

/** Replaces each hidden character with its number, such as `\u{200b}`. */
export function visibleText(text: string): string {
  if (!/\P{ASCII}/u.test(text)) return text
  return text.replaceAll(
    (hidden ??= new RegExp(HIDDEN, 'gv')),
    (found: string, kept?: string) => kept ?? `\\u{${(found.codePointAt(0) ?? 0).toString(16)}}`,
  )
}
