// The main loop: observe, plan, apply. Runs whenever something has changed, and at least every 30 seconds. Only makes changes while it
// holds the lease.
import { delay } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { Applier } from './apply.ts'
import type { Listener, ReconcilerDeps } from './deps.ts'
import { DnsWatch } from './dns-watch.ts'
import { Election } from './election.ts'
import { Facts } from './facts.ts'
import { Evidence } from './evidence.ts'
import { plan } from './plan.ts'
import { watchFor } from './kube-watch.ts'
import { sharedMachineOf, waitingCountOf } from './machines/diagnosis.ts'
import { verdictOf } from './machines/verdict.ts'
import type { PodVerdict } from './machines/verdict.ts'
import { KubeFailure } from './kube.ts'
import { observe } from './observe.ts'
import type { Observation } from './observe.ts'
import type { MembershipPlan, PlanOptions } from './plan.ts'
import { CacheWatch } from './cache-watch.ts'
import { ProtectionWatch } from './protection.ts'
import { RepeatedFailure } from './repeated-failure.ts'
import { Replacement } from './replacement.ts'
import { ServiceAccounts } from './service-accounts.ts'
import { ROLLOUT_FAILURES } from './snapshot.ts'
import { StalledRollout } from './stalled-rollout.ts'
import type { Reports } from './status.ts'
import { Tenants } from './tenants.ts'
import { Witness } from './witness.ts'

/** Changes within this time are handled together. */
const COALESCE_MS = 100
const IDLE_MS = 30_000
/** Interval while something is in progress or needs a second observation. */
const BUSY_MS = 1_000
const FAILED_MIN_MS = 1_000
/** The reconciler is not ready if no pass had complete information within this time. */
const STALL_MS = 90_000
/** Less than the grace period of the reconciler's pod. */
const OUTLAST_MS = 25_000
const NAMESPACE_WAIT_MS = 1_000
const MS_PER_SECOND = 1_000

export interface Pass {
  readonly observed: Observation
  readonly plan: MembershipPlan
}

export class Reconciler {
  readonly #deps: ReconcilerDeps
  readonly #options: PlanOptions
  readonly #applier: Applier
  readonly #election: Election
  readonly #tenants: Tenants
  readonly #accounts: ServiceAccounts
  readonly #facts: Facts
  readonly #cache: CacheWatch
  readonly #dns: DnsWatch
  readonly #protection: ProtectionWatch
  readonly #rollout: StalledRollout
  readonly #witness: Witness
  readonly #replacement: Replacement
  #evidence = Evidence.none
  #lastSuccessMs = Number.NEGATIVE_INFINITY
  #lastState = ''
  #failures = 0
  readonly #failing: RepeatedFailure
  readonly #leaderless: RepeatedFailure
  /** Aborted when there is a reason for another pass. */
  #woken = new AbortController()
  #isNamespaceDeleted = false

  constructor(deps: ReconcilerDeps, options: PlanOptions) {
    this.#deps = deps
    this.#options = options
    this.#applier = new Applier(deps)
    this.#tenants = new Tenants(deps, (note) => this.#applier.tell(note))
    this.#facts = new Facts(deps, (note) => this.#applier.tell(note))
    const listener: Listener = { tell: (note) => this.#applier.tell(note), onChange: () => this.poke() }
    this.#accounts = new ServiceAccounts(deps, { ...listener, tenants: this.#tenants })
    this.#cache = new CacheWatch(deps, listener)
    this.#dns = new DnsWatch(deps, listener)
    this.#protection = new ProtectionWatch(deps, listener)
    this.#replacement = new Replacement(deps, listener)
    this.#rollout = new StalledRollout(deps)
    this.#witness = new Witness(deps)
    deps.denials.setListener(() => this.poke())
    this.#failing = new RepeatedFailure(deps, 'a pass failed')
    this.#leaderless = new RepeatedFailure(deps, 'found no leader')
    this.#election = new Election(deps)
  }

  /** Runs until the signal aborts, then releases the lease. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => this.poke(), { once: true })
    // The lease is kept until the last write, which would otherwise overwrite the status of the next holder.
    const finished = new AbortController()
    await Promise.all([
      this.#election.run(finished.signal, () => this.poke()),
      this.#watch(signal),
      Promise.all([this.#loop(signal), ...this.#sideLoops.map((part) => part.run(signal))])
        .then(() => (this.#election.isHolder ? this.#facts.withdraw() : undefined))
        .finally(() => finished.abort()),
    ])
    this.#deps.raft.close()
  }

  /** Observes and plans without making any changes. Rejects with KubeFailure. */
  async look(): Promise<Pass> {
    const observed = await observe(this.#deps)
    const planned = plan(observed.snapshot, this.#evidence, this.#options, this.#cache.problems)
    this.#evidence = planned.evidence
    return { observed, plan: planned }
  }

  /** Runs a pass. Rejects with KubeFailure. */
  async pass(): Promise<Pass> {
    const { observed, plan: planned } = await this.look()
    return { observed, plan: await this.#applier.apply(observed, planned, this.#reportsOn(observed)) }
  }

  /** Schedules another pass soon. */
  poke(): void {
    this.#woken.abort()
  }

  /**
   * Whether a pod that is about to stop must be removed from the cluster first. This is the case if the StatefulSet has been scaled down
   * and no longer needs the pod, but not if it is hibernating or being deleted. Rejects with KubeFailure.
   */
  async verdict(podName: string): Promise<PodVerdict> {
    const { pods, set } = await this.#readPods()
    // Kubernetes deletes the pods of a namespace before the StatefulSet, so they seem to restart.
    if (pods.every((pod) => pod.isTerminating) && (await this.#isNamespaceKnownDeleted()))
      return { verdict: 'asleep', reason: 'the namespace is being deleted', mayWait: false }
    const answer = verdictOf({ pods, set, wallTimeMs: this.#deps.clock.nowMs() }, podName)
    if (answer.verdict === 'condemned') this.poke()
    return answer
  }

  /**
   * Waits while all nodes are stopping, so that they can still ask whether they will come back. The next reconciler may start late, or
   * never. Never rejects.
   */
  async outlastNodes(): Promise<void> {
    const { clock, kube } = this.#deps
    const untilMs = clock.monotonicMs() + OUTLAST_MS
    // Its Role is deleted after the pods.
    const read = () =>
      this.#readPods().then(
        ({ pods }) => pods,
        (error: unknown) => (error instanceof KubeFailure && error.isDenied ? [] : null),
      )
    let pods = (await read()) ?? []
    if (pods.some((pod) => !pod.isTerminating) && !(await kube.isNamespaceDeleted())) return
    while (pods.length > 0 && clock.monotonicMs() < untilMs) {
      await delay(clock, BUSY_MS)
      pods = (await read()) ?? pods
    }
  }

  /** A node that gets no quick answer takes the reconciler for dead, so a slow one only counts for the next question. */
  async #isNamespaceKnownDeleted(): Promise<boolean> {
    const { clock, kube } = this.#deps
    const answered = new AbortController()
    const asking = kube.isNamespaceDeleted().then((isDeleted) => (this.#isNamespaceDeleted ||= isDeleted))
    await Promise.race([asking, delay(clock, NAMESPACE_WAIT_MS, answered.signal)]).finally(() => answered.abort())
    return this.#isNamespaceDeleted
  }

  async #readPods() {
    const { kube, names } = this.#deps
    const set = await kube.readSet(names.set)
    return { set, pods: set === null ? [] : await kube.listPods(names.set, set.selector) }
  }

  /** Null if everything works. The lease holder needs complete information, and the others only a connection to Kubernetes. */
  notReadyReason(): string | null {
    const { clock, denials } = this.#deps
    const denied = denials.requests
    if (this.#election.silenceMs > STALL_MS) {
      return denied.length === 0 ? 'Kubernetes does not respond' : `Kubernetes does not allow: ${denied.join(', ')}`
    }
    const isStalled = this.#election.isHolder && clock.monotonicMs() - this.#lastSuccessMs > STALL_MS
    return isStalled ? `no pass has succeeded for ${STALL_MS / MS_PER_SECOND} s` : null
  }

  async #loop(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const pauseMs = this.#election.isHolder ? await this.#tryPass() : await this.#standBy()
      this.#deps.metrics.set('insi_reconciler_is_lease_holder', this.#election.isHolder ? 1 : 0)
      await this.#sleep(pauseMs, signal)
    }
    this.#standDown()
    if (this.#election.isHolder) await this.#reportUnchecked('the reconciler has stopped')
  }

  get #sideLoops() {
    return [
      this.#tenants,
      this.#accounts,
      this.#facts,
      this.#cache,
      this.#dns,
      this.#protection,
      this.#rollout,
      this.#witness,
      this.#replacement,
    ]
  }

  #reportsOn({ snapshot }: Observation): Reports {
    return {
      cacheProblems: this.#cache.problems,
      dnsProblem: this.#dns.problem,
      protection: this.#protection.finding(snapshot),
      replacement: this.#replacement.text,
      isReplacing: this.#replacement.isActive,
    }
  }

  #standDown(): void {
    for (const part of this.#sideLoops) part.follow(null)
  }

  /** Never rejects. If the status cannot be written, only its `checkedAt` shows that it is outdated. */
  async #reportUnchecked(why: string): Promise<void> {
    await this.#applier.reportUnchecked(why).catch(() => undefined)
  }

  /** Another process has the lease, or access to the lease is denied. Resolves with the time until the next attempt. */
  async #standBy(): Promise<number> {
    const { denials, names } = this.#deps
    this.#standDown()
    // All reconcilers have the same Role, so none of them has the lease.
    const isDenied = denials.requests.some((request) => request.endsWith(` leases/${names.lease}`))
    if (isDenied) await this.#reportUnchecked('the reconciler is not allowed to use its lease')
    return IDLE_MS
  }

  /** Resolves with the time until the next pass. */
  async #tryPass(): Promise<number> {
    const { clock, metrics, random } = this.#deps
    const startedAtMs = clock.monotonicMs()
    try {
      const { observed, plan: intended } = await this.look().catch(async (error: unknown) => {
        this.#standDown()
        await this.#reportUnchecked('the reconciler cannot read from Kubernetes. Its log says why')
        throw error
      })
      this.#tenants.follow(['frozen', 'blind', 'foreign'].includes(intended.state) ? null : observed)
      // An account can also be removed without a leader, or while the cluster hibernates.
      this.#accounts.follow(observed.snapshot.set?.isPaused === false ? observed : null)
      for (const part of [this.#facts, this.#witness, this.#replacement]) part.follow(observed)
      for (const part of [this.#cache, this.#dns, this.#protection, this.#rollout]) part.follow(observed.snapshot)
      const planned = await this.#applier.apply(observed, intended, this.#reportsOn(observed))
      await this.#applier.reportChecked(observed)
      this.#failures = 0
      this.#failing.succeeded()
      this.#lastSuccessMs = clock.monotonicMs()
      this.#report(observed, planned)
      metrics.set('insi_reconciler_pass_duration_seconds', (this.#lastSuccessMs - startedAtMs) / MS_PER_SECOND)
      metrics.set('insi_reconciler_last_success_timestamp_seconds', clock.nowMs() / MS_PER_SECOND)
      // Kubernetes reports a pod that fails before the leader notices. The status would not be correct until the next pass.
      const isFailing = planned.state !== 'frozen' && observed.snapshot.pods.some((pod) => !pod.isReady)
      const isBusy = !['idle', 'frozen'].includes(planned.state) || planned.evidence.isPending || isFailing
      return isBusy ? BUSY_MS : IDLE_MS - IDLE_MS / 10 + random.int(IDLE_MS / 5)
    } catch (error) {
      // Earlier observations are outdated.
      this.#evidence = Evidence.none
      this.#failures += 1
      metrics.count('insi_reconciler_passes_total', { result: 'failed' })
      this.#failing.failed(messageOf(error))
      const backoffMs = Math.min(IDLE_MS, FAILED_MIN_MS * 2 ** Math.min(this.#failures - 1, 5))
      return backoffMs + random.int(backoffMs)
    }
  }

  #report({ snapshot }: Observation, { brake, reason, state }: MembershipPlan): void {
    const { log, metrics } = this.#deps
    if (state === 'blind') this.#leaderless.failed(snapshot.unseen ?? 'no leader responds')
    else this.#leaderless.succeeded()
    metrics.count('insi_reconciler_passes_total', { result: state })
    const voters = snapshot.raft?.members.filter((member) => member.role === 'voter').length
    if (voters !== undefined) metrics.set('insi_reconciler_voters', voters)
    metrics.set('insi_reconciler_shared_machine', Number(sharedMachineOf(snapshot) !== null))
    metrics.set('insi_reconciler_waiting_nodes', waitingCountOf(snapshot))
    for (const failure of ROLLOUT_FAILURES)
      metrics.set('insi_reconciler_rollout_stopped', Number(brake?.failure === failure), { failure })
    metrics.set('insi_reconciler_voters_wanted', snapshot.set?.replicas ?? 0)
    const told = `${state}: ${reason}`
    if (told === this.#lastState) return
    this.#lastState = told
    log.info({ state, reason }, 'state')
  }

  /** Waits for `pauseMs` or until poke() is called, and then for any other changes that happen at the same time. */
  async #sleep(pauseMs: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps
    await delay(clock, pauseMs, this.#woken.signal).catch(() => undefined)
    if (!this.#woken.signal.aborted) return
    await delay(clock, COALESCE_MS, signal).catch(() => undefined)
    this.#woken = new AbortController()
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { denials, kube, names } = this.#deps
    const watch = (resource: string, path: string, query: Record<string, string>): Promise<void> => {
      const onAnswer = (status: number | null): void => denials.answered(`watch ${resource}`, status)
      return watchFor({ ...this.#deps, config: kube.config, signal, onAnswer }, path, query, () => this.poke())
    }
    const apps = `/apis/apps/v1/namespaces/${kube.namespace}`
    const core = `/api/v1/namespaces/${kube.namespace}`
    const selector = await this.#selector(signal)
    if (selector === null) return
    await Promise.all([
      watch(`statefulsets/${names.set}`, `${apps}/statefulsets`, { fieldSelector: `metadata.name=${names.set}` }),
      watch(`configmaps/${names.nodes}`, `${core}/configmaps`, { fieldSelector: `metadata.name=${names.nodes}` }),
      watch('pods', `${core}/pods`, { labelSelector: selector }),
    ])
  }

  /** The label selector of the pods. Waits until the StatefulSet exists. Null if the signal aborts first. */
  async #selector(signal: AbortSignal): Promise<string | null> {
    const { clock, kube, names } = this.#deps
    while (!signal.aborted) {
      const set = await kube.readSet(names.set).catch(() => null)
      if (set !== null) return set.selector
      await delay(clock, FAILED_MIN_MS, signal).catch(() => undefined)
    }
    return null
  }
}
