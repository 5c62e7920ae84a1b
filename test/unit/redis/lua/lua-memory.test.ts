// We read strings straight from the memory of the interpreter, so its layout must not change.
import { interpreterCode } from '../../../../src/redis/lua/interpreter-code.ts'
import { LuaStack } from '../../../../src/redis/lua/lua-stack.ts'
import type { Api } from '../../../../src/redis/lua/lua-stack.ts'
import { hashAt, lengthAt } from '../../../../src/redis/lua/recent-texts.ts'

interface Exports extends Api {
  readonly memory: { readonly buffer: ArrayBuffer }
  readonly __indirect_function_table: { get(entry: number): (...args: number[]) => void }
}

interface Wasm {
  instantiate(code: Buffer, imports: object): Promise<{ instance: { exports: Exports } }>
}

let api: Exports
let stack: LuaStack
beforeAll(async () => {
  const invoke = (entry: number, ...args: number[]): void => api.__indirect_function_table.get(entry)(...args)
  const functions = new Proxy({}, { get: (_, name) => (name === 'invoke_vii' ? invoke : () => -1) })
  const { WebAssembly } = globalThis as unknown as { WebAssembly: Wasm }
  api = (await WebAssembly.instantiate(interpreterCode(), new Proxy({}, { get: () => functions }))).instance.exports
  api.__wasm_call_ctors()
  stack = new LuaStack(api, Buffer.from(api.memory.buffer))
})

/** As in luaS_newlstr. */
const hashOf = (bytes: Buffer): number =>
  bytes.reduceRight((hash, byte) => hash ^ ((hash << 5) + (hash >>> 2) + byte), bytes.length)

test.each(['', 'a', 'bull:mail:wait', '\0\xff'.repeat(150)])(
  'string %# has its hash and its length before it',
  (text) => {
    stack.push(text)
    const start = api.luaL_checklstring(stack.state, -1, 0)
    expect([lengthAt(stack.memory, start), hashAt(stack.memory, start), stack.text(-1)]).toEqual([
      text.length,
      hashOf(Buffer.from(text, 'latin1')),
      text,
    ])
  },
)

test('similar strings are not mistaken for each other', () => {
  const texts = Array.from({ length: 1_000 }, (_, at) => [`${1_000 + at}:job`, `job:${1_000 + at}`, `job:${at}`]).flat()
  const readBack = (text: string): string => {
    stack.push(text)
    const read = stack.text(-1)
    stack.pop()
    return read
  }
  expect([...texts, ...texts].map(readBack)).toEqual([...texts, ...texts])
})
