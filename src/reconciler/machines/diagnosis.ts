// Says why nodes are missing, wait or share a machine, and which command helps. Has no side effects.
import { TOLERANT_VOTERS_MIN, hasJustChanged, isWanted, majorityOf, marginOf, votersOf } from '../snapshot.ts'
import type { PodView, SetView, Snapshot } from '../snapshot.ts'
import { cutOffOf } from './cut-off.ts'
import { verdictOf } from './verdict.ts'

const kubectl = ({ namespace }: SetView, words: string): string => `\`kubectl -n ${namespace} ${words}\``
const replaceDisk = ({ namespace, release }: SetView, name: string): string =>
  `\`k8s/replace-disk.sh --namespace ${namespace} --release ${release} ${name}\``

/** An explanation for each pod that is down or cannot stop yet. */
export function causesOf(snapshot: Snapshot): string[] {
  const { pods, set } = snapshot
  if (set === null || set.replicas === 0) return []
  const causes = pods.flatMap((pod) => waitOf(snapshot, set, pod) ?? troubleOf(snapshot, set, pod) ?? [])
  const cutOff = cutOffOf(snapshot)
  if (cutOff === null) return causes
  const cure =
    cutOff.first === undefined
      ? `None restarts by itself (${cutOff.doubt}). Bring back the missing node, or make sure that one pod can start again and run ${kubectl(set, 'delete pod POD --now')}`
      : `${cutOff.first} restarts now, and the cluster pauses until it is back`
  return [`Gateways are cut off, because all running pods are terminating. ${cure}`, ...causes]
}

function troubleOf(snapshot: Snapshot, set: SetView, pod: PodView): string | null {
  const { raft } = snapshot
  const { lostDisk, machine, name, obstacle, trouble } = pod
  const replace = raft === null ? 'first get the quorum back (see docs/FAILURES.md)' : `run ${replaceDisk(set, name)}`
  if (lostDisk !== undefined)
    return `The disk of ${name} was on the deleted machine ${lostDisk.machine}. The reconciler gives that Node at least five minutes to come back. Only time with a quorum counts. To use a new disk now, ${replace}`
  switch (trouble) {
    case 'unreachable':
      return `The machine ${machine} of ${name} is unreachable. If it is off for good, run \`kubectl delete node ${machine}\``
    case 'disk_elsewhere':
      return `The disk of ${name} is on a machine or in a zone that is drained, deleted or full (${obstacle}). Make room there, for example with \`kubectl uncordon\`. To use a new disk instead, ${replace}`
    case 'no_room':
      return `No machine has room for ${name} (${obstacle}). Add one, or see ${kubectl(set, `describe pod ${name}`)}`
    case 'foreign_disk':
      return `The claim data-${name} is left from an earlier cluster. If you do not need its data, ${raft === null ? 'see docs/runbooks/InsiRestartLoop.md' : replace}`
    case 'no_claim':
    case 'no_volume':
    case undefined:
      return slowStartOf(snapshot, set, pod)
  }
}

/** A healthy start looks the same at first. */
function slowStartOf({ raft, wallTimeMs }: Snapshot, set: SetView, pod: PodView): string | null {
  // Without a leader, `delay` has the obstacle.
  if (raft === null || pod.isTerminating || hasJustChanged(pod, wallTimeMs)) return null
  const { isReady, machine, name, obstacle, trouble } = pod
  const isAway = !isReady && raft.members.some(({ active, nodeId }) => nodeId === name && !active)
  const describe = kubectl(set, `describe pod ${name}`)
  if (obstacle === undefined)
    return isAway
      ? `For the state of ${name}, see ${describe}. If its disk is lost, run ${replaceDisk(set, name)}`
      : null
  const text = `${name} has not started (${obstacle}). See ${describe}`
  return trouble === 'no_volume' && isAway
    ? `${text}. If the machine ${machine} of ${name} has come back without its volume, run ${replaceDisk(set, name)}`
    : text
}

/** How many pods cannot stop, because the quorum needs them. */
export function waitingCountOf(snapshot: Snapshot): number {
  const { pods, set } = snapshot
  return pods.filter((pod) => set !== null && waitOf(snapshot, set, pod) !== null).length
}

function waitOf(snapshot: Snapshot, set: SetView, { deletion, name, ordinal, revision }: PodView): string | null {
  const voters = snapshot.raft === null ? [] : votersOf(snapshot.raft)
  const isNeeded = marginOf(voters) === 0 && voters.some(({ active, nodeId }) => active && nodeId === name)
  if (!isNeeded || !isWanted(set, ordinal) || !verdictOf(snapshot, name).mayWait) return null
  const stopsBy = deletion && new Date(deletion.startedAtMs + deletion.graceSeconds * 1_000).toISOString()
  const what = revision === set.revision ? `The restart of ${name}` : 'The rollout'
  return `${what} waits, because the quorum needs ${name}. It continues when another node votes. Otherwise, ${name} stops by ${stopsBy ?? 'the end of its grace period'}, and so does the cluster. To accept that outage now, run ${kubectl(set, `delete pod ${name} --now`)}`
}

/** Null unless the loss of one machine would cost the quorum, even with all voters running. */
export function sharedMachineOf({ pods, raft, set }: Snapshot): string | null {
  const voters = raft === null ? [] : votersOf(raft)
  if (set === null || Math.min(voters.length, set.replicas) < TOLERANT_VOTERS_MIN) return null
  const voting = pods.filter(({ name }) => voters.some(({ nodeId }) => nodeId === name))
  for (const [machine, sharing] of Map.groupBy(voting, (pod) => pod.machine)) {
    if (machine === undefined || voters.length - sharing.length >= majorityOf(voters.length)) continue
    const name = sharing.at(-1)?.name ?? ''
    return `The machine ${machine} runs ${sharing.length} of ${voters.length} voters, so the cluster stops if it fails. If another machine has room, move ${name}: run \`kubectl cordon ${machine}\`, ${replaceDisk(set, name)} and \`kubectl uncordon ${machine}\``
  }
  return null
}
