import { STREAM_ENDS } from '../../../../../src/contract/stream-ends.ts'
import type { StreamEnd } from '../../../../../src/contract/stream-ends.ts'
import type { EventFrame } from '../../../../../src/services/streams/events/frame.ts'
import { CROWDED_BYTES } from '../../../../../src/services/streams/events/outlets.ts'
import { ROOT_CALLER } from '../../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../../support/nodes/service-node.ts'
import { VirtualClock } from '../../../../support/virtual-clock.ts'

test('watchers that receive the same changes share one frame', async () => {
  const { services } = await serviceNode()
  const watch = async (...prefixes: string[]): Promise<EventFrame[]> => {
    const frames: EventFrame[] = []
    const request = { space: 'value', prefixes: prefixes.map((prefix) => Buffer.from(prefix)), since: null } as const
    const admission = await services.watches.admit(ROOT_CALLER, request)
    admission.attach({
      send: (frame, onSent) => {
        frames.push(frame)
        queueMicrotask(onSent)
      },
      close: () => {},
    })
    // The first frame only says where the watch starts.
    frames.length = 0
    return frames
  }
  const watchers = [await watch('a'), await watch('a'), await watch('a', 'x'), await watch('a1')]
  const set = (key: string) =>
    ({
      op: 'set',
      space: 'value',
      key: Buffer.from(key),
      value: Buffer.from('v'),
      ttlMs: null,
      keepTtl: false,
    }) as const
  await services.transactions.batch(ROOT_CALLER, [set('a1'), set('a2')])
  const [first, second, third, other] = watchers.flat()
  expect(first?.json.toString()).toContain('"a2"')
  expect([second === first, third === first]).toEqual([true, true])
  expect(JSON.parse(String(other?.json))).toMatchObject({ changes: [{ key: 'a1' }] })
})

test('a tenant with many watchers does not keep the node busy, and none of them misses a change', async () => {
  const clock = new VirtualClock()
  const { services } = await serviceNode({ clock })
  const request = { space: 'value', prefixes: [Buffer.from('')], since: null } as const
  const received = Array.from({ length: 10 }, () => 0)
  for (const at of received.keys()) {
    const admission = await services.watches.admit(ROOT_CALLER, request)
    admission.attach({
      send: (frame, onSent) => {
        received[at] = (received[at] ?? 0) + (JSON.parse(frame.json.toString()) as { changes: [] }).changes.length
        // As long as half a turn.
        clock.advance(1)
        queueMicrotask(onSent)
      },
      close: () => {},
    })
  }
  const set = (value: string) =>
    services.values.set(ROOT_CALLER, { key: Buffer.from('a'), value: Buffer.from(value), ttlMs: null })
  await set('1')
  expect(received).toEqual([1, 1, 0, 0, 0, 0, 0, 0, 0, 0])
  await set('2')
  for (let turn = 0; turn < 20; turn += 1) clock.advance(1)
  expect(received).toEqual(received.map(() => 2))
})

test('a watch whose key was deleted before it began ends at once, and frees its slot', async () => {
  const { services } = await serviceNode()
  const token = await services.tenants.create('a')
  const request = { space: 'value', prefixes: [Buffer.from('')], since: null } as const
  const admission = await services.watches.admit(await services.authenticator.authenticate(token), request)
  await services.tenants.delete(token)
  const ends: StreamEnd[] = []
  admission.attach({ send: () => undefined, close: (end) => void ends.push(end) })
  expect(ends).toEqual([STREAM_ENDS.keyDeleted])
  expect(services.watches.count).toBe(0)
})

test('the amount of data that the watchers of a tenant have not received yet is limited, however many watchers there are', async () => {
  const { services } = await serviceNode()
  const sent: { readonly frame: EventFrame; readonly onSent: () => void }[] = []
  const watcherCount = 10
  for (let at = 0; at < watcherCount; at += 1) {
    const request = { space: 'value', prefixes: [Buffer.from('big'), Buffer.from(`own${at}.`)], since: null } as const
    const admission = await services.watches.admit(ROOT_CALLER, request)
    admission.attach({ send: (frame, onSent) => void sent.push({ frame, onSent }), close: () => {} })
  }
  for (const { onSent } of sent.splice(0)) onSent()
  const set = (key: string, value: Buffer) =>
    ({ op: 'set', space: 'value', key: Buffer.from(key), value, ttlMs: null, keepTtl: false }) as const
  const own = Array.from({ length: watcherCount }, (_, at) => set(`own${at}.`, Buffer.from('x')))
  // As JSON, this value is six times as large.
  await services.transactions.batch(ROOT_CALLER, [set('big', Buffer.alloc(1024 * 1024, 1)), ...own])
  let receivedCount = 0
  while (sent.length > 0) {
    expect(sent.reduce((sum, { frame }) => sum + frame.json.length, 0)).toBeLessThan(CROWDED_BYTES + 7 * 1024 * 1024)
    receivedCount += 1
    sent.shift()?.onSent()
  }
  expect(receivedCount).toBe(watcherCount)
})
