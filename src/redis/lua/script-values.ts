// Turns the replies of commands into values for Lua.
import type { Replies } from '../protocol/reply-writer.ts'

/** A value that Lua and the Redis protocol share. `ok` is a status, and `err` an error. A string has one character for each byte. */
export type ScriptValue =
  | Buffer
  | string
  | number
  | null
  | { readonly ok: Buffer }
  | { readonly err: Buffer }
  | readonly ScriptValue[]
  | Resp3Value

/** A double, a map or a set, by the sign of its type. RESP2 has strings and lists instead. */
export type Resp3Value =
  { readonly sign: ','; readonly text: Buffer } | { readonly sign: '%' | '~'; readonly items: readonly ScriptValue[] }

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
