// Total usage of all entities, the entities that use the most, and those that are close to a limit. The entities are read in small steps,
// so that other work is not blocked. The result is cached for a few seconds.
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { ROOT_ENTITY_ID } from '../../state/commands/commands.ts'
import type { EntityId } from '../../state/commands/commands.ts'
import type { EntityRecord, EntityUsage, StateReader } from '../../state/state-reader.ts'
import type { Parts } from '../parts.ts'

/** Usage statistics: entities read per turn of the event loop, how long the result is cached, and what counts as close to a limit. */
const USAGE_SAMPLE_ENTITIES_PER_TURN = 500
const USAGE_SAMPLE_KEPT_MS = 5_000
const NEAR_QUOTA_RATIO = 0.9
/** For each resource. */
const NEAR_QUOTA_NAMES_MAX = 20

const RESOURCES = ['disk', 'memory', 'events', 'subscribers'] as const
type Resource = (typeof RESOURCES)[number]

export interface EntityUse extends Pick<EntityRecord, 'entityId' | 'keyUuid' | 'name'>, Omit<EntityUsage, 'evictions'> {
  /** Ratio of usage to limit. Null for unlimited resources. */
  readonly ratios: Readonly<Record<Resource, number | null>>
}

export class UsageTotalsService {
  readonly #clock: Clock
  readonly #reader: StateReader
  /** How many entities are listed individually. */
  readonly topCountMax: number
  #sample: { readonly takenMs: number; readonly totals: Promise<UsageTotals> } | null = null

  constructor({ clock, reader }: Parts<'clock' | 'reader'>, { topCountMax }: { readonly topCountMax: number }) {
    this.#clock = clock
    this.#reader = reader
    this.topCountMax = topCountMax
  }

  /** The totals of this node's state, at most USAGE_SAMPLE_KEPT_MS old. */
  totals(): Promise<UsageTotals> {
    const nowMs = this.#clock.monotonicMs()
    if (this.#sample !== null && nowMs - this.#sample.takenMs < USAGE_SAMPLE_KEPT_MS) return this.#sample.totals
    const totals = this.#take()
    this.#sample = { takenMs: nowMs, totals }
    totals.catch(() => {
      this.#sample = null
    })
    return totals
  }

  /** The current usage of an entity. Undefined if it does not exist, or is root. */
  of(entityId: EntityId): EntityUse | undefined {
    const entity = entityId === ROOT_ENTITY_ID ? undefined : this.#reader.entity(entityId)
    return entity === undefined ? undefined : useOf(entity, this.#reader.usage(entityId, this.#clock.nowMs()))
  }

  async #take(): Promise<UsageTotals> {
    const totals = new UsageTotals()
    const nowMs = this.#clock.nowMs()
    totals.addUsage(this.#reader.usage(ROOT_ENTITY_ID, nowMs))
    // If entities are created or deleted in the meantime, the pages can shift, and an entity may be counted twice or not at all.
    for (let offset = 0; ; offset += USAGE_SAMPLE_ENTITIES_PER_TURN) {
      const page = this.#reader.listEntities(offset, USAGE_SAMPLE_ENTITIES_PER_TURN)
      for (const entity of page) totals.add(entity, this.#reader.usage(entity.entityId, nowMs), this.topCountMax)
      if (page.length < USAGE_SAMPLE_ENTITIES_PER_TURN) return totals
      await delay(this.#clock, 0)
    }
  }
}

class UsageTotals {
  activeCount = 0
  deletingCount = 0
  /** Includes root. */
  readonly sums = zeros()
  evictions = 0
  /** The highest ratio of any entity. 0 if no entity has a limit. */
  readonly ratioMax = zeros()
  readonly nearQuotaCount = zeros()
  /** The names that are closest to a limit, in descending order. */
  readonly nearQuota: Record<Resource, (readonly [name: string, ratio: number])[]> = {
    disk: [],
    memory: [],
    events: [],
    subscribers: [],
  }
  /** The entities that use the most bytes, in descending order. Never includes root. */
  readonly top: EntityUse[] = []

  add(entity: EntityRecord, usage: EntityUsage, topCountMax: number): void {
    if (entity.status === 'active') this.activeCount += 1
    else if (entity.status === 'deleting') this.deletingCount += 1
    this.addUsage(usage)
    const use = useOf(entity, usage)
    for (const resource of RESOURCES) {
      const ratio = use.ratios[resource] ?? 0
      this.ratioMax[resource] = Math.max(this.ratioMax[resource], ratio)
      if (ratio < NEAR_QUOTA_RATIO) continue
      this.nearQuotaCount[resource] += 1
      // Several entities can have the same name.
      const named = new Map(this.nearQuota[resource])
      named.set(use.name, Math.max(ratio, named.get(use.name) ?? 0))
      this.nearQuota[resource] = [...named].toSorted((one, other) => other[1] - one[1]).slice(0, NEAR_QUOTA_NAMES_MAX)
    }
    this.#keepIfTop(use, topCountMax)
  }

  addUsage({ diskBytes, events, evictions, memoryBytes, subscribers }: EntityUsage): void {
    this.sums.disk += diskBytes
    this.sums.memory += memoryBytes
    this.sums.events += events
    this.sums.subscribers += subscribers
    this.evictions += evictions
  }

  /** Total of all entities that are not in `top`, including root. */
  others(): Pick<EntityUse, 'diskBytes' | 'memoryBytes' | 'events' | 'subscribers'> {
    const { sums, top } = this
    return {
      diskBytes: top.reduce((left, entity) => left - entity.diskBytes, sums.disk),
      memoryBytes: top.reduce((left, entity) => left - entity.memoryBytes, sums.memory),
      events: top.reduce((left, entity) => left - entity.events, sums.events),
      subscribers: top.reduce((left, entity) => left - entity.subscribers, sums.subscribers),
    }
  }

  /** Inserts the entity in sorted order if it is one of the largest. Most entities are not, and need only one comparison. */
  #keepIfTop(entity: EntityUse, countMax: number): void {
    const { top } = this
    const last = top[countMax - 1]
    if (countMax === 0 || (last !== undefined && !isAhead(entity, last))) return
    let at = top.length
    for (let before = top[at - 1]; before !== undefined && isAhead(entity, before); before = top[at - 1]) at -= 1
    top.splice(at, 0, entity)
    if (top.length > countMax) top.pop()
  }
}

function useOf({ entityId, keyUuid, limits, name }: EntityRecord, usage: EntityUsage): EntityUse {
  const { diskBytes, memoryBytes, events, subscribers } = usage
  const ratios = {
    disk: ratioOf(diskBytes, limits.diskBytes),
    memory: ratioOf(memoryBytes, limits.memoryBytes),
    events: ratioOf(events, limits.eventsPerDay),
    subscribers: ratioOf(subscribers, limits.subscribers),
  }
  return { entityId, keyUuid, name, diskBytes, memoryBytes, events, subscribers, ratios }
}

function isAhead(one: EntityUse, other: EntityUse): boolean {
  const difference = one.diskBytes + one.memoryBytes - other.diskBytes - other.memoryBytes
  return difference > 0 || (difference === 0 && one.events > other.events)
}

/** Returns null for a limit of 0, which blocks all use, so it can never be approached. */
function ratioOf(used: number, limit: number | null): number | null {
  return limit === null || limit === 0 ? null : used / limit
}

function zeros(): Record<Resource, number> {
  return { disk: 0, memory: 0, events: 0, subscribers: 0 }
}
