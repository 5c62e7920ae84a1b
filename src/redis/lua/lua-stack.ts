// How functions that are written in TypeScript exchange values with Lua. Text is Latin-1, so that it can contain any bytes.
import { writeLatin1 } from '../../base/latin1.ts'
import { Refusal, tooMuchMemory } from '../protocol/errors.ts'
import { RecentTexts, lengthAt } from './recent-texts.ts'

export const [NIL, BOOLEAN, LIGHT_USERDATA, NUMBER, STRING, TABLE] = [0, 1, 2, 3, 4, 5]
export const MIB = 1024 * 1024
/** For the script that this thread runs. */
export const scriptMemory = {
  bytesMax: 32 * MIB,
  error: (neededBytes = 0): Error =>
    tooMuchMemory(Math.max(neededBytes, scriptMemory.bytesMax + 1), scriptMemory.bytesMax),
}

const TYPE_NAMES = ['nil', 'boolean', 'userdata', 'number', 'string', 'table', 'function', 'userdata', 'thread']
/** A table, a key and a value. */
const SLOTS_PER_LEVEL = 3
const SCRATCH_BYTES = 1024

/** Ends a script. The script cannot catch it, because it is not an error of Lua. */
export class ScriptEnd extends Refusal {}

/** An error that the script can catch. */
export class LuaError extends Error {}

/** Finds its arguments on the stack from position 1 on, and pushes its results. */
export type LuaFunction = (stack: LuaStack) => void

/** The functions of Lua's C API that we use. Pointers and positions on the stack are numbers. */
export type Api = Readonly<Record<ApiName, (...args: readonly number[]) => number>>
type ApiName =
  | `lua_${'call' | 'checkstack' | 'createtable' | 'error' | 'gc' | 'gettop' | 'insert' | 'next' | 'pcall'}`
  | `lua_push${'boolean' | 'cclosure' | 'lightuserdata' | 'lstring' | 'nil' | 'number' | 'value'}`
  | `lua_${'rawget' | 'rawgeti' | 'rawset' | 'rawseti' | 'setfield' | 'sethook' | 'settop'}`
  | `lua_${'toboolean' | 'type'}`
  | `luaL_${'checklstring' | 'checknumber' | 'loadbuffer' | 'newstate' | 'openlibs' | 'ref' | 'where'}`
  | `emscripten_stack_get_${'base' | 'end'}`
  | '__wasm_call_ctors'
  | 'free'
  | 'malloc'
  | 'setThrew'
  | 'stackRestore'
  | 'stackSave'

export class LuaStack {
  /** Of the main program, or of the coroutine that has called a function. */
  state: number
  /** All of Lua's memory. Replace it when that grows. */
  memory: Buffer
  readonly recentTexts = new RecentTexts()
  readonly #api: Api
  /** Where short texts are put for Lua to copy. */
  readonly #scratch: number

  constructor(api: Api, memory: Buffer) {
    this.#api = api
    this.memory = memory
    this.state = api.luaL_newstate()
    this.#scratch = this.allocate(SCRATCH_BYTES)
  }

  /** The position of the last value. */
  get top(): number {
    return this.#api.lua_gettop(this.state)
  }

  /** NIL if there is no such argument. */
  type(at: number): number {
    return Math.max(NIL, this.#api.lua_type(this.state, at))
  }

  typeName(at: number): string {
    return TYPE_NAMES[this.type(at)] ?? ''
  }

  boolean(at: number): boolean {
    return this.#api.lua_toboolean(this.state, at) === 1
  }

  /** Raises an error if it is not a number, or text with one. Without a value, returns `standard` if there is one. */
  number(at: number, standard?: number): number {
    return standard !== undefined && this.type(at) === NIL ? standard : this.#api.luaL_checknumber(this.state, at)
  }

  /** Raises an error if it is neither text nor a number. */
  text(at: number): string {
    // Converts a copy, because the number may be the key of a table that is being read.
    const isNumber = this.type(at) === NUMBER
    if (isNumber) this.pushCopy(at)
    const start = this.#startOf(isNumber ? -1 : at)
    const text = this.recentTexts.at(this.memory, start)
    if (isNumber) this.pop()
    return text
  }

  /** A copy of a text. Undefined for other types. */
  bytes(at: number): Buffer | undefined {
    if (this.type(at) !== STRING) return undefined
    const start = this.#startOf(at)
    return Buffer.from(this.memory.subarray(start, start + lengthAt(this.memory, start)))
  }

  /** Of an argument. Raises an error if it is neither text nor a number. */
  textLength(at: number): number {
    const start = this.#startOf(at)
    return lengthAt(this.memory, start)
  }

  /** Copies only a part of an argument. It ends with the text at the latest. */
  textPart(at: number, start: number, end: number): string {
    const length = Math.min(end, this.textLength(at)) - start
    if (!(start >= 0 && length > 0)) return ''
    const first = this.#startOf(at) + start
    return this.memory.toString('latin1', first, first + length)
  }

  /** Where a text is in the memory. Converting a number can replace `memory`. */
  #startOf(at: number): number {
    return this.#api.luaL_checklstring(this.state, at, 0)
  }

  /** Undefined is nil, and null is `cjson.null`. */
  push(value: undefined | null | boolean | number | string | Uint8Array): void {
    this.#reserve(1)
    if (value === undefined) this.#api.lua_pushnil(this.state)
    else if (value === null) this.#api.lua_pushlightuserdata(this.state, 0)
    else if (typeof value === 'boolean') this.#api.lua_pushboolean(this.state, Number(value))
    else if (typeof value === 'number') this.#api.lua_pushnumber(this.state, value)
    else this.pushBytes(value)
  }

  /** The stack must have room. */
  pushBytes(bytes: Uint8Array | string): void {
    const { length } = bytes
    const start = length <= SCRATCH_BYTES ? this.#scratch : this.allocate(length)
    if (typeof bytes === 'string') writeLatin1(bytes, this.memory, start)
    else this.memory.set(bytes, start)
    this.#api.lua_pushlstring(this.state, start, length)
    if (start !== this.#scratch) this.#api.free(start)
  }

  pushCopy(at: number): void {
    this.#reserve(1)
    this.#api.lua_pushvalue(this.state, at)
  }

  pushTable(): void {
    this.#reserve(1)
    this.#api.lua_createtable(this.state, 0, 0)
  }

  /** Pushes an item of the table on top, and returns its type. The stack must have room. */
  pushItem(index: number): number {
    this.#api.lua_rawgeti(this.state, -1, index)
    return this.type(-1)
  }

  /** Calls `read` with a field of the table on top above it, if the field has this type. The stack must have room. */
  withField<Value>(name: string, type: number, read: () => Value): Value | undefined {
    this.pushBytes(name)
    this.#api.lua_rawget(this.state, -2)
    const value = this.type(-1) === type ? read() : undefined
    this.pop()
    return value
  }

  /** Moves the last two values into the table before them, as a key and its value. */
  setField(): void {
    this.#api.lua_rawset(this.state, -3)
  }

  /** Moves the last value to a position. */
  moveTo(at: number): void {
    this.#api.lua_insert(this.state, at)
  }

  /** Calls `visit` with the positions of each key and value of a table. */
  eachField(at: number, visit: (keyAt: number, valueAt: number) => void): void {
    this.#reserve(SLOTS_PER_LEVEL)
    this.push(undefined)
    const keyAt = this.top
    for (; this.#api.lua_next(this.state, at) !== 0; this.pop()) visit(keyAt, keyAt + 1)
  }

  /** Calls `visit` with the position of each of the first `count` items of a table. */
  eachItem(at: number, count: number, visit: (valueAt: number) => void): void {
    this.#reserve(SLOTS_PER_LEVEL)
    const valueAt = this.top + 1
    for (let index = 1; index <= count; index += 1) {
      this.#api.lua_rawgeti(this.state, at, index)
      visit(valueAt)
      this.pop()
    }
  }

  /** How many keys a table has, and the largest one. That is undefined unless all of them are positive integers. */
  keysOf(at: number): { readonly count: number; readonly largest: number | undefined } {
    let count = 0
    let largest: number | undefined = 0
    this.eachField(at, (keyAt) => {
      const key = this.type(keyAt) === NUMBER ? this.number(keyAt) : 0
      count += 1
      largest = largest !== undefined && key >= 1 && Number.isInteger(key) ? Math.max(largest, key) : undefined
    })
    return { count, largest }
  }

  pop(): void {
    this.#api.lua_settop(this.state, -2)
  }

  allocate(sizeBytes: number): number {
    const start = this.#api.malloc(sizeBytes)
    if (start === 0) throw scriptMemory.error()
    return start
  }

  /** Makes room for this many more values if it can. */
  hasRoom(count: number): boolean {
    return this.#api.lua_checkstack(this.state, count) !== 0
  }

  #reserve(count: number): void {
    if (!this.hasRoom(count)) throw new LuaError('stack overflow')
  }
}

/** Text that a function puts together. It has the same limit as the memory of a script, because it is outside of that. */
export class Output {
  #bytes = Buffer.allocUnsafe(256)
  length = 0

  get bytes(): Buffer {
    return this.#bytes.subarray(0, this.length)
  }

  add(text: string): void {
    const length = this.length + text.length
    if (length > scriptMemory.bytesMax) throw scriptMemory.error(length)
    if (length > this.#bytes.length)
      this.#bytes = Buffer.concat([this.bytes], Math.min(2 * length, scriptMemory.bytesMax))
    writeLatin1(text, this.#bytes, this.length)
    this.length = length
  }
}
