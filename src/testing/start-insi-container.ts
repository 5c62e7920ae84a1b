// `insi/testing/container`: starts a throwaway cluster with Testcontainers. Only this file needs that optional dependency.
import { Readable } from 'node:stream'
import { GenericContainer, Network, Wait } from 'testcontainers'
import type { StartedNetwork, StartedTestContainer } from 'testcontainers'
import { systemClock } from '../base/clock.ts'
import { requireArgument, requireKnown } from '../client/errors.ts'
import type { StartInsiOptions } from './start-insi.ts'
import { newSecret, testInsiAt } from './test-insi.ts'
import type { TestInsi } from './test-insi.ts'

export interface StartInsiContainerOptions extends StartInsiOptions {
  /** 1 by default. */
  readonly nodes?: 1 | 3
  /** Changes a node's container before it starts, for example to limit its memory. */
  readonly customize?: (container: GenericContainer, nodeId: string) => unknown
}

export interface TestNode {
  /** node0, node1 or node2. This is also its host name in the network. */
  readonly id: string
  /** The HTTP API. */
  readonly url: string
  readonly container: StartedTestContainer
}

/** Its URLs are those of node0. */
export interface TestInsiContainer extends TestInsi {
  readonly nodes: readonly TestNode[]
  /** Containers that join it reach Insi at node0:8080, and with Redis clients at node0:6379. */
  readonly network: StartedNetwork
}

const PORTS = { public: 8080, private: 8081, redis: 6379, raft: 7000, ops: 9090 }
const BINDINGS = Object.entries(PORTS).map(([name, port]) => `${name}Binding: '0.0.0.0:${port}'`)
const START_TIMEOUT_MS = 120_000
const TAR_BLOCK_BYTES = 512

/** Starts a container of `image` for each node, and resolves when all of them are ready. */
export async function startInsiContainer(
  image: string,
  options: StartInsiContainerOptions = {},
): Promise<TestInsiContainer> {
  requireArgument(typeof image === 'string', 'the first argument must be the name of an Insi image')
  requireKnown(options, ['config', 'nodes', 'customize'])
  const { config = '', nodes: count = 1, customize } = options
  requireArgument([1, 3].includes(count), 'nodes must be 1 or 3')
  const secret = newSecret()
  const ids = Array.from({ length: count }, (_, at) => `node${at}`)
  const lines = ids.map(
    (id) => `  ${id}: { ${BINDINGS.join(', ')}, raftAdvertise: '${id}:${PORTS.raft}', clientDomain: ${id} }\n`,
  )
  const file = `${config}\ninstanceSecret: '${secret}'\ndefaultLeader: node0\nnodes:\n${lines.join('')}`
  const network = await new Network().start()
  const starts = ids.map(async (id): Promise<TestNode> => {
    const definition = new NodeContainer(image, file)
      .withCommand(['--as', id])
      .withNetwork(network)
      .withNetworkAliases(id)
    await customize?.(definition, id)
    // Without a timer, the process would exit while Testcontainers reads the log of a node that did not start.
    const keepAlive = systemClock.every(START_TIMEOUT_MS, () => undefined)
    const container = await definition.start().finally(() => keepAlive.cancel())
    return { id, url: `http://${addressOf(container, PORTS.public)}`, container }
  })
  let stopped: Promise<void> | undefined
  const stop = (): Promise<void> => (stopped ??= remove(starts, network))
  try {
    const nodes = await Promise.all(starts)
    const [{ container, url }] = nodes as [TestNode]
    const privateUrl = `http://${addressOf(container, PORTS.private)}`
    const addresses = { publicUrl: url, privateUrl, redisAddress: addressOf(container, PORTS.redis) }
    return { ...(await testInsiAt(addresses, secret, stop)), nodes, network }
  } catch (error) {
    await stop()
    throw error
  }
}

/** Runs with the same restrictions as in the Helm chart. */
class NodeContainer extends GenericContainer {
  constructor(image: string, config: string) {
    super(image)
    this.hostConfig.ReadonlyRootfs = true
    this.createOpts.Volumes = { '/data': {}, '/etc/insi': {} }
    this.withCopyArchivesToContainer([{ tar: Readable.from([tarOf('cluster.yaml', config)]), target: '/etc/insi' }])
      .withTmpFs({ '/tmp': 'rw,noexec,size=16m' })
      .withDroppedCapabilities('ALL')
      .withSecurityOpt('no-new-privileges')
      .withExposedPorts(PORTS.public, PORTS.private, PORTS.redis, PORTS.ops)
      .withWaitStrategy(Wait.forHttp('/readyz', PORTS.ops, { abortOnContainerExit: true }))
      .withStartupTimeout(START_TIMEOUT_MS)
  }
}

function addressOf(container: StartedTestContainer, port: number): string {
  return `${container.getHost()}:${container.getMappedPort(port)}`
}

/** Testcontainers has already removed the containers that did not become ready. */
async function remove(starts: readonly Promise<TestNode>[], network: StartedNetwork): Promise<void> {
  for (const start of await Promise.allSettled(starts)) {
    if (start.status === 'fulfilled') await start.value.container.stop()
  }
  await network.stop()
}

/** An archive with one file. Testcontainers has no other way to copy into a read-only container, and a bind mount needs a local engine. */
function tarOf(name: string, text: string): Buffer {
  const content = Buffer.from(text)
  const header = Buffer.alloc(TAR_BLOCK_BYTES)
  header.write(name)
  header.write('644', 100)
  header.write(content.length.toString(8), 124)
  const checksum = header.fill(' ', 148, 156).reduce((sum, byte) => sum + byte)
  header.write(checksum.toString(8), 148)
  return Buffer.concat([header, content], (Math.ceil(content.length / TAR_BLOCK_BYTES) + 3) * TAR_BLOCK_BYTES)
}
