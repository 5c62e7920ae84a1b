// Converts between JSON and the commands and replies of the Redis protocol.
import { isUtf8 } from 'node:buffer'
import { decodeBase64 } from '../contract/encoded-value.ts'
import { insiError } from '../contract/errors.ts'
import { REQUEST_WORDS, isObject, parseJson } from './request-fields.ts'

const EXAMPLE = '["SET","user","Alice"]'
/** Items of replies that are converted before others get a turn. */
const ITEMS_PER_TURN = 20_000

/** The commands in a body. Numbers keep their digits. */
export function commandsIn(body: Buffer, isList: boolean): Buffer[][] {
  const json = parseJson(body, REQUEST_WORDS, (_, value, { source } = {}) =>
    typeof value === 'number' ? source : value,
  )
  if (!isList) return [commandOf(json, 'The body')]
  if (Array.isArray(json) && json.length > 0) return json.map((one, at) => commandOf(one, `Command ${at + 1}`))
  throw insiError('INVALID_FIELD', `The body must be an array of commands, such as [${EXAMPLE}]`)
}

function commandOf(json: unknown, place: string): Buffer[] {
  if (!Array.isArray(json) || json.length === 0) {
    throw insiError('INVALID_FIELD', `${place} must be an array that begins with a command, such as ${EXAMPLE}`)
  }
  return json.map((one: unknown, at) => {
    if (typeof one === 'boolean' || (typeof one === 'string' && one.isWellFormed())) return Buffer.from(String(one))
    const bytes = isObject(one) && typeof one['base64'] === 'string' ? decodeBase64(one['base64']) : undefined
    if (bytes !== undefined) return bytes
    throw insiError('INVALID_FIELD', `${place}: item ${at + 1} must be text, a number, a boolean, or {"base64":"…"}`)
  })
}

export type JsonReply = null | number | string | { readonly base64: string } | ReplyError | JsonReply[]

export interface ReplyError {
  readonly error: string
}

/** The complete replies in `bytes`, which are RESP2. With `isBase64`, all strings are base64, except the reply OK. */
export async function repliesIn(bytes: Buffer, isBase64: boolean): Promise<JsonReply[]> {
  const textOf = (value: Buffer): JsonReply => {
    if (isBase64) return value.toString('base64')
    return isUtf8(value) ? value.toString('utf8') : { base64: value.toString('base64') }
  }
  const replies: JsonReply[] = []
  const open: { readonly items: JsonReply[]; readonly length: number }[] = []
  for (let [at, count] = [0, 1]; at < bytes.length; count += 1) {
    if (count % ITEMS_PER_TURN === 0) await new Promise((resolve) => setImmediate(resolve))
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
      reply = textOf(bytes.subarray(at, at + number))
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
  return replies
}
