import { ApplyLoop } from '../../../../src/replication/replica/apply.ts'
import type { ApplyDeps } from '../../../../src/replication/replica/apply.ts'

test('a write to the store that fails after its reply stops the node, also if nothing follows', async () => {
  const failure = new Error('the disk has failed')
  const fatal = new Promise((onFatal) => {
    const state = { written: () => Promise.reject(failure) }
    new ApplyLoop({ state, onFatal } as unknown as ApplyDeps).tick(0)
  })
  expect(await fatal).toBe(failure)
})

test('a batch only counts as one disk operation until it gets more records', () => {
  const state = { appliedIndex: 0, slowReadCount: 0, written: () => undefined }
  const loop = new ApplyLoop({ state, clock: { monotonicMs: () => 0 } } as unknown as ApplyDeps)
  loop.runBetweenBatches(() => new Promise(() => {}))
  const sinceAt = (nowMs: number) => (loop.tick(nowMs), loop.busySinceMs)
  expect(sinceAt(1_000)).toBe(0)
  state.slowReadCount += 1
  expect([sinceAt(2_000), sinceAt(3_000)]).toEqual([2_000, 2_000])
})
