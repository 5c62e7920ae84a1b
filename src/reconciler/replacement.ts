// Carries out backup.replaceCluster: asks the nodes where they stand, and gives the orders of replacement-plan.ts.
import { Cluster } from '../client/cluster.ts'
import { CLUSTER } from '../contract/cluster-routes.ts'
import type { ReplacementOrder } from '../contract/cluster-routes.ts'
import type { ReplacementReport } from '../contract/cluster-view.ts'
import type { Listener, ReconcilerDeps } from './deps.ts'
import { REPLACED_ID_KEY, writeIdentity } from './identity-marker.ts'
import type { Observation } from './observe.ts'
import { RepeatedFailure } from './repeated-failure.ts'
import { REPLACE_KEY, idleText, namesCluster, planReplacement } from './replacement-plan.ts'
import { SideLoop } from './side-loop.ts'
import { freezeOf } from './snapshot.ts'
import type { PodView } from './snapshot.ts'

const REPEAT_MS = 1_000
const ANSWER_TIMEOUT_MS = 3_000

/** Whether backup.replaceCluster names the cluster of this release. */
export const isReplacing = ({ nodes, snapshot: { markedClusterId } }: Observation): boolean =>
  markedClusterId !== null && namesCluster(nodes?.[REPLACE_KEY] ?? '', markedClusterId)

export class Replacement extends SideLoop<Observation> {
  readonly #listener: Listener
  readonly #failing = new RepeatedFailure(this.deps, 'cannot carry out backup.replaceCluster')
  /** For the status. */
  text = ''

  constructor(deps: ReconcilerDeps, listener: Listener) {
    super(deps)
    this.#listener = listener
  }

  protected async round(): Promise<number> {
    await this.#failing.note(this.pass())
    return REPEAT_MS
  }

  async pass(): Promise<void> {
    const observed = this.seen
    if (observed === null || observed.nodes === null) return
    const { markedClusterId: clusterId, pods, raft, set } = observed.snapshot
    if (clusterId === null || set === null || freezeOf(set) !== null) return this.#show('')
    const value = observed.nodes[REPLACE_KEY] ?? ''
    const idle = idleText(value, clusterId, observed.identity?.[REPLACED_ID_KEY])
    // A retired node is not ready.
    const isCalm = raft?.clusterId === clusterId && pods.every(({ isReady }) => isReady)
    if (isCalm && !isReplacing(observed)) return this.#show(idle)

    const wanted = Array.from({ length: set.replicas }, (_, at) => `${set.name}-${set.firstOrdinal + at}`)
    const names = [...new Set([...wanted, ...pods.map(({ name }) => name)])]
    const ask = (name: string, order: ReplacementOrder) => this.#ask(pods, name, order)
    const reporters = await Promise.all(
      names.map(async (name) => ({ name, report: await ask(name, { step: 'report', clusterId }).catch(() => null) })),
    )
    const step = planReplacement(value, clusterId, reporters)
    // The answers can take seconds.
    if (this.seen?.nodes?.[REPLACE_KEY] !== observed.nodes[REPLACE_KEY] || this.seen === null) return
    const { leader, marked, order, text = idle, to = [] } = step
    const answers = order === undefined ? [] : await Promise.all(to.map((name) => ask(name, order)))
    if (marked !== undefined) {
      await writeIdentity(this.deps, marked, clusterId)
      await this.#listener.tell({ reason: 'ClusterReplaced', note: text, isWarning: false })
    }
    if (leader !== undefined)
      await this.deps.raft.aside(pods, (http, options) =>
        new Cluster(http).step({ action: 'transfer', target: leader }, options),
      )
    const failedAt = answers.findIndex((answer) => answer.problem !== null)
    const problem = `${to[failedAt]}: ${answers[failedAt]?.problem}`
    await (failedAt < 0 ? this.#show(text) : this.#show(problem, true))
  }

  /** Rejects if the node does not respond, or is from an earlier release. */
  #ask(pods: readonly PodView[], name: string, order: ReplacementOrder): Promise<ReplacementReport> {
    const own = pods.filter((pod) => pod.name === name)
    return this.deps.raft.aside(own, (http) => http.ask(CLUSTER.replace, order, { timeoutMs: ANSWER_TIMEOUT_MS }))
  }

  async #show(text: string, isRefused = false): Promise<void> {
    if (text === this.text) return
    this.text = text
    this.#listener.onChange()
    if (text !== '') this.deps.log[isRefused ? 'warn' : 'info']({ reason: text }, 'backup.replaceCluster')
    if (isRefused) await this.#listener.tell({ reason: 'ReplacementWaits', note: text, isWarning: true })
  }
}
