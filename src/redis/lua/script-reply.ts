// Writes what a script returns as a reply, straight from Lua's memory.
import { INT64_MIN } from '../../base/int64.ts'
import { tooMuchToCopy } from '../protocol/errors.ts'
import { COPIED_BYTES_MAX } from '../protocol/reply-writer.ts'
import type { ReplyWriter } from '../protocol/reply-writer.ts'
import { numberText } from './libraries/wide-numbers.ts'
import { BOOLEAN, NIL, NUMBER, STRING, ScriptEnd, TABLE } from './lua-stack.ts'
import type { LuaStack } from './lua-stack.ts'

const LEVELS_MAX = 100
const SLOTS_PER_LEVEL = 6
const VALUE_OVERHEAD_BYTES = 64
/** As in `txt` */
const FORMAT_BYTES = 3

export class ScriptReply {
  readonly #stack: LuaStack
  readonly #out: ReplyWriter
  readonly #version: 2 | 3
  readonly #bytesMax: number
  #sizeBytes = 0

  /** `version` is the one that the script has chosen, not that of its client. */
  constructor(stack: LuaStack, out: ReplyWriter, version: 2 | 3, bytesMax: number) {
    this.#stack = stack
    this.#out = out
    this.#version = version
    this.#bytesMax = bytesMax
  }

  /** Writes the value on top of the stack. Like in Redis, fractions are cut off, and lists end before the first nil. */
  write(level = 0): void {
    const type = this.#stack.type(-1)
    this.#count(VALUE_OVERHEAD_BYTES)
    if (type === STRING) this.#writeString()
    else if (type === NUMBER) this.#writeNumber(Math.trunc(this.#stack.number(-1)))
    else if (type === BOOLEAN) this.#writeBoolean(this.#stack.boolean(-1))
    else if (type !== TABLE) this.#out.null()
    else if (level > LEVELS_MAX || !this.#stack.hasRoom(SLOTS_PER_LEVEL))
      throw new ScriptEnd('ERR reached lua stack limit')
    else if (!this.#writeNamedType(level)) this.#writeList(level)
  }

  #writeString(): void {
    const length = this.#stack.textLength(-1)
    this.#count(length)
    if (length <= COPIED_BYTES_MAX) this.#out.text(this.#stack.text(-1))
    else this.#out.bytes(this.#stack.bytes(-1))
  }

  #writeNumber(value: number): void {
    this.#out.integer(Math.abs(value) < 2 ** 63 ? BigInt(value) : INT64_MIN)
  }

  #writeBoolean(value: boolean): void {
    if (this.#version === 2 && !value) this.#out.null()
    else if (this.#version === 2 || this.#out.version === 2) this.#out.integer(Number(value))
    else this.#writeLine(value ? '#t' : '#f')
  }

  #writeList(level: number): void {
    const stack = this.#stack
    let count = 0
    for (; stack.pushItem(count + 1) !== NIL; stack.pop()) count += 1
    stack.pop()
    this.#out.array(count)
    for (let index = 1; index <= count; index += 1) {
      stack.pushItem(index)
      this.write(level + 1)
      stack.pop()
    }
  }

  /** Returns false unless the table has a field that names a type. */
  #writeNamedType(level: number): boolean {
    const [stack, out] = [this.#stack, this.#out]
    const double = (): string => (Object.is(stack.number(-1), -0) ? '-0' : numberText(stack.number(-1)))
    const writes = (name: string, type: number, write: () => void): boolean =>
      stack.withField(name, type, () => (write(), true)) ?? false
    return (
      writes('err', STRING, () => out.error(Buffer.from(this.#text(), 'latin1').toString())) ||
      writes('ok', STRING, () => out.status(this.#text())) ||
      writes('double', NUMBER, () => out.double(double())) ||
      writes('big_number', STRING, () => this.#writeBigNumber()) ||
      stack.withField('verbatim_string', TABLE, () => this.#writeVerbatim()) === true ||
      writes('map', TABLE, () => this.#writeFields('map', level)) ||
      writes('set', TABLE, () => this.#writeFields('set', level))
    )
  }

  #writeBigNumber(): void {
    const text = this.#text().replaceAll(/[\r\n]/g, ' ')
    if (this.#out.version === 2) this.#out.text(text)
    else this.#writeLine(`(${text}`)
  }

  /** Returns false if a field is missing. */
  #writeVerbatim(): boolean {
    const format = this.#stack.withField('format', STRING, () => this.#stack.textPart(-1, 0, FORMAT_BYTES))
    const text = format === undefined ? undefined : this.#stack.withField('string', STRING, () => this.#text())
    if (format === undefined || text === undefined) return false
    if (this.#out.version === 2) this.#out.text(text)
    else this.#writeLine(`=${FORMAT_BYTES + 1 + text.length}\r\n${format.padEnd(FORMAT_BYTES)}:${text}`)
    return true
  }

  #writeFields(type: 'map' | 'set', level: number): void {
    const stack = this.#stack
    const { top } = stack
    this.#out[type](stack.keysOf(top).count)
    stack.eachField(top, (keyAt) => {
      // Tables are read on top of the stack, so the key needs a copy there.
      stack.pushCopy(keyAt)
      this.write(level + 1)
      stack.pop()
      if (type === 'map') this.write(level + 1)
    })
  }

  #writeLine(text: string): void {
    this.#out.raw(Buffer.from(`${text}\r\n`, 'latin1'))
  }

  #text(): string {
    this.#count(this.#stack.textLength(-1))
    return this.#stack.text(-1)
  }

  /** A short script could return the same long text or list many times. */
  #count(sizeBytes: number): void {
    this.#sizeBytes += sizeBytes
    if (this.#sizeBytes > this.#bytesMax) throw tooMuchToCopy(this.#sizeBytes, this.#bytesMax)
  }
}
