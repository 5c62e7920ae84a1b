// The commands that inspect running nodes: what they send and print.
import { systemClock } from '../../../../src/base/clock.ts'
import { replaceMethod } from '../../../sim/replace-method.ts'
import { ScriptedServer, apiError, json } from '../../client/scripted-server.ts'
import { WIRE_AUDIT_RECORD } from '../../client/wire-samples.ts'
import { TIME, run } from '../run.ts'
import type { Ran } from '../run.ts'

let server: ScriptedServer
beforeAll(async () => {
  server = await ScriptedServer.start()
})
afterAll(() => server.stop())

async function insic(line: string, options: Parameters<typeof run>[2] = {}): Promise<Ran> {
  server.requests.length = 0
  const environment = { INSI_PUBLIC_ADDRESS: server.address, INSI_INSTANCE_SECRET: 'please_change_this' }
  return run(line.split(' '), environment, options)
}

const onTerminal = (line: string, columns: number): Promise<Ran> => insic(line, { columns })

test('log level shows and changes the level of the node that answers', async () => {
  server.script = () => json({ node_id: 'node1', level: 'info' })
  expect(await insic('--root log level')).toEqual({ code: 0, stdout: 'node1: info\n', stderr: '' })
  expect(server.requests[0]?.path).toBe('/db/api/v1/admin/log/get')
  expect((await insic('--root -o json log level debug')).stdout).toBe('{"node_id":"node1","level":"info"}\n')
  expect([server.requests[0]?.path, server.requests[0]?.body]).toEqual(['/db/api/v1/admin/log/set', { level: 'debug' }])
})

test('log level lists the valid levels and requires --root', async () => {
  server.script = () => apiError('INVALID_FIELD', { message: 'level must be one of debug, info, warn, error' })
  const ran = await insic('--root log level loud')
  expect([ran.code, ran.stderr.includes('must be one of debug, info, warn, error')]).toEqual([1, true])
  expect(
    (await run(['log', 'level'], { INSI_PUBLIC_ADDRESS: server.address, INSI_API_KEY: 'insi_a' })).stderr,
  ).toContain('requires --root flag')
})

const LATER = '2026-01-02T03:05:00.000Z'
const SLOW = {
  time: LATER,
  route: 'value.set',
  entity: 'a\u001B[2Jname',
  status: 200,
  request_id: 'b-1',
  duration_ms: 130,
  phases_ms: { auth: 0.1, write: 129, queue: 2, fsync: 61, replicate: 120, apply: 0.4 },
}
const FAILED = {
  ...SLOW,
  entity: null,
  status: 503,
  request_id: 'b-2',
  duration_ms: 5_000,
  phases_ms: { write: 4_999 },
}
const MEMBER = {
  member_id: 'node0/id-0',
  node_id: 'node0',
  incarnation: 'id-0',
  role: 'voter',
  demoted: false,
  raft_address: '127.0.0.1:7000',
  leader: true,
  lag_entries: 0,
  active: true,
  storing: true,
  problem: null,
  disk_room: 'ample',
}
const TENANT = {
  key_uuid: '22222222-2222-4222-8222-222222222222',
  name: 'orders',
  requests_per_second: 1_234.4,
  work_per_second: 0,
  work_share: 0,
  waiting: 0,
  bytes_on_disk: 1_572_864,
  bytes_in_memory: 12,
  events: 7,
  subscribers: 1,
  quota_usage: { disk: 0.5, memory: null, events: 0.95, subscribers: 0 },
}
const OVERVIEW = {
  node_id: 'node0',
  version: '1.2.3',
  cluster: {
    state: 'degraded',
    cluster_id: 'c-1',
    leader: 'node0',
    term: 4,
    commit_index: 77,
    membership_index: 5,
    settled: true,
    quorum: { voters: 3, size: 2, active: 2, margin: 0 },
    members: [
      MEMBER,
      { ...MEMBER, node_id: 'node1', leader: false, active: false, storing: false, lag_entries: 123_456 },
    ],
    data: { node_id: 'node0', checking: false, checked_at: null, lost_values: 0 },
  },
  problems: [
    {
      node_id: 'node1',
      check: 'disk',
      text: 'the disk has not responded for 7 s',
      since: '2026-01-02T03:04:05.678Z',
      runbook: 'InsiDiskStalled',
      cure: 'Check the volume.',
    },
  ],
  operations: { op_vs: 12_000.4, op_cache: 3, op_events: 2, op_subscribers: 0, op_blobs: 0, op_system: 1 },
  entities: {
    active: 12,
    deleting: 0,
    bytes_on_disk: 3_145_728,
    bytes_in_memory: 12,
    events: 7,
    subscribers: 1,
    top: [TENANT, { ...TENANT, name: `a name\u001B[2J that is longer than its column`, quota_usage: {} }],
  },
  history: [],
}

const NODES = [
  {
    node_id: 'node0',
    version: '1.2.3',
    cpu_cores: 0.25,
    disk_free_bytes: 5_368_709_120,
    load: [{ time: LATER, reads: { requests: 600, errors: 0, p50_ms: 1, p99_ms: 20 } }],
    slowest: [],
  },
]
const scriptTop = (): void => {
  server.script = ({ path }) => json(path.endsWith('/requests') ? { nodes: NODES } : OVERVIEW)
}

test('top prints the whole reason of a problem if its output is not a terminal', async () => {
  const text = 'requests of small were refused, because it has reached its quota for the disk'
  const problems = OVERVIEW.problems.map((problem) => ({ ...problem, text }))
  server.script = ({ path }) => json(path.endsWith('/requests') ? { nodes: NODES } : { ...OVERVIEW, problems })
  expect((await insic('--root top --once')).stdout).toContain(`${text}. See `)
})

describe('the protection', () => {
  const answerWith = (protection: object, problems: readonly object[] = []): void => {
    server.script = ({ path }) => {
      if (path.endsWith('/status')) return json(OVERVIEW.cluster)
      return json(path.endsWith('/requests') ? { nodes: NODES } : { ...OVERVIEW, protection, problems })
    }
  }

  test.each([
    [{ encrypted: true }, 'encrypted'],
    [{ encrypted: false }, 'not encrypted'],
    [
      { encrypted: null },
      'encryption unknown (the nodes cannot read the backups). Run `insic cluster backups` where they are stored',
    ],
  ])('says whether backups are encrypted: %j', async (known, text) => {
    answerWith({ restorable_until: LATER, problem: null, warning: null, ...known })
    expect((await insic('--root cluster status')).stdout).toContain(`Backup:  ${text}\n`)
  })

  test('is part of cluster status, and does not change its exit code', async () => {
    const protection = { restorable_until: LATER, problem: 'the archiver is not running', warning: 'a time is unused' }
    answerWith(protection)
    const { code, stdout } = await insic('--root cluster status')
    expect(stdout).toContain(
      `Backup:  can be restored up to ${LATER}\nBackup:  not protected: the archiver is not running\nWarning: a time is unused\n`,
    )
    expect(code).toBe(3)
    expect(JSON.parse((await insic('--root -o json cluster status')).stdout)).toEqual({
      ...OVERVIEW.cluster,
      protection,
    })
  })

  test('is shown by top, which names a warning only once', async () => {
    const problem = {
      node_id: 'node0',
      check: 'protection',
      text: 'a time is unused',
      since: null,
      runbook: '',
      cure: 'Remove it.',
    }
    answerWith({ restorable_until: LATER, problem: null, warning: problem.text }, [problem])
    expect((await insic('--root top --once')).stdout).toContain(
      `\ncan be restored up to ${LATER}\nnode0, protection: a time is unused. Remove it.\n\n`,
    )
  })
})

test('top shows nodes, load and tenants within 80 columns', async () => {
  scriptTop()
  const { stdout } = await onTerminal('--root top --once', 80)
  expect(stdout.split('\n')).toEqual([
    'degraded  leader node0  voters 3  failures tolerated 0',
    'values 12000/s  cache 3/s  events 2/s  system 1/s',
    'tenants 12  disk 3.0 MiB  cache 12 B',
    'node1, disk: the disk has not responded for 7 s. See InsiDiskStalled',
    '',
    'NODE   ROLE      STATE  READ   WRITE  CPU  FREE DISK  LAG',
    'node0  leader    up     20 ms  -      25%  5.0 GiB    0',
    'node1  follower  down   -      -      -    -          123456',
    '',
    'TENANT                                 REQ/S  DISK     CACHE  OF QUOTA',
    'orders                                 1234   1.5 MiB  12 B   95% events',
    'a name\uFFFD[2J that is longer than its c…  1234   1.5 MiB  12 B   -',
    'and 10 more',
    '',
  ])
  for (const line of stdout.split('\n')) expect(line.length).toBeLessThan(80)
})

test('top fits into a terminal with 60 columns', async () => {
  scriptTop()
  const { stdout } = await onTerminal('--root top --once', 60)
  expect(stdout).toContain('NODE   ROLE      STATE  READ   WRITE  CPU  FREE DISK  LAG\n')
  expect(stdout).toContain('orders              1234   1.5 MiB  12 B   95% events\n')
  for (const line of stdout.split('\n')) expect(line.length).toBeLessThanOrEqual(60)
})

test('top prints a single response as JSON, and tenants can be left out', async () => {
  server.script = () => json(OVERVIEW)
  const ran = await insic('--root -o json top')
  expect([JSON.parse(ran.stdout), server.requests.length]).toEqual([OVERVIEW, 1])
  expect((await insic('--root top --once --rows 0')).stdout).not.toContain('orders')
})

test('top shows that there is no leader', async () => {
  server.script = () => json({ ...OVERVIEW, cluster: null })
  expect((await insic('--root top --once')).stdout).toContain('No leader, asked node0\n')
})

test('top keeps its table when it cannot refresh it, and shows only the latest error', async () => {
  const interruption = new AbortController()
  let count = 0
  server.script = ({ path }) => {
    if (path.endsWith('/overview') && ++count === 3) interruption.abort()
    return count === 1 ? json(OVERVIEW) : apiError('AUTHENTICATION_FAILED', { message: `refusal ${count}` })
  }
  const environment = { INSI_PUBLIC_ADDRESS: server.address, INSI_INSTANCE_SECRET: 'please_change_this' }
  const options = { isColored: true, interruption: interruption.signal }
  // Skips the pauses between refreshes.
  const restore = replaceMethod(
    systemClock,
    'after',
    (after) => (ms, callback, more) => after(ms === 2_000 ? 0 : ms, callback, more),
  )
  const { stdout } = await run(['--root', 'top'], environment, options).finally(restore)
  const screen = stdout.split('\u001B[H').at(-1)
  expect(screen).toMatch(/Cannot refresh.*refusal\s3.*orders/s)
  expect(screen).not.toMatch(/refusal\s2/)
})

test('top updates in place on a terminal and exits cleanly when it is interrupted', async () => {
  const interruption = new AbortController()
  server.script = () => {
    setImmediate(() => interruption.abort())
    return json(OVERVIEW)
  }
  const environment = { INSI_PUBLIC_ADDRESS: server.address, INSI_INSTANCE_SECRET: 'please_change_this' }
  const ran = await run(['--root', 'top'], environment, { isColored: true, interruption: interruption.signal })
  expect([ran.code, ran.stderr]).toEqual([0, ''])
  expect(ran.stdout.startsWith('\u001B[H\u001B[2J')).toBe(true)
})

test('requests adds up the load of all nodes, and lists the slowest requests', async () => {
  const some = { requests: 600, errors: 0, p50_ms: 1, p99_ms: 20 }
  const nodes = [
    {
      node_id: 'node0',
      version: '1.2.3',
      load: [
        { time: '2026-01-02T03:04:50.000Z', reads: some, writes: { ...some, errors: 3 } },
        { time: LATER, reads: some },
      ],
      slowest: [FAILED],
    },
    { node_id: 'node1', version: '1.2.3', load: [{ time: LATER, reads: { ...some, p99_ms: 45 } }], slowest: [SLOW] },
  ]
  server.script = () => json({ nodes })
  expect((await insic('--root requests')).stdout.split('\n')).toEqual([
    'UTC    READS/S WRITES/S  OTHER/S ERRORS/S  READ MS WRITE MS',
    '03:00     60.0     60.0      0.0      0.3       20       20',
    '03:05    120.0      0.0      0.0      0.0       45        -',
    '',
    'UTC       MS    NODE   ROUTE      RESULT  TENANT     REQUEST ID  TIME SPENT IN MS                  SCRIPT AND KEY',
    '03:05:00  5000  node0  value.set  503     -          b-2         write 4999                        -',
    '03:05:00  130   node1  value.set  200     a\uFFFD[2Jname  b-1         replicate 120, fsync 61, queue 2  -',
    '',
  ])
  for (const line of (await onTerminal('--root requests', 60)).stdout.split('\n')) {
    expect(line.length).toBeLessThanOrEqual(60)
  }
  expect((await insic('--root requests --rows 1')).stdout).not.toContain('b-1')
  expect(JSON.parse((await insic('--root -o json requests')).stdout)).toEqual({ nodes })
})

test('similar slow requests share a row, and Redis commands have no HTTP status', async () => {
  const command = { ...SLOW, entity: 'shop', route: 'SET', duration_ms: 9_000 }
  const pipeline = Array.from({ length: 30 }, (_, at) => ({ ...command, key: `k${at}` }))
  const slowest = [...pipeline, { ...command, status: 400, error: 'OOM' }, SLOW]
  server.script = () => json({ nodes: [{ node_id: 'node0', version: '1.2.3', load: [], slowest }] })
  const rows = (await onTerminal('--root requests', 200)).stdout.split('\n').slice(2, -1)
  expect(rows.map((row) => row.split(/ {2,}/).slice(3, 6))).toEqual([
    ['ROUTE', 'RESULT', 'TENANT'],
    ['SET (30 times)', 'OK', 'shop'],
    ['SET', 'OOM', 'shop'],
    ['value.set', '200', 'a\uFFFD[2Jname'],
  ])
})

test('--explain prints the duration of each phase of a request to stderr, which the client does not ask for otherwise', async () => {
  const headers = { 'server-timing': 'auth;dur=0.071, write;dur=17.1, total;dur=19' }
  server.script = () => ({ ...json({ data: '1' }), headers: { 'content-type': 'application/json', ...headers } })
  const environment = { INSI_PUBLIC_ADDRESS: server.address, INSI_API_KEY: 'insi_a' }
  const ran = await run(['--explain', 'get', 'a'], environment)
  expect([ran.code, ran.stdout]).toEqual([0, '1\n'])
  expect(ran.stderr).toBe(`${TIME} level=INFO msg="Duration of each phase, in ms" auth=0.071 write=17.1 total=19\n`)
  expect((await run(['--explain', 'get', 'a'], environment, { isTerminal: true })).stderr).toBe(ran.stderr)
  const seen = await run(['--explain', 'get', 'a'], environment, { watch: () => {} })
  expect(seen.stderr).toBe('    0.071 ms  auth\n     17.1 ms  write\n       19 ms  total\n')
  expect(server.requests.at(-1)?.headers['x-insi-explain']).toBe('1')
  expect((await run(['get', 'a'], environment)).stderr).toBe('')
  expect(server.requests.at(-1)?.headers['x-insi-explain']).toBeUndefined()
})

test('audit shows who changed what, without control characters in names that tenants choose', async () => {
  const restored = { ...WIRE_AUDIT_RECORD, action: 'cluster.restore', entity: null, by: null, address: null }
  const limited = { ...WIRE_AUDIT_RECORD, target: 'a\u001B[2J', details: { bytes_on_disk: 5, subscribers: null } }
  const answer = { records: [WIRE_AUDIT_RECORD, limited, { ...restored, details: {} }], next: 3 }
  server.script = () => json(answer)
  const ran = await insic('--root audit --since 24h --entity myapp --limit 3')
  expect(ran.stdout).toBe(`TIME (UTC)            ACTION           TENANT  TARGET  BY                  ADDRESS    DETAILS
2026-01-02T03:04:05Z  key.delete       myapp   page    myapp (deployment)  192.0.2.1  id=8
2026-01-02T03:04:05Z  key.delete       myapp   a\uFFFD[2J   myapp (deployment)  192.0.2.1  id=8 bytes_on_disk=5
2026-01-02T03:04:05Z  cluster.restore  -       page    insid               -          id=8
There are more. Leave out --limit to see them.
`)
  expect(server.requests[0]).toMatchObject({ path: '/db/api/v1/admin/audit' })
  expect(server.requests[0]?.query).toEqual({ max_age_ms: '86400000', entity: 'myapp', limit: '3' })
  expect(JSON.parse((await insic('--root -o json audit --limit 3')).stdout)).toEqual(answer)
  server.script = () => json({ records: [], next: null })
  expect((await insic('--root audit')).stdout).toBe('No changes found.\n')
})

test('activity queues begins with what is backed up, although finished jobs are longer and grow faster', async () => {
  const still = {
    space: 'value',
    db: 0,
    type: 'zset',
    growth_per_minute: 0,
    growing: true,
    consumed: false,
    groups: [],
    group_count: 0,
  }
  const groups = [1, 700, 3, 0].map((lag) => ({ name: `g${lag}`, lag, pending: 2, consumers: 1 }))
  const collections = [
    { ...still, key: 'completed', members: 90_000, growth_per_minute: 900 },
    { ...still, key: 'events', type: 'stream', members: 10_000, growth_per_minute: 2_000, consumed: true },
    { ...still, key: '/w==', key_encoding: 'base64', members: 8_000, growth_per_minute: null, consumed: true },
    { ...still, key: 'stuck', type: 'list', members: 5_000 },
    { ...still, key: 'log', type: 'stream', members: 900, growth_per_minute: -5, groups, group_count: 4 },
    { ...still, key: 'ranked', members: 500, growth_per_minute: 200, consumed: true },
    { ...still, key: 'wait', type: 'list', members: 400, growth_per_minute: 300 },
    { ...still, key: 'active', type: 'list', members: 4, growth_per_minute: 1, consumed: true },
  ]
  server.script = () => json({ collections })
  expect((await insic('--root activity queues --rows 6')).stdout.split('\n')).toEqual([
    'Lists, sorted sets and streams, backed-up ones first',
    'BACKLOG  MEMBERS  PER MINUTE  KEY        TYPE    DB  CONSUMER GROUPS',
    '400      400      +300        wait       list    0   -',
    '500      500      +200        ranked     zset    0   -',
    '700      900      -5          log        stream  0   g700 (lag 700, pending 2), g3 (lag 3, pending 2), g1 (lag 1, pending 2), 1 more',
    '5000     5000     0           stuck      list    0   -',
    '8000     8000     -           \\xff       zset    0   -',
    '-        90000    +900        completed  zset    0   -',
    '',
  ])
})

test('activity queues puts a queue that grows or lags before a list that is only long', async () => {
  const list = {
    space: 'value',
    db: 0,
    type: 'list',
    growth_per_minute: 0,
    growing: true,
    consumed: false,
    groups: [],
    group_count: 0,
  }
  const collections = [
    { ...list, key: 'recent:views', members: 8_000 },
    { ...list, key: 'just:filled', members: 7_000, growth_per_minute: 7_000, growing: false },
    { ...list, key: 'trimmed', members: 5_000, consumed: true },
    { ...list, key: 'draining', members: 900, growth_per_minute: -30, consumed: true },
    { ...list, key: 'bull:emails:wait', members: 762, growth_per_minute: 71 },
  ]
  server.script = () => json({ collections })
  expect((await insic('--root activity queues')).stdout).toMatch(
    /bull:emails:wait.*\n.*draining.*\n.*trimmed.*\n.*just:filled.*\n.*recent:views/,
  )
})
