// The commands for sets. The tree has the members as keys, with empty values.
import type { Tree } from '../../collections/tree.ts'
import type { Call } from './call.ts'
import { FOR_WORKERS, command } from './command.ts'
import type { Command, Commands, More } from './command.ts'
import { deleteAll, keysIn, randomEntries, replyRandom, scan } from './members.ts'
import { NOT_POSITIVE, atLeast, countUpToLimit, countedKeys, fail } from './options.ts'

/** Redis keeps a set of up to this many integers in their order, and programs rely on that. */
const SORTED_COUNT_MAX = 512

const setOf = (call: Call, key = ''): Tree => call.open(key, 'set').members
const has = (set: Tree, member: string): boolean => set.get(member) !== undefined
const allKeys: More = { keys: [1, -1, 1] }

function replySet(call: Call, members: string[]): void {
  if (members.length <= SORTED_COUNT_MAX && members.every((one) => /^-?\d+$/.test(one)))
    members.sort((one, other) => Number(one) - Number(other))
  call.out.set(members.length)
  for (const member of members) call.text(member)
}

function replyMembers(call: Call, set: Tree): void {
  const { count } = set
  if (count === 0 || count > SORTED_COUNT_MAX) {
    call.out.set(count)
    return call.each(count, set.range(), ([member]) => call.text(member))
  }
  const members: string[] = []
  call.each(count, set.range(), ([member]) => {
    if (members.push(member) === count) replySet(call, members)
  })
}

const OPERATIONS = {
  *inter(sets) {
    const [smallest, ...others] = sets.toSorted((one, other) => one.count - other.count)
    for (const [member] of smallest?.range() ?? []) if (others.every((set) => has(set, member))) yield member
  },
  *union(sets) {
    const members = new Set<string>()
    for (const set of new Set(sets)) for (const [member] of set.range()) members.add(member)
    yield* members
  },
  *diff([first, ...rest]) {
    const others = [...new Set(rest)].filter(({ count }) => count > 0)
    for (const [member] of first?.range() ?? []) if (!others.some((set) => has(set, member))) yield member
  },
} satisfies Record<string, (sets: readonly Tree[]) => Generator<string>>

function combined(call: Call, name: keyof typeof OPERATIONS, keys: readonly string[]): Generator<string> {
  return OPERATIONS[name]((name === 'diff' ? keys : [...new Set(keys)]).map((key) => setOf(call, key)))
}

const readCommand = (name: keyof typeof OPERATIONS): Command =>
  command(-2, 'get', (call, keys) => replySet(call, [...combined(call, name, keys)]), allKeys)

const storeCommand = (name: keyof typeof OPERATIONS): Command =>
  command(
    -3,
    'cas',
    (call, [target = '', ...keys]) => {
      const members = [...combined(call, name, keys)]
      const set = call.replace(target, 'set').members
      for (const member of members) set.set(member, '')
      call.out.integer(call.notify(`s${name}store`, target, set.count))
    },
    { ...allKeys, flags: ['fills-key'] },
  )

function move(call: Call, [source, target, member = '']: readonly string[]): void {
  const from = setOf(call, source)
  const to = from.count === 0 ? from : setOf(call, target)
  const isThere = has(from, member)
  if (isThere && from !== to) {
    from.delete(member)
    call.notify('srem', source)
    if (to.set(member, '') === undefined) call.notify('sadd', target)
  }
  call.out.integer(Number(isThere))
}

export const SET_COMMANDS: Commands = {
  SADD: command(-3, 'set', (call, [key, ...members]) => {
    const set = setOf(call, key)
    call.out.integer(call.notify('sadd', key, members.filter((member) => set.set(member, '') === undefined).length))
  }),
  SREM: command(-3, 'delete', (call, [key, ...members]) =>
    call.out.integer(call.notify('srem', key, deleteAll(setOf(call, key), members))),
  ),
  SPOP: command(-2, 'getdel', (call, [key = '', countText, ...more]) => {
    if (more.length > 0) fail()
    const count = countText === undefined ? 1 : atLeast(0, countText, NOT_POSITIVE)
    const set = call.open(key, 'set')
    const members = keysIn(randomEntries(call, set.members, count))
    if (members.length > 0 && members.length === set.members.count) set.clear()
    else deleteAll(set.members, members)
    call.notify('spop', key, members.length)
    if (countText === undefined) call.text(members[0])
    else replySet(call, members)
  }),
  SMOVE: command(4, 'cas', move, { ...FOR_WORKERS, keys: [1, 2, 1] }),
  SINTERSTORE: storeCommand('inter'),
  SUNIONSTORE: storeCommand('union'),
  SDIFFSTORE: storeCommand('diff'),

  SCARD: command(2, 'get', (call, [key]) => call.out.integer(setOf(call, key).count)),
  SISMEMBER: command(3, 'get', (call, [key, member = '']) => call.out.integer(Number(has(setOf(call, key), member)))),
  SMISMEMBER: command(-3, 'get', (call, [key, ...members]) => {
    const set = setOf(call, key)
    call.out.array(members.length)
    for (const member of members) call.out.integer(Number(has(set, member)))
  }),
  SMEMBERS: command(2, 'get', (call, [key]) => replyMembers(call, setOf(call, key))),
  SRANDMEMBER: command(-2, 'get', (call, [key, ...options]) => replyRandom(call, options, () => setOf(call, key))),
  SSCAN: command(-3, 'get', (call, [key, ...options]) => scan(call, options, () => setOf(call, key))),
  SINTER: readCommand('inter'),
  SUNION: readCommand('union'),
  SDIFF: readCommand('diff'),
  SINTERCARD: command(
    -3,
    'get',
    (call, args) => {
      const keyCount = atLeast(1, args[0], 'ERR numkeys should be greater than 0')
      if (keyCount >= args.length) fail("ERR Number of keys can't be greater than number of args")
      call.out.integer(countUpToLimit(args.slice(1 + keyCount), () => combined(call, 'inter', countedKeys(args))))
    },
    { moreKeys: countedKeys },
  ),
}
