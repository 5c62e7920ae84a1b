// What a node sends to the executor, what the executor sends to a thread, and what they get back.
import { must } from '../base/assert.ts'
import {
  added,
  boolean,
  bytes,
  choice,
  double,
  list,
  nullable,
  string,
  struct,
  tagged,
  uint,
} from '../base/binary-fields.ts'
import type { Field, ValueOf } from '../base/binary-fields.ts'
import { ByteReader, ByteWriter } from '../base/byte-codec.ts'
import { InsiError, LimitError, limitNameOf, messageOf } from '../base/errors.ts'
import type { LimitName } from '../base/errors.ts'
import { isErrorCode } from '../contract/errors.ts'
import { ANY_UPLOAD, PERMISSIONS, SPACES, isNarrow } from '../contract/grant.ts'
import type { Grant, Rule } from '../contract/grant.ts'
import { NoRoom, RedisError, Shortage, errorReplyText } from '../redis/protocol/errors.ts'
import type { Ticket } from '../services/admission/ticket.ts'
import type { Caller } from '../services/requests/caller.ts'
import { payloadOf } from '../state/commands/fixed-size-fields.ts'
import { patch } from '../state/commands/update-codec.ts'
import { commandReport } from './command-reports.ts'
import type { CommandReport } from './command-reports.ts'

/** Byte strings are always read as buffers. */
const buffer = bytes as unknown as Field<Buffer>
const space = choice(['value', 'cache'])
const database = struct({ space, number: uint })
const place = struct({ space, key: buffer })
export type Place = ValueOf<typeof place>

/** The revision of a missing key is 0. */
const seen = struct({ ...place.fields, revision: uint })
export type Seen = ValueOf<typeof seen>

const ruleList = list(
  struct({
    permissions: list(choice(PERMISSIONS)),
    spaces: list(choice(SPACES)),
    keyPrefixes: nullable(list(string)),
    topics: nullable(list(string)),
    requestsPerSecond: nullable(double),
  }),
)

/** Instead of a rate, for a rule that belongs to the same grant as the previous one. */
const SAME_GRANT = -1
/** Instead of a rate, for an entry with the `keys` and `db` of the previous rule. */
const NARROWS = -2
/** The same for an entry with the `topicNames` of the previous rule. */
const NAMES_TOPICS = -3
/** The same for its `maxValueBytes`. To 0.8.0, this entry begins another grant and allows nothing, so it never ignores the limit. */
const LIMITS_SIZE = -4

const narrowing = ({ db, keys }: Rule) => ({
  permissions: [],
  spaces: [],
  keyPrefixes: keys ?? null,
  topics: db === undefined ? null : [String(db)],
  requestsPerSecond: NARROWS,
})

const addition = (kind: number, topics: readonly string[]) => ({
  permissions: [],
  spaces: [],
  keyPrefixes: null,
  topics,
  requestsPerSecond: kind,
})

/** Jobs have no uploads. A release with one rule per grant requires all rules to match, so it allows less. */
const grants: Field<readonly Grant[]> = {
  write: (writer, all) =>
    ruleList.write(
      writer,
      all.flatMap(({ requestsPerSecond, rules }) =>
        rules.flatMap((rule, at) => [
          { ...rule, requestsPerSecond: at === 0 ? requestsPerSecond : SAME_GRANT },
          ...(isNarrow(rule) ? [narrowing(rule)] : []),
          ...(rule.topicNames ? [addition(NAMES_TOPICS, rule.topicNames)] : []),
          ...(rule.maxValueBytes === undefined ? [] : [addition(LIMITS_SIZE, [String(rule.maxValueBytes)])]),
        ]),
      ),
    ),
  read: (reader) => {
    const all: { rules: Rule[]; requestsPerSecond: number | null }[] = []
    for (const { requestsPerSecond, ...rule } of ruleList.read(reader)) {
      if (requestsPerSecond === NAMES_TOPICS || requestsPerSecond === LIMITS_SIZE) {
        const texts = rule.topics ?? []
        const member = requestsPerSecond === LIMITS_SIZE ? { maxValueBytes: Number(texts[0]) } : { topicNames: texts }
        Object.assign(must(all.at(-1)?.rules.at(-1), 'it follows a rule'), member)
        continue
      }
      if (requestsPerSecond === NARROWS) {
        const { keyPrefixes: keys, topics: db } = rule
        Object.assign(
          must(all.at(-1)?.rules.at(-1), 'it follows a rule'),
          keys && { keys },
          db && { db: Number(db[0]) },
        )
        continue
      }
      if (requestsPerSecond !== SAME_GRANT || all.length === 0) all.push({ rules: [], requestsPerSecond })
      all.at(-1)?.rules.push({ ...rule, ...ANY_UPLOAD })
    }
    return all
  },
}

/** A command as the client has sent it. That of a script has the script's text, also if the client has sent its hash. */
export interface JobCommand {
  readonly args: readonly Buffer[]
  readonly text: Buffer | null
  /** The client's node sets this before the job has its outcome or fails, if the executor has reported anything. */
  report?: CommandReport
  /** The keys of a read whose reply the client's node already has. If they are unchanged, it does not run, and its reply is empty. */
  known?: readonly Seen[]
}

/** A command with the keys that it will probably read. */
export interface JobPart {
  readonly command: JobCommand
  readonly hints: readonly Place[]
}

/** Commands that take effect together: a transaction, or a single script. */
export interface Job {
  readonly grants: readonly Grant[]
  /** Of the protocol. */
  readonly version: number
  /** Of the database that it starts with. */
  readonly number: number
  /** It only runs if these keys are unchanged. */
  readonly watched: readonly Seen[]
  readonly commands: readonly JobCommand[]
}

export interface Submitted {
  readonly caller: Caller
  readonly job: Job
  /** Keys that it will probably read. */
  readonly hints: readonly Place[]
  /** It only begins while this returns true. */
  readonly isWanted?: () => boolean
  /** Jobs from the same connection keep their order. */
  readonly connectionId: number
  /** Called when the job has waited for a slow turn. Closes the connection if its client has given up. */
  readonly afterLongWait?: () => void
  /** Its client may have written newer values, so not even a repeated request may run it. */
  readonly isOutdated?: () => boolean
  /** If there is one, it is called at once, and the outcome says which keys the job has changed. */
  readonly onSent?: ((running: Promise<Outcome>) => void) | undefined
  /** `tenantRunningMs` learns how much of its wait was caused by its own tenant. */
  readonly client?: { tenantRunningMs: number; readonly ticket: Ticket }
  /** See `workFormat`. */
  readonly auditOrigin?: string
  /** See idempotent-jobs.ts. */
  readonly idempotency?: Caller['idempotency']
}

/** The job has not run, because it was no longer wanted. */
export const UNWANTED = new RedisError('ERR the connection was closed')

export const workFormat = payloadOf(
  'jobs',
  struct({
    /** For each number of a database. */
    spaces: list(space),
    /** The keys that the jobs will probably read. */
    hints: list(place),
    jobCount: uint,
    jobs: buffer,
    /** The caller may not change any key. */
    isReader: added(boolean, false),
    /** If not 0, `jobs` is empty, and has to be fetched from the sender. */
    parcelId: added(uint, 0),
    parcelBytes: added(uint, 0),
    /** For a flush that is the only job: who has sent it, as JSON. The leader then writes its audit records. */
    auditOrigin: added(string, ''),
    /** If the first job has to wait for its turn or is not brief, the answer can have no outcomes. The sender then gives it another job stream. */
    canStepAside: added(boolean, false),
    /** The jobs come from signed tokens, or have a script of a caller that only appends. If they can step aside, they only run as brief ones. See signed-token-throttle.ts. */
    isOfSignedToken: added(boolean, false),
    /** When the token expires. 0 if the jobs can come from several. */
    tokenEndsAtMs: added(uint, 0),
    /** The sender wants `changed` in the outcomes. */
    wantsChanged: added(boolean, false),
    /** Always true. A leader of 0.8.0 sends no `reports` without it. */
    wantsReports: added(boolean, false),
    /** The reports also have the calls of scripts, because the tenant is monitored. */
    wantsCalls: added(boolean, false),
    /** For each text of `jobs`: its hash if it was left out, or else empty. See script-texts.ts. */
    textHashes: added(nullable(list(string)), null),
    /** For each job. Null if none has an idempotency key. */
    idempotencies: added(nullable(list(nullable(struct({ key: buffer, fingerprint: buffer })))), null),
    /** For each job, the largest outcome that is stored for retries. Null if its caller has no such limit. */
    storedBytesMaxes: added(nullable(list(nullable(uint))), null),
  }),
)
export type Work = ReturnType<typeof workFormat.decode>

/** Their memory is counted before they are encoded. */
const longList = <Item>(item: Field<Item>) => list(item, Infinity)
const jobHead = struct({ grants, version: uint, number: uint, watched: list(seen) })
const textAt = nullable(uint)
const textList = payloadOf('jobs', list(buffer))
/** `commandAt` counts the commands of all jobs. A leader of 0.8.0 ignores this, and runs them. */
const knownReads = list(struct({ commandAt: uint, keys: list(seen) }))
const jobList = payloadOf(
  'jobs',
  struct({
    texts: list(buffer),
    jobs: list(struct({ ...jobHead.fields, commands: longList(struct({ args: longList(buffer), textAt })) })),
    knownReads: added(nullable(knownReads), null),
  }),
)
const ARGUMENTS_PER_TURN = 8_192
const WRITER_BYTES = 1024

/** Writes a `jobList` in pieces, with a `pause` between them. Jobs that have the same buffer as their text share it. */
export async function encodeJobs(all: readonly Job[], pause: () => Promise<void>): Promise<Buffer[]> {
  const texts = new Map<Buffer, number>()
  const pieces: Buffer[] = []
  let writer = new ByteWriter(WRITER_BYTES).varint(all.length)
  const reads: ValueOf<typeof knownReads>[number][] = []
  let [workCount, commandAt] = [0, 0]
  for (const job of all) {
    jobHead.write(writer, job)
    writer.varint(job.commands.length)
    for (const { args, known, text } of job.commands) {
      if (known !== undefined) reads.push({ commandAt, keys: known })
      commandAt += 1
      writer.varint(args.length)
      for (const one of args) {
        writer.varint(one.length)
        workCount += 1 + (one.length >>> 7)
        if (workCount < ARGUMENTS_PER_TURN) writer.raw(one)
        else {
          pieces.push(writer.finish(), one)
          ;[writer, workCount] = [new ByteWriter(WRITER_BYTES), 0]
          await pause()
        }
      }
      if (text !== null && !texts.has(text)) texts.set(text, texts.size)
      textAt.write(writer, text && (texts.get(text) ?? null))
    }
  }
  if (reads.length > 0) nullable(knownReads).write(writer, reads)
  return [textList.encode([...texts.keys()]), ...pieces, writer.finish()]
}

/** The texts of encoded jobs, and a function that encodes the same jobs with other texts. */
export function textsIn(jobs: Buffer) {
  const reader = new ByteReader(jobs.subarray(1))
  const texts = list(buffer).read(reader)
  const rest = jobs.subarray(jobs.length - reader.remaining)
  return { texts, withTexts: (others: readonly Buffer[]) => Buffer.concat([textList.encode(others), rest]) }
}

/** The number of texts follows the version. */
export const hasScripts = (jobs: Buffer): boolean => jobs[1] !== 0

export function decodeJobs(data: Buffer): Job[] {
  const { jobs, knownReads, texts } = jobList.decode(data)
  const all = jobs.map((job) => ({
    ...job,
    commands: job.commands.map(({ args, textAt }): JobCommand => ({
      args,
      text: textAt === null ? null : (texts[textAt] ?? null),
    })),
  }))
  if (knownReads === null) return all
  const commands = all.flatMap((job) => job.commands)
  for (const { commandAt, keys } of knownReads) must(commands[commandAt], 'the command exists').known = keys
  return all
}

/** Unless `code` is that of an InsiError, `text` is sent to the client as it is. */
const failure = struct({ code: string, text: string })
type Failure = ValueOf<typeof failure>

/** The codes of the failures that are no InsiErrors, but have their own type. */
const REFUSALS = Object.entries({ 'no room': NoRoom, shortage: Shortage })

function failureOf(error: unknown): Failure {
  if (error instanceof InsiError) return { code: error.code, text: messageOf(error) }
  return { code: REFUSALS.find(([, type]) => error instanceof type)?.[0] ?? '', text: errorReplyText(error) }
}

/** See failedOutcome(). */
export function errorOfFailure({ code, text }: Failure, replies: Outcome['replies']): Error {
  const limit = replies?.[0]?.toString() as LimitName | undefined
  const type = REFUSALS.find(([name]) => name === code)?.[1] ?? RedisError
  return isErrorCode(code) ? new LimitError(limit, code, text) : new type(text, { limit })
}

/** A key that a job has changed: its revision before the batch, and how many jobs of the batch have changed it. */
const changed = struct({ ...seen.fields, jobCount: uint })

const outcome = struct({
  failure: nullable(failure),
  /** One for each command, ready to be sent. Null if a watched key has changed. After a failure, see failedOutcome(). */
  replies: nullable(longList(buffer)),
  /** How many keys its scripts have read or changed, counted for each command. */
  operationCount: uint,
  /** How many messages they have published. */
  eventCount: added(uint, 0),
  /** A bit for each database that it has flushed. */
  flushedBits: added(uint, 0),
  /** If not 0, the real outcome has to be fetched from the leader. */
  parcelId: added(uint, 0),
  /** The last log entry that was applied before a job that has flushed. */
  flushedAfter: added(uint, 0),
  /** Receipts and large jobs lack these two. `revision` is that of the commit. */
  revision: added(uint, 0),
  changed: added(nullable(list(changed)), null),
})
export const outcomeFormat = payloadOf('the outcome of a job', outcome)
export type Outcome = ReturnType<typeof outcomeFormat.decode>

/** The same bytes as `buffer`. */
const pieces: Field<readonly Buffer[]> = {
  write: (writer, all) => {
    writer.varint(all.reduce((sum, { length }) => sum + length, 0))
    for (const one of all) writer.raw(one)
  },
  read: (reader) => [buffer.read(reader)],
}

/** Saves a copy of each reply. */
export const { encode: encodeOutcomeFromPieces } = payloadOf(
  'the outcome of a job',
  struct({ ...outcome.fields, replies: nullable(longList(pieces)) }),
)

export const EMPTY_OUTCOME: Outcome = {
  failure: null,
  replies: null,
  operationCount: 0,
  eventCount: 0,
  flushedBits: 0,
  parcelId: 0,
  flushedAfter: 0,
  revision: 0,
  changed: null,
}

/** The name of the limit takes the place of the replies. */
export function failedOutcome(error: unknown): Buffer {
  const limit = limitNameOf(error)
  const replies = limit === undefined ? [] : [Buffer.from(limit)]
  return outcomeFormat.encode({ ...EMPTY_OUTCOME, failure: failureOf(error), replies })
}

export const outcomesFormat = payloadOf('outcomes', list(buffer))

/** `value` is null if the key is missing, or if it is damaged. */
const found = struct({
  ...seen.fields,
  value: nullable(buffer),
  expiresAtMs: uint,
  isLost: boolean,
  isCollection: boolean,
})
export type Found = ValueOf<typeof found>

export const SEED_COUNT = 2 ** 31

const batchLimits = struct({
  /** It has one job, whose keys are locked or in a snapshot. Its changes are cut into parts. */
  isLarge: boolean,
  /** That one log entry reads or changes. */
  keyCountMax: uint,
  changedBytesMax: uint,
  /** All that it reads and changes, which bounds its time. */
  usedBytesMax: double,
  /** For what is read, together with the changes of a large job. A script has as much again. */
  memoryBytesMax: uint,
  /** Of one job. */
  replyBytesMax: uint,
  partRecordsMax: uint,
})
export type BatchLimits = ValueOf<typeof batchLimits>

export const batchFormat = payloadOf(
  'a batch',
  struct({
    tenantId: uint,
    nowMs: double,
    clockAheadMs: double,
    valueBytesMax: uint,
    cacheTtlMs: uint,
    notifyBits: uint,
    isProtected: boolean,
    hasReplicas: boolean,
    jobCountMax: uint,
    /** A job that takes more than a moment has no room. */
    isBrief: boolean,
    batchLimits,
    events: struct({ retainMs: uint, retainSizeBytes: uint }),
    /** The IDs of new collections begin with these random bytes. */
    idStart: buffer,
    /** It reads a snapshot, which only the node has. */
    isFrozen: boolean,
    records: list(found),
    /** The seed stays the same in each attempt, because keys may depend on random numbers. */
    requests: list(
      struct({
        seed: uint,
        spaces: list(space),
        jobs: buffer,
        auditOrigin: string,
        wantsChanged: boolean,
        wantsCalls: boolean,
      }),
    ),
    /** For each job of the batch, null unless it has an idempotency key. With an `outcome`, it does not run. */
    recalled: added(nullable(list(nullable(struct({ outcome: nullable(buffer) })))), null),
  }),
)
export type Batch = ReturnType<typeof batchFormat.decode>

const readCounts = struct({ hit: uint, miss: uint })

export const effectsFormat = payloadOf(
  'what a batch has done',
  struct({
    /** For the first requests: those of their first jobs. The others have not run. */
    outcomes: list(list(buffer)),
    /** The same, for the requests that want them. */
    changed: list(list(list(changed))),
    /** For the first requests. Empty for a batch in the main thread, whose commands are all brief. */
    reports: list(longList(commandReport)),
    /** The first job has failed, because it needs more room. */
    hasNoRoom: boolean,
    reads: list(seen),
    /** For each space of a large job. `changes` then only names its first keys, and there are no `reads`, `events` or `notices`. */
    staged: list(
      struct({
        space,
        parts: list(buffer),
        recordCount: uint,
        eventCount: uint,
        keptBytes: uint,
        isSplit: boolean,
      }),
    ),
    /** Without a value or a patch, only the expiration changes. */
    changes: list(
      struct({
        ...place.fields,
        isDeleted: boolean,
        value: nullable(buffer),
        expiresAtMs: uint,
        isCollection: boolean,
        keepsPages: boolean,
        patch: nullable(struct({ sizeBytes: patch.fields.sizeBytes, ranges: patch.fields.ranges })),
      }),
    ),
    /** The stored prefixes whose keys a flush removes, except for those that are `rewritten`, which are among the changes. */
    flushed: list(place),
    rewritten: longList(place),
    /** How much more room the changes need together, at most. */
    addedBytes: struct({ value: double, cache: double }),
    /** Of the jobs that have changed keys: those of a queue's workers, and the others. */
    workerCount: uint,
    otherCount: uint,
    events: list(struct({ topic: string, data: buffer })),
    notices: list(struct({ ...place.fields, event: string })),
    tally: struct({ value: readCounts, cache: readCounts }),
  }),
)
export type Effects = ReturnType<typeof effectsFormat.decode>

/** What a batch needs while it runs. A page begins after the key `after`, or at the cursor of a SCAN. */
export const questionFormat = payloadOf(
  'a question',
  tagged({
    records: struct({ places: list(place) }),
    /** Only in a snapshot. See state/record-ranges.ts. */
    around: place,
    page: struct({ database, grants, pattern: buffer, limit: uint, after: buffer, cursor: nullable(uint) }),
    count: struct({ database, grants }),
    key: struct({ database, grants, offset: uint }),
    receivers: struct({ topic: string }),
    /** For the scan of a collection: the cursor for a member, and the other way around. */
    cursor: place,
    member: struct({ cursor: uint }),
  }),
)
export type Question = ReturnType<typeof questionFormat.decode>

export const answerFormat = payloadOf(
  'an answer',
  tagged({
    /** At least the first one. */
    records: struct({ records: list(found) }),
    around: struct({ range: buffer }),
    page: struct({ keys: list(buffer), after: buffer, last: nullable(buffer), cursor: uint, appliedIndex: uint }),
    count: struct({ count: uint }),
    key: struct({ key: nullable(buffer) }),
    receivers: struct({ count: uint }),
    cursor: struct({ cursor: uint }),
    member: struct({ key: buffer }),
    /** Only the job fails. */
    error: struct({ text: string, limit: nullable(string) }),
    /** The batch is no longer needed. */
    end: struct({}),
  }),
)
export type Answer = ReturnType<typeof answerFormat.decode>

/** Each has its own threads. Readers are callers that may not write. */
export type Pool = 'value-writers' | 'cache-writers' | 'value-readers' | 'cache-readers' | 'large' | 'huge'

/** The time that the job of a signed token has used in all of its attempts. The engine adds to it. */
export interface SignedTokenTime {
  /** The engine then rejects with NoRoom after a short time, and only adds processor time. */
  readonly isBrief: boolean
  usedMs: number
}

/** Runs a batch. `answer` must not reject. Batches of different pools do not wait for each other. */
export interface Engine {
  /** Whether it reads values from the store itself. */
  readonly readsValues?: boolean
  run(
    batch: Buffer,
    answer: (question: Buffer) => Promise<Buffer>,
    pool?: Pool,
    time?: SignedTokenTime,
    tenantId?: number,
  ): Promise<Buffer>
  /** Makes sure from now on that a batch of writers does not have to wait for a start. */
  prepare?(): void
  close(): void
}
