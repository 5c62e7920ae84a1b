// The routes for a single node: its log level, the console, probes and metrics. Included in routes.ts.
import { LOG_LEVELS } from '../base/log.ts'
import { CLUSTER_STATUS } from './cluster-view.ts'
import { OPERATION_RATES } from './insight-routes.ts'
import { API_PREFIX, requiredField, route } from './route.ts'
import type { Route } from './route.ts'
import {
  boolean,
  absentOrNull,
  anything,
  count,
  listOf,
  mapOf,
  named,
  nullable,
  object,
  optional,
  choice,
  quantity,
  string,
  time,
} from './shape.ts'
import type { ValueOf } from './shape.ts'
import { ROOT, VIEWER } from './tenant-routes.ts'

const OPS = { listener: 'ops', auth: 'none', keyLimiter: 'none', addressLimiter: 'none' } as const

const LOG_LEVEL = object({ nodeId: string('node0'), level: choice(...LOG_LEVELS) })

export const LOGGING = {
  get: route('node', VIEWER, {
    name: 'admin.log.get',
    path: '/admin/log/get',
    output: LOG_LEVEL,
    meaning: "Returns this node's log level.",
  }),
  set: route('node', ROOT, {
    name: 'admin.log.set',
    path: '/admin/log/set',
    unaudited: 'It lasts only until the node restarts, and the node logs it.',
    methods: ['POST'],
    fields: [requiredField('level', 'level', '`debug`, `info`, `warn` or `error`.')],
    output: LOG_LEVEL,
    meaning: "Changes this node's log level until the node restarts.",
  }),
} as const

const PROBLEM = {
  /** The name of the health check. */
  check: string('disk'),
  text: string('the disk has not responded for 7 s'),
  /** When it was noticed. Null if that is not known. */
  since: nullable(time),
  /** The name of a page in docs/runbooks. Empty if `cure` says it all. */
  runbook: string('InsiDiskStalled'),
  cure: string('Check the volume'),
} as const
/** Whose requests were refused in the last five minutes. */
const REFUSED = optional(listOf(object({ entity: string('myapp'), reason: string('disk') })))
/** What a restore would get if the cluster were lost now. */
export const PROTECTION = object({
  /** The latest time that can be restored. Null if none is known. */
  restorableUntil: nullable(time),
  /** Why a restore would not get further, and what to do. Null if the cluster is protected. */
  problem: nullable(string('the archiver cannot store the log')),
  /** Something to correct that does not affect the protection. */
  warning: nullable(string('backup.restore is a time that was not used')),
  /** Whether the newest backup and the end of the archived log are encrypted. Null if the nodes cannot read them, and absent until one has. */
  encrypted: optional(nullable(boolean())),
})
export type Protection = ValueOf<typeof PROTECTION>
/** The problems that a node has detected in itself. */
export const NODE_PROBLEMS = object({
  nodeId: string('node0'),
  problems: listOf(object(PROBLEM)),
  refused: REFUSED,
  protection: optional(PROTECTION),
})
export type NodeProblems = ValueOf<typeof NODE_PROBLEMS>

const USED = {
  diskBytes: named('bytes_on_disk', count()),
  memoryBytes: named('bytes_in_memory', count()),
  events: count(),
  subscribers: count(),
} as const
export const OVERVIEW = route('node', VIEWER, {
  name: 'admin.overview',
  onCall: true,
  path: '/admin/overview',
  output: object({
    nodeId: string('node0'),
    version: string('1.0.0'),
    cluster: nullable(CLUSTER_STATUS),
    problems: listOf(object({ nodeId: string('node0'), ...PROBLEM })),
    refused: REFUSED,
    /** The latest time that the archive can restore. Absent until the archiver has reported one to this node. */
    archivedUntil: optional(time),
    /** Absent if the nodes know of no backup location and no archiver. */
    protection: optional(PROTECTION),
    /** Absent if the view is `limited`. */
    hasBackupLocation: optional(boolean()),
    operations: OPERATION_RATES,
    entities: object({
      active: count(),
      deleting: count(),
      ...USED,
      /** The number of nodes whose work is missing from `work_share`, if any. */
      unreportedNodes: optional(count(1)),
      top: listOf(
        object({
          keyUuid: string('<uuid>'),
          name: string('myapp'),
          requestsPerSecond: quantity,
          /** A small HTTP request counts as 1. */
          workPerSecond: quantity,
          /** Its part of the recent work of all tenants, from 0 to 1. */
          workShare: quantity,
          /** Requests that wait in its queues. */
          waiting: count(),
          ...USED,
          quotaUsage: mapOf(nullable(quantity)),
        }),
      ),
    }),
    history: listOf(object({ time, type: string('leader'), term: count(2), text: string('node0 leads') })),
  }),
  meaning:
    'Everything about the cluster that the console shows: `cluster` (the same as `cluster/status`, null without a leader), `problems` of the nodes, each with its runbook and what to do first, the tenants whose requests were `refused` in the last five minutes, the end of the archived log, up to when the cluster could be restored and why not further (`protection`), `operations` per second, total ' +
    'usage, the tenants with the largest `work_share` and then those that use the most bytes, and the leadership and membership changes since this node started.',
})
export type Overview = ValueOf<typeof OVERVIEW.output>

const LATENCY = object({ requests: count(120), errors: count(), p50Ms: quantity, p99Ms: quantity })
/** What a node has served within LOAD_STEP_MS. */
const LOAD = object({
  time,
  reads: absentOrNull(LATENCY),
  writes: absentOrNull(LATENCY),
  other: absentOrNull(LATENCY),
  refused: optional(count()),
})
export type Load = ValueOf<typeof LOAD>
const SLOW_REQUEST = object({
  /** When it arrived. */
  time,
  route: string('value.set'),
  entity: nullable(string('myapp')),
  status: count(200),
  /** The first word of the error of a Redis command. */
  error: optional(string('OOM')),
  /** The first key or the prefix, with `key_encoding` if it is not text, and the SHA-1 hash of a script. */
  key: optional(string('user:7')),
  keyEncoding: optional(choice('base64')),
  script: optional(string('<sha1>')),
  requestId: string('8f14e45f-1'),
  durationMs: quantity,
  /** The duration of a Redis command without the time spent waiting. Brief commands are not timed. */
  runningMs: optional(quantity),
  phasesMs: mapOf(quantity),
})
export type SlowRequest = ValueOf<typeof SLOW_REQUEST>

/** A script takes no longer than the requests that wait for it, but must come first. A long wait for a disk still beats a brief script. */
const RUNNING_WEIGHT = 10
export const slownessOf = ({ durationMs, runningMs = 0 }: Pick<SlowRequest, 'durationMs' | 'runningMs'>): number =>
  RUNNING_WEIGHT * runningMs + (durationMs - runningMs)

export const NODE_REQUESTS = object({
  nodeId: string('node0'),
  version: string('1.0.0'),
  cpuCores: absentOrNull(quantity),
  diskFreeBytes: absentOrNull(count()),
  load: listOf(LOAD),
  slowest: listOf(SLOW_REQUEST),
})
export type NodeRequests = ValueOf<typeof NODE_REQUESTS>
export const REQUESTS = route('node', VIEWER, {
  name: 'admin.requests',
  path: '/admin/requests',
  output: object({ nodes: listOf(NODE_REQUESTS), silentNodes: optional(listOf(string('node2'))) }),
  meaning:
    'What each node has served within the last hour, or since it started. `load` has an item for every 10 s, with the number of requests, ' +
    'how many failed with a 5xx, and how long the median and the slowest 1% took. It covers the routes of the public listener except ' +
    'streams. `other` covers routes that neither read nor write data, and the content of files. `slowest` has up to 50 reads and writes that took ' +
    'at least 100 ms, with their first `key` (only for root) and their `script`. `running_ms` is the part in which a Redis command has not waited, and counts ' +
    `${RUNNING_WEIGHT} times for the order. ` +
    'For writes, it also has how long each part took (see [Find out why a request is slow](API-REFERENCE.md#find-out-why-a-request-is-slow)). ' +
    '`refused` counts what a quota, a limit or a missing permission has refused. The `route` of a Redis command is its name. ' +
    '`cpu_cores` is how many processor cores the node has used since it was last asked. `silent_nodes` did not answer, and are left out.',
})

const SESSION = '/console/session'
export const CONSOLE_PAGE = {
  ...route('node', OPS, {
    name: 'console.page',
    path: '/',
    methods: ['GET'],
    answer: 'an HTML page',
    meaning: 'The web console. Asks for an API key, and shows what that key may see.',
  }),
  listener: 'private',
} as const
export const CONSOLE = {
  signIn: route(
    'node',
    { ...VIEWER, auth: 'any' },
    {
      name: 'console.signIn',
      onCall: true,
      needs: [],
      path: SESSION,
      methods: ['POST'],
      status: 204,
      errors: ['NO_LEADER'],
      meaning: "Stores the request's API key in an encrypted cookie that scripts cannot read.",
    },
  ),
  signOut: {
    ...route('node', OPS, {
      name: 'console.signOut',
      path: API_PREFIX + SESSION,
      methods: ['DELETE'],
      status: 204,
      errors: ['NO_LEADER', 'OUTCOME_UNKNOWN'],
      meaning: 'Deletes that cookie. If the request is from the console, this also ends the session on every node.',
    }),
    listener: 'private',
  },
} as const
/** They are also on the public listener if `console` is `public`. */
export const CONSOLE_ROUTES: readonly Route[] = [CONSOLE_PAGE, ...Object.values(CONSOLE)]

function probe(name: string, answer: string, meaning: string, parameters: readonly string[] = []): Route {
  return route('node', OPS, { name: `ops.${name}`, path: `/${name}`, methods: ['GET'], answer, meaning, parameters })
}

export const VERSION = route('node', OPS, {
  name: 'ops.version',
  path: '/version',
  methods: ['GET'],
  output: object({ name: choice('insi'), version: string('1.0.0'), node: string('v26.0.0') }),
  meaning: 'Version of the server and its runtime.',
})

const OPS_ROUTES: readonly Route[] = [
  probe(
    'livez',
    'ok',
    '200 if the process responds and its disk has responded within the last 30 s, otherwise 503. Does not depend on other nodes.',
  ),
  probe(
    'readyz',
    'ok, or one line per check with ?verbose',
    '200 if the node knows the leader, is up to date and is not about to stop, otherwise 503. Stays 200 for a few seconds during an election. With `?rollout`, also 200 between the leave gate and the stop signal, and while a node without a cluster makes way for the next pod.',
    ['verbose', 'rollout'],
  ),
  probe(
    'startupz',
    'ok',
    '200 once the node has been ready for the first time, or has found that the cache does not fit into its memory. 503 before that.',
  ),
  probe('metrics', 'Prometheus text format', 'All node metrics except those for individual tenants.'),
  {
    ...probe(
      'metricsEntities',
      'Prometheus text format',
      'Metrics of the tenants with the highest usage, plus a total for all others. 404 unless `metrics.entities` is set.',
    ),
    path: '/metrics/entities',
  },
  VERSION,
]

const DESCRIPTION = {
  path: '/openapi.json',
  methods: ['GET'],
  output: mapOf(anything),
} as const
const OPENAPI_ROUTES: readonly Route[] = [
  route(
    'node',
    { ...OPS, listener: 'public', addressLimiter: 'system' },
    {
      ...DESCRIPTION,
      name: 'openapi.public',
      meaning: 'This reference as an OpenAPI 3.1 document. Covers the routes of the public listener.',
    },
  ),
  route('node', OPS, {
    ...DESCRIPTION,
    name: 'openapi.all',
    meaning: 'This reference as an OpenAPI 3.1 document. Covers the routes of all listeners.',
  }),
]

const WELCOME = route(
  'node',
  { ...OPS, listener: 'public', addressLimiter: 'system' },
  {
    name: 'welcome',
    path: '/',
    methods: ['GET'],
    answer: 'plain text',
    meaning: 'Says what this server is, and what to try next.',
  },
)

export const NODE_ROUTES: readonly Route[] = [
  ...Object.values(LOGGING),
  OVERVIEW,
  REQUESTS,
  // On a listener with the console, its page comes later and takes this path.
  WELCOME,
  ...CONSOLE_ROUTES,
  ...OPS_ROUTES,
  ...OPENAPI_ROUTES,
]
