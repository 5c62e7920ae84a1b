import { PER_TENANT_SERIES, SERIES, WRITE_PHASES } from '../../../src/metrics/catalog.ts'
import { Metrics } from '../../../src/metrics/metrics.ts'
import { PlainHistogram } from '../../../src/metrics/plain-reports.ts'
import type { Series } from '../../../src/metrics/series.ts'
import { WRITE_PHASES as REPLICA_PHASES } from '../../../src/replication/replica-observer.ts'

test('the name of a metric ends with its unit, and the name of a counter with _total', () => {
  const endings: Readonly<Partial<Record<Series['unit'], RegExp>>> = {
    seconds: /_seconds(_total)?$/,
    bytes: /_bytes(_total)?$/,
    ratio: /_ratio(_max)?$/,
  }
  for (const [name, { type, unit }] of Object.entries<Series>({ ...SERIES, ...PER_TENANT_SERIES })) {
    expect([name, unit]).toEqual([name, expect.any(String)])
    expect(name).toMatch(endings[unit] ?? /./)
    expect([name, name.endsWith('_total')]).toEqual([name, type === 'counter'])
  }
})

test('the buckets of a histogram are in order, and there are at most a dozen', () => {
  for (const [name, { buckets, type }] of Object.entries<Series>(SERIES)) {
    expect([name, buckets !== undefined]).toEqual([name, type === 'histogram'])
    expect([name, [...(buckets ?? [])].sort((a, b) => a - b)]).toEqual([name, [...(buckets ?? [])]])
    expect((buckets ?? []).length).toBeLessThanOrEqual(12)
  }
})

test('an observation is counted in its own bucket and in all higher ones', () => {
  const histogram = new PlainHistogram([0.001, 0.01])
  histogram.observe(1)
  histogram.observe(2, 3)
  histogram.observe(50)
  expect(histogram.lines('a', 'b="c"')).toEqual([
    'a_bucket{le="0.001",b="c"} 1',
    'a_bucket{le="0.01",b="c"} 4',
    'a_bucket{le="+Inf",b="c"} 5',
    'a_sum{b="c"} 0.057',
    'a_count{b="c"} 5',
  ])
})

test('every write phase that the replica reports has a histogram', async () => {
  expect(WRITE_PHASES).toEqual(REPLICA_PHASES)
  const metrics = new Metrics({ version: '1', runtimeVersion: 'v26', nodeId: 'node0' })
  for (const phase of REPLICA_PHASES) metrics.replica.onWritePhase(phase, 2, 5)
  const text = await metrics.text()
  for (const phase of REPLICA_PHASES) {
    expect(text).toContain(`insi_write_phase_duration_seconds_count{phase="${phase}"} 5\n`)
  }
})

test('the expiration of the certificate is NaN without TLS, so that no alert fires', async () => {
  const metrics = new Metrics({ version: '1', runtimeVersion: 'v26', nodeId: 'node0' })
  const name = 'insi_tls_certificate_not_after_timestamp_seconds'
  expect(await metrics.text()).toContain(`${name} Nan\n`)
  metrics.onCertificate(1_900_000_000_000)
  expect(await metrics.text()).toContain(`${name} 1900000000\n`)
})

test.each([
  [true, 1],
  [false, 0],
])('if the node has a cluster (%s), a refusal counts as %d errors', async (hasCluster, count) => {
  const metrics = new Metrics({ version: '1', runtimeVersion: 'v26', nodeId: 'node0' }, () => hasCluster)
  metrics.onRequest('value.set', 503, 1)
  metrics.onRequest('none', 500, 1)
  metrics.redis.onServerError()
  const text = await metrics.text()
  expect(text).toContain(`insi_http_requests_total{route="value.set",status="5xx"} ${count}\n`)
  expect(text).toContain('insi_http_requests_total{route="none",status="5xx"} 1\n')
  expect(text).toContain(`insi_redis_server_errors_total ${count}\n`)
})
