// Nodes with a cache in memory, for scenarios that choose their leader and their faults. They share a replicated state.
import type { Clock, Timer } from '../../../src/base/clock.ts'
import { InsiError } from '../../../src/base/errors.ts'
import { silentLog } from '../../../src/base/log.ts'
import { CacheGate } from '../../../src/cache/cache-gate.ts'
import { CacheMachine } from '../../../src/cache/cache-machine.ts'
import { ForwardedReads } from '../../../src/cache/forwarded-reads.ts'
import { StoredCacheReader } from '../../../src/cache/stored-cache-reader.ts'
import type { ServiceRequest, ServiceResponse } from '../../../src/peers/service-messages.ts'
import { PEER_MESSAGE_SIZE_BYTES_MAX } from '../../../src/base/peer-message-size.ts'
import { Waits } from '../../../src/peers/waits.ts'
import { encodePeerMessage } from '../../../src/replication/transport/peer-codec.ts'
import { CacheGroup } from '../../../src/cache/cache-group.ts'
import type { SavedCache } from '../../../src/cache/replication/whole-copy.ts'
import type { PeerChannel, Replicator } from '../../../src/peers/replicator.ts'
import { COMMAND_VERSION, encodeCommand } from '../../../src/state/commands/command-codec.ts'
import type { Change } from '../../../src/state/changes.ts'
import type { Command, CommandResult } from '../../../src/state/commands/commands.ts'
import { SharedTenants } from '../../../src/cache/cache-state.ts'
import { StateMachine } from '../../../src/state/state-machine.ts'
import { UseOrder } from '../../../src/cache/use-order.ts'
import { ReplaceableMemoryStore } from '../../../src/storage/memory-store.ts'
import { ledBy } from '../../support/nodes/leadership.ts'
import { REPLICA_DEFAULTS } from '../../support/nodes/replica-defaults.ts'
import { SeededRandom } from '../../support/seeded-random.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

type Responder = (request: ServiceRequest, address: string) => unknown

interface Process {
  readonly forwarded: ForwardedReads
  readonly gate: CacheGate
  readonly group: CacheGroup
  readonly machine: CacheMachine
  readonly responders: Map<string, Responder>
  readonly stores: ReplaceableMemoryStore
  readonly waits: Waits
}

/** How long things take. */
const MESSAGE_MS = 3
const COMMIT_MS = 9
const RESULT_MS = 19
const FILE_CHUNK_MS = 299
const RUN_MS_MAX = 900_000

function gateOf(values: StateMachine) {
  const storedCache = new StoredCacheReader(() => values.loaded)
  return { gate: new CacheGate(values.reader, storedCache), storedCache }
}

export class CacheNode {
  readonly address: string
  term = 0
  /** Changes with everything that this node learns about its leader. */
  epoch = 0
  leadsSinceMs: number | null = null
  leader: CacheNode | null = null
  startCount = 0
  /** It handles no messages and timers until then. */
  pausedUntilMs = 0
  /** The newest commands that it supports. */
  commandVersion = COMMAND_VERSION
  process: Process | null = null
  readonly leaving: { state: 'stays' | 'waits' | 'released' } = { state: 'stays' }
  /** What it stored when it was stopped in an orderly way. */
  saved: Buffer[] = []

  constructor(address: string) {
    this.address = address
  }
}

export class CacheWorld {
  readonly clock = new VirtualClock()
  readonly nodes = ['a', 'b', 'c'].map((name) => new CacheNode(name))
  readonly #random = new SeededRandom(1)
  /** Pairs of addresses that cannot reach each other. */
  readonly #cut = new Set<string>()
  readonly values = StateMachine.open(new ReplaceableMemoryStore())
  /** For the cache of nodes that start from now on. */
  sizeBytesMax = Number.POSITIVE_INFINITY
  allowsHandovers = true
  /** How much longer a message takes. */
  delayOf: (to: CacheNode, request: ServiceRequest) => number = () => 0
  /** How much longer a command takes that changes the replicated state. */
  logDelayMs = 0
  /** After this time, the outcome of such a command is unknown. */
  logTimeoutMs: number | null = null
  /** Says why the replicated state rejects a command, for example because the disks are full. */
  refuse: (data: Uint8Array, machine: StateMachine) => CommandResult | undefined = () => undefined
  /** Called with what watchers on a node hear. */
  onHeard: (node: CacheNode, change: Change) => void = () => {}
  /** Called while a node waits for a read barrier. */
  onBarrier: (node: CacheNode) => void = () => {}
  #applying: Promise<unknown> = Promise.resolve()
  /** The latest time that a leader had when it changed the replicated state. */
  #loggedMs = 0

  areConnected(one: CacheNode, other: CacheNode): boolean {
    return one === other || !this.#cut.has([one.address, other.address].toSorted().join())
  }

  cut(one: CacheNode, other: CacheNode): void {
    if (one !== other) this.#cut.add([one.address, other.address].toSorted().join())
  }

  heal(): void {
    this.#cut.clear()
  }

  /** The node that can add commands to the log, according to another one. */
  #leaderOf(node: CacheNode): CacheNode | null {
    const { leader, term } = node
    if (leader === null || leader.leadsSinceMs === null || leader.term !== term || !this.areConnected(node, leader))
      return null
    const voters = this.nodes.filter(
      (one) => one.process !== null && one.term === term && this.areConnected(one, leader),
    )
    return voters.length >= 2 ? leader : null
  }

  /** Applies a command to the replicated state, which all nodes share. */
  async #changeValues(node: CacheNode, data: Uint8Array, isWanted?: () => boolean): Promise<CommandResult> {
    await new Promise<void>((resolve) => this.clock.after(COMMIT_MS + this.logDelayMs, resolve))
    const apply = async (): Promise<CommandResult> => {
      const leader = this.#leaderOf(node)
      const isRefused = isWanted !== undefined && (leader !== node || !isWanted())
      if (leader === null || isRefused) throw new InsiError('NO_LEADER', 'not accepted')
      const machine = await this.values
      machine.stamp(data, this.clock.nowMs())
      this.#loggedMs = this.#clusterClockOf(leader).nowMs()
      return this.#refusalOf(data, machine, leader) ?? this.#apply(data)
    }
    const applied = this.#applying.then(apply)
    this.#applying = applied.catch(() => {})
    const result = await applied
    await new Promise<void>((resolve) => this.clock.after(RESULT_MS, resolve))
    return result
  }

  #refusalOf(data: Uint8Array, machine: StateMachine, leader: CacheNode): CommandResult | undefined {
    // All nodes share the state machine, but each has its own gate.
    machine.gate = leader.process?.gate ?? gateOf(machine).gate
    return machine.refuse(data) ?? this.refuse(data, machine)
  }

  async #apply(data: Uint8Array): Promise<CommandResult> {
    const machine = await this.values
    const entry = { index: machine.appliedIndex + 1, term: 1, kind: 'command', data: Buffer.from(data) } as const
    const [result] = await machine.apply([entry])
    return result as CommandResult
  }

  /** Changes the replicated state, as an earlier release does. */
  changeState(command: Command): Promise<CommandResult> {
    return this.#apply(encodeCommand(command))
  }

  /** Adds a command to the log, as a node does that does not know the cache in memory. */
  async proposeToLog(node: CacheNode, command: Command): Promise<CommandResult> {
    for (;;) {
      const result = await this.#changeValues(node, encodeCommand(command)).catch(() => null)
      if (result !== null) return result
    }
  }

  /** Runs a command wherever it belongs. */
  async submit(node: CacheNode, command: Command): Promise<CommandResult> {
    for (;;) {
      const result = (await this.propose(node, command)) ?? (await this.#changeValues(node, encodeCommand(command)))
      if (result.ok || result.code !== 'EXPIRED_DATA_LEFT') return result
    }
  }

  /** Whether the node would answer a read from its own copy right now. */
  isLocal({ process }: CacheNode, key: string): boolean {
    return process?.group.isCurrent(0, [Buffer.from(key)]) === true
  }

  /** What a reader of the cache sees. */
  async read(node: CacheNode, key: string): Promise<string | undefined> {
    const group = node.process?.group
    const isInMemory = this.isLocal(node, key) || (await group?.readBarrier())
    const reader = isInMemory === true ? group?.reader : (await this.values).reader
    return reader?.get('cache', 0, Buffer.from(key), this.clock.nowMs())?.value.toString()
  }

  async valueOf(key: string): Promise<string | undefined> {
    return (await this.values).reader.get('value', 0, Buffer.from(key), 0)?.value.toString()
  }

  async start(node: CacheNode): Promise<void> {
    node.startCount += 1
    const stores = new ReplaceableMemoryStore()
    const { reader } = await this.values
    const { gate, storedCache } = gateOf(await this.values)
    const useOrder = new UseOrder()
    const memory = { tenants: new SharedTenants(reader), useOrder }
    const machine = await CacheMachine.openEmpty(stores, memory)
    const responders = new Map<string, Responder>()
    const replicator = this.#replicatorOf(node, responders)
    const group = new CacheGroup({
      clock: this.#clusterClockOf(node),
      localClock: this.#clockOf(node),
      log: silentLog,
      machine,
      random: this.#random,
      evicts: true,
      leaving: node.leaving,
      proposalTimeoutMs: REPLICA_DEFAULTS.proposalTimeoutMs,
      gate,
      storedCache,
      residence: { isInMemory: false },
      sizeBytesMax: this.sizeBytesMax,
      reader,
      replicator,
      stores,
      useOrder,
    })
    const onApplied = (changes: readonly Change[]): void => changes.forEach((change) => this.onHeard(node, change))
    group.setListener({ onApplied, onMoved: () => {} })
    const forwarded = new ForwardedReads({ cacheGroup: group, clock: this.#clockOf(node), reader, replicator })
    node.process = { forwarded, gate, group, machine, responders, stores, waits: replicator.channel.waits }
    await group.load(this.#fileOf(node))
    if (node.process?.group === group) group.start()
  }

  /** Stops a node in an orderly way. */
  async end(node: CacheNode): Promise<void> {
    const { process } = node
    if (process === null) return
    await process.group.stop()
    const { saved } = node
    this.kill(node)
    node.saved = saved
    await process.group.save(this.#fileOf(node))
  }

  #isRunning(node: CacheNode): boolean {
    return node.process !== null && node.pausedUntilMs <= this.clock.monotonicMs()
  }

  /** Stops the process of a node for some time, as the garbage collector or a busy machine does. */
  pause(node: CacheNode, durationMs: number): void {
    node.pausedUntilMs = this.clock.monotonicMs() + durationMs
  }

  /** Calls `callback` as soon as the node is not paused. */
  #when(node: CacheNode | undefined, callback: () => void): void {
    const leftMs = (node?.pausedUntilMs ?? 0) - this.clock.monotonicMs()
    if (leftMs > 0) this.clock.after(leftMs, () => this.#when(node, callback))
    else callback()
  }

  /** Like StateClock, it is never behind the log. */
  #clusterClockOf(node: CacheNode): Clock {
    const own = this.#clockOf(node)
    return { ...own, nowMs: () => Math.max(own.nowMs(), this.#loggedMs) }
  }

  #clockOf(node: CacheNode): Clock {
    const { clock } = this
    const timer = (start: 'after' | 'every', delayMs: number, callback: () => void): Timer => {
      let isCanceled = false
      const own = clock[start](Math.ceil(delayMs), () => this.#when(node, () => isCanceled || callback()))
      return { cancel: () => ((isCanceled = true), own.cancel()) }
    }
    return {
      nowMs: () => clock.nowMs(),
      monotonicMs: () => clock.monotonicMs(),
      after: (delayMs, callback) => timer('after', delayMs, callback),
      every: (intervalMs, callback) => timer('every', intervalMs, callback),
    }
  }

  #fileOf(node: CacheNode): SavedCache {
    const pause = (): Promise<void> => new Promise((resolve) => this.clock.after(FILE_CHUNK_MS, resolve))
    return {
      path: '/data/cache',
      overwriteStart: async (head) => node.saved[0]?.set(head),
      async *read() {
        for (const chunk of node.saved) {
          await pause()
          yield chunk
        }
      },
      remove: async () => {
        node.saved = []
      },
      write: async (chunks) => {
        const saved: Buffer[] = []
        for await (const chunk of chunks) saved.push(Buffer.from(chunk))
        node.saved = saved
      },
    }
  }

  kill(node: CacheNode): void {
    void node.process?.group.stop()
    node.process = null
    node.saved = []
    node.leadsSinceMs = null
    node.epoch += 1
  }

  /** Elects a node that can reach a majority. As in Raft, all members of the majority learn the new term. */
  elect(candidate: CacheNode): void {
    const supporters = this.nodes.filter((one) => this.#isRunning(one) && this.areConnected(one, candidate))
    if (!this.#isRunning(candidate) || supporters.length < 2) return
    const term = Math.max(...supporters.map((one) => one.term)) + 1
    for (const node of supporters) {
      node.term = term
      node.leader = candidate
      node.leadsSinceMs = node === candidate ? this.#clockOf(node).monotonicMs() : null
      node.epoch += 1
      this.#clockOf(node).after(0, () => node.process?.waits.announce())
    }
  }

  /** Advances the time until `work` is done. */
  async run<Result>(work: Promise<Result>): Promise<Result> {
    const progress = { isDone: false }
    const end = (): void => void (progress.isDone = true)
    work.then(end, end)
    const endMs = this.clock.monotonicMs() + RUN_MS_MAX
    while (!progress.isDone) {
      if (this.clock.monotonicMs() > endMs) throw new Error('a request is never answered')
      await this.step()
    }
    return work
  }

  async step(): Promise<void> {
    this.clock.step()
    await new Promise((resolve) => setImmediate(resolve))
  }

  async propose(node: CacheNode, command: Command): Promise<CommandResult | null> {
    if (node.process === null) throw new Error('the node is down')
    return node.process.group.propose(encodeCommand(command))
  }

  #replicatorOf(node: CacheNode, responders: Map<string, Responder>): Replicator {
    const { nodes } = this
    const otherAddresses = (): string[] => this.nodes.filter((one) => one !== node).map(({ address }) => address)
    const schedule = (callback: () => void): void => void this.#clockOf(node).after(0, callback)
    const channel: Partial<PeerChannel> = {
      waits: new Waits(this.#clockOf(node), schedule),
      get leadership() {
        const { epoch, leader, leadsSinceMs } = node
        if (leadsSinceMs !== null) return ledBy('self', epoch, leadsSinceMs)
        return ledBy(leader === null || leader === node ? 'none' : leader.address, epoch)
      },
      get startNumber() {
        return node.startCount
      },
      get commandVersion() {
        return Math.min(...nodes.map(({ commandVersion }) => commandVersion))
      },
      get voters() {
        return { count: 3, isSelfVoter: true, addresses: otherAddresses() }
      },
      memberCount: nodes.length,
      otherAddresses,
      respond: (type, responder) => void responders.set(type, responder as unknown as Responder),
      // The scenarios choose their leaders.
      passLeadershipTo: async (addresses, isTooSmall) => {
        const target = this.nodes.find(({ address }) => addresses.includes(address))
        if (target !== undefined && isTooSmall && this.allowsHandovers) this.elect(target)
        return node.leadsSinceMs === null
      },
      schedule,
      ask: (address, request, timeoutMs) => this.#ask(node, address, request, timeoutMs) as never,
    }
    return {
      channel: channel as PeerChannel,
      get term() {
        return node.term
      },
      readBarrier: async () => {
        this.onBarrier(node)
        const followers = this.nodes.filter(
          (one) => one.process !== null && one.term === node.term && this.areConnected(one, node),
        )
        if (followers.length < 2) throw new Error('no majority')
        await this.#applying
      },
      propose: (command, isWanted) =>
        new Promise((resolve, reject) => {
          this.#changeValues(node, command, isWanted).then(resolve, reject)
          if (this.logTimeoutMs !== null)
            this.clock.after(this.logTimeoutMs, () => reject(new InsiError('OUTCOME_UNKNOWN', 'too slow')))
        }),
    } as Partial<Replicator> as Replicator
  }

  #ask(from: CacheNode, address: string, request: ServiceRequest, timeoutMs: number): Promise<ServiceResponse | null> {
    const to = this.nodes.find((one) => one.address === address)
    const sender = from.process
    return new Promise((resolve) => {
      const timer = this.#clockOf(from).after(timeoutMs, () => resolve(null))
      const settle = (response: ServiceResponse | null): void => {
        timer.cancel()
        this.#when(from, () => resolve(response))
      }
      const extraMs = to === undefined ? 0 : this.delayOf(to, request)
      const deliver = (): void => {
        if (to === undefined || to.process === null || !this.areConnected(from, to)) return
        if (!fits({ type: 'Request', requestId: 1, request })) return
        const responder = to.process.responders.get(request.type)
        const { process } = to
        void Promise.resolve(responder?.(request, from.address)).then((response) => {
          this.clock.after(MESSAGE_MS, () => {
            const isLost = to.process !== process || from.process !== sender || !this.areConnected(from, to)
            const answer = response as ServiceResponse | null | undefined
            if (isLost || answer === null || answer === undefined) return
            if (fits({ type: 'Response', requestId: 1, response: answer })) settle(answer)
          })
        })
      }
      this.clock.after(MESSAGE_MS + extraMs, () => this.#when(to, deliver))
    })
  }
}

/** As in production, messages that are too large are dropped. */
function fits(message: Parameters<typeof encodePeerMessage>[0]): boolean {
  try {
    return encodePeerMessage(message).length <= PEER_MESSAGE_SIZE_BYTES_MAX
  } catch {
    return false
  }
}
