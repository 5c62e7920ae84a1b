// Runs scripts in Lua 5.1, the version that Redis has, as WebAssembly. Each script finds the interpreter in the same state, and can use nothing
// but what it is given.
import { createHash } from 'node:crypto'
import { latin1Of } from '../../base/latin1.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { tooMuchToCopy } from '../protocol/errors.ts'
import { interpreterCode } from './interpreter-code.ts'
import { BIT } from './libraries/bit.ts'
import { CJSON } from './libraries/cjson.ts'
import { CMSGPACK } from './libraries/cmsgpack.ts'
import { STRUCT } from './libraries/struct.ts'
import { WIDE_NUMBERS, numberText } from './libraries/wide-numbers.ts'
import { BOOLEAN, LuaError, LuaStack, MIB, NUMBER, STRING, ScriptEnd, TABLE, scriptMemory } from './lua-stack.ts'
import type { LuaFunction } from './lua-stack.ts'
import { PRELUDE } from './prelude.ts'
import type { Resp3Value, ScriptValue } from './script-values.ts'

/** The functions of Lua's C API. Pointers and positions on the stack are numbers. */
type Api = Readonly<Record<string, ApiFunction> & Record<`lua_${FrequentName}`, ApiFunction>>
/** These are called directly, which is faster than by name. */
type FrequentName =
  | 'createtable'
  | 'gettop'
  | 'pushlstring'
  | 'pushnumber'
  | 'pushstring'
  | 'rawget'
  | 'rawgeti'
  | 'rawset'
  | 'rawseti'
  | 'settop'
  | 'tolstring'
  | 'type'
type ApiFunction = (...args: readonly number[]) => number

/** Fields of the tables for replies and errors. */
const FIELD_NAMES = [
  'ok',
  'err',
  'where',
  'double',
  'big_number',
  'verbatim_string',
  'format',
  'string',
  'map',
  'set',
] as const
type FieldName = (typeof FIELD_NAMES)[number]

const LIBRARIES = { bit: BIT, cjson: CJSON, cmsgpack: CMSGPACK, struct: STRUCT, wide: WIDE_NUMBERS }

const [REGISTRY, GLOBALS] = [-10_000, -10_002]
const COUNT_HOOK = 8
const COLLECT_ALL = 2
const OUT_OF_MEMORY = 4
/** How often the steps are counted. */
const STEPS_PER_COUNT = 10_000
const PAGE_BYTES = 64 * 1024
const VALUE_LEVELS_MAX = 100
const VALUE_OVERHEAD_BYTES = 64
const ERROR_BYTES_MAX = 4 * 1024
const PRELUDE_NAME = 'prelude'
/** Clients do not know the lines of the prelude. */
const PRELUDE_LINE = /^prelude:\d+: /
/** How compiled code begins. */
const COMPILED = 0x1b
const ZEROS = Buffer.alloc(4 * 1024)
const NUMBER_BYTES = 8
const SCRATCH_BYTES = 1024
/** For compiled scripts together with their texts. */
const COMPILED_KIB_MAX = 16 * 1024
const [IMAGE_CODE_BYTES_MIN, IMAGE_CODE_BYTES_MAX] = [4 * 1024, 256 * 1024]

/** Well above how many times its size compiled code takes up when it is loaded. */
const IMAGE_GROWTH_MAX = 32

/** Lua leaves functions with longjmp(), for which emscripten throws something. */
const JUMP = new Error('longjmp')

/** Runs a command that a script calls. Arguments have one character for each byte. Those that are neither text nor numbers are undefined. */
export type RunCommand = (args: readonly (string | undefined)[], version: 2 | 3) => ScriptValue

const NO_COMMAND: RunCommand = () => null

/** Lua's memory, without the unused stack. */
interface Image {
  readonly data: Uint8Array
  readonly heap: Uint8Array
}

/** A long script is kept as the memory after loading it, because copying that is ten times as fast. */
type Compiled = { readonly code: Buffer } | Image

export class Lua {
  readonly #api: Api
  readonly #memory: Memory
  /** All of the memory. Replaced when that grows. */
  #bytes: Buffer
  /** Where short texts are put for Lua to copy. */
  readonly #scratch: number
  readonly #table: Table
  /** Of the main program, or of the coroutine that is running a command. */
  #state: number
  /** Where Lua stores the length of a string. */
  readonly #length: number
  readonly #names: ReadonlyMap<FieldName, number>
  /** Where the registry has math.randomseed. */
  readonly #randomSeed: number
  /** Before a script is loaded. */
  readonly #initial: Image
  readonly #heapStart: number
  readonly #stack = new LuaStack({
    call: (name, first = 0, second = 0) => this.#api[name]?.(this.#state, first, second) ?? 0,
    textAt: (at) => this.#textOn(at),
    pushBytes: (bytes) => this.#pushBytes(bytes),
  })
  #run = NO_COMMAND
  /** Of the protocol, as the script has chosen it with redis.setresp(). */
  #version: 2 | 3 = 2
  #returnedBytes = 0
  #entityId = 0
  /** By the entity and the text. */
  readonly #compiled = new RecentMap<string, Compiled>(
    COMPILED_KIB_MAX,
    (id, one) => 1 + (id.length + ('code' in one ? one.code.length : one.data.length + one.heap.length)) / 1024,
  )
  /** The same for the texts of the current batch, which are faster to find. */
  readonly #codes = new WeakMap<Uint8Array, Compiled>()
  /** Where the registry has string.dump. */
  readonly #dump: number
  /** Of all scripts so far. */
  stepCount = 0
  /** Called regularly with the number of further steps. It can end the script by throwing. */
  onSteps: ((count: number) => void) | undefined
  compileCount = 0
  replyBytesMax = MIB

  constructor() {
    const module = new Wasm.Module(interpreterCode())
    const { exports } = new Wasm.Instance(module, this.#importsOf(module))
    this.#api = exports as unknown as Api
    this.#memory = exports['memory'] as Memory
    this.#bytes = Buffer.from(this.#memory.buffer)
    this.#table = exports['__indirect_function_table'] as Table
    const api = this.#api
    api['__wasm_call_ctors']?.()
    this.#state = this.#call('luaL_newstate')
    this.#call('luaL_openlibs', this.#state)
    this.#length = this.#allocate(NUMBER_BYTES)
    this.#scratch = this.#allocate(SCRATCH_BYTES)
    this.#names = new Map(FIELD_NAMES.map((name) => [name, this.#textAt(name)]))
    this.#addFunction('call', () => this.#command(true))
    this.#addFunction('pcall_command', () => this.#command(false))
    this.#addFunction('set_version', () => {
      this.#version = this.#stack.number(1) === 3 ? 3 : 2
      return 0
    })
    this.#addFunction('sha1hex', () => {
      const text = this.#bytesAt(1) ?? Buffer.alloc(0)
      this.#pushBytes(Buffer.from(createHash('sha1').update(text).digest('hex')))
      return 1
    })
    this.#addFunction('rep_long', () => {
      const text = this.#stack.text(1)
      const sizeBytes = text.length * Math.floor(this.#stack.number(2))
      if (sizeBytes > scriptMemory.bytesMax) throw scriptMemory.error(sizeBytes)
      const start = this.#allocate(sizeBytes + 1)
      this.#bytes.fill(text, start, start + sizeBytes, 'latin1')
      this.#api.lua_pushlstring(this.#state, start, sizeBytes)
      this.#call('free', start)
      return 1
    })
    for (const [name, functions] of Object.entries(LIBRARIES)) this.#addLibrary(name, functions)
    const hook = this.#tableEntry(2, 0, () => {
      this.stepCount += STEPS_PER_COUNT
      this.onSteps?.(STEPS_PER_COUNT)
    })
    this.#load(Buffer.from(PRELUDE), PRELUDE_NAME)
    if (this.#call('lua_pcall', this.#state, 0, 2, 0) !== 0) throw new Error(String(this.#bytesAt(-1)))
    this.#dump = this.#call('luaL_ref', this.#state, REGISTRY)
    this.#randomSeed = this.#call('luaL_ref', this.#state, REGISTRY)
    this.#call('lua_sethook', this.#state, hook, COUNT_HOOK, STEPS_PER_COUNT)
    this.#heapStart = this.#call('emscripten_stack_get_base')
    this.#initial = this.#takeImage()
  }

  get sizeBytes(): number {
    return this.#bytes.length
  }

  /** Call this before the scripts of an entity. Deletes what those of another one have left in memory. */
  use(entityId: number): void {
    if (entityId === this.#entityId) return
    this.#entityId = entityId
    this.#bytes.fill(0, this.#heapStart + this.#initial.heap.length)
  }

  /** Returns the error of a script that cannot be compiled, and otherwise null. */
  check(text: Uint8Array): ScriptValue {
    const code = this.#codeOf(text)
    return 'failure' in code ? code.failure : null
  }

  /** Returns what the script returns, or its error. Throws what `run` throws. The same seed gives the same random numbers. */
  run(
    text: Uint8Array,
    lists: { readonly KEYS: readonly Buffer[]; readonly ARGV: readonly Buffer[] },
    seed: number,
    run: RunCommand,
  ): ScriptValue {
    this.#run = run
    this.#version = 2
    try {
      const compiled = this.#codeOf(text)
      if ('failure' in compiled) return compiled.failure
      this.#begin(compiled)
      for (const [name, values] of Object.entries(lists)) {
        this.#pushBytes(name)
        this.#push(values)
        this.#api.lua_rawset(this.#state, GLOBALS)
      }
      this.#api.lua_rawgeti(this.#state, REGISTRY, this.#randomSeed)
      this.#api.lua_pushnumber(this.#state, seed)
      this.#call('lua_call', this.#state, 1, 0)
      const code = this.#call('lua_pcall', this.#state, 0, 1, 0)
      if (code === OUT_OF_MEMORY) throw scriptMemory.error()
      return code === 0 ? this.#valueAt(-1) : this.#failure('ERR ')
    } catch (error) {
      if (error instanceof Wasm.RuntimeError || error instanceof RangeError) {
        throw new ScriptEnd('ERR the script calls too many functions within each other', { cause: error })
      }
      throw error
    } finally {
      // It refers to all that the batch has read.
      this.#run = NO_COMMAND
    }
  }

  /** Leaves the script on top of the stack. */
  #begin(compiled: Compiled): void {
    this.#reset('code' in compiled ? this.#initial : compiled)
    if ('code' in compiled && this.#load(compiled.code) !== 0) throw scriptMemory.error()
  }

  /** The memory from the end of the heap up to `zerosEnd` must be zero. */
  #takeImage(zerosEnd = this.#bytes.length): Image {
    // Otherwise, each script would repeat the same part of a garbage collection.
    this.#call('lua_gc', this.#state, COLLECT_ALL, 0)
    const all = new Uint8Array(this.#memory.buffer, 0, Math.min(zerosEnd, this.#bytes.length))
    let usedEnd = all.length
    while (ZEROS.equals(all.subarray(usedEnd - ZEROS.length, usedEnd))) usedEnd -= ZEROS.length
    // The last number may end with zeros.
    const end = all.subarray(0, usedEnd).findLastIndex((byte) => byte !== 0) + 1 + NUMBER_BYTES
    return { data: all.slice(0, this.#call('emscripten_stack_get_end')), heap: all.slice(this.#heapStart, end) }
  }

  #imageOf(code: Buffer): Image {
    const start = this.#heapStart + this.#initial.heap.length
    const end = start + IMAGE_GROWTH_MAX * code.length
    this.#bytes.fill(0, start, Math.min(end, this.#bytes.length))
    this.#begin({ code })
    return this.#takeImage(end)
  }

  #reset({ data, heap }: Image): void {
    this.#bytes.set(data)
    this.#bytes.set(heap, this.#heapStart)
    this.#call('stackRestore', this.#heapStart)
    this.#returnedBytes = 0
  }

  #codeOf(text: Uint8Array): Compiled | { readonly failure: ScriptValue } {
    const known = this.#codes.get(text)
    if (known !== undefined) return known
    const id = `${this.#entityId} ${latin1Of(text)}`
    let compiled = this.#compiled.get(id)
    if (compiled === undefined) {
      const code = this.#compile(text)
      if (!Buffer.isBuffer(code)) return { failure: code }
      compiled =
        code.length >= IMAGE_CODE_BYTES_MIN && code.length <= IMAGE_CODE_BYTES_MAX ? this.#imageOf(code) : { code }
    }
    this.#compiled.set(id, compiled)
    this.#codes.set(text, compiled)
    return compiled
  }

  #compile(text: Uint8Array): ScriptValue {
    // Compiled code could do more than Lua.
    if (text[0] === COMPILED) return errorOf(Buffer.from('ERR Error compiling script: compiled code is not allowed'))
    this.compileCount += 1
    this.#reset(this.#initial)
    this.#api.lua_rawgeti(this.#state, REGISTRY, this.#dump)
    const isCompiled = this.#load(text) === 0 && this.#call('lua_pcall', this.#state, 1, 1, 0) === 0
    // A buffer from the shared pool would keep a much larger one in memory.
    const code = isCompiled ? this.#bytesAt(-1) : undefined
    return code === undefined
      ? this.#failure('ERR Error compiling script (new function): ')
      : Buffer.alloc(code.length, code)
  }

  #call(name: string, ...args: readonly number[]): number {
    return this.#api[name]?.(...args) ?? 0
  }

  /** The text of an error that nothing has caught. Those of commands also say where. */
  #failure(start: string): ScriptValue {
    if (this.#api.lua_type(this.#state, -1) !== TABLE) {
      const text = this.#bytesAt(-1)?.toString('latin1').replace(PRELUDE_LINE, '') ?? 'unknown error'
      return errorOf(Buffer.from(start), Buffer.from(text, 'latin1'))
    }
    return errorOf(this.#fieldAt('err') ?? Buffer.from('ERR unknown error'), this.#fieldAt('where') ?? Buffer.alloc(0))
  }

  #load(text: Uint8Array, name = 'user_script'): number {
    return this.#call('luaL_loadbuffer', this.#state, this.#copied(text), text.length, this.#textAt(`@${name}`))
  }

  /** The function that Lua calls for a command. */
  #command(isRaised: boolean): number {
    const args: (string | undefined)[] = []
    let sizeBytes = 0
    for (let at = 1, count = this.#api.lua_gettop(this.#state); at <= count; at += 1) {
      // Redis writes numbers with all their digits, and Lua does not.
      const isNumber = this.#api.lua_type(this.#state, at) === NUMBER
      args.push(isNumber ? numberText(this.#stack.number(at)) : this.#textOn(at))
      // Lua stores a text once, however often it is passed.
      sizeBytes += args.at(-1)?.length ?? 0
      if (sizeBytes > scriptMemory.bytesMax) throw scriptMemory.error()
    }
    const reply = this.#run(args, this.#version)
    this.#push(reply)
    if (!isRaised || reply === null || typeof reply !== 'object' || !('err' in reply)) return 1
    this.#call('luaL_where', this.#state, 1)
    const where =
      this.#bytesAt(-1)
        ?.toString()
        .replace(/^(.+): $/, ' ($1)') ?? ''
    this.#api.lua_settop(this.#state, -2)
    this.#pushField('where', Buffer.from(where))
    return this.#call('lua_error', this.#state)
  }

  #push(value: ScriptValue): void {
    if (value === null && this.#version === 3) this.#call('lua_pushnil', this.#state)
    else if (value === null || typeof value === 'boolean') this.#call('lua_pushboolean', this.#state, Number(value))
    else if (typeof value === 'number') this.#api.lua_pushnumber(this.#state, value)
    else if (typeof value === 'string' || value instanceof Uint8Array) this.#pushBytes(value)
    else if (Array.isArray(value)) {
      this.#api.lua_createtable(this.#state, value.length, 0)
      for (const [at, one] of (value as readonly ScriptValue[]).entries()) {
        this.#push(one)
        this.#api.lua_rawseti(this.#state, -2, at + 1)
      }
    } else {
      this.#api.lua_createtable(this.#state, 0, 1)
      if ('ok' in value) this.#pushField('ok', value.ok)
      else if ('err' in value) this.#pushField('err', value.err)
      else if ('sign' in value) this.#pushResp3Field(value)
    }
  }

  /** Commands only return doubles, maps and sets. */
  #pushResp3Field(value: Resp3Value): void {
    const stack = this.#stack
    stack.push('text' in value ? 'double' : value.sign === '%' ? 'map' : 'set')
    if ('text' in value) stack.push(Number(String(value.text).replace('inf', 'Infinity')))
    else {
      this.#call('lua_checkstack', this.#state, 6)
      stack.pushTable()
      for (const [at, item] of value.items.entries()) {
        this.#push(item)
        if (value.sign === '~') stack.push(true)
        if (value.sign === '~' || at % 2 === 1) stack.setField()
      }
    }
    stack.setField()
  }

  #pushBytes(bytes: Uint8Array | string): void {
    const isShort = bytes.length <= SCRATCH_BYTES
    const start = isShort ? this.#scratch : this.#allocate(bytes.length)
    if (typeof bytes === 'string') this.#bytes.write(bytes, start, 'latin1')
    else this.#bytes.set(bytes, start)
    this.#api.lua_pushlstring(this.#state, start, bytes.length)
    if (!isShort) this.#call('free', start)
  }

  /** Sets a field of the table on top of the stack. */
  #pushField(name: FieldName, value: Uint8Array): void {
    this.#api.lua_pushstring(this.#state, this.#names.get(name) ?? 0)
    this.#pushBytes(value)
    this.#api.lua_rawset(this.#state, -3)
  }

  /** What a script returns. Like in Redis, fractions are cut off, and lists end before the first nil. */
  #valueAt(at: number, level = 0): ScriptValue {
    this.#countReturned(VALUE_OVERHEAD_BYTES)
    const type = this.#api.lua_type(this.#state, at)
    if (type === NUMBER) return Math.trunc(this.#call('lua_tonumber', this.#state, at))
    if (type === BOOLEAN && this.#version === 3) return this.#stack.boolean(at)
    if (type === BOOLEAN) return this.#call('lua_toboolean', this.#state, at) === 1 ? 1 : null
    if (type === STRING) return this.#returned(this.#bytesAt(at) ?? Buffer.alloc(0))
    if (type !== TABLE) return null
    if (level > VALUE_LEVELS_MAX || this.#call('lua_checkstack', this.#state, 6) === 0) {
      throw new ScriptEnd('ERR reached lua stack limit')
    }
    const err = this.#fieldAt('err')
    if (err !== undefined) return { err: this.#returned(err) }
    const ok = this.#fieldAt('ok')
    if (ok !== undefined) return { ok: this.#returned(ok) }
    const typed = this.#resp3ValueAt(level)
    if (typed !== undefined) return typed
    const values: ScriptValue[] = []
    for (;;) {
      this.#api.lua_rawgeti(this.#state, -1, values.length + 1)
      const isEnd = this.#api.lua_type(this.#state, -1) === 0
      if (!isEnd) values.push(this.#valueAt(-1, level + 1))
      this.#api.lua_settop(this.#state, -2)
      if (isEnd) return values
    }
  }

  /** Undefined unless the table on top of the stack has a field that names a type. */
  #resp3ValueAt(level: number): Resp3Value | undefined {
    const stack = this.#stack
    const textOf = (sign: ',' | '(' | '=', text: string): Resp3Value => ({
      sign,
      text: this.#returned(Buffer.from(text, 'latin1')),
    })
    const verbatim = (): Resp3Value | undefined => {
      const [format, text] = [this.#fieldAt('format'), this.#fieldAt('string')]
      return format && text && textOf('=', `${format.toString('latin1', 0, 3).padEnd(3)}:${text.toString('latin1')}`)
    }
    const itemsOf = (sign: '%' | '~'): Resp3Value => {
      const items: ScriptValue[] = []
      for (stack.push(undefined); this.#call('lua_next', this.#state, -2) !== 0; stack.pop()) {
        // Tables are read on top of the stack, so the key needs a copy there.
        this.#call('lua_pushvalue', this.#state, -2)
        items.push(this.#valueAt(-1, level + 1))
        stack.pop()
        if (sign === '%') items.push(this.#valueAt(-1, level + 1))
      }
      return { sign, items }
    }
    return (
      this.#withField('double', NUMBER, () =>
        textOf(',', Object.is(stack.number(-1), -0) ? '-0' : numberText(stack.number(-1))),
      ) ??
      this.#withField('big_number', STRING, () => textOf('(', stack.text(-1).replaceAll(/[\r\n]/g, ' '))) ??
      this.#withField('verbatim_string', TABLE, verbatim) ??
      this.#withField('map', TABLE, () => itemsOf('%')) ??
      this.#withField('set', TABLE, () => itemsOf('~'))
    )
  }

  #returned(text: Buffer): Buffer {
    this.#countReturned(text.length)
    return text
  }

  /** A short script could return the same long text or list many times. */
  #countReturned(sizeBytes: number): void {
    this.#returnedBytes += sizeBytes
    if (this.#returnedBytes > this.replyBytesMax) throw tooMuchToCopy(this.#returnedBytes, this.replyBytesMax)
  }

  /** A text in the table on top of the stack. */
  #fieldAt(name: FieldName): Buffer | undefined {
    return this.#withField(name, STRING, () => this.#bytesAt(-1))
  }

  /** Calls `read` with a field of that table on top of the stack, if it has this type. */
  #withField<Value>(name: FieldName, type: number, read: () => Value): Value | undefined {
    this.#api.lua_pushstring(this.#state, this.#names.get(name) ?? 0)
    this.#api.lua_rawget(this.#state, -2)
    const value = this.#api.lua_type(this.#state, -1) === type ? read() : undefined
    this.#api.lua_settop(this.#state, -2)
    return value
  }

  /** Undefined if it is not text. */
  #bytesAt(at: number): Buffer | undefined {
    const start = this.#startOf(at)
    return start === 0
      ? undefined
      : Buffer.from(this.#bytes.subarray(start, start + this.#bytes.readUInt32LE(this.#length)))
  }

  /** The same with one character for each byte. */
  #textOn(at: number): string | undefined {
    const start = this.#startOf(at)
    return start === 0
      ? undefined
      : this.#bytes.toString('latin1', start, start + this.#bytes.readUInt32LE(this.#length))
  }

  /** Where a text is in the memory, or 0. Also stores its length. */
  #startOf(at: number): number {
    return this.#api.lua_type(this.#state, at) === STRING ? this.#api.lua_tolstring(this.#state, at, this.#length) : 0
  }

  #allocate(sizeBytes: number): number {
    const start = this.#call('malloc', sizeBytes)
    if (start === 0) throw scriptMemory.error()
    return start
  }

  /** Copies bytes into Lua's memory. */
  #copied(bytes: Uint8Array): number {
    const start = this.#allocate(bytes.length + 1)
    this.#bytes.set(bytes, start)
    this.#bytes[start + bytes.length] = 0
    return start
  }

  #textAt(text: string): number {
    return this.#copied(Buffer.from(text))
  }

  #addLibrary(name: string, functions: Readonly<Record<string, LuaFunction>>): void {
    const stack = this.#stack
    stack.pushTable()
    for (const [field, run] of Object.entries(functions)) {
      const resultCount = (): number => {
        const { top } = stack
        try {
          run(stack)
          return stack.top - top
        } catch (error) {
          if (!(error instanceof LuaError)) throw error
          // The stack may be full.
          this.#api.lua_settop(this.#state, 0)
          stack.push(error.message)
          return this.#call('lua_error', this.#state)
        }
      }
      this.#addFunction(field, resultCount, -2)
    }
    this.#call('lua_setfield', this.#state, GLOBALS, this.#textAt(name))
  }

  /** Adds a function to the table at a position. Lua passes its own state, because coroutines have another one. */
  #addFunction(name: string, run: () => number, tableAt = GLOBALS): void {
    const entry = this.#tableEntry(1, 1, (state) => {
      const outer = this.#state
      this.#state = state
      try {
        return run()
      } finally {
        this.#state = outer
      }
    })
    this.#call('lua_pushcclosure', this.#state, entry, 0)
    this.#call('lua_setfield', this.#state, tableAt, this.#textAt(name))
  }

  /** Makes a function callable from WebAssembly. That takes a module that imports and exports it. */
  #tableEntry(parameterCount: 1 | 2, resultCount: 0 | 1, f: (state: number) => number | void): number {
    const int32 = 0x7f
    const types = [parameterCount, ...Array(parameterCount).fill(int32), resultCount, ...Array(resultCount).fill(int32)]
    const header = [0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00]
    const typeSection = [0x01, types.length + 2, 0x01, 0x60, ...types]
    const importSection = [0x02, 0x07, 0x01, 0x01, 0x65, 0x01, 0x66, 0x00, 0x00]
    const exportSection = [0x07, 0x05, 0x01, 0x01, 0x66, 0x00, 0x00]
    const bytes = Uint8Array.from([...header, ...typeSection, ...importSection, ...exportSection])
    const { exports } = new Wasm.Instance(new Wasm.Module(bytes), { e: { f } })
    const entry = this.#table.grow(1)
    this.#table.set(entry, exports['f'])
    return entry
  }

  /** Lua finds no files, clocks or programs. It can only get more memory, and leave a function with an error. */
  #importsOf(module: InstanceType<typeof Wasm.Module>): Imports {
    const refuse = (): number => -1
    const imports: Record<string, Record<string, WasmFunction>> = {}
    for (const { module: from, name } of Wasm.Module.imports(module)) (imports[from] ??= {})[name] = refuse
    return {
      ...imports,
      env: {
        ...imports['env'],
        _emscripten_throw_longjmp: () => {
          throw JUMP
        },
        invoke_vii: (entry: number, first: number, second: number) => {
          const stack = this.#call('stackSave')
          try {
            this.#table.get(entry)(first, second)
          } catch (error) {
            if (error !== JUMP) throw error
            this.#call('stackRestore', stack)
            this.#call('setThrew', 1, 0)
          }
        },
        emscripten_memcpy_js: (to: number, from: number, length: number) => {
          this.#bytes.copyWithin(to, from, from + length)
        },
        emscripten_resize_heap: (wantedBytes: number) => {
          const missingBytes = wantedBytes - this.#memory.buffer.byteLength
          if (wantedBytes > scriptMemory.bytesMax) throw scriptMemory.error(wantedBytes)
          this.#memory.grow(Math.ceil(missingBytes / PAGE_BYTES))
          this.#bytes = Buffer.from(this.#memory.buffer)
          return 1
        },
        exit: () => {
          // Lua found no memory for a value that we have given it.
          throw scriptMemory.error()
        },
      },
    }
  }
}

function errorOf(...parts: readonly Buffer[]): ScriptValue {
  return { err: Buffer.concat(parts).subarray(0, ERROR_BYTES_MAX) }
}

// The parts of WebAssembly that we use. The types of Node.js do not describe them.
type WasmFunction = (...args: number[]) => number | void

interface Module {
  /** Tells it from other objects. */
  readonly [Symbol.toStringTag]: string
}

interface Memory {
  readonly buffer: ArrayBuffer
  grow(pageCount: number): number
}

interface Table {
  get(entry: number): WasmFunction
  set(entry: number, f: unknown): void
  /** Returns the first new entry. */
  grow(count: number): number
}

type Imports = Readonly<Record<string, Readonly<Record<string, WasmFunction>>>>

interface WasmApi {
  readonly Module: {
    new (bytes: Uint8Array): Module
    imports(module: Module): readonly { readonly module: string; readonly name: string }[]
  }
  readonly Instance: new (module: Module, imports: Imports) => { readonly exports: Readonly<Record<string, unknown>> }
  readonly RuntimeError: new () => Error
}

const { WebAssembly: Wasm } = globalThis as unknown as { readonly WebAssembly: WasmApi }
