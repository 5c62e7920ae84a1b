// The WebAssembly code of Lua, changed to hash all bytes of a string. Lua itself hashes only 32 of them, so a script that reads similar
// jobs would take quadratic time. The build runs this module, and bundles only its result.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const CHANGED_SHA256 = 'd1a45cca5b32556bca960212e597f7100280c4775020481f0e7cd08e15e6b577'

/** In luaS_newlstr: `length >> bits` bytes are skipped after each one that is hashed. */
const skipCode = (bits: number): Buffer => Buffer.of(0x20, 0x02, 0x41, bits, 0x76, 0x22, 0x05, 0x4b)

export function interpreterCode(): Buffer {
  const code = readFileSync(fileURLToPath(import.meta.resolve('wasmoon-lua5.1/dist/liblua5.1.wasm')))
  code.set(skipCode(31), Math.max(0, code.indexOf(skipCode(5))))
  if (createHash('sha256').update(code).digest('hex') === CHANGED_SHA256) return code
  throw new Error('wasmoon-lua5.1 has changed. Check the patch in interpreter-code.ts, and update its hash')
}
