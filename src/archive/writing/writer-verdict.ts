// Decides whether a cluster may write to a location, and what its record says. Has no side effects.
//
// A location with an owner has one writer: the cluster with the last claim. Clusters without an owner can share a location, so they are
// never refused, only warned.
import { shortClusterId } from '../archive.ts'
import type { ClusterRecord, Position } from '../catalog/history.ts'
import type { Origin } from '../catalog/origins.ts'
import type { View } from '../catalog/survey.ts'
import {
  clustersNamed,
  describe,
  hasWritten,
  headsOf,
  isReplacedBy,
  isVoid,
  rivalsOf,
  successorOf,
} from '../catalog/timelines.ts'
import type { StoredCluster } from '../catalog/timelines.ts'
import { recoverableOf } from '../restoring/restore-plan.ts'
import { chooseTimeline } from '../restoring/start-decision.ts'
import type { RestoreSettings } from '../restoring/start-decision.ts'

/** How far the clocks of two clusters may differ. Only matters after a restore that has not read the location. */
const SKEW_MS_MAX = 60_000
const OWN_LOCATION = 'Give this cluster its own location (backup.location in the chart)'

export interface Applicant {
  readonly cluster: string
  readonly owner: string | null
  /** Newest first. */
  readonly origins: readonly Origin[]
  readonly settings: RestoreSettings
}

export type WriterVerdict =
  | { readonly type: 'refused'; readonly problem: string }
  /** It may claim the location with this record, once its rivals are silent. */
  | { readonly type: 'claim'; readonly record: ClusterRecord; readonly rivals: readonly StoredCluster[] }
  /** It has written before. `record` is null unless that must be stored. */
  | { readonly type: 'known'; readonly record: ClusterRecord | null }

const refused = (problem: string, advice = OWN_LOCATION): WriterVerdict => ({
  type: 'refused',
  problem: `${problem}, so nothing is stored there. ${advice}`,
})

export function judgeApplicant({ clusters, history }: View, applicant: Applicant, nowMs: number): WriterVerdict {
  const { cluster } = applicant
  const self = clusters.find((one) => one.cluster === cluster)
  const others = clusters.filter((one) => one !== self)
  if (self === undefined) return decideNew(others, applicant, nowMs)
  const owner = self.owner ?? applicant.owner
  const successor = owner === null ? undefined : successorOf(clusters, { ...self, owner })
  if (successor !== undefined)
    return refused(replacedText(successor), `Stop one of the two. ${OWN_LOCATION} to keep it`)
  if (isVoid(clusters, self) && owner !== null)
    return refused('the location belongs to a cluster that has stored more since this one was restored')
  const record = history.records.find((one) => one.cluster === cluster)
  if (record === undefined) return { type: 'known', record: recordOf(others, applicant, nowMs) }
  const isComplete = history.filed.includes(cluster) && record.owner === owner
  return { type: 'known', record: isComplete ? null : { ...record, owner } }
}

const replacedText = (successor: StoredCluster): string =>
  `this cluster was replaced, and the location belongs to the cluster ${describe(successor)}`

function decideNew(others: readonly StoredCluster[], applicant: Applicant, nowMs: number): WriterVerdict {
  const { owner, settings } = applicant
  const record = recordOf(others, applicant, nowMs)
  if (owner === null) return { type: 'claim', record, rivals: [] }
  const parent = others.find(({ cluster }) => cluster === record.parent)
  const isOwnTimeline = parent !== undefined && (parent.owner ?? owner) === owner
  // Version 0.3.0 could admit two owners at once. Each keeps its timeline.
  const foreign = isOwnTimeline ? undefined : headsOf(others).find((one) => (one.owner ?? owner) !== owner)
  if (foreign !== undefined) return refused(`the location belongs to the cluster ${describe(foreign)}`)
  const rivals = rivalsOf(others, owner, record.parent)
  const unreplaced = rivals.find((one) => (hasWritten(one) || one.parent !== null) && !isReplacedBy(record, one))
  if (unreplaced === undefined || (parent === undefined && settings.restore === 'never'))
    return { type: 'claim', record, rivals }
  const problem = `the location belongs to the cluster ${describe(unreplaced)}`
  if (parent !== undefined) return refused(`${problem}, which has stored more since this one was restored`)
  return refused(
    `${problem}, and this cluster was not restored from there`,
    `To get that data back, delete the disks of this cluster. Otherwise, set backup.restore to never, or choose another location`,
  )
}

export function recordOf(others: readonly StoredCluster[], applicant: Applicant, nowMs: number): ClusterRecord {
  const { cluster, origins, owner } = applicant
  const [newest] = origins
  const origin = origins.find(({ fromClusterId }) =>
    others.some((one) => one.cluster === shortClusterId(fromClusterId)),
  )
  const parent = origin ? shortClusterId(origin.fromClusterId) : null
  const replaced: Record<string, number> = {}
  const replacedThrough: Record<string, number> = {}
  for (const rival of rivalsOf(others, owner, parent)) {
    const position = positionReplaced(others, rival, applicant, parent)
    if (position === null) continue
    Object.assign(replaced, rival.replaced, { [rival.cluster]: position.timeMs })
    Object.assign(replacedThrough, rival.replacedThrough)
    // Only a restore reads the last entries of backups, so any other position can be too low.
    if (newest?.seen[rival.cluster] !== undefined) replacedThrough[rival.cluster] = position.through
  }
  // They would count again if the objects that make them void were lost.
  for (const one of others) if (parent !== null && one.owner === owner && isVoid(others, one)) replaced[one.cluster] = 0
  return {
    cluster,
    owner,
    parent,
    askedMs: newest?.askedMs ?? null,
    replaced,
    replacedThrough,
    began:
      origin && !others.some((one) => one.cluster === parent && hasRecoveredAll(origin, one)) ? origin.began : null,
    chosen: newest?.chosen ?? null,
    admittedMs: nowMs,
    firstIndex: newest?.firstIndex,
  }
}

/** A survivor usually has more than the location. That is no sign of missing objects, so a restore must not look for its last entry. */
function hasRecoveredAll({ began, isRecovery }: Origin, { backups, last, undone }: StoredCluster): boolean {
  if (!isRecovery || began === null || undone.length > 0 || began.through < last.through) return false
  const newest = backups.at(-1)
  return newest === undefined || newest.through !== undefined || newest.timeMs <= began.timeMs
}

/** Up to where a new cluster replaces `rival`, or null if it does not. It replaces only what its restore has seen. */
function positionReplaced(
  others: readonly StoredCluster[],
  rival: StoredCluster,
  { origins: [newest], owner, settings }: Applicant,
  parent: string | null,
): Position | null {
  if ((rival.owner ?? owner) !== owner) return null
  const seen = newest?.seen[rival.cluster]
  if (seen !== undefined) return seen
  // A timeline that could still be restored stays, so that the next restore asks.
  if (parent === null)
    return settings.restore === 'never' && recoverableOf(others, rival).plan === null ? rival.last : null
  // A restore from a file has seen nothing, but a person has chosen it over what was stored before.
  return rival.last.timeMs <= (newest?.timeMs ?? 0) + SKEW_MS_MAX ? rival.last : null
}

/** Why a restore would not continue a cluster that may write. Null if it would. */
export function doubtAbout(view: View, { cluster, owner, settings }: Omit<Applicant, 'origins'>): string | null {
  const self = view.clusters.find((one) => one.cluster === cluster)
  if (self === undefined) return null
  // The value may be meant for backup.restoreFrom.
  const isKnown = clustersNamed(view.clusters, settings.restoreCluster ?? '').length > 0
  const timeline = chooseTimeline(
    { ...view, location: 'the location' },
    { owner, restoreCluster: isKnown ? settings.restoreCluster : null },
  )
  if ('head' in timeline && timeline.head === self) return null
  const successor = view.clusters.find((other) => cluster in other.replaced && !isVoid(view.clusters, other))
  if (successor !== undefined) return `${replacedText(successor)}. Stop one of the two. ${OWN_LOCATION} to keep it`
  if (!hasWritten(self)) return null
  return 'head' in timeline
    ? `a restore would continue the cluster ${describe(timeline.head)}`
    : `a restore would wait: ${timeline.reason}`
}
