// The meta records: how many entries have been applied to the state, which snapshot it was installed from, and which events restores lost.
import { must } from '../base/assert.ts'
import { choice, struct } from '../base/binary-fields.ts'
import type { ValueOf } from '../base/binary-fields.ts'
import { ByteReader, ByteWriter } from '../base/byte-codec.ts'
import { InsiError } from '../base/errors.ts'
import type { Member, SnapshotMeta } from '../raft/types.ts'
import { metaKey } from '../storage/keyspace.ts'
import { decodeRecord, encodeRecord } from '../storage/record.ts'
import { ROOT_TENANT_ID } from './commands/commands.ts'
import type { TenantId } from './commands/commands.ts'
import {
  countedList,
  payloadOf,
  safeInteger,
  shortText,
  uint16,
  uint32,
  uint48,
  uint8,
} from './commands/fixed-size-fields.ts'
import { FORMATS, NEWEST_FORMAT } from './formats.ts'

export const APPLIED_KEY = metaKey('applied')
export const INSTALLED_KEY = metaKey('installed')

const APPLIED_SIZE_BYTES = 39
/** States of version 1 are converted by outdated-state.ts. They did not have nextEventId, because event IDs followed from the log index. */
const EVENTS_PER_ENTRY_IN_VERSION_1 = 1024

/** Everything that the next entry depends on and that is not stored in any other record. */
export interface AppliedPoint {
  readonly index: number
  readonly term: number
  /** The rolling hash and the content sum. See state-hash.ts. */
  readonly stateHash: number
  readonly contentSum: number
  /** The newest time of any command. */
  readonly timeMs: number
  readonly nextTenantId: number
  /** Event IDs are shared by all tenants and increase by one. */
  readonly nextEventId: number
  /** Applies to the whole state. See formats.ts. */
  readonly format: number
}

/** The state before the first entry. */
export const INITIAL_POINT: AppliedPoint = {
  index: 0,
  term: 0,
  stateHash: 0,
  contentSum: 0,
  timeMs: 0,
  nextTenantId: ROOT_TENANT_ID + 1,
  nextEventId: 1,
  format: FORMATS.plain.format,
}

export function encodeAppliedPoint(point: AppliedPoint): Buffer {
  const payload = new ByteWriter(APPLIED_SIZE_BYTES)
    .uint8(point.format)
    .uint48(point.index)
    .uint48(point.term)
    .uint32(point.stateHash)
    .uint32(point.contentSum)
    .uint48(point.timeMs)
    .uint32(point.nextTenantId)
    .safeInteger(point.nextEventId)
    .finish()
  return encodeRecord(APPLIED_KEY, point.index, 0, payload)
}

/** For intact data in an unknown format. Such data must not be repaired. `found` describes the format. */
export function unreadableState(found: string, cause?: unknown): InsiError {
  return new InsiError(
    'IDENTITY_MISMATCH',
    `the directory 'state' was written by a different release: it has ${found}. Nothing was changed. Start the node with the release ` +
      'that it ran before, or with a newer one',
    { cause },
  )
}

/** Throws InsiError RECORD_CORRUPT, or IDENTITY_MISMATCH if the state is from a newer release. */
export function decodeAppliedPoint(record: Buffer): AppliedPoint {
  const reader = new ByteReader(decodeRecord(APPLIED_KEY, record).payload)
  const version = reader.uint8()
  if (version < 1 || version > NEWEST_FORMAT) {
    throw unreadableState(`format version ${version}, but this release only supports versions up to ${NEWEST_FORMAT}`)
  }
  const index = reader.uint48()
  return {
    index,
    term: reader.uint48(),
    stateHash: reader.uint32(),
    contentSum: reader.uint32(),
    timeMs: reader.uint48(),
    nextTenantId: reader.uint32(),
    nextEventId: version === 1 ? nextEventIdInVersion1(index) : reader.safeInteger(),
    format: Math.max(version, FORMATS.plain.format),
  }
}

/** The ID of the first event after the log entry `index` in a state of version 1. */
export function nextEventIdInVersion1(index: number): number {
  return (index + 1) * EVENTS_PER_ENTRY_IN_VERSION_1
}

/** Whether the state with this applied point has to be converted. */
export function isOutdated(record: Buffer): boolean {
  return decodeRecord(APPLIED_KEY, record).payload[0] === 1
}

const installedPayload = payloadOf(
  'the installed snapshot',
  struct({
    index: uint48,
    term: uint48,
    members: countedList(
      uint16,
      struct({ id: shortText, standing: choice(['voter', 'learner', 'demoted']), raftAddress: shortText }),
    ),
  }),
)

export function encodeInstalled({ index, membership, term }: SnapshotMeta): Buffer {
  // A demoted learner is different from one that is waiting to be promoted.
  const members = membership.members.map(({ demoted, id, raftAddress, role }) => {
    return { id, standing: demoted === true ? 'demoted' : role, raftAddress } as const
  })
  return encodeRecord(INSTALLED_KEY, index, 0, installedPayload.encode({ index, term, members }))
}

/** Throws InsiError RECORD_CORRUPT. */
export function decodeInstalled(record: Buffer): SnapshotMeta {
  const { index, members, term } = installedPayload.decode(decodeRecord(INSTALLED_KEY, record).payload)
  const memberOf = ({ id, raftAddress, standing }: (typeof members)[number]): Member =>
    standing === 'demoted' ? { id, role: 'learner', raftAddress, demoted: true } : { id, role: standing, raftAddress }
  return { index, term, membership: { members: members.map(memberOf) } }
}

// Restoring a cluster from a backup loses the events that the original cluster published after the backup was made. Subscribers that resume
// from before the restore are notified of the gap.

export const LOST_EVENTS_KEY = metaKey('lost-events')

/** Number of restores recorded individually. Older ones are merged into one larger gap. */
const RESTORES_MAX = 16
/** Minimum number of IDs skipped by a restore, in case the machine's clock is behind. */
const SKIPPED_IDS_MIN = 2 ** 32
/** No cluster publishes more than one event per microsecond, so an ID derived from the time is greater than all existing ones. */
const IDS_PER_MS = 1_000

const lostEvents = struct({ after: safeInteger, through: safeInteger, nextTenantId: uint32 })
/** Events with after < id <= through are lost. This only affects tenants that existed then, whose IDs are below `nextTenantId`. */
export type LostEvents = ValueOf<typeof lostEvents>

const lossesPayload = payloadOf('the lost events', countedList(uint8, lostEvents))

/**
 * The ID of the first event after a restore at `nowMs`. It is greater than all IDs used after the backup, whether by the original cluster
 * or by any other cluster restored from the same backup.
 */
export function firstEventIdAfterRestore(nextEventId: number, nowMs: number): number {
  return Math.max(nextEventId + SKIPPED_IDS_MIN, nowMs * IDS_PER_MS)
}

/** Adds a restore to the end of `earlier`. */
export function withRestore(earlier: readonly LostEvents[], lost: LostEvents): LostEvents[] {
  const all = [...earlier, lost]
  if (all.length <= RESTORES_MAX) return all
  const [first, second, ...rest] = all
  return [{ ...must(second, 'there are several'), after: must(first, 'there are several').after }, ...rest]
}

/** The first loss after `position`. */
export function nextLoss(losses: readonly LostEvents[], tenantId: TenantId, position: number): LostEvents | undefined {
  return losses.find((lost) => position < lost.through && tenantId < lost.nextTenantId)
}

export function encodeLostEvents(losses: readonly LostEvents[], index: number): Buffer {
  return encodeRecord(LOST_EVENTS_KEY, index, 0, lossesPayload.encode(losses))
}

/** Throws InsiError RECORD_CORRUPT. */
export function decodeLostEvents(record: Buffer | undefined): readonly LostEvents[] {
  return record === undefined ? [] : lossesPayload.decode(decodeRecord(LOST_EVENTS_KEY, record).payload)
}
