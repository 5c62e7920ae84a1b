// What a write may use. Two writes whose footprints do not overlap give the same data in either order.
import type { Grant } from '../../contract/grant.ts'

/** Comparing more would hold up the node, so a larger write counts as using everything. */
export const FOOTPRINT_NAMES_MAX = 50_000
/** Names have one character for each byte, so no key starts with this. */
const TOPIC = '\u0100'

const latin1Of = (text: string): string => Buffer.from(text).toString('latin1')

export class Footprint {
  readonly realm: 'keys' | 'files' | 'settings'
  /** Of keys, in any database, and of topics. */
  readonly names = new Set<string>()
  readonly prefixes = new Set<string>()
  /** A script can use more than the keys that it declares. */
  findsKeys = false
  /** Writes with the same way reach the log in the order in which they begin. Null if that is not known. */
  way: string | null = null

  constructor(realm: Footprint['realm'] = 'keys') {
    this.realm = realm
  }

  addKey(name: Buffer): void {
    if (this.names.size < FOOTPRINT_NAMES_MAX) this.names.add(name.toString('latin1'))
    else this.addEverything()
  }

  addTopic(name: Buffer): void {
    this.names.add(TOPIC + name.toString('latin1'))
  }

  addEverything(): this {
    this.prefixes.add('')
    return this
  }

  /** The names and prefixes that a caller with these grants can change. Others must not wait for what it merely claims. */
  within(grants: readonly Grant[]): { readonly names: string[]; readonly prefixes: string[] } {
    let [names, prefixes] = [[...this.names], this.findsKeys ? [''] : [...this.prefixes]]
    for (const { rules } of this.realm === 'settings' ? [] : grants) {
      const writing = rules.filter(({ permissions }) => permissions.includes('write'))
      const starts = writing.flatMap(({ keyPrefixes }) => keyPrefixes ?? ['']).map(latin1Of)
      const keys = writing.flatMap((rule) => rule.keys ?? []).map(latin1Of)
      const topics = rules.some(({ permissions }) => permissions.includes('publish')) ? [TOPIC] : []
      const [isAllowed, isClaimed] = [startsWithOneOf([...starts, ...topics]), startsWithOneOf(prefixes)]
      names = [...names.filter((name) => isAllowed(name) || keys.includes(name)), ...keys.filter(isClaimed)]
      prefixes = [...new Set([...prefixes.filter(isAllowed), ...starts.filter(isClaimed)])]
    }
    return { names, prefixes }
  }
}

const startsWithOneOf = (prefixes: readonly string[]) => (name: string) => prefixes.some((one) => name.startsWith(one))
