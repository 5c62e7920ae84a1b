// The cluster as operators see it, and the effect of membership changes. Shared by the nodes, the client and the CLI.
import { boolean, choice, count, integer, listOf, named, nullable, object, optional, string, time } from './shape.ts'
import type { ValueOf } from './shape.ts'

/** The `problem` of a member that is away for no known reason. Every release sends it, so it cannot be reworded. */
export const AWAY = 'does not respond'

/** The problem that a node has for a while after a healthy start. */
export const COPYING_CACHE = 'the cache is still being copied to this node'

/** What can make one node much slower than the others. */
export const SLOW_CAUSES = ['disk', 'network', 'processor'] as const
export type SlowCause = (typeof SLOW_CAUSES)[number]

export const slowText = (node: string, cause: string): string =>
  `${node} is much slower than the other nodes because of its ${cause}`

const QUORUM = object({
  voters: count(3),
  /** Voters that must store an entry before it is committed. */
  size: count(2),
  /** Voters that respond and store entries. Null if there is no leader to count them. */
  active: nullable(count(3)),
  /** Number of voters that can still fail without losing the quorum: active - size. */
  margin: nullable(integer(1)),
})
export type Quorum = ValueOf<typeof QUORUM>

export const MEMBER = object({
  /** `<node>/<incarnation>`. */
  memberId: string('node0/<uuid>'),
  nodeId: string('node0'),
  incarnation: string('<uuid>'),
  role: choice('voter', 'learner'),
  /** A learner that remains one until it is promoted by hand. */
  demoted: boolean(false),
  raftAddress: string('127.0.0.1:7000'),
  isLeader: named('leader', boolean()),
  /** Number of entries the member lacks, or null if that is unknown. The fields below are also null if there is no leader. */
  lagEntries: nullable(count()),
  /** Whether the leader has heard from it within an election timeout. */
  active: nullable(boolean()),
  /** Whether it is active and stores entries, and so counts toward the quorum. */
  storing: nullable(boolean()),
  /** Why it does not count toward the quorum, as a sentence. Null if it does. */
  problem: nullable(string('its disk is full')),
  diskRoom: nullable(choice('ample', 'short', 'full')),
  /** Present while a new leader waits for its first response, for at most an election timeout. It is not `active`, but may well be up. */
  awaited: optional(boolean()),
  /** How much of a snapshot it has been sent. Absent if it is not receiving one. */
  snapshotBytes: optional(count()),
  /** Present while a learner is copying files from other nodes. */
  copyingFiles: optional(boolean()),
  /** Present while it is much slower than the other members, with the cause. It still counts toward the quorum. */
  slow: optional(choice(...SLOW_CAUSES)),
  /** Present if another voter should lead next, because this one lacks the cache, is slow or is distant. */
  avoided: optional(boolean()),
})
export type ClusterMember = ValueOf<typeof MEMBER>

export const CLUSTER_STATUS = object({
  /** `degraded`: works, but a voter is away or cannot store data, or no voter may fail. `no_quorum`: this node cannot write. */
  state: choice('ok', 'degraded', 'no_quorum'),
  clusterId: nullable(string('<uuid>')),
  /** The leader. Null if there is none, in which case the rest comes from a single node. */
  leader: nullable(string('node0')),
  term: count(2),
  commitIndex: count(9),
  /** The index of the log entry that set the membership. */
  membershipIndex: count(1),
  /** False while a membership change is in progress. */
  settled: boolean(),
  quorum: QUORUM,
  members: listOf(MEMBER),
  /** The condition of the data on the responding node's disk. */
  data: object({
    nodeId: string('node0'),
    isChecking: named('checking', boolean(false)),
    /** When it last finished checking all its data. Null if it has not done so since it started. */
    checkedAt: nullable(time),
    /** Values that were damaged and lost, and have not been overwritten or deleted since. */
    lostValues: count(),
    /** It has a copy of every file. Absent if the view is `limited`. */
    hasAllFiles: optional(boolean()),
  }),
  /** Whether the previous release can read the data. `kept`: no write can change that. Absent if the view is `limited`. */
  rollback: optional(
    object({
      release: string('0.8.0'),
      state: choice('possible', 'kept', 'impossible'),
      /** When `kept` ends by itself. Null until all nodes are upgraded. Absent if no end is planned. */
      until: optional(nullable(time)),
      /** The responding node was created by this release. */
      neverUpgraded: optional(boolean()),
    }),
  ),
  /** True if the node could not confirm the operator key. IDs and addresses are then left out. */
  limited: optional(boolean()),
})
export const LIMITED_TEXT =
  'Without a quorum, an operator key shows only health and members. The root key shows everything.'
export const noLeaderText = (nodeId: string): string =>
  `${nodeId} cannot reach a leader, so it accepts no writes. If it is only cut off, the other nodes may still work.`
/** A leader that was just elected, and does not know yet which voters are up. */
export const isNewLeader = ({ members }: ClusterStatus): boolean =>
  members.some(({ awaited, role }) => awaited === true && role === 'voter')

/** How many more voters can fail. */
export function toleratedText(status: ClusterStatus | null): string {
  const margin = status === null || isNewLeader(status) ? null : status.quorum.margin
  return margin === null ? 'unknown' : margin < 0 ? 'no quorum' : String(margin)
}
export type ClusterStatus = ValueOf<typeof CLUSTER_STATUS>
/** The leader's view. */
export type ClusterView = Omit<ClusterStatus, 'state' | 'data' | 'rollback'>

/** Says whether the newest backups are encrypted. Empty until a node has looked. */
export function encryptionText({ encrypted }: { readonly encrypted?: boolean | null | undefined } = {}): string {
  if (encrypted === undefined) return ''
  if (encrypted === null)
    return 'encryption unknown (the nodes cannot read the backups). Run `insic cluster backups` where they are stored'
  return encrypted ? 'encrypted' : 'not encrypted'
}

/** Says whether an upgrade can be rolled back, and until when. */
export function rollbackText({ release, state, until }: NonNullable<ClusterStatus['rollback']>): string {
  const rollback = `a rollback to ${release} is`
  if (state === 'impossible') return `${rollback} no longer possible`
  if (state === 'possible') return `${rollback} possible, but the next write can end that`
  if (until === undefined) return `${rollback} possible, because the cluster writes only that release's formats`
  return `${rollback} possible until ${until ?? '24 hours after all nodes are upgraded'}`
}

const STEP_PLAN = object({
  action: choice('remove', 'add', 'promote', 'demote', 'transfer'),
  memberId: nullable(string('node2/<uuid>')),
  /** `nothing`: the change has already been made. */
  verdict: choice('allowed', 'nothing', 'refused'),
  /** If refused, the error code that the change would fail with. */
  code: nullable(string('QUORUM_AT_RISK')),
  reason: string(),
  warnings: listOf(string()),
  /** Member IDs. */
  votersBefore: listOf(string('node0/<uuid>')),
  votersAfter: listOf(string('node0/<uuid>')),
  quorumBefore: QUORUM,
  quorumAfter: QUORUM,
})
export type StepPlan = ValueOf<typeof STEP_PLAN>

/** `changed` is false for a dry run, and if there was nothing to do. */
export const STEP_OUTCOME = object({ changed: boolean(), plan: STEP_PLAN })
export type StepOutcome = ValueOf<typeof STEP_OUTCOME>

/** What backup.witness knows about the tenants of earlier clusters. */
export interface TenantReport {
  /** The tenants whose Secrets this release has filled, so a cluster that had them has existed. */
  readonly filledTenants: readonly string[]
  /** The tenants that must not be served after a restore, because they are revoked or deleted. */
  readonly revokedTenants: readonly string[]
  /** Those among them that are deleted. Such a name does not apply to a tenant that was created in another way. */
  readonly deletedTenants?: readonly string[]
  /** `NAME=ID` for each tenant that is listed with its ID. It may have had another name before. */
  readonly tenantIds?: readonly string[]
}

/** A node's state while its cluster is replaced. */
export const REPLACEMENT_REPORT = object({
  /** `leaderless`: it has lost its leader. `unsure`: it has had none since it started, or its data is damaged. */
  state: choice('follower', 'leader', 'leaderless', 'unsure', 'empty', 'restarting', 'retired'),
  clusterId: nullable(string()),
  /** The clusters that this one has replaced. */
  formerIds: listOf(string()),
  /** The last entry that it has applied. */
  through: count(),
  /** The value that it has just found to work, or null. */
  checkedValue: nullable(string()),
  /** Why the same order has failed before. */
  problem: nullable(string()),
})
export type ReplacementReport = ValueOf<typeof REPLACEMENT_REPORT>

export interface WitnessReport extends TenantReport {
  /** The cluster whose ID a person has removed from the identity marker. */
  readonly releasedCluster: string | null
  /** `NAME=OWNER=KEY` for the API key in the Secret of each filled tenant. */
  readonly tenantKeys?: readonly string[] | null
}

/** The problem that every new cluster has for a moment. */
export const NO_BASE_YET = 'the archiver has not stored a full copy of the data yet'

/** A message in the response to `cluster/compact`. */
export const COMPACTION_PROGRESS = object({
  state: choice('working', 'node_done', 'done', 'failed'),
  /** Absent in the last message. */
  nodeId: optional(string('node0')),
  text: string('truncating the log'),
  /** With `node_done`: the files that may still have deleted data. */
  left: optional(listOf(string())),
  /** With `failed`. */
  errorType: optional(string('DISK_FULL')),
})
export type CompactionProgress = ValueOf<typeof COMPACTION_PROGRESS>
