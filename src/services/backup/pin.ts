// What a backup or an export keeps from being removed takes up disk space until it ends. A pin says when it has to end for that reason.
import type { Timer } from '../../base/clock.ts'
import type { BackupManifest } from '../../contract/backup-stream.ts'
import { insiError } from '../../contract/errors.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { BlobService } from '../files/blobs.ts'
import type { Parts } from '../parts.ts'

const ROOM_CHECK_MS = 10_000

/** `clock` shows the time of this node. */
export interface PinDeps extends Parts<'clock' | 'reader' | 'replicator'> {
  readonly blobs: Pick<BlobService, 'contentOf' | 'keepContent'>
}

export type Origin = Pick<BackupManifest, 'clusterId' | 'nodeId'>

/** The pins of one service. */
export class Pins {
  readonly #deps: PinDeps
  readonly #stopping = new AbortController()
  /** Resolve when their snapshots have been released. */
  readonly #underWay = new Set<Promise<void>>()

  constructor(deps: PinDeps) {
    this.#deps = deps
  }

  /** `name` follows "too full for". After `graceMs`, it ends as soon as the disk is almost full. */
  begin(name: string, graceMs: number): Pin {
    return new Pin(this.#deps, { name, graceMs, stopping: this.#stopping.signal, underWay: this.#underWay })
  }

  /** Aborts all pins, and resolves once they have released the store. */
  async stop(): Promise<void> {
    this.#stopping.abort(insiError('NODE_STOPPING'))
    await Promise.all(this.#underWay)
  }

  /** Throws NODE_STOPPING, NODE_QUARANTINED or NO_LEADER if this node's data must not be copied. */
  usableOrigin(): Origin {
    this.#stopping.signal.throwIfAborted()
    const { clusterId, isCopy, nodeId, obstacle, quarantined } = this.#deps.replicator.status()
    if (quarantined !== null) throw insiError('NODE_QUARANTINED')
    if (isCopy === true) throw insiError('NODE_QUARANTINED', obstacle ?? undefined)
    if (clusterId === null || this.#deps.reader.appliedIndex === 0) throw insiError('NO_LEADER')
    return { clusterId, nodeId }
  }
}

interface PinOptions {
  readonly name: string
  readonly graceMs: number
  readonly stopping: AbortSignal
  readonly underWay: Set<Promise<void>>
}

/** Must be released. */
export class Pin {
  /** Aborts if the disk gets too full or if the node is stopping. */
  readonly signal: AbortSignal
  readonly #deps: PinDeps
  readonly #options: PinOptions
  readonly #abortion = new AbortController()
  readonly #released = Promise.withResolvers<void>()
  readonly #timer: Timer
  #releaseContent = (): void => {}

  constructor(deps: PinDeps, options: PinOptions) {
    const { clock, replicator } = deps
    this.#deps = deps
    this.#options = options
    const dueMs = clock.monotonicMs() + options.graceMs
    const checkRoom = (): void => {
      if (clock.monotonicMs() >= dueMs && replicator.status().diskRoom !== 'ample') this.#endForRoom()
    }
    this.#timer = clock.every(ROOM_CHECK_MS, checkRoom, { unref: true })
    this.signal = AbortSignal.any([this.#abortion.signal, options.stopping])
  }

  abort(reason: unknown): void {
    this.#abortion.abort(reason)
  }

  /** Keeps the content of the files that are deleted from now on, those of one tenant or of all. Call this before taking a snapshot. */
  keepContent(tenantId?: TenantId): void {
    this.#releaseContent = this.#deps.blobs.keepContent(() => this.#endForRoom(), tenantId)
  }

  /** From now on, the node waits for release() before it closes its store. */
  noteSnapshot(): void {
    this.#options.underWay.add(this.#released.promise)
  }

  release(): void {
    this.#timer.cancel()
    this.#releaseContent()
    this.#options.underWay.delete(this.#released.promise)
    this.#released.resolve()
  }

  #endForRoom(): void {
    this.abort(insiError('DISK_FULL', `The disk is too full for ${this.#options.name}`))
  }
}
