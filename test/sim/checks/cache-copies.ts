// Checks the copies of the cache in memory: it is only lost when docs/architecture/cache.md allows that, and all copies end up the same.
import type { StateMachine } from '../../../src/state/state-machine.ts'
import { DATA_KEY_OFFSET, PREFIXES, prefixRange, tenantIdOfKey } from '../../../src/storage/keyspace.ts'
import { entriesOf } from '../../../src/storage/ordered-store.ts'
import type { StoreEntry } from '../../../src/storage/ordered-store.ts'
import { decodeRecord } from '../../../src/storage/record.ts'
import { firstDifference, withWholeStrings } from '../model/state-lines.ts'
import type { SimNode } from '../world/sim-node.ts'

/** Call this when `leader` continues with an empty cache. No fault lasts as long as it has to wait for a copy otherwise. */
export function findNeedlessLoss(leader: SimNode, nodes: readonly SimNode[]): string | null {
  const inSyncIds = leader.cache?.storedCache.inSyncIds ?? []
  const holder = nodes.find(({ services }) => inSyncIds.includes(services?.cacheGroup.copy?.runId ?? -1))
  const copyCount = nodes.filter(({ services }) => services?.cacheGroup.copy).length
  // A former leader that does not know about its successor yet changes nothing.
  const isReplaced = nodes.some(({ replica }) => (replica?.term ?? 0) > (leader.replica?.term ?? 0))
  if (holder === undefined || isReplaced || 2 * copyCount <= nodes.length) return null
  return `${leader.nodeId} gives up the cache, although ${holder.nodeId} has all of it`
}

/** The first two invariants of docs/architecture/cache.md. Clients have seen `shownRevision`. */
export function findBrokenInvariant(
  nodes: readonly SimNode[],
  lastIndex: number,
  shownRevision: number,
): string | null {
  const newest = nodes.find(({ cache, state }) => cache !== null && state?.appliedIndex === lastIndex)
  const inSyncIds = newest?.cache?.storedCache.inSyncIds ?? null
  for (const { nodeId, services } of nodes) {
    const copy = services?.cacheGroup.copy ?? null
    if (copy === null || inSyncIds === null) continue
    if (inSyncIds.includes(copy.runId)) {
      if (copy.index < shownRevision) return `a write is lost in the in-sync copy of ${nodeId}`
    } else if (services?.cacheGroup.isCurrent(0, []) === true) return `${nodeId} has a lease outside the in-sync set`
  }
  return null
}

/** Whether all nodes have a copy with the same changes, and no mixed write is unfinished. */
export function areCopiesSettled(nodes: readonly SimNode[]): boolean {
  const index = nodes[0]?.cache?.machine.appliedIndex
  return nodes.every(({ cache }) => cache?.machine.appliedIndex === index && cache?.machine.holds.size === 0)
}

/** Call this when the copies are settled. Returns the first error, or null. */
export async function findCopyMismatch(nodes: readonly SimNode[]): Promise<string | null> {
  let first: readonly string[] | undefined
  for (const { cache, nodeId } of nodes) {
    const lines = cache === null ? [] : await linesOf(cache.machine)
    const difference = lines.find((line) => line.startsWith('usage')) ?? firstDifference(lines, (first ??= lines))
    if (difference !== null) return `the cache of ${nodeId}: ${difference}`
  }
  return null
}

async function linesOf({ loaded, reader }: StateMachine): Promise<string[]> {
  const lines: string[] = []
  const sizes = new Map(loaded.tables.usage.tenantIds().map((tenantId) => [tenantId, 0]))
  const entries: StoreEntry[] = []
  for await (const entry of entriesOf(loaded.store, prefixRange(PREFIXES.cache))) entries.push(entry)
  for (const { key, value } of withWholeStrings(entries)) {
    const [tenantId, { payload }] = [tenantIdOfKey(key), decodeRecord(key, value)]
    sizes.set(tenantId, (sizes.get(tenantId) ?? 0) + key.length - DATA_KEY_OFFSET + payload.length)
    lines.push(`${key.toString('hex')} = ${value.toString('base64')}`)
  }
  for (const [tenantId, sizeBytes] of sizes) {
    const { memoryBytes } = reader.usage(tenantId)
    if (memoryBytes !== sizeBytes) lines.push(`usage of ${tenantId} is ${memoryBytes} and not ${sizeBytes}`)
  }
  return lines
}
