// The commands for many keys at once: SCAN, KEYS, DBSIZE, RANDOMKEY and FLUSHDB. They only see the keys that the caller may use.
import type { Random } from '../base/random.ts'
import { ITERATE_LIMIT_MAX, REDIS_PATTERN_EFFORT_MAX } from '../contract/limits.ts'
import { permittedPrefixes } from '../services/authorization/grants.ts'
import type { Caller } from '../services/caller.ts'
import type { KeyValueService } from '../services/key-values.ts'
import type { Space } from '../state/commands/commands.ts'
import { integerOf, word } from './arguments.ts'
import type { ClusterQuestions } from './cluster-questions.ts'
import { RedisError, SYNTAX_ERROR } from './errors.ts'
import { globOf, literalStart } from './glob.ts'

/** Keys that KEYS returns. */
const REDIS_KEYS_MAX = 100_000
/** Pages of this size are read fastest. COUNT can ask for larger ones. */
const PAGE_KEYS_MIN = 200
const NO_BYTES = Buffer.alloc(0)

interface KeyLists {
  readonly store: KeyValueService
  readonly caller: Caller
  readonly space: Space
  readonly questions: ClusterQuestions
}

interface Page {
  readonly keys: readonly Buffer[]
  /** The next page begins after this key. Null if this is the last one. */
  readonly last: Buffer | null
}

/** The next keys that match `pattern`. A page can be empty although others follow. */
async function pageOf({ caller, store }: KeyLists, pattern: string, after: Buffer, limit: number): Promise<Page> {
  const matches = globOf(pattern)
  const prefixes = permittedPrefixes(caller, Buffer.from(literalStart(pattern)))
  for (const prefix of prefixes) {
    const isInside = after.subarray(0, prefix.length).equals(prefix) && after.length > 0
    if (!isInside && after.compare(prefix) > 0) continue
    const request = { prefix, after: isInside ? after : null, offset: 0, limit }
    const { keys, nextOffset } = await store.list(caller, request, 'linearizable')
    const last = keys.at(-1) ?? null
    if (last === null) continue
    const isEnd = keys.length < limit && nextOffset === null && prefix === prefixes.at(-1)
    const effort = { left: REDIS_PATTERN_EFFORT_MAX }
    return { keys: keys.filter((key) => matches(key.toString(), effort)), last: isEnd ? null : last }
  }
  return { keys: [], last: null }
}

export async function scan(
  lists: KeyLists,
  [, cursorText, ...options]: readonly Buffer[],
): Promise<{ readonly cursor: number; readonly keys: readonly Buffer[] }> {
  const { caller, questions, space } = lists
  const cursor = integerOf(cursorText, 'ERR invalid cursor')
  let pattern = '*'
  let limit = PAGE_KEYS_MIN
  let hasStrings = true
  for (let at = 0; at < options.length; at += 2) {
    const [name, value] = [word(options[at]), options[at + 1]]
    if (value === undefined) throw new RedisError(SYNTAX_ERROR)
    if (name === 'MATCH') pattern = value.toString()
    else if (name === 'COUNT' && integerOf(value) > 0) {
      limit = Math.min(Math.max(integerOf(value), PAGE_KEYS_MIN), ITERATE_LIMIT_MAX)
    } else if (name === 'TYPE') hasStrings = word(value) === 'STRING'
    else throw new RedisError(SYNTAX_ERROR)
  }
  if (!hasStrings) return { cursor: 0, keys: [] }
  const place = cursor === 0 ? undefined : await questions.placeOf(cursor)
  if (cursor !== 0 && (place?.entityId !== caller.entityId || place.space !== space)) {
    throw new RedisError(
      'ERR invalid cursor: the node that returned it has restarted, or it is too old. Start again with 0',
    )
  }
  const { keys, last } = await pageOf(lists, pattern, place?.after ?? NO_BYTES, limit)
  return { cursor: last === null ? 0 : questions.remember({ entityId: caller.entityId, space, after: last }), keys }
}

/** `hold` counts the memory of each page. */
export async function keysMatching(
  lists: KeyLists,
  pattern: string,
  hold: (keys: readonly Buffer[]) => void,
): Promise<readonly Buffer[]> {
  const found: Buffer[] = []
  for (let after: Buffer | null = NO_BYTES; after !== null;) {
    const page: Page = await pageOf(lists, pattern, after, ITERATE_LIMIT_MAX)
    hold(page.keys)
    found.push(...page.keys)
    if (found.length > REDIS_KEYS_MAX) throw new RedisError(`ERR more than ${REDIS_KEYS_MAX} keys match. Use SCAN`)
    after = page.last
  }
  return found
}

export async function permittedKeyCount({ caller, store }: KeyLists): Promise<number> {
  let count = 0
  for (const prefix of permittedPrefixes(caller, NO_BYTES)) count += await store.count(caller, prefix, 'linearizable')
  return count
}

export async function randomKey(lists: KeyLists, random: Random): Promise<Buffer | null> {
  const { caller, store } = lists
  const count = await permittedKeyCount(lists)
  if (count === 0) return null
  let offset = random.int(count)
  for (const prefix of permittedPrefixes(caller, NO_BYTES)) {
    const { keys } = await store.list(caller, { prefix, after: null, offset, limit: 1 }, 'linearizable')
    if (keys[0] !== undefined) return keys[0]
    offset -= await store.count(caller, prefix, 'linearizable')
    if (offset < 0) break
  }
  // Keys have been deleted in the meantime.
  return (await pageOf(lists, '*', NO_BYTES, 1)).keys[0] ?? null
}

export async function flush({ caller, store }: KeyLists): Promise<void> {
  for (const prefix of permittedPrefixes(caller, NO_BYTES)) {
    while (!(await store.deleteRange(caller, prefix)).done);
  }
}
