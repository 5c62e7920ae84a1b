// Reports what no decision depends on: the version, the formats, backups, the last restore, and whose requests are refused.
import { Insight } from '../client/insight.ts'
import { encryptionText, rollbackText } from '../contract/cluster-view.ts'
import { OVERVIEW } from '../contract/node-routes.ts'
import type { Listener, ReconcilerDeps } from './deps.ts'
import type { ConfigMapData, EventNote } from './kube.ts'
import type { Observation } from './observe.ts'
import { RepeatedFailure } from './repeated-failure.ts'
import { SideLoop } from './side-loop.ts'

const POLL_MS = 30_000
const MS_PER_SECOND = 1_000

export class Facts extends SideLoop<Observation> {
  readonly #failingBackup = new RepeatedFailure(this.deps, 'cannot read the backup job')
  readonly #failingReport = new RepeatedFailure(this.deps, 'cannot report on the cluster')
  #lastBackup = ''
  /** A restore creates a new cluster, so the audit log is searched only once for each. */
  #restore: { readonly clusterId: string; readonly time: string; readonly text: string } | null = null
  /** A node that has just started has not heard from the archiver yet. */
  #archived = { clusterId: '', until: '' }
  readonly #tell: Listener['tell']

  constructor(deps: ReconcilerDeps, tell: Listener['tell']) {
    super(deps)
    this.#tell = tell
  }

  protected override isNews(observed: Observation | null): boolean {
    return gistOf(observed) !== gistOf(this.seen)
  }

  protected async round(): Promise<number> {
    await this.#failingBackup.note(this.readBackup())
    await this.#failingReport.note(this.report())
    return POLL_MS
  }

  /** Call this before stopping. After a rollback, no reconciler would update these keys. Never rejects. */
  async withdraw(): Promise<void> {
    const { kube, names } = this.deps
    const { restore = '', restoredTo = '', version } = (await kube.readConfigMap(names.status).catch(() => null)) ?? {}
    if (version !== undefined) await kube.applyFacts(names.status, { restore, restoredTo }).catch(() => undefined)
  }

  /** If the job cannot be read, the metric keeps its value, so the backup appears to age. */
  async readBackup(): Promise<void> {
    const { backupCronJob, kube, metrics } = this.deps
    if (backupCronJob === null) return
    const { createdAt, succeededAt } = await kube.readCronJob(backupCronJob)
    const seconds = ((succeededAt ?? createdAt)?.getTime() ?? 0) / MS_PER_SECOND
    metrics.set('insi_reconciler_backup_last_success_timestamp_seconds', seconds)
    this.#lastBackup = succeededAt?.toISOString() ?? ''
  }

  /** Without a leader, the status keeps what was last known, unless that cluster was given up. */
  async report(): Promise<void> {
    const { kube, names, raft } = this.deps
    if (this.seen === null) return
    const { markedClusterId, pods, raft: view } = this.seen.snapshot
    const status = await kube.readConfigMap(names.status)
    if (status === null) return
    if (view === null) {
      const isOutdated = markedClusterId === null && Boolean(status['archivedUntil'] || status['restoredTo'])
      if (isOutdated) await kube.applyFacts(names.status, { archivedUntil: '', restore: '', restoredTo: '' })
      return
    }
    const { clusterId } = view
    const overview = await raft.aside(pods, (http, options) => http.ask(OVERVIEW, {}, options))
    if (this.#restore?.clusterId !== clusterId) {
      const newest = async (action: 'cluster.recover' | 'cluster.restore') =>
        (await raft.aside(pods, (http, options) => new Insight(http).audit({ action, limit: 1 }, options))).records[0]
      const restore = await newest('cluster.restore')
      // A recovery also creates a new cluster, but keeps the audit log. An earlier restore says nothing about its writes.
      const isRecovered = ((await newest('cluster.recover'))?.id ?? 0) > (restore?.id ?? 0)
      const record = isRecovered ? undefined : restore
      const event = record && restoreEvent(clusterId, record.details)
      if (event && event.note !== status['restore']) await this.#tell(event)
      // The audit log may have dropped the record since an earlier reconciler saw it.
      const kept = record === undefined && !isRecovered && this.#restore === null ? status : {}
      const time = record?.details['created_at'] ?? kept['restoredTo']
      this.#restore = {
        clusterId,
        time: typeof time === 'string' ? time : '',
        text: event?.note ?? kept['restore'] ?? '',
      }
    }
    const { archivedUntil, cluster, protection, refused = [], version } = overview
    const earlier = this.#archived.clusterId === clusterId ? this.#archived.until : ''
    this.#archived = { clusterId, until: archivedUntil ?? earlier }
    const data: ConfigMapData = {
      version,
      formats: cluster?.rollback === undefined || cluster.rollback.neverUpgraded ? '' : rollbackText(cluster.rollback),
      lastBackup: this.#lastBackup,
      backupEncryption: encryptionText(protection),
      archivedUntil: this.#archived.until,
      restore: this.#restore.text,
      restoredTo: this.#restore.time,
      refusedTenants: refused
        .map(({ entity, reason }) => `${entity} (${reason})`)
        .toSorted()
        .join(', '),
    }
    if (Object.entries(data).some(([key, text]) => status[key] !== text)) await kube.applyFacts(names.status, data)
  }
}

/** Undefined after a restore from a file, or by a release that did not note whether writes may be missing. */
function restoreEvent(clusterId: string, details: Readonly<Record<string, unknown>>): EventNote | undefined {
  const isWarning = details['may_lack_writes']
  if (typeof isWarning !== 'boolean') return undefined
  const complete =
    details['asked_for'] === undefined
      ? 'No acknowledged write is missing up to the last clean stop that the location knows of'
      : 'That is the time that was asked for'
  const verdict = isWarning ? 'Some acknowledged writes may be missing' : complete
  const note = `the cluster ${clusterId} was restored to ${String(details['created_at'])}. ${verdict}`
  return { reason: isWarning ? 'WritesMayBeMissing' : 'Restored', note, isWarning }
}

function gistOf(observed: Observation | null): string {
  const { markedClusterId, raft, set } = observed?.snapshot ?? {}
  return `${raft?.leader} ${markedClusterId} ${set?.isRolling}`
}
