// Follows whether the cluster could be restored if it were lost now, for the condition Protected and its Events.
import { OVERVIEW } from '../contract/node-routes.ts'
import type { Protection } from '../contract/node-routes.ts'
import type { Listener, ReconcilerDeps } from './deps.ts'
import type { EventNote } from './kube.ts'
import { SideLoop } from './side-loop.ts'
import type { Snapshot } from './snapshot.ts'
import type { Finding } from './status.ts'

const POLL_MS = 5_000
/** A new cluster needs a moment for its first base backup. Only the condition shows that. */
const NEW_CLUSTER_MS = 60_000
const DISABLED: Finding = { status: 'False', reason: 'NoBackups', message: 'backups are not enabled' }

function findingOf({ problem, restorableUntil, warning }: Protection): Finding {
  const reach =
    restorableUntil === null
      ? 'the latest restorable time is unknown'
      : `the data can be restored up to ${restorableUntil}`
  const message = [problem, reach, warning].filter((part) => part !== null).join('; ')
  return problem === null
    ? { status: 'True', reason: 'Restorable', message }
    : { status: 'False', reason: 'Unprotected', message }
}

/** Only changes are reported. The texts are not compared, because they can contain times. */
function notesOf(before: Protection | undefined, now: Protection): EventNote[] {
  const { message: note } = findingOf(now)
  const hadProblem = (before?.problem ?? null) !== null
  const notes: EventNote[] = []
  if (now.problem !== null && !hadProblem) notes.push({ reason: 'Unprotected', note, isWarning: true })
  if (now.problem === null && hadProblem) notes.push({ reason: 'Protected', note, isWarning: false })
  if (now.warning !== null && (before?.warning ?? null) === null)
    notes.push({ reason: 'BackupWarning', note: now.warning, isWarning: true })
  return notes
}

export class ProtectionWatch extends SideLoop<Snapshot> {
  readonly #listener: Listener
  /** The last answer, and the cluster that it is about. */
  #current: { readonly clusterId: string; readonly protection: Protection } | undefined
  /** Outlasts a time without answers. */
  #reported: Protection | undefined
  #quiet = { clusterId: '', untilMs: 0 }

  constructor(deps: ReconcilerDeps, listener: Listener) {
    super(deps)
    this.#listener = listener
  }

  /** Undefined if it is not known. */
  finding({ raft }: Snapshot): Finding | undefined {
    if (this.deps.backupCronJob === null) return DISABLED
    const current = this.#current
    return current !== undefined && current.clusterId === raft?.clusterId ? findingOf(current.protection) : undefined
  }

  protected async round(): Promise<number> {
    if (this.deps.backupCronJob !== null) await this.pass()
    return POLL_MS
  }

  /** Never rejects. */
  async pass(): Promise<void> {
    const before = this.#gist()
    this.#current = await this.#ask()
    if (this.#gist() !== before) this.#listener.onChange()
    if (this.#current === undefined) return
    const { clusterId, protection } = this.#current
    const nowMs = this.deps.clock.monotonicMs()
    if (clusterId !== this.#quiet.clusterId) this.#quiet = { clusterId, untilMs: nowMs + NEW_CLUSTER_MS }
    if (protection.problem === null) this.#quiet.untilMs = 0
    if (nowMs < this.#quiet.untilMs) return
    const notes = notesOf(this.#reported, protection)
    this.#reported = protection
    for (const note of notes) await this.#listener.tell(note)
  }

  async #ask() {
    const { pods = [], raft = null } = this.seen ?? {}
    if (raft === null) return undefined
    const overview = await this.deps.raft
      .aside(pods, (http) => http.ask(OVERVIEW, {}, { timeoutMs: POLL_MS }))
      .catch(() => undefined)
    return overview?.protection && { clusterId: raft.clusterId, protection: overview.protection }
  }

  #gist(): string {
    const { clusterId, protection } = this.#current ?? {}
    return `${clusterId} ${`${protection?.problem} ${protection?.warning}`.replaceAll(/\d+/g, '')}`
  }
}
