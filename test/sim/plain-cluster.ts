// A simulated cluster without random faults, for tests that inject faults themselves.
import { must } from '../../src/base/assert.ts'
import { THRESHOLDS } from '../../src/executor/batch-limits.ts'
import { REPLICA_DEFAULTS } from '../support/nodes/replica-defaults.ts'
import { encodeCommand } from '../../src/state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../../src/state/commands/commands.ts'
import { STATE_HASH_INTERVAL } from '../../src/state/state-hash.ts'
import { CommittedLog } from './checks/committed-log.ts'
import { SimClock } from './world/sim-clock.ts'
import type { Slowness } from './world/sim-loop.ts'
import { SimNetwork } from './world/sim-network.ts'
import { SimNode } from './world/sim-node.ts'
import { SimRandom } from './world/sim-random.ts'
import { SimTrace } from './world/sim-trace.ts'
import type { SimWorld } from './world/sim-world.ts'

const WAIT_MS_MAX = 60_000
const FAULTS = { dropRate: 0.05, disconnectRate: 0.002, latencyMsMax: 20 }
/** Larger than what any test writes. */
const DISK_SIZE_BYTES = 4 * 2 ** 20

/** Comparing thousands of entries with the model would take most of the time of a run under load. */
class UncheckedLog extends CommittedLog {
  override applied(): void {}
  override recovered(): void {}
  override installed(): void {}
}

export class PlainCluster {
  readonly clock = new SimClock()
  readonly trace: SimTrace
  readonly network: SimNetwork
  readonly world: SimWorld
  readonly nodes: readonly SimNode[]
  /** Another machine with the same configuration. It is not started. */
  readonly createNode: (nodeId: string, raftAddress: string) => SimNode
  /** An external identity marker for all nodes. Null: each node has its own. */
  marker: string | null = null
  #writeCount = 0
  readonly #random: SimRandom

  constructor(
    seed: number,
    nodeCount: number,
    {
      faults = FAULTS,
      hasSkew = true,
      replica = {},
      thresholds = THRESHOLDS,
      slowness = undefined as Slowness | undefined,
      print = null as ((line: string) => void) | null,
    } = {},
  ) {
    const isTimed = slowness !== undefined
    this.trace = new SimTrace(this.clock, print)
    this.#random = new SimRandom(seed)
    const network = new SimNetwork({ clock: this.clock, random: this.#random.fork() })
    network.setFaults(faults)
    this.network = network
    const committed = isTimed ? new UncheckedLog(this.trace) : new CommittedLog(this.trace)
    const world = {
      clock: this.clock,
      network,
      trace: this.trace,
      committed,
      bug: null,
      marker: () => this.marker,
      thresholds,
      slowness,
    }
    this.world = world
    const peers = Array.from({ length: nodeCount }, (_, at) => ({ nodeId: `n${at}`, raftAddress: `n${at}:7000` }))
    this.createNode = (nodeId, raftAddress) => {
      const others = peers.filter((peer) => peer.nodeId !== nodeId)
      const own = { raftAddress, peers: others, mayBootstrap: nodeId === 'n0', heartbeatMs: 100 }
      const options = { ...REPLICA_DEFAULTS, ...replica, ...own, stateHashIntervalEntries: STATE_HASH_INTERVAL }
      return new SimNode(world, nodeId, options, {
        diskLatencyMsMax: isTimed ? 2 : 10,
        diskSizeBytes: (isTimed ? 4 : 1) * DISK_SIZE_BYTES,
        random: this.#random.fork(),
      })
    }
    this.nodes = peers.map(({ nodeId, raftAddress }) => this.createNode(nodeId, raftAddress))
    for (const node of this.nodes) {
      if (!hasSkew) node.clockSkewMs = 0
      node.start()
    }
  }

  async until(what: string, isDone: () => boolean): Promise<void> {
    const isInTime = await this.clock.run(WAIT_MS_MAX, () => this.trace.violation !== null || isDone())
    if (this.trace.violation !== null) throw this.trace.violation
    if (!isInTime) throw new Error(`not within ${WAIT_MS_MAX} ms: ${what}`)
  }

  formed(nodes: readonly SimNode[] = this.nodes): Promise<void> {
    return this.until('the cluster forms', () => nodes.every(({ role }) => role === 'leader' || role === 'follower'))
  }

  pick(role: string): SimNode {
    return must(
      this.nodes.find((node) => node.role === role),
      `there is a ${role}`,
    )
  }

  /** Proposes a write through a random node. */
  write(): void {
    const key = Buffer.from(`k${this.#writeCount++}`)
    const command = { type: 'kv.set' as const, space: 'value' as const, tenantId: ROOT_TENANT_ID, ttlMs: 0 }
    const bytes = encodeCommand({ ...command, key, value: key, timeMs: this.#writeCount })
    this.#random
      .pick(this.nodes)
      .replica?.propose(bytes)
      .catch(() => undefined)
  }
}
