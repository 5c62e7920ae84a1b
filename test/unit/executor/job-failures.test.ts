// The limit that has failed a Redis job survives the way from the leader.
import { LimitError } from '../../../src/base/errors.ts'
import { errorOfFailure, failedOutcome, outcomeFormat } from '../../../src/executor/formats.ts'
import { Refusal, failureOf } from '../../../src/redis/protocol/errors.ts'

function received(outcome: Buffer) {
  const { failure, replies } = outcomeFormat.decode(outcome)
  return failureOf(failure && errorOfFailure(failure, replies))
}

test('the text of an error does not decide about its limit', () => {
  expect(received(failedOutcome(new Refusal('ERR reworded', { limit: 'polygon' }))).limit).toBe('polygon')
  expect(received(failedOutcome(new LimitError('topic', 'INVALID_TOPIC', 'Reworded')))).toEqual({
    code: 'INVALID_TOPIC',
    text: 'ERR Reworded',
    limit: 'topic',
  })
  expect(received(failedOutcome(new Refusal('ERR the polygon has too many vertices'))).limit).toBeUndefined()
})
