// What a large job keeps of the small records that it has read.
import { THRESHOLDS, batchLimitsOf } from '../../../src/executor/batch-limits.ts'
import type { Batch } from '../../../src/executor/formats.ts'
import { Overlay } from '../../../src/executor/overlay.ts'
import { RecordFinder } from '../../../src/executor/record-finder.ts'

const KEY_COUNT = 1_000

function unasked(): never {
  throw new Error('it reads the store itself')
}

// Reading counts as progress, which gives a script more time, and as work, which makes a job huge.
test('a loop over the same keys soon neither reads the store nor makes progress', () => {
  const batchLimits = batchLimitsOf({ size: 'large', isLocal: false, canLock: true }, 0, THRESHOLDS)
  const batch = { batchLimits, tenantId: 1, nowMs: 0, isFrozen: false, records: [] } as unknown as Batch
  const done = { readCount: 0, sizeBytes: 0 }
  const overlay = new Overlay(batch, unasked, new RecordFinder(batch, unasked, () => void (done.readCount += 1)))
  overlay.onProgress = (sizeBytes) => (done.sizeBytes = sizeBytes)
  const round = () => {
    for (let at = 0; at < KEY_COUNT; at += 1) {
      overlay.tidy()
      overlay.exists('value', Buffer.from(`job:${at}`))
    }
    return { ...done }
  }
  expect(round().readCount).toBe(KEY_COUNT)
  round()
  expect(round()).toEqual(round())
})
