// Passes a part of an upload to the node that has the earlier parts. A load balancer sends each part to another node, and copying all
// earlier parts there every time would take far longer than the upload.
import type { ErrorDetails } from '../../base/errors.ts'
import { insiError, isErrorCode } from '../../contract/errors.ts'
import { BLOB_CROWDED_BYTES, BLOB_PIECE_TIMEOUT_MS, BLOB_WRITE_BYTES } from '../../contract/limits.ts'
import type { ServiceRequestOf } from '../../peers/service-messages.ts'
import { KeyedSemaphore } from '../requests/keyed-semaphore.ts'
import type { BlobDeps } from './upload.ts'

/** A node that hangs must not hold up uploads for long. */
export const FIND_TIMEOUT_MS = 1_000
/** The last piece waits until a majority has the file. */
const PIECE_TIMEOUT_MS = 3 * BLOB_PIECE_TIMEOUT_MS
/** Pieces share their connections with heartbeats. */
const PIECES_IN_FLIGHT_MAX = 8

type Place = Omit<ServiceRequestOf<'upload-piece'>, 'data' | 'type'>

export class PartRelay {
  readonly #deps: BlobDeps
  readonly #pieces = new KeyedSemaphore({ runningMax: PIECES_IN_FLIGHT_MAX, waitingMax: Infinity })

  constructor(deps: BlobDeps) {
    this.#deps = deps
  }

  /** The first node that has some of the file, and everything before the part. Null if none responds. */
  find(
    place: Place,
  ): Promise<{ readonly address: string; readonly contentType: string; readonly receivedBytes: number } | null> {
    const { channel } = this.#deps
    const request = { type: 'upload-piece', ...place, data: Buffer.alloc(0) } as const
    const found = channel.otherAddresses().map(async (address) => {
      const answer = await channel.ask(address, request, FIND_TIMEOUT_MS)
      const receivedBytes = answer?.receivedBytes ?? 0
      if (answer === null || receivedBytes < Math.max(place.offset, 1)) throw insiError('UPLOAD_EXPIRED')
      return { address, contentType: answer.contentType, receivedBytes }
    })
    return Promise.any(found).catch(() => null)
  }

  /** Resolves with how much that node has afterward. Rejects with its error, or with UPLOAD_EXPIRED. */
  async send(address: string, place: Place, chunks: AsyncIterable<Buffer>): Promise<number> {
    const { channel, transfers } = this.#deps
    let { offset } = place
    let receivedBytes = offset
    for await (const data of this.#piecesOf(chunks)) {
      await transfers.admit(place.tenantId, data.length)
      const request = { type: 'upload-piece', ...place, offset, data } as const
      const answer = await this.#pieces.run(place.tenantId, () => channel.ask(address, request, PIECE_TIMEOUT_MS))
      const refusal = answer?.refusal ?? null
      if (refusal !== null && isErrorCode(refusal.code))
        throw insiError(refusal.code, refusal.message, JSON.parse(refusal.details) as ErrorDetails)
      if (answer === null || answer.receivedBytes === null)
        throw insiError('UPLOAD_EXPIRED', 'The node with the earlier parts did not confirm this one')
      offset += data.length
      receivedBytes = answer.receivedBytes
      // If that node has more, it still has to compare the rest.
      if (receivedBytes < offset) break
    }
    return receivedBytes
  }

  async *#piecesOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    let piece = Buffer.alloc(0)
    let filledBytes = 0
    for await (const chunk of chunks) {
      for (let at = 0; at < chunk.length;) {
        if (filledBytes === 0)
          piece = Buffer.alloc(this.#deps.transfers.isCrowded() ? BLOB_CROWDED_BYTES : BLOB_WRITE_BYTES)
        const copiedBytes = chunk.copy(piece, filledBytes, at)
        at += copiedBytes
        filledBytes = (filledBytes + copiedBytes) % piece.length
        if (filledBytes === 0) yield piece
      }
    }
    if (filledBytes > 0) yield piece.subarray(0, filledBytes)
  }
}
