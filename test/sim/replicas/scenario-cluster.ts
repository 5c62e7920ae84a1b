// A simulated cluster with a reliable network, for scenarios that stop, wipe and upgrade nodes one step after the other.
import { must } from '../../../src/base/assert.ts'
import type { ReplicaStatus } from '../../../src/contract/replica-status.ts'
import type { ReplicaOptions } from '../../../src/replication/replica-options.ts'
import type { Replica } from '../../../src/replication/replica/replica.ts'
import { COMMAND_VERSION, encodeCommand } from '../../../src/state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../../../src/state/commands/commands.ts'
import type { Command } from '../../../src/state/commands/commands.ts'
import { PlainCluster } from '../plain-cluster.ts'
import type { SimNode } from '../world/sim-node.ts'

/** The version of the commands that the next release will add. */
export const NEXT_COMMAND_VERSION = COMMAND_VERSION + 1

const RELIABLE = { dropRate: 0, disconnectRate: 0, latencyMsMax: 5 }

export const replicaOf = (node: SimNode): Replica => must(node.replica, `${node.nodeId} runs`)
export const statusOf = (node: SimNode): ReplicaStatus => replicaOf(node).status()
export const membersAt = (node: SimNode) => replicaOf(node).raftStatus()?.membership.members ?? []

/** Changes the options of the node's next process. */
export const configure = (node: SimNode, options: Partial<ReplicaOptions>): void =>
  void Object.assign(node.options, options)

export class ScenarioCluster extends PlainCluster {
  #timeMs = 1

  constructor(nodeCount: number, replica: Partial<ReplicaOptions> = {}, seed = 1) {
    super(seed, nodeCount, { faults: RELIABLE, hasSkew: false, replica })
  }

  node(at: number): SimNode {
    return must(this.nodes[at], 'there is such a node')
  }

  /** Waits until all running nodes vote and know the leader, and until that has been committed. Returns the leader first. */
  async settled(): Promise<[SimNode, SimNode, SimNode]> {
    const running = this.nodes.filter(({ isRunning }) => isRunning)
    await this.formed(running)
    await this.until('all nodes know the leader', () => running.every((node) => statusOf(node).leader !== null))
    const leader = this.pick('leader')
    const { lastIndex } = statusOf(leader)
    await this.until('all have its log', () => running.every((node) => statusOf(node).appliedIndex >= lastIndex))
    return [leader, ...running.filter((node) => node !== leader)] as [SimNode, SimNode, SimNode]
  }

  /** Lets time pass until `work` has ended. */
  async finish<T>(work: Promise<T>): Promise<T> {
    let hasEnded = false
    const end = (): void => void (hasEnded = true)
    void work.then(end, end)
    await this.until('the request has ended', () => hasEnded)
    return work
  }

  async start(...nodes: readonly SimNode[]): Promise<void> {
    for (const node of nodes) node.start()
    await this.until('they have started', () => nodes.every(({ replica }) => replica !== null))
  }

  /** Call this first for nodes that are not there from the beginning. */
  async without(...nodes: readonly SimNode[]): Promise<void> {
    await this.start(...this.nodes)
    for (const node of nodes) node.wipe()
  }

  /** Shuts the nodes down cleanly, one after the other. */
  async stop(...nodes: readonly SimNode[]): Promise<void> {
    for (const node of nodes) await this.finish(new Promise<void>((resolve) => node.stop(resolve)))
  }

  async lead(node: SimNode): Promise<void> {
    const [leader] = await this.settled()
    const { memberId } = statusOf(node)
    const asking = this.clock.every(100, () => replicaOf(leader).tell((raft) => raft.transferLeadership(memberId)))
    await this.until(`${node.nodeId} leads`, () => node.role === 'leader')
    asking.cancel()
    await this.settled()
  }

  target(key: string) {
    return { space: 'value', tenantId: ROOT_TENANT_ID, key: Buffer.from(key), timeMs: this.#timeMs++ } as const
  }

  setCommand(key: string, value: string): Command {
    return { type: 'kv.set', ...this.target(key), value: Buffer.from(value), ttlMs: 0 }
  }

  /** With `version`, the command claims to need that one. Lets no time pass. */
  propose(node: SimNode, command: Command, version?: number): Promise<unknown> {
    const bytes = encodeCommand(command)
    if (version !== undefined) bytes[0] = version
    return replicaOf(node).propose(bytes)
  }

  set(node: SimNode, key: string, value: string, version?: number): Promise<unknown> {
    return this.finish(this.propose(node, this.setCommand(key, value), version))
  }

  /** Reads a value (linearizable). */
  async get(node: SimNode, key: string): Promise<string | undefined> {
    await this.finish(replicaOf(node).readBarrier())
    return node.state?.inner.reader.get('value', ROOT_TENANT_ID, Buffer.from(key), 0)?.value.toString()
  }
}
