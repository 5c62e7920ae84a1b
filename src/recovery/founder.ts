// Decides what a new cluster begins with: nothing, or what its backup location has. Restores that while the node waits, in a directory
// inside the node's own. The next start of the node takes it over.
import { readdir, rename, rm } from 'node:fs/promises'
import path from 'node:path'
import { ArchiveError, isMissingDirectory } from '../archive/archive.ts'
import { decompressed } from '../archive/compression.ts'
import { SILENCE_MS, SeveralLines, chooseHead, hasData, readHistory, successorsOf } from '../archive/history.ts'
import { IncomingBackup } from '../archive/incoming-backup.ts'
import { openDirectory } from '../archive/location.ts'
import { refuseNamedBackups, requireVacant } from '../archive/vacancy.ts'
import { delay } from '../base/clock.ts'
import type { Clock } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { missingAsUndefined, syncDirectory } from '../base/files.ts'
import type { Log } from '../base/log.ts'
import { timeText } from '../base/time-text.ts'
import type { Config } from '../config/config.ts'
import type { Founding } from '../replication/replica-options.ts'
import { LOCK_DIRECTORY } from '../storage/directory-lock.ts'
import { planFromLine } from './replay-plan.ts'
import { restoreFromLog } from './restore-from-log.ts'
import { restoreNode } from './restore-node.ts'
import type { RestoredNode } from './restore-node.ts'

const UNFINISHED = 'restore'
const FINISHED = 'restored'
const RETRY_MS_MIN = 2_000
const RETRY_MS_MAX = 60_000
/** An empty location usually answers sooner, so that the node has no reason to report that it waits. */
const QUICK_MS = 1_000

/** Not a failure: the node starts again, with the restored data. */
export class RestoreFinished extends Error {}

/** What backup.witness knows about earlier clusters. */
export interface Testimony {
  /** The tenants whose Secrets this release has filled, so a cluster that had them has existed. */
  readonly filledTenants: readonly string[]
  /** The tenants that must not be served after a restore. */
  readonly revokedTenants: readonly string[]
  /** The cluster whose ID a person has removed from the identity marker. */
  readonly releasedCluster: string | null
}

export interface FounderDeps {
  readonly backup: Config['backup']
  readonly node: RestoredNode
  readonly clock: Clock
  readonly log: Log
  readonly onFinished: (finished: RestoreFinished) => void
}

export class Founder implements Founding {
  readonly #deps: FounderDeps
  readonly #ended = new AbortController()
  #work: Promise<void> | undefined
  #outcome: 'empty' | 'restored' | undefined
  #doing = 'it is reading the backup location'
  #problem: string | undefined
  #hasWaited = false
  /** What backup.checkedBy has reported. Null means that the location is empty. */
  #reported: string | null | undefined
  #paused = new AbortController()

  constructor(deps: FounderDeps) {
    this.#deps = deps
  }

  async obstacle(signal: AbortSignal): Promise<string | null> {
    const { clock, node, onFinished } = this.#deps
    await Promise.race([(this.#work ??= this.#keepTrying()), delay(clock, QUICK_MS, signal)])
    if (this.#outcome === 'empty') return null
    if (this.#outcome === undefined) return `this node has no data, and ${this.#problem ?? this.#doing}`
    await rename(path.join(node.directory, UNFINISHED), path.join(node.directory, FINISHED))
    await syncDirectory(node.directory)
    onFinished(new RestoreFinished())
    // The node must not join another cluster anymore.
    if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
    throw signal.reason
  }

  /** Takes the result of `insic cluster check-location`. */
  report(problem: string | null): void {
    this.#reported = problem
    this.#paused.abort()
  }

  /** Takes a report of backup.witness. */
  hear(_testimony: Testimony): void {
    this.#paused.abort()
  }

  /** Keeps what has been restored, so that the next start can continue. */
  async stop(): Promise<void> {
    this.#ended.abort()
    await this.#work
  }

  async discard(): Promise<void> {
    await this.stop()
    await rm(path.join(this.#deps.node.directory, UNFINISHED), { recursive: true, force: true })
  }

  /** Never rejects. */
  async #keepTrying(): Promise<void> {
    const { signal } = this.#ended
    for (let pauseMs = RETRY_MS_MIN; this.#outcome === undefined && !signal.aborted;) {
      this.#paused = new AbortController()
      try {
        this.#outcome = await this.#attempt()
      } catch (error) {
        this.#problem = problemOf(error, this.#deps.backup.restore)
        await delay(this.#deps.clock, pauseMs, AbortSignal.any([signal, this.#paused.signal])).catch(() => {})
        pauseMs = Math.min(RETRY_MS_MAX, 2 * pauseMs)
      }
    }
  }

  async #attempt(): Promise<'empty' | 'restored'> {
    const { backup, clock, log, node } = this.#deps
    const { owner, restore, restoreCluster } = backup
    const { signal } = this.#ended
    if (restore === 'never') return 'empty'
    if (restore === null) return this.#requireVacant().then(() => 'empty')
    let found = await this.#find()
    if (found === null) return 'empty'
    // The last archiver may still be storing writes. Until it is silent, the new one would not be admitted either.
    const own = found.history.filter((one) => found?.location === backup.location && (one.owner ?? owner) === owner)
    const silenceMs = Math.min(SILENCE_MS, Math.max(0, ...own.map(({ silentAtMs }) => silentAtMs - clock.nowMs())))
    if (silenceMs > 0 && !this.#hasWaited) {
      ;[this.#hasWaited, this.#problem] = [true, undefined]
      this.#doing = 'it waits a moment for the last writes of the previous cluster'
      await delay(clock, silenceMs, signal)
      found = (await this.#find()) ?? found
    }
    const { archive, history, location } = found
    // A cluster and a time are only chosen once. They may have been left in the configuration since then.
    const later = successorsOf(history, restoreCluster)
    const head = chooseHead(later[0] ? later : history, { location, owner, cluster: later[0] ? null : restoreCluster })
    const askedMs = restore === 'latest' || history.some((one) => one.askedMs === restore) ? undefined : restore
    const plan = await planFromLine(archive, history, head, askedMs === undefined ? 'latest' : { timeMs: askedMs })
    const onProgress = (text: string): void => {
      this.#problem = undefined
      this.#doing = `it is restoring ${location} as of ${timeText(plan.reachedMs)}: ${text}`
    }
    const target = { ...node, directory: path.join(node.directory, UNFINISHED) }
    const options = { askedMs, onProgress, signal, isReplaceable: true }
    const { lostFiles, manifest } = await ('open' in plan
      ? restoreNode(target, await IncomingBackup.begin(decompressed(await plan.open())), options)
      : restoreFromLog(target, plan, options))
    if (!hasData(head))
      log.warn(
        { cluster: head.cluster },
        'the writes of the last cluster are lost, because it had not stored a full copy yet',
      )
    const facts = {
      location,
      fromCluster: manifest.clusterId,
      restoredTo: manifest.createdAt,
      lostFileCount: lostFiles.length,
    }
    log[lostFiles.length > 0 ? 'warn' : 'info'](facts, 'the data was restored')
    return 'restored'
  }

  async #requireVacant(): Promise<void> {
    const { checkedBy, location, restoreFrom } = this.#deps.backup
    if (restoreFrom !== null)
      throw new ArchiveError('backup.restoreFrom is set. To use it, set backup.restore to latest')
    if (location !== null) await requireVacant(location)
    if (checkedBy === null || this.#reported === null) return
    throw new ArchiveError(
      this.#reported ??
        `${checkedBy} has not reported that the backup location is empty. To restore from there, set backup.restore to latest`,
    )
  }

  /** The cluster's own location comes first, because it has everything since the first restore from another one. Null if all are empty. */
  async #find() {
    const { location: own, restoreFrom } = this.#deps.backup
    for (const location of [own, restoreFrom].filter((one) => one !== null)) {
      const archive = await openDirectory(location)
      const history = await readHistory(archive)
      const isLast = location === (restoreFrom ?? own)
      if (history.some(hasData) || (isLast && history.length > 0)) return { archive, history, location }
      await refuseNamedBackups(archive, location)
    }
    if (restoreFrom === null) return null
    throw new ArchiveError(`${restoreFrom} has no backup or archived log. Check backup.restoreFrom`)
  }
}

/** Completes "this node has no data, and". Someone who wants a restore is never advised to start empty. */
function problemOf(error: unknown, restore: Config['backup']['restore']): string {
  if (error instanceof SeveralLines) return `${error.problem}. Set backup.restoreCluster to one of them`
  const reason = messageOf(error).replace(/\.$/, '').replaceAll('--at ', 'backup.restore=')
  const advice = isMissingDirectory(error) ? '. Mount or create the directory' : ''
  return `does not start an empty cluster: ${reason}${advice}${restore === null ? '. To start empty, set backup.restore to never' : ''}`
}

/** Replaces the empty data of a node with what a Founder has restored, if anything. Can be repeated. The directory must be locked. */
export async function adoptRestored(directory: string): Promise<void> {
  const restored = path.join(directory, FINISHED)
  const names = await readdir(restored).catch(missingAsUndefined)
  if (names === undefined) return
  for (const name of names.filter((one) => !one.startsWith(LOCK_DIRECTORY))) {
    await rm(path.join(directory, name), { recursive: true, force: true })
    await rename(path.join(restored, name), path.join(directory, name))
  }
  for (const one of [directory, restored]) await syncDirectory(one)
  await rm(restored, { recursive: true })
  await syncDirectory(directory)
}
