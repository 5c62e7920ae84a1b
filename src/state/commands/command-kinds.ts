// Describes the commands by their fields, in the order in which they are encoded. Not included: the operations, which are so frequent that
// they have a faster codec (operation-codec.ts), and commands that contain others (command-codec.ts).
import { assert } from '../../base/assert.ts'
import { added, boolean, choice, nullable, struct, tagged } from '../../base/binary-fields.ts'
import type { Field, FieldsOf, ValueOf } from '../../base/binary-fields.ts'
import { MalformedBytes } from '../../base/byte-codec.ts'
import { blobContent, blobExpectation } from './blob-codec.ts'
import {
  bytesOfSize,
  countedList,
  longBytes,
  pairOf,
  shortBytes,
  shortText,
  uint16,
  uint32,
  uint48,
} from './fixed-size-fields.ts'
import { allLimits, grantOrNull, partialLimits } from './tenant-codec.ts'

/** Maximum number of records that one entity.purge, kv.delete-range or expiry.sweep can remove. Limits how long a command can take. */
export const PURGE_COUNT_MAX = 65_536
/** Maximum number of items in a list. */
const LIST_LENGTH_MAX = 65_536

export const SESSION_ID_BYTES = 16

const space = choice(['value', 'cache'])

const countMax: Field<number> = {
  write: uint32.write,
  read: (reader) => {
    const count = reader.uint32()
    if (count < 1 || count > PURGE_COUNT_MAX) throw new MalformedBytes('countMax is out of range')
    return count
  },
}

const listLength: Field<number> = {
  write: uint32.write,
  read: (reader) => {
    const length = reader.uint32()
    if (length > LIST_LENGTH_MAX) throw new MalformedBytes('the list is too long')
    return length
  },
}

const RESTORED_KINDS = [
  { space: 'value', evict: false },
  { space: 'cache', evict: false },
  { space: 'cache', evict: true },
  { space: 'value', evict: false, isCollection: true },
  { space: 'cache', evict: false, isCollection: true },
  { space: 'cache', evict: true, isCollection: true },
] as const

const restoredContent = struct({
  /** 0 means no expiration. */
  expiresAtMs: uint48,
  key: shortBytes,
  value: longBytes,
})

/** A value or cache entry from a backup. `evict`: whether the cache entry can be evicted. */
export type RestoredRecord = ValueOf<typeof restoredContent> & {
  readonly space: ValueOf<typeof space>
  readonly evict: boolean
  readonly isCollection?: boolean
}

/** Begins with its position in RESTORED_KINDS. */
const restoredRecord: Field<RestoredRecord> = {
  write: (writer, record) => {
    const code = RESTORED_KINDS.findIndex(
      (one) =>
        one.space === record.space &&
        one.evict === record.evict &&
        'isCollection' in one === (record.isCollection ?? false),
    )
    assert(code !== -1, 'only cache entries can be evicted')
    restoredContent.write(writer.uint8(code), record)
  },
  read: (reader) => {
    const restoredKind = RESTORED_KINDS[reader.uint8()]
    if (restoredKind === undefined) throw new MalformedBytes('the space is unknown')
    return { ...restoredKind, ...restoredContent.read(reader) }
  },
}

/**
 * `create`: the new tenant becomes an ordinary one with these limits. `replace`: its data replaces that of the tenant `replacedId`, which
 * keeps its keys and limits. The old data is removed like that of a deleted tenant. `discard`: removes what has been written.
 */
const restoreEnding = tagged({
  discard: struct({}),
  create: struct({ limits: allLimits }),
  replace: struct({ replacedId: uint32 }),
})
export type RestoreEnding = ValueOf<typeof restoreEnding>

interface Kind<Body> {
  /** Identifies the command in the log, so it must never change. */
  readonly code: number
  readonly body: Field<Body>
  /** Whether it may need more disk space than the data it replaces. See command-needs.ts. */
  readonly grows: boolean
}

function growing<Body extends object>(code: number, fields: FieldsOf<Body>): Kind<Readonly<Body>> {
  return { code, body: struct(fields), grows: true }
}

function steady<Body extends object>(code: number, fields: FieldsOf<Body>): Kind<Readonly<Body>> {
  return { code, body: struct(fields), grows: false }
}

const tenant = { tenantId: uint32 }

const commit = { space, ...tenant, id: uint48 }

const upload = { ...tenant, key: shortBytes, expected: blobExpectation, deadlineMs: uint48, ...blobContent }

/** What can keep a key from being added. A command without it has the version of 0.8.0. See isKeyLimitReached(). */
type KeyCheck = 'quota' | 'quota-and-name' | 'none' | undefined
const keyCheck: { readonly check?: Field<KeyCheck> } = {
  check: added(choice(['quota', 'quota-and-name', 'none']) as Field<KeyCheck>, undefined),
}

const declaration = {
  name: shortText,
  id: nullable(shortText),
  limits: partialLimits,
  chosen: tagged({
    keep: struct({}),
    none: struct({}),
    set: struct({ keyUuid: shortText, digest: shortBytes, isGuessable: boolean }),
  }),
  // Only for a new tenant, as in entity.create.
  keyUuid: shortText,
  scopeUuid: shortText,
  tokenDigest: shortBytes,
  defaultLimits: allLimits,
}

export const COMMAND_KINDS = {
  /** Deletes the first `countMax` keys with the prefix. Returns their number and whether any are left. */
  'kv.delete-range': steady(14, { space, ...tenant, prefix: shortBytes, countMax }),

  /** Creates a tenant with its key. */
  'entity.create': growing(16, {
    keyUuid: shortText,
    scopeUuid: shortText,
    name: shortText,
    /** SHA-256 of the token. Keeps the token valid after the instance secret has been rotated. Not a secret. */
    tokenDigest: shortBytes,
    /** From the configuration of the proposing node. */
    limits: allLimits,
  }),
  /** Creates or updates a tenant by its name. See declarations.ts for the fields and the rejections. */
  'entity.declare': growing(42, declaration),
  /** The same together with settings.set, so that the tenant's key never works without its settings. */
  'entity.declare-settings': growing(46, { ...declaration, cacheBits: uint16 }),
  /** The same with all that can be declared. Null leaves a setting as it is. A replaced chosen key is valid for another `overlapMs`. */
  'entity.declare-all': growing(57, {
    ...declaration,
    cacheBits: nullable(uint16),
    isProtected: nullable(boolean),
    overlapMs: uint48,
  }),
  /** Marks a tenant as being deleted. Its keys stop working immediately. Rejected with API_KEY_NOT_FOUND. */
  'entity.delete': steady(17, { keyUuid: shortText }),
  /** Removes up to `countMax` records of a tenant that is being deleted. The tenant itself is removed with the last record. */
  'entity.purge': steady(18, { ...tenant, countMax }),
  /** Changes the given limits. Rejected with ENTITY_NOT_FOUND. */
  'limits.set': steady(19, { ...tenant, limits: partialLimits }),
  /** Chooses the databases in which Redis clients use the cache. Rejected with ENTITY_NOT_FOUND. */
  'settings.set': steady(45, { ...tenant, cacheBits: uint16 }),
  /** Changes the settings that are not null. Rejected with ENTITY_NOT_FOUND. */
  'settings.change': steady(58, { ...tenant, isProtected: nullable(boolean), notifyBits: nullable(uint32) }),
  /** Rejected with ENTITY_NOT_FOUND. */
  'settings.tokens': steady(68, { ...tenant, hasStrictTokens: boolean }),
  /** Removes up to `countMax` expired records of a tenant, starting with those that expired first. */
  'expiry.sweep': steady(27, { ...tenant, countMax }),
  /** Removes up to `countMax` events of a tenant that are at least `retainMs` old, starting with the oldest. */
  'event.sweep': steady(70, { ...tenant, retainMs: uint48, countMax }),
  /** Only 0.8.0 and earlier write this, to raise the format of the state for the TTLs of hash fields. */
  'field-ttls.allow': steady(63, {}),
  /** The same for strings in pieces. */
  'string-pieces.allow': steady(66, {}),

  /** Creates another key of a tenant. Rejected with KEY_NAME_TAKEN, ALIAS_LIMIT_REACHED or KEY_LIMIT_REACHED. */
  'key.create': growing(20, {
    ...tenant,
    keyUuid: shortText,
    tokenDigest: shortBytes,
    name: shortText,
    /** Counts from the time of the command. 0 means no expiration. */
    ttlMs: uint48,
    /** Null creates an alias, which may do everything that the tenant's own key may do. */
    grant: grantOrNull,
    ...keyCheck,
  }),
  /** Deletes a key of a tenant, but not its own key. Rejected with API_KEY_NOT_FOUND. */
  'key.delete': steady(21, { ...tenant, keyUuid: shortText }),
  /**
   * Replaces a key of a tenant with one that has the same rights. The old key is valid for another `overlapMs`. If it is the tenant's own
   * key, the new one takes its place. Rejected with API_KEY_NOT_FOUND or KEY_LIMIT_REACHED.
   */
  'key.rotate': growing(28, {
    ...tenant,
    keyUuid: shortText,
    newKeyUuid: shortText,
    tokenDigest: shortBytes,
    overlapMs: uint48,
    ...keyCheck,
  }),
  /** Records that keys were used in the current period of KEY_USE_RESOLUTION_MS. */
  'keys.used': steady(29, { keyUuids: countedList(listLength, shortText) }),
  /**
   * Stores the secret from which tokens are derived, encrypted with the instance secret (see services/access/token-secret.ts).
   * Rejected with KEY_EXISTS if the stored one is not `replaces`, which is empty if there is none.
   */
  'key-secret.set': steady(30, { replaces: shortBytes, sealed: shortBytes }),
  /** Ends a console session. Its ID begins with its start time. Rejected with ENTITY_NOT_FOUND. */
  'session.end': steady(34, { ...tenant, sessionId: bytesOfSize(SESSION_ID_BYTES) }),

  /** Evicts cache entries of a tenant until `sizeBytes` of memory are free. */
  'cache.trim': steady(41, { ...tenant, sizeBytes: uint48 }),

  /** Only for the cache in memory. Stores a hold, which cache/mixed/hold.ts describes. */
  'hold.begin': steady(43, { id: shortBytes, hold: longBytes }),
  /** Applies the encoded command `ending` unless it is empty, and returns its result. If it is accepted, also removes the hold. */
  'hold.end': steady(44, { id: shortBytes, ending: longBytes }),

  // The steps of a large commit. See apply/large-commits.ts. If its lock is gone, they are rejected with KEY_NOT_FOUND.
  /** Keeps everything else away from the tenant's keys. Rejected with KEY_EXISTS until the previous commit has been cleared. */
  'commit.lock': steady(47, { ...commit, name: shortText, isMixed: boolean }),
  /** Stores a part, or a piece of the reply. With `isFree`, full disks do not stop it. */
  'commit.stage': growing(48, { ...commit, number: uint32, isFree: boolean, content: longBytes }),
  /** Checks the quotas. With a `receipt`, also decides the commit. `keptBytes` is what the changed keys need afterward. */
  'commit.check': growing(49, {
    ...commit,
    partCount: uint32,
    eventCount: uint32,
    addedBytes: uint48,
    keptBytes: uint48,
    isFree: boolean,
    isSplit: boolean,
    evict: boolean,
    receipt: nullable(struct({ key: shortBytes, sequence: uint48, value: longBytes })),
  }),
  /** Decides or drops a commit that is still open. The result has `succeeded` if it has been decided, now or before. */
  'commit.end': steady(50, { ...commit, isDecided: boolean }),
  /** Applies the next part. The result has `done` if the tenant is no longer locked. */
  'commit.step': steady(51, commit),
  /** Removes some of what is left after the lock has ended. The result has `done` if that was all. */
  'commit.clear': steady(52, commit),

  /** Takes a slot for a subscriber on a member. The result has the tenant's current `epoch`. Rejected with SUBSCRIBER_LIMIT_EXCEEDED. */
  'subscription.acquire': steady(22, { ...tenant, memberId: shortText }),
  /** Releases `count` slots that were acquired in `epoch`. Does nothing if the epoch is outdated, because its slots no longer exist. */
  'subscription.release': steady(23, { ...tenant, memberId: shortText, count: uint32, epoch: uint48 }),
  /**
   * Sets the number of slots that a member has for each tenant. `counts` has pairs of tenant ID and number. Tenants that are not listed get
   * 0. An empty list frees the slots of a dead member.
   */
  'subscription.report': steady(24, { memberId: shortText, counts: countedList(listLength, pairOf(uint32, uint32)) }),
  /** Revokes all slots of a tenant on all members and starts a new epoch. The result has `removedCount` and `epoch`. */
  'subscription.shake': steady(25, tenant),

  /**
   * Turns uploaded content into a key's blob. A majority of the voters has the content on disk and keeps it until the state's time is after
   * `deadlineMs`. From then on, the command is rejected with UPLOAD_EXPIRED.
   */
  'blob.put': growing(32, upload),
  /** The same for a blob with headers. */
  'blob.put-headers': growing(64, { ...upload, headers: shortText }),
  /**
   * Gives the blob of `key` the key `target`, which must be as `expected`. Its content keeps its ID. Rejected with KEY_NOT_FOUND, or with
   * BLOB_CHANGED unless `contentId` is null or that of the blob.
   */
  'blob.move': growing(65, {
    ...tenant,
    key: shortBytes,
    contentId: nullable(blobContent.contentId),
    target: shortBytes,
    expected: blobExpectation,
  }),
  /** Rejected with KEY_NOT_FOUND or BLOB_CHANGED. */
  'blob.delete': steady(33, { ...tenant, key: shortBytes, expected: blobExpectation }),

  // A tenant is restored from a backup in limited steps. Its data is written to a new tenant, which stays hidden until the end. The last
  // command makes it visible, next to the live tenant or in its place.
  /** Creates the new tenant. Rejected with RESTORE_UNDER_WAY if another restore is in progress, to limit the load on the cluster. */
  'restore.begin': growing(35, { keyUuid: shortText, scopeUuid: shortText, name: shortText, tokenDigest: shortBytes }),
  /** Adds records. An empty list only shows that the restore is still running. Rejected with ENTITY_NOT_FOUND if it has been abandoned. */
  'restore.write': growing(36, { ...tenant, records: countedList(listLength, restoredRecord) }),
  /** Rejected with ENTITY_NOT_FOUND if either tenant no longer exists. */
  'restore.end': steady(37, { ...tenant, ending: restoreEnding }),

  /** Adds a record for a change that is not a command to the audit log. For `note`, see AuditedCommand. */
  'audit.note': steady(39, { ...tenant, note: shortBytes }),
  /** Removes the oldest records from before `beforeMs` from the audit log, at most `countMax`. */
  'audit.sweep': steady(40, { beforeMs: uint48, countMax: uint32 }),
}

type CommandsOf<Kinds> = {
  readonly [Type in keyof Kinds]: Kinds[Type] extends Kind<infer Body>
    ? { readonly type: Type; readonly timeMs: number } & Body
    : never
}[keyof Kinds]
export type DescribedCommand = CommandsOf<typeof COMMAND_KINDS>
