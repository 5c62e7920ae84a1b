// What becomes of a request to the executor after each way in which a batch can end.
import { insiError } from '../../../src/contract/errors.ts'
import { firstState, nextStep } from '../../../src/executor/request-state.ts'
import type { Ending, RequestState } from '../../../src/executor/request-state.ts'
import { NoRoom } from '../../../src/redis/protocol/errors.ts'

const WORK = { auditOrigin: '', canStepAside: true, isOfSignedToken: false, jobCount: 2, parcelBytes: 0, parcelId: 0 }
const FIRST = firstState(WORK, ['value'])
const LARGE = { size: 'large', shares: 'request' } as const
const HELD = { ...LARGE, turn: 'held' } as const

const failed = (code: Parameters<typeof insiError>[0], isShared = false): Ending => ({
  type: 'failed',
  error: insiError(code),
  isShared,
})
const QUOTA = failed('DISK_LIMIT_EXCEEDED')

type Row = readonly [Partial<RequestState & typeof WORK>, Ending, Partial<RequestState> | string]

test.each<Row>([
  [{}, { type: 'committed', outcomes: [Buffer.of(1), Buffer.of(2)] }, '2 outcomes'],
  [{}, { type: 'refused', error: insiError('AUTHENTICATION_FAILED') }, '1 outcomes'],
  [{}, { type: 'forgotten' }, 'forget'],
  [{}, { type: 'not-run' }, {}],
  [HELD, { type: 'conflict' }, {}],
  [HELD, { type: 'half-applied' }, {}],
  [HELD, { type: 'needs-both-spaces' }, { spaces: ['value', 'cache'] }],
  [{}, { type: 'no-room' }, LARGE],
  [{ shares: 'nothing' }, { type: 'no-room' }, { size: 'large' }],
  [{ spaces: [] }, { type: 'no-room' }, { size: 'huge', shares: 'request' }],
  [HELD, { type: 'no-room' }, { size: 'huge', turn: 'none' }],
  [LARGE, { type: 'no-turn', isTaken: false }, { turn: 'wanted' }],
  [LARGE, { type: 'no-turn', isTaken: true }, '0 outcomes'],
  [{ ...LARGE, canStepAside: false }, { type: 'no-turn', isTaken: true }, { turn: 'wanted' }],
  [{ isOfSignedToken: true }, { type: 'no-room' }, '0 outcomes'],
  [{ isOfSignedToken: true, canStepAside: false }, { type: 'no-room' }, LARGE],
  [{ ...LARGE, isOfSignedToken: true }, { type: 'no-turn', isTaken: false }, '0 outcomes'],
  [{ isOfSignedToken: true }, { type: 'failed', error: new NoRoom(), isShared: true }, { shares: 'request' }],
  [{ isOfSignedToken: true, jobCount: 1 }, { type: 'failed', error: new NoRoom(), isShared: false }, '0 outcomes'],
  [{}, failed('NO_LEADER', true), 'reject'],
  [{ jobCount: 1 }, failed('DISK_LIMIT_EXCEEDED', true), { shares: 'request' }],
  [{}, QUOTA, { shares: 'nothing' }],
  [{ shares: 'request' }, QUOTA, { shares: 'nothing' }],
  [{ shares: 'nothing' }, QUOTA, '1 outcomes'],
  [{ jobCount: 1 }, QUOTA, '1 outcomes'],
  [HELD, QUOTA, '1 outcomes'],
  [{}, failed('BODY_TOO_LARGE'), { shares: 'nothing' }],
  [{ jobCount: 1 }, failed('TOO_MUCH_STORED_DATA'), LARGE],
  [HELD, failed('BODY_TOO_LARGE'), '1 outcomes'],
])('%j, %j: %j', (given, ending, expected) => {
  const { canStepAside = true, isOfSignedToken = false, jobCount = 2, ...changed } = given
  const state = { ...FIRST, ...changed }
  const step = nextStep({ ...WORK, canStepAside, isOfSignedToken, jobCount }, state, ending)

  const seen =
    step.type === 'again' ? step.state : step.type === 'answer' ? `${step.outcomes.length} outcomes` : step.type
  expect(seen).toEqual(typeof expected === 'string' ? expected : { ...state, ...expected })
})

test.each([
  [{ auditOrigin: '{}' }, { shares: 'request' }],
  [{ parcelId: 1, parcelBytes: 5e6 }, LARGE],
  [
    { parcelId: 1, parcelBytes: 20e6 },
    { size: 'huge', shares: 'request' },
  ],
])('a request with %j begins with %j', (given, expected) => {
  expect(firstState({ ...WORK, ...given }, ['value'])).toEqual({ ...FIRST, ...expected })
})
