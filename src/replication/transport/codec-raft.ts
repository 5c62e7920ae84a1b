// The binary format of Raft messages between peers. It is optimized for AppendEntries. An entry needs only one byte in addition to its data
// if its index follows the previous one and its term is the same, which is true for almost all entries.
import { boolean, choice, list, nullable, readCount, string, struct, tagged, uint } from '../../base/binary-fields.ts'
import type { Field } from '../../base/binary-fields.ts'
import { MalformedBytes } from '../../base/byte-codec.ts'
import type { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import type { AppendEntries, Entry, EntryKind, Member, Membership, Message, SnapshotMeta } from '../../raft/types.ts'

const KINDS = ['command', 'noop', 'membership'] as const satisfies readonly EntryKind[]
const KIND_MASK = 0b0011
const OTHER_TERM = 0b0100
const OTHER_INDEX = 0b1000
const ENTRY_FLAGS = KIND_MASK | OTHER_TERM | OTHER_INDEX
/** Estimated size of an entry without its data. */
const ENTRY_OVERHEAD_BYTES = 4

/** A demoted learner is different from one that is waiting to be promoted. */
const storedMember = struct({ id: string, standing: choice(['learner', 'voter', 'demoted']), raftAddress: string })

const member: Field<Member> = {
  write: (writer, { id, role, raftAddress, demoted }) =>
    storedMember.write(writer, { id, standing: demoted === true ? 'demoted' : role, raftAddress }),
  read: (reader) => {
    const { id, standing, raftAddress } = storedMember.read(reader)
    if (standing === 'demoted') return { id, role: 'learner', raftAddress, demoted: true }
    return { id, role: standing, raftAddress }
  },
}

export const membership: Field<Membership> = struct({ members: list(member) })

export const snapshotMeta: Field<SnapshotMeta> = struct({ index: uint, term: uint, membership })

const header = { from: string, to: string, term: uint }

const appendHeader = struct({ ...header, prevLogIndex: uint, prevLogTerm: uint, leaderCommit: uint, readRound: uint })

const appendEntries: Field<Omit<AppendEntries, 'type'>> = {
  write: (writer, message) => {
    appendHeader.write(writer, message)
    writeEntries(writer, message)
  },
  read: (reader) => {
    const message = appendHeader.read(reader)
    return { ...message, entries: readEntries(reader, message) }
  },
}

export const raftMessage: Field<Message> = tagged({
  RequestVote: struct({
    ...header,
    preVote: boolean,
    lastLogIndex: uint,
    lastLogTerm: uint,
    leadershipTransfer: boolean,
  }),
  RequestVoteResponse: struct({ ...header, preVote: boolean, voteGranted: boolean }),
  AppendEntries: appendEntries,
  AppendEntriesResponse: struct({
    ...header,
    success: boolean,
    matchIndex: uint,
    hintIndex: uint,
    hintTerm: uint,
    readRound: uint,
  }),
  InstallSnapshot: struct({ ...header, snapshot: snapshotMeta }),
  InstallSnapshotResponse: struct({ ...header, matchIndex: uint }),
  TimeoutNow: struct(header),
  ReadIndexRequest: struct({ ...header, requestId: uint }),
  ReadIndexResponse: struct({ ...header, requestId: uint, readIndex: nullable(uint) }),
})

function writeEntries(writer: ByteWriter, { entries, prevLogIndex, prevLogTerm }: Omit<AppendEntries, 'type'>): void {
  writer.varint(entries.length)
  writer.expect(entries.reduce((sizeBytes, { data }) => sizeBytes + ENTRY_OVERHEAD_BYTES + data.length, 0))
  let expectedIndex = prevLogIndex + 1
  let term = prevLogTerm
  for (const entry of entries) {
    const otherTerm = entry.term === term ? 0 : OTHER_TERM
    const otherIndex = entry.index === expectedIndex ? 0 : OTHER_INDEX
    writer.uint8(KINDS.indexOf(entry.kind) | otherTerm | otherIndex)
    if (otherTerm !== 0) writer.varint(entry.term)
    if (otherIndex !== 0) writer.varint(entry.index)
    writer.varint(entry.data.length).raw(entry.data)
    term = entry.term
    expectedIndex = entry.index + 1
  }
}

function readEntries(reader: ByteReader, previous: Pick<AppendEntries, 'prevLogIndex' | 'prevLogTerm'>): Entry[] {
  const entries: Entry[] = []
  let index = previous.prevLogIndex
  let term = previous.prevLogTerm
  for (let left = readCount(reader); left > 0; left -= 1) {
    const flags = reader.uint8()
    const kind = KINDS[flags & KIND_MASK]
    if (kind === undefined || flags > ENTRY_FLAGS) throw new MalformedBytes('a log entry has an unknown kind')
    if ((flags & OTHER_TERM) !== 0) term = reader.varint()
    index = (flags & OTHER_INDEX) === 0 ? index + 1 : reader.varint()
    entries.push({ index, term, kind, data: reader.raw(reader.varint()) })
  }
  return entries
}
