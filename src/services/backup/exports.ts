// Exports a tenant as it is at one moment. Like a backup, an export keeps snapshots open, so their number is limited. It reads only the keys
// of its tenant, in short steps that wait in the tenant's queue.
import { createHash } from 'node:crypto'
import { shownTime } from '../../base/clock-ahead.ts'
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { InsiError, LimitError } from '../../base/errors.ts'
import { atOneMoment, heldEntriesOf } from '../../cache/cache-state.ts'
import type { CacheState } from '../../cache/cache-state.ts'
import { insiError } from '../../contract/errors.ts'
import { EXPORT_END, EXPORT_HEADER, EXPORT_VERSION, ExportProof } from '../../contract/export-format.ts'
import { BOTH_SPACES, EXPORTS_MAX, EXPORTS_PER_TENANT_MAX, ITERATE_PAGE_BYTES_MAX } from '../../contract/limits.ts'
import { DEFAULT_CACHE_BITS, databaseOfKey, databasesInBits, nameOf } from '../../state/database-keys.ts'
import type { PinnedKeys } from '../../state/snapshots/pinned-keys.ts'
import type { StateMachine } from '../../state/state-machine.ts'
import { hasAllKeys } from '../access/grants.ts'
import type { NodeMemory } from '../admission/memory/node-memory.ts'
import { UNITS } from '../admission/work.ts'
import type { Parts } from '../parts.ts'
import { usesSignedToken } from '../requests/caller.ts'
import type { Caller } from '../requests/caller.ts'
import { hasLostAccess } from '../requests/stream-access.ts'
import type { LargeCommits } from '../values/large-commits.ts'
import { jsonOf, linesOf } from './export-lines.ts'
import type { ExportReaders } from './export-lines.ts'
import { describedScope, isCovered, scopesOf } from './export-scopes.ts'
import type { AskedPart, Scope } from './export-scopes.ts'
import { Pins } from './pin.ts'
import type { Pin, PinDeps } from './pin.ts'

/** Other work gets its turn after this time. */
const STEP_MS = 1
/** Text is sent when there is this much, or when it has waited this long. */
const [CHUNK_BYTES, CHUNK_WAIT_MS] = [64 * 1024, 1_000]
const CHECK_MS = 250
/** How long the leader holds back the tenant's mixed writes and large commits. It doubles with each attempt. */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [50, 1_600]

export interface ExportServiceDeps extends PinDeps, Parts<'locks' | 'queues' | 'readGate'> {
  /** Shows the cluster's time. */
  readonly stateClock: Clock
  readonly snapshots: Pick<StateMachine, 'loaded'>
  readonly cacheState: Pick<CacheState, 'machine'>
  readonly largeCommits: Pick<LargeCommits, 'pause'>
  readonly nodeMemory: Pick<NodeMemory, 'isExhausted'>
  readonly version: string
}

export interface ExportClient extends ExportReaders {
  /** Aborts when it has disconnected. */
  readonly signal: AbortSignal
  /** Resolves when it can take more. Rejects if `signal` aborts first. */
  send(chunk: Buffer, signal: AbortSignal): Promise<void>
  /** Resolves when the rate limits allow another request. Rejects if `signal` aborts first. */
  pay(signal: AbortSignal): Promise<void> | undefined
}

/** The tenant at one moment. */
interface Moment {
  readonly timeMs: number
  readonly clockAheadMs: number
  readonly name: string
  readonly cacheBits: number
  /** With the files. */
  readonly stored: PinnedKeys
  /** Null if it is not needed, or no longer. Its snapshot keeps the replaced entries of all tenants in memory. */
  cache: PinnedKeys | null
}

const close = async ({ cache, stored }: Moment): Promise<void> =>
  void (await Promise.all([stored.close(), cache?.close()]))

/** An application can give each of its users or devices a token, or an API key for some of the keys. */
const mayBeUser = (caller: Caller): boolean => usesSignedToken(caller) || !hasAllKeys(caller, 'read')

export class ExportService {
  readonly #deps: ExportServiceDeps
  readonly #pins: Pins
  readonly #running = new Map<Pin, Caller>()

  constructor(deps: ExportServiceDeps) {
    this.#deps = deps
    this.#pins = new Pins(deps)
  }

  /** The exports in progress. */
  get count(): number {
    return this.#running.size
  }

  /** Aborts all exports, and resolves once they have released the store. */
  stop(): Promise<void> {
    return this.#pins.stop()
  }

  /** Sends an export that has every write acknowledged before the call. If it rejects, the last line has not been sent. */
  async run(caller: Caller, asked: AskedPart, client: ExportClient): Promise<void> {
    const { clock, nodeMemory } = this.#deps
    const scopes = scopesOf(caller, asked)
    this.#requireSlot(caller)
    const pin = this.#pins.begin('an export', 0)
    const signal = AbortSignal.any([pin.signal, client.signal])
    this.#running.set(pin, caller)
    let moment: Moment | undefined
    const check = (): void => {
      try {
        this.#requireAccess(caller)
        if (moment?.cache && nodeMemory.isExhausted())
          throw new LimitError('nodeMemory', 'OVERLOADED', 'The node has too little memory to export the cache')
      } catch (error) {
        pin.abort(error)
      }
    }
    const timer = clock.every(CHECK_MS, check, { unref: true })
    try {
      if (scopes.some(({ space }) => space === 'blob')) pin.keepContent(caller.tenantId)
      moment = await this.#momentFor(caller, scopes, signal)
      pin.noteSnapshot()
      await this.#send(caller, scopes, moment, { ...client, signal })
    } catch (error) {
      signal.throwIfAborted()
      if (!(error instanceof InsiError) || error.code !== 'STORAGE_CLOSED') throw error
      throw insiError('READ_TIMEOUT', 'This node has received a new copy of the data during the export')
    } finally {
      timer.cancel()
      this.#running.delete(pin)
      await Promise.resolve(moment && close(moment)).finally(() => pin.release())
    }
  }

  /** The users of applications only get half of the slots, so that they cannot prevent a nightly export. */
  #requireSlot(caller: Caller): void {
    const all = [...this.#running.values()]
    const isFull = (callers: readonly Caller[], share: number): boolean =>
      callers.length >= share * EXPORTS_MAX ||
      callers.filter(({ tenantId }) => tenantId === caller.tenantId).length >= share * EXPORTS_PER_TENANT_MAX
    if (isFull(all, 1) || (mayBeUser(caller) && isFull(all.filter(mayBeUser), 1 / 2)))
      throw new LimitError('exports', 'OVERLOADED', 'Too many exports are in progress on this node')
  }

  #requireAccess(caller: Caller): void {
    const { clock, readGate, reader } = this.#deps
    readGate.requireAccess(caller)
    if (hasLostAccess(reader, clock, caller))
      throw insiError('AUTHENTICATION_FAILED', 'Unauthorized: access has ended during the export.')
  }

  /** A backup leaves out the cache entries that a mixed write is changing. An export needs a moment without such a write. */
  async #momentFor(caller: Caller, scopes: readonly Scope[], signal: AbortSignal): Promise<Moment> {
    const { cacheState, clock, largeCommits, locks, readGate, reader, snapshots, stateClock } = this.#deps
    const { tenantId } = caller
    const hasCache = scopes.some(({ space }) => space === 'cache')
    const barrier = async (): Promise<void> => {
      await readGate.enter(caller, 'linearizable', hasCache ? BOTH_SPACES : ['value'])
      signal.throwIfAborted()
      this.#pins.usableOrigin()
    }
    let pauseMs = PAUSE_MS_MIN
    const makeWay = async (): Promise<void> => {
      await locks.untilFree(tenantId, BOTH_SPACES)
      // Otherwise, one user of an application could hold up the writes of all others.
      await (usesSignedToken(caller) ? delay(clock, pauseMs, signal) : largeCommits.pause(tenantId, pauseMs))
    }
    const take = (): Moment => {
      const { cacheBits = DEFAULT_CACHE_BITS, name = '' } = reader.tenant(tenantId) ?? {}
      const timeMs = Math.floor(Math.max(stateClock.nowMs(), reader.timeMs))
      const stored = reader.pin('value', tenantId)
      const { clockAheadMs } = this.#deps.replicator
      return { timeMs, clockAheadMs, name, cacheBits, stored, cache: hasCache ? reader.pin('cache', tenantId) : null }
    }
    for (; pauseMs <= PAUSE_MS_MAX; pauseMs *= 2) {
      const isInMemory = hasCache && reader.isCacheInMemory
      const steps = { barrier, waitFor: makeWay, take, close }
      const cache = { machine: cacheState.machine, residence: { isInMemory } }
      const { held, taken } = await atOneMoment(snapshots, cache, steps, tenantId)
      const hasMoved = hasCache && reader.isCacheInMemory !== isInMemory
      const isExported = (key: Buffer): boolean => isCovered(scopes, databaseOfKey('cache', key), nameOf(key))
      if (!hasMoved && !heldEntriesOf(held, tenantId).some(isExported)) return taken
      await close(taken)
      await makeWay()
    }
    throw insiError('READ_TIMEOUT', 'Transactions kept changing the cache, so the export could not begin')
  }

  async #send(caller: Caller, scopes: readonly Scope[], moment: Moment, client: ExportClient): Promise<void> {
    const { clock, queues, replicator } = this.#deps
    const { signal } = client
    const proof = new ExportProof(createHash('sha256'))
    let [text, unpaidBytes, sentAtMs, steppedAtMs] = ['', 0, -Infinity, clock.monotonicMs()]
    const flush = async (): Promise<void> => {
      const chunk = Buffer.from(text, 'latin1')
      text = ''
      proof.add(chunk)
      this.#requireAccess(caller)
      await client.send(chunk, signal)
      // For the rate limits, it counts like a list of the same size.
      for (unpaidBytes += chunk.length; unpaidBytes > ITERATE_PAGE_BYTES_MAX; unpaidBytes -= ITERATE_PAGE_BYTES_MAX)
        await client.pay(signal)
      sentAtMs = clock.monotonicMs()
    }
    for await (const more of this.#lines(caller, scopes, moment, { ...client, counts: proof })) {
      signal.throwIfAborted()
      text += more
      const nowMs = clock.monotonicMs()
      const isDue = text.length >= CHUNK_BYTES || nowMs - sentAtMs >= CHUNK_WAIT_MS
      if (isDue) await flush()
      else if (nowMs - steppedAtMs < STEP_MS) continue
      ;(await queues.enter(caller.tenantId, 'other', STEP_MS * UNITS.runningMs)).end()
      await new Promise<void>((resolve) => replicator.channel.schedule(resolve))
      steppedAtMs = clock.monotonicMs()
    }
    await flush()
    await client.send(Buffer.from(`${JSON.stringify(EXPORT_END.toWire(proof.end()))}\n`), signal)
  }

  async *#lines(
    { tenantId }: Caller,
    scopes: readonly Scope[],
    moment: Moment,
    parts: ExportReaders & { readonly counts: ExportProof },
  ): AsyncGenerator<string, void> {
    const { blobs, version } = this.#deps
    const { cacheBits, clockAheadMs, name, stored, timeMs } = moment
    const header = EXPORT_HEADER.toWire({
      version: EXPORT_VERSION,
      tenant: name,
      clusterId: this.#pins.usableOrigin().clusterId,
      insiVersion: version,
      createdAt: new Date(shownTime(timeMs, clockAheadMs)).toISOString(),
      cacheDatabases: databasesInBits(cacheBits),
      covers: scopes.map(describedScope),
    })
    yield `${jsonOf(header)}\n`
    const deps = { ...parts, blobs, clockAheadMs, tenantId, timeMs }
    // The cache comes first, so that its memory is free as soon as possible.
    for (const scope of scopes) if (scope.space === 'cache' && moment.cache) yield* linesOf(deps, moment.cache, scope)
    await moment.cache?.close()
    moment.cache = null
    for (const scope of scopes) if (scope.space !== 'cache') yield* linesOf(deps, stored, scope)
  }
}
