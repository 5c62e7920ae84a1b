// What a node with a real LevelDB does with its disk and its memory when much data is removed at once.
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { silentLog } from '../../../../src/base/log.ts'
import { EXPIRY_POLL_INTERVAL_MS } from '../../../../src/contract/limits.ts'
import { StateMachine, pauseWhenLong } from '../../../../src/state/state-machine.ts'
import type { DiskReserve } from '../../../../src/storage/disk-reserve.ts'
import { LevelStore } from '../../../../src/storage/leveldb/level-store.ts'
import { ReplaceableLevelStore } from '../../../../src/storage/leveldb/replaceable-level-store.ts'
import { reclaimSpace } from '../../../../src/storage/space-reclaimer.ts'
import { replaceMethod } from '../../../sim/replace-method.ts'
import { eventually } from '../../../support/eventually.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../support/nodes/service-node.ts'
import { stopwatchOf } from '../../../support/virtual-clock.ts'

const MIB = 1024 * 1024

let directory: string
let node: ServiceNode

const openState = async (pause = pauseWhenLong, lookupMs = 0): Promise<StateMachine> =>
  StateMachine.open(await ReplaceableLevelStore.open(directory, { clock: stopwatchOf(lookupMs) }), { pause })

beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'insi-removal-'))
  node = await serviceNode({ state: await openState() })
})
afterEach(async () => {
  await node.services.purgeDriver.stop()
  await node.state.close()
  await rm(directory, { recursive: true, force: true })
})

async function restart(pause = pauseWhenLong, lookupMs = 0): Promise<void> {
  await node.services.purgeDriver.stop()
  await node.state.close()
  node = await serviceNode({ state: await openState(pause, lookupMs), clock: node.clock })
}

async function tenantWith(count: number, { valueBytes = 1, ttlMs = 0 }) {
  const { authenticator, tenants, values } = node.services
  const token = await tenants.create('tenant')
  const caller = await authenticator.authenticate(token)
  const value = randomBytes(valueBytes)
  const keys = Array.from({ length: count }, (_, at) => Buffer.from(`k${at}`))
  await Promise.all(keys.map((key) => values.set(caller, { key, value, ...(ttlMs > 0 && { ttlMs }) })))
  return { token, tenantId: caller.tenantId }
}

const passTimeUntil = (what: string, stepMs: number, isDone: () => boolean): Promise<true> =>
  eventually(what, () => (node.clock.advance(stepMs), isDone() || undefined), { pollMs: 1 })

const untilExpired = (tenantId: number): Promise<true> =>
  passTimeUntil('nothing is left', EXPIRY_POLL_INTERVAL_MS, () => node.state.reader.usage(tenantId).diskBytes === 0)

test.each([
  { when: 'at once', restarts: false },
  { when: 'after a restart', restarts: true },
])('the disk space of a deleted tenant is freed $when', async ({ restarts }) => {
  const { token } = await tenantWith(200, { valueBytes: 100_000 })
  await restart()
  const sizeBytes = (): number => node.state.figures()?.tablesSizeBytes ?? Number.NaN
  await node.services.tenants.delete(token)
  node.services.purgeDriver.start()
  await passTimeUntil('it is purged', 100, () => node.state.reader.listTenants(0, 1).length === 0)
  if (restarts) await restart()
  else expect(node.state.deletedBytes).toBeGreaterThan(16 * MIB)
  expect(sizeBytes()).toBeGreaterThan(16 * MIB)

  const reserve = { room: 'ample' } as DiskReserve
  const reclaiming = reclaimSpace({ clock: node.clock, log: silentLog, reserve, state: node.state })
  await passTimeUntil('the space is free', 1_000, () => sizeBytes() < MIB).finally(() => reclaiming.cancel())
})

test('the node can do other work after each expired key, because reading it may have waited for the disk', async () => {
  const { tenantId } = await tenantWith(100, { ttlMs: 5_000 })
  let offerCount = 0
  await restart(() => void (offerCount += 1))
  node.services.purgeDriver.start()
  await untilExpired(tenantId)
  expect(offerCount).toBeGreaterThanOrEqual(100)
})

/** V8 keeps each string that becomes the key of a Map until the next full garbage collection, which is rare with a large heap. */
async function keptStringCount(work: () => Promise<unknown>): Promise<number> {
  const strings = new Set<string>()
  const restore = replaceMethod(
    Map.prototype,
    'set',
    (set) =>
      function (this: Map<unknown, unknown>, key: unknown, value: unknown) {
        if (typeof key === 'string') strings.add(key)
        return set.call(this, key, value)
      },
  )
  await work().finally(restore)
  return strings.size
}

test.each([0, 1])(
  'keys that expire together leave no strings in the heap if a lookup takes %d ms',
  async (lookupMs) => {
    const { tenantId } = await tenantWith(2_000, { ttlMs: 5_000 })
    await restart(pauseWhenLong, lookupMs)
    node.services.purgeDriver.start()
    expect(await keptStringCount(() => untilExpired(tenantId))).toBeLessThan(100)
    expect(node.state.reader.coldReads!.fetchedCount > 1_000).toBe(lookupMs > 0)
  },
)

test('removed keys leave no strings in the heap if the next ones are read while LevelDB is still writing', async () => {
  const store = await LevelStore.open(path.join(directory, 'other'))
  const removals = Array.from({ length: 500 }, (_, at) => ({ type: 'del', key: Buffer.from(`k${at}`) }) as const)
  const count = await keptStringCount(async () => {
    const written = store.batch(removals, { sync: false })
    // The batch begins after a few promises, and cannot end in this turn of the event loop.
    for (let at = 0; at < 50; at += 1) await Promise.resolve(store.get(Buffer.from(`next${at}`)))
    await written
  })
  await store.close()
  expect(count).toBeLessThan(100)
})
