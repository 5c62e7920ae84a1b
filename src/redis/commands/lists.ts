// The commands for lists. The tree has the elements as values, in order.
import type { Entry, Tree } from '../../collections/tree.ts'
import { wrongCount } from '../protocol/errors.ts'
import type { Call } from './call.ts'
import { FOR_WORKERS, command } from './command.ts'
import type { Command, Commands, More, Run } from './command.ts'
import {
  NOT_POSITIVE,
  NO_SUCH_KEY,
  atLeast,
  countedKeys,
  fail,
  firstOf,
  integerOf,
  oneOf,
  popOptionsOf,
  ranksOf,
  timeoutMsOf,
} from './options.ts'

const ENDS = ['LEFT', 'RIGHT'] as const
type End = (typeof ENDS)[number]
const PUSHED = { LEFT: 'lpush', RIGHT: 'rpush' } as const
const POPPED = { LEFT: 'lpop', RIGHT: 'rpop' } as const

const listOf = (call: Call, key = ''): Tree => call.open(key, 'list').members
const valuesIn = (entries: Iterable<Entry>): string[] => Array.from(entries, ([, value]) => value)
const waitFor = (seconds: string | undefined) => ({ type: 'list', timeoutMs: timeoutMsOf(seconds) }) as const

function push(list: Tree, end: End, values: readonly string[]): void {
  for (const value of values) list.insertAt(end === 'LEFT' ? 0 : list.count, value)
}

function pop(call: Call, key: string | undefined, end: End, count: number): string[] {
  const list = listOf(call, key)
  const start = end === 'LEFT' ? 0 : Math.max(0, list.count - count)
  const values = valuesIn(list.range(start, start + count, end === 'RIGHT'))
  list.deleteRange(start, start + count)
  call.notify(POPPED[end], key, values.length)
  return values
}

const pushCommand = (end: End, needsList: boolean): Command =>
  command(-3, 'set', (call, [key, ...values]) => {
    const list = listOf(call, key)
    if (list.count > 0 || !needsList) push(list, end, values)
    call.out.integer(call.notify(PUSHED[end], key, list.count))
  })

const popCommand = (name: string, end: End): Command =>
  command(-2, 'getdel', (call, [key, countText, ...more]) => {
    if (more.length > 0) fail(wrongCount(name))
    if (countText === undefined) return call.text(pop(call, key, end, 1)[0])
    const count = atLeast(0, countText, NOT_POSITIVE)
    const list = listOf(call, key)
    if (list.count === 0) call.out.nullArray()
    else call.texts(pop(call, key, end, count))
  })

/** Replies with the first key that has elements, and calls `reply` for the rest of the reply. */
function popFirst(call: Call, keys: readonly string[], reply: (key: string) => void): void {
  const key = keys.find((one) => listOf(call, one).count > 0)
  if (key === undefined) return call.out.nullArray()
  call.out.array(2)
  call.text(key)
  reply(key)
}

const blockingPop = (end: End): Command =>
  command(
    -3,
    'getdel',
    (call, args) => {
      timeoutMsOf(args.at(-1))
      popFirst(call, args.slice(0, -1), (key) => call.text(pop(call, key, end, 1)[0]))
    },
    { keys: [1, -2, 1], wait: (args) => waitFor(args.at(-1)) },
  )

function popMany(call: Call, args: readonly string[], seconds = '0'): void {
  const { count, end, keys } = popOptionsOf(args, ...ENDS)
  timeoutMsOf(seconds)
  popFirst(call, keys, (key) => call.texts(pop(call, key, end, count)))
}

function move(call: Call, [source, target, fromText, toText, seconds = '0']: readonly (string | undefined)[]): void {
  const [from, to] = [oneOf(fromText, ...ENDS), oneOf(toText, ...ENDS)]
  timeoutMsOf(seconds)
  call.notify(PUSHED[to], target, listOf(call, source).count)
  const values = pop(call, source, from, 1)
  if (values.length > 0) push(listOf(call, target), to, values)
  call.text(values[0])
}

const rotate: Run = (call, [source, target, seconds]) => move(call, [source, target, 'RIGHT', 'LEFT', seconds])
const MOVE: More = { ...FOR_WORKERS, keys: [1, 2, 1] }
const BLOCKING_MOVE = {
  ...MOVE,
  awaitedCount: 1,
  wait: (args) => waitFor(args.at(-1)),
} satisfies More

/** The ranks of the elements that equal `value`, among the first or last `lengthMax`. */
function* ranksIn(list: Tree, value: string, isReversed: boolean, lengthMax = list.count): Generator<number> {
  const length = Math.min(lengthMax, list.count)
  let rank = isReversed ? list.count - 1 : 0
  for (const [, one] of isReversed ? list.range(list.count - length, list.count, true) : list.range(0, length)) {
    if (one === value) yield rank
    rank += isReversed ? -1 : 1
  }
}

function findPositions(call: Call, [key, value = '', ...options]: readonly string[]): void {
  let [rank, lengthMax] = [1, 0]
  let count: number | undefined
  for (let at = 0; at < options.length; at += 2) {
    const [name, text] = [oneOf(options[at], 'RANK', 'COUNT', 'MAXLEN'), options[at + 1]]
    if (name === 'COUNT') count = atLeast(0, text, "ERR COUNT can't be negative")
    else if (name === 'MAXLEN') lengthMax = atLeast(0, text, "ERR MAXLEN can't be negative")
    else rank = integerOf(text)
    if (rank === 0)
      fail(
        "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list",
      )
  }
  const list = listOf(call, key)
  const all = ranksIn(list, value, rank < 0, lengthMax === 0 ? list.count : lengthMax)
  const ranks = firstOf(all.drop(Math.min(Math.abs(rank) - 1, list.count)), (count ?? 1) || list.count)
  if (count !== undefined) call.out.array(ranks.length)
  else if (ranks.length === 0) call.out.null()
  for (const one of ranks) call.out.integer(one)
}

function remove(call: Call, [key, countText, value = '']: readonly string[]): void {
  const count = integerOf(countText)
  const list = listOf(call, key)
  const ranks = firstOf(ranksIn(list, value, count < 0), Math.abs(count) || list.count)
  for (const rank of count < 0 ? ranks : ranks.toReversed()) list.deleteRange(rank, rank + 1)
  call.out.integer(call.notify('lrem', key, ranks.length))
}

export const LIST_COMMANDS: Commands = {
  LPUSH: pushCommand('LEFT', false),
  RPUSH: pushCommand('RIGHT', false),
  LPUSHX: pushCommand('LEFT', true),
  RPUSHX: pushCommand('RIGHT', true),
  LPOP: popCommand('LPOP', 'LEFT'),
  RPOP: popCommand('RPOP', 'RIGHT'),
  BLPOP: blockingPop('LEFT'),
  BRPOP: blockingPop('RIGHT'),
  LMPOP: command(-4, 'getdel', (call, args) => popMany(call, args), { moreKeys: countedKeys }),
  BLMPOP: command(-5, 'getdel', (call, [seconds, ...args]) => popMany(call, args, seconds), {
    moreKeys: (args) => countedKeys(args.slice(1)),
    wait: ([seconds]) => waitFor(seconds),
  }),
  LMOVE: command(5, 'cas', move, MOVE),
  BLMOVE: command(6, 'cas', move, BLOCKING_MOVE),
  RPOPLPUSH: command(3, 'cas', rotate, MOVE),
  BRPOPLPUSH: command(4, 'cas', rotate, BLOCKING_MOVE),

  LSET: command(4, 'set', (call, [key, position, value = '']) => {
    const list = listOf(call, key)
    if (list.count === 0) fail(NO_SUCH_KEY)
    const rank = integerOf(position) + (integerOf(position) < 0 ? list.count : 0)
    if (rank < 0 || rank >= list.count) fail('ERR index out of range')
    list.setAt(rank, value)
    call.notify('lset', key)
    call.out.status('OK')
  }),
  LINSERT: command(5, 'cas', (call, [key, side, pivot = '', value = '']) => {
    const isAfter = oneOf(side, 'BEFORE', 'AFTER') === 'AFTER'
    const list = listOf(call, key)
    const [rank] = ranksIn(list, pivot, false)
    if (rank !== undefined) list.insertAt(rank + Number(isAfter), value)
    if (rank !== undefined) call.notify('linsert', key)
    call.out.integer(rank === undefined && list.count > 0 ? -1 : list.count)
  }),
  LREM: command(4, 'delete', remove, FOR_WORKERS),
  LTRIM: command(4, 'delete', (call, [key = '', first, last]) => {
    const positions = [integerOf(first), integerOf(last)] as const
    const list = call.open(key, 'list')
    const count = call.notify('ltrim', key, list.members.count)
    const [start, end] = ranksOf(...positions, count)
    if (list.isFasterToRefill(count, end - start)) {
      const kept = valuesIn(list.members.range(start, end))
      list.clear()
      push(list.members, 'RIGHT', kept)
    } else {
      list.members.deleteRange(end, count)
      list.members.deleteRange(0, start)
    }
    call.out.status('OK')
  }),

  LLEN: command(2, 'get', (call, [key]) => call.out.integer(listOf(call, key).count)),
  LINDEX: command(3, 'get', (call, [key, position]) => {
    const list = listOf(call, key)
    const at = list.count === 0 ? 0 : integerOf(position)
    call.text(list.at(at < 0 ? list.count + at : at)?.[1])
  }),
  LRANGE: command(4, 'get', (call, [key, first, last]) => {
    const positions = [integerOf(first), integerOf(last)] as const
    const list = listOf(call, key)
    const [start, end] = ranksOf(...positions, list.count)
    call.out.array(end - start)
    call.each(end - start, list.range(start, end), ([, value]) => call.text(value))
  }),
  LPOS: command(-3, 'get', findPositions),
}
