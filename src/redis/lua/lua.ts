// Runs scripts in Lua 5.1, the version that Redis has, as WebAssembly. Each script finds the interpreter in the same state, and can use nothing
// but what it is given.
import { createHash } from 'node:crypto'
import { copyOf } from '../../base/kept-bytes.ts'
import { latin1Of } from '../../base/latin1.ts'
import { RecentMap } from '../../base/recent-map.ts'
import type { ReplyWriter } from '../protocol/reply-writer.ts'
import { interpreterCode } from './interpreter-code.ts'
import { BIT } from './libraries/bit.ts'
import { CJSON } from './libraries/cjson.ts'
import { CMSGPACK } from './libraries/cmsgpack.ts'
import { STRUCT } from './libraries/struct.ts'
import { WIDE_NUMBERS, numberText } from './libraries/wide-numbers.ts'
import { LuaError, LuaStack, MIB, NUMBER, STRING, ScriptEnd, TABLE, scriptMemory } from './lua-stack.ts'
import type { Api, LuaFunction } from './lua-stack.ts'
import { PRELUDE } from './prelude.ts'
import { ScriptReply } from './script-reply.ts'
import type { Resp3Value, ScriptValue } from './script-values.ts'

const LIBRARIES = { bit: BIT, cjson: CJSON, cmsgpack: CMSGPACK, struct: STRUCT, wide: WIDE_NUMBERS }

const [REGISTRY, GLOBALS] = [-10_000, -10_002]
const COUNT_HOOK = 8
const COLLECT_ALL = 2
const OUT_OF_MEMORY = 4
/** How often the steps are counted. */
const STEPS_PER_COUNT = 10_000
const PAGE_BYTES = 64 * 1024
const ERROR_BYTES_MAX = 4 * 1024
const PRELUDE_NAME = 'prelude'
/** Clients do not know the lines of the prelude. */
const PRELUDE_LINE = /^prelude:\d+: /
/** How compiled code begins. */
const COMPILED = 0x1b
const ZEROS = Buffer.alloc(4 * 1024)
const NUMBER_BYTES = 8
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
  readonly #stack: LuaStack
  readonly #table: Table
  /** Where the registry has math.randomseed. */
  readonly #randomSeed: number
  /** Before a script is loaded. */
  readonly #initial: Image
  readonly #heapStart: number
  #run = NO_COMMAND
  /** Of the protocol, as the script has chosen it with redis.setresp(). */
  #version: 2 | 3 = 2
  #tenantId = 0
  /** By the tenant and the text. */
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
    this.#table = exports['__indirect_function_table'] as Table
    this.#api.__wasm_call_ctors()
    this.#stack = new LuaStack(this.#api, Buffer.from(this.#memory.buffer))
    this.#api.luaL_openlibs(this.#state)
    this.#addFunction('call', () => this.#command(true))
    this.#addFunction('pcall_command', () => this.#command(false))
    this.#addFunction('set_version', () => {
      this.#version = this.#stack.number(1) === 3 ? 3 : 2
      return 0
    })
    this.#addFunction('sha1hex', () => {
      const text = this.#stack.bytes(1) ?? Buffer.alloc(0)
      this.#stack.pushBytes(Buffer.from(createHash('sha1').update(text).digest('hex')))
      return 1
    })
    this.#addFunction('rep_long', () => {
      const text = this.#stack.text(1)
      const sizeBytes = text.length * Math.floor(this.#stack.number(2))
      if (sizeBytes > scriptMemory.bytesMax) throw scriptMemory.error(sizeBytes)
      const start = this.#stack.allocate(sizeBytes + 1)
      this.#bytes.fill(text, start, start + sizeBytes, 'latin1')
      this.#api.lua_pushlstring(this.#state, start, sizeBytes)
      this.#api.free(start)
      return 1
    })
    for (const [name, functions] of Object.entries(LIBRARIES)) this.#addLibrary(name, functions)
    const hook = this.#tableEntry(2, 0, () => {
      this.stepCount += STEPS_PER_COUNT
      this.onSteps?.(STEPS_PER_COUNT)
    })
    this.#load(Buffer.from(PRELUDE), PRELUDE_NAME)
    if (this.#api.lua_pcall(this.#state, 0, 2, 0) !== 0) throw new Error(String(this.#stack.bytes(-1)))
    this.#dump = this.#api.luaL_ref(this.#state, REGISTRY)
    this.#randomSeed = this.#api.luaL_ref(this.#state, REGISTRY)
    this.#api.lua_sethook(this.#state, hook, COUNT_HOOK, STEPS_PER_COUNT)
    this.#heapStart = this.#api.emscripten_stack_get_base()
    this.#initial = this.#takeImage()
  }

  get sizeBytes(): number {
    return this.#bytes.length
  }

  get #bytes(): Buffer {
    return this.#stack.memory
  }

  get #state(): number {
    return this.#stack.state
  }

  /** Call this before the scripts of a tenant. Deletes what those of another one have left in memory. */
  use(tenantId: number): void {
    if (tenantId === this.#tenantId) return
    this.#tenantId = tenantId
    this.#stack.recentTexts.clear()
    this.#bytes.fill(0, this.#heapStart + this.#initial.heap.length)
  }

  /** Writes the error of a script that cannot be compiled, and otherwise null. */
  check(out: ReplyWriter, text: Uint8Array): void {
    const code = this.#codeOf(text)
    if ('failure' in code) out.error(code.failure)
    else out.null()
  }

  /** Writes what the script returns, or its error. Throws what `run` throws. The same seed gives the same random numbers. */
  run(
    out: ReplyWriter,
    text: Uint8Array,
    lists: { readonly KEYS: readonly Buffer[]; readonly ARGV: readonly Buffer[] },
    seed: number,
    run: RunCommand,
  ): void {
    this.#run = run
    this.#version = 2
    try {
      const compiled = this.#codeOf(text)
      if ('failure' in compiled) return out.error(compiled.failure)
      this.#begin(compiled)
      this.#setGlobal('KEYS', lists.KEYS)
      this.#setGlobal('ARGV', lists.ARGV)
      this.#api.lua_rawgeti(this.#state, REGISTRY, this.#randomSeed)
      this.#api.lua_pushnumber(this.#state, seed)
      this.#api.lua_call(this.#state, 1, 0)
      const code = this.#api.lua_pcall(this.#state, 0, 1, 0)
      if (code === OUT_OF_MEMORY) throw scriptMemory.error()
      if (code === 0) new ScriptReply(this.#stack, out, this.#version, this.replyBytesMax).write()
      else out.error(this.#failure('ERR '))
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

  #setGlobal(name: string, value: ScriptValue): void {
    this.#stack.pushBytes(name)
    this.#push(value)
    this.#api.lua_rawset(this.#state, GLOBALS)
  }

  /** Leaves the script on top of the stack. */
  #begin(compiled: Compiled): void {
    this.#reset('code' in compiled ? this.#initial : compiled)
    if ('code' in compiled && this.#load(compiled.code) !== 0) throw scriptMemory.error()
  }

  /** The memory from the end of the heap up to `zerosEnd` must be zero. */
  #takeImage(zerosEnd = this.#bytes.length): Image {
    // Otherwise, each script would repeat the same part of a garbage collection.
    this.#api.lua_gc(this.#state, COLLECT_ALL, 0)
    const all = new Uint8Array(this.#memory.buffer, 0, Math.min(zerosEnd, this.#bytes.length))
    let usedEnd = all.length
    while (ZEROS.equals(all.subarray(usedEnd - ZEROS.length, usedEnd))) usedEnd -= ZEROS.length
    // The last number may end with zeros.
    const end = all.subarray(0, usedEnd).findLastIndex((byte) => byte !== 0) + 1 + NUMBER_BYTES
    return { data: all.slice(0, this.#api.emscripten_stack_get_end()), heap: all.slice(this.#heapStart, end) }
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
    this.#api.stackRestore(this.#heapStart)
  }

  #codeOf(text: Uint8Array): Compiled | { readonly failure: string } {
    const known = this.#codes.get(text)
    if (known !== undefined) return known
    const id = `${this.#tenantId} ${latin1Of(text)}`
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

  #compile(text: Uint8Array): Buffer | string {
    // Compiled code could do more than Lua.
    if (text[0] === COMPILED) return 'ERR Error compiling script: compiled code is not allowed'
    this.compileCount += 1
    this.#reset(this.#initial)
    this.#api.lua_rawgeti(this.#state, REGISTRY, this.#dump)
    const isCompiled = this.#load(text) === 0 && this.#api.lua_pcall(this.#state, 1, 1, 0) === 0
    const code = isCompiled ? this.#stack.bytes(-1) : undefined
    return code === undefined ? this.#failure('ERR Error compiling script (new function): ') : copyOf(code)
  }

  /** The text of an error that nothing has caught. Those of commands also say where. */
  #failure(start: string): string {
    if (this.#api.lua_type(this.#state, -1) !== TABLE) {
      const text = this.#stack.bytes(-1)?.toString('latin1').replace(PRELUDE_LINE, '') ?? 'unknown error'
      return errorOf(Buffer.from(start), Buffer.from(text, 'latin1'))
    }
    const field = (name: string): Buffer | undefined => this.#stack.withField(name, STRING, () => this.#stack.bytes(-1))
    return errorOf(field('err') ?? Buffer.from('ERR unknown error'), field('where') ?? Buffer.alloc(0))
  }

  #load(text: Uint8Array, name = 'user_script'): number {
    return this.#api.luaL_loadbuffer(this.#state, this.#copied(text), text.length, this.#textAt(`@${name}`))
  }

  /** The function that Lua calls for a command. */
  #command(isRaised: boolean): number {
    const stack = this.#stack
    const args: (string | undefined)[] = []
    let sizeBytes = 0
    for (let at = 1, count = stack.top; at <= count; at += 1) {
      const type = stack.type(at)
      // Redis writes numbers with all their digits, and Lua does not.
      const text = type === STRING ? stack.text(at) : type === NUMBER ? numberText(stack.number(at)) : undefined
      args.push(text)
      // Lua stores a text once, however often it is passed.
      sizeBytes += text?.length ?? 0
      if (sizeBytes > scriptMemory.bytesMax) throw scriptMemory.error()
    }
    const reply = this.#run(args, this.#version)
    this.#push(reply)
    if (!isRaised || reply === null || typeof reply !== 'object' || !('err' in reply)) return 1
    this.#api.luaL_where(this.#state, 1)
    const where =
      this.#stack
        .bytes(-1)
        ?.toString()
        .replace(/^(.+): $/, ' ($1)') ?? ''
    this.#api.lua_settop(this.#state, -2)
    this.#pushField('where', Buffer.from(where))
    return this.#api.lua_error(this.#state)
  }

  #push(value: ScriptValue): void {
    if (value === null && this.#version === 3) this.#api.lua_pushnil(this.#state)
    else if (value === null) this.#api.lua_pushboolean(this.#state, 0)
    else if (typeof value === 'number') this.#api.lua_pushnumber(this.#state, value)
    else if (typeof value === 'string' || value instanceof Uint8Array) this.#stack.pushBytes(value)
    else if (Array.isArray(value)) {
      this.#api.lua_createtable(this.#state, value.length, 0)
      for (let at = 0; at < value.length; at += 1) {
        this.#push(value[at] as ScriptValue)
        this.#api.lua_rawseti(this.#state, -2, at + 1)
      }
    } else {
      this.#api.lua_createtable(this.#state, 0, 1)
      if ('ok' in value) this.#pushField('ok', value.ok)
      else if ('err' in value) this.#pushField('err', value.err)
      else if ('sign' in value) this.#pushResp3Field(value)
    }
  }

  #pushResp3Field(value: Resp3Value): void {
    const stack = this.#stack
    stack.push('text' in value ? 'double' : value.sign === '%' ? 'map' : 'set')
    if ('text' in value) stack.push(Number(String(value.text).replace('inf', 'Infinity')))
    else {
      this.#api.lua_checkstack(this.#state, 6)
      stack.pushTable()
      for (const [at, item] of value.items.entries()) {
        this.#push(item)
        if (value.sign === '~') stack.push(true)
        if (value.sign === '~' || at % 2 === 1) stack.setField()
      }
    }
    stack.setField()
  }

  /** Sets a field of the table on top of the stack. */
  #pushField(name: string, value: Uint8Array): void {
    this.#stack.pushBytes(name)
    this.#stack.pushBytes(value)
    this.#api.lua_rawset(this.#state, -3)
  }

  /** Copies bytes into Lua's memory. */
  #copied(bytes: Uint8Array): number {
    const start = this.#stack.allocate(bytes.length + 1)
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
          return this.#api.lua_error(this.#state)
        }
      }
      this.#addFunction(field, resultCount, -2)
    }
    this.#api.lua_setfield(this.#state, GLOBALS, this.#textAt(name))
  }

  /** Adds a function to the table at a position. Lua passes its own state, because coroutines have another one. */
  #addFunction(name: string, run: () => number, tableAt = GLOBALS): void {
    const entry = this.#tableEntry(1, 1, (state) => {
      const outer = this.#state
      this.#stack.state = state
      try {
        return run()
      } finally {
        this.#stack.state = outer
      }
    })
    this.#api.lua_pushcclosure(this.#state, entry, 0)
    this.#api.lua_setfield(this.#state, tableAt, this.#textAt(name))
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
          const stack = this.#api.stackSave()
          try {
            this.#table.get(entry)(first, second)
          } catch (error) {
            if (error !== JUMP) throw error
            this.#api.stackRestore(stack)
            this.#api.setThrew(1, 0)
          }
        },
        emscripten_memcpy_js: (to: number, from: number, length: number) => {
          this.#bytes.copyWithin(to, from, from + length)
        },
        emscripten_resize_heap: (wantedBytes: number) => {
          const missingBytes = wantedBytes - this.#memory.buffer.byteLength
          if (wantedBytes > scriptMemory.bytesMax) throw scriptMemory.error(wantedBytes)
          this.#memory.grow(Math.ceil(missingBytes / PAGE_BYTES))
          this.#stack.memory = Buffer.from(this.#memory.buffer)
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

function errorOf(...parts: readonly Buffer[]): string {
  return Buffer.concat(parts).toString('utf8', 0, ERROR_BYTES_MAX)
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
