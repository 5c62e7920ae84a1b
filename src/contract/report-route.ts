// The route with which a tenant looks after itself: how much of its quotas is left, and why its requests are refused or slow.
// Included in routes.ts.
import { SLOW_GROUP } from './insight-routes.ts'
import { LATENCY_PERIOD_MS, RATE_PERIOD_MS, REPORTED_SLOW_GROUPS_MAX } from './limits.ts'
import { optionalField, route } from './route.ts'
import { choice, count, integer, listOf, nullable, object, optional, quantity, string, time } from './shape.ts'
import type { ValueOf } from './shape.ts'
import { TENANT_ROUTE, USAGE_AND_LIMITS_MEMBERS } from './tenant-routes.ts'

/** The refusals with one cause. It has no name of a key or a topic. */
const REFUSAL = object({
  /** The label in `insi_refusals_total`. `protocol` is for requests that do not arrive properly, which is normal on a public port. */
  reason: choice(
    'disk',
    'memory',
    'events',
    'subscribers',
    'keys',
    'size',
    'time',
    'flush',
    'permission',
    'rate',
    'protocol',
    'capacity',
  ),
  cause: string('Disk quota'),
  /** The size of the limit at the last refusal. Null if no limit is the cause. */
  limit: nullable(string('1 GiB')),
  count: count(3),
  lastAt: time,
  /** The name of a route or a Redis command, or `connection` or `stream` if one was closed. */
  lastRequest: string('SET'),
  hint: string('Delete values, or ask for a higher limit.'),
})
export type Refusal = ValueOf<typeof REFUSAL>

/** How long a request took, and who caused that. */
const QUANTILE = object({
  durationMs: quantity,
  /** For the tenant's scripts, large commands, queued requests and rate limits. */
  ownMs: quantity,
  /** For disks, the network, the leader and the load of others. */
  clusterMs: quantity,
})
/** The quantiles are null if there were no requests. */
const LATENCY = object({ requests: count(1200), p50: nullable(QUANTILE), p99: nullable(QUANTILE) })
export type Latency = ValueOf<typeof LATENCY>

/** The sums of all nodes that have answered. */
const REPORT = object({
  /** What counts toward each rate limit. */
  rates: object({
    dataRequestsPerSecond: quantity,
    eventRequestsPerSecond: quantity,
    /** Null unless the API key in the request has its own limit. */
    key: nullable(object({ requestsPerSecond: quantity, limit: integer(10) })),
  }),
  latency: LATENCY,
  /** The likely cause first. */
  slow: listOf(SLOW_GROUP),
  /** The latest first. */
  refusals: listOf(REFUSAL),
  /** The refusals are counted from this time. */
  since: time,
  /** These only have the refusals from a later time, for example because they have restarted. */
  partialNodes: listOf(object({ node: string('node1'), since: time })),
  /** These did not answer in time, or their release is too old. */
  silentNodes: listOf(string('node2')),
})
export type TenantReport = ValueOf<typeof REPORT>

/** Its handler also calls requireTeam(). No quota or rate limit of the tenant applies to it. */
export const OWN_LIMITS = route('read', TENANT_ROUTE, {
  name: 'limits',
  needs: [],
  path: '/limits',
  fields: [optionalField('report', 'boolean', 'If true, also ask all nodes for `report`.')],
  output: object({ ...USAGE_AND_LIMITS_MEMBERS, report: optional(REPORT) }),
  errors: ['PERMISSION_DENIED'],
  meaning:
    "Returns the usage and limits of the caller's tenant. If a limit is absent, there is no limit. " +
    `\`report\` has the requests per second in the last ${RATE_PERIOD_MS / 1000} to ${RATE_PERIOD_MS / 500} seconds, and the refusals of about the last hour, from \`since\`. ` +
    `Its \`latency\` covers the last ${LATENCY_PERIOD_MS / 60_000} to ${LATENCY_PERIOD_MS / 30_000} minutes, and [says who has caused it](ON-CALL.md#is-it-me-or-the-cluster). ` +
    `\`slow\` has the first ${REPORTED_SLOW_GROUPS_MAX} \`groups\` of \`activity/slow\`, without what the caller may not read. ` +
    'It lacks `silent_nodes`, and the earlier refusals of `partial_nodes`. ' +
    'Every API key and ServiceAccount can call this, even at a quota or a rate limit. Signed tokens are refused.',
})
