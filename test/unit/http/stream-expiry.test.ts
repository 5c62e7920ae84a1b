// Streams that were opened with a signed token.
import { EventEmitter } from 'node:events'
import type { RequestContext } from '../../../src/http/context.ts'
import { untilAccessEnds } from '../../../src/http/serve-stream.ts'
import type { EventSink } from '../../../src/services/streams/events/subscriber.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

const ENDS_AT_MS = 60_000

function openStream() {
  const clock = new VirtualClock()
  const socket = new EventEmitter()
  const ctx = {
    req: { socket },
    state: { caller: { endsAtMs: ENDS_AT_MS }, session: null },
  } as unknown as RequestContext
  const ends: number[] = []
  const sink: EventSink = { send: () => undefined, close: ({ code }) => void ends.push(code) }
  const stream = untilAccessEnds(ctx, clock, (watched) => ({ close: (end) => watched.close(end) }))(sink)
  return { clock, socket, ends, stream }
}

test('a stream ends when its token expires', () => {
  const { clock, ends } = openStream()
  clock.advance(ENDS_AT_MS - 1)
  expect(ends).toEqual([])
  clock.advance(1)
  expect(ends).toEqual([4401])
})

test('a stream that has ended leaves nothing behind, although its connection remains open', () => {
  const { clock, socket, stream } = openStream()
  stream?.close({ code: 1000, reason: '' })
  expect(clock.step()).toBe(false)
  expect(socket.eventNames()).toEqual([])
})
