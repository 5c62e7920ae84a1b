// Events that are older than `events.retain` are neither replayed nor kept, even if their tenant no longer publishes.
import { PREVIOUS_RELEASE } from '../../../../../src/config/previous-release.ts'
import type { EventSink } from '../../../../../src/services/streams/events/subscriber.ts'
import { EVENT_SWEEP_INTERVAL_MS } from '../../../../../src/services/tenants/purge-driver.ts'
import { COMMAND_VERSION } from '../../../../../src/state/commands/command-codec.ts'
import { eventually } from '../../../../support/eventually.ts'
import { configOf } from '../../../../support/nodes/config-of.ts'
import { ROOT_CALLER } from '../../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../../support/nodes/service-node.ts'

const RETAIN_MS = 5 * EVENT_SWEEP_INTERVAL_MS
/** More than one page of a replay, and than one sweep. */
const OLD_COUNT = 600

let node: ServiceNode
let lastOldId: number
const publish = (data: string): Promise<number> =>
  node.services.events.publish(ROOT_CALLER, { topic: 't', data: Buffer.from(JSON.stringify(data)) })
const storedCount = (): number => node.state.reader.events(ROOT_CALLER.tenantId, 0, Infinity).length

beforeEach(async () => {
  node = await serviceNode({ config: configOf(`events: { retain: ${RETAIN_MS}ms }`) })
  lastOldId = Math.max(...(await Promise.all(Array.from({ length: OLD_COUNT }, () => publish('old')))))
  node.clock.advance(RETAIN_MS - 1)
  await publish('new')
})
afterEach(async () => {
  await node.services.purgeDriver.stop()
  await node.state.close()
})

async function replayed(): Promise<unknown[]> {
  const frames: unknown[] = []
  const sink: EventSink = {
    send: ({ json }, onSent) => {
      frames.push(JSON.parse(String(json)))
      onSent()
    },
    close: () => {},
  }
  ;(await node.services.events.admit(ROOT_CALLER, { topics: ['t'], since: 0 })).attach(sink)
  for (let turn = 0; turn < 5; turn += 1) node.clock.advance(0)
  return frames
}

test('a replay reports expired events as one gap, also if it has read them before', async () => {
  expect(await replayed()).toHaveLength(OLD_COUNT + 1)
  node.clock.advance(1)
  expect(await replayed()).toMatchObject([{ type: 'gap', missed_through: lastOldId }, { data: 'new' }])
  node.clock.advance(RETAIN_MS)
  expect(await replayed()).toEqual([{ type: 'gap', missed_after: 0, missed_through: lastOldId + 1 }])
})

test('the leader removes expired events, once an upgrade can no longer be rolled back', async () => {
  node.replicator.announce(PREVIOUS_RELEASE.commandVersion)
  node.services.purgeDriver.start()
  node.clock.advance(EVENT_SWEEP_INTERVAL_MS)
  await node.services.proposer.writeBarrier()
  expect(storedCount()).toBe(OLD_COUNT + 1)

  node.replicator.announce(COMMAND_VERSION)
  node.clock.advance(EVENT_SWEEP_INTERVAL_MS)
  await eventually('only the new one is left', () => storedCount() === 1 || undefined)
  expect(await replayed()).toMatchObject([{ type: 'gap', missed_through: lastOldId }, { data: 'new' }])
})
