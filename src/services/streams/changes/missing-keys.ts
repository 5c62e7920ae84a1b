// Notices writes to keys that were missing when a client began to watch them. If such a key is missing again, no revision shows the change.
import type { Change } from '../../../state/changes.ts'
import { placeId } from '../../../state/claims.ts'
import type { Space, TenantId } from '../../../state/commands/commands.ts'

export interface MissingKey {
  readonly tenantId: TenantId
  readonly space: Space
  readonly key: Buffer
  /** The revision of the space at which it was missing. */
  readonly asOf: number
  isChanged: boolean
}

const idOf = ({ tenantId, key, space }: Pick<MissingKey, 'tenantId' | 'key' | 'space'>): string =>
  `${tenantId} ${placeId(space, key)}`

export class MissingKeys {
  readonly #watched = new Map<string, Set<MissingKey>>()

  add(one: MissingKey): void {
    this.#watched.set(idOf(one), (this.#watched.get(idOf(one)) ?? new Set()).add(one))
  }

  delete(one: MissingKey): void {
    const all = this.#watched.get(idOf(one))
    if (all?.delete(one) === true && all.size === 0) this.#watched.delete(idOf(one))
  }

  /** `space` is the one that a snapshot among the changes replaces. */
  onApplied(space: Space, changes: readonly Change[]): void {
    if (this.#watched.size === 0) return
    for (const change of changes) {
      if (change.type === 'installed')
        for (const all of this.#watched.values()) for (const one of all) one.isChanged ||= one.space === space
      if (change.type !== 'write') continue
      for (const one of this.#watched.get(idOf(change)) ?? []) one.isChanged ||= change.revision > one.asOf
    }
  }
}
