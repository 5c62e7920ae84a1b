// Times as people write them for --at and backup.restore.
import { parseTime } from '../../../src/base/time-text.ts'
import { SECRET_LINE, parse, singleNodeFile } from '../config/cluster-file.ts'

const TIME_MS = Date.UTC(2026, 11, 30, 12, 22, 52)

test.each([
  ['2026-12-30T12:22:52Z', TIME_MS],
  ['2026-12-30 12:22:52Z', TIME_MS],
  ['2026-12-30t12:22:52z', TIME_MS],
  ['2026-12-30T13:22:52+01:00', TIME_MS],
  ['2026-12-30T13:22:52+0100', TIME_MS],
  ['2026-12-30 06:52:52 -0530', TIME_MS],
  ['2026-12-30 12:22:52+00', TIME_MS],
  ['2026-12-31 01:22:52+13', TIME_MS],
  ['2026-12-30 12:22:52 UTC', TIME_MS],
  ['2026-12-30 12:22:52 GMT', TIME_MS],
  ['2026-12-30 12:22:52 +0000 UTC', TIME_MS],
  ['20261230T122252Z', TIME_MS],
  ['20261230T132252+0100', TIME_MS],
  ['2026-12-30T12:22Z', TIME_MS - 52_000],
  ['2026-12-30 12:22:52.5 UTC', TIME_MS + 500],
  ['2026-12-30T12:22:52,123999999+00:00', TIME_MS + 123],
  ['2026-12-30T24:00:00Z', Date.UTC(2026, 11, 31)],
])('%s is a time, also in the configuration', (text, timeMs) => {
  expect(parseTime(text)).toBe(timeMs)
  const file = singleNodeFile(SECRET_LINE, 'backup:', '  location: s3://backups/insi/', `  restore: ${text}`)
  expect(parse(file).config.backup.restore).toBe(timeMs)
})

test.each([
  '',
  '2026-12-30',
  '2026-12-30Z',
  '2026-12-30 12:22:52',
  '20261230T122252',
  // Several zones have this name, and programs disagree on the sign of the next one.
  '2026-12-30 12:22:52 CST',
  '2026-12-30 12:22:52 UTC+1',
  '2026-12-30 12:22:52 +0100 UTC',
  '2026-12-30 12:22:52+100',
  '2026-12-30 12:22:52+24:00',
  '2026-12-30 12:22:52+01:60',
  '2026-12-30 12:60:52Z',
  '2026-12-30 24:22:52Z',
  '2026-02-30T12:22:52Z',
  '20260230T122252Z',
  '20261330T122252Z',
])('%p is refused', (text) => {
  expect(parseTime(text)).toBeNull()
})
