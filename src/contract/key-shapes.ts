// Tells by their text which kind of key a client has. A key that an operator has chosen can be any other text.

/** A key that Insi has generated for a tenant, or its ID. Clients show the beginning of such a key, and put it into tokens. */
export const GENERATED_KEY = /^insi_/
/** The last character of a key's ID is its kind. */
export const OPERATOR_KEY = /^insi_[\w-]{23}[EF]/
/** Hexadecimal digits in base64. */
export const ROOT_KEY = /^(?:[M-OYZ]\w{3}){21}[M-OYZ]\w==$/
export const SIGNED_TOKEN = /^[\w-]{40,}\.[\w-]*\.[\w-]*$/
/** With this `typ` in its header, a token's `key_prefixes` are exact keys of files. */
export const LINK_TOKEN_TYPE = 'link'

/** Whether the text looks like anything but a chosen key. */
export function isIssued(text: string): boolean {
  return [GENERATED_KEY, ROOT_KEY, SIGNED_TOKEN].some((shape) => shape.test(text))
}

/** The `id` of a declaration. Errors do not show other text, because it may be a key. */
export const KEY_UUID = /^[\dA-Fa-f]{8}(-[\dA-Fa-f]{4}){3}-[\dA-Fa-f]{12}$/
