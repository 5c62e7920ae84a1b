// Lets new values reach nodes that wait for a cluster. Kubernetes replaces the next pod only when the last one is ready, and none is ready
// without a cluster. So the replaced ones pass the readiness probe for a moment.
import { InsiError } from '../base/errors.ts'
import { CLUSTER } from '../contract/cluster-routes.ts'
import type { ReconcilerDeps } from './deps.ts'
import { SideLoop } from './side-loop.ts'
import { freezeOf } from './snapshot.ts'
import type { PodView, Snapshot } from './snapshot.ts'

const REPEAT_MS = 1_000
/** Outlasts a slow round, because the StatefulSet only counts a pod that stays ready. */
const MAKE_WAY_MS = 15_000
const ANSWER_TIMEOUT_MS = 3_000

/**
 * The names of the pods that must pass the probe. `clusterless` are those whose node says that it has no cluster. A pod only makes way for
 * one with a lower number, so they are never all ready.
 */
export function podsToMakeWay({ pods, raft, set }: Snapshot, clusterless: readonly string[]): string[] {
  if (raft !== null || freezeOf(set) !== null) return []
  // A node that runs and does not respond may have data.
  const isHarmless = ({ isRunning, name, obstacle }: PodView): boolean =>
    clusterless.includes(name) || !isRunning || obstacle !== undefined
  if (!pods.every(isHarmless)) return []
  const isOutdated = ({ revision }: PodView): boolean => revision !== set?.revision
  const lowest = Math.min(...pods.filter((pod) => isOutdated(pod) && !pod.isTerminating).map(({ ordinal }) => ordinal))
  return pods
    .filter((pod) => !isOutdated(pod) && pod.ordinal > lowest && clusterless.includes(pod.name))
    .map(({ name }) => name)
}

export class StalledRollout extends SideLoop<Snapshot, Pick<ReconcilerDeps, 'clock' | 'log' | 'raft'>> {
  #told: readonly string[] = []

  protected async round(): Promise<number> {
    await this.pass()
    return REPEAT_MS
  }

  /** Never rejects. */
  async pass(): Promise<void> {
    const snapshot = this.seen
    if (snapshot === null) return
    const { pods } = snapshot
    const mayBeStalled = podsToMakeWay(snapshot, namesOf(pods)).length > 0
    const answers = mayBeStalled ? await Promise.all(pods.map((pod) => this.#isClusterless(pod))) : []
    const chosen = podsToMakeWay(snapshot, namesOf(pods.filter((_, at) => answers[at])))
    if (chosen.join() !== this.#told.join() && chosen.length > 0)
      this.deps.log.info({ pods: chosen }, 'no node has a cluster, so these pods let the rollout continue')
    const affected = pods.filter(({ name }) => chosen.includes(name) || this.#told.includes(name))
    this.#told = chosen
    await Promise.allSettled(
      affected.map((pod) => {
        const durationMs = chosen.includes(pod.name) ? MAKE_WAY_MS : 0
        return this.deps.raft.aside([pod], (http) =>
          http.ask(CLUSTER.makeWay, { durationMs }, { timeoutMs: ANSWER_TIMEOUT_MS }),
        )
      }),
    )
  }

  /** A member without a leader responds with its own view, and other nodes with NO_LEADER. */
  #isClusterless(pod: PodView): Promise<boolean> {
    return this.deps.raft
      .aside([pod], (http) => http.ask(CLUSTER.status, {}, { timeoutMs: ANSWER_TIMEOUT_MS }))
      .then(
        () => false,
        (error: unknown) => error instanceof InsiError && error.code === 'NO_LEADER',
      )
  }
}

const namesOf = (pods: readonly PodView[]): string[] => pods.map(({ name }) => name)
