// `npm run bench -- --old-archive`: what each program reads of an archive with a day and with a month of segments. The storage is an
// imitation of S3 in this process, and for one step a directory.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { linkSync, mkdirSync, writeFileSync } from 'node:fs'
import { mkdtemp, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { buffer } from 'node:stream/consumers'
import { survey } from '../src/archive/catalog/survey.ts'
import { openDirectory } from '../src/archive/location.ts'
import { Bootstrap } from '../src/archive/restoring/bootstrap.ts'
import { NO_EVIDENCE } from '../src/archive/restoring/start-decision.ts'
import { storeLastWrites } from '../src/archive/writing/last-writes.ts'
import { LocationWatch } from '../src/archive/writing/location-watch.ts'
import { LocationWriter } from '../src/archive/writing/location-writer.ts'
import { findLogEnd } from '../src/archive/writing/log-archiver.ts'
import { WriterLease } from '../src/archive/writing/writer-lease.ts'
import { systemClock as clock } from '../src/base/clock.ts'

const SEGMENTS_A_DAY = 17_280
const ENTRIES_A_SEGMENT = 40
const CLUSTER = 'aaaaaaaa'
const SUCCESSOR = 'bbbbbbbb'
const settings = { restore: null, restoreCluster: null }
const stored = new Map<string, Buffer>()
/** Sorted. */
let logKeys: string[] = []
let requestCount = 0

function listing(query: URLSearchParams): string {
  const prefix = query.get('prefix') ?? ''
  const after = query.get('continuation-token') ?? query.get('start-after') ?? ''
  const keys = prefix.startsWith('log/') ? logKeys : [...stored.keys()].sort()
  let low = 0
  for (let high = keys.length; low < high;) {
    const middle = (low + high) >> 1
    const key = keys[middle] ?? ''
    if (key < prefix || key <= after) low = middle + 1
    else high = middle
  }
  const count = Number(query.get('max-keys') ?? 1_000)
  const found = keys.slice(low, low + count + 1).filter((key) => key.startsWith(prefix))
  const contents = found
    .slice(0, count)
    .map(
      (key) =>
        `<Contents><Key>${key}</Key><LastModified>2026-01-01T00:00:00.000Z</LastModified><ETag>"e"</ETag><Size>1</Size></Contents>`,
    )
  const next = found.length > count ? `<NextContinuationToken>${found[count - 1]}</NextContinuationToken>` : ''
  return `<ListBucketResult>${contents.join('')}${next}<IsTruncated>${next !== ''}</IsTruncated></ListBucketResult>`
}

function threadMs(): number {
  const { system, user } = process.threadCpuUsage()
  return (system + user) / 1_000
}

async function measure(name: string, work: () => Promise<unknown>): Promise<void> {
  const startMs = threadMs()
  let [lastMs, longestMs] = [startMs, 0]
  const tick = (): void => {
    longestMs = Math.max(longestMs, threadMs() - lastMs)
    lastMs = threadMs()
  }
  const timer = setInterval(tick, 1)
  requestCount = 0
  await work()
  tick()
  clearInterval(timer)
  console.log(`| ${name} | ${requestCount} | ${Math.round(lastMs - startMs)} | ${Math.round(longestMs)} |`)
}

async function measureDays(dayCount: number): Promise<void> {
  stored.clear()
  logKeys = []
  const archive = await openDirectory('s3://bench/')
  const deps = { archive, clock, cluster: CLUSTER, owner: 'insi/insi', origins: async () => [] }
  await new LocationWriter(deps).admit(settings)
  const end = dayCount * SEGMENTS_A_DAY * ENTRIES_A_SEGMENT
  for (let after = 0; after < end; after += ENTRIES_A_SEGMENT)
    logKeys.push(`log/${CLUSTER}-${after}-${after + ENTRIES_A_SEGMENT}-${after + 1}.log`)
  // Each day begins with a base backup.
  for (let at = 0; at < end; at += end / dayCount) logKeys.push(`log/${CLUSTER}-${at}-${at}-${at + 1}.base`)
  logKeys.sort()
  const startArchiver = (place = archive) =>
    findLogEnd(place, CLUSTER).then(() => new WriterLease({ ...deps, archive: place }, () => {}).renew(settings))
  await new LocationWriter(deps).noteStored({ through: 12 * ENTRIES_A_SEGMENT, timeMs: 1 })
  await measure(`${dayCount} | an archiver with a mark from the first minute`, startArchiver)
  // The checkpoint is a minute old.
  await new LocationWriter(deps).noteStored({ through: end - 12 * ENTRIES_A_SEGMENT, timeMs: 1 })
  const stop = (storeSegment: () => Promise<void>) =>
    storeLastWrites({
      ...deps,
      settings,
      expectsArchiver: true,
      archivedThrough: null,
      isHandedOver: false,
      voter: { nodeId: 'node0', count: 3 },
      log: {
        through: end + 1,
        timeMs: end,
        page: async (after) => ({ after, through: end + 1, files: [] }),
        copyFiles: async () => true,
        storeSegment,
        storeBase: async () => {},
      },
    })
  await measure(`${dayCount} | a node looks at the location`, () => new LocationWatch(deps, settings).look())
  await measure(`${dayCount} | an archiver, until its first segment`, startArchiver)
  await measure(
    `${dayCount} | a stopping node, until its first segment`,
    () => new Promise((resolve, reject) => void stop(() => new Promise(() => resolve(null))).catch(reject)),
  )
  await measure(`${dayCount} | a node checks a replacement`, () => survey(archive, { depth: 'outline' }))
  await measure(`${dayCount} | a stopping node, with its search for gaps`, () => stop(async () => {}))

  const origin = { fromClusterId: CLUSTER, timeMs: end, askedMs: null, began: null, chosen: null, seen: {} }
  for (const key of stored.keys()) if (/\.(alive|stop)$/.test(key)) stored.delete(key)
  stored.set(`history/${CLUSTER}-${end - ENTRIES_A_SEGMENT + 1}.end`, Buffer.alloc(0))
  await inDirectory(async (directory) => {
    const place = await openDirectory(directory)
    await measure(`${dayCount} | an archiver in a directory, until its first segment`, () => startArchiver(place))
  })
  for (const [name, restore] of [
    ['the end', 'latest'],
    ['the first day', 1_000],
  ] as const) {
    const bootstrap = new Bootstrap({
      settings: { ...settings, restore, location: 'bench', restoreFrom: null, owner: deps.owner },
      clock,
      open: async () => archive,
      indexOf: async () => undefined,
      verify: async () => {},
      reports: () => ({ evidence: NO_EVIDENCE, objection: null }),
      stage: async () => ({ cluster: SUCCESSOR, origin, loss: null }),
    })
    await measure(`${dayCount} | a node plans a restore of ${name}`, () => bootstrap.step())
  }
  await measure(`${dayCount} | a recovered cluster, until its first segment`, async () => {
    await findLogEnd(archive, SUCCESSOR)
    await new WriterLease({ ...deps, cluster: SUCCESSOR, origins: async () => [origin] }, () => {}).renew(settings)
  })
}

/** Calls `use` with a copy of the bucket. Most segments are hard links, which need no inode. */
async function inDirectory(use: (directory: string) => Promise<void>): Promise<void> {
  const directory = await mkdtemp(`${tmpdir()}/insi-bench-`)
  for (const name of ['history', 'log']) mkdirSync(`${directory}/${name}`)
  try {
    for (const [key, content] of stored) writeFileSync(`${directory}/${key}`, content)
    for (const [at, key] of logKeys.entries()) {
      if (at % 1_000 === 0) await writeFile(`${directory}/${key}`, 'segment')
      else linkSync(`${directory}/${logKeys[at - (at % 1_000)]}`, `${directory}/${key}`)
    }
    await use(directory)
  } finally {
    // Removing them in this process would leave garbage for the next measurement.
    await once(spawn('rm', ['-r', directory]), 'exit')
  }
}

export async function measureOldArchive(): Promise<void> {
  const server = createServer((request, response) => {
    requestCount += 1
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://s3')
    const key = pathname.slice('/bench/'.length)
    void buffer(request).then((body) => {
      if (request.method === 'PUT') stored.set(key, body)
      if (request.method === 'DELETE') stored.delete(key)
      const content = key === '' ? listing(searchParams) : (stored.get(key) ?? 'segment')
      return response.setHeader('etag', '"e"').end(request.method === 'GET' ? content : '')
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  Object.assign(process.env, {
    AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    AWS_ACCESS_KEY_ID: 'bench',
    AWS_SECRET_ACCESS_KEY: 'bench',
    AWS_REGION: 'us-east-1',
    no_proxy: '*',
  })
  console.log('| Days | Step | Requests | Processor time, ms | Longest stall, ms |\n| --- | --- | --- | --- | --- |')
  for (const dayCount of [1, 30]) await measureDays(dayCount)
  server.close()
}
