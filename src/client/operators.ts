// Manages operator keys. Every call requires the root key.
import { OPERATOR_KEYS } from '../contract/key-routes.ts'
import type { InputOf, OutputOf } from '../contract/route.ts'
import { requireKnown } from './errors.ts'
import type { NewKey } from './keys.ts'
import type { CallOptions, ReadOptions } from './options.ts'
import { Resource } from './transport/http.ts'

export class Operators extends Resource {
  /** INVALID_NAME if another operator key has this name. */
  async create(
    name: string,
    rights: Omit<InputOf<typeof OPERATOR_KEYS.create>, 'name'>,
    options: CallOptions = {},
  ): Promise<NewKey> {
    requireKnown(rights, ['role', 'ttlMs'])
    return this.http.ask(OPERATOR_KEYS.create, { ...rights, name }, options)
  }

  async list(options: ReadOptions = {}): Promise<OutputOf<typeof OPERATOR_KEYS.list>['keys']> {
    return (await this.http.ask(OPERATOR_KEYS.list, {}, options)).keys
  }

  /** Takes the name of the key, its ID, or the key. API_KEY_NOT_FOUND. */
  async revoke(key: string, options: CallOptions = {}): Promise<void> {
    await this.http.ask(OPERATOR_KEYS.revoke, { key }, options)
  }
}
