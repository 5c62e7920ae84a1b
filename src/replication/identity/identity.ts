// The identity of this node, stored in a small file in the data directory. A node remains the same member after a restart, but becomes a
// new one if its disk is empty. If the node is quarantined, the reason is stored next to this file, because a restart does not repair the
// data.
import { crc32 } from 'node:zlib'
import { assert } from '../../base/assert.ts'
import { InsiError } from '../../base/errors.ts'
import { withoutFlippedBit } from '../../base/flipped-bit.ts'
import type { Random } from '../../base/random.ts'
import type { MemberId } from '../../raft/types.ts'
import type { Disk } from '../../storage/disk.ts'
import type { MemberRuns } from '../ports.ts'
import { CopyNote } from './copy-note.ts'
import { PeerMemory } from './peer-memory.ts'
import { readRepair, writeRepair } from './repair-record.ts'
import type { RepairRecord, RepairScope } from './repair-record.ts'

/** Format version of the file. The only one so far is 1. */
const VERSION = 1
export const IDENTITY_PATH = 'identity.json'
export const QUARANTINE_PATH = 'quarantine.json'
const RESTORING_PATH = 'restoring.json'

/** The content of the file, excluding its version and checksum. */
interface IdentityContent {
  readonly nodeId: string
  /** A UUID created with the data directory. Never reused. */
  readonly incarnation: string
  /** Null until the node can act as a member of a cluster. */
  readonly clusterId: string | null
  /** Only during a recovery: the cluster that the data is from. */
  readonly formerClusterId?: string | undefined
  /** Absent until the node has run a release that counts starts. */
  readonly runs?: Pick<MemberRuns, 'number' | 'ids'> & { readonly formats?: FormatRecord }
}

/** See format-hold.ts. It is stored with the starts. */
export interface FormatRecord {
  /** The command version of the release that has started last. */
  readonly supported: number
  /** The version to which the node limits the cluster. */
  readonly kept: number
  /** The cluster's time at which that ends. Null until all members are upgraded. */
  readonly untilMs: number | null
  /** A recent time of the cluster. */
  readonly seenMs?: number
  /** The node was created by `release`, and not in a cluster with older formats. */
  readonly isOriginal?: boolean
  readonly release?: string
}

/** Number of starts that the node remembers. A peer that has missed more starts cannot tell whether the disk was rolled back. */
const RUNS_MAX = 16
const NO_RUNS = { number: 0, ids: [] }

interface Quarantine {
  readonly reason: string
  readonly scope: RepairScope
}

/** The contents of the files next to the identity file. */
interface Notes {
  readonly quarantine: Quarantine | null
  readonly repair: RepairRecord | null
  readonly peers: PeerMemory
  readonly copyNote: CopyNote
}

export interface IdentityOptions {
  readonly disk: Disk
  readonly nodeId: string
  readonly random: Random
  /** Set by a restore, because only the restore itself can use a directory that is not complete yet. */
  readonly isRestoring?: boolean
}

export class NodeIdentity {
  /** `<nodeId>/<incarnation>`. */
  readonly memberId: MemberId
  readonly #disk: Disk
  #content: IdentityContent
  #quarantine: Quarantine | null
  #repair: RepairRecord | null
  #runs: MemberRuns | undefined
  /** What this node remembers about the starts of other members. */
  readonly peers: PeerMemory
  readonly copyNote: CopyNote

  private constructor(disk: Disk, content: IdentityContent, notes: Notes) {
    this.memberId = `${content.nodeId}/${content.incarnation}`
    this.#disk = disk
    this.#content = content
    this.#quarantine = notes.quarantine
    this.#repair = notes.repair
    this.peers = notes.peers
    this.copyNote = notes.copyNote
  }

  /**
   * Loads the identity, or durably creates it on the first start. Throws InsiError IDENTITY_MISMATCH if the data directory belongs to
   * another node or a newer release, and IDENTITY_CORRUPT if the file is damaged, or missing although there is data.
   */
  static async open({ disk, nodeId, random, isRestoring = false }: IdentityOptions): Promise<NodeIdentity> {
    if (!isRestoring) await assertNotRestoring(disk, nodeId)
    const bytes = await disk.readFile(IDENTITY_PATH)
    const notes = {
      quarantine: await readQuarantine(disk),
      repair: await readRepair(disk),
      peers: await PeerMemory.open(disk),
      copyNote: await CopyNote.open(disk),
    }
    if (bytes === undefined) {
      if (!isRestoring && (await hasData(disk))) throw corrupt('it is missing')
      const created = { nodeId, incarnation: random.uuid(), clusterId: null }
      await disk.writeFileAtomic(IDENTITY_PATH, encode(created))
      return new NodeIdentity(disk, created, notes)
    }
    const content = withoutFlippedBit(bytes, decode)
    if (content === undefined) throw damageOf(bytes)
    // If a process was killed, the file name may only be in the page cache. Make it durable before relying on it.
    await disk.syncDirectory('')
    if (content.nodeId === nodeId) return new NodeIdentity(disk, content, notes)
    throw new InsiError(
      'IDENTITY_MISMATCH',
      `the data directory belongs to node ${JSON.stringify(content.nodeId)}, but this node is ${JSON.stringify(nodeId)}. ` +
        "Start this node with its own data directory, or correct the node's name in the configuration",
      { details: { found: content.nodeId, expected: nodeId } },
    )
  }

  get nodeId(): string {
    return this.#content.nodeId
  }

  /** Null until the node has joined or bootstrapped a cluster. */
  get clusterId(): string | null {
    return this.#content.clusterId
  }

  /** Why the data directory must not be used anymore, or null. */
  get quarantined(): string | null {
    return this.#quarantine?.reason ?? null
  }

  /** Whether the data is that of a member, and was last used by a release that did not count starts. */
  get isOutdated(): boolean {
    return this.#content.clusterId !== null && this.#content.runs === undefined
  }

  /** Durably records that the data has been converted, so that isOutdated is false. */
  async update(): Promise<void> {
    await this.#remember({ runs: NO_RUNS })
  }

  /** This node's starts, for its peers. Undefined until beginRun(). */
  get runs(): MemberRuns | undefined {
    return this.#runs
  }

  /** Durably records a start with a new ID, before any peer learns about it. */
  async beginRun(id: string, logEnd: MemberRuns['logEnd'], formats?: FormatRecord): Promise<void> {
    const { number, ids } = this.#content.runs ?? NO_RUNS
    const runs = { number: number + 1, ids: [...ids, id].slice(-RUNS_MAX) }
    await this.#remember({ runs: formats === undefined ? runs : { ...runs, formats } })
    this.#runs = { ...runs, logEnd }
  }

  /** False for an empty or restored data directory, until beginRun(). */
  get hasRun(): boolean {
    return (this.#content.runs?.number ?? 0) > 0
  }

  get formats(): FormatRecord | undefined {
    return this.#content.runs?.formats
  }

  async rememberFormats(formats: FormatRecord): Promise<void> {
    await this.#remember({ runs: { ...(this.#content.runs ?? NO_RUNS), formats } })
  }

  /** How much of the data must not be used anymore. Null if the node is not quarantined. */
  get quarantinedScope(): RepairScope | null {
    return this.#quarantine?.scope ?? null
  }

  /** Durably records that the state, or the whole data directory, must not be used anymore. */
  async quarantine(reason: string, scope: RepairScope): Promise<void> {
    if (this.#quarantine !== null) return
    this.#quarantine = { reason, scope }
    await this.#disk.writeFileAtomic(QUARANTINE_PATH, Buffer.from(`${JSON.stringify(this.#quarantine, null, 2)}\n`))
  }

  /** The unfinished repair of this node's data, or null. */
  get repair(): RepairRecord | null {
    return this.#repair?.phase === 'done' ? null : this.#repair
  }

  /** Durably records that the node has a complete copy of the data again. */
  async finishRepair(): Promise<void> {
    if (this.#repair === null) return
    this.#repair = { ...this.#repair, phase: 'done' }
    await writeRepair(this.#disk, this.#repair)
  }

  /** Durably records that this node belongs to the cluster. A node never switches to another cluster. */
  async setClusterId(clusterId: string): Promise<void> {
    const current = this.#content.clusterId
    assert(
      current === null || current === clusterId,
      `the node belongs to cluster ${String(current)}, not to ${clusterId}`,
    )
    await this.#remember({ clusterId })
    await this.peers.belongTo(clusterId)
  }

  /** Moves the node to a new single-node cluster. Resolves with the previous cluster, which stays the same until finishLeaving(). */
  async leaveForCluster(clusterId: string): Promise<string> {
    assert(this.#content.clusterId !== null && this.#quarantine === null, 'only a healthy member leaves its cluster')
    const formerClusterId = this.#content.formerClusterId ?? this.#content.clusterId
    await this.#remember({ clusterId, formerClusterId })
    return formerClusterId
  }

  async finishLeaving(): Promise<void> {
    await this.#remember({ formerClusterId: undefined })
  }

  async #remember(change: Partial<Omit<IdentityContent, 'incarnation' | 'nodeId'>>): Promise<void> {
    const content = { ...this.#content, ...change }
    await this.#disk.writeFileAtomic(IDENTITY_PATH, encode(content))
    this.#content = content
  }
}

/** Durably replaces a lost or damaged identity file. See repair-node.ts. */
export async function writeIdentity(
  disk: Disk,
  { isOutdated, ...content }: Omit<IdentityContent, 'runs'> & Pick<NodeIdentity, 'isOutdated'>,
): Promise<void> {
  await disk.writeFileAtomic(IDENTITY_PATH, encode(isOutdated ? content : { ...content, runs: NO_RUNS }))
}

/** Whether there is a log or a state. The identity is always written before them. */
export async function hasData(disk: Disk): Promise<boolean> {
  return (await disk.list('log')).length > 0 || (await disk.list('state')).length > 0
}

/** Durably records that the data directory is being restored from a backup. No node can start with it until endRestore() is called. */
export async function beginRestore(disk: Disk, progress: object = {}): Promise<void> {
  await disk.makeDirectory('')
  await disk.writeFileAtomic(RESTORING_PATH, Buffer.from(`${JSON.stringify(progress)}\n`))
}

/** Call this when the data directory is complete. */
export async function endRestore(disk: Disk): Promise<void> {
  await disk.remove(RESTORING_PATH)
  await disk.syncDirectory('')
}

/** Whether a restore was started but not finished. */
export async function isRestoreUnfinished(disk: Disk): Promise<boolean> {
  return (await disk.readFile(RESTORING_PATH)) !== undefined
}

/** The `progress` of a restore that was not finished. */
export async function unfinishedRestore(disk: Disk): Promise<unknown> {
  return parse((await disk.readFile(RESTORING_PATH)) ?? Buffer.alloc(0))
}

async function assertNotRestoring(disk: Disk, nodeId: string): Promise<void> {
  if (!(await isRestoreUnfinished(disk))) return
  throw new InsiError(
    'RESTORE_UNFINISHED',
    `a restore into this data directory was interrupted, so the data is incomplete. Run insid restore --as ${nodeId} again, or ` +
      'empty the directory',
  )
}

/** The node is quarantined if the file exists, even if it cannot be read. */
async function readQuarantine(disk: Disk): Promise<Quarantine | null> {
  const bytes = await disk.readFile(QUARANTINE_PATH)
  if (bytes === undefined) return null
  const file = parse(bytes)
  const { reason, scope } = isRecord(file) ? file : {}
  return {
    reason: typeof reason === 'string' ? reason : `unknown, because ${QUARANTINE_PATH} cannot be read`,
    scope: scope === 'state' ? 'state' : 'member',
  }
}

function encode(content: IdentityContent): Buffer {
  const { nodeId, incarnation, clusterId, formerClusterId, runs } = content
  const identity = { nodeId, incarnation, clusterId, formerClusterId, ...(runs === undefined ? {} : { runs }) }
  return Buffer.from(`${JSON.stringify({ version: VERSION, crc32: checksum(identity), identity }, null, 2)}\n`)
}

/** Undefined if the file is damaged or has a different version. */
function decode(bytes: Buffer): IdentityContent | undefined {
  const file = parse(bytes)
  return isRecord(file) && file['version'] === VERSION ? intactIdentity(file) : undefined
}

function intactIdentity({ crc32: sum, identity }: Record<string, unknown>): IdentityContent | undefined {
  return isIdentity(identity) && sum === checksum(identity) ? identity : undefined
}

/** Says what is wrong with a file that cannot be decoded. */
function damageOf(bytes: Buffer): InsiError {
  const file = parse(bytes)
  if (!isRecord(file) || typeof file['version'] !== 'number') return corrupt('it is not a valid identity file')
  // If the content matches the current version, a different version number means that the file is damaged.
  if (file['version'] === VERSION || intactIdentity(file) !== undefined) return corrupt('its checksum does not match')
  return new InsiError(
    'IDENTITY_MISMATCH',
    `${IDENTITY_PATH} in the data directory was written by a different release. Its version is ${file['version']}, but this release ` +
      `only supports version ${VERSION}. Start the node with the previous release`,
  )
}

/** CRC32 of the identity as JSON, in the order in which it is written. */
function checksum(identity: IdentityContent): number {
  return crc32(JSON.stringify(identity))
}

function parse(bytes: Buffer): unknown {
  try {
    return JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes))
  } catch {
    return undefined
  }
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null
}

function isIdentity(value: unknown): value is IdentityContent {
  if (!isRecord(value)) return false
  const { nodeId, incarnation, clusterId, runs } = value
  const isKnown = (clusterId === null || typeof clusterId === 'string') && (runs === undefined || isRecord(runs))
  return typeof nodeId === 'string' && typeof incarnation === 'string' && isKnown
}

/** For an identity that belongs to no cluster, although the log or the state do. */
export function unrelatedIdentity(): InsiError {
  return corrupt('it does not belong to the other data')
}

function corrupt(reason: string): InsiError {
  return new InsiError('IDENTITY_CORRUPT', `${IDENTITY_PATH} in the data directory is damaged: ${reason}`, {
    details: { file: IDENTITY_PATH },
  })
}
