// Nodes with a small heap that can be measured, and tenants whose clients use plain sockets, so that they can misbehave.
import { once } from 'node:events'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import path from 'node:path'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { ROOT } from '../../support/programs.ts'
import { RedisClient, encoded } from '../../support/connections/redis-client.ts'

const API = '/db/api/v1'
export const EVENT_STREAM = 'Accept: text/event-stream\r\n'
/** Answers that show a mistake in a workload, which then does not load the node. */
const MISTAKE = /^HTTP\/1\.1 4(00|05|15)|^-(ERR (unknown|syntax|Protocol|Error)|WRONGPASS|NOPERM)/m
export const MIB = 1024 * 1024
/** What docs/reference/MEMORY.md asks for. */
export const HEAP_MIB_MIN = 256
/** So that clients are as fast as they can be. */
const NO_RATE_LIMITS =
  'entityDefaults: { dataRequestsPerSecond: unlimited, eventRequestsPerSecond: unlimited, eventsPerDay: unlimited }\n'

export class HeapCluster {
  readonly nodes: ProcessCluster
  readonly #heapMib: number
  readonly #sockets = new Set<Socket>()
  readonly #measured = new Map<unknown, number>()

  private constructor(nodes: ProcessCluster, heapMib: number) {
    this.nodes = nodes
    this.#heapMib = heapMib
  }

  static async create(nodeCount: number, heapMib: number, yaml = '', electionTimeout = '1s'): Promise<HeapCluster> {
    const preload = path.join(ROOT, 'test/support/heap-preload.ts')
    const options = { nodeCount, hasRedis: true, preload, electionTimeout, extraYaml: NO_RATE_LIMITS + yaml }
    return new HeapCluster(await ProcessCluster.create({ ...options, needsDisk: true }), heapMib)
  }

  async start(nodeIds = this.nodes.nodeIds): Promise<void> {
    // As in a container of that size. With the default of a large machine, most of the time would be spent on full collections.
    const young = this.#heapMib < HEAP_MIB_MIN ? '--max-semi-space-size=4' : ''
    for (const nodeId of nodeIds)
      this.nodes.start(nodeId, { NODE_OPTIONS: `--max-old-space-size=${this.#heapMib} ${young}` })
    await this.nodes.ready()
  }

  async tenant(nodeId = 'node0'): Promise<Tenant> {
    return new Tenant(this.nodes, nodeId, await this.nodes.createKey('tenant', nodeId), this.#sockets)
  }

  redis(nodeId: string, token: string): Promise<RedisClient> {
    return new Tenant(this.nodes, nodeId, token, this.#sockets).redis()
  }

  async heapBytes(nodeId = 'node0'): Promise<number> {
    return (await this.memory(nodeId)).heapUsed
  }

  /** Fails with the end of the node's output if it is no longer running. */
  async memory(nodeId: string): Promise<NodeJS.MemoryUsage> {
    const child = this.nodes.process(nodeId)
    const count = (this.#measured.get(child) ?? 0) + 1
    this.#measured.set(child, count)
    child?.kill('SIGWINCH')
    const line = new RegExp(`heap ${child?.pid} ${count}: (.+)\\n`)
    const isOver = (): boolean => child?.exitCode !== null || child.signalCode !== null
    const found = await eventually('the heap is measured', () =>
      isOver() ? null : line.exec(this.nodes.output(nodeId))?.[1],
    )
    if (found === null) throw new Error(`${nodeId} has ended:\n${this.nodes.output(nodeId).slice(-3_000)}`)
    return JSON.parse(found) as NodeJS.MemoryUsage
  }

  /** What the node counts for its clients at the moment. */
  async heldBytes(nodeId = 'node0'): Promise<number> {
    const { text } = await this.nodes.call(nodeId, '/metrics', { private: true })
    const samples = Array.from(text.matchAll(/^insi_client_memory_bytes\S* (\S+)$/gm), ([, value]) => Number(value))
    return samples.reduce((sum, value) => sum + Math.abs(value))
  }

  disconnect(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  destroy(): Promise<void> {
    this.disconnect()
    return this.nodes.destroy()
  }
}

export type Words = readonly (string | number | Buffer)[]

export class Tenant {
  readonly token: string
  readonly #nodes: ProcessCluster
  readonly #nodeId: string
  readonly #sockets: Set<Socket>

  constructor(nodes: ProcessCluster, nodeId: string, token: string, sockets: Set<Socket>) {
    this.token = token
    this.#nodes = nodes
    this.#nodeId = nodeId
    this.#sockets = sockets
  }

  call(target: string, body?: object): ReturnType<ProcessCluster['call']> {
    return this.#nodes.callOnce(this.#nodeId, API + target, { token: this.token, body })
  }

  async redis(): Promise<RedisClient> {
    const client = await RedisClient.open(this.#nodes.node(this.#nodeId).redisPort, this.token)
    this.#sockets.add(client.socket)
    return client
  }

  /** The text of an HTTP request. `headers` end with line breaks. */
  request(target: string, body?: object, headers = ''): string {
    const json = body === undefined ? '' : JSON.stringify(body)
    const length = body === undefined ? '' : `Content-Length: ${Buffer.byteLength(json)}\r\n`
    const start = `${body === undefined ? 'GET' : 'POST'} ${API}${target} HTTP/1.1\r\nHost: localhost\r\n`
    return `${start}Authorization: ${this.token}\r\n${length}${headers}\r\n${json}`
  }

  /** The bytes of Redis commands after a login. */
  commands(commands: readonly Words[]): Buffer {
    return Buffer.concat([['AUTH', this.token], ...commands].map(encoded))
  }

  async connect(protocol: 'http' | 'redis', count: number): Promise<Socket[]> {
    const { publicPort, redisPort } = this.#nodes.node(this.#nodeId)
    const sockets: Socket[] = []
    while (sockets.length < count) {
      const socket = connect(protocol === 'http' ? publicPort : redisPort, '127.0.0.1').setNoDelay(true)
      this.#sockets.add(socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket)))
      await once(socket, 'connect')
      sockets.push(socket)
    }
    return sockets
  }

  /** Sends the same on many connections at once, and reads nothing. */
  async send(protocol: 'http' | 'redis', count: number, data: string | Buffer): Promise<void> {
    const sockets = await this.connect(protocol, count)
    await Promise.all(sockets.map((socket) => new Promise((resolve) => socket.write(data, resolve))))
  }

  /** Sends requests on many connections, and waits until each has the beginning of a response, or is closed. It reads no more than that. */
  async ask(count: number, textOf: (at: number) => string): Promise<void> {
    const sockets = await this.connect('http', count)
    await Promise.all(sockets.map((socket, at) => exchange(socket, textOf(at), 'HTTP/1.1')))
  }

  /** Sends Redis commands on many connections, and waits until each has all replies, or is closed. It reads no more than that. */
  async run(count: number, commands: readonly Words[]): Promise<void> {
    // This is an error at any time, and the only one that does not discard a transaction.
    const data = this.commands([...commands, ['WATCH']])
    const sockets = await this.connect('redis', count)
    await Promise.all(sockets.map((socket) => exchange(socket, data, "'watch'")))
  }
}

/** Sends data, and reads until `end` has arrived or the connection is closed. Resolves with the last part. */
export function exchange(socket: Socket, data: string | Buffer, end: string): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = ''
    const finish = (): void => {
      socket.pause().off('data', read).off('close', finish)
      resolve(text)
    }
    const read = (chunk: Buffer): void => {
      text = text.slice(-end.length) + chunk.toString('latin1')
      if (MISTAKE.test(text)) reject(new Error(text.slice(0, 1_000)))
      if (text.includes(end)) finish()
    }
    if (socket.destroyed) finish()
    else socket.on('data', read).on('close', finish).resume().write(data)
  })
}
