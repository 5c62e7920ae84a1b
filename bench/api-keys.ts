// `npm run bench -- --api-keys`: what API keys cost in a tenant with 100, 10,000 and 100,000 of them, each time on three new nodes.
import { randomInt } from 'node:crypto'
import { mkdtempSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { must } from '../src/base/assert.ts'
import { AdminClient } from '../src/client/admin-client.ts'
import { connect, type InsiClient } from '../src/client/index.ts'
import { run } from './backup.ts'
import { LOOPBACK, ROOT, asTenant, cpuMs, startInsi, type Target } from './targets.ts'

const COUNTS = [100, 10_000, 100_000]
/** Each round deletes this many API keys and creates them again, so that their number stays. */
const ROUND_KEYS = 50
const ROUNDS = 20
const PROVISIONED_COUNT = 10_000

type Column = Map<string, number>

const numbers = (count: number, first = 0): number[] => Array.from({ length: count }, (_, at) => first + at)

async function provision(insi: InsiClient, device: number): Promise<string> {
  const rights = { keyPrefixes: [`device:${device}:`], topics: [`device.${device}.>`] }
  return (await insi.keys.create(`device-${device}`, rights, { ifAbsent: true })).key
}

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now()
  await work()
  return (performance.now() - began) / 1_000
}

/** The heap of the first node after a garbage collection. */
async function heapBytes({ pids: [pid] }: Target, log: string): Promise<number> {
  const reports = () => [...readFileSync(log, 'utf8').matchAll(/^heap \d+ \d+: (.*)\n/gm)]
  const { length } = reports()
  process.kill(must(pid, 'a node'), 'SIGWINCH')
  while (reports().length === length) await sleep(200)
  const { heapUsed, external } = JSON.parse(reports().at(-1)?.[1] ?? '') as NodeJS.MemoryUsage
  return heapUsed + external
}

/** The processor time of all nodes for each request. The first half of the rounds warms them up. */
async function measureRequests(target: Target, insi: InsiClient, keys: string[], column: Column): Promise<void> {
  const usedMs = (): number => target.pids.reduce((sum, pid) => sum + cpuMs(pid), 0)
  for (const round of numbers(2 * ROUNDS)) {
    const measure = async (name: string, items: number[], request: (item: number) => Promise<unknown>) => {
      const [title, beforeMs] = [`${name}, µs`, usedMs()]
      await Promise.all(items.map(request))
      if (round >= ROUNDS)
        column.set(title, (column.get(title) ?? 0) + ((usedMs() - beforeMs) * 1_000) / items.length / ROUNDS)
    }
    const devices = numbers(ROUND_KEYS, randomInt(keys.length - ROUND_KEYS))
    await measure('Delete by name', devices, (device) => insi.keys.delete(`device-${device}`))
    await measure('Create', devices, async (device) => (keys[device] = await provision(insi, device)))
    await measure('Check', numbers(4 * ROUND_KEYS), () => insi.withKey(keys[randomInt(keys.length)] ?? '').keys.own())
  }
}

async function measureCount(count: number, folder: string): Promise<Column> {
  const logOf = (at: number): string => path.join(folder, `node${at}.log`)
  // The rate limit of an address would hide the costs.
  const settings = `INSI_RATE_LIMITERS_SYSTEM_LIMIT=1000000 NODE_OPTIONS=--import=${ROOT}/test/support/heap-preload.ts`
  const launcher = (at: number) => ['sh', '-c', `exec env ${settings} "$@" 2>>${logOf(at)}`, 'sh']
  const target = await startInsi(3, folder, false, ROOT, undefined, { ...LOOPBACK, launcher })
  const root = new AdminClient({
    endpoints: [{ publicUrl: target.url, privateUrl: target.privateUrl ?? '' }],
    apiKey: target.token,
  })
  const column: Column = new Map()
  try {
    const other = root.withKey((await asTenant(target)).token)
    const insi = root.withKey((await root.entities.ensure('fleet', { limits: { apiKeys: count } })).key)
    const emptyBytes = await heapBytes(target, logOf(0))
    const keys = await Promise.all(numbers(count).map((device) => provision(insi, device)))
    // With few API keys, the code that was loaded meanwhile takes more.
    if (count >= PROVISIONED_COUNT)
      column.set('Memory for each, bytes', ((await heapBytes(target, logOf(0))) - emptyBytes) / count)
    await measureRequests(target, insi, keys, column)

    const besideWrites = async (title: string, work: () => Promise<unknown>): Promise<void> => {
      const done = secondsOf(work)
      const running = { isOver: false }
      done.finally(() => (running.isOver = true)).catch(() => undefined)
      let longestSeconds = 0
      while (!running.isOver)
        longestSeconds = Math.max(longestSeconds, await secondsOf(() => other.values.set('a', 'b')))
      column.set(`${title}, s`, await done).set(`${title}, longest write of another tenant, ms`, longestSeconds * 1_000)
    }
    const insic = (...words: string[]) => run('insic.ts', ['--config', `${folder}/cluster.yaml`, '--root', ...words])
    await besideWrites('Backup', () => insic('cluster', 'backup', `${folder}/backups/`))
    await besideWrites('Tenant restore', () => insic('tenant', 'restore', 'fleet', `${folder}/backups/`, '--yes'))
    const { urls = [] } = target
    const follower = urls.findIndex((url) => url !== target.url)
    await target.restart?.(follower, async () => {})
    const device = connect(urls[follower] ?? '', keys[0] ?? '', { retry: { backoffMaxMs: 100 } })
    await besideWrites('Start of a node', () => device.values.count('device:0:', { waitForReady: true }))
    device.close()
    await besideWrites('Tenant rotate', () => root.entities.rotate('fleet', { overlapMs: 0 }))
    await besideWrites('Purge', async () => {
      await root.entities.delete('fleet')
      while ((await root.insight.entities()).entities.some(({ name }) => name === 'fleet')) await sleep(50)
    })
    return column
  } finally {
    root.close()
    await target.stop()
  }
}

/** As a user's script would, with the default rate limits. */
async function provisioningSeconds(): Promise<number> {
  const target = await asTenant(await startInsi(3))
  const insi = connect(target.url, target.token)
  try {
    return await secondsOf(() => Promise.all(numbers(PROVISIONED_COUNT).map((device) => provision(insi, device))))
  } finally {
    insi.close()
    await target.stop()
  }
}

/** Prints a table and a line; see docs/reference/PERFORMANCE.md. */
export async function measureApiKeys(): Promise<void> {
  const columns: Column[] = []
  for (const count of COUNTS) {
    console.error(`${count} API keys`)
    columns.push(await measureCount(count, mkdtempSync(path.join(tmpdir(), 'insi-bench-'))))
  }
  console.log(`| API keys | ${COUNTS.join(' | ')} | last to first |\n|---|---|---|---|---|`)
  for (const title of columns.at(-1)?.keys() ?? []) {
    const values = columns.map((column) => column.get(title))
    const cells = values.map((value) => value?.toFixed(title.endsWith(', s') ? 1 : 0) ?? '–')
    const ratio = title.endsWith('µs') ? (Number(values.at(-1)) / Number(values[0])).toFixed(2) : '–'
    console.log(`| ${[title, ...cells, ratio].join(' | ')} |`)
  }
  console.log(`\nProvisioning ${PROVISIONED_COUNT} with the defaults: ${(await provisioningSeconds()).toFixed(0)} s`)
}
