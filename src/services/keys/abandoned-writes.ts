// Keeps a write whose client has left from undoing a later one: later writes with an overlapping footprint wait until it has ended. Writes
// only wait for clients that left earlier, and before they enter a line, so nothing can deadlock. See docs/architecture/requests.md.
import { nextTick } from 'node:process'
import type { Caller } from '../core/caller.ts'
import { startsWithOneOf } from './footprint.ts'
import type { Footprint } from './footprint.ts'

type Later<Value> = Value | Promise<Value>
type Author = Pick<Caller, 'entityId' | 'grants' | 'presentedKeyUuid' | 'tokenId'>
/** Null if nothing is written. Must not reject. */
type Describe = () => Later<Footprint | null>

interface Abandoned {
  readonly way: string | null
  readonly begun: Promise<void>
  readonly ended: Promise<void>
}

const allOf = async (promises: Iterable<Promise<void> | undefined>): Promise<void> =>
  void (await Promise.all([...new Set(promises)].filter((one) => one !== undefined)))

/** The abandoned writes of one tenant to its keys, its files or its settings. The maps have the latest write of each name or prefix. */
class Backlog {
  readonly #byName = new Map<string, Abandoned>()
  readonly #byPrefix = new Map<string, Abandoned>()
  #allEnded: Promise<void> | undefined
  /** Like #allEnded, but leaves out the writes of signed tokens. The users of an application must not hold up all of its scripts. */
  #apiKeyWritesEnded: Promise<void> | undefined
  /** The latest run of writes that take the same way. `begun` resolves once they have begun, and all writes before them have ended. */
  #latest: Omit<Abandoned, 'ended'> | undefined
  count = 0
  hasJobs = false

  /**
   * Resolves when the writes that overlap with this footprint have ended. Those that take the same `way` only have to begin, because a
   * way keeps its order. They can then share a commit.
   */
  after({ findsKeys, names, prefixes }: Footprint, way: string | null): Promise<void> {
    const takesSameWay = (one: Pick<Abandoned, 'way'> | undefined): boolean => way !== null && one?.way === way
    const found = new Set<Abandoned | undefined>()
    const lengths = new Set(this.#byPrefix.keys().map(({ length }) => length))
    for (const name of [...names, ...prefixes]) {
      found.add(this.#byName.get(name))
      for (const length of lengths) found.add(this.#byPrefix.get(name.slice(0, length)))
    }
    const isWide = findsKeys || prefixes.has('')
    if (!isWide && prefixes.size > 0) {
      const isCovered = startsWithOneOf([...prefixes])
      for (const [name, one] of [...this.#byName, ...this.#byPrefix]) if (isCovered(name)) found.add(one)
    }
    const ended = prefixes.size > 0 ? this.#allEnded : this.#apiKeyWritesEnded
    const all = takesSameWay(this.#latest) ? this.#latest?.begun : ended
    return allOf([
      isWide ? all : undefined,
      ...found.values().map((one) => (takesSameWay(one) ? one?.begun : one?.ended)),
    ])
  }

  /** Keeps the write in the backlog until it has ended, and then resolves. */
  async add({ grants, tokenId }: Author, footprint: Footprint, write: Abandoned): Promise<void> {
    const { names, prefixes } = footprint.within(grants)
    if (names.length + prefixes.length === 0) return
    const places = [
      [this.#byName, names],
      [this.#byPrefix, prefixes],
    ] as const
    const replaced = places.flatMap(([map, keys]) => keys.map((key) => map.get(key)?.ended))
    const one = { ...write, ended: allOf([write.ended, ...replaced]) }
    for (const [map, keys] of places) for (const key of keys) map.set(key, one)
    const before = this.#latest?.way === one.way ? this.#latest.begun : this.#allEnded
    this.#latest = { way: one.way, begun: allOf([before, one.begun]) }
    this.#allEnded = allOf([this.#allEnded, one.ended])
    if (tokenId === undefined) this.#apiKeyWritesEnded = allOf([this.#apiKeyWritesEnded, one.ended])
    await one.ended
    for (const [map, keys] of places) for (const key of keys) if (map.get(key) === one) map.delete(key)
  }
}

export class AbandonedWrites {
  readonly #backlogs = new Map<Author['entityId'], Map<Footprint['realm'], Backlog>>()
  /** Set until the API keys of all clients that have left are checked, because they may belong to any tenant. */
  #identified: Promise<unknown> | undefined

  get isEmpty(): boolean {
    return this.#backlogs.size === 0 && this.#identified === undefined
  }

  mayDelay({ entityId }: Author): boolean {
    return this.#identified !== undefined || this.#backlogs.has(entityId)
  }

  /** Resolves when a write of a client that is still connected may begin. */
  async after({ entityId }: Author, describe: Describe): Promise<void> {
    const identified = this.#identified
    const footprint = await describe()
    if (footprint === null) return
    await identified
    await this.#backlogs.get(entityId)?.get(footprint.realm)?.after(footprint, null)
  }

  /** Registers a write whose client has left. Resolves when it may begin. */
  add(author: Later<Author | null>, described: Later<Footprint | null>, own: Omit<Abandoned, 'way'>): Promise<void> {
    const added = Promise.all([author, described, this.#identified]).then(([known, footprint]) => {
      if (this.#identified === added) this.#identified = undefined
      return { turn: known && footprint && this.#add(known, footprint, own) }
    })
    this.#identified = added
    return added.then(({ turn }) => turn ?? undefined)
  }

  #add(author: Author, footprint: Footprint, { begun, ended }: Omit<Abandoned, 'way'>): Promise<void> {
    const { realm } = footprint
    const realms = this.#backlogs.get(author.entityId) ?? new Map<Footprint['realm'], Backlog>()
    const backlog = realms.get(realm) ?? new Backlog()
    this.#backlogs.set(author.entityId, realms.set(realm, backlog))
    backlog.count += 1
    // Each change of the way costs a commit. The jobs of an API key, and those of its tokens, each keep their order.
    backlog.hasJobs ||= footprint.way === 'job'
    if (backlog.hasJobs && footprint.way !== null && footprint.commandCount > 0) footprint.way = 'job'
    const way = footprint.way === 'job' ? `${author.presentedKeyUuid} ${author.tokenId !== undefined}` : footprint.way
    const turn = backlog.after(footprint, way)
    void backlog.add(author, footprint, { way, begun: allOf([turn, begun]), ended }).then(() => {
      if ((backlog.count -= 1) === 0) realms.delete(realm)
      if (realms.size === 0) this.#backlogs.delete(author.entityId)
    })
    return turn
  }
}

/** The writes of one HTTP request or Redis connection. */
export class Writer {
  readonly #all: AbandonedWrites
  #left: { readonly turn: Promise<void>; readonly begin: () => void; readonly end: () => void } | undefined
  #wake: (() => void) | undefined
  #footprint: Footprint | null = null
  #isDroppable = false

  constructor(all: AbandonedWrites) {
    this.#all = all
  }

  get hasLeft(): boolean {
    return this.#left !== undefined
  }

  /** Whether its Redis commands have to run as jobs to keep their order. */
  get needsJob(): boolean {
    return this.#footprint?.way === 'job'
  }

  /** Resolves when the next write may enter its line. */
  async turn(author: Author, describe: Describe): Promise<void> {
    if (this.#left === undefined) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#wake = resolve
      await Promise.race([promise, this.#all.after(author, describe)])
    }
    await this.#left?.turn
  }

  /** Call this when the client has left. `footprint` must cover all of its writes that may still run. */
  leave(author: Later<Author | null>, footprint: Later<Footprint | null>): void {
    this.end()
    void Promise.resolve(footprint).then((known) => (this.#footprint = known))
    const [begun, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const turn = this.#all.add(author, footprint, { begun: begun.promise, ended: ended.promise })
    this.#left = { turn, begin: begun.resolve, end: ended.resolve }
    this.#wake?.()
    if (this.#isDroppable) this.end()
  }

  /** Set this during a wait after which nothing runs if the client has left. No other write has to wait then. */
  setDroppable(isDroppable: boolean): void {
    this.#isDroppable = isDroppable
    if (isDroppable) this.end()
  }

  /** Call this when its write, or this many Redis commands that write, have passed their line. */
  begin(commandCount = 0): void {
    // They are submitted by promise callbacks, all of which run before the next tick.
    if (this.#left && commandCount === this.#footprint?.commandCount) nextTick(this.#left.begin)
  }

  end(): void {
    this.#left?.begin()
    this.#left?.end()
  }
}
