// The WebAssembly code of Lua, changed to hash all bytes of a string. Lua itself hashes only 32 of them, so a script that reads similar
// jobs would take quadratic time.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

/** In luaS_newlstr: `length >> bits` bytes are skipped after each one that is hashed. */
const skipCode = (bits: number): Buffer => Buffer.of(0x20, 0x02, 0x41, bits, 0x76, 0x22, 0x05, 0x4b)

export function interpreterCode(): Buffer {
  const code = readFileSync(fileURLToPath(import.meta.resolve('wasmoon-lua5.1/dist/liblua5.1.wasm')))
  const at = code.indexOf(skipCode(5))
  if (at === -1) throw new Error('This version of wasmoon-lua5.1 has an unknown string hash')
  code.set(skipCode(31), at)
  return code
}
