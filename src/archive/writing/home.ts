// Tells a cluster from its clones, which have the same ID. The location remembers the addresses of the members that have written there.
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import type { Archive } from '../archive.ts'
import { HISTORY_FOLDER } from '../catalog/history.ts'
import { unlessUnreadable } from '../catalog/mixed-histories.ts'
import type { Hosts } from '../formats/log-page.ts'

/** Former members are kept, because an old clone still has them. */
const MEMBERS_MAX = 64

export interface HomeDeps {
  readonly archive: Archive
  readonly cluster: string
  /** The current addresses of the members. */
  readonly hosts?: (() => Hosts | undefined) | undefined
  /** Called when the cluster takes over a location that was used from other addresses. */
  readonly onMove?: (warning: string) => void
}

const fileOf = (cluster: string): string => `${cluster}.hosts`

export const ELSEWHERE =
  'the location is used by a cluster with the same ID at other addresses, so nothing is stored there. ' +
  'If this cluster is a copy, give it its own location. If it runs on older disks and should replace that cluster, run insid recover-alone. See docs/reference/COPIES.md'

export class Home {
  readonly #deps: HomeDeps
  /** The address of each member, as of the last isElsewhere(). */
  #stored = new Map<string, string>()
  #warning: string | undefined

  constructor(deps: HomeDeps) {
    this.#deps = deps
  }

  /** Whether most members that the location knows have other addresses. Clones need that many for a quorum. */
  async isElsewhere(): Promise<boolean> {
    const { archive, cluster, hosts } = this.#deps
    const members = hosts?.()?.members
    if (members === undefined) return false
    const content = await archive.folder(HISTORY_FOLDER).read(fileOf(cluster)).then(text, unlessUnreadable)
    const lines = [...(content ?? '').matchAll(/^(.+) (\S+)\n/gm)]
    this.#stored = new Map(lines.map(([, id = '', address = '']) => [id, address]))
    return this.#leftBy(members).length > 0
  }

  /** The former addresses, if most known members have left theirs. */
  #leftBy(members: Hosts['members']): string[] {
    const known = members.filter(([id]) => this.#stored.has(id))
    const moved = known.filter(([id, address]) => this.#stored.get(id) !== address)
    return 2 * moved.length > known.length ? moved.flatMap(([id]) => this.#stored.get(id) ?? []) : []
  }

  #warn(left: readonly string[]): void {
    const warning =
      `this cluster takes over a backup location that was last used from ${left.join(', ')}. That is expected after a move. ` +
      "If this cluster is a copy, the original's backups now fail. See docs/reference/COPIES.md"
    if (left.length > 0 && warning !== this.#warning) this.#deps.onMove?.((this.#warning = warning))
  }

  /** Stores the current addresses. Call this after isElsewhere(), once the cluster may write. Never rejects, because its data matters more. */
  async update(): Promise<void> {
    const { archive, cluster, hosts } = this.#deps
    const { hasHadLeader = false, members = [] } = hosts?.() ?? {}
    if (!hasHadLeader || members.every(([id, address]) => this.#stored.get(id) === address)) return
    this.#warn(this.#leftBy(members))
    const former = [...this.#stored].filter(([id]) => !members.some(([member]) => member === id))
    const lines = [...members, ...former].slice(0, MEMBERS_MAX).map(([id, address]) => `${id} ${address}\n`)
    await archive
      .folder(HISTORY_FOLDER)
      .write(
        fileOf(cluster),
        (target) => pipeline(lines, target),
        async () => 0,
      )
      .catch(() => {})
  }
}
