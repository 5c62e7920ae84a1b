// The library `cjson`, as far as most scripts use it: `encode` and `decode`. The prelude adds `null`.
import { BOOLEAN, LIGHT_USERDATA, LuaError, NIL, NUMBER, Output, STRING, TABLE } from '../lua-stack.ts'
import type { LuaFunction, LuaStack } from '../lua-stack.ts'

const LEVELS_MAX = 1_000
/** Longer lists must have at least half of their items. */
const SPARSE_ITEMS_MAX = 10
/** Long text is escaped in pieces, because that needs many times its memory. */
const PIECE_BYTES = 64 * 1024

const UNESCAPED = new Map(
  Object.entries({ '"': '"', '\\': '\\', '/': '/', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' }),
)
const ESCAPES = new Map([...UNESCAPED].map(([letter, symbol]) => [symbol, `\\${letter}`]))
const NEEDS_ESCAPE = /["\\/]|[^ -~\u0080-\u00ff]/g
const WORDS = new Map(Object.entries({ true: true, false: false, null: null }))
const SPACES = /[ \n\r\t]*/y
const PLAIN_TEXT = /[^"\\]*/y
/** A symbol can take two codes. */
const UNICODE_ESCAPE = /\\u[dD][89abAB][\da-fA-F]{2}\\u[\da-fA-F]{4}|\\u[\da-fA-F]{4}/y
const WORD = /[\w.+-]*/y

export const CJSON: Readonly<Record<string, LuaFunction>> = {
  encode: (stack) => {
    const out = new Output()
    write(stack, out, 1, 1)
    stack.push(out.bytes)
  },
  decode: (stack) => new JsonReader(stack).pushAll(),
}

function write(stack: LuaStack, out: Output, at: number, level: number): void {
  const type = stack.type(at)
  if (type === NIL || type === LIGHT_USERDATA) out.add('null')
  else if (type === BOOLEAN) out.add(String(stack.boolean(at)))
  else if (type === STRING) writeText(out, stack.text(at))
  else if (type === NUMBER) {
    if (!Number.isFinite(stack.number(at))) throw new LuaError('Cannot serialise number: must not be NaN or Inf')
    out.add(stack.text(at))
  } else if (type === TABLE) writeTable(stack, out, at, level)
  else throw new LuaError(`Cannot serialise ${stack.typeName(at)}: type not supported`)
}

function writeTable(stack: LuaStack, out: Output, at: number, level: number): void {
  if (level > LEVELS_MAX) throw new LuaError(`Cannot serialise, excessive nesting (${level})`)
  const { count, largest = 0 } = stack.keysOf(at)
  if (largest > SPARSE_ITEMS_MAX && largest > 2 * count) {
    throw new LuaError('Cannot serialise table: excessively sparse array')
  }
  const isList = largest > 0
  out.add(isList ? '[' : '{')
  const start = out.length
  if (isList) {
    stack.eachItem(at, largest, (valueAt) => {
      if (out.length > start) out.add(',')
      write(stack, out, valueAt, level + 1)
    })
  } else {
    stack.eachField(at, (keyAt, valueAt) => {
      if (stack.type(keyAt) !== STRING && stack.type(keyAt) !== NUMBER) {
        throw new LuaError('Cannot serialise table: table key must be a number or string')
      }
      if (out.length > start) out.add(',')
      writeText(out, stack.text(keyAt))
      out.add(':')
      write(stack, out, valueAt, level + 1)
    })
  }
  out.add(isList ? ']' : '}')
}

const escaped = (symbol: string): string =>
  ESCAPES.get(symbol) ?? `\\u${symbol.charCodeAt(0).toString(16).padStart(4, '0')}`

function writeText(out: Output, text: string): void {
  out.add('"')
  for (let at = 0; at < text.length; at += PIECE_BYTES) {
    out.add(text.slice(at, at + PIECE_BYTES).replaceAll(NEEDS_ESCAPE, escaped))
  }
  out.add('"')
}

/** Builds the values in Lua while it reads, so that they count toward the memory of the script. */
class JsonReader {
  readonly #stack: LuaStack
  readonly #text: string
  #at = 0

  constructor(stack: LuaStack) {
    this.#stack = stack
    this.#text = stack.text(1)
  }

  pushAll(): void {
    this.#pushValue(1)
    this.#take(SPACES)
    if (this.#at < this.#text.length) throw this.#expected('the end')
  }

  #pushValue(level: number): void {
    if (this.#skip('"')) this.#pushText()
    else if (this.#skip('[')) this.#pushTable(']', level)
    else if (this.#skip('{')) this.#pushTable('}', level)
    else {
      const start = this.#at
      const word = this.#take(WORD)
      const value = WORDS.has(word) ? WORDS.get(word) : Number(word)
      if (word === '' || Number.isNaN(value)) throw this.#expected('value', start)
      this.#stack.push(value)
    }
  }

  #pushTable(end: ']' | '}', level: number): void {
    if (level > LEVELS_MAX) throw new LuaError(`Found too many nested data structures (${level})`)
    this.#stack.pushTable()
    if (this.#skip(end)) return
    let index = 0
    do {
      index += 1
      if (end === ']') this.#stack.push(index)
      else {
        if (!this.#skip('"')) throw this.#expected('object key string')
        this.#pushText()
        if (!this.#skip(':')) throw this.#expected('colon')
      }
      this.#pushValue(level + 1)
      this.#stack.setField()
    } while (this.#skip(','))
    if (!this.#skip(end)) throw this.#expected(`comma or ${end === ']' ? 'array' : 'object'} end`)
  }

  #pushText(): void {
    const out = new Output()
    for (out.add(this.#take(PLAIN_TEXT)); !this.#skip('"'); out.add(this.#take(PLAIN_TEXT))) {
      if (this.#at >= this.#text.length) throw this.#expected('string end')
      const symbol = UNESCAPED.get(this.#text[this.#at + 1] ?? '')
      if (symbol === undefined) {
        const codes = this.#take(UNICODE_ESCAPE)
        if (codes === '') throw this.#expected('escape code')
        out.add(Buffer.from(JSON.parse(`"${codes}"`) as string).toString('latin1'))
      } else {
        out.add(symbol)
        this.#at += 2
      }
    }
    this.#stack.push(out.bytes)
  }

  /** Skips spaces, and then the symbol if it is the next one. */
  #skip(symbol: string): boolean {
    if (this.#text.charCodeAt(this.#at) <= 0x20) this.#take(SPACES)
    const isNext = this.#text[this.#at] === symbol
    if (isNext) this.#at += 1
    return isNext
  }

  #take(pattern: RegExp): string {
    pattern.lastIndex = this.#at
    const found = pattern.exec(this.#text)?.[0] ?? ''
    this.#at += found.length
    return found
  }

  #expected(what: string, at = this.#at): LuaError {
    return new LuaError(`Expected ${what} but found invalid token at character ${at + 1}`)
  }
}
