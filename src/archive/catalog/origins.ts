// Where the data of a cluster is from. A restore notes that in the audit log, and the programs that write for the cluster read it there.
import { timeText } from '../../base/time-text.ts'
import type { BackupManifest } from '../../contract/backup-stream.ts'
import type { AuditEntry } from '../../contract/insight-routes.ts'
import type { ClusterRecord, Position } from './history.ts'
import type { StoredCluster } from './timelines.ts'

export const RESTORE_ACTION = 'cluster.restore'
export const ORIGIN_ACTIONS = [RESTORE_ACTION, 'cluster.recover']

/** A restore or a recovery that the data of a cluster has been through. */
export interface Origin extends Required<Pick<ClusterRecord, 'askedMs' | 'began' | 'chosen'>> {
  readonly fromClusterId: string
  readonly timeMs: number
  /** The data is from the disk of a node. */
  readonly isRecovery?: boolean
  /** The index at which the log of the new cluster began. */
  readonly firstIndex?: number
  /** How far the clusters that it was to replace had got. */
  readonly seen: Readonly<Record<string, Position>>
}

/** What a restore was asked for, and what it has seen in the location. */
export interface Intent extends Pick<Origin, 'askedMs' | 'chosen' | 'seen'> {
  /** The highest index that any earlier cluster is known to have used. */
  readonly usedThrough?: number
  /** Nothing proves that the result has all acknowledged writes up to its target. */
  readonly mayLackWrites?: boolean
  /** It was planned by the name of a backup. That can have a later time than the data, so that names stay in order. */
  readonly isByName?: boolean
}

export const positionsOf = (clusters: readonly StoredCluster[]): Origin['seen'] =>
  Object.fromEntries(clusters.map(({ cluster, last }) => [cluster, last]))

type Source = Pick<BackupManifest, 'clusterId' | 'createdAt' | 'index'>

/** The details of the audit record. */
export function detailsOf({ createdAt, index }: Source, intent?: Intent): AuditEntry['details'] {
  const { askedMs = null, chosen = null, mayLackWrites, seen = {} } = intent ?? {}
  const endsEarly = intent?.isByName === true && Date.parse(createdAt) < (askedMs ?? 0)
  const replaces = Object.entries(seen).map(([cluster, { through, timeMs }]) => `${cluster}-${through}-${timeMs}`)
  return {
    created_at: createdAt,
    index,
    ...(askedMs !== null && { asked_for: timeText(askedMs) }),
    ...(chosen !== null && { asked_cluster: chosen }),
    ...(mayLackWrites !== undefined && { may_lack_writes: mayLackWrites || endsEarly }),
    ...(replaces.length > 0 && { replaces: replaces.join() }),
  }
}

type OriginRecord = Pick<AuditEntry, 'details' | 'id' | 'target' | 'time'>

/** What the audit record of a restore will say. */
export const originOf = (manifest: Source, intent: Intent | undefined, nowMs: number, id: number): Origin =>
  parseOrigin({ details: detailsOf(manifest, intent), id, target: manifest.clusterId, time: timeText(nowMs) })

/** Newest first. `records` have one of ORIGIN_ACTIONS. */
export const originsOf = (records: readonly AuditEntry[]): Origin[] =>
  records.toSorted((a, b) => b.id - a.id).map(parseOrigin)

function parseOrigin({ details, id, target, time }: OriginRecord): Origin {
  const text = (name: string): string | null => (typeof details[name] === 'string' ? details[name] : null)
  const asked = text('asked_for')
  const createdAt = text('created_at')
  const seen = (text('replaces')?.split(',') ?? []).map((one) => one.split('-'))
  return {
    fromClusterId: text('former_cluster_id') ?? target ?? '',
    timeMs: Date.parse(time),
    ...('former_cluster_id' in details && { isRecovery: true }),
    firstIndex: id,
    askedMs: asked === null ? null : Date.parse(asked),
    began: createdAt === null ? null : { through: Number(details['index']), timeMs: Date.parse(createdAt) },
    chosen: text('asked_cluster'),
    seen: Object.fromEntries(
      seen.map(([cluster, through, timeMs]) => [cluster, { through: Number(through), timeMs: Number(timeMs) }]),
    ),
  }
}
