// The blob files, as one process of a simulated node uses them. Every operation takes time, and none completes after the process has died.
import { delay } from '../../../src/base/clock.ts'
import type { Clock } from '../../../src/base/clock.ts'
import type { Random } from '../../../src/base/random.ts'
import type { BlobStorage } from '../../../src/services/files/blob-storage.ts'
import type { MemoryBlobFiles } from '../../support/memory/memory-blob-files.ts'

const LATENCY_MS_MAX = 5

type Method = (...words: unknown[]) => unknown

export function mountBlobFiles(files: MemoryBlobFiles, clock: Clock, random: Random): BlobStorage {
  const slow = <Of extends object>(target: Of): Of =>
    new Proxy(target, {
      get: (_, name) => {
        const member: unknown = Reflect.get(target, name)
        if (typeof member !== 'function' || name === 'contentIds') {
          return typeof member === 'function' ? member.bind(target) : member
        }
        return async (...words: unknown[]) => {
          await delay(clock, random.int(LATENCY_MS_MAX))
          const result = await (member as Method).apply(target, words)
          // Operations on open files also take time.
          return typeof result === 'object' && result !== null && 'read' in result ? slow(result) : result
        }
      },
    })
  return slow(files)
}
