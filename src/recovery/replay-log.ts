// Applies an archived log to its base, and turns the result into an ordinary backup. See docs/architecture/log-archive.md.
import { mkdtemp, rm } from 'node:fs/promises'
import path from 'node:path'
import { addAbortSignal } from 'node:stream'
import { ArchiveError } from '../archive/archive.ts'
import { decompressed } from '../archive/compression.ts'
import { IncomingBackup } from '../archive/incoming-backup.ts'
import { objectName } from '../archive/log-catalog.ts'
import type { LogObject } from '../archive/log-catalog.ts'
import type { LogPage } from '../archive/log-page.ts'
import { assert, must } from '../base/assert.ts'
import { wholeState } from '../cache/whole-state.ts'
import { encodeContentHead, encodeManifest, encodePiece } from '../contract/backup-stream.ts'
import type { BackupManifest } from '../contract/backup-stream.ts'
import { snapshotCorrupt } from '../contract/frames.ts'
import { BLOB_READ_BYTES } from '../contract/limits.ts'
import { allBlobs, contentNameOf } from '../services/blobs/blob-storage.ts'
import { ContentWriter } from '../services/blobs/content-writer.ts'
import { COMMAND_VERSION, decodeCommand, encodeCommand } from '../state/commands/command-codec.ts'
import { assertReadable } from '../state/snapshots/backup-records.ts'
import type { StreamedSnapshot } from '../state/snapshots/streamed-snapshot.ts'
import type { StateMachine } from '../state/state-machine.ts'
import { BlobFiles } from '../storage/blob-files.ts'
import { ReplaceableMemoryStore } from '../storage/memory-store.ts'
import { openState } from './node-files.ts'
import { namingDamage, readSegment } from './replay-plan.ts'
import type { ReplayPlan } from './replay-plan.ts'
import { restoreBlobs } from './restore-node.ts'

const CHUNK_BYTES = 256 * 1024
const SEGMENTS_AHEAD = 4

/** Calls `use` with the backup, and the keys of files whose content it lacks. Temporary files are below `directory`. */
export async function replayLog<Result>(
  plan: ReplayPlan,
  { directory, signal }: { readonly directory: string; readonly signal: AbortSignal },
  use: (backup: IncomingBackup, facts: { readonly lostFiles: string[]; readonly sizeBytes: number }) => Promise<Result>,
): Promise<Result> {
  let reading: LogObject | undefined
  const read = async (object: LogObject) => {
    reading = object
    return decompressed(addAbortSignal(signal, await plan.folder.read(objectName(object))))
  }
  const scratch = await mkdtemp(path.join(directory, 'insi-replay-'))
  let state: StateMachine | undefined
  let snapshot: StreamedSnapshot | undefined
  try {
    const base = await IncomingBackup.begin(await read(plan.base))
    assertReadable(base.manifest)
    state = await openState(scratch)
    const files = await BlobFiles.open(scratch)
    const incoming = await state.beginInstall()
    await incoming.receive(restoreBlobs(base.frames(), files))
    await incoming.commit({ ...base.manifest, membership: { members: [] } })
    await applyLog(state, plan, signal)
    await finishCommits(state)
    const lostFiles = await fetchFiles(state, files, plan.objects, read)
    reading = undefined
    const noCache = new ReplaceableMemoryStore().current().snapshot()
    snapshot = await state.openSnapshot(await wholeState(state.loaded.store.snapshot(), noCache, new Set()))
    const manifest = {
      ...base.manifest,
      commandVersion: snapshot.hasLargeCommits ? COMMAND_VERSION : base.manifest.commandVersion,
      createdAt: new Date(Number.isFinite(plan.timeMs) ? plan.timeMs : state.timeMs).toISOString(),
      index: snapshot.index,
      term: snapshot.term,
      lostValueCount: state.reader.lostValueCount,
    }
    const backup = await IncomingBackup.begin(backupOf(manifest, snapshot, files, signal))
    return await use(backup, { lostFiles, sizeBytes: state.contentBytes })
  } catch (error) {
    throw reading ? namingDamage(reading, error) : error
  } finally {
    await snapshot?.close()
    await state?.close()
    await rm(scratch, { recursive: true, force: true })
  }
}

async function applyLog(state: StateMachine, plan: ReplayPlan, signal: AbortSignal): Promise<void> {
  for await (const page of pagesOf(plan)) {
    signal.throwIfAborted()
    const entries = page.entries().filter(({ index }) => index > state.appliedIndex)
    const end = entries.findIndex(({ data, index, kind }) =>
      plan.timeMs === Infinity
        ? index > plan.through
        : kind === 'command' && (decodeCommand(data)?.timeMs ?? 0) > plan.timeMs,
    )
    if (end !== -1) entries.length = end
    while (entries.length > 0) entries.splice(0, (await state.apply(entries)).length)
    const { index, stateHash } = state.loaded.applied
    if (index === page.through && page.stateHash !== null && page.stateHash !== stateHash) {
      throw new ArchiveError(
        `at entry ${index}, the archived log leads to other data than the cluster had. Use a time before ${new Date(state.timeMs).toISOString()}, or a backup`,
      )
    }
    if (end !== -1) return
  }
}

async function* pagesOf({ folder, segments }: ReplayPlan): AsyncGenerator<LogPage> {
  for (let at = 0; at < segments.length; at += SEGMENTS_AHEAD) {
    const reading = segments.slice(at, at + SEGMENTS_AHEAD).map((segment) => readSegment(folder, segment))
    // An error only counts if its segment is needed.
    await Promise.allSettled(reading)
    for (const pages of reading) yield* await pages
  }
}

/** Finishes the large commits that were decided, as a new leader would. A backup leaves out the others. */
async function finishCommits(state: StateMachine): Promise<void> {
  const { locks } = state.loaded.tables
  for (const entityId of locks.entityIds()) {
    while (locks.get(entityId).phase === 'applying') {
      const { id, space } = locks.get(entityId)
      const data = encodeCommand({ type: 'commit.step', timeMs: state.timeMs, entityId, id, space })
      const [result] = await state.apply([
        { index: state.appliedIndex + 1, term: state.appliedTerm, kind: 'command', data },
      ])
      assert(result?.ok === true, 'nothing rejects a step')
    }
  }
}

/** Adds the content that was uploaded after the base. Returns the keys of blobs without content. */
async function fetchFiles(
  state: StateMachine,
  files: BlobFiles,
  objects: readonly LogObject[],
  read: (object: LogObject) => Promise<AsyncIterable<Buffer>>,
): Promise<string[]> {
  const archived = new Map(objects.map((object) => [object.kind, object]))
  const lost: string[] = []
  for await (const { blob } of allBlobs(state.reader)) {
    const name = contentNameOf(blob.contentId)
    const [present, object] = [await files.open(name), archived.get(name)]
    if (present !== undefined) await present.close()
    else if (object === undefined) lost.push(String(blob.key))
    else {
      const writer = new ContentWriter(await files.create(name))
      for await (const chunk of await read(object)) await writer.add(chunk)
      if (!(await writer.finish()).equals(blob.sha256)) throw snapshotCorrupt('a file has the wrong hash')
    }
  }
  return lost
}

async function* backupOf(
  manifest: BackupManifest,
  snapshot: StreamedSnapshot,
  files: BlobFiles,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  let last: Uint8Array = encodeManifest(manifest)
  for await (const chunk of snapshot.chunks(CHUNK_BYTES)) {
    signal.throwIfAborted()
    yield last
    last = chunk
  }
  for await (const blob of snapshot.blobs()) {
    signal.throwIfAborted()
    const content = await files.open(contentNameOf(blob.contentId))
    if (content === undefined) continue
    try {
      yield encodeContentHead(blob)
      for (let at = 0; at < blob.sizeBytes; at += BLOB_READ_BYTES)
        yield encodePiece(must(await content.read(at, BLOB_READ_BYTES), 'a temporary file is intact'))
    } finally {
      await content.close()
    }
  }
  yield last
}
