// Releases voters that want to stop, as long as the others form a quorum. The leader's permits decide whose turn it is, but an election
// loses them. So a node with a permit first marks itself as released, and then asks the other voters for their marks. Of two nodes that do
// this at the same time, at least one sees the other's mark.
import type { Clock } from '../../base/clock.ts'
import type { ClusterView } from '../../contract/cluster-view.ts'
import type { MemberId } from '../../raft/types.ts'
import { planStep } from './cluster-plan.ts'

export interface Permit {
  readonly granted: boolean
  /** False if the cluster can never keep its quorum without the member. */
  readonly possible: boolean
  /** A voter that stores entries has not asked to leave. */
  readonly othersStay?: boolean
  /** Every voter has asked. */
  readonly allLeave?: boolean
  readonly reason: string
}

/** The marks of voters that count toward the quorum, best leader first. */
const COUNTING = ['stays', 'waits'] as const
export type Mark = (typeof COUNTING)[number] | 'released'
type Marks = ReadonlyMap<MemberId, Mark>

interface DepartureDeps {
  readonly clock: Clock
  /** Those that this node has given as the leader. */
  readonly permits: LeavePermits
  readonly view: () => Promise<ClusterView>
  readonly askLeader: (memberId: MemberId, holdMs: number) => Promise<Permit>
  /** A member that does not respond is `released`. */
  readonly markOf: (memberId: MemberId) => Promise<Mark>
  readonly transfer: (target: MemberId) => Promise<void>
}

/** The part of the node that wants to stop. */
export class Departure {
  readonly #deps: DepartureDeps
  #waitsUntilMs = Number.NEGATIVE_INFINITY
  #releasedUntilMs = Number.NEGATIVE_INFINITY
  #checkCount = 0
  #isStopping = false

  constructor(deps: DepartureDeps) {
    this.#deps = deps
  }

  get mark(): Mark {
    const nowMs = this.#deps.clock.monotonicMs()
    if (this.#isStopping || this.#checkCount > 0 || nowMs < this.#releasedUntilMs) return 'released'
    return nowMs < this.#waitsUntilMs ? 'waits' : 'stays'
  }

  beginStop(): void {
    this.#isStopping = true
  }

  async ask(self: MemberId, holdMs: number): Promise<Permit> {
    const { askLeader, clock } = this.#deps
    this.#waitsUntilMs = clock.monotonicMs() + holdMs
    const permit = await askLeader(self, holdMs)
    // A released node keeps its turn, even if a new leader has given it to another one.
    if (!permit.granted && clock.monotonicMs() >= this.#releasedUntilMs) return this.#withWhoStays(self, permit)
    this.#checkCount += 1
    try {
      const checked = await this.#check(self, permit, holdMs)
      if (checked.granted) this.#releasedUntilMs = clock.monotonicMs() + holdMs
      return checked.granted || permit.granted ? checked : permit
    } finally {
      this.#checkCount -= 1
    }
  }

  /** Asks the voters directly, because the leader keeps a restarted node's request, and a new leader has none. */
  async #withWhoStays(self: MemberId, permit: Permit): Promise<Permit> {
    // The leader may have stopped since its answer, which is then the last one.
    const view = await this.#deps.view().catch(() => null)
    const marks = new Set(view === null ? [] : (await this.#marksOfOthers(self, view)).values())
    return { ...permit, othersStay: marks.has('stays') }
  }

  /** Only asks voters that store entries. */
  async #marksOfOthers(self: MemberId, { members }: ClusterView): Promise<Marks> {
    const others = members.filter(({ memberId, role, storing }) => memberId !== self && role === 'voter' && storing)
    return new Map(
      await Promise.all(others.map(async ({ memberId }) => [memberId, await this.#deps.markOf(memberId)] as const)),
    )
  }

  async #check(self: MemberId, permit: Permit, holdMs: number): Promise<Permit> {
    const view = await this.#deps.view()
    const own = view.members.find(({ memberId, role }) => memberId === self && role === 'voter')
    if (own === undefined) return permit
    const marks = await this.#marksOfOthers(self, view)
    const counting = [...marks.values()].filter((mark) => mark !== 'released')
    const checked = permitWith(counting.length, view.quorum.size)
    if (!checked.granted) return { ...checked, othersStay: counting.includes('stays') }
    if (own.isLeader) {
      const successor = successorOf(view, marks)
      if (successor === undefined) return { granted: false, possible: true, reason: 'no other voter is up to date' }
      await this.#deps.transfer(successor)
      await this.#passPermits(self, view, marks, holdMs)
    }
    return checked
  }

  /** Tells the new leader which nodes are leaving. */
  async #passPermits(self: MemberId, { members }: ClusterView, marks: Marks, holdMs: number): Promise<void> {
    const { askLeader, permits } = this.#deps
    for (const { memberId } of members) {
      const isBack = marks.get(memberId) === 'stays'
      if (memberId !== self && permits.holds(memberId) && !isBack) await askLeader(memberId, holdMs)
    }
    await askLeader(self, holdMs)
  }
}

function successorOf(view: ClusterView, marks: Marks): MemberId | undefined {
  const candidates = COUNTING.flatMap((mark) => {
    const members = view.members.filter(({ memberId }) => marks.get(memberId) === mark)
    const best = planStep({ ...view, members }, { type: 'transfer', target: null }).memberId
    return members.filter(({ memberId }) => memberId === best)
  })
  // A node with an almost full disk refuses to become the leader while other nodes have enough space.
  return (candidates.find(({ diskRoom }) => diskRoom === 'ample') ?? candidates[0])?.memberId
}

function permitWith(restCount: number, quorumSize: number): Permit {
  const granted = restCount >= quorumSize
  const reason = granted
    ? `${restCount} voters remain, and ${quorumSize} are needed`
    : `without the node, only ${restCount} voters could store entries, but ${quorumSize} are needed`
  return { granted, possible: true, reason }
}

/** The leader's part. Kept only in memory. */
export class LeavePermits {
  readonly #clock: Clock
  /** When each permit expires, in monotonic time. */
  readonly #permits = new Map<MemberId, number>()
  /** The same for all requests, whether they were granted or not. */
  readonly #requests = new Map<MemberId, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  holds(memberId: MemberId): boolean {
    return this.#clock.monotonicMs() < (this.#permits.get(memberId) ?? Number.NEGATIVE_INFINITY)
  }

  /** The voters that still store entries, but may stop at any moment. */
  async releasedIn({ members }: ClusterView, markOf: DepartureDeps['markOf']): Promise<MemberId[]> {
    const earlier = new Map(this.#permits)
    const voters = members.filter(({ role, storing }) => role === 'voter' && storing).map(({ memberId }) => memberId)
    const marks = await Promise.all(voters.map(markOf))
    return voters.filter((memberId, at) => {
      const isBack = marks[at] === 'stays' && earlier.get(memberId) === this.#permits.get(memberId)
      return marks[at] === 'released' || (this.holds(memberId) && !isBack)
    })
  }

  ask(view: ClusterView, memberId: MemberId, holdMs: number): Permit {
    const nowMs = this.#clock.monotonicMs()
    for (const table of [this.#permits, this.#requests])
      for (const [holder, untilMs] of table) if (untilMs <= nowMs) table.delete(holder)
    this.#requests.set(memberId, nowMs + holdMs)
    this.#permits.delete(memberId)
    const voters = view.members.filter((member) => member.role === 'voter')
    if (!voters.some((voter) => voter.memberId === memberId)) {
      return { granted: true, possible: true, reason: 'the node has no vote' }
    }
    const { size } = view.quorum
    const othersStay = voters.some((voter) => voter.storing === true && !this.#requests.has(voter.memberId))
    // A voter that was released and stores entries may be back already.
    const allLeave = voters.every(
      ({ memberId: id, storing }) => this.#requests.has(id) && !(storing && this.#permits.has(id)),
    )
    if (voters.length - 1 < size) {
      const reason = `a cluster of ${voters.length} voters loses its quorum if one of them leaves`
      return { granted: false, possible: false, othersStay, allLeave, reason }
    }
    const rest = voters.filter(
      (voter) => voter.memberId !== memberId && voter.storing === true && !this.#permits.has(voter.memberId),
    )
    const permit = permitWith(rest.length, size)
    if (!permit.granted) return { ...permit, othersStay, allLeave }
    this.#permits.set(memberId, nowMs + holdMs)
    return permit
  }
}
