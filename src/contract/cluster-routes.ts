// The routes that root uses to inspect the cluster and change its membership, included in the table in routes.ts.
import type { ErrorCode } from './errors.ts'
import { BINARY_CONTENT_TYPE, optionalField, requiredField, route } from './route.ts'
import type { InputOf, RequestField } from './route.ts'
import { CLUSTER_STATUS, MEMBER, REPLACEMENT_REPORT, STEP_OUTCOME } from './cluster-view.ts'
import type { StepPlan } from './cluster-view.ts'
import type { ParsedInputOf } from './parsed-input.ts'
import { boolean, listOf, nullable, object, optional, string } from './shape.ts'
import { ADMIN, ROOT, VIEWER } from './tenant-routes.ts'

const NODE = requiredField('node_id', 'member', 'The name of the node.')
const INCARNATION = optionalField(
  'incarnation',
  'member',
  'The incarnation of the node. Required if the node has more than one.',
)
const PLAN = optionalField('plan', 'boolean', 'If true, only show what would happen (dry run).')

function step<const Action extends string, const Fields extends readonly RequestField[]>(
  action: Action,
  fields: Fields,
  errors: readonly ErrorCode[],
  meaning: string,
) {
  return route('write', ADMIN, {
    name: `cluster.${action}`,
    path: `/cluster/${action}`,
    unreplicated: true,
    audited: true,
    fields: [...fields, PLAN],
    output: STEP_OUTCOME,
    errors: ['NO_LEADER', 'CHANGE_PENDING', ...errors, 'OUTCOME_UNKNOWN'],
    meaning,
  })
}

export const CLUSTER = {
  status: route('node', VIEWER, {
    name: 'cluster.status',
    onCall: true,
    path: '/cluster/status',
    output: CLUSTER_STATUS,
    errors: ['NO_LEADER'],
    meaning:
      'The cluster as seen by its leader. Without a leader, `state` is `no_quorum`, the response has only what this node knows, and `leader`, `active`, `storing`, `margin` and `lag_entries` are null. `lag_entries` is also null for a member that has been down since the leader was elected. `active` means that the member responds, and `storing` that it also writes entries to its disk. If it does not, `problem` says why. `quorum.active` counts the voters that are `storing`, and `margin` is how many of them can fail before the quorum is lost. `state` is `degraded` while any voter is not `storing`, and while a cluster of several voters tolerates no failure. `disk_room` is `short` when the member is almost out of disk space, and `full` when it can no longer store anything.',
  }),
  members: route('node', VIEWER, {
    name: 'cluster.members',
    onCall: true,
    path: '/cluster/members',
    output: object({ members: listOf(MEMBER) }),
    errors: ['NO_LEADER'],
    meaning: 'Lists only the members, sorted by member ID.',
  }),
  transfer: step(
    'transfer',
    [
      optionalField(
        'target',
        'member',
        'The node that should become the leader. Default: the up-to-date voter with the lowest number.',
      ),
      optionalField(
        'automatic',
        'boolean',
        'If true, a slow `target` hands over again after ten seconds. The reconciler sets it.',
      ),
    ],
    ['MEMBER_UNKNOWN', 'MEMBER_NOT_READY', 'TRANSFER_FAILED'],
    'Transfers leadership to another voter.',
  ),
  add: step(
    'add',
    [
      NODE,
      optionalField(
        'member_id',
        'member',
        'Only for root: <node>/<incarnation>. Default: the node that listens on `raft_address`.',
      ),
      requiredField('raft_address', 'address', 'The Raft address of the node, as host:port.'),
    ],
    ['MEMBER_UNKNOWN', 'MEMBER_EXISTS', 'MEMBER_NOT_READY'],
    'Adds a node as a learner. The leader promotes it to a voter once it is up to date.',
  ),
  promote: step(
    'promote',
    [NODE, INCARNATION],
    ['MEMBER_UNKNOWN', 'MEMBER_NOT_READY', 'QUORUM_AT_RISK'],
    'Promotes a learner to a voter.',
  ),
  demote: step(
    'demote',
    [NODE, INCARNATION],
    ['MEMBER_UNKNOWN', 'MEMBER_LEADS', 'QUORUM_AT_RISK'],
    'Demotes a voter to a learner. It remains a learner until it is promoted.',
  ),
  remove: step(
    'remove',
    [
      NODE,
      INCARNATION,
      optionalField(
        'force',
        'boolean',
        'If true, also remove a responsive voter while another voter is down. A majority must still commit the change.',
      ),
    ],
    ['MEMBER_UNKNOWN', 'MEMBER_LEADS', 'QUORUM_AT_RISK'],
    'Removes a member. If the node comes back with its old data, it does not rejoin.',
  ),
  leave: route('write', ROOT, {
    name: 'cluster.leaveGate',
    path: '/cluster/leave-gate',
    unreplicated: true,
    unaudited: 'Every node that stops sends it, and the members stay the same.',
    fields: [optionalField('timeout_ms', 'duration', 'How long to wait, 0 to 600000. Default 10000.')],
    output: object({
      safe: boolean(),
      leader: nullable(string('node1')),
      reason: string('2 voters remain, and 2 are needed'),
      othersStay: optional(boolean()),
      allLeave: optional(boolean()),
    }),
    meaning:
      'Prepares this node for shutdown. Hands over leadership if necessary and responds once the cluster can keep its quorum and its cache without this node, or with `safe` set to false after the timeout. If several nodes ask at the same time, they are released one by one. A released node keeps serving, but fails `/readyz` for 30 s. `others_stay` means that the node is needed by a voter that is not stopping, and `all_leave` that every voter has asked to stop.',
  }),
  compact: route('write', ROOT, {
    name: 'cluster.compact',
    countedAs: 'cluster.backup',
    path: '/cluster/compact',
    unreplicated: true,
    audited: true,
    fields: [
      optionalField('ignore_archive', 'boolean', 'Forget the archiver until it runs again. The archive can get a gap.'),
    ],
    answer: 'an event stream with the progress',
    produces: 'text/event-stream',
    errors: ['NO_LEADER', 'READ_TIMEOUT', 'MEMBER_NOT_READY', 'DISK_FULL'],
    meaning:
      'Removes deleted and overwritten data from the files of all members, one at a time. Each message is JSON with a `state` and a `text`. `working` and `node_done` have a `node_id`, and `node_done` lists in `left` what it has not touched. The compaction has only succeeded if the last message is `done`. `failed` has an `error_type`. Closing the connection interrupts it.',
  }),
  backup: route('read', ROOT, {
    name: 'cluster.backup',
    path: '/cluster/backup',
    audited: true,
    reveals: 'data',
    answer: 'binary: a manifest, then the state; see docs/BACKUP.md',
    produces: BINARY_CONTENT_TYPE,
    errors: ['BACKUP_UNDER_WAY', 'NODE_STOPPING', 'NODE_QUARANTINED'],
    meaning:
      'Streams a backup of the whole state without downtime. The backup contains every write acknowledged before the request, or with `consistency=local` every write this node has applied. A node sends one backup at a time. If the connection breaks, or the node closes it because the client stopped reading, the backup is incomplete. Use `insic --root cluster backup`, which checks that the backup is complete.',
  }),
  log: route('node', ROOT, {
    name: 'cluster.log',
    countedAs: 'cluster.backup',
    path: '/cluster/log',
    reveals: 'changes',
    fields: [
      optionalField('after', 'revision', 'The index of the last entry that the client has.'),
      optionalField('archived_ms', 'size', 'The latest time that the archive can restore, for the metrics.'),
      optionalField('archived_index', 'revision', 'The last entry that is stored. A node that stops waits for it.'),
      optionalField('archived_cluster', 'member', 'The first characters of the ID of the cluster that is archived.'),
      optionalField('problem', 'text', 'Why the archive does not get further, or a restore would not use it.'),
      optionalField('local', 'boolean', 'Only what this node has applied, which needs no leader.'),
      optionalField(
        'wait',
        'boolean',
        'Wait up to three seconds for a new entry. With `local`, for one that changes data.',
      ),
    ],
    answer: 'binary: log entries',
    produces: BINARY_CONTENT_TYPE,
    errors: ['NO_LEADER', 'READ_TIMEOUT'],
    meaning: 'The next committed log entries, for `insic cluster archive`.',
  }),
  logBase: route('node', ROOT, {
    name: 'cluster.logBase',
    countedAs: 'cluster.backup',
    path: '/cluster/log/base',
    reveals: 'data',
    answer: 'binary: a manifest, then the state',
    produces: BINARY_CONTENT_TYPE,
    errors: ['BACKUP_UNDER_WAY', 'NO_LEADER', 'READ_TIMEOUT'],
    meaning: 'Streams the state to which later log entries can be applied, for `insic cluster archive`.',
  }),
  logFile: route('node', ROOT, {
    name: 'cluster.logFile',
    countedAs: 'cluster.backup',
    path: '/cluster/log/file',
    reveals: 'changes',
    fields: [
      requiredField('content_id', 'member', 'The ID of the content, as 32 hexadecimal digits.'),
      requiredField('size_bytes', 'size', 'Its size.'),
    ],
    answer: 'binary: the content, or fewer bytes if it no longer exists',
    produces: BINARY_CONTENT_TYPE,
    meaning: 'Streams the file that a log entry refers to, for `insic cluster archive`.',
  }),
  checkLocation: route('write', ROOT, {
    name: 'cluster.checkLocation',
    countedAs: 'cluster.backup',
    path: '/cluster/check-location',
    unreplicated: true,
    unaudited: 'It only affects a node that has no cluster yet.',
    fields: [
      optionalField('empty', 'boolean', 'The location has no data.'),
      optionalField('problem', 'text', 'Otherwise, why no empty cluster may be created.'),
    ],
    output: object({ hasCluster: boolean() }),
    meaning: 'Tells a node without a cluster what its backup location has, for `insic cluster check-location`.',
  }),
  witnessReport: route('write', ROOT, {
    name: 'cluster.testify',
    countedAs: 'cluster.backup',
    path: '/cluster/testify',
    unreplicated: true,
    unaudited: 'It only affects a node that has no cluster yet.',
    fields: [
      requiredField('filled_tenants', 'names', 'The tenants whose API keys an earlier cluster has given out.'),
      requiredField('revoked_tenants', 'names', 'The tenants that must not be served after a restore.'),
      optionalField('deleted_tenants', 'names', 'Those among them that are deleted.'),
      optionalField('tenant_ids', 'names', '`NAME=ID` for tenants that may have had another name.'),
      optionalField('tenant_keys', 'names', '`NAME=OWNER=KEY` for the API keys that applications have now.'),
      optionalField('released_cluster', 'member', 'The cluster whose ID was removed from the identity marker.'),
    ],
    output: object({ hasCluster: boolean() }),
    meaning: 'Tells a node without a cluster what `backup.witness` knows about earlier clusters.',
  }),
  makeWay: route('write', ROOT, {
    name: 'cluster.makeWay',
    countedAs: 'cluster.backup',
    path: '/cluster/make-way',
    unreplicated: true,
    unaudited: 'It only affects a node that has no cluster yet.',
    fields: [requiredField('duration_ms', 'duration', 'For how long. 0 ends it.')],
    output: object({ hasCluster: boolean() }),
    meaning: 'Lets a node without a cluster pass `/readyz?rollout`, so that Kubernetes replaces the next pod.',
  }),
  replace: route('write', ROOT, {
    name: 'cluster.replace',
    countedAs: 'cluster.backup',
    path: '/cluster/replace',
    unreplicated: true,
    unaudited: 'The new cluster records its restore.',
    fields: [
      requiredField('step', 'replacementStep', '`report`, `check`, `retire`, `restore`, `finish` or `resume`.'),
      requiredField('cluster_id', 'member', 'The cluster in the identity marker.'),
      optionalField('value', 'text', 'The value of `backup.replaceCluster`.'),
      optionalField('held_through', 'revision', 'The last entry that any node has applied.'),
      optionalField('storing_node', 'member', 'The node that stores what the backup location lacks.'),
    ],
    output: REPLACEMENT_REPORT,
    meaning: 'Used by the reconciler to carry out `backup.replaceCluster` on one node.',
  }),
  join: route('node', ADMIN, {
    name: 'join',
    path: '/join',
    audited: true,
    fields: [
      requiredField('followerId', 'member', 'The name of the node.'),
      requiredField('followerAddr', 'address', 'The Raft address of the node, as host:port.'),
    ],
    errors: ['NO_LEADER', 'JOIN_FAILED'],
    meaning: 'Adds a node to the cluster if necessary and responds once it is a voter. Can be repeated safely.',
  }),
} as const

export type ReplacementOrder = InputOf<typeof CLUSTER.replace>

type StepName = StepPlan['action']
/** A membership change that an operator asks for, or a transfer of the leadership. */
export type MembershipStep = {
  readonly [Name in StepName]: { readonly type: Name } & Omit<
    ParsedInputOf<(typeof CLUSTER)[Name]>,
    'plan' | 'automatic'
  >
}[StepName] & { readonly automatic?: boolean | null }
