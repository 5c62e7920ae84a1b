// What a pod that is about to stop has to wait for. Has no side effects. src/cli/actions/leave-gate.ts does the waiting.
import { TOLERANT_VOTERS_MIN, freezeOf, isWanted, ordinalOf } from '../snapshot.ts'
import type { Snapshot } from '../snapshot.ts'
import { cutOffOf } from './cut-off.ts'

export interface PodVerdict {
  /** `wanted`: the pod remains. `condemned`: it is removed permanently. `asleep`: all pods stop, but the membership does not change. */
  readonly verdict: 'wanted' | 'condemned' | 'asleep'
  readonly reason: string
  /** It keeps running beyond its timeout while the cluster needs it. */
  readonly mayWait: boolean
  /** It restarts at once, so that gateways get a pod again. */
  readonly goesFirst?: true
}

export function verdictOf(seen: Pick<Snapshot, 'pods' | 'set' | 'wallTimeMs'>, podName: string): PodVerdict {
  const { pods, set } = seen
  const frozen = freezeOf(set)
  if (set === null || (frozen !== null && !set.isPaused))
    return { verdict: 'asleep', reason: frozen ?? '', mayWait: false }
  const hasTime = pods.some(({ isHurried, isTerminating, name }) => name === podName && isTerminating && !isHurried)
  const ordinal = ordinalOf(set.name, podName)
  if (frozen === null && ordinal !== null && !isWanted(set, ordinal))
    return { verdict: 'condemned', reason: `the StatefulSet only has ${set.replicas} replicas`, mayWait: hasTime }
  if (cutOffOf(seen)?.first === podName)
    return { verdict: 'wanted', reason: 'gateways have no pod', mayWait: false, goesFirst: true }
  const reason = frozen ?? `${podName} ${ordinal === null ? `does not belong to ${set.name}` : 'is still needed'}`
  return { verdict: 'wanted', reason, mayWait: hasTime && set.replicas >= TOLERANT_VOTERS_MIN }
}
