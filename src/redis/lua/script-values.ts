// Converts between replies and the values of Lua.
import { INT64_MIN } from '../../base/int64.ts'
import type { Replies, ReplyWriter } from '../protocol/reply-writer.ts'

/** A value that Lua and the Redis protocol share. `ok` is a status, and `err` an error. A string has one character for each byte. */
export type ScriptValue =
  | Buffer
  | string
  | number
  | boolean
  | null
  | { readonly ok: Buffer }
  | { readonly err: Buffer }
  | readonly ScriptValue[]
  | Resp3Value

/** A double, a big number, a verbatim string with its format, a map or a set, by the sign of its type. RESP2 has strings and lists instead. */
export type Resp3Value =
  | { readonly sign: ',' | '(' | '='; readonly text: Buffer }
  | { readonly sign: '%' | '~'; readonly items: readonly ScriptValue[] }

/** As in `txt:` */
const FORMAT_BYTES = 4

export function writeValue(out: ReplyWriter, value: ScriptValue): void {
  if (value === null) out.null()
  else if (typeof value === 'boolean' && out.version === 2) out.integer(Number(value))
  else if (typeof value === 'boolean') out.raw(Buffer.from(value ? '#t\r\n' : '#f\r\n'))
  else if (typeof value === 'number') out.integer(Math.abs(value) < 2 ** 63 ? BigInt(value) : INT64_MIN)
  else if (typeof value === 'string') out.text(value)
  else if (Buffer.isBuffer(value)) out.bytes(value)
  else if ('ok' in value) out.status(value.ok.toString('latin1'))
  else if ('err' in value) out.error(value.err.toString())
  else if ('sign' in value) writeResp3Value(out, value)
  else {
    out.array(value.length)
    for (const one of value) writeValue(out, one)
  }
}

function writeResp3Value(out: ReplyWriter, value: Resp3Value): void {
  const { sign } = value
  const line = (text: string | number): void => out.raw(Buffer.from(`${sign}${text}\r\n`, 'latin1'))
  if (out.version === 2)
    writeValue(out, 'items' in value ? value.items : value.text.subarray(sign === '=' ? FORMAT_BYTES : 0))
  else if ('items' in value) {
    line(value.items.length / (sign === '%' ? 2 : 1))
    for (const one of value.items) writeValue(out, one)
  } else line(`${sign === '=' ? `${value.text.length}\r\n` : ''}${value.text.toString('latin1')}`)
}

/** Makes a value of a reply. */
export class ReplyValue implements Replies {
  readonly version: 2 | 3
  value: ScriptValue = null
  /** The lists that still lack items, innermost last. */
  readonly #open: { readonly items: ScriptValue[]; readonly count: number }[] = []

  constructor(version: 2 | 3) {
    this.version = version
  }

  array(count: number, sign?: '%' | '~'): void {
    const items: ScriptValue[] = []
    this.#add(sign === undefined || this.version === 2 ? items : { sign, items })
    if (count > 0) this.#open.push({ items, count })
  }

  bytes(value: Buffer | string | null | undefined): void {
    this.#add(typeof value === 'string' ? Buffer.from(value) : (value ?? null))
  }

  map(count: number): void {
    this.array(2 * count, '%')
  }

  set(count: number): void {
    this.array(count, '~')
  }

  text(text: string): void {
    this.#add(text)
  }

  double(text: string): void {
    this.#add(this.version === 2 ? text : { sign: ',', text: Buffer.from(text) })
  }

  nullArray(): void {
    this.#add(null)
  }

  integer(value: number | bigint | string): void {
    this.#add(Number(value))
  }

  null(): void {
    this.#add(null)
  }

  status(text: string): void {
    this.#add({ ok: Buffer.from(text) })
  }

  #add(value: ScriptValue): void {
    const list = this.#open.at(-1)
    if (list === undefined) this.value = value
    else if (list.items.push(value) === list.count) this.#open.pop()
  }
}
