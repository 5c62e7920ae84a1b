// A request to the executor and its answer. Their jobs and outcomes have their own formats, which are only bytes in peer-messages.ts.
import { ANY_UPLOAD } from '../../src/contract/grant.ts'
import * as current from '../../src/executor/formats.ts'

/** In hexadecimal. */
export interface ExecutorMessages {
  readonly work: string
  readonly outcomes: readonly string[]
  /** With the fields that 0.2.0 has added. */
  readonly parcel?: { readonly work: string; readonly outcome: string }
  /** With the hashes of scripts, which 0.5.0 has added. */
  readonly hashedWork?: string
}

const buffers = (...texts: string[]): Buffer[] => texts.map((text) => Buffer.from(text))
const PLACE = { space: 'cache', key: Buffer.from('list') } as const
const READ = { permissions: ['read'], spaces: ['value'], keyPrefixes: ['a'], topics: null, ...ANY_UPLOAD } as const
const SCRIPT = { args: buffers('EVAL', '', '1', 'list'), text: Buffer.from('return 1') }
const JOBS: readonly current.Job[] = [
  { grants: [], version: 2, number: 0, watched: [], commands: [SCRIPT] },
  {
    grants: [
      { rules: [READ, { ...READ, permissions: ['publish'], topics: ['news.*'] }], requestsPerSecond: 100 },
      { rules: [{ ...READ, keyPrefixes: null }], requestsPerSecond: null },
    ],
    version: 3,
    number: 1,
    watched: [{ ...PLACE, revision: 300 }],
    commands: [{ args: buffers('RPUSH', 'list', 'a'), text: null }, SCRIPT],
  },
]
const WORK = {
  spaces: ['value', 'cache'],
  hints: [PLACE],
  jobCount: JOBS.length,
  isReader: false,
  parcelId: 0,
  parcelBytes: 0,
  auditOrigin: '',
  canStepAside: false,
  isOfSignedToken: false,
  tokenEndsAtMs: 0,
  wantsChanged: false,
  wantsReports: false,
  wantsCalls: false,
  textHashes: null,
  idempotencies: null,
  storedBytesMaxes: null,
} as const
const OUTCOMES = [
  { failure: null, replies: buffers(':1\r\n', '+OK\r\n'), operationCount: 2 },
  { failure: null, replies: null, operationCount: 0 },
  { failure: { code: 'DISK_FULL', text: 'the disk is full' }, replies: null, operationCount: 0 },
]
const PARCEL_WORK = { ...WORK, jobs: Buffer.alloc(0), isReader: true, parcelId: 7, parcelBytes: 5_000_000 }
const HASHED_WORK = { ...WORK, jobs: Buffer.alloc(0), textHashes: ['', 'a'.repeat(40)] }
const PARCEL_OUTCOME = { eventCount: 3, flushedBits: 0b101, parcelId: 8, flushedAfter: 400 }

/** `formats` are those of the release. */
export const executorMessages = async (formats: typeof current): Promise<ExecutorMessages> => ({
  work: formats.workFormat
    .encode({ ...WORK, jobs: Buffer.concat([await formats.encodeJobs(JOBS, async () => {})].flat()) })
    .toString('hex'),
  outcomes: OUTCOMES.map((outcome) =>
    formats.outcomeFormat.encode({ ...current.EMPTY_OUTCOME, ...outcome }).toString('hex'),
  ),
  parcel: {
    work: formats.workFormat.encode(PARCEL_WORK).toString('hex'),
    outcome: formats.outcomeFormat.encode({ ...current.EMPTY_OUTCOME, ...PARCEL_OUTCOME }).toString('hex'),
  },
  hashedWork: formats.workFormat.encode(HASHED_WORK).toString('hex'),
})

export function expectExecutorMessages(sent: ExecutorMessages): void {
  const work = current.workFormat.decode(Buffer.from(sent.work, 'hex'))
  expect(work).toMatchObject(WORK)
  expect(current.decodeJobs(work.jobs)).toMatchObject(JOBS)
  expect(sent.outcomes.map((one) => current.outcomeFormat.decode(Buffer.from(one, 'hex')))).toMatchObject(OUTCOMES)
  if (sent.parcel === undefined) return
  expect(current.workFormat.decode(Buffer.from(sent.parcel.work, 'hex'))).toMatchObject(PARCEL_WORK)
  expect(current.outcomeFormat.decode(Buffer.from(sent.parcel.outcome, 'hex'))).toMatchObject(PARCEL_OUTCOME)
  if (sent.hashedWork === undefined) return
  expect(current.workFormat.decode(Buffer.from(sent.hashedWork, 'hex'))).toMatchObject(HASHED_WORK)
}
