// Turns a reply into JSON text with the shapes that people expect. A long reply takes several turns.
import { isUtf8 } from 'node:buffer'
import { hash } from 'node:crypto'
import { escapeBytes } from '../../base/escaped-bytes.ts'
import type { ErrorCode } from '../../contract/errors.ts'
import { replyCodeOf } from '../../redis/protocol/errors.ts'
import type { LiveResult } from '../../services/streams/changes/live-pages.ts'

/** What a list means. The protocol only says that for maps. */
export type ListShape = 'plain' | 'scores' | 'scored' | 'ranked' | 'entries' | 'entry' | 'id' | 'fields'

const NAMES: Partial<Record<ListShape, readonly string[]>> = {
  scored: ['member', 'score'],
  ranked: ['rank', 'score'],
  entry: ['id', 'fields'],
}
const ITEMS: Partial<Record<ListShape, ListShape>> = { scores: 'scored', entries: 'entry', entry: 'fields' }
/** This much is converted in one turn. */
const TURN_BYTES = 100 * 1024
/** Each item counts as this much more than its size. */
const ITEM_BYTES = 200

/** An entry of a stream. */
export interface ConvertedEntry {
  readonly id: string
  readonly json: Buffer
  readonly reply: Buffer
}

export class ReplyJson {
  readonly #bytes: Buffer
  readonly #nextTurn: () => Promise<void>
  readonly #isRaw: boolean
  #at = 0
  #text = ''
  /** Of the last entry. */
  #id = ''
  #turnBytes = 0

  /** With `isRaw`, lists stay lists. */
  constructor(bytes: Buffer, nextTurn: () => Promise<void>, isRaw: boolean) {
    this.#bytes = bytes
    this.#nextTurn = nextTurn
    this.#isRaw = isRaw
  }

  /** The text of the next reply, if that is an error. */
  get error(): string | null {
    if (this.#bytes.toString('latin1', this.#at, this.#at + 1) !== '-') return null
    return this.#bytes.toString('utf8', this.#at + 1, this.#bytes.indexOf('\r\n', this.#at))
  }

  /** Takes the first line of the next reply. Throws if there is none, because the connection was closed early. */
  head(): readonly [sign: string, line: string] {
    const [start, end] = [this.#at, this.#bytes.indexOf('\r\n', this.#at)]
    if (end === -1) throw new Error('the reply is incomplete')
    this.#at = end + 2
    return [this.#bytes.toString('latin1', start, start + 1), this.#bytes.toString('utf8', start + 1, end)]
  }

  /** Takes the next reply. Its text leaves the heap after each step, because one long string would take long to build. */
  async next(shape: ListShape = 'plain'): Promise<Buffer> {
    const parts: Buffer[] = []
    const steps = this.#value(shape)
    for (let step = steps.next(); ; step = steps.next()) {
      parts.push(Buffer.from(this.#text))
      this.#text = ''
      if (step.done === true) return Buffer.concat(parts)
      await this.#nextTurn()
    }
  }

  /** Takes the next reply, which must be a list of entries. */
  async entries(): Promise<ConvertedEntry[]> {
    const entries: ConvertedEntry[] = []
    for (let count = Number(this.head()[1]); count > 0; count -= 1) {
      const start = this.#at
      const json = await this.next('entry')
      entries.push({ id: this.#id, json, reply: this.#bytes.subarray(start, this.#at) })
    }
    return entries
  }

  *#value(shape: ListShape, isName = false): Generator<void> {
    if ((this.#turnBytes += ITEM_BYTES) >= TURN_BYTES) {
      yield
      this.#turnBytes = 0
    }
    const [sign, line] = this.head()
    if (!'*~%'.includes(sign) || line === '-1') {
      const json = this.#scalar(sign, line, isName)
      if (shape === 'id') this.#id = json.slice(1, -1)
      this.#text += json
      return
    }
    const isMap = sign === '%' || (shape === 'fields' && !this.#isRaw)
    const names = this.#isRaw ? undefined : NAMES[shape]
    this.#text += isMap || names ? '{' : '['
    const count = Number(line) * (sign === '%' ? 2 : 1)
    for (let at = 0; at < count; at += 1) {
      if (at > 0) this.#text += isMap && at % 2 === 1 ? ':' : ','
      if (names) this.#text += `"${names[at]}":`
      yield* this.#value(shape === 'entry' && at === 0 ? 'id' : (ITEMS[shape] ?? 'plain'), isMap && at % 2 === 0)
    }
    this.#text += isMap || names ? '}' : ']'
  }

  #scalar(sign: string, line: string, isName: boolean): string {
    const number = Number(line)
    if (sign === '+' || sign === '-') return JSON.stringify(line)
    // JavaScript would round a larger one.
    if (sign === ':') return Number.isSafeInteger(number) ? line : `"${line}"`
    // JSON has no word for infinity, but parsers turn this into it.
    if (sign === ',') return line.endsWith('inf') ? line.replace('inf', '1e999') : String(number)
    return sign === '_' || number < 0 ? 'null' : this.#string(number, isName)
  }

  #string(length: number, isName: boolean): string {
    const bytes = this.#bytes.subarray(this.#at, this.#at + length)
    if (bytes.length < length) throw new Error('the reply is incomplete')
    this.#at += length + 2
    this.#turnBytes += length
    return isName && !isUtf8(bytes) ? JSON.stringify(escapeBytes(bytes)) : jsonOfBytes(bytes)
  }
}

export const jsonOfBytes = (bytes: Buffer): string =>
  isUtf8(bytes) ? JSON.stringify(bytes.toString()) : `{"base64":"${bytes.toString('base64')}"}`

export const resultOf = (json: readonly (Buffer | string)[], progress?: LiveResult['progress']): LiveResult =>
  frameEndOf(['"result":', ...json, '}'], progress)

export const failureOf = (error: string, type: ErrorCode = replyCodeOf(error)): LiveResult =>
  frameEndOf([JSON.stringify({ error, error_type: type }).slice(1)])

function frameEndOf(parts: readonly (Buffer | string)[], progress?: LiveResult['progress']): LiveResult {
  const json = Buffer.concat(parts.map((one) => (typeof one === 'string' ? Buffer.from(one) : one)))
  return progress ? { json, digest: '', progress } : { json, digest: hash('sha256', json, 'base64') }
}
