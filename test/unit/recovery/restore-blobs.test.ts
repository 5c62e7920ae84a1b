// Content from a backup that turns out to be damaged.
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { encodeContentHead, encodePiece } from '../../../src/contract/backup-stream.ts'
import { FrameReader, snapshotCorrupt } from '../../../src/contract/frames.ts'
import type { Frame } from '../../../src/contract/frames.ts'
import { restoreBlobs } from '../../../src/recovery/restore-node.ts'
import { BlobFiles } from '../../../src/storage/blob-files.ts'

test('closes and removes the file that it was writing when the backup turned out to be damaged', async () => {
  const root = await mkdtemp(path.join(tmpdir(), 'insi-restore-blobs-'))
  try {
    const files = await BlobFiles.open(root)
    const frames = async function* (): AsyncGenerator<Frame> {
      const head = { contentId: Buffer.alloc(16), sha256: Buffer.alloc(32), sizeBytes: 9, tenantId: 0 }
      const bytes = [
        encodeContentHead({ ...head, headers: '', contentType: '', key: Buffer.from('a') }),
        encodePiece(Buffer.from('b')),
      ]
      yield* new FrameReader().push(Buffer.concat(bytes))
      throw snapshotCorrupt('it is damaged')
    }
    const restore = async (): Promise<void> => {
      for await (const _ of restoreBlobs({ frames, sizeBytes: 0 }, files));
    }
    await expect(restore()).rejects.toMatchObject({ code: 'SNAPSHOT_CORRUPT' })
    expect(await readdir(path.join(root, 'blob-content'))).toEqual([])
  } finally {
    await rm(root, { recursive: true })
  }
})
