// A tenant learns from its report how long its requests take, and whether it or the cluster has caused that.
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { request } from 'node:http'
import { connect as connectSocket } from 'node:net'
import { systemClock } from '../../../src/base/clock.ts'
import { connect } from '../../../src/client/index.ts'
import type { InsiClient } from '../../../src/client/index.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { run } from '../../unit/cli/run.ts'

const SCRIPT = "-- Pay the salaries\nreturn redis.call('INCR', KEYS[1])"
/** No request takes this long, even on a busy machine. */
const LONG_MS = 20_000

let node: RedisNode
let key: string
let insi: InsiClient
/** How far the clock of the node is ahead, and how much each write adds to that. */
let [aheadMs, writeMs] = [0, 0]

beforeAll(async () => {
  node = await RedisNode.start({ clock: { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + aheadMs } })
  const { replicator } = node.http
  const propose = replicator.propose.bind(replicator)
  replicator.propose = (command) => ((aheadMs += writeMs), propose(command))
})
afterAll(() => node.stop())
beforeEach(async () => {
  writeMs = 0
  key = await node.http.createKey()
  insi = connect(`http://127.0.0.1:${node.http.port('public')}`, key)
})
afterEach(() => insi.close())

const reportOf = async (client = insi) => (await client.limits.report()).report
const longWaits = async () =>
  (await insi.activity.slow()).commands.filter(({ durationMs }) => durationMs >= LONG_MS).map(({ command }) => command)

test.each(['HTTP', 'Redis'])('over %s, a slow disk is the fault of the cluster', async (protocol) => {
  const client = await node.connect(key)
  const other = insi.withKey(await node.http.createKey())
  writeMs = 4_000
  await (protocol === 'HTTP' ? insi.values.set('page', '1') : client.line('SET page 1'))
  writeMs = 0

  const { latency, slow } = await reportOf()
  expect(latency.requests).toBe(1)
  expect(latency.p99?.clusterMs).toBeGreaterThanOrEqual(4_000)
  expect(latency.p99?.ownMs).toBeLessThan(1_000)
  expect(slow).toMatchObject([{ count: 1, example: { key: 'page' } }])
  expect(await reportOf(other)).toMatchObject({ latency: { requests: 0, p50: null, p99: null }, slow: [] })
  const environment = { INSI_API_KEY: key, INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.http.port('public')}` }
  const { stdout } = await run(['tenant', 'limits', '--report'], environment, { columns: 200 })
  expect(stdout).toMatch(/Slowest 1%[^]*mostly waited for the cluster[^]*page/)
})

test('the run of a script is the fault of its tenant', async () => {
  const client = await node.connect(key)
  writeMs = 100
  await client.send('EVAL', "for at = 1, 1e7 do end return redis.call('INCR', 'a')", 0)

  const { latency, slow } = await reportOf()
  expect(slow[0]?.longestRunningMs).toBeGreaterThan(1)
  expect(latency.p50?.ownMs).toBeGreaterThan((slow[0]?.longestRunningMs ?? Infinity) - 1)
})

test('so is a wait at its rate limit', async () => {
  await node.http.services.limits.set(key, { dataRequestsPerSecond: 1 })
  const client = await node.connect(key)
  await eventually('a command has waited', async () => {
    await client.line('GET a')
    const { p99 } = (await reportOf()).latency
    return (p99 !== null && p99.ownMs > 100) || undefined
  })
})

test('a worker that waits for a job is not slow', async () => {
  const [worker, producer] = [await node.connect(key), await node.connect(key)]
  const job = worker.line('BLPOP jobs 0')
  await eventually('it waits', async () => node.http.services.waiters.count > 0 || undefined)
  aheadMs += LONG_MS
  await producer.line('RPUSH jobs 1')
  await job

  const { latency } = await reportOf()
  expect(latency.requests).toBe(2)
  expect(latency.p99?.durationMs).toBeLessThan(LONG_MS)
  expect(await longWaits()).toEqual([])
})

test('a client that sends slowly does not make its tenant slow', async () => {
  const { arriving } = node.http.services.memory
  const begin = arriving.begin.bind(arriving)
  const isReading = new Promise<void>((resolve) => (arriving.begin = (...args) => (resolve(), begin(...args))))
  const path = `http://127.0.0.1:${node.http.port('public')}/db/api/v1/set`
  const sending = request(path, { method: 'POST', agent: false, headers: { authorization: key } })
  sending.write('{"key":"page",')
  await isReading
  arriving.begin = begin
  aheadMs += LONG_MS
  sending.end('"value":"1"}')
  expect((await once(sending, 'response'))[0].resume().statusCode).toBe(200)

  expect(await longWaits()).toEqual([])
  expect((await reportOf()).latency.p99?.durationMs).toBeLessThan(LONG_MS)
})

test('nor does one that reads slowly', async () => {
  const client = await node.connect(key)
  await client.send('SET', 'large', 'x'.repeat(500_000))
  const socket = connectSocket(node.port, '127.0.0.1').pause()
  socket.write(`AUTH ${key}\r\n${'GET large\r\n'.repeat(60)}QUIT\r\n`)
  await eventually(
    'replies wait',
    async () => /oll=1/.test(JSON.stringify(await client.line('CLIENT LIST'))) || undefined,
  )
  aheadMs += LONG_MS
  await once(socket.resume(), 'close')

  expect(await longWaits()).toEqual([])
  const { latency } = await reportOf()
  expect(latency.requests).toBe(61)
  expect(latency.p99?.durationMs).toBeLessThan(LONG_MS)
})

describe('a restricted key', () => {
  beforeEach(async () => {
    const client = await node.connect(key)
    await client.line('CLIENT SETNAME payroll')
    writeMs = 1_000
    await client.send('EVAL', SCRIPT, 1, 'hr:salary')
    await client.line('SET pub:page 1')
    writeMs = 0
  })
  const slowlogOf = async (token: string) => JSON.stringify(await (await node.connect(token)).line('SLOWLOG GET -1'))

  test('sees only the names that it may read, at every door', async () => {
    const rules = { permissions: ['read', 'manage'], keyPrefixes: ['pub:'] } as const
    const token = (await insi.keys.create('web', rules)).key
    for (const shown of [await slowlogOf(token), JSON.stringify((await reportOf(insi.withKey(token))).slow)]) {
      expect(shown).toContain('pub:page')
      expect(shown).toContain('EVAL')
      for (const secret of ['salar', hash('sha1', SCRIPT), 'payroll', '127.0.0.1']) expect(shown).not.toContain(secret)
    }
    const writer = insi.withKey((await insi.keys.create('writer', { permissions: ['write'] })).key)
    expect((await reportOf(writer)).slow.map(({ example }) => example.key)).toEqual([null, null])
  })

  test('sees the comment of a script only if it may see scripts', async () => {
    const allow = [{ permissions: ['read'] }, { permissions: ['manage'], keyPrefixes: ['pub:'] }] as const
    const shown = await slowlogOf((await insi.keys.create('reader', { allow })).key)
    expect(shown).toContain('hr:salary')
    expect(shown).not.toContain('Pay the salaries')
  })
})
