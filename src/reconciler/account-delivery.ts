// Finds the nodes that have not loaded the ServiceAccounts yet, and gets the file to them. The kubelet updates a pod's files at once when
// the pod changes, and otherwise only after a minute or two.
import { hash } from 'node:crypto'
import { ClientError } from '../client/errors.ts'
import { LOADED_ACCOUNTS } from '../contract/insight-routes.ts'
import type { ReconcilerDeps } from './deps.ts'
import { RepeatedFailure } from './repeated-failure.ts'
import type { PodView } from './snapshot.ts'

const ANNOTATION = 'insi.io/service-accounts'
const ANSWER_TIMEOUT_MS = 3_000

const LAGS = {
  outdated: 'has not loaded the change',
  older: 'runs an earlier version, which cannot confirm',
  silent: 'does not answer',
} as const

export class AccountDelivery {
  readonly #deps: ReconcilerDeps
  readonly #failing: RepeatedFailure
  /** By name, the UID of each pod and the digest that it was last annotated for. */
  readonly #annotated = new Map<string, string>()

  constructor(deps: ReconcilerDeps) {
    this.#deps = deps
    this.#failing = new RepeatedFailure(deps, 'cannot annotate a pod, so its ServiceAccounts arrive late')
  }

  /** Resolves with a description of each running node that may not have loaded `text`. Never rejects. */
  async deliver(text: string, pods: readonly PodView[]): Promise<string[]> {
    const digest = hash('sha256', text)
    const lagging = pods.map(async (pod) => {
      const lag = pod.isRunning ? await this.#lagOf(pod, digest) : 'silent'
      if (lag === null) return []
      const wanted = `${pod.uid} ${digest}`
      // The kubelet may have seen the last annotation before the new file.
      if (lag === 'outdated' || this.#annotated.get(pod.name) !== wanted) {
        const { clock, kube } = this.#deps
        const annotating = kube.annotatePod(pod, { [ANNOTATION]: new Date(clock.nowMs()).toISOString() })
        await this.#failing.note(annotating.then(() => this.#annotated.set(pod.name, wanted)))
      }
      // A node that has not started serves no client.
      return lag === 'silent' && pod.hasStarted !== true ? [] : [`${pod.name} ${LAGS[lag]}`]
    })
    return (await Promise.all(lagging)).flat()
  }

  async #lagOf(pod: PodView, digest: string): Promise<keyof typeof LAGS | null> {
    try {
      const loaded = await this.#deps.raft.aside([pod], (http) =>
        http.ask(LOADED_ACCOUNTS, {}, { timeoutMs: ANSWER_TIMEOUT_MS }),
      )
      // With --node-url, or an address that was reused, another node may answer.
      if (loaded.nodeId !== pod.name) return 'silent'
      return loaded.sha256 === digest ? null : 'outdated'
    } catch (error) {
      return error instanceof ClientError && error.facts.status === 404 ? 'older' : 'silent'
    }
  }
}
