// Counts the values or the levels in a JSON text without parsing it. A body of many small arrays or objects takes a hundred times longer to
// parse than a plain string of the same size, and blocks all other requests in the meantime.

const QUOTE = 0x22
const BACKSLASH = 0x5c
const COMMA = 0x2c
const OPEN_ARRAY = 0x5b
const OPEN_OBJECT = 0x7b
const CLOSE_ARRAY = 0x5d
const CLOSE_OBJECT = 0x7d

/** The number of values in `json`. Stops as soon as there are more than `countMax`. The result is arbitrary for invalid JSON. */
export function countValues(json: Buffer, countMax: number): number {
  let count = 1
  for (let at = 0; at < json.length && count <= countMax; at += 1) {
    const byte = json[at]
    if (byte === QUOTE) at = stringEnd(json, at)
    else if (byte === COMMA || byte === OPEN_ARRAY || byte === OPEN_OBJECT) count += 1
  }
  return count
}

/** Whether `json` has more than `countMax` values. */
export function hasMoreValues(json: Buffer, countMax: number): boolean {
  // Every value except the first needs at least a comma or a bracket.
  return json.length > countMax && countValues(json, countMax) > countMax
}

/** Splits a JSON array into arrays of at most `countMax` values. A larger item is alone. If `json` is invalid, a piece is invalid or empty. */
export function* piecesOfArray(json: Buffer, countMax: number): Generator<Buffer, void> {
  let [start, end, count, countAtEnd, levels] = [0, 0, 1, 0, 0]
  const piece = (stop: number, closing: string): Buffer =>
    Buffer.concat([Buffer.from(start === 0 ? '' : '['), json.subarray(start, stop), Buffer.from(closing)])
  for (let at = 0; at < json.length; at += 1) {
    const byte = json[at]
    if (byte === QUOTE) at = stringEnd(json, at)
    else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) levels -= 1
    else if (byte === COMMA || byte === OPEN_ARRAY || byte === OPEN_OBJECT) {
      if (byte !== COMMA) levels += 1
      else if (levels === 1) [end, countAtEnd] = [at, count]
      count += 1
      if (count <= countMax || end <= start) continue
      yield piece(end, ']')
      start = end + 1
      count -= countAtEnd - 1
    }
  }
  yield piece(json.length, '')
}

/** Whether the arrays and objects in `json` are nested in more than `levelsMax` levels. The result is arbitrary for invalid JSON. */
export function isDeeperThan(json: Uint8Array, levelsMax: number): boolean {
  // Every level needs two brackets.
  if (json.length <= 2 * levelsMax) return false
  let levels = 0
  for (let at = 0; at < json.length; at += 1) {
    const byte = json[at]
    if (byte === QUOTE) at = stringEnd(json, at)
    else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) {
      levels += 1
      if (levels > levelsMax) return true
    } else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) levels -= 1
  }
  return false
}

/** Index of the closing quote of the string that starts at `start`. */
export function stringEnd(json: Uint8Array, start: number): number {
  for (let end = json.indexOf(QUOTE, start + 1); end !== -1; end = json.indexOf(QUOTE, end + 1)) {
    let backslashes = 0
    while (json[end - 1 - backslashes] === BACKSLASH) backslashes += 1
    if (backslashes % 2 === 0) return end
  }
  return json.length
}
