// The commands for the bits of strings. Bit 0 is the highest one of the first byte.
import { must } from '../../base/assert.ts'
import { pieceCountOf } from '../../state/string-pieces.ts'
import { checkValueSize } from '../protocol/errors.ts'
import type { Call } from './call.ts'
import { command } from './command.ts'
import type { Commands } from './command.ts'
import { atLeast, bigIntegerOf, fail, integerOf, oneOf, upper } from './options.ts'

const BYTE_BITS = 8
const NO_BYTES = Buffer.alloc(0)
const BAD_OFFSET = 'ERR bit offset is not an integer or out of range'
const GAP_BYTES_MAX = 256
const OFFSET_END = 2 ** 32
/** Going through this many bytes takes about as long as looking at a member of a collection. */
const BYTES_PER_MEMBER = 64
/** Of a range, this much is read at a time. */
const PART_BITS = 128 * 1024 * BYTE_BITS
const WORD_BYTES = 4
const WORD_BITS = WORD_BYTES * BYTE_BITS

const bitAt = (bytes: Buffer, at: number): number =>
  ((bytes[Math.floor(at / BYTE_BITS)] ?? 0) >> (7 - (at % BYTE_BITS))) & 1

const viewOf = ({ buffer, byteOffset, length }: Buffer): DataView => new DataView(buffer, byteOffset, length)

/** Adds up the bits of pairs, then those of half bytes, and then those of bytes. */
function onesIn(word: number): number {
  const pairs = (word - ((word >>> 1) & 0x55_55_55_55)) | 0
  const halves = ((pairs & 0x33_33_33_33) + ((pairs >>> 2) & 0x33_33_33_33)) | 0
  return Math.imul((halves + (halves >>> 4)) & 0x0f_0f_0f_0f, 0x01_01_01_01) >>> 24
}

function setBit(bytes: Buffer, at: number, bit: number): void {
  const [byteAt, mask] = [Math.floor(at / BYTE_BITS), 0x80 >> (at % BYTE_BITS)]
  bytes[byteAt] = bit === 1 ? (bytes[byteAt] ?? 0) | mask : (bytes[byteAt] ?? 0) & ~mask
}

/** With a `width`, `#2` means the third field of that size. */
function offsetOf(text = '', width?: number): number {
  const isCounted = width !== undefined && text.startsWith('#')
  const offset = atLeast(0, isCounted ? text.slice(1) : text, BAD_OFFSET) * (isCounted ? width : 1)
  return offset < OFFSET_END ? offset : fail(BAD_OFFSET)
}

/** Bytes of a string that operations need, from `start` on. */
interface Span {
  readonly start: number
  end: number
  before: Buffer
  bytes: Buffer
}

const endOf = ({ offset, width }: FieldOperation): number => Math.ceil((offset + width) / BYTE_BITS)

/** Operations that are close to each other share a span. They are in the order of their offsets. */
function spansOf(operations: readonly FieldOperation[]): Map<FieldOperation, Span> {
  const spans = new Map<FieldOperation, Span>()
  let span: Span | undefined
  for (const one of operations.toSorted((first, second) => first.offset - second.offset)) {
    const start = Math.floor(one.offset / BYTE_BITS)
    if (span === undefined || start > span.end + GAP_BYTES_MAX)
      span = { start, end: 0, before: NO_BYTES, bytes: NO_BYTES }
    span.end = Math.max(span.end, endOf(one))
    spans.set(one, span)
  }
  return spans
}

/** Runs the operations on copies of the bytes that they need. */
function runAll(call: Call, key: string, operations: readonly FieldOperation[]): (bigint | null)[] {
  const lengthBefore = call.lengthOf(key) ?? 0
  const writtenEnd = operations.reduce((end, one) => (one.name === 'GET' ? end : Math.max(end, endOf(one))), 0)
  checkValueSize(writtenEnd, call.valueBytesMax)
  const spans = spansOf(operations)
  const all = [...new Set(spans.values())]
  for (const span of all) {
    span.before = call.string(key, span.start, span.end) ?? NO_BYTES
    span.bytes = Buffer.concat([span.before], Math.max(span.before.length, Math.min(span.end, writtenEnd) - span.start))
  }
  let isChanged = false
  const results = operations.map((one) => {
    const { bytes, start } = must(spans.get(one), 'each has a span')
    const own = { ...one, offset: one.offset - start * BYTE_BITS }
    const read = (): bigint | null => runField(bytes, { ...own, name: 'GET' })
    const [old, result] = [read(), runField(bytes, own)]
    isChanged ||= one.name !== 'GET' && result !== null && (writtenEnd > lengthBefore || read() !== old)
    return result
  })
  call.notify('setbit', key, Number(isChanged))
  // The last one comes first, so that the string only grows once.
  for (const { before, bytes, start } of all.reverse()) if (!bytes.equals(before)) call.setBits(key, start, bytes)
  return results
}

function runBit(call: Call, key: string, name: 'GET' | 'SET', offset: number, value = 0n): void {
  call.out.integer(runAll(call, key, [{ name, isSigned: false, width: 1, offset, value, overflow: 'WRAP' }])[0] ?? 0)
}

/** Reads `start end BYTE|BIT`, and returns what finds the bits of that range in a string. */
function rangeOf([startText = '0', endText, unit = 'BYTE', ...more]: readonly string[]) {
  if (more.length > 0) fail()
  const [first, last] = [integerOf(startText), integerOf(endText ?? '-1')]
  const unitBits = oneOf(unit, 'BYTE', 'BIT') === 'BIT' ? 1 : BYTE_BITS
  const isBackward = first < 0 && last < first
  const bitsIn = (length: number): [start: number, end: number] => {
    const count = (length * BYTE_BITS) / unitBits
    const [start = 0, end = 0] = [first, last].map((at) => (at < 0 ? Math.max(0, count + at) : at))
    return [start * unitBits, Math.min(count, end + 1) * unitBits]
  }
  return { bitsIn, isBackward }
}

/** The bytes that have a range of bits, the range in them, and the number of bits before them. */
function readBits(call: Call, key: string, [start, end]: readonly [start: number, end: number]) {
  const first = Math.floor(start / BYTE_BITS)
  const bytes = call.string(key, first, Math.ceil(end / BYTE_BITS)) ?? NO_BYTES
  const skipped = first * BYTE_BITS
  return { bytes, start: start - skipped, end: end - skipped, skipped }
}

type Part = ReturnType<typeof readBits>

/** Calls `visit` for each part of a range until it returns true, and then `reply`. */
function eachPart(
  call: Call,
  key: string,
  [start, end]: readonly [start: number, end: number],
  visit: (part: Part) => boolean,
  reply: () => void,
): void {
  let isDone = false
  function* parts(): Generator<Part> {
    for (let at = start; at < end; at += PART_BITS) {
      yield readBits(call, key, [at, Math.min(end, at + PART_BITS)])
      if (isDone) break
    }
    reply()
  }
  call.each(pieceCountOf(Math.max(0, end - start) / BYTE_BITS), parts(), (part) => (isDone = visit(part)))
}

function count(call: Call, [key = '', ...options]: readonly string[]): void {
  const { bitsIn, isBackward } = rangeOf(options)
  const length = call.lengthOf(key) ?? 0
  let sum = 0
  const add = ({ bytes, end, start }: Part): boolean => {
    sum += onesBefore(bytes, end) - onesBefore(bytes, start)
    return false
  }
  eachPart(call, key, isBackward ? [0, 0] : bitsIn(length), add, () => call.out.integer(sum))
}

function onesBefore(bytes: Buffer, end: number): number {
  const [view, wordCount] = [viewOf(bytes), Math.floor(end / WORD_BITS)]
  let sum = 0
  for (let at = 0; at < wordCount; at += 1) sum += onesIn(view.getInt32(at * WORD_BYTES, true))
  for (let at = wordCount * WORD_BITS; at < end; at += 1) sum += bitAt(bytes, at)
  return sum
}

/** The position of the first such bit from `start` on. At least `end` if there is none before that. */
function positionOf(bytes: Buffer, bit: number, start: number, end: number): number {
  const [view, wordCount, otherWord] = [viewOf(bytes), Math.floor(end / WORD_BITS), bit === 1 ? 0 : -1]
  for (let at = start; ; at += 1) {
    if (at % WORD_BITS === 0) {
      let wordAt = at / WORD_BITS
      while (wordAt < wordCount && view.getInt32(wordAt * WORD_BYTES, true) === otherWord) wordAt += 1
      at = wordAt * WORD_BITS
    }
    if (at >= end || bitAt(bytes, at) === bit) return at
  }
}

function find(call: Call, [key = '', bitText, ...options]: readonly string[]): void {
  const bit = integerOf(bitText)
  if (bit !== 0 && bit !== 1) fail('ERR The bit argument must be 1 or 0.')
  const { bitsIn } = rangeOf(options)
  const length = call.lengthOf(key)
  if (length === undefined) return call.out.integer(bit === 1 ? -1 : 0)
  const range = bitsIn(length)
  // Without an end, zeros follow the string.
  let position = bit === 0 && options.length < 2 && range[0] < range[1] ? range[1] : -1
  const search = ({ bytes, end, skipped, start }: Part): boolean => {
    const at = positionOf(bytes, bit, start, end)
    if (at < end) position = skipped + at
    return at < end
  }
  eachPart(call, key, range, search, () => call.out.integer(position))
}

function combineWords(name: 'AND' | 'NOT' | 'OR' | 'XOR', words: Int32Array, others: Int32Array): void {
  for (let at = 0; at < words.length; at += 1) {
    const one = words[at] ?? 0
    const other = others[at] ?? 0
    words[at] = name === 'AND' ? one & other : name === 'OR' ? one | other : name === 'XOR' ? one ^ other : ~other
  }
}

function combine(call: Call, [operationText, target = '', ...keys]: readonly string[]): void {
  const name = oneOf(operationText, 'AND', 'OR', 'XOR', 'NOT')
  if (name === 'NOT' && keys.length > 1) fail('ERR BITOP NOT must be called with a single source key.')
  const sources = keys.map((key) => call.string(key) ?? NO_BYTES)
  const sizeBytes = sources.reduce((most, { length }) => Math.max(most, length), 0)
  call.spend((sources.length * sizeBytes) / BYTES_PER_MEMBER)
  const words = new Int32Array(Math.ceil(sizeBytes / WORD_BYTES)).fill(name === 'AND' ? -1 : 0)
  const others = new Int32Array(words.length)
  for (const bytes of sources) {
    new Uint8Array(others.buffer).fill(0, bytes.length).set(bytes)
    combineWords(name, words, others)
  }
  const result = Buffer.from(words.buffer, 0, sizeBytes)
  call.setString(target, result.length === 0 ? null : result)
  call.out.integer(result.length)
}

interface FieldOperation {
  readonly name: 'GET' | 'SET' | 'INCRBY'
  readonly isSigned: boolean
  readonly width: number
  readonly offset: number
  readonly value: bigint
  readonly overflow: string
}

function fieldOperationsOf(args: readonly string[]): FieldOperation[] {
  const operations: FieldOperation[] = []
  let overflow = 'WRAP'
  for (let at = 0; at < args.length;) {
    const name = oneOf(args[at], 'GET', 'SET', 'INCRBY', 'OVERFLOW')
    const end = at + { OVERFLOW: 2, GET: 3, SET: 4, INCRBY: 4 }[name]
    const [, type = '', offset, value = '0'] = end > args.length ? fail() : args.slice(at, end)
    at = end
    if (name === 'OVERFLOW') {
      overflow = ['WRAP', 'SAT', 'FAIL'].includes(upper(type))
        ? upper(type)
        : fail('ERR Invalid OVERFLOW type specified')
      continue
    }
    const [isSigned, width] = [type.startsWith('i'), Number(type.slice(1))]
    if (!/^[iu][1-9]\d?$/.test(type) || width > (isSigned ? 64 : 63))
      fail('ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.')
    operations.push({ name, isSigned, width, offset: offsetOf(offset, width), value: bigIntegerOf(value), overflow })
  }
  return operations
}

/** Null if it would overflow, and must not. */
function runField(bytes: Buffer, { isSigned, name, offset, overflow, value, width }: FieldOperation): bigint | null {
  const wrapped = (number: bigint): bigint => (isSigned ? BigInt.asIntN : BigInt.asUintN)(width, number)
  let bits = 0n
  for (let at = 0; at < width; at += 1) bits = (bits << 1n) | BigInt(bitAt(bytes, offset + at))
  const before = wrapped(bits)
  if (name === 'GET') return before
  const wanted = name === 'INCRBY' ? before + value : isSigned ? value : BigInt.asUintN(64, value)
  if (wrapped(wanted) !== wanted && overflow === 'FAIL') return null
  const max = 2n ** BigInt(width - Number(isSigned)) - 1n
  const min = isSigned ? -max - 1n : 0n
  const after = overflow === 'SAT' ? (wanted > max ? max : wanted < min ? min : wanted) : wrapped(wanted)
  for (let at = 0; at < width; at += 1) setBit(bytes, offset + at, Number((after >> BigInt(width - 1 - at)) & 1n))
  return name === 'SET' ? before : after
}

function runFields(call: Call, [key = '', ...args]: readonly string[], isReadOnly: boolean): void {
  const operations = fieldOperationsOf(args)
  if (isReadOnly && operations.some(({ name }) => name !== 'GET'))
    fail('ERR BITFIELD_RO only supports the GET subcommand')
  const results = runAll(call, key, operations)
  call.out.array(results.length)
  for (const result of results) {
    if (result === null) call.out.null()
    else call.out.integer(result)
  }
}

export const BIT_COMMANDS: Commands = {
  SETBIT: command(4, 'cas', (call, [key = '', offsetText, bit]) => {
    const offset = offsetOf(offsetText)
    if (bit !== '0' && bit !== '1') fail('ERR bit is not an integer or out of range')
    runBit(call, key, 'SET', offset, BigInt(bit === '1'))
  }),
  BITOP: command(-4, 'cas', combine, { keys: [2, -1, 1], flags: ['fills-key'] }),
  BITFIELD: command(-2, 'cas', (call, args) => runFields(call, args, false)),
  BITFIELD_RO: command(-2, 'get', (call, args) => runFields(call, args, true)),
  GETBIT: command(3, 'get', (call, [key = '', offsetText]) => runBit(call, key, 'GET', offsetOf(offsetText))),
  BITCOUNT: command(-2, 'get', count),
  BITPOS: command(-3, 'get', find),
}
