// Stalled subscribers, watchers and pages of many tenants share one small budget.
import { LIVE_RESULT_BYTES_MAX } from '../../../../../src/contract/limits.ts'
import { STREAM_ENDS } from '../../../../../src/contract/stream-ends.ts'
import type { StreamEnd } from '../../../../../src/contract/stream-ends.ts'
import type { Caller } from '../../../../../src/services/requests/caller.ts'
import type { LiveSource } from '../../../../../src/services/streams/changes/live-pages.ts'
import type { EventFrame } from '../../../../../src/services/streams/events/frame.ts'
import { serviceNode } from '../../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../../support/nodes/service-node.ts'

const [TENANT_COUNT, STREAM_COUNT] = [20, 4]
const TEXT = Buffer.from(JSON.stringify('x'.repeat(100_000)))
/** With its copy, and what is around the text. */
const FRAME_BYTES = 2 * TEXT.length + 4_000

let node: ServiceNode
let peakBytes: number
beforeEach(async () => {
  node = await serviceNode({ heapBytes: 16 * 1024 * 1024 })
  peakBytes = 0
})
afterEach(() => node.state.close())

/** It only takes small frames, unless it is reading. */
class Client {
  largeCount = 0
  end: StreamEnd | undefined
  readonly #isReading: boolean

  constructor(isReading: boolean) {
    this.#isReading = isReading
  }

  send({ json }: EventFrame, onSent: () => void): void {
    const isLarge = json.length >= TEXT.length
    this.largeCount += Number(isLarge)
    peakBytes = Math.max(peakBytes, node.services.memory.streams.totalBytes)
    if (this.#isReading || !isLarge) node.clock.after(1, onSent)
  }

  close(end: StreamEnd): void {
    this.end = end
  }
}

/** Each opens a stream, and makes one large frame for it. */
const KINDS = {
  async page(caller: Caller, name: string, client: Client) {
    const read = async () => ({ json: TEXT, digest: '1' })
    const source: LiveSource = { id: name, space: 'value', number: 0, names: [name], cost: 0, isTimed: false, read }
    ;(await node.services.liveViews.admit(caller, [[{ source, position: '', isResumed: false }]])).attach(client)
  },
  async watcher(caller: Caller, name: string, client: Client) {
    const key = Buffer.from(name)
    ;(await node.services.watches.admit(caller, { space: 'value', prefixes: [key], since: null })).attach(client)
    await node.services.values.set(caller, { key, value: TEXT, ttlMs: null })
  },
  async subscriber(caller: Caller, topic: string, client: Client) {
    ;(await node.services.events.admit(caller, { topics: [topic], since: null })).attach(client)
    await node.services.events.publish(caller, { topic, data: TEXT })
  },
}

const newTenant = async (): Promise<Caller> =>
  node.services.authenticator.authenticate(await node.services.tenants.create('tenant'))

async function open(kind: keyof typeof KINDS, caller: Caller, name: string, isReading = false): Promise<Client> {
  const client = new Client(isReading)
  await KINDS[kind](caller, name, client)
  return client
}

async function pass(durationMs: number): Promise<void> {
  for (let ms = 0; ms < durationMs; ms += 25) {
    await new Promise((resolve) => setImmediate(resolve))
    node.clock.advance(25)
  }
}

test.each(['page', 'watcher', 'subscriber'] as const)(
  'a stalled %s is closed to make room for others',
  async (kind) => {
    const budget = node.services.memory.streams
    const stalled: Client[] = []
    for (let count = 0; count < TENANT_COUNT; count += 1) {
      const caller = await newTenant()
      for (let at = 0; at < STREAM_COUNT; at += 1) stalled.push(await open(kind, caller, `k${at}`))
    }
    await pass(100)
    const healthy = await open('page', await newTenant(), 'a', true)
    await pass(100)
    expect(healthy.largeCount).toBe(1)
    // Events cannot wait. Of the others, each tenant can always send one.
    if (kind !== 'subscriber') expect(peakBytes).toBeLessThan(budget.totalBytesMax + TENANT_COUNT * FRAME_BYTES)

    await pass(6_000)
    const left = stalled.filter(({ end }) => end === undefined)
    expect(new Set(stalled.map(({ end }) => end))).toEqual(new Set([undefined, STREAM_ENDS.tooSlow]))
    expect(left.filter(({ largeCount }) => largeCount > 0).length * 2 * TEXT.length).toBeLessThan(budget.totalBytes)
    expect(budget.totalBytes).toBeLessThan(budget.totalBytesMax)
    expect(healthy.end).toBeUndefined()
  },
)

test('all kinds of streams of a tenant count together, and are closed when the node runs short of memory', async () => {
  const [budget, caller] = [node.services.memory.streams, await newTenant()]
  const clients: Client[] = []
  for (const kind of ['page', 'watcher', 'subscriber'] as const) clients.push(await open(kind, caller, kind))
  await pass(2_000)
  expect(clients.map(({ end }) => end)).toEqual([undefined, undefined, undefined])
  expect(budget.totalBytes).toBeGreaterThan(3 * 2 * TEXT.length)
  for (let count = 0; count < 3; count += 1) {
    budget.allowOnly(0)
    await pass(250)
  }
  expect(clients.map(({ end }) => end)).toEqual(clients.map(() => STREAM_ENDS.tooSlow))
  expect(budget.totalBytes).toBe(0)
})

test('pages on slow connections get their large results while others of their tenant wait', async () => {
  await node.state.close()
  node = await serviceNode({ heapBytes: 2048 * 1024 * 1024 })
  const [caller, json] = [await newTenant(), Buffer.alloc(LIVE_RESULT_BYTES_MAX)]
  const outcomes: string[] = []
  for (let at = 0; at < 12; at += 1) {
    const read = async () => ({ json, digest: '1' })
    const source: LiveSource = { id: `${at}`, space: 'value', number: 0, names: [], cost: 0, isTimed: false, read }
    ;(await node.services.liveViews.admit(caller, [[{ source, position: '', isResumed: false }]])).attach({
      send: (_frame, onSent) => node.clock.after(3_000, () => (outcomes.push('sent'), onSent())),
      close: ({ reason }) => outcomes.push(reason),
    })
  }
  await pass(8_000)
  expect(outcomes).toEqual(Array.from({ length: 12 }, () => 'sent'))
})
