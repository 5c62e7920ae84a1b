// Looks at the beginning of a stream without consuming it.

/** Reads `source` until `isEnough`, and returns what it has read together with a stream of everything. */
export async function peek<Item>(
  source: AsyncIterable<Item>,
  isEnough: (first: readonly Item[]) => boolean,
): Promise<{ readonly first: readonly Item[]; readonly all: AsyncGenerator<Item> }> {
  const rest = source[Symbol.asyncIterator]()
  const first: Item[] = []
  do {
    const { done, value } = await rest.next()
    if (done === true) break
    first.push(value)
  } while (!isEnough(first))
  const all = continued([...first], rest)
  const close = all.return.bind(all)
  // A generator that has not started skips its `finally`.
  all.return = async (value) => {
    const result = await close(value)
    await rest.return?.()
    return result
  }
  return { first, all }
}

async function* continued<Item>(first: Item[], rest: AsyncIterator<Item>): AsyncGenerator<Item> {
  try {
    // A slow reader must not keep them in memory until the end.
    while (first.length > 0) yield first.shift() as Item
    yield* { [Symbol.asyncIterator]: () => rest }
  } finally {
    await rest.return?.()
  }
}
