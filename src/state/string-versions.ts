// Lets watchers read a string in pieces as it was after each write, without a copy for each. A version keeps the pieces that the next write
// has replaced or removed. The others are those of the next version, or still in the store.
import { copyOf } from '../base/kept-bytes.ts'
import { latin1Of } from '../base/latin1.ts'
import type { ColdReads } from '../storage/cold-reads.ts'
import { decodePieces, joinPieces, pieceCountOf, pieceStoreKeyOf, storedPiece } from './string-pieces.ts'
import type { RecordSource } from './string-pieces.ts'

const NUMBER_BYTES = 2

const nameOf = (pieceKey: Buffer): string => latin1Of(pieceKey.subarray(0, -NUMBER_BYTES))

export class StringVersion {
  /** The same for all versions of a string, also if its key is renamed. */
  readonly name: string
  readonly sizeBytes: number
  /** Of the pieces that it keeps. */
  keptBytes = 0
  readonly #revision: number
  readonly #kept = new Map<number, Buffer>()
  #store: RecordSource | null = null
  #next: StringVersion | null = null
  #fetching: Promise<unknown> | undefined

  constructor(headKey: Buffer, head: Buffer, revision: number) {
    const { id, sizeBytes } = decodePieces(head)
    this.name = nameOf(pieceStoreKeyOf(headKey, id, 0))
    this.sizeBytes = sizeBytes
    this.#revision = revision
  }

  /** Null if a piece is lost. Throws if the store is damaged or closed. */
  read(): Buffer | null {
    const found = new Map(this.#kept)
    for (let later = this.#next; later !== null; later = later.#next)
      for (const [number, piece] of later.#kept) if (!found.has(number)) found.set(number, piece)
    const stored = (number: number) =>
      this.#store ? storedPiece(this.#store, this.#keyOf(number), this.#revision) : undefined
    return joinPieces(this.sizeBytes, (number) => found.get(number) ?? stored(number))
  }

  /** Brings its pieces into memory, once for all who ask at the same time. Never rejects. */
  fetch(coldReads: ColdReads, owner: number): Promise<unknown> {
    const pieces = { length: pieceCountOf(this.sizeBytes) }
    const keysOf = (): Buffer[] => Array.from(pieces, (_, number) => this.#keyOf(number))
    this.#fetching ??= coldReads.fetch(keysOf(), owner, Infinity).finally(() => (this.#fetching = undefined))
    return this.#fetching
  }

  #keyOf(number: number): Buffer {
    const key = Buffer.from(this.name + '\0'.repeat(NUMBER_BYTES), 'latin1')
    key.writeUInt16BE(number, this.name.length)
    return key
  }

  begin(store: RecordSource, previous: StringVersion | undefined): void {
    this.#store = store
    if (previous !== undefined) previous.#next = this
  }

  keep(number: number, piece: Buffer): void {
    if (this.#kept.has(number)) return
    this.#kept.set(number, copyOf(piece))
    this.keptBytes += piece.length
  }
}

/** Call its methods in the order of the writes, before anybody can read them in the store. */
export class StringVersions {
  /** Only as long as somebody can still read them, or an earlier one. */
  readonly #newest = new Map<string, WeakRef<StringVersion>>()
  readonly #unused = new FinalizationRegistry<string>((name) => {
    if (this.#newest.get(name)?.deref() === undefined) this.#newest.delete(name)
  })

  onWritten(version: StringVersion, store: RecordSource): void {
    version.begin(store, this.#newest.get(version.name)?.deref())
    this.#newest.set(version.name, new WeakRef(version))
    this.#unused.register(version, version.name)
  }

  onReplaced(storeKey: Buffer, piece: Buffer): void {
    const number = storeKey.readUInt16BE(storeKey.length - NUMBER_BYTES)
    this.#newest.get(nameOf(storeKey))?.deref()?.keep(number, piece)
  }
}
