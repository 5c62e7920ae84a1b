// `insic cluster compact` on three nodes with an archive, while clients write.
import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { AcknowledgedWriter } from '../../support/acknowledged-writer.ts'
import { eventually } from '../../support/eventually.ts'
import { markersIn, newMarker } from '../../support/nodes/markers.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { startInsid } from '../insid-process.ts'
import type { InsidProcess } from '../insid-process.ts'
import { story } from '../../support/story.ts'

const step = story()

const SUCCESS = expect.objectContaining({ code: 0 })
const SKIPPED_MS = 300_000
/** Lets the test skip the minutes for which replies are kept. */
const CLOCK = `const { now } = Date
  let aheadMs = Number(process.env.AHEAD_MS ?? 0)
  process.on('SIGURG', () => (aheadMs += ${SKIPPED_MS}))
  Date.now = () => now() + aheadMs`
const DURABLE = [
  'kept',
  'value',
  'overwritten',
  'expired',
  'field',
  'collection',
  'popped',
  'file',
  'event',
  'tenant',
] as const
const markers = Object.fromEntries([...DURABLE, 'cache'].map((name) => [name, newMarker()])) as Record<
  (typeof DURABLE)[number] | 'cache',
  string
>

let cluster: ProcessCluster
const programs: InsidProcess[] = []
beforeAll(async () => {
  const preload = `data:text/javascript,${encodeURIComponent(CLOCK)}`
  cluster = await ProcessCluster.running(3, { hasRedis: true, preload, extraYaml: 'events: { retain: 1ms }\n' })
})
afterAll(async () => {
  for (const program of programs) program.kill('SIGKILL')
  await cluster.destroy()
})

function start(...words: string[]): InsidProcess {
  const options = { cwd: cluster.layout.home, program: 'insic' } as const
  const program = startInsid(['--config', cluster.configPath, '--root', ...words], options)
  programs.push(program)
  return program
}
const succeed = async (...words: string[]) => expect(await cluster.insic('--root', ...words)).toEqual(SUCCESS)
const shows = (program: InsidProcess, text: string) =>
  eventually(`it shows "${text}"`, () => program.output.stderr.includes(text) || undefined)
const found = () => Promise.all(cluster.nodeIds.map((nodeId) => markersIn(cluster.dataOf(nodeId), markers)))

let aheadMs = 0
function skipAhead(): void {
  aheadMs += SKIPPED_MS
  for (const nodeId of cluster.nodeIds) cluster.process(nodeId)?.kill('SIGURG')
}

async function send(key: string, ...commands: string[]): Promise<unknown> {
  const client = cluster.redis('node1', key)
  const replies = []
  for (const command of commands) replies.push(await client.send(...command.split(' ')))
  client.close()
  expect(replies.filter((reply) => reply instanceof Error)).toEqual([])
  return replies.at(-1)
}

step('no file of any node has deleted data afterward, and nothing else changes', async () => {
  const [shop, former] = [await cluster.createKey('shop'), await cluster.createKey('former')]
  const members = Array.from({ length: 2_000 }, (_, at) => `${at}${markers.collection}`).join(' ')
  await send(
    shop,
    ...(['kept', 'value', 'overwritten', 'expired'] as const).map((name) => `SET ${name} ${markers[name]}`),
    `HSET hash gone ${markers.field} stays 1`,
    `SADD set ${members}`,
    `RPUSH list ${markers.popped} stays`,
    `PUBLISH news ${markers.event}`,
  )
  await send(former, `SET key ${markers.tenant}`, 'SELECT 1', `SET key ${markers.cache}`)
  await succeed('cache', 'set', 'key', markers.cache)
  await writeFile(`${cluster.layout.home}/file`, markers.file)
  await succeed('file', 'upload', 'file', 'file')
  await eventually('all nodes have it', async () => (await found()).every((one) => one.includes('file')) || undefined)
  expect(await found()).toEqual(cluster.nodeIds.map(() => DURABLE))

  await succeed('cache', 'getdel', 'key')
  await succeed('file', 'delete', 'file')
  const place = `${cluster.layout.home}/backups/`
  start('cluster', 'archive', place)
  const bases = async () => (await readdir(`${place}log`)).filter((name) => name.endsWith('.base'))
  const base = await eventually('there is a base', async () => (await bases())[0])
  await succeed('tenant', 'delete', 'former', '--yes')
  await send(shop, 'DEL value set', 'SET overwritten 1', 'PEXPIRE expired 1', 'HDEL hash gone', 'LPOP list')
  await mkdir(cluster.dataOf('node2', 'kept-1'))
  const { term } = await cluster.status('node0')
  const targets = cluster.nodeIds.map((nodeId) => () => cluster.publicUrl(nodeId))
  const writer = new AcknowledgedWriter(targets, shop, 3, 50)

  const interrupted = start('cluster', 'compact')
  await shows(interrupted, 'kept for retries')
  interrupted.kill('SIGINT')
  expect((await interrupted.ended).code).not.toBe(0)
  const repeated = start('cluster', 'compact')
  await shows(repeated, 'kept for retries')
  skipAhead()
  const result = { ...(await repeated.ended), ...repeated.output }
  expect(await writer.stop()).toMatchObject({ failed: 0 })
  expect(result).toEqual(SUCCESS)
  expect(await found()).toEqual(cluster.nodeIds.map(() => ['kept']))
  expect(result.stdout.match(/^Left.*/gm)).toEqual([expect.stringMatching(/^Left on node2: \/.*\/kept-1 /)])
  expect(await cluster.status('node0')).toMatchObject({ term })

  // After a gap, the archiver would have stored another base.
  expect(await bases()).toEqual([base])
  await succeed('tenant', 'restore', 'shop', place, '--at', 'latest', '--as', 'copy')
  programs[0]?.kill('SIGKILL')
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)))
  aheadMs += SKIPPED_MS
  for (const nodeId of cluster.nodeIds) cluster.start(nodeId, { AHEAD_MS: String(aheadMs) })
  await cluster.ready()
  expect(await writer.lost(targets)).toEqual([])
  expect(await send(shop, 'MGET kept value overwritten')).toEqual([markers.kept, null, '1'])
})

step('nodes that have restarted still wait for the archiver, until it is ignored once', async () => {
  await cluster.set('node0', 'not', 'archived')
  const waiting = start('cluster', 'compact')
  await shows(waiting, 'until the log is archived')
  await succeed('cluster', 'compact', '--ignore-archive')
  expect((await waiting.ended).code).toBe(1)
  const { text } = await cluster.call('node0', '/db/api/v1/cluster/compact', { private: true, method: 'POST' })
  expect(text).toContain('"state":"done"')
})

step('a node that stops afterward saves no deleted cache entry, also if the leader has changed', async () => {
  await cluster.call('node0', '/db/api/v1/cache/set', { body: { key: 'key', value: markers.cache } })
  const time = (Date.now() + aheadMs).toString(16).padStart(12, '0')
  const headers = { 'idempotency-key': `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-000000000000` }
  const { text } = await cluster.call('node0', '/db/api/v1/cache/getdel', { body: { key: 'key' }, headers })
  expect(text).toContain(markers.cache)
  const compaction = start('cluster', 'compact')
  await shows(compaction, 'kept for retries')
  await succeed('cluster', 'transfer')
  await shows(compaction, `${await cluster.leader()}: waiting a few minutes`)
  skipAhead()
  expect((await compaction.ended).code).toBe(0)
  await cluster.end('node2', 'SIGTERM')
  expect(await markersIn(cluster.dataOf('node2'), markers)).toEqual(['kept'])
})

step('it fails while a member is down', async () => {
  await cluster.kill('node2')
  const { code, stderr } = await cluster.insic('--root', 'cluster', 'compact')
  expect([code, stderr]).toEqual([1, expect.stringContaining('node2 cannot be compacted: it does not respond')])
})
