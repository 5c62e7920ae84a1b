// Writes lines to stderr or stdout without waiting for the reader. A line is written at once if possible, so that a crash does not lose
// it. Otherwise it waits in a limited queue, which drops its oldest lines.
import { statSync, writeFileSync, writeSync } from 'node:fs'
import { systemClock } from '../base/clock.ts'
import type { Timer } from '../base/clock.ts'
import { Fifo } from '../base/fifo.ts'
import { Slabs, kept } from '../base/kept-bytes.ts'

const WAITING_BYTES_MAX = 1024 * 1024
const UNREAD_FILE_BYTES_MAX = 8 * WAITING_BYTES_MAX
export const OUTPUT_RETRY_MS = 10
/** How long an exiting process waits for the reader. */
const EXIT_WAIT_MS = 2_000

interface StandardStream {
  readonly fd: number
  readonly isTTY?: boolean
  /** Node.js has no public method for this. Files have no handle. */
  readonly _handle?: { setBlocking?(isBlocking: boolean): void } | null
}

export class LineOutput {
  /** Includes the lines that could not be written, for example because the disk is full or the terminal was closed. */
  droppedCount = 0
  /** Called when all waiting lines have been written, if others were dropped since the last call. */
  onRecovered: ((droppedCount: number) => void) | undefined
  /** The file for the lines that still wait when the process exits. */
  unreadPath: string | undefined
  readonly #name: 'stdout' | 'stderr'
  readonly #waiting = new Fifo<Uint8Array>()
  readonly #slabs = new Slabs()
  /** The line that is being written. It is not in the queue, because dropping it would leave half a line. */
  #current: Uint8Array | undefined
  #writtenBytes = 0
  /** Includes the current line. */
  #waitingBytes = 0
  #reportedCount = 0
  #retries: Timer | undefined

  constructor(name: 'stdout' | 'stderr') {
    this.#name = name
  }

  get isBehind(): boolean {
    return this.#current !== undefined
  }

  write(line: string): void {
    const bytes = Buffer.from(line)
    this.#waiting.push(this.isBehind ? kept(bytes, this.#slabs) : bytes)
    this.#waitingBytes += bytes.length
    this.#flush()
    while (this.#waitingBytes > WAITING_BYTES_MAX && this.#waiting.length > 1) {
      this.#waitingBytes -= this.#waiting.shift()?.length ?? 0
      this.droppedCount += 1
    }
    if (!this.isBehind || this.#retries !== undefined) return
    this.#retries = systemClock.every(OUTPUT_RETRY_MS, () => this.#flush(), { unref: true })
    process.on('exit', this.#finish)
  }

  #flush(): void {
    const droppedBefore = this.droppedCount
    while ((this.#current ??= this.#waiting.shift()) !== undefined) {
      try {
        this.#writtenBytes += writeNow(process[this.#name], this.#current.subarray(this.#writtenBytes))
        if (this.#writtenBytes < this.#current.length) return
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return
        this.droppedCount += 1
      }
      this.#waitingBytes -= this.#current.length
      this.#current = undefined
      this.#writtenBytes = 0
    }
    this.#retries?.cancel()
    this.#retries = undefined
    process.off('exit', this.#finish)
    const newCount = this.droppedCount - this.#reportedCount
    if (newCount === 0 || this.droppedCount > droppedBefore) return
    this.#reportedCount = this.droppedCount
    this.onRecovered?.(newCount)
  }

  /** Timers no longer run when this is called. */
  readonly #finish = (): void => {
    const deadlineMs = systemClock.monotonicMs() + EXIT_WAIT_MS
    while (this.isBehind && systemClock.monotonicMs() < deadlineMs) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, OUTPUT_RETRY_MS)
      this.#flush()
    }
    if (this.#current === undefined || this.unreadPath === undefined) return
    const lines = [this.#current]
    for (let line; (line = this.#waiting.shift()) !== undefined;) lines.push(line)
    try {
      // After several restarts, the first error is often the one that explains the others.
      const sizeBytes = (statSync(this.unreadPath, { throwIfNoEntry: false })?.size ?? 0) + this.#waitingBytes
      const flag = sizeBytes > UNREAD_FILE_BYTES_MAX ? 'w' : 'a'
      writeFileSync(this.unreadPath, Buffer.concat(lines), { flag, mode: 0o600 })
    } catch {
      // There is no other place to report this.
    }
  }
}

/** Returns the number of bytes written. Throws EAGAIN if the reader accepts none. */
function writeNow({ _handle: handle, fd, isTTY }: StandardStream, bytes: Uint8Array): number {
  // Processes that share a pipe also share its mode, and can change it at any time.
  handle?.setBlocking?.(false)
  try {
    return writeSync(fd, bytes)
  } finally {
    // Other programs expect a terminal to block.
    if (isTTY === true) handle?.setBlocking?.(true)
  }
}

export const stdoutLines = new LineOutput('stdout')
export const stderrLines = new LineOutput('stderr')
