// Says why nodes are missing, wait or share a machine, and which command helps. Has no side effects.
import { TOLERANT_VOTERS_MIN, isWanted, majorityOf, marginOf, votersOf } from '../snapshot.ts'
import type { PodView, SetView, Snapshot } from '../snapshot.ts'
import { cutOffOf } from './cut-off.ts'
import { kubectl, podCauseOf, podFactsOf, replaceDisk } from './pod-cases.ts'
import type { CacheProblem, Cause } from './pod-cases.ts'
import { verdictOf } from './verdict.ts'

/** An explanation for each pod that is down, was not created or cannot stop yet. */
export function causesOf(
  snapshot: Snapshot,
  uncreated: readonly string[] = [],
  cacheProblems: readonly CacheProblem[] = [],
): Cause[] {
  const { pods, set } = snapshot
  if (set === null || set.replicas === 0) return []
  const waits = new Map(pods.map((pod) => [pod.name, waitOf(snapshot, set, pod)]))
  const found = [...waits.keys(), ...uncreated].flatMap((name) => {
    const [wait, cache] = [waits.get(name), cacheProblems.find(({ nodeId }) => nodeId === name)]
    const cause = wait ? { text: wait, isFault: true } : podCauseOf(podFactsOf(snapshot, set, name, cache))
    return cause === null ? [] : { ...cause, name }
  })
  const causes = withoutRepeats(found)
  const cutOff = cutOffOf(snapshot)
  if (cutOff === null) return causes
  const cure =
    cutOff.first === undefined
      ? `None restarts by itself (${cutOff.doubt}). Bring back the missing node, or make sure that one pod can start again and run ${kubectl(set, 'delete pod POD --now')}`
      : `${cutOff.first} restarts now, and the cluster pauses until it is back`
  return [{ text: `Gateways are cut off, because all running pods are terminating. ${cure}`, isFault: true }, ...causes]
}

/** Wrong values affect all pods alike. Those texts begin with the name of the pod. */
function withoutRepeats(causes: readonly (Cause & { readonly name: string })[]): Cause[] {
  const groups = Map.groupBy(causes, ({ name, text }) => (text.startsWith(name) ? text.replaceAll(name, '') : name))
  return [...groups.values()].flatMap(([first, ...others]) => {
    const rest = others.length === 0 ? '' : `. The same goes for ${others.map(({ name }) => name).join(', ')}`
    return first === undefined ? [] : { text: first.text + rest, isFault: first.isFault }
  })
}

/** How many pods cannot stop, because the quorum needs them. */
export function waitingCountOf(snapshot: Snapshot): number {
  const { pods, set } = snapshot
  return pods.filter((pod) => set !== null && waitOf(snapshot, set, pod) !== null).length
}

/** If the nodes cannot be asked, a ready pod counts as a vote. */
function isNeeded({ pods, raft, unseen }: Snapshot, set: SetView, name: string): boolean {
  if (raft === null) {
    const ready = unseen ? pods.filter(({ isReady }) => isReady) : []
    return ready.length === majorityOf(set.replicas) && ready.some((pod) => pod.name === name)
  }
  const voters = votersOf(raft)
  return marginOf(voters) === 0 && voters.some(({ active, nodeId }) => active && nodeId === name)
}

function waitOf(snapshot: Snapshot, set: SetView, { deletion, name, ordinal, revision }: PodView): string | null {
  if (!isNeeded(snapshot, set, name) || !isWanted(set, ordinal) || !verdictOf(snapshot, name).mayWait) return null
  const stopsBy = deletion && new Date(deletion.startedAtMs + deletion.graceSeconds * 1_000).toISOString()
  const what = revision === set.revision ? `The restart of ${name}` : 'The rollout'
  return `${what} waits, because the quorum needs ${name}. It continues when another node votes. Otherwise, ${name} stops by ${stopsBy ?? 'the end of its grace period'}, and so does the cluster. To accept that outage now, run ${kubectl(set, `delete pod ${name} --now`)}`
}

/** Null unless the loss of one machine would cost the quorum, even with all voters running. */
export function sharedMachineOf({ pods, raft, set }: Snapshot, mayMove = true): string | null {
  const voters = raft === null ? [] : votersOf(raft)
  if (set === null || Math.min(voters.length, set.replicas) < TOLERANT_VOTERS_MIN) return null
  const voting = pods.filter(({ name }) => voters.some(({ nodeId }) => nodeId === name))
  for (const [machine, sharing] of Map.groupBy(voting, (pod) => pod.machine)) {
    if (machine === undefined || voters.length - sharing.length >= majorityOf(voters.length)) continue
    const name = sharing.at(-1)?.name ?? ''
    const risk = `The machine ${machine} runs ${sharing.length} of ${voters.length} voters, so the cluster stops if it fails`
    if (!mayMove) return `${risk}. Once all nodes are healthy, see docs/reference/KUBERNETES-MACHINES.md`
    return `${risk}. If another machine has room, move ${name}: run \`kubectl cordon ${machine}\`, ${replaceDisk(set, name)} and \`kubectl uncordon ${machine}\``
  }
  return null
}
