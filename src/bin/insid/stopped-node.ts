// `insid recover-alone` and `insid repair`: make the data of a stopped node usable again. Without --confirm, they only show what would be lost.
import path from 'node:path'
import { ArchiveError } from '../../archive/archive.ts'
import { highestIndexAt } from '../../archive/location.ts'
import { must } from '../../base/assert.ts'
import { systemClock } from '../../base/clock.ts'
import { InsiError, messageOf } from '../../base/errors.ts'
import type { LoadedConfig } from '../../config/load.ts'
import { recoverNode, isSound, repairNode } from '../../recovery/recovery.ts'
import type { Recovery, LogRepair, Repair } from '../../recovery/recovery.ts'
import { describeStartError } from './start-error.ts'
import { progressPrinter } from './progress.ts'

export interface StoppedNode {
  readonly loaded: LoadedConfig
  readonly nodeId: string
  readonly configPath: string
}

/** For commands that only show what they would do until they are confirmed. */
interface Confirmation {
  /** The name or ID that the user entered. */
  readonly confirmed: string | undefined
  /** This command without --confirm, for the user to repeat. */
  readonly command: string
}

/**
 * Recovers from the permanent loss of most disks. The confirmation is the cluster ID, because data on the other nodes may be lost. Returns
 * the exit code, which is 0 if the node was recovered.
 */
export async function recover(stopped: StoppedNode, { command, confirmed }: Confirmation): Promise<number> {
  const { nodeId } = stopped
  const { config } = stopped.loaded
  let recovery: Recovery
  try {
    const usedThrough = confirmed === undefined ? 0 : await highestUsedIndex(stopped)
    recovery = await recoverNode(config, nodeId, (plan) => confirmed === plan.clusterId, progressPrinter(), usedThrough)
  } catch (error) {
    return complain(stopped, 'recovered', error)
  }
  const { newClusterId, plan } = recovery
  const others = plan.members?.filter(({ id }) => id !== plan.memberId).map(({ id, role }) => `  ${id} (${role})\n`)
  const facts = `Cluster:    ${plan.clusterId}
Member:     ${plan.memberId}
Log ends:   entry ${plan.lastIndex} of term ${plan.lastTerm}
Others:
${others === undefined ? '  unknown, because the log is damaged\n' : others.join('') || '  none\n'}`
  if (newClusterId === null) {
    const isWrong = confirmed !== undefined
    process.stdout.write(`${facts}
${nodeId} would continue alone as a new cluster. All writes that the cluster acknowledged after the end of this log would be lost.
If the disk of another member is still readable, run this command there as well. Then recover only the member with the highest term
or, if the terms are equal, the highest entry. Never recover two members. Nothing was changed.

${isWrong ? `${confirmed} is not the ID of the cluster. ` : ''}To continue, repeat the command with the ID of the cluster:
  ${command} --confirm ${plan.clusterId}
`)
    return 1
  }
  process.stdout.write(`${facts}
${nextSteps(stopped, newClusterId, 'because they cannot join with their old data')}
Writes that were acknowledged after entry ${plan.lastIndex} are lost.
`)
  return 0
}

/** Salvages the damaged data of a node. Returns the exit code, which is 0 if the data is intact. */
export async function repair(stopped: StoppedNode, { command, confirmed }: Confirmation): Promise<number> {
  const { nodeId } = stopped
  const { config } = stopped.loaded
  const isConfirmed = confirmed === nodeId
  let found: Repair
  try {
    found = await repairNode(config, nodeId, isConfirmed)
  } catch (error) {
    return complain(stopped, 'repaired', error)
  }
  const { identityFault, log, state } = found
  if (identityFault === null && isSound(state) && log === null) {
    process.stdout.write(`The data of ${nodeId} is intact. There is nothing to repair.\n`)
    return 0
  }
  process.stdout.write(described(found))
  if ((isConfirmed || identityFault === null) && (state.isDone || isSound(state)) && log?.isDone !== false) {
    process.stdout.write(
      `\nThe data of ${nodeId} has been repaired. You can start the node.\n${remainsOf(found, stopped)}`,
    )
    return 0
  }
  const wrong = confirmed === undefined ? '' : `${confirmed} is not the name of the node. `
  const peers =
    Object.keys(config.nodes).length === 1
      ? ''
      : `\nThe other nodes have the same data. If they are running, do not repair ${nodeId}. Start it instead, and it will copy the data from them.\n`
  process.stdout.write(`
${state.isDone ? 'The state has been repaired, but the log is damaged as well' : 'Nothing was changed'}. If you have a recent backup, compare what you would lose by restoring it.
${peers}
${wrong}To repair the data, repeat the command with the name of the node:
  ${command} --confirm ${nodeId}
`)
  return 1
}

/** What the user can look at or delete after a repair. */
function remainsOf({ log, state }: Repair, stopped: StoppedNode): string {
  const list = state.lossCount === 0 ? '' : `The lost data is listed in ${state.reportFile}.\n`
  const kept = log?.keptIn ?? null
  return (
    list +
    (state.isDone
      ? `The damaged files are still in ${path.join(dataDirectoryOf(stopped), 'state')}, in the directories that contain a file named KEPT.
Delete these directories when you no longer need them.
`
      : '') +
    (kept === null ? '' : `The damaged log is in ${kept}. Delete this directory when you no longer need it.\n`)
  )
}

function described({ identityFault, log, state }: Repair): string {
  const { isIncomplete, lossCount, losses } = state
  const lines = (texts: readonly string[]): string => texts.map((text) => `  ${text}\n`).join('') || '  none\n'
  const more = lossCount > losses.length ? `  and ${lossCount - losses.length} more\n` : ''
  const names = isIncomplete
    ? `
Some records are so damaged that even their keys are unknown. Reading such a key will return "not found" or an older value.
`
    : ''
  return `Damaged files:
${lines([identityFault ?? [], state.faults, log?.faults ?? []].flat())}Lost:
${lines([...losses, ...lostWrites(log)])}${more}${names}`
}

function lostWrites(log: LogRepair | null): string[] {
  if (log === null || log.isExact) return []
  const known = log.lostCount === 0 ? 'perhaps the newest writes' : `up to ${log.lostCount} of the newest writes`
  return [`${known}, because the log is damaged`]
}

function dataDirectoryOf({ loaded, nodeId }: StoppedNode): string {
  return path.join(loaded.config.insiHome, nodeId)
}

/** The highest index that backup.location or one of `sources` knows of. Warns about those that cannot be read. */
export const highestUsedIndex = ({ loaded }: StoppedNode, ...sources: string[]): Promise<number> =>
  highestIndexAt([...sources, loaded.config.backup.location ?? '-'], systemClock, (text, error) =>
    process.stderr.write(
      `Warning: cannot read the history of ${text}, so new revisions rely on the clock: ${messageOf(error)}\n`,
    ),
  )

/** What to do after the node has become a new cluster. `reason`: why the other nodes cannot keep their data. */
export function nextSteps({ loaded, nodeId }: StoppedNode, clusterId: string, reason: string): string {
  const { identityMarkerFile: marker } = loaded.config
  const writeMarker = marker === null ? '' : `\n- write ${clusterId} to the identity marker, ${marker},`
  return `${nodeId} is the only member of the new cluster ${clusterId}. Now${writeMarker}
- empty the data directories of all other nodes, ${reason},
- start ${nodeId}, then the others. They will join as new members.`
}

/** Prints why the node cannot be repaired. `repaired` can also be `recovered` or `restored`. Returns the exit code. */
export function complain(stopped: StoppedNode, repaired: string, error: unknown, advice = ''): number {
  const { configPath, loaded, nodeId } = stopped
  const node = must(loaded.config.nodes[nodeId], 'the node is configured')
  const context = { nodeId, node, configPath, dataDirectory: dataDirectoryOf(stopped) }
  const reason =
    error instanceof ArchiveError
      ? error.message
      : error instanceof InsiError
        ? `${error.message} [${error.code}]`
        : describeStartError(error, context)
  process.stderr.write(`insid: ${nodeId} cannot be ${repaired}: ${reason}${advice}\n`)
  return 1
}
