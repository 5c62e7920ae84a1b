// The commands for sorted sets.
import type { KeyEvent } from '../../state/key-events.ts'
import { numberText } from '../lua/libraries/wide-numbers.ts'
import { wrongCount } from '../protocol/errors.ts'
import type { Call } from './call.ts'
import { FOR_WORKERS, command } from './command.ts'
import type { Command, Commands } from './command.ts'
import { replyPairs, replyRandom, scan } from './members.ts'
import {
  NOT_POSITIVE,
  atLeast,
  countUpToLimit,
  countedKeys,
  fail,
  floatOf,
  integerOf,
  lower,
  oneOf,
  popOptionsOf,
  ranksOf,
  timeoutMsOf,
  upper,
} from './options.ts'
import { SortedSet, decodeScore } from './sorted-set.ts'
import type { Bound, Scored } from './sorted-set.ts'

const { open } = SortedSet
const ADD_OPTIONS = new Set(['NX', 'XX', 'GT', 'LT', 'CH', 'INCR'])
const ENDS = ['MIN', 'MAX'] as const
type End = (typeof ENDS)[number]
type By = 'RANK' | 'BYSCORE' | 'BYLEX'

const waitFor = (seconds: string | undefined) => ({ type: 'zset', timeoutMs: timeoutMsOf(seconds) }) as const

function replyScore({ out }: Call, score: number | undefined): void {
  if (score === undefined) out.null()
  else out.double(numberText(score))
}

function replyScored(call: Call, all: readonly Scored[], withScores: boolean, isNested?: boolean): void {
  if (withScores) replyPairs(call, all, (score) => replyScore(call, score), isNested)
  else call.texts(all.map(([member]) => member))
}

export function storeScored(call: Call, event: KeyEvent, key: string, all: readonly Scored[]): void {
  const set = new SortedSet(call.replace(key, 'zset'))
  for (const one of all) set.set(...one)
  call.out.integer(call.notify(event, key, set.count))
}

export function addScored(call: Call, [key, ...args]: readonly string[]): void {
  const start = args.findIndex((one) => !ADD_OPTIONS.has(upper(one)))
  if (start === -1 || (args.length - start) % 2 !== 0) fail()
  const options = new Set(args.slice(0, start).map(upper))
  const [nx, xx, gt, lt, ch, isAdded] = [...ADD_OPTIONS].map((name) => options.has(name))
  if (nx && xx) fail('ERR XX and NX options at the same time are not compatible')
  if (Number(nx) + Number(gt) + Number(lt) > 1)
    fail('ERR GT, LT, and/or NX options at the same time are not compatible')
  if (isAdded && args.length - start > 2) fail('ERR INCR option supports a single increment-element pair')
  // The reply reveals a score.
  if (isAdded) call.require('cas')
  const given: Scored[] = []
  for (let at = start; at < args.length; at += 2) given.push([args[at + 1] ?? '', floatOf(args[at])])
  const set = open(call, key)
  let [addedCount, changedCount] = [0, 0]
  let last: number | undefined
  for (const [member, number] of given) {
    const before = set.scoreOf(member)
    if (before === undefined ? xx : nx) continue
    const score = isAdded ? (before ?? 0) + number : number
    if (Number.isNaN(score)) fail('ERR resulting score is not a number (NaN)')
    if (before !== undefined && ((gt && score <= before) || (lt && score >= before))) continue
    set.set(member, score)
    last = score
    addedCount += Number(before === undefined)
    changedCount += Number(score !== before)
  }
  call.notify(isAdded ? 'zincr' : 'zadd', key, changedCount)
  if (isAdded) replyScore(call, last)
  else call.out.integer(ch ? changedCount : addedCount)
}

function scoreBoundOf(text = ''): Bound<number> {
  const isIncluded = !text.startsWith('(')
  // Redis reads an empty number as 0.
  return { isIncluded, value: floatOf((isIncluded ? text : text.slice(1)) || '0', 'ERR min or max is not a float') }
}

function memberBoundOf(text = ''): Bound<string | number> {
  if (text === '-' || text === '+') return { isIncluded: false, value: text === '-' ? -1 : 1 }
  if (!text.startsWith('[') && !text.startsWith('(')) fail('ERR min or max not valid string range item')
  return { isIncluded: text.startsWith('['), value: text.slice(1) }
}

/** Reads the bounds of a range, and then finds it. Reversed, the first bound is the upper one. */
function find(call: Call, by: By, [key, first, last]: readonly (string | undefined)[], isReversed = false) {
  const [min, max] = isReversed ? [last, first] : [first, last]
  let ranksIn: (set: SortedSet) => readonly [number, number]
  if (by === 'BYSCORE') {
    const [low, high] = [scoreBoundOf(min), scoreBoundOf(max)]
    ranksIn = (set) => [set.rankOfScore(low, false), set.rankOfScore(high, true)]
  } else if (by === 'BYLEX') {
    const [low, high] = [memberBoundOf(min), memberBoundOf(max)]
    ranksIn = (set) => [set.rankOfMember(low, false), set.rankOfMember(high, true)]
  } else {
    const positions = [integerOf(first), integerOf(last)] as const
    ranksIn = ({ count }) => {
      const [start, end] = ranksOf(...positions, count)
      return isReversed ? [count - end, count - start] : [start, end]
    }
  }
  const set = open(call, key)
  const [start, end] = ranksIn(set)
  return { set, start, end: Math.max(start, end) }
}

/** `fixed` is what the name of the command says. Without it, options do. */
function range(call: Call, args: readonly string[], fixed?: { by: By; isReversed: boolean }, target?: string): void {
  let { by, isReversed } = fixed ?? { by: 'RANK', isReversed: false }
  let [withScores, offset, limit] = [false, 0, -1]
  for (let at = 3; at < args.length; at += 1) {
    const name = upper(args[at])
    if (name === 'WITHSCORES' && target === undefined) withScores = true
    else if (name === 'LIMIT' && at + 2 < args.length) {
      ;[offset, limit] = [integerOf(args[at + 1]), integerOf(args[at + 2])]
      at += 2
    } else if (fixed !== undefined) fail()
    else if (name === 'REV' && !isReversed) isReversed = true
    else by = by === 'RANK' ? oneOf(name, 'BYSCORE', 'BYLEX') : fail()
  }
  if (by === 'RANK' && limit !== -1)
    fail('ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX')
  if (by === 'BYLEX' && withScores) fail('ERR syntax error, WITHSCORES not supported in combination with BYLEX')
  if (by === 'RANK') offset = 0
  const { end, set, start } = find(call, by, args, isReversed)
  const count = offset < 0 ? 0 : Math.min(end - start - offset, limit < 0 ? Number.POSITIVE_INFINITY : limit)
  const from = isReversed ? end - offset - count : start + offset
  const found = count <= 0 ? [] : set.range(from, from + count, isReversed)
  if (target !== undefined) return storeScored(call, 'zrangestore', target, [...found])
  const isNested = withScores && call.out.version === 3
  call.out.array(Math.max(0, count) * (withScores && !isNested ? 2 : 1))
  call.each(Math.max(0, count), found, ([member, score]) => {
    if (isNested) call.out.array(2)
    call.text(member)
    if (withScores) replyScore(call, score)
  })
}

const rangeCommand = (by: By, isReversed: boolean): Command =>
  command(-4, 'get', (call, args) => range(call, args, { by, isReversed }))

const countCommand = (by: By, access: 'delete' | 'get'): Command =>
  command(4, access, (call, args) => {
    const { end, set, start } = find(call, by, args)
    call.out.integer(end - start)
    if (access === 'get') return
    set.deleteRange(start, end)
    call.notify(`zremrange${by === 'RANK' ? 'byrank' : lower(by)}`, args[0], end - start)
  })

const rankCommand = (name: string, isReversed: boolean): Command =>
  command(-3, 'get', (call, [key, member = '', option, ...more]) => {
    if (more.length > 0) fail(wrongCount(name))
    if (option !== undefined) oneOf(option, 'WITHSCORE')
    const set = open(call, key)
    const score = set.scoreOf(member)
    if (score === undefined) return option === undefined ? call.out.null() : call.out.nullArray()
    if (option !== undefined) call.out.array(2)
    const rank = set.rankOf([member, score])
    call.out.integer(isReversed ? set.count - 1 - rank : rank)
    if (option !== undefined) replyScore(call, score)
  })

function pop(call: Call, key: string | undefined, end: End, count: number): Scored[] {
  const set = open(call, key)
  const start = end === 'MIN' ? 0 : Math.max(0, set.count - count)
  const found = [...set.range(start, start + count, end === 'MAX')]
  set.deleteRange(start, start + found.length)
  call.notify(`zpop${lower(end)}`, key, found.length)
  return found
}

const popCommand = (end: End): Command =>
  command(-2, 'getdel', (call, [key, countText, ...more]) => {
    if (more.length > 0) fail()
    const count = countText === undefined ? 1 : atLeast(0, countText, NOT_POSITIVE)
    replyScored(call, pop(call, key, end, count), true, countText === undefined ? false : undefined)
  })

const firstKeyOf = (call: Call, keys: readonly string[]): string | undefined =>
  keys.find((key) => open(call, key).count > 0)

const blockingPop = (end: End): Command =>
  command(
    -3,
    'getdel',
    (call, args) => {
      timeoutMsOf(args.at(-1))
      const key = firstKeyOf(call, args.slice(0, -1))
      if (key === undefined) return call.out.nullArray()
      const [[member, score] = []] = pop(call, key, end, 1)
      call.out.array(3)
      call.text(key)
      call.text(member)
      replyScore(call, score)
    },
    { keys: [1, -2, 1], wait: (args) => waitFor(args.at(-1)) },
  )

function popMany(call: Call, args: readonly string[], seconds = '0'): void {
  const { count, end, keys } = popOptionsOf(args, ...ENDS)
  timeoutMsOf(seconds)
  const key = firstKeyOf(call, keys)
  if (key === undefined) return call.out.nullArray()
  call.out.array(2)
  call.text(key)
  replyScored(call, pop(call, key, end, count), true, true)
}

// The commands that combine sorted sets also accept sets, whose members have the score 1.

type Source = Pick<SortedSet, 'count' | 'range' | 'scoreOf'>
type Operation = 'UNION' | 'INTER' | 'DIFF'

const orZero = (score: number): number => (Number.isNaN(score) ? 0 : score)
const AGGREGATES = {
  SUM: (one: number, other: number) => orZero(one + other),
  MIN: (one: number, other: number) => (other < one ? other : one),
  MAX: (one: number, other: number) => (other > one ? other : one),
}

function sourceOf(call: Call, key: string): Source {
  if (call.typeOf(key) !== 'set') return open(call, key)
  const set = call.open(key, 'set').members
  return {
    count: set.count,
    *range() {
      for (const [member] of set.range()) yield [member, 1]
    },
    scoreOf: (member) => (set.get(member) === undefined ? undefined : 1),
  }
}

function sourcesOf(call: Call, name: string, args: readonly string[]): Source[] {
  const keyCount = integerOf(args[0])
  if (keyCount < 1) fail(`ERR at least 1 input key is needed for '${name.toLowerCase()}' command`)
  return keyCount < args.length ? countedKeys(args).map((key) => sourceOf(call, key)) : fail()
}

function* combined(
  operation: Operation,
  sources: readonly Source[],
  weights: readonly number[] = [],
  aggregate = AGGREGATES.SUM,
): Generator<Scored> {
  const weighted = sources.map((source, at) => ({ source, weight: weights[at] ?? 1 }))
  // Sums depend on the order, and this is the one that Redis uses.
  if (operation !== 'DIFF') weighted.sort((one, other) => one.source.count - other.source.count)
  if (operation === 'UNION') {
    const scores = new Map<string, number>()
    for (const { source, weight } of weighted) {
      for (const [member, own] of source.range()) {
        const [before, score] = [scores.get(member), orZero(own * weight)]
        scores.set(member, before === undefined ? score : aggregate(before, score))
      }
    }
    return yield* scores
  }
  const [first, ...others] = weighted
  for (const [member, own] of first?.source.range() ?? []) {
    let score = orZero(own * (first?.weight ?? 1))
    const isIncluded = others.every(({ source, weight }) => {
      const other = source.scoreOf(member)
      if (other !== undefined) score = aggregate(score, other * weight)
      return (other === undefined) === (operation === 'DIFF')
    })
    if (isIncluded) yield [member, score]
  }
}

function combine(call: Call, operation: Operation, args: readonly string[], target?: string): void {
  const sources = sourcesOf(call, `Z${operation}${target === undefined ? '' : 'STORE'}`, args)
  let [withScores, aggregate] = [false, AGGREGATES.SUM]
  let weights: number[] = []
  for (let at = 1 + sources.length; at < args.length; at += 1) {
    const name = upper(args[at])
    if (name === 'WITHSCORES' && target === undefined) withScores = true
    else if (operation === 'DIFF') fail()
    else if (name === 'WEIGHTS' && at + sources.length < args.length)
      weights = sources.map(() => floatOf(args[(at += 1)], 'ERR weight value is not a float'))
    else aggregate = name === 'AGGREGATE' ? AGGREGATES[oneOf(args[(at += 1)], 'SUM', 'MIN', 'MAX')] : fail()
  }
  const found = [...combined(operation, sources, weights, aggregate)].sort(
    ([member, score], [otherMember, otherScore]) =>
      score === otherScore ? (member < otherMember ? -1 : 1) : score - otherScore,
  )
  if (target === undefined) replyScored(call, found, withScores)
  else storeScored(call, `z${lower(operation)}store`, target, found)
}

const combineCommands = (operation: Operation): Commands => ({
  [`Z${operation}`]: command(-3, 'get', (call, args) => combine(call, operation, args), { moreKeys: countedKeys }),
  [`Z${operation}STORE`]: command(-4, 'cas', (call, [target, ...args]) => combine(call, operation, args, target), {
    keys: [1, 1, 1],
    moreKeys: (args) => countedKeys(args.slice(1)),
    flags: ['fills-key'],
  }),
})

function remove(call: Call, [key, ...members]: readonly string[]): void {
  const set = open(call, key)
  call.out.integer(call.notify('zrem', key, members.filter((member) => set.delete(member)).length))
}

export const SORTED_SET_COMMANDS: Commands = {
  ZADD: command(-4, 'set', addScored),
  ZINCRBY: command(4, 'cas', (call, [key = '', ...args]) => addScored(call, [key, 'INCR', ...args])),
  ZREM: command(-3, 'delete', remove, FOR_WORKERS),
  ZREMRANGEBYRANK: countCommand('RANK', 'delete'),
  ZREMRANGEBYSCORE: countCommand('BYSCORE', 'delete'),
  ZREMRANGEBYLEX: countCommand('BYLEX', 'delete'),
  ZPOPMIN: popCommand('MIN'),
  ZPOPMAX: popCommand('MAX'),
  BZPOPMIN: blockingPop('MIN'),
  BZPOPMAX: blockingPop('MAX'),
  ZMPOP: command(-4, 'getdel', (call, args) => popMany(call, args), { moreKeys: countedKeys }),
  BZMPOP: command(-5, 'getdel', (call, [seconds, ...args]) => popMany(call, args, seconds), {
    moreKeys: (args) => countedKeys(args.slice(1)),
    wait: ([seconds]) => waitFor(seconds),
  }),
  ZRANGESTORE: command(-5, 'cas', (call, [target, ...args]) => range(call, args, undefined, target), {
    keys: [1, 2, 1],
    flags: ['fills-key'],
  }),

  ZCARD: command(2, 'get', (call, [key]) => call.out.integer(open(call, key).count)),
  ZSCORE: command(3, 'get', (call, [key, member = '']) => replyScore(call, open(call, key).scoreOf(member))),
  ZMSCORE: command(-3, 'get', (call, [key, ...members]) => {
    const set = open(call, key)
    call.out.array(members.length)
    for (const member of members) replyScore(call, set.scoreOf(member))
  }),
  ZRANK: rankCommand('zrank', false),
  ZREVRANK: rankCommand('zrevrank', true),
  ZCOUNT: countCommand('BYSCORE', 'get'),
  ZLEXCOUNT: countCommand('BYLEX', 'get'),
  ZRANGE: command(-4, 'get', (call, args) => range(call, args)),
  ZREVRANGE: rangeCommand('RANK', true),
  ZRANGEBYSCORE: rangeCommand('BYSCORE', false),
  ZREVRANGEBYSCORE: rangeCommand('BYSCORE', true),
  ZRANGEBYLEX: rangeCommand('BYLEX', false),
  ZREVRANGEBYLEX: rangeCommand('BYLEX', true),
  ZRANDMEMBER: command(-2, 'get', (call, [key, ...options]) =>
    replyRandom(call, options, () => open(call, key).byMember, {
      option: 'WITHSCORES',
      write: (score) => replyScore(call, decodeScore(score)),
    }),
  ),
  ZSCAN: command(-3, 'get', (call, [key, ...options]) =>
    scan(
      call,
      options,
      () => open(call, key).byMember,
      {
        option: 'NOSCORES',
        textOf: (score) => numberText(decodeScore(score)),
      },
      // Libraries rely on this order for a small set, which is a single page.
      (entries) => entries.toSorted(([, one], [, other]) => Number(one > other) - Number(one < other)),
    ),
  ),
  ...combineCommands('UNION'),
  ...combineCommands('INTER'),
  ...combineCommands('DIFF'),
  ZINTERCARD: command(
    -3,
    'get',
    (call, args) => {
      const sources = sourcesOf(call, 'ZINTERCARD', args)
      call.out.integer(countUpToLimit(args.slice(1 + sources.length), () => combined('INTER', sources)))
    },
    { moreKeys: countedKeys },
  ),
}
