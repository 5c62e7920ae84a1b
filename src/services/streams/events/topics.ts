// Topics and patterns. A topic can be any text, and its words are separated by dots. In a pattern, `*` matches exactly one word, and `>` at
// the end matches one or more words. A subscriber without wildcards only receives its exact topic.
//
// A pattern that is not valid with dots can have words between colons, as Redis channels do. There, `*` matches one word, and at the end all
// remaining ones.
import { isBinaryTopic, latin1OfTopic, topicOfBytes } from './binary-topics.ts'

const PATTERN_WORDS_MAX = 16
const ANY_WORD = '*'
const ANY_REST = '>'
/** Comes before words that are separated by colons. No word between dots is the same. */
const COLONS = '.'

/** A topic or a pattern that a subscriber wants. `pattern` is the result of parsePattern(). */
export interface TopicFilter {
  readonly topic: string
  readonly pattern: readonly string[] | null
}

/** The words of a pattern, or null for a topic without wildcards. Undefined if a wildcard is in an invalid position. */
export function parsePattern(text: string): readonly string[] | null | undefined {
  if (!hasWildcard(text)) return null
  const words = text.split('.')
  const isValid = (word: string, at: number): boolean =>
    isPlainOrAny(word) || (word === ANY_REST && at === words.length - 1)
  if (words.length <= PATTERN_WORDS_MAX && words.every(isValid)) return words
  const parts = text.split(':')
  if (parts.length > PATTERN_WORDS_MAX || !parts.every(isPlainOrAny)) return undefined
  return [COLONS, ...(parts.at(-1) === ANY_WORD ? parts.with(parts.length - 1, ANY_REST) : parts)]
}

const hasWildcard = (text: string): boolean => text.includes(ANY_WORD) || text.includes(ANY_REST)
const isPlainOrAny = (word: string): boolean => word === ANY_WORD || !hasWildcard(word)

/** The words for patterns with colons. No pattern has more. */
function colonWordsOf(topic: string): string[] {
  if (!isBinaryTopic(topic)) return [COLONS, ...topic.split(':', PATTERN_WORDS_MAX + 1)]
  const words = latin1OfTopic(topic).split(':', PATTERN_WORDS_MAX + 1)
  return [COLONS, ...words.map((word) => topicOfBytes(Buffer.from(word, 'latin1')))]
}

/** The heap that a topic, or each word of a pattern, needs in the index and in its subscriber. */
const FILTER_BYTES = 500

export function memoryOfFilter({ pattern, topic }: TopicFilter): number {
  return FILTER_BYTES * (pattern?.length ?? 1) + 2 * topic.length
}

/** True if the topic matches a pattern from parsePattern(). */
export function matchesPattern(pattern: readonly string[], topic: string): boolean {
  // Split no more than needed. A topic can have thousands of words, and a request can have a thousand topics.
  const words = pattern[0] === COLONS ? colonWordsOf(topic) : topic.split('.', PATTERN_WORDS_MAX + 1)
  for (const [at, word] of pattern.entries()) {
    if (at >= words.length) return false
    if (word === ANY_REST) return true
    if (word !== ANY_WORD && word !== words[at]) return false
  }
  return words.length === pattern.length
}

/** Whether `allowed` matches every topic that `requested` does. Both can be patterns. */
export function coversTopics(allowed: string, requested: string): boolean {
  const pattern = parsePattern(allowed)
  if (pattern === undefined || pattern === null) return allowed === requested
  const wanted = parsePattern(requested)
  const hasColons = pattern[0] === COLONS
  // It is no pattern, so it can only be the topic of an event.
  if (wanted === undefined) return hasColons && matchesPattern(pattern, requested)
  // The wildcards of one kind match the separators of the other, so only the text before them is certain.
  if (wanted !== null && hasColons !== (wanted[0] === COLONS))
    return pattern.at(-1) === ANY_REST && matchesPattern(pattern, requested.slice(0, requested.search(/[*>]/)))
  // A `>` in `requested` can match several words, which only a `>` in `allowed` covers.
  return matchesPattern(pattern, requested) && (wanted?.at(-1) !== ANY_REST || pattern.at(-1) === ANY_REST)
}

interface PatternNode<Item> {
  readonly items: Set<Item>
  readonly next: Map<string, PatternNode<Item>>
}

function emptyNode<Item>(): PatternNode<Item> {
  return { items: new Set(), next: new Map() }
}

/** Finds the subscribers of a topic. The cost depends on the patterns that match the first words, not on the number of subscribers. */
export class TopicIndex<Item> {
  readonly #exact = new Map<string, Set<Item>>()
  readonly #patterns = emptyNode<Item>()
  /** How many pattern words the last match() looked at. Many patterns can begin with the same words as the topic. */
  lastCost = 0

  /** `pattern` is the result of parsePattern() for `topic`. */
  add(topic: string, pattern: readonly string[] | null, item: Item): void {
    if (pattern === null) {
      const items = this.#exact.get(topic) ?? new Set()
      this.#exact.set(topic, items.add(item))
      return
    }
    let node = this.#patterns
    for (const word of pattern) {
      const next = node.next.get(word) ?? emptyNode<Item>()
      node.next.set(word, next)
      node = next
    }
    node.items.add(item)
  }

  delete(topic: string, pattern: readonly string[] | null, item: Item): void {
    if (pattern === null) {
      const items = this.#exact.get(topic)
      items?.delete(item)
      if (items?.size === 0) this.#exact.delete(topic)
    } else {
      removeFrom(this.#patterns, pattern, item)
    }
  }

  /** The topics that were added without a pattern. */
  exactTopics(): Iterable<string> {
    return this.#exact.keys()
  }

  exactCountOf(topic: string): number {
    return this.#exact.get(topic)?.size ?? 0
  }

  /** All items whose topic or pattern matches. An item that was added several times can be returned more than once. */
  match(topic: string): Item[] {
    const found = [...(this.#exact.get(topic) ?? [])]
    this.lastCost = this.#patterns.next.size > 0 ? collect(this.#patterns, topic.split('.'), found) : 0
    const withColons = this.#patterns.next.get(COLONS)
    if (withColons !== undefined) this.lastCost += collect(withColons, colonWordsOf(topic).slice(1), found)
    return found
  }
}

/** Returns the cost. Breadth-first instead of recursive, because a topic can have more words than the stack allows. */
function collect<Item>(root: PatternNode<Item>, words: readonly string[], found: Item[]): number {
  let nodes = [root]
  let cost = 0
  for (const word of words) {
    const following: PatternNode<Item>[] = []
    cost += nodes.length
    for (const { next } of nodes) {
      for (const item of next.get(ANY_REST)?.items ?? []) found.push(item)
      const any = next.get(ANY_WORD)
      if (any !== undefined) following.push(any)
      // A published topic can contain the wildcard characters as words. They only match wildcards.
      const same = word === ANY_WORD || word === ANY_REST ? undefined : next.get(word)
      if (same !== undefined) following.push(same)
    }
    if (following.length === 0) return cost
    nodes = following
  }
  for (const { items } of nodes) for (const item of items) found.push(item)
  return cost
}

/** Also removes empty branches, so that the index only contains current subscriptions. Returns whether `node` is now empty. */
function removeFrom<Item>(node: PatternNode<Item>, [word, ...rest]: readonly string[], item: Item): boolean {
  if (word === undefined) node.items.delete(item)
  else {
    const next = node.next.get(word)
    if (next !== undefined && removeFrom(next, rest, item)) node.next.delete(word)
  }
  return node.items.size === 0 && node.next.size === 0
}
