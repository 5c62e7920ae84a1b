// The checker for events finds events that are missing, repeated, out of order or changed.
import { must } from '../../../src/base/assert.ts'
import { RealTimeOrder } from '../../../src/check/real-time-order.ts'
import type { Received } from '../../../src/check/stream-order.ts'
import { EventHistory } from '../../../src/stress/event-history.ts'
import type { PublishCall } from '../../../src/stress/event-history.ts'
import type { RecordedOperation } from '../../../src/stress/guarantees.ts'
import { LATE_MS } from '../../../src/stress/key-history.ts'
import { SeededRandom } from '../../support/seeded-random.ts'
import { operation } from './recorded-operation.ts'
import { runCount } from '../../support/run-count.ts'

let history: EventHistory
beforeEach(() => {
  history = new EventHistory(new RealTimeOrder<RecordedOperation>())
})

function published(eventId: number): void {
  expect(history.published(history.begin(operation(`publish ${eventId}`), `event ${eventId}`), eventId)).toBeNull()
}

const event = (eventId: number, json = `event ${eventId}`): Received => ({ type: 'item', position: eventId, json })

test('events that arrive once and in order are accepted, and forgotten', () => {
  for (const eventId of [3, 7, 9]) {
    published(eventId)
    expect(history.received(event(eventId))).toBeNull()
  }
  expect(history.openCount).toBe(0)
  expect(history.findMissing()).toBeNull()
})

test('a subscriber that misses an event is a violation as soon as the next one arrives', () => {
  for (const eventId of [3, 7, 9]) published(eventId)
  expect(history.received(event(3))).toBeNull()
  const found = history.received(event(9))
  expect(found?.message).toBe('A subscriber never received event 7, but 9 after 3')
  expect(found?.operations.map(({ name }) => name)).toContain('publish 7')
})

test.each([
  ['twice', [event(3), event(3)], 'received 3 twice'],
  ['in the wrong order', [event(7), event(3)], 'never received event 3, but 7 after 0'],
  ['with other data', [event(3, 'changed')], 'received changed instead of event 3'],
  ['that was never published', [event(3), event(5, 'foreign')], 'received foreign instead of nothing'],
  ['after a gap', [event(3), { type: 'gap', after: 3, through: 7, trimmedThrough: 0 }], 'are still stored'],
] as const)('an event %s is a violation', (_how, received, message) => {
  published(3)
  published(7)
  const [found] = received.map((one) => history.received(one)).filter((one) => one !== null)
  expect(found?.message).toContain(message)
})

test('an event can arrive before the response to its publisher', () => {
  const call = history.begin(operation(), 'event 3')
  expect(history.received(event(3))).toBeNull()
  expect(history.published(call, 3)).toBeNull()
  expect(history.openCount).toBe(0)
})

test('an event with an unknown outcome may arrive or not, but a rejected one must not', () => {
  for (const json of ['event 1', 'event 2']) history.unknown(history.begin(operation(), json))
  history.rejected(history.begin(operation(), 'event 4'))
  published(3)
  expect(history.received(event(2))).toBeNull()
  expect(history.received(event(3))).toBeNull()
  expect(history.received(event(4))?.message).toContain('instead of nothing')
})

test('an event with an unknown outcome cannot arrive after one that was published much later', () => {
  const lost = history.begin({ ...operation(), endedMs: 0 }, 'event 8')
  history.unknown(lost)
  expect(history.published(history.begin(operation('late', LATE_MS + 1), 'event 7'), 7)).toBeNull()
  expect(history.received(event(7))).toBeNull()
  expect(history.received(event(8))?.message).toContain('instead of nothing')
})

test('an event that never arrives is found at the end', () => {
  published(3)
  published(7)
  expect(history.received(event(3))).toBeNull()
  expect(history.findMissing()?.message).toContain('never received event 7')
})

test('an event must get a higher ID than all that were acknowledged before it', () => {
  published(7)
  expect(history.published(history.begin(operation(), 'late'), 5)?.promise).toBe('events')
})

/** Publishes at a random moment between the start and the end of a call, and delivers late. Some responses are lost. Returns a violation. */
function runStream(seed: number): unknown {
  const random = new SeededRandom(seed)
  const order = new RealTimeOrder<RecordedOperation>()
  const histories = [new EventHistory(order), new EventHistory(order)].map((checked) => ({
    checked,
    stored: [] as Received[],
    deliveredCount: 0,
  }))
  const running: { call: PublishCall; eventId: number | null; in: (typeof histories)[number] }[] = []
  let lastId = 0
  for (let step = 0; step < 400; step++) {
    const topic = must(histories[random.int(2)], 'one of two')
    const one = running[random.int(running.length + 1)]
    let found: unknown = null
    if (random.int(3) === 0) {
      const next = topic.stored[topic.deliveredCount]
      if (next === undefined) continue
      if (random.int(8) === 0) {
        const position = topic.checked.resumeAfter
        found = topic.checked.received({ type: 'begin', position, isNew: false })
      }
      topic.deliveredCount += 1
      found ??= topic.checked.received(next)
    } else if (one === undefined) {
      running.push({ call: topic.checked.begin(operation(), `event ${step}`), eventId: null, in: topic })
    } else if (one.eventId === null && random.int(10) > 0) {
      one.eventId = ++lastId
      one.in.stored.push(event(lastId, one.call.json))
    } else {
      running.splice(running.indexOf(one), 1)
      if (one.eventId === null) one.in.checked.rejected(one.call)
      else if (random.int(5) === 0) one.in.checked.unknown(one.call)
      else found = one.in.checked.published(one.call, one.eventId)
    }
    if (found !== null) return { seed, step, found }
  }
  return null
}

test('whatever an exact stream delivers is accepted', () => {
  for (let seed = 1; seed <= runCount(500); seed++) expect(runStream(seed)).toBeNull()
})
