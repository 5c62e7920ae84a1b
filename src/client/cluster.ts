// Inspects, changes and backs up the cluster. Every call requires the root key.
import { CLUSTER } from '../contract/cluster-routes.ts'
import { COMPACTION_PROGRESS } from '../contract/cluster-view.ts'
import type { ClusterMember, ClusterStatus, StepOutcome, StepPlan } from '../contract/cluster-view.ts'
import type { ErrorCode } from '../contract/errors.ts'
import { BINARY_CONTENT_TYPE } from '../contract/route.ts'
import type { InputOf, OutputOf } from '../contract/route.ts'
import { BACKUP_HEAD_BYTES, BACKUP_TENANTS, TENANT_RESTORE } from '../contract/tenant-routes.ts'
import type { BackupTenants, RestoredTenant } from '../contract/tenant-routes.ts'
import { ClientError, requireArgument } from './errors.ts'
import { BLOB_TIMEOUT_MS_DEFAULT, TIMEOUT_MS_DEFAULT, checked } from './options.ts'
import type { CallOptions, ReadOptions } from './options.ts'
import { blocksOf } from './transport/event-stream.ts'
import { Resource } from './transport/http.ts'
import type { StreamBody } from './transport/transport.ts'

/** How long a restore can take after the node has last read from the backup. Other nodes may still have to copy large files. */
const RESTORE_STALL_MS_MAX = 2 * 60 * 60_000

/** `safe`: the cluster can keep its quorum without the node. */
export type LeaveOutcome = OutputOf<typeof CLUSTER.leave>

interface CompactOptions extends CallOptions {
  /** Forget the archiver until it runs again. The archive can get a gap. */
  readonly ignoreArchive?: boolean | undefined
  readonly onProgress?: ((progress: { readonly nodeId: string; readonly text: string }) => void) | undefined
}

type StepName = StepPlan['action']
/** One change, such as `{ action: 'remove', nodeId: 'node2' }`. `incarnation` is required if the node has more than one. */
export type ClusterStep = {
  [Action in StepName]: { readonly action: Action } & Omit<InputOf<(typeof CLUSTER)[Action]>, 'plan'>
}[StepName]

export class Cluster extends Resource {
  /**
   * Returns the cluster as its leader sees it. A node that is cut off, or unaware that it was removed, reports no leader. The client then
   * also asks the other endpoints. If none of them reports a leader, it returns the first response.
   */
  async status(options: CallOptions = {}): Promise<ClusterStatus> {
    return this.http.ask(CLUSTER.status, {}, options, ({ leader }) => leader !== null)
  }

  async members(options: CallOptions = {}): Promise<readonly ClusterMember[]> {
    return (await this.http.ask(CLUSTER.members, {}, options)).members
  }

  /** Resolves once the change is committed. QUORUM_AT_RISK, CHANGE_PENDING, MEMBER_UNKNOWN, MEMBER_LEADS, MEMBER_NOT_READY … */
  async step(step: ClusterStep, options: CallOptions = {}): Promise<StepOutcome> {
    return this.#step(step, false, options)
  }

  /** Dry run: returns what `step` would do. */
  async plan(step: ClusterStep, options: CallOptions = {}): Promise<StepPlan> {
    return (await this.#step(step, true, options)).plan
  }

  /** Adds the node if necessary, and resolves once it is a voter. JOIN_FAILED. */
  async join(nodeId: string, raftAddress: string, options: CallOptions = {}): Promise<void> {
    await this.http.ask(CLUSTER.join, { followerId: nodeId, followerAddr: raftAddress }, options)
  }

  /**
   * Restores one tenant from a cluster backup. By default, it replaces the data of the tenant that was backed up. With `as`, it becomes a
   * new tenant with this unused name. With `into`, it replaces the data of the tenant with this name or key UUID.
   * BACKUP_UNUSABLE, ENTITY_NOT_FOUND, ENTITY_AMBIGUOUS, ENTITY_EXISTS, RESTORE_UNDER_WAY.
   */
  async restoreEntity(
    entity: string,
    backup: StreamBody,
    options: CallOptions & { readonly as?: string | undefined; readonly into?: string | undefined } = {},
  ): Promise<RestoredTenant> {
    requireArgument(entity !== '', 'entity cannot be empty')
    const { as, into, ...others } = checked(options, 'as', 'into')
    const limit = { timeoutMs: RESTORE_STALL_MS_MAX, extendsTimeout: others.timeoutMs === undefined }
    const sent = { ...limit, ...others, contentType: BINARY_CONTENT_TYPE, content: backup }
    return this.http.ask(TENANT_RESTORE, { entity, as, into }, sent)
  }

  /** Lists the tenants in a backup, and which tenants of this cluster they have become. Sends only its beginning. BACKUP_UNUSABLE. */
  async tenantsInBackup(backup: Pick<StreamBody, 'stream'>, options: CallOptions = {}): Promise<BackupTenants> {
    const chunks: Uint8Array[] = []
    let sizeBytes = 0
    for await (const chunk of backup.stream()) {
      chunks.push(chunk)
      sizeBytes += chunk.length
      if (sizeBytes >= BACKUP_HEAD_BYTES) break
    }
    const content = new Blob(chunks as Uint8Array<ArrayBuffer>[]).slice(0, BACKUP_HEAD_BYTES)
    const sent = { timeoutMs: BLOB_TIMEOUT_MS_DEFAULT, ...checked(options), contentType: BINARY_CONTENT_TYPE, content }
    return this.http.ask(BACKUP_TENANTS, {}, sent)
  }

  /**
   * Prepares the responding node for shutdown: hands over its leadership, and waits up to `waitMs` until the cluster can keep its quorum
   * without the node. `safe` is false if that took too long.
   */
  async leave(waitMs: number, options: CallOptions = {}): Promise<LeaveOutcome> {
    const timeoutMs = checked(options).timeoutMs ?? waitMs + TIMEOUT_MS_DEFAULT
    return this.http.ask(CLUSTER.leave, { timeoutMs: waitMs }, { ...options, timeoutMs })
  }

  /**
   * Streams a backup that contains every write acknowledged before the call. Leaving the loop that reads it ends the backup. Use
   * BackupReader to check that the backup is complete. BACKUP_UNDER_WAY.
   */
  async backup(options: ReadOptions = {}): Promise<AsyncIterable<Uint8Array>> {
    return this.http.open(CLUSTER.backup, {}, options)
  }

  /**
   * Removes deleted and overwritten data from the files of all nodes. Resolves with the files that each has left alone. Aborting it is safe.
   * MEMBER_NOT_READY, DISK_FULL.
   */
  async compact(options: CompactOptions = {}): Promise<{ nodeId: string; left: readonly string[] }[]> {
    const { ignoreArchive, onProgress, ...others } = checked(options, 'ignoreArchive', 'onProgress')
    const nodes = new Map<string, readonly string[]>()
    for await (const message of blocksOf(await this.http.open(CLUSTER.compact, { ignoreArchive }, others))) {
      const progress = COMPACTION_PROGRESS.fromWire(JSON.parse(message.slice('data:'.length)))
      const { errorType, left = [], nodeId = '', state, text } = progress
      if (state === 'done') return Array.from(nodes, ([id, files]) => ({ nodeId: id, left: files }))
      if (state === 'failed') throw new ClientError(errorType as ErrorCode, text)
      if (state === 'node_done') nodes.set(nodeId, left)
      onProgress?.({ nodeId, text })
    }
    throw new ClientError('CONNECTION_LOST', 'The connection ended before all nodes were compacted')
  }

  #step({ action, ...step }: ClusterStep, plan: boolean, options: CallOptions): Promise<StepOutcome> {
    return this.http.ask(CLUSTER[action], { ...step, plan } as InputOf<(typeof CLUSTER)[StepName]>, options)
  }
}
