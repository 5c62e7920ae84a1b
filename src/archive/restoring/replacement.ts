// What the chart value backup.replaceCluster asks for, and which timeline of a location that is. Has no side effects.
//
// The value names the cluster that it replaces, so it is a choice for that cluster only. Unlike backup.restore, it is never left over.
import { TIME_EXAMPLES, parseTime, timeText } from '../../base/time-text.ts'
import { shortClusterId } from '../archive.ts'
import type { View } from '../catalog/survey.ts'
import {
  WENT_BACK,
  clustersNamed,
  describe,
  hasWritten,
  headsFor,
  isVoid,
  severalTimelines,
  successorOf,
} from '../catalog/timelines.ts'
import type { StoredCluster } from '../catalog/timelines.ts'
import { recoverableOf } from './restore-plan.ts'
import type { Plan } from './restore-plan.ts'

const VALUE = /^([0-9a-f]{8}[0-9a-f-]*)\s+with\s+(.+)$/i
const CLUSTER_ID = /^[0-9a-f]{8}(-[0-9a-f-]*)?$/i

export interface Replacement {
  readonly cluster: string
  /** Everything of its timeline, a time, or the end of a cluster. */
  readonly target: 'latest' | number | { readonly cluster: string }
}

/** A replacement that the nodes of the cluster are carrying out. */
export interface Replacing extends Replacement {
  /** The last entry that any of them has applied. 0 if all disks are lost. */
  readonly heldThrough: number
  /** They have not stopped yet, and only want to know whether it could work. */
  readonly isTrial: boolean
}

type Located = View & { readonly location: string }

/** A string says what is wrong with the value. */
export function parseReplacement(value: string): Replacement | string {
  const [, id = '', text = ''] = VALUE.exec(value.trim()) ?? []
  const cluster = shortClusterId(id.toLowerCase())
  if (text.toLowerCase() === 'latest') return { cluster, target: 'latest' }
  if (CLUSTER_ID.test(text)) return { cluster, target: { cluster: shortClusterId(text.toLowerCase()) } }
  const timeMs = parseTime(text)
  if (timeMs !== null) return { cluster, target: timeMs }
  return `write the ID of this cluster, the word with, and then latest, the ID of another cluster, or ${TIME_EXAMPLES}`
}

export const replacementText = (cluster: string, target: string): string =>
  `backup.replaceCluster="${cluster} with ${target}"`

/** Marks a time that was in the future when it was set, so that it cannot stop the cluster later. */
export const futureTime = (timeMs: number): string => `future-${timeMs}`

/** The cluster to restore from `place`, and the time. A string says why there is none. `own` is backup.location. */
export function chooseReplacement(
  { own, owner, place }: { readonly own: View | null; readonly owner: string | null; readonly place: Located },
  { cluster, heldThrough, target }: Replacing,
): { readonly head: StoredCluster; readonly askedMs: number | null } | string {
  const clusters = own?.clusters ?? []
  const foreign = `the backup location does not belong to the cluster ${cluster}`
  if (heldThrough > 0 && !isWriter(clusters, cluster, owner)) return `${foreign}, so its data cannot be archived there`
  if (heldThrough > 0 && clusters.some((one) => one.cluster === cluster && one.undone.length > 0)) return WENT_BACK
  // A marker can be older than the location, for example if it was restored too.
  const written = clusters.filter((one) => one.cluster === cluster || hasWritten(one))
  if (target !== 'latest' && !isWriter(written, cluster, owner))
    return `${foreign}. To restore all that is there, set ${replacementText(cluster, 'latest')}`

  if (typeof target === 'object') {
    const [head] = clustersNamed(place.clusters, target.cluster)
    const known = place.clusters.map(describe).join(', ')
    return head ? { head, askedMs: null } : `${place.location} has no cluster ${target.cluster}, only ${known}`
  }
  const askedMs = target === 'latest' ? null : target
  if (askedMs !== null && own?.history.unused.some(({ value }) => value === futureTime(askedMs)))
    return `${timeText(askedMs)} had not come yet when it was set. Check its time zone, and choose an earlier time`
  const heads = headsFor(place.clusters, owner)
  const [head, other] = heads
  if (head === undefined) return `${place.location} has no backup or archived log`
  if (other === undefined) return { head, askedMs }
  const values = heads.map((one) => replacementText(cluster, one.cluster)).join(' or ')
  return `${severalTimelines(place.location, heads)}. Set ${values}`
}

function isWriter(clusters: readonly StoredCluster[], cluster: string, owner: string | null): boolean {
  const self = clusters.find((one) => one.cluster === cluster)
  if (self === undefined || (self.owner ?? owner) !== owner) return false
  return successorOf(clusters, { ...self, owner }) === undefined && !isVoid(clusters, self)
}

/** The plan that would undo the replacement. Null until one object has everything that the nodes of the old cluster have. */
export function undoPlanOf(clusters: readonly StoredCluster[], { cluster, heldThrough }: Replacing): Plan | null {
  const old = clusters.find((one) => one.cluster === cluster)
  const base = old?.periods.at(-1)?.bases.at(-1)
  return old !== undefined && base !== undefined && base.through >= heldThrough
    ? recoverableOf(clusters, old).plan
    : null
}

/** The clusters that were restored to replace `cluster`, and have claimed the location, but have never run. */
export function attemptsAt(clusters: readonly StoredCluster[], cluster: string): StoredCluster[] {
  const hasRun = (one: StoredCluster): boolean =>
    hasWritten(one) || one.marks.length > 0 || clusters.some(({ parent }) => parent === one.cluster)
  return clusters.filter((one) => one.replacing === cluster && !hasRun(one))
}
