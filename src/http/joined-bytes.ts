// Joins the parts of a large body or reply without blocking other requests.
import { setImmediate } from 'node:timers/promises'

const BYTES_PER_TURN = 1024 * 1024

export async function joined(parts: readonly Uint8Array[], sizeBytes: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(sizeBytes)
  let [offset, turnStart] = [0, 0]
  for (const part of parts) {
    for (let at = 0; at < part.length; at += BYTES_PER_TURN) {
      if (offset + at - turnStart >= BYTES_PER_TURN) {
        turnStart = offset + at
        await setImmediate()
      }
      bytes.set(part.subarray(at, at + BYTES_PER_TURN), offset + at)
    }
    offset += part.length
  }
  return bytes
}
