// How long an archiver keeps running after it was told to stop.
import { NodeWatch } from '../../../../src/archive/writing/node-watch.ts'
import type { NodeAnswer } from '../../../../src/archive/writing/node-watch.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const LINGER_MS = 100_000

/** `answer` gets the seconds since the archiver was told to stop, and throws for a node that is gone. */
async function outlast(answer: (nodeId: string, seconds: number) => NodeAnswer) {
  const clock = new VirtualClock()
  const [ended, startMs] = [new AbortController(), clock.monotonicMs()]
  const seconds = (): number => (clock.monotonicMs() - startMs) / 1_000
  const ask = async (nodeId: string) => answer(nodeId, seconds())
  const watch = new NodeWatch({ clock, signal: ended.signal, nodeIds: async () => ['a', 'b'], ask })
  let result: { haveStopped: boolean; seconds: number } | undefined
  void watch
    .outlast(AbortSignal.abort(), LINGER_MS)
    .then((haveStopped) => (result = { haveStopped, seconds: Math.floor(seconds()) }))
  for (;;) {
    await new Promise((resolve) => setImmediate(resolve))
    if (result) break
    clock.advance(50)
  }
  ended.abort()
  return result
}

const gone = (): never => {
  throw new Error('no answer')
}

test('it stops as soon as another archiver has taken over', async () => {
  expect(await outlast((_, seconds) => (seconds < 7 ? 'running' : 'relieved'))).toEqual({
    haveStopped: false,
    seconds: 7,
  })
})

test('it waits for the last node, however late that begins to stop', async () => {
  const stoppingAt = { a: 3, b: 75 }
  const answer = (nodeId: string, seconds: number): NodeAnswer => {
    const lateSeconds = seconds - stoppingAt[nodeId as 'a' | 'b']
    if (lateSeconds < 0) return 'running'
    return lateSeconds < 1 ? 'stopping' : gone()
  }
  expect(await outlast(answer)).toEqual({ haveStopped: true, seconds: 76 })
})

test('nodes that only cannot be reached have not stopped', async () => {
  expect(await outlast((_, seconds) => (seconds < 10 ? 'running' : gone()))).toEqual({
    haveStopped: false,
    seconds: 14,
  })
})

test('it gives up in time', async () => {
  expect(await outlast(() => 'running')).toEqual({ haveStopped: false, seconds: LINGER_MS / 1_000 })
})
