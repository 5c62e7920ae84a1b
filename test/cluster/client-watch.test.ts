// The client's watch on three real processes: its node is killed, and it continues on another one.
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import type { WatchFrame } from '../../src/client/watch.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

const KEY_PREFIX = 'k'

let cluster: ProcessCluster
let client: InsiClient

beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
})
afterAll(async () => {
  client?.close()
  await cluster.destroy()
})

/** Sets one key after the other through `nodeId` until it is stopped; returns the revisions of the acknowledged ones. */
function writeThrough(nodeId: string): { readonly revisions: number[]; stop(): Promise<void> } {
  const revisions: number[] = []
  const state = { isWriting: true }
  const writing = (async () => {
    for (let n = 0; state.isWriting; n += 1) {
      const answer = await cluster.set(nodeId, `${KEY_PREFIX}${n}`, String(n))
      if (answer.status === 200) revisions.push(Number(answer.headers['x-insi-revision']))
    }
  })()
  const stop = async (): Promise<void> => {
    state.isWriting = false
    await writing
  }
  return { revisions, stop }
}

function isTold(frames: readonly WatchFrame[], revision: number): boolean {
  return frames.some(({ revision: seen, gap }) =>
    gap === undefined ? seen === revision : revision > gap.missedAfter && revision <= gap.missedThrough,
  )
}

test('a watch whose node is killed continues on another one: it sees every write or reports a gap that contains it', async () => {
  const leader = await cluster.leader()
  const [victim = '', ...others] = cluster.nodeIds.filter((nodeId) => nodeId !== leader)
  const urls = [victim, ...others, leader].map((nodeId) => cluster.publicUrl(nodeId))
  client = connect(urls, cluster.rootKey, { retry: { backoffMinMs: 20, backoffMaxMs: 100 } })
  const watch = await client.values.watch(KEY_PREFIX)
  const frames: WatchFrame[] = []
  const reading = (async () => {
    for await (const frame of watch) frames.push(frame)
  })()
  const writer = writeThrough(leader)
  await eventually('changes flow', () => (frames.length > 20 ? true : undefined))
  await cluster.kill(victim)
  const seenBefore = frames.length
  await eventually('changes flow again', () => (frames.length > seenBefore + 20 ? true : undefined))
  await writer.stop()
  await eventually('the last one arrives', () => (watch.revision >= (writer.revisions.at(-1) ?? 0) ? true : undefined))
  watch.close()
  await reading
  expect(writer.revisions.filter((revision) => !isTold(frames, revision))).toEqual([])
  const order = frames.map(({ revision }) => revision)
  expect(order).toEqual([...new Set(order)].sort((a, b) => a - b))
})
