// A connection with live views. A view that has to wait for the connection is read again when there is room.
import type { Database } from '../../../state/database-keys.ts'
import { EventFrame } from '../events/frame.ts'
import type { Outlet } from '../events/outlets.ts'

export interface LiveResult {
  /** The end of a frame, such as `"result":1}`. */
  readonly json: Buffer
  /** The same for equal results. Empty for the entries of a stream. */
  readonly digest: string
  /** It only says that the node lacks the memory or the time for the command. */
  readonly isShortage?: boolean
  /** Only for streams. */
  readonly progress?: { readonly position: string; readonly isEmpty: boolean; readonly hasMore: boolean }
}

/** What can be followed. It reads with the rights of the tenant, so each follower must have been authorized. */
export interface LiveSource extends Database {
  /** Sources of a tenant with the same ID have the same results. */
  readonly id: string
  /** Of its keys, with one character for each byte. */
  readonly names: readonly string[]
  /** How many requests a read counts as in the tenant's rate limit. */
  readonly cost: number
  /** Its result also changes with the time. */
  readonly isTimed: boolean
  /**
   * The result has every write that was acknowledged before the call. Rejects if this node cannot tell it for now. `wasRemoved` means that
   * the stream has been removed since the read that returned `position`.
   */
  read(position: string, signal: AbortSignal, wasRemoved: boolean): Promise<LiveResult>
}

export interface LivePart {
  readonly source: LiveSource
  /** Where a stream begins. Empty for other sources. */
  readonly position: string
  /** The client knows that position. */
  readonly isResumed: boolean
}

/** A command that was refused has its error. XREAD has a part for each stream. */
export type LiveCommand = LiveResult | readonly LivePart[]

export interface Follower {
  readonly page: LivePage
  /** Of its command in the request. */
  readonly number: number
  readonly source: LiveSource
  position: string
  isResumed: boolean
  /** The version of its view that it has got. */
  version: number
  /** The removal count of its view when it joined, or when its position was read. */
  removalCount: number
  /** When the first of its failed reads began. Infinity if the last one has succeeded. */
  failingSinceMs: number
  digest: string
  /** The number of its last frame in the outlet. */
  frameNumber: number
}

export class LivePage {
  /** For each command. */
  readonly followers: readonly (readonly Follower[])[]
  readonly outlet: Outlet
  /** A follower waits for room in the outlet. */
  hasSkipped = false

  constructor(commands: readonly LiveCommand[], outlet: Outlet) {
    this.outlet = outlet
    const start = { page: this, version: 0, removalCount: 0, failingSinceMs: Infinity, digest: '', frameNumber: 0 }
    this.followers = commands.map((parts, number) =>
      'json' in parts ? [] : parts.map((part) => ({ ...part, ...start, number })),
    )
  }

  /** For a result that is still to be read, and may be about this large. */
  hasRoomFor({ frameNumber }: Follower, sizeBytes: number): boolean {
    const hasRoom = frameNumber <= this.outlet.sentCount && this.outlet.hasRoom
    this.hasSkipped ||= !hasRoom
    return hasRoom && this.mayHold(sizeBytes)
  }

  mayHold(sizeBytes: number): boolean {
    const mustWait = this.outlet.mustWait(sizeBytes)
    this.hasSkipped ||= mustWait
    return this.outlet.isOpen && !mustWait
  }

  /** Sends the result if it is news. Pages that get the same result share `frames`. */
  deliver(follower: Follower, { digest, json, progress }: LiveResult, frames: Map<string, EventFrame>): void {
    const hasProgressed = progress !== undefined && !(progress.isEmpty && follower.isResumed)
    const isNews = hasProgressed || digest !== follower.digest
    follower.digest = digest
    follower.position = progress?.position ?? follower.position
    follower.isResumed ||= progress !== undefined
    if (!isNews) return
    const { number } = follower
    const positions = progress && this.followers.map(positionOf)
    const id = positions?.join(',') ?? null
    const frame = frames.get(`${number} ${id}`) ?? frameOf(number, json, positions?.[number], id)
    frames.set(`${number} ${id}`, frame)
    this.outlet.send(frame)
    follower.frameNumber = this.outlet.addedCount
  }

  refuse(number: number, { json }: LiveResult): void {
    this.outlet.send(frameOf(number, json, undefined, null))
  }
}

/** The position of a stream has two parts. All second parts come last. */
function positionOf(parts: readonly Follower[]): string {
  const all = parts.map(({ isResumed, position }) => (isResumed ? position.split(';') : []))
  return [...all.map(([first]) => first), ...all.map(([, second]) => second)].join(';').replace(/;+$/, '')
}

function frameOf(number: number, json: Buffer, position: string | undefined, id: string | null): EventFrame {
  const head = `{"view":${number},${position === undefined ? '' : `"position":"${position}",`}`
  return new EventFrame(null, Buffer.concat([Buffer.from(head), json]), id)
}
