// Turns a reply into JSON text with the shapes that people expect. A long reply takes several turns.
import { isUtf8 } from 'node:buffer'
import { createHash } from 'node:crypto'
import { escapeBytes } from '../../base/escaped-bytes.ts'
import type { LiveResult, Spend } from '../../services/changes/live-pages.ts'

/** What a list means. The protocol only says that for maps. */
export type ListShape = 'plain' | 'scores' | 'scored' | 'ranked' | 'entries' | 'entry' | 'fields'

const NAMES: Partial<Record<ListShape, readonly string[]>> = {
  scored: ['member', 'score'],
  ranked: ['rank', 'score'],
  entry: ['id', 'fields'],
}
const ITEMS: Partial<Record<ListShape, ListShape>> = { scores: 'scored', entries: 'entry', entry: 'fields' }
/** Converting this much takes as long as one send. An item counts as ITEM_BYTES more. */
const [EFFORT_BYTES, ITEM_BYTES] = [4 * 1024, 200]
const EFFORT_PER_STEP = 25

export class ReplyJson {
  /** Of the entries of streams that have been converted. */
  readonly ids: string[] = []
  readonly #bytes: Buffer
  readonly #spend: Spend
  readonly #isRaw: boolean
  #at = 0
  #unspentBytes = 0

  /** With `isRaw`, lists stay lists. */
  constructor(bytes: Buffer, spend: Spend, isRaw: boolean) {
    this.#bytes = bytes
    this.#spend = spend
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

  /** Takes the next reply. */
  async next(shape: ListShape = 'plain'): Promise<string> {
    const steps = this.#value(shape)
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value
      await this.#spend(step.value)
    }
  }

  *#value(shape: ListShape, isName = false): Generator<number, string> {
    if ((this.#unspentBytes += ITEM_BYTES) >= EFFORT_PER_STEP * EFFORT_BYTES) {
      yield this.#unspentBytes / EFFORT_BYTES
      this.#unspentBytes = 0
    }
    const [sign, line] = this.head()
    const count = Number(line)
    if (sign === '+' || sign === '-') return JSON.stringify(line)
    // JavaScript would round a larger one.
    if (sign === ':') return Number.isSafeInteger(count) ? line : `"${line}"`
    // JSON has no word for infinity, but parsers turn this into it.
    if (sign === ',') return line.endsWith('inf') ? line.replace('inf', '1e999') : String(count)
    if (sign === '_' || count < 0) return 'null'
    if (sign === '$') return this.#string(count, isName)
    const items: string[] = []
    if (sign === '%' || (shape === 'fields' && !this.#isRaw)) {
      while (items.length < (sign === '%' ? count : count / 2))
        items.push(`${yield* this.#value('plain', true)}:${yield* this.#value('plain')}`)
      return `{${items.join(',')}}`
    }
    while (items.length < count) items.push(yield* this.#value(ITEMS[shape] ?? 'plain'))
    if (shape === 'entry') this.ids.push(items[0]?.slice(1, -1) ?? '')
    const names = this.#isRaw ? undefined : NAMES[shape]
    return names ? `{${names.map((name, at) => `"${name}":${items[at]}`).join(',')}}` : `[${items.join(',')}]`
  }

  #string(length: number, isName: boolean): string {
    const bytes = this.#bytes.subarray(this.#at, this.#at + length)
    if (bytes.length < length) throw new Error('the reply is incomplete')
    this.#at += length + 2
    this.#unspentBytes += length
    return isName && !isUtf8(bytes) ? JSON.stringify(escapeBytes(bytes)) : jsonOfBytes(bytes)
  }
}

export const jsonOfBytes = (bytes: Buffer): string =>
  isUtf8(bytes) ? JSON.stringify(bytes.toString()) : `{"base64":"${bytes.toString('base64')}"}`

export const resultOf = (json: string, progress?: LiveResult['progress']): LiveResult =>
  frameEndOf(`"result":${json}}`, progress)

export const failureOf = (error: string): LiveResult =>
  frameEndOf(JSON.stringify({ error, error_type: errorTypeOf(error) }).slice(1))

export const errorTypeOf = (error: string) => (error.startsWith('NOPERM') ? 'PERMISSION_DENIED' : 'COMMAND_FAILED')

function frameEndOf(text: string, progress?: LiveResult['progress']): LiveResult {
  const json = Buffer.from(text)
  const digest = createHash('sha256').update(json).digest('base64') + (progress?.position ?? '')
  return { json, digest, ...(progress && { progress }) }
}
