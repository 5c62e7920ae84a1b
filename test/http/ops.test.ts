import { ROUTES } from '../../src/contract/routes.ts'
import { SERIES } from '../../src/metrics/catalog.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import { metricsSourcesOf } from '../support/nodes/metrics-sources.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

let node: HttpNode
let clock: VirtualClock
beforeEach(async () => {
  clock = new VirtualClock()
  node = await HttpNode.start({ clock })
  node.services.health.start()
})
afterEach(() => node.stop())

const get = (path: string, listener: 'private' | 'ops' = 'ops') => node.call(listener, path)
/** Advances the clock in steps of the interval at which health takes samples. */
const pass = (durationMs: number): void => {
  for (let passed = 0; passed < durationMs; passed += 500) clock.advance(500)
}

test('health, metrics and version need no key on the private and ops listeners, and are not public', async () => {
  for (const path of ['/livez', '/readyz', '/startupz', '/metrics', '/version']) {
    expect([path, (await get(path)).status]).toEqual([path, 200])
    expect([path, (await get(path, 'private')).status]).toEqual([path, 200])
    expect([path, (await node.call('public', path)).status]).toEqual([path, 404])
  }
  expect((await get('/db/api/v1/admin/api/create')).status).toBe(404)
})

test('version says what is running', async () => {
  expect((await get('/version')).json()).toEqual({ name: 'insi', version: '1.2.3', node: 'v26' })
})

test('readiness survives a short election but not a long one, and liveness is not affected', async () => {
  expect((await get('/readyz')).status).toBe(200)
  node.replicator.changeStatus({ leader: null, role: 'candidate' })
  pass(4_000)
  expect((await get('/readyz')).status).toBe(200)
  pass(2_000)
  const late = await get('/readyz')
  expect([late.status, late.text]).toEqual([503, 'leader: no leader is known\nnot ready\n'])
  expect((await get('/livez')).status).toBe(200)
  expect((await get('/startupz')).status).toBe(200)
  node.replicator.changeStatus({})
  expect((await get('/readyz')).status).toBe(200)
})

test('the grace period starts when a leader was last known, not at the last probe', async () => {
  pass(60_000)
  node.replicator.changeStatus({ leader: null, role: 'follower' })
  pass(1_000)
  expect((await get('/readyz')).status).toBe(200)
})

test('a node that cannot apply new entries is taken out of service, and its clients have to connect to another one', async () => {
  const connection = async (): Promise<unknown> => (await node.call('public', '/db/api/v1/ping')).headers['connection']
  pass(500)
  expect(await connection()).toBe('keep-alive')
  node.replicator.changeStatus({ clusterCommitIndex: 12, appliedIndex: 10 })
  pass(5_000)
  expect((await get('/readyz')).status).toBe(200)
  pass(1_000)
  const late = await get('/readyz')
  expect([late.status, late.text]).toEqual([503, expect.stringContaining('2 committed entries have not been applied')])
  expect(await connection()).toBe('close')
  node.replicator.changeStatus({ clusterCommitIndex: 14, appliedIndex: 11 })
  expect((await get('/readyz')).status).toBe(200)
})

test('a node with a full disk that misses new entries is taken out of service immediately', async () => {
  node.replicator.changeStatus({ clusterCommitIndex: 12, appliedIndex: 10, diskRoom: 'full' })
  pass(1_000)
  expect((await get('/readyz')).status).toBe(503)
  node.replicator.changeStatus({ clusterCommitIndex: 12, appliedIndex: 12, diskRoom: 'full' })
  expect((await get('/readyz')).status).toBe(200)
})

test.each([
  [{ role: 'joining' as const, leader: null }, 'the node is joining'],
  [{ role: 'joining' as const, leader: null, obstacle: 'nobody answers' }, 'the node is joining: nobody answers'],
  [{ role: 'learner' as const }, 'the node is a learner'],
  [
    { commitIndex: 10, clusterCommitIndex: 50_000, appliedIndex: 10 },
    '49990 committed entries have not been applied yet',
  ],
  [{ quarantined: 'the state differs at index 7' }, 'the state differs at index 7'],
])('a node with %j is not ready', async (status, reason) => {
  node.replicator.changeStatus(status)
  const answer = await get('/readyz')
  expect([answer.status, answer.text]).toEqual([503, expect.stringContaining(reason)])
})

test('a hanging disk first takes the node out of service, and fails its liveness if it persists', async () => {
  node.replicator.changeStatus({ diskBusySinceMs: clock.monotonicMs() })
  pass(4_500)
  expect((await get('/readyz')).status).toBe(200)
  pass(500)
  const late = await get('/readyz')
  expect([late.status, late.text]).toEqual([503, 'disk: the disk has not responded for 5 s\nnot ready\n'])
  expect((await get('/livez')).status).toBe(200)
  pass(25_000)
  const dead = await get('/livez')
  expect([dead.status, dead.text]).toEqual([503, 'disk: the disk has not responded for 30 s\nnot alive\n'])
  node.replicator.changeStatus({})
  expect((await get('/livez')).status).toBe(200)
  expect((await get('/readyz')).status).toBe(200)
})

test('a node that is cut off from its cluster, or is catching up, stays alive however long it takes', async () => {
  node.replicator.changeStatus({ leader: null, role: 'preCandidate' })
  pass(600_000)
  expect([(await get('/livez')).status, (await get('/readyz')).status]).toEqual([200, 503])
  node.replicator.changeStatus({ clusterCommitIndex: 1_000_000, appliedIndex: 7 })
  pass(600_000)
  expect([(await get('/livez')).status, (await get('/readyz')).status]).toEqual([200, 503])
  expect((await get('/readyz')).text).toContain('999993 committed entries have not been applied yet')
})

test('a node that has declined the cache has started, and only stays ready once it has had a copy', async () => {
  const statusesWith = (facts: Record<string, boolean>): Promise<number[]> => {
    for (const [name, value] of Object.entries(facts))
      Object.defineProperty(node.services.cacheGroup.guard, name, { value, configurable: true })
    return Promise.all(['/readyz', '/startupz', '/livez'].map(async (path) => (await get(path)).status))
  }
  const declined = await statusesWith({ hasDeclined: true, isReady: false, lacksCopy: true })
  expect(await statusesWith({ isReady: true })).toEqual([200, 200, 200])
  expect(await statusesWith({ isReady: false })).toEqual([503, 200, 200])
  expect(declined).toEqual([503, 200, 200])
  await statusesWith({ hasDeclined: false, isReady: true, lacksCopy: false })
  expect(await statusesWith({ isReady: false, lacksCopy: true })).toEqual([200, 200, 200])
})

test('a node that has never been ready has not started', async () => {
  const fresh = await HttpNode.start({ clock: new VirtualClock() })
  fresh.replicator.changeStatus({ role: 'joining', leader: null })
  expect((await fresh.call('ops', '/startupz')).status).toBe(503)
  fresh.replicator.changeStatus({})
  expect((await fresh.call('ops', '/startupz')).status).toBe(200)
  await fresh.stop()
})

test('a node that starts is not ready until it has applied what was committed a moment ago', async () => {
  const statusAt = async (appliedIndex: number, clusterCommitIndex: number): Promise<number> => {
    node.replicator.changeStatus({ appliedIndex, clusterCommitIndex })
    return (await get('/readyz')).status
  }
  expect(await statusAt(10, 100)).toBe(503)
  pass(4_000)
  expect(await statusAt(99, 150)).toBe(503)
  expect(await statusAt(100, 150)).toBe(503)
  pass(500)
  // While clients write, there is always something left.
  expect(await statusAt(150, 160)).toBe(200)
  expect(await statusAt(151, 900)).toBe(200)
})

test('a stopping node is not ready, and lists each check on request', async () => {
  expect((await get('/readyz?verbose')).text).toBe(
    '[+] serving\n[+] intact: not fully checked for damage yet\n[+] disk\n[+] clock\n[+] member\n[+] leader\n[+] caught-up\nok\n',
  )
  // When short of disk space, it still serves reads and deletes.
  node.replicator.changeStatus({ diskRoom: 'short', areDisksFull: true })
  expect(await get('/readyz?verbose')).toMatchObject({
    status: 200,
    text: expect.stringContaining('[+] disk: the disk is almost full; the cluster rejects writes that add data'),
  })
  node.replicator.changeStatus({})
  node.services.cluster.beginStop()
  const answer = await get('/readyz?verbose=1')
  expect([answer.status, answer.text]).toEqual([503, expect.stringContaining('[-] serving: the node is stopping\n')])
})

test('an expired certificate is reported, but does not make the node unready', async () => {
  node.services.health.onCertificate(clock.nowMs() + 1_000)
  expect((await get('/readyz?verbose')).text).toContain('[+] certificate\n')
  clock.advance(1_000)
  expect(await get('/readyz?verbose')).toMatchObject({
    status: 200,
    text: expect.stringMatching(/^\[\+\] certificate: expired on \S+, so clients reject it$/m),
  })
})

describe('metrics', () => {
  test('contain every series of the catalog and the process defaults', async () => {
    const { text, headers } = await get('/metrics')
    expect(headers['content-type']).toContain('text/plain')
    for (const [name, { type, help }] of Object.entries(SERIES)) {
      expect(text).toContain(`# TYPE ${name} ${type}\n`)
      expect(text).toContain(`# HELP ${name} ${help}\n`)
    }
    expect(text).toContain('process_resident_memory_bytes ')
    expect(text).toContain('insi_build_info{version="1.2.3",runtime="v26",node="node0"} 1\n')
  })

  test('count requests by route and status class, starting at 0, with latencies from the first request on', async () => {
    const before = (await get('/metrics')).text
    for (const route of ROUTES)
      expect(before).toContain(`insi_http_requests_total{route="${route.countedAs ?? route.name}",status="5xx"} 0\n`)
    expect(before).not.toContain('insi_http_request_duration_seconds_count')
    await node.call('public', '/db/api/v1/get?key=a', { token: ROOT_KEY })
    await node.call('public', '/db/api/v1/set', { token: ROOT_KEY, body: { key: 'a', value: '1' } })
    await node.call('public', '/nowhere')
    const { text } = await get('/metrics')
    expect(text).toContain('insi_http_requests_total{route="value.get",status="4xx"} 1\n')
    expect(text).toContain('insi_http_requests_total{route="value.set",status="2xx"} 1\n')
    expect(text).toContain('insi_http_requests_total{route="none",status="4xx"} 1\n')
    expect(text).toContain('insi_http_request_duration_seconds_bucket{le="+Inf",route="value.set"} 1\n')
    expect(text).toContain('insi_http_request_duration_seconds_count{route="value.set"} 1\n')
  })

  test('show the replica as it is when scraped, and what it has reported', async () => {
    node.metrics.readFrom(metricsSourcesOf(node))
    node.metrics.replica.onFlush({ durationMs: 2 })
    node.metrics.replica.onApply({ entryCount: 5, durationMs: 1 })
    node.metrics.replica.onProposalOutcome('no_leader')
    const { text } = await get('/metrics')
    for (const line of [
      'insi_raft_role{role="leader"} 1',
      'insi_raft_role{role="follower"} 0',
      'insi_raft_term 7',
      'insi_raft_has_leader 1',
      'insi_raft_last_index 13',
      'insi_raft_peer_lag_entries{peer="node1"} 4',
      'insi_raft_peer_active{peer="node1"} 1',
      'insi_raft_quorum_margin 1',
      'insi_raft_is_leader 1',
      'insi_log_fsync_duration_seconds_count 1',
      'insi_state_applied_entries_total 5',
      'insi_proposals_total{outcome="no_leader"} 1',
      'insi_proposals_total{outcome="applied"} 0',
    ]) {
      expect(text).toContain(`${line}\n`)
    }
  })

  test('name every unit according to the conventions of the format', () => {
    for (const [name, { type, help }] of Object.entries(SERIES)) {
      expect(name).toMatch(/^insi_[a-z_]+$/)
      expect([name, name.endsWith('_total')]).toEqual([name, type === 'counter'])
      expect(help).toMatch(/\.$/)
    }
  })
})

test.each([
  [5_000, 200],
  [100, 503],
])('a node that is 2,000 entries behind and applies %d in half a second answers %d', async (count, status) => {
  pass(500)
  for (let step = 1; step <= 8; step += 1) {
    node.replicator.changeStatus({ clusterCommitIndex: step * count + 2_000, appliedIndex: step * count })
    pass(500)
  }
  expect((await get('/readyz')).status).toBe(status)
})
