// Runs a cluster in Docker containers: read-only, unprivileged, each with a volume for its data and a fixed port on this machine.
import { execFile, execFileSync } from 'node:child_process'
import { createHash, randomBytes } from 'node:crypto'
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { GenericContainer, Network, type StartedNetwork, type StartedTestContainer, Wait } from 'testcontainers'
import { eventually } from '../support/eventually.ts'
import { freePorts } from '../support/ports.ts'

/** The image under test; see .ci/run. */
export const IMAGE = process.env['INSI_IMAGE'] ?? 'insi:test'
const SECRET = 'Jx4Tq9mZc2VbW7hKd0RfYs5LnP8gUe3AoXi6BtMw1Ck'
const START_TIMEOUT_MS = 60_000
export const MEMORY_LIMIT_GIB = 0.25

const execute = promisify(execFile)

/** Throws if the image is missing. The tests must then fail, not be skipped. */
export function requireImage(): void {
  try {
    execFileSync('docker', ['image', 'inspect', IMAGE], { stdio: 'pipe', timeout: 15_000 })
  } catch (error) {
    throw new Error(
      `npm run test:container needs a Docker engine with the image ${IMAGE}: docker build -t ${IMAGE} .`,
      {
        cause: error,
      },
    )
  }
}

/** Runs docker and returns its output. Asynchronous, so that the load continues meanwhile. */
export async function docker(...words: string[]): Promise<string> {
  return (await execute('docker', words, { encoding: 'utf8' })).stdout.trim()
}

class LockedDownContainer extends GenericContainer {
  constructor() {
    super(IMAGE)
    this.hostConfig.ReadonlyRootfs = true
    this.withDroppedCapabilities('ALL')
    this.withSecurityOpt('no-new-privileges')
    this.withTmpFs({ '/tmp': 'rw,noexec,size=16m' })
    this.withResourcesQuota({ memory: MEMORY_LIMIT_GIB })
    // Keep killed containers and their ports, because the tests restart them.
    this.withAutoRemove(false)
  }
}

/** A cluster with one container per node, on a separate network. */
export class ContainerCluster {
  readonly nodeIds: readonly string[]
  readonly rootKey = Buffer.from(createHash('sha256').update(SECRET).digest('hex')).toString('base64')
  readonly #volumes: string[] = []
  readonly #containers = new Map<string, StartedTestContainer>()
  readonly #ports = new Map<string, number>()
  #network: StartedNetwork | undefined
  #folder = ''

  constructor(nodeCount: number) {
    this.nodeIds = Array.from({ length: nodeCount }, (_, at) => `node${at}`)
  }

  /** Starts all nodes, and waits until they are ready. */
  async start(): Promise<void> {
    this.#network = await new Network().start()
    this.#folder = await mkdtemp(path.join(tmpdir(), 'insi-container-'))
    const configPath = path.join(this.#folder, 'cluster.yaml')
    const nodes = this.nodeIds.map(
      (id) =>
        `  ${id}: {publicBinding: '0.0.0.0:8080', privateBinding: '0.0.0.0:8081', raftBinding: '0.0.0.0:7000', opsBinding: '0.0.0.0:9090', raftAdvertise: '${id}:7000', clientDomain: ${id}}\n`,
    )
    await writeFile(configPath, `defaultLeader: node0\nnodes:\n${nodes.join('')}`)
    await chmod(configPath, 0o644)
    const ports = await freePorts(this.nodeIds.length)
    await Promise.all(this.nodeIds.map((id, at) => this.#startNode(id, ports[at] ?? 0, configPath)))
  }

  async #startNode(nodeId: string, port: number, configPath: string): Promise<void> {
    const volume = `insi-test-${randomBytes(6).toString('hex')}`
    this.#volumes.push(volume)
    this.#ports.set(nodeId, port)
    const container = await new LockedDownContainer()
      .withCommand(['--as', nodeId])
      .withEnvironment({ INSI_INSTANCE_SECRET: SECRET })
      .withNetwork(this.network)
      .withNetworkAliases(nodeId)
      .withExposedPorts({ container: 8080, host: port }, 9090)
      .withBindMounts([
        { source: configPath, target: '/etc/insi/cluster.yaml', mode: 'ro' },
        { source: volume, target: '/data', mode: 'rw' },
      ])
      .withWaitStrategy(Wait.forHttp('/readyz', 9090).forStatusCode(200))
      .withStartupTimeout(START_TIMEOUT_MS)
      .start()
    this.#containers.set(nodeId, container)
  }

  container(nodeId: string): StartedTestContainer {
    const container = this.#containers.get(nodeId)
    if (container === undefined) throw new Error(`no container of ${nodeId}`)
    return container
  }

  url(nodeId: string): string {
    return `http://127.0.0.1:${this.#ports.get(nodeId)}`
  }

  /** Sends a request, with the root key by default. */
  call(nodeId: string, target: string, body?: unknown, key = this.rootKey): Promise<Response> {
    return fetch(this.url(nodeId) + target, {
      ...(body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }),
      headers: { authorization: `Bearer ${key}`, 'content-type': 'application/json' },
      signal: AbortSignal.timeout(15_000),
    })
  }

  get network(): StartedNetwork {
    if (this.#network === undefined) throw new Error('no network')
    return this.#network
  }

  /** Disconnects a node from the other nodes and from this machine. */
  async disconnect(nodeId: string): Promise<void> {
    await docker('network', 'disconnect', this.network.getId(), this.container(nodeId).getId())
  }

  async reconnect(nodeId: string): Promise<void> {
    await docker('network', 'connect', '--alias', nodeId, this.network.getId(), this.container(nodeId).getId())
  }

  /** Sends a request to a node from inside its container, which works even while it is disconnected. */
  async callInside(nodeId: string, target: string): Promise<{ readonly status: number; readonly text: string }> {
    const script = `const answer = await fetch('http://127.0.0.1:8080${target}', { headers: { authorization: 'Bearer ${this.rootKey}' } })
      process.stdout.write(JSON.stringify({ status: answer.status, text: await answer.text() }))`
    const { output, stdout } = await this.container(nodeId).exec(['node', '--input-type=module', '--eval', script])
    if (!stdout.startsWith('{')) throw new Error(output)
    return JSON.parse(stdout) as { status: number; text: string }
  }

  /** Returns the current leader, according to `nodeId`. */
  leader(nodeId: string): Promise<string> {
    return eventually('a leader is known', async () => {
      const { leader } = (await (await this.call(nodeId, '/db/api/v1/ping')).json()) as { leader: string }
      return leader.split(':')[0] || undefined
    })
  }

  async destroy(): Promise<void> {
    const containers = [...this.#containers.values()]
    await Promise.all(containers.map((container) => docker('rm', '--force', container.getId())))
    await this.#network?.stop()
    await Promise.all(this.#volumes.map((volume) => docker('volume', 'rm', '--force', volume)))
    await rm(this.#folder, { recursive: true, force: true })
  }
}
