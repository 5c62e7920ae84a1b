// Finds out how much memory the process of a node may use, and how much it uses. It can also give some back.
import { openSync, readSync } from 'node:fs'
import { totalmem } from 'node:os'
import { measureMemory } from 'node:vm'
import type { ProcessMemory } from '../services/admission/memory/node-memory.ts'

/** As in the image. */
const HEAP_SHARE = 0.6
/** Without a limit from the system, a small heap does not mean that there is little memory for the rest. */
const OUTSIDE_BYTES_MIN = 820 * 1024 * 1024
const COMMANDS_MIN = 4
const ANONYMOUS = /^RssAnon:\s+(\d+) kB/m

const status = Buffer.alloc(4096)
/** It stays open, because a node that is short of memory may be short of descriptors too. Null on systems without it. */
let statusFile: number | null | undefined

/** `commandBytes` is `limits.commandMemory`, if it is set. */
export function processMemory(heapBytes: number, commandBytes: number | null): ProcessMemory {
  const limitBytes = process.constrainedMemory() || Infinity
  const outsideBytes = Math.max(OUTSIDE_BYTES_MIN, COMMANDS_MIN * (commandBytes ?? 0))
  const assumedBytes = Math.min(totalmem(), Math.max(heapBytes / HEAP_SHARE, heapBytes + outsideBytes))
  return { bytesMax: limitBytes < totalmem() ? limitBytes : assumedBytes, usedBytes, collectGarbage }
}

/** The resident size also counts the mapped files of LevelDB, which the kernel drops when it needs the memory. */
function usedBytes(): number {
  if (statusFile === undefined) statusFile = openStatus()
  const length = statusFile === null ? 0 : readSync(statusFile, status, 0, status.length, 0)
  const kib = ANONYMOUS.exec(status.toString('latin1', 0, length))?.[1]
  return kib === undefined ? process.memoryUsage.rss() : 1024 * Number(kib)
}

let isCollecting = false

/**
 * V8 does not know that memory is short, and a node that refuses requests gives it no reason to collect. A measurement makes it do so
 * within 20 s, in small steps. `gc()` could stop the node for longer than an election timeout.
 */
function collectGarbage(): void {
  if (isCollecting) return
  isCollecting = true
  // Operators cannot do anything about the warning that this is experimental.
  const { emitWarning } = process
  process.emitWarning = () => {}
  try {
    const end = (): void => void (isCollecting = false)
    measureMemory().then(end, end)
  } finally {
    process.emitWarning = emitWarning
  }
}

function openStatus(): number | null {
  try {
    return openSync('/proc/self/status', 'r')
  } catch {
    return null
  }
}
