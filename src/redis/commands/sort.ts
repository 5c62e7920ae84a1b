// SORT, which orders the members of a list or set by themselves or by other keys.
import type { Entry } from '../../collections/tree.ts'
import { KEY_BYTES_MAX } from '../../contract/limits.ts'
import type { Call } from './call.ts'
import { command } from './command.ts'
import type { Commands } from './command.ts'
import { Hash } from './hash.ts'
import { fail, floatOf, integerOf, oneOf, storeTargetIn } from './options.ts'
import { SortedSet } from './sorted-set.ts'
import type { Scored } from './sorted-set.ts'

/** A pattern takes about as long as looking at this many members. */
const PATTERN_MEMBERS = 4

function optionsOf(args: readonly string[], mayStore: boolean) {
  const options = { order: 1, isAlpha: false, isSorted: true, offset: 0, count: -1, by: '#', gets: [] as string[] }
  let target: string | undefined
  const rest = args.values()
  const next = (): string => rest.next().value ?? fail()
  for (const text of rest) {
    const option = oneOf(text, 'ASC', 'DESC', 'ALPHA', 'LIMIT', 'BY', 'GET', 'STORE')
    if (option === 'ALPHA') options.isAlpha = true
    else if (option === 'LIMIT') [options.offset = 0, options.count = 0] = [next(), next()].map((one) => integerOf(one))
    else if (option === 'BY') options.isSorted = (options.by = next()).includes('*') && options.isSorted
    else if (option === 'GET') options.gets.push(next())
    else if (option === 'STORE') target = mayStore ? next() : fail()
    else options.order = option === 'ASC' ? 1 : -1
  }
  return { ...options, target }
}

/** What `#`, `key:*` or `key:*->field` means for a member. */
function lookUpFor(call: Call, pattern: string, member: string): string | undefined {
  call.spend(PATTERN_MEMBERS)
  const star = pattern.indexOf('*')
  if (star === -1) return pattern === '#' ? member : undefined
  const arrow = pattern.indexOf('->', star)
  const field = arrow === -1 ? '' : pattern.slice(arrow + 2)
  const key = pattern.slice(0, star) + member + pattern.slice(star + 1, field === '' ? undefined : arrow)
  if (key.length > KEY_BYTES_MAX || call.typeOf(key) !== (field === '' ? 'string' : 'hash')) return undefined
  return field === '' ? call.string(key)?.toString('latin1') : new Hash(call, key).get(field)
}

const compare = <Value>(one: Value, other: Value): number => Number(one > other) - Number(one < other)

function sort(call: Call, [key = '', ...args]: readonly string[], mayStore: boolean): void {
  const { by, count, gets, isAlpha, isSorted, offset, order, target } = optionsOf(args, mayStore)
  const type = (['set', 'zset'] as const).find((one) => one === call.typeOf(key)) ?? 'list'
  const source = type === 'zset' ? SortedSet.open(call, key) : call.open(key, type).members
  const membersIn = (...range: Parameters<SortedSet['range']>): string[] =>
    Array.from<Entry | Scored, string>(source.range(...range), (entry) => String(entry[Number(type === 'list')]))
  const start = Math.min(Math.max(0, offset), source.count)
  const end = count < 0 ? source.count : Math.min(start + count, source.count)

  // Members can be repeated, and their weights can be long.
  const weights = new Map<string, number | string>()
  const all = isSorted ? membersIn() : []
  for (const member of new Set(all)) {
    const text = lookUpFor(call, by, member)
    if (isAlpha) weights.set(member, text === undefined ? '' : `+${text}`)
    else weights.set(member, floatOf(text?.trimStart() ?? '0', "ERR One or more scores can't be converted into double"))
  }
  all.sort(
    (one, other) => order * (compare(weights.get(one), weights.get(other)) || (isAlpha ? 0 : compare(one, other))),
  )
  const members = isSorted
    ? all.slice(start, end)
    : order === 1
      ? membersIn(start, end)
      : membersIn(source.count - end, source.count - start, true)

  const patterns = gets.length === 0 ? ['#'] : gets
  const values = members.values().flatMap((member) => patterns.values().map((one) => lookUpFor(call, one, member)))
  if (target === undefined) {
    call.out.array(members.length * patterns.length)
    return values.forEach((one) => call.text(one))
  }
  const list = call.replace(target, 'list').members
  for (const value of values) list.insertAt(list.count, value ?? '')
  call.out.integer(call.notify('sortstore', target, list.count))
}

export const SORT_COMMANDS: Commands = {
  SORT: command(-2, 'cas', (call, args) => sort(call, args, true), {
    keys: [1, 1, 1],
    moreKeys: (args) => storeTargetIn(args.slice(1)),
    flags: ['fills-key'],
  }),
  SORT_RO: command(-2, 'get', (call, args) => sort(call, args, false), {
    keys: [1, 1, 1],
    moreKeys: () => [],
    flags: ['finds-keys'],
  }),
}
