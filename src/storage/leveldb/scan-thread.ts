// Reads long ranges of a LevelDB database in another thread. The `level` package creates an object for every key and value, and freeing
// hundreds of thousands of them can block a thread for 300 ms. This way, only the other thread waits. It sends many entries as one object.
import { Worker } from 'node:worker_threads'
import { must } from '../../base/assert.ts'
import { InsiError, messageOf } from '../../base/errors.ts'
import type { StoreAddress, StoreEntry } from '../ordered-store.ts'

/** Iterator options of the `level` package. */
export interface ScanOptions {
  readonly gte: Buffer
  readonly lt: Buffer
  readonly reverse: boolean
  readonly isOnlyCounted?: boolean
  readonly values: boolean
  readonly valueEncoding?: 'utf8'
  readonly highWaterMarkBytes: number
}

interface ScanRequest {
  /** ID of the scan. A scan has only one request in progress at a time. */
  readonly id: number
  readonly type: 'next' | 'skip' | 'close'
  /** Set only in the first request of a scan. */
  readonly options: ScanOptions | undefined
  readonly countMax: number
  readonly sizeBytesMax: number
}

interface ScanResponse {
  readonly id: number
  readonly skippedCount?: number
  /** The sizes of all keys and values: key, value, key, value, … */
  readonly sizes?: Uint32Array
  /** The keys and values themselves, in the same order. */
  readonly content?: Uint8Array
  readonly error?: { readonly message: string; readonly code: unknown; readonly causeCode: unknown }
}

export class ScanThread {
  isEnded = false
  readonly #worker: Worker
  readonly #waiting = new Map<number, PromiseWithResolvers<ScanResponse>>()
  readonly #ended = Promise.withResolvers<void>()
  #lastId = 0
  #isClosing = false

  private constructor(data: StoreAddress) {
    // Passed as text, so that the bundles do not need a separate file for the thread.
    this.#worker = new Worker(`(${serveScans.toString()})(${pack.toString()}, ${detached.toString()})`, {
      eval: true,
      workerData: data,
      name: 'scans',
    })
    this.#worker.unref()
    this.#worker.on('message', (answer: ScanResponse) => {
      const waiting = this.#waiting.get(answer.id)
      this.#waiting.delete(answer.id)
      if (this.#waiting.size === 0 && !this.#isClosing) this.#worker.unref()
      waiting?.resolve(answer)
    })
    // The thread can run out of memory, for example. The next scan then starts a new one.
    let reason = 'try again'
    this.#worker.on('error', (error) => (reason = messageOf(error)))
    this.#worker.on('exit', () =>
      this.#end(
        this.#isClosing
          ? closed()
          : new InsiError('OVERLOADED', `Could not read the keys, because the reader thread has ended: ${reason}`),
      ),
    )
  }

  static start(address: StoreAddress | undefined): ScanThread | undefined {
    return address && new ScanThread(address)
  }

  /**
   * Reads a range once, as it is at the first request. Rejects with an error of `level`, with STORAGE_CLOSED, or with OVERLOADED if the
   * thread has ended.
   */
  scan(options: ScanOptions) {
    const id = (this.#lastId += 1)
    let unsent: ScanOptions | undefined = options
    const ask = (type: ScanRequest['type'], countMax: number, sizeBytesMax: number): Promise<ScanResponse> => {
      const request = { id, type, options: unsent, countMax, sizeBytesMax }
      unsent = undefined
      return this.#ask(request)
    }
    return {
      next: async (countMax: number, sizeBytesMax: number) => unpack(await ask('next', countMax, sizeBytesMax)),
      skip: async (countMax: number) => (await ask('skip', countMax, Number.POSITIVE_INFINITY)).skippedCount ?? 0,
      close: async () => {
        if (unsent === undefined) await ask('close', 0, 0).catch(() => {})
      },
    }
  }

  /** Ends all scans with STORAGE_CLOSED, and resolves when the thread no longer uses the database. */
  async close(): Promise<void> {
    this.#isClosing = true
    this.#worker.ref()
    this.#worker.postMessage(null)
    await this.#ended.promise
  }

  #ask(request: ScanRequest): Promise<ScanResponse> {
    if (this.#isClosing || this.isEnded) return Promise.reject(closed())
    const waiting = Promise.withResolvers<ScanResponse>()
    this.#waiting.set(request.id, waiting)
    // The process must not end while something waits for the thread.
    this.#worker.ref()
    this.#worker.postMessage(request)
    return waiting.promise.then((answer) => {
      if (answer.error === undefined) return answer
      const { causeCode, code, message } = answer.error
      throw Object.assign(new Error(message, { cause: { code: causeCode, message } }), { code })
    })
  }

  #end(error: InsiError): void {
    this.isEnded = true
    for (const waiting of this.#waiting.values()) waiting.reject(error)
    this.#waiting.clear()
    this.#ended.resolve()
  }
}

/**
 * Lets an iterator outlive its snapshot, so that LevelDB never has a snapshot for long. Pass this to the iterator instead of `snapshot`, which
 * can then be closed. Also runs in the scan thread, so it can only use its parameter.
 *
 * While a snapshot exists, compactions keep all newer versions of each key. LevelDB 1.20 can then divide the versions of one key between
 * two tables of a level, and move only the table with the newest version to the next level. As it searches from the top, it returns an
 * outdated value. An open iterator does not need its snapshot, because it keeps the files that it reads.
 */
export function detached<Snapshot extends object>(snapshot: Snapshot): Snapshot {
  // The `level` package calls these methods to reject reads after the snapshot was closed.
  return Object.assign(Object.create(snapshot) as Snapshot, { ref() {}, unref() {} })
}

export function closed(): InsiError {
  return new InsiError('STORAGE_CLOSED', 'The store is closed.')
}

/** Reverses pack(). */
function unpack({ content, sizes = new Uint32Array() }: ScanResponse): StoreEntry[] {
  const bytes = Buffer.from(must(content, 'the answer has entries').buffer)
  const entries: StoreEntry[] = []
  let at = 0
  const empty = bytes.subarray(0, 0)
  const take = (sizeBytes = 0): Buffer => (sizeBytes === 0 ? empty : bytes.subarray(at, (at += sizeBytes)))
  for (let index = 0; index < sizes.length; index += 2) {
    entries.push({ key: take(sizes[index]), value: take(sizes[index + 1]) })
  }
  return entries
}

/** Packs keys and values into one large object, because it costs the receiver much less than many small ones. */
function pack(parts: readonly Uint8Array[], sizeBytes: number): Required<Pick<ScanResponse, 'content' | 'sizes'>> {
  const content = new Uint8Array(sizeBytes)
  const sizes = new Uint32Array(parts.length)
  let at = 0
  parts.forEach((part, index) => {
    if (part.length > 0) content.set(part, at)
    sizes[index] = part.length
    at += part.length
  })
  return { content, sizes }
}

interface LevelIterator {
  nextv(count: number): Promise<[Uint8Array, Uint8Array | undefined][]>
  close(): Promise<void>
}

interface LevelDatabase {
  open(): Promise<void>
  close(): Promise<void>
  snapshot(): { close(): Promise<void> }
  iterator(options: object): LevelIterator
}

/** The thread's program. It is passed as text, so it can only use its parameters and its own definitions. */
function serveScans(packed: typeof pack, detach: typeof detached): void {
  const { parentPort, workerData } = process.getBuiltinModule('node:worker_threads')
  const { location, packageFile } = workerData as StoreAddress
  const load = process.getBuiltinModule('node:module').createRequire(packageFile)
  const { Level } = load(packageFile) as { Level: new (location: string, options: object) => LevelDatabase }
  const options = { keyEncoding: 'view', valueEncoding: 'view', multithreading: true, createIfMissing: false }
  const db = new Level(location, options)
  const opened = db.open()
  const iterators = new Map<number, LevelIterator>()
  const noValue = new Uint8Array()
  // Keys that are only counted become strings, which cost much less than buffers. The bounds of the range stay bytes.
  const counted = { name: 'counted', format: 'utf8', encode: (bound: unknown) => bound, decode: String }

  async function read(
    iterator: LevelIterator,
    { countMax, sizeBytesMax, type }: ScanRequest,
  ): Promise<Partial<ScanResponse>> {
    const parts: Uint8Array[] = []
    let [count, sizeBytes] = [0, 0]
    while (count < countMax && sizeBytes < sizeBytesMax) {
      const entries = await iterator.nextv(countMax - count)
      if (entries.length === 0) break
      count += entries.length
      for (const [key, value = noValue] of type === 'skip' ? [] : entries) {
        parts.push(key, value)
        sizeBytes += key.length + value.length
      }
    }
    return type === 'skip' ? { skippedCount: count } : packed(parts, sizeBytes)
  }

  async function answer(request: ScanRequest): Promise<Partial<ScanResponse>> {
    await opened
    const { id, type } = request
    if (request.options !== undefined) {
      const snapshot = db.snapshot()
      const encoding = request.options.isOnlyCounted === true ? { keyEncoding: counted } : {}
      iterators.set(id, db.iterator({ ...request.options, ...encoding, snapshot: detach(snapshot) }))
      await snapshot.close()
    }
    const iterator = iterators.get(id)
    if (type !== 'close' && iterator !== undefined) return read(iterator, request)
    iterators.delete(id)
    await iterator?.close()
    return {}
  }

  parentPort?.on('message', (request: ScanRequest | null) => {
    if (request === null) {
      void opened.then(() => db.close()).finally(() => parentPort.close())
      return
    }
    answer(request).then(
      (found) => {
        const moved = [found.content?.buffer, found.sizes?.buffer].filter((one) => one !== undefined)
        parentPort.postMessage({ ...found, id: request.id }, moved as ArrayBuffer[])
      },
      ({ cause, code, message }: { message: string; code?: unknown; cause?: { code?: unknown } }) =>
        parentPort.postMessage({ id: request.id, error: { message, code, causeCode: cause?.code } }),
    )
  })
}
