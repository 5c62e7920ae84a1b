// Objects are found wherever the chunks of a file end, and as soon as they are complete.
import { objectsOf } from '../../../../src/cli/transfer/json-objects.ts'

const TEXT = '\n[{"a":"}\\"{"},\n{\n"b":[{}]}, {"c":1}]\n{"d":"ü"}'

test.each([1, 2, 3, 7, 100])('objects are found in chunks of %d characters', async (size) => {
  const chunks = async function* (): AsyncGenerator<string> {
    for (let at = 0; at < TEXT.length + 1; at += size) yield TEXT.slice(at, at + size)
  }
  const found: unknown[] = []
  for await (const { text, ...lines } of objectsOf(chunks(), 0)) found.push([text, lines])
  expect(found).toEqual([
    ['{"a":"}\\"{"}', { line: 2, linesBefore: 1 }],
    ['{\n"b":[{}]}', { line: 3, linesBefore: 2 }],
    ['{"c":1}', { line: 4, linesBefore: 2 }],
    ['{"d":"ü"}', { line: 5, linesBefore: 4 }],
  ])
})

test('memory does not grow with an array or with an object that does not end', async () => {
  let chunkCount = 0
  const endless = async function* (start: string, chunk: string): AsyncGenerator<string> {
    yield start
    for (;;) {
      chunkCount += 1
      yield chunk
    }
  }
  for await (const { text } of objectsOf(endless('[', '{"a":1},'), 0)) {
    expect(text).toBe('{"a":1}')
    if (chunkCount === 1000) break
  }
  const unfinished = objectsOf(endless('\n{"a":', ' '.repeat(2 ** 20)), 0)
  await expect(unfinished.next()).rejects.toThrow('line 2: the object does not end')
})
