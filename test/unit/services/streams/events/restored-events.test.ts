// After a restore from a backup, subscribers learn that events may be lost, and event IDs are never reused.
import { PAGES_PER_TENANT_MAX } from '../../../../../src/contract/limits.ts'
import { STREAM_ENDS } from '../../../../../src/contract/stream-ends.ts'
import type { StreamEnd } from '../../../../../src/contract/stream-ends.ts'
import { restoredMeta } from '../../../../../src/recovery/restore-node.ts'
import type { Caller } from '../../../../../src/services/requests/caller.ts'
import { encodeCommand } from '../../../../../src/state/commands/command-codec.ts'
import { StateMachine } from '../../../../../src/state/state-machine.ts'
import { ReplaceableMemoryStore } from '../../../../support/memory/replaceable-memory-store.ts'
import { ROOT_CALLER } from '../../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../../support/nodes/service-node.ts'

const AT_MS = Date.UTC(2026, 0, 1)
const MEMBER = { identity: { memberId: 'node0/1' }, raftAddress: 'node0:7000' } as Parameters<typeof restoredMeta>[0]

const publish = (node: ServiceNode, name: string, caller = ROOT_CALLER): Promise<number> =>
  node.services.events.publish(caller, { topic: 't', data: Buffer.from(JSON.stringify(name)) })

type Frame = {
  readonly data?: string
  readonly id?: number
  readonly missed_after?: number
  readonly missed_through?: number
}

/** What a subscriber receives when it resumes after `since`. */
async function receive(node: ServiceNode, since: number | null, caller = ROOT_CALLER): Promise<Frame[]> {
  const frames: Frame[] = []
  const admission = await node.services.events.admit(caller, { topics: ['t'], since })
  const subscriber = admission.attach({
    send: (frame, onSent) => {
      frames.push(JSON.parse(frame.json.toString()) as Frame)
      onSent()
    },
    close: () => {},
  })
  node.clock.advance(1_000)
  expect(subscriber).toBeDefined()
  return frames
}

async function backup(node: ServiceNode): Promise<Uint8Array[]> {
  const snapshot = await node.state.openSnapshot()
  const chunks: Uint8Array[] = []
  for await (const chunk of snapshot.chunks(1_024)) chunks.push(chunk)
  await snapshot.close()
  return chunks
}

async function restore(chunks: readonly Uint8Array[], nowMs: number): Promise<ServiceNode> {
  const state = await StateMachine.open(new ReplaceableMemoryStore())
  const frames = (async function* (): AsyncGenerator<Uint8Array> {
    for (const chunk of chunks) yield await Promise.resolve(chunk)
  })()
  const incoming = await state.beginInstall()
  await incoming.receive(frames)
  // The replicator in these tests never leaves term 1.
  const covered = { index: indexOf(chunks), term: 0 }
  await incoming.commitRestored(restoredMeta(MEMBER, covered, nowMs), nowMs, Buffer.from('{}'))
  return serviceNode({ state })
}

/** From the header of the stream. */
function indexOf(chunks: readonly Uint8Array[]): number {
  const bytes = Buffer.concat(chunks)
  return bytes.readUIntBE(bytes.indexOf('INSISNAP') + 9, 6)
}

const summary = (frames: readonly Frame[]): string[] => frames.map(({ data }) => data ?? 'gap')

test('a subscriber that resumes from before a restore is notified of the gap', async () => {
  const former = await serviceNode()
  const first = await publish(former, 'first')
  const last = await publish(former, 'last in the backup')
  const chunks = await backup(former)
  const lost = await publish(former, 'lost')
  const node = await restore(chunks, AT_MS)
  const next = await publish(node, 'next')

  expect(summary(await receive(node, 0))).toEqual(['first', 'last in the backup', 'gap', 'next'])
  expect(summary(await receive(node, first))).toEqual(['last in the backup', 'gap', 'next'])
  const [gap] = await receive(node, last)
  expect(gap).toMatchObject({ missed_after: last })
  expect(gap?.missed_through).toBeLessThan(next)
  // An ID that only existed in the original cluster is a valid position and not an error.
  const frames = await receive(node, lost)
  expect(summary(frames)).toEqual(['gap', 'next'])
  expect(frames[0]).toMatchObject({ missed_after: lost })
  expect(summary(await receive(node, next))).toEqual([])
})

test('the gap is reported even if nothing has been published since the restore, and only once', async () => {
  const former = await serviceNode()
  const last = await publish(former, 'last in the backup')
  const node = await restore(await backup(former), AT_MS)
  const [gap, ...rest] = await receive(node, last)
  expect([summary([gap ?? {}]), rest]).toEqual([['gap'], []])
  expect(await receive(node, gap?.missed_through ?? 0)).toEqual([])
  // A new subscriber has not missed anything.
  const admission = await node.services.events.admit(ROOT_CALLER, { topics: ['t'], since: null })
  admission.cancel()
  expect(await receive(node, admission.beginsAfter)).toEqual([])
})

test('event IDs and revisions are never reused, even if the same backup is restored twice', async () => {
  const former = await serviceNode()
  await publish(former, 'in the backup')
  const chunks = await backup(former)
  const seen = [await publish(former, 'lost')]
  for (const nowMs of [AT_MS, AT_MS + 1_000]) {
    const node = await restore(chunks, nowMs)
    for (let count = 0; count < 3; count += 1) seen.push(await publish(node, 'new'))
    expect(node.state.appliedIndex).toBeGreaterThan(nowMs)
  }
  expect(seen).toEqual([...new Set(seen)].toSorted((one, other) => one - other))
  // A second restore, from a backup of the restored cluster, reports both losses.
  const again = await restore(chunks, AT_MS)
  await publish(again, 'between')
  const twice = await restore(await backup(again), AT_MS + 5_000)
  await publish(twice, 'after')
  expect(summary(await receive(twice, 0))).toEqual(['in the backup', 'gap', 'between', 'gap', 'after'])
})

test('a subscriber that resumes while its tenant is being replaced is told so', async () => {
  const node = await serviceNode()
  const tenant = await createTenant(node)
  const published = await publish(node, 'before', tenant)
  const admission = await node.services.events.admit(tenant, { topics: ['t'], since: published })
  await replaceData(node, tenant)
  const ends: StreamEnd[] = []
  expect(admission.attach({ send: () => {}, close: (end) => ends.push(end) })).toBeUndefined()
  expect(ends).toEqual([STREAM_ENDS.restored])
  await expect(receive(node, published, tenant)).rejects.toMatchObject({ code: 'ENTITY_RESTORED' })
})

test('a list of files that waits for its turn while its tenant is being replaced is told so', async () => {
  const node = await serviceNode()
  const tenant = await createTenant(node)
  const { reader } = node.state
  const listKeys = reader.listKeys.bind(reader)
  const replaced = Promise.withResolvers<void>()
  reader.listKeys = async (options, nowMs) => {
    await replaced.promise
    return listKeys(options, nowMs)
  }
  const request = { prefix: Buffer.alloc(0), after: null, offset: 0, limit: 1 }
  const lists = Array.from({ length: PAGES_PER_TENANT_MAX + 1 }, () =>
    node.services.blobs.list(tenant, request, 'linearizable'),
  )
  await replaceData(node, tenant)
  replaced.resolve()
  const results = await Promise.allSettled(lists)
  expect(results.at(-1)).toMatchObject({ status: 'rejected', reason: { code: 'ENTITY_RESTORED' } })
})

test('a tenant created after a restore is not notified of a gap', async () => {
  const former = await serviceNode()
  await publish(former, 'old')
  const node = await restore(await backup(former), AT_MS)
  const tenant = await createTenant(node)
  await publish(node, 'new', tenant)
  expect(summary(await receive(node, 0, tenant))).toEqual(['new'])
})

async function createTenant(node: ServiceNode): Promise<Caller> {
  await node.services.tenants.create('tenant')
  const [tenant] = node.state.reader.listTenants(0, 1)
  const { tenantId, keyUuid, scopeUuid: scope } = tenant!
  return { ...ROOT_CALLER, kind: 'entity', tenantId, keyUuid, presentedKeyUuid: keyUuid, scope }
}

/** Replaces the data of a tenant with that of an empty one, like a restore from a backup. */
async function replaceData({ replicator, state }: ServiceNode, { tenantId: replacedId }: Caller): Promise<void> {
  const timeMs = 1
  const data = { keyUuid: 'data', scopeUuid: 'data', name: 'data', tokenDigest: Buffer.alloc(32) }
  await replicator.propose(encodeCommand({ type: 'restore.begin', timeMs, ...data }))
  const { tenantId } = state.reader.listTenants(0, 2).find(({ status }) => status === 'restoring')!
  await replicator.propose(
    encodeCommand({ type: 'restore.end', timeMs, tenantId, ending: { type: 'replace', replacedId } }),
  )
}
