// Translates between the keys in a request and stored keys, as its fields `db` and `key_encoding` say.
import { decodeKey, encodeKey, isTextKey } from '../contract/encoded-key.ts'
import type { KeyEncoding } from '../contract/encoded-key.ts'
import { insiError } from '../contract/errors.ts'
import { KEY_ENCODING } from '../contract/key-value-routes.ts'
import type { Input, Route } from '../contract/route.ts'
import { checkedKeySize } from '../services/values/names.ts'
import type { Space } from '../state/commands/commands.ts'
import {
  DATABASE_COUNT,
  STANDARD_DATABASES,
  isMarked,
  nameOf,
  storedKeyOf,
  storedPrefixesOf,
} from '../state/database-keys.ts'
import type { Database } from '../state/database-keys.ts'
import { keyField, prefixField, prefixText, rangeField, spaceField, textField } from './field-types.ts'
import { invalidField } from './request-fields.ts'
import type { Fields } from './request-fields.ts'

export class KeyScope {
  readonly database: Database
  readonly encoding: KeyEncoding | null

  constructor(database: Database, encoding: KeyEncoding | null) {
    this.database = database
    this.encoding = encoding
  }

  /** The stored key for a field. */
  key(fields: Fields, name = 'key'): Buffer {
    if (this === PLAIN[this.database.space]) return keyField(fields, name)
    const text = this.encoding === null ? undefined : textField(fields, name)
    return storedKeyOf(this.database, text === undefined ? keyField(fields, name) : this.#decode(text, fields, name))
  }

  /** The bytes of a prefix. See storedPrefixes(). */
  prefix(fields: Fields, name = 'prefix'): Buffer {
    return this.encoding === null ? prefixField(fields, name) : this.#decode(prefixText(fields, name), fields, name)
  }

  #decode(text: string, fields: Fields, name: string): Buffer {
    if (!text.isWellFormed()) throw insiError('INVALID_KEY', 'The key contains lone surrogates')
    const bytes = decodeKey(text, this.encoding)
    if (bytes === undefined) throw invalidField(fields, name, 'must be base64, as key_encoding says')
    return checkedKeySize(bytes)
  }

  /** Without an encoding, a standard database only has its text keys. */
  storedPrefixes(prefix: Buffer): Buffer[] {
    return storedPrefixesOf(this.database, prefix).slice(0, this.encoding === null ? 1 : undefined)
  }

  /** A stored key for the response. Throws an error instead of altering a key. */
  shown(storedKey: Buffer): string {
    const name = nameOf(storedKey)
    if (this.encoding !== null || !isMarked(storedKey) || isTextKey(name)) return encodeKey(name, this.encoding)
    throw insiError('INVALID_PARAMETER', 'The list has a key that is not text. Set key_encoding to base64 or escaped')
  }
}

/** For requests that have neither field. */
export const PLAIN: Readonly<Record<Space, KeyScope>> = {
  value: new KeyScope(STANDARD_DATABASES.value, null),
  cache: new KeyScope(STANDARD_DATABASES.cache, null),
}

/** The scope of a request, or of an operation in it. All keys are plain text for those that have no such fields. */
export function keyScopeOf(fields: Fields, input: Input & Pick<Route, 'space'>): KeyScope {
  if (input.space === 'blob' || !input.fields.includes(KEY_ENCODING)) return PLAIN.value
  const number = rangeField(fields, 'db', [0, DATABASE_COUNT - 1])
  const encoding = fields.get(KEY_ENCODING.name) ?? null
  if (encoding !== null && encoding !== 'base64' && encoding !== 'escaped') {
    throw invalidField(fields, KEY_ENCODING.name, 'must be base64 or escaped')
  }
  const space = input.space ?? spaceField(fields, 'space')
  if (number === undefined && encoding === null) return PLAIN[space]
  return new KeyScope(number === undefined ? STANDARD_DATABASES[space] : { space, number }, encoding)
}
