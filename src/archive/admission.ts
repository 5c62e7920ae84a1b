// Decides whether a cluster may write to a location, and records it there. A copy of a cluster must not write to the location of the
// original.
import { ArchiveError, isMissingDirectory, shortClusterId } from './archive.ts'
import type { Archive } from './archive.ts'
import { describe, headsOf, readHistory, readRecords, writeRecord } from './history.ts'

/** How far the clocks of two clusters may differ. */
const SKEW_MS_MAX = 60_000

/** A restore or a recovery that the data of a cluster has been through. */
interface Origin {
  readonly fromClusterId: string
  readonly timeMs: number
  /** See ClusterRecord. */
  readonly askedMs: number | null
}

export interface Applicant {
  readonly cluster: string
  /** Without one, nothing is refused. */
  readonly owner: string | null
  /** Newest first. */
  origins(): Promise<readonly Origin[]>
}

export class LocationTaken extends ArchiveError {
  /** Otherwise, the other cluster may just have stopped. */
  readonly isCertain: boolean

  constructor(problem: string, isCertain: boolean) {
    super(`${problem}, so nothing is stored there. Give this cluster its own location (backup.location in the chart)`)
    this.isCertain = isCertain
  }
}

/** Resolves once the location knows the cluster. Throws LocationTaken, or another ArchiveError. */
export async function admit(archive: Archive, applicant: Applicant, nowMs: number): Promise<void> {
  const { cluster, owner } = applicant
  const origins = await applicant.origins()
  // It has nothing to note and nothing to prove.
  if (owner === null && origins.length === 0) return
  const known = (await readRecords(archive)).find((record) => record.cluster === cluster)
  if (known) return known.owner === null && owner !== null ? writeRecord(archive, { ...known, owner }) : undefined
  const history = await readHistory(archive).catch((error: unknown) => {
    // The first write creates a directory.
    if (isMissingDirectory(error)) return []
    throw error
  })
  const others = history.filter((one) => one.cluster !== cluster)
  const origin = origins.find(({ fromClusterId }) =>
    others.some((one) => one.cluster === shortClusterId(fromClusterId)),
  )
  const isNew = others.length === history.length
  for (const head of isNew && owner !== null ? headsOf(others) : []) {
    if (head.owner !== null && head.owner !== owner)
      throw new LocationTaken(`the location belongs to the cluster ${describe(head)}`, true)
    const isCopied = head.lastMs > (origins[0]?.timeMs ?? Infinity) + SKEW_MS_MAX
    if (isCopied)
      throw new LocationTaken(
        `the location belongs to the cluster ${describe(head)}, which has gone on since this one was restored`,
        true,
      )
    if (nowMs < head.silentAtMs)
      throw new LocationTaken(`the cluster ${describe(head)} is still using the location`, false)
  }
  const replaced = others.filter(
    (one) => origin && (one.owner ?? owner) === owner && one.lastMs <= (origins[0]?.timeMs ?? 0) + SKEW_MS_MAX,
  )
  await writeRecord(archive, {
    cluster,
    owner,
    parent: origin ? shortClusterId(origin.fromClusterId) : null,
    askedMs: origins[0]?.askedMs ?? null,
    replaced: Object.fromEntries(replaced.map((one) => [one.cluster, one.lastMs])),
  })
}
