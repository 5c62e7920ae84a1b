// The checker of transactions accepts what atomic and isolated ones can show, and nothing else.
import { PairHistory } from '../../../src/stress/pair-history.ts'
import type { Halves } from '../../../src/stress/pair-history.ts'
import { operation } from './recorded-operation.ts'

const FIRST = { values: 1, cache: 1 }

/** The violations in responses that follow each other. */
function messagesOf(responses: readonly Halves[]): string[] {
  const history = new PairHistory()
  return responses.flatMap((halves) => history.begin(operation())(halves)?.message ?? [])
}

test.each<[string, Halves[]]>([
  ['reads before the first transaction', [{ values: 0, cache: 0 }, { cache: 0 }, FIRST]],
  ['a transaction with an unknown outcome that is applied late', [FIRST, { values: 1 }, { cache: 2 }, { values: 2 }]],
  ['a cache entry that vanishes until the next transaction', [FIRST, { values: 1, cache: 0 }, { cache: 2 }]],
])('accepts %s', (_name, responses) => {
  expect(messagesOf(responses)).toEqual([])
})

test.each<[string, Halves[]]>([
  ['The cache entry was 1, but it must be at least 2', [FIRST, { values: 2 }, { cache: 1 }]],
  ['The value was 1, but it must be at least 2', [FIRST, { cache: 2 }, { values: 1 }]],
  ['The value was 0, but it must be at least 1', [FIRST, { values: 0, cache: 0 }]],
  ['The cache entry was 1, but it must be at least 2', [FIRST, { cache: 0 }, { cache: 1 }]],
  ['A batch read the value 2 with the cache entry 1', [FIRST, { values: 2, cache: 1 }]],
  ['A batch read the value 0 with the cache entry 1', [{ values: 0, cache: 1 }]],
])('reports "%s" for %j', (message, responses) => {
  expect(messagesOf(responses)).toEqual([message])
})

test('a read may miss a transaction that was shown after it started', () => {
  const history = new PairHistory()
  history.begin(operation())(FIRST)
  const [early, missing] = [history.begin(operation()), history.begin(operation())]
  history.begin(operation())({ values: 2, cache: 2 })
  expect([early(FIRST), missing({ cache: 0 }), history.begin(operation())({ cache: 2 })]).toEqual([null, null, null])
  expect(history.number).toBe(2)
})
