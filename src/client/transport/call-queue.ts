// Sends calls that are made at the same time in one request. Calls on the same key take effect in the order in which they were made.
import type { ErrorCode } from '../../contract/errors.ts'
import { EVENTS } from '../../contract/event-routes.ts'
import { CACHE, VALUES } from '../../contract/key-value-routes.ts'
import type { Route, OutputOf } from '../../contract/route.ts'
import { TRANSACTIONS } from '../../contract/transaction-routes.ts'
import { ClientError } from '../errors.ts'
import type { ErrorFacts } from '../errors.ts'
import { jsonOf } from '../exact-json.ts'
import { OPERATION_CHARS_MAX } from '../options.ts'
import type { CallOptions } from '../options.ts'
import { Slots } from './endpoints.ts'
import { isPipeline } from './pipelines.ts'
import type { Pipeline } from './pipelines.ts'
import { isNodeSpecific } from './retry.ts'

const BATCH_CHARS_MAX = 256 * 1024
/** What the server accepts. */
const BATCH_CALLS_MAX = 1024
/** Counted for each read among writes, so that the values in the response do not become too large for the server. */
const READ_CHARS = 2 * 1024
/** If the server rejects a whole batch, it is sent again in this many parts. */
const PARTS = 4
/**
 * Unfinished batches of each kind. The server processes them one after the other, and rejects those that wait too long. A retry does not
 * wait behind newer batches, because its idempotency key would expire.
 */
const BATCHES_MAX = 2

/** The operation for each route of a single key or topic. The others never have a target. */
const OPERATIONS = new Map<Route, { readonly op: string; readonly space?: 'cache' }>([
  ...Object.entries(VALUES).map(([op, route]) => [route, { op }] as const),
  ...Object.entries(CACHE).map(([op, route]) => [route, { op, space: 'cache' }] as const),
  [EVENTS.publish, { op: 'publish' }],
])

/** Values, the cache and events have their own batches, so that none waits for another. Reads need no idempotency key. */
const READS: Route = { ...TRANSACTIONS.batch, kind: 'node' }
const CACHE_READS: Route = { ...READS, space: 'cache' }
const WRITES: Route = TRANSACTIONS.batch
const CACHE_WRITES: Route = { ...WRITES, space: 'cache' }
const EVENT_WRITES: Route = { ...WRITES }
const isRead = (batchRoute: Route | undefined): boolean => batchRoute?.kind === 'node'

/** A call that uses a single key or topic, or has Redis commands. */
interface Operation {
  /** The key and its kind of data, in this order. */
  readonly target: string | undefined
  /** The route of the batches that the call can be part of. */
  readonly batchRoute: Route
  /** The operation in a batch, as JSON. Undefined if the call has to be sent alone. */
  readonly text: string | undefined
  /** What it counts toward the size of a batch, if that is not the length of `text`. */
  readonly sizeChars?: number
  readonly commandCount?: number
}

interface Call extends Partial<Operation> {
  readonly route: Route
  readonly options: CallOptions
  /** Sends the call alone. */
  readonly send: (signal: AbortSignal) => Promise<unknown>
}

/** Sends requests. */
interface Sender {
  /** Waits until a request to `route` can be sent. Each call must be followed by a request or by `leave`. */
  enter(route: Route): Promise<void>
  leave(route: Route): void
  /** Sends a batch. `operations` is JSON. */
  share(route: Route, operations: string, options: CallOptions): Promise<SharedResults>
  /** Sends the commands of these calls, and resolves with all replies. `commands` is JSON. */
  pipe(route: Pipeline, commands: string, calls: readonly Call[], signal: AbortSignal): Promise<unknown[]>
}

interface QueuedCall extends Call {
  readonly resolve: (output: unknown) => void
  readonly reject: (error: unknown) => void
  readonly onAbort: () => void
  isAborted: boolean
  readonly queue: Queue
  batch?: Batch
}

/** The calls of one request. */
interface Batch {
  readonly route: Route
  readonly calls: QueuedCall[]
  sizeChars: number
  /** Cancels the request. */
  readonly stop: AbortController
}

/** The calls on one key or topic. */
interface Queue {
  runningCount: number
  /** The newest running call is in this batch. */
  batch?: Batch
  readonly waiting: QueuedCall[]
}

/** Returns undefined if the call does not use a single key or topic. `canShare`: its options allow it to be part of a batch. */
export function operationOf(
  route: Route,
  fields: Readonly<Record<string, unknown>>,
  canShare: boolean,
): Operation | undefined {
  const operation = OPERATIONS.get(route)
  const { db = '', key = fields['topic'], meta } = fields
  if (operation === undefined || key === undefined) return undefined
  const { op, space } = operation
  const [reads, writes] = space === undefined ? [READS, WRITES] : [CACHE_READS, CACHE_WRITES]
  const isOperation = op !== 'getdel' && meta === undefined && (op !== 'delete' || fields['revision'] === undefined)
  // Until an upgrade is confirmed, `keep_ttl` is refused, and the other calls of its batch would fail with it.
  const isPossible = canShare && isOperation && fields['keep_ttl'] === undefined
  const text = isPossible ? jsonOf({ ...operation, ...fields }) : ''
  return {
    target: `${key as string}\0${space ?? op === 'publish'}${db as string}`,
    batchRoute: op === 'publish' ? EVENT_WRITES : op === 'get' ? reads : writes,
    text: isPossible && text.length <= OPERATION_CHARS_MAX ? text : undefined,
  }
}

export class CallQueue {
  readonly #sender: Sender
  readonly #queues = new Map<string | undefined, Queue>()
  /** The newest request to each route that is waiting for a connection. Further calls can join a batch. */
  readonly #open = new Map<Route | undefined, Batch>()
  /** For each route of batches. */
  readonly #slots = new Map<Route, Slots>()

  constructor(sender: Sender) {
    this.#sender = sender
  }

  /** Rejects with the abort reason as soon as the call's signal aborts. */
  add(call: Call): Promise<unknown> {
    const { options, target } = call
    const { signal } = options
    signal?.throwIfAborted()
    const { promise, reject, resolve } = Promise.withResolvers<unknown>()
    const onAbort = (): void => {
      queued.isAborted = true
      reject(signal?.reason)
      // Other calls may still need the request, or join the batch until it is sent.
      const { batch } = queued
      if (this.#open.get(batch?.route) !== batch && batch?.calls.every((call) => call.isAborted) === true)
        batch.stop.abort(signal?.reason)
    }
    const queue = this.#queues.get(target) ?? { runningCount: 0, waiting: [] }
    const queued: QueuedCall = { ...call, resolve, reject, onAbort, isAborted: false, queue }
    signal?.addEventListener('abort', onAbort)
    if (target !== undefined) this.#queues.set(target, queue)
    queue.waiting.push(queued)
    this.#advance(queue)
    return promise
  }

  /** Starts the next calls, except those that have to wait for earlier ones. Reads can run together, and so can the calls of a batch. */
  #advance(queue: Queue): void {
    let count = 0
    for (const call of queue.waiting) {
      const { options, route, text } = call
      const newest = queue.runningCount > 0 ? queue.batch : undefined
      // A read can be part of the batch with the write before it.
      const isAmongWrites = isRead(call.batchRoute) && (newest?.route === WRITES || newest?.route === CACHE_WRITES)
      const batchRoute = isAmongWrites ? newest.route : call.batchRoute
      const open = text === undefined ? undefined : this.#open.get(batchRoute)
      const canJoin =
        open !== undefined &&
        open.calls.length < BATCH_CALLS_MAX &&
        open.sizeChars < BATCH_CHARS_MAX &&
        open.calls[0]?.options.timeoutMs === options.timeoutMs
      const areReads = isRead(batchRoute) && isRead(newest?.calls[0]?.batchRoute)
      if (newest !== undefined && !areReads && !(canJoin && open === newest)) break
      if (text !== undefined && !this.#slots.has(batchRoute as Route))
        this.#slots.set(batchRoute as Route, new Slots(BATCHES_MAX))
      const batch = canJoin ? open : this.#begin(text === undefined ? route : (batchRoute as Route))
      batch.calls.push(call)
      batch.sizeChars += (call.sizeChars ?? text?.length ?? 0) + (isAmongWrites ? READ_CHARS : 0)
      call.batch = queue.batch = batch
      queue.runningCount += 1
      count += 1
    }
    queue.waiting.splice(0, count)
  }

  #begin(route: Route): Batch {
    const batch: Batch = { route, calls: [], sizeChars: 0, stop: new AbortController() }
    this.#open.set(route, batch)
    void this.#run(batch)
    return batch
  }

  async #run(batch: Batch): Promise<void> {
    const { calls, route } = batch
    const slots = this.#slots.get(route)
    await slots?.take()
    await this.#sender.enter(route)
    if (this.#open.get(route) === batch) this.#open.delete(route)
    await this.#send(calls, batch)
    slots?.release()
    for (const { queue, onAbort, options, target } of calls) {
      options.signal?.removeEventListener('abort', onAbort)
      if (--queue.runningCount > 0) continue
      if (queue.waiting.length === 0) this.#queues.delete(target)
      else this.#advance(queue)
    }
  }

  /** Settles the calls, with a single request if possible. */
  async #send(all: readonly QueuedCall[], batch: Batch): Promise<void> {
    const { route, stop } = batch
    const { signal } = stop
    const calls = all.filter(({ isAborted }) => !isAborted)
    const [first] = calls
    if (first === undefined) return this.#sender.leave(route)
    if (calls.length === 1) return first.send(signal).then(first.resolve, first.reject)
    let rest = calls
    let countMax = Math.ceil(calls.length / PARTS)
    try {
      const operations = calls.map(({ text }) => text).join()
      if (isPipeline(route)) return distribute(calls, route, await this.#sender.pipe(route, operations, calls, signal))
      rest = settle(calls, await this.#sender.share(route, operations, { ...first.options, signal }))
      // The server could not process more at once, or the rest needs requests of their own to explain what is wrong.
      countMax = Math.max(1, calls.length - rest.length)
    } catch (error) {
      rest = calls.filter((call) => canSucceed(call.route, error) || mayBeTooMuchToRead(route, error))
      if (isDiskFull(error)) {
        // A second attempt with the same calls would fail, too.
        if (rest.length === calls.length) rest = []
        countMax = calls.length
      }
      for (const call of calls) if (!rest.includes(call)) call.reject(failureOf(call.route, error))
    }
    for (let at = 0; at < rest.length; at += countMax) {
      await this.#sender.enter(route)
      await this.#send(rest.slice(at, at + countMax), batch)
    }
  }
}

/** Gives each call the replies that it would have got alone. */
function distribute(calls: readonly QueuedCall[], { opening }: Pipeline, replies: readonly unknown[]): void {
  const first = replies.slice(0, opening.length)
  let at = opening.length
  for (const { commandCount = 0, resolve } of calls) resolve([...first, ...replies.slice(at, (at += commandCount))])
}

/** Settles the calls of a batch, except those that have to be sent again, which it returns. */
function settle(calls: readonly QueuedCall[], { facts, results }: SharedResults): QueuedCall[] {
  const newest = new Map<string | undefined, number>()
  for (const [at, { batchRoute, target }] of calls.entries())
    if (!isRead(batchRoute) && results[at]?.ok === true) newest.set(target, at)
  const refused = results.filter(({ ok }) => !ok)
  // A separate request gets the complete error, and can evict others to make room. The error alone is not worth many requests.
  const canRepeat =
    refused.length <= PARTS || refused.some(({ errorType = '' }) => /^(TOO|MEM|VALUE_TOO)/.test(errorType))
  const repeated = new Set<string | undefined>()
  return calls.filter((call, at) => {
    const { batchRoute, target } = call
    const result = results[at] as SharedResult
    const { data, ok, revision = 0 } = result
    const isOverwritten = (newest.get(target) ?? 0) > at
    // A read must see the writes before it, even if they are repeated.
    if (!isOverwritten && (ok ? isRead(batchRoute) && repeated.has(target) : canRepeat)) return repeated.add(target)
    if (!ok) call.reject(refusalOf(call.route, result, facts))
    else if (isRead(batchRoute)) call.resolve(data === undefined ? undefined : result)
    // All writes of a batch have the same revision, but the key no longer has the revision of a write that was overwritten.
    else call.resolve(isOverwritten ? { ...result, revision: revision - 1 } : result)
    return false
  })
}

type SharedResult = OutputOf<typeof TRANSACTIONS.batch>['results'][number]

/** The response to a batch. */
export interface SharedResults {
  readonly results: readonly SharedResult[]
  /** For the errors of single operations. */
  readonly facts: ErrorFacts
}

/** These errors say nothing about the operations in a request. */
const GENERAL_STATUSES: readonly number[] = [401, 408, 429]

/** The statuses of errors that depend on what the key contains. All others have 400. */
const STATUSES: Readonly<Record<string, number>> = {
  KEY_NOT_FOUND: 404,
  KEY_EXISTS: 409,
  CAS_MISMATCH: 409,
  REVISION_MISMATCH: 409,
  CAS_KEY_MISSING: 412,
}

const isDiskFull = (error: unknown): boolean => error instanceof ClientError && error.code === 'DISK_FULL'

/** Whether a call can succeed in a smaller batch than the one that the server rejected. Nothing was changed. */
function canSucceed({ path }: Route, error: unknown): boolean {
  if (!(error instanceof ClientError) || error.code === 'OUTCOME_UNKNOWN') return false
  if (isDiskFull(error)) return /(get|delete)$/.test(path)
  const { status = 0 } = error.facts
  return status >= 400 && !isNodeSpecific(error) && !GENERAL_STATUSES.includes(status)
}

/** Replies that are too large together are an unknown outcome for a node, and an unexpected answer without a status for the client. */
function mayBeTooMuchToRead(route: Route, error: unknown): boolean {
  if (!isPipeline(route) || !route.onlyReads || !(error instanceof ClientError)) return false
  return error.code === 'OUTCOME_UNKNOWN' || (error.code === 'UNEXPECTED_ANSWER' && error.facts.status === undefined)
}

/** The error for a call whose whole batch failed. */
function failureOf({ kind, path }: Route, error: unknown): unknown {
  if (!(error instanceof ClientError)) return error
  const { code, facts, message } = error
  const { method, url = '' } = facts
  const own = { ...facts, method: kind === 'write' ? 'POST' : 'GET', url: url.replace(TRANSACTIONS.batch.path, path) }
  // A batch of reads can go through the server's log, like a write.
  if (kind === 'read' && code === 'OUTCOME_UNKNOWN')
    return new ClientError('READ_TIMEOUT', 'The cluster did not confirm the read in time', own)
  const text = message.replace(`${method} ${url}`, `${own.method} ${own.url}`)
  return new ClientError(code as ErrorCode, text, own, error.cause)
}

/** The error for an operation that was rejected, if its call cannot be sent alone. `facts` describe the response. */
function refusalOf(
  route: Route,
  { current = 0, errorType = '', hint = '', limit, message = '' }: SharedResult,
  facts: ErrorFacts,
): unknown {
  const quota = limit === undefined ? {} : { quota: { current, limit } }
  const own = { ...facts, ...quota, hint, status: STATUSES[errorType] ?? 400, isApiAnswer: true }
  return failureOf(route, new ClientError(errorType as ErrorCode, message, own))
}
