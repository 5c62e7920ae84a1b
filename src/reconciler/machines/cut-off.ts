// Many gateways use no pod that is terminating. If all pods that serve are, this chooses one to restart, although the quorum needs it. The
// reconciler may not read Nodes, claims or quotas by default, so the pods have to show that it can come back. Has no side effects.
import { TOLERANT_VOTERS_MIN, freezeOf, hasJustChanged, isWanted, majorityOf, wantedNames } from '../snapshot.ts'
import type { PodView, SetView, Snapshot } from '../snapshot.ts'

/** Leaves time for the missing node to return, which ends the wait without a pause. */
const CUT_OFF_MS = 30_000

/** The pod that restarts, or why none does. */
type CutOff = { readonly first: string; readonly doubt?: never } | { readonly first?: never; readonly doubt: string }

/** Null unless the cluster serves, and gateways have been without a pod for a while. */
export function cutOffOf({ pods, set, wallTimeMs = 0 }: Pick<Snapshot, 'pods' | 'set' | 'wallTimeMs'>): CutOff | null {
  const serving = pods.filter(({ isReady }) => isReady)
  // Once the chosen pod stops, too few serve, so no second one follows.
  if (set === null || set.replicas < TOLERANT_VOTERS_MIN || serving.length < majorityOf(set.replicas)) return null
  if (!serving.every(({ deletion }) => deletion && wallTimeMs - deletion.startedAtMs >= CUT_OFF_MS)) return null
  const doubt = freezeOf(set) ?? doubtOf(set, pods, wallTimeMs)
  if (doubt !== undefined) return { doubt }
  if (!serving.every(({ hasClaim }) => hasClaim)) return { doubt: 'a restart erases the data of a node' }
  // If the restart is slow, the other pods stop too, so all must be able to come back.
  const evicted = serving.find(({ isEvicted }) => isEvicted)
  if (evicted !== undefined) return { doubt: `${evicted.name} is being evicted from its machine` }
  // The machine of a current pod already has the image.
  const first = serving.toSorted((a, b) => a.ordinal - b.ordinal).find(({ revision }) => revision === set.revision)
  return first === undefined ? { doubt: 'no running node has tried the new values' } : { first: first.name }
}

/** Whatever keeps another pod from starting may also stop the next one. */
function doubtOf(set: SetView, pods: readonly PodView[], wallTimeMs: number): string | undefined {
  const absent = wantedNames(set).find((wanted) => !pods.some(({ name }) => name === wanted))
  if (absent !== undefined) return `Kubernetes has not created ${absent}`
  const leaving = pods.find(({ isHurried, isReady, ordinal }) => isReady && (isHurried || !isWanted(set, ordinal)))
  if (leaving !== undefined) return `${leaving.name} stops first`
  const down = pods.filter(({ isReady, trouble }) => !isReady && trouble !== 'unreachable')
  const failsToStart = ({ hasStarted, isTerminating, machine, revision, trouble }: PodView): boolean =>
    machine !== undefined && revision === set.revision && !hasStarted && !isTerminating && trouble !== 'foreign_disk'
  const starting = down.find((pod) => hasJustChanged(pod, wallTimeMs) || failsToStart(pod))
  if (starting !== undefined) return `${starting.name} has not started`
  // Each pod without a machine explains one cordon, unless it may have shared its machine with the others.
  const isSpread = new Set(pods.flatMap(({ isReady, machine }) => (isReady ? [machine] : []))).size > 1
  const explainedCount = isSpread ? down.filter(({ machine }) => machine === undefined).length : 0
  if (down.some(({ cordonCount = 0 }) => cordonCount > explainedCount)) return 'their machines may be cordoned'
  // The scheduler gives the free place to the pod that is already waiting, whose disk may be empty.
  const rival = down.find(({ trouble }) => trouble === 'no_room')
  return rival && `${rival.name} may take its machine`
}
