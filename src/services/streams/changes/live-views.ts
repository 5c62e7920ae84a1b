// Live views: reads a source again when one of its keys has changed, once for all pages that follow it.
//
// No result is kept. A page only gets the results of linearizable reads that began after it had joined and the view was listening, so it
// misses no change, and never goes back in time, whichever node it comes from.
import { delay } from '../../../base/clock.ts'
import type { Timer } from '../../../base/clock.ts'
import type { CacheGroup } from '../../../cache/cache-group.ts'
import { LIVE_INTERVAL_MS } from '../../../contract/limits.ts'
import type { Space } from '../../../contract/limits.ts'
import { STREAM_ENDS } from '../../../contract/stream-ends.ts'
import type { TenantId } from '../../../state/commands/commands.ts'
import { Rounds } from '../../admission/rounds.ts'
import type { Parts } from '../../parts.ts'
import type { Caller } from '../../requests/caller.ts'
import { KeyedSemaphore } from '../../requests/keyed-semaphore.ts'
import type { EventService } from '../events/events.ts'
import type { EventFrame } from '../events/frame.ts'
import type { Outlet, Outlets } from '../events/outlets.ts'
import type { AttachSink } from '../events/subscriber.ts'
import type { KeyChange, KeyFeed } from './key-feed.ts'
import { LivePage } from './live-pages.ts'
import type { Follower, LiveCommand, LiveResult, LiveSource } from './live-pages.ts'

const CHECK_INTERVAL_MS = 1_000
/** A node sends its pages away if it cannot confirm for this long that it has every write. */
const UNCONFIRMED_MS_MAX = 3_000
/** Pages do not hear of failed reads until they have lasted this long. */
const QUIET_FAILURE_MS = 3_000
/** A view pauses for half as long as it took to read and send, up to this. */
const PAUSE_MS_MAX = 1_000
/** After a failed read, a view pauses for as long as that took, within these limits. */
const RETRY_MS_MIN = 250
const RETRY_MS_MAX = 5_000
/** For each tenant. */
const READS_AT_ONCE_MAX = 8
/** A tenant's views whose last read was this slow or large take turns with each other. */
const [EXPENSIVE_MS, EXPENSIVE_BYTES] = [250, 256 * 1024]
/** The views of all nodes together use at most this share of a tenant's rate limit, so that pages cannot stop its backend. */
const RATE_SHARE = 1 / 2

interface LiveViewsDeps extends Parts<'clock' | 'reader' | 'replicator'> {
  readonly cacheGroup: Pick<CacheGroup, 'isBehind' | 'readBarrier'>
  readonly events: Pick<EventService, 'admit'>
  readonly keyWrites: KeyFeed
  readonly outlets: Outlets
}

export class LiveViews {
  /** The commands that pages follow, and how often one was read. */
  readonly counts = { followed: 0, read: 0 }
  readonly #deps: LiveViewsDeps
  readonly #tenants = new Map<TenantId, TenantViews>()
  readonly #deliveries: Rounds<TenantId>
  #timer: Timer | undefined
  #confirmedMs = 0
  #isConfirming = false
  #wasBehind = false

  constructor(deps: LiveViewsDeps) {
    this.#deps = deps
    this.#deliveries = new Rounds(deps.clock)
  }

  /** A page is a subscriber without topics. That gives it a slot and a seat, and ends it when its key or its tenant is gone. */
  async admit(caller: Caller, commands: readonly LiveCommand[]): Promise<{ attach: AttachSink; cancel(): void }> {
    const reservation = await this.#deps.events.admit(caller, { topics: [], since: null })
    const attach: AttachSink = (sink) => {
      let target: Pick<Outlet, 'close'> = sink
      const subscriber = reservation.attach({
        wants: () => false,
        send: () => {},
        close: (end) => target.close(end),
      })
      if (subscriber === undefined) return undefined
      const tenant = this.#viewsOf(caller.tenantId)
      const outlet = this.#deps.outlets.open(caller.tenantId, sink, {
        onRoom: () => page.hasSkipped && tenant.resume(page),
        onEnd: (end) => {
          this.counts.followed -= commands.length
          tenant.remove(page)
          if (tenant.pages.size === 0) this.#tenants.delete(caller.tenantId)
          if (this.#tenants.size === 0) this.#timer?.cancel()
          subscriber.close(end)
        },
      })
      target = outlet
      const page = new LivePage(commands, outlet)
      this.counts.followed += commands.length
      tenant.pages.add(page)
      tenant.resume(page)
      for (const [number, command] of commands.entries()) if ('json' in command) page.refuse(number, command)
      return outlet
    }
    return { attach, cancel: () => reservation.cancel() }
  }

  #viewsOf(tenantId: TenantId): TenantViews {
    const { clock } = this.#deps
    if (this.#tenants.size === 0) {
      this.#confirmedMs = clock.monotonicMs()
      this.#timer = clock.every(CHECK_INTERVAL_MS, () => this.#check(), { unref: true })
    }
    const tenant = this.#tenants.get(tenantId) ?? new TenantViews(this.#deps, tenantId, this.counts, this.#deliveries)
    this.#tenants.set(tenantId, tenant)
    return tenant
  }

  #check(): void {
    const { isBehind } = this.#deps.cacheGroup
    // Without a copy of the cache, this node does not hear of its changes.
    if (isBehind || this.#wasBehind) this.#missCache()
    this.#wasBehind = isBehind
    for (const tenant of this.#tenants.values()) tenant.check()
    if (this.#isConfirming) return
    this.#isConfirming = true
    void this.#confirm().finally(() => (this.#isConfirming = false))
  }

  /** To a node that is cut off, it looks as if nothing changed. */
  async #confirm(): Promise<void> {
    const { cacheGroup, clock, replicator } = this.#deps
    try {
      await replicator.readBarrier()
      this.#confirmedMs = clock.monotonicMs()
    } catch {
      if (clock.monotonicMs() - this.#confirmedMs < UNCONFIRMED_MS_MAX) return
      for (const { pages } of this.#tenants.values())
        for (const { outlet } of pages) outlet.close(STREAM_ENDS.notCurrent)
      return
    }
    const usesCache = this.#tenants.values().some((tenant) => tenant.usesCache)
    if (usesCache && !cacheGroup.isBehind) await cacheGroup.readBarrier().catch(() => this.#missCache())
  }

  #missCache(): void {
    for (const tenant of this.#tenants.values()) tenant.onMissed('cache')
  }
}

interface View {
  readonly source: LiveSource
  readonly followers: Set<Follower>
  readonly ending: AbortController
  /** Increases when its result may have changed. */
  version: number
  /** How often one of its keys was removed. */
  removalCount: number
  isDue: boolean
  isBusy: boolean
  isExpensive: boolean
  /** Of its last result. */
  sizeBytes: number
  pausedUntilMs: number
}

const placesOf = ({ names, number }: LiveSource): string[] => names.map((name) => `${number} ${name}`)

function sendAway(followers: Iterable<Follower>): void {
  for (const { page } of followers) page.outlet.close(STREAM_ENDS.notCurrent)
}

class TenantViews {
  readonly pages = new Set<LivePage>()
  readonly #deps: LiveViewsDeps
  readonly #tenantId: TenantId
  readonly #counts: { read: number }
  readonly #views = new Map<string, View>()
  readonly #byPlace = new Map<string, Set<View>>()
  readonly #turns = new KeyedSemaphore({ runningMax: READS_AT_ONCE_MAX, waitingMax: Infinity })
  readonly #expensiveTurns = new KeyedSemaphore({ runningMax: 1, waitingMax: Infinity })
  readonly #deliveries: Rounds<TenantId>
  readonly #stopListening: () => void
  /** When the rate limit allows the next read. */
  #allowedMs = -Infinity

  constructor(deps: LiveViewsDeps, tenantId: TenantId, counts: { read: number }, deliveries: Rounds<TenantId>) {
    this.#deps = deps
    this.#tenantId = tenantId
    this.#counts = counts
    this.#deliveries = deliveries
    this.#stopListening = deps.keyWrites.listen(tenantId, this)
  }

  get usesCache(): boolean {
    return this.#views.values().some(({ source }) => source.space === 'cache')
  }

  /** Reads what the page has not received yet. */
  resume(page: LivePage): void {
    page.hasSkipped = false
    for (const follower of page.followers.flat()) {
      const view = this.#viewOf(follower.source)
      if (!view.followers.has(follower)) follower.removalCount = view.removalCount
      view.followers.add(follower)
      if (follower.version < view.version) this.#wake(view)
    }
  }

  remove(page: LivePage): void {
    this.pages.delete(page)
    if (this.pages.size === 0) this.#stopListening()
    for (const follower of page.followers.flat()) {
      const view = this.#viewOf(follower.source)
      view.followers.delete(follower)
      if (view.followers.size > 0) continue
      view.ending.abort()
      this.#views.delete(view.source.id)
      for (const place of placesOf(view.source)) {
        const views = this.#byPlace.get(place)
        if (views?.delete(view) === true && views.size === 0) this.#byPlace.delete(place)
      }
    }
  }

  onChanges(changes: readonly KeyChange[]): void {
    for (const { isRemoval = false, name, number } of changes) {
      for (const view of this.#byPlace.get(`${number} ${name}`) ?? []) {
        view.removalCount += Number(isRemoval)
        this.#outdate(view)
      }
    }
  }

  onMissed(space: Space): void {
    for (const view of this.#views.values()) if (view.source.space === space) this.#outdate(view)
  }

  /** Call this once a second. */
  check(): void {
    for (const view of this.#views.values()) if (view.source.isTimed || this.#hasMoved(view)) this.#outdate(view)
  }

  #viewOf(source: LiveSource): View {
    const known = this.#views.get(source.id)
    if (known !== undefined) return known
    const [followers, ending] = [new Set<Follower>(), new AbortController()]
    const view = {
      source,
      followers,
      ending,
      version: 1,
      removalCount: 0,
      isDue: false,
      isBusy: false,
      isExpensive: false,
      sizeBytes: 0,
      pausedUntilMs: -Infinity,
    }
    this.#views.set(source.id, view)
    for (const place of placesOf(source)) this.#byPlace.set(place, (this.#byPlace.get(place) ?? new Set()).add(view))
    return view
  }

  /** Whether its database has become a cache, or is no longer one. Its pages need other permissions then. */
  #hasMoved({ source }: View): boolean {
    return this.#deps.reader.databaseOf(this.#tenantId, source.number).space !== source.space
  }

  #outdate(view: View): void {
    view.version += 1
    this.#wake(view)
  }

  #wake(view: View): void {
    view.isDue = true
    if (!view.isBusy) void this.#refresh(view)
  }

  async #refresh(view: View): Promise<void> {
    const { clock } = this.#deps
    view.isBusy = true
    while (view.isDue && view.followers.size > 0) {
      const pauseMs = view.pausedUntilMs - clock.monotonicMs()
      // Also without a pause, so that nothing is read while the state is being changed.
      await (pauseMs > 0 ? delay(clock, pauseMs) : undefined)
      await (view.isExpensive ? this.#expensiveTurns : this.#turns).run(this.#tenantId, () => this.#serve(view))
    }
    view.isBusy = false
  }

  /** Reads for the followers that are behind and have room. Those of a stream can be at different positions. */
  async #serve(view: View): Promise<void> {
    const { clock } = this.#deps
    const { ending, followers, removalCount, source, version } = view
    view.isDue = false
    const ready = followers.values().filter((one) => one.version < version && one.page.hasRoomFor(one, view.sizeBytes))
    const wasRemoved = (one: Follower): boolean => one.isResumed && one.removalCount < removalCount
    for (const group of Map.groupBy(ready, (one) => `${one.position} ${wasRemoved(one)}`).values()) {
      const first = group.find(({ page }) => page.outlet.isOpen)
      if (first === undefined) continue
      await this.#untilAllowed(source)
      const startMs = clock.monotonicMs()
      this.#counts.read += 1
      const result = await source.read(first.position, ending.signal, wasRemoved(first)).catch(() => null)
      view.isExpensive = clock.monotonicMs() - startMs > EXPENSIVE_MS || (result?.json.length ?? 0) > EXPENSIVE_BYTES
      if (this.#hasMoved(view)) return sendAway(followers)
      if (result === null || result.isShortage === true) {
        await this.#onFailure(view, group, result, startMs)
        continue
      }
      view.sizeBytes = result.json.length
      const hasMore = result.progress?.hasMore === true
      await this.#deliver(group, result, (follower) => {
        follower.version = hasMore ? 0 : version
        follower.failingSinceMs = Infinity
        if (result.progress !== undefined) follower.removalCount = removalCount
      })
      view.isDue ||= hasMore
      const nowMs = clock.monotonicMs()
      const pauseMs = Math.min((nowMs - startMs) / 2, PAUSE_MS_MAX)
      view.pausedUntilMs = Math.max(view.pausedUntilMs, nowMs + pauseMs, hasMore ? 0 : startMs + LIVE_INTERVAL_MS)
    }
  }

  /** Leaves out the followers that have no room. */
  #deliver(group: readonly Follower[], result: LiveResult, onTaken?: (follower: Follower) => void): Promise<void> {
    const followers = group.values()
    const frames = new Map<string, EventFrame>()
    const { promise, resolve } = Promise.withResolvers<void>()
    const step = (): boolean => {
      const follower = followers.next().value
      if (follower === undefined) resolve()
      else if (follower.page.mayHold(result.json.length)) {
        onTaken?.(follower)
        follower.page.deliver(follower, result, frames)
      }
      return follower === undefined
    }
    this.#deliveries.add(this.#tenantId, step).runLater()
    return promise
  }

  /**
   * Reads again after a pause. If that does not help, another node may be able to serve the pages. They stay after a shortage, because the
   * command may be too much for every node, and their other views work.
   */
  async #onFailure(view: View, group: readonly Follower[], shortage: LiveResult | null, startMs: number) {
    const nowMs = this.#deps.clock.monotonicMs()
    view.pausedUntilMs = nowMs + Math.min(Math.max(nowMs - startMs, RETRY_MS_MIN), RETRY_MS_MAX)
    view.isDue = true
    for (const one of group) one.failingSinceMs = Math.min(one.failingSinceMs, startMs)
    const overdue = group.filter((one) => nowMs - one.failingSinceMs >= QUIET_FAILURE_MS)
    if (shortage === null) sendAway(overdue)
    else await this.#deliver(overdue, shortage)
  }

  #untilAllowed({ cost }: LiveSource): Promise<void> | undefined {
    const { clock, reader, replicator } = this.#deps
    const perSecond = reader.tenant(this.#tenantId)?.limits.dataRequestsPerSecond ?? 0
    if (perSecond === 0) return undefined
    const nowMs = clock.monotonicMs()
    const waitMs = this.#allowedMs - nowMs
    const gapMs = (1_000 * cost * replicator.channel.memberCount) / (RATE_SHARE * perSecond)
    this.#allowedMs = Math.max(this.#allowedMs, nowMs - 1_000) + gapMs
    return waitMs > 0 ? delay(clock, waitMs) : undefined
  }
}
