// Keeps the latest commands of a tenant on this node as lines of MONITOR, but only while a node keeps asking for them. Commands never wait
// for a monitor: what it does not fetch in time is dropped. So is what would keep the node and its links to the others too busy.
import { isIPv6 } from 'node:net'
import type { Clock, Timer } from '../../base/clock.ts'
import { MONITOR_ARGUMENT_BYTES_MAX, MONITOR_BYTES_PER_SECOND_MAX } from '../../contract/limits.ts'
import type { TenantId } from '../../state/commands/commands.ts'

const UNREAD_MS_MAX = 5_000
const FEED_BYTES_MAX = 1024 * 1024
const NODE_BYTES_MAX = 16 * 1024 * 1024
/** No further argument is added to a line of this length. */
const LINE_CHARS_MAX = 4 * MONITOR_ARGUMENT_BYTES_MAX
/** The heap for a line, besides its text. */
const LINE_BYTES = 96
const ESCAPES: Readonly<Record<string, string>> = {
  '\\': '\\\\',
  '"': '\\"',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\x07': '\\a',
  '\b': '\\b',
}

export const REDACTED = '(redacted)'

/**
 * What a command can contain that is not in any key: a message or its topic, text from a script, or both. A release that does not know
 * one of these hides the arguments.
 */
export type Content = 'keys' | 'messages' | 'script' | 'script and messages'
export type FeedLine = readonly [text: string, content: Content]

export interface FeedPosition {
  /** A feed that begins again has another one. */
  readonly feedId: number
  readonly readerId: number
  readonly lineCount: number
  readonly refusedCount: number
}

export interface FeedPage {
  readonly lines: readonly FeedLine[]
  readonly skippedCount: number
  readonly next: FeedPosition
}

interface Sender {
  readonly db: number
  readonly address: string
  readonly port: number
}

interface ScriptCalls {
  readonly calls: readonly { readonly db: number; readonly text: string; readonly isMessage: boolean }[]
  readonly skippedCallCount: number
}

const timeText = (timeMs: number): string =>
  `${Math.floor(timeMs / 1_000)}.${String(Math.floor((timeMs % 1_000) * 1_000)).padStart(6, '0')}`

/** As Valkey writes it, in ASCII. */
export function monitorLine(timeMs: number, { address, db, port }: Sender, args: readonly (Buffer | string)[]): string {
  const host = address.includes(':') && isIPv6(address) ? `[${address}]` : address
  return `${timeText(timeMs)} [${db} ${host}:${port}] ${argumentsText(args)}`
}

/** A string in `args` has one character for each byte. */
export function argumentsText(args: readonly (Buffer | string)[]): string {
  const parts: string[] = []
  let chars = 0
  for (const [at, one] of args.entries()) {
    const isFull = chars >= LINE_CHARS_MAX
    const part = isFull ? `"... (${args.length - at} more arguments)"` : quoted(one)
    parts.push(part)
    if (isFull) break
    chars += part.length
  }
  return parts.join(' ')
}

function quoted(bytes: Buffer | string): string {
  const start =
    typeof bytes === 'string'
      ? bytes.slice(0, MONITOR_ARGUMENT_BYTES_MAX)
      : bytes.toString('latin1', 0, MONITOR_ARGUMENT_BYTES_MAX)
  const text = start.replaceAll(
    /[^ !#-[\]-~]/g,
    (byte) => ESCAPES[byte] ?? `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`,
  )
  return start.length < bytes.length ? `"${text}... (${bytes.length - start.length} more bytes)"` : `"${text}"`
}

/** Keeps only the name of the command. */
export const withoutArguments = (line: string): string => line.replace(/" ".*/, `" "${REDACTED}"`)

interface Feed {
  readonly id: number
  readonly lines: FeedLine[]
  droppedCount: number
  /** Commands that got no line, because the allowance was used up. */
  refusedCount: number
  sizeBytes: number
  /** A line uses this up once for each reader. */
  allowedBytes: number
  readMs: number
  /** When each has last asked, the earliest first. */
  readonly readers: Map<number, number>
  end?: Timer
}

export class CommandFeeds {
  readonly #clock: Clock
  readonly #feeds = new Map<TenantId, Feed>()
  #lastReaderId = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  isWanted(tenantId: TenantId): boolean {
    return this.#feeds.size > 0 && this.#feeds.has(tenantId)
  }

  add(tenantId: TenantId, sender: Sender, args: readonly (Buffer | string)[], content: Content): void {
    const feed = this.#feeds.get(tenantId)
    if (feed === undefined) return
    if (feed.allowedBytes <= 0) return void (feed.refusedCount += 1)
    this.#push(feed, monitorLine(this.#clock.nowMs(), sender, args), content)
  }

  /** Call this right after add() for the script. Its calls can show any part of its text. */
  addCalls(tenantId: TenantId, { calls, skippedCallCount }: ScriptCalls): void {
    const feed = this.#feeds.get(tenantId)
    if (feed === undefined) return
    const time = timeText(this.#clock.nowMs())
    feed.refusedCount += skippedCallCount
    for (const { db, isMessage, text } of calls) {
      if (feed.allowedBytes <= 0) feed.refusedCount += 1
      else this.#push(feed, `${time} [${db} lua] ${text}`, isMessage ? 'script and messages' : 'script')
    }
  }

  #push(feed: Feed, text: string, content: Content): void {
    feed.lines.push([text, content])
    feed.sizeBytes += LINE_BYTES + text.length
    feed.allowedBytes -= (LINE_BYTES + text.length) * feed.readers.size
    this.#trim(feed)
  }

  /** Without a position, it begins with the next command. */
  read(tenantId: TenantId, after: FeedPosition | undefined): FeedPage {
    const feed = this.#feeds.get(tenantId) ?? this.#begin(tenantId)
    feed.end?.cancel()
    feed.end = this.#clock.after(UNREAD_MS_MAX, () => this.#feeds.delete(tenantId), { unref: true })
    this.#trim(feed)
    const { droppedCount, id, lines, refusedCount } = feed
    const lineCount = droppedCount + lines.length
    const known = after?.feedId === id ? after : { readerId: (this.#lastReaderId += 1), lineCount, refusedCount }
    this.#noteRead(feed, known.readerId)
    const start = known.lineCount - droppedCount
    return {
      lines: lines.slice(Math.max(0, start)),
      skippedCount: Math.max(0, -start) + refusedCount - known.refusedCount,
      next: { feedId: id, readerId: known.readerId, lineCount, refusedCount },
    }
  }

  #begin(tenantId: TenantId): Feed {
    const counts = { droppedCount: 0, refusedCount: 0, sizeBytes: 0, allowedBytes: FEED_BYTES_MAX }
    const feed: Feed = {
      id: this.#clock.nowMs(),
      lines: [],
      readMs: this.#clock.monotonicMs(),
      readers: new Map(),
      ...counts,
    }
    this.#feeds.set(tenantId, feed)
    return feed
  }

  #noteRead(feed: Feed, readerId: number): void {
    const { readers } = feed
    const nowMs = this.#clock.monotonicMs()
    const bytesPerMs = ((this.#feedBytesMax / FEED_BYTES_MAX) * MONITOR_BYTES_PER_SECOND_MAX) / 1_000
    feed.allowedBytes = Math.min(this.#feedBytesMax, feed.allowedBytes + (nowMs - feed.readMs) * bytesPerMs)
    feed.readMs = nowMs
    readers.delete(readerId)
    readers.set(readerId, nowMs)
    for (const [id, readMs] of readers) {
      if (nowMs - readMs < UNREAD_MS_MAX) return
      readers.delete(id)
    }
  }

  /** If many tenants are monitored, each gets less. */
  get #feedBytesMax(): number {
    return Math.min(FEED_BYTES_MAX, NODE_BYTES_MAX / this.#feeds.size)
  }

  #trim(feed: Feed): void {
    while (feed.sizeBytes > this.#feedBytesMax) {
      const dropped = feed.lines.splice(0, Math.ceil(feed.lines.length / 4))
      feed.droppedCount += dropped.length
      for (const [text] of dropped) feed.sizeBytes -= LINE_BYTES + text.length
    }
  }
}
