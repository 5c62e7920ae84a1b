import { KeyStreams } from '../../../../src/services/streams/key-streams.ts'

test('it finds the open streams of a key, whichever have ended', () => {
  const streams = new KeyStreams<number>()
  for (const stream of [1, 2, 3]) streams.add('a', stream)
  streams.add('b', 4)
  streams.delete('a', 1)
  streams.add('a', 5)
  streams.delete('a', 2)
  expect([streams.of('a').sort((a, b) => a - b), streams.of('b'), streams.of('c')]).toEqual([[3, 5], [4], []])
})
