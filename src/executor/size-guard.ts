// Checks all that a command stores against `max_value_bytes` of its caller. A refusal undoes the whole job.
import { LimitError } from '../base/errors.ts'
import type { OnMember } from '../collections/collection.ts'
import { unpack } from '../collections/nodes.ts'
import type { CollectionType } from '../contract/collection-types.ts'
import type { Granted } from '../services/access/grants.ts'
import { SizeLimit } from '../services/access/value-sizes.ts'
import type { Place } from './formats.ts'

/** The tree of each type that has its members as a client has sent them. */
const MEMBER_TREES: Readonly<Record<CollectionType, number>> = { hash: 0, list: 0, set: 0, zset: 1, stream: 0 }

export class SizeGuard {
  readonly #caller: Granted
  readonly #permission: 'append' | 'write'

  constructor(caller: Granted, permission: 'append' | 'write') {
    this.#caller = caller
    this.#permission = permission
  }

  #limitOf(place: Place): SizeLimit {
    return new SizeLimit(this.#caller, this.#permission, place)
  }

  /** For what takes the place of a key as a whole. `sizeBytes` is null for a collection. */
  requireWhole(place: Place, sizeBytes: number | null): void {
    const limit = this.#limitOf(place)
    if (sizeBytes !== null) limit.requireValue(sizeBytes)
    // Otherwise, each of its members would have to be read.
    else if (limit.bytesMax !== Infinity)
      throw new LimitError(
        'ruleValue',
        'VALUE_TOO_LARGE',
        'A collection cannot be copied, moved or renamed under "max_value_bytes"',
      )
  }

  /** Checks each member that is added to a collection. */
  onMemberOf(place: Place, type: CollectionType): OnMember {
    let limit: SizeLimit | undefined
    return (treeAt, key, value) => {
      // Not earlier, because a reader has none.
      limit ??= this.#limitOf(place)
      if (treeAt === MEMBER_TREES[type]) return limit.requireValue(memberBytesOf(type, key, value))
      if (type !== 'stream') return
      // The other trees of a stream have the names of its groups and consumers.
      limit.requireValue(0)
      limit.requireName(key.length)
    }
  }
}

function memberBytesOf(type: CollectionType, key: string, value: string): number {
  // Empty fields take up room too.
  if (type === 'stream') return unpack(value).reduce((sum, { length }) => sum + Math.max(1, length), 0)
  return key.length + (type === 'zset' ? 0 : value.length)
}
