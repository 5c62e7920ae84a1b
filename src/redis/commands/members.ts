// What hashes, sets and sorted sets do in the same way with a tree that has their members as keys.
import { must } from '../../base/assert.ts'
import { boundBetween } from '../../collections/tree.ts'
import type { Entry, Tree } from '../../collections/tree.ts'
import { ITERATE_LIMIT_MAX, RANDOM_COUNT_MAX, REDIS_PATTERN_EFFORT_MAX } from '../../contract/limits.ts'
import { Refusal } from '../protocol/errors.ts'
import { globOf, literalStart } from '../protocol/glob.ts'
import type { Call } from './call.ts'
import { fail, integerOf, oneOf, upper } from './options.ts'

/** Redis returns a collection of up to this size in one page. */
const SCAN_COUNT_MIN = 128
/** Of a page with more than one member. */
const SCAN_BYTES_MAX = 8 * 1024 * 1024
/** Comparing this many characters takes about as long as looking at a member. */
const EFFORT_PER_MEMBER = 32
const ONLY_NAMES = { NOVALUES: 'HSCAN', NOSCORES: 'ZSCAN' }

type Members = Pick<Tree, 'at' | 'count'> & { range(): Iterable<Entry> }

export const keysIn = (entries: Iterable<Entry>): string[] => Array.from(entries, ([key]) => key)

/** How many of the members were there. */
export const deleteAll = (tree: Tree, members: readonly string[]): number =>
  members.filter((member) => tree.delete(member) !== undefined).length

/** Replies with a page of HSCAN, SSCAN or ZSCAN. `values`: the option that leaves them out, and how they are written. */
export function scan(
  call: Call,
  [cursorText, ...options]: readonly string[],
  open: () => Tree,
  values?: { readonly option: keyof typeof ONLY_NAMES; readonly textOf: (value: string) => string },
  inOrder = (entries: Entry[]): Entry[] => entries,
): void {
  if (!/^\+?\d{1,20}$/.test(cursorText ?? '')) fail('ERR invalid cursor')
  const tree = open()
  let [pattern, count, textOf] = ['*', SCAN_COUNT_MIN, values?.textOf]
  for (let at = 0; at < options.length && tree.count > 0; at += 1) {
    const option = oneOf(options[at], 'MATCH', 'COUNT', 'NOVALUES', 'NOSCORES')
    if (option === 'NOVALUES' || option === 'NOSCORES') {
      textOf =
        option === values?.option ? undefined : fail(`ERR ${option} option can only be used in ${ONLY_NAMES[option]}`)
      continue
    }
    const value = options[(at += 1)] ?? fail()
    if (option === 'MATCH') pattern = value
    else count = integerOf(value) < 1 ? fail() : Math.min(Math.max(integerOf(value), SCAN_COUNT_MIN), ITERATE_LIMIT_MAX)
  }
  const prefix = literalStart(pattern)
  const pageAt = (start: number): [entries: Entry[], next?: Entry] => {
    const entries: Entry[] = []
    let sizeBytes = 0
    // One more, to find out where the next page begins.
    for (const entry of tree.range(start, Math.min(start + count + 1, tree.rankAfter(prefix)))) {
      sizeBytes += entry[0].length + entry[1].length
      if (entries.length === count || (entries.length > 0 && sizeBytes > SCAN_BYTES_MAX)) return [entries, entry]
      entries.push(entry)
    }
    return [entries]
  }
  const [cursor, start] = [Number(cursorText), tree.rankOf(prefix)]
  const first = cursor === 0 || tree.count <= SCAN_COUNT_MIN ? pageAt(start) : null
  const isFirst = first !== null && (cursor === 0 || first[1] === undefined)
  const [entries, next] = isFirst ? first : pageAt(Math.max(start, tree.rankOf(call.keyAt(cursor))))
  const [matches, effort] = [globOf(pattern), { left: REDIS_PATTERN_EFFORT_MAX }]
  call.out.array(2)
  call.text(String(next === undefined ? 0 : call.cursorAt(boundBetween(entries.at(-1)?.[0] ?? '', next[0]))))
  call.texts(
    inOrder(entries)
      .filter(([member]) => matches(member, effort))
      .flatMap(([member, value]) => (textOf === undefined ? member : [member, textOf(value)])),
  )
  call.spend((REDIS_PATTERN_EFFORT_MAX - effort.left) / EFFORT_PER_MEMBER)
}

/** With a negative count, entries can be repeated. */
export function randomEntries(call: Call, tree: Members, count: number): Entry[] {
  if (tree.count === 0) return []
  if (count >= tree.count) return [...tree.range()]
  if (-count > RANDOM_COUNT_MAX)
    throw new Refusal(`ERR value is out of range. The limit is ${RANDOM_COUNT_MAX} repeated members`, {
      limit: 'randomMembers',
    })
  // Shuffles only the ranks that are needed.
  const moved = new Map<number, number>()
  return Array.from({ length: Math.abs(count) }, (_, at) => {
    const chosen = count < 0 ? call.random(tree.count) : at + call.random(tree.count - at)
    const rank = moved.get(chosen) ?? chosen
    if (count > 0) moved.set(chosen, moved.get(at) ?? at)
    return must(tree.at(rank), 'the rank is in range')
  })
}

/** Replies with names and what `write` makes of their values. In RESP3, each pair is a list. */
export function replyPairs<Value>(
  call: Call,
  pairs: readonly (readonly [string, Value])[],
  write: (value: Value) => void,
  isNested = call.out.version === 3,
): void {
  call.out.array((isNested ? 1 : 2) * pairs.length)
  for (const [name, value] of pairs) {
    if (isNested) call.out.array(2)
    call.text(name)
    write(value)
  }
}

/** Runs HRANDFIELD, SRANDMEMBER or ZRANDMEMBER. `values`: the option that adds them to the reply, and how. */
export function replyRandom(
  call: Call,
  [countText, option, ...more]: readonly string[],
  open: () => Members,
  values?: { readonly option: string; readonly write: (value: string) => void },
): void {
  if (countText === undefined) return call.text(randomEntries(call, open(), -1)[0]?.[0])
  if (values === undefined && option !== undefined) fail()
  const count = integerOf(countText)
  if (more.length > 0 || (option !== undefined && upper(option) !== values?.option)) fail()
  const entries = randomEntries(call, open(), count)
  if (option === undefined || values === undefined) call.texts(keysIn(entries))
  else replyPairs(call, entries, values.write)
}
