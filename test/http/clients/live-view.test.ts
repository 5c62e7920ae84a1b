// The live view of the client, against a real server whose connections break.
import { systemClock } from '../../../src/base/clock.ts'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import { FetchTransport } from '../../../src/client/transport/fetch-transport.ts'
import type { LiveView } from '../../../src/client/live.ts'
import { TransportFailure } from '../../../src/client/transport/transport.ts'
import type { Transport } from '../../../src/client/transport/transport.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'

let node: HttpNode
let client: InsiClient
beforeEach(async () => {
  node = await HttpNode.start()
  const retry = { backoffMinMs: 1, backoffMaxMs: 10 }
  client = connect(`http://127.0.0.1:${node.port('public')}`, await node.createKey(), { retry })
})
afterEach(async () => {
  client.close()
  await node.stop()
})

const valuesOf = ({ entries }: LiveView): string =>
  [...entries]
    .map(([key, { value }]) => `${key}=${value}`)
    .toSorted()
    .join(' ')

test('begins with the current entries, and then yields every change', async () => {
  await client.values.set('todo:1', 'milk')
  await client.values.set('other', 'x')
  const views = client.values.live('todo:')
  const next = async (): Promise<LiveView> => (await views.next()).value as LiveView
  expect(valuesOf(await next())).toBe('todo:1=milk')
  await client.values.set('other', 'y')
  await client.values.set('todo:2', 'bread')
  await client.values.delete('todo:1')
  const second = await next()
  expect(second.changes).toEqual([{ key: 'todo:2', value: 'bread', expiresAt: null }])
  expect(valuesOf(second)).toBe('todo:1=milk todo:2=bread')
  expect(valuesOf(await next())).toBe('todo:2=bread')
  await views.return()
  await eventually('the watch is closed', () => (node.services.watches.count === 0 ? true : undefined))
})

test('is empty at first if there are no entries, and ends without an error when aborted', async () => {
  const controller = new AbortController()
  for await (const { changes, entries } of client.values.live('todo:', { signal: controller.signal })) {
    expect([changes, entries.size]).toEqual([[], 0])
    controller.abort()
  }
})

test('survives lost connections and lost changes: it always ends up with what is stored', async () => {
  const controller = new AbortController()
  let latest = ''
  const reading = (async () => {
    for await (const view of client.values.live('k', { signal: controller.signal })) latest = valuesOf(view)
  })()
  await eventually('it is connected', () => (node.services.watches.count === 1 ? true : undefined))
  for (let round = 0; round < 30; round += 1) {
    await client.values.set(`k${round % 7}`, String(round))
    if (round % 5 === 0) await client.values.delete(`k${(round + 3) % 7}`)
    // Closes all watches. They cannot resume, because their last revision is older than the snapshot.
    if (round % 10 === 9) node.services.watches.onApplied([{ type: 'installed', index: node.state.appliedIndex }])
  }
  const { entries } = await client.values.entries('k')
  const stored = entries.map(({ key, value }) => `${key}=${value}`).join(' ')
  await eventually('the view is the same as the store', () => (latest === stored ? true : undefined))
  controller.abort()
  await reading
})

test('if changes were missed, it waits until a node is ready to list the entries again', async () => {
  const fetches = new FetchTransport(systemClock)
  let refusalCount = 0
  const transport: Transport = {
    exchange: (request) => {
      if (refusalCount === 0 || !request.url.pathname.endsWith('/entries')) return fetches.exchange(request)
      refusalCount -= 1
      return Promise.reject(new TransportFailure('refused', 'the node is down'))
    },
    close: () => fetches.close(),
  }
  const retry = { roundsMax: 1, backoffMinMs: 1, backoffMaxMs: 10 }
  const impatient = connect(`http://127.0.0.1:${node.port('public')}`, await node.createKey(), { retry, transport })
  const views = impatient.values.live('k')
  await views.next()
  await impatient.values.set('other', 'x')
  refusalCount = 5
  node.services.watches.onApplied([{ type: 'installed', index: node.state.appliedIndex }])
  const next = views.next()
  await impatient.values.set('k', 'v')
  expect(valuesOf((await next).value as LiveView)).toBe('k=v')
  expect(refusalCount).toBe(0)
  await views.return()
  impatient.close()
})

test('says when it is offline, and when it is online again', async () => {
  const states: boolean[] = []
  const views = client.values.live('k', { onConnection: (isOnline) => states.push(isOnline) })
  await views.next()
  node.services.watches.onApplied([{ type: 'installed', index: node.state.appliedIndex }])
  await client.values.set('k', '1')
  await views.next()
  await views.return()
  expect(states).toEqual([true, false, true])
})
