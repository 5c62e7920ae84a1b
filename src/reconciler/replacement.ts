// Carries out backup.replaceCluster: asks the nodes where they stand, and gives the orders of replacement-plan.ts.
import { isDeepStrictEqual } from 'node:util'
import { CLUSTER } from '../contract/cluster-routes.ts'
import type { ReplacementOrder } from '../contract/cluster-routes.ts'
import type { ReplacementReport } from '../contract/cluster-view.ts'
import type { Listener, ReconcilerDeps } from './deps.ts'
import { REPLACED_ID_KEY, REQUESTS_KEY, writeIdentity } from './identity-marker.ts'
import type { Observation } from './observe.ts'
import { transferTo } from './raft-access.ts'
import { RepeatedFailure } from './repeated-failure.ts'
import { NO_REQUESTS, REPLACE_KEY, canceledText, idleText, planReplacement, requestsAfter } from './replacement-plan.ts'
import type { Requests } from './replacement-plan.ts'
import { SideLoop } from './side-loop.ts'
import { freezeOf } from './snapshot.ts'
import type { PodView } from './snapshot.ts'

const REPEAT_MS = 1_000
const ANSWER_TIMEOUT_MS = 3_000

/** Whether backup.replaceCluster names the cluster of this release, and was not canceled. */
export const isReplacing = ({ identity, nodes, snapshot: { markedClusterId } }: Observation): boolean =>
  markedClusterId !== null &&
  requestsAfter(requestsIn(identity), nodes?.[REPLACE_KEY] ?? '', markedClusterId).active !== ''

const requestsIn = (identity: Observation['identity']): Requests => ({
  ...NO_REQUESTS,
  ...(JSON.parse(identity?.[REQUESTS_KEY] || '{}') as Partial<Requests>),
})

export class Replacement extends SideLoop<Observation> {
  readonly #listener: Listener
  readonly #failing = new RepeatedFailure(this.deps, 'cannot carry out backup.replaceCluster')
  /** For the status. */
  text = ''
  isActive = false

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
    this.isActive = isReplacing(observed)
    if (clusterId === null) return this.#show('')
    const value = observed.nodes[REPLACE_KEY] ?? ''
    const requests = await this.#remember(observed, value, clusterId)
    if (set === null || freezeOf(set) !== null) return this.#show('')
    const canceled = requests.canceled.includes(value) ? canceledText(value, clusterId, requests) : undefined
    const idle = canceled ?? idleText(value, clusterId, observed.identity?.[REPLACED_ID_KEY])
    // A retired node is not ready.
    const isCalm = raft?.clusterId === clusterId && pods.every(({ isReady }) => isReady)
    if (isCalm && requests.active === '') return this.#show(idle)

    const wanted = Array.from({ length: set.replicas }, (_, at) => `${set.name}-${set.firstOrdinal + at}`)
    const names = [...new Set([...wanted, ...pods.map(({ name }) => name)])]
    const ask = (name: string, order: ReplacementOrder) => this.#ask(pods, name, order)
    const reporters = await Promise.all(
      names.map(async (name) => ({ name, report: await ask(name, { step: 'report', clusterId }).catch(() => null) })),
    )
    const step = planReplacement(requests.active, clusterId, reporters)
    // The answers can take seconds.
    if (this.seen?.nodes?.[REPLACE_KEY] !== observed.nodes[REPLACE_KEY] || this.seen === null) return
    const { leader, marked, order, text = idle, to = [] } = step
    const answers = order === undefined ? [] : await Promise.all(to.map((name) => ask(name, order)))
    if (marked !== undefined) {
      await writeIdentity(this.deps, marked, clusterId)
      await this.#listener.tell({ reason: 'ClusterReplaced', note: text, isWarning: false })
    }
    if (leader !== undefined) await this.deps.raft.aside(pods, (http, options) => transferTo(http, leader, options))
    const failedAt = answers.findIndex((answer) => answer.problem !== null)
    const problem = `${to[failedAt]}: ${answers[failedAt]?.problem}`
    await (failedAt < 0 ? this.#show(canceled ?? text) : this.#show(problem, true))
  }

  /** A value is stored before any node hears of it, so that a later reconciler notices if it was removed. */
  async #remember({ identity }: Observation, value: string, clusterId: string): Promise<Requests> {
    const { kube, names } = this.deps
    const seen = requestsIn(identity)
    if (seen.active === '' && isDeepStrictEqual(seen, requestsAfter(seen, value, clusterId))) return seen
    // The observation can be older than the last write.
    const current = await kube.readConfigMap(names.identity)
    if (current === null) throw new Error(`the ConfigMap ${names.identity} does not exist`)
    const requests = requestsAfter(requestsIn(current), value, clusterId)
    if (!isDeepStrictEqual(requests, requestsIn(current)))
      await kube.applyFacts(names.identity, { [REQUESTS_KEY]: JSON.stringify(requests) })
    return requests
  }

  /** Rejects if the node does not respond. */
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
