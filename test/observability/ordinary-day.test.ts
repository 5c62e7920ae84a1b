// Compares the service level in a real Prometheus with what the clients of three nodes experience.
import path from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parse, stringify } from 'yaml'
import { HTTP, PROTOCOLS, REDIS, serviceLatencies } from '../../scripts/alerts/records.ts'
import { ours } from '../../scripts/alerts/rule.ts'
import { REQUEST_ALERTS } from '../../scripts/alerts/requests.ts'
import { availability } from '../../scripts/boards/availability.ts'
import { renderRules } from '../../scripts/generate-chart-rules.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { withNames } from './alert-rules.ts'
import { filledIn } from './board-queries.ts'
import { OrdinaryClients, habitsOf } from './ordinary-clients.ts'
import { Prometheus } from './prometheus.ts'
import { shortened } from './shortened-rules.ts'

const IS_LONG = process.env['ALL_CASES'] === 'yes'
/** The rules about requests run this many times as fast. The others keep their pace, because a restart does too. */
const FACTOR = IS_LONG ? 15 : 60
const isAboutRequests = (alert: string): boolean => REQUEST_ALERTS.some(({ name }) => name === alert)
/** These depend on the machine that runs the test. */
const OF_MACHINE = 'InsiDisk(Low|Full|FillsUp)|Insi(Fsync|EventLoop|Peer|Replication)Slow'

let cluster: ProcessCluster
let prometheus: Prometheus
let habits: Awaited<ReturnType<typeof habitsOf>>

function groupsOf(rules: string): object[] {
  const taken = (text: string, isFast: boolean) =>
    (parse(text) as { groups: { name: string; rules: { alert?: string }[] }[] }).groups
      // No alert uses these, and evaluating them each second would slow down the nodes.
      .filter(({ name }) => name !== 'insi-summaries')
      .map((group) => ({
        name: `${group.name}-${isFast}`,
        interval: '1s',
        rules: group.rules.filter(
          ({ alert }) =>
            (alert === undefined ? ['insi-requests', 'insi-records'].includes(group.name) : isAboutRequests(alert)) ===
            isFast,
        ),
      }))
      .filter((group) => group.rules.length > 0)
  return [...taken(shortened(rules, FACTOR), true), ...taken(rules, false)]
}

beforeAll(async () => {
  cluster = await ProcessCluster.running(3, { namePrefix: 'insi-', hasRedis: true })
  const targets = cluster.layout.nodes.map(({ id, privatePort }) => ({
    address: `127.0.0.1:${privatePort}`,
    labels: { namespace: 'insi', pod: id },
  }))
  prometheus = await Prometheus.start({
    rules: stringify({ groups: groupsOf(renderRules('machines')) }),
    jobs: [{ name: 'insi', targets }],
  })
  habits = await habitsOf(cluster)
  await prometheus.scraped(1)
})

afterAll(async () => {
  await prometheus?.stop()
  await cluster?.destroy()
})

/** The alerts that have matched at any time, each with its tenant. */
async function alertsWith(matchers: string): Promise<string[]> {
  const found = await prometheus.query(
    `count by (alertname, tenant) (count_over_time(ALERTS{alertname!~"${OF_MACHINE}",${matchers}}[1h]))`,
  )
  return found.map(({ metric }) => `${metric['alertname']} ${metric['tenant'] ?? ''}`.trim())
}

/** Waits until every node has a scrape that is this much later than now. There is one each second. */
async function scrapedAfter(seconds: number): Promise<void> {
  const expression = `min(timestamp(up)) > ${Date.now() / 1000 + seconds}`
  await eventually('the nodes are scraped', () => prometheus.value(expression), { pollMs: 100 })
}

test('an ordinary day fires only alerts that name a tenant at its limits', async () => {
  const clients = new OrdinaryClients(cluster.nodeIds, habits)
  try {
    const backup = await cluster.insic('--root', 'cluster', 'backup', path.join(cluster.layout.home, 'backup'))
    expect(backup).toMatchObject({ code: 0 })
    const hasLastedEnough = async (): Promise<true> => {
      expect([...clients.unproven]).toEqual([])
      expect(await alertsWith('alertstate="firing",release="insi"')).toEqual(
        expect.arrayContaining(['InsiQuotaReached full', 'InsiTenantRefused full', 'InsiRateLimited hasty']),
      )
      // The others are not even pending, so a longer day would not fire them.
      expect(await prometheus.query(`ALERTS{alertname!~"${OF_MACHINE}",release="insi",tenant!~"full|hasty"}`)).toEqual(
        [],
      )
      return true
    }
    await eventually('the day has lasted long enough', hasLastedEnough, { pollMs: 500 })
    expect(await prometheus.query('insi_service_requests_total{result="failed"} > 0')).toEqual([])
    for (const nodeId of cluster.nodeIds) {
      clients.avoidedNodeId = nodeId
      await cluster.end(nodeId, 'SIGTERM')
      cluster.start(nodeId)
      await cluster.ready()
    }
  } finally {
    await clients.stop()
  }
  await scrapedAfter(300 / FACTOR)
  expect(await alertsWith('alertstate="firing",release="insi",tenant!~"full|hasty"')).toEqual([])
  expect((await prometheus.rules()).filter(({ health }) => health !== 'ok')).toEqual([])
})

test.each(IS_LONG ? [6, 30, 110, 550] : [30])(
  'the p99 is that of the clients if commits take %d ms',
  async (delayMs) => {
    const measure = async (): Promise<true> => {
      const leader = await cluster.leader()
      const client = await cluster.redisConnection(leader)
      const signalFollowers = (signal: NodeJS.Signals): void => {
        for (const id of cluster.nodeIds) if (id !== leader) cluster.process(id)?.kill(signal)
      }
      const doors = [
        { protocol: HTTP, write: () => cluster.setOnce(leader, 'a', '1'), slowestMs: 0 },
        { protocol: REDIS, write: () => client.line('SET b 1'), slowestMs: 0 },
      ]
      const startedMs = Date.now()
      await scrapedAfter(0)
      for (let count = 0; count < 10; count += 1) {
        signalFollowers('SIGSTOP')
        const writes = doors.map(async (door) => {
          const sentMs = performance.now()
          await door.write()
          door.slowestMs = Math.max(door.slowestMs, performance.now() - sentMs)
        })
        await Promise.all([...writes, pause(delayMs).then(() => signalFollowers('SIGCONT'))])
      }
      client.close()
      await scrapedAfter(0)
      for (const { protocol, slowestMs } of doors) {
        const buckets = `${withNames(ours(...serviceLatencies(protocol)))}[${Date.now() - startedMs}ms]`
        const shownMs = await prometheus.value(`1000 * histogram_quantile(0.99, sum by (le) (rate(${buckets})))`)
        expect(shownMs).toBeGreaterThan(slowestMs / 2)
        expect(shownMs).toBeLessThan(slowestMs * 2)
      }
      return true
    }
    await eventually('a measurement in which this process was not paused', measure)
  },
)

test.each([
  ['a leader', 2],
  ['any node', 3],
])('the availability shows the time without %s to within two scrapes', async (_, count) => {
  const leader = await cluster.leader()
  const killed = [leader, ...cluster.nodeIds.filter((id) => id !== leader)].slice(0, count)
  const startedMs = Date.now()
  await Promise.all(killed.map((id) => cluster.kill(id)))
  const writeAnywhere = () =>
    Promise.any(cluster.nodeIds.map(async (id) => expect((await cluster.setOnce(id, 'a', '1')).status).toBe(200)))
  const served = eventually('a write succeeds', () => writeAnywhere().then(() => Date.now()))
  await scrapedAfter(IS_LONG ? 15 : 2)
  for (const id of killed) cluster.start(id)
  const outageSeconds = ((await served) - startedMs) / 1000
  await cluster.ready()
  // The rules follow the scrape, and the steps of the query follow the rules.
  await scrapedAfter(3)
  for (const protocol of PROTOCOLS) {
    const seconds = Math.ceil((Date.now() - startedMs) / 1000)
    const expression = filledIn(availability(protocol), [], seconds, 0, { namespace: 'insi', cluster: 'insi' })
    const lostSeconds = (1 - ((await prometheus.value(expression)) ?? Number.NaN)) * seconds
    expect(Math.abs(lostSeconds - outageSeconds)).toBeLessThanOrEqual(2)
  }
})
