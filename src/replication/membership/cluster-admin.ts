// Handles operators' requests about the cluster. Any node accepts them, but only the leader responds and makes changes. Followers forward
// requests as JSON over the peer transport, because they are rare and their format changes more often than that of Raft messages.
import { InsiError, messageOf } from '../../base/errors.ts'
import type { MembershipStep } from '../../contract/cluster-routes.ts'
import type { ClusterView, StepOutcome } from '../../contract/cluster-view.ts'
import { LeaderRequests } from '../../peers/leader-requests.ts'
import type { Attempt } from '../../peers/leader-requests.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import type { Raft } from '../../raft/raft.ts'
import type { MemberId, MembershipChange, MembershipResult, RaftStatus } from '../../raft/types.ts'
import { changeOf, planStep } from './cluster-plan.ts'
import type { IdentifiedStep } from './cluster-plan.ts'
import type { DiskRoom } from '../../storage/disk-space.ts'
import type { AddressBook } from '../identity/address-book.ts'
import { nodeIdOf } from '../identity/address-book.ts'
import { clusterViewOf } from './cluster-view.ts'
import type { MemberFacts } from './cluster-view.ts'
import type { ReplicaDeps } from '../replica-options.ts'
import type { PeerRequests } from '../peer-requests.ts'
import { Departure, LeavePermits } from './leaving.ts'
import type { Mark, Permit } from './leaving.ts'

/** How long to wait for a change to be committed and for the response. */
const COMMIT_TIMEOUT_MS = 5_000
const ANSWER_TIMEOUT_MS = 8_000
const IDENTIFY_TIMEOUT_MS = 2_000
/** A status request only waits this long for a leader, because it is also useful to know that there is none. */
const VIEW_WAIT_MS = 1_000
const TRANSFER_ELECTIONS_MAX = 4

/** The error for each reason why the Raft core rejects a change. */
const REFUSALS: Readonly<
  Record<Extract<MembershipResult, { ok: false }>['reason'], readonly [code: string, message: string]>
> = {
  pending: ['CHANGE_PENDING', 'another membership or leadership change is in progress'],
  transferring: ['CHANGE_PENDING', 'another membership or leadership change is in progress'],
  already: ['CHANGE_PENDING', 'the membership has changed in the meantime'],
  unknown_member: ['MEMBER_UNKNOWN', 'there is no such member'],
  last_voter: ['QUORUM_AT_RISK', 'it is the last voter'],
  not_caught_up: ['MEMBER_NOT_READY', 'the member is not up to date yet'],
  quorum_unproved: ['QUORUM_AT_RISK', 'the voters that would have to commit it are not up to date'],
  not_leader: ['NO_LEADER', 'the cluster has no leader'],
}

type Request =
  | { readonly op: 'view' }
  | { readonly op: 'step'; readonly step: MembershipStep; readonly planOnly: boolean }
  | { readonly op: 'leave'; readonly memberId: MemberId; readonly holdMs: number }
  | { readonly op: 'mark'; readonly memberId: MemberId }

type Answer = { readonly ok: unknown } | { readonly error: { readonly code: string; readonly message: string } }

interface ReplicaAdminDeps extends Pick<
  ReplicaDeps,
  'clock' | 'identity' | 'log' | 'logger' | 'options' | 'transport'
> {
  readonly channel: PeerChannel
  readonly requests: PeerRequests
  readonly addresses: AddressBook
  /** Undefined until the node is a member. */
  readonly raft: () => RaftStatus | undefined
  /** Calls the Raft core. Undefined if the node is not a member or no longer serves requests. */
  readonly tell: <Result>(report: (raft: Raft) => Result) => Result | undefined
  readonly diskRoomOf: (member: MemberId) => DiskRoom | null
  /** Whether a member is still copying missing blob files from others, as far as the leader knows. */
  readonly isCopying: (member: MemberId) => boolean
  readonly snapshotBytesOf: (member: MemberId) => number | undefined
  readonly slow: MemberFacts['slow']
  readonly isAvoided: MemberFacts['isAvoided']
  /** See Paces. */
  readonly choose: (member: MemberId) => void
  /** See ServiceChannel. */
  readonly withCacheOn: (member: MemberId, transfer: () => Promise<void>) => Promise<void>
  /** Why the node no longer serves requests, or null. */
  readonly refusal: () => InsiError | null
}

/** Implements ClusterAdmin in services/maintenance/cluster.ts, which describes the methods. */
export class ReplicaAdmin {
  readonly #deps: ReplicaAdminDeps
  readonly #leader: LeaderRequests
  readonly #permits: LeavePermits
  readonly #departure: Departure

  constructor(deps: ReplicaAdminDeps) {
    this.#deps = deps
    this.#leader = new LeaderRequests(deps.clock, deps.channel)
    this.#permits = new LeavePermits(deps.clock)
    this.#departure = new Departure({
      clock: deps.clock,
      permits: this.#permits,
      view: () => this.#onLeader({ op: 'view' }, VIEW_WAIT_MS) as Promise<ClusterView>,
      askLeader: (memberId, holdMs) =>
        this.#onLeader({ op: 'leave', memberId, holdMs }, VIEW_WAIT_MS) as Promise<Permit>,
      markOf: (memberId) => this.#markOf(memberId),
      transfer: (target) => this.#transfer(target),
    })
    deps.requests.respond('admin', async (_from, { json }) => ({
      type: 'admin',
      json: JSON.stringify(await this.#answer(json)),
    }))
  }

  /** The leader's view of the cluster, or this node's view without a leader. Rejects with NODE_STOPPING or NODE_QUARANTINED. */
  async view(): Promise<ClusterView> {
    try {
      return (await this.#onLeader({ op: 'view' }, VIEW_WAIT_MS)) as ClusterView
    } catch (error) {
      const status = this.#deps.raft()
      if (!(error instanceof InsiError) || error.code !== 'NO_LEADER' || status === undefined) throw error
      return { ...clusterViewOf(status, this.#deps.identity.clusterId), leader: null }
    }
  }

  async step(step: MembershipStep, planOnly: boolean): Promise<StepOutcome> {
    return (await this.#onLeader({ op: 'step', step, planOnly }, this.#deps.options.leaderWaitMs)) as StepOutcome
  }

  leave(holdMs: number): Promise<Permit> {
    return this.#departure.ask(this.#deps.identity.memberId, holdMs)
  }

  beginStop(): void {
    this.#departure.beginStop()
  }

  async isSpare(): Promise<boolean> {
    const { identity, raft } = this.#deps
    const voters = raft()?.membership.members.filter(({ role }) => role === 'voter') ?? []
    const others = voters.filter(({ id }) => id !== identity.memberId)
    const marks = await Promise.all(others.map(({ id }) => this.#markOf(id)))
    return marks.filter((mark) => mark !== 'released').length > voters.length / 2
  }

  async #markOf(memberId: MemberId): Promise<Mark> {
    if (memberId === this.#deps.identity.memberId) return this.#departure.mark
    const address = this.#deps.addresses.addressOf(memberId)
    const answer = address === undefined ? null : await this.#ask({ op: 'mark', memberId }, address).catch(() => null)
    return answer !== null && 'ok' in answer ? (answer.ok as Mark) : 'released'
  }

  /** Never rejects. */
  async #answer(json: string): Promise<Answer> {
    try {
      return { ok: await this.#perform(JSON.parse(json) as Request) }
    } catch (error) {
      if (error instanceof InsiError) return { error: { code: error.code, message: error.message } }
      this.#deps.logger.error({ reason: messageOf(error) }, 'a request about the cluster failed')
      return { error: { code: 'INTERNAL', message: 'the leader could not handle the request' } }
    }
  }

  async #onLeader(request: Request, totalMs: number): Promise<unknown> {
    const { refusal } = this.#deps
    const attempt = ({ address }: Attempt) => this.#attempt(request, address)
    return (await this.#leader.run({ attempt, canRepeat: () => false, refusal, totalMs })).ok
  }

  async #attempt(request: Request, address: string | null): Promise<{ readonly ok: unknown }> {
    const answer = await (address === null ? this.#answer(JSON.stringify(request)) : this.#ask(request, address))
    if ('ok' in answer) return answer
    throw new InsiError(answer.error.code, answer.error.message)
  }

  async #ask(request: Request, address: string): Promise<Answer> {
    const timeoutMs = request.op === 'view' || request.op === 'mark' ? VIEW_WAIT_MS : ANSWER_TIMEOUT_MS
    const response = await this.#deps.requests.ask(address, { type: 'admin', json: JSON.stringify(request) }, timeoutMs)
    if (response !== null) return JSON.parse(response.json) as Answer
    // Everything but a change can simply be asked again.
    if (request.op !== 'step' || request.planOnly) throw noLeader()
    throw unknownOutcome('the leader did not respond. Check the members before you repeat the change')
  }

  async #perform(request: Request): Promise<unknown> {
    switch (request.op) {
      case 'view':
        return this.#leadersView()
      case 'step':
        return this.#performStep(request.step, request.planOnly)
      case 'leave':
        return this.#permits.ask(this.#leadersView(), request.memberId, request.holdMs)
      case 'mark': {
        const isServing = request.memberId === this.#deps.identity.memberId && this.#deps.refusal() === null
        return isServing ? this.#departure.mark : 'released'
      }
      default:
        throw new InsiError('PEER_PROTOCOL', 'this release does not support the request')
    }
  }

  async #performStep(requested: MembershipStep, planOnly: boolean): Promise<StepOutcome> {
    const step = await this.#identified(requested)
    const isLoss = step.type === 'remove' || step.type === 'demote'
    const released = isLoss ? await this.#permits.releasedIn(this.#leadersView(), (id) => this.#markOf(id)) : []
    const plan = planStep(this.#leadersView(), step, this.#deps.isCopying, released)
    const isChoice = step.type === 'transfer' && step.target !== null && step.automatic !== true
    if (isChoice && !planOnly && plan.verdict !== 'refused' && plan.memberId !== null) this.#deps.choose(plan.memberId)
    if (planOnly || plan.verdict === 'nothing') return { plan, changed: false }
    if (plan.verdict === 'refused' || plan.memberId === null) {
      throw new InsiError(plan.code ?? 'MEMBER_UNKNOWN', plan.reason)
    }
    const change = changeOf(step, plan.memberId)
    if (change === null) await this.#transfer(plan.memberId)
    else await this.#change(change)
    return { plan, changed: true }
  }

  /** Finds out which member listens on a new node's address. */
  async #identified(step: MembershipStep): Promise<IdentifiedStep> {
    if (step.type !== 'add') return step
    const { nodeId, raftAddress } = step
    if (step.memberId !== null) {
      if (nodeIdOf(step.memberId) === nodeId) return { ...step, memberId: step.memberId }
      throw new InsiError('MEMBER_UNKNOWN', `${step.memberId} is not a member ID of the node ${nodeId}`)
    }
    const known = this.#leadersView().members.find((one) => one.nodeId === nodeId && one.raftAddress === raftAddress)
    if (known !== undefined) return { ...step, memberId: known.memberId }
    const { addresses, identity, requests } = this.#deps
    const answer = await requests.ask(raftAddress, { type: 'identity' }, IDENTIFY_TIMEOUT_MS)
    const where = `at ${raftAddress}`
    if (answer === null) throw notReady(`no node with the secret of this cluster responds ${where}`)
    if (answer.nodeId !== nodeId) throw notReady(`the node ${where} is ${answer.nodeId}, not ${nodeId}`)
    if (answer.clusterId !== null && answer.clusterId !== identity.clusterId) {
      throw notReady(`the node ${nodeId} belongs to a different cluster, ${answer.clusterId}`)
    }
    const memberId = addresses.memberAt(nodeId, raftAddress)
    if (memberId === undefined) throw notReady(`the node ${nodeId} advertises a different address than ${raftAddress}`)
    return { ...step, memberId }
  }

  async #change(change: MembershipChange): Promise<void> {
    const result = this.#deps.tell((raft) => raft.proposeMembership(change))
    if (result === undefined) throw noLeader()
    if (!result.ok) throw new InsiError(...REFUSALS[result.reason])
    this.#deps.logger.info({ change, index: result.index }, 'membership change by an operator')
    const isCommitted = await this.#waitUntil(
      () => (this.#deps.raft()?.commitIndex ?? 0) >= result.index,
      COMMIT_TIMEOUT_MS,
    )
    if (!isCommitted) throw unknownOutcome('the change is in the log, but has not been committed yet')
    // If the entry is no longer in the log, it has been applied, because only applied entries are removed.
    const term = this.#deps.log.termAt(result.index) ?? result.term
    if (term !== result.term) throw noLeader()
  }

  #transfer(target: MemberId): Promise<void> {
    return this.#deps.withCacheOn(target, () => this.#transferNow(target))
  }

  async #transferNow(target: MemberId): Promise<void> {
    const { identity, options, raft, tell } = this.#deps
    const electionsMax = this.#deps.slow() === null ? 1 : TRANSFER_ELECTIONS_MAX
    const isStarted = tell((core) => core.transferLeadership(target, electionsMax))
    if (isStarted !== true) throw notReady(`${target} cannot become the leader now`)
    const hasMoved = await this.#waitUntil(
      () => ![null, undefined, identity.memberId].includes(raft()?.leader),
      (electionsMax - 1 + TRANSFER_ELECTIONS_MAX) * options.electionTimeoutMs,
    )
    if (!hasMoved) throw new InsiError('TRANSFER_FAILED', `${target} did not become the leader in time`)
  }

  async #waitUntil(isDone: () => boolean, timeoutMs: number): Promise<boolean> {
    const { channel, clock, refusal } = this.#deps
    await channel.waits.until(() => isDone() || refusal() !== null, clock.monotonicMs() + timeoutMs, 'applying')
    return isDone()
  }

  #leadersView(): ClusterView {
    const status = this.#deps.raft()
    if (status === undefined || status.role !== 'leader') throw noLeader()
    const { addresses, identity, transport } = this.#deps
    const hasOtherSecret = (id: MemberId): boolean => transport.hasOtherSecret?.(addresses.addressOf(id) ?? '') === true
    return clusterViewOf(status, identity.clusterId, { ...this.#deps, hasOtherSecret })
  }
}

function noLeader(): InsiError {
  return new InsiError('NO_LEADER', 'the cluster has no leader')
}

function notReady(message: string): InsiError {
  return new InsiError('MEMBER_NOT_READY', message)
}

function unknownOutcome(message: string): InsiError {
  return new InsiError('OUTCOME_UNKNOWN', message)
}
