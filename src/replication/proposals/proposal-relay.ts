// Passes proposals to the leader, which is either the Raft core of this node or another node, and accepts proposals forwarded by other
// nodes.
import type { Raft } from '../../raft/raft.ts'
import type { Entry } from '../../raft/types.ts'
import type { AddressBook } from '../identity/address-book.ts'
import { PEER_COMMAND_VERSION_MIN, upgradePending, versionOfCommand } from '../membership/command-versions.ts'
import type { CommandVersions } from '../membership/command-versions.ts'
import type { ProposeRequest, ProposeResponse } from '../peer-messages.ts'
import type { PeerIdentity } from '../ports.ts'
import { ForwardedBatch, Forwarder, refusal, ResponseQueue } from './forwarding.ts'
import type { ReplicaDeps } from '../replica-options.ts'
import type { ClusterTime } from '../reports/cluster-time.ts'
import type { DiskRooms } from '../reports/disk-rooms.ts'
import { encodeOrigins } from './origins.ts'
import type { Origin } from './origins.ts'
import { noLeader, overloaded } from './pending-proposals.ts'
import type { PendingProposals, Proposal } from './pending-proposals.ts'
import type { WritePhases } from './write-phases.ts'

/** The result until a new leader knows the clocks of the other members. When a cluster starts, this takes a few milliseconds. */
const NOT_YET = { ok: false, reason: 'overloaded' } as const
/** Maximum number of proposals passed to the core at a time. */
const BATCH_ENTRIES_MAX = 1_024

export interface ProposalRelayDeps extends Omit<ReplicaDeps, 'log'> {
  readonly addresses: AddressBook
  readonly phases: WritePhases
  readonly proposals: PendingProposals
  readonly raft: Raft
  readonly requestTurn: () => void
  readonly rooms: DiskRooms
  readonly time: ClusterTime
  readonly versions: CommandVersions
}

export class ProposalRelay {
  readonly #deps: ProposalRelayDeps
  readonly #forwarder: Forwarder
  readonly #responses: ResponseQueue
  /** While this node leads: the newest request of each sender, and those that ask for a note. */
  #tracked = { term: 0, newestIds: new Map<number, number>(), notes: new Map<number, Origin>() }

  constructor(deps: ProposalRelayDeps) {
    this.#deps = deps
    this.#forwarder = new Forwarder(deps)
    const { options, transport } = deps
    this.#responses = new ResponseQueue(
      (raftAddress, response) => transport.send(raftAddress, response),
      options.proposalTimeoutMs,
    )
  }

  /** Submits queued proposals. Called once per turn. */
  submit(nowMs: number): void {
    const { addresses, proposals, raft } = this.#deps
    if (raft.role === 'leader') {
      this.#proposeQueued(nowMs)
      this.#proposeNotes()
      return
    }
    if (!proposals.hasQueued) return
    const { leader } = raft
    const raftAddress = leader === null ? undefined : addresses.addressOf(leader)
    if (raftAddress !== undefined) this.#forwarder.forward(raftAddress, nowMs, raft.term)
  }

  /** Call this before PendingProposals.onApplied(). */
  onApplied(entries: readonly Entry[]): void {
    this.#forwarder.onApplied(entries)
  }

  onInstalled(): void {
    this.#forwarder.onInstalled()
  }

  /**
   * Handles commands forwarded by a follower. Rejects them immediately if this node is not the leader, because the follower will soon find
   * the new one.
   */
  onRequest(from: PeerIdentity, request: ProposeRequest): void {
    const { clock, proposals, raft, requestTurn } = this.#deps
    const { commands, requestId } = request
    const respond = (response: ProposeResponse): boolean =>
      this.#responses.send(from.raftAddress, response, clock.monotonicMs())
    const sizeBytes = commands.reduce((sum, command) => sum + command.length, 0)
    const isWanted = (): boolean => request.term === raft.term
    if (raft.role !== 'leader' || !isWanted() || !this.#isInOrder(request)) respond(refusal(requestId, noLeader()))
    else if (commands.length === 0) requestTurn()
    else if (!proposals.hasRoom(commands.length, sizeBytes)) respond(refusal(requestId, overloaded()))
    // All commands share one response. The follower then resubmits those that are supported.
    else if (commands.some((command) => !this.#isUnderstood(command))) respond(refusal(requestId, upgradePending()))
    else {
      const batch = new ForwardedBatch(request, respond)
      const nowMs = clock.monotonicMs()
      const trace = request.traced ? batch : null
      commands.forEach((command, slot) => proposals.submit(command, batch, slot, 'peer', nowMs, { isWanted, trace }))
      requestTurn()
    }
  }

  /** A request that a later one has overtaken must not be logged, because its sender may have concluded that it never will be. */
  #isInOrder(request: ProposeRequest): boolean {
    const { commands, requestId, senderId, term } = request
    if (this.#tracked.term !== term) this.#tracked = { term, newestIds: new Map(), notes: new Map() }
    const { newestIds, notes } = this.#tracked
    if (requestId <= (newestIds.get(senderId) ?? 0)) return false
    newestIds.set(senderId, requestId)
    if (commands.length === 0) notes.set(senderId, { senderId, requestId, slot: 0, offset: 0, count: 0 })
    return true
  }

  /** Only after all commands that have arrived before. If that is not possible, the senders ask again. */
  #proposeNotes(): void {
    const { proposals, raft } = this.#deps
    const { notes, term } = this.#tracked
    if (notes.size === 0) return
    if (term === raft.term && !proposals.hasQueued) raft.propose([], encodeOrigins([...notes.values()]))
    notes.clear()
  }

  onResponse(response: ProposeResponse): void {
    this.#forwarder.onResponse(response, this.#deps.clock.monotonicMs())
    this.#deps.requestTurn()
  }

  onDisconnect(raftAddress: string): void {
    this.#forwarder.onDisconnect(raftAddress)
    this.#responses.forget(raftAddress)
  }

  tick(nowMs: number): void {
    const { addresses, raft } = this.#deps
    const raftAddress = raft.leader === null ? undefined : addresses.addressOf(raft.leader)
    if (raftAddress !== undefined) {
      this.#forwarder.noteLeader(raftAddress, nowMs)
      this.#forwarder.askForNote(raftAddress, nowMs, raft.term)
    }
    this.#forwarder.expire(nowMs)
    this.#responses.tick(nowMs)
  }

  /** True if all members support the command. */
  #isUnderstood(command: Uint8Array): boolean {
    const version = versionOfCommand(command)
    if (version <= PEER_COMMAND_VERSION_MIN) return true
    const { formats, identity, options, raft, versions } = this.#deps
    const others = raft.membership.members.flatMap(({ id }) => (id === identity.memberId ? [] : [id]))
    return version <= Math.min((formats ?? options).commandVersion, versions.lowestOf(others))
  }

  /** Rejects commands that a member does not support yet or for which the disks have no space, and returns the others. */
  #acceptable(taken: readonly Proposal[]): readonly Proposal[] {
    const { proposals, rooms, state } = this.#deps
    const { refused } = rooms
    return taken.filter((proposal) => {
      if (!this.#isUnderstood(proposal.command)) {
        proposals.reject(proposal, upgradePending())
        return false
      }
      if (!proposal.isWanted()) {
        proposals.reject(proposal, noLeader())
        return false
      }
      const { command } = proposal
      const result = state.refuse(command) ?? (refused === 'none' ? undefined : state.refuseForRoom(command, refused))
      if (result !== undefined) proposals.resolve(proposal, result)
      return result === undefined
    })
  }

  /** Writes the cluster's time into the commands. Returns false if the time is not known yet. */
  #stamp(commands: readonly Uint8Array[]): boolean {
    const { state, time } = this.#deps
    const timeMs = time.stampMs()
    if (timeMs !== null) for (const command of commands) state.stamp(command, timeMs)
    return timeMs !== null
  }

  #proposeQueued(nowMs: number): void {
    const { observer, options, phases, proposals, raft } = this.#deps
    while (proposals.hasQueued) {
      const taken = proposals.take(BATCH_ENTRIES_MAX, options.messageSizeBytesMax)
      if (taken.length === 0) return
      const batch = this.#acceptable(taken)
      if (batch.length === 0) continue
      const commands = batch.map((proposal) => proposal.command)
      const result = this.#stamp(commands) ? raft.propose(commands, noteFor(batch)) : NOT_YET
      if (!result.ok) {
        proposals.putBack(batch)
        return
      }
      const sizeBytes = commands.reduce((sum, command) => sum + command.length, 0)
      observer.onProposalBatch({ entryCount: batch.length, sizeBytes })
      proposals.logged(batch, result.index - batch.length + 1, result.term)
      phases.logged(batch, result.index, nowMs)
    }
  }
}

/** Says where the forwarded commands in a batch come from. Null if no sender wants to know. */
function noteFor(batch: readonly Proposal[]): Uint8Array | null {
  const origins: { -readonly [Name in keyof Origin]: number }[] = []
  batch.forEach(({ sink, slot }, offset) => {
    if (!(sink instanceof ForwardedBatch) || sink.name === null) return
    const [last, before] = [origins.at(-1), batch[offset - 1]]
    if (last !== undefined && before?.sink === sink && before.slot === slot - 1) last.count += 1
    else origins.push({ ...sink.name, slot, offset, count: 1 })
  })
  return origins.length === 0 ? null : encodeOrigins(origins)
}
