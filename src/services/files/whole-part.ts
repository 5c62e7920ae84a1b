// Holds back a part of an upload until all of it has arrived. Other nodes copy an upload while it grows, so bytes whose checksum turns out
// to be wrong could not be taken out again.
import { BLOB_CROWDED_BYTES, BLOB_WRITE_BYTES } from '../../contract/limits.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import { CONTENT_ID_BYTES, contentNameOf } from './blob-storage.ts'
import { ContentWriter } from './content-writer.ts'
import { ArrivingContent } from './upload-quota.ts'
import type { BlobDeps } from './upload.ts'

/** Writes `chunks` to a temporary file, and then passes its content to `use`. Does not call that if `chunks` throws. */
export async function withWholePart<Result>(
  deps: BlobDeps,
  {
    chunks,
    tenantId,
    key,
  }: { readonly chunks: AsyncIterable<Buffer>; readonly tenantId: TenantId; readonly key: Buffer },
  use: (chunks: AsyncIterable<Buffer>) => Promise<Result>,
): Promise<Result> {
  const writer = new ContentWriter(await deps.files.create(contentNameOf(deps.random.bytes(CONTENT_ID_BYTES))))
  const arriving = new ArrivingContent(deps, tenantId)
  arriving.setKey(key)
  try {
    let checkedBytes = 0
    for await (const chunk of chunks) {
      await deps.transfers.admit(tenantId, chunk.length)
      await writer.add(chunk, BLOB_CROWDED_BYTES)
      if (writer.sizeBytes - checkedBytes >= BLOB_WRITE_BYTES) arriving.reach((checkedBytes = writer.sizeBytes))
    }
    await writer.writeRest()
    // From here on, the bytes count as those of the upload.
    arriving.end()
    return await use(piecesOf(writer))
  } finally {
    arriving.end()
    await writer.discard()
  }
}

async function* piecesOf(writer: ContentWriter): AsyncGenerator<Buffer> {
  for (let at = 0; at < writer.sizeBytes; at += BLOB_CROWDED_BYTES)
    yield await writer.read(at, Math.min(BLOB_CROWDED_BYTES, writer.sizeBytes - at))
}
