// A team sees how much of its quotas is left, and why its requests are refused, whichever protocol they have used.
import { systemClock } from '../../../src/base/clock.ts'
import { connect } from '../../../src/client/index.ts'
import type { InsiClient } from '../../../src/client/index.ts'
import { parseServiceAccounts } from '../../../src/config/service-accounts.ts'
import { RATE_PERIOD_MS } from '../../../src/contract/limits.ts'
import { API_PREFIX } from '../../../src/contract/route.ts'
import { eventually } from '../../support/eventually.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { ownerIn, testIssuer } from '../../support/service-accounts.ts'
import { run } from '../../unit/cli/run.ts'

const LARGE = 'x'.repeat(2_000)

let node: RedisNode
let key: string
let insi: InsiClient
/** If set, the node's monotonic clock stands still at this time. */
let frozenMs: number | undefined
let aheadMs = 0

beforeAll(async () => {
  const monotonicMs = (): number => frozenMs ?? systemClock.monotonicMs() + aheadMs
  node = await RedisNode.start({ clock: { ...systemClock, monotonicMs } })
})
afterAll(() => node.stop())
beforeEach(async () => {
  key = await node.http.createDurableKey()
  insi = connect(`http://127.0.0.1:${node.http.port('public')}`, key)
})
afterEach(() => {
  frozenMs = undefined
  insi.close()
})

const call = (path: string, body?: unknown, token = key) =>
  node.http.call('public', `${API_PREFIX}/${path}`, { token, body })
const admin = (path: string, body: unknown) =>
  node.http.call('private', `${API_PREFIX}/admin/${path}`, { token: ROOT_KEY, body })
const limit = (limits: object) => admin('limits/set', { api_key: key, limits })
const insic = (token: string, line: string) =>
  run(line.split(' '), { INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.http.port('public')}`, INSI_API_KEY: token })
const refusals = async () => (await insi.limits.report()).report.refusals

const SET = ['SET', 'secret', LARGE]
const SCRIPT = ['EVAL', "return redis.call('SET', 'secret', ARGV[1])", '0', LARGE]
const OPERATIONS = [{ op: 'set', key: 'secret', value: LARGE }]
const overRedis = (commands: string[][]) => async (token: string) => (await node.connect(token)).sendAll(commands)
const overHttp = (path: string, body: unknown) => (token: string) => call(path, body, token)

/** Each tries to write a large value to `secret` once. */
const WAYS = Object.entries({
  HTTP: overHttp('set', { key: 'secret', value: LARGE }),
  'a batch': overHttp('batch', { operations: OPERATIONS }),
  'a txn': overHttp('txn', { then: OPERATIONS }),
  'an upload': (token: string) =>
    node.http.call('public', `${API_PREFIX}/blob/set?key=secret`, { token, method: 'PUT', body: LARGE }),
  'a pipeline over HTTP': overHttp('pipeline', [SET]),
  'a transaction over HTTP': overHttp('multi-exec', [SET]),
  Redis: overRedis([SET]),
  'a script': overRedis([SCRIPT]),
  MULTI: overRedis([['MULTI'], SET, ['EXEC']]),
})

test.each(WAYS)('a quota that refuses %s is counted once', async (_name, send) => {
  await limit({ bytes_on_disk: 1_024 })
  await send(key)
  expect(await refusals()).toEqual([
    {
      reason: 'disk',
      cause: 'Disk quota',
      limit: '1 KiB',
      count: 1,
      lastAt: expect.any(String),
      lastRequest: expect.any(String),
      hint: expect.stringMatching(/^Delete values, or ask for a higher limit\. To raise it, run /),
    },
  ])
})

test.each(WAYS)('so is a permission that %s lacks, without the name of the key', async (_name, send) => {
  const restricted = await insi.keys.create('app', { keyPrefixes: ['public:'] })
  await send(restricted.key)
  expect((await call('limits?report=true', undefined, restricted.key)).text).not.toMatch(/secret|public:/)
  expect(await refusals()).toMatchObject([
    {
      reason: 'permission',
      cause: 'An API key lacks a permission',
      count: 1,
      hint: expect.stringContaining('key add'),
    },
  ])
})

test('streams, events and sizes are counted, and only for their tenant', async () => {
  await limit({ subscribers: 0, events_emitted: 0 })
  const redis = await node.connect(key)
  const headers = { accept: 'text/event-stream' }
  await node.http.call('public', `${API_PREFIX}/events/subscribe?topic=a`, { token: key, headers })
  await call('events', { topic: 'a', data: 1 })
  await call('set', { key: 'k'.repeat(40_000), value: '1' })
  for (const line of ['PUBLISH a 1', 'SUBSCRIBE a']) await redis.line(line)
  const counts = Object.fromEntries((await refusals()).map(({ count, reason }) => [reason, count]))
  expect(counts).toEqual({ subscribers: 2, events: 2, size: 1 })
  const other = await insi.withKey(await node.http.createDurableKey()).limits.report()
  expect(other.report).toMatchObject({ refusals: [], rates: { eventRequestsPerSecond: 0 } })
})

test('a key that is over all its limits still gets the report', async () => {
  const slow = await insi.keys.create('page', { permissions: ['read'], requestsPerSecond: 7 })
  await limit({ rate_per_second_data_limit: 0, rate_per_second_event_limit: 0, bytes_on_disk: 0 })
  expect((await call('get?key=a', undefined, slow.key)).status).toBe(429)
  expect(await (await node.connect(key)).line('GET a')).toBeInstanceOf(Error)
  expect(await insi.withKey(slow.key).limits.report()).toMatchObject({
    limits: { dataRequestsPerSecond: 0 },
    report: {
      rates: { dataRequestsPerSecond: 0, key: { limit: 7 } },
      refusals: [{ reason: 'rate', cause: 'Rate limit for values and the cache', count: 2, lastRequest: 'GET' }],
    },
  })
})

test('the rates count what the limits count', async () => {
  const slow = await insi.keys.create('page', { permissions: ['read'], requestsPerSecond: 1_000 })
  await limit({ rate_per_second_data_limit: null, rate_per_second_event_limit: null })
  const redis = await node.connect(key)
  // The bucket of the key has filled.
  frozenMs = systemClock.monotonicMs() + (aheadMs += 2_000)
  await redis.line('MGET a b c d')
  await call('get?key=a', undefined, slow.key)
  await call('events', { topic: 'a', data: 1 })
  const rate = (count: number): number => (count * 1_000) / RATE_PERIOD_MS
  expect((await insi.withKey(slow.key).limits.report()).report.rates).toEqual({
    dataRequestsPerSecond: rate(5),
    eventRequestsPerSecond: rate(1),
    key: { requestsPerSecond: rate(1), limit: 1_000 },
  })
  frozenMs += 2 * RATE_PERIOD_MS
  aheadMs += 2 * RATE_PERIOD_MS
  expect((await insi.limits.report()).report.rates).toEqual({
    dataRequestsPerSecond: 0,
    eventRequestsPerSecond: 0,
    key: null,
  })
})

test('a device that floods the report keeps nobody else from it, and is not a slow command', async () => {
  const device = await insi.keys.create('device', { permissions: ['write'], keyPrefixes: ['device:'] })
  const ask = (token: string) => call('limits?report=true', undefined, token)
  const flood: Promise<unknown>[] = []
  let isFull = false
  await eventually('the device is refused', async () => {
    for (let count = 0; count < 20; count++)
      flood.push(ask(device.key).then(({ status }) => (isFull ||= status === 503)))
    return isFull || undefined
  })
  const statuses = (await Promise.all(Array.from({ length: 5 }, () => ask(key)))).map(({ status }) => status)
  expect(statuses).toEqual([200, 200, 200, 200, 200])
  await Promise.all(flood)
  expect((await insi.limits.report()).report.slow.map(({ example }) => example.command)).not.toContain('limits')
})

test('the users of an application get no report', async () => {
  const token = await insi.keys.createToken({ permissions: ['read'], allKeys: true })
  for (const path of ['limits', 'limits?report=true']) expect((await call(path, undefined, token)).status).toBe(403)
  expect(await refusals()).toMatchObject([{ cause: 'A signed token lacks a permission', count: 2 }])
})

test('a ServiceAccount that may only read looks after its tenant with insic', async () => {
  const { key: declared } = (await admin('api/ensure', { key_name: 'shop' })).json() as { key: string }
  const owner = ownerIn((await admin('insight/entity', { root_api_key: declared })).json())
  const issuer = await testIssuer()
  const file = issuer.section({ shop: [{ namespace: 'shop', name: 'api', permissions: ['read'] }] }, owner)
  node.http.services.serviceAccounts.trust(parseServiceAccounts(JSON.stringify(file)))
  const token = await issuer.token('shop', 'api')
  for (const line of ['tenant limits', 'activity']) expect(await insic(token, line)).toMatchObject({ code: 0 })
  expect(await (await node.connect(token)).line('INFO memory')).toContain('maxmemory:')
  expect(await insic(token, 'set a 1')).toMatchObject({ code: 1 })
  const { stdout } = await insic(token, 'tenant limits --report')
  expect(stdout).toMatch(/^Disk +0 B +1\.0 GiB +1\.0 GiB$/m)
  expect(stdout).toMatch(/^Event requests a second +0 +5,000 +5,000$/m)
  expect(stdout).toMatch(
    /^A ServiceAccount lacks a permission: 1, last at \S+ \(value\.set\)\n {2}See docs\/SERVICE-ACC/m,
  )
  expect(stdout).toMatch(/^node0 has only counted since /m)
})
