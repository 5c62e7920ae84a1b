// Collects the chunks that arrive on a connection.

/** Each chunk needs about 200 bytes of heap, even if it contains only one. */
const SMALL_CHUNK_BYTES = 4 * 1024

/** Joins small chunks, so that the list needs little more memory than its content. */
export function addChunk(chunks: Buffer[], chunk: Buffer): void {
  const last = chunks.at(-1)
  if (last === undefined || last.length + chunk.length > SMALL_CHUNK_BYTES) chunks.push(chunk)
  else chunks[chunks.length - 1] = Buffer.concat([last, chunk])
}

/** They share memory with `bytes`. */
export const piecesOf = (bytes: Buffer, sizeBytes: number): Buffer[] =>
  Array.from({ length: Math.ceil(bytes.length / sizeBytes) }, (_, at) =>
    bytes.subarray(at * sizeBytes, (at + 1) * sizeBytes),
  )
