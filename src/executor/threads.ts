// Runs batches in threads, so that an endless script does not block the node. A tenant has one batch at a time in each pool.
import { MessageChannel, Worker } from 'node:worker_threads'
import { bufferOf } from '../base/bytes-map.ts'
import type { Clock, Timer } from '../base/clock.ts'
import { asError } from '../base/errors.ts'
import { insiError } from '../contract/errors.ts'
import { NoRoom, TooSlow, outOfMemory } from '../redis/protocol/errors.ts'
import type { NodeMemory } from '../services/admission/memory/node-memory.ts'
import type { StateReader } from '../state/state-reader.ts'
import type { SharedStore } from '../state/thread-reader.ts'
import type { Engine, Pool } from './formats.ts'
import { movable } from './thread-messages.ts'
import type { ThreadData, ThreadMessage } from './thread-messages.ts'
import { THREADS_MAX, ThreadTurns } from './thread-turns.ts'

/** A script is ended after this time, even if it takes few steps. */
const SCRIPTS_MS_MAX = 5_000
/** Unless it comes from a signed token, it gets that time once more for this much that it is sent, reads or changes, up to a limit. */
const KIB_PER_TIME = 4 * 1024
/** The timeout also restarts each time the script reads or changes this much, so that it can finish on a busy node. */
const PROGRESS_KIB = 16
const TIMES_MAX = 24
/** For a brief batch whose script is stuck in a function of the interpreter. */
const BRIEF_MS_MAX = 500
const CHECK_MS = 250
/** For new objects. V8 would take several times as much in each thread, which is no faster. */
const YOUNG_MIB = 24
const LARGE_IDLE_MS_MAX = 60_000
/** A thread keeps much of the memory that it has needed. While the node is short of it, those that have handled this much end soon. */
const [GROWN_KIB, SHORT_IDLE_MS_MAX] = [1024, 1_000]

const takesTooLong = (msMax: number, isOfSignedToken: boolean, requestAt?: number): TooSlow =>
  new TooSlow(
    `ERR the command or script takes too long. The limit${isOfSignedToken ? ' for a signed token' : ''} is ${msMax} ms. Nothing was changed. Split it`,
    { limit: 'commandTime' },
    requestAt,
  )

interface Sort extends Pick<ThreadData, 'kind'> {
  /** The threads of a store end with it, when a snapshot has replaced it. */
  readonly store: SharedStore | undefined
}

const isSame = (one: Sort, other: Sort): boolean => one.kind === other.kind && one.store === other.store

interface Thread extends Sort, Omit<ThreadData, 'store'> {
  readonly worker: Worker
  usedMs: number
  hasGrown: boolean
}

interface ThreadsOptions {
  /** Without it, threads ask for all records. */
  readonly reader?: Pick<StateReader, 'sharedStore'>
  readonly msMax?: number
  readonly memory?: Pick<NodeMemory, 'isExhausted' | 'isShort'>
}

export class Threads implements Engine {
  readonly #clock: Clock
  readonly #msMax: number
  readonly #memory: ThreadsOptions['memory']
  readonly #reader: ThreadsOptions['reader']
  readonly #turns = new Map<Pool, ThreadTurns>()
  readonly #idle: Thread[] = []
  readonly #starting = new Set<Sort>()
  /** Batches without a thread. At least as many are starting. */
  readonly #waiting: (Sort & PromiseWithResolvers<Thread>)[] = []
  readonly #checks: Timer
  /** For writers, including those that are starting. */
  #threadCount = 0
  /** The memory that ordinary batches are about to use. Large jobs have reserved theirs. */
  #promisedBytes = 0
  #isPrepared = false
  #isClosed = false

  constructor(clock: Clock, { memory, msMax = SCRIPTS_MS_MAX, reader }: ThreadsOptions = {}) {
    this.#clock = clock
    this.#msMax = msMax
    this.#memory = memory
    this.#reader = reader
    this.#checks = clock.every(CHECK_MS, () => this.#check(), { unref: true })
  }

  /** Starting a thread takes longer than an election, so a node needs one before it becomes the leader. */
  prepare(): void {
    this.#isPrepared = true
  }

  #check(): void {
    const at = this.#idle.findIndex(({ hasGrown, kind, usedMs }) => {
      const idleMs = this.#clock.monotonicMs() - usedMs
      if (kind === 'large' && idleMs > LARGE_IDLE_MS_MAX) return true
      return hasGrown && idleMs > SHORT_IDLE_MS_MAX && this.#memory?.isShort() === true
    })
    if (at !== -1) void this.#idle.splice(at, 1)[0]?.worker.terminate()
    if (this.#needsWriter)
      this.#withStore(async (store) => (this.#needsWriter ? this.#add({ kind: 'writer', store }) : undefined)).catch(
        () => {},
      )
  }

  get #needsWriter(): boolean {
    return this.#threadCount === 0 && this.#isPrepared && !this.#isClosed && this.#reader !== undefined
  }

  #withStore<Result>(work: (store: Sort['store']) => Promise<Result>): Promise<Result> {
    const store = this.#reader?.sharedStore
    // It may be replaced during the wait.
    return store === undefined ? work(store) : store.whileOpen(() => work(this.#reader?.sharedStore))
  }

  /** If none is idle, it gets whichever is first: a new one, or one that has finished its batch. */
  #take(sort: Sort): Thread | Promise<Thread> {
    const at = this.#idle.findLastIndex((one) => isSame(one, sort))
    if (at !== -1) return this.#idle.splice(at, 1)[0] as Thread
    const waiting = { ...sort, ...Promise.withResolvers<Thread>() }
    this.#waiting.push(waiting)
    const countIn = (all: readonly Sort[]): number => all.filter((one) => isSame(one, sort)).length
    if (countIn(this.#waiting) > countIn([...this.#starting])) void this.#add(sort)
    return waiting.promise
  }

  async #add(sort: Sort): Promise<void> {
    this.#starting.add(sort)
    const thread = await this.#start(sort).catch(asError)
    this.#starting.delete(sort)
    if (thread instanceof Error) this.#nextWaiting(sort)?.reject(thread)
    else this.#keep(thread)
  }

  #nextWaiting(sort: Sort): PromiseWithResolvers<Thread> | undefined {
    const at = this.#waiting.findIndex((one) => isSame(one, sort))
    return at === -1 ? undefined : this.#waiting.splice(at, 1)[0]
  }

  #keep(thread: Thread): void {
    const waiting = this.#nextWaiting(thread)
    if (waiting !== undefined) return waiting.resolve(thread)
    const others = this.#idle.filter((one) => one.kind === thread.kind)
    thread.usedMs = this.#clock.monotonicMs()
    if (this.#isClosed || others.length >= THREADS_MAX) void thread.worker.terminate()
    else this.#idle.push(thread)
  }

  get readsValues(): boolean {
    return this.#reader?.sharedStore !== undefined
  }

  /** Rejects with TooSlow if the batch takes too long. */
  run(...[batch, answer, pool = 'value-writers', time, tenantId = 0]: Parameters<Engine['run']>): Promise<Buffer> {
    if (time?.isBrief === false && time.usedMs >= this.#msMax) return Promise.reject(takesTooLong(this.#msMax, true))
    const turns = this.#turns.get(pool) ?? new ThreadTurns(this.#clock)
    this.#turns.set(pool, turns)
    return turns.run(tenantId, (charge) =>
      this.#withStore((store) => this.#runNow(store, charge, batch, answer, pool, time)),
    )
  }

  close(): void {
    this.#isClosed = true
    this.#checks.cancel()
    for (const { worker } of this.#idle.splice(0)) void worker.terminate()
  }

  async #runNow(
    store: Sort['store'],
    charge: (heldMs: number) => void,
    ...[batch, answer, pool = 'value-writers', time]: Parameters<Engine['run']>
  ): Promise<Buffer> {
    const kind = pool.endsWith('-writers') ? 'writer' : pool.endsWith('-readers') ? 'reader' : 'large'
    const thread = await this.#take({ kind, store })
    const { answers, signal, worker } = thread
    const { promise, reject, resolve } = Promise.withResolvers<ThreadMessage>()
    // The longest wait for an answer or pause of the process does not count, because it may be an outage.
    const startMs = this.#clock.monotonicMs()
    const sentKib = batch.length / 1024
    signal[1] = signal[2] = 0
    // The request that runs at the first check gets the whole time, so it need not run again alone if it exceeds that.
    let slow: { readonly requestAt: number; readonly sinceMs: number } | undefined
    let [askedMs, longestWaitMs] = [Number.POSITIVE_INFINITY, 0]
    let progress = { kib: 0, afterMs: 0 }
    let dueMs = this.#clock.monotonicMs() + CHECK_MS
    const late = this.#clock.every(CHECK_MS, () => {
      const nowMs = this.#clock.monotonicMs()
      longestWaitMs = Math.max(longestWaitMs, nowMs - askedMs, nowMs - dueMs)
      dueMs = nowMs + CHECK_MS
      const kib = Atomics.load(signal, 1)
      if (kib >= progress.kib + PROGRESS_KIB) progress = { kib, afterMs: Math.floor(nowMs - startMs) }
      const earnedMs = Math.max(progress.afterMs, this.#msMax * Math.floor((sentKib + kib) / KIB_PER_TIME))
      const msMax = time === undefined ? Math.min(TIMES_MAX * this.#msMax, this.#msMax + earnedMs) : this.#msMax
      const usedMs = nowMs - startMs - longestWaitMs
      const requestAt = Atomics.load(signal, 2)
      slow ??= { requestAt, sinceMs: requestAt === 0 ? 0 : usedMs }
      if (kind === 'large' && this.#memory?.isExhausted() === true) reject(outOfMemory())
      else if (time?.isBrief === true) {
        if (usedMs >= BRIEF_MS_MAX) reject(new NoRoom())
      } else if (usedMs - slow.sinceMs + (time?.usedMs ?? 0) >= msMax)
        reject(takesTooLong(msMax, time !== undefined, requestAt === slow.requestAt ? requestAt : undefined))
    })
    const reply = (data: Buffer): void => {
      longestWaitMs = Math.max(longestWaitMs, this.#clock.monotonicMs() - askedMs)
      askedMs = Number.POSITIVE_INFINITY
      answers.postMessage(...movable(data))
      Atomics.store(signal, 0, 1)
      Atomics.notify(signal, 0)
    }
    let promisedBytes = 0
    const grant = (wantedBytes: number): boolean => {
      if (kind === 'large') return this.#memory?.isExhausted(wantedBytes) !== true
      const moreBytes = wantedBytes - promisedBytes
      if (this.#memory?.isExhausted(this.#promisedBytes + moreBytes) === true) return false
      this.#promisedBytes += moreBytes
      promisedBytes = wantedBytes
      return true
    }
    const onMessage = (message: ThreadMessage): void => {
      askedMs = this.#clock.monotonicMs()
      if (message.isDone) resolve(message)
      else if (message.wantedBytes !== undefined) reply(Buffer.of(Number(grant(message.wantedBytes))))
      else void answer(bufferOf(message.data)).then(reply)
    }
    const onExit = (): void => reject(insiError('OVERLOADED', 'The data of this node is being replaced'))
    worker.on('message', onMessage).once('error', reject).once('exit', onExit)
    let briefMs: number | undefined
    try {
      worker.postMessage(...movable(batch))
      const { data, processorMs } = await promise
      if (time?.isBrief === true) briefMs = processorMs
      worker.off('error', reject)
      thread.hasGrown ||= sentKib + Atomics.load(signal, 1) + data.length / 1024 >= GROWN_KIB
      this.#keep(thread)
      return bufferOf(data)
    } catch (error) {
      void worker.terminate()
      if ((error as { code?: string }).code !== 'ERR_WORKER_OUT_OF_MEMORY') throw error
      throw outOfMemory(error)
    } finally {
      worker.off('message', onMessage).off('exit', onExit)
      late.cancel()
      // Large jobs have already waited for their turn, and may hold locks.
      if (kind !== 'large') charge(this.#clock.monotonicMs() - startMs)
      this.#promisedBytes -= promisedBytes
      if (time !== undefined) time.usedMs += briefMs ?? Math.max(0, this.#clock.monotonicMs() - startMs - longestWaitMs)
    }
  }

  /** Resolves when the thread can run scripts. */
  async #start({ kind, store }: Sort): Promise<Thread> {
    const { port1: answers, port2 } = new MessageChannel()
    const signal = new Int32Array(new SharedArrayBuffer(3 * Int32Array.BYTES_PER_ELEMENT))
    const options = {
      name: 'scripts',
      workerData: { answers: port2, kind, signal, store: store?.address } satisfies ThreadData,
      transferList: [port2],
      resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MIB },
    }
    // Bundles contain the program.
    const worker = new Worker(new URL('./batch-thread.ts', import.meta.url), options)
    worker.unref()
    this.#threadCount += Number(kind === 'writer')
    const started = new Promise((resolve, reject) => worker.once('message', resolve).on('error', reject))
    const thread = { answers, kind, signal, store, worker, usedMs: 0, hasGrown: kind === 'large' }
    const end = async (): Promise<void> => {
      worker.ref()
      // It may be opening the store.
      await started.catch(() => {})
      await worker.terminate()
    }
    store?.users.add(end)
    // It may run out of memory at any time.
    worker.once('exit', () => {
      this.#threadCount -= Number(kind === 'writer')
      store?.users.delete(end)
      const at = this.#idle.indexOf(thread)
      if (at !== -1) this.#idle.splice(at, 1)
    })
    await started
    return thread
  }
}
