// Applies an archived log to its base. The result can become an ordinary backup. See docs/architecture/log-archive.md.
import { mkdtemp, rm } from 'node:fs/promises'
import path from 'node:path'
import { addAbortSignal } from 'node:stream'
import { ArchiveError } from '../archive/archive.ts'
import { wallTimeOf } from '../archive/catalog/excess-marks.ts'
import { objectName, severalAtOnce } from '../archive/catalog/log-catalog.ts'
import type { LogObject } from '../archive/catalog/log-catalog.ts'
import { decompressed } from '../archive/formats/compression.ts'
import { IncomingBackup } from '../archive/formats/incoming-backup.ts'
import type { LogPage } from '../archive/formats/log-page.ts'
import { assert, must } from '../base/assert.ts'
import { timeText } from '../base/time-text.ts'
import { wholeState } from '../cache/whole-state.ts'
import { encodeContentHead, encodeManifest, encodePiece } from '../contract/backup-stream.ts'
import type { BackupManifest } from '../contract/backup-stream.ts'
import { snapshotCorrupt } from '../contract/frames.ts'
import { BLOB_READ_BYTES } from '../contract/limits.ts'
import { allBlobs, contentNameOf } from '../services/files/blob-storage.ts'
import { ContentWriter } from '../services/files/content-writer.ts'
import { decodeCommand, encodeCommand } from '../state/commands/command-codec.ts'
import { assertReadable } from '../state/snapshots/backup-records.ts'
import type { StreamedSnapshot } from '../state/snapshots/streamed-snapshot.ts'
import type { StateMachine } from '../state/state-machine.ts'
import { BlobFiles } from '../storage/blob-files.ts'
import { ReplaceableMemoryStore } from '../storage/memory-store.ts'
import { openState } from './node-files.ts'
import { namingDamage, pathOf, readSegment } from './replay-plan.ts'
import type { ReplayPlan } from './replay-plan.ts'
import { countFiles, restoreBlobs } from './restore-node.ts'
import type { RestoreOptions } from './restore-node.ts'

const CHUNK_BYTES = 256 * 1024
/** Small segments are read further ahead, because each request takes a while. */
const SEGMENTS_AHEAD = { min: 4, max: 16 }
const AHEAD_BYTES = 32 * 2 ** 20

export class WrongResult extends ArchiveError {}

/** Calls `use` with the backup, and the keys of files whose content it lacks. Temporary files are below `directory`. */
export async function replayLog<Result>(
  plan: ReplayPlan,
  options: RestoreOptions & { readonly directory: string; readonly signal: AbortSignal },
  use: (
    backup: IncomingBackup,
    facts: { readonly lostFiles: readonly string[]; readonly sizeBytes: number },
  ) => Promise<Result>,
): Promise<Result> {
  const scratch = await mkdtemp(path.join(options.directory, 'insi-replay-'))
  let state: StateMachine | undefined
  let snapshot: StreamedSnapshot | undefined
  try {
    state = await openState(scratch)
    const files = await BlobFiles.open(scratch)
    const base = await installBase(state, files, plan, options)
    await applyLog(state, plan, options)
    await finishCommits(state)
    await fetchFiles(state, files, plan, options)
    const { lostFiles } = await countFiles(state.reader, files)
    options.onProgress?.('writing the result')
    const noCache = new ReplaceableMemoryStore().current().snapshot()
    snapshot = await state.openSnapshot(await wholeState(state.loaded.store.snapshot(), noCache, new Set()))
    const manifest = {
      ...base,
      commandVersion: snapshot.commandVersion,
      createdAt: reachedTime(state, plan),
      index: snapshot.index,
      term: snapshot.term,
      lostValueCount: state.reader.lostValueCount,
    }
    const backup = await IncomingBackup.begin(backupOf(manifest, snapshot, files, options.signal))
    return await use(backup, { lostFiles, sizeBytes: state.contentBytes })
  } finally {
    await snapshot?.close()
    await state?.close()
    await rm(scratch, { recursive: true, force: true })
  }
}

const timeOf = ({ appliedIndex: through, timeMs }: StateMachine, { excesses }: ReplayPlan): number =>
  wallTimeOf(excesses, { through, timeMs })

export const reachedTime = (state: StateMachine, plan: ReplayPlan): string =>
  timeText(Number.isFinite(plan.through) ? timeOf(state, plan) : plan.reachedMs)

/** Calls `use` with the content of an object, and names the object if it is damaged. */
async function reading<Result>(
  { folder }: ReplayPlan,
  object: LogObject,
  { signal }: RestoreOptions,
  use: (bytes: AsyncIterable<Buffer>) => Promise<Result>,
): Promise<Result> {
  const stream = await folder.read(objectName(object))
  try {
    return await use(decompressed(signal ? addAbortSignal(signal, stream) : stream))
  } catch (error) {
    throw namingDamage(pathOf(object), error)
  } finally {
    stream.destroy()
  }
}

export function installBase(
  state: StateMachine,
  files: BlobFiles,
  plan: ReplayPlan,
  options: RestoreOptions,
): Promise<BackupManifest> {
  return reading(plan, plan.base, options, async (bytes) => {
    const base = await IncomingBackup.begin(bytes)
    assertReadable(base.manifest)
    const incoming = await state.beginInstall()
    await incoming.receive(restoreBlobs(base, files, options))
    await incoming.commit({ ...base.manifest, membership: { members: [] } })
    return base.manifest
  })
}

/** Continues where `state` is. Throws WrongResult if it then has other data than the cluster had. */
export async function applyLog(
  state: StateMachine,
  plan: ReplayPlan,
  { onProgress, signal }: RestoreOptions,
): Promise<void> {
  const { base, folder, segments } = plan
  const last =
    segments.find(({ namedMs, through, timeMs }) => through >= plan.through || (namedMs ?? timeMs) >= plan.timeMs) ??
    segments.at(-1)
  const missing = segments.filter(({ through }) => through > state.appliedIndex)
  // Later entries may be from another history of the cluster.
  let verifiedMs = base.timeMs
  for await (const page of pagesOf(folder, missing)) {
    signal?.throwIfAborted()
    const lastIndex = Math.max(state.appliedIndex, (last ?? base).through)
    onProgress?.(`${state.appliedIndex - base.through} of ${lastIndex - base.through} log entries applied`)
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
      throw new WrongResult(
        `at entry ${index}, the archived log leads to other data than the cluster had. Use the time ${timeText(verifiedMs)} or an earlier one, or a backup`,
      )
    }
    if (end !== -1) return
    if (index === page.through && page.stateHash !== null) verifiedMs = Math.max(verifiedMs, timeOf(state, plan))
  }
}

async function* pagesOf(folder: ReplayPlan['folder'], segments: readonly LogObject[]): AsyncGenerator<LogPage> {
  const ahead: Promise<LogPage[]>[] = []
  let next = 0
  let count = SEGMENTS_AHEAD.min
  while (next < segments.length || ahead.length > 0) {
    for (const segment of segments.slice(next, next + Math.max(0, count - ahead.length))) {
      const pages = readSegment(folder, segment)
      // An error only counts if its segment is needed.
      pages.catch(() => {})
      ahead.push(pages)
      next += 1
    }
    const pages = await must(ahead.shift(), 'a segment is being read')
    const fitting = Math.floor(AHEAD_BYTES / pages.reduce((sum, { bytes }) => sum + bytes.length, 0))
    count = Math.max(SEGMENTS_AHEAD.min, Math.min(SEGMENTS_AHEAD.max, fitting))
    yield* pages
  }
}

/** Finishes the large commits that were decided, as a new leader would. A backup leaves out the others. */
export async function finishCommits(state: StateMachine): Promise<void> {
  const { locks } = state.loaded.tables
  for (const tenantId of locks.tenantIds()) {
    while (locks.get(tenantId).phase === 'applying') {
      const { id, space } = locks.get(tenantId)
      const data = encodeCommand({ type: 'commit.step', timeMs: state.timeMs, tenantId, id, space })
      const [result] = await state.apply([
        { index: state.appliedIndex + 1, term: state.appliedTerm, kind: 'command', data },
      ])
      assert(result?.ok === true, 'nothing rejects a step')
    }
  }
}

/** Adds the content that was uploaded after the base, as far as the archive has it. */
export async function fetchFiles(
  state: StateMachine,
  files: BlobFiles,
  plan: ReplayPlan,
  options: RestoreOptions,
): Promise<void> {
  const archived = new Map(plan.objects.map((object) => [object.kind, object]))
  const missing = new Map<LogObject, Uint8Array>()
  for await (const { blob } of allBlobs(state.reader)) {
    const name = contentNameOf(blob.contentId)
    const present = await files.open(name)
    const object = archived.get(name)
    if (present !== undefined) await present.close()
    else if (object !== undefined) missing.set(object, blob.sha256)
  }
  let count = 0
  await severalAtOnce([...missing], ([object, sha256]) =>
    reading(plan, object, options, async (bytes) => {
      options.onProgress?.(`${count++} of ${missing.size} files read`)
      const writer = new ContentWriter(await files.create(object.kind))
      try {
        for await (const chunk of bytes) await writer.add(chunk)
      } catch (error) {
        await writer.discard()
        throw error
      }
      if ((await writer.finish()).equals(sha256)) return
      await files.remove(object.kind)
      throw snapshotCorrupt('a file has the wrong hash')
    }),
  )
}

/** Leaves out files that are missing or damaged, and throws ArchiveError if there are more than `lostCountMax`. */
export async function* backupOf(
  manifest: BackupManifest,
  snapshot: StreamedSnapshot,
  files: BlobFiles,
  signal: AbortSignal,
  lostCountMax = Infinity,
): AsyncGenerator<Uint8Array> {
  let lostCount = 0
  let last: Uint8Array = encodeManifest(manifest)
  for await (const chunk of snapshot.chunks(CHUNK_BYTES)) {
    signal.throwIfAborted()
    yield last
    last = chunk
  }
  for await (const blob of snapshot.blobs()) {
    signal.throwIfAborted()
    const name = contentNameOf(blob.contentId)
    if (!(await isIntact(files, name, blob.sizeBytes))) {
      if (++lostCount <= lostCountMax) continue
      throw new ArchiveError(`the file with the content ${name} is missing or damaged on this node`)
    }
    yield encodeContentHead(blob)
    for await (const piece of contentOf(files, name, blob.sizeBytes)) if (piece.length > 0) yield encodePiece(piece)
  }
  yield last
}

async function isIntact(files: BlobFiles, name: string, sizeBytes: number): Promise<boolean> {
  let readBytes: number | undefined
  for await (const { length } of contentOf(files, name, sizeBytes)) readBytes = (readBytes ?? 0) + length
  return readBytes === sizeBytes
}

/** Nothing if the file does not exist, and otherwise at least one piece. Ends early at damage. */
export async function* contentOf(files: BlobFiles, name: string, sizeBytes: number): AsyncGenerator<Uint8Array> {
  const content = await files.open(name)
  if (content === undefined) return
  try {
    if (sizeBytes === 0) yield Buffer.alloc(0)
    for (let at = 0; at < sizeBytes; at += BLOB_READ_BYTES) {
      const piece = await content.read(at, BLOB_READ_BYTES)
      if (!piece) return
      yield piece
    }
  } finally {
    await content.close()
  }
}
