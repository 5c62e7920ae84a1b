// Finds out how much heap this process can fill before it ends, and lets it use some of that for garbage.
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { processEnvironment } from './environment.ts'

const OLD_SPACE_FLAG = /--max[-_]old[-_]space[-_]size[= ]"?(\d+)/g
const MIB = 1024 * 1024

/**
 * The limit that V8 reports includes the space for new objects, which cannot hold anything for long. That space depends on the memory of
 * the machine, so it can be most of a heap that was made small with the flag.
 */
export function heapBytesMax(): number {
  const limitBytes = getHeapStatistics().heap_size_limit
  const flags = [processEnvironment()['NODE_OPTIONS'] ?? '', ...process.execArgv].join(' ')
  // A percentage takes precedence.
  const oldMib = /old[-_]space[-_]size[-_]percentage/.test(flags)
    ? 0
    : Number([...flags.matchAll(OLD_SPACE_FLAG)].at(-1)?.[1])
  return oldMib > 0 ? Math.min(limitBytes, oldMib * MIB) : limitBytes
}

const SMALL_HEAP_SHARE = 1 / 16
const SMALL_HEAP_BYTES_MAX = 96 * MIB
let isGenerous = false

/** Call this regularly. V8 collects a small heap completely after every few MiB of buffers, which takes a third of the time of large writes. */
export function allowGarbage(): void {
  const isSmall = getHeapStatistics().used_heap_size < Math.min(SMALL_HEAP_BYTES_MAX, SMALL_HEAP_SHARE * heapBytesMax())
  // 0 leaves it to V8.
  if (isSmall !== isGenerous) setFlagsFromString(`--heap-growing-percent=${isSmall ? 300 : 0}`)
  isGenerous = isSmall
}

/**
 * Call this before the node starts. Once many objects from one line of code have survived, V8 creates all later ones in the old space. The
 * operations of a batch would then keep their keys and values until the next full garbage collection, long after they were written.
 */
export function keepNewObjectsYoung(): void {
  setFlagsFromString('--no-allocation-site-pretenuring')
}
