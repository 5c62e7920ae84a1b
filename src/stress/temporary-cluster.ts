// A cluster of real insid processes in a temporary directory. They are connected through a proxy, so that a node can be isolated.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { must } from '../base/assert.ts'
import type { Random } from '../base/random.ts'
import { rootKeyOf } from '../contract/root-key.ts'
import type { TestedCluster } from './sender.ts'
import { CutNetwork } from './cut-network.ts'
import { MemoryDisks } from './memory-disks.ts'

/** Below the range for outgoing connections. */
const PORTS = { first: 21_000, count: 1_000 } as const
const PORTS_PER_NODE = 4
const SECRET_BYTES = 32
/** How much of each node's output is kept, to explain why it exited. */
const OUTPUT_CHARS_MAX = 4_000
/** A disk that is filled has at most this much free space left. */
const FULL_DISK_BYTES_MAX = 32 * 1024 * 1024

export interface ClusterOptions {
  readonly nodeCount: number
  /** The program and first arguments of a process that runs insid. */
  readonly insid: readonly [program: string, ...words: string[]]
  readonly random: Random
  /** Store the data on disks that can be filled, if this machine allows it. */
  readonly hasMemoryDisks?: boolean
  /** Called when a node exits on its own. */
  readonly onExit: (nodeId: string, output: string) => void
}

interface Member {
  readonly id: string
  readonly publicPort: number
  readonly privatePort: number
  readonly raftPort: number
  readonly redisPort: number
  process: ChildProcess | null
  output: string
}

export class TemporaryCluster {
  readonly rootKey: string
  readonly #secret: string
  readonly #directory: string
  readonly #members: readonly Member[]
  readonly #network: CutNetwork
  readonly #options: ClusterOptions
  #disks: MemoryDisks | null = null

  private constructor(options: ClusterOptions, members: readonly Member[], network: CutNetwork, directory: string) {
    this.#secret = Buffer.from(options.random.bytes(SECRET_BYTES)).toString('hex')
    this.rootKey = rootKeyOf(this.#secret)
    this.#options = options
    this.#directory = directory
    this.#members = members
    this.#network = network
  }

  /** Creates the directory and starts all nodes, but does not wait until they are ready. Call `destroy` at the end. */
  static async start(options: ClusterOptions): Promise<TemporaryCluster> {
    const { nodeCount, random } = options
    const ports = await freePorts(nodeCount * PORTS_PER_NODE, { ...PORTS, offset: random.int(PORTS.count) })
    const members = Array.from({ length: nodeCount }, (_, at): Member => {
      const [publicPort = 0, privatePort = 0, raftPort = 0, redisPort = 0] = ports.slice(at * PORTS_PER_NODE)
      return { id: `node${at}`, publicPort, privatePort, raftPort, redisPort, process: null, output: '' }
    })
    const network = await CutNetwork.start(members.map(({ id }) => id))
    for (const { id, raftPort } of members) network.setTarget(id, raftPort)
    const directory = await mkdtemp(path.join(tmpdir(), 'fwit-t-'))
    const cluster = new TemporaryCluster(options, members, network, directory)
    try {
      if (options.hasMemoryDisks === true)
        cluster.#disks = await MemoryDisks.create(cluster.#dataDirectory, cluster.nodeIds)
      await writeFile(cluster.#configPath, cluster.#configText(), { mode: 0o600 })
      for (const { id } of members) cluster.run(id)
      return cluster
    } catch (error) {
      await cluster.destroy()
      throw error
    }
  }

  get nodeIds(): readonly string[] {
    return this.#members.map(({ id }) => id)
  }

  get endpoints(): TestedCluster['endpoints'] {
    return this.#members.map(({ id, privatePort, publicPort, redisPort }) => ({
      name: id,
      publicUrl: `http://127.0.0.1:${publicPort}`,
      privateUrl: `http://127.0.0.1:${privatePort}`,
      redisUrl: `redis://127.0.0.1:${redisPort}`,
    }))
  }

  /** Starts a node's process. */
  run(nodeId: string): void {
    const member = this.#member(nodeId)
    const [program = '', ...words] = [...(this.#disks?.command ?? []), ...this.#options.insid]
    // The environment is empty, because it could override the configuration. The separate process group ensures that Ctrl-C only reaches
    // fwit-t. The IPC channel makes the node exit when fwit-t does, even if fwit-t is killed.
    const child = spawn(program, [...words, '--supervised', '--as', nodeId, '--config', this.#configPath], {
      cwd: this.#directory,
      env: {},
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    })
    const keep = (chunk: Buffer): void => {
      member.output = (member.output + chunk.toString()).slice(-OUTPUT_CHARS_MAX)
    }
    child.stdout?.on('data', keep)
    child.stderr?.on('data', keep)
    const ended = (how: string): void => this.#options.onExit(nodeId, `${member.output.trimEnd()}\n(${how})`)
    child.once('exit', (code, signal) => {
      if (member.process !== child) return
      member.process = null
      // The reason is in the last lines, which may not have been read yet.
      child.once('close', () => ended(signal ?? `exit code ${code}`))
    })
    child.once('error', ({ message }) => {
      if (member.process !== child) return
      member.process = null
      ended(message)
    })
    member.process = child
  }

  async kill(nodeId: string): Promise<void> {
    const member = this.#member(nodeId)
    const child = member.process
    if (child === null) return
    member.process = null
    const exited = once(child, 'exit')
    child.kill('SIGKILL')
    await exited
  }

  pause(nodeId: string): void {
    this.#member(nodeId).process?.kill('SIGSTOP')
  }

  resume(nodeId: string): void {
    this.#member(nodeId).process?.kill('SIGCONT')
  }

  /** Separates a node from the others, but not from its clients. */
  async isolate(nodeId: string): Promise<void> {
    const pid = this.#member(nodeId).process?.pid
    if (pid !== undefined) await this.#network.cut(nodeId, pid)
  }

  reconnect(): void {
    this.#network.mend()
  }

  get canFillDisks(): boolean {
    return this.#disks !== null
  }

  async fillDisk(nodeId: string): Promise<void> {
    await this.#disks?.fill(nodeId, this.#options.random.int(FULL_DISK_BYTES_MAX))
  }

  async emptyDisk(nodeId: string): Promise<void> {
    await this.#disks?.empty(nodeId)
  }

  /** Kills all nodes and deletes their files. */
  async destroy(): Promise<void> {
    await Promise.all(this.nodeIds.map((nodeId) => this.kill(nodeId)))
    this.#disks?.close()
    await this.#network.close()
    await rm(this.#directory, { recursive: true, force: true, maxRetries: 3 })
  }

  get #configPath(): string {
    return path.join(this.#directory, 'cluster.yaml')
  }

  get #dataDirectory(): string {
    return path.join(this.#directory, 'data')
  }

  #member(nodeId: string): Member {
    return must(
      this.#members.find(({ id }) => id === nodeId),
      `there is no ${nodeId}`,
    )
  }

  #configText(): string {
    const nodes = this.#members.map(({ id, privatePort, publicPort, raftPort, redisPort }) => [
      id,
      {
        publicBinding: `127.0.0.1:${publicPort}`,
        privateBinding: `127.0.0.1:${privatePort}`,
        raftBinding: `127.0.0.1:${raftPort}`,
        redisBinding: `127.0.0.1:${redisPort}`,
        raftAdvertise: `127.0.0.1:${this.#network.portOf(id)}`,
      },
    ])
    // JSON is also YAML.
    return JSON.stringify({
      instanceSecret: this.#secret,
      defaultLeader: this.nodeIds[0],
      insiHome: this.#dataDirectory,
      nodes: Object.fromEntries(nodes) as object,
    })
  }
}

interface PortRange {
  readonly first: number
  readonly count: number
  /** Offset at which the search starts. */
  readonly offset: number
}

/**
 * Returns `count` free ports on 127.0.0.1, for servers that must know their port before they listen. Use a range below the one for outgoing
 * connections, so that another process does not take a port while its server is stopped.
 */
export async function freePorts(count: number, range: PortRange): Promise<number[]> {
  const ports: number[] = []
  for (let tried = 0; ports.length < count; tried += 1) {
    if (tried === range.count) {
      throw new Error(`fewer than ${count} ports are free from ${range.first} to ${range.first + range.count - 1}`)
    }
    const port = range.first + ((range.offset + tried) % range.count)
    if (await isFree(port)) ports.push(port)
  }
  return ports
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}
