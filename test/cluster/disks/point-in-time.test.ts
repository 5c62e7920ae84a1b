// Archives the log of three nodes to a directory, and restores tenants and the cluster to earlier moments.
import { randomBytes } from 'node:crypto'
import { readFile, rename, rm, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { listLog, objectName, periodsOf } from '../../../src/archive/catalog/log-catalog.ts'
import { DirectoryArchive } from '../../../src/archive/directory-archive.ts'
import { encodePage, isQuiet } from '../../../src/archive/formats/log-page.ts'
import { must } from '../../../src/base/assert.ts'
import { drillRestore, planReplay, replayLog } from '../../../src/recovery/recovery.ts'
import { readSegment } from '../../../src/recovery/replay-plan.ts'
import type { ReplayPlan } from '../../../src/recovery/replay-plan.ts'
import { decodeCommand } from '../../../src/state/commands/command-codec.ts'
import { directOf } from '../../../src/state/commands/commands.ts'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { HAS_ALL_CASES } from '../../support/run-count.ts'
import { startInsid } from '../insid-process.ts'
import type { InsidProcess } from '../insid-process.ts'
import { story } from '../../support/story.ts'

const step = story()

const FILES = { early: randomBytes(1_000), late: randomBytes(700_000) }
const KEY_COUNT = 5_000

let cluster: ProcessCluster
let archiver: InsidProcess
let place: string
let shop: string
let flushId: string

function startArchiver(): void {
  const words = ['--config', cluster.configPath, '--root', 'cluster', 'archive', place]
  archiver = startInsid(words, { cwd: cluster.layout.home, program: 'insic' })
}
const folder = () => new DirectoryArchive(`${place}log`)
const archivedUntil = (timeMs: number) =>
  eventually('the archive has caught up', async () => {
    const objects = await listLog(folder())
    const periods = periodsOf(objects, objects[0]?.cluster ?? '')
    if ((periods.at(-1)?.end.timeMs ?? 0) > timeMs) return periods
    throw new Error(archiver.output.stderr)
  })
const redis = (key: string) => cluster.redis('node1', key)
const file = (name: string, body?: Buffer, on = cluster) =>
  fetch(`${on.publicUrl('node0')}/db/api/v1/blob/${body ? 'set' : 'get'}?key=${name}`, {
    headers: { authorization: shop },
    ...(body && { method: 'PUT', body }),
  })

async function root(...words: string[]): Promise<string> {
  const { code, stderr, stdout } = await cluster.insic('--root', ...words)
  if (code !== 0) throw new Error(stderr)
  return stdout + stderr
}
const lastFlush = () =>
  eventually(
    'the flush is recorded',
    async () => /id=(\d+)/.exec(await root('audit', '--action', 'values.delete'))?.[1],
  )
let copyCount = 0
const asCopy = (): string => `--as=copy${(copyCount += 1)}`
const copyAt = async (...point: string[]) =>
  redis(/insi_\S+/.exec(await root('entity', 'restore', 'shop', place, ...point, asCopy()))?.[0] ?? '')

const planOfFlush = async () => (await planReplay(place, null, { beforeId: Number(flushId) })) as ReplayPlan

async function expectFiles(on: ProcessCluster): Promise<void> {
  for (const [name, content] of Object.entries(FILES))
    expect(content.equals(await (await file(name, undefined, on)).bytes())).toBe(true)
}

beforeAll(async () => {
  cluster = await ProcessCluster.running(3, { hasRedis: true })
  place = `${cluster.layout.home}/backups/`
  shop = await cluster.createKey('shop')
  await file('early', FILES.early)
  startArchiver()
  await archivedUntil(0)
})
afterAll(async () => {
  archiver.kill('SIGKILL')
  await archiver.ended
  await cluster.destroy()
})

step(
  'a flush is undone across a change of leader and a broken archive, and later writes can be brought back',
  async () => {
    // Otherwise, the archiver could create the directory again between two steps.
    archiver.kill('SIGSTOP')
    await rename(`${place}log`, `${place}away`)
    await writeFile(`${place}log`, '')
    archiver.kill('SIGCONT')
    await redis(shop).sendAll([
      ['RPUSH', 'jobs', 'a'],
      ['SELECT', 1],
      ['SET', 'cached', 1],
    ])
    const leader = await cluster.leader()
    await cluster.kill(leader)
    cluster.start(leader)
    await cluster.ready()
    await eventually('the archiver reports the error', () => archiver.output.stderr.includes('will retry') || undefined)
    archiver.kill('SIGSTOP')
    await rm(`${place}log`)
    await rename(`${place}away`, `${place}log`)
    archiver.kill('SIGCONT')
    await archivedUntil(Date.now())
    const client = redis(shop)
    await client.send('EVAL', `for i = 1, ${KEY_COUNT} do redis.call('SET', i, i) end`, 0)
    await file('late', FILES.late)
    await client.send('RPUSH', 'jobs', 'b')
    await client.send('FLUSHALL')
    await cluster.call('node0', '/db/api/v1/blob/delete', { body: { key: 'late' }, token: shop })
    await client.send('RPUSH', 'jobs', 'after')

    flushId = await lastFlush()
    await expect(root('entity', 'restore', 'shop', place, '--before', flushId)).rejects.toThrow('add --yes')
    const said = await root('entity', 'restore', 'shop', place, '--before', flushId, '--yes')
    const again = redis(shop)
    expect(await again.sendAll([['LRANGE', 'jobs', 0, -1], ['DBSIZE'], ['SELECT', 1], ['DBSIZE']])).toEqual([
      ['a', 'b'],
      KEY_COUNT + 1,
      'OK',
      0,
    ])
    await expectFiles(cluster)

    // Its record comes after the flush itself, and the other commands could share its batch.
    await again.send('SELECT', 0)
    await again.sendAll([...['c', 'd', 'e'].map((job) => ['RPUSH', 'jobs', job]), ['EVAL', 'redis.call("FLUSHDB")', 0]])
    await again.send('PING')
    const replaced = await copyAt(...(/--before \d+/.exec(said)?.[0].split(' ') ?? []))
    expect(await replaced.send('LRANGE', 'jobs', 0, -1)).toEqual(['after'])
    expect(await (await copyAt('--before', await lastFlush())).send('LRANGE', 'jobs', 0, -1)).toEqual('abcde'.split(''))
  },
)

step('the whole cluster is restored to a time', async () => {
  const { records } = JSON.parse(await root('-o', 'json', 'audit', '--action', 'values.delete')) as {
    records: { time: string }[]
  }
  const time = new Date(Date.parse(records.at(-1)?.time ?? '') - 1).toISOString()
  const other = await ProcessCluster.create({ nodeCount: 1, hasRedis: true })
  try {
    expect(await other.insid('restore', place, '--at', time)).toMatchObject({ code: 0, stderr: '' })
    other.startAll()
    await other.ready()
    expect(await other.redis('node0', shop).send('DBSIZE')).toBe(KEY_COUNT + 1)
    await expectFiles(other)
  } finally {
    await other.destroy()
  }
})

if (HAS_ALL_CASES)
  step('a point inside a large commit has all of it or nothing', async () => {
    const plan = await planOfFlush()
    const pages = await Promise.all(plan.segments.map((segment) => readSegment(folder(), segment)))
    const commands = pages
      .flat()
      .flatMap((page) => page.entries())
      .filter(({ kind }) => kind === 'command')
    const scratch = { directory: cluster.layout.home, signal: new AbortController().signal }
    for (const [type, values] of [
      ['commit.stage', 1],
      ['commit.step', KEY_COUNT + 1],
    ]) {
      const progress: string[] = []
      const through =
        commands.find(({ data }) => directOf(must(decodeCommand(data), 'it is valid')).type === type)?.index ?? 0
      expect(
        await replayLog({ ...plan, through }, scratch, (backup) =>
          drillRestore(backup, scratch.directory, scratch.signal, (text) => progress.push(text)),
        ),
      ).toMatchObject({ values })
      expect(progress.join()).toMatch(/MiB of data read,.*read back from the disk/)
    }
  })

if (HAS_ALL_CASES)
  step('a wrong point, a damaged segment and a wrong hash are refused', async () => {
    await expect(copyAt('--before', String((await planOfFlush()).through))).rejects.toThrow('not the ID of a record')
    await expect(copyAt('--at', '2020-01-01T00:00:00Z')).rejects.toThrow('before the beginning')
    await expect(copyAt('--at', '2020-01-01 00:00')).rejects.toThrow('with its zone')
    const segment = must((await planOfFlush()).segments[0], 'there is one')
    const name = path.join(place, 'log', objectName(segment))
    const [intact, pages] = [await readFile(name), await readSegment(folder(), segment)]
    await writeFile(name, intact.subarray(0, -20))
    await expect(copyAt('--before', flushId)).rejects.toThrow('is damaged')
    await writeFile(
      name,
      pages.map((page) =>
        encodePage(
          { ...segment, after: page.after, through: page.through, clusterId: '', files: [], stateHash: 1 },
          page.entries(),
        ),
      ),
    )
    await expect(copyAt('--before', flushId)).rejects.toThrow('other data than the cluster had')
    await writeFile(name, intact)
  })

if (HAS_ALL_CASES)
  step('a damaged object is named, and prevents a restore in place that would need it for the way back', async () => {
    const { base, objects, segments } = await planOfFlush()
    // The archiver may be replacing a later one, which changes nothing.
    let last = segments[0]
    for (const segment of segments) if (!(await readSegment(folder(), segment)).every(isQuiet)) last = segment
    for (const [object, flag] of [
      [base, '--as=copy'],
      [objects.find(({ timeMs }) => timeMs === 0), '--as=copy'],
      [last, '--yes'],
    ] as const) {
      const name = `log/${objectName(must(object, 'there is one'))}`
      const intact = await readFile(place + name)
      await writeFile(place + name, intact.subarray(0, -20))
      await expect(root('entity', 'restore', 'shop', place, '--before', flushId, flag)).rejects.toThrow(
        `${name} is damaged`,
      )
      await writeFile(place + name, intact)
    }
  })

if (HAS_ALL_CASES)
  step(
    'the archive continues after a restart or a gap, refuses times in the gap, and is removed with old backups',
    async () => {
      const stop = async (): Promise<void> => {
        archiver.kill('SIGTERM')
        expect(await archiver.ended).toMatchObject({ code: 0 })
      }
      await stop()
      await redis(shop).send('SET', 'when', 'before')
      await expect(root('entity', 'restore', 'shop', place, '--before', flushId, '--yes')).rejects.toThrow(
        'lacks the latest writes',
      )
      startArchiver()
      expect(await archivedUntil(Date.now())).toMatchObject([{ bases: [{}] }])
      await stop()
      await root('cluster', 'backup', place)
      await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)))
      for (const nodeId of cluster.nodeIds)
        cluster.start(nodeId, { INSI_RAFT_LOG_ENTRIES_MAX: '100', INSI_RAFT_LOG_RETAINED_ENTRIES: '50' })
      await cluster.ready()
      const [client, inGap] = [redis(shop), new Date().toISOString()]
      for (let count = 0; count < 300; count++) await client.send('SET', 'when', 'after')
      startArchiver()
      expect(await archivedUntil(Date.now())).toHaveLength(2)
      const metrics = await Promise.all(
        cluster.nodeIds.map((nodeId) => cluster.call(nodeId, '/metrics', { private: true })),
      )
      expect(JSON.stringify(metrics)).toMatch(/insi_log_archive_gap_timestamp_seconds [1-9]/)
      const refusal = await copyAt('--at', inGap).then(() => '', String)
      const [, before = '', after = ''] = /in a gap .* --at (\S+) or --at (\S+)/.exec(refusal) ?? []
      expect(await (await copyAt('--at', before)).send('GET', 'when')).toBe('before')
      // The names of backups have whole seconds.
      await eventually('a second has passed', () => Date.now() > Date.parse(after) + 1_000 || undefined)
      await root('cluster', 'backup', '--keep', '1', place)
      expect((await listLog(folder())).filter(({ timeMs }) => timeMs > 0 && timeMs <= Date.parse(before))).toEqual([])
      expect(await root('cluster', 'backups', place)).toContain(`can restore ${after} to`)
      expect(await (await copyAt('--at', after)).send('GET', 'when')).toBe('after')

      // Nodes that know the archiver keep their log for its successor.
      archiver.kill('SIGKILL')
      await archiver.ended
      for (let count = 0; count < 1_000; count++) await client.send('SET', 'when', 'after')
      startArchiver()
      expect(await archivedUntil(Date.now())).toHaveLength(1)
    },
  )

if (HAS_ALL_CASES)
  step('a restore from a backup says that the log has more, and latest has that', async () => {
    await root('cluster', 'backup', place)
    await redis(shop).send('SET', 'after the backup', 1)
    await archivedUntil(Date.now())
    expect(await root('entity', 'restore', 'shop', place, asCopy())).toMatch(/later writes, up to 20.*--at latest/)
    expect(await (await copyAt('--at', 'latest')).send('GET', 'after the backup')).toBe('1')
  })
