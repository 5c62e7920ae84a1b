// Converts between replies and the values of Lua.
import { INT64_MIN } from '../../base/int64.ts'
import type { Replies } from '../plan.ts'
import type { ReplyWriter } from '../reply-writer.ts'

/** A value that Lua and the Redis protocol share. `ok` is a status, and `err` an error. */
export type ScriptValue =
  Buffer | number | null | { readonly ok: Buffer } | { readonly err: Buffer } | readonly ScriptValue[]

export function writeValue(out: ReplyWriter, value: ScriptValue): void {
  if (value === null) out.null()
  else if (typeof value === 'number') out.integer(Math.abs(value) < 2 ** 63 ? BigInt(value) : INT64_MIN)
  else if (Buffer.isBuffer(value)) out.bytes(value)
  else if ('ok' in value) out.status(value.ok.toString('latin1'))
  else if ('err' in value) out.error(value.err.toString())
  else {
    out.array(value.length)
    for (const one of value) writeValue(out, one)
  }
}

/** Makes a value of a reply. */
export class ReplyValue implements Replies {
  value: ScriptValue = null
  /** The lists that still lack items, innermost last. */
  readonly #open: { readonly items: ScriptValue[]; readonly count: number }[] = []

  array(count: number): void {
    const items: ScriptValue[] = []
    this.#add(items)
    if (count > 0) this.#open.push({ items, count })
  }

  bytes(value: Buffer | string | null | undefined): void {
    this.#add(typeof value === 'string' ? Buffer.from(value) : (value ?? null))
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
