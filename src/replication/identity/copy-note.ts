// The note with which a node remembers that it is a copy of a running member. Without it, the copy could take the member's place when both
// restart. It only counts for the cluster and the peers with which it was written.
import type { Disk } from '../../storage/disk.ts'

export const COPY_NOTE_PATH = 'copy.json'

export interface CopySubject {
  readonly peers: readonly { readonly raftAddress: string }[]
  readonly clusterId: string | null
}

interface Content {
  readonly clusterId: string | null
  /** The address of the member that has turned this node away. */
  readonly refusedBy: string
  readonly peers: readonly string[]
}

const addressesOf = (peers: CopySubject['peers']): string[] => peers.map(({ raftAddress }) => raftAddress)

export class CopyNote {
  readonly #disk: Disk
  readonly #text: string | undefined

  private constructor(disk: Disk, text: string | undefined) {
    this.#disk = disk
    this.#text = text
  }

  static async open(disk: Disk): Promise<CopyNote> {
    return new CopyNote(disk, (await disk.readFile(COPY_NOTE_PATH))?.toString())
  }

  /** Whether an earlier start has left a note, and this one would call the same cluster. A damaged note counts. */
  appliesTo({ clusterId, peers }: CopySubject): boolean {
    if (this.#text === undefined) return false
    try {
      const note = JSON.parse(this.#text) as Content
      // A node that has set its data aside has no cluster, but would join the same one.
      if (clusterId !== null && clusterId !== note.clusterId) return false
      const addresses = addressesOf(peers)
      return addresses.includes(note.refusedBy) || addresses.join() === note.peers.join()
    } catch {
      return true
    }
  }

  async remove(): Promise<void> {
    await this.#disk.remove(COPY_NOTE_PATH)
    await this.#disk.syncDirectory('')
  }

  write({ clusterId, peers }: CopySubject, refusedBy: string): Promise<void> {
    const note: Content = { clusterId, refusedBy, peers: addressesOf(peers) }
    return this.#disk.writeFileAtomic(COPY_NOTE_PATH, Buffer.from(`${JSON.stringify(note, null, 2)}\n`))
  }
}
