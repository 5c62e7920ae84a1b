// Runs the cache in memory under random faults, and checks the invariants of docs/architecture/cache.md.
import type { InsiError } from '../../../src/base/errors.ts'
import { StoredCacheReader } from '../../../src/cache/stored-cache-reader.ts'
import type { Entries } from '../../../src/state/state-reader.ts'
import { SeededRandom } from '../../support/seeded-random.ts'
import { CacheWorld } from './cache-world.ts'
import type { CacheNode } from './cache-world.ts'

const STEP_COUNT = 300
const KEYS = ['x', 'y']
const RESTART_MS_MAX = 2_000
const READ_ATTEMPTS_MAX = 20
/** Leases allow for clocks that chrony corrects at its highest default rate. */
const CLOCK_RATES = [0.917, 1, 1.083]
const PAUSES_MS = [100, 300, 300, 600, 2_000, 15_000]

/** What a reader of a key may see. Each write of a key has a higher number than the one before. */
interface Known {
  /** The newest write that was started. */
  startedNumber: number
  /** The newest write that everyone must see, because it was acknowledged or has been read. */
  seenNumber: number
  /** The numbers of the writes that deleted the key. */
  readonly deletions: Set<number>
  /** The newest write that was seen may have been on nodes that have restarted or cannot be reached. */
  mayBeLost: boolean
}

export async function simulateCache(seed: number) {
  const random = new SeededRandom(seed)
  const world = new CacheWorld(random)
  const pick = <Item>(items: readonly Item[]): Item => items[random.int(items.length)] as Item
  const known = new Map([...KEYS, 'both'].map((key) => [key, newKnown()]))
  const done = { reads: 0, localReads: 0, forwardedReads: 0, writes: 0 }
  // An earlier release has stored entries.
  for (const key of seed % 2 === 0 ? KEYS : []) {
    const target = { timeMs: 1, entityId: 0, space: 'cache', key: Buffer.from(key) } as const
    await world.changeState({ type: 'kv.set', ...target, value: Buffer.from('1'), ttlMs: 0 })
    Object.assign(known.get(key) as Known, { startedNumber: 1, seenNumber: 1 })
  }
  for (const node of world.nodes) {
    node.clockRate = pick(CLOCK_RATES)
    await world.start(node)
  }
  world.elect(pick(world.nodes))
  let restarts: CacheNode[] = []
  /** Since all nodes had a complete copy. */
  let hasCut = false
  let lossCount = 0
  const writing = new Set<string>()
  /** They are being stopped in an orderly way, and start again soon. */
  const ending = new Set<CacheNode>()
  const underWay: Promise<void>[] = []
  const failures: unknown[] = []
  const begin = (...all: Promise<void>[]): void =>
    void underWay.push(...all.map((one) => one.catch((error: unknown) => void failures.push(error))))
  const both = { appliedCount: 0, unknownCount: 0 }
  const counter = { startedCount: 0, seen: 0, mayBeLost: false }

  /** The newest change of each key that watchers on a node have heard of. */
  const heard = new Map(world.nodes.map((node) => [node, new Map<string, string>()]))
  world.onHeard = (node, change) => {
    if (change.type === 'installed') heard.get(node)?.clear()
    const one = change.type === 'write' ? known.get(change.key.toString()) : undefined
    if (change.type !== 'write' || one === undefined) return
    const value = change.value === null ? '' : Buffer.from(change.value).toString()
    heard.get(node)?.set(change.key.toString(), value)
    shownRevision = Math.max(shownRevision, change.revision)
    // Others must not see anything older from now on.
    one.seenNumber = Math.max(one.seenNumber, Number(value))
  }

  const values = await world.values
  const storedCache = new StoredCacheReader(() => values.loaded)
  /** Of the newest change that was acknowledged or heard. */
  let shownRevision = 0
  world.onStep = () => {
    for (const node of world.nodes) {
      const copy = node.process?.group.copy ?? null
      if (copy === null) continue
      const isInSync = storedCache.inSyncIds?.includes(copy.runId) === true
      if (isInSync && copy.index < shownRevision)
        throw new Error(`a write is lost in the in-sync copy of ${node.address}`)
      if (!isInSync && world.isLocal(node, 'unused'))
        throw new Error(`${node.address} has a lease outside the in-sync set`)
    }
  }

  const startAll = async (): Promise<void> => {
    for (const node of world.nodes) if (node.process === null && !ending.has(node)) await world.start(node)
  }

  const isRisky = (): boolean => restarts.length + (hasCut ? 1 : 0) >= 2

  /** A new leader waits only briefly for copies that it cannot reach. */
  const noteLosses = (): void => {
    if (!isRisky()) return
    lossCount += 1
    counter.mayBeLost = true
    for (const one of known.values()) one.mayBeLost = true
  }

  const write = async (key: string): Promise<void> => {
    const one = known.get(key) as Known
    if (writing.has(key)) return
    writing.add(key)
    one.startedNumber += 1
    const number = one.startedNumber
    const isDeletion = random.int(3) === 0
    if (isDeletion) one.deletions.add(number)
    const target = { timeMs: 1, entityId: 0, space: 'cache', key: Buffer.from(key) } as const
    const value = Buffer.from(String(number))
    const result = await world
      .propose(
        pick(world.nodes),
        isDeletion ? { type: 'kv.delete', ...target } : { type: 'kv.set', ...target, value, ttlMs: 0 },
      )
      .catch(() => null)
    // The command may be waiting for a paused leader, and must not be overtaken by the next one.
    if (result === null) await world.quiet()
    writing.delete(key)
    if (result?.ok !== true) return
    done.writes += 1
    shownRevision = Math.max(shownRevision, result.revision)
    one.seenNumber = Math.max(one.seenNumber, number)
    one.mayBeLost = isRisky()
  }

  const restart = async (node: CacheNode): Promise<void> => {
    ending.add(node)
    hasCut = true
    noteLosses()
    if (node.leadsSinceMs !== null) world.elect(pick(world.nodes.filter((one) => one !== node)))
    await world.end(node)
    await new Promise<void>((resolve) => world.clock.after(random.int(RESTART_MS_MAX), resolve))
    await world.start(node)
    ending.delete(node)
  }

  /** Whether an increment was lost or applied twice shows in the results of the others. */
  const bump = async (): Promise<void> => {
    counter.startedCount += 1
    const { mayBeLost, seen } = counter
    const lossCountBefore = lossCount
    const target = { timeMs: 1, entityId: 0, space: 'cache', key: Buffer.from('n') } as const
    const command = { type: 'kv.bump', ...target, delta: 1n, min: null, ttlMs: 0 } as const
    const result = await world.propose(pick(world.nodes), command).catch(() => null)
    if (result?.ok !== true) return
    const value = Number(result.value?.toString())
    if (value > counter.startedCount)
      throw new Error(`the counter is ${value} after ${counter.startedCount} increments`)
    const isLower = !isRisky() && value <= seen && lossCount === lossCountBefore && !mayBeLost
    if (isLower) throw new Error(`the counter is ${value}, after ${seen}`)
    counter.mayBeLost = isRisky()
    counter.seen = value
  }

  /** Writes the cache and counts that in a value. */
  const writeBoth = async (): Promise<void> => {
    const one = known.get('both') as Known
    if (writing.has('both')) return
    writing.add('both')
    one.startedNumber += 1
    const number = one.startedNumber
    const target = { timeMs: 1, entityId: 0, key: Buffer.from('both') }
    const then = [
      { type: 'kv.bump', ...target, space: 'value', delta: 1n, min: null, ttlMs: 0 },
      {
        type: 'kv.set',
        ...target,
        key: Buffer.from('number'),
        space: 'value',
        value: Buffer.from(String(number)),
        ttlMs: 0,
      },
      { type: 'kv.set', ...target, space: 'cache', value: Buffer.from(String(number)), ttlMs: 0 },
    ] as const
    // The first revision is lower than all that are ever used.
    const never = { type: 'revision', space: 'cache', key: target.key, revision: 1 } as const
    const compare = random.int(4) === 0 ? [never] : []
    const txn = { type: 'txn', timeMs: 1, entityId: 0, compare, then, else: [] } as const
    const result = await world.propose(pick(world.nodes), txn).catch((error: unknown) => error as InsiError)
    if (result instanceof Error) await world.quiet()
    writing.delete('both')
    const isApplied = !(result instanceof Error) && result?.ok === true && result.succeeded === true
    if (result instanceof Error && result.code === 'OUTCOME_UNKNOWN') both.unknownCount += 1
    else if (isApplied) both.appliedCount += 1
    const count = Number((await world.valueOf('both')) ?? 0)
    if (count < both.appliedCount || count > both.appliedCount + both.unknownCount) {
      throw new Error(`${count} writes were stored, after ${JSON.stringify(both)}`)
    }
    if (!isApplied) return
    done.writes += 1
    one.seenNumber = Math.max(one.seenNumber, number)
    one.mayBeLost = isRisky()
  }

  /** The value has the number of the write that has set the cache entry as well. */
  const noteValue = async (): Promise<void> => {
    const one = known.get('both') as Known
    one.seenNumber = Math.max(one.seenNumber, Number((await world.valueOf('number')) ?? 0))
  }

  const read = async (key: string, node = pick(world.nodes)): Promise<void> => {
    await world.awake(node)
    if (key === 'both') await noteValue()
    const { process } = node
    if (process === null) return
    const one = known.get(key) as Known
    const { seenNumber } = one
    const wasLost = one.mayBeLost
    const lossCountBefore = lossCount
    let forwarded: Entries | null = null
    if (world.isLocal(node, key)) done.localReads += 1
    else {
      if (process.group.isBehind) forwarded = await process.forwarded.entries(0, [Buffer.from(key)])
      if (forwarded !== null) done.forwardedReads += 1
      else if (!(await canRead({ process }))) return
    }
    const found = (forwarded ?? process.group.reader).get('cache', 0, Buffer.from(key), world.clock.nowMs())
    done.reads += 1
    const told = forwarded === null ? heard.get(node)?.get(key) : undefined
    const value = found?.value.toString() ?? ''
    if (told !== undefined && told !== value) throw new Error(`watchers of ${key} have heard '${told}', not '${value}'`)
    if (found === undefined) {
      const isDeleted = [...one.deletions].some((number) => number >= seenNumber)
      if (!isDeleted && !isRisky() && seenNumber > 0 && !wasLost && lossCount === lossCountBefore)
        throw new Error(`${key} ${seenNumber} is lost`)
      return
    }
    const number = Number(found.value.toString())
    if (number < seenNumber) throw new Error(`${key} is ${number} again, after ${seenNumber}`)
    one.seenNumber = Math.max(one.seenNumber, number)
  }

  for (let step = 0; step < STEP_COUNT && failures.length === 0; step += 1) {
    const action = random.int(21)
    if (action === 20) {
      const durationMs = pick(PAUSES_MS)
      const node = pick(world.nodes)
      const requests = [...KEYS, 'both']
      // The others go on, perhaps with another leader. When the node wakes up, it first handles the requests that were waiting.
      world.pause(node, durationMs)
      begin(...requests.map((key) => read(key, node)))
      hasCut ||= durationMs > 1_000
      noteLosses()
      if (random.int(2) === 0) world.elect(pick(world.nodes))
      begin(write(pick(KEYS)), writeBoth())
      await world.run(world.awake(node))
    } else if (action < 6) begin(write(pick(KEYS)))
    else if (action < 8) begin(random.int(2) === 0 ? bump() : writeBoth())
    else if (action < 15) begin(read(pick([...KEYS, 'both'])))
    else if (action === 15) world.elect(pick(world.nodes))
    else if (action === 16) {
      world.cut(pick(world.nodes), pick(world.nodes))
      hasCut = true
      noteLosses()
    } else if (action === 17) {
      world.heal()
      const node = pick(world.nodes)
      if (random.int(2) === 0 && node.process !== null && !ending.has(node)) begin(restart(node))
    } else if (action === 18) {
      const node = pick(world.nodes)
      if (ending.has(node)) continue
      world.kill(node)
      restarts = [...restarts.filter((one) => one !== node), node]
      noteLosses()
      // Some stay down for a while.
      if (random.int(2) === 0) await world.start(node)
      world.elect(pick(world.nodes))
    } else {
      world.heal()
      await world.run(startAll())
      world.elect(pick(world.nodes))
      // A node that can serve reads has a complete copy.
      const isWhole = await world.run(Promise.all(world.nodes.map(canRead)).then((answers) => answers.every(Boolean)))
      if (isWhole && ending.size === 0) {
        noteLosses()
        restarts = []
        hasCut = false
      }
    }
    for (let count = random.int(30); count > 0; count -= 1) {
      // Leases are only renewed while there are reads.
      const node = pick(world.nodes)
      const key = pick([...KEYS, 'both'])
      if (world.isLocal(node, key)) begin(read(key, node))
      await world.step()
    }
  }
  world.heal()
  while (ending.size > 0) await world.step()
  await world.run(startAll())
  world.elect(pick(world.nodes))
  await world.run(Promise.all(underWay))
  if (failures.length > 0) throw failures[0] as Error
  for (const node of world.nodes) {
    for (let attempt = 1; !(await world.run(canRead(node))); attempt += 1) {
      if (attempt === READ_ATTEMPTS_MAX) throw new Error(`${node.address} does not serve reads`)
    }
  }
  for (const node of world.nodes) world.kill(node)
  return done
}

const canRead = async ({ process }: Pick<CacheNode, 'process'>): Promise<boolean> =>
  process !== null &&
  process.group.readBarrier().then(
    () => true,
    () => false,
  )

function newKnown(): Known {
  return { startedNumber: 0, seenNumber: 0, deletions: new Set(), mayBeLost: false }
}
