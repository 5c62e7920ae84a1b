// Alerts about the service level: failed and slow requests, and tenants near their limits.
import { CURES } from '../../src/services/monitoring/health.ts'
import { HTTP, PROTOCOLS, REDIS, STEP_SECONDS, serviceRequests } from './records.ts'
import type { Protocol } from './records.ts'
import { UNLESS_SCALED_TO_ZERO, growing, lasting, onNodes, onPod, ours, recorded, wantedNodes } from './rule.ts'
import type { AlertRule, InputSeries } from './rule.ts'

/**
 * Error ratios at which the alerts fire. The error budget is 0.1% of the requests in a month. FAST_BURN uses it up 14.4 times too
 * fast, SLOW_BURN 6 times.
 */
export const FAST_BURN = 0.0144
const SLOW_BURN = 0.006

export const LATENCY_SECONDS_MAX = 0.5

/** True if the condition is true for any protocol. */
const inAny = (condition: (protocol: Protocol) => string): string => PROTOCOLS.map(condition).join(' or ')

const burning = (long: string, short: string, ratio: number, failuresMin: number): string =>
  inAny(
    (protocol) =>
      `max(${recorded(`${protocol.prefix}_errors:ratio_rate${long}`)}) > ${ratio}` +
      ` and max(${recorded(`${protocol.prefix}_errors:ratio_rate${short}`)}) > ${ratio}` +
      ` and sum(increase(${ours(...serviceRequests(protocol, 'failed'))}[${long}])) > ${failuresMin}`,
  )

const outageShare = (minutes: number): string =>
  `max(count_over_time(${recorded('insi:outage')}[${minutes}m:${STEP_SECONDS}s])) / ${(minutes * 60) / STEP_SECONDS}`

/** Only the warning counts the time of outages, because another alert has already paged for it. */
const BURNING_SLOWLY = `${burning('6h', '30m', SLOW_BURN, 30)} or ${outageShare(360)} > ${SLOW_BURN} and ${outageShare(30)} > ${SLOW_BURN}`

/** Request counters of one node, with the samples for successful and for failed requests. */
const requests = (good: string, bad: string, protocol = HTTP): InputSeries[] =>
  (['ok', 'failed'] as const).map((result) => {
    const [series, labels] = serviceRequests(protocol, result)
    return onPod(series, 'RELEASE-0', result === 'ok' ? good : bad, labels)
  })
const commands = (good: string, bad: string): InputSeries[] => requests(good, bad, REDIS)

/** A histogram in which every observation is greater than `above`, and at most the next bound. */
const histogram = (series: string, bounds: readonly number[], above: number, labels: string): InputSeries[] =>
  [...bounds.map(String), '+Inf'].map((bound) =>
    onPod(
      `${series}_bucket`,
      'RELEASE-0',
      growing(bound === '+Inf' || Number(bound) > above ? 600 : 0, 40),
      `${labels},le="${bound}"`,
    ),
  )
const requestTimes = (above: number, protocol = 'http'): InputSeries[] =>
  histogram('insi_service_latency_seconds', [0.01, 0.1, 0.5, 2.5], above, `protocol="${protocol}"`)
const replicateTimes = (above: number): InputSeries[] =>
  histogram('insi_write_phase_duration_seconds', [0.01, 0.1, 0.25, 1], above, 'phase="replicate"')

/** The alert must wait longer than `window`, so that a short burst does not fire it. */
const refused = (reasons: string, window: string, perSecondMax = 0): string =>
  `sum by (tenant, reason) (rate(${ours('insi_refusals_total', `reason=~"${reasons}"`)}[${window}])) > ${perSecondMax}`
const refusals = (reason: string, values: string): InputSeries[] =>
  onNodes('insi_refusals_total', [values], `tenant="shop",reason="${reason}"`)

export const REQUEST_ALERTS: readonly AlertRule[] = [
  {
    name: 'InsiErrorBudgetFast',
    severity: 'critical',
    for: '2m',
    expression: burning('1h', '5m', FAST_BURN, 10),
    summary:
      '{{ $value | humanizePercentage }} of the requests in the last hour failed, and requests are still failing.',
    advice: 'At this rate, the monthly error budget will be used up in two days. Check which other alerts are firing.',
    companions: ['InsiErrorBudgetSlow', 'InsiNoLeader', 'InsiDiskStalled', 'InsiOverloaded'],
    cases: [
      {
        when: '5% of requests fail',
        series: requests(growing(950, 40), growing(50, 40)),
        pendingAtMinute: 2,
        atMinute: 20,
        fires: [{ labels: {}, summary: '5% of the requests in the last hour failed, and requests are still failing.' }],
      },
      {
        when: '5% of a few Redis commands fail, and many HTTP requests succeed',
        series: [...commands(growing(95, 40), growing(5, 40)), ...requests(growing(100_000, 40), growing(0, 40))],
        atMinute: 20,
        fires: [{ labels: {}, summary: '5% of the requests in the last hour failed, and requests are still failing.' }],
      },
      {
        when: 'many requests failed within the hour, but none fail now',
        series: requests(growing(1000, 60), `0+100x20 ${lasting(2000, 40)}`),
        atMinute: 35,
        fires: [],
      },
      {
        when: 'the only request failed',
        series: requests(growing(0, 40), '0 0 0 1x36'),
        atMinute: 8,
        fires: [],
      },
      {
        when: 'all failures were before a restart, which reset the counters',
        series: requests('50000x5 0+1000x40', '9000x5 0x40'),
        atMinute: 20,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiErrorBudgetSlow',
    severity: 'warning',
    for: '15m',
    expression: `${BURNING_SLOWLY} ${UNLESS_SCALED_TO_ZERO}`,
    expressionOnMachines: BURNING_SLOWLY,
    summary:
      'Failed requests, or time in which Prometheus saw no leader, make up {{ $value | humanizePercentage }} of the last six hours.',
    advice:
      'At this rate, the monthly error budget will be used up in five days. The logs contain the error of each request.',
    companions: ['InsiErrorBudgetFast', 'InsiNoLeader', 'InsiOverloaded'],
    cases: [
      {
        when: '1% of requests fail for hours',
        series: requests(growing(990, 200), growing(10, 200)),
        pendingAtMinute: 12,
        atMinute: 120,
        fires: [
          {
            labels: {},
            summary: 'Failed requests, or time in which Prometheus saw no leader, make up 1% of the last six hours.',
          },
        ],
      },
      {
        when: '1% of Redis commands fail',
        series: commands(growing(990, 40), growing(10, 40)),
        atMinute: 30,
        fires: [
          {
            labels: {},
            summary: 'Failed requests, or time in which Prometheus saw no leader, make up 1% of the last six hours.',
          },
        ],
      },
      {
        when: 'there was a ten-minute outage an hour ago',
        series: requests(growing(1000, 200), `${lasting(0, 30)} 0+300x10 ${lasting(3000, 160)}`),
        atMinute: 120,
        fires: [],
      },
      {
        when: 'all nodes were gone for 18 minutes, so that no request was counted',
        series: onNodes('insi_raft_has_leader', [`1 1 stale ${lasting('_', 17)} 1x20`]),
        atMinute: 30,
        fires: [
          {
            labels: {},
            summary: 'Failed requests, or time in which Prometheus saw no leader, make up 5% of the last six hours.',
          },
        ],
      },
      {
        when: 'a new cluster waited ten minutes for its first leader',
        series: onNodes('insi_raft_has_leader', ['0x10 1x30']),
        atMinute: 30,
        fires: [],
      },
      {
        when: 'the cluster was scaled to zero, and only the nodes have the label `cluster`',
        needsKubernetes: true,
        series: [...onNodes('insi_raft_has_leader', ['1 1 stale'], 'cluster="a"'), wantedNodes('3 3 0x40')],
        atMinute: 30,
        fires: [],
      },
      {
        when: 'the cluster was scaled to zero',
        needsKubernetes: true,
        series: [...onNodes('insi_raft_has_leader', ['1 1 stale']), wantedNodes('3 3 0x40', 'a')],
        atMinute: 30,
        fires: [],
      },
      {
        when: '0.1% of requests fail',
        series: requests(growing(999, 200), growing(1, 200)),
        atMinute: 120,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiLatencyHigh',
    severity: 'warning',
    for: '10m',
    expression: inAny(({ prefix }) => `max(${recorded(`${prefix}_latency_seconds:p99_5m`)}) > ${LATENCY_SECONDS_MAX}`),
    summary: 'The slowest 1% of requests take more than {{ $value | humanizeDuration }}.',
    advice: 'Run `insic --explain get KEY` to see how long each part of a request takes.',
    companions: ['InsiFsyncSlow', 'InsiReplicationSlow', 'InsiEventLoopSlow', 'InsiApplyLag'],
    cases: [
      {
        when: 'requests take one to two seconds',
        series: requestTimes(0.5),
        pendingAtMinute: 8,
        atMinute: 20,
        fires: [{ labels: {}, summary: 'The slowest 1% of requests take more than 2.48s.' }],
      },
      {
        when: 'Redis commands take one to two seconds',
        series: requestTimes(0.5, 'redis'),
        atMinute: 20,
        fires: [{ labels: {}, summary: 'The slowest 1% of requests take more than 2.48s.' }],
      },
      { when: 'requests take a few milliseconds', series: requestTimes(0.01), atMinute: 20, fires: [] },
      {
        when: 'there are no requests',
        series: requestTimes(0.5).map(({ series }) => ({ series, values: lasting(7, 40) })),
        atMinute: 20,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiReplicationSlow',
    severity: 'warning',
    for: '10m',
    expression: `max(${recorded('insi:raft_commit_latency_seconds:p99_5m')}) > 0.25`,
    summary: 'The slowest 1% of writes wait more than {{ $value | humanizeDuration }} for a majority.',
    advice:
      'The network between the nodes is slow, or the disks of the followers are. Compare the fsync latency of the nodes.',
    companions: ['InsiFsyncSlow', 'InsiLatencyHigh', 'InsiDiskStalled', 'InsiFollowerLag'],
    cases: [
      {
        when: 'replication to a majority takes half a second',
        series: replicateTimes(0.25),
        pendingAtMinute: 8,
        atMinute: 20,
        fires: [{ labels: {}, summary: 'The slowest 1% of writes wait more than 992.5ms for a majority.' }],
      },
      {
        when: 'replication to a majority takes a few milliseconds',
        series: replicateTimes(0.01),
        atMinute: 20,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiRateLimited',
    severity: 'warning',
    for: '10m',
    expression:
      `label_replace(sum by (tenant) (rate(${ours('insi_refusals_total', 'reason="rate",tenant!="(unknown)"')}[5m])) > 10, "limiter", "key", "", "")` +
      ` or on (limiter) sum by (limiter) (rate(${ours('insi_rate_limited_total')}[5m])) > 10`,
    summary: '{{ $value | humanize }} requests per second are rejected with 429 by limiter {{ $labels.limiter }}.',
    advice:
      'A client is sending more requests than it is allowed to, and ignores the Retry-After header. `insic --root top` shows the tenants with the most requests.',
    companions: ['InsiOverloaded'],
    cases: [
      {
        when: 'a tenant keeps sending 50 requests per second too many',
        series: [
          ...onNodes('insi_rate_limited_total', [growing(1500, 30), growing(1500, 30)], 'limiter="key",class="data"'),
          ...onNodes('insi_rate_limited_total', [lasting(0, 30)], 'limiter="address",class="values"'),
        ],
        pendingAtMinute: 8,
        atMinute: 20,
        fires: [
          {
            labels: { limiter: 'key' },
            summary: '50 requests per second are rejected with 429 by limiter key.',
          },
        ],
      },
      {
        when: 'a single tenant sends enough of them to be named',
        series: [
          ...refusals('rate', growing(3000, 30)),
          ...onNodes('insi_rate_limited_total', [growing(3000, 30)], 'limiter="key",class="data"'),
        ],
        atMinute: 20,
        fires: [
          {
            labels: { limiter: 'key', tenant: 'shop' },
            summary: '50 requests per second are rejected with 429 by limiter key.',
          },
        ],
      },
      {
        when: 'a batch job exceeded its limit for five minutes',
        series: onNodes('insi_rate_limited_total', [`0+3000x5 ${lasting(15_000, 30)}`], 'limiter="key",class="data"'),
        atMinute: 12,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiQuotaReached',
    severity: 'critical',
    for: '3m',
    expression: refused('disk|memory|events|subscribers|keys', '2m'),
    summary:
      'Requests of {{ $labels.tenant }} are refused, because they would exceed its quota ({{ $labels.reason }}).',
    advice: CURES.InsiQuotaReached,
    companions: ['InsiQuotaNear'],
    cases: [
      {
        when: 'a queue keeps running into its quota',
        series: refusals('disk', growing(5, 20, 800)),
        pendingAtMinute: 2,
        atMinute: 5,
        fires: [
          {
            labels: { tenant: 'shop', reason: 'disk' },
            summary: 'Requests of shop are refused, because they would exceed its quota (disk).',
          },
        ],
      },
      {
        when: 'a tenant was at its quota for a moment',
        series: refusals('disk', `1 ${lasting(90, 14)}`),
        atMinute: 4,
        fires: [],
      },
      { when: 'a key lacks a permission', series: refusals('permission', growing(5, 20)), atMinute: 10, fires: [] },
    ],
  },
  {
    name: 'InsiTenantRefused',
    severity: 'warning',
    for: '6m',
    // A subscriber that falls behind now and then is normal, and full disks have their own alert.
    expression: `${refused('size|time|flush', '5m')} or ${refused('capacity', '5m', 0.1)} unless on () max_over_time(${ours('insi_disk_writes_rejected')}[5m]) == 1`,
    summary: 'Requests of {{ $labels.tenant }} keep being refused ({{ $labels.reason }}).',
    advice: CURES.InsiTenantRefused,
    cases: [
      {
        when: 'a script is too large each time',
        series: refusals('size', growing(1, 20, 1)),
        pendingAtMinute: 4,
        atMinute: 8,
        fires: [{ labels: { tenant: 'shop', reason: 'size' }, summary: 'Requests of shop keep being refused (size).' }],
      },
      {
        when: 'a tenant keeps overfilling its line',
        series: [...refusals('capacity', growing(60, 20)), ...onNodes('insi_disk_writes_rejected', ['0x20'])],
        atMinute: 8,
        fires: [
          {
            labels: { tenant: 'shop', reason: 'capacity' },
            summary: 'Requests of shop keep being refused (capacity).',
          },
        ],
      },
      {
        when: 'someone tried to flush twice',
        series: refusals('flush', `1 ${lasting(2, 14)}`),
        atMinute: 7,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiQuotaNear',
    severity: 'warning',
    for: '15m',
    expression:
      `max by (tenant, resource) (${ours('insi_near_quota_usage_ratio', 'resource!="memory"')}` +
      ` or (${ours('insi_near_quota_usage_ratio')} unless on (pod) ${ours('insi_cache_evicts')} == 1)) >= 0.9`,
    summary: '{{ $labels.tenant }} uses {{ $value | humanizePercentage }} of its limit for {{ $labels.resource }}.',
    advice: 'At 100%, its writes are rejected. Other tenants are not affected.',
    cases: [
      {
        when: 'a tenant stays above 90% of its disk limit',
        series: [
          ...onNodes('insi_near_quota_usage_ratio', ['0.95x40', '0.95x40', '0.95x40'], 'tenant="shop",resource="disk"'),
          ...onNodes('insi_near_quota_usage_ratio', ['0.2x40', '0.2x40', '0.2x40'], 'tenant="shop",resource="memory"'),
        ],
        pendingAtMinute: 10,
        atMinute: 20,
        fires: [{ labels: { tenant: 'shop', resource: 'disk' }, summary: 'shop uses 95% of its limit for disk.' }],
      },
      {
        when: 'a tenant has filled a cache that evicts',
        series: [
          ...onNodes('insi_near_quota_usage_ratio', ['0.99x40'], 'tenant="shop",resource="memory"'),
          ...onNodes('insi_cache_evicts', ['1x40']),
        ],
        atMinute: 20,
        fires: [],
      },
      {
        when: 'a tenant has filled a cache that rejects writes',
        series: [
          ...onNodes('insi_near_quota_usage_ratio', ['0.99x40'], 'tenant="shop",resource="memory"'),
          ...onNodes('insi_cache_evicts', ['0x40']),
        ],
        atMinute: 20,
        fires: [{ labels: { tenant: 'shop', resource: 'memory' }, summary: 'shop uses 99% of its limit for memory.' }],
      },
      {
        when: 'a tenant was near its event limit for ten minutes',
        series: onNodes(
          'insi_near_quota_usage_ratio',
          [`${lasting(0.95, 10)} ${lasting(0.5, 30)}`],
          'tenant="shop",resource="events"',
        ),
        atMinute: 20,
        fires: [],
      },
    ],
  },
]
