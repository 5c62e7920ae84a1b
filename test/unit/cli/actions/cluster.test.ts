// The cluster commands and the client behind them: what they send and print, and their exit codes.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { hostname, tmpdir } from 'node:os'
import path from 'node:path'
import { systemClock } from '../../../../src/base/clock.ts'
import { Cluster } from '../../../../src/client/cluster.ts'
import { HttpClient } from '../../../../src/client/transport/http.ts'
import { hurried, useSteadyTime } from '../../../support/steady-time.ts'
import { ScriptedServer, apiError, empty, json } from '../../client/scripted-server.ts'
import { TIME, run } from '../run.ts'
import type { Ran } from '../run.ts'

useSteadyTime()

const SECRET = 'please_change_this'

let server: ScriptedServer
let folder: string
beforeAll(async () => {
  server = await ScriptedServer.start()
  folder = await mkdtemp(path.join(tmpdir(), 'insic-cluster-'))
})
afterAll(async () => {
  await server.stop()
  await rm(folder, { recursive: true })
})

async function insic(line: string, options: Parameters<typeof run>[2] = {}): Promise<Ran> {
  server.requests.length = 0
  return run(line.split(' '), { INSI_PUBLIC_ADDRESS: server.address, INSI_INSTANCE_SECRET: SECRET }, options)
}

const sent = (): readonly [string, unknown] => {
  const [request] = server.requests
  return [request?.path.replace('/db/api/v1/', '') ?? '', request?.body]
}

const member = (nodeId: string, changes: Record<string, unknown> = {}): Record<string, unknown> => ({
  member_id: `${nodeId}/id-${nodeId}`,
  node_id: nodeId,
  incarnation: `id-${nodeId}`,
  role: 'voter',
  demoted: false,
  raft_address: '127.0.0.1:7000',
  leader: false,
  lag_entries: 0,
  active: true,
  disk_room: 'ample',
  storing: true,
  problem: null,
  ...changes,
})

const STATUS = {
  state: 'degraded',
  cluster_id: 'c-1',
  leader: 'node0',
  term: 4,
  commit_index: 77,
  membership_index: 5,
  settled: true,
  quorum: { voters: 3, size: 2, active: 2, margin: 0 },
  members: [
    member('node0', { leader: true }),
    member('node1', { lag_entries: 12, disk_room: 'full' }),
    member('node2', { active: false, storing: false, problem: 'does not respond', lag_entries: 70 }),
    member('node3', { role: 'learner', demoted: true }),
    member('node4', { storing: false, problem: 'responds, but does not store anything' }),
  ],
  data: { node_id: 'node0', checking: false, checked_at: null, lost_values: 0 },
}

const PLAN = {
  action: 'remove',
  member_id: 'node2/id-node2',
  verdict: 'allowed',
  code: null,
  reason: 'it is no longer a member',
  warnings: ['A cluster with 2 voters tolerates no more failures than one with 1. Use an odd number'],
  voters_before: ['node0/id-node0', 'node1/id-node1', 'node2/id-node2'],
  voters_after: ['node0/id-node0', 'node1/id-node1'],
  quorum_before: { voters: 3, size: 2, active: 2, margin: 0 },
  quorum_after: { voters: 2, size: 2, active: 2, margin: 0 },
}

test('status shows the leader, the quorum and a table of all members', async () => {
  server.script = () => json(STATUS)
  const ran = await insic('--root cluster status')
  expect(ran.stdout).toBe(
    [
      'State:   degraded',
      'Cluster: c-1',
      'Leader:  node0 (term 4)',
      'Commit:  77',
      'Quorum:  2 of 3 voters needed, 2 healthy, failures tolerated: 0',
      'Problem: node2 does not respond',
      'Problem: node4 responds, but does not store anything',
      '',
      'NODE   ROLE     STATE          LAG  ADDRESS         INCARNATION',
      'node0  leader   up             0    127.0.0.1:7000  id-node0',
      'node1  voter    up, disk full  12   127.0.0.1:7000  id-node1',
      'node2  voter    away           70   127.0.0.1:7000  id-node2',
      'node3  demoted  up             0    127.0.0.1:7000  id-node3',
      'node4  voter    stuck          0    127.0.0.1:7000  id-node4',
      '',
    ].join('\n'),
  )
  expect(ran.code).toBe(3)
  expect(JSON.parse((await insic('--root -o json cluster status')).stdout)).toEqual(STATUS)
})

test('on a terminal, status uses the words of the glossary', async () => {
  const members = [...STATUS.members, member('node5', { slow: 'disk' }), member('node6', { active: null })]
  server.script = () => json({ ...STATUS, members })
  const { stdout } = await insic('--root cluster status', { columns: 120 })
  const rows = stdout.match(/^node\d .*/gm)?.map((row) => row.split(/ {2,}/).slice(1, 3))
  expect(rows).toEqual([
    ['leader', 'up'],
    ['follower', 'up, disk full'],
    ['follower', 'down'],
    ['learner (demoted)', 'up'],
    ['follower', 'up, not storing'],
    ['follower', 'up, slow disk'],
    ['voter', 'unknown'],
  ])
})

test('status warns about a slow node, which is still up, and exits with 0', async () => {
  const status = { ...STATUS, state: 'ok', members: [member('node0'), member('node1', { slow: 'network' })] }
  server.script = () => json(status)
  const { code, stdout } = await insic('--root cluster status')
  expect(stdout).toContain(
    'Warning: node1 is much slower than the other nodes because of its network. See docs/runbooks/InsiPeerSlow.md',
  )
  expect(stdout).toMatch(/^node1 +voter +up +0/m)
  expect(code).toBe(0)
  expect(JSON.parse((await insic('--root -o json cluster status')).stdout)).toEqual(status)
})

test('status says why two healthy nodes are degraded', async () => {
  const quorum = { voters: 2, size: 2, active: 2, margin: 0 }
  server.script = () => json({ ...STATUS, quorum, members: [member('node0', { leader: true }), member('node1', {})] })
  expect((await insic('--root cluster status')).stdout).toContain('Problem: if one node fails, nothing can be written')
})

test('status and plans continue long lines below their text on a terminal with 60 columns', async () => {
  server.script = () => json(STATUS)
  const status = await insic('--root cluster status', { columns: 60 })
  expect(status.stdout).toContain(
    'Quorum:  2 of 3 voters needed, 2 healthy, failures\n         tolerated: 0\nProblem: ',
  )
  server.script = () => json({ changed: false, plan: PLAN })
  const plan = await insic('--root cluster remove node2 --plan', { columns: 60 })
  for (const line of [status, plan].flatMap(({ stdout }) => stdout.split('\n'))) {
    expect(line.length).toBeLessThanOrEqual(60)
  }
})

test('status exits with 0 if everything is fine and with 4 without a quorum', async () => {
  server.script = () => json({ ...STATUS, state: 'ok' })
  expect((await insic('--root cluster status')).code).toBe(0)
  const members = [member('node0', { active: null, lag_entries: null })]
  const quorum = { voters: 1, size: 1, active: null, margin: null }
  server.script = () => json({ ...STATUS, state: 'no_quorum', leader: null, members, quorum })
  const ran = await insic('--root cluster status')
  expect(ran.code).toBe(4)
  expect(ran.stdout).toContain('Leader:  none')
  expect(ran.stdout).toContain('node0  voter  unknown  -')
})

test('members only prints the table', async () => {
  server.script = () => json({ members: STATUS.members })
  const ran = await insic('--root cluster members')
  expect(ran.stdout.split('\n')).toHaveLength(7)
  expect(sent()[0]).toBe('cluster/members')
})

test.each([
  ['add node3 10.0.0.4:7003', 'add', { node_id: 'node3', raft_address: '10.0.0.4:7003' }],
  ['promote node3', 'promote', { node_id: 'node3' }],
  ['demote node3 --incarnation x', 'demote', { node_id: 'node3', incarnation: 'x' }],
  ['remove node3 --force', 'remove', { node_id: 'node3', force: true }],
  ['transfer', 'transfer', {}],
  ['transfer node1', 'transfer', { target: 'node1' }],
])('cluster %s makes the change', async (words, route, fields) => {
  server.script = () => json({ changed: true, plan: { ...PLAN, warnings: [] } })
  const ran = await insic(`--root cluster ${words}`)
  expect(sent()).toEqual([`cluster/${route}`, { ...fields, plan: false }])
  expect(ran).toEqual({ code: 0, stdout: 'node2/id-node2: it is no longer a member\nOK\n', stderr: '' })
  expect(JSON.parse((await insic(`--root -o json cluster ${words}`)).stdout)).toMatchObject({ changed: true })
})

test.each(['cluster plan remove node2', 'cluster remove node2 --plan'])('%s shows the effect', async (words) => {
  server.script = () => json({ changed: false, plan: PLAN })
  const ran = await insic(`--root ${words}`)
  expect(sent()).toEqual(['cluster/remove', { node_id: 'node2', force: false, plan: true }])
  expect(ran.stdout).toBe(
    [
      'Step:    remove node2/id-node2',
      'Verdict: allowed',
      'Reason:  it is no longer a member',
      'Before:  2 of 3 voters needed, 2 healthy, failures tolerated: 0',
      'After:   2 of 2 voters needed, 2 healthy, failures tolerated: 0',
      '  - node2/id-node2',
      'Warning: A cluster with 2 voters tolerates no more failures than one with 1. Use an odd number',
      '',
    ].join('\n'),
  )
  expect(ran.code).toBe(0)
})

test('a plan that would be rejected exits with 1', async () => {
  server.script = () => json({ changed: false, plan: { ...PLAN, verdict: 'refused', code: 'QUORUM_AT_RISK' } })
  const ran = await insic('--root cluster plan remove node2')
  expect(ran.code).toBe(1)
  expect(ran.stdout).toContain('Verdict: refused (QUORUM_AT_RISK)')
  expect((await insic('--root cluster plan grow node2')).code).toBe(1)
  expect((await insic('--root cluster plan remove')).code).toBe(1)
})

test('the reason for a rejection is shown', async () => {
  server.script = () => apiError('QUORUM_AT_RISK')
  const ran = await insic('--root cluster remove node2')
  expect(ran.code).toBe(1)
  expect(ran.stderr).toContain('Error: QUORUM_AT_RISK - This change would cost the cluster its quorum')
  expect((await insic('cluster remove node2')).code).toBe(1)
})

test('leave sends the request to the node itself', async () => {
  server.script = () => json({ safe: true, leader: 'node1', reason: 'enough' })
  server.requests.length = 0
  const http = new HttpClient({ endpoints: [{ publicUrl: `http://${server.address}` }], apiKey: 'k' })
  expect(await new Cluster(http).leave(500)).toEqual({ safe: true, leader: 'node1', reason: 'enough' })
  expect(sent()).toEqual(['cluster/leave-gate', { timeout_ms: 500 }])
  http.close()
})

describe('leave-gate', () => {
  let config: string
  beforeAll(async () => {
    config = path.join(folder, 'leave.yaml')
    const node = (port: number): string =>
      `{ publicBinding: "127.0.0.1:${port}", privateBinding: "127.0.0.1:${port}", raftBinding: "127.0.0.1:7000" }`
    const nodes = `{ node0: ${node(1)}, node2: ${node(server.port)}, ${JSON.stringify(hostname())}: ${node(server.port)} }`
    await writeFile(config, `instanceSecret: ${SECRET}\nnodes: ${nodes}\n`)
  })

  const leave = async (...words: readonly string[]): Promise<Ran> => {
    server.requests.length = 0
    return run(['--config', config, 'cluster', 'leave-gate', ...words])
  }

  test('asks the node itself and exits with 0 if the node can stop', async () => {
    server.script = () => json({ safe: true, leader: 'node1', reason: '2 voters remain, and 2 are needed' })
    const ran = await leave('node2', '--timeout-ms', '5000')
    expect(ran).toEqual({ code: 0, stdout: 'node2 may stop: 2 voters remain, and 2 are needed\n', stderr: '' })
    expect(sent()).toEqual(['cluster/leave-gate', { timeout_ms: 3_000 }])
    expect((await leave('-o', 'json', 'node2')).stdout).toBe(
      '{"safe":true,"leader":"node1","reason":"2 voters remain, and 2 are needed"}\n',
    )
  })

  test('the time spent waiting for the quorum does not count toward --linger-ms', async () => {
    let releasedAtMs = Infinity
    server.script = () => (response) =>
      setTimeout(() => {
        releasedAtMs = performance.now()
        const { headers, status, text } = json({ safe: true, leader: 'node1', reason: '' })
        response.writeHead(status, headers).end(text)
      }, 200)
    expect((await leave('node2', '--linger-ms', '200')).code).toBe(0)
    // Node.js timers can fire slightly early.
    expect(performance.now() - releasedAtMs).toBeGreaterThan(195)
  })

  test('asks the local node if there is no argument, as in a pod', async () => {
    server.script = () => json({ safe: true, leader: null, reason: 'the node has no vote' })
    expect((await leave()).stdout).toBe(`${hostname()} may stop: the node has no vote\n`)
    expect(sent()).toEqual(['cluster/leave-gate', { timeout_ms: 3_000 }])
  })

  test.each(['with', 'without'])('%s a reconciler, a node that was removed by hand does not wait', async (kind) => {
    const views = [{ leader: null }, { leader: hostname() }]
    server.script = ({ path: url }) => {
      if (url.startsWith('/condemned/')) return json({ verdict: 'wanted', reason: '' })
      if (url.includes('leave-gate')) return json({ safe: false, leader: null, reason: 'the cluster has no leader' })
      // The node responds first, then the member that it remembers.
      return json({ ...STATUS, members: [member(hostname())], ...views.shift() })
    }
    const words = kind === 'with' ? ['--reconciler', `http://${server.address}`] : []
    expect((await leave('node2', ...words)).stdout).toBe('node2 may stop: it was removed from the cluster\n')
  })

  test('exits with 3 after a timeout, and with 1 if the node does not respond', async () => {
    server.script = () => json({ safe: false, leader: 'node1', reason: 'without the node, only 1 voter would respond' })
    const ran = await leave('node2')
    expect([ran.code, ran.stdout]).toEqual([3, 'node2 is still needed: without the node, only 1 voter would respond\n'])
    expect((await leave('node0')).code).toBe(1)
    expect((await insic('cluster leave-gate node2')).stderr).toContain('cluster leave-gate command requires --config')
  })

  describe('with a reconciler', () => {
    const status = (...nodeIds: readonly string[]): ReturnType<typeof json> =>
      json({ ...STATUS, members: nodeIds.map((node_id) => ({ ...STATUS.members[0], node_id })) })
    /** Sets which node is no longer needed, and the resulting state of the cluster. */
    const script = (verdict: string, views: ReturnType<typeof json>[]): void => {
      server.script = ({ path: url }) => {
        if (url.startsWith('/condemned/')) return json({ verdict, reason: '' })
        if (url.includes('leave-gate')) return json({ safe: true, leader: 'node1', reason: 'enough' })
        return views.length > 1 ? (views.shift() ?? status()) : (views[0] ?? status())
      }
    }
    const gate = (...words: readonly string[]): Promise<Ran> =>
      leave('node2', '--reconciler', `http://${server.address}`, ...words)

    test('a node that is no longer needed waits until a leader confirms that it is not a member', async () => {
      script('condemned', [status('node0', 'node2'), json({ ...STATUS, leader: null, members: [] }), status('node0')])
      expect(await gate()).toEqual({ code: 0, stdout: 'node2 may stop: it was removed from the cluster\n', stderr: '' })
      expect(server.requests.some(({ path: url }) => url.includes('leave-gate'))).toBe(false)
    })

    test('a node that was removed before its first request learns this from the members that it remembers', async () => {
      const views = [json({ ...STATUS, leader: null, members: STATUS.members }), status('node0')]
      script('condemned', views)
      expect((await gate()).stdout).toBe('node2 may stop: it was removed from the cluster\n')
    })

    test('a node without a cluster does not wait for its removal', async () => {
      server.script = ({ path: url }) => {
        if (url.startsWith('/condemned/')) return json({ verdict: 'condemned', reason: '' })
        return url.includes('make-way') ? json({ has_cluster: false }) : apiError('NO_LEADER')
      }
      expect((await gate('--timeout-ms', '1')).code).toBe(0)
    })

    test('a node does not linger if the whole cluster stops', async () => {
      script('asleep', [])
      expect((await gate('--linger-ms', '600000')).stdout).toBe('node2 may stop: the whole cluster is stopping\n')
    })

    test('its removal can have a separate timeout', async () => {
      script('condemned', [status('node0', 'node2'), status('node0', 'node2'), status('node0')])
      const ran = await gate('--timeout-ms', '1', '--removal-timeout-ms', '10000')
      expect(ran.stdout).toBe('node2 may stop: it was removed from the cluster\n')
    })

    test.each([
      ['waits while others need it', { verdict: 'wanted', mayWait: true }, true, 0],
      ['waits without the reconciler', null, true, 0],
      ['waits if the other running nodes restart too', { verdict: 'wanted', mayWait: true }, false, 0],
      ['waits for a node that is down without having asked to stop', null, false, 0],
      ['stops if its pod has to hurry', { verdict: 'wanted', mayWait: false }, true, 3],
    ])('after its timeout, a node %s', async (_, answer, others_stay, code) => {
      let askedCount = 0
      server.script = ({ path: url }) => {
        if (url.startsWith('/condemned/')) return json(answer)
        if (!url.includes('leave-gate')) return status('node0', 'node2')
        return json({ safe: ++askedCount > 3, leader: 'node0', reason: '', others_stay })
      }
      const words = ['cluster', 'leave-gate', 'node2', '--timeout-ms=0', `--reconciler=http://${server.address}`]
      expect((await run(['--config', config, ...words], { INSI_QUORUM_WAIT_MS: '600000' })).code).toBe(code)
    })

    test.each([
      ['stop together if the reconciler is gone', 0, 'the whole cluster is stopping'],
      ['stop together if the reconciler goes away', 1, 'the whole cluster is stopping'],
      ['restart one by one if the reconciler knew of that before it went away', 3, 'is still needed'],
      ['restart one by one while the reconciler answers', Infinity, 'is still needed'],
    ])('nodes that are all leaving %s', async (_, answerCount, text) => {
      let askedCount = 0
      server.script = ({ path: url }) => {
        if (url.startsWith('/condemned/'))
          return json(askedCount++ < answerCount ? { verdict: 'wanted', mayWait: true } : null)
        if (!url.endsWith('/leave-gate')) return status('node0', 'node2')
        const body = JSON.stringify({ safe: false, leader: 'node0', reason: '', all_leave: true })
        return (response) =>
          void systemClock.after(3_000, () => response.setHeader('content-type', 'application/json').end(body))
      }
      expect((await hurried(5, () => gate('--timeout-ms', '20000'))).stdout).toContain(text)
    })

    test('no node waits when the whole cluster stops', async () => {
      script('asleep', [])
      expect((await gate()).stdout).toBe('node2 may stop: the whole cluster is stopping\n')
    })

    test('a node that is still needed uses the normal gate', async () => {
      script('wanted', [])
      expect((await gate()).stdout).toBe('node2 may stop: enough\n')
    })

    test.each([
      ['two voters, it keeps its vote until the time is up', ['node0', 'node2'], true],
      ['a single node, it does not wait for a quorum', ['node2'], false],
    ])('if the reconciler does not respond for ten seconds, and the cluster has %s', async (_, members, keepsVote) => {
      server.script = ({ path: url }) => {
        if (url.startsWith('/condemned/')) return apiError('INTERNAL')
        if (url.includes('leave-gate')) return json({ safe: false, leader: 'node0', reason: 'no quorum' })
        return status(...members)
      }
      const ran = await hurried(5, () => gate('--timeout-ms', '15000'))
      expect([ran.code, ran.stdout]).toEqual([3, 'node2 is still needed: no quorum\n'])
      const asked = server.requests.filter(({ path: url }) => url.includes('leave-gate')).length
      expect(asked > 1).toBe(keepsVote)
    })

    test('exits with 3 if it was not removed in time, and keeps running for the requested time', async () => {
      script('condemned', [status('node0', 'node2')])
      const startedAtMs = performance.now()
      const ran = await gate('--timeout-ms', '300', '--linger-ms', '600')
      expect([ran.code, ran.stdout]).toEqual([
        3,
        'node2 is still needed: it was not removed from the cluster in time\n',
      ])
      // Node.js timers can fire up to a millisecond early.
      expect(performance.now() - startedAtMs).toBeGreaterThanOrEqual(599)
    })
  })
})

describe('join', () => {
  let config: string
  beforeAll(async () => {
    config = path.join(folder, 'cluster.yaml')
    const node = (raft: string): string =>
      `{ publicBinding: "127.0.0.1:${server.port}", privateBinding: "127.0.0.1:${server.port}", raftBinding: "${raft}" }`
    await writeFile(
      config,
      `instanceSecret: ${SECRET}\nnodes:\n  node0: ${node('127.0.0.1:7000')}\n  node1: ${node('0.0.0.0:7001')}\n`,
    )
  })

  const join = (words: readonly string[]): Promise<Ran> => run(['--config', config, 'join', ...words])

  test('sends the Raft address of the follower with the root key', async () => {
    server.requests.length = 0
    server.script = () => empty()
    const ran = await join(['node0', 'node1'])
    expect([ran.code, ran.stdout]).toEqual([0, 'OK\n'])
    expect(ran.stderr).toContain(`${TIME} level=INFO msg="The node is now a voter" follower=node1`)
    expect(server.requests[0]).toMatchObject({
      path: '/db/api/v1/join',
      query: { followerId: 'node1', followerAddr: '127.0.0.1:7001' },
    })
  })

  test('fails with the message that scripts look for', async () => {
    const errorOf = async (words: readonly string[]): Promise<string> => (await join(words)).stderr.trimEnd()
    expect(await errorOf(['nodeX', 'node1'])).toBe("Error: node ID 'nodeX' not found in configuration")
    expect(await errorOf(['node0', 'nodeX'])).toBe("Error: Follower node ID 'nodeX' not found in configuration.")
    const direct = await insic('join node0 node1')
    expect(direct.stderr.trimEnd()).toBe(
      'Error: join command requires --config with a valid cluster configuration file',
    )
    const missing = await run(['--config', path.join(folder, 'none.yaml'), 'join', 'node0', 'node1'])
    expect([missing.code, missing.stderr]).toEqual([
      1,
      expect.stringContaining('Error: join command requires --config'),
    ])
    server.script = () => apiError('JOIN_FAILED')
    expect(await errorOf(['node0', 'node1'])).toMatch(/Failed to join follower$/)
  })
})

test('cluster status says that only the node that it asked has no leader', async () => {
  server.script = () => json({ ...STATUS, state: 'no_quorum', leader: null })
  const { code, stderr, stdout } = await insic('--root cluster status')
  expect([code, stdout]).toEqual([4, expect.stringContaining('Leader:  none')])
  expect(stderr).toContain('node0 cannot reach a leader')
})
