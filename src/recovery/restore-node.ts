// Restores a backup to the empty data directory of a stopped node.
import { readdir, rm } from 'node:fs/promises'
import path from 'node:path'
import { RESTORE_ACTION, detailsOf, originOf } from '../archive/catalog/origins.ts'
import type { Intent, Origin } from '../archive/catalog/origins.ts'
import type { IncomingBackup } from '../archive/formats/incoming-backup.ts'
import { formatAddress } from '../base/address.ts'
import { must } from '../base/assert.ts'
import { systemClock } from '../base/clock.ts'
import { InsiError } from '../base/errors.ts'
import { systemRandom } from '../base/random.ts'
import type { Config } from '../config/config.ts'
import { decodeContentHead, firstIndexAfter } from '../contract/backup-stream.ts'
import type { BackupManifest, ContentHead } from '../contract/backup-stream.ts'
import type { TenantReport } from '../contract/cluster-view.ts'
import { FRAME_TYPES } from '../contract/frames.ts'
import type { LogIndex, SnapshotMeta, Term } from '../raft/types.ts'
import { COPY_NOTE_PATH } from '../replication/identity/copy-note.ts'
import {
  IDENTITY_PATH,
  NodeIdentity,
  QUARANTINE_PATH,
  beginRestore,
  endRestore,
  isRestoreUnfinished,
} from '../replication/identity/identity.ts'
import { PEER_MEMORY_PATH } from '../replication/identity/peer-memory.ts'
import { REPAIR_PATH } from '../replication/identity/repair-record.ts'
import { allBlobs, contentNameOf } from '../services/files/blob-storage.ts'
import { ContentWriter } from '../services/files/content-writer.ts'
import { encodeAuditNote } from '../services/requests/audit-note.ts'
import { assertReadable } from '../state/snapshots/backup-records.ts'
import type { StateReader } from '../state/state-reader.ts'
import { BLOB_DIRECTORIES, BlobFiles } from '../storage/blob-files.ts'
import type { NodeDisk } from '../storage/node-disk.ts'
import { SET_ASIDE_DIRECTORY } from '../storage/set-aside.ts'
import { MARKED_LOG } from './legacy/outdated-log.ts'
import { LOG_DIRECTORY, openLog, openState, STATE_DIRECTORY, whileLocked } from './node-files.ts'
import { revokeTenants } from './revoke-tenants.ts'
import type { LaterKeys } from './revoke-tenants.ts'

/** The files and directories that contain a node's cluster data. Others, such as its certificate, can remain. */
const NODE_DATA: readonly string[] = [
  IDENTITY_PATH,
  `${IDENTITY_PATH}.tmp`,
  QUARANTINE_PATH,
  PEER_MEMORY_PATH,
  COPY_NOTE_PATH,
  REPAIR_PATH,
  SET_ASIDE_DIRECTORY,
  LOG_DIRECTORY,
  MARKED_LOG,
  STATE_DIRECTORY,
  ...BLOB_DIRECTORIES,
]

export interface RestoredFiles {
  readonly fileCount: number
  /** Keys of files that no node could read when the backup was made. */
  readonly lostFiles: readonly string[]
  /** How many of them were uploaded after the base of an archived log. */
  readonly unarchivedFileCount?: number
}

export interface Restored extends RestoredFiles {
  readonly clusterId: string
  readonly memberId: string
  /** The last index of the restored state in the new cluster. */
  readonly index: number
  /** Where the data is from. */
  readonly manifest: BackupManifest
  /** The filled tenants that the restored state lacks. */
  readonly unknownTenants: readonly string[]
  readonly origin: Origin
}

export interface RestoreOptions {
  /** For the audit log. */
  readonly intent?: Intent | undefined
  /** Whatever the directory contains is from an earlier attempt. */
  readonly isReplaceable?: boolean
  /** The tenants to revoke, and those that the data should have. */
  readonly tenants?: TenantReport | undefined
  readonly laterKeys?: LaterKeys
  readonly onProgress?: ((text: string) => void) | undefined
  readonly signal?: AbortSignal
}

/** The node that will be the only member of the new cluster. */
export interface RestoredNode {
  readonly nodeId: string
  /** Its data directory. */
  readonly directory: string
  /** The address at which other nodes can reach it, as host:port. */
  readonly raftAddress: string
}

/** Throws an AssertionError if the node is not configured. */
export function restoredNode(config: Config, nodeId: string): RestoredNode {
  const node = must(config.nodes[nodeId], `node ${nodeId} is configured`)
  return { nodeId, directory: path.join(config.insiHome, nodeId), raftAddress: formatAddress(node.raftAdvertise) }
}

/**
 * Creates the data directory of a new cluster with the state from `backup` and the node as its only member. Rejects with an InsiError if
 * the node is running or already has data, or if the backup is incomplete. Can be repeated if it was interrupted. Until it has succeeded,
 * no node can start with the directory.
 */
export async function restoreNode(
  node: RestoredNode,
  backup: IncomingBackup,
  options: RestoreOptions = {},
): Promise<Restored> {
  const { nodeId, directory } = node
  const { manifest } = backup
  assertReadable(manifest)
  return whileLocked(directory, `the restore of ${nodeId}`, async (disk) => {
    await clearDirectory(disk, directory, options)
    return beginCluster(disk, node, options, async (skip) => {
      const state = await openState(directory)
      try {
        const files = await BlobFiles.open(directory)
        const incoming = await state.beginInstall()
        await incoming.receive(restoreBlobs(backup, files, options))
        const nowMs = systemClock.nowMs()
        const { meta, note } = skip(manifest, nowMs)
        await incoming.commitRestored(meta, nowMs, note)
        return { ...(await countFiles(state.reader, files)), manifest, meta }
      } finally {
        await state.close()
      }
    })
  })
}

/** Deletes the remains of an interrupted restore, but nothing else. */
export async function clearDirectory(
  disk: NodeDisk,
  directory: string,
  { isReplaceable }: RestoreOptions,
): Promise<void> {
  const present = new Set(await readdir(directory))
  const data = NODE_DATA.filter((name) => present.has(name))
  if (data.length > 0 && !isReplaceable && !(await isRestoreUnfinished(disk))) {
    throw new InsiError(
      'RESTORE_REFUSED',
      `${directory} is not empty. It contains a node's data: ${data.join(', ')}. A backup can only be restored to an empty data ` +
        'directory. Move the old one away, and keep it until the new cluster works',
    )
  }
  await beginRestore(disk)
  for (const name of data) await rm(path.join(directory, name), { recursive: true, force: true })
}

/** Where the data of another cluster continues in the new one, and the audit record of that. */
type Skip = (
  from: BackupManifest,
  nowMs: number,
  lacksFiles?: boolean,
) => { readonly meta: SnapshotMeta; readonly note: Buffer }

/** Makes the node the only member of a new cluster, whose log continues after the state that `fill` writes. */
export async function beginCluster(
  disk: NodeDisk,
  node: RestoredNode,
  { intent, laterKeys, tenants }: RestoreOptions,
  fill: (skip: Skip) => Promise<RestoredFiles & { readonly manifest: BackupManifest; readonly meta: SnapshotMeta }>,
): Promise<Restored> {
  const { nodeId, raftAddress } = node
  const identity = await NodeIdentity.open({ disk, nodeId, random: systemRandom, isRestoring: true })
  const { meta, ...found } = await fill((from, nowMs, lacksFiles) => ({
    meta: restoredMeta(
      { identity, raftAddress },
      { ...from, index: Math.max(from.index, intent?.usedThrough ?? 0) },
      nowMs,
    ),
    note: noteOf(node, from, intent && lacksFiles ? { ...intent, mayLackWrites: true } : intent),
  }))
  const { index, unknownTenants } =
    (tenants ?? laterKeys) ? await revokeTenants(node, tenants, laterKeys) : { ...meta, unknownTenants: [] }
  const clusterId = systemRandom.uuid()
  const log = await openLog(disk, { create: true })
  try {
    log.resetTo({ ...meta, index })
    await log.flush({ term: meta.term, votedFor: null })
    await identity.update()
    await identity.setClusterId(clusterId)
  } finally {
    await log.close()
  }
  await endRestore(disk)
  const origin = originOf(found.manifest, intent, systemClock.nowMs(), meta.index)
  return { ...found, clusterId, memberId: identity.memberId, index, origin, unknownTenants }
}

/** Index, term and membership of the restored state in the new cluster. */
export function restoredMeta(
  { identity, raftAddress }: { readonly identity: NodeIdentity; readonly raftAddress: string },
  backup: { readonly index: LogIndex; readonly term: Term },
  nowMs: number,
): SnapshotMeta {
  return {
    index: firstIndexAfter(backup.index, nowMs),
    term: backup.term + 1,
    membership: { members: [{ id: identity.memberId, role: 'voter', raftAddress }] },
  }
}

/** Writes all content to `files`, and returns the other frames. Leaves out content that was already damaged when the backup was made. */
export async function* restoreBlobs(
  backup: Pick<IncomingBackup, 'frames' | 'sizeBytes'>,
  files: BlobFiles,
  { onProgress, signal }: RestoreOptions = {},
): AsyncGenerator<Buffer> {
  let writer: ContentWriter | undefined
  let head: ContentHead | undefined
  const finish = async (): Promise<void> => {
    const sha256 = await writer?.finish()
    // The frames have their own checksums, so the damage is older than the backup.
    if (head !== undefined && sha256?.equals(head.sha256) === false) await files.remove(contentNameOf(head.contentId))
    writer = undefined
  }
  try {
    for await (const { bytes, payload, typeCode } of backup.frames()) {
      signal?.throwIfAborted()
      onProgress?.(`${Math.floor(backup.sizeBytes / 2 ** 20)} MiB of data read`)
      if (typeCode === FRAME_TYPES.piece) {
        await writer?.add(payload)
        continue
      }
      await finish()
      if (typeCode === FRAME_TYPES.content) {
        head = decodeContentHead(payload)
        writer = new ContentWriter(await files.create(contentNameOf(head.contentId)))
      } else yield bytes
    }
  } finally {
    // The backup is damaged.
    await writer?.discard()
  }
}

/** Counts the restored blobs, and finds those whose content was not in the backup. */
export async function countFiles(reader: StateReader, files: BlobFiles): Promise<RestoredFiles> {
  const lostFiles: string[] = []
  let fileCount = 0
  for await (const { blob } of allBlobs(reader)) {
    fileCount += 1
    const content = await files.open(contentNameOf(blob.contentId))
    if (content === undefined) lostFiles.push(String(blob.key))
    else await content.close()
  }
  return { fileCount, lostFiles }
}

function noteOf({ nodeId }: RestoredNode, manifest: BackupManifest, intent?: Intent): Buffer {
  const change = {
    action: RESTORE_ACTION,
    entity: null,
    target: manifest.clusterId,
    details: detailsOf(manifest, intent),
  }
  return encodeAuditNote({ ...change, by: null, address: null, requestId: null, nodeId })
}
