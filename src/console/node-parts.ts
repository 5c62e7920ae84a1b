// The parts of Node.js that the check of a backup needs. The build puts them in place of `Buffer`, `node:buffer` and `node:zlib`.
import { buf } from 'crc-32'

export { Buffer } from 'buffer/index.js'

export const crc32 = (bytes: Uint8Array, start = 0): number => buf(bytes, start) >>> 0

export function isUtf8(bytes: Uint8Array): boolean {
  try {
    new TextDecoder('utf-8', { fatal: true }).decode(bytes)
    return true
  } catch {
    return false
  }
}
