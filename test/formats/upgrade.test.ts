// A cluster of an earlier release is upgraded to the current code, one node at a time, while clients write.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFile, readdir, rm } from 'node:fs/promises'
import path from 'node:path'
import { connect } from '../../src/client/client.ts'
import { PREVIOUS_RELEASE } from '../../src/config/previous-release.ts'
import { STATE_HASH_INTERVAL } from '../../src/state/state-hash.ts'
import { ReplaceableLevelStore } from '../../src/storage/leveldb/replaceable-level-store.ts'
import { AcknowledgedWriter } from '../support/acknowledged-writer.ts'
import { builtRelease } from '../support/released-source.ts'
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
const FIRST_NUMBERED = '8a2dc695743cc2bfea1770a70f94f56e2f079dd0'
const BEFORE_FIELD_TTLS = '714c6656276ab66409d6b817925a9969f88ace8e'
const BEFORE_STRICT_TOKENS = '1cd43642a2617bee3c402f6b896a2ceb3dafb51a'
const BEFORE_OPERATORS = '2eec9a340e75bdf6bbaddbdf3131f4f3b5d4685c'
const BEFORE_PIECES = 'bcfea4959110247afb781d881296702f7e5bc1bd'
const BEFORE_NUMBERS = 'c5b82d34e2a707134caa5104d75a65f6f1ae4035'

const checkouts = new Map<string, string>()
let checkout: string
async function build(commit: string): Promise<void> {
  checkout = checkouts.get(commit) ?? (await builtRelease(commit, ['insid']))
  checkouts.set(commit, checkout)
}
afterAll(() => Promise.all([...checkouts.values()].map((one) => rm(one, { recursive: true, force: true }))))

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

/** The first node is upgraded, and sends the script to the leader, which may not know exact topics. */
async function expectOnlyNamedTopics(cluster: ProcessCluster): Promise<void> {
  const insi = connect(cluster.publicUrl('node0'), await cluster.createKey())
  const page = insi.withKey(
    await insi.keys.createToken({ permissions: ['publish', 'read', 'write'], allKeys: true, topicNames: ['a'] }),
  )
  await expect(page.redis(['EVAL', 'return redis.call("PUBLISH", "b", 1)', 0])).rejects.toThrow(/NOPERM|API key|token/)
  insi.close()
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
  cluster.nodeProgram = path.join(checkout, 'programs/insid.js')
  expect(await once(cluster.start(nodeId), 'close')).toEqual([1, null])
  expect(cluster.output(nodeId)).toContain('was written by a different release')
  expect(await dataOf(cluster, nodeId)).toEqual(before)
}

test.each(HAS_ALL_CASES ? [LATEST, BEFORE_STRICT_TOKENS, BEFORE_FIELD_TTLS, FIRST_NUMBERED] : [LATEST])(
  'from %s, no acknowledged write is lost, and all nodes keep the same state',
  async (commit) => {
    await build(commit)
    const cluster = await ProcessCluster.create({ nodeCount: 3, hasRedis: true })
    try {
      cluster.nodeProgram = path.join(checkout, 'programs/insid.js')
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
        // First an old node leads a new one. Then a new one leads, and has to refuse what the last member does not know.
        if (nodeId !== 'node0') await cluster.lead(nodeId === 'node1' ? 'node1' : 'node0')
        await moreWrites()
        await untilKnown((attempt) => expectJobsRun(cluster, `${attempt} before ${nodeId}`))
        if (nodeId !== 'node0') {
          const commands = [['MULTI'], ['HSET', 'timed', 'a', 1], setField, ['EXEC'], ['EXISTS', 'timed']]
          const replies = await untilKnown(() => cluster.redis('node0').sendAll(commands))
          const refused = [{ message: expect.stringContaining('keepFormatsOf') }, 0]
          await expectOnlyNamedTopics(cluster)
          expect(replies.slice(-2)).toMatchObject(
            [LATEST, BEFORE_STRICT_TOKENS].includes(commit) ? [[expect.any(Number), 1], 1] : refused,
          )
        }
        await cluster.end(nodeId, 'SIGTERM')
        cluster.start(nodeId)
        await cluster.ready(cluster.nodeIds)
      }
      const client = cluster.redis('node2')
      await eventually('collections work', async () =>
        (await client.line('SADD first a')) instanceof Error ? undefined : true,
      )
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
  },
)

if (HAS_ALL_CASES)
  test('a release before 0.1.0 is rejected as a peer, but keeps everything if all nodes are stopped for the upgrade', async () => {
    await build(BEFORE_NUMBERS)
    const cluster = await ProcessCluster.create({ nodeCount: 3, hasRedis: true })
    const inBothSpaces = async (nodeId: string, ...words: string[]): Promise<unknown[]> => {
      const client = cluster.redis(nodeId)
      const replies = await client.sendAll([words, ['SELECT', 1], words])
      return [replies[0], replies[2]]
    }
    try {
      cluster.nodeProgram = path.join(checkout, 'programs/insid.js')
      cluster.startAll()
      await cluster.ready(cluster.nodeIds)
      await cluster.end('node2', 'SIGTERM')
      cluster.nodeProgram = INSID
      cluster.start('node2')
      await eventually('it says what to do', () => cluster.output('node2').includes('or stop all nodes') || undefined)
      expect(await inBothSpaces('node0', 'SET', 'k', 'old')).toEqual(['OK', 'OK'])

      for (const nodeId of cluster.nodeIds) await cluster.end(nodeId, 'SIGTERM')
      // They still remember the old version of node1, which stays down.
      const upgraded = ['node0', 'node2']
      for (const nodeId of upgraded) cluster.start(nodeId)
      await cluster.ready(upgraded)
      expect(await inBothSpaces('node2', 'GET', 'k')).toEqual(['old', 'old'])
      expect(await inBothSpaces('node2', 'SADD', 'set', 'a')).toEqual([1, 1])
      await expectNoWayBack(cluster, 'node0')
    } finally {
      await cluster.destroy()
    }
  })

const countAll = ['EVAL', 'for i = 1, 5000 do redis.call("INCR", i) end return redis.call("GET", 1)', 0]
const setField = ['HSETEX', 'timed', 'EX', 100_000, 'FIELDS', 1, 'a', 1]
const setLong = ['SET', 'long', 'x'.repeat(4e6)]

if (HAS_ALL_CASES)
  test('a plain upgrade from 0.1.0 can be rolled back for a day, whatever one clock says', async () => {
    await build(FIRST_NUMBERED)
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
    const setLongOnce = async () => (await cluster.redisConnection('node1')).send(...setLong)
    const formats = async (): Promise<string> => (await cluster.insic('--root', 'cluster', 'status')).stdout
    const endMs = (): Promise<number> =>
      eventually(
        'the day begins',
        async () => Date.parse(/possible until (\S+Z)/.exec(await formats())?.[1] ?? '') || undefined,
      )
    const refused = { message: expect.stringContaining('TRYAGAIN') }
    try {
      const released = path.join(checkout, 'programs/insid.js')
      await start(released)
      await start(INSID)
      const firstEndMs = await endMs()
      expect(await send(countAll)).toBe('1')
      expect(await setLongOnce()).toMatchObject(refused)
      await start(released)
      expect(await send(['INCR', 5000])).toBe(2)

      const upgradedMs = Date.now()
      await start(INSID, [2, 0, 0])
      const secondEndMs = await endMs()
      expect(secondEndMs).toBeGreaterThan(Math.max(firstEndMs, upgradedMs + dayMs))
      expect(secondEndMs).toBeLessThan(upgradedMs + 2 * dayMs)
      expect(await setLongOnce()).toMatchObject(refused)

      await start(INSID, [2, 2, 2])
      await eventually('the hold ends', async () => (await setLongOnce()) === 'OK' || undefined)
      expect(await formats()).toContain(`a rollback to ${PREVIOUS_RELEASE.name} is possible`)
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

  const released = (): string => path.join(checkout, 'programs/insid.js')
  const restart = async (program: string, keepFormatsOf?: string) => {
    await cluster.end('node0', 'SIGTERM')
    cluster.nodeProgram = program
    cluster.start('node0', keepFormatsOf === undefined ? {} : { INSI_KEEP_FORMATS_OF: keepFormatsOf })
    await cluster.ready(cluster.nodeIds)
    return cluster.redisConnection('node0')
  }

  test('keeps a rollback to the latest release possible, with all of its features', async () => {
    await build(LATEST)
    const { version } = JSON.parse(await readFile(path.join(checkout, 'package.json'), 'utf8')) as { version: string }
    expect(PREVIOUS_RELEASE.name).toBe(version)
    expect(await (await restart(released())).send('INCR', 1)).toBe(1)
    const setPart = ['SETRANGE', 'long', 0, 'y']
    expect(await (await restart(INSID)).sendAll([countAll, setLong, setPart, setField])).toEqual(['2', 'OK', 4e6, 1])
    expect(await cluster.status('node0')).toMatchObject({ rollback: { release: version, state: 'kept' } })
    const decrement = await cluster.call('node0', '/db/api/v1/bump', { body: { key: 'low', value: '-1' } })
    expect(decrement.json()).toMatchObject({ data: '0' })
    expect(await cluster.insic('--root', 'cluster', 'backup', 'new.insi')).toMatchObject({ code: 0 })
    const restore = ['restore', 'new.insi', '--config', cluster.configPath, '--home', 'restored']
    execFileSync(process.execPath, [released(), ...restore], { cwd: cluster.layout.home })
    expect(await (await restart(INSID, version)).send(...setField)).toBe(1)
    expect(cluster.output('node0')).not.toContain('keepFormatsOf has no effect')
    const reads = [countAll, ['GETRANGE', 'long', 0, 1], ['HGET', 'timed', 'a']]
    expect(await (await restart(released())).sendAll(reads)).toEqual(['3', 'yx', '1'])
  })

  if (HAS_ALL_CASES)
    test('keeps a rollback to 0.2.0 possible by default, with all of its features, even unused ones', async () => {
      await build(BEFORE_FIELD_TTLS)
      const version = '0.2.0'
      expect(await (await restart(released())).send('INCR', 1)).toBe(1)
      const held = await restart(INSID)
      const notify = ['CONFIG', 'SET', 'notify-keyspace-events', 'KEA']
      expect(await held.sendAll([countAll, setLong, notify])).toEqual(['2', 'OK', 'OK'])
      expect(await held.send(...setField)).toHaveProperty('message', expect.stringContaining('keepFormatsOf'))
      expect(await cluster.status('node0')).toMatchObject({ rollback: { release: version, state: 'kept' } })
      expect(await cluster.insic('--root', 'cluster', 'backup', 'held.insi')).toMatchObject({ code: 0 })
      const restore = ['restore', 'held.insi', '--config', cluster.configPath, '--home', 'restored']
      execFileSync(process.execPath, [released(), ...restore], { cwd: cluster.layout.home })
      expect(await (await restart(INSID, version)).send(...setLong)).toBe('OK')
      expect(cluster.output('node0')).not.toContain('keepFormatsOf has no effect')
      expect(await (await restart(released())).sendAll([countAll, ['STRLEN', 'long']])).toEqual(['3', 4e6])

      expect(await (await restart(INSID, 'none')).sendAll([['SELECT', 1], setField])).toEqual(['OK', 1])
      expect(await cluster.status('node0')).toMatchObject({ rollback: { release: PREVIOUS_RELEASE.name } })
      await expectNoWayBack(cluster, 'node0')
    })

  if (HAS_ALL_CASES)
    test.each([BEFORE_FIELD_TTLS, BEFORE_PIECES])(
      'lets %s read and change strings of which this release has changed parts',
      async (commit) => {
        await build(commit)
        const strings = Object.entries({ short: 20_000, long: 3_300_000 }).map(([key, size]) => ({
          key,
          value: ''.padEnd(size, 'a string '),
        }))
        const changeParts = async (client: Awaited<ReturnType<typeof restart>>, text: string): Promise<void> => {
          for (const one of strings) {
            const { key, value } = one
            one.value = value.slice(0, 4_095) + text + value.slice(4_095 + text.length) + text.repeat(1_000)
            const changes = [
              ['SETRANGE', key, 4_095, text],
              ['APPEND', key, text.repeat(500)],
            ]
            for (const database of [0, 1]) {
              await client.sendAll([
                ['SELECT', database],
                ['SETNX', key, value],
              ])
              await client.sendAll(changes)
              await client.sendAll([['MULTI'], ...changes, ['GETBIT', key, 0], ['EXEC']])
              expect((await client.send('GET', key)) === one.value).toBe(true)
            }
          }
        }
        for (const [at, program] of [released(), INSID, released(), INSID].entries())
          await changeParts(await restart(program), `round ${at}`)

        await changeParts(await restart(INSID, 'none'), 'in pieces')
        await expectNoWayBack(cluster, 'node0')
      },
    )

  test('keeps a rollback to 0.1.0 possible, whatever clients write, until the upgrade is confirmed', async () => {
    await build(FIRST_NUMBERED)
    const member = 'x'.repeat(100_000)
    const held = await restart(INSID, '0.1.0')
    expect(await held.sendAll([countAll, ['RPUSH', 'list', member]])).toEqual(['1', 1])
    expect(await held.send(...setLong)).toHaveProperty('message', expect.stringContaining('TRYAGAIN'))
    expect(await cluster.status('node0')).toMatchObject({ rollback: { release: '0.1.0', state: 'kept' } })
    expect(await cluster.insic('--root', 'cluster', 'backup', 'held.insi')).toMatchObject({ code: 0 })
    const old = await restart(released())
    expect(await old.sendAll([countAll, ['RPUSH', 'list', 'b'], ['LPOP', 'list', 2]])).toEqual(['2', 2, [member, 'b']])
    const { home } = cluster.layout
    const restore = ['restore', 'held.insi', '--config', cluster.configPath, '--home', 'restored']
    execFileSync(process.execPath, [released(), ...restore], { cwd: home })
    expect(await (await restart(INSID)).send(...countAll)).toBe('3')
    expect(await (await restart(INSID, '0.1.0')).send(...setLong)).toBe('OK')
    expect(cluster.output('node0')).toContain('keepFormatsOf has no effect')
    await expectNoWayBack(cluster, 'node0')
  })
})

test('0.4.0 refuses operator keys, and keeps them and a renewed secret for the next upgrade', async () => {
  await build(BEFORE_OPERATORS)
  const cluster = await ProcessCluster.running(1)
  const insi = connect(cluster.publicUrl('node0'), await cluster.createKey())
  try {
    const token = await insi.keys.createToken({ permissions: ['read'], allKeys: true })
    const { stdout } = await cluster.insic('--root', 'operator', 'add', 'ann', '--role', 'admin', '--key-only')
    expect(await cluster.insic('--root', 'key', 'renew-secret')).toMatchObject({ code: 0 })
    const later = await cluster.createKey()
    const statusesWith = async (program: string): Promise<number[]> => {
      await cluster.end('node0', 'SIGTERM')
      cluster.nodeProgram = program
      cluster.start('node0')
      await cluster.ready()
      const ping = (key: string) => cluster.call('node0', '/db/api/v1/ping', { token: key })
      return (await Promise.all([stdout.trim(), token, later].map(ping))).map(({ status }) => status)
    }
    expect(await statusesWith(path.join(checkout, 'programs/insid.js'))).toEqual([401, 401, 200])
    expect(await statusesWith(INSID)).toEqual([200, 200, 200])
  } finally {
    insi.close()
    await cluster.destroy()
  }
})
