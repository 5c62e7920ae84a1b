// Collects the metrics that insi-reconciler serves on its ops port.
import { MetricsRegistry, seriesTable } from './series.ts'

/** Label values that are known in advance. Their series start at 0 instead of being absent. */
const RECONCILER_LABELS = {
  insi_reconciler_passes_total: {
    result: ['frozen', 'blind', 'foreign', 'waiting', 'acting', 'refused', 'idle', 'failed'],
  },
  insi_reconciler_actions_total: {
    action: ['add', 'promote', 'transfer', 'remove'],
    result: ['done', 'nothing', 'failed'],
  },
  insi_reconciler_refusals_total: { guard: ['quorum', 'no_target', 'first_sight', 'files'] },
  insi_reconciler_writes_total: { object: ['configmap', 'event', 'secret', 'pod', 'claim', 'statefulset'] },
} as const

export const RECONCILER_SERIES = seriesTable({
  insi_reconciler_build_info: {
    unit: 'none',
    labels: ['version', 'runtime'],
    help: 'Always 1. The labels contain the release and the runtime version.',
  },
  insi_reconciler_passes_total: {
    unit: 'count',
    labels: ['result'],
    help: 'Passes by result: a state of the plan, or `failed`.',
  },
  insi_reconciler_pass_duration_seconds: { help: 'Duration of the last pass.' },
  insi_reconciler_actions_total: { unit: 'count', labels: ['action', 'result'], help: 'Requested membership changes.' },
  insi_reconciler_refusals_total: {
    unit: 'count',
    labels: ['guard'],
    help: 'Passes in which a guard refused a change.',
  },
  insi_reconciler_writes_total: {
    unit: 'count',
    labels: ['object'],
    help: 'Writes to Kubernetes, except for heartbeats; none in steady state.',
  },
  insi_reconciler_api_requests_total: {
    unit: 'count',
    labels: ['verb', 'code'],
    help: 'Requests to the Kubernetes API, by verb and kind of object, and by HTTP status (`none` without a response).',
  },
  insi_reconciler_api_errors_total: {
    unit: 'count',
    labels: ['verb', 'code'],
    help: 'Failed requests to the Kubernetes API, by HTTP status (`none` without a response).',
  },
  insi_reconciler_denied: {
    unit: 'none',
    labels: ['request'],
    help: '1 for each verb and object that the Role does not allow, such as `list pods`.',
  },
  insi_reconciler_is_lease_holder: { unit: 'none', help: '1 while this process holds the lease and may make changes.' },
  insi_reconciler_last_success_timestamp_seconds: {
    help: 'When a pass last had complete information, as a Unix timestamp.',
  },
  insi_reconciler_backup_last_success_timestamp_seconds: {
    help: 'When the backup job last succeeded, as a Unix timestamp. The creation time of the job if it has never succeeded, or 0 if there is no such job.',
  },
  insi_reconciler_service_accounts_stale: {
    unit: 'none',
    help: '1 while the ServiceAccounts or their signing keys cannot be updated, or accounts wait for their tenant.',
  },
  insi_reconciler_shared_machine: {
    unit: 'none',
    help: '1 if one machine runs so many voters that its loss would cost the quorum.',
  },
  insi_reconciler_rollout_stopped: {
    unit: 'none',
    labels: ['failure'],
    help: '1 while the reconciler holds back a rollout, by how a pod has failed with the new values.',
  },
  insi_reconciler_waiting_nodes: {
    unit: 'count',
    help: 'Nodes that have to stop, but wait because the quorum needs them.',
  },
  insi_reconciler_voters: { unit: 'count', help: 'Number of voters in the cluster.' },
  insi_reconciler_voters_wanted: { unit: 'count', help: 'Number of replicas in the StatefulSet.' },
})

type Registry = MetricsRegistry<typeof RECONCILER_SERIES>
type Labels = Readonly<Record<string, string>>

export class ReconcilerMetrics {
  readonly #series: Registry = new MetricsRegistry(RECONCILER_SERIES)

  constructor(build: { readonly version: string; readonly runtimeVersion: string }) {
    for (const [name, values] of Object.entries(RECONCILER_LABELS)) {
      for (const labels of combinations(values)) this.count(name as keyof typeof RECONCILER_LABELS, labels, 0)
    }
    this.set('insi_reconciler_build_info', 1, { version: build.version, runtime: build.runtimeVersion })
  }

  get contentType(): string {
    return this.#series.registry.contentType
  }

  count(name: Parameters<Registry['counter']>[0], labels: Labels, count = 1): void {
    this.#series.counter(name).inc(labels, count)
  }

  set(name: Parameters<Registry['gauge']>[0], value: number, labels: Labels = {}): void {
    this.#series.gauge(name).set(labels, value)
  }

  /** All metrics in the Prometheus text format. */
  text(): Promise<string> {
    return this.#series.registry.metrics()
  }
}

/** All combinations of the given label values. */
function combinations(values: Readonly<Record<string, readonly string[]>>): Labels[] {
  return Object.entries(values).reduce<Labels[]>(
    (sets, [label, possible]) => sets.flatMap((set) => possible.map((value) => ({ ...set, [label]: value }))),
    [{}],
  )
}
