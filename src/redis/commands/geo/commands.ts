// The commands that store and read positions.
import type { Call } from '../call.ts'
import { command } from '../command.ts'
import type { Commands } from '../command.ts'
import { fail, upper } from '../options.ts'
import { SortedSet } from '../sorted-set.ts'
import { addScored } from '../sorted-sets.ts'
import { geohashOf, metersBetween, pointOfScore, scoreOfPoint } from './grid.ts'
import type { Point } from './grid.ts'
import { GEO_SEARCH_COMMANDS, distanceText, metersOfUnit, pointOf, replyPoint } from './searches.ts'

const ADD_OPTIONS = new Set(['NX', 'XX', 'CH'])

function add(call: Call, [key = '', ...args]: readonly string[]): void {
  const start = args.findIndex((one) => !ADD_OPTIONS.has(upper(one)))
  const added = args.slice(0, start).map(upper)
  if (start === -1 || (args.length - start) % 3 !== 0 || (added.includes('NX') && added.includes('XX'))) fail()
  for (let at = start; at < args.length; at += 3)
    added.push(String(scoreOfPoint(pointOf(args[at], args[at + 1]))), args[at + 2] ?? '')
  addScored(call, [key, ...added])
}

function pointsOf(call: Call, [key, ...members]: readonly string[]): (Point | undefined)[] {
  const set = SortedSet.open(call, key)
  return members.map((one) => set.scoreOf(one)).map((score) => (score === undefined ? score : pointOfScore(score)))
}

export const GEO_COMMANDS: Commands = {
  GEOADD: command(-5, 'set', add),
  GEOPOS: command(-2, 'get', (call, args) => {
    const points = pointsOf(call, args)
    call.out.array(points.length)
    for (const point of points) {
      if (point === undefined) call.out.nullArray()
      else replyPoint(call, point)
    }
  }),
  GEOHASH: command(-2, 'get', (call, args) => call.texts(pointsOf(call, args).map((one) => one && geohashOf(one)))),
  GEODIST: command(-4, 'get', (call, args) => {
    const unitMeters = args.length > 4 ? fail() : metersOfUnit(args[3] ?? 'm')
    const [one, other] = pointsOf(call, args.slice(0, 3))
    call.text(one && other && distanceText(metersBetween(one, other) / unitMeters))
  }),
  ...GEO_SEARCH_COMMANDS,
}
