// The messages that Redis clients have not read yet: published ones, notifications and invalidations. They wait as encoded bytes outside
// the heap, so their number does not matter.
import type { Writable } from 'node:stream'
import { TLSSocket } from 'node:tls'
import { Fifo } from '../../base/fifo.ts'
import { UNSENT_MESSAGES_BYTES_MAX } from '../../contract/limits.ts'
import { CATCH_UP_CHECKS } from '../../services/admission/memory/byte-budget.ts'
import type { HeldBytes } from '../../services/admission/memory/byte-budget.ts'
import type { ClientMemory } from '../../services/admission/memory/client-memory.ts'
import type { LimitKey } from '../../services/monitoring/limit-list.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import { COPIED_BYTES_MAX } from '../protocol/reply-writer.ts'
import type { ReplyWriter } from '../protocol/reply-writer.ts'

/** What the socket gets at a time. TLS makes a copy of it for each client. */
const [WRITE_BYTES_MAX, TLS_WRITE_BYTES_MAX] = [64 * 1024, 16 * 1024]
const [SLAB_BYTES_MIN, SLAB_BYTES_MAX] = [1024, 64 * 1024]
/** The heap for a chunk. */
const CHUNK_BYTES = 200
/** When memory is short, clients are disconnected until only this much of it is used. */
const RELIEVED_SHARE = 7 / 8

interface Chunk {
  readonly bytes: Buffer
  /** Other clients may be waiting for the same `bytes`. */
  readonly isShared: boolean
  /** What the socket has not been given yet. */
  start: number
  end: number
}

/** What the clients of one tenant are waiting for. */
interface Backlog {
  readonly tenantId: TenantId
  readonly held: HeldBytes
  /** With the check at which each fell behind. */
  readonly outboxes: Map<Outbox, number>
  /** How many chunks refer to each large message. It counts only once. */
  readonly holders: Map<Buffer, number>
}

/** Keeps the outboxes of a node within their memory. */
export class Backlogs {
  readonly #memory: ClientMemory['messages']
  readonly #all = new Map<TenantId, Backlog>()
  /** The last check at which the client that is furthest behind still had time. */
  #sparedAt = -1

  constructor(memory: ClientMemory) {
    this.#memory = memory.messages
  }

  enter(tenantId: TenantId, outbox: Outbox): Backlog {
    const backlog = this.#all.get(tenantId) ?? {
      tenantId,
      held: this.#memory.begin({ tenantId }),
      outboxes: new Map(),
      holders: new Map(),
    }
    this.#all.set(tenantId, backlog)
    backlog.outboxes.set(outbox, this.#memory.checkCount)
    return backlog
  }

  leave({ tenantId, outboxes }: Backlog, outbox: Outbox): void {
    if (outboxes.delete(outbox) && outboxes.size === 0) this.#all.delete(tenantId)
  }

  /** If memory is short, disconnects the clients that are furthest behind, of the tenant that holds the most. */
  relieve(): void {
    const memory = this.#memory
    if (memory.totalBytes <= memory.allowedBytes) return
    const isFull = memory.totalBytes > memory.totalBytesMax
    if (!isFull && this.#sparedAt === memory.checkCount) return
    const lines = [...this.#all.values()].map(({ held, outboxes }) => ({
      held,
      waiting: [...outboxes].toSorted(([one], [other]) => one.behindBytes - other.behindBytes),
    }))
    while (memory.totalBytes > RELIEVED_SHARE * memory.allowedBytes) {
      const furthest = lines
        .reduce((most, one) => (one.held.sizeBytes > most.held.sizeBytes ? one : most))
        .waiting.pop()
      if (furthest === undefined) return
      const [outbox, sinceCheck] = furthest
      const canWait = !isFull || memory.totalBytes <= RELIEVED_SHARE * memory.totalBytesMax
      if (canWait && memory.checkCount - sinceCheck < CATCH_UP_CHECKS) {
        this.#sparedAt = memory.checkCount
        return
      }
      outbox.drop('messageMemory')
    }
  }
}

export class Outbox {
  /** What the client has yet to receive, apart from what the operating system holds. */
  behindBytes = 0
  readonly #socket: Writable
  readonly #backlogs: Backlogs
  readonly #onDrop: (limit: LimitKey) => void
  /** Null unless something waits. */
  #backlog: Backlog | null = null
  #chunks = new Fifo<Chunk>()
  /** Those that have to wait for a reply. */
  #held: Fifo<Chunk> | null = null
  /** What the socket has been given, for each write. */
  readonly #writes: { readonly sizeBytes: number; readonly ended: readonly Chunk[]; readonly ownBytes: number }[] = []
  #slab: Buffer | null = null
  #slabEnd = 0

  /** `onDrop` is called when the client is disconnected. */
  constructor(socket: Writable, backlogs: Backlogs, onDrop: (limit: LimitKey) => void) {
    this.#socket = socket
    this.#backlogs = backlogs
    this.#onDrop = onDrop
  }

  /** Whether a reply that is written to the socket now would overtake messages. */
  get isWaiting(): boolean {
    return this.#chunks.length > 0
  }

  /** Takes everything from `out`. A reply is never held. */
  add(tenantId: TenantId, out: ReplyWriter, isReply = false): void {
    const queue = (isReply ? null : this.#held) ?? this.#chunks
    if (queue === this.#chunks && this.#writes.length === 0 && out.sizeBytes <= COPIED_BYTES_MAX) {
      this.#writes.push(NOTHING_KEPT)
      out.sendTo(this.#socket, this.#onWritten)
      return
    }
    if (this.behindBytes + out.sizeBytes > UNSENT_MESSAGES_BYTES_MAX) return this.drop('unreadMessages')
    const backlog = (this.#backlog ??= this.#backlogs.enter(tenantId, this))
    this.behindBytes += out.sizeBytes
    for (const part of out.takeParts()) {
      if (part.length <= COPIED_BYTES_MAX) this.#copy(part, queue, backlog)
      else {
        queue.push({ bytes: part, isShared: true, start: 0, end: part.length })
        countChunk(backlog, part, 1)
      }
    }
    this.#continue()
    this.#backlogs.relieve()
  }

  /** Makes further messages wait until release() is called. */
  hold(): void {
    this.#held ??= new Fifo()
  }

  release(): void {
    const held = this.#held
    if (held === null) return
    this.#held = null
    for (let chunk = held.shift(); chunk !== undefined; chunk = held.shift()) this.#chunks.push(chunk)
    this.#continue()
  }

  /** Gives the socket all messages that are not held, so that nothing can overtake them. */
  handOver(): void {
    if (this.isWaiting) this.#write(Number.POSITIVE_INFINITY)
  }

  drop(limit: LimitKey): void {
    this.#socket.destroy()
    this.close()
    this.#onDrop(limit)
  }

  /** Call this when the socket has been destroyed. */
  close(): void {
    this.release()
    this.handOver()
    while (this.#writes.length > 0) this.#onWritten()
  }

  #copy(part: Buffer, queue: Fifo<Chunk>, backlog: Backlog): void {
    backlog.held.force(part.length)
    for (let at = 0; at < part.length;) {
      if (this.#slab === null || this.#slabEnd === this.#slab.length) {
        // It grows with the backlog, so that little of it is unused.
        this.#slab = Buffer.allocUnsafeSlow(Math.min(SLAB_BYTES_MAX, Math.max(SLAB_BYTES_MIN, this.behindBytes >> 4)))
        this.#slabEnd = 0
      }
      const [bytes, start, last] = [this.#slab, this.#slabEnd, queue.newest()]
      const end = (this.#slabEnd += part.copy(bytes, start, at))
      at += end - start
      if (last?.bytes === bytes && last.end === start) last.end = end
      else {
        queue.push({ bytes, isShared: false, start, end })
        countChunk(backlog, null, 1)
      }
    }
  }

  #continue(): void {
    if (this.#writes.length === 0 && this.isWaiting)
      this.#write(this.#socket instanceof TLSSocket ? TLS_WRITE_BYTES_MAX : WRITE_BYTES_MAX)
  }

  #write(bytesMax: number): void {
    const socket = this.#socket
    const write = { sizeBytes: 0, ended: [] as Chunk[], ownBytes: 0 }
    this.#writes.push(write)
    socket.cork()
    for (
      let chunk = this.#chunks.first;
      chunk !== undefined && write.sizeBytes < bytesMax;
      chunk = this.#chunks.first
    ) {
      const part = chunk.bytes.subarray(chunk.start, Math.min(chunk.end, chunk.start + bytesMax - write.sizeBytes))
      chunk.start += part.length
      write.sizeBytes += part.length
      if (!chunk.isShared) write.ownBytes += part.length
      if (chunk.start === chunk.end) write.ended.push(this.#chunks.shift() ?? chunk)
      const isLast = !this.isWaiting || write.sizeBytes === bytesMax
      // Otherwise, close() releases it.
      if (socket.writable) socket.write(part, isLast ? this.#onWritten : undefined)
    }
    socket.uncork()
  }

  readonly #onWritten = (): void => {
    const [write, backlog] = [this.#writes.shift(), this.#backlog]
    if (write === undefined || backlog === null) return
    this.behindBytes -= write.sizeBytes
    backlog.held.force(-write.ownBytes)
    for (const { bytes, isShared } of write.ended) countChunk(backlog, isShared ? bytes : null, -1)
    if (this.behindBytes > 0) return this.#continue()
    this.#backlogs.leave(backlog, this)
    this.#backlog = this.#slab = null
    this.#chunks = new Fifo()
  }
}

/** A small message that went straight to the socket. The memory that is counted for the connection covers it. */
const NOTHING_KEPT = { sizeBytes: 0, ended: [], ownBytes: 0 }

function countChunk({ held, holders }: Backlog, shared: Buffer | null, sign: 1 | -1): void {
  held.force(sign * CHUNK_BYTES)
  if (shared === null) return
  const count = (holders.get(shared) ?? 0) + sign
  if (count === 0) holders.delete(shared)
  else holders.set(shared, count)
  if (count === (sign === 1 ? 1 : 0)) held.force(sign * shared.length)
}
