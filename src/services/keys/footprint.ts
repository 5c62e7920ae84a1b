// What a write may use. Two writes whose footprints do not overlap give the same data in either order.
import type { Grant } from '../../contract/grant.ts'
import { mayPublish } from '../authorization/grants.ts'

/** Comparing more would hold up the node, so a larger write counts as using everything. */
export const FOOTPRINT_NAMES_MAX = 50_000
/** Names have one character for each byte, so no key starts with this. */
const TOPIC = '\u0100'

const latin1Of = (text: string): string => Buffer.from(text).toString('latin1')

export class Footprint {
  readonly realm: 'keys' | 'files' | 'settings'
  /** The names of its keys, whatever their database, and of its topics. */
  readonly names = new Set<string>()
  readonly prefixes = new Set<string>()
  /** True if it may use keys that it does not name, as a script can. */
  findsKeys = false
  /** Writes with the same way reach the log in the order in which they begin. Null if that is not known. */
  way: 'direct' | 'mixed' | 'job' | null = null
  /** The Redis commands that write. All of these can also run as jobs. */
  commandCount = 0

  constructor(realm: Footprint['realm'] = 'keys') {
    this.realm = realm
  }

  addKey(name: Buffer): void {
    if (this.names.size < FOOTPRINT_NAMES_MAX) this.names.add(name.toString('latin1'))
    else this.addEverything()
  }

  addTopic(topic: string): void {
    this.names.add(TOPIC + topic)
  }

  addEverything(): this {
    this.prefixes.add('')
    return this
  }

  /** The names and prefixes that a caller with these grants can change. Others must not wait for what it merely claims. */
  within(grants: readonly Grant[]): { readonly names: string[]; readonly prefixes: string[] } {
    let [names, prefixes] = [[...this.names], this.findsKeys ? [''] : [...this.prefixes]]
    const isOfRealm = (space: string): boolean => (space === 'blob') === (this.realm === 'files')
    const isOwnTopic = (name: string): boolean =>
      name.startsWith(TOPIC) && mayPublish({ grants }, name.slice(TOPIC.length))
    // A restricted caller must not delay its own revocation.
    if (this.realm === 'settings' && grants.length > 0) return { names: [], prefixes: [] }
    for (const { rules } of grants) {
      const writing = rules.filter(({ permissions, spaces }) => permissions.includes('write') && spaces.some(isOfRealm))
      const starts = writing.flatMap(({ keyPrefixes }) => keyPrefixes ?? ['']).map(latin1Of)
      const keys = writing.flatMap((rule) => rule.keys ?? []).map(latin1Of)
      const [isAllowed, isClaimed] = [startsWithOneOf(starts), startsWithOneOf(prefixes)]
      names = [
        ...names.filter((name) => isAllowed(name) || keys.includes(name) || isOwnTopic(name)),
        ...keys.filter(isClaimed),
      ]
      prefixes = [...new Set([...prefixes.filter(isAllowed), ...starts.filter(isClaimed)])]
    }
    return { names, prefixes }
  }
}

export const startsWithOneOf = (prefixes: readonly string[]) => (name: string) =>
  prefixes.some((one) => name.startsWith(one))
