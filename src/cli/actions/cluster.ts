// cluster status, cluster members, the membership changes with their dry runs, and join.
import { Cluster } from '../../client/cluster.ts'
import type { ClusterStep } from '../../client/cluster.ts'
import { ClientError } from '../../client/errors.ts'
import { roleText, stateText } from '../../client/monitoring.ts'
import { CLUSTER } from '../../contract/cluster-routes.ts'
import {
  CLUSTER_STATUS,
  LIMITED_TEXT,
  STEP_OUTCOME,
  noLeaderText,
  encryptionText,
  rollbackText,
  slowText,
} from '../../contract/cluster-view.ts'
import type { ClusterMember, ClusterStatus, Quorum } from '../../contract/cluster-view.ts'
import { OVERVIEW, PROTECTION } from '../../contract/node-routes.ts'
import type { Protection } from '../../contract/node-routes.ts'
import { textFlag } from '../arguments.ts'
import { singleLine, tableLines } from '../columns.ts'
import { CommandFailure, UsageFailure, argument, succeed, EXIT } from '../command.ts'
import type { CommandContext, Run } from '../command.ts'
import { OK_LINE, wrapped } from '../output.ts'
import type { Line, Output } from '../output.ts'

export const STEP_ACTIONS = ['add', 'promote', 'demote', 'remove', 'transfer'] as const
type Action = (typeof STEP_ACTIONS)[number]

const STATE_EXITS = { ok: EXIT.success, degraded: EXIT.degraded, no_quorum: EXIT.noQuorum } as const
const STATE_COLORS = { ok: 'bright-green', degraded: 'yellow', no_quorum: 'red' } as const
const VERDICT_COLORS = { allowed: 'bright-green', nothing: 'yellow', refused: 'red' } as const
const NO_BACKUP_LINE: Line = { text: 'Backup:  no backup location is configured. See docs/BACKUP.md.', color: 'yellow' }
/** The overview asks all nodes, and the status must not wait long for it. */
const OVERVIEW_TIMEOUT_MS = 3_000

export async function status(context: CommandContext): Promise<void> {
  const found = await new Cluster(context.http()).status()
  const { clusterId, commitIndex, data, leader, members, quorum, settled, state, term } = found
  const overview = await context
    .http()
    .ask(OVERVIEW, {}, { timeoutMs: OVERVIEW_TIMEOUT_MS })
    .catch((error: unknown) => {
      if (error instanceof ClientError && error.facts.status === undefined)
        context.output.warn(`The backup status and some problems are not shown: ${error.message}`)
      return null
    })
  const protection = overview?.protection
  const lines: Line[] = [
    { text: `State:   ${state}`, color: STATE_COLORS[state] },
    found.limited ? `Note:    ${LIMITED_TEXT}` : `Cluster: ${clusterId ?? 'none'}`,
    `Leader:  ${leader ?? 'none'} (term ${term})`,
    `Commit:  ${commitIndex}${settled || leader === null ? '' : ', membership change in progress'}`,
    `Quorum:  ${quorumText(quorum)}`,
    ...dataLines(data),
    ...(found.rollback && !found.rollback.neverUpgraded ? [`Formats: ${rollbackText(found.rollback)}`] : []),
    ...(protection ? protectionLines(protection) : []),
    ...(overview?.hasBackupLocation === false ? [NO_BACKUP_LINE] : []),
    ...problemLines(members),
    ...weaknessLines(found),
    ...slowLines(members),
    ...(overview?.problems ?? []).flatMap(({ check, cure, nodeId, text }): Line[] =>
      ['cache', 'clock', 'location'].includes(check)
        ? [{ text: singleLine(`Problem: ${nodeId}: ${text}. ${cure}`), color: 'yellow' }]
        : [],
    ),
    '',
  ]
  const { output } = context
  context.result([...wrapped(lines, output.columns), ...memberLines(members, output)], {
    ...(CLUSTER_STATUS.toWire(found) as object),
    ...(protection && { protection: PROTECTION.toWire(protection) }),
    has_backup_location: overview?.hasBackupLocation,
  })
  // Scripts search standard output for the names of nodes.
  if (leader === null) context.output.warn(noLeaderText(data.nodeId))
  for (const { check, cure, nodeId, text } of overview?.problems ?? []) {
    if (check === 'keys') context.output.warn(singleLine(`${text}. ${cure}`))
    if (check === 'connection') context.output.warn(singleLine(`${nodeId}: ${text}`))
  }
  context.exitWith(STATE_EXITS[state])
}

function protectionLines(protection: Protection): Line[] {
  const { problem, restorableUntil, warning } = protection
  const encryption = encryptionText(protection)
  const lines: Line[] = []
  if (restorableUntil !== null) lines.push(`Backup:  can be restored up to ${restorableUntil}`)
  if (problem !== null) lines.push({ text: `Backup:  not protected: ${problem}`, color: 'red' })
  if (encryption !== '') lines.push(`Backup:  ${encryption}`)
  if (warning !== null) lines.push({ text: `Warning: ${warning}`, color: 'yellow' })
  return lines
}

/** Why the cluster is degraded although all its voters work. */
function weaknessLines({ members: all, quorum, state }: ClusterStatus): Line[] {
  if (state !== 'degraded' || all.some(({ role, storing }) => role === 'voter' && storing !== true)) return []
  const hasNoSpare = quorum.voters > 1 && quorum.margin === 0
  const reason = hasNoSpare ? 'if one node fails, nothing can be written. Add a node.' : 'the disks are full'
  return [{ text: `Problem: ${reason}`, color: 'yellow' }]
}

function dataLines({ checkedAt, lostValues, nodeId }: ClusterStatus['data']): Line[] {
  const checked = checkedAt === null ? [] : [`Data:    checked at ${checkedAt} on ${nodeId}, intact`]
  if (lostValues === 0) return checked
  return [
    ...checked,
    { text: `Lost:    ${lostValues} damaged values. See docs/runbooks/InsiValuesLost.md.`, color: 'red' },
  ]
}

export async function members(context: CommandContext): Promise<void> {
  const found = await new Cluster(context.http()).members()
  context.result(memberLines(found, context.output), CLUSTER.members.output.toWire({ members: found }))
}

/** The command for one kind of membership change. With --plan, it is a dry run. */
export function stepCommand(action: Action): Run {
  return async (context) => {
    const step = stepOf(action, context.args, context)
    if (context.flags.plan === true) return showPlan(context, step)
    const { changed, plan: done } = await new Cluster(context.http()).step(step)
    if (context.format === 'table') for (const warning of done.warnings) context.output.log('WARN', warning)
    const lines: Line[] = [`${done.memberId ?? action}: ${done.reason}`, OK_LINE]
    context.result(lines, STEP_OUTCOME.toWire({ changed, plan: done }))
  }
}

export async function showNextStep(context: CommandContext): Promise<void> {
  const word = argument(context, 0)
  const action = STEP_ACTIONS.find((one) => one === word)
  if (action === undefined) throw new UsageFailure('cluster plan: unknown step', { given: word })
  if (action !== 'transfer' && context.args[1] === undefined)
    throw new UsageFailure('cluster plan: the node is missing')
  await showPlan(context, stepOf(action, context.args.slice(1), context))
}

export async function join(context: CommandContext): Promise<void> {
  const leaderId = argument(context, 0)
  const followerId = argument(context, 1)
  const http = await context.nodeClient(leaderId)
  const raftAddress = await context.raftAddressOf(followerId)
  if (raftAddress === undefined) {
    throw new CommandFailure([`Error: Follower node ID '${followerId}' not found in configuration.`])
  }
  context.inform('Joining', { leader: leaderId, follower: followerId, address: raftAddress })
  await new Cluster(http).join(followerId, raftAddress)
  context.inform('The node is now a voter', { follower: followerId })
  succeed(context)
}

async function showPlan(context: CommandContext, step: ClusterStep): Promise<void> {
  const found = await new Cluster(context.http()).plan(step)
  const { code, verdict, votersAfter, votersBefore, warnings } = found
  const lines: Line[] = [
    `Step:    ${found.action} ${found.memberId ?? ''}`.trimEnd(),
    { text: `Verdict: ${verdict}${code === null ? '' : ` (${code})`}`, color: VERDICT_COLORS[verdict] },
    `Reason:  ${found.reason}`,
    `Before:  ${quorumText(found.quorumBefore)}`,
    `After:   ${quorumText(found.quorumAfter)}`,
    ...votersBefore.filter((id) => !votersAfter.includes(id)).map((id) => `  - ${id}`),
    ...votersAfter.filter((id) => !votersBefore.includes(id)).map((id) => `  + ${id}`),
    ...warnings.map((warning): Line => ({ text: `Warning: ${warning}`, color: 'yellow' })),
  ]
  context.result(wrapped(lines, context.output.columns), STEP_OUTCOME.toWire({ changed: false, plan: found }))
  if (verdict === 'refused') context.exitWith(EXIT.failure)
}

function stepOf(action: Action, args: readonly string[], context: CommandContext): ClusterStep {
  const [nodeId, raftAddress] = args
  if (action === 'transfer') return { action, target: nodeId }
  if (nodeId === undefined) throw new UsageFailure(`cluster ${action}: the node is missing`)
  if (action === 'add') {
    if (raftAddress === undefined) throw new UsageFailure('cluster add: the Raft address is missing')
    return { action, nodeId, raftAddress, memberId: textFlag(context, 'member') }
  }
  const which = { nodeId, incarnation: textFlag(context, 'incarnation') }
  return action === 'remove' ? { action, ...which, force: context.flags.force === true } : { action, ...which }
}

function quorumText({ active, margin, size, voters }: Quorum): string {
  const needed = `${size} of ${voters} voters needed`
  if (active === null || margin === null) return `${needed}, number of healthy voters unknown`
  if (margin < 0) return `${needed}, ${active} healthy: NO QUORUM`
  return `${needed}, ${active} healthy, failures tolerated: ${margin}`
}

/** A line for each member that has a problem. */
function problemLines(found: readonly ClusterMember[]): Line[] {
  return found.flatMap(({ nodeId, problem }): Line[] =>
    problem === null ? [] : [{ text: `Problem: ${nodeId} ${problem}`, color: 'yellow' }],
  )
}

function slowLines(found: readonly ClusterMember[]): Line[] {
  return found.flatMap(({ nodeId, slow }): Line[] =>
    slow ? [{ text: `Warning: ${slowText(nodeId, slow)}. See docs/runbooks/InsiPeerSlow.md.`, color: 'yellow' }] : [],
  )
}

/** People get the words of the glossary. Scripts rely on others. */
export const roleAndState = (member: ClusterMember, { isTerminal }: Output): string[] =>
  isTerminal ? [roleText(member), stateText(member)] : [scriptRole(member), scriptState(member)]

/** `away`: it does not respond. `stuck`: it responds, but cannot store entries. */
function scriptState({ active, diskRoom, storing }: ClusterMember): string {
  if (active === null) return 'unknown'
  if (!active) return 'away'
  return storing === false ? 'stuck' : DISK_STATES[diskRoom ?? 'ample']
}

/** A node that is up, but short of disk space. */
const DISK_STATES = { ample: 'up', short: 'up, disk almost full', full: 'up, disk full' }

const scriptRole = ({ demoted, isLeader, role }: ClusterMember): string =>
  isLeader ? 'leader' : demoted ? 'demoted' : role

const HEADINGS = ['NODE', 'ROLE', 'STATE', 'LAG', 'ADDRESS', 'INCARNATION']

function memberLines(found: readonly ClusterMember[], output: Output): Line[] {
  const rows = found.map((member) => rowOf(member, output))
  return tableLines(HEADINGS, rows, output.columns)
}

function rowOf(member: ClusterMember, output: Output): string[] {
  const { incarnation, lagEntries, nodeId, raftAddress } = member
  return [nodeId, ...roleAndState(member, output), String(lagEntries ?? '-'), raftAddress, incarnation]
}
