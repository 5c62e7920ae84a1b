// Injects random faults into a simulated cluster, and repairs everything at the end.
import { SLOW_CAUSES } from '../../src/contract/cluster-view.ts'
import type { SimClock } from './world/sim-clock.ts'
import type { SimNetwork } from './world/sim-network.ts'
import type { SimNode } from './world/sim-node.ts'
import { hasMetRun, replaceData } from './world/sim-repair.ts'
import type { SimRandom } from './world/sim-random.ts'
import { slowDown } from './world/sim-slowness.ts'
import type { SimTrace } from './world/sim-trace.ts'

const PAUSE_BETWEEN_MS_MAX = 1_400
const FAULT_MS_MIN = 50
const FAULT_MS_MAX = 1_500
const LEFT_BEHIND_MS_MIN = 1_500
const LEFT_BEHIND_MS_MAX = 3_500
/** Free space on full disks of 256 KiB: none, too little for a compaction, and less than a node needs to accept new data. */
const FREE_BYTES_LEFT = [0, 30_000, 70_000]
const FULL_MS_MIN = 500
const FULL_MS_MAX = 4_000
/** Long enough for progress-check.ts to check that the other nodes make progress. */
const HANG_MS_MIN = 6_500
const HANG_MS_MAX = 8_500
const STUMBLES_MAX = 3
const STUMBLE_MS_MAX = 800
const CHASE_INTERVAL_MS = 5
const PROMOTE_INTERVAL_MS = 300
const QUICK_RESTART_MS_MAX = 60
const CHURN_STEP_MS_MAX = 400
const CHURN_LATENCIES_MS = [5, 5, 20, 400, 900]
const STALL_LATENCIES_MS = [5, 20, 900, 3_000, 8_000]
const STALL_MS_MAX = 15_000
const SLOWNESS_MS = 200
/** Other faults start late, so that they often meet a node that has been found slow. */
const JUDGED_MS_MAX = 4_000

export class FaultSchedule {
  readonly #clock: SimClock
  readonly #network: SimNetwork
  readonly #trace: SimTrace
  readonly #nodes: readonly SimNode[]
  readonly #random: SimRandom
  #isActive = true
  #hasWiped = false
  #hasLostState = false
  #hasDemoted = false
  #hasHung = false
  /** No other fault may start for this long. */
  #quietMs = 0
  /** Increases with each partition, so that the timer that ends a partition does not end a newer one. */
  #partitionCount = 0
  faultCount = 0
  /** Whether half of the faults aim at the leases and the succession of the cache. */
  hasCacheFaults = false
  /** Whether some pauses and messages take longer than any lease or timeout. */
  hasLongStalls = false
  /** Whether one node is slow for as long as there are faults. */
  hasSlowNode = false
  #endSlowness = (): void => {}

  constructor(
    world: { clock: SimClock; network: SimNetwork; trace: SimTrace },
    nodes: readonly SimNode[],
    random: SimRandom,
  ) {
    this.#clock = world.clock
    this.#network = world.network
    this.#trace = world.trace
    this.#nodes = nodes
    this.#random = random
  }

  start(): void {
    for (const node of this.#nodes) node.crashesInRareSituations = true
    if (this.hasSlowNode) {
      const node = this.#random.pick([...this.#nodes, this.#leader ?? [], this.#leader ?? []].flat())
      const world = { clock: this.#clock, network: this.#network, trace: this.#trace }
      this.#endSlowness = slowDown(world, node, this.#random.pick(SLOW_CAUSES), SLOWNESS_MS)
    }
    const pauseMsMax = this.hasSlowNode ? JUDGED_MS_MAX : PAUSE_BETWEEN_MS_MAX
    this.#clock.after(this.#random.int(pauseMsMax), () => this.#next())
  }

  /** Crashes nodes while the cluster forms, between the steps of bootstrapping and joining. */
  stumble(): void {
    for (const node of this.#nodes) {
      for (let count = this.#random.int(STUMBLES_MAX + 1); count > 0; count--) {
        this.#clock.after(this.#random.int(STUMBLE_MS_MAX), () => this.#crash(node, true))
      }
    }
  }

  /** Ends all faults and starts every node. */
  heal(): void {
    this.#isActive = false
    this.#trace.line('all faults end')
    this.#endSlowness()
    this.#network.heal()
    this.#network.setFaults({ dropRate: 0, duplicateRate: 0, reorderRate: 0, disconnectRate: 0, latencyMsMax: 5 })
    for (const node of this.#nodes) {
      node.crashesInRareSituations = false
      node.diskDelayMs = 0
      node.disk.clear()
      // The node's own data may have grown so much that its disk still counts as short of space.
      node.disk.enlarge()
      node.hang.end()
      node.resume()
      node.start()
    }
    this.#promoteDemoted()
  }

  /** While a disk hangs, the simulation must continue injecting faults. */
  get isDiskHanging(): boolean {
    return this.#nodes.some(({ hang }) => hang.isHanging)
  }

  get #leader(): SimNode | undefined {
    return this.#nodes.find((node) => node.role === 'leader')
  }

  #next(): void {
    if (!this.#isActive) return
    this.faultCount++
    this.#quietMs = 0
    const draw = this.hasCacheFaults ? this.#random.int(100) : 100
    if (draw < 30) this.#cutFromLeader()
    else if (draw < 50) this.#churn()
    else this.#breakSomething()
    this.#clock.after(1 + this.#quietMs + this.#random.int(PAUSE_BETWEEN_MS_MAX), () => this.#next())
  }

  #breakSomething(): void {
    const draw = this.#random.int(100)
    const node = this.#random.pick(this.#nodes)
    if (draw < 8) this.#leaveBehind(node)
    else if (draw < 16) this.#partition()
    else if (draw < 20) this.#blockOneWay()
    else if (draw < 38) this.#chaseLeaders()
    else if (draw < 45) this.#makeNoise()
    else if (draw < 57) this.#crash(node)
    else if (draw < 62) this.#crashAll()
    else if (draw < 67) this.#pause(node)
    else if (draw < 71) this.#hang(this.#random.chance(0.5) ? (this.#leader ?? node) : node)
    else if (draw < 75) this.#slowDisks()
    else if (draw < 79) this.#fillDisks()
    else if (draw < 82) node.failDisk()
    else if (draw < 89) this.#restart(node)
    else if (draw < 91) this.#demote(node)
    else if (draw < 93) this.#moveLeadership(node)
    else if (draw < 95) void this.#loseState(node)
    else if (draw < 98) void this.#goBack(node)
    else this.#wipe(node)
  }

  #duration(): number {
    return this.#random.between(FAULT_MS_MIN, FAULT_MS_MAX)
  }

  /** Runs `undo` after a random time, unless heal() has repaired everything by then. */
  #later(undo: () => void): void {
    this.#clock.after(this.#duration(), () => {
      if (this.#isActive) undo()
    })
  }

  #partition(): void {
    const sides: [string[], string[]] = [[], []]
    for (const node of this.#nodes) sides[this.#random.int(2) as 0 | 1].push(node.options.raftAddress)
    this.#trace.line(`partition ${sides.map((side) => side.join(' ')).join(' | ')}`)
    this.#network.partition(sides)
    this.#healLater()
  }

  /** Isolates a node for so long that the others truncate the entries that it is missing. */
  #leaveBehind(node: SimNode): void {
    const others = this.#nodes.filter((other) => other !== node)
    this.#trace.line(`${node.nodeId} is isolated for a long time`)
    this.#network.heal()
    this.#network.partition([[node.options.raftAddress], others.map((other) => other.options.raftAddress)])
    this.#quietMs = this.#random.between(LEFT_BEHIND_MS_MIN, LEFT_BEHIND_MS_MAX)
    const count = ++this.#partitionCount
    this.#clock.after(this.#quietMs, () => {
      if (this.#isActive && count === this.#partitionCount) this.#endPartition()
    })
  }

  #blockOneWay(): void {
    const [from, to] = [this.#random.pick(this.#nodes), this.#random.pick(this.#nodes)].map(
      (node) => node.options.raftAddress,
    )
    if (from === undefined || to === undefined || from === to) return
    this.#trace.line(`messages from ${from} to ${to} are blocked`)
    this.#network.block(from, to)
    this.#healLater()
  }

  /** Isolates every new leader immediately and often crashes another node, so that there are many elections with few voters. */
  #chaseLeaders(): void {
    const untilMs = this.#clock.monotonicMs() + this.#duration()
    const count = ++this.#partitionCount
    let chased: SimNode | undefined
    const chase = (): void => {
      if (!this.#isActive || count !== this.#partitionCount) return
      if (this.#clock.monotonicMs() >= untilMs) {
        this.#endPartition()
        return
      }
      const leader = this.#nodes.find((node) => node.role === 'leader' && node !== chased)
      if (leader !== undefined) {
        chased = leader
        this.#isolate(leader)
      }
      this.#clock.after(CHASE_INTERVAL_MS, chase)
    }
    chase()
  }

  /** As on a badly overloaded machine: the leader changes all the time, connections break, and messages and processes are late. */
  #churn(): void {
    this.#quietMs = this.#random.between(LEFT_BEHIND_MS_MIN, LEFT_BEHIND_MS_MAX)
    const untilMs = this.#clock.monotonicMs() + this.#quietMs
    const step = (): void => {
      if (!this.#isActive) return
      if (this.#clock.monotonicMs() >= untilMs) return this.#network.setFaults({ latencyMsMax: 5 })
      const [draw, node] = [this.#random.int(10), this.#random.pick(this.#nodes)]
      if (draw < 5) this.#moveLeadership(node)
      else if (draw < 7) this.#pause(node)
      else if (draw < 9) this.#cutFromLeader()
      else
        this.#network.setFaults({
          latencyMsMax: this.#random.pick(this.hasLongStalls ? STALL_LATENCIES_MS : CHURN_LATENCIES_MS),
        })
      this.#clock.after(this.#random.int(CHURN_STEP_MS_MAX), step)
    }
    step()
  }

  /** The leader notices first, so the follower still uses its lease when the leader wants to go on without it. */
  #cutFromLeader(): void {
    const leader = this.#leader
    if (leader === undefined) return
    const { nodeId, options } = this.#random.pick(this.#nodes.filter((node) => node !== leader))
    this.#trace.line(`${nodeId} is cut off from ${leader.nodeId}`)
    this.#network.cut(leader.options.raftAddress, options.raftAddress)
    this.#healLater()
  }

  #isolate(node: SimNode): void {
    const others = this.#nodes.filter((other) => other !== node)
    this.#trace.line(`${node.nodeId} is isolated`)
    this.#network.heal()
    this.#network.partition([[node.options.raftAddress], others.map((other) => other.options.raftAddress)])
    if (this.#random.chance(0.7)) this.#crash(this.#random.pick(others), true)
  }

  #healLater(): void {
    const count = ++this.#partitionCount
    this.#later(() => {
      if (count === this.#partitionCount) this.#endPartition()
    })
  }

  #endPartition(): void {
    this.#trace.line('the partition ends')
    this.#network.heal()
  }

  #makeNoise(): void {
    const rate = (): number => this.#random.int(20) / 100
    const faults = { dropRate: rate(), duplicateRate: rate(), reorderRate: rate(), disconnectRate: rate() / 20 }
    this.#network.setFaults({ ...faults, latencyMsMax: this.#random.pick([5, 20, 100]) })
    this.#trace.line(`noise ${JSON.stringify(faults)}`)
    this.#later(() => this.#network.setFaults({ dropRate: 0, duplicateRate: 0, reorderRate: 0, disconnectRate: 0 }))
  }

  #crash(node: SimNode, isQuick = this.#random.chance(0.5)): void {
    if (this.#random.chance(0.2)) node.kill()
    else node.crash()
    if (isQuick) this.#clock.after(this.#random.int(QUICK_RESTART_MS_MAX), () => node.start())
    else this.#later(() => node.start())
  }

  #crashAll(): void {
    for (const node of this.#nodes) this.#crash(node)
  }

  #pause(node: SimNode): void {
    node.pause()
    if (this.hasLongStalls) this.#clock.after(this.#random.int(STALL_MS_MAX), () => node.resume())
    else this.#later(() => node.resume())
  }

  #slowDisks(): void {
    const delayMs = this.#random.between(5, 200)
    const slow = this.#nodes.filter(() => this.#random.chance(0.5))
    this.#trace.line(`the disks of ${slow.map((node) => node.nodeId).join(' ')} are slow: ${delayMs} ms`)
    for (const node of slow) node.diskDelayMs = delayMs
    this.#later(() => {
      for (const node of slow) node.diskDelayMs = 0
    })
  }

  /** Fills some or all disks, completely or almost, and frees the space again later. */
  #fillDisks(): void {
    const isAll = this.#random.chance(0.4)
    const full = this.#nodes.filter(() => isAll || this.#random.chance(0.4))
    const freeBytes = this.#random.pick(FREE_BYTES_LEFT)
    this.#trace.line(`the disks of ${full.map((node) => node.nodeId).join(' ')} have ${freeBytes} bytes left`)
    for (const { disk } of full) disk.fill(freeBytes)
    this.#clock.after(this.#random.between(FULL_MS_MIN, FULL_MS_MAX), () => {
      for (const { disk } of full) disk.clear()
    })
  }

  /** Makes a disk hang, at most once per run. No other fault starts in the meantime. */
  #hang(node: SimNode): void {
    if (this.#hasHung) return
    this.#hasHung = true
    node.hang.begin(this.#random.pick([['log', 'state'], ['log'], ['state']]))
    this.#quietMs = this.#random.between(HANG_MS_MIN, HANG_MS_MAX)
    this.#clock.after(this.#quietMs, () => node.hang.end())
  }

  #restart(node: SimNode): void {
    if (node.isPaused) return
    node.stop(() => {
      if (this.#isActive) this.#later(() => node.start())
      else node.start()
    })
  }

  /** Demotes a voter for a while. Never in the same run as a lost disk, because the cluster would then be missing two voters. */
  #demote(node: SimNode): void {
    if (this.#hasWiped) return
    this.#hasDemoted = true
    const memberId = node.memberId
    if (memberId === null) return
    const result = this.#leader?.replica?.tell((raft) => raft.proposeMembership({ type: 'demote', id: memberId }))
    if (result?.ok !== true) return
    this.#trace.line(`${node.nodeId} is demoted`)
    this.#later(() => this.#promoteDemoted())
  }

  /** Promotes all demoted learners. Repeats this, because a change can be rejected or lost. */
  #promoteDemoted(): void {
    const members = this.#leader?.replica?.raftStatus()?.membership.members ?? []
    for (const { demoted, id } of members) {
      if (demoted === true) this.#leader?.replica?.tell((raft) => raft.proposeMembership({ type: 'promote', id }))
    }
    this.#clock.after(PROMOTE_INTERVAL_MS, () => this.#promoteDemoted())
  }

  #moveLeadership(node: SimNode): void {
    const memberId = node.memberId
    if (memberId === null || this.#leader?.replica?.tell((raft) => raft.transferLeadership(memberId)) !== true) return
    this.#trace.line(`leadership moves to ${node.nodeId}`)
  }

  /** Replaces a disk with an empty one. See #mayLose(). */
  #wipe(node: SimNode): void {
    if (!this.#mayLose(node)) return
    this.#hasWiped = true
    node.wipe()
    this.#later(() => node.start())
  }

  /** Only one disk per run may be lost, and only while all other nodes are up. A cluster does not have to survive more than that. */
  #mayLose(node: SimNode): boolean {
    const others = this.#nodes.filter((other) => other !== node)
    const areOthersUp = others.every(({ role }) => role === 'leader' || role === 'follower')
    return this.#isActive && !this.#hasWiped && !this.#hasDemoted && areOthersUp
  }

  /** Replaces a disk with an older copy, as when a volume snapshot is restored. Only the other nodes can notice. Counts as a lost disk. */
  async #goBack(node: SimNode): Promise<void> {
    if (!this.#mayLose(node) || (node.identity?.clusterId ?? null) === null) return
    node.crash()
    const copy = await node.copyDisk()
    node.start()
    this.#clock.after(this.#random.between(LEFT_BEHIND_MS_MIN, LEFT_BEHIND_MS_MAX), () => {
      const isKnown = this.#nodes.every((other) => other === node || hasMetRun(other, node))
      if (!isKnown || !this.#mayLose(node)) return
      this.#hasWiped = true
      node.crash()
      this.#trace.line(`the disk of ${node.nodeId} goes back in time`)
      this.#trace.reach('disk went back in time')
      node.putDisk(copy)
      node.onQuarantined = () => {
        node.onQuarantined = null
        this.#trace.reach('outdated disk noticed')
        void replaceData(node, 'member').then(() => node.start())
      }
      this.#later(() => node.start())
    })
  }

  /** Replaces a damaged database. At most once per run, because some node must keep the data that was truncated from the logs. */
  async #loseState(node: SimNode): Promise<void> {
    if (this.#hasLostState || (node.identity?.clusterId ?? null) === null) return
    this.#hasLostState = true
    this.#trace.line(`the state of ${node.nodeId} rots`)
    this.#trace.reach('state rotted')
    await replaceData(node, 'state')
    this.#later(() => node.start())
  }
}
