// Requests between the services of different nodes, and their binary format. They bypass the log, because they are only useful for a moment,
// and any of them can be lost. Replication only transports them, over its existing connections.
import {
  added,
  always,
  boolean,
  bytes,
  choice,
  double,
  list,
  nullable,
  string,
  struct,
  uint,
} from '../base/binary-fields.ts'
import type { TaggedValue, ValueOf } from '../base/binary-fields.ts'

const rateSubject = struct({
  tenantId: uint,
  rateClass: choice(['data', 'events']),
  /** Null for the tenant. */
  keyUuid: nullable(string),
})

const rateTokenDemand = struct({
  ...rateSubject.fields,
  /** Tokens that the node owes, or that its requests are waiting for. */
  waiting: uint,
  /** If `whole`, tokens that the request uses as well, but that do not have to be available yet. Otherwise it is ignored. */
  extra: uint,
  /** The `waiting` tokens are for a single request, which needs all of them or none. */
  whole: boolean,
})

const rateTokenGrant = struct({
  granted: uint,
  /** If not 0, no more tokens will be available for this many milliseconds. See also ASK_AGAIN in services/admission/rates/credit.ts. */
  waitMs: double,
})

const readyContent = struct({
  contentId: bytes,
  sha256: bytes,
  sizeBytes: uint,
  /** Guessed from the content. */
  contentType: string,
  deadlineMs: uint,
  /** Those of the first part of an upload. */
  headers: added(string, ''),
})

const unfinishedUpload = struct({
  /** Identifies it among those of the tenant. Ends with the ID that the client chose. */
  upload: string,
  key: bytes,
  receivedBytes: uint,
  sizeBytes: uint,
})

const cachePoint = struct({ term: uint, index: uint })
/** The value is null if the record was deleted. Only then is the revision needed. */
const cacheRecords = list(struct({ key: bytes, value: nullable(bytes), revision: uint }))
const cacheBatch = struct({ through: cachePoint, records: cacheRecords })

/** New types must be added at the end. */
export const SERVICE_REQUESTS = {
  /** Asks the leader for rate limit tokens. */
  tokens: struct({ demands: list(rateTokenDemand) }),
  /** Asks a member for its own operation rates. */
  operations: struct({}),
  /** Asks a member to apply everything that was committed before it received the request. */
  'catch-up': struct({}),
  /**
   * Asks for a piece of a blob's content. With a length of 0, asks whether there is any content after `offset`. If the content is
   * still arriving, the answer can take up to BLOB_POLL_MS.
   */
  'blob-read': struct({ contentId: string, offset: uint, length: uint }),
  /** Asks a member to copy content from the sender, and to keep it until its state's time has passed `untilMs`. */
  'blob-hold': struct({ contentId: string, untilMs: uint }),
  /** Tells a member that no blob will have this content. */
  'blob-drop': struct({ contentId: string }),
  /**
   * Asks how much a node has received of an upload that takes several requests. `commitId` identifies the request that turns the upload
   * into a blob and therefore needs its `content`. Ends any request that is still sending part of the upload. With `isOver`, the node can
   * forget the upload or, if there is a `commitId`, only that request.
   */
  'upload-find': struct({ tenantId: uint, upload: string, commitId: nullable(string), isOver: boolean }),
  /** Ask a member which requests it has served, and which problems it has. See services/monitoring/node-reports.ts. */
  requests: struct({}),
  problems: struct({}),
  /** See redis/nodes/questions.ts. */
  redis: struct({ json: string }),
  /** Asks a member for the unfinished uploads of a tenant. */
  uploads: struct({ tenantId: uint }),
  /** No longer used. It stays, because a message's position is its code. */
  'cache-write': struct({ command: bytes }),
  /** Asks the leader how far the cache's copy on this node must be to contain every acknowledged write. */
  'cache-read': struct({}),
  /**
   * The leader of `term` sends the changes after a point, and how far all in-sync copies have them. `partCount` is the number of
   * `cache-part` messages before this one. Their records belong to the only batch.
   */
  'cache-changes': struct({
    term: uint,
    after: cachePoint,
    commonIndex: uint,
    batches: list(cacheBatch),
    partCount: uint,
  }),
  /** Records of a batch that is too large for a single message. */
  'cache-part': struct({ term: uint, part: uint, records: cacheRecords }),
  /** The leader of `term` asks what a member has. The member then ignores earlier leaders. */
  'cache-join': struct({ term: uint }),
  /** The leader of `term` replaces the member's copy of the cache. `data` is a part of a snapshot, and is empty after the last one. */
  'cache-copy': struct({ term: uint, part: uint, data: bytes }),
  /** The new leader of `term` asks a member to send it its whole copy. */
  'cache-fetch': struct({ term: uint }),
  /** Tells the leader which entries were read on a member, so that others are evicted first. */
  'cache-used': struct({ keys: list(bytes) }),
  /** Asks a member which tenants its configuration declares. */
  declarations: struct({}),
  /** Asks the leader of `term` for a read lease for the copy `runId`. */
  'cache-lease': struct({ term: uint, runId: uint }),
  /** Asks the leader to read the cache for a member whose copy is behind. See cache/forwarded-reads.ts. */
  'cache-query': struct({
    kind: choice(['get', 'listKeys', 'list', 'count', 'groups']),
    tenantId: uint,
    keys: list(bytes),
    prefix: bytes,
    after: nullable(bytes),
    offset: uint,
    limit: uint,
    reverse: boolean,
    sizeBytesMax: uint,
    groupsBytesMax: uint,
  }),
  /**
   * Asks the leader of `term` to apply a command to the cache. It can be sent again with `isRepeated`. No attempt was applied up to
   * `afterIndex`.
   */
  'cache-propose': struct({
    senderId: uint,
    sequence: uint,
    term: uint,
    isRepeated: boolean,
    afterIndex: uint,
    command: bytes,
  }),
  /**
   * Asks the leader of `term` to run scripts and transactions for an API key, which is null for root. A job stream has one request at a time, and
   * `sequence` grows. See src/executor.
   */
  jobs: struct({
    jobStreamId: bytes,
    sequence: uint,
    term: uint,
    isRepeated: boolean,
    tenantId: uint,
    keyUuid: nullable(string),
    space: choice(['value', 'cache']),
    work: bytes,
  }),
  /** Asks for a piece of what is too large for one message. Without a `number`, says that it has arrived. See parcels.ts. */
  parcel: struct({ id: uint, number: nullable(uint) }),
  /** Asks the leader not to begin large commits for a moment. */
  'backup-waits': struct({}),
  /** The leader asks a member not to allow requests on credit for a while. See services/admission/rates/credit.ts. */
  'credit-recall': struct({ subject: rateSubject, durationMs: uint }),
  /** Asks a member which tenants it works for. See services/admission/work-shares.ts. */
  work: struct({}),
  /** Tells a member that load may make the sender pause. See services/admission/strain.ts. */
  strained: struct({}),
  /** Adds `data` to a member's upload if that ends at `offset`. Without data, only asks. See services/files/part-relay.ts. */
  'upload-piece': struct({ tenantId: uint, upload: string, offset: uint, size: uint, data: bytes }),
  /** Asks a voter how long its disk typically needs. See services/admission/commit-time.ts. */
  'sync-time': struct({}),
  /** Asks a member about its copy of the cache. See cache/replication/copy-guard.ts. */
  'cache-status': struct({}),
  /** Asks a member to join a compaction, or to take its next step. See services/maintenance/compaction. */
  compaction: struct({ memberId: string, runId: uint, isFirst: boolean, ignoresArchive: boolean }),
  /** Asks a member how far the log is archived. */
  archived: struct({}),
  /** Asks the leader to pause a tenant's large commits and mixed writes. It answers when the pause begins. */
  'export-waits': struct({ tenantId: uint, durationMs: uint }),
}

/** The response to each type of request, in the same order. */
export const SERVICE_RESPONSES = {
  /** One grant for each demand, in the same order. Empty if the node is not the leader. */
  tokens: struct({ grants: list(rateTokenGrant) }),
  /** `rates`: in the order of OPERATION_KINDS. `entities`: the ones with the most requests. */
  operations: struct({ rates: list(double), entities: list(struct({ tenantId: uint, perSecond: double })) }),
  /** The member that has caught up. A different incarnation of the node could respond at the same address. */
  'catch-up': struct({ memberId: string }),
  /** `availableBytes`: what the node has so far, or all of it if `isWhole`. */
  'blob-read': struct({ isFound: boolean, isWhole: boolean, availableBytes: uint, data: bytes }),
  /** `sha256` is null until the member has all of the content on its disk. */
  'blob-hold': struct({ receivedBytes: uint, sha256: nullable(bytes) }),
  'blob-drop': struct({}),
  /** `contentId` is empty if the node does not have the upload. */
  'upload-find': struct({ contentId: string, receivedBytes: uint, content: nullable(readyContent) }),
  requests: struct({ json: string }),
  problems: struct({ json: string }),
  redis: struct({ json: string }),
  uploads: struct({ uploads: list(unfinishedUpload) }),
  /** `result` is only present if the command was `applied`. `log`: it belongs in the log. `errorCode` is empty unless it has failed. */
  'cache-write': struct({ outcome: choice(['applied', 'failed', 'log']), result: nullable(bytes), errorCode: string }),
  /** `point` is null if the node is not the leader, or if the cache is not in memory. */
  'cache-read': struct({ point: nullable(cachePoint), isInMemory: boolean }),
  /** False if the member has other content, or knows a later leader. */
  'cache-changes': struct({ isAccepted: boolean }),
  'cache-part': struct({ isAccepted: boolean }),
  /**
   * `points`: what the member has applied, and what it has received since then. Empty without a copy. `runId` identifies the copy.
   * `isLoading`: the member cannot answer yet.
   */
  'cache-join': struct({ points: list(cachePoint), runId: uint, isLoading: boolean }),
  'cache-copy': struct({ isAccepted: boolean }),
  'cache-fetch': struct({ isDone: boolean }),
  'cache-used': struct({}),
  /** A hash of each declaration. */
  declarations: struct({ fingerprints: list(string) }),
  'cache-lease': struct({ isGranted: boolean }),
  /** Null if the node cannot answer. */
  'cache-query': struct({ result: nullable(bytes) }),
  'cache-propose': struct({
    outcome: choice(['applied', 'failed', 'log', 'forgotten']),
    result: nullable(bytes),
    errorCode: string,
    commonIndex: uint,
  }),
  /** `errorCode` is empty unless the request has failed, and `forgotten` if the outcome of an earlier attempt is no longer known. */
  jobs: struct({
    outcomes: list(bytes),
    isAlone: boolean,
    errorCode: string,
    /** Only for a sender that has asked for them. */
    reports: added(nullable(bytes), null),
    /** The leader has kept the texts of the scripts. Only for a sender that has listed `textHashes`. */
    keepsTexts: added(boolean, false),
  }),
  /** Null if the node no longer has the parcel. */
  parcel: struct({ piece: nullable(bytes), sizeBytes: uint }),
  'backup-waits': struct({}),
  /**
   * Answers `identity` for a node without data whose identity marker names a cluster, or cannot be read (`markedClusterId` is null).
   */
  marked: struct({
    nodeId: string,
    clusterId: always(null),
    leader: always(null),
    path: string,
    markedClusterId: nullable(string),
  }),
  /** The credit that the member had used. It no longer owes these tokens. */
  'credit-recall': struct({ owed: uint }),
  work: struct({
    entities: list(
      struct({ tenantId: uint, perSecond: double, idleMs: double, busyQueueCount: uint, waitingCount: uint }),
    ),
  }),
  strained: struct({}),
  'upload-piece': struct({
    /** Null if the member does not have the upload, or could not store the piece. */
    receivedBytes: nullable(uint),
    contentType: string,
    /** Why the piece was rejected. `details` is JSON. */
    refusal: nullable(struct({ code: string, message: string, details: string })),
  }),
  'sync-time': struct({ syncMs: double }),
  'cache-status': struct({
    runId: uint,
    sizeBytes: uint,
    /** The member serves the cache, or follows the primary. */
    hasCache: boolean,
    /** Whether it wants to stop. */
    plan: choice(['stays', 'waits', 'released']),
    /** It cannot stop, because the others need its copy. */
    isNeeded: boolean,
  }),
  /** `text`: what it does, or why it has failed. `full`: it has failed for lack of room. */
  compaction: struct({ state: choice(['working', 'done', 'failed', 'full']), text: string, left: list(string) }),
  /** Null if it knows of no archive. */
  archived: struct({ index: nullable(uint) }),
  'export-waits': struct({}),
}

/** What has a rate limit: a tenant, or one of its API keys. The limit of a key applies to all of its requests together. */
export type RateSubject = ValueOf<typeof rateSubject>
/** The kind of request that a token bucket limits. */
export type RateClass = RateSubject['rateClass']
/** A demand for rate limit tokens. */
export type RateTokenDemand = ValueOf<typeof rateTokenDemand>
export type RateTokenGrant = ValueOf<typeof rateTokenGrant>
/** Content that a majority of the voters has on disk. They keep it until the state's time has passed `deadlineMs`. */
export type ReadyContent = ValueOf<typeof readyContent>
/** An upload that takes several requests and is not a blob yet. */
export type UnfinishedUpload = ValueOf<typeof unfinishedUpload>
/** Identifies the content of the cache by the last command, and the term in which it was applied. */
export type CachePoint = ValueOf<typeof cachePoint>
/** Records that were written together. */
export type CacheBatch = ValueOf<typeof cacheBatch>

export type ServiceRequest = TaggedValue<typeof SERVICE_REQUESTS>
export type ServiceResponse = TaggedValue<typeof SERVICE_RESPONSES>
export type ServiceRequestType = ServiceRequest['type']
export type ServiceRequestOf<Type extends ServiceRequestType> = Extract<ServiceRequest, { readonly type: Type }>
export type ServiceResponseTo<Type extends ServiceRequestType> = Extract<ServiceResponse, { readonly type: Type }>

/** `address` is the sender's. Returns null to send no response. */
export type ServiceResponder<Type extends ServiceRequestType> = (
  request: ServiceRequestOf<Type>,
  address: string,
) => ServiceResponseTo<Type> | null | Promise<ServiceResponseTo<Type> | null>
