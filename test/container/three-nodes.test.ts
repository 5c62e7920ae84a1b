// Kills, pauses, disconnects and stops nodes of a three-node cluster under load. No acknowledged write may be lost.
import { connectAdmin } from '../support/admin-client.ts'
import { AcknowledgedWriter, type AcknowledgedReport } from '../support/acknowledged-writer.ts'
import { eventually } from '../support/eventually.ts'
import { HAS_ALL_CASES, sampled } from '../support/run-count.ts'
import { ContainerCluster, docker, requireImage } from './insi-container.ts'
import { Prometheus, buildPrometheus } from './prometheus.ts'

requireImage()
if (HAS_ALL_CASES) buildPrometheus()

/** Errors that are allowed during a clean shutdown: the request changed nothing, or the connection was closed. */
const SAFE_FAILURES = /^(NODE_STOPPING|NO_LEADER|ECONNREFUSED|ECONNRESET|UND_ERR_SOCKET)$/
const MOVES_MAX = 2
const cluster = new ContainerCluster(3)
const targets = cluster.nodeIds.map((id) => () => cluster.url(id))

const isBack = (nodeId: string): Promise<true> =>
  eventually(`${nodeId} serves reads`, async () =>
    (await cluster.call(nodeId, '/db/api/v1/get?key=load-0-0')).ok ? true : undefined,
  )
const print = (what: string, report: object): void => void process.stdout.write(`${what}: ${JSON.stringify(report)}\n`)

/** Runs `disturb` under load. Expects that no acknowledged write is lost and that all failed writes succeeded when retried. */
async function underLoad(disturb: (writer: AcknowledgedWriter) => Promise<void>): Promise<AcknowledgedReport> {
  const writer = new AcknowledgedWriter(targets, cluster.rootKey)
  await eventually('100 writes are acknowledged', () => (writer.acknowledgedCount > 100 ? true : undefined))
  await disturb(writer)
  const report = await writer.stop()
  expect(await writer.lost(targets)).toEqual([])
  expect(report.abandoned).toBe(0)
  return report
}

async function writesGoOn(writer: AcknowledgedWriter): Promise<void> {
  const after = writer.acknowledgedCount
  await eventually('writes continue', () => (writer.acknowledgedCount > after + 100 ? true : undefined))
}

beforeAll(() => cluster.start())
afterAll(() => cluster.destroy())

test('all nodes are voters from the start', async () => {
  const { url, privateUrl, rootKey } = cluster.insi
  const root = connectAdmin({ publicUrl: url, privateUrl }, rootKey)
  const members = await root.cluster.members().finally(() => root.close())
  expect(members.map(({ role }) => role)).toEqual(['voter', 'voter', 'voter'])
})

test('a value written through one node can be read through every node', async () => {
  expect((await cluster.call('node1', '/db/api/v1/set', { key: 'user', value: 'Alice' })).status).toBe(200)
  for (const nodeId of cluster.nodeIds) {
    expect(await (await cluster.call(nodeId, '/db/api/v1/get?key=user')).json()).toEqual({ data: 'Alice' })
  }
})

test.each(
  sampled<[string, string]>([
    ['kill', 'start'],
    ['pause', 'unpause'],
  ]),
)(
  'docker %s of the leader under load loses no acknowledged write, and it recovers after docker %s',
  async (takeAway, giveBack) => {
    const report = await underLoad(async (writer) => {
      const leading = await cluster.leader('node0')
      const container = cluster.container(leading).getId()
      await docker(takeAway, container)
      await writesGoOn(writer)
      await docker(giveBack, container)
      await isBack(leading)
    })
    print(`leader and docker ${takeAway}`, report)
  },
)

test.each(sampled(['leader', 'follower']))(
  'a %s that is disconnected from the network serves no stale reads, the others continue, and it catches up afterwards',
  async (which) => {
    const report = await underLoad(async (writer) => {
      const leading = await cluster.leader('node0')
      const cutOff = which === 'leader' ? leading : cluster.nodeIds.find((id) => id !== leading)
      if (cutOff === undefined) throw new Error('no follower')
      await cluster.disconnect(cutOff)
      await writesGoOn(writer)
      const refused = await cluster.callInside(cutOff, '/db/api/v1/get?key=user')
      expect({ ...refused, text: /READ_TIMEOUT|NO_LEADER/.test(refused.text) }).toEqual({ status: 503, text: true })
      await cluster.reconnect(cutOff)
      await isBack(cutOff)
    })
    print(`${which} cut off`, report)
  },
)

if (HAS_ALL_CASES)
  test('with SIGTERM to each node in turn under load, every failed request can be retried, and the leadership moves at most twice', async () => {
    const gapsMs: number[] = []
    let moveCount = 0
    const report = await underLoad(async (writer) => {
      let leading = await cluster.leader('node0')
      for (const nodeId of cluster.nodeIds.toReversed()) {
        writer.takeLongestGapMs()
        const container = cluster.container(nodeId).getId()
        await docker('stop', '--time', '30', container)
        expect(await docker('inspect', '--format', '{{.State.ExitCode}}', container)).toBe('0')
        await docker('start', container)
        await isBack(nodeId)
        await writesGoOn(writer)
        gapsMs.push(writer.takeLongestGapMs())
        const now = await cluster.leader(nodeId)
        if (now !== leading) moveCount += 1
        leading = now
      }
    })
    print('each node stopped in turn', { ...report, gapsMs, moveCount })
    expect(Object.keys(report.failures).filter((reason) => !SAFE_FAILURES.test(reason))).toEqual([])
    expect(moveCount).toBeLessThanOrEqual(MOVES_MAX)
  })

async function scrapes(): Promise<void> {
  const prometheus = new Prometheus(cluster)
  try {
    await prometheus.start()
    expect(await prometheus.checkRules()).toContain('SUCCESS')
    const { api } = prometheus
    const isScraped = async (): Promise<true | undefined> =>
      (await api.value('min(count_over_time(up{namespace="space"}[15s])) >= 3')) === undefined ? undefined : true
    await eventually('each node was scraped three times', isScraped)
    expect(await api.value('sum(up)')).toBe(cluster.nodeIds.length)
    expect(await api.value('sum(insi_raft_is_leader)')).toBe(1)
    expect(await api.value('max(insi_raft_quorum_margin)')).toBe(1)
    const rules = await eventually('each rule was evaluated', async () => {
      const all = await api.rules()
      return all.some(({ health }) => health === 'unknown') ? undefined : all
    })
    expect(rules.filter(({ health }) => health !== 'ok')).toEqual([])
    expect(rules.filter(({ state }) => state === 'firing').map(({ name }) => name)).toEqual([])
  } finally {
    await prometheus.stop()
  }
}

if (HAS_ALL_CASES) {
  test('a Prometheus can scrape every node, and its rules are valid and no alert fires', scrapes)
}
