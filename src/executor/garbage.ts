// Frees what a large job no longer needs. V8 would wait until the thread has several times as much, and an idle thread never does it.
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

const CHECK_BYTES = 4 * 1024 * 1024
const GARBAGE_BYTES_MIN = 48 * 1024 * 1024
/** A collection takes as long as the heap is large. */
const GARBAGE_SHARE = 0.5

export class Garbage {
  readonly #gc: (options?: object) => void
  #checkedBytes = 0
  #bytesMax = 2 * GARBAGE_BYTES_MIN

  constructor() {
    setFlagsFromString('--expose-gc')
    this.#gc = runInNewContext('gc') as () => void
  }

  onProgress(sizeBytes: number): void {
    if (Math.abs(sizeBytes - this.#checkedBytes) < CHECK_BYTES) return
    this.#checkedBytes = sizeBytes
    if (usedBytes() >= this.#bytesMax) this.collect()
  }

  collect(): void {
    this.#gc()
    this.#bytesMax = usedBytes() + Math.max(GARBAGE_BYTES_MIN, GARBAGE_SHARE * getHeapStatistics().used_heap_size)
  }

  onIdle(): void {
    if (usedBytes() > GARBAGE_BYTES_MIN) this.#gc({ type: 'major', flavor: 'last-resort' })
    this.#bytesMax = 2 * GARBAGE_BYTES_MIN
  }
}

function usedBytes(): number {
  const heap = getHeapStatistics()
  return heap.used_heap_size + heap.external_memory
}
