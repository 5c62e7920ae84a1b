// Tests the hub with a real state machine. The test controls when connections accept frames.
import { systemRandom } from '../../../../../src/base/random.ts'
import {
  SUBSCRIBERS_UNSENT_BYTES_PER_TENANT_MAX,
  SUBSCRIBER_IN_FLIGHT_BYTES_MAX,
  SUBSCRIBER_QUEUE_BYTES_MAX,
} from '../../../../../src/contract/limits.ts'
import type { StreamEnd } from '../../../../../src/contract/stream-ends.ts'
import type { Caller } from '../../../../../src/services/requests/caller.ts'
import type { EventFrame } from '../../../../../src/services/streams/events/frame.ts'
import { DELIVERIES_PER_TURN_MAX, EventHub } from '../../../../../src/services/streams/events/hub.ts'
import { Outlets } from '../../../../../src/services/streams/events/outlets.ts'
import type { EventSink, EventSubscriber } from '../../../../../src/services/streams/events/subscriber.ts'
import { encodeCommand } from '../../../../../src/state/commands/command-codec.ts'
import { configOf } from '../../../../support/nodes/config-of.ts'
import { ROOT_CALLER } from '../../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../../support/nodes/service-node.ts'

/** Stores frames. If it `isFast`, they count as written immediately. */
class TestSink implements EventSink {
  readonly frames: EventFrame[] = []
  end: StreamEnd | undefined
  readonly #unsent: (() => void)[] = []
  readonly #isFast: boolean

  constructor(isFast: boolean) {
    this.#isFast = isFast
  }

  send(frame: EventFrame, onSent: () => void): void {
    this.frames.push(frame)
    if (this.#isFast) onSent()
    else this.#unsent.push(onSent)
  }

  close(end: StreamEnd): void {
    this.end = end
  }

  /** Marks everything as written to the network. */
  flush(): void {
    for (const onSent of this.#unsent.splice(0)) onSent()
  }

  get data(): unknown[] {
    return this.frames.map((frame) => (JSON.parse(frame.json.toString('utf8')) as { data: unknown }).data)
  }
}

async function attach(
  node: ServiceNode,
  sink: EventSink,
  options: { readonly topic?: string; readonly since?: number } = {},
): Promise<EventSubscriber | undefined> {
  const request = { topics: [options.topic ?? 't'], since: options.since ?? null }
  return (await node.services.events.admit(ROOT_CALLER, request)).attach(sink)
}

const publish = (node: ServiceNode, data: unknown, topic = 't'): Promise<number> =>
  node.services.events.publish(ROOT_CALLER, { topic, data: Buffer.from(JSON.stringify(data)) })

let node: ServiceNode
beforeEach(async () => {
  node = await serviceNode({ config: configOf('sessions: { eventChannelSize: 10 }') })
})
afterEach(() => node.state.close())

test('all subscribers share the frame of an event', async () => {
  const sinks = [new TestSink(true), new TestSink(true)]
  for (const sink of sinks) await attach(node, sink)
  await publish(node, 'x')
  expect(sinks[0]?.frames[0]).toBe(sinks[1]?.frames[0])
})

test('a slow subscriber is closed when the number of waiting events exceeds its queue, and can resume', async () => {
  const slow = new TestSink(false)
  const fast = new TestSink(true)
  const subscriber = await attach(node, slow)
  await attach(node, fast)
  const big = 'x'.repeat(SUBSCRIBER_IN_FLIGHT_BYTES_MAX)
  const ids: number[] = []
  for (let n = 0; n < 11; n += 1) ids.push(await publish(node, big))
  expect(subscriber?.waiting.count).toBe(10)
  expect(slow.end).toBeUndefined()
  await publish(node, big)
  expect(slow.end?.code).toBe(1013)
  expect(node.services.refusals.recent).toMatchObject([{ reason: 'capacity', count: 1 }])
  expect(slow.frames).toHaveLength(1)
  expect(subscriber?.waiting).toEqual({ count: 0, sizeBytes: 0 })
  expect(fast.frames).toHaveLength(12)
  const resumed = new TestSink(true)
  await attach(node, resumed, { since: ids[0] ?? 0 })
  node.clock.advance(1_000)
  expect(resumed.frames.map(({ eventId }) => eventId)).toEqual(fast.frames.slice(1).map(({ eventId }) => eventId))
})

test('a slow subscriber is closed when the size of the waiting events exceeds its queue', async () => {
  const wide = await serviceNode({ config: configOf('sessions: { eventChannelSize: 1000000 }') })
  const slow = new TestSink(false)
  const subscriber = await attach(wide, slow)
  const mebibyte = 'x'.repeat(2 ** 20 - 2)
  let largest = 0
  while (slow.end === undefined) {
    await publish(wide, mebibyte)
    largest = Math.max(largest, subscriber?.waiting.sizeBytes ?? 0)
  }
  expect(slow.end.code).toBe(1013)
  expect(largest).toBeLessThanOrEqual(SUBSCRIBER_QUEUE_BYTES_MAX)
  await wide.state.close()
})

test('waiting events are sent in order as the connection accepts them', async () => {
  const sink = new TestSink(false)
  await attach(node, sink)
  const big = 'x'.repeat(SUBSCRIBER_IN_FLIGHT_BYTES_MAX)
  for (let n = 0; n < 5; n += 1) await publish(node, `${n}${big}`)
  for (let n = 0; n < 5; n += 1) {
    expect(sink.frames).toHaveLength(n + 1)
    sink.flush()
  }
  expect(sink.data.map((data) => String(data)[0])).toEqual(['0', '1', '2', '3', '4'])
})

test('a replay is only as fast as its connection and holds at most one page', async () => {
  const big = 'x'.repeat(SUBSCRIBER_IN_FLIGHT_BYTES_MAX)
  for (let n = 0; n < 40; n += 1) await publish(node, `${n}-${big}`)
  const sink = new TestSink(false)
  const subscriber = await attach(node, sink, { since: 0 })
  for (let n = 0; n < 20; n += 1) await publish(node, `${40 + n}-${big}`)
  let most = 0
  while (sink.frames.length < 60) {
    const before = sink.frames.length
    sink.flush()
    node.clock.advance(1)
    most = Math.max(most, subscriber?.waiting.count ?? 0)
    expect(sink.frames.length).toBeGreaterThan(before)
  }
  expect(sink.end).toBeUndefined()
  expect(most).toBeLessThanOrEqual(6)
  expect(sink.data.map((data) => Number.parseInt(String(data), 10))).toEqual(Array.from({ length: 60 }, (_, n) => n))
  sink.flush()
  node.clock.advance(1)
  await publish(node, 'live')
  expect(sink.data.at(-1)).toBe('live')
})

test('many subscribers are served over several turns, and receive each event once and in order', async () => {
  const sinks = Array.from({ length: DELIVERIES_PER_TURN_MAX + 10 }, () => new TestSink(true))
  for (const sink of sinks) await attach(node, sink)
  await Promise.all([publish(node, 1), publish(node, 2)])
  expect(sinks.at(-1)?.frames).toEqual([])
  node.clock.advance(10)
  for (const sink of sinks) expect(sink.data).toEqual([1, 2])
})

test('a tenant with many subscribers does not delay the events of others', async () => {
  const many = Array.from({ length: DELIVERIES_PER_TURN_MAX }, () => new TestSink(true))
  for (const sink of many) await attach(node, sink)
  const caller = await node.services.authenticator.authenticate(await node.services.tenants.create('other'))
  let before = Infinity
  const sink: EventSink = { send: () => (before = many.at(-1)?.frames.length ?? 0), close: () => {} }
  ;(await node.services.events.admit(caller, { topics: ['t'], since: null })).attach(sink)
  const event = { topic: 't', data: Buffer.from('"x"') }
  await Promise.all([
    ...Array.from({ length: 20 }, (_, n) => publish(node, n)),
    node.services.events.publish(caller, event),
  ])
  node.clock.advance(1)
  expect(before).toBeLessThan(3)
})

test('if many tenants have events, they are delivered over several turns too', () => {
  const { clock, state } = node
  const hub = new EventHub({
    replicator: { clockAheadMs: 0 },
    clock,
    outlets: new Outlets({ clock, memory: node.services.memory, onLimit: () => {} }),
    shares: { add: () => {}, isShared: () => false } as never,
    random: systemRandom,
    reader: state.reader,
    retention: { expiredThroughMs: 0 },
    onEnd: () => {},
    queueCountMax: 10,
  })
  const request = { scope: '', keyUuid: '', filters: [{ topic: 't', pattern: null }], since: null, epoch: 0 }
  const event = { type: 'event', topic: 't', data: Buffer.from('1'), timeMs: 0 } as const
  const sinks = Array.from({ length: 2 * DELIVERIES_PER_TURN_MAX }, () => new TestSink(true))
  for (const [tenantId, sink] of sinks.entries()) hub.attach({ ...request, tenantId }, sink)
  hub.onApplied(sinks.map((_, tenantId) => ({ ...event, tenantId, eventId: tenantId + 1 })))
  expect(hub.counters.sentFrameCount).toBe(DELIVERIES_PER_TURN_MAX)
  clock.advance(1)
  for (const sink of sinks) expect(sink.data).toEqual([1])
})

test('subscribers that do not read are closed when all of them together hold too much', async () => {
  const wide = await serviceNode({ config: configOf('sessions: { eventChannelSize: 1000000 }') })
  const sinks = Array.from({ length: 17 }, () => new TestSink(false))
  for (const [at, sink] of sinks.entries()) await attach(wide, sink, { topic: `t${at}` })
  for (const at of sinks.keys()) for (let n = 0; n < 4; n += 1) await publish(wide, 'x'.repeat(2 ** 20 - 2), `t${at}`)
  const openCount = sinks.filter(({ end }) => end === undefined).length
  expect(4 * openCount * 2 ** 20).toBeLessThanOrEqual(SUBSCRIBERS_UNSENT_BYTES_PER_TENANT_MAX)
  expect(openCount).toBeGreaterThan(10)
  await wide.state.close()
})

test('after a snapshot has replaced the state, missed events are read from the store', async () => {
  const sink = new TestSink(true)
  await attach(node, sink)
  await publish(node, 'told')
  node.state.setChangeListener(null)
  await publish(node, 'not told')
  node.state.setChangeListener(node.services.changes)
  node.services.changes.onApplied([{ type: 'installed', index: node.state.appliedIndex }])
  node.clock.advance(10)
  await publish(node, 'told again')
  expect(sink.data).toEqual(['told', 'not told', 'told again'])
})

test('a slot that was revoked by a shake before its connection was opened cannot be attached', async () => {
  const admission = await node.services.events.admit(ROOT_CALLER, { topics: ['t'], since: null })
  await node.services.events.shake(ROOT_CALLER)
  const sink = new TestSink(true)
  expect(admission.attach(sink)).toBeUndefined()
  expect(sink.end?.reason).toBe('shaken')
  expect(node.state.reader.subscriberCounts(0).total).toBe(0)
})

describe('when more events are waiting than a node can hold', () => {
  const LARGE = 'x'.repeat(900 * 1024)
  const EVENTS = 24

  test('each stored event is read once for all subscribers, and none is missed', async () => {
    const sinks = Array.from({ length: DELIVERIES_PER_TURN_MAX + 10 }, () => new TestSink(true))
    for (const sink of sinks) await attach(node, sink)
    const { reader } = node.state
    const read = reader.events.bind(reader)
    const readIds: number[] = []
    reader.events = (...request) => {
      const events = read(...request)
      readIds.push(...events.map(({ eventId }) => eventId))
      return events
    }
    await Promise.all(Array.from({ length: EVENTS }, (_, n) => publish(node, `${n}-${LARGE}`)))
    for (let turn = 0; turn < 2 * EVENTS; turn += 1) node.clock.advance(1)
    expect(new Set(sinks.map(({ frames }) => frames.length))).toEqual(new Set([EVENTS]))
    const order = sinks[0]?.frames.map(({ json }) =>
      Number.parseInt(json.toString('latin1').split('"data":"')[1] ?? '', 10),
    )
    expect(order).toEqual(Array.from({ length: EVENTS }, (_, n) => n))
    expect(sinks.at(-1)?.frames).toEqual(sinks[0]?.frames)
    expect(readIds.length).toBeGreaterThan(0)
    expect(new Set(readIds).size).toBe(readIds.length)
    await publish(node, 'live again')
    node.clock.advance(10)
    expect(sinks.at(-1)?.data.at(-1)).toBe('live again')
  })
})

describe('a snapshot that replaced the state', () => {
  const untold = async (change: () => Promise<unknown>): Promise<void> => {
    node.state.setChangeListener(null)
    await change()
    node.state.setChangeListener(node.services.changes)
    node.services.changes.onApplied([{ type: 'installed', index: node.state.appliedIndex }])
    node.clock.advance(10)
  }
  const subscribe = async (caller: Caller): Promise<TestSink> => {
    const sink = new TestSink(true)
    ;(await node.services.events.admit(caller, { topics: ['t'], since: null })).attach(sink)
    return sink
  }
  const callerOf = async (token: string): Promise<Caller> => node.services.authenticator.authenticate(token)

  test('closes the subscribers of an alias that has been deleted in the meantime, and no others', async () => {
    const token = await node.services.tenants.create('a')
    const parent = await callerOf(token)
    const alias = await node.services.aliases.create(parent)
    const [own, ofAlias, ofRoot] = [
      await subscribe(parent),
      await subscribe(await callerOf(alias)),
      await subscribe(ROOT_CALLER),
    ]
    await untold(() => node.services.aliases.delete(parent, alias))
    expect([own.end, ofAlias.end, ofRoot.end]).toEqual([undefined, { code: 4401, reason: 'key deleted' }, undefined])
  })

  test('closes the subscribers of a tenant that is being deleted or is gone', async () => {
    const token = await node.services.tenants.create('a')
    const own = await subscribe(await callerOf(token))
    await untold(() => node.services.tenants.delete(token))
    expect(own.end?.code).toBe(4401)
    expect(node.services.events.purge({ ...ROOT_CALLER, tenantId: 1 })).toBe(0)
  })

  test('closes the subscribers that were shaken in the meantime', async () => {
    const [before, sink] = [await subscribe(ROOT_CALLER), await subscribe(ROOT_CALLER)]
    await untold(() => node.services.events.shake(ROOT_CALLER))
    expect([before.end?.reason, sink.end?.reason]).toEqual(['shaken', 'shaken'])
    const after = await subscribe(ROOT_CALLER)
    await publish(node, 'x')
    expect(after.data).toEqual(['x'])
  })
})

test('a key whose tenant was deleted before its connection was opened cannot be attached', async () => {
  const token = await node.services.tenants.create('a')
  const caller = await node.services.authenticator.authenticate(token)
  const admission = await node.services.events.admit(caller, { topics: ['t'], since: null })
  await node.services.tenants.delete(token)
  const sink = new TestSink(true)
  expect(admission.attach(sink)).toBeUndefined()
  expect(sink.end?.code).toBe(4401)
})

test('if a key is deleted elsewhere while a subscriber resumes, the error is about the key and not about an unknown event', async () => {
  const token = await node.services.tenants.create('a')
  const caller = await node.services.authenticator.authenticate(token)
  const since = await node.services.events.publish(caller, { topic: 't', data: Buffer.from('1') })
  const { keyUuid } = caller
  const deleting = node.replicator.propose(encodeCommand({ type: 'entity.delete', timeMs: 1, keyUuid }))
  const later = node.services.events.admit(caller, { topics: ['t'], since: since + 1 })
  await expect(later).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })
  await deleting
})
