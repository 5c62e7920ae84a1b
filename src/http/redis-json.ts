// Converts between JSON and the commands and replies of the Redis protocol.
import { isUtf8 } from 'node:buffer'
import { setImmediate } from 'node:timers/promises'
import { messageOf } from '../base/errors.ts'
import { hasMoreValues, piecesOfArray } from '../base/json-values.ts'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../base/peer-message-size.ts'
import { decodeBase64 } from '../contract/encoded-value.ts'
import { insiError } from '../contract/errors.ts'
import { JSON_VALUES_MAX, PIPELINE_VALUES_MAX } from '../contract/limits.ts'
import { LONG_TEXT } from './long-answers.ts'
import type { LongText } from './long-answers.ts'
import { REQUEST_WORDS, isObject, parseJson, requireFewValues } from './request-fields.ts'

const EXAMPLE = '["SET","user","Alice"]'
/** Items of replies that are converted before others get a turn. */
const ITEMS_PER_TURN = 20_000
const BYTES_PER_TURN = 1024 * 1024
const INVALID_COMMANDS_MAX = 1000
const BASE64_START = /^"base64"\s*:\s*"/
const BASE64_START_BYTES_MAX = 32

export const isFromUpstash = (headers: object): boolean =>
  Object.keys(headers).some((name) => name.startsWith('upstash-'))

/**
 * The commands in a body. Numbers keep their digits. Only long arguments in base64 can make it larger than `parsedBytesMax`. With `invalid`,
 * the errors of invalid commands are put there by position, and the others are returned.
 */
export async function commandsIn(
  body: Buffer,
  isList: boolean,
  parsedBytesMax: number,
  invalid?: Map<number, ReplyError>,
): Promise<Buffer[][]> {
  const long = new Map<unknown, Buffer | undefined>()
  const rest = body.length > parsedBytesMax ? await withoutLong(body, long, parsedBytesMax) : body
  const parse = (piece: Buffer): unknown =>
    parseJson(piece, REQUEST_WORDS, (name, value, { source } = {}) => {
      if (typeof value !== 'number') return value
      const bytes = long.get(value)
      return name === 'base64' && long.delete(value) ? bytes : source
    })
  if (!isList) return [commandOf(parse(rest), 'The body')]
  const isLong = hasMoreValues(rest, JSON_VALUES_MAX)
  if (isLong) requireFewValues(rest, PIPELINE_VALUES_MAX, REQUEST_WORDS)
  const commands: Buffer[][] = []
  for (const piece of isLong ? piecesOfArray(rest, ITEMS_PER_TURN) : [rest]) {
    if (isLong) requireFewValues(piece, JSON_VALUES_MAX, REQUEST_WORDS, 'a command')
    const json = parse(piece)
    if (!Array.isArray(json) || (isLong && json.length === 0))
      throw insiError('INVALID_FIELD', `The body must be an array of commands, such as [${EXAMPLE}]`)
    for (const one of json) {
      const at = commands.length + (invalid?.size ?? 0)
      try {
        commands.push(commandOf(one, `Command ${at + 1}`))
      } catch (error) {
        if (invalid === undefined || invalid.size === INVALID_COMMANDS_MAX) throw error
        invalid.set(at, { error: `ERR ${messageOf(error)}` })
      }
    }
    if (isLong) await setImmediate()
  }
  return commands
}

/** Decodes long arguments into `long`, and replaces them with their numbers there. */
async function withoutLong(body: Buffer, long: Map<unknown, Buffer | undefined>, bytesMax: number): Promise<Buffer> {
  const kept: Buffer[] = []
  let [keptEnd, at] = [0, 0]
  for (let count = 0; count < JSON_VALUES_MAX && (at = body.indexOf('"base64"', at + 1)) !== -1; count += 1) {
    const start = at + (BASE64_START.exec(body.toString('latin1', at, at + BASE64_START_BYTES_MAX))?.[0].length ?? 0)
    const end = body.indexOf('"', start)
    if (end - start < BYTES_PER_TURN) continue
    kept.push(body.subarray(keptEnd, start - 1), Buffer.from(String(start)))
    long.set(start, await decodedInSteps(body.subarray(start, end)))
    keptEnd = end + 1
  }
  kept.push(body.subarray(keptEnd))
  if (kept.reduce((sum, { length }) => sum + length, 0) <= bytesMax) return Buffer.concat(kept)
  const advice = 'Send long values as {"base64":"…"}'
  throw insiError('BODY_TOO_LARGE', `The request body is too large. The limit is ${bytesMax} bytes. ${advice}`)
}

/** Undefined if it is not base64. */
async function decodedInSteps(base64: Buffer): Promise<Buffer | undefined> {
  const bytes = Buffer.allocUnsafe(Math.ceil(base64.length / 4) * 3)
  let length = 0
  for (let at = 0; at < base64.length; at += BYTES_PER_TURN) {
    await setImmediate()
    const piece = decodeBase64(base64.toString('latin1', at, at + BYTES_PER_TURN))
    if (piece === undefined || length % 3 !== 0) return undefined
    length += piece.copy(bytes, length)
  }
  return bytes.subarray(0, length)
}

/** A bitmap can be valid UTF-8, but JSON needs six bytes for each of its zeros. */
async function isMostlyText(bytes: Buffer): Promise<boolean> {
  if (!isUtf8(bytes)) return false
  let count = 0
  for (let at = 0; at < bytes.length; at += BYTES_PER_TURN) {
    await setImmediate()
    count += controlCountOf(bytes.subarray(at, at + BYTES_PER_TURN))
  }
  return count <= bytes.length / 2
}

function controlCountOf(bytes: Buffer): number {
  let count = 0
  for (let at = 0; at < bytes.length; at += 1) if ((bytes[at] ?? 0) < 0x20) count += 1
  return count
}

function commandOf(json: unknown, location: string): Buffer[] {
  if (!Array.isArray(json) || json.length === 0) {
    throw insiError('INVALID_FIELD', `${location} must be an array that begins with a command, such as ${EXAMPLE}`)
  }
  return json.map((one: unknown, at) => {
    if (typeof one === 'boolean' || (typeof one === 'string' && one.isWellFormed())) return Buffer.from(String(one))
    const base64 = isObject(one) ? one['base64'] : undefined
    const bytes = typeof base64 === 'string' ? decodeBase64(base64) : base64
    if (Buffer.isBuffer(bytes)) return bytes
    throw insiError('INVALID_FIELD', `${location}: item ${at + 1} must be text, a number, a boolean, or {"base64":"…"}`)
  })
}

export type JsonReply = null | number | string | { readonly base64: string } | ReplyError | JsonReply[]

export interface ReplyError {
  readonly error: string
}

/**
 * The complete replies in `bytes`, which are RESP2. With `isBase64`, all strings are base64, except the reply OK. Long strings are added to
 * `texts`, and `hold` receives the size of everything else.
 */
export async function repliesIn(
  bytes: Buffer,
  isBase64: boolean,
  texts: LongText[],
  hold: (sizeBytes: number) => void,
): Promise<JsonReply[]> {
  const textOf = (value: Buffer): JsonReply => {
    if (isBase64) return value.toString('base64')
    return isUtf8(value) ? value.toString('utf8') : { base64: value.toString('base64') }
  }
  const replies: JsonReply[] = []
  const open: { readonly items: JsonReply[]; readonly length: number }[] = []
  let heldEnd = 0
  for (let [at, count] = [0, 1]; at < bytes.length; count += 1) {
    if (count % ITEMS_PER_TURN === 0 || at - heldEnd > BYTES_PER_TURN) {
      hold(at - heldEnd)
      heldEnd = at
      await setImmediate()
    }
    const end = bytes.indexOf('\r\n', at)
    if (end === -1) break
    const [type, line] = [bytes.toString('latin1', at, at + 1), bytes.subarray(at + 1, end)]
    const number = Number(line.toString('latin1'))
    at = end + 2
    let reply: JsonReply
    if (type === '-') reply = { error: line.toString('utf8') }
    else if (type === '+') reply = open.length === 0 && String(line) === 'OK' ? 'OK' : textOf(line)
    // JavaScript would round a larger one.
    else if (type === ':') reply = Number.isSafeInteger(number) ? number : textOf(line)
    else if (number < 0) reply = null
    else if (type === '$') {
      if (at + number > bytes.length) break
      const value = bytes.subarray(at, at + number)
      if (number <= PEER_VALUE_SIZE_BYTES_MAX) reply = textOf(value)
      else {
        const isText = !isBase64 && (await isMostlyText(value))
        texts.push({ bytes: value, isBase64: !isText })
        reply = isText || isBase64 ? LONG_TEXT : { base64: LONG_TEXT }
        heldEnd += number
      }
      at += number + 2
    } else if (number > 0) {
      open.push({ items: [], length: number })
      continue
    } else reply = []
    for (let list = open.at(-1); ; list = open.at(-1)) {
      if ((list?.items ?? replies).push(reply) !== list?.length) break
      reply = list.items
      open.pop()
    }
  }
  hold(bytes.length - heldEnd)
  return replies
}
