// The limit that has failed a Redis job survives the way from the leader, also between releases.
import { LimitError } from '../../../src/base/errors.ts'
import { EMPTY_OUTCOME, errorOfFailure, failedOutcome, outcomeFormat } from '../../../src/redis/executor/formats.ts'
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

test.each([
  [
    'commandMemory',
    '',
    'ERR the command needs too much memory: at least 9 MiB. The limit is 8 MiB. Nothing was changed. Split it',
  ],
  ['nodeMemory', '', 'ERR the command needs more memory than the node has. Nothing was changed'],
  ['commandTime', '', 'ERR the command or script takes too long. The limit is 1000 ms. Nothing was changed. Split it'],
  ['foundKeys', '', 'ERR more than 1000000 keys match. Use SCAN'],
  ['keyPatternEffort', '', 'ERR comparing this pattern takes too long. Use a simpler one'],
  ['randomMembers', '', 'ERR value is out of range. The limit is 1000000 repeated members'],
  ['subsequence', '', 'ERR the strings are too long for LCS. The limit for the product of their lengths is 16777216'],
  ['polygon', '', 'ERR the polygon has too many vertices. The limit is 100000'],
  ['redisValue', 'VALUE_TOO_LARGE', 'Value is too large: 9 bytes. The limit is 8 bytes. Split it'],
  ['message', 'VALUE_TOO_LARGE', 'The message is too large: 9 bytes. The limit is 8 bytes'],
  ['topic', 'INVALID_TOPIC', 'The topic is too long: 1025 bytes. The limit is 1024 bytes'],
  ['operations', 'BODY_TOO_LARGE', 'There are too many operations: 32769. The limit is 32768'],
  ['operations', 'BODY_TOO_LARGE', 'The operations together are too large: 9 bytes. The limit is 8 bytes'],
  [undefined, 'VALUE_TOO_LARGE', 'Value is too large'],
])('%s is recognized in a failure from 0.3.0', (limit, code, text) => {
  expect(received(outcomeFormat.encode({ ...EMPTY_OUTCOME, failure: { code, text } })).limit).toBe(limit)
})
