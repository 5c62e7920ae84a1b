// A connection with live views. It has no queue: a view that has to wait for the connection is read again when there is room.
import type { StreamEnd } from '../../contract/stream-ends.ts'
import type { Database } from '../../state/database-keys.ts'
import { EventFrame, FramesInFlight } from '../events/frame.ts'
import type { UnsentFrames } from '../events/frame.ts'
import type { EventSink } from '../events/subscriber.ts'

/** Uses up some of the tenant's turn. One send is 1. Returns a promise if the work has to wait for the next turn. */
export type Spend = (effort: number) => Promise<void> | undefined

export interface LiveResult {
  /** The end of a frame, such as `"result":1}`. */
  readonly json: Buffer
  /** The same for equal results. */
  readonly digest: string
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
  /** The result has every write that was acknowledged before the call. Rejects if this node cannot tell it for now. */
  read(position: string, spend: Spend, signal: AbortSignal): Promise<LiveResult>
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
  digest: string
  isSending: boolean
}

export class LivePage {
  /** For each command. */
  readonly followers: readonly (readonly Follower[])[]
  readonly inFlight: FramesInFlight
  isOpen = true
  readonly #sink: EventSink
  readonly #unsent: UnsentFrames
  readonly #onRoom: () => void
  #hasSkipped = false
  /** Set by the owner. */
  close: (end: StreamEnd) => void = () => {}

  constructor(commands: readonly LiveCommand[], sink: EventSink, unsent: UnsentFrames, onRoom: () => void) {
    this.#sink = sink
    this.#unsent = unsent
    this.#onRoom = onRoom
    this.inFlight = new FramesInFlight(unsent)
    this.followers = commands.map((parts, number) =>
      'json' in parts
        ? []
        : parts.map((part) => ({ ...part, page: this, number, version: 0, digest: '', isSending: false })),
    )
  }

  /** After false, `onRoom` is called when that may have changed. */
  hasRoomFor({ isSending }: Follower): boolean {
    const hasRoom = !isSending && this.inFlight.hasRoom
    this.#hasSkipped ||= !hasRoom
    return hasRoom
  }

  /** Sends the result if it is news. Pages that get the same result share `frames`. */
  deliver(follower: Follower, { digest, json, progress }: LiveResult, frames: Map<string, EventFrame>): void {
    const isNews = digest !== follower.digest && !(progress?.isEmpty === true && follower.isResumed)
    follower.digest = digest
    follower.position = progress?.position ?? follower.position
    follower.isResumed ||= progress !== undefined
    if (!isNews) return
    const { number } = follower
    const positions = progress && this.followers.map(positionOf)
    const id = positions?.join(',') ?? null
    const frame = frames.get(`${number} ${id}`) ?? frameOf(number, json, positions?.[number], id)
    frames.set(`${number} ${id}`, frame)
    follower.isSending = true
    this.#send(frame, () => (follower.isSending = false))
  }

  refuse(number: number, { json }: LiveResult): void {
    this.#send(frameOf(number, json, undefined, null), () => {})
  }

  #send(frame: EventFrame, onSent: () => void): void {
    this.#unsent.add(frame)
    this.inFlight.add(frame)
    this.#sink.send(frame, () => {
      if (!this.isOpen) return
      this.inFlight.removeOldest()
      onSent()
      if (!this.#hasSkipped) return
      this.#hasSkipped = false
      this.#onRoom()
    })
  }
}

/** The position of a stream has two parts. All second parts come last, where version 0.3.0 ignores them. */
function positionOf(parts: readonly Follower[]): string {
  const all = parts.map(({ isResumed, position }) => (isResumed ? position.split(';') : []))
  return [...all.map(([first]) => first), ...all.map(([, second]) => second)].join(';').replace(/;+$/, '')
}

function frameOf(number: number, json: Buffer, position: string | undefined, id: string | null): EventFrame {
  const head = `{"view":${number},${position === undefined ? '' : `"position":"${position}",`}`
  return new EventFrame(null, Buffer.concat([Buffer.from(head), json]), id)
}
