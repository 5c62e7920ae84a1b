import { busyTenants } from '../../src/client/monitoring.ts'
import { ROUTES } from '../../src/contract/routes.ts'
import { PER_TENANT_SERIES, SERIES } from '../../src/metrics/catalog.ts'
import { COMMANDS } from '../../src/redis/commands/table.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import { metricsSourcesOf } from '../support/nodes/metrics-sources.ts'
import { useSteadyTime } from '../support/steady-time.ts'
import { VirtualClock } from '../support/virtual-clock.ts'
import { eventually } from '../support/eventually.ts'

useSteadyTime()

const HTTP_ONLY_SERIES_MAX = 1_639
const SERIES_MAX = 2_200
/** For the series of Node.js, which depend on its handles and on the kinds of garbage collection that have run. */
const RUNTIME_SERIES_MAX = 150
const TENANTS = 100
const SHOW_TENANTS = 'metrics: { entities: true, entitiesTop: 3 }'

const seriesLines = (text: string): string[] => text.split('\n').filter((line) => line !== '' && !line.startsWith('#'))
const ownSeries = (text: string): string[] => seriesLines(text).filter((line) => line.startsWith('insi_'))

async function busyNode(config = ''): Promise<{ node: HttpNode; tokens: string[] }> {
  const node = await HttpNode.start({ config })
  node.metrics.readFrom(metricsSourcesOf(node))
  const tokens = await Promise.all(Array.from({ length: TENANTS }, (_, at) => node.createKey(`tenant ${at}`)))
  return { node, tokens }
}

test('with many tenants and all routes in use, there are at most 1,638 insi_ series, and none for a tenant', async () => {
  const { node, tokens } = await busyNode()
  const before = ownSeries((await node.call('ops', '/metrics')).text)
  // A generated key is refused by key.signing, and a refusal names its tenant.
  const leftOut = new Set(['cluster.leaveGate', 'join', 'key.signing'])
  const routes = ROUTES.filter(({ name, stream }) => stream !== true && !leftOut.has(name))
  for (const { listener, path, methods } of routes) {
    const token = tokens[0] ?? ''
    for (const method of methods)
      await node.call(listener, path, { token, method, body: method === 'POST' ? {} : undefined })
  }
  for (const token of tokens) await node.call('public', '/db/api/v1/set', { token, body: { key: 'a', value: 'b' } })
  const { text } = await node.call('ops', '/metrics')
  const after = ownSeries(text)
  expect(after.length).toBeLessThanOrEqual(HTTP_ONLY_SERIES_MAX)
  // Except those of requests, all label sets exist from the start. Those of individual peers and reasons come from the sample.
  const others = (lines: string[]): string[] => lines.filter((line) => /^insi_(?!http_request)/.test(line))
  expect(others(after).length).toBe(others(before).length)
  expect(text).toContain(`insi_entities{status="active"} ${TENANTS}\n`)
  for (const token of tokens) expect(text).not.toContain(token)
  await node.stop()
})

test('with every status of every route and every Redis command, a node has up to 2,200 series', async () => {
  const node = await HttpNode.start()
  node.metrics.readFrom(metricsSourcesOf(node))
  for (const route of [...ROUTES.map((one) => ('countedAs' in one ? one.countedAs : one.name)), 'none']) {
    for (const status of [101, 200, 400, 500]) {
      node.metrics.onArrived()
      node.metrics.onRequest(route, status, 1)
    }
  }
  for (const name of COMMANDS.keys()) node.metrics.redis.onCommand(name, 'ok', 1)
  const { text } = await node.call('ops', '/metrics')
  await node.stop()
  expect(seriesLines(text).length - ownSeries(text).length).toBeLessThan(RUNTIME_SERIES_MAX)
  expect(ownSeries(text).length + RUNTIME_SERIES_MAX).toBeLessThanOrEqual(SERIES_MAX)
})

test('tenants that are close to a quota are named, once for each name, and only the fullest 20', async () => {
  const node = await HttpNode.start({ config: 'entityDefaults: { disk: 1000 }' })
  node.metrics.readFrom(metricsSourcesOf(node))
  const sizes = Array.from({ length: 22 }, (_, at) => [`tenant ${at}`, 900 + at] as const)
  for (const [name, sizeBytes] of [['shop', 990], ...sizes, ['shop', 950], ['quiet', 899]] as const) {
    const token = await node.createKey(name)
    await node.call('public', '/db/api/v1/set', { token, body: { key: 'k', value: 'x'.repeat(sizeBytes - 1) } })
  }
  const lines = seriesLines((await node.call('ops', '/metrics')).text)
  await node.stop()
  expect(lines.filter((line) => line.startsWith('insi_near_quota_usage_ratio'))).toEqual(
    [['shop', 990] as const, ...sizes.toReversed().slice(0, 19)].map(
      ([name, sizeBytes]) => `insi_near_quota_usage_ratio{tenant="${name}",resource="disk"} ${sizeBytes / 1_000}`,
    ),
  )
})

test('series of individual tenants have their own endpoint, which is disabled by default', async () => {
  const node = await HttpNode.start()
  expect((await node.call('ops', '/metrics/entities')).status).toBe(404)
  expect((await node.call('private', '/metrics/entities', { token: ROOT_KEY })).status).toBe(404)
  await node.stop()
})

test('the tenants endpoint shows the heaviest users, sums up the rest, and contains no tokens', async () => {
  const { node, tokens } = await busyNode(SHOW_TENANTS)
  const [first = '', second = ''] = tokens
  await node.call('public', '/db/api/v1/set', { token: second, body: { key: 'k', value: 'x'.repeat(5_000) } })
  await node.call('public', '/db/api/v1/set', { token: first, body: { key: 'k', value: 'x'.repeat(9_000) } })
  for (const token of tokens.slice(2)) {
    await node.call('public', '/db/api/v1/set', { token, body: { key: 'k', value: 'xyz' } })
  }
  const { text } = await node.call('ops', '/metrics/entities')
  for (const [name, { type }] of Object.entries(PER_TENANT_SERIES)) expect(text).toContain(`# TYPE ${name} ${type}\n`)
  const bytes = seriesLines(text).filter((line) => line.startsWith('insi_entity_disk_bytes'))
  expect(bytes).toHaveLength(4)
  expect(bytes[0]).toMatch(/^insi_entity_disk_bytes\{entity="[0-9a-f-]{36}"\} 9001$/)
  expect(bytes[1]).toMatch(/\} 5001$/)
  expect(bytes[3]).toBe(`insi_entity_disk_bytes{entity="other"} ${(TENANTS - 3) * 4}`)
  for (const token of tokens) expect(text).not.toContain(token)
  expect((await node.call('public', '/metrics/entities')).status).toBe(404)
  await node.stop()
})

test('the tenants endpoint contains the names of the tenants, whatever characters they contain', async () => {
  const node = await HttpNode.start({ config: SHOW_TENANTS })
  node.metrics.readFrom(metricsSourcesOf(node))
  await node.createKey(String.raw`"Tea" \o/`)
  const { text } = await node.call('ops', '/metrics/entities')
  const [, tenant = ''] = /^insi_entity_disk_bytes\{entity="([^"]+)"/m.exec(text) ?? []
  expect(seriesLines(text).filter((line) => line.startsWith('insi_entity_info'))).toEqual([
    String.raw`insi_entity_info{entity="${tenant}",name="\"Tea\" \\o/"} 1`,
    'insi_entity_info{entity="other",name="other"} 1',
  ])
  await node.stop()
})

test('a tenant that floods the node is listed first, although it stores nothing', async () => {
  const node = await HttpNode.start({ config: `${SHOW_TENANTS}\nentityDefaults: { dataRequestsPerSecond: 10 }` })
  node.metrics.readFrom(metricsSourcesOf(node))
  const quiet = await node.createKey('quiet')
  await node.call('public', '/db/api/v1/set', { token: quiet, body: { key: 'k', value: 'x'.repeat(5_000) } })
  const token = await node.createKey('flood')
  const answers = await Promise.all(
    Array.from({ length: 100 }, () => node.call('public', '/db/api/v1/get?key=k', { token })),
  )
  const rejected = answers.filter(({ status }) => status === 429).length
  expect(rejected).toBeGreaterThan(0)
  const lines = seriesLines((await node.call('ops', '/metrics/entities')).text)
  const valuesOf = (name: string) => lines.filter((line) => line.startsWith(name)).map((line) => line.split(' ')[1])
  expect(valuesOf('insi_entity_requests_total')).toEqual(['100', '1'])
  expect(valuesOf('insi_entity_rate_limited_total')).toEqual([String(rejected), '0'])
  const overview = (await node.call('private', '/db/api/v1/admin/overview', { token: ROOT_KEY })).json()
  expect(overview).toMatchObject({ entities: { top: [{ name: 'flood' }, { name: 'quiet', requests_per_second: 0 }] } })
  await node.stop()
})

test('the latency of tenants has a bounded number of series, and those of a deleted tenant end', async () => {
  const node = await HttpNode.start({ config: SHOW_TENANTS })
  node.metrics.readFrom(metricsSourcesOf(node))
  const { authenticator, operations, purgeDriver } = node.services
  purgeDriver.start()
  const tokens = await Promise.all([1, 2, 3, 4].map((at) => node.createKey(`tenant ${at}`)))
  const callers = await Promise.all(tokens.map(async (token) => authenticator.authenticate(token)))
  // Those that no longer exist were the slowest.
  const gone = Array.from({ length: 10_000 }, (_, at) => [1_000 + at, 9_000] as const)
  for (const [tenantId, durationMs] of [
    ...gone,
    ...callers.map((one, at) => [one.tenantId, 400 - at * 100] as const),
  ]) {
    operations.traffic.count(tenantId)
    operations.traffic.countLatency(tenantId, durationMs, 100, 1)
  }
  const latencies = async () =>
    seriesLines((await node.call('ops', '/metrics/entities')).text).filter((line) => line.includes('_latency_'))
  const entity = `entity="${callers[0]?.keyUuid}"`
  expect(await latencies()).toHaveLength(3 * 18)
  expect(await latencies()).toEqual(
    expect.arrayContaining([
      `insi_entity_latency_seconds_bucket{le="0.25",${entity}} 0`,
      `insi_entity_latency_seconds_bucket{le="0.5",${entity}} 1`,
      `insi_entity_latency_seconds_sum{${entity}} 0.4`,
      `insi_entity_own_latency_seconds_total{${entity}} 0.3`,
    ]),
  )

  await node.call('private', '/db/api/v1/admin/api/delete', { token: ROOT_KEY, body: { key: tokens[0] } })
  await eventually('it is gone', async () => !(await latencies()).join().includes(entity) || undefined)
  expect(await latencies()).toHaveLength(3 * 18)
  await node.stop()
})

test('a scrape reads only some of the tenants in each turn of the event loop', async () => {
  const { node } = await busyNode(SHOW_TENANTS)
  await Promise.all(Array.from({ length: 1_500 }, (_, at) => node.services.tenants.create(`more ${at}`)))
  const { reader } = node.state
  const usage = reader.usage.bind(reader)
  const countsByTurn = [0]
  reader.usage = (...args) => {
    const count = countsByTurn.pop() ?? 0
    if (count === 0) setImmediate(() => countsByTurn.push(0))
    countsByTurn.push(count + 1)
    return usage(...args)
  }
  for (const path of ['/metrics', '/metrics/entities']) await node.call('ops', path)
  expect(countsByTurn.reduce((sum, count) => sum + count)).toBeGreaterThan(1_500)
  expect(Math.max(...countsByTurn)).toBeLessThan(1_050)
  await node.stop()
})

test('only refusals and nearly full quotas identify a tenant, and no series is in both lists', () => {
  for (const [name, { labels }] of Object.entries(SERIES)) {
    expect([name, labels.filter((label: string) => ['entity', 'key', 'token', 'tenant'].includes(label))]).toEqual([
      name,
      ['insi_refusals_total', 'insi_near_quota_usage_ratio'].includes(name) ? ['tenant'] : [],
    ])
    expect(Object.hasOwn(PER_TENANT_SERIES, name)).toBe(false)
  }
})

test('a tenant with one large write is ranked above one with more requests', async () => {
  const node = await HttpNode.start({ config: SHOW_TENANTS })
  node.metrics.readFrom(metricsSourcesOf(node))
  const [small, large] = [await node.createKey('small'), await node.createKey('large')]
  for (let count = 0; count < 20; count += 1) await node.call('public', '/db/api/v1/get?key=k', { token: small })
  await node.call('public', '/db/api/v1/set', { token: large, body: { key: 'k', value: 'x'.repeat(1_000_000) } })
  const [first] = (await node.services.overview()).entities.top
  expect([first?.name, (first?.workShare ?? 0) > 0.9]).toEqual(['large', true])
  const { text } = await node.call('ops', '/metrics/entities')
  expect(/^insi_entity_work\{entity="(.*)"/m.exec(text)?.[1]).toBe(first?.keyUuid)
  await node.stop()
})

test('the ranking ignores light load, and says if a node has not reported its work', async () => {
  const node = await HttpNode.start({ clock: new VirtualClock() })
  const token = await node.createKey()
  const write = (sizeBytes: number) =>
    node.call('public', '/db/api/v1/set', { token, body: { key: 'k', value: 'x'.repeat(sizeBytes) } })
  const text = async () => busyTenants((await node.services.overview()).entities)[0]?.text
  await write(10_000)
  expect(await text()).toBeUndefined()
  for (let count = 0; count < 6; count += 1) await write(1_000_000)
  expect(await text()).toMatch(/^causes 100% of the work \(like \d+ small requests\/s\)$/)
  Object.assign(node.replicator.channel, { otherAddresses: () => ['silent'], ask: async () => null })
  expect(await text()).toContain('Not all nodes have reported')
  await node.stop()
})
