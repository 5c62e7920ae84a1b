// The only private parts of Node.js that accepting connections needs. Where they are missing, every client counts as connected, and the
// kernel's queue keeps its length.
import { readSync } from 'node:fs'
import type { Server, Socket } from 'node:net'

interface HasHandle {
  readonly _handle?: { readonly fd?: number; listen?(backlog: number): void } | null
}

/** A client that has sent more than this counts as connected. */
const READ_BYTES_MAX = 256 * 1024
let scratch: Buffer | undefined

export const socketInternals = {
  /**
   * For a paused socket that has never been read. Reads what has arrived, and puts it back unless the client has closed its side. `silent`
   * means that it has closed without sending anything, as probes do.
   */
  stateOf(socket: Socket): 'connected' | 'gone' | 'silent' {
    // Sockets have no descriptors on Windows.
    const fd = (socket as HasHandle)._handle?.fd ?? -1
    if (fd < 0) return 'connected'
    const bytes = (scratch ??= Buffer.allocUnsafeSlow(READ_BYTES_MAX))
    const { stackTraceLimit } = Error
    let sizeBytes = 0
    // For a client that is connected, the last read throws.
    Error.stackTraceLimit = 0
    try {
      while (sizeBytes < bytes.length) {
        const count = readSync(fd, bytes, sizeBytes, bytes.length - sizeBytes, null)
        if (count === 0) return sizeBytes === 0 ? 'silent' : 'gone'
        sizeBytes += count
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ECONNRESET') return sizeBytes === 0 ? 'silent' : 'gone'
    } finally {
      Error.stackTraceLimit = stackTraceLimit
    }
    if (sizeBytes > 0) socket.unshift(Buffer.from(bytes.subarray(0, sizeBytes)))
    return 'connected'
  },

  /** Sets how many connections can wait in the kernel. It ignores further ones, whose clients try again after a second. */
  setBacklog(server: Server, countMax: number): void {
    ;(server as HasHandle)._handle?.listen?.(countMax)
  },
}
