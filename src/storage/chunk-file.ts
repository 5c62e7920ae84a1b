// A file that is written completely or not at all, and read in chunks.
import { createReadStream } from 'node:fs'
import { open, rename, rm } from 'node:fs/promises'
import path from 'node:path'
import { missingAsUndefined, syncDirectory } from '../base/files.ts'

const FILE_MODE = 0o600
const READ_BYTES = 1024 * 1024

export class ChunkFile {
  readonly path: string

  constructor(file: string) {
    this.path = file
  }

  async write(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const unfinished = `${this.path}.part`
    try {
      const handle = await open(unfinished, 'w', FILE_MODE)
      try {
        for await (const chunk of chunks) await handle.writeFile(chunk)
        await handle.sync()
      } finally {
        await handle.close()
      }
      await rename(unfinished, this.path)
    } catch (error) {
      await rm(unfinished, { force: true })
      throw error
    }
  }

  /** Needs no room for a second file. `head` must fit into a sector, so that a crash cannot tear it. */
  async overwriteStart(head: Uint8Array): Promise<void> {
    const handle = await open(this.path, 'r+')
    try {
      await handle.writeFile(head)
      await handle.sync()
    } finally {
      await handle.close()
    }
  }

  /** Empty if the file does not exist. */
  async *read(): AsyncGenerator<Buffer> {
    try {
      for await (const chunk of createReadStream(this.path, { highWaterMark: READ_BYTES })) yield chunk as Buffer
    } catch (error) {
      missingAsUndefined(error as NodeJS.ErrnoException)
    }
  }

  async remove(): Promise<void> {
    await Promise.all([this.path, `${this.path}.part`].map((one) => rm(one, { force: true })))
    await syncDirectory(path.dirname(this.path))
  }
}
