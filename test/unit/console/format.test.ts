import { escapeBytes } from '../../../src/base/escaped-bytes.ts'
import { parseTime } from '../../../src/base/time-text.ts'
import { ClientError } from '../../../src/client/errors.ts'
import { errorNotice, escapedKey, exactTime, formatJson } from '../../../src/console/format.ts'

test.each([
  [
    'Invalid JSON payload for txn: then[0]: "ttl_ms" must be between 1 and 86400000',
    '“Expires in” must be between 1ms and 1d',
  ],
  ['"key_name" must have at most 128 characters', '“Name” must have at most 128 characters'],
  ['"key_prefixes" must have at most 32 elements', '“Only keys that start with” must have at most 32 elements'],
  ['Bad Request: key_name is missing from request', '“Name” cannot be empty'],
  ['Invalid request body: "max_upload_bytes" must not be negative', '“Max upload” must not be negative'],
  [
    'Value is too large: 3145728 bytes. The limit is 1048576 bytes',
    'Value is too large: 3.0 MiB. The limit is 1.0 MiB',
  ],
  ['ERR value is not a valid float (user_script:1)', 'value is not a valid float'],
])('the error %s is shown in the words of the screen', (message, shown) => {
  expect(errorNotice(new ClientError('INVALID_FIELD', message))).toBe(shown)
})

test.each(['C:\\x41b', '\\x', 'a\\x', '\\\\xff\\x5c', 'C:\\users\\é'])('the key %s is what was typed', (text) => {
  expect(escapedKey(text)).toBe(escapeBytes(Buffer.from(text)))
})

test('deeply nested JSON is not indented, because it would consist of billions of spaces', () => {
  const nested = (levels: number): string => '['.repeat(levels) + ']'.repeat(levels)
  expect(formatJson(nested(500))).toBeDefined()
  expect(formatJson(nested(501))).toBeUndefined()
})

test.each([0, 60, -210, 780])(
  'a time in the audit log can be pasted into --at, with an offset of %i minutes',
  (offset) => {
    expect(parseTime(exactTime('2026-12-30T12:22:52.345Z', offset))).toBe(Date.UTC(2026, 11, 30, 12, 22, 52))
  },
)
