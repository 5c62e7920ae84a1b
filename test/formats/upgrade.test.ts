// A cluster of the latest release is upgraded to the current code, one node at a time, while clients write.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFile, readdir, rm } from 'node:fs/promises'
import path from 'node:path'
import { newIdempotencyKey } from '../../src/client/transport/idempotency-key.ts'
import { PREVIOUS_RELEASE } from '../../src/config/previous-release.ts'
import { PEER_MEMORY_PATH } from '../../src/replication/identity/peer-memory.ts'
import { STATE_HASH_INTERVAL } from '../../src/state/state-hash.ts'
import { ReplaceableLevelStore } from '../../src/storage/leveldb/replaceable-level-store.ts'
import { AcknowledgedWriter } from '../support/acknowledged-writer.ts'
import { builtRelease } from '../support/released-source.ts'
import { RedisClient } from '../support/connections/redis-client.ts'
import { eventually } from '../support/eventually.ts'
import { expectCollections, storeCollections } from '../support/large-collections.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { INSID, ROOT } from '../support/programs.ts'
import { dumpOf } from '../unit/state/state-fixtures.ts'
import { HAS_ALL_CASES } from '../support/run-count.ts'
import { untilKnown } from '../support/connections/retrying.ts'

/** So that the test still works while other programs use the processor. */
const WRITE_PAUSE_MS = 10

const LATEST = (await readFile(path.join(ROOT, '.ci/latest-release'), 'utf8')).trim()

let checkout: string
beforeAll(async () => void (checkout = await builtRelease(LATEST, ['insid'])))
afterAll(() => rm(checkout, { recursive: true, force: true }))

const released = (): string => path.join(checkout, 'programs/insid.js')

const countAll = ['EVAL', 'for i = 1, 5000 do redis.call("INCR", i) end return redis.call("GET", 1)', 0]
const setField = ['HSETEX', 'timed', 'EX', 100_000, 'FIELDS', 1, 'a', 1]
const setLong = ['SET', 'long', 'x'.repeat(4e6)]

/** Lowers a negative number. That gives 0 while the formats of 0.8.0 are kept, and otherwise ends the rollback. */
async function decrement(cluster: ProcessCluster, nodeId: string): Promise<string> {
  await cluster.redis(nodeId).send('SET', 'low', -1)
  const answer = await cluster.call(nodeId, '/db/api/v1/bump', { body: { key: 'low', value: '-1' } })
  return (answer.json() as { data: string }).data
}

/** Each node sends jobs to the executor of the leader, whichever releases they run. */
async function expectJobsRun(cluster: ProcessCluster, key: string): Promise<void> {
  for (const [at, nodeId] of cluster.nodeIds.entries()) {
    const client = cluster.redis(nodeId)
    for (const number of [0, 1]) {
      await client.send('SELECT', number)
      expect(await client.send('RPUSH', key, 'a', 'b', 'c')).toBe(at + 3)
      expect(await client.send('BRPOP', key, 0)).toEqual([key, 'c'])
      expect(await client.send('EVAL', 'return redis.call("RPOP", KEYS[1])', 1, key)).toBe('b')
    }
  }
}

/** Each node counts the subscribers of all nodes, whichever releases they run. */
async function expectSubscribersCounted(cluster: ProcessCluster, channel: string): Promise<void> {
  const open = (nodeId: string) => RedisClient.open(cluster.node(nodeId).redisPort, cluster.rootKey)
  const clients = await Promise.all(cluster.nodeIds.map(open))
  for (const client of clients) await untilKnown(() => client.send('SUBSCRIBE', channel))
  for (const nodeId of cluster.nodeIds) {
    const count = async () => ((await cluster.redis(nodeId).send('PUBSUB', 'NUMSUB', channel)) as unknown[])[1]
    await eventually(`${nodeId} counts all`, async () => (await count()) === 3 || undefined)
  }
  for (const client of clients) client.close()
}

/** No node may ignore what needs the newest commands, whichever releases it and its leader run. */
async function expectNewFieldsRefused(cluster: ProcessCluster): Promise<void> {
  const set = { key: 'refused', value: '', keep_ttl: true }
  const requests = [
    ['set', set],
    ['cache/cas', { key: 'refused', revision: 0, new_value: '', keep_ttl: true }],
    ['batch', { operations: ['value', 'cache'].map((space) => ({ op: 'set', space, ...set })) }],
    ['txn', { compare: [{ op: 'less', key: 'refused', value: 1 }] }],
    ['multi-exec', [['RPUSH', 'refused', 1]]],
  ] as const
  for (const nodeId of cluster.nodeIds) {
    for (const [route, body] of requests) {
      const { text } = await eventually('the node decides', async () => {
        const headers = { 'Idempotency-Key': newIdempotencyKey(Date.now()) }
        const answer = await cluster.callOnce(nodeId, `/db/api/v1/${route}`, { body, headers })
        return answer.status !== 503 || answer.text.includes('UPGRADE_PENDING') ? answer : undefined
      })
      expect([nodeId, route, text]).toEqual([
        nodeId,
        route,
        expect.stringMatching(
          route === 'multi-exec' ? /KEY_UNSUPPORTED|UPGRADE_PENDING/ : /INVALID_FIELD|UPGRADE_PENDING/,
        ),
      ])
    }
  }
}

/** The log and the records of a stopped node. LevelDB rewrites its files whenever it opens them. */
async function dataOf(cluster: ProcessCluster, nodeId: string): Promise<string[]> {
  const log = cluster.dataOf(nodeId, 'log')
  const files = await Promise.all((await readdir(log)).map((name) => readFile(path.join(log, name), 'hex')))
  const stores = await ReplaceableLevelStore.open(cluster.dataOf(nodeId, 'state'))
  const records = await dumpOf(stores.current())
  await stores.close()
  return [...files, ...records]
}

async function expectNoWayBack(cluster: ProcessCluster, nodeId: string): Promise<void> {
  await cluster.end(nodeId, 'SIGTERM')
  const before = await dataOf(cluster, nodeId)
  cluster.nodeProgram = released()
  expect(await once(cluster.start(nodeId), 'close')).toEqual([1, null])
  expect(cluster.output(nodeId)).toContain('was written by a different release')
  expect(await dataOf(cluster, nodeId)).toEqual(before)
}

test('no acknowledged write is lost, and all nodes keep the same state', async () => {
  const cluster = await ProcessCluster.create({ nodeCount: 3, hasRedis: true })
  try {
    cluster.nodeProgram = released()
    cluster.startAll()
    await cluster.ready(cluster.nodeIds)
    const targets = cluster.nodeIds.map((nodeId) => () => cluster.publicUrl(nodeId))
    const writer = new AcknowledgedWriter(targets, await cluster.createKey(), targets.length, WRITE_PAUSE_MS)
    const moreWrites = async (): Promise<void> => {
      const count = writer.acknowledgedCount + STATE_HASH_INTERVAL
      await eventually('clients write', () => (writer.acknowledgedCount >= count ? true : undefined))
    }
    cluster.nodeProgram = INSID
    for (const nodeId of cluster.nodeIds) {
      // First an old node leads a new one. Then a new one leads an old one.
      if (nodeId !== 'node0') await cluster.lead(nodeId === 'node1' ? 'node1' : 'node0')
      await moreWrites()
      await untilKnown((attempt) => expectJobsRun(cluster, `${attempt} before ${nodeId}`))
      await expectNewFieldsRefused(cluster)
      await expectSubscribersCounted(cluster, nodeId)
      if (nodeId !== 'node0') {
        const commands = [['MULTI'], ['HSET', 'timed', 'a', 1], setField, ['EXEC'], ['EXISTS', 'timed']]
        const replies = await untilKnown(() => cluster.redis('node0').sendAll(commands))
        expect(replies.slice(-2)).toMatchObject([[expect.any(Number), 1], 1])
      }
      await cluster.end(nodeId, 'SIGTERM')
      cluster.start(nodeId)
      await cluster.ready(cluster.nodeIds)
    }
    const client = cluster.redis('node2')
    await untilKnown(async () => {
      await client.sendAll(
        [0, 1].flatMap((number) => [
          ['SELECT', number],
          ['DEL', 'list', 'stream'],
        ]),
      )
      await storeCollections(client)
    })
    // Nodes compare their states at least once during these writes.
    await moreWrites()
    expect(await writer.stop()).toMatchObject({ abandoned: 0 })
    expect(await writer.lost(targets)).toEqual([])
    for (const nodeId of cluster.nodeIds) expect(cluster.output(nodeId)).not.toContain('its state at index')
    await expectCollections(cluster.redis('node0'))
  } finally {
    await cluster.destroy()
  }
})

test.each(['knows', 'has forgotten'])(
  'writes work during an upgrade while a member is down that the leader %s',
  async (leader) => {
    const cluster = await ProcessCluster.create({ nodeCount: 3, hasRedis: true })
    const running = ['node0', 'node1']
    const expectWrites = async (key: string): Promise<void> => {
      for (const nodeId of running) {
        expect(await cluster.set(nodeId, key, 'over HTTP')).toMatchObject({ status: 200 })
        const client = await cluster.redisConnection(nodeId)
        expect(await client.sendAll([['SET', key, 1], setField])).toEqual(['OK', 1])
      }
    }
    const upgrade = async (nodeId: string): Promise<void> => {
      await cluster.end(nodeId, 'SIGTERM')
      cluster.nodeProgram = INSID
      cluster.start(nodeId)
      await cluster.ready(running)
    }
    try {
      cluster.nodeProgram = released()
      cluster.startAll()
      await cluster.ready(cluster.nodeIds)
      await cluster.lead('node0')
      await cluster.kill('node2')
      if (leader === 'has forgotten') {
        for (const nodeId of running) await cluster.end(nodeId, 'SIGTERM')
        for (const nodeId of running) await rm(cluster.dataOf(nodeId, PEER_MEMORY_PATH))
        for (const nodeId of running) cluster.start(nodeId)
        await cluster.ready(running)
        await cluster.lead('node0', running)
        expect(await (await cluster.redisConnection('node0')).send(...setField)).toBeInstanceOf(Error)
      }
      await upgrade('node1')
      await cluster.lead('node0', running)
      await expectWrites('old leader')
      await cluster.lead('node1', running)
      await expectWrites('new leader')
      await upgrade('node0')
      await expectWrites('both upgraded')
      expect(await decrement(cluster, 'node1')).toBe('0')

      cluster.nodeProgram = released()
      cluster.start('node2')
      await cluster.ready(cluster.nodeIds)
      expect(await cluster.redis('node2').send('GET', 'both upgraded')).toBe('1')
    } finally {
      await cluster.destroy()
    }
  },
)

if (HAS_ALL_CASES)
  test('a plain upgrade can be rolled back for a day, whatever one clock says', async () => {
    const dayMs = 24 * 3_600_000
    const preload = 'data:text/javascript,const { now } = Date; Date.now = () => now() + Number(process.env.AHEAD_MS)'
    const cluster = await ProcessCluster.create({ nodeCount: 3, hasRedis: true, preload })
    const start = async (program: string, daysAhead = [0, 0, 0]): Promise<void> => {
      for (const nodeId of cluster.nodeIds) await cluster.end(nodeId, 'SIGTERM')
      cluster.nodeProgram = program
      for (const [at, days] of daysAhead.entries()) cluster.start(`node${at}`, { AHEAD_MS: String(days * dayMs) })
      await cluster.ready(cluster.nodeIds)
    }
    const send = (words: (string | number)[]) => cluster.redis('node1').send(...words)
    const formats = async (): Promise<string> => (await cluster.insic('--root', 'cluster', 'status')).stdout
    const endMs = (): Promise<number> =>
      eventually(
        'the day begins',
        async () => Date.parse(/possible until (\S+Z)/.exec(await formats())?.[1] ?? '') || undefined,
      )
    try {
      await start(released())
      await start(INSID)
      const firstEndMs = await endMs()
      expect(await send(countAll)).toBe('1')
      expect(await decrement(cluster, 'node1')).toBe('0')
      await start(released())
      expect(await send(['INCR', 5000])).toBe(2)

      const upgradedMs = Date.now()
      await start(INSID, [2, 0, 0])
      const secondEndMs = await endMs()
      expect(secondEndMs).toBeGreaterThan(Math.max(firstEndMs, upgradedMs + dayMs))
      expect(secondEndMs).toBeLessThan(upgradedMs + 2 * dayMs)
      expect(await decrement(cluster, 'node1')).toBe('0')

      await start(INSID, [2, 2, 2])
      await eventually('the hold ends', async () => (await decrement(cluster, 'node1')) === '-2' || undefined)
      expect(await formats()).toContain(`a rollback to ${PREVIOUS_RELEASE.name} is no longer possible`)
    } finally {
      await cluster.destroy()
    }
  })

describe('keepFormatsOf', () => {
  let cluster: ProcessCluster
  beforeEach(async () => {
    cluster = await ProcessCluster.create({ nodeCount: 1, hasRedis: true })
  })
  afterEach(() => cluster.destroy())

  const restart = async (program: string, keepFormatsOf?: string) => {
    await cluster.end('node0', 'SIGTERM')
    cluster.nodeProgram = program
    cluster.start('node0', keepFormatsOf === undefined ? {} : { INSI_KEEP_FORMATS_OF: keepFormatsOf })
    await cluster.ready(cluster.nodeIds)
    return cluster.redisConnection('node0')
  }

  test('keeps a rollback to the latest release possible, with all of its features, until the upgrade is confirmed', async () => {
    const { version } = JSON.parse(await readFile(path.join(checkout, 'package.json'), 'utf8')) as { version: string }
    expect(PREVIOUS_RELEASE.name).toBe(version)
    expect(await (await restart(released())).send('INCR', 1)).toBe(1)
    const setPart = ['SETRANGE', 'long', 0, 'y']
    expect(await (await restart(INSID)).sendAll([countAll, setLong, setPart, setField])).toEqual(['2', 'OK', 4e6, 1])
    expect(await cluster.status('node0')).toMatchObject({ rollback: { release: version, state: 'kept' } })
    expect(await decrement(cluster, 'node0')).toBe('0')
    expect(await cluster.insic('--root', 'cluster', 'backup', 'new.insi')).toMatchObject({ code: 0 })
    const restore = ['restore', 'new.insi', '--config', cluster.configPath, '--home', 'restored']
    execFileSync(process.execPath, [released(), ...restore], { cwd: cluster.layout.home })
    expect(await (await restart(INSID, version)).send(...setField)).toBe(1)
    expect(cluster.output('node0')).not.toContain('keepFormatsOf has no effect')
    const reads = [countAll, ['GETRANGE', 'long', 0, 1], ['HGET', 'timed', 'a']]
    expect(await (await restart(released())).sendAll(reads)).toEqual(['3', 'yx', '1'])

    await restart(INSID, '0.7.0')
    expect(cluster.output('node0')).toContain(`0.7.0 is taken for ${version}`)
    expect(await decrement(cluster, 'node0')).toBe('0')
    await restart(INSID, 'none')
    expect(await decrement(cluster, 'node0')).toBe('-2')
    await restart(INSID, version)
    expect(cluster.output('node0')).toContain('keepFormatsOf has no effect')
    await expectNoWayBack(cluster, 'node0')
  })
})
