// Lets nodes read each other's content in pieces, over the existing connections between them. A node asks for the next piece only when it
// has room for it, and only a few pieces are in flight at a time, so that heartbeats are never delayed for long.
import { must } from '../../base/assert.ts'
import { delay } from '../../base/clock.ts'
import { BLOB_CROWDED_BYTES, BLOB_PIECE_TIMEOUT_MS, BLOB_POLL_MS } from '../../contract/limits.ts'
import type { ServiceRequestOf, ServiceResponseTo } from '../../peers/service-messages.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import { NO_TENANT } from '../admission/work-shares.ts'
import { UNITS } from '../admission/work.ts'
import type { Parts } from '../parts.ts'
import { KeyedSemaphore } from '../requests/keyed-semaphore.ts'
import type { BlobNode } from './blob-storage.ts'
import type { ContentWriter } from './content-writer.ts'

/** Pieces in flight are limited for one transfer and for all transfers to a node, because they share connections with heartbeats. */
const BLOB_PIECE_BYTES = 256 * 1024
const BLOB_PIECES_PER_TRANSFER_MAX = 4
const BLOB_PIECES_IN_FLIGHT_MAX = 8

type ReadRequest = ServiceRequestOf<'blob-read'>
type ReadResponse = ServiceResponseTo<'blob-read'>

interface Range {
  readonly start: number
  readonly end: number | null
  /** Whether to hold only one small piece. */
  readonly isCrowded: () => boolean
}

const NOTHING = Buffer.alloc(0)
const AHEAD_BYTES = BLOB_PIECES_PER_TRANSFER_MAX * BLOB_PIECE_BYTES

export class ContentExchange {
  readonly #deps: BlobNode & Parts<'queues'>
  /** Content that is arriving on this node. */
  readonly #arriving = new Map<string, ContentWriter>()
  readonly #pieces = new KeyedSemaphore({ runningMax: BLOB_PIECES_IN_FLIGHT_MAX, waitingMax: Infinity })

  constructor(deps: BlobNode & Parts<'queues'>) {
    this.#deps = deps
    deps.channel.respond('blob-read', (request) => this.#answer(request))
  }

  /** Lets other nodes read content while it arrives. Call the returned function when it is complete or discarded. */
  offer(contentId: string, writer: ContentWriter): () => void {
    this.#arriving.set(contentId, writer)
    return () => void this.#arriving.delete(contentId)
  }

  /**
   * The bytes from `start` on, from the first node that has them. If a node fails, the next one continues, because a part that is damaged
   * on one node can be intact on another. Without `end`, the content may still be arriving. Throws if no node has the next bytes.
   */
  async *read(
    contentId: string,
    addresses: readonly string[],
    { end = null, isCrowded = () => false, start = 0 }: Partial<Range> = {},
  ): AsyncGenerator<Buffer> {
    let at = start
    let failedAt = start
    let failedCount = 0
    let isUnsure = false
    for (let turn = 0; failedCount < addresses.length; turn += 1) {
      const address = must(addresses[turn % addresses.length], 'there is an address')
      try {
        for await (const piece of this.#readFrom(address, contentId, { start: at, end, isCrowded })) {
          at += piece.length
          yield piece
        }
        return
      } catch (error) {
        if (!(error instanceof SourceFailed)) throw error
        isUnsure ||= error.isUnsure
        failedCount = at === failedAt ? failedCount + 1 : 1
        failedAt = at
      }
    }
    throw new SourceFailed(isUnsure)
  }

  async *#readFrom(address: string, contentId: string, { end, isCrowded, start }: Range): AsyncGenerator<Buffer> {
    const underWay: Promise<Buffer>[] = []
    let next = start
    let availableBytes = end ?? 0
    let isWhole = end !== null
    for (;;) {
      const [countMax, pieceBytes] = isCrowded()
        ? [1, BLOB_CROWDED_BYTES]
        : [BLOB_PIECES_PER_TRANSFER_MAX, BLOB_PIECE_BYTES]
      while (underWay.length < countMax && next < availableBytes) {
        const length = Math.min(pieceBytes, availableBytes - next)
        const request = { contentId, offset: next, length }
        const piece = this.#pieces.run(ROOT_TENANT_ID, () => this.#piece(address, request))
        // Errors are thrown when this piece is awaited.
        piece.catch(() => {})
        underWay.push(piece)
        next += length
      }
      const first = underWay.shift()
      if (first !== undefined) yield await first
      else if (isWhole) return
      else ({ availableBytes, isWhole } = await this.#ask(address, { contentId, offset: next, length: 0 }))
    }
  }

  async #piece(address: string, request: Omit<ReadRequest, 'type'>): Promise<Buffer> {
    // Pieces share their connection with the log, so they weigh as much.
    // Each peer has its own queue, so that a silent one does not hold up the others.
    const owner = NO_TENANT - 1 - this.#deps.channel.otherAddresses().indexOf(address)
    const ticket = await this.#deps.queues.enter(owner, 'file', request.length * UNITS.receivedByte)
    const { data } = await this.#ask(address, request).finally(() => ticket.end())
    if (data.length !== request.length) throw new SourceFailed()
    return Buffer.from(data.buffer, data.byteOffset, data.length)
  }

  async #ask(address: string, request: Omit<ReadRequest, 'type'>): Promise<ReadResponse> {
    const answer = await this.#deps.channel.ask(address, { type: 'blob-read', ...request }, BLOB_PIECE_TIMEOUT_MS)
    if (answer?.isFound !== true) throw new SourceFailed(answer === null)
    return answer
  }

  /** Waits until there is enough for several pieces, so that a node does not have to ask again after each one. */
  async #untilMore(writer: ContentWriter, offset: number): Promise<void> {
    const late = delay(this.#deps.clock, BLOB_POLL_MS).then(() => 'late' as const)
    while (!writer.isWhole && !writer.isDiscarded && writer.writtenBytes < offset + AHEAD_BYTES) {
      if ((await Promise.race([writer.progress, late])) === 'late') return
    }
  }

  /** If `length` is 0, waits a limited time for more content after `offset`. */
  async #answer({ contentId, length, offset }: ReadRequest): Promise<ReadResponse> {
    const writer = this.#arriving.get(contentId)
    if (writer !== undefined && length === 0) await this.#untilMore(writer, offset)
    const found = { type: 'blob-read', isFound: true } as const
    // Complete content is in a file with a different name.
    const isArriving = this.#arriving.get(contentId) === writer && writer !== undefined
    const data = isArriving && length > 0 ? await writer.read(offset, length).catch(() => null) : NOTHING
    if (isArriving && data !== null) {
      return { ...found, data, availableBytes: writer.writtenBytes, isWhole: writer.isWhole }
    }
    const content = await this.#deps.files.open(contentId).catch(() => undefined)
    if (content === undefined) return { ...found, isFound: false, data: NOTHING, availableBytes: 0, isWhole: false }
    try {
      const piece = length > 0 ? await content.read(offset, length).catch(() => null) : null
      return { ...found, data: piece ?? NOTHING, availableBytes: content.sizeBytes, isWhole: true }
    } finally {
      await content.close()
    }
  }
}

/** The node does not have the content, or no longer responds. */
export class SourceFailed extends Error {
  override readonly name = 'SourceFailed'
  /** A node that does not respond may have the content. */
  readonly isUnsure: boolean

  constructor(isUnsure = false) {
    super(
      isUnsure
        ? 'a node that may have the content does not respond'
        : 'no other node has an intact copy of the content',
    )
    this.isUnsure = isUnsure
  }
}
