// The checker for queues accepts what a correct cluster can return, and nothing else.
import { PADDING, QUEUE_LENGTH, QueueHistory } from '../../../src/stress/queue-history.ts'
import { operation } from './recorded-operation.ts'

const elements = (...numbers: readonly number[]): string[] => numbers.map((one) => `${one}${PADDING}`)
const range = (first: number, last: number): string[] =>
  elements(...Array.from({ length: last - first + 1 }, (_, at) => first + at))

function pushed(count: number): QueueHistory {
  const history = new QueueHistory()
  expect(history.begin(operation(), false)([[]])).toBeNull()
  for (let number = 1; number <= count; number++) {
    const content = range(Math.max(1, number - QUEUE_LENGTH), number)
    expect(history.begin(operation(), true)([content, content])).toBeNull()
  }
  return history
}

test('a full queue no longer has what was popped', () => {
  const history = pushed(QUEUE_LENGTH + 2)
  expect(history.begin(operation(), false)([range(3, QUEUE_LENGTH + 2)])).toBeNull()
  expect(history.begin(operation(), false)([range(2, QUEUE_LENGTH + 2)])).toMatchObject({ promise: 'queues' })
})

test.each([
  ['a lost element', elements(1, 3)],
  ['a lost push', elements(1, 2)],
  ['a lost key', []],
  ['a duplicate', elements(1, 2, 2, 3)],
  ['a push that ran twice', elements(1, 2, 3, 4)],
  ['a wrong order', elements(2, 1, 3)],
  ['a damaged element', [...elements(1, 2), '3']],
  ['an element that nobody has pushed', ['other']],
])('%s is a violation', (_what, content) => {
  expect(pushed(3).begin(operation(), false)([content])).toMatchObject({ promise: 'queues' })
})

test('a push must change both collections', () => {
  expect(pushed(1).begin(operation(), true)([range(1, 2), range(1, 1)])).toMatchObject({ promise: 'queues' })
})

test.each([
  ['unknown', 1, true],
  ['unknown', 2, true],
  ['unknown', 3, false],
  ['rejected', 2, false],
] as const)('after a second push that is %s, a queue with %d elements is correct: %s', (outcome, count, isCorrect) => {
  const history = pushed(1)
  history.begin(operation(), true)(outcome)
  expect(history.begin(operation(), false)([range(1, count)]) === null).toBe(isCorrect)
})
