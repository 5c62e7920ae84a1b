// Uploads, replaces and downloads the files of a tenant, and checks that each has the content of its latest upload.
import { buffer } from 'node:stream/consumers'
import { violation } from './guarantees.ts'
import type { RecordedOperation, Violation } from './guarantees.ts'
import type { Due } from './sender.ts'
import type { TenantContext } from './tenants.ts'

const FILES_PER_TENANT = 8

interface File {
  readonly key: string
  /** The uploads whose content the file may have. Includes null if the file may not exist. */
  candidates: readonly (RecordedOperation | null)[]
  /** Increases when an upload starts or ends, so it is odd during an upload. */
  version: number
}

export class Files {
  readonly #context: TenantContext
  readonly #files = new Map<number, File>()
  /** Files with an upload whose outcome is unknown. They are never replaced again, because the upload may still be applied. */
  readonly #retired: File[] = []

  constructor(context: TenantContext) {
    this.#context = context
  }

  /** Replaces a random file. Does nothing if it is already being replaced. */
  async upload(due: Due): Promise<void> {
    const { apiKey, sender, fileTexts, random } = this.#context
    const at = random.int(FILES_PER_TENANT)
    const file = this.#files.get(at) ?? { key: `file-${at}-${this.#retired.length}`, candidates: [null], version: 0 }
    if (file.version % 2 === 1) return
    this.#files.set(at, file)
    file.version += 1
    const operation = sender.operation(`upload ${this.#nameOf(file)}`)
    const content = fileTexts.of(operation.id)
    const outcome = await sender.call({
      apiKey,
      operation,
      send: ({ blobs }) => blobs.set(file.key, content, { overwrite: true }),
      describe: () => `${content.length} bytes`,
      due,
    })
    file.version += 1
    if (outcome.type === 'ok') file.candidates = [operation]
    if (outcome.type !== 'unknown') return
    file.candidates = [...file.candidates, operation]
    this.#retired.push(file)
    this.#files.delete(at)
  }

  async download(due: Due): Promise<void> {
    const file = this.#files.get(this.#context.random.int(FILES_PER_TENANT))
    if (file !== undefined && file.version % 2 === 0) await this.#check(file, due)
  }

  /** Checks all files, and resolves with their total size. Null if the cluster did not respond. */
  async checkAll(): Promise<number | null> {
    let sizeBytes = 0
    for (const file of [...this.#files.values(), ...this.#retired]) {
      const found = await this.#check(file)
      if (found === null) return null
      sizeBytes += found
    }
    return sizeBytes
  }

  async #check(file: File, due?: Due): Promise<number | null> {
    const { apiKey, sender } = this.#context
    const operation = sender.operation(`download ${this.#nameOf(file)}`)
    const { candidates, version } = file
    const outcome = await sender.call({
      apiKey,
      operation,
      send: async ({ blobs }) => contentOf(await blobs.get(file.key)),
      describe: (content) => (content === null ? 'not found' : `${content.length} bytes`),
      due,
    })
    if (outcome.type !== 'ok') return null
    if (file.version === version)
      sender.scorecard.checked('files', this.#problemWith(outcome.value, candidates, operation))
    return outcome.value?.length ?? 0
  }

  #problemWith(
    content: string | null,
    candidates: readonly (RecordedOperation | null)[],
    operation: RecordedOperation,
  ): Violation | null {
    const id = content === null ? null : this.#context.fileTexts.idOf(content)
    const isDamaged = content !== null && id === null
    if (!isDamaged && candidates.some((one) => (one?.id ?? null) === id)) return null
    const message = content === null ? 'A file is missing' : 'A file does not have the content of its latest upload'
    return violation('files', message, ...candidates, operation)
  }

  #nameOf({ key }: File): string {
    return `${this.#context.name}/${key}`
  }
}

async function contentOf(chunks: AsyncIterable<Uint8Array> | undefined): Promise<string | null> {
  return chunks === undefined ? null : (await buffer(chunks)).toString('latin1')
}
