// The expressions of the service level, and the recording rules that store their results for alerts and people.
import { ours } from './rule.ts'
import type { RecordingRule } from './rule.ts'

/** Excludes probes and scrapes. Otherwise, the probes of a node that is not ready would count as failed requests. The constant requests of the archiver would hide failed ones. */
const OF_USERS = 'route!~"ops[.].*|cluster[.]backup"'
/** Also excludes streams and file transfers, whose duration depends on the client, membership changes, and Redis commands, which can wait. */
const ANSWERED_AT_ONCE =
  'route!~"ops[.].*|event[.]subscribe|.*watch|cluster[.].*|join|blob[.](set|get|append|commit|copy)|redis[.].*"'

/** The detailed metrics of one protocol, which include the faults of clients. The names of its recording rules begin with `prefix`. */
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

/** The name of a metric, and matchers. */
type Selected = readonly [string, string]
type Select = (series: string, matchers?: string) => string

const matcherOf = ({ name }: Protocol): string => `protocol="${name.toLowerCase()}"`

export const serviceRequests = (protocol: Protocol, result?: 'ok' | 'failed'): Selected => [
  'insi_service_requests_total',
  matcherOf(protocol) + (result === undefined ? '' : `,result="${result}"`),
]

export const serviceLatencies = (protocol: Protocol): Selected => [
  'insi_service_latency_seconds_bucket',
  matcherOf(protocol),
]

/** Time is counted in steps of the default scrape interval. */
export const STEP_SECONDS = 15
const HAS_LEADER = 'insi_raft_has_leader'

/**
 * 1 while no node reports a leader, even if Prometheus has no target left, and otherwise no value. A cluster that had no leader within
 * `window` does not exist yet, or not anymore.
 */
const outage = (select: Select, window: string): string =>
  `max by (namespace) (max_over_time(${select(HAS_LEADER)}[${window}])) == 1 unless on () ${select(HAS_LEADER)} == 1`

/**
 * The share of `range` in which the cluster served. A step without a leader is lost entirely, and any other by its share of failed requests.
 * It needs no recording rules.
 */
export function availability(select: Select, protocol: Protocol, range: string): string {
  // The last rate of a node that is gone must not linger.
  const latest = (result?: 'failed'): string =>
    `sum(irate(${select(...serviceRequests(protocol, result))}[5m]) and ignoring (protocol, result) ${select(HAS_LEADER)})`
  const lost = [
    // Looking at every sample of a week in each step would be slow.
    `max(${outage(select, '1h')} or ${outage(select, '7d:1h')})`,
    `${latest('failed')} / (${latest()} > 0)`,
    `0 * max(${select(HAS_LEADER)} == 1)`,
  ]
  return `1 - avg_over_time((${lost.join(' or ')})[${range}:${STEP_SECONDS}s])`
}

const ERROR_WINDOWS = ['5m', '30m', '1h', '6h'] as const

function recordsOf(protocol: Protocol): RecordingRule[] {
  const { prefix } = protocol
  const [all, failed] = [serviceRequests(protocol), serviceRequests(protocol, 'failed')]
  const rateOf = (series: Selected, window: string): string =>
    `sum by (namespace) (rate(${ours(...series)}[${window}]))`
  return [
    ...ERROR_WINDOWS.map((window) => ({
      record: `${prefix}_errors:ratio_rate${window}`,
      expression: `${rateOf(failed, window)} / ${rateOf(all, window)}`,
    })),
    {
      record: `${prefix}_latency_seconds:p99_5m`,
      expression: `histogram_quantile(0.99, sum by (namespace, le) (rate(${ours(...serviceLatencies(protocol))}[5m])))`,
    },
  ]
}

export const RECORDING_RULES: readonly RecordingRule[] = [
  {
    record: 'insi:http_requests:rate5m',
    expression: `sum by (namespace, pod, status) (rate(${ours('insi_http_requests_total', OF_USERS)}[5m]))`,
  },
  ...PROTOCOLS.flatMap(recordsOf),
  { record: 'insi:outage', expression: outage(ours, '6h') },
  {
    record: 'insi:raft_commit_latency_seconds:p99_5m',
    expression: `histogram_quantile(0.99, sum by (namespace, le) (rate(${ours('insi_write_phase_duration_seconds_bucket', 'phase="replicate"')}[5m])))`,
  },
  {
    record: 'insi:log_fsync_seconds:p99_5m',
    expression: `histogram_quantile(0.99, sum by (namespace, pod, le) (rate(${ours('insi_log_fsync_duration_seconds_bucket')}[5m])))`,
  },
]
