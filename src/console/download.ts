// Saves files on the user's computer. What takes time is only saved once all of it has arrived.
import { sizeText } from '../client/monitoring.ts'
import { nameText } from './format.ts'
import type { Work } from './work.tsx'

/** Browsers can move a blob to the disk, so no more than this stays in the page's memory. */
const PART_BYTES = 8 * 1024 * 1024

/** `name` can be a key. Only `/` separates folders in it, because times have colons. */
export function saveFile(name: string, ...content: readonly BlobPart[]): void {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob([...content]))
  link.download = name.split('/').findLast((part) => part !== '') ?? 'download'
  link.click()
  URL.revokeObjectURL(link.href)
}

/** If the browser has no room for a blob, only reading it fails, and a download fails without telling the page. */
async function storedBlob(chunks: BlobPart[]): Promise<Blob> {
  const blob = new Blob(chunks)
  await blob
    .slice(-1)
    .arrayBuffer()
    .catch(() => {
      throw new Error('This browser has no room for the file. Use insic, or a window that is not private.')
    })
  return blob
}

/**
 * Receives and saves a file, and returns a sentence about it. A proxy can end a cut response like a whole one, so `chunks` must throw if
 * something is missing.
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
        parts.push(await storedBlob(pending))
        ;[pending, packedBytes] = [[], sizeBytes]
      }
      report(`Received ${sizeText(sizeBytes)}.`, expectedBytes && sizeBytes / expectedBytes)
    }
    parts.push(await storedBlob(pending))
  } catch (error) {
    report(`Nothing was saved. ${sizeText(sizeBytes)} had arrived.`)
    throw error
  }
  saveFile(name, ...parts)
  return `Saved ${nameText(name)} (${sizeText(sizeBytes)}).`
}
