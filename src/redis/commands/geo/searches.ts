// The commands that find the members in a circle, a box or a polygon.
import { POLYGON_CORNERS_MAX } from '../../../contract/limits.ts'
import { Refusal } from '../../protocol/errors.ts'
import type { Call } from '../call.ts'
import { command } from '../command.ts'
import type { Commands, Run } from '../command.ts'
import { fail, firstOf, floatOf, integerOf, oneOf, shown, storeTargetIn, upper } from '../options.ts'
import { SortedSet } from '../sorted-set.ts'
import { storeScored } from '../sorted-sets.ts'
import {
  LATITUDE_MAX,
  LONGITUDE_MAX,
  centerOf,
  isInPolygon,
  metersBetween,
  pointOfScore,
  rangesAround,
  rangesBetween,
} from './grid.ts'
import type { Point } from './grid.ts'

const UNIT_METERS = new Map(Object.entries({ M: 1, KM: 1_000, FT: 0.3048, MI: 1_609.34 }))
/** Checking this many sides of a polygon takes about as long as looking at a member. */
const SIDES_PER_MEMBER = 16
const DETAILS = ['WITHDIST', 'WITHHASH', 'WITHCOORD']

interface Area {
  readonly isBox: boolean
  /** Only for a polygon. */
  readonly corners?: readonly Point[]
  /** From the center. */
  readonly eastMeters: number
  readonly northMeters: number
  readonly unitMeters: number
}

interface Search {
  readonly set: SortedSet
  readonly flags: Set<string>
  center?: Point
  area?: Area
  count?: number
  /** 1 or -1. */
  order?: number
  target?: string | undefined
  storesDistances?: boolean
}

export const metersOfUnit = (name?: string): number =>
  UNIT_METERS.get(upper(name)) ?? fail('ERR unsupported unit provided. please use M, KM, FT, MI')
export const distanceText = (distance: number): string => distance.toFixed(4)

export function pointOf(longitude?: string, latitude?: string): Point {
  const point = [floatOf(longitude), floatOf(latitude)] as const
  if (Math.abs(point[0]) <= LONGITUDE_MAX && Math.abs(point[1]) <= LATITUDE_MAX) return point
  return fail(`ERR invalid longitude,latitude pair ${point.map((one) => one.toFixed(6)).join()}`)
}

export function replyPoint({ out }: Call, point: Point): void {
  out.array(2)
  for (const degrees of point) out.double(degrees.toFixed(17).replace(/\.?0+$/, ''))
}

function pointOfMember({ set }: Search, member = ''): Point {
  return set.count === 0
    ? [0, 0]
    : pointOfScore(set.scoreOf(member) ?? fail(`ERR member ${shown(member)} does not exist`))
}

function circleOf(radiusText?: string, unit?: string): Area {
  const radius = floatOf(radiusText, 'ERR need numeric radius')
  const unitMeters = radius < 0 ? fail('ERR radius cannot be negative') : metersOfUnit(unit)
  return { isBox: false, eastMeters: radius * unitMeters, northMeters: radius * unitMeters, unitMeters }
}

function boxOf(widthText?: string, heightText?: string, unit?: string): Area {
  const [width, height] = [floatOf(widthText, 'ERR need numeric width'), floatOf(heightText, 'ERR need numeric height')]
  const unitMeters = width < 0 || height < 0 ? fail('ERR height or width cannot be negative') : metersOfUnit(unit)
  return { isBox: true, eastMeters: (width * unitMeters) / 2, northMeters: (height * unitMeters) / 2, unitMeters }
}

function polygonOf(countText: string, rest: ArrayIterator<string>): Area {
  const count = integerOf(countText, 'ERR invalid number of vertices')
  const texts = Array.from({ length: Math.min(2 * count, POLYGON_CORNERS_MAX * 2) }, () => rest.next().value)
  if (count < 3 || texts.includes(undefined)) fail('ERR GEOSEARCH BYPOLYGON must have at least 3 vertices')
  if (count > POLYGON_CORNERS_MAX)
    throw new Refusal(`ERR the polygon has too many vertices. The limit is ${POLYGON_CORNERS_MAX}`, {
      limit: 'polygon',
    })
  const corners = Array.from({ length: count }, (_, at) => pointOf(texts[2 * at], texts[2 * at + 1]))
  return { isBox: false, corners, eastMeters: 0, northMeters: 0, unitMeters: 1 }
}

function readOptions(name: string, search: Search, options: readonly string[]): void {
  const rest = options.values()
  const next = (): string => rest.next().value ?? fail()
  for (const text of rest) {
    const option = upper(text)
    if (option === 'ANY' || DETAILS.includes(option)) search.flags.add(option)
    else if (option === 'ASC' || option === 'DESC') search.order = option === 'ASC' ? 1 : -1
    else if (option === 'COUNT') search.count = Math.max(0, integerOf(next())) || fail('ERR COUNT must be > 0')
    else if (option === 'FROMMEMBER' && !search.center) search.center = pointOfMember(search, next())
    else if (option === 'FROMLONLAT' && !search.center) search.center = pointOf(next(), next())
    else if (option === 'BYRADIUS' && !search.area) search.area = circleOf(next(), next())
    else if (option === 'BYBOX' && !search.area) search.area = boxOf(next(), next(), next())
    else if (option === 'BYPOLYGON' && !search.area && !search.center) {
      search.area = polygonOf(next(), rest)
      search.center = centerOf(search.area.corners ?? [])
    } else if (option === 'STOREDIST' && name === 'GEOSEARCHSTORE') search.storesDistances = true
    else if (name.startsWith('GEOSEARCH') || name.endsWith('_RO')) fail()
    else [search.storesDistances, search.target] = [oneOf(option, 'STORE', 'STOREDIST') === 'STOREDIST', next()]
  }
}

function* membersIn(call: Call, set: SortedSet, center: Point, area: Area) {
  const { corners, eastMeters, isBox, northMeters, unitMeters } = area
  for (const scores of corners ? rangesBetween(corners) : rangesAround(center, eastMeters, northMeters)) {
    const [start, end] = scores.map((value) => set.rankOfScore({ value, isIncluded: true }, false))
    for (const [member, score] of set.range(start, end)) {
      const point = pointOfScore(score)
      const [meters, corner] = [metersBetween(center, point), [center[0], point[1]] as const]
      if (corners) call.spend(corners.length / SIDES_PER_MEMBER)
      const isInside = isBox
        ? metersBetween(center, corner) <= northMeters && metersBetween(corner, point) <= eastMeters
        : corners
          ? isInPolygon(point, corners)
          : meters <= eastMeters
      if (isInside) yield { member, score, distance: meters / unitMeters }
    }
  }
}

function run(call: Call, name: string, search: Search, options: readonly string[]): void {
  readOptions(name, search, options)
  const { area, center, count = Infinity, flags, set, storesDistances, target } = search
  const detailCount = DETAILS.filter((one) => flags.has(one)).length
  if (target !== undefined && detailCount > 0)
    fail(
      `ERR ${name === 'GEOSEARCHSTORE' ? name : 'STORE option in GEORADIUS'} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`,
    )
  if (!center) fail(`ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for ${name}`)
  if (!area) fail(`ERR exactly one of BYRADIUS, BYBOX and BYPOLYGON can be specified for ${name}`)
  if (flags.has('ANY') && count === Infinity) fail('ERR the ANY argument requires COUNT argument')
  const order = search.order ?? Number(count < Infinity && !flags.has('ANY'))
  const found = firstOf(membersIn(call, set, center, area), flags.has('ANY') ? count : Infinity)
    .sort((one, other) => order * (one.distance - other.distance))
    .slice(0, count)
  if (target !== undefined)
    return storeScored(
      call,
      name === 'GEOSEARCHSTORE' ? 'geosearchstore' : 'georadiusstore',
      target,
      found.map(({ distance, member, score }) => [member, storesDistances ? distance : score]),
    )
  call.out.array(found.length)
  for (const { distance, member, score } of found) {
    if (detailCount > 0) call.out.array(1 + detailCount)
    call.text(member)
    if (flags.has('WITHDIST')) call.text(distanceText(distance))
    if (flags.has('WITHHASH')) call.out.integer(Math.floor(score))
    if (flags.has('WITHCOORD')) replyPoint(call, pointOfScore(score))
  }
}

const searchIn = (call: Call, key?: string, target?: string): Search => ({
  set: SortedSet.open(call, key),
  flags: new Set(),
  target,
})

/** The center has `centerCount` arguments. */
function radiusCommands(name: string, centerCount: number): Commands {
  const runAs =
    (own: string): Run =>
    (call, [key, ...args]) => {
      const search = searchIn(call, key)
      search.center = centerCount === 1 ? pointOfMember(search, args[0]) : pointOf(args[0], args[1])
      search.area =
        centerCount === 1 && search.set.count === 0
          ? circleOf('0', 'm')
          : circleOf(args[centerCount], args[centerCount + 1])
      run(call, own, search, args.slice(centerCount + 2))
    }
  return {
    [name]: command(-4 - centerCount, 'cas', runAs(name), {
      keys: [1, 1, 1],
      moreKeys: (args) => storeTargetIn(args.slice(centerCount + 3)),
      flags: ['fills-key'],
    }),
    [`${name}_RO`]: command(-4 - centerCount, 'get', runAs(`${name}_RO`)),
  }
}

export const GEO_SEARCH_COMMANDS: Commands = {
  GEOSEARCH: command(-7, 'get', (call, [key, ...options]) => run(call, 'GEOSEARCH', searchIn(call, key), options)),
  GEOSEARCHSTORE: command(
    -8,
    'cas',
    (call, [target, key, ...options]) => run(call, 'GEOSEARCHSTORE', searchIn(call, key, target), options),
    { keys: [1, 2, 1], flags: ['fills-key'] },
  ),
  ...radiusCommands('GEORADIUS', 2),
  ...radiusCommands('GEORADIUSBYMEMBER', 1),
}
