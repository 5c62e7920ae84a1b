// Checks that the cluster makes progress despite faults. Once a majority of the voters has been healthy and connected for long enough,
// writes through each of these nodes must succeed, whatever happens to the others.
import { must } from '../../../src/base/assert.ts'
import type { SimClients } from '../world/sim-clients.ts'
import type { SimClock } from '../world/sim-clock.ts'
import type { SimNetwork } from '../world/sim-network.ts'
import type { SimNode } from '../world/sim-node.ts'
import type { SimTrace } from '../world/sim-trace.ts'

/** How long a majority may take to elect a working leader. A leader with a stalled disk steps down only after 1.5 s. */
const SETTLE_MS = 4_000
/** After that, how long it may take until writes through all of these nodes have succeeded. */
const SUCCEED_MS = 2_000
const LOOK_INTERVAL_MS = 200

export class ProgressCheck {
  readonly #world: { readonly clock: SimClock; readonly network: SimNetwork; readonly trace: SimTrace }
  readonly #nodes: readonly SimNode[]
  readonly #clients: SimClients
  /** The replicas in the healthy majority. If one is restarted, the time starts again. */
  #majority: readonly unknown[] = []
  #sinceMs = 0
  #pending: SimNode[] = []

  constructor(
    world: { readonly clock: SimClock; readonly network: SimNetwork; readonly trace: SimTrace },
    nodes: readonly SimNode[],
    clients: SimClients,
  ) {
    this.#world = world
    this.#nodes = nodes
    this.#clients = clients
  }

  start(): void {
    this.#world.clock.every(LOOK_INTERVAL_MS, () => this.#look())
  }

  #look(): void {
    const { clock, trace } = this.#world
    const nowMs = clock.monotonicMs()
    const majority = this.#healthyMajority()
    const replicas = majority.map(({ replica }) => replica)
    if (replicas.length !== this.#majority.length || replicas.some((replica, at) => replica !== this.#majority[at])) {
      this.#majority = replicas
      this.#sinceMs = nowMs
      this.#pending = majority
    }
    const healthyMs = nowMs - this.#sinceMs
    if (this.#pending.length === 0 || healthyMs < SETTLE_MS) return
    if (healthyMs > SETTLE_MS + SUCCEED_MS) {
      const names = this.#pending.map(({ nodeId }) => nodeId).join(', ')
      trace.violate(`no write succeeds through ${names}, in a majority that has been healthy for ${healthyMs} ms`)
      return
    }
    for (const node of this.#pending) void this.#tryWrite(node)
  }

  async #tryWrite(node: SimNode): Promise<void> {
    const { outcome } = await this.#clients.write(0, node, 'a')
    if (outcome !== 'ok' || !this.#pending.includes(node)) return
    this.#pending = this.#pending.filter((other) => other !== node)
    if (this.#nodes.some(({ hang }) => hang.isHanging)) this.#world.trace.reach('write while another disk hangs')
  }

  /** Returns healthy, connected nodes that are a majority of the voters, according to each of them. Empty if there is no majority. */
  #healthyMajority(): SimNode[] {
    const { network } = this.#world
    const connects = (one: SimNode, other: SimNode): boolean =>
      network.connects(one.options.raftAddress, other.options.raftAddress)
    const healthy = this.#nodes.filter(isHealthy)
    for (const first of healthy) {
      const group: SimNode[] = []
      for (const node of [first, ...healthy]) {
        if (!group.includes(node) && group.every((other) => connects(node, other))) group.push(node)
      }
      if (group.every((node) => isMajority(group, node)))
        return group.toSorted((a, b) => (a.nodeId < b.nodeId ? -1 : 1))
    }
    return []
  }
}

function isHealthy(node: SimNode): boolean {
  const isDiskWell = !node.hang.isHanging && !node.disk.isFilled && node.diskDelayMs === 0
  if (!isDiskWell || node.isPaused || node.isStopping || node.replica?.raftStatus() === undefined) return false
  // These disks are small. While a member is down, the logs can grow until the cluster rejects writes because of full disks.
  return !node.replica.status().areDisksFull
}

function isMajority(group: readonly SimNode[], as: SimNode): boolean {
  const { members } = must(as.replica?.raftStatus(), 'a healthy node is a member').membership
  const voters = members.filter(({ role }) => role === 'voter')
  const present = group.filter((node) => voters.some(({ id }) => id === node.memberId))
  return present.length === group.length && 2 * present.length > voters.length
}
