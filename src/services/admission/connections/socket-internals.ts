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
   * For a paused socket that has never been read. Reads what has arrived, and puts it back. `closed` means that the client has closed its
   * side, and `silent` that it has done so without sending anything, as probes do.
   */
  stateOf(socket: Socket): 'open' | 'closed' | 'silent' {
    // Sockets have no descriptors on Windows.
    const fd = (socket as HasHandle)._handle?.fd ?? -1
    if (fd < 0) return 'open'
    const bytes = (scratch ??= Buffer.allocUnsafeSlow(READ_BYTES_MAX))
    const { stackTraceLimit } = Error
    let sizeBytes = 0
    let isClosed = false
    // For a client that is connected, the last read throws.
    Error.stackTraceLimit = 0
    try {
      while (!isClosed && sizeBytes < bytes.length) {
        const count = readSync(fd, bytes, sizeBytes, bytes.length - sizeBytes, null)
        isClosed = count === 0
        sizeBytes += count
      }
    } catch (error) {
      isClosed = (error as NodeJS.ErrnoException).code === 'ECONNRESET'
    } finally {
      Error.stackTraceLimit = stackTraceLimit
    }
    if (sizeBytes > 0) socket.unshift(Buffer.from(bytes.subarray(0, sizeBytes)))
    return !isClosed ? 'open' : sizeBytes === 0 ? 'silent' : 'closed'
  },

  /** Sets how many connections can wait in the kernel. It ignores further ones, whose clients try again after a second. */
  setBacklog(server: Server, countMax: number): void {
    ;(server as HasHandle)._handle?.listen?.(countMax)
  },
}
