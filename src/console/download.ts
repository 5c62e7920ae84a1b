// Saves files on the user's computer. What takes time is only saved once all of it has arrived.
import { ClientError } from '../client/errors.ts'
import { sizeText } from '../client/monitoring.ts'
import { FRAME_HEAD_SIZE_BYTES, FRAME_TYPES } from '../contract/frame-types.ts'
import type { Work } from './work.tsx'

/** Browsers can move a blob to the disk, so no more than this stays in the page's memory. */
const PART_BYTES = 8 * 1024 * 1024

export function saveFile(name: string, ...content: readonly BlobPart[]): void {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob([...content]))
  link.download = name
  link.click()
  URL.revokeObjectURL(link.href)
}

/**
 * Receives and saves a file, and returns a sentence about it. A proxy can end a cut response like a whole one, so `chunks` must throw if
 * something is missing. Exports and files do that by themselves, and backups with `wholeBackup`.
 */
export async function download(
  { report, signal }: Work,
  name: string,
  chunks: AsyncIterable<Uint8Array>,
  expectedBytes?: number,
): Promise<string> {
  const parts: Blob[] = []
  let pending: BlobPart[] = []
  let [sizeBytes, packedBytes] = [0, 0]
  try {
    for await (const chunk of chunks) {
      signal.throwIfAborted()
      pending.push(chunk as Uint8Array<ArrayBuffer>)
      sizeBytes += chunk.length
      if (sizeBytes - packedBytes >= PART_BYTES) {
        parts.push(new Blob(pending))
        ;[pending, packedBytes] = [[], sizeBytes]
      }
      report(`Received ${sizeText(sizeBytes)}.`, expectedBytes && sizeBytes / expectedBytes)
    }
  } catch (error) {
    report(`Nothing was saved. ${sizeText(sizeBytes)} had arrived.`)
    throw error
  }
  saveFile(name, ...parts, new Blob(pending))
  return `Saved ${name} (${sizeText(sizeBytes)}).`
}

/** Passes a backup on, and throws unless it ends with its trailer. A restore verifies the checksums. */
export async function* wholeBackup(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const head = new DataView(new ArrayBuffer(FRAME_HEAD_SIZE_BYTES))
  let headBytes = 0
  /** Where the payload of the current frame ends, counted from the start of the next chunk. */
  let at = 0
  for await (const chunk of chunks) {
    while (at < chunk.length) {
      head.setUint8(headBytes++, chunk[at++] ?? 0)
      if (headBytes < FRAME_HEAD_SIZE_BYTES) continue
      headBytes = 0
      at += head.getUint32(1)
    }
    at -= chunk.length
    yield chunk
  }
  if (at > 0 || headBytes > 0 || head.getUint8(0) !== FRAME_TYPES.trailer)
    throw new ClientError('CONNECTION_LOST', 'The backup ended before it was complete')
}
