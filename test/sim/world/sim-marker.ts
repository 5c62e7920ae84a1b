// The identity marker of a simulated node. It is outside the data directory, so it survives the loss of the disk.
import type { IdentityMarker } from '../../../src/replication/replica-options.ts'

export class SimMarker {
  #own: string | null = null

  /** Deletes the node's own marker. */
  lose(): void {
    this.#own = null
  }

  /** Returns the marker for a node that starts. `kept`: an external marker to use instead of the node's own. */
  open(kept: string | null): IdentityMarker {
    if (kept !== null) return { path: 'kept', read: () => Promise.resolve(kept), write: null }
    const write = async (clusterId: string): Promise<void> => {
      this.#own = clusterId
    }
    return { path: 'own', read: () => Promise.resolve(this.#own), write }
  }
}
