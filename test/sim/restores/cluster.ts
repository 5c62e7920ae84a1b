// A cluster of the model, with its archiver and its backup job. A write is a number, and an object says which writes it has.
import { text as textOf } from 'node:stream/consumers'
import { backupName, parseBackupName } from '../../../src/archive/archive.ts'
import type { Archive } from '../../../src/archive/archive.ts'
import { objectName } from '../../../src/archive/catalog/log-catalog.ts'
import type { LogObject } from '../../../src/archive/catalog/log-catalog.ts'
import type { Origin } from '../../../src/archive/catalog/origins.ts'
import type { BootstrapSettings } from '../../../src/archive/restoring/bootstrap.ts'
import type { Page } from '../../../src/archive/writing/last-writes.ts'
import type { LocationWatch } from '../../../src/archive/writing/location-watch.ts'
import type { WriterDeps } from '../../../src/archive/writing/location-writer.ts'
import { findLogEnd } from '../../../src/archive/writing/log-archiver.ts'
import type { Clock } from '../../../src/base/clock.ts'
import { spanAt } from '../../../src/archive/formats/spans.ts'
import type { Span } from '../../../src/contract/backup-stream.ts'
import { SpanTable } from '../../../src/state/span-table.ts'
import type { Release, Writer } from './release.ts'

export const NODES = ['node0', 'node1', 'node2']
const AGE_HEADER = 'age-encryption.org/v1\n'

/** What is in Git. */
export interface Values extends BootstrapSettings {
  readonly location: string
  readonly archiveLog: boolean
  /** A person has set `restore` or `restoreCluster` for the next start. It is left over once a cluster has stored data with it. */
  readonly choice: { isFresh: boolean }
}

export interface Content {
  readonly cluster: string
  readonly through: number
  readonly timeMs: number
  readonly span?: Span | undefined
  /** Any one of them decrypts it. */
  readonly keys: readonly string[]
}

export const contentOf = (text: string): Content => JSON.parse(text.replace(AGE_HEADER, '')) as Content

/** A program that is running. Its requests to the storage can stall. */
export interface Program {
  readonly archive: Archive
  readonly release: Release
  /** The keys in the Secret. */
  readonly keys: () => readonly string[]
  readonly put: (path: string, text: string) => Promise<void>
}

export interface Beginning {
  readonly id: string
  readonly index: number
  readonly writes: readonly number[]
  readonly origins: readonly Origin[]
  /** What the restore has told the operator. */
  readonly mayLackWrites?: boolean
}

interface Archiver {
  readonly writer: Writer
  stored: LogObject | undefined
  base: { readonly timeMs: number; readonly keys: string | undefined } | undefined
}

export class Cluster {
  readonly beginning: Beginning
  readonly clock: Clock
  values: Values
  isRunning = true
  /** It was started again when the location belonged to another cluster, so nothing there shows its later writes. */
  hasRunUnseen = false
  index: number
  /** The log no longer has the entries up to this one. */
  truncatedThrough: number
  /** The last warning of its archiver or its backup job. */
  problem: string | undefined
  archiver: Archiver | undefined
  watch: LocationWatch | undefined
  readonly #entries: {
    readonly index: number
    readonly timeMs: number
    readonly write: number
    readonly isFile: boolean
  }[] = []
  #newestBackupMs = 0
  /** Empty for nodes that do not know spans. */
  readonly #spans = new SpanTable()
  #state = { term: 1, timeMs: 0, hash: 0 }

  constructor(beginning: Beginning, values: Values, clock: Clock) {
    this.beginning = beginning
    this.values = values
    this.clock = clock
    this.index = this.truncatedThrough = beginning.index
  }

  get id(): string {
    return this.beginning.id
  }

  write(write: number, isFile: boolean): void {
    this.#state = { ...this.#state, timeMs: this.clock.nowMs(), hash: this.#state.hash + write }
    this.#entries.push({ index: this.#append(), timeMs: this.clock.nowMs(), write, isFile })
  }

  #append(): number {
    const { hash, term, timeMs } = this.#state
    this.#state = { term, timeMs, hash: Math.imul(hash + term + ++this.index, 0x9e3779b1) }
    this.#spans.note(this.index, term, timeMs, this.#state.hash)
    return this.index
  }

  elect(): void {
    this.#spans.resume({ ...this.#state, index: this.index })
    this.#state = { ...this.#state, term: this.#state.term + 1 }
    this.#append()
  }

  /** A node with a new disk answers from now on. */
  forgetSpans(): void {
    this.#spans.resume({ ...this.#state, index: this.index }, [])
  }

  /** The same cluster on a copy of its volumes. */
  snapshot(): Cluster {
    const copy = new Cluster(this.beginning, this.values, this.clock)
    copy.index = this.index
    copy.#entries.push(...this.#entries)
    copy.#state = this.#state
    copy.#spans.resume({ ...this.#state, index: this.index }, this.#spans.all)
    return copy
  }

  filesIn(after: number, through: number) {
    return this.#entries
      .filter(({ index, isFile }) => isFile && after < index && index <= through)
      .map(({ index, write }) => ({ index, write, contentId: String(write).padStart(32, '0'), sizeBytes: 1 }))
  }

  async #copyFiles(program: Program, files: Page['files'], keys?: readonly string[]): Promise<boolean> {
    for (const { contentId, index } of files)
      await this.#storeInLog(program, { after: index, through: index, timeMs: 0, kind: contentId }, keys)
    return true
  }

  writesThrough(through: number): number[] {
    return [
      ...this.beginning.writes,
      ...this.#entries.filter(({ index }) => index <= through).map(({ write }) => write),
    ]
  }

  /** The last entry before any write after `timeMs`. */
  indexAt(timeMs: number): number {
    return (this.#entries.find((entry) => entry.timeMs > timeMs)?.index ?? Infinity) - 1
  }

  #writerDeps({ archive }: Program): WriterDeps {
    const { beginning, clock, id, values } = this
    const deps = { archive, clock, cluster: id, owner: values.owner, origins: async () => beginning.origins }
    if (this.#spans.all.length === 0) return deps
    return {
      ...deps,
      applied: async () => ({ through: this.index, spans: this.#spans.all, isCurrent: true }),
      async readSpans(_, { backups }) {
        const end = (await findLogEnd(archive, id))?.end
        const paths = [backups.at(-1)?.name ?? [], end ? `log/${objectName(end)}` : []].flat()
        const texts = await Promise.all(paths.map((path) => archive.read(path).then(textOf, () => '{}')))
        return texts.flatMap((text) => contentOf(text).span ?? [])
      },
    }
  }

  #store(
    program: Program,
    path: string,
    { through, timeMs }: Omit<Content, 'cluster' | 'keys'>,
    keys = program.keys(),
  ) {
    const content = JSON.stringify({ cluster: this.id, through, timeMs, keys, span: spanAt(this.#spans.all, through) })
    return program.put(path, keys.length > 0 ? AGE_HEADER + content : content)
  }

  async #storeInLog(program: Program, part: Omit<LogObject, 'cluster'>, keys?: readonly string[]): Promise<LogObject> {
    const object = { ...part, cluster: this.id }
    await this.#store(program, `log/${objectName(object)}`, object, keys)
    return object
  }

  async #ask(writer: Writer): Promise<boolean> {
    try {
      return await writer.mayWrite(this.values)
    } finally {
      this.problem = writer.problem
    }
  }

  /** One round of the archiver. It keeps running with the same `program`. */
  async archive(program: Program): Promise<void> {
    const { choice } = this.values
    const archiver = (this.archiver ??= await this.#startArchiver(program))
    const position = { through: this.#append(), timeMs: this.clock.nowMs() }
    if (!(await this.#ask(archiver.writer))) return
    const keys = program.keys()
    const { stored } = archiver
    const isContinued = stored !== undefined && stored.through >= this.truncatedThrough
    const after = isContinued ? Math.min(stored.through, position.through) : position.through
    if (!isContinued) archiver.base = undefined
    await this.#copyFiles(program, this.filesIn(after, position.through), keys)
    archiver.stored = await this.#storeInLog(program, { ...position, after, kind: 'log' }, keys)
    choice.isFresh = false
    const hasOldKeys = archiver.base?.keys !== keys.join()
    if (archiver.base === undefined || hasOldKeys || archiver.base.timeMs < this.#newestBackupMs) {
      await this.#storeInLog(program, { ...position, after: position.through, kind: 'base' }, keys)
      archiver.base = { timeMs: position.timeMs, keys: keys.join() }
    }
    // It leaves a mark once a minute.
    if (position.through % 3 === 0)
      await archiver.writer.noteStored(position, spanAt(this.#spans.all, position.through))
  }

  async #startArchiver(program: Program): Promise<Archiver> {
    const last = await findLogEnd(program.archive, this.id)
    return {
      writer: program.release.writer(this.#writerDeps(program)),
      stored: last?.end,
      base: last?.base && { timeMs: last.base.timeMs, keys: undefined },
    }
  }

  /** The archiver stops after it has seen all nodes stop. */
  async endArchive(program: Program): Promise<void> {
    const { archiver } = this
    if (archiver?.stored === undefined || archiver.writer.problem !== undefined) return
    await archiver.writer.noteStored(archiver.stored)
    await program.release.noteEnd(program.archive, this.id, archiver.stored.timeMs)
  }

  /** What the default leader does while no archiver is storing. */
  async look(program: Program): Promise<string | null | undefined> {
    if (this.watch === undefined) {
      const watch = program.release.watch(this.#writerDeps(program), this.values)
      for (const nodeId of NODES) await watch.noteStart(nodeId)
      this.watch = watch
    }
    return (await this.watch?.look())?.problem
  }

  async backUp(program: Program, keep: number): Promise<void> {
    const { choice } = this.values
    const position = { through: this.index, timeMs: this.clock.nowMs() }
    const writer = program.release.writer(this.#writerDeps(program))
    if (!(await this.#ask(writer))) return
    const newest = (await program.archive.list()).findLast(({ cluster }) => cluster === this.id)
    const createdAt = new Date(
      Math.max(position.timeMs, newest ? Date.parse(newest.createdAt) + 1_000 : 0),
    ).toISOString()
    const name = backupName({ clusterId: this.id, createdAt })
    await this.#store(program, name, position)
    choice.isFresh = false
    this.#newestBackupMs = position.timeMs
    await writer.noteStored(
      { ...position, timeMs: Date.parse(parseBackupName(name)?.createdAt ?? '') },
      spanAt(this.#spans.all, position.through),
    )
    await program.release.prune(program.archive, this.id, keep)
  }

  /** A node has stopped after the entry `through`. `isReplaced`: it stores everything, whether there is an archiver or not. */
  async stopNode(program: Program, nodeId: string, through: number, isReplaced = false): Promise<void> {
    const { truncatedThrough, values } = this
    const timeMs = this.clock.nowMs()
    await program.release.stop({
      ...this.#writerDeps(program),
      settings: values,
      expectsArchiver: values.archiveLog,
      isReplaced,
      archivedThrough: this.archiver?.stored?.through ?? null,
      isHandedOver: isReplaced || (this.archiver?.stored?.through ?? 0) >= through,
      voter: { nodeId, count: NODES.length },
      log: {
        through,
        timeMs,
        spans: this.#spans.all.length > 0 ? this.#spans.all : undefined,
        page: async (after) =>
          after < truncatedThrough ? null : { after, through, files: this.filesIn(after, through) },
        copyFiles: (files) => this.#copyFiles(program, files),
        storeSegment: async ({ after }, kind, earliestMs) =>
          void (await this.#storeInLog(program, { after, through, timeMs: Math.max(timeMs, earliestMs), kind })),
        storeBase: async () =>
          void (await this.#storeInLog(program, { after: through, through, timeMs, kind: 'base' })),
      },
    })
  }
}
