// Tests a backup by restoring it to a temporary directory and reading all data.
import { mkdtemp, rm } from 'node:fs/promises'
import path from 'node:path'
import type { IncomingBackup } from '../archive/incoming-backup.ts'
import { ROOT_ENTITY_ID } from '../state/commands/commands.ts'
import type { EntityId } from '../state/commands/commands.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { StateReader } from '../state/state-reader.ts'
import { openState } from './node-files.ts'
import { restoreNode } from './restore-node.ts'
import type { RestoredFiles } from './restore-node.ts'

/** The content of a restored cluster. */
export interface RestoredContent extends RestoredFiles {
  /** Excludes root. */
  readonly entities: number
  readonly values: number
  readonly cacheEntries: number
  readonly events: number
}

const READ_CHUNK_BYTES = 2 ** 20
const ENTITIES_A_PAGE = 1_000
const EVENTS_A_PAGE = 1_000

/**
 * Restores `backup` below `directory`, reads all records from disk, and compares them with the content sum that the cluster computed when
 * writing them. Deletes the temporary files afterward, even if `signal` aborts. Rejects with an InsiError if the backup cannot be
 * restored.
 */
export async function drillRestore(
  backup: IncomingBackup,
  directory: string,
  signal: AbortSignal,
): Promise<RestoredContent> {
  const scratch = await mkdtemp(path.join(directory, 'insi-restore-drill-'))
  try {
    // The address is never used.
    const node = { nodeId: 'drill', directory: scratch, raftAddress: '127.0.0.1:1' }
    const { fileCount, lostFiles } = await restoreNode(node, backup)
    const state = await openState(scratch)
    try {
      await readAll(state, signal)
      return { ...(await countContent(state.reader)), fileCount, lostFiles }
    } finally {
      await state.close()
    }
  } finally {
    await rm(scratch, { recursive: true, force: true })
  }
}

async function readAll(state: StateMachine, signal: AbortSignal): Promise<void> {
  const snapshot = await state.openSnapshot()
  try {
    const chunks = snapshot.chunks(READ_CHUNK_BYTES)
    while ((await chunks.next()).done !== true) signal.throwIfAborted()
  } finally {
    await snapshot.close()
  }
}

async function countContent(reader: StateReader): Promise<Omit<RestoredContent, keyof RestoredFiles>> {
  const ids = entityIds(reader)
  const total = { entities: ids.length - 1, values: 0, cacheEntries: 0, events: 0 }
  const everything = Buffer.alloc(0)
  for (const id of ids) {
    total.values += await reader.count('value', id, everything, reader.timeMs)
    total.cacheEntries += await reader.count('cache', id, everything, reader.timeMs)
    total.events += eventCount(reader, id)
  }
  return total
}

function entityIds(reader: StateReader): EntityId[] {
  const ids = [ROOT_ENTITY_ID]
  for (;;) {
    const page = reader.listEntities(ids.length - 1, ENTITIES_A_PAGE)
    if (page.length === 0) return ids
    ids.push(...page.map(({ entityId }) => entityId))
  }
}

function eventCount(reader: StateReader, entityId: EntityId): number {
  let count = 0
  for (let after = 0; ;) {
    const page = reader.events(entityId, after, EVENTS_A_PAGE)
    const last = page.at(-1)
    if (last === undefined) return count
    count += page.length
    after = last.eventId
  }
}
