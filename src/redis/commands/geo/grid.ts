// Positions on the earth as the scores of a sorted set. A score interleaves the 26 bits of a column and of a row, so the members of each cell
// of a coarser grid are next to each other.

export type Point = readonly [longitude: number, latitude: number]

export const LONGITUDE_MAX = 180
export const LATITUDE_MAX = 85.051_128_78
/** The one that Redis uses. */
const EARTH_RADIUS_METERS = 6_372_797.560_856
const BITS = 26
const CELL_COUNT = 2 ** BITS
const RADIANS = Math.PI / 180
const GEOHASH_DIGITS = '0123456789bcdefghjkmnpqrstuvwxyz'
const SEARCHED_CELLS_MAX = 16

const cellOf = (degrees: number, max: number): number => Math.floor(((degrees + max) / (2 * max)) * CELL_COUNT)

function interleaved(column: number, row: number): number {
  let score = 0
  for (let bit = BITS; bit >= 0; bit -= 1) score = 4 * score + 2 * ((column >> bit) & 1) + ((row >> bit) & 1)
  return score
}

export const scoreOfPoint = ([longitude, latitude]: Point, latitudeMax = LATITUDE_MAX): number =>
  interleaved(cellOf(longitude, LONGITUDE_MAX), cellOf(latitude, latitudeMax))

/** The center of its cell. */
export function pointOfScore(score: number): Point {
  let [column, row] = [0, 0]
  for (let [bit, rest] = [0, score]; bit <= BITS; bit += 1, rest = Math.floor(rest / 4)) {
    column |= ((rest >> 1) & 1) << bit
    row |= (rest & 1) << bit
  }
  const centerOf = (cell: number, max: number): number => {
    const edgeOf = (one: number): number => (one / CELL_COUNT) * (2 * max) - max
    return Math.min(max, (edgeOf(cell) + edgeOf(cell + 1)) / 2)
  }
  return [centerOf(column, LONGITUDE_MAX), centerOf(row, LATITUDE_MAX)]
}

/** A standard geohash reaches to the poles. */
export function geohashOf(point: Point): string {
  const bits = scoreOfPoint(point, 90)
  return `${Array.from({ length: 10 }, (_, at) => GEOHASH_DIGITS[Math.floor(bits / 2 ** (2 * BITS - 5 * (at + 1))) % 32]).join('')}0`
}

/** The haversine formula. */
export function metersBetween(one: Point, other: Point): number {
  const [from, to] = [one[1] * RADIANS, other[1] * RADIANS]
  const [north, east] = [Math.sin((to - from) / 2), Math.sin((other[0] * RADIANS - one[0] * RADIANS) / 2)]
  const haversine = north * north + Math.cos(from) * Math.cos(to) * east * east
  return 2 * EARTH_RADIUS_METERS * Math.asin(Math.sqrt(Math.min(1, haversine)))
}

/** The point on the surface above the average of the points in space. */
export function centerOf(points: readonly Point[]): Point {
  let [x, y, z] = [0, 0, 0]
  for (const [longitude, latitude] of points) {
    x += Math.cos(latitude * RADIANS) * Math.cos(longitude * RADIANS)
    y += Math.cos(latitude * RADIANS) * Math.sin(longitude * RADIANS)
    z += Math.sin(latitude * RADIANS)
  }
  return [Math.atan2(y, x) / RADIANS, Math.atan2(z, Math.hypot(x, y)) / RADIANS]
}

/** On a flat map, a line from a point inside to the east crosses an odd number of sides. */
export function isInPolygon([longitude, latitude]: Point, corners: readonly Point[]): boolean {
  const crossed = corners.filter(([x, y], at) => {
    const [otherX, otherY] = corners.at(at - 1) ?? [x, y]
    return y > latitude !== otherY > latitude && longitude < x + ((otherX - x) * (latitude - y)) / (otherY - y)
  })
  return crossed.length % 2 === 1
}

/** Ranges of scores, in order, with all points that are at most this far east or west, and north or south. */
export function rangesAround(
  [longitude, latitude]: Point,
  eastMeters: number,
  northMeters: number,
): [start: number, end: number][] {
  const north = northMeters / EARTH_RADIUS_METERS / RADIANS
  const narrowest = Math.cos(Math.min(LATITUDE_MAX, Math.abs(latitude) + north) * RADIANS)
  const sine = Math.sin(Math.min(Math.PI, eastMeters / EARTH_RADIUS_METERS) / 2) / narrowest
  const east = (2 * Math.asin(Math.min(1, sine))) / RADIANS
  return rangesBetween([
    [longitude - east, latitude - north],
    [longitude + east, latitude + north],
  ])
}

/** The same for the smallest box that contains these points. */
export function rangesBetween(points: readonly Point[]): [start: number, end: number][] {
  let [left, right, bottom, top] = [Infinity, -Infinity, Infinity, -Infinity]
  for (const [longitude, latitude] of points) {
    const [column, row] = [cellOf(longitude, LONGITUDE_MAX), cellOf(latitude, LATITUDE_MAX)]
    ;[left, right] = [Math.min(left, column - 1), Math.max(right, column + 1)]
    ;[bottom, top] = [Math.max(0, Math.min(bottom, row - 1)), Math.min(CELL_COUNT - 1, Math.max(top, row + 1))]
  }
  let level = 0
  for (; (right - left + 1) * (top - bottom + 1) > SEARCHED_CELLS_MAX; level += 1)
    [left, right, bottom, top] = [left >> 1, right >> 1, bottom >> 1, top >> 1]
  const cells = new Set<number>()
  for (let column = left; column <= right; column += 1)
    for (let row = bottom; row <= top; row += 1) cells.add(interleaved(column & ((CELL_COUNT - 1) >> level), row))
  const ranges = [...cells]
    .sort((one, other) => one - other)
    .map((cell): [number, number] => [cell * 4 ** level, (cell + 1) * 4 ** level])
  // Points on the eastern or northern edge have one more bit.
  return [...ranges, [4 ** BITS, 4 ** (BITS + 1)]]
}
