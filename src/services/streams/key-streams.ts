// Finds the streams of an API key, so that deleting a key does not look at those of all the others.

export class KeyStreams<Stream> {
  /** A device has a single stream, which then needs no set. */
  readonly #first = new Map<string, Stream>()
  readonly #others = new Map<string, Set<Stream>>()

  add(keyUuid: string, stream: Stream): void {
    if (!this.#first.has(keyUuid)) this.#first.set(keyUuid, stream)
    else this.#others.set(keyUuid, (this.#others.get(keyUuid) ?? new Set<Stream>()).add(stream))
  }

  delete(keyUuid: string, stream: Stream): void {
    const others = this.#others.get(keyUuid)
    if (this.#first.get(keyUuid) === stream) this.#first.delete(keyUuid)
    else if (others?.delete(stream) === true && others.size === 0) this.#others.delete(keyUuid)
  }

  of(keyUuid: string): Stream[] {
    const first = this.#first.get(keyUuid)
    return [...(first === undefined ? [] : [first]), ...(this.#others.get(keyUuid) ?? [])]
  }
}
