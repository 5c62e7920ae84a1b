// Uploads the files of an import while their parts are being read. A file replaces its key only if it has the size and the hash in its lines.
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import { ClientError } from '../../client/errors.ts'
import { uploadStream } from '../../client/uploads/upload.ts'
import { BINARY_CONTENT_TYPE } from '../../contract/route.ts'
import { invalidArgument } from '../command.ts'
import type { FilePart, ImportedEntry } from './import-entry.ts'
import type { Target } from './import-target.ts'

/** Each upload waits for the disks of several nodes. */
const UPLOADS_AT_ONCE_MAX = 8

type FileEntry = ImportedEntry & { readonly file: FilePart }

export class FileWriter {
  storedCount = 0
  sentBytes = 0
  readonly #target: Target
  readonly #uploads: Upload[] = []
  #open: Upload | undefined

  constructor(target: Target) {
    this.#target = target
  }

  /** The first part of the file that is not complete yet. An import can only continue from there. */
  get unfinished(): ImportedEntry | undefined {
    return this.#open?.first
  }

  /** Resolves when the files that end with one of these parts are stored. */
  async write(parts: readonly FileEntry[], isEnd: boolean): Promise<void> {
    for (const entry of parts) {
      if (this.#open === undefined) {
        // If a key repeats, its last file must win.
        const isRepeated = this.#uploads.some(({ first }) => first.key === entry.key)
        await this.#waitFor(isRepeated ? 0 : UPLOADS_AT_ONCE_MAX - 1)
        this.#uploads.push((this.#open = new Upload(this.#target, entry)))
      }
      await this.#open.add(entry)
      this.sentBytes += entry.file.content.length
      if (entry.file.isLast) this.#open = undefined
    }
    if (isEnd && this.#open !== undefined) throw incomplete(this.#open.first)
    await this.#waitFor(this.#open === undefined ? 0 : 1)
  }

  /** Cancels the unfinished upload after an error, and counts the others. */
  async cleanUp(): Promise<void> {
    this.#open?.cancel()
    while (this.#uploads.length > 0) await this.#waitFor(0).catch(() => {})
  }

  async #waitFor(remainingCount: number): Promise<void> {
    while (this.#uploads.length > remainingCount) {
      await this.#uploads.shift()?.done
      this.storedCount += 1
    }
  }
}

const incomplete = ({ location }: ImportedEntry): Error =>
  invalidArgument(`${location}: the parts of this file do not add up to its size and its sha256`)

class Upload {
  readonly first: FileEntry
  readonly done: Promise<unknown>
  readonly #content = new PassThrough()
  readonly #hash = createHash('sha256')
  readonly #failed = new AbortController()
  #sizeBytes = 0

  constructor({ http, signal }: Target, first: FileEntry) {
    const { expires, sha256: _sha256, size: _size, ...fields } = first.file.facts
    const upload = {
      http: expires === undefined ? http : http.withHeaders({ expires }),
      fields: { ...fields, overwrite: true },
      contentType: BINARY_CONTENT_TYPE,
      options: { signal },
    }
    this.first = first
    // Without a size, the file is only stored once its content has ended.
    this.done = uploadStream(upload, { size: null, stream: () => this.#content }).catch((error: unknown) => {
      if (error instanceof ClientError) error.message = `${first.location}: ${error.message}`
      throw error
    })
    this.done.catch(() => this.#failed.abort())
  }

  async add({ file: { content, isLast }, key }: FileEntry): Promise<void> {
    const { sha256, size } = this.first.file.facts
    this.#hash.update(content)
    this.#sizeBytes += content.length
    if (key !== this.first.key || (isLast && (this.#sizeBytes !== size || this.#hash.digest('hex') !== sha256)))
      throw incomplete(this.first)
    if (isLast) return void this.#content.end(content)
    if (!this.#content.write(content))
      await once(this.#content, 'drain', { signal: this.#failed.signal }).catch(() => this.done)
  }

  cancel(): void {
    this.#content.destroy()
  }
}
