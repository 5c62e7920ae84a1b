// One run of the model: clusters, their programs and their operator, on a storage and with clocks that misbehave. The seed decides everything.
import { ArchiveError } from '../../../src/archive/archive.ts'
import { objectName } from '../../../src/archive/catalog/log-catalog.ts'
import { detailsOf, originOf } from '../../../src/archive/catalog/origins.ts'
import type { Intent } from '../../../src/archive/catalog/origins.ts'
import type { Staged } from '../../../src/archive/restoring/bootstrap.ts'
import type { Replacing } from '../../../src/archive/restoring/replacement.ts'
import { firstObjectOf } from '../../../src/archive/restoring/restore-plan.ts'
import type { Plan } from '../../../src/archive/restoring/restore-plan.ts'
import { must } from '../../../src/base/assert.ts'
import type { Clock } from '../../../src/base/clock.ts'
import { firstIndexAfter } from '../../../src/contract/backup-stream.ts'
import { SeededRandom } from '../../support/seeded-random.ts'
import { Cluster, contentOf } from './cluster.ts'
import type { Beginning, Content, Program, Values } from './cluster.ts'
import { Ledger, Violation } from './ledger.ts'
import { bootstrapOf } from './release.ts'
import type { FounderDeps, Release, Step } from './release.ts'
import { Storage } from './storage.ts'

const EPOCH_MS = 1_800_000_000_000
export const TICK_MS = 15_000
/** What the manual promises. */
const SILENCE_MS = 45_000

/** A program that stalls before one of its requests. If nothing resumes it, it has crashed. */
class Connection {
  /** How many requests go through before it stalls. */
  budget = Infinity
  isBusy = false
  #stalled: PromiseWithResolvers<void> | undefined
  #onStall = (): void => {}

  readonly gate = async (): Promise<void> => {
    if (this.budget-- > 0) return
    this.#onStall()
    await (this.#stalled ??= Promise.withResolvers()).promise
  }

  #work: Promise<void> = Promise.resolve()

  /** Resolves when `work` has ended or stalls. */
  run(work: () => Promise<unknown>, budget: number): Promise<void> {
    this.isBusy = true
    this.budget = budget
    const stall = new Promise<void>((resolve) => (this.#onStall = resolve))
    this.#work = work().then(
      () => void (this.isBusy = false),
      (error: Error) => {
        this.isBusy = false
        if (error.name !== 'ArchiveError') throw error
      },
    )
    return Promise.race([this.#work, stall.then(() => new Promise<void>((resolve) => setImmediate(resolve)))])
  }

  resume(): Promise<void> {
    this.budget = Infinity
    this.#stalled?.resolve()
    this.#stalled = undefined
    return this.#work
  }
}

/** A default leader without a cluster. */
export interface Founder {
  readonly values: Values
  /** Why it waits. */
  reason: string
  cluster: Cluster | undefined
  step(): Promise<void>
  /** Whether the cluster may be stopped in order to replace it. */
  tryOut(): Promise<boolean>
}

/** What the reconciler knows and orders. */
export interface Orders {
  readonly hasFilledSecret?: boolean
  readonly released?: Cluster
  readonly replacing?: Replacing
}

export class World {
  readonly random: SeededRandom
  readonly storage = new Storage()
  readonly clusters = new Map<string, Cluster>()
  readonly ledger = new Ledger(this.storage, this.clusters)
  readonly trace: string[] = []
  readonly release: Release
  keys: readonly string[] = []
  /** In percent. */
  stallChance = 0
  skewMsMax = 0
  /** In percent of the writes. */
  fileChance = 0
  /** Objects are damaged around a replacement. */
  hasDamage = false
  /** The volumes of this cluster went back in time. */
  undoneId: string | undefined
  /** Something has happened that can make a restore wait with good reason. */
  isTroubled = false
  /** A person must choose between two lines. This excuses nothing but a wait. */
  hasRivalLines = false
  /** The history may have lost what it knew about old values. */
  isForgetful = false
  #elapsedMs = 0
  #writeCount = 0
  #stalled: Connection[] = []
  readonly #connections = new WeakMap<Cluster, Map<string, Connection>>()
  /** For each cluster: since when it has kept storing something, and when it last did. */
  readonly #signs = new Map<string, { sinceMs: number; lastMs: number }>()
  readonly #replaced = new Set<Cluster>()
  /** They were lost before they had stored anything, so the next cluster began empty. */
  readonly #overlooked = new Set<Cluster>()

  constructor(seed: number, release: Release) {
    this.random = new SeededRandom(seed)
    this.release = release
    this.storage.onWrite = (path) => this.#noteWrite(path)
  }

  chance(percent: number): boolean {
    return this.random.int(100) < percent
  }

  pick<Item>(items: readonly Item[]): Item | undefined {
    return items.length === 0 ? undefined : items[this.random.int(items.length)]
  }

  get running(): Cluster[] {
    return [...this.clusters.values()].filter(({ isRunning }) => isRunning)
  }

  #noteWrite(path: string): void {
    this.trace.push(`    put ${path}`)
    if (path.endsWith('.undone') && !path.includes(`/${this.undoneId}-`)) throw new Violation('false alarm', path)
    const cluster = this.ledger.note(path)
    const id = /(\w{8})-.*\.(log|base|alive)$/.exec(path)?.[1]
    if (id !== undefined) {
      const signs = this.#signs.get(id)
      const isSteady = signs !== undefined && this.#elapsedMs - signs.lastMs < SILENCE_MS
      this.#signs.set(id, { sinceMs: isSteady ? signs.sinceMs : this.#elapsedMs, lastMs: this.#elapsedMs })
    }
    if (cluster === undefined) return
    if (this.#replaced.has(cluster)) this.isTroubled = true
    const { location, owner } = cluster.values
    // A late upload of a lost cluster can follow an empty start. Both then have writes that the other lacks, so a person must choose.
    const isUnguarded = owner === null || !this.storage.hasConditionalWrites
    if (isUnguarded && this.#overlooked.has(cluster) && cluster.writesThrough(cluster.index).length > 0)
      this.hasRivalLines = true
    const other = [...this.clusters.values()].find(
      (one) => one.values.owner !== owner && this.ledger.hasData(location, one),
    )
    if (other !== undefined && this.storage.hasConditionalWrites && !this.isForgetful)
      throw new Violation('two owners', `${cluster.id} and ${other.id} write to ${location}`)
  }

  #newClock(): Clock {
    const skewMs = this.skewMsMax === 0 ? 0 : this.random.int(2 * this.skewMsMax) - this.skewMsMax
    return {
      nowMs: () => EPOCH_MS + skewMs + this.#elapsedMs,
      monotonicMs: () => this.#elapsedMs,
      after: (delayMs, callback) => {
        void this.pass(delayMs).then(callback)
        return { cancel: () => {} }
      },
      every: () => ({ cancel: () => {} }),
    }
  }

  /** Runs a program, which may stall. One with a `role` keeps its connection, and is not run while it stalls. */
  async run(cluster: Cluster, role: string | null, work: (program: Program) => Promise<unknown>): Promise<boolean> {
    const connections = this.#connections.get(cluster) ?? new Map<string, Connection>()
    this.#connections.set(cluster, connections)
    const connection = connections.get(role ?? '') ?? new Connection()
    if (role !== null) connections.set(role, connection)
    const { location } = cluster.values
    const program: Program = {
      archive: this.storage.archive(location, connection.gate),
      release: this.release,
      keys: () => this.keys,
      put: (path, text) => connection.gate().then(() => this.storage.put(location + path, text)),
    }
    return this.#runOn(connection, () => work(program))
  }

  /** Resolves with whether it has ended. */
  async #runOn(connection: Connection, work: () => Promise<unknown>): Promise<boolean> {
    if (connection.isBusy) return false
    this.#elapsedMs += 20
    await connection.run(work, this.chance(this.stallChance) ? this.random.int(14) : Infinity)
    if (connection.isBusy) this.#stalled.push(connection)
    return !connection.isBusy
  }

  async resumeOne(): Promise<void> {
    const connection = this.pick(this.#stalled)
    this.#stalled = this.#stalled.filter((one) => one !== connection)
    await connection?.resume()
  }

  /** Everything that stalls has crashed. */
  forgetStalled(): void {
    this.#stalled = []
  }

  /** New processes take over. The old ones may still finish a request. */
  restartPrograms(cluster: Cluster): void {
    this.#connections.delete(cluster)
    cluster.archiver = cluster.watch = undefined
  }

  write(cluster: Cluster): void {
    this.#elapsedMs += 20
    cluster.write(++this.#writeCount, this.fileChance > 0 && this.chance(this.fileChance))
  }

  /** Time passes, and running clusters do their regular work. */
  async pass(durationMs: number): Promise<void> {
    for (let leftMs = durationMs; leftMs > 0; leftMs -= TICK_MS) {
      this.#elapsedMs += Math.min(leftMs, TICK_MS)
      for (const cluster of this.running) {
        const isStoring =
          cluster.values.archiveLog && (await this.run(cluster, 'archiver', (program) => cluster.archive(program)))
        if (!isStoring || cluster.watch === undefined)
          await this.run(cluster, 'node', (program) => cluster.look(program))
      }
    }
  }

  /** Time passes, and nothing runs. */
  skip(durationMs: number): void {
    this.#elapsedMs += durationMs
  }

  setKeys(keys: readonly string[]): void {
    this.keys = keys
    if (keys.length === 0) delete process.env['INSI_BACKUP_KEY']
    else process.env['INSI_BACKUP_KEY'] = keys.join('\n')
  }

  #read(path: string): Content {
    const found = this.storage.objects.get(path)
    if (found === undefined) throw new ArchiveError(`${path} does not exist`)
    if (this.storage.damaged.has(path)) throw new ArchiveError(`${path} is damaged`)
    const content = contentOf(found.text)
    if (content.keys.length > 0 && !content.keys.some((key) => this.keys.includes(key)))
      throw new ArchiveError(`${path} has another key`)
    return content
  }

  /** Does what a real restore does with a plan, without checking whether it is the right one. */
  #replay(location: string, plan: Plan): Content {
    if ('name' in plan) return this.#read(location + plan.name)
    const base = this.#read(`${location}log/${objectName(plan.base)}`)
    const limit = Math.min(plan.through, must(this.clusters.get(base.cluster), 'it has run').indexAt(plan.timeMs))
    let { through } = base
    for (const segment of plan.segments) {
      if (through >= limit) break
      if (segment.after > through) throw new Violation('lost write', `${objectName(segment)} follows a gap`)
      through = Math.max(through, Math.min(limit, this.#read(`${location}log/${objectName(segment)}`).through))
    }
    return { ...base, through, timeMs: plan.reachedMs }
  }

  founder(values: Values, evidence: Orders = {}): Founder {
    const replacing = evidence.replacing ?? null
    const connection = new Connection()
    const clock = this.#newClock()
    const startedMs = this.#elapsedMs
    let staged: { readonly beginning: Beginning; readonly location: string; readonly sequence: number } | undefined
    let stepSequence = 0
    const stage = async (location: string, plan: Plan, intent: Intent): Promise<Staged> => {
      await connection.gate()
      const { cluster, through, timeMs } = this.#replay(location, plan)
      const source = must(this.clusters.get(cluster), 'it has run')
      const manifest = { clusterId: cluster, createdAt: new Date(timeMs).toISOString(), index: through }
      const id = this.random.uuid().slice(0, 8)
      const index = firstIndexAfter(Math.max(through, intent.usedThrough ?? 0), clock.nowMs())
      const origin = originOf(manifest, intent, clock.nowMs(), index)
      const lostFiles =
        'name' in plan
          ? []
          : source
              .filesIn(plan.base.through, through)
              .filter(({ contentId }) => !plan.objects.some(({ kind }) => kind === contentId))
      const beginning = {
        id,
        index,
        writes: source.writesThrough(through).filter((write) => !lostFiles.some((file) => file.write === write)),
        origins: [origin, ...source.beginning.origins],
        mayLackWrites: detailsOf(manifest, intent)['may_lack_writes'] === true || lostFiles.length > 0,
      }
      staged = { beginning, location, sequence: stepSequence }
      this.trace.push(`    staged ${id} from ${cluster} at ${through}`)
      return { cluster: id, origin, loss: lostFiles.length > 0 ? 'a file is missing' : null }
    }
    const deps: FounderDeps = {
      settings: values,
      clock,
      replacing,
      evidence: {
        filledTenants: evidence.hasFilledSecret ? ['shop'] : [],
        releasedCluster: evidence.released?.id ?? null,
      },
      open: (location) => this.storage.archive(location, connection.gate),
      indexOf: async (name) => {
        const path = [...this.storage.objects.keys()].find((one) => one.endsWith(`/${name}`))
        const content = path === undefined ? undefined : contentOf(this.storage.objects.get(path)?.text ?? '')
        return content?.keys.every((key) => !this.keys.includes(key)) && content.keys.length > 0
          ? undefined
          : content?.through
      },
      stage,
      verify: (plan) => connection.gate().then(() => void this.#read(values.location + firstObjectOf(plan))),
    }
    const next = this.release.founder(deps)
    const step = async (): Promise<void> => {
      stepSequence = this.storage.sequence
      const outcome = await next().catch((error: Error): Step => {
        if (error.name !== 'ArchiveError') throw error
        return { type: 'wait', reason: error.message }
      })
      this.trace.push(`    ${outcome.type}${'reason' in outcome ? `: ${outcome.reason}` : ''}`)
      if (outcome.type === 'wait') founder.reason = outcome.reason
      if (outcome.type !== 'empty' && outcome.type !== 'adopt') return
      const restored = outcome.type === 'adopt' ? must(staged, 'something was restored') : undefined
      const empty = { id: this.random.uuid().slice(0, 8), index: 1, writes: [], origins: [] }
      const cluster = new Cluster(restored?.beginning ?? empty, values, clock)
      this.#judge(cluster, { startedMs, stepSequence, restored, replacing })
      this.clusters.set(cluster.id, (founder.cluster = cluster))
    }
    const founder: Founder = {
      values,
      reason: '',
      cluster: undefined,
      step: async () => void (await this.#runOn(connection, step)),
      tryOut: async () => {
        const decision = await bootstrapOf(deps).tryOut({ ...must(replacing, 'it replaces'), isTrial: true })
        if ('reason' in decision) founder.reason = decision.reason
        return decision.type === 'restore'
      },
    }
    return founder
  }

  /** The first of its ancestors that had the same location. */
  #rootOf(cluster: Cluster): Cluster {
    const parent = this.clusters.get(cluster.beginning.origins[0]?.fromClusterId ?? '')
    return parent?.values.location === cluster.values.location ? this.#rootOf(parent) : cluster
  }

  /** The rules that no choice of a person excuses. */
  #judgeRestore({ beginning, id, values }: Cluster, parent: Cluster, replacing: Replacing | null): void {
    const { location } = values
    const old = replacing?.heldThrough ? this.clusters.get(replacing.cluster) : undefined
    if (old !== undefined && !this.ledger.canBringBack(location, old))
      throw new Violation('no way back', `the disks of ${old.id} are deleted`)
    const isKnown = (one: Cluster): boolean =>
      this.storage.below(location).some((path) => path.startsWith(`log/${one.id}`)) ||
      (one.beginning.origins.length > 0 && this.storage.objects.has(`${location}history/${one.id}.json`))
    const ahead = [...this.clusters.values()].find(
      (one) => !one.isRunning && one.index >= beginning.index && isKnown(one),
    )
    if (ahead !== undefined) throw new Violation('reused revision', `${id} begins below ${ahead.id}`)
    const askedMs = beginning.origins[0]?.askedMs ?? Infinity
    const lacking = parent.writesThrough(parent.indexAt(askedMs)).filter((write) => !beginning.writes.includes(write))
    if (lacking.length === 0) return
    if (old !== undefined && askedMs < Infinity) throw new Violation('wrong time', `${id} lacks ${lacking.join()}`)
    if (!beginning.mayLackWrites && !parent.hasRunUnseen)
      throw new Violation('silent loss', `${id} lacks ${lacking.join()}`)
  }

  /** The rules for a cluster that becomes ready. */
  #judge(
    cluster: Cluster,
    start: {
      startedMs: number
      stepSequence: number
      restored: { location: string; sequence: number } | undefined
      replacing: Replacing | null
    },
  ): void {
    const { choice, location, owner, restore, restoreCluster } = cluster.values
    const { replacing, restored, startedMs, stepSequence } = start
    const source = restored?.location ?? location
    const parent = this.clusters.get(cluster.beginning.origins[0]?.fromClusterId ?? '')
    const lineOwner = parent ? parent.values.owner : owner
    const isCopy = source !== location || lineOwner !== owner
    // What is stored after the claim is the problem of the cluster that was replaced.
    const claim = [...this.storage.objects].find(
      ([path, { text }]) => path.endsWith('.claim') && text.includes(cluster.id),
    )
    const sequence = isCopy ? (restored?.sequence ?? 0) : (claim?.[1].sequence ?? stepSequence)
    // Clusters without an owner can share a location. The value then says which line is meant, for as long as it is set.
    const named =
      lineOwner === null
        ? [...this.clusters.values()].find(({ id }) => restoreCluster !== null && id.startsWith(restoreCluster))
        : undefined
    const isInLine = (one: Cluster): boolean =>
      named?.values.location !== source || this.#rootOf(one) === this.#rootOf(named)
    const lacking = this.ledger.lacking(source, lineOwner, sequence, cluster.beginning.writes, isInLine)
    const hasValue = typeof restore === 'number' || restoreCluster !== null
    const isWished = restore === 'never' || (hasValue && (choice.isFresh || this.isForgetful))
    const isChosen = replacing === null ? isWished : replacing.target !== 'latest'
    const lackingOwn = isCopy ? this.ledger.lacking(location, owner, stepSequence, cluster.beginning.writes) : lacking
    const all = [...new Set([...lacking, ...lackingOwn])]
    if (all.length > 0 && !isChosen) throw new Violation('lost write', `${cluster.id} lacks ${all.join()}`)
    this.ledger.giveUp(location, lackingOwn)
    if (parent !== undefined) this.#judgeRestore(cluster, parent, replacing)
    for (const old of restored === undefined ? this.clusters.values() : [])
      if (!old.isRunning && old.values.location === location && !this.ledger.hasData(location, old))
        this.#overlooked.add(old)
    if (lineOwner !== owner || restored === undefined) return
    for (const old of this.clusters.values()) {
      if (old.values.location !== location || old.values.owner !== owner) continue
      const signs = this.#signs.get(old.id)
      const isAlive =
        old.isRunning && signs && signs.sinceMs <= startedMs && this.#elapsedMs - signs.lastMs < SILENCE_MS
      if (isAlive && !this.#replaced.has(old) && !this.isTroubled)
        throw new Violation('two clusters', `${cluster.id} starts beside ${old.id}`)
      this.#replaced.add(old)
    }
  }
}
