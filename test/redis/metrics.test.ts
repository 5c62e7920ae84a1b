// What operators see of Redis clients.
import { LimitError } from '../../src/base/errors.ts'
import { insiError } from '../../src/contract/errors.ts'
import { SLOW_REQUEST_MS_MIN } from '../../src/contract/limits.ts'
import { Attempt } from '../../src/executor/attempt.ts'
import { reportOfStopped } from '../../src/executor/command-reports.ts'
import { Executor } from '../../src/executor/executor.ts'
import { SourceFailed } from '../../src/services/files/content-exchange.ts'
import { replaceMethod } from '../sim/replace-method.ts'
import type { RedisClient } from '../support/connections/redis-client.ts'
import { eventually } from '../support/eventually.ts'
import { RecordingLog } from '../support/memory/recording-log.ts'
import { metricsSourcesOf } from '../support/nodes/metrics-sources.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import { useSteadyTime } from '../support/steady-time.ts'

useSteadyTime()

let node: RedisNode
let client: RedisClient
let token: string
let log: RecordingLog

async function start(config = ''): Promise<void> {
  node = await RedisNode.start({ config, log: (log = new RecordingLog()) })
  node.http.metrics.readFrom(metricsSourcesOf(node.http))
  token = await node.http.createKey('shop')
  client = await node.connect(token)
}

afterEach(() => node.stop())

/** The sum of all series that match the pattern. */
async function sumOf(pattern: string): Promise<number> {
  const { metrics } = node.http
  const text = (await metrics.text()) + (await metrics.tenantsText())
  return [...text.matchAll(new RegExp(`^${pattern}\\S* (\\S+)$`, 'gm'))].reduce((sum, [, one]) => sum + Number(one), 0)
}

const sendLines = (...lines: string[]) => client.sendAll(lines.map((line) => line.split(' ')))

test('reads are counted once, whichever way they arrive', async () => {
  await start()
  const gets = ['a', 'missing'].map((key) => ({ op: 'get', key }))
  const set = { op: 'set', key: 'b', value: '1' }
  await sendLines('SET a 1', 'HSET hash f 1')
  // A read of this list begins on the node, and starts again in a thread.
  for (let count = 0; count < 3; count += 1) await client.send('RPUSH', 'long', 'x'.repeat(900_000))
  const ways = [
    () => Promise.all(gets.map(({ key }) => node.http.call('public', `/db/api/v1/get?key=${key}`, { token }))),
    () => post('batch', { operations: gets }),
    () => post('batch', { operations: [set, ...gets] }),
    () => post('txn', { compare: [{ op: 'missing', key: 'a' }], then: [set], else: gets }),
    () => sendLines('GET a', 'GET missing'),
    () => sendLines('MGET a missing'),
    () => sendLines('MULTI', 'GET a', 'GET missing', 'EXEC'),
    () => sendLines('MULTI', 'SET b 1', 'GET a', 'GET missing', 'EXEC'),
    () => sendLines('HGET hash f', 'HGET missing f'),
    () => sendLines('MULTI', 'HSET hash g 1', 'HGET hash f', 'GET missing', 'EXEC'),
    () => client.send('EVAL', 'redis.call("INCR", "n") redis.call("GET", "a") redis.call("LLEN", "missing")', 0),
    () => sendLines('LRANGE long 0 -1', 'GET missing'),
  ]
  for (const [at, read] of ways.entries()) {
    await read()
    for (const result of ['hit', 'miss'])
      expect(await sumOf(`insi_key_reads_total{space="value",result="${result}"`)).toBe(at + 1)
  }
})

test('the hits, misses and evictions of the cache are counted for each tenant', async () => {
  await start('entityDefaults: { memory: 1000 }')
  await node.http.call('public', '/db/api/v1/settings/set', { token, body: { cache_databases: [0] } })
  const large = 'x'.repeat(600)
  await sendLines(`SET a ${large}`)
  await sendLines(`SET b ${large}`, 'GET a', 'GET b', 'GET b')
  expect(await sumOf('insi_entity_cache_reads_total.*"hit"')).toBe(2)
  expect(await sumOf('insi_entity_cache_reads_total.*"miss"')).toBe(1)
  expect(await sumOf('insi_entity_cache_evictions_total')).toBe(1)
})

test('failures of the server are counted once, and mistakes of the client are not among them', async () => {
  await start()
  await sendLines('SET a text', 'INCR a', 'GET', 'NONSENSE')
  await client.send('EVAL', 'return redis.error_reply("TRYAGAIN pretended")', 0)
  expect(await sumOf('insi_redis_server_errors_total')).toBe(0)
  expect(await sumOf('insi_redis_commands_total.*"error"')).toBe(3)
  // A failure closes its connection.
  const others = await Promise.all(Array.from({ length: 6 }, () => node.connect(token)))
  node.http.replicator.refuseWith('OVERLOADED')
  const failing = [['SET a 1'], ['GET a'], ['DBSIZE'], ['WATCH a'], ['MULTI', 'SET a 1', 'EXEC'], ['PUBLISH a b']]
  for (const [at, lines] of failing.entries()) {
    await sendLines(...lines)
    expect([lines, await sumOf('insi_redis_server_errors_total')]).toEqual([lines, at + 1])
    client = others[at]!
  }
  await client.send('EVAL', 'return redis.call("INCR", KEYS[1])', 1, 'n')
  expect(await sumOf('insi_redis_server_errors_total')).toBe(failing.length + 1)
  expect(await sumOf('insi_redis_commands_total{command="eval",result="error"')).toBe(2)
  node.http.replicator.refuseWith(null)
})

const post = (path: string, body: object) => node.http.call('public', `/db/api/v1/${path}`, { token, body })

test.each([
  ['no leader', insiError('NO_LEADER'), 1],
  ['a bug', new TypeError('bug'), 1],
  ['a lost value', insiError('VALUE_LOST'), 1],
  ['too few copies', insiError('UPLOAD_EXPIRED', '', { fault: 'cluster' }), 1],
  ['a limit of the node', new LimitError('pendingReads', 'OVERLOADED', ''), 1],
  ['a node that is short of memory', new LimitError('transfers', 'OVERLOADED', ''), 1],
  ["a tenant's share of the memory", new LimitError('unreadMemory', 'OUTCOME_UNKNOWN', ''), 0],
  ["a tenant's own queue", new LimitError('waitingRequests', 'OVERLOADED', ''), 0],
  ['a quota', insiError('SUBSCRIBER_LIMIT_EXCEEDED'), 0],
])('the service level counts %s alike in both protocols', async (_, error, count) => {
  await start()
  Object.defineProperty(node.http.services.memory.transfers, 'hasShrunk', { value: true })
  node.http.replicator.propose = () => Promise.reject(error)
  await Promise.all([post('set', { key: 'a', value: '1' }), post('get', { key: 'a' }), client.line('GET a')])
  await client.line('SET a 1')
  const { redis, service } = node.http.metrics
  for (const { counts } of [service, redis.service]) expect(counts).toEqual({ ok: 1, failed: count })
})

test('failures of the cluster count even if the status is 200, or a limit of clients is named', async () => {
  await start()
  const { metrics, services } = node.http
  await post('blob/set?key=file', {})
  services.blobs.read = (_caller, _blob, _range, send) =>
    send({ [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(new SourceFailed()) }) }).then(() => true)
  await expect(node.http.call('public', '/db/api/v1/blob/get?key=file', { token })).rejects.toThrow()
  services.transactions.batch = async () => [{ ok: false, code: 'CACHE_FULL' }]
  await post('batch', { operations: [{ op: 'set', key: 'a', value: '1' }] })
  Object.defineProperty(services.authenticator, 'hasLease', { value: false })
  services.authenticator.authenticateAnyone = () => new Promise(() => {})
  const held = services.memory.requests.begin(null)
  while (held.add(4_096));
  expect((await post('get', { key: 'a' })).status).toBe(503)
  held.release()
  expect(metrics.service.counts).toEqual({ ok: 1, failed: 3 })
})

describe('the latency of the service', () => {
  let nowMs: number
  let monotonicMs: () => number
  beforeEach(async () => {
    await start()
    const { clock } = node.http.parts
    ;({ monotonicMs } = clock)
    nowMs = Math.ceil(monotonicMs())
    clock.monotonicMs = () => nowMs
  })
  afterEach(() => void (node.http.parts.clock.monotonicMs = monotonicMs))

  const totalMs = async () => Math.round(1000 * (await sumOf('insi_service_latency_seconds_sum')))
  const set = () => post('set', { key: 'a', value: '1' })
  function afterCommits(wait: () => unknown): void {
    const { replicator } = node.http
    const propose = replicator.propose.bind(replicator)
    replicator.propose = (command) => propose(command).finally(wait)
  }

  test("includes commits, but not the wait in a tenant's own queue", async () => {
    const { queues } = node.http.services
    const enter = queues.enter.bind(queues)
    queues.enter = (...args) => Promise.resolve(enter(...args)).finally(() => (nowMs += 100))
    afterCommits(() => (nowMs += 10))
    await set()
    await post('batch', { operations: [{ op: 'set', key: 'a', value: '1' }] })
    await client.line('SET a 1')
    expect(await totalMs()).toBe(30)
  })

  test('includes a stall for the requests that it holds up in their queue', async () => {
    const { queues } = node.http.services
    const enter = queues.enter.bind(queues)
    const waiting: (() => void)[] = []
    queues.enter = (...args) => new Promise<void>((begin) => waiting.push(begin)).then(() => enter(...args))
    const answers = [set(), set()]
    await eventually('both wait', () => waiting[1])
    const endMs = nowMs + 100
    afterCommits(() => (nowMs = endMs))
    waiting[0]!()
    await Promise.race(answers)
    waiting[1]!()
    await Promise.all(answers)
    expect(await totalMs()).toBe(200)
  })

  test('includes one earlier commit of a pipeline, however long that is', async () => {
    afterCommits(() => (nowMs += 10))
    await sendLines(...Array.from({ length: 5 }, () => ['SET a 1', 'SELECT 0']).flat())
    await client.line('GET a')
    expect(await totalMs()).toBe(10 + 4 * 20)
  })

  test('includes the check of the API key', async () => {
    const { authenticator } = node.http.services
    const authenticate = authenticator.authenticate.bind(authenticator)
    authenticator.authenticate = (key) => Promise.resolve(authenticate(key)).finally(() => (nowMs += 100))
    await client.line('GET a')
    await sendLines('MULTI', 'GET a', 'EXEC')
    expect(await totalMs()).toBe(200)
  })

  test('excludes ranges of keys', async () => {
    await sendLines('KEYS *', 'SCAN 0', 'FLUSHDB')
    for (const path of ['count', 'iterate/entries', 'delete/range']) await post(path, { prefix: 'a' })
    expect(await sumOf('insi_service_requests_total')).toBe(6)
    expect(await sumOf('insi_service_latency_seconds_count')).toBe(0)
  })

  test("excludes requests that have waited for their tenant's large command", async () => {
    const { authenticator, locks } = node.http.services
    const { tenantId } = await authenticator.authenticate(token)
    const neighbor = await node.connect()
    afterCommits(() => locks.excusing(tenantId, Promise.resolve((nowMs += 100))))
    await set()
    await client.line('SET a 1')
    await neighbor.line('SET a 1')
    expect(await totalMs()).toBe(100)
  })

  test("excludes the time in which the tenant's scripts run, also for the commands behind them", async () => {
    const { key } = (await post('keys/create', { name: 'other', permissions: ['read', 'write'] })).json() as {
      key: string
    }
    const others = [await node.connect(token), await node.connect(key)]
    const behind: Promise<unknown>[] = []
    let requestCount = 0
    const restores = [
      replaceMethod(
        Executor.prototype,
        'run',
        (run) =>
          function (this: Executor, ...args) {
            requestCount += 1
            return run.apply(this, args)
          },
      ),
      replaceMethod(
        Attempt.prototype,
        'run',
        (run) =>
          async function (this: Attempt, ...args) {
            const effects = await run.apply(this, args)
            if (behind.length > 0) return { ...effects, reports: [] }
            behind.push(...others.map((one) => one.line('HSET hash field 1')))
            await eventually(
              'one waits in its job stream, and one in the executor',
              () => requestCount === 2 || undefined,
            )
            nowMs += 510
            return { ...effects, reports: [[reportOfStopped(500)]] }
          },
      ),
    ]
    try {
      await client.send('EVAL', 'return 1', 0)
      await Promise.all(behind)
    } finally {
      for (const restore of restores) restore()
    }
    expect(await totalMs()).toBe(30)
  })
})

test('a command that waits for its rate limit is timed separately', async () => {
  await start('entityDefaults: { dataRequestsPerSecond: 1000 }')
  await client.line('GET a')
  expect(await sumOf('insi_redis_command_duration_seconds_count.*waited')).toBe(0)
  const waitedCount = await eventually('a command follows another one faster than the limit allows', async () => {
    await client.send('MGET', ...Array.from({ length: 1_500 }, () => 'a'))
    return (await sumOf('insi_redis_command_duration_seconds_count.*waited')) || undefined
  })
  expect(waitedCount).toBe(1)
})

/** Returns the commands that are proposed from now on. */
function slowDownWrites(): Uint8Array[] {
  const { parts, replicator } = node.http
  const propose = replicator.propose.bind(replicator)
  const commands: Uint8Array[] = []
  replicator.propose = async (command) => {
    commands.push(command)
    const endMs = parts.clock.monotonicMs() + SLOW_REQUEST_MS_MIN
    await eventually('the write is slow', async () => parts.clock.monotonicMs() > endMs || undefined)
    return propose(command)
  }
  return commands
}

test('the writes of many clients still share commits when they are slow', async () => {
  await start()
  const clients = await Promise.all(Array.from({ length: 100 }, () => node.connect(token)))
  const commands = slowDownWrites()
  for (let round = 0; round < 3; round += 1) {
    commands.length = 0
    await Promise.all(clients.map((one, at) => one.send('SET', `key${at}`, round)))
    expect(commands.length).toBeLessThan(clients.length / 2)
  }
  // Each of these follows a slow command, so it is traced and has its own commit.
  commands.length = 0
  await Promise.all(clients.slice(0, 3).map((one) => one.line('SET a 1')))
  expect(commands).toHaveLength(3)
})

test('slow commands have a request ID and phases, and all phases from the second one on', async () => {
  await start()
  const { services } = node.http
  slowDownWrites()
  await client.line('SET a 1')
  await client.line('SET a 2')
  const ofRoot = async () => (await services.requestsOfAll()).nodes.flatMap((one) => one.slowest)
  const slowest = (await ofRoot()).toSorted((one, other) => one.requestId.localeCompare(other.requestId))
  expect(slowest.map(({ phasesMs }) => Object.keys(phasesMs))).toEqual([
    ['limiter', 'write'],
    ['limiter', 'run', 'write', 'answer'],
  ])
  for (const { phasesMs, requestId } of slowest) {
    expect(requestId).toMatch(/^redis-\d+-\d+-SET$/)
    expect(phasesMs['write']).toBeGreaterThanOrEqual(SLOW_REQUEST_MS_MIN)
  }
  await services.limits.set(token, { diskBytes: 1 })
  await client.line('APPEND a more')
  expect(await ofRoot()).toContainEqual(expect.objectContaining({ route: 'APPEND', status: 400, error: 'OOM' }))
  const entry = [2, expect.any(Number), expect.any(Number), ['APPEND', 'a'], expect.stringContaining('127.0.0.1'), '']
  expect(await (await node.connect()).line('SLOWLOG GET')).toEqual([])
  expect(await sendLines('SLOWLOG GET 1', 'SLOWLOG LEN', 'SLOWLOG RESET', 'SLOWLOG GET -1')).toEqual([
    [entry],
    3,
    'OK',
    [],
  ])
})

test('a refusal is counted once, whichever way it arrives, and the log and the overview name its tenant', async () => {
  await start('entityDefaults: { disk: 10 }\nlimits: { valueSizeMax: 1000 }')
  const post = (path: string, body: object) => node.http.call('public', `/db/api/v1/${path}`, { token, body })
  const set = { key: 'a', value: 'confidential'.repeat(9) }
  const ways = [
    () => client.send('EVAL', 'redis.pcall("SET", "a", ARGV[1])', 0, set.value),
    () => sendLines(`SET a ${set.value}`),
    () => sendLines(`RPUSH a ${set.value}`),
    () => sendLines('MULTI', `SET a ${set.value}`, 'EXEC'),
    () => post('set', set),
    () => post('batch', { operations: [{ op: 'set', ...set }] }),
    () => post('txn', { then: [{ op: 'set', ...set }] }),
    () => node.http.call('public', '/', { token, body: ['SET', 'a', set.value] }),
  ]
  for (const [at, write] of ways.entries()) {
    await write()
    expect(await sumOf('insi_refusals_total{tenant="shop",reason="disk"')).toBe(at + 1)
  }
  await client.send('EVAL', 'redis.call("SET", "a", string.rep("x", 2000))', 0)
  await client.send('EVAL', 'return string.rep("x", 2^29)', 0)
  await sendLines('NONSENSE takes too long', 'GET')
  expect([await sumOf('insi_refusals_total.*"size"'), await sumOf('insi_refusals_total')]).toEqual([2, ways.length + 2])
  expect(log.lines.filter(({ message }) => message.includes('are refused'))).toMatchObject(
    ['disk', 'size', 'size'].map((reason) => ({ level: 'warn', fields: { entity: 'shop', reason, route: 'EVAL' } })),
  )
  expect(JSON.stringify(log.lines)).not.toContain('confidential')
  expect((await node.http.services.overview()).problems).toContainEqual(
    expect.objectContaining({ text: expect.stringContaining('shop'), runbook: 'InsiQuotaReached' }),
  )
})

test('the number of series for refusals is limited, and they end', async () => {
  await start()
  const { clock, refusals } = node.http.services
  for (let tenantId = 2; tenantId < 27; tenantId += 1) {
    await node.http.createKey(`"tenant" ${tenantId}`)
    refusals.note({ tenantId }, 'dataRate', 'value.get')
  }
  refusals.note({ tenantId: 1 }, 'disk', 'value.set')
  expect([
    refusals.recent.length,
    await sumOf('insi_refusals_total.*others'),
    await sumOf('insi_refusals_total.*shop'),
  ]).toEqual([22, 5, 1])
  const laterMs = clock.nowMs() + 15 * 60_000
  clock.nowMs = () => laterMs
  expect([refusals.problems(), await sumOf('insi_refusals_total')]).toEqual([[], 0])
})

test("INFO has the statistics of the tenant's own commands, for keys that may manage it", async () => {
  await start()
  await sendLines('SET a text', 'INCR a', 'GET', 'GET a', 'LPUSH a 1', 'NONSENSE', 'CLIENT ID')
  const text = ((await client.line('INFO commandstats errorstats')) as string).replaceAll(
    /usec=\d+,usec_per_call=\d+\.\d\d,/g,
    '',
  )
  expect(text.split('\r\n')).toEqual(
    expect.arrayContaining([
      'cmdstat_get:calls=1,rejected_calls=1,failed_calls=0',
      'cmdstat_lpush:calls=1,rejected_calls=0,failed_calls=1',
      'cmdstat_client|id:calls=1,rejected_calls=0,failed_calls=0',
      'errorstat_ERR:count=3',
      'errorstat_WRONGTYPE:count=1',
    ]),
  )
  expect(await client.line('INFO')).not.toContain('cmdstat')
  const made = await node.http.call('public', '/db/api/v1/keys/create', {
    token,
    body: { name: 'reader', permissions: ['read'] },
  })
  const reader = await node.connect((made.json() as { key: string }).key)
  for (const other of [reader, await node.connect()])
    expect(await other.line('INFO all')).not.toMatch(/cmdstat_get|errorstat_/)
  expect(await reader.line('SLOWLOG GET')).toMatchObject({ message: expect.stringMatching(/^NOPERM/) })
})
