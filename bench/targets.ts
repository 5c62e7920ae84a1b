// Starts the servers to measure: a bare node:http server, Insi with one or more nodes, Valkey, and etcd.
import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir, userInfo } from 'node:os'
import path from 'node:path'
import { createInterface } from 'node:readline'
import { freePorts } from '../test/support/connections/ports.ts'

export interface Target {
  readonly name: string
  /** The leader's URL for clients. */
  readonly url: string
  /** The same of a follower. Only etcd has one. */
  readonly followerUrl?: string
  /** The leader's private listener. Only Insi has one. */
  readonly privateUrl?: string
  /** The leader's listener for Redis clients. Only Insi and Valkey have one. */
  readonly redisPort?: number
  /** The same of a follower. */
  readonly followerRedisPort?: number
  /** Only for Valkey with replicas: `WAIT` for this many follows each write. */
  readonly awaitedCount?: number
  readonly token: string
  readonly pids: readonly number[]
  /** The URLs for clients, in the order of `pids`. Only Insi and etcd have them. */
  readonly urls?: readonly string[]
  /** The Insi nodes, starting with the leader. */
  readonly nodes?: readonly {
    readonly url: string
    readonly privateUrl: string
    readonly pid: number
    readonly redisPort: number
  }[]
  /** Whether the leader is still the one from the start. Only Insi and etcd can change it. */
  hasSameLeader?(): Promise<boolean>
  /** Stops the Insi node with this position, and starts it again after `whileDown`. Does not update its process ID. */
  restart?(at: number, whileDown: () => Promise<void>): Promise<void>
  /** Only Insi and etcd take a signal. */
  stop(signal?: NodeJS.Signals): Promise<void>
}

/** The network and the disks of a cluster. */
export interface Surroundings {
  /** Goes before the command of the server with this position. */
  launcher(at: number): readonly string[]
  /** Resolves with the port through which the other servers reach `port`, which belongs to the server with this position. */
  routeTo(port: number, at?: number): Promise<number>
}

export const LOOPBACK: Surroundings = { launcher: () => [], routeTo: async (port) => port }

/** Processor time that a process has used, or one of its threads. */
export function cpuMs(pid: number | `${number}/task/${string}`): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? []
  // In clock ticks of 10 ms: user and system.
  return 10 * (Number(fields[11]) + Number(fields[12]))
}

export const ROOT = path.resolve(import.meta.dirname, '..')
const START_TIMEOUT_MS = 30_000
const DEFAULT_DISK_QUOTA_BYTES = 2 ** 30

async function until(what: string, check: () => Promise<boolean>): Promise<void> {
  const end = performance.now() + START_TIMEOUT_MS
  for (;;) {
    if (await check().catch(() => false)) return
    if (performance.now() > end) throw new Error(`${what} did not start within ${START_TIMEOUT_MS} ms`)
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
}

async function stopAll(
  children: readonly ChildProcess[],
  folder: string | null,
  signal: NodeJS.Signals = 'SIGTERM',
): Promise<void> {
  await Promise.all(
    children.map(
      (child) =>
        new Promise<void>((resolve) => {
          if (child.exitCode !== null || child.signalCode !== null) return resolve()
          child.once('exit', () => resolve())
          child.kill(signal)
          setTimeout(() => child.kill('SIGKILL'), 10_000).unref()
        }),
    ),
  )
  if (folder !== null) rmSync(folder, { recursive: true, force: true })
}

function launch(launcher: readonly string[], command: readonly string[], errors: 'ignore' | 'pipe'): ChildProcess {
  const [program = '', ...words] = [...launcher, ...command]
  const child = spawn(program, words, { stdio: ['ignore', 'ignore', errors] })
  if (child.stderr === null) return child
  createInterface(child.stderr).on('line', (line) => {
    // Nodes log audit lines at every level, and they would bury the progress.
    if (!line.includes('"part":"audit"')) console.error(line)
  })
  return child
}

function pidsOf(children: readonly ChildProcess[]): number[] {
  return children.flatMap((child) => (child.pid === undefined ? [] : [child.pid]))
}

/** Starts bare-server.ts. */
export async function startBare(): Promise<Target> {
  const [port] = await freePorts(1)
  const child = spawn(process.execPath, [path.join(ROOT, 'bench/bare-server.ts'), String(port)], { stdio: 'inherit' })
  const url = `http://127.0.0.1:${port}`
  await until('the bare server', async () => (await fetch(`${url}/db/api/v1/ping`)).ok)
  return { name: 'bare node:http', url, token: 'none', pids: pidsOf([child]), stop: () => stopAll([child], null) }
}

export const SECRET = 'benchmark-7f3a9c51d24e4b0e8a66'

export function rootKey(secret: string): string {
  return Buffer.from(createHash('sha256').update(secret).digest('hex')).toString('base64')
}

/**
 * Starts a cluster with one process per node. `keep`: do not delete `folder` when the cluster stops. `checkout` has the source, or
 * that of each node. With `image`, each node runs in a container of 1 GiB instead.
 */
export async function startInsi(
  count: number,
  folder = mkdtempSync(path.join(tmpdir(), 'insi-bench-')),
  keep = false,
  checkout: string | readonly string[] = ROOT,
  image?: string,
  surroundings = LOOPBACK,
): Promise<Target> {
  const sourceOf = (at: number): string => (typeof checkout === 'string' ? checkout : (checkout[at] ?? ROOT))
  // Earlier commits reject the option.
  const hasRedis = existsSync(path.join(sourceOf(0), 'src/redis'))
  const ports = await freePorts(count * 4)
  const redisPorts = ports.slice(count * 3)
  const raftRoutes = await Promise.all(redisPorts.map((_, at) => surroundings.routeTo(ports[at * 3 + 2] ?? 0, at)))
  const nodes = Array.from(
    { length: count },
    (_, at) =>
      `  node${at}:\n    publicBinding: "127.0.0.1:${ports[at * 3]}"\n    privateBinding: "127.0.0.1:${ports[at * 3 + 1]}"\n    raftBinding: "127.0.0.1:${ports[at * 3 + 2]}"\n    raftAdvertise: "127.0.0.1:${raftRoutes[at]}"\n${hasRedis ? `    redisBinding: "127.0.0.1:${redisPorts[at]}"\n` : ''}`,
  )
  const file = path.join(folder, 'cluster.yaml')
  writeFileSync(
    file,
    `instanceSecret: ${SECRET}\ndefaultLeader: node0\ninsiHome: ${folder}/data\nlogging: { level: error }\nrateLimiters: {}\nnodes:\n${nodes.join('')}`,
  )
  const containerOf = (at: number): string => `${path.basename(folder)}-${at}`
  const flags = [
    '--rm',
    '--no-healthcheck',
    '--network=host',
    '--memory=1g',
    `--user=${userInfo().uid}`,
    `--volume=${folder}:${folder}`,
  ]
  const startNode = (at: number): ChildProcess => {
    const command =
      image === undefined
        ? [process.execPath, path.join(sourceOf(at), 'src/bin/insid.ts')]
        : ['docker', 'run', ...flags, `--env=INSI_HOME=${folder}/data`, `--name=${containerOf(at)}`, image]
    return launch(surroundings.launcher(at), [...command, '--as', `node${at}`, '--config', file], 'pipe')
  }
  const children = Array.from({ length: count }, (_, at) => startNode(at))
  const token = rootKey(SECRET)
  const headers = { authorization: token }
  const publicUrls = Array.from({ length: count }, (_, at) => `http://127.0.0.1:${ports[at * 3]}`)
  const leaderSeenBy = async (url: string): Promise<number> => {
    const ping = (await (await fetch(`${url}/db/api/v1/ping`, { headers })).json()) as { leader: string }
    return raftRoutes.findIndex((port) => ping.leader === `127.0.0.1:${port}`)
  }
  let leader = 0
  await until(`insi with ${count} nodes`, async () => {
    for (const url of publicUrls) {
      const answer = await fetch(`${url}/db/api/v1/set`, {
        method: 'POST',
        headers,
        body: JSON.stringify({ key: 'ready', value: url }),
      })
      if (!answer.ok) return false
      leader = await leaderSeenBy(url)
      if (leader < 0) return false
    }
    return true
  }).catch(async (error: unknown) => {
    await stopAll(children, keep ? null : folder)
    throw error
  })
  const pids = pidsOf(children).map((pid, at) =>
    image === undefined
      ? pid
      : Number(spawnSync('docker', ['inspect', '-f', '{{.State.Pid}}', containerOf(at)]).stdout),
  )
  return {
    name: `insi, ${count} node${count > 1 ? 's' : ''}`,
    url: publicUrls[leader] ?? '',
    privateUrl: `http://127.0.0.1:${ports[leader * 3 + 1]}`,
    ...(hasRedis
      ? { redisPort: redisPorts[leader] ?? 0, followerRedisPort: redisPorts[(leader + 1) % count] ?? 0 }
      : {}),
    token,
    pids,
    urls: publicUrls,
    nodes: publicUrls
      .map((url, at) => ({
        url,
        privateUrl: `http://127.0.0.1:${ports[at * 3 + 1]}`,
        pid: pids[at] ?? 0,
        redisPort: redisPorts[at] ?? 0,
      }))
      .toSorted((one, other) => Number(other.url === publicUrls[leader]) - Number(one.url === publicUrls[leader])),
    hasSameLeader: async () => (await leaderSeenBy(publicUrls[leader] ?? '')) === leader,
    async restart(at, whileDown) {
      await stopAll(children.slice(at, at + 1), null)
      await whileDown()
      children[at] = startNode(at)
    },
    stop: (signal) => stopAll(children, keep ? null : folder, signal),
  }
}

/**
 * Returns the cluster with the API key of a new tenant, because the root key has no limits and skips some checks. The tenant has the
 * default limits, except that its disk quota is at least `diskBytes`. Its database 1 is a cache.
 */
export async function asTenant(target: Target, diskBytes = 0, name = 'bench'): Promise<Target> {
  const admin = (route: string, body: object) =>
    post(`${target.privateUrl}/db/api/v1/admin/${route}`, target.token, body)
  const post = async (url: string, authorization: string, body: object): Promise<string> => {
    const answer = await fetch(url, { method: 'POST', headers: { authorization }, body: JSON.stringify(body) })
    if (answer.ok) return answer.text()
    const error = new Error(await answer.text())
    await target.stop()
    throw error
  }
  const { key } = JSON.parse(await admin('api/create', { key_name: name })) as { readonly key: string }
  await post(`${target.url}/db/api/v1/settings/set`, key, { cache_databases: [1] })
  if (diskBytes > DEFAULT_DISK_QUOTA_BYTES) {
    console.error('The load needs more than the default disk quota, so the tenant gets a larger one.')
    await admin('limits/set', { api_key: key, limits: { bytes_on_disk: diskBytes } })
  }
  return { ...target, token: key }
}

/** Starts Valkey. By default, it is one process that syncs every write to disk, as Insi and etcd do. */
export async function startValkey(isDurable = true, replicaCount = 0, surroundings = LOOPBACK): Promise<Target> {
  const ports = await freePorts(1 + replicaCount)
  const [redisPort = 0] = ports
  const folder = mkdtempSync(path.join(tmpdir(), 'valkey-bench-'))
  const durable = isDurable
    ? ['--appendonly', 'yes', '--appendfsync', 'always', '--auto-aof-rewrite-percentage', '0']
    : []
  const route = await surroundings.routeTo(redisPort)
  const children = ports.map((port, at) => {
    const directory = mkdtempSync(path.join(folder, 'server-'))
    const settings = ['--port', String(port), '--bind', '127.0.0.1', '--dir', directory, '--save', '']
    const role = port === redisPort ? ['--repl-diskless-sync-delay', '0'] : ['--replicaof', '127.0.0.1', String(route)]
    // The default leaves no room for others beside a pool of 10,000 connections.
    const limit = ['--maxclients', '25000']
    return launch(surroundings.launcher(at), ['valkey-server', ...settings, ...limit, ...durable, ...role], 'ignore')
  })
  await until('Valkey', async () => {
    const { status, stdout } = spawnSync('valkey-cli', ['-p', String(redisPort), 'info', 'replication'])
    return status === 0 && String(stdout).split('state=online').length > replicaCount
  })
  // Like Insi, it waits for a majority of the disks, or for all copies in memory.
  const wait = replicaCount === 0 ? {} : { awaitedCount: isDurable ? Math.ceil(replicaCount / 2) : replicaCount }
  const name = `valkey, ${ports.length} process${replicaCount > 0 ? 'es' : ''}`
  return { name, url: '', token: '', redisPort, ...wait, pids: pidsOf(children), stop: () => stopAll(children, folder) }
}

/** Looks for the etcd binary in PATH and $KUBEBENCH/bin. */
export function findEtcd(): string | null {
  const kubebench = path.join(process.env['KUBEBENCH'] ?? '/var/lib/kubebench', 'bin/etcd')
  if (spawnSync('etcd', ['--version']).error === undefined) return 'etcd'
  return existsSync(kubebench) ? kubebench : null
}

/** Starts etcd members with default durability. The URL is the HTTP/JSON gateway of the leader. */
export async function startEtcd(binary: string, surroundings = LOOPBACK, count = 3): Promise<Target> {
  const folder = mkdtempSync(path.join(tmpdir(), 'etcd-bench-'))
  const ports = await freePorts(2 * count)
  const positions = Array.from({ length: count }, (_, at) => at)
  const routes = await Promise.all(positions.map((at) => surroundings.routeTo(ports[at * 2 + 1] ?? 0, at)))
  const cluster = routes.map((port, at) => `m${at}=http://127.0.0.1:${port}`).join(',')
  const children = positions.map((at) => {
    const client = `http://127.0.0.1:${ports[at * 2]}`
    const peer = `http://127.0.0.1:${ports[at * 2 + 1]}`
    return launch(
      surroundings.launcher(at),
      [
        binary,
        '--name',
        `m${at}`,
        '--data-dir',
        `${folder}/m${at}`,
        '--listen-client-urls',
        client,
        '--advertise-client-urls',
        client,
        '--listen-peer-urls',
        peer,
        '--initial-advertise-peer-urls',
        `http://127.0.0.1:${routes[at]}`,
        '--initial-cluster',
        cluster,
        '--log-level',
        'error',
      ],
      'ignore',
    )
  })
  const urls = positions.map((at) => `http://127.0.0.1:${ports[at * 2]}`)
  /** Is empty until all members know a leader. */
  const findLeaderUrl = async (): Promise<string> => {
    let found = ''
    for (const url of urls) {
      const status = (await (await fetch(`${url}/v3/maintenance/status`, { method: 'POST', body: '{}' })).json()) as {
        leader?: string
        header: { member_id: string }
      }
      if (status.leader === undefined || status.leader === '0') return ''
      if (status.leader === status.header.member_id) found = url
    }
    return found
  }
  let leaderUrl = ''
  await until('etcd', async () => {
    leaderUrl = await findLeaderUrl()
    return leaderUrl !== ''
  })
  return {
    name: `etcd, ${count} nodes`,
    urls,
    url: leaderUrl,
    followerUrl: urls.find((url) => url !== leaderUrl) ?? '',
    hasSameLeader: async () => (await findLeaderUrl()) === leaderUrl,
    token: '',
    pids: pidsOf(children),
    stop: (signal) => stopAll(children, folder, signal),
  }
}
