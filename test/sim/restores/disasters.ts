// What happens to a world in a run of the model, and what its operator does about it.
import { must } from '../../../src/base/assert.ts'
import { NODES } from './cluster.ts'
import type { Cluster, Values } from './cluster.ts'
import { Violation } from './ledger.ts'
import { CURRENT } from './release.ts'
import type { Release } from './release.ts'
import { playReplacement } from './replacement.ts'
import { playSnapshots } from './snapshots.ts'
import { TICK_MS, World } from './world.ts'
import type { Founder } from './world.ts'

const STEP_COUNT = 30
const HOUR_MS = 3_600_000
const ADVICE_COUNT_MAX = 4

const FAULTS = [
  'stalls',
  'clocks',
  'no conditional writes',
  'truncated log',
  'late hook',
  'beside a living cluster',
  'missing base',
  'missing end',
  'short listing',
  'missing object',
  'hidden versions',
  'wrong location',
  'new key',
  'unused value',
  'back in time',
  'copy',
  'move',
  'second owner',
  'comeback',
  'replacement',
  'files',
  'damage',
  'long log',
] as const
export type Fault = (typeof FAULTS)[number] | 'volume snapshots'

export interface Scenario {
  readonly seed: number
  /** Default: the real code. */
  readonly release?: Release
  /** Default: a random half. */
  readonly faults?: readonly Fault[]
  /** In addition to those. */
  readonly also?: readonly Fault[]
}

/** Resolves with the rule that was broken, whose message tells the whole story, or with null. */
export async function runScenario({ also = [], faults, release = CURRENT, seed }: Scenario): Promise<Violation | null> {
  const world = new World(seed, release)
  const chosen = [...(faults ?? FAULTS.filter(() => world.chance(40))), ...also]
  try {
    await new Story(world, chosen).run()
    return null
  } catch (error) {
    const story = `\nseed ${seed}, with ${chosen.join(', ')}\n${world.trace.join('\n')}`
    ;(error as Error).message += story
    if (error instanceof Violation) return error
    throw error
  } finally {
    world.setKeys([])
  }
}

class Story {
  readonly #world: World
  readonly #faults: readonly Fault[]
  #values: Values
  /** The cluster that the operator takes for production. */
  #current!: Cluster
  #nameCount = 0

  constructor(world: World, faults: readonly Fault[]) {
    this.#world = world
    this.#faults = faults
    world.skewMsMax = faults.includes('clocks') ? 2 * HOUR_MS : 0
    world.fileChance = faults.includes('files') ? 30 : 0
    if (faults.includes('long log')) world.storage.batchSize = 4
    world.hasDamage = faults.includes('damage')
    world.storage.hasConditionalWrites = !faults.includes('no conditional writes')
    world.setKeys(faults.includes('new key') ? ['age1first'] : [])
    this.#values = {
      location: 'prod/',
      owner: faults.includes('second owner') || world.chance(75) ? 'prod/insi' : null,
      archiveLog: world.chance(75),
      restore: 'latest',
      restoreFrom: null,
      restoreCluster: null,
      choice: { isFresh: false },
    }
  }

  async run(): Promise<void> {
    const world = this.#world
    await this.#start()
    if (this.#faults.includes('second owner')) await this.#raceForLocation()
    const usual: Record<string, () => unknown> = {
      write: () => this.#work(),
      'write more': () => this.#work(),
      'back up': () => this.#backUp(this.#current),
      'a week passes': () => world.chance(30) && world.skip(9 * 24 * HOUR_MS),
      'restart programs': () => world.restartPrograms(this.#current),
      'restart nodes': () => this.#restartNodes(),
      'lose everything': () => this.#loseAndStart(),
    }
    const special: Partial<Record<Fault, () => unknown>> = {
      stalls: () => world.resumeOne(),
      'truncated log': () => (world.write(this.#current), (this.#current.truncatedThrough = this.#current.index)),
      'beside a living cluster': () => this.#startBeside(),
      'missing base': () => this.#loseAndStart(() => this.#remove(this.#own(/\.base$/))),
      'missing end': () =>
        this.#loseAndStart(() => this.#remove(this.#own(/\.(log|insi)$/).slice(-1 - world.random.int(3)))),
      'short listing': () => this.#listTooLittle(),
      'missing object': () => this.#remove(this.#own(/./).filter(() => world.chance(20))),
      'hidden versions': () => this.#hideEverything(),
      'wrong location': () => this.#mistype(),
      'new key': () => this.#changeKey(),
      'unused value': () => this.#leaveValue(),
      'back in time': () => this.#goBack(),
      copy: () => this.#copy(),
      move: () => this.#move(),
      'volume snapshots': async () => void (this.#current = await playSnapshots(world, this.#current)),
      comeback: () => this.#bringBack(),
      replacement: async () => void (this.#current = await playReplacement(world, this.#current, () => this.#work())),
    }
    const steps = [
      ...Object.entries(usual),
      ...this.#faults.flatMap((name) => (special[name] ? [[name, special[name]] as const] : [])),
    ]
    for (let count = 0; count < STEP_COUNT; count++) {
      world.stallChance = this.#faults.includes('stalls') ? 15 : 0
      const [name, step] = must(world.pick(steps), 'there are steps')
      world.trace.push(name)
      if (this.#faults.includes('volume snapshots') && world.chance(30)) this.#current.elect()
      if (this.#faults.includes('volume snapshots') && world.chance(5)) this.#current.forgetSpans()
      await step()
      if (world.isTroubled && world.chance(50)) await this.#recover()
    }
    world.trace.push('the last loss')
    await this.#loseAndStart()
  }

  /** Once only production runs, has a new backup and reports no problem, all rules apply again. */
  async #recover(): Promise<void> {
    const world = this.#world
    const cluster = this.#current
    world.trace.push('the operator cleans up')
    for (const one of world.running) one.isRunning = one === cluster
    world.forgetStalled()
    world.restartPrograms(cluster)
    world.stallChance = 0
    await this.#work()
    await this.#backUp(cluster)
    await this.#work()
    // A cluster only learns of a second line once it has stored something.
    await this.#backUp(cluster)
    const isShared = cluster.values.owner === null && cluster.values.restoreCluster !== null
    world.isTroubled = cluster.problem !== undefined || world.isForgetful || isShared
    world.hasRivalLines = false
  }

  async #work(): Promise<void> {
    for (const cluster of this.#world.running) this.#world.write(cluster)
    await this.#world.pass(TICK_MS)
  }

  #backUp(cluster: Cluster): Promise<boolean> {
    // The name of a backup has whole seconds, so it can seem older than it is.
    if (!this.#faults.includes('clocks')) this.#world.skip(1_000)
    const keep = 1 + this.#world.random.int(2)
    return this.#world.run(cluster, null, (program) => cluster.backUp(program, keep))
  }

  /** Runs `work` while nothing stalls. */
  async #calmly(work: () => Promise<unknown>): Promise<void> {
    const { stallChance } = this.#world
    this.#world.stallChance = 0
    await work()
    this.#world.stallChance = stallChance
  }

  async #restartNodes(): Promise<void> {
    const cluster = this.#current
    for (const nodeId of NODES) {
      // A node does not start again before it has stopped.
      await this.#calmly(() =>
        this.#world.run(cluster, null, (program) => cluster.stopNode(program, nodeId, cluster.index)),
      )
      cluster.watch = undefined
      await this.#calmly(() => this.#world.run(cluster, null, (program) => cluster.look(program)))
      cluster.watch = undefined
      this.#world.write(cluster)
    }
  }

  /** The archiver is told to stop first, and the nodes take writes until each has stopped. Resolves with whether all went well. */
  async #deleteNamespace(cluster: Cluster): Promise<boolean> {
    const world = this.#world
    const delayMs = this.#faults.includes('late hook') ? world.random.int(4) * 10_000 : 0
    // The archiver would wait for late nodes, but nothing may depend on that.
    const hasArchiver = cluster.values.archiveLog && delayMs === 0
    let isComplete = true
    cluster.isRunning = false
    for (const nodeId of NODES) {
      if (nodeId !== NODES.at(-1)) world.write(cluster)
      if (hasArchiver) await world.run(cluster, 'archiver', (program) => cluster.archive(program))
      const { index } = cluster
      const work = async (program: Parameters<Cluster['stopNode']>[0]) => {
        await cluster.stopNode(program, nodeId, index).catch((error: unknown) => {
          isComplete = false
          throw error
        })
      }
      if (!(await world.run(cluster, null, work))) isComplete = false
    }
    if (hasArchiver && isComplete) await world.run(cluster, 'archiver', (program) => cluster.endArchive(program))
    return isComplete && cluster.values.archiveLog && cluster.problem === undefined
  }

  /** Resolves with the writes that must all come back, because the namespace was deleted in order. */
  async #lose(): Promise<readonly number[]> {
    const cluster = this.#current
    const isSafe = this.#world.chance(50) && (await this.#deleteNamespace(cluster))
    for (const one of this.#world.running) one.isRunning = false
    return isSafe ? cluster.writesThrough(cluster.index) : []
  }

  async #loseAndStart(accident?: () => void): Promise<void> {
    const acknowledged = await this.#lose()
    const { choice } = this.#values
    const wasChosen = choice.isFresh || this.#values.restore === 'never'
    accident?.()
    await this.#start()
    const lacking = new Set(acknowledged).difference(new Set(this.#current.beginning.writes))
    if (wasChosen || choice !== this.#values.choice || this.#world.isTroubled) return
    // A sign of life that has stalled can arrive after the stop.
    const isOrderly = acknowledged.length > 0 && !this.#faults.includes('stalls')
    if (isOrderly && this.#current.beginning.mayLackWrites)
      throw new Violation('false alarm', `${this.#current.id} has every write`)
    if (lacking.size > 0) throw new Violation('lost write', `deleting the namespace has lost ${[...lacking].join()}`)
  }

  async #await(founder: Founder, tickCount: number): Promise<Cluster | undefined> {
    for (let count = 0; count < tickCount && founder.cluster === undefined; count++) {
      await founder.step()
      if (founder.cluster === undefined) await this.#world.pass(TICK_MS)
      if (this.#world.stallChance > 0 && this.#world.chance(30)) await this.#world.resumeOne()
    }
    return founder.cluster
  }

  /** Applies the manifests. If the nodes wait for good, the operator sets the value that they name. */
  async #start(released?: Cluster): Promise<void> {
    const world = this.#world
    const previous = this.#current as Cluster | undefined
    // The seeds that tests name depend on this draw.
    world.pick([world.release])
    const evidence = released ? { released } : {}
    // A first attempt can crash at any point.
    let cluster = world.stallChance > 0 ? await this.#await(world.founder(this.#values, evidence), 7) : undefined
    if (cluster === undefined) world.forgetStalled()
    world.stallChance = 0
    for (let adviceCount = 0; cluster === undefined; adviceCount++) {
      const founder = world.founder(this.#values, evidence)
      cluster = await this.#await(founder, 8)
      if (cluster !== undefined) break
      if (adviceCount === 0 && !this.#mayWait(previous)) throw new Violation('needless wait', founder.reason)
      if (adviceCount === ADVICE_COUNT_MAX) throw new Violation('bad advice', founder.reason)
      this.#choose(this.#adviceIn(founder.reason))
    }
    this.#current = cluster
    if (this.#values.restore !== 'never') return
    // The manual says to take it back, once the cluster has its place.
    world.isTroubled = true
    await this.#backUp(cluster)
    this.#values = cluster.values = { ...this.#values, restore: 'latest' }
  }

  #mayWait(previous: Cluster | undefined): boolean {
    const { hasRivalLines, isTroubled, ledger } = this.#world
    if (isTroubled || hasRivalLines) return true
    if (previous === undefined) return false
    const { location } = this.#values
    const hasNothing = previous.beginning.origins.length === 0 && !ledger.hasData(location, previous)
    return hasNothing || ledger.isIncomplete(location, previous)
  }

  #adviceIn(reason: string): Partial<Values> {
    const time = /(?:: |or )(?:backup\.restore=|--at )(\S+Z)$/.exec(reason)?.[1]
    if (time !== undefined) return { restore: Date.parse(time) }
    if (reason.includes('remove backup.restoreCluster')) return { restoreCluster: null }
    const clusters = /Set backup\.restoreCluster to (.*)/.exec(reason)?.[1]?.split(' or ')
    return clusters ? { restore: 'latest', restoreCluster: this.#world.pick(clusters) ?? null } : { restore: 'never' }
  }

  #choose(change: Partial<Values>): void {
    this.#world.trace.push(`  the operator sets ${JSON.stringify(change)}`)
    this.#values = { ...this.#values, ...change, choice: { isFresh: true } }
  }

  #own(pattern: RegExp): string[] {
    return [...this.#world.storage.objects.keys()].filter(
      (path) => path.startsWith(this.#values.location) && pattern.test(path),
    )
  }

  #remove(paths: readonly string[]): void {
    const world = this.#world
    for (const path of paths) world.storage.objects.delete(path)
    world.trace.push(`  missing: ${paths.join(' ')}`)
    world.ledger.excuse(paths)
    world.isTroubled = true
    world.isForgetful ||= paths.some((path) => path.includes('history/'))
  }

  /** The listing of the log ends early, and is complete again later. */
  async #listTooLittle(): Promise<void> {
    const { objects } = this.#world.storage
    let unseen = new Map(objects)
    await this.#loseAndStart(() => {
      const paths = this.#own(/log\//).sort()
      unseen = new Map([...objects].filter(([path]) => paths.indexOf(path) > this.#world.random.int(paths.length + 1)))
      this.#remove([...unseen.keys()])
    })
    for (const [path, object] of unseen) objects.set(path, object)
  }

  /** Nothing may start here, until the operator has undone the mistake. */
  async #expectWait(values: Values, hasFilledSecret = false): Promise<void> {
    const { ledger, storage } = this.#world
    const { location, owner } = this.#values
    if (ledger.lacking(location, owner, storage.sequence, []).length === 0 || values.restore === 'never') return
    await this.#calmly(async () => {
      const cluster = await this.#await(this.#world.founder({ ...values, restoreFrom: null }, { hasFilledSecret }), 2)
      if (cluster !== undefined) throw new Violation('lost write', `${cluster.id} starts beside the data`)
    })
  }

  async #hideEverything(): Promise<void> {
    const { hidden, objects } = this.#world.storage
    await this.#lose()
    const deleted = [...objects].filter(([path]) => path.startsWith(this.#values.location))
    for (const [path] of deleted) if (objects.delete(path)) hidden.add(path)
    await this.#expectWait(this.#values)
    hidden.clear()
    for (const [path, object] of deleted) objects.set(path, object)
    await this.#start()
  }

  async #mistype(): Promise<void> {
    await this.#lose()
    const isAbove = this.#world.chance(50) && this.#own(/history|insi$/).length > 0
    await this.#expectWait({ ...this.#values, location: isAbove ? '' : 'typo/' }, !isAbove)
    await this.#start()
  }

  /** As the manual says: add the new key, and remove the old one after a backup. */
  async #changeKey(): Promise<void> {
    const world = this.#world
    const key = `age1key${++this.#nameCount}`
    world.forgetStalled()
    if (this.#faults.includes('stalls')) world.restartPrograms(this.#current)
    await this.#calmly(async () => {
      for (const keys of [[...world.keys, key], [key]]) {
        world.setKeys(keys)
        await this.#work()
        await this.#backUp(this.#current)
        await this.#work()
      }
    })
    if (this.#current.problem !== undefined) world.isTroubled = true
  }

  /** The nodes restart with a value that is then forgotten. */
  async #leaveValue(): Promise<void> {
    const world = this.#world
    const cluster = this.#current
    const earlier = world.pick(
      [...world.clusters.values()].filter(({ values }) => values.location === cluster.values.location),
    )
    const isRelated = cluster.beginning.origins.some(({ fromClusterId }) => fromClusterId === earlier?.id)
    this.#choose(isRelated && earlier ? { restoreCluster: earlier.id } : { restore: cluster.clock.nowMs() })
    cluster.values = this.#values
    cluster.watch = undefined
    await this.#work()
    await this.#backUp(cluster)
    // It is still taken for a choice, and may not fit the location.
    if (this.#values.choice.isFresh) world.isTroubled = true
  }

  /** As the manual says: set the time, stop the nodes, and delete their disks and the cluster ID. */
  async #goBack(): Promise<void> {
    const world = this.#world
    const cluster = this.#current
    world.forgetStalled()
    world.restartPrograms(cluster)
    world.stallChance = 0
    await this.#work()
    await this.#backUp(cluster)
    world.skip(2_000)
    const [timeMs, wanted] = [cluster.clock.nowMs(), cluster.writesThrough(cluster.index)]
    if (cluster.problem !== undefined) return
    await this.#work()
    this.#choose({ restore: timeMs })
    cluster.values = this.#values
    await this.#work()
    await this.#deleteNamespace(cluster)
    for (const one of world.running) one.isRunning = false
    this.#values.choice.isFresh = true
    await this.#start(cluster)
    if (!world.isTroubled && this.#current.beginning.writes.join() !== wanted.join())
      throw new Violation('bad advice', `${this.#current.id} is not as of the time`)
  }

  /** The same manifests are applied elsewhere, perhaps twice, while production is running. */
  async #startBeside(): Promise<void> {
    const world = this.#world
    const founders = [world.founder(this.#values), ...(world.chance(30) ? [world.founder(this.#values)] : [])]
    if (world.chance(30)) this.#current.isRunning = false
    for (let count = 0; count < 7; count++) {
      for (const founder of founders) if (founder.cluster === undefined) await founder.step()
      await this.#work()
      if (world.stallChance > 0) await world.resumeOne()
    }
    world.forgetStalled()
    const started = founders.flatMap(({ cluster }) => cluster ?? [])
    if (started.length === 0 && this.#current.isRunning) return
    world.isTroubled ||= started.length > 1 || this.#current.isRunning
    if (started[0] === undefined) await this.#start()
    else this.#current = started[0]
  }

  async #copy(): Promise<void> {
    const world = this.#world
    const { location, owner } = this.#values
    const values =
      owner === null ? { location: `copy${++this.#nameCount}/`, restoreFrom: location } : { owner: 'copy/insi' }
    const copy = await this.#await(world.founder({ ...this.#values, ...values, choice: { ...this.#values.choice } }), 3)
    world.forgetStalled()
    if (copy === undefined) return
    // An empty location has no owner yet.
    if (copy.beginning.origins.length > 0) await Promise.resolve(this.#work()).then(() => this.#backUp(copy))
    copy.isRunning = false
  }

  async #move(): Promise<void> {
    const { ledger } = this.#world
    const { location } = this.#values
    await this.#calmly(() => this.#backUp(this.#current))
    if (!ledger.hasData(location, this.#current)) return
    await this.#lose()
    const isIncomplete = ledger.isIncomplete(location, this.#current)
    this.#world.isTroubled ||= isIncomplete
    this.#values = { ...this.#values, location: `moved${++this.#nameCount}/`, restoreFrom: location }
    await this.#start()
  }

  /** Two releases make their first backup at once. The one that is refused goes away. */
  async #raceForLocation(): Promise<void> {
    const world = this.#world
    const founder = world.founder({ ...this.#values, owner: 'stage/insi', choice: { isFresh: false } })
    const other = must(await this.#await(founder, 1), 'the location is empty')
    const both = [this.#current, other]
    world.stallChance = 100
    for (const cluster of both) await this.#backUp(cluster)
    world.stallChance = 0
    for (const _ of both) await world.resumeOne()
    const winners = both.filter((cluster) => world.ledger.hasData(this.#values.location, cluster))
    world.isTroubled = winners.length > 1
    this.#current = winners[0] ?? this.#current
    this.#values = this.#current.values
    for (const cluster of both) cluster.isRunning = cluster === this.#current
  }

  async #bringBack(): Promise<void> {
    const world = this.#world
    const current = this.#current
    const { location } = current.values
    const old = world.clusters.get(current.beginning.origins[0]?.fromClusterId ?? '')
    if (old === undefined || old.isRunning || old.values.location !== location) return
    const isKnown = !world.isTroubled && world.ledger.hasData(location, current)
    old.isRunning = old.hasRunUnseen = true
    world.restartPrograms(old)
    world.write(old)
    const hasEnded = await this.#backUp(old)
    if (hasEnded && isKnown && old.problem === undefined) throw new Violation('not told', `${old.id} was replaced`)
    await this.#work()
    world.isTroubled = true
  }
}
