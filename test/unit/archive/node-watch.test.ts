// How long an archiver keeps running after it was told to stop.
import { NodeWatch } from '../../../src/archive/node-watch.ts'
import type { LogPage } from '../../../src/archive/log-page.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

const LINGER_MS = 100_000

/** `answer` gets the seconds since the archiver was told to stop, and throws for a node that is gone. */
async function outlast(answer: (nodeId: string, seconds: number) => LogPage['ending']) {
  const clock = new VirtualClock()
  const [ended, startMs] = [new AbortController(), clock.monotonicMs()]
  const seconds = (): number => (clock.monotonicMs() - startMs) / 1_000
  const ask = async (nodeId: string) => answer(nodeId, seconds())
  const watch = new NodeWatch({ clock, signal: ended.signal, nodeIds: async () => ['a', 'b'], ask })
  watch.noteAnswer()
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

test('it stops soon if the nodes keep running', async () => {
  expect(await outlast(() => undefined)).toEqual({ haveStopped: false, seconds: 20 })
})

test('it waits for the last node, also if that takes long to leave', async () => {
  expect(await outlast((_, seconds) => (seconds <= 75 ? 'leaving' : gone()))).toEqual({
    haveStopped: true,
    seconds: 81,
  })
  expect(await outlast((nodeId, seconds) => (nodeId === 'a' && seconds <= 40 ? undefined : gone()))).toEqual({
    haveStopped: true,
    seconds: 46,
  })
})

test('it gives up in time', async () => {
  expect(await outlast(() => 'leaving')).toEqual({ haveStopped: false, seconds: LINGER_MS / 1_000 })
})
