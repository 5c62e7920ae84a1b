// Tells the first node what Kubernetes knows about earlier clusters, until it has created one. See backup.witness.
import { ClientError } from '../client/errors.ts'
import { CLUSTER } from '../contract/cluster-routes.ts'
import { KubeFailure } from './kube.ts'
import type { Observation } from './observe.ts'
import { RepeatedFailure } from './repeated-failure.ts'
import { isReplacing } from './replacement.ts'
import { SideLoop } from './side-loop.ts'
import type { PodView } from './snapshot.ts'
import { LAST_CLUSTER_KEY } from './status.ts'
import { TENANT_LIST_KEY, tenantTestimony } from './tenant-list.ts'
import type { Tenant, TenantList } from './tenant-list.ts'
import { isFilledBy } from './tenant-owner.ts'

/** The node forgets a report when it restarts. */
const REPEAT_MS = 1_000
/** With many tenants, reports are less frequent, so that they do not burden Kubernetes. */
const MS_PER_SECRET = 20
const SECRETS_AT_ONCE = 10

export class Witness extends SideLoop<Observation> {
  readonly #failing = new RepeatedFailure(this.deps, 'cannot tell the first node about earlier clusters')

  protected async round(): Promise<number> {
    const secretCount = (await this.#failing.note(this.testify())) ?? 0
    return Math.max(REPEAT_MS, secretCount * MS_PER_SECRET)
  }

  /** Resolves with the number of Secrets that it has read. Rejects instead of sending an incomplete report. */
  async testify(): Promise<number> {
    const observed = this.seen
    const founder = observed === null ? undefined : founderOf(observed)
    if (observed === null || founder === undefined) return 0
    const { identity, nodes, status } = observed
    if (nodes === null) throw new Error(`the ConfigMap ${this.deps.names.nodes} cannot be read`)
    const list = JSON.parse(nodes[TENANT_LIST_KEY] ?? '{"tenants": []}') as TenantList
    const wanted = list.tenants.filter(({ revoked }) => revoked !== true)
    const filled: string[] = []
    for (let at = 0; at < wanted.length; at += SECRETS_AT_ONCE) {
      const some = wanted.slice(at, at + SECRETS_AT_ONCE)
      const answers = await Promise.all(some.map((tenant) => this.#isFilled(tenant)))
      filled.push(...some.filter((_, index) => answers[index]).map(({ name }) => name))
    }
    // Without the ConfigMap, nothing was ever marked, or the namespace is being deleted.
    const releasedCluster = (identity !== null && status?.[LAST_CLUSTER_KEY]) || undefined
    const testimony = { ...tenantTestimony(list, filled), releasedCluster }
    await this.deps.raft
      .aside([founder], (http, options) => http.ask(CLUSTER.testify, testimony, options))
      .catch((error: unknown) => {
        const isOlderNode = error instanceof ClientError && error.facts.status === 404
        if (!isOlderNode) throw error
      })
    return wanted.length
  }

  async #isFilled({ secret }: Tenant): Promise<boolean> {
    const { kube, names } = this.deps
    if (secret === undefined) return false
    const found = await kube.readSecret(secret).catch((error: unknown) => {
      // The namespace or its Role does not exist yet.
      if (error instanceof KubeFailure && error.isDenied) return null
      throw error
    })
    return found !== null && isFilledBy(`${names.set}.${kube.namespace}`, found)
  }
}

/** The pod that may be about to create a cluster. None can while the identity marker has an ID, unless that cluster is being replaced. */
function founderOf(observed: Observation): PodView | undefined {
  const { markedClusterId, pods, raft, set } = observed.snapshot
  if (raft !== null || (markedClusterId !== null && !isReplacing(observed))) return undefined
  return pods.find(({ isRunning, ordinal }) => isRunning && ordinal === set?.firstOrdinal)
}
