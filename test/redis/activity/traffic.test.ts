// A tenant sees its own clients, slow commands and hot keys, whichever protocol they use.
import { hash } from 'node:crypto'
import { systemClock } from '../../../src/base/clock.ts'
import { connect } from '../../../src/client/index.ts'
import type { InsiClient } from '../../../src/client/index.ts'
import { ACTIVITY_INTERVAL_MS } from '../../../src/contract/limits.ts'
import { sessionHeaders } from '../../support/connections/console-session.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { run } from '../../unit/cli/run.ts'

const SCRIPT = "--[[\n  Take the next job.\n]]\nreturn redis.call('INCR', KEYS[1])"

let node: RedisNode
let key: string
let insi: InsiClient
/** How far the clock of the node is ahead, and how much each write adds to that. */
let [aheadMs, writeMs] = [0, 0]
/** How far its time of day is ahead. */
let skippedMs = 0

beforeAll(async () => {
  node = await RedisNode.start({
    clock: {
      ...systemClock,
      nowMs: () => systemClock.nowMs() + skippedMs,
      monotonicMs: () => systemClock.monotonicMs() + aheadMs,
    },
  })
  const { replicator } = node.http
  const propose = replicator.propose.bind(replicator)
  replicator.propose = (command) => ((aheadMs += writeMs), propose(command))
})
afterAll(() => node.stop())
beforeEach(async () => {
  key = await node.http.createKey()
  insi = connect(`http://127.0.0.1:${node.http.port('public')}`, key)
})
afterEach(() => {
  writeMs = 0
  insi.close()
})

const insic = (...words: string[]) =>
  run(words, { INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.http.port('public')}`, INSI_API_KEY: key })

const truncatedHeaderOf = async (list: string) =>
  (await node.http.call('public', `/db/api/v1/activity/${list}`, { token: key })).headers['x-insi-truncated']

test('the clients are the connections and streams of the tenant, until they leave', async () => {
  const [worker] = await Promise.all([node.connect(key), node.connect()])
  await worker.sendAll(
    ['CLIENT SETNAME worker', 'CLIENT SETINFO LIB-NAME lib', 'SELECT 2'].map((one) => one.split(' ')),
  )
  void worker.line('BLPOP jobs 0')
  const streams = [await insi.events.subscribe('news'), await insi.values.watch('a')]
  const { clients } = await eventually('the worker waits', async () => {
    const found = await insi.activity.clients()
    return found.clients.some(({ state }) => state === 'blocked') ? found : undefined
  })

  expect(clients.toSorted((one, other) => one.state.localeCompare(other.state))).toMatchObject([
    { node: 'node0', protocol: 'redis', name: 'worker', library: 'lib', db: 2, lastCommand: 'BLPOP' },
    { protocol: 'http', address: '127.0.0.1', state: 'subscribed', db: null },
    { state: 'watching', lastCommand: 'value.watch' },
  ])
  expect(await insi.activity.clients({ limit: 1 })).toMatchObject({ clients: [{}], count: 3 })
  expect(await truncatedHeaderOf('clients?limit=2')).toBe('true')
  expect(await truncatedHeaderOf('clients?limit=3')).toBeUndefined()
  expect((await insic('activity', 'clients', '--rows', '2')).stdout).toContain('Connected clients (2 of 3)')
  for (const one of [worker, ...streams]) one.close()
  await eventually('all have left', async () => (await insi.activity.clients()).count === 0 || undefined)
})

test('slow commands and requests are in one list, with their key and script, but without values', async () => {
  const client = await node.connect(key)
  const sha = hash('sha1', SCRIPT)
  await client.send('SCRIPT', 'LOAD', SCRIPT)
  const reader = insi.withKey((await insi.keys.create('reader', { permissions: ['read'] })).key)
  writeMs = 2_000
  await client.send('EVALSHA', sha, 1, 'jobs', 'confidential')
  writeMs = 1_000
  await insi.values.set('page', 'confidential')
  writeMs = 0

  const { commands } = await insi.activity.slow()
  // On a busy machine, other commands are slow too.
  const slowest = commands.filter((one) => one.key === 'jobs' || one.key === 'page')
  expect(slowest).toMatchObject([
    { command: 'EVALSHA', key: 'jobs', db: 0, space: 'value', script: sha, scriptName: 'Take the next job.' },
    { command: 'value.set', key: 'page', script: null, address: '127.0.0.1' },
  ])
  expect(((await client.line('SLOWLOG GET 2')) as unknown[][]).map((one) => one[3])).toEqual([
    ['value.set', 'page'],
    ['EVALSHA', sha, 'jobs', '-- Take the next job.'],
  ])
  expect(await truncatedHeaderOf('slow?limit=1')).toBe('true')
  expect(await truncatedHeaderOf('slow?limit=50')).toBeUndefined()
  const ofRoot = (await node.http.services.requestsOfAll()).nodes[0]?.slowest
  expect(ofRoot).toContainEqual(expect.objectContaining({ route: 'EVALSHA', key: 'jobs', script: sha }))
  expect(JSON.stringify([commands, ofRoot])).not.toContain('confidential')
  expect((await reader.activity.slow()).commands).toContainEqual(
    expect.objectContaining({ script: sha, scriptName: null }),
  )
  expect((await insic('activity', 'slow')).stdout).toMatch(/EVALSHA +\w{8} Take the next job\. +jobs/)
  expect((await insi.withKey(await node.http.createKey()).activity.slow()).commands).toEqual([])
})

test('in a pipeline and in a transaction, the time belongs to the script that has run', async () => {
  const client = await node.connect(key)
  const [brief, long] = ["return redis.call('INCR', 'a')", "for at = 1, 1e7 do end return redis.call('INCR', 'a')"]
  const commands = [brief, long, brief].map((script) => ['EVAL', script, 0])
  writeMs = 10_000
  await client.sendAll(commands)
  await client.sendAll([['MULTI'], ...commands, ['EXEC']])

  const { groups } = await insi.activity.slow()
  const [ofBrief, ofLong] = [brief, long].map((one) =>
    groups.find(({ example }) => example.script === hash('sha1', one)),
  )
  expect([ofBrief?.count, ofLong?.count]).toEqual([4, 2])
  expect(ofLong?.totalRunningMs).toBeGreaterThan(ofLong?.longestRunningMs ?? Infinity)
  expect(ofLong?.longestWaitingMs).toBeGreaterThanOrEqual(10_000)
})

test('the requests of the console are not among the slow ones', async () => {
  const signedIn = await node.http.call('private', '/db/api/v1/console/session', { token: key, method: 'POST' })
  const headers = await sessionHeaders(
    (path, sent) => node.http.call('private', path, { headers: sent }),
    signedIn.headers['set-cookie'],
  )
  writeMs = 1_000
  const { status } = await node.http.call('private', '/db/api/v1/set', { headers, body: { key: 'page', value: '' } })

  expect(status).toBe(200)
  expect((await insi.activity.slow()).commands.filter((one) => one.key === 'page')).toEqual([])
})

test('the topic of a slow message is not shown as a key', async () => {
  const client = await node.connect(key)
  writeMs = 1_000
  await client.line('SPUBLISH private 1')

  expect((await insi.activity.slow()).commands).toContainEqual(
    expect.objectContaining({ command: 'SPUBLISH', key: null }),
  )
})

test('a tenant cannot keep a node busy with reports', async () => {
  const startMs = systemClock.monotonicMs()
  await Promise.all(Array.from({ length: 4 }, () => insi.activity.hotKeys()))
  expect(systemClock.monotonicMs() - startMs).toBeGreaterThan(2 * ACTIVITY_INTERVAL_MS)
})

test('a command is not slow because it has waited', async () => {
  const [worker, producer] = [await node.connect(key), await node.connect(key)]
  const job = worker.line('BLPOP jobs 0')
  await eventually('the worker sleeps', async () =>
    (await insi.activity.hotKeys()).keys.length > 0 && (await producer.line('LLEN jobs')) === 0 ? true : undefined,
  )
  aheadMs += 20_000
  await producer.line('RPUSH jobs 1')
  await job

  expect((await insi.activity.slow()).commands.filter(({ durationMs }) => durationMs >= 20_000)).toEqual([])
})

test('hot keys count every way to use a key', async () => {
  const client = await node.connect(key)
  const lines = ['MSET a 1 b 2', 'MGET a a', 'MULTI', 'GET a', 'EXEC', 'ZUNION 1 z', 'PUBLISH a 1', 'SELECT 1', 'GET a']
  await client.sendAll([['EVAL', 'return 1', 1, 'b', 'a'], ...lines.map((one) => one.split(' '))])
  await client.send('GET', Buffer.of(255))
  await insi.values.get('a')
  await insi.values.getMany(['a', 'b'])
  await insi.cache.set('a', '1')
  await insi.redis(['GET', 'a'])
  await (await node.connect()).line('GET other')

  const { keys } = await insi.activity.hotKeys()
  const { keys: exact, windowSeconds } = node.http.services.traffic.hotKeys.of(
    (await node.http.services.authenticator.authenticate(key)).tenantId,
  )
  const uses = exact.map(({ db, key: name, readsPerSecond, space, writesPerSecond }) =>
    [space, db, name, ...[readsPerSecond, writesPerSecond].map((one) => Math.round(one * windowSeconds))].join(' '),
  )
  expect(uses.toSorted()).toEqual([
    'cache 1 /w== 1 0',
    'cache 1 a 1 1',
    'value 0 a 6 1',
    'value 0 b 1 2',
    'value 0 z 1 0',
  ])
  expect(keys[0]).toMatchObject({ key: 'a', space: 'value', db: 0 })
  expect((await insic('activity', 'hot-keys')).stdout).toMatch(/1 \(cache\) +\\xff/)
  expect(JSON.parse((await insic('-o', 'json', 'activity')).stdout)).toMatchObject({ clients: { count: 1 } })
  expect(((await client.line('OBJECT FREQ a')) as Error).message).toContain('insic activity hot-keys')
})

test('only an API key that may read everything sees the activity', async () => {
  const keyWith = async (rules: Parameters<InsiClient['keys']['create']>[1]) => (await insi.keys.create('k', rules)).key
  const refused = [
    await keyWith({ permissions: ['read', 'manage'], keyPrefixes: ['a'] }),
    await keyWith({ permissions: ['read'], spaces: ['value'] }),
    await keyWith({ permissions: ['write', 'manage'] }),
    await insi.keys.createToken({ permissions: ['read'], allKeys: true }),
  ]
  for (const token of refused) {
    for (const path of ['collections', 'clients', 'slow', 'hot-keys', 'monitor'])
      expect((await node.http.call('public', `/db/api/v1/activity/${path}`, { token })).status).toBe(403)
    expect(((await (await node.connect(token)).line('MONITOR')) as Error).message).toContain('NOPERM')
    expect((await node.http.call('public', '/monitor', { token })).text).toContain('NOPERM')
  }
})

// This is the last test, because the time of a node never goes back.
test('what is slow now comes before a longer wait of the past', async () => {
  const client = await node.connect(key)
  writeMs = 3_000
  await client.line('SET past 1')
  skippedMs = 6 * 60_000
  writeMs = 1_000
  await client.line('SET now 1')
  writeMs = 0

  const keys = (await insi.activity.slow()).commands.map((one) => one.key)
  expect(keys.filter((one) => one === 'past' || one === 'now')).toEqual(['now', 'past'])
  expect((await insi.activity.slow()).groups).toMatchObject([{ count: 1, example: { key: 'now' } }])
})
