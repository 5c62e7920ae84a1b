// The commands for all keys of a database.
import { assert } from '../../base/assert.ts'
import { DATABASE_COUNT, ITERATE_LIMIT_MAX } from '../../contract/limits.ts'
import { nameOf } from '../../state/database-keys.ts'
import { ALL_KEYS } from '../nodes/stored-keys.ts'
import { integerOf, word } from '../protocol/arguments.ts'
import { RedisError, SYNTAX_ERROR } from '../protocol/errors.ts'
import type { Replies } from '../protocol/reply-writer.ts'
import type { AccessName } from './access.ts'
import type { Later } from './call.ts'
import { NO_KEYS } from './command.ts'
import type { Command, Commands } from './command.ts'
import { typeOf } from './plan.ts'

/** Pages of this size are read fastest. COUNT can ask for larger ones. */
const PAGE_KEYS_MIN = 200

const listing = (arity: number, access: AccessName, list: NonNullable<Command['list']>): Command => ({
  arity,
  access,
  list,
  keys: NO_KEYS,
})

const once = <Value>(value: Later<Value>, next: (value: Value) => Later<void>): Later<void> =>
  value instanceof Promise ? value.then(next) : next(value)

const flushing = (numbers?: readonly number[]): Command =>
  listing(-1, 'deleteRange', (lists, [, mode, ...more], out) => {
    if (more.length > 0 || !['', 'ASYNC', 'SYNC'].includes(word(mode))) throw new RedisError(SYNTAX_ERROR)
    assert(lists.flush !== undefined, 'a flush runs as a job')
    lists.flush(numbers)
    out.status('OK')
  })

export const KEY_LIST_COMMANDS: Commands = {
  SCAN: listing(-2, 'iterate', (lists, args, out) => {
    const { typeName, withType, ...options } = scanOptionsOf(args)
    return once(lists.scan(options), ({ cursor, keys }) =>
      once(typeName === null && !withType ? [] : lists.read(keys), (found) => {
        const types = found.map((one) => (one.ok ? typeOf(one) : 'none'))
        out.array(2)
        out.bytes(String(cursor))
        const shown = [...keys.entries()].filter(([at]) =>
          typeName === null ? types[at] !== 'none' : types[at] === typeName,
        )
        out.array(shown.length * (withType ? 2 : 1))
        for (const [at, key] of shown) {
          out.bytes(nameOf(key))
          if (withType) out.bytes(String(types[at]))
        }
      }),
    )
  }),
  KEYS: listing(2, 'iterate', (lists, [, pattern = ALL_KEYS], out) =>
    once(lists.matching(pattern), (keys) => replyKeys(out, keys)),
  ),
  RANDOMKEY: listing(1, 'iterate', (lists, _, out) => once(lists.random(), (key) => out.bytes(key && nameOf(key)))),
  DBSIZE: listing(1, 'count', (lists, _, out) => once(lists.count(), (count) => out.integer(count))),
  FLUSHDB: flushing(),
  FLUSHALL: flushing([...Array(DATABASE_COUNT).keys()]),
}

function replyKeys(out: Replies, keys: readonly Buffer[]): void {
  out.array(keys.length)
  for (const key of keys) out.bytes(nameOf(key))
}

/** `typeName` is null for all types. Upstash's libraries can add WITHTYPE as the last option. */
function scanOptionsOf([, cursorText, ...options]: readonly Buffer[]) {
  const cursor = integerOf(cursorText, 'ERR invalid cursor')
  if (!Number.isSafeInteger(cursor) || cursor < 0) throw new RedisError('ERR invalid cursor')
  let pattern: Buffer = ALL_KEYS
  let limit = PAGE_KEYS_MIN
  let typeName: string | null = null
  const withType = options.length % 2 === 1 && word(options.at(-1)) === 'WITHTYPE'
  if (withType) options.pop()
  for (let at = 0; at < options.length; at += 2) {
    const [name, value] = [word(options[at]), options[at + 1]]
    if (value === undefined) throw new RedisError(SYNTAX_ERROR)
    if (name === 'MATCH') pattern = value
    else if (name === 'COUNT' && integerOf(value) > 0) {
      limit = Math.min(Math.max(integerOf(value), PAGE_KEYS_MIN), ITERATE_LIMIT_MAX)
    } else if (name === 'TYPE') typeName = word(value).toLowerCase()
    else throw new RedisError(SYNTAX_ERROR)
  }
  return { cursor, pattern, limit, typeName, withType }
}
