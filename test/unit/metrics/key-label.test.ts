// The names of keys as labels of metrics.
import { keyLabelOf } from '../../../src/metrics/key-label.ts'

const labelOf = (name: string): string => keyLabelOf(Buffer.from(name))

test.each([
  'bull:emails:wait',
  'bull:SendEmailNotificationsV2:wait',
  'asynq:{default}:pending',
  'email_notifications_v2_queue_2026-12-30',
  'Warteschlange für Bücher',
])('%s stays as it is', (name) => expect(labelOf(name)).toBe(name))

test('bytes that are not text are escaped', () => {
  expect(labelOf('celery\u0006\u00163')).toBe(String.raw`celery\x06\x163`)
  expect(keyLabelOf(Buffer.of(0xff, 0))).toBe(String.raw`\xff\x00`)
})

test.each([
  'insi_aaaaaaaaaaaaaaaaaaaaaaaaaaaaaa',
  '9f86d081884c7d659a2feaa0c55ad015',
  '018f3c2e-7b1a-7c4d-9e2f-a1b2c3d4e5f6',
  'eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.c2ln-_',
])('%s is masked, also where the name is cut', (token) => {
  expect(labelOf(`limit:${token}:hits`)).toMatch(/^limit:\*:hits…[\da-f]{8}$/)
  expect(labelOf(`${'a:'.repeat(45)}${token}`)).toMatch(/^(a:){45}\*…[\da-f]{8}$/)
})

test('long names are cut, and stay different', () => {
  const [one, other] = ['1', '2'].map((end) => labelOf('x'.repeat(30_000) + end))
  expect(one).toMatch(/^x{100}…[\da-f]{8}$/)
  expect(other).not.toBe(one)
})
