// A cluster of real `insid` processes on free ports and in a temporary directory, for tests that kill and restart them.
import { type ChildProcess, spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdtemp, rm, statfs, writeFile } from 'node:fs/promises'
import { Agent } from 'node:http'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { formatAddress } from '../../../src/base/address.ts'
import { runInsid } from '../../cluster/insid-process.ts'
import { waitDeadlineMs } from '../deadlines.ts'
import { eventually } from '../eventually.ts'
import { sendRequest } from '../connections/http-call.ts'
import type { Answer } from '../connections/http-call.ts'
import { freePorts } from '../connections/ports.ts'
import { RedisClient } from '../connections/redis-client.ts'
import { RetryingRedis, retriedRequest } from '../connections/retrying.ts'
import { INSID, PROGRAM_ENVIRONMENT } from '../programs.ts'
import { rememberNode } from './node-output.ts'

export type { Answer } from '../connections/http-call.ts'

const OUTPUT_BYTES_MAX = 1 << 20
const MEMORY_DIRECTORY = '/dev/shm'
const MEMORY_BYTES_MIN = 4 * 1024 ** 3
/**
 * With the default, a busy machine causes elections that no test expects. A killed leader is still replaced at once. Two rounds of an
 * election must fit into the five seconds that a write waits.
 */
const ELECTION_TIMEOUT = '1s'
const CLUSTER_SECRET = 'a-test-secret-5d1f0c7b9e2a4836'

export interface ClusterOptions {
  readonly nodeCount: number
  /** The address that all nodes listen on. Default: 127.0.0.1. */
  readonly host?: string
  /** The node names are this prefix plus a number. Default: `node`. */
  readonly namePrefix?: string
  /** Creates the content of cluster.yaml, instead of the default one. */
  readonly render?: (cluster: ClusterLayout) => string
  /** Lines to add to the default configuration. */
  readonly extraYaml?: string
  /** Also listen for Redis clients in the default configuration. Earlier releases cannot do this. */
  readonly hasRedis?: boolean
  /** A module that every node loads before anything else. */
  readonly preload?: string
  /**
   * Otherwise, the cluster's directory is in memory if there is room, because a shared disk can pause for seconds. For tests that measure
   * or mount disks, write gigabytes, or run programs from that directory.
   */
  readonly needsDisk?: boolean
  /** Default: ELECTION_TIMEOUT. Takes precedence over the configuration file. */
  readonly electionTimeout?: string
  /** Limit for open files per node (ulimit -n). */
  readonly openFilesMax?: number
}

export interface ClusterLayout {
  readonly home: string
  readonly host: string
  readonly secret: string
  readonly nodes: readonly {
    readonly id: string
    readonly publicPort: number
    readonly privatePort: number
    readonly raftPort: number
    readonly redisPort: number
  }[]
}

interface CallOptions {
  /** Default: POST with a body, otherwise GET. */
  readonly method?: string
  readonly body?: unknown
  readonly token?: string | null
  readonly private?: boolean
  readonly headers?: Readonly<Record<string, string>>
}

const methodOf = ({ body, method }: CallOptions): string => method ?? (body === undefined ? 'GET' : 'POST')

/** What a node reports about the cluster. */
export interface ClusterStatus {
  readonly state: string
  readonly leader: string | null
  readonly term: number
  readonly cluster_id: string
  readonly settled: boolean
  readonly members: readonly {
    readonly member_id: string
    readonly node_id: string
    readonly incarnation: string
    readonly role: string
    readonly active: boolean | null
    readonly storing: boolean
    readonly lag_entries: number | null
    readonly problem: string | null
  }[]
  readonly quorum: {
    readonly voters: number
    readonly size: number
    readonly active: number | null
    readonly margin: number | null
  }
}

function renderDefault(layout: ClusterLayout, { extraYaml = '', hasRedis = false }: ClusterOptions): string {
  const at = (port: number): string => JSON.stringify(formatAddress({ host: layout.host, port }))
  const nodes = layout.nodes.map(
    (node) =>
      `  ${node.id}:\n    publicBinding: ${at(node.publicPort)}\n    privateBinding: ${at(node.privatePort)}\n    raftBinding: ${at(node.raftPort)}\n${hasRedis ? `    redisBinding: ${at(node.redisPort)}\n` : ''}`,
  )
  return `instanceSecret: ${layout.secret}\ndefaultLeader: ${layout.nodes[0]?.id ?? ''}\ninsiHome: ${layout.home}/data\n${extraYaml}nodes:\n${nodes.join('')}`
}

export class ProcessCluster {
  readonly layout: ClusterLayout
  readonly configPath: string
  readonly rootKey: string
  /** The program of the nodes that are started from now on. Tests of upgrades change it. */
  nodeProgram = INSID
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 256 })
  /** The command that runs Node.js for a node, with its first arguments. */
  readonly #command: readonly string[]
  readonly #electionTimeout: string
  readonly #processes = new Map<string, ChildProcess>()
  readonly #output = new Map<string, string>()

  private constructor(layout: ClusterLayout, configPath: string, options: ClusterOptions) {
    const { electionTimeout = ELECTION_TIMEOUT, preload, openFilesMax } = options
    this.#electionTimeout = electionTimeout
    const node = [process.execPath, ...(preload === undefined ? [] : ['--import', preload])]
    this.#command =
      openFilesMax === undefined ? node : ['sh', '-c', `ulimit -n ${openFilesMax} && exec "$@"`, 'sh', ...node]
    this.layout = layout
    this.configPath = configPath
    this.rootKey = Buffer.from(createHash('sha256').update(layout.secret).digest('hex')).toString('base64')
  }

  /** Writes the configuration, but does not start the nodes. */
  static async create(options: ClusterOptions): Promise<ProcessCluster> {
    const memory = options.needsDisk === true ? null : await statfs(MEMORY_DIRECTORY).catch(() => null)
    const hasRoom = memory !== null && memory.bavail * memory.bsize > MEMORY_BYTES_MIN
    const home = await mkdtemp(path.join(hasRoom ? MEMORY_DIRECTORY : tmpdir(), 'insi-cluster-'))
    const ports = await freePorts(options.nodeCount * 4)
    const port = (at: number): number => ports[at] ?? 0
    const layout: ClusterLayout = {
      home,
      host: options.host ?? '127.0.0.1',
      secret: CLUSTER_SECRET,
      nodes: Array.from({ length: options.nodeCount }, (_, at) => ({
        id: `${options.namePrefix ?? 'node'}${at}`,
        publicPort: port(at * 4),
        privatePort: port(at * 4 + 1),
        raftPort: port(at * 4 + 2),
        redisPort: port(at * 4 + 3),
      })),
    }
    const configPath = path.join(home, 'cluster.yaml')
    await writeFile(configPath, options.render?.(layout) ?? renderDefault(layout, options))
    return new ProcessCluster(layout, configPath, options)
  }

  get nodeIds(): string[] {
    return this.layout.nodes.map((node) => node.id)
  }

  /** Starts one node's process and returns immediately. */
  start(nodeId: string, environment: Readonly<Record<string, string>> = {}): ChildProcess {
    const [program = '', ...words] = this.#command
    const child = spawn(program, [...words, this.nodeProgram, '--as', nodeId, '--config', this.configPath], {
      cwd: this.layout.home,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...PROGRAM_ENVIRONMENT, INSI_RAFT_ELECTION_TIMEOUT: this.#electionTimeout, ...environment },
    })
    const keep = (chunk: Buffer): void => {
      this.#output.set(nodeId, ((this.#output.get(nodeId) ?? '') + chunk.toString()).slice(-OUTPUT_BYTES_MAX))
    }
    child.stdout.on('data', keep)
    child.stderr.on('data', keep)
    this.#processes.set(nodeId, child)
    rememberNode(this.dataOf(nodeId), child, () => this.output(nodeId))
    return child
  }

  /** Starts a cluster and waits until all nodes are ready. */
  static async running(nodeCount: number, options: Partial<ClusterOptions> = {}): Promise<ProcessCluster> {
    const cluster = await ProcessCluster.create({ nodeCount, ...options })
    cluster.startAll()
    try {
      await cluster.ready()
    } catch (error) {
      // The caller cannot stop the cluster, because it never gets the object.
      await cluster.destroy()
      throw error
    }
    return cluster
  }

  /** Runs insid with the configuration of the cluster until it exits. */
  insid(...words: readonly string[]): ReturnType<typeof runInsid> {
    return runInsid([...words, '--config', this.configPath], { cwd: this.layout.home })
  }

  /** The same for insic. Without --root, it has no key. */
  insic(...words: readonly string[]): ReturnType<typeof runInsid> {
    return runInsid(['--config', this.configPath, ...words], { cwd: this.layout.home, program: 'insic' })
  }

  startAll(): void {
    for (const nodeId of this.nodeIds) this.start(nodeId)
  }

  /** What the node has printed so far, including before restarts. */
  output(nodeId: string): string {
    return this.#output.get(nodeId) ?? ''
  }

  process(nodeId: string): ChildProcess | undefined {
    return this.#processes.get(nodeId)
  }

  /** Sends a signal to the node's process, and waits until it exits. */
  async end(nodeId: string, signal: NodeJS.Signals): Promise<{ code: number | null; signal: NodeJS.Signals | null }> {
    const child = this.#processes.get(nodeId)
    if (child === undefined) return { code: null, signal: null }
    this.#processes.delete(nodeId)
    if (child.exitCode !== null || child.signalCode !== null) return { code: child.exitCode, signal: child.signalCode }
    const ended = new Promise<{ code: number | null; signal: NodeJS.Signals | null }>((resolve) =>
      child.once('exit', (code, by) => resolve({ code, signal: by })),
    )
    child.kill(signal)
    return ended
  }

  async kill(nodeId: string): Promise<void> {
    await this.end(nodeId, 'SIGKILL')
  }

  node(nodeId: string): ClusterLayout['nodes'][number] {
    const node = this.layout.nodes.find((candidate) => candidate.id === nodeId)
    if (node === undefined) throw new Error(`no node ${nodeId}`)
    return node
  }

  /** The path of a node's data directory, or of something in it. */
  dataOf(nodeId: string, ...names: readonly string[]): string {
    return path.join(this.layout.home, 'data', nodeId, ...names)
  }

  publicUrl(nodeId: string): string {
    return `http://${formatAddress({ host: this.layout.host, port: this.node(nodeId).publicPort })}`
  }

  /** Sends an HTTP request, with the root key by default, and retries it while the node runs. */
  call(nodeId: string, target: string, options: CallOptions = {}): Promise<Answer> {
    const isRunning = (): boolean => {
      const child = this.#processes.get(nodeId)
      return child?.exitCode === null && child.signalCode === null
    }
    const request = { ...options, method: methodOf(options), target }
    return retriedRequest(request, () => this.callOnce(nodeId, target, options), isRunning)
  }

  /** For tests that expect a refusal, or that allow none. Rejects only if there is no response. */
  callOnce(
    nodeId: string,
    target: string,
    options: CallOptions & { readonly timeoutMs?: number } = {},
  ): Promise<Answer> {
    const node = this.node(nodeId)
    const body = options.body === undefined ? undefined : JSON.stringify(options.body)
    const token = options.token === undefined ? this.rootKey : options.token
    return sendRequest(
      {
        host: this.layout.host,
        port: options.private === true ? node.privatePort : node.publicPort,
        path: target,
        method: methodOf(options),
        agent: this.#agent,
        timeout: options.timeoutMs ?? waitDeadlineMs(),
        headers: {
          ...options.headers,
          ...(token === null ? {} : { authorization: token }),
          ...(body === undefined ? {} : { 'content-type': 'application/json' }),
        },
      },
      body,
    )
  }

  /** A Redis client that retries and reconnects. */
  redis(nodeId: string, key = this.rootKey): RetryingRedis {
    return new RetryingRedis(this.node(nodeId).redisPort, key)
  }

  /** A single connection with the root key, which shows every refusal. It ends with the node. */
  redisConnection(nodeId: string): Promise<RedisClient> {
    return RedisClient.open(this.node(nodeId).redisPort, this.rootKey)
  }

  set(nodeId: string, key: string, value: string): Promise<Answer> {
    return this.call(nodeId, '/db/api/v1/set', { body: { key, value } })
  }

  setOnce(nodeId: string, key: string, value: string): Promise<Answer> {
    return this.callOnce(nodeId, '/db/api/v1/set', { body: { key, value } })
  }

  /** Returns the value, or undefined if the key does not exist. Throws on any other response. */
  async get(nodeId: string, key: string, query = ''): Promise<string | undefined> {
    const answer = await this.call(nodeId, `/db/api/v1/get?key=${encodeURIComponent(key)}${query}`)
    if (answer.status === 404) return undefined
    if (answer.status !== 200) throw new Error(`get returned ${answer.status}: ${answer.text}`)
    return (answer.json() as { data: string }).data
  }

  /** Creates a tenant that has chosen database 1 as its cache, so that a test has both kinds. Returns its API key. */
  async createKey(name = 'tenant', nodeId = this.nodeIds[0] ?? ''): Promise<string> {
    const token = await this.createDurableKey(name, nodeId)
    await this.chooseCache(token, nodeId)
    return token
  }

  /** Makes database 1 a cache. The default is the root key. */
  async chooseCache(token?: string, nodeId = this.nodeIds[0] ?? ''): Promise<void> {
    const options = { ...(token !== undefined && { token }), body: { cache_databases: [1] } }
    const answer = await this.call(nodeId, '/db/api/v1/settings/set', options)
    // In the first releases, database 1 is always a cache.
    if (![200, 404].includes(answer.status))
      throw new Error(`choosing a cache returned ${answer.status}: ${answer.text}`)
  }

  /** Creates a tenant with the default settings. */
  async createDurableKey(name = 'tenant', nodeId = this.nodeIds[0] ?? ''): Promise<string> {
    const answer = await this.call(nodeId, '/db/api/v1/admin/api/create', { private: true, body: { key_name: name } })
    if (answer.status !== 200) throw new Error(`creating a key returned ${answer.status}: ${answer.text}`)
    return (answer.json() as { key: string }).key
  }

  async status(nodeId: string): Promise<ClusterStatus> {
    const answer = await this.call(nodeId, '/db/api/v1/cluster/status', { private: true })
    if (answer.status !== 200) throw new Error(`status returned ${answer.status}: ${answer.text}`)
    return answer.json() as ClusterStatus
  }

  /** Waits until all these nodes are ready. Without `verbose`, they would take this for a load balancer, and stop slowly. */
  async ready(nodeIds: readonly string[] = this.nodeIds): Promise<void> {
    for (const nodeId of nodeIds) {
      const isReady = async (): Promise<true | undefined> =>
        (await this.callOnce(nodeId, '/readyz?verbose', { private: true, token: null })).status === 200
          ? true
          : undefined
      await eventually(`${nodeId} is ready`, isReady).catch((error: unknown) => {
        throw new Error(`${nodeId} is not ready. Its output:\n${this.output(nodeId).slice(-4000)}`, { cause: error })
      })
    }
  }

  /** Waits until these nodes agree on a leader, and returns it. */
  async leader(nodeIds: readonly string[] = this.nodeIds): Promise<string> {
    return eventually('the nodes agree on a leader', async () => {
      const addresses = await Promise.all(
        nodeIds.map(
          async (nodeId) => ((await this.callOnce(nodeId, '/db/api/v1/ping')).json() as { leader: string }).leader,
        ),
      )
      const address = addresses[0]
      if (address === undefined || address === '' || addresses.some((other) => other !== address)) return undefined
      return this.layout.nodes.find((node) => address.endsWith(`:${node.raftPort}`))?.id
    })
  }

  /** Moves the leadership to this node, and waits until `nodeIds` agree. */
  async lead(nodeId: string, nodeIds: readonly string[] = this.nodeIds): Promise<void> {
    await eventually(`${nodeId} leads`, async () => {
      await this.call(nodeId, '/db/api/v1/cluster/transfer', { private: true, body: { target: nodeId } })
      return (await this.leader(nodeIds)) === nodeId || undefined
    })
  }

  /** Kills all nodes and deletes their files. */
  async destroy(): Promise<void> {
    await Promise.all([...this.#processes.keys()].map((nodeId) => this.kill(nodeId)))
    this.#agent.destroy()
    await rm(this.layout.home, { recursive: true, force: true, maxRetries: 3 })
  }
}
