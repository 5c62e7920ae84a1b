// The marks by which an import recognizes keys.
import { KeyMarks } from '../../../../src/cli/transfer/key-marks.ts'

test('each key keeps its mark while the tables grow', () => {
  const marks = new KeyMarks()
  const keys = Array.from({ length: 50_000 }, (_, at) => `key:${at}`)
  expect(keys.filter((key) => !marks.add(key))).toEqual([])
  expect(keys.filter((key) => marks.set(key, 2) !== 1)).toEqual([])
  expect([marks.get('key:0'), marks.get('other'), marks.add('key:0')]).toEqual([2, 0, false])
})
