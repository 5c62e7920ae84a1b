// The library `cmsgpack`: values in the MessagePack format. https://github.com/msgpack/msgpack/blob/master/spec.md
import { BOOLEAN, LuaError, NUMBER, Output, STRING, TABLE } from '../lua-stack.ts'
import type { LuaFunction, LuaStack } from '../lua-stack.ts'
import { floatBytes, floatIn, integerBytes, integerIn } from './binary-numbers.ts'
import { TextArgument } from './text-argument.ts'

/** Deeper tables are packed as nil, as in Redis. */
const PACKED_LEVELS_MAX = 16
const UNPACKED_LEVELS_MAX = 1_000
const [NIL_CODE, FALSE_CODE, TRUE_CODE, FLOAT_CODE, DOUBLE_CODE] = [0xc0, 0xc2, 0xc3, 0xca, 0xcb]

/**
 * Each of these begins with a number: its value or its length. One below `shortCount` is added to the code `short`. Others follow the codes
 * from `long` on, in as many bytes as `sizes` says.
 */
const FORMATS = {
  unsigned: { short: 0x00, shortCount: 128, long: 0xcc, sizes: [1, 2, 4, 8] },
  signed: { short: 0xe0, shortCount: 32, long: 0xd0, sizes: [1, 2, 4, 8] },
  text: { short: 0xa0, shortCount: 32, long: 0xd9, sizes: [1, 2, 4] },
  list: { short: 0x90, shortCount: 16, long: 0xdc, sizes: [2, 4] },
  map: { short: 0x80, shortCount: 16, long: 0xde, sizes: [2, 4] },
}
type Kind = keyof typeof FORMATS
const KINDS = Object.keys(FORMATS) as readonly Kind[]

/** By the first byte. A number that is not part of that byte follows in `size` bytes. */
const HEADS = Array.from({ length: 256 }, (_, code) => {
  for (const kind of KINDS) {
    const { long, short, shortCount, sizes } = FORMATS[kind]
    if (code >= short && code < short + shortCount)
      return { kind, size: 0, value: code - (kind === 'signed' ? 256 : short) }
    const size = sizes[code - long]
    if (size !== undefined) return { kind, size, value: 0 }
  }
  return undefined
})

export const CMSGPACK: Readonly<Record<string, LuaFunction>> = {
  pack: (stack) => {
    const { top } = stack
    if (top === 0) throw new LuaError('MessagePack pack needs input.')
    const out = new Output()
    for (let at = 1; at <= top; at += 1) write(stack, out, at, 0)
    stack.push(out.bytes)
  },
  unpack: (stack) => void new PackReader(stack, 0).pushValues(Infinity),
  unpack_one: (stack) => unpackSome(stack, 1, stack.number(2, 0)),
  unpack_limit: (stack) => unpackSome(stack, stack.number(2), stack.number(3, 0)),
}

/** The first result is the offset of the next value. */
function unpackSome(stack: LuaStack, countMax: number, offset: number): void {
  const { top } = stack
  stack.push(new PackReader(stack, Math.trunc(offset)).pushValues(countMax))
  stack.moveTo(top + 1)
}

function headOf(kind: Kind, value: number): string {
  const { long, short, shortCount, sizes } = FORMATS[kind]
  if (value >= -shortCount && value < shortCount) return integerBytes(value < 0 ? value : short + value, 1)
  const at = sizes.findIndex((size) => (value < 0 ? -2 * value <= 256 ** size : value < 256 ** size))
  return integerBytes(long + at, 1) + integerBytes(value, sizes[at] ?? 0)
}

function numberBytes(value: number): string {
  if (Number.isInteger(value) && value >= -(2 ** 63) && value < 2 ** 63) {
    return headOf(value < 0 ? 'signed' : 'unsigned', value)
  }
  const isShort = Math.fround(value) === value
  return integerBytes(isShort ? FLOAT_CODE : DOUBLE_CODE, 1) + floatBytes(value, isShort ? 4 : 8)
}

function write(stack: LuaStack, out: Output, at: number, level: number): void {
  const type = stack.type(at)
  if (type === NUMBER) out.add(numberBytes(stack.number(at)))
  else if (type === BOOLEAN) out.add(integerBytes(stack.boolean(at) ? TRUE_CODE : FALSE_CODE, 1))
  else if (type === STRING) {
    const text = stack.text(at)
    out.add(headOf('text', text.length) + text)
  } else if (type === TABLE && level < PACKED_LEVELS_MAX) {
    const { count, largest } = stack.keysOf(at)
    const writeAll = (...positions: readonly number[]): void => {
      for (const one of positions) write(stack, out, one, level + 1)
    }
    out.add(headOf(largest === count ? 'list' : 'map', count))
    if (largest === count) stack.eachItem(at, count, writeAll)
    else stack.eachField(at, writeAll)
  } else out.add(integerBytes(NIL_CODE, 1))
}

class PackReader {
  readonly #stack: LuaStack
  readonly #text: TextArgument
  #at: number

  constructor(stack: LuaStack, offset: number) {
    this.#stack = stack
    this.#text = new TextArgument(stack, 1)
    this.#at = offset
    if (!(offset >= 0 && offset <= this.#text.length))
      throw new LuaError(`Start offset ${offset} is outside the input.`)
  }

  /** Returns the offset of the next value, or -1 if there is none. */
  pushValues(countMax: number): number {
    for (let count = 0; count < countMax && this.#at < this.#text.length; count += 1) this.#pushValue(1)
    return this.#at < this.#text.length ? this.#at : -1
  }

  #pushValue(level: number): void {
    const stack = this.#stack
    const code = this.#take(1).charCodeAt(0)
    if (code === NIL_CODE) return stack.push(undefined)
    if (code === FALSE_CODE || code === TRUE_CODE) return stack.push(code === TRUE_CODE)
    if (code === FLOAT_CODE || code === DOUBLE_CODE) return stack.push(floatIn(this.#take(code === FLOAT_CODE ? 4 : 8)))
    const head = HEADS[code]
    if (head === undefined) throw new LuaError('Bad data format in input.')
    const { kind, size } = head
    const value = size === 0 ? head.value : integerIn(this.#take(size), kind === 'signed')
    if (kind === 'unsigned' || kind === 'signed') return stack.push(value)
    if (kind === 'text') return stack.push(this.#take(value))
    if (level > UNPACKED_LEVELS_MAX) throw new LuaError('Too many nested tables in input.')
    stack.pushTable()
    for (let index = 1; index <= value; index += 1) {
      if (kind === 'list') stack.push(index)
      else this.#pushValue(level + 1)
      this.#pushValue(level + 1)
      stack.setField()
    }
  }

  #take(size: number): string {
    this.#at += size
    if (this.#at > this.#text.length) throw new LuaError('Missing bytes in input.')
    return this.#text.slice(this.#at - size, this.#at)
  }
}
