// The judge of the model: which writes the locations have had, and which of them a person has given up. It uses none of the code under test.
import type { Cluster, Content } from './cluster.ts'
import { contentOf } from './cluster.ts'
import type { Storage } from './storage.ts'

export type Rule =
  | 'lost write'
  | 'two clusters'
  | 'needless wait'
  | 'not told'
  | 'two owners'
  | 'bad advice'
  | 'wrong time'
  | 'no way back'
  | 'reused revision'
  | 'silent loss'
  | 'false alarm'
  | 'joined histories'

export class Violation extends Error {
  readonly rule: Rule

  constructor(rule: Rule, details: string) {
    super(`${rule}: ${details}`)
    this.rule = rule
  }
}

/** An object shows that a cluster had got to an entry. */
interface Proof {
  readonly path: string
  readonly cluster: Cluster
  readonly through: number
  readonly sequence: number
  readonly isData: boolean
}

export class Ledger {
  readonly #storage: Storage
  readonly #clusters: ReadonlyMap<string, Cluster>
  #proofs: Proof[] = []
  readonly #givenUp = new Map<string, Set<number>>()

  constructor(storage: Storage, clusters: ReadonlyMap<string, Cluster>) {
    this.#storage = storage
    this.#clusters = clusters
  }

  /** Call this for each object that is stored. Returns its cluster if it is data. */
  note(path: string): Cluster | undefined {
    const { sequence, text } = this.#storage.objects.get(path) ?? { sequence: 0, text: '' }
    const isData = !path.includes('history/')
    const [, id = '', through] = /history\/(\w{8})-(\d+)-\d+\.(?:stored|.*stop)$/.exec(path) ?? []
    const ended = this.#clusters.get(/history\/(\w{8})-\d+\.end$/.exec(path)?.[1] ?? '')
    const content: Partial<Content> = isData ? contentOf(text) : { cluster: id, through: Number(through) }
    const cluster = ended ?? this.#clusters.get(content.cluster ?? '')
    const index = ended ? ended.archiver?.stored?.through : content.through
    if (cluster !== undefined && index) this.#proofs.push({ path, cluster, through: index, sequence, isData })
    return isData ? cluster : undefined
  }

  /** An accident has removed these objects. No program could know of writes that they were the only sign of. */
  excuse(paths: readonly string[]): void {
    const isOfSame = (proof: Proof): boolean => paths.some((path) => path.split('/')[0] === proof.path.split('/')[0])
    this.#proofs = this.#proofs.filter((proof) => !isOfSame(proof) || this.#exists(proof))
  }

  #exists({ path, sequence }: Proof): boolean {
    return this.#storage.objects.get(path)?.sequence === sequence
  }

  /** The writes that `location` had in the line of `owner` after `sequence` writes to the storage, and that are not in `writes`. */
  lacking(
    location: string,
    owner: string | null,
    sequence: number,
    writes: readonly number[],
    isInLine: (cluster: Cluster) => boolean = () => true,
  ): number[] {
    const wanted = new Set(
      this.#proofs
        .filter((proof) => proof.path.startsWith(location) && proof.cluster.values.owner === owner)
        .filter((proof) => isInLine(proof.cluster))
        .filter((proof) => proof.sequence <= sequence && (proof.isData || this.#exists(proof)))
        .flatMap(({ cluster, through }) => cluster.writesThrough(through)),
    )
    return [...wanted.difference(new Set(writes)).difference(this.#givenUpIn(location))]
  }

  giveUp(location: string, writes: readonly number[]): void {
    for (const write of writes) this.#givenUpIn(location).add(write)
  }

  #givenUpIn(location: string): Set<number> {
    const found = this.#givenUp.get(location) ?? new Set()
    this.#givenUp.set(location, found)
    return found
  }

  /** Whether some cluster has left signs of entries in `location` that its backups, bases and segments do not lead to. */
  isIncomplete(location: string, cluster: Cluster): boolean {
    const own = this.#proofs.filter(
      (one) => one.cluster === cluster && one.path.startsWith(location) && this.#exists(one),
    )
    let reached = Math.max(0, ...own.filter(({ path }) => path.endsWith('.base')).map(({ through }) => through))
    for (const { path, through } of own.toSorted((a, b) => a.through - b.through)) {
      const after = Number(/-(\d+)-\d+-\d+\.log$/.exec(path)?.[1])
      if (reached > 0 && after <= reached) reached = Math.max(reached, through)
    }
    reached = Math.max(reached, ...own.filter(({ path }) => path.endsWith('.insi')).map(({ through }) => through))
    return own.some(({ through }) => through > reached)
  }

  /** Whether intact objects lead to everything that `cluster` had, with its files. */
  canBringBack(location: string, cluster: Cluster): boolean {
    const intact = this.#proofs
      .filter((one) => one.cluster === cluster && one.path.startsWith(location) && this.#exists(one))
      .filter(({ path }) => !this.#storage.damaged.has(path))
    const copied = Math.max(0, ...intact.filter(({ path }) => /\.(base|insi)$/.test(path)).map((one) => one.through))
    let reached = copied
    for (const { path, through } of intact.toSorted((a, b) => a.through - b.through))
      if (Number(/-(\d+)-\d+-\d+\.log$/.exec(path)?.[1]) <= reached) reached = Math.max(reached, through)
    const files = cluster.filesIn(copied, reached)
    return reached >= cluster.index && files.every((file) => intact.some(({ path }) => path.endsWith(file.contentId)))
  }

  hasData(location: string, cluster: Cluster): boolean {
    return this.#proofs.some((one) => one.cluster === cluster && one.isData && one.path.startsWith(location))
  }
}
