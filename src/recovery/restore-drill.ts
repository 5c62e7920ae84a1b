// Tests a backup, or a whole location, by restoring it to a temporary directory and reading all data.
import { mkdtemp, rm } from 'node:fs/promises'
import path from 'node:path'
import { ArchiveError } from '../archive/archive.ts'
import { indexOfBackup } from '../archive/catalog/survey.ts'
import type { IncomingBackup } from '../archive/formats/incoming-backup.ts'
import { openDirectory } from '../archive/location.ts'
import { surveyPlace } from '../archive/restoring/bootstrap.ts'
import { NO_EVIDENCE, decideStart } from '../archive/restoring/start-decision.ts'
import { delay, systemClock } from '../base/clock.ts'
import { ROOT_TENANT_ID } from '../state/commands/commands.ts'
import type { TenantId } from '../state/commands/commands.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { StateReader } from '../state/state-reader.ts'
import { openState } from './node-files.ts'
import { LOOKS_MAX, LOOK_PAUSE_MS, openPlan } from './replay-plan.ts'
import { lossIn, restorePlan } from './restore-from-log.ts'
import { restoreNode } from './restore-node.ts'
import type { RestoreOptions, RestoredFiles, RestoredNode } from './restore-node.ts'

/** The content of a restored cluster. */
export interface RestoredContent extends RestoredFiles {
  /** Excludes root. */
  readonly entities: number
  readonly values: number
  readonly cacheEntries: number
  readonly events: number
}

const READ_CHUNK_BYTES = 2 ** 20
const TENANTS_A_PAGE = 1_000
const EVENTS_A_PAGE = 1_000

/**
 * Restores `backup` below `directory`, reads all records from disk, and compares them with the content sum that the cluster computed when
 * writing them. Deletes the temporary files afterward, even if `signal` aborts. Rejects with an InsiError if the backup cannot be
 * restored.
 */
export const drillRestore = (
  backup: IncomingBackup,
  directory: string,
  signal: AbortSignal,
  onProgress?: RestoreOptions['onProgress'],
): Promise<RestoredContent> =>
  drill((node) => restoreNode(node, backup, { onProgress }), { directory, onProgress, signal })

export interface Drill extends Scratch {
  readonly location: string
  readonly owner: string | null
  readonly restoreCluster: string | null
  /** The name of a backup that was just tested. */
  readonly verified: string
}

export interface Scratch extends Pick<RestoreOptions, 'onProgress'> {
  readonly directory: string
  readonly signal: AbortSignal
}

/**
 * Decides and restores as a node with `backup.restore: latest` would after a loss, but claims nothing. Resolves with the time that it has
 * reached. Rejects with the reason why the node would wait.
 */
export async function drillLatest({
  directory,
  location,
  onProgress,
  signal,
  verified,
  ...settings
}: Drill): Promise<number> {
  const archive = await openDirectory(location)
  for (let lookCount = 1; ; lookCount++) {
    const decision = decideStart({
      ...settings,
      restore: 'latest',
      own: await surveyPlace(archive, location, indexOfBackup),
      source: null,
      hasSource: true,
      objection: null,
      evidence: NO_EVIDENCE,
      silentMs: () => Infinity,
      staged: null,
    })
    if (decision.type === 'wait' || decision.type === 'empty') {
      if (lookCount === LOOKS_MAX) throw new ArchiveError(decision.reason)
      await delay(systemClock, LOOK_PAUSE_MS, signal)
      continue
    }
    const { plan } = decision
    if ('name' in plan && plan.name === verified) return plan.reachedMs
    const content = await drill((node) => restorePlan(node, openPlan(archive, plan), { onProgress, signal }), {
      directory,
      onProgress,
      signal,
    })
    const loss = lossIn(content)
    // A large file may still be on its way.
    const isCopying = 'segments' in plan && plan.segments.at(-1)?.kind === 'early'
    if (loss !== null && !isCopying) throw new ArchiveError(loss)
    return plan.reachedMs
  }
}

async function drill(
  restore: (node: RestoredNode) => Promise<RestoredFiles>,
  { directory, onProgress, signal }: Scratch,
): Promise<RestoredContent> {
  const scratch = await mkdtemp(path.join(directory, 'insi-restore-drill-'))
  try {
    // The address is never used.
    const restored = await restore({ nodeId: 'drill', directory: scratch, raftAddress: '127.0.0.1:1' })
    const state = await openState(scratch, { onProgress })
    try {
      await readAll(state, signal, onProgress)
      return { ...(await countContent(state.reader)), ...restored }
    } finally {
      await state.close()
    }
  } finally {
    await rm(scratch, { recursive: true, force: true })
  }
}

async function readAll(state: StateMachine, signal: AbortSignal, onProgress: Scratch['onProgress']): Promise<void> {
  const snapshot = await state.openSnapshot()
  try {
    let sizeBytes = 0
    for await (const { length } of snapshot.chunks(READ_CHUNK_BYTES)) {
      signal.throwIfAborted()
      sizeBytes += length
      onProgress?.(`${Math.floor(sizeBytes / 2 ** 20)} MiB of data read back from the disk`)
    }
  } finally {
    await snapshot.close()
  }
}

async function countContent(reader: StateReader): Promise<Omit<RestoredContent, keyof RestoredFiles>> {
  const ids = tenantIds(reader)
  const total = { entities: ids.length - 1, values: 0, cacheEntries: 0, events: 0 }
  const everything = Buffer.alloc(0)
  for (const id of ids) {
    total.values += await reader.count('value', id, everything, reader.timeMs)
    total.cacheEntries += await reader.count('cache', id, everything, reader.timeMs)
    total.events += eventCount(reader, id)
  }
  return total
}

function tenantIds(reader: StateReader): TenantId[] {
  const ids = [ROOT_TENANT_ID]
  for (;;) {
    const page = reader.listTenants(ids.length - 1, TENANTS_A_PAGE)
    if (page.length === 0) return ids
    ids.push(...page.map(({ tenantId }) => tenantId))
  }
}

function eventCount(reader: StateReader, tenantId: TenantId): number {
  let count = 0
  for (let after = 0; ;) {
    const page = reader.events(tenantId, after, EVENTS_A_PAGE)
    const last = page.at(-1)
    if (last === undefined) return count
    count += page.length
    after = last.eventId
  }
}
