import * as fc from 'fast-check'
import {
  TopicIndex,
  coversTopics,
  matchesPattern,
  parsePattern,
} from '../../../../../src/services/streams/events/topics.ts'

test.each([
  ['orders', 'orders', true],
  ['orders', 'orders.new', false],
  ['orders.*', 'orders.new', true],
  ['orders.*', 'orders', false],
  ['orders.*', 'orders.new.eu', false],
  ['*.new', 'orders.new', true],
  ['orders.>', 'orders.new.eu', true],
  ['orders.>', 'orders', false],
  ['>', '', true],
  ['*', '', true],
  ['*.*', 'a', false],
  ['a.*.c', 'a..c', true],
  ['*.>', 'a.b', true],
  ['a.*', 'a.*', true],
  ['*', 'chat:1', true],
  ['a:b.*', 'a:b.c:d', true],
  ['chat:*', 'chat:1', true],
  ['chat:*', 'chat:ann@example.com:typing', true],
  ['chat:*', '\0chat:\xff', true],
  ['chat:*', 'chat', false],
  ['chat:*', 'chat.1', false],
  ['chat:*', 'chats:1', false],
  ['app.user:*:inbox', 'app.user:a.b:inbox', true],
  ['user:*:inbox', 'user:1:2:inbox', false],
])('%s on the topic %j: %s', (text, topic, isMatch) => {
  const pattern = parsePattern(text)
  expect(pattern === null ? text === topic : matchesPattern(pattern ?? [], topic)).toBe(isMatch)
  const index = new TopicIndex<string>()
  index.add(text, pattern ?? null, 'it')
  expect(index.match(topic)).toEqual(isMatch ? ['it'] : [])
})

test.each(['a*', '*a', 'a.>.b', '>.a', 'a.b>', '>>', '**', 'a.*>', 'a:b*', 'a:>', 'a.*.b:*', '*.'.repeat(64) + '*'])(
  'the pattern %s is rejected',
  (text) => expect(parsePattern(text)).toBeUndefined(),
)

test('a pattern only covers another one if it matches all of its topics', () => {
  const textsOf = (parts: readonly string[], length: number): string[] =>
    length === 0 ? [''] : ['', ...textsOf(parts, length - 1).flatMap((rest) => parts.map((part) => part + rest))]
  const topics = textsOf(['a', '.', ':'], 5)
  const patterns = textsOf(['a', '.', ':', '*', '>'], 4).flatMap((text) => {
    const pattern = parsePattern(text)
    return pattern ? [{ text, matched: new Set(topics.filter((topic) => matchesPattern(pattern, topic))) }] : []
  })
  const tooWide = patterns.flatMap((allowed) =>
    patterns
      .filter(
        ({ matched, text }) =>
          coversTopics(allowed.text, text) && [...matched].some((one) => !allowed.matched.has(one)),
      )
      .map(({ text }) => `${allowed.text} covers ${text}`),
  )
  expect(tooWide).toEqual([])
  for (const allowed of ['>', 'app.>', 'app.chat:*', '*:*']) expect(coversTopics(allowed, 'app.chat:1:*')).toBe(true)
})

test('the index finds exactly the subscribers with a matching pattern, after any additions and removals', () => {
  const word = fc.constantFrom('a', 'b', '', '*')
  const topic = fc.array(fc.constantFrom('a', 'b', ''), { minLength: 1, maxLength: 4 }).map((words) => words.join('.'))
  const pattern = fc
    .tuple(fc.array(word, { minLength: 1, maxLength: 4 }), fc.boolean())
    .map(([words, hasRest]) => [...words, ...(hasRest ? ['>'] : [])].join('.'))
  fc.assert(
    fc.property(fc.array(fc.tuple(pattern, fc.boolean()), { maxLength: 12 }), topic, (subscribers, published) => {
      const index = new TopicIndex<number>()
      const parse = (text: string): readonly string[] | null => parsePattern(text) ?? null
      subscribers.forEach(([text], at) => index.add(text, parse(text), at))
      subscribers.forEach(([text, stays], at) => {
        if (!stays) index.delete(text, parse(text), at)
      })
      const wanted = subscribers.flatMap(([text, stays], at) => {
        const words = parse(text)
        return stays && (words === null ? text === published : matchesPattern(words, published)) ? [at] : []
      })
      expect(index.match(published).toSorted((a, b) => a - b)).toEqual(wanted)
    }),
  )
})

test('the cost of a topic is the number of words that had to be compared', () => {
  const index = new TopicIndex<number>()
  for (const [at, text] of ['a.*', 'a.b.*', '*.*.c', 'x.y.*'].entries()) index.add(text, parsePattern(text) ?? null, at)
  expect([new Set(index.match('a.b.c')), index.lastCost]).toEqual([new Set([1, 2]), 6])
  expect([index.match('none'), index.lastCost]).toEqual([[], 1])
})
