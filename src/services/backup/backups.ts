// Online backups of this node's state. Each backup keeps a snapshot of the store open, which takes up disk space until the backup ends.
// The number of backups is therefore limited, and so is their duration while the disk is almost full.
import { must } from '../../base/assert.ts'
import { messageOf } from '../../base/errors.ts'
import { encodeContentHead, encodeManifest, encodePiece } from '../../contract/backup-stream.ts'
import type { BackupManifest, Span } from '../../contract/backup-stream.ts'
import { insiError } from '../../contract/errors.ts'
import { spanAt } from '../../archive/formats/spans.ts'
import type { Consistency } from '../../contract/route.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { SnapshotBlob, StreamedSnapshot } from '../../state/snapshots/streamed-snapshot.ts'
import { SourceFailed } from '../files/content-exchange.ts'
import type { CommonParts } from '../parts.ts'
import type { Caller } from '../requests/caller.ts'
import type { LargeCommits } from '../values/large-commits.ts'
import { Pins } from './pin.ts'
import type { Origin, PinDeps } from './pin.ts'

/** Concurrent backups per node, and bytes read at a time. */
const BACKUPS_PER_NODE_MAX = 1
const BACKUP_CHUNK_BYTES = 256 * 1024

/** A backup that has taken this long ends as soon as the disk is almost full. */
const SHORT_DISK_DURATION_MS_MAX = 2 * 60 * 60_000

/** A backup must work even if its audit record cannot be stored. */
const RECORD_WAIT_MS_MAX = 1_000

/** How much a backup reads before it sends an empty piece as a sign of life. Clients give up after a minute without data. */
const SIGN_BYTES = 64 * 1024 * 1024
const NO_PIECE = Buffer.alloc(0)

/** A `base` is the replicated state exactly as it is stored, so that log entries can be applied to it. */
export type BackupKind = 'backup' | 'base'

export interface BackupServiceDeps extends CommonParts, PinDeps {
  /** See openWholeSnapshot(). */
  readonly snapshots: {
    readonly spans: { readonly all: readonly Span[] }
    openSnapshot(
      kind: BackupKind,
      barrier: () => Promise<void>,
      waitFor: (tenantId: TenantId) => Promise<void>,
    ): Promise<StreamedSnapshot>
  }
  readonly largeCommits: Pick<LargeCommits, 'makeWayFor'>
  readonly version: string
}

export interface BackupClient {
  /** Aborts when it has disconnected. */
  readonly signal: AbortSignal
  /** Called when the node has caught up, and again and again while the backup waits for a large command. */
  onWait(): void
}

export class BackupService {
  readonly #deps: BackupServiceDeps
  readonly #pins: Pins
  /** Includes backups that are still waiting for the read barrier. */
  readonly #counts = { backup: 0, base: 0 }

  constructor(deps: BackupServiceDeps) {
    this.#deps = deps
    this.#pins = new Pins(deps)
  }

  /**
   * Starts a backup that contains every write acknowledged before the call, or with `local` every write this node has applied. Rejects
   * with BACKUP_UNDER_WAY, NODE_STOPPING, NODE_QUARANTINED, NO_LEADER or READ_TIMEOUT.
   */
  async begin(
    caller: Caller,
    consistency: Consistency,
    kind: BackupKind = 'backup',
    client?: BackupClient,
  ): Promise<Backup> {
    const { clock, largeCommits, readGate, replicator, snapshots } = this.#deps
    if (this.#counts[kind] >= BACKUPS_PER_NODE_MAX) throw insiError('BACKUP_UNDER_WAY')
    this.#counts[kind] += 1
    const pin = this.#pins.begin('a backup', SHORT_DISK_DURATION_MS_MAX)
    const { signal } = pin
    let releaseLog: ((isDelivered: boolean) => void) | undefined
    const onEnd = (isComplete = false): void => {
      releaseLog?.(isComplete)
      this.#counts[kind] -= 1
      pin.release()
    }
    try {
      const barrier = (): Promise<void> =>
        readGate.enter(caller, consistency, kind === 'base' ? ['value'] : ['value', 'cache'])
      await barrier()
      const origin = this.#pins.usableOrigin()
      client?.onWait()
      const noted = caller.audit?.note({ action: 'cluster.backup', entity: null, target: null, details: {} })
      // A record that follows the backup would count as a write that the backup lacks.
      if (noted !== undefined && consistency !== 'local') {
        await new Promise<void>((resolve) => {
          const limit = clock.after(RECORD_WAIT_MS_MAX, resolve)
          void noted.then(() => limit.cancel()).then(resolve)
        })
        signal.throwIfAborted()
      }
      pin.keepContent()
      const snapshot = await snapshots.openSnapshot(kind, barrier, async (tenantId) => {
        client?.onWait()
        await largeCommits.makeWayFor(tenantId)
        for (const one of [signal, client?.signal]) one?.throwIfAborted()
      })
      if (kind === 'base') releaseLog = replicator.keepLogForArchiver?.(snapshot.index)
      pin.noteSnapshot()
      // A base must not contain entries from after its time.
      const createdAt = new Date(
        kind === 'base' ? Math.max(this.#deps.replicator.clusterTimeMs ?? 0, this.#deps.reader.timeMs) : clock.nowMs(),
      ).toISOString()
      return new Backup(this.#deps, { ...origin, createdAt }, snapshot, signal, onEnd)
    } catch (error) {
      onEnd()
      throw error
    }
  }

  /** Aborts all backups in progress and resolves once they have released the store. */
  stop(): Promise<void> {
    return this.#pins.stop()
  }
}

/** A backup in progress. The caller must call end(). */
export class Backup {
  /** Aborts if the disk gets too full or if the node is stopping. */
  readonly signal: AbortSignal
  readonly #deps: BackupServiceDeps
  readonly #manifest: BackupManifest
  readonly #snapshot: StreamedSnapshot
  readonly #onEnd: (isComplete: boolean) => void
  readonly #beganAtMs: number
  #sizeBytes = 0
  #isComplete = false
  #isEnding = false

  constructor(
    deps: BackupServiceDeps,
    origin: Origin & Pick<BackupManifest, 'createdAt'>,
    snapshot: StreamedSnapshot,
    signal: AbortSignal,
    onEnd: (isComplete: boolean) => void,
  ) {
    this.#deps = deps
    this.#snapshot = snapshot
    this.signal = signal
    this.#onEnd = onEnd
    this.#beganAtMs = deps.clock.monotonicMs()
    this.#manifest = {
      ...origin,
      insiVersion: deps.version,
      commandVersion: snapshot.commandVersion,
      index: snapshot.index,
      term: snapshot.term,
      span: spanAt(deps.snapshots.spans.all, snapshot.index),
      lostValueCount: deps.reader.lostValueCount,
    }
  }

  /** The whole backup. Can only be read once. Throws InsiError RECORD_CORRUPT or STATE_CORRUPT if this node's store is damaged. */
  async *chunks(): AsyncGenerator<Uint8Array> {
    yield this.#counted(encodeManifest(this.#manifest))
    let last: Uint8Array | undefined
    for await (const chunk of this.#snapshot.chunks(BACKUP_CHUNK_BYTES)) {
      this.signal.throwIfAborted()
      if (last !== undefined) yield this.#counted(last)
      last = chunk
    }
    yield* this.#blobs()
    yield this.#counted(must(last, 'a snapshot has an end'))
    this.#isComplete = true
  }

  async *#blobs(): AsyncGenerator<Uint8Array> {
    const { blobs, log } = this.#deps
    for await (const blob of this.#snapshot.blobs()) {
      if (!(yield* this.#isReadable(blob))) {
        log.error(
          { sizeBytes: blob.sizeBytes },
          'no node can read the content of a blob, so the backup does not contain it',
        )
        continue
      }
      yield this.#counted(encodeContentHead(blob))
      for await (const piece of blobs.contentOf(blob)) {
        this.signal.throwIfAborted()
        yield this.#counted(encodePiece(piece))
      }
    }
  }

  /** Reads all content once before the backup claims to contain it. Sends an empty piece now and then, so that the client keeps waiting. */
  async *#isReadable(blob: SnapshotBlob): AsyncGenerator<Uint8Array, boolean> {
    let readBytes = 0
    let signBytes = SIGN_BYTES
    try {
      for await (const { length } of this.#deps.blobs.contentOf(blob)) {
        this.signal.throwIfAborted()
        readBytes += length
        if (readBytes < signBytes) continue
        signBytes += SIGN_BYTES
        yield this.#counted(encodePiece(NO_PIECE))
      }
    } catch (error) {
      // Leaving out a file that another node may have would make the backup look complete.
      if (!(error instanceof SourceFailed) || error.isUnsure) throw error
      return false
    }
    return true
  }

  /** Releases the snapshot. `error` is the reason if the backup is incomplete. */
  async end(error?: unknown): Promise<void> {
    if (this.#isEnding) return
    this.#isEnding = true
    try {
      await this.#snapshot.close()
    } finally {
      this.#onEnd(this.#isComplete)
      this.#report(error)
    }
  }

  #counted(chunk: Uint8Array): Uint8Array {
    this.#deps.replicator.noteCopying?.()
    this.#sizeBytes += chunk.length
    return chunk
  }

  #report(error: unknown): void {
    const { clock, log } = this.#deps
    const durationMs = clock.monotonicMs() - this.#beganAtMs
    const facts = { index: this.#manifest.index, sizeBytes: this.#sizeBytes, durationMs: Math.round(durationMs) }
    if (this.#isComplete && error === undefined) {
      log.info(facts, 'backup completed')
      return
    }
    const cause = this.signal.aborted ? this.signal.reason : (error ?? 'the client did not read all of it')
    log[isDamage(error) ? 'error' : 'warn']({ ...facts, reason: messageOf(cause) }, 'backup aborted')
  }
}

function isDamage(error: unknown): boolean {
  const code = typeof error === 'object' && error !== null && 'code' in error ? error.code : undefined
  return code === 'RECORD_CORRUPT' || code === 'STATE_CORRUPT' || code === 'STORAGE_FAILED'
}
