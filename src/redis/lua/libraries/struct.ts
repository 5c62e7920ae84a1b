// The library `struct`: values as the fields of a structure in C, on a little-endian machine with 64 bits.
import { LuaError, Output } from '../lua-stack.ts'
import type { LuaFunction } from '../lua-stack.ts'
import { floatBytes, floatIn, integerBytes, integerIn } from './binary-numbers.ts'
import { TextArgument } from './text-argument.ts'

const INTEGER_BYTES_MAX = 8
const OPTION = /([iIc!])(\d*)|[^ ]/g
const SIZES = new Map(
  Object.entries({ b: 1, B: 1, h: 2, H: 2, i: 4, I: 4, l: 8, L: 8, T: 8, f: 4, d: 8, x: 1, c: 1, s: 0 }),
)

interface Field {
  readonly letter: string
  /** 0 for text of any length. */
  readonly size: number
  /** The field begins at a multiple of this. */
  readonly alignment: number
  /** Converts between the field's order of bytes and big-endian. */
  readonly ordered: (bytes: string) => string
}

const same = (bytes: string): string => bytes
const reversed = (bytes: string): string => Buffer.from(bytes, 'latin1').reverse().toString('latin1')
/** Also gives the result of Redis for sizes that are no power of 2. */
const paddingAt = (offset: number, { alignment }: Field): number =>
  (alignment - (offset & (alignment - 1))) & (alignment - 1)

function* fieldsOf(format: string): Generator<Field> {
  let ordered = reversed
  let alignmentMax = 1
  for (const [option, letter = option, digits = ''] of format.matchAll(OPTION)) {
    if ('<=>'.includes(letter)) ordered = letter === '>' ? same : reversed
    else if (letter === '!') {
      alignmentMax = Number(digits || INTEGER_BYTES_MAX)
      if (!Number.isInteger(Math.log2(alignmentMax))) throw new LuaError(`alignment ${digits} is not a power of 2`)
    } else {
      const size = digits === '' ? SIZES.get(letter) : Number(digits)
      if (size === undefined) throw new LuaError(`invalid format option '${letter}'`)
      if (letter !== 'c' && size > INTEGER_BYTES_MAX) {
        throw new LuaError(`integral size ${size} is larger than limit of ${INTEGER_BYTES_MAX}`)
      }
      yield { letter, size, alignment: letter === 'c' ? 1 : Math.min(size || 1, alignmentMax), ordered }
    }
  }
}

export const STRUCT: Readonly<Record<string, LuaFunction>> = {
  pack: (stack) => {
    const out = new Output()
    let at = 1
    for (const field of fieldsOf(stack.text(1))) {
      const { letter, ordered, size } = field
      out.add('\0'.repeat(paddingAt(out.length, field)))
      if (letter !== 'x') at += 1
      if (letter === 'x') out.add('\0')
      else if (letter === 's') out.add(`${stack.text(at)}\0`)
      else if (letter === 'c') {
        const text = stack.text(at)
        if (text.length < size) throw new LuaError(`bad argument #${at} to 'pack' (string too short)`)
        out.add(text.slice(0, size || undefined))
      } else out.add(ordered(('fd'.includes(letter) ? floatBytes : integerBytes)(stack.number(at), size)))
    }
    stack.push(out.bytes)
  },

  /** The last result is the position after the fields. */
  unpack: (stack) => {
    const data = new TextArgument(stack, 2)
    let offset = Math.trunc(stack.number(3, 1)) - 1
    if (!(offset >= 0)) throw new LuaError("bad argument #3 to 'unpack' (offset must be 1 or greater)")
    const take = (size: number): string => {
      offset += size
      if (size >= 0 && offset <= data.length) return data.slice(offset - size, offset)
      throw new LuaError("bad argument #2 to 'unpack' (data string too short)")
    }
    const { top } = stack
    for (const field of fieldsOf(stack.text(1))) {
      const { letter, ordered, size } = field
      take(paddingAt(offset, field))
      if (letter === 'x') take(1)
      else if (letter === 's') {
        const end = data.indexOf('\0', offset)
        if (end === -1) throw new LuaError('unfinished string in data')
        stack.push(take(end + 1 - offset).slice(0, -1))
      } else if (letter === 'c' && size === 0) {
        // The value before it is the length, and is not a result.
        if (stack.top === top) throw new LuaError("format 'c0' needs a previous size")
        const length = Math.trunc(stack.number(-1))
        stack.pop()
        stack.push(take(length))
      } else if (letter === 'c') stack.push(take(size))
      else if ('fd'.includes(letter)) stack.push(floatIn(ordered(take(size))))
      else stack.push(integerIn(ordered(take(size)), letter === letter.toLowerCase()))
    }
    stack.push(offset + 1)
  },

  size: (stack) => {
    let offset = 0
    for (const field of fieldsOf(stack.text(1))) {
      if (field.size === 0) throw new LuaError("bad argument #1 to 'size' (options 'c0' and 's' have no fixed size)")
      offset += paddingAt(offset, field) + field.size
    }
    stack.push(offset)
  },
}
