// Remembers where scans continue. When there are too many cursors, the tenant with the most loses some, first those that it has used.
import { must } from '../../base/assert.ts'
import { kept } from '../../base/kept-bytes.ts'
import type { Space, TenantId } from '../../state/commands/commands.ts'

const CURSORS_MAX = 10_000
/** A cursor after a longer key counts several times. */
const KEY_BYTES_PER_CURSOR = 1024
/** Of a tenant's cursors. Forgetting several at once saves the search for that tenant. */
const KEPT_SHARE = 0.9

/** A scan continues after this key. */
export interface ScanBookmark {
  readonly tenantId: TenantId
  readonly space: Space
  readonly after: Buffer
}

const weightOf = ({ after }: ScanBookmark): number => Math.ceil((after.length + 1) / KEY_BYTES_PER_CURSOR)

export class Cursors {
  readonly #bookmarks = new Map<number, ScanBookmark>()
  readonly #tenants = new Map<TenantId, { readonly used: Set<number>; readonly unused: Set<number>; weight: number }>()
  #weight = 0

  add(cursor: number, bookmark: ScanBookmark): void {
    if (this.#bookmarks.has(cursor)) return
    while (this.#weight >= CURSORS_MAX) this.#forgetSome()
    const own = this.#tenants.get(bookmark.tenantId) ?? { used: new Set(), unused: new Set(), weight: 0 }
    this.#tenants.set(bookmark.tenantId, own)
    this.#bookmarks.set(cursor, { ...bookmark, after: kept(bookmark.after) })
    own.unused.add(cursor)
    own.weight += weightOf(bookmark)
    this.#weight += weightOf(bookmark)
  }

  use(cursor: number): ScanBookmark | undefined {
    const bookmark = this.#bookmarks.get(cursor)
    const own = bookmark && this.#tenants.get(bookmark.tenantId)
    if (own?.unused.delete(cursor) === true) own.used.add(cursor)
    return bookmark
  }

  #forgetSome(): void {
    const [tenantId, own] = this.#tenants.entries().reduce((most, one) => (one[1].weight > most[1].weight ? one : most))
    const keptWeight = KEPT_SHARE * own.weight
    for (const cursors of [own.used, own.unused]) {
      for (const cursor of cursors) {
        if (own.weight <= keptWeight) break
        const weight = weightOf(must(this.#bookmarks.get(cursor), 'each cursor has a bookmark'))
        cursors.delete(cursor)
        this.#bookmarks.delete(cursor)
        own.weight -= weight
        this.#weight -= weight
      }
    }
    if (own.weight === 0) this.#tenants.delete(tenantId)
  }
}
