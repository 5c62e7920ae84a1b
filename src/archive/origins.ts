// Where the data of a cluster is from. A restore notes that in the audit log, and the programs that write for the cluster read it there.
import { timeText } from '../base/time-text.ts'
import type { BackupManifest } from '../contract/backup-stream.ts'
import type { AuditEntry } from '../contract/insight-routes.ts'
import type { ClusterRecord, Position } from './history.ts'
import type { StoredCluster } from './lines.ts'

export const RESTORE_ACTION = 'cluster.restore'
export const ORIGIN_ACTIONS = [RESTORE_ACTION, 'cluster.recover']

/** A restore or a recovery that the data of a cluster has been through. */
export interface Origin extends Required<Pick<ClusterRecord, 'askedMs' | 'began' | 'chosen'>> {
  readonly fromClusterId: string
  readonly timeMs: number
  /** How far the clusters that it was to replace had got. */
  readonly seen: Readonly<Record<string, Position>>
}

/** What a restore was asked for, and what it has seen in the location. */
export type Intent = Pick<Origin, 'askedMs' | 'chosen' | 'seen'>

export const positionsOf = (clusters: readonly StoredCluster[]): Origin['seen'] =>
  Object.fromEntries(clusters.map(({ cluster, last }) => [cluster, last]))

type Source = Pick<BackupManifest, 'clusterId' | 'createdAt' | 'index'>

/** The details of the audit record. */
export function detailsOf({ createdAt, index }: Source, intent?: Intent): AuditEntry['details'] {
  const { askedMs = null, chosen = null, seen = {} } = intent ?? {}
  const replaces = Object.entries(seen).map(([cluster, { through, timeMs }]) => `${cluster}-${through}-${timeMs}`)
  return {
    created_at: createdAt,
    index,
    ...(askedMs !== null && { asked_for: timeText(askedMs) }),
    ...(chosen !== null && { asked_cluster: chosen }),
    ...(replaces.length > 0 && { replaces: replaces.join() }),
  }
}

type OriginRecord = Pick<AuditEntry, 'details' | 'target' | 'time'>

/** What the audit record of a restore will say. */
export const originOf = (manifest: Source, intent: Intent | undefined, nowMs: number): Origin =>
  parseOrigin({ details: detailsOf(manifest, intent), target: manifest.clusterId, time: timeText(nowMs) })

/** Newest first. `records` have one of ORIGIN_ACTIONS. */
export const originsOf = (records: readonly AuditEntry[]): Origin[] =>
  records.toSorted((a, b) => b.id - a.id).map(parseOrigin)

function parseOrigin({ details, target, time }: OriginRecord): Origin {
  const text = (name: string): string | null => (typeof details[name] === 'string' ? details[name] : null)
  const asked = text('asked_for')
  const createdAt = text('created_at')
  const seen = (text('replaces')?.split(',') ?? []).map((one) => one.split('-'))
  return {
    fromClusterId: text('former_cluster_id') ?? target ?? '',
    timeMs: Date.parse(time),
    askedMs: asked === null ? null : Date.parse(asked),
    began: createdAt === null ? null : { through: Number(details['index']), timeMs: Date.parse(createdAt) },
    chosen: text('asked_cluster'),
    seen: Object.fromEntries(
      seen.map(([cluster, through, timeMs]) => [cluster, { through: Number(through), timeMs: Number(timeMs) }]),
    ),
  }
}
