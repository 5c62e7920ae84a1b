// How functions that are written in TypeScript exchange values with Lua. Text is Latin-1, so that it can contain any bytes.
import { Refusal, tooMuchMemory } from '../protocol/errors.ts'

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

/** Ends a script. The script cannot catch it, because it is not an error of Lua. */
export class ScriptEnd extends Refusal {}

/** An error that the script can catch. */
export class LuaError extends Error {}

/** Finds its arguments on the stack from position 1 on, and pushes its results. */
export type LuaFunction = (stack: LuaStack) => void

interface Interpreter {
  /** Calls a function of Lua's C API with the current state. */
  readonly call: (name: string, first?: number, second?: number) => number
  readonly textAt: (at: number) => string | undefined
  readonly pushBytes: (bytes: Uint8Array | string) => void
}

export class LuaStack {
  readonly #lua: Interpreter

  constructor(lua: Interpreter) {
    this.#lua = lua
  }

  /** The position of the last value. */
  get top(): number {
    return this.#lua.call('lua_gettop')
  }

  /** NIL if there is no such argument. */
  type(at: number): number {
    return Math.max(NIL, this.#lua.call('lua_type', at))
  }

  typeName(at: number): string {
    return TYPE_NAMES[this.type(at)] ?? ''
  }

  boolean(at: number): boolean {
    return this.#lua.call('lua_toboolean', at) === 1
  }

  /** Raises an error if it is not a number, or text with one. Without a value, returns `standard` if there is one. */
  number(at: number, standard?: number): number {
    return standard !== undefined && this.type(at) === NIL ? standard : this.#lua.call('luaL_checknumber', at)
  }

  /** Raises an error if it is neither text nor a number. */
  text(at: number): string {
    if (this.type(at) === STRING) return this.#lua.textAt(at) ?? ''
    if (this.type(at) !== NUMBER) this.#lua.call('luaL_checklstring', at, 0)
    // Converts a copy, because the number may be the key of a table that is being read.
    this.#reserve(1)
    this.#lua.call('lua_pushvalue', at)
    this.#lua.call('lua_tolstring', -1, 0)
    const text = this.text(-1)
    this.pop()
    return text
  }

  /** Of an argument. Raises an error if it is neither text nor a number. */
  textLength(at: number): number {
    this.#lua.call('luaL_checklstring', at, 0)
    return this.#lua.call('lua_objlen', at)
  }

  /** Copies only a part of an argument. It ends with the text at the latest. */
  textPart(at: number, start: number, end: number): string {
    const length = Math.min(end, this.textLength(at)) - start
    if (!(start >= 0 && length > 0)) return ''
    this.#reserve(1)
    this.#lua.call('lua_pushlstring', this.#lua.call('lua_tolstring', at, 0) + start, length)
    const text = this.text(-1)
    this.pop()
    return text
  }

  /** Undefined is nil, and null is `cjson.null`. */
  push(value: undefined | null | boolean | number | string | Uint8Array): void {
    this.#reserve(1)
    if (value === undefined) this.#lua.call('lua_pushnil')
    else if (value === null) this.#lua.call('lua_pushlightuserdata', 0)
    else if (typeof value === 'boolean') this.#lua.call('lua_pushboolean', Number(value))
    else if (typeof value === 'number') this.#lua.call('lua_pushnumber', value)
    else this.#lua.pushBytes(value)
  }

  pushTable(): void {
    this.#reserve(1)
    this.#lua.call('lua_createtable', 0, 0)
  }

  /** Moves the last two values into the table before them, as a key and its value. */
  setField(): void {
    this.#lua.call('lua_rawset', -3)
  }

  /** Moves the last value to a position. */
  moveTo(at: number): void {
    this.#lua.call('lua_insert', at)
  }

  /** Calls `visit` with the positions of each key and value of a table. */
  eachField(at: number, visit: (keyAt: number, valueAt: number) => void): void {
    this.#reserve(SLOTS_PER_LEVEL)
    this.push(undefined)
    const keyAt = this.top
    for (; this.#lua.call('lua_next', at) !== 0; this.pop()) visit(keyAt, keyAt + 1)
  }

  /** Calls `visit` with the position of each of the first `count` items of a table. */
  eachItem(at: number, count: number, visit: (valueAt: number) => void): void {
    this.#reserve(SLOTS_PER_LEVEL)
    const valueAt = this.top + 1
    for (let index = 1; index <= count; index += 1) {
      this.#lua.call('lua_rawgeti', at, index)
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
    this.#lua.call('lua_settop', -2)
  }

  #reserve(count: number): void {
    if (this.#lua.call('lua_checkstack', count) === 0) throw new LuaError('stack overflow')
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
    this.length += this.#bytes.write(text, this.length, 'latin1')
  }
}
