// All clocks are two hours ahead for a moment. Follows docs/reference/CLOCKS.md afterward.
import { readdir } from 'node:fs/promises'
import { timeText } from '../../../src/base/time-text.ts'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { HAS_ALL_CASES } from '../../support/run-count.ts'
import { runInsid, startInsid } from '../insid-process.ts'
import type { InsidProcess } from '../insid-process.ts'
import { story } from '../../support/story.ts'

const step = story()

const HOUR_MS = 3_600_000
/** More than the precision of a restore while the time is ahead. */
const MARGIN_MS = 300
const CLOCK = `const { now } = Date
  let hours = Number(process.env.HOURS ?? 0)
  process.on('SIGURG', () => (hours = 2 - hours))
  Date.now = () => now() + hours * ${HOUR_MS}`

let cluster: ProcessCluster
let other: ProcessCluster | undefined
let archiver: InsidProcess
let place: string
let shop: string
let wrongMs: number

function send(command: string, key = shop, on = cluster): Promise<unknown> {
  const client = on.redis(on.nodeIds.at(-1) ?? '', key)
  return client.send(...command.split(' ')).finally(() => client.close())
}
const until = (what: string, holds: () => boolean | Promise<boolean>) =>
  eventually(what, async () => (await holds()) || undefined)
const archived = (folder: string, ending: string) =>
  until(`the archive has ${ending}`, async () => (await readdir(place + folder)).some((name) => name.endsWith(ending)))
const switchClocks = () => cluster.nodeIds.forEach((id) => cluster.process(id)?.kill('SIGURG'))
const status = async () => (await cluster.insic('--root', 'cluster', 'status')).stdout
const restore = (timeMs: number, ...words: string[]) =>
  cluster.insic('--root', 'tenant', 'restore', 'shop', place, '--at', timeText(timeMs), ...words)
const hoursLeft = async (...args: Parameters<typeof send>) => Math.round(Number(await send(...args)) / 3_600)

async function quietMoment(): Promise<number> {
  const timeMs = Date.now() + MARGIN_MS
  await until('the moment has passed', () => Date.now() > timeMs + MARGIN_MS)
  return timeMs
}

async function restartAfter(hours: number): Promise<void> {
  await Promise.all(cluster.nodeIds.map((id) => cluster.kill(id)))
  for (const id of cluster.nodeIds) cluster.start(id, { HOURS: String(hours) })
  await cluster.ready()
}

beforeAll(async () => {
  const preload = `data:text/javascript,${encodeURIComponent(CLOCK)}`
  cluster = await ProcessCluster.running(HAS_ALL_CASES ? 3 : 1, { hasRedis: true, preload })
  place = `${cluster.layout.home}/backups/`
  shop = await cluster.createKey('shop')
  const words = ['--config', cluster.configPath, '--root', 'cluster', 'archive', place]
  archiver = startInsid(words, { cwd: cluster.layout.home, program: 'insic' })
  await archived('log', '.base')
  switchClocks()
  await until(
    'the time has jumped',
    async () => Number(((await send('TIME')) as string[])[0]) * 1_000 > Date.now() + HOUR_MS,
  )
  await send('SET early 1')
  wrongMs = await quietMoment()
  await restartAfter(0)
})
afterEach(async () => {
  await other?.destroy()
  other = undefined
})
afterAll(async () => {
  archiver.kill('SIGKILL')
  await archiver.ended
  await cluster.destroy()
})

step('a session lasts until its time, and the cluster reports the difference', async () => {
  await send(`SET session x PXAT ${Date.now() + HOUR_MS}`)
  expect(await hoursLeft('TTL session')).toBe(1)
  expect(await status()).toMatch(/time is 1h5\S+ ahead of the clocks/)
  expect((await cluster.call('node0', '/metrics', { private: true })).text).toMatch(
    /skew_seconds\{peer="the cluster"\} 7\d{3}/,
  )
  expect(cluster.output('node0')).toContain("the cluster's time is ahead")
})

step('--at means the wall clock, or names the cause', async () => {
  await archived('history', '.ahead')
  await send('SET order 1')
  const timeMs = await quietMoment()
  await send('FLUSHALL')
  const restored = await restore(timeMs, '--yes')
  expect(restored).toMatchObject({ code: 0, stdout: expect.stringContaining(timeText(timeMs)) })
  expect(restored.stderr).not.toContain('Warning')
  expect(await send('GET order')).toBe('1')
  expect(await restore(wrongMs, '--as', 'copy')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('ahead of the clocks'),
  })
  if (!HAS_ALL_CASES) return
  other = await ProcessCluster.create({ nodeCount: 1, hasRedis: true })
  expect(await other.insid('restore', place, '--at', timeText(timeMs))).toMatchObject({ code: 0 })
  other.startAll()
  await other.ready()
  expect(await send('GET order', shop, other)).toBe('1')
})

if (HAS_ALL_CASES)
  step('a tenant moves to a new cluster with its TTLs', async () => {
    await other?.destroy()
    other = await ProcessCluster.running(1, { hasRedis: true })
    const keys = `${other.layout.home}/shop.ndjson`
    const insic = (on: ProcessCluster, key: string, ...words: string[]) =>
      runInsid(['--config', on.configPath, ...words], {
        cwd: on.layout.home,
        program: 'insic',
        environment: { INSI_API_KEY: key },
      })
    await send('HSETEX cart EX 3600 FIELDS 1 item 1')
    expect(await insic(cluster, shop, 'export', keys)).toMatchObject({ code: 0 })
    const key = await other.createKey('shop')
    expect(await insic(other, key, 'import', keys)).toMatchObject({ code: 0 })
    expect(await hoursLeft('TTL session', key, other)).toBe(1)
    expect(await hoursLeft('HTTL cart FIELDS 1 item', key, other)).toBe(1)
  })

step('the difference is gone after all nodes were stopped for that long', async () => {
  await restartAfter(2)
  expect(await status()).not.toContain('ahead of the clocks')
  expect(await send('GET order')).toBe('1')
  expect(await hoursLeft('TTL session')).toBe(1)
})
