// Arbitrary peer messages for property tests.
import * as fc from 'fast-check'
import { SLOW_CAUSES } from '../../src/contract/cluster-view.ts'
import type { Message } from '../../src/raft/types.ts'
import type { PeerMessage, PeerRequest, PeerResponse } from '../../src/replication/peer-messages.ts'
import { unicodeText } from './text-arbitrary.ts'

const uint = fc.oneof(fc.nat(300), fc.maxSafeNat())
const text = fc.oneof(fc.string(), unicodeText, fc.constant('a'.repeat(300)))
const id = fc.oneof(fc.constantFrom('node0/2c8a', 'node1/77fe'), text)
const bytes = fc.uint8Array({ maxLength: 300 })
const member = fc.oneof(
  fc.record({ id, role: fc.constantFrom('voter' as const, 'learner' as const), raftAddress: text }),
  fc.record({ id, role: fc.constant('learner' as const), raftAddress: text, demoted: fc.constant(true as const) }),
)
const membership = fc.record({ members: fc.array(member, { maxLength: 5 }) })
const snapshotMeta = fc.record({ index: uint, term: uint, membership })
const kind = fc.constantFrom('command' as const, 'noop' as const, 'membership' as const)
const scatteredEntries = fc.array(fc.record({ index: uint, term: uint, kind, data: bytes }), { maxLength: 8 })
const base = { from: id, to: id, term: uint }

const appendEntries = fc
  .record({
    ...base,
    type: fc.constant('AppendEntries' as const),
    prevLogIndex: uint,
    prevLogTerm: uint,
    entries: scatteredEntries,
    leaderCommit: uint,
    readRound: uint,
    contiguous: fc.boolean(),
  })
  .map(({ contiguous, ...message }) => {
    if (!contiguous) return message
    const first = Math.min(message.prevLogIndex, 2 ** 50) + 1
    const term = message.prevLogTerm
    return { ...message, entries: message.entries.map((entry, at) => ({ ...entry, index: first + at, term })) }
  })

const raftMessage: fc.Arbitrary<Message> = fc.oneof(
  appendEntries,
  fc.record({
    ...base,
    type: fc.constant('RequestVote' as const),
    preVote: fc.boolean(),
    lastLogIndex: uint,
    lastLogTerm: uint,
    leadershipTransfer: fc.boolean(),
  }),
  fc.record({
    ...base,
    type: fc.constant('RequestVoteResponse' as const),
    preVote: fc.boolean(),
    voteGranted: fc.boolean(),
  }),
  fc.record({
    ...base,
    type: fc.constant('AppendEntriesResponse' as const),
    success: fc.boolean(),
    matchIndex: uint,
    hintIndex: uint,
    hintTerm: uint,
    readRound: uint,
  }),
  fc.record({ ...base, type: fc.constant('InstallSnapshot' as const), snapshot: snapshotMeta }),
  fc.record({ ...base, type: fc.constant('InstallSnapshotResponse' as const), matchIndex: uint }),
  fc.record({ ...base, type: fc.constant('TimeoutNow' as const) }),
  fc.record({ ...base, type: fc.constant('ReadIndexRequest' as const), requestId: uint }),
  fc.record({
    ...base,
    type: fc.constant('ReadIndexResponse' as const),
    requestId: uint,
    readIndex: fc.option(uint, { nil: null }),
  }),
)

const type = <const Type extends string>(name: Type): fc.Arbitrary<Type> => fc.constant(name)
const double = fc.double({ noNaN: true })

const cachePoint = fc.record({ term: uint, index: uint })
const fewBytes = fc.uint8Array({ maxLength: 20 })
const cacheRecord = fc.record({ key: fewBytes, value: fc.option(fewBytes, { nil: null }), revision: uint })
const cacheRecords = fc.array(cacheRecord, { maxLength: 3 })

const request: fc.Arbitrary<PeerRequest> = fc.oneof(
  fc.record({ type: type('identity') }),
  fc.record({ type: type('join'), nodeId: text, memberId: id, raftAddress: text }),
  fc.record({ type: type('admin'), json: text }),
  fc.record({
    type: type('tokens'),
    demands: fc.array(
      fc.record({
        tenantId: uint,
        rateClass: fc.constantFrom('data' as const, 'events' as const),
        keyUuid: fc.option(id, { nil: null }),
        waiting: uint,
        extra: uint,
        whole: fc.boolean(),
      }),
      { maxLength: 5 },
    ),
  }),
  fc.record({ type: type('operations') }),
  fc.record({ type: type('catch-up') }),
  fc.record({ type: type('blob-read'), contentId: text, offset: uint, length: uint }),
  fc.record({ type: type('blob-hold'), contentId: text, untilMs: uint }),
  fc.record({ type: type('blob-drop'), contentId: text }),
  fc.record({
    type: type('upload-find'),
    tenantId: uint,
    upload: text,
    commitId: fc.option(text, { nil: null }),
    isOver: fc.boolean(),
  }),
  fc.record({ type: type('requests') }),
  fc.record({ type: type('problems') }),
  fc.record({ type: type('uploads'), tenantId: uint }),
  fc.record({ type: type('redis'), json: text }),
  fc.record({ type: type('cache-write'), command: bytes }),
  fc.record({ type: type('cache-read') }),
  fc.record({
    type: type('cache-changes'),
    term: uint,
    after: cachePoint,
    commonIndex: uint,
    batches: fc.array(fc.record({ through: cachePoint, records: cacheRecords }), { maxLength: 3 }),
    partCount: uint,
  }),
  fc.record({ type: type('cache-part'), term: uint, part: uint, records: cacheRecords }),
  fc.record({ type: fc.constantFrom('cache-join' as const, 'cache-fetch' as const), term: uint }),
  fc.record({ type: type('cache-copy'), term: uint, part: uint, data: bytes }),
  fc.record({ type: type('cache-status') }),
  fc.record({
    type: type('compaction'),
    memberId: fc.string(),
    runId: uint,
    isFirst: fc.boolean(),
    ignoresArchive: fc.boolean(),
  }),
  fc.record({ type: type('archived') }),
  fc.record({ type: type('cache-used'), keys: fc.array(fewBytes, { maxLength: 3 }) }),
  fc.record({ type: type('declarations') }),
  fc.record({ type: type('cache-lease'), term: uint, runId: uint }),
  fc.record({
    type: type('cache-query'),
    kind: fc.constantFrom('get' as const, 'listKeys' as const, 'list' as const, 'count' as const, 'groups' as const),
    tenantId: uint,
    keys: fc.array(fewBytes, { maxLength: 3 }),
    prefix: fewBytes,
    after: fc.option(fewBytes, { nil: null }),
    offset: uint,
    limit: uint,
    reverse: fc.boolean(),
    sizeBytesMax: uint,
    groupsBytesMax: uint,
  }),
  fc.record({
    type: type('cache-propose'),
    senderId: uint,
    sequence: uint,
    term: uint,
    isRepeated: fc.boolean(),
    afterIndex: uint,
    command: bytes,
  }),
  fc.record({
    type: type('jobs'),
    jobStreamId: fewBytes,
    sequence: uint,
    term: uint,
    isRepeated: fc.boolean(),
    tenantId: uint,
    keyUuid: fc.option(text, { nil: null }),
    space: fc.constantFrom('value' as const, 'cache' as const),
    work: bytes,
  }),
  fc.record({ type: type('parcel'), id: uint, number: fc.option(uint) }),
  fc.record({ type: type('backup-waits') }),
  fc.record({ type: type('export-waits'), tenantId: uint, durationMs: uint }),
  fc.record({ type: type('work') }),
  fc.record({ type: type('strained') }),
  fc.record({ type: type('sync-time') }),
  fc.record({ type: type('upload-piece'), tenantId: uint, upload: text, offset: uint, size: uint, data: bytes }),
  fc.record({
    type: type('credit-recall'),
    subject: fc.record({
      tenantId: uint,
      rateClass: fc.constantFrom('data' as const, 'events' as const),
      keyUuid: fc.option(text),
    }),
    durationMs: uint,
  }),
)

const response: fc.Arbitrary<PeerResponse> = fc.oneof(
  fc.record({
    type: type('marked'),
    nodeId: text,
    clusterId: fc.constant(null),
    leader: fc.constant(null),
    path: text,
    markedClusterId: fc.option(text, { nil: null }),
  }),
  fc.record({
    type: type('identity'),
    nodeId: text,
    clusterId: fc.option(text, { nil: null }),
    leader: fc.option(fc.record({ memberId: id, raftAddress: text }), { nil: null }),
  }),
  fc.record({ type: type('join'), accepted: fc.constant(true as const), clusterId: text, membership }),
  fc.record({
    type: type('join'),
    accepted: fc.constant(false as const),
    reason: text,
    leaderAddress: fc.option(text, { nil: null }),
  }),
  fc.record({ type: type('admin'), json: text }),
  fc.record({ type: type('tokens'), grants: fc.array(fc.record({ granted: uint, waitMs: double }), { maxLength: 5 }) }),
  fc.record({
    type: type('operations'),
    rates: fc.array(double, { maxLength: 8 }),
    entities: fc.array(fc.record({ tenantId: uint, perSecond: double }), { maxLength: 3 }),
  }),
  fc.record({ type: type('catch-up'), memberId: id }),
  fc.record({
    type: type('blob-read'),
    isFound: fc.boolean(),
    isWhole: fc.boolean(),
    availableBytes: uint,
    data: bytes,
  }),
  fc.record({ type: type('blob-hold'), receivedBytes: uint, sha256: fc.option(bytes, { nil: null }) }),
  fc.record({ type: type('blob-drop') }),
  fc.record({
    type: type('upload-find'),
    contentId: text,
    receivedBytes: uint,
    content: fc.option(
      fc.record({
        contentId: bytes,
        sha256: bytes,
        sizeBytes: uint,
        contentType: text,
        deadlineMs: uint,
        headers: text,
      }),
      { nil: null },
    ),
  }),
  fc.record({ type: type('requests'), json: text }),
  fc.record({ type: type('problems'), json: text }),
  fc.record({
    type: type('uploads'),
    uploads: fc.array(fc.record({ upload: text, key: bytes, receivedBytes: uint, sizeBytes: uint }), { maxLength: 3 }),
  }),
  fc.record({ type: type('redis'), json: text }),
  fc.record({
    type: type('cache-write'),
    outcome: fc.constantFrom('applied' as const, 'failed' as const, 'log' as const),
    result: fc.option(bytes, { nil: null }),
    errorCode: text,
  }),
  fc.record({ type: type('cache-read'), point: fc.option(cachePoint, { nil: null }), isInMemory: fc.boolean() }),
  fc.record({
    type: fc.constantFrom('cache-changes' as const, 'cache-part' as const, 'cache-copy' as const),
    isAccepted: fc.boolean(),
  }),
  fc.record({
    type: type('cache-join'),
    points: fc.array(cachePoint, { maxLength: 3 }),
    runId: uint,
    isLoading: fc.boolean(),
  }),
  fc.record({ type: type('cache-fetch'), isDone: fc.boolean() }),
  fc.record({ type: type('cache-used') }),
  fc.record({
    type: type('compaction'),
    state: fc.constantFrom('working', 'done', 'failed', 'full'),
    text: fc.string(),
    left: fc.array(fc.string()),
  }),
  fc.record({ type: type('archived'), index: fc.option(uint) }),
  fc.record({
    type: type('cache-status'),
    runId: fc.nat(),
    sizeBytes: fc.nat(),
    hasCache: fc.boolean(),
    plan: fc.constantFrom('stays', 'waits', 'released'),
    isNeeded: fc.boolean(),
  }),
  fc.record({ type: type('declarations'), fingerprints: fc.array(fc.string(), { maxLength: 3 }) }),
  fc.record({ type: type('cache-lease'), isGranted: fc.boolean() }),
  fc.record({ type: type('cache-query'), result: fc.option(fewBytes, { nil: null }) }),
  fc.record({
    type: type('cache-propose'),
    outcome: fc.constantFrom('applied' as const, 'failed' as const, 'log' as const, 'forgotten' as const),
    result: fc.option(fewBytes, { nil: null }),
    errorCode: text,
    commonIndex: uint,
  }),
  fc.record({
    type: type('jobs'),
    outcomes: fc.array(fewBytes, { maxLength: 3 }),
    isAlone: fc.boolean(),
    errorCode: text,
    reports: fc.option(fewBytes),
    keepsTexts: fc.boolean(),
  }),
  fc.record({ type: type('parcel'), piece: fc.option(fewBytes), sizeBytes: uint }),
  fc.record({ type: type('backup-waits') }),
  fc.record({ type: type('export-waits') }),
  fc.record({ type: type('credit-recall'), owed: uint }),
  fc.record({ type: type('strained') }),
  fc.record({ type: type('sync-time'), syncMs: fc.double({ noNaN: true }) }),
  fc.record({
    type: type('upload-piece'),
    receivedBytes: fc.option(uint, { nil: null }),
    contentType: text,
    refusal: fc.option(fc.record({ code: text, message: text, details: text }), { nil: null }),
  }),
  fc.record({
    type: type('work'),
    entities: fc.array(
      fc.record({ tenantId: uint, perSecond: uint, idleMs: uint, busyQueueCount: uint, waitingCount: uint }),
    ),
  }),
)

/** Any message that one node may send to another. */
export const peerMessage: fc.Arbitrary<PeerMessage> = fc.oneof(
  { weight: 6, arbitrary: fc.record({ type: type('Raft'), message: raftMessage }) },
  { weight: 3, arbitrary: fc.record({ type: type('Request'), requestId: uint, request }) },
  { weight: 3, arbitrary: fc.record({ type: type('Response'), requestId: uint, response }) },
  fc.record({
    type: type('ProposeRequest'),
    requestId: uint,
    commands: fc.array(bytes, { maxLength: 8 }),
    traced: fc.boolean(),
  }),
  fc.record({
    type: type('TrackedProposal'),
    requestId: uint,
    commands: fc.array(bytes, { maxLength: 8 }),
    traced: fc.boolean(),
    senderId: uint,
    term: uint,
  }),
  fc.record({
    type: type('ProposeResponse'),
    requestId: uint,
    results: bytes,
    isWhole: fc.boolean(),
    phasesMs: fc.array(fc.double({ min: 0, max: 1e6, noNaN: true }), { maxLength: 5 }),
  }),
  fc.record({
    type: type('ProposeResponse'),
    requestId: uint,
    error: fc.record({ code: text, message: text, outcomeUnknown: fc.boolean() }),
  }),
  fc.record({
    type: type('SnapshotChunk'),
    transferId: uint,
    term: uint,
    sequence: uint,
    meta: fc.option(snapshotMeta, { nil: null }),
    last: fc.boolean(),
    data: bytes,
  }),
  fc.record({ type: type('SnapshotChunkAck'), transferId: uint, sequence: uint, ok: fc.boolean() }),
  fc.record({ type: type('SnapshotRequest') }),
  fc.record({ type: type('StateHash'), index: uint, hash: double }),
  fc.record({
    type: type('DiskRoomReport'),
    room: fc.constantFrom('ample' as const, 'short' as const, 'full' as const),
    isCopying: fc.boolean(),
    isClusterFull: fc.boolean(),
  }),
  fc.record({ type: type('ClockReport'), wallMs: double, timeMs: double, isQuestion: fc.boolean() }),
  fc.record({
    type: type('VersionReport'),
    versions: fc.array(fc.record({ memberId: fc.string(), version: fc.nat(), runNumber: fc.nat() })),
  }),
  fc.record({ type: type('Introduction') }),
  fc.record({ type: type('RemovedNotice') }),
  fc.record({ type: type('OutdatedNotice'), run: text }),
  fc.record({
    type: type('PaceReport'),
    startedMs: double,
    sentMs: double,
    isFit: fc.boolean(),
    pace: fc.record({
      sync: fc.option(fc.record({ lowMs: double, highMs: double })),
      wait: fc.option(fc.record({ lowMs: double, highMs: double })),
      links: fc.array(
        fc.record({ to: text, usualMs: double, span: fc.option(fc.record({ lowMs: double, highMs: double })) }),
        { maxLength: 4 },
      ),
      cores: double,
      bytesPerSecond: double,
      isCopying: fc.boolean(),
    }),
    judgment: fc.record({
      slow: fc.option(fc.record({ member: text, cause: fc.constantFrom(...SLOW_CAUSES) })),
      calmRounds: uint,
      probationRounds: uint,
      handovers: fc.option(fc.record({ count: uint, from: fc.option(text), ageRounds: uint, calmRounds: uint })),
    }),
  }),
  fc.record({ type: type('PaceEcho'), startedMs: double, sentMs: double }),
  fc.record({ type: type('SuccessorReport'), avoided: fc.array(text, { maxLength: 4 }) }),
  fc.record({ type: type('ChoiceNotice') }),
)
