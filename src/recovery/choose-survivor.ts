// Decides which disk a cluster continues with after a quorum loss or a restore of snapshots, or why it must not be recovered. Has no side
// effects.
import { z } from 'zod'
import { majorityOf } from '../raft/quorum.ts'
import { nodeIdOf } from '../replication/identity/address-book.ts'

const DATA = z.object({
  clusterId: z.string(),
  memberId: z.string(),
  lastTerm: z.number(),
  lastIndex: z.number(),
  /** Null if the log is so damaged that they are unknown. */
  members: z.array(z.object({ id: z.string(), role: z.string() })).nullable(),
  /** Files whose content has not been copied to this disk. Undefined if that is unknown. */
  missingFileCount: z.number().optional(),
})

/** What a disk contains. `data` is null if it is empty. */
const REPORT = z.object({ nodeId: z.string(), data: DATA.nullable() })
export type DiskReport = z.infer<typeof REPORT>
type Data = z.infer<typeof DATA>
type Disk = Data & { readonly nodeId: string }

/** `findings` has a line for each disk. */
export type Choice = { readonly findings: readonly string[] } & (
  { readonly survivor: Disk } | { readonly refusal: string }
)

/** Parses one report per line. Throws if a line is not a report. */
export function parseReports(text: string): DiskReport[] {
  return text.split('\n').flatMap((line) => (line.trim() === '' ? [] : [REPORT.parse(JSON.parse(line))]))
}

/**
 * `nodeIds` are the nodes that still have a disk. A disk without a report could not be read. A node is a former member if it is neither
 * `configured` nor a member according to the newest log. Without `ignoresFormer`, its disk must have been read too, because its name may be a typo.
 */
export function chooseSurvivor(
  nodeIds: readonly string[],
  reports: readonly DiskReport[],
  configured: readonly string[],
  ignoresFormer = false,
): Choice {
  const isConfigured = ({ nodeId }: Disk): boolean => configured.includes(nodeId)
  const all = reports.flatMap(({ data, nodeId }) => (data === null ? [] : [{ ...data, nodeId }]))
  const clusters = new Set(all.filter(isConfigured).map(({ clusterId }) => clusterId))
  // The configuration can be outdated, so a disk that it lacks may have the latest data.
  const disks = all
    .filter(({ clusterId }) => clusters.has(clusterId))
    .toSorted(
      (a, b) =>
        b.lastTerm - a.lastTerm ||
        b.lastIndex - a.lastIndex ||
        (a.missingFileCount ?? 0) - (b.missingFileCount ?? 0) ||
        +isConfigured(b) - +isConfigured(a),
    )
  const [newest] = disks
  const members = disks.find((disk) => disk.members !== null)?.members ?? null
  const current = new Set([...configured, ...(members ?? []).map(({ id }) => nodeIdOf(id))])
  if (newest !== undefined) current.add(newest.nodeId)
  const reportOf = (nodeId: string): DiskReport | undefined => reports.find((report) => report.nodeId === nodeId)
  const findings = nodeIds.map((id) => `${id}: ${current.has(id) ? contentOf(reportOf(id)) : 'not a member'}`)
  const refused = (refusal: string): Choice => ({ findings, refusal })

  const unnamed = reports.find((report) => !nodeIds.includes(report.nodeId) || reportOf(report.nodeId) !== report)
  if (unnamed !== undefined) return refused(`Name ${unnamed.nodeId} and pass its report once, or leave out both.`)
  const unread = nodeIds.filter((nodeId) => (current.has(nodeId) || !ignoresFormer) && reportOf(nodeId) === undefined)
  if (unread.length > 0)
    return refused(`These disks were not read, and may have the latest data: ${unread.join(', ')}.`)
  if (newest === undefined) return refused('No member has any data. Restore a backup: see docs/RESTORE.md.')
  if (clusters.size > 1) return refused('The disks belong to different clusters. Leave out those that you do not need.')
  const voters = members?.filter(({ role }) => role === 'voter').map(({ id }) => id)
  const intact = disks.filter((disk) => voters?.includes(disk.memberId) ?? isConfigured(disk))
  const voterCount = (voters ?? configured).length
  if (intact.length < majorityOf(voterCount)) return { findings, survivor: newest }
  const names = intact.map(({ nodeId }) => nodeId).toSorted()
  // Disks do not show that they have all gone back in time, so a person decides. k8s/recover.sh reads the command.
  return refused(
    `${names.length} of ${voterCount} voters still have their data, which is enough. Start ${names.join(', ')}, and nothing is lost.
Only if the disks were restored from snapshots, continue with the newest: insid recover-alone --as ${newest.nodeId} --confirm ${newest.clusterId}`,
  )
}

function contentOf(report: DiskReport | undefined): string {
  if (report === undefined) return 'not read'
  const { data } = report
  if (data === null) return 'no data'
  const missing = data.missingFileCount ? `, missing files: ${data.missingFileCount}` : ''
  return `cluster ${data.clusterId}, up to entry ${data.lastIndex} of term ${data.lastTerm}${missing}`
}
