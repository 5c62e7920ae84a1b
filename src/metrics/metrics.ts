// Collects the metrics of a node. Components report events synchronously and cheaply. Current values are read on each scrape.
import { ROUTES } from '../contract/routes.ts'
import { PROPOSAL_OUTCOMES, SERIES } from './catalog.ts'
import type { SeriesName } from './catalog.ts'
import {
  CommandReports,
  PhaseReports,
  RouteReports,
  ServiceReports,
  metricsText,
  serviceText,
} from './plain-reports.ts'
import type { Samples } from './plain-reports.ts'
import { MetricsRegistry } from './series.ts'

const MS_PER_SECOND = 1_000

/** These are counted and rendered by plain-reports.ts. */
const RENDERED_ELSEWHERE = [
  'insi_service_requests_total',
  'insi_service_latency_seconds',
  'insi_http_requests_total',
  'insi_http_request_duration_seconds',
  'insi_redis_commands_total',
  'insi_redis_command_duration_seconds',
  'insi_redis_server_errors_total',
  'insi_write_phase_duration_seconds',
]

type NodeRegistry = MetricsRegistry<typeof SERIES>

/** Null is shown as NaN, which no alert matches. */
type Value = number | boolean | null

/** A single value, or one for each set of labels. */
type Reading = Value | readonly (readonly [labels: Readonly<Record<string, string>>, value: Value])[]

/** Current values by metric name. A counter is read as its total since the process started. */
export type Readings = { readonly [Name in SeriesName]?: Reading }

/** Current values, read on each scrape. */
export interface MetricsSources {
  node(): Promise<Readings>
  /** The metrics of individual tenants. */
  entities(): Promise<Samples>
}

export class Metrics {
  readonly contentType: string
  /** Receives the replica's reports. Pass this to the replica as its observer. */
  readonly replica: ReturnType<typeof replicaReports>
  /** Receives the rate limiters' reports. */
  readonly rates: ReturnType<typeof rateReports>
  /** Receives the commands of Redis clients. */
  readonly redis = new CommandReports(() => this.#hasCluster())
  /** Receives the HTTP requests that count for the service level. */
  readonly service = new ServiceReports(() => this.#hasCluster())
  readonly #series = new MetricsRegistry(SERIES, RENDERED_ELSEWHERE)
  readonly #routes = new RouteReports()
  readonly #phases = new PhaseReports()
  #sources: MetricsSources | null = null
  #inFlightCount = 0
  readonly #hasCluster: () => boolean

  /** Refusals without a cluster have their own alerts. As errors, they would page someone after a restore has succeeded. */
  constructor(
    build: { readonly version: string; readonly runtimeVersion: string; readonly nodeId: string },
    hasCluster = () => true,
  ) {
    this.#hasCluster = hasCluster
    this.contentType = this.#series.registry.contentType
    this.replica = replicaReports(this.#series, this.#phases)
    this.rates = rateReports(this.#series)
    const { version, runtimeVersion: runtime, nodeId: node } = build
    this.#series.gauge('insi_build_info').set({ version, runtime, node }, 1)
    this.#series.gauge('insi_tls_certificate_not_after_timestamp_seconds').set(Number.NaN)
  }

  /** Sets the source of current values. Until then, their metrics are 0. */
  readFrom(sources: MetricsSources): void {
    this.#sources = sources
  }

  /** Reports when the certificate of the HTTP listeners expires. */
  onCertificate(notAfterMs: number): void {
    this.#series.gauge('insi_tls_certificate_not_after_timestamp_seconds').set(notAfterMs / MS_PER_SECOND)
  }

  /** Reports whether the certificate files are currently invalid. */
  onCertificateRefused(isRefused: boolean): void {
    this.#series.gauge('insi_tls_certificate_refused').set(isRefused ? 1 : 0)
  }

  /** Reports whether the file with the ServiceAccounts is currently invalid. */
  onServiceAccountsRefused(isRefused: boolean): void {
    this.#series.gauge('insi_service_accounts_refused').set(isRefused ? 1 : 0)
  }

  onArrived(): void {
    this.#inFlightCount += 1
  }

  /** `route` is a name from the route table, or `none`. */
  onRequest(route: string, status: number, durationMs: number): void {
    this.#inFlightCount -= 1
    if (status === 503 && !route.startsWith('ops.') && !this.#hasCluster()) return
    this.#routes.onRequest(route, status, durationMs)
  }

  /** All metrics except those of individual tenants, in the Prometheus text format. Its size is limited, however many tenants there are. */
  async text(): Promise<string> {
    this.replica.takeOver()
    this.#series.gauge('insi_http_requests_in_flight').set(this.#inFlightCount)
    if (this.#sources !== null) writeReadings(this.#series, await this.#sources.node())
    return (
      (await this.#series.registry.metrics()) +
      serviceText({ http: this.service, redis: this.redis.service }) +
      this.#routes.text() +
      this.redis.text() +
      this.#phases.text()
    )
  }

  /** Served separately. The number of lines does not depend on the number of tenants. */
  async tenantsText(): Promise<string> {
    return this.#sources === null ? '' : metricsText(await this.#sources.entities())
  }
}

/** A value for each member of `values`, with the member's name in `label`. */
export function by(label: string, values: Readonly<Record<string, Value>>): Reading {
  return Object.entries(values).map(([name, value]) => [{ [label]: name }, value])
}

function writeReadings(series: NodeRegistry, readings: Readings): void {
  for (const [name, reading] of Object.entries(readings) as [SeriesName, Reading][]) {
    const values = typeof reading === 'object' && reading !== null ? reading : [[{}, reading] as const]
    if (SERIES[name].type === 'gauge') {
      const gauge = series.gauge(name as Parameters<typeof series.gauge>[0])
      // Remove labels that no longer exist, such as those of former peers.
      gauge.reset()
      for (const [labels, value] of values) gauge.set(labels, value === null ? Number.NaN : Number(value))
    } else {
      const counter = series.counter(name as Parameters<typeof series.counter>[0])
      // Tenants come and go. Other counters can have labels that are counted elsewhere.
      if (name === 'insi_refusals_total') counter.reset()
      for (const [labels, value] of values) {
        counter.remove(labels)
        counter.inc(labels, Number(value))
      }
    }
  }
}

/** The replica declares a matching interface, so neither imports the other. All methods are synchronous and cheap, and never throw. */
function replicaReports(series: NodeRegistry, phases: PhaseReports) {
  /** Counted here and copied on each scrape, because the library's counter costs more than the rest of the report. */
  const outcomes = new Map<string, number>(PROPOSAL_OUTCOMES.map((outcome) => [outcome, 0]))
  let leaderSeen: string | null = null
  series.counter('insi_peer_messages_dropped_total').inc({ reason: 'overloaded' }, 0)
  for (const result of ['confirmed', 'failed']) series.counter('insi_read_rounds_total').inc({ result }, 0)
  for (const direction of ['sent', 'installed']) {
    series.counter('insi_snapshot_bytes_total').inc({ direction }, 0)
    series.histogram('insi_snapshot_duration_seconds').zero({ direction })
    for (const result of ['ok', 'failed']) series.counter('insi_snapshots_total').inc({ direction, result }, 0)
  }
  return {
    onRole({ leader }: { readonly leader: string | null }): void {
      series.counter('insi_raft_role_changes_total').inc()
      if (leader === null || leader === leaderSeen) return
      if (leaderSeen !== null) series.counter('insi_raft_leader_changes_total').inc()
      leaderSeen = leader
    },
    onElection(): void {
      series.counter('insi_raft_elections_total').inc()
    },
    onFlush({ durationMs }: { readonly durationMs: number }): void {
      series.histogram('insi_log_fsync_duration_seconds').observe(durationMs / MS_PER_SECOND)
    },
    onApply({ entryCount, durationMs }: { readonly entryCount: number; readonly durationMs: number }): void {
      series.histogram('insi_state_apply_duration_seconds').observe(durationMs / MS_PER_SECOND)
      series.counter('insi_state_applied_entries_total').inc(entryCount)
    },
    onProposalBatch({ entryCount, sizeBytes }: { readonly entryCount: number; readonly sizeBytes: number }): void {
      series.histogram('insi_proposal_batch_entries').observe(entryCount)
      series.counter('insi_proposal_batch_bytes_total').inc(sizeBytes)
    },
    onProposalOutcome(outcome: string): void {
      outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
    },
    onReadRound(round: { readonly readCount: number; readonly confirmed: boolean; readonly durationMs: number }): void {
      series.counter('insi_read_rounds_total').inc({ result: round.confirmed ? 'confirmed' : 'failed' })
      series.counter('insi_read_round_reads_total').inc(round.readCount)
      series.histogram('insi_read_round_duration_seconds').observe(round.durationMs / MS_PER_SECOND)
    },
    onLogCut({ entryCount }: { readonly entryCount: number }): void {
      series.counter('insi_log_cut_entries_total').inc(entryCount)
    },
    onMessageDropped(): void {
      series.counter('insi_peer_messages_dropped_total').inc({ reason: 'overloaded' })
    },
    onForwarded(proposalCount: number): void {
      series.counter('insi_forwarded_proposals_total').inc(proposalCount)
    },
    onSnapshot(snapshot: Readonly<{ direction: string; ok: boolean; sizeBytes: number; durationMs: number }>): void {
      const { direction, durationMs, ok, sizeBytes } = snapshot
      series.counter('insi_snapshots_total').inc({ direction, result: ok ? 'ok' : 'failed' })
      series.counter('insi_snapshot_bytes_total').inc({ direction }, sizeBytes)
      if (ok) series.histogram('insi_snapshot_duration_seconds').observe({ direction }, durationMs / MS_PER_SECOND)
    },
    onWritePhase: phases.onPhase.bind(phases),
    /** Copies the counts into the registry. Call this before a scrape. */
    takeOver(): void {
      for (const [outcome, count] of outcomes) {
        series.counter('insi_proposals_total').inc({ outcome }, count)
        outcomes.set(outcome, 0)
      }
    },
  }
}

/** The same for the rate limiters. */
function rateReports(series: NodeRegistry) {
  const limited = series.counter('insi_rate_limited_total')
  const rateTokenRequests = series.counter('insi_rate_token_requests_total')
  for (const { addressLimiter, keyLimiter } of ROUTES) {
    if (addressLimiter !== 'none') limited.inc({ limiter: 'address', class: addressLimiter }, 0)
    if (keyLimiter !== 'none') limited.inc({ limiter: 'key', class: keyLimiter }, 0)
  }
  for (const result of ['answered', 'refused', 'lost']) rateTokenRequests.inc({ result }, 0)
  return {
    onLimited(limiter: 'address' | 'key', rateClass: string): void {
      limited.inc({ limiter, class: rateClass })
    },
    onRateTokenRequest(result: string): void {
      rateTokenRequests.inc({ result })
    },
  }
}
