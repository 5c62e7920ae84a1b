// Injects faults into a real cluster. Each must fire only its own alert and the related ones, and the fix from the runbook must resolve
// them. The rules for machines run 20 or 60 times as fast as in production; see shortened-rules.ts.
import { type ChildProcess, spawn } from 'node:child_process'
import { cp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { must } from '../../src/base/assert.ts'
import { APPLIED_KEY, decodeAppliedPoint, encodeAppliedPoint } from '../../src/state/meta-records.ts'
import { STATE_HASH_INTERVAL } from '../../src/state/state-hash.ts'
import { ReplaceableLevelStore } from '../../src/storage/leveldb/replaceable-level-store.ts'
import { FaultCluster, type Fault, type Outcome, longWithoutMargin } from './fault-cluster.ts'
import { requirePrometheus } from './prometheus.ts'
import { shortened } from './shortened-rules.ts'
import { LoopDisk } from '../support/nodes/loop-disk.ts'
import { story } from '../support/story.ts'

const step = story()

const ROOT = path.resolve(import.meta.dirname, '../..')
const FACTOR = 20
const SLOW_FACTOR = 60
const NEXT_VERSION = '0.2.999'
const QUOTA_BYTES = 100_000

const outcomes: Outcome[] = []
let faults: FaultCluster
let disk: LoopDisk | undefined
let skewed: ChildProcess | undefined

async function restarted(...nodeIds: string[]): Promise<void> {
  for (const nodeId of nodeIds) faults.cluster.start(nodeId)
  await faults.cluster.ready(nodeIds)
}

async function suffer(fault: Fault): Promise<void> {
  await faults.insic('cluster', 'transfer', 'insi-0')
  outcomes.push(await faults.suffer(fault))
}

beforeAll(async () => {
  requirePrometheus()
  faults = await FaultCluster.create()
  disk = await LoopDisk.mount(path.join(faults.cluster.layout.home, 'disk'), faults.cluster.dataOf('insi-2'))
  await faults.start()
  await faults.watch(FACTOR)
})

afterAll(async () => {
  skewed?.kill('SIGKILL')
  await disk?.thaw()
  await Promise.all(faults.cluster.nodeIds.map((nodeId) => faults.cluster.kill(nodeId)))
  await disk?.unmount()
  await faults.stop()
  const lines = outcomes.map(
    ({ fault, firedAfter, overAfter }) =>
      `| ${fault} | ${[...firedAfter].map(([name, seconds]) => `${name} ${seconds} s`).join(', ')} | ${overAfter} s |\n`,
  )
  process.stdout.write(
    `| fault | alerts fired after | resolved after the fix |\n| --- | --- | --- |\n${lines.join('')}`,
  )
})

test('shortening the rules changes only durations', () => {
  const rule = '      - alert: InsiA5m\n        expr: rate(a{for="5m"}[5m]) + b[30m:30s] > 300\n        for: 1h\n'
  expect(shortened(rule, FACTOR)).toBe(
    '      - alert: InsiA5m\n        expr: rate(a{for="5m"}[15000ms]) + b[90000ms:1500ms] > 300\n        for: 180000ms\n',
  )
})

step('one node is killed', () =>
  suffer({
    name: 'one of three nodes is killed',
    alerts: { InsiNodeDown: 'insi-1', InsiQuorumMarginZero: null },
    unused: ['insi-1'],
    inject: () => faults.cluster.kill('insi-1'),
    cure: () => restarted('insi-1'),
  }),
)

step('two nodes are killed', () =>
  suffer({
    name: 'two of three nodes are killed',
    alerts: { InsiNoLeader: null },
    unused: [],
    inject: async () => {
      await Promise.all([faults.cluster.kill('insi-1'), faults.cluster.kill('insi-2')])
    },
    cure: () => restarted('insi-1', 'insi-2'),
  }),
)

step('the network of one node is cut', async () => {
  // A new Prometheus, because the previous outage would raise InsiErrorBudgetSlow during a later fault.
  await faults.watch(FACTOR)
  await suffer({
    name: 'the raft network of one node is cut',
    alerts: { InsiNodeIsolated: 'insi-2', InsiQuorumMarginZero: null },
    unused: ['insi-2'],
    inject: () => faults.network.cut('insi-2', faults.cluster.process('insi-2')?.pid ?? 0),
    cure: async () => faults.network.mend(),
  })
})

step('the disk of one node hangs', () =>
  suffer({
    name: 'the disk of one node hangs',
    alerts: { InsiDiskStalled: 'insi-2' },
    until: longWithoutMargin(FACTOR),
    unused: ['insi-2'],
    inject: () => must(disk, 'it is mounted').freeze(),
    cure: async () => disk?.thaw(),
  }),
)

/** Changes the stored state hash of a stopped node, as if it had applied different entries than the other nodes. */
async function diverge(nodeId: string): Promise<void> {
  const stores = await ReplaceableLevelStore.open(faults.cluster.dataOf(nodeId, 'state'))
  const point = decodeAppliedPoint(must(stores.current().get(APPLIED_KEY), 'the state has applied something'))
  const value = encodeAppliedPoint({ ...point, stateHash: (point.stateHash ^ 1) >>> 0 })
  await stores.current().batch([{ type: 'put', key: APPLIED_KEY, value }], { sync: true })
  await stores.close()
  // Without this record of five repairs, the node would repair itself immediately.
  const repair = { scope: 'state', reason: 'a test', clusterId: null, startedAtMs: Date.now(), count: 5, phase: 'done' }
  await writeFile(faults.cluster.dataOf(nodeId, 'repair.json'), JSON.stringify(repair))
}

step('the state of one node differs', async () => {
  // A new Prometheus, because the old one has counted the restarts during the previous faults.
  await faults.watch(FACTOR)
  await suffer({
    name: 'the state of one node differs',
    alerts: { InsiNodeQuarantined: 'insi-1' },
    until: longWithoutMargin(FACTOR),
    unused: ['insi-1'],
    inject: async () => {
      await faults.cluster.end('insi-1', 'SIGTERM')
      await diverge('insi-1')
      // It may find the difference before it is ready.
      faults.cluster.start('insi-1')
      // Write enough entries for the nodes to compare their state hashes.
      const keys = Array.from({ length: 2 * STATE_HASH_INTERVAL }, (_, at) => `filler-${at}`)
      await Promise.all(keys.map((key) => faults.cluster.setOnce('insi-0', key, 'x')))
    },
    cure: async () => {
      await faults.cluster.end('insi-1', 'SIGTERM')
      await rm(faults.cluster.dataOf('insi-1'), { recursive: true })
      await restarted('insi-1')
    },
  })
})

async function fillQuota(token: string): Promise<void> {
  const limits = {
    bytes_on_disk: QUOTA_BYTES,
    bytes_in_memory: QUOTA_BYTES,
    events_emitted: 1_000,
    subscribers: 10,
    rate_per_second_data_limit: 100,
  }
  const set = await faults.cluster.call('insi-0', '/db/api/v1/admin/limits/set', {
    private: true,
    body: { api_key: token, limits },
  })
  expect(set.status).toBe(200)
  const body = { key: 'large', value: 'x'.repeat(QUOTA_BYTES * 0.95) }
  expect((await faults.cluster.call('insi-0', '/db/api/v1/set', { token, body })).status).toBe(200)
}

step('a tenant fills its quota', async () => {
  await faults.watch(SLOW_FACTOR)
  const token = await faults.cluster.createKey('shop')
  await suffer({
    name: 'a tenant fills its disk quota',
    alerts: { InsiQuotaNear: 'disk' },
    unused: [],
    inject: () => fillQuota(token),
    cure: async () => void (await faults.insic('api', 'set-limits', token, '--disk', String(10 * QUOTA_BYTES))),
  })
})

/** Restarts a node from a copy of the source code with a different version number. */
async function startSkewed(nodeId: string): Promise<void> {
  const copy = path.join(faults.cluster.layout.home, 'next')
  await cp(path.join(ROOT, 'src'), path.join(copy, 'src'), { recursive: true })
  const manifest = JSON.parse(await readFile(path.join(ROOT, 'package.json'), 'utf8')) as object
  await writeFile(path.join(copy, 'package.json'), JSON.stringify({ ...manifest, version: NEXT_VERSION }))
  await symlink(path.join(ROOT, 'node_modules'), path.join(copy, 'node_modules'))
  await faults.cluster.end(nodeId, 'SIGTERM')
  const words = [path.join(copy, 'src/bin/insid.ts'), '--as', nodeId, '--config', faults.cluster.configPath]
  skewed = spawn(process.execPath, words, { stdio: 'ignore', cwd: faults.cluster.layout.home })
  await faults.cluster.ready([nodeId])
}

step('one node remains on a different version', () =>
  suffer({
    name: 'one node runs a different version',
    alerts: { InsiVersionSkew: null },
    unused: ['insi-1'],
    inject: () => startSkewed('insi-1'),
    cure: async () => {
      const ended = new Promise((resolve) => skewed?.once('exit', resolve))
      skewed?.kill('SIGTERM')
      await ended
      skewed = undefined
      await restarted('insi-1')
    },
  }),
)
