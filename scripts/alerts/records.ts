// Recording rules: Prometheus stores the results of these expressions, because alerts and people query them often.
import { ours } from './rule.ts'
import type { RecordingRule } from './rule.ts'

/** Excludes probes and scrapes. Otherwise, the probes of a node that is not ready would count as failed requests. The constant requests of the archiver would hide failed ones. */
const OF_USERS = 'route!~"ops[.].*|cluster[.]backup"'
/** Also excludes streams, which last as long as the client stays connected, membership changes, and Redis commands, which can wait. */
const ANSWERED_AT_ONCE = 'route!~"ops[.].*|event[.]subscribe|.*watch|cluster[.].*|join|redis[.].*"'

/** The metrics of the requests in one protocol: names and matchers. The names of its recording rules begin with `prefix`. */
export interface Protocol {
  readonly name: string
  readonly prefix: string
  readonly all: readonly [string, string?]
  readonly failed: readonly [string, string?]
  readonly latencies: readonly [string, string]
}

export const HTTP: Protocol = {
  name: 'HTTP',
  prefix: 'insi:request',
  all: ['insi_http_requests_total', OF_USERS],
  failed: ['insi_http_requests_total', `${OF_USERS},status="5xx"`],
  latencies: ['insi_http_request_duration_seconds_bucket', ANSWERED_AT_ONCE],
}

export const REDIS: Protocol = {
  name: 'Redis',
  prefix: 'insi:redis',
  all: ['insi_redis_command_duration_seconds_count'],
  failed: ['insi_redis_server_errors_total'],
  latencies: ['insi_redis_command_duration_seconds_bucket', 'waited=""'],
}

export const PROTOCOLS = [HTTP, REDIS] as const

const ERROR_WINDOWS = ['5m', '30m', '1h', '6h'] as const

function recordsOf({ all, failed, latencies, prefix }: Protocol): RecordingRule[] {
  const rateOf = (series: Protocol['all'], window: string): string =>
    `sum by (namespace) (rate(${ours(...series)}[${window}]))`
  return [
    ...ERROR_WINDOWS.map((window) => ({
      record: `${prefix}_errors:ratio_rate${window}`,
      expression: `${rateOf(failed, window)} / ${rateOf(all, window)}`,
    })),
    {
      record: `${prefix}_latency_seconds:p99_5m`,
      expression: `histogram_quantile(0.99, sum by (namespace, le) (rate(${ours(...latencies)}[5m])))`,
    },
  ]
}

export const RECORDING_RULES: readonly RecordingRule[] = [
  {
    record: 'insi:http_requests:rate5m',
    expression: `sum by (namespace, pod, status) (rate(${ours('insi_http_requests_total', OF_USERS)}[5m]))`,
  },
  ...PROTOCOLS.flatMap(recordsOf),
  {
    record: 'insi:raft_commit_latency_seconds:p99_5m',
    expression: `histogram_quantile(0.99, sum by (namespace, le) (rate(${ours('insi_write_phase_duration_seconds_bucket', 'phase="replicate"')}[5m])))`,
  },
  {
    record: 'insi:log_fsync_seconds:p99_5m',
    expression: `histogram_quantile(0.99, sum by (namespace, pod, le) (rate(${ours('insi_log_fsync_duration_seconds_bucket')}[5m])))`,
  },
]
