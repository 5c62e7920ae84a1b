// Finds the patterns or prefixes that a name may match, without comparing all of them. Each is filed under a clue: a short text that every
// matching name has at its start, at its end, or anywhere. All texts have one character for each byte.

/** Its first character says where the rest must be. */
export type Clue = string
const [START, END, ANYWHERE] = ['^', '$', '~']

/** A search needs one look-up for each length in use, and for a text that can be anywhere also one for each position. */
const EDGE_CHARS_MAX = 128
const ANYWHERE_CHARS_MAX = 8
const PIECES_MAX = 8

export const startClue = (start: string): Clue => START + start.slice(0, EDGE_CHARS_MAX)

/** `pieces` are the texts before, between and after the wildcards of a pattern. The cheapest clues come first. */
export function cluesOf(pieces: readonly string[]): Clue[] {
  const [first = '', last = ''] = [pieces[0], pieces.at(-1)]
  const clues = [startClue(first), END + last.slice(-EDGE_CHARS_MAX)]
  for (const piece of pieces.filter((one) => one !== '').slice(0, PIECES_MAX))
    clues.push(ANYWHERE + piece.slice(-ANYWHERE_CHARS_MAX), ANYWHERE + piece.slice(0, ANYWHERE_CHARS_MAX))
  const telling = clues.filter(({ length }) => length > 1)
  return telling.length > 0 ? telling : [START]
}

/** Most clues have one item, which then needs no set. */
class Several<Item> extends Set<Item> {}

/** The clues with the same place and length. */
interface Table<Item> {
  readonly place: string
  readonly length: number
  readonly items: Map<string, Item | Several<Item>>
}

const tableIdOf = (clue: Clue): number => clue.length * 256 + clue.charCodeAt(0)

export class ClueIndex<Item extends object> {
  readonly #tables = new Map<number, Table<Item>>()
  /** The look-ups of the last search. */
  lastCost = 0

  get isEmpty(): boolean {
    return this.#tables.size === 0
  }

  countOf(clue: Clue): number {
    const found = this.#tables.get(tableIdOf(clue))?.items.get(clue.slice(1))
    return found instanceof Several ? found.size : Number(found !== undefined)
  }

  add(clue: Clue, item: Item): void {
    const text = clue.slice(1)
    const table = this.#tables.get(tableIdOf(clue)) ?? { place: clue.charAt(0), length: text.length, items: new Map() }
    this.#tables.set(tableIdOf(clue), table)
    const found = table.items.get(text) as Item | Several<Item> | undefined
    if (found instanceof Several) found.add(item)
    else table.items.set(text, found === undefined || found === item ? item : new Several([found, item]))
  }

  delete(clue: Clue, item: Item): void {
    const items = this.#tables.get(tableIdOf(clue))?.items
    const found = items?.get(clue.slice(1))
    if (found instanceof Several ? found.delete(item) && found.size === 0 : found === item) items?.delete(clue.slice(1))
    if (items?.size === 0) this.#tables.delete(tableIdOf(clue))
  }

  /** Adds the items whose clues the name has to `found`, once for each clue. A quick search leaves out clues that can be anywhere. */
  find(name: string, found: Item[] = [], isQuick = false): Item[] {
    this.lastCost = 0
    for (const { items, length, place } of this.#tables.values()) {
      if (length > name.length || (isQuick && place === ANYWHERE)) continue
      const lastAt = place === START ? 0 : name.length - length
      for (let at = place === END ? lastAt : 0; at <= lastAt; at += 1) {
        const text = name.slice(at, at + length)
        const filed = items.get(text)
        this.lastCost += 1
        if (filed === undefined || (place === ANYWHERE && name.indexOf(text) < at)) continue
        if (filed instanceof Several) for (const item of filed) found.push(item)
        else found.push(filed)
      }
    }
    return found
  }
}
