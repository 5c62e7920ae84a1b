// Gives all members the same view of which one is slow, and which ones should not lead next.
//
//   member --its pace, once a round--> all members: answer at once, which gives the sender a round trip
//   leader --its judgment------------> all members: keep it, so that the next leader continues with it
import type { Log } from '../../base/log.ts'
import type { SlowCause } from '../../contract/cluster-view.ts'
import type { MemberId } from '../../raft/types.ts'
import type { PeerMessageOf } from '../peer-messages.ts'
import type { ClusterMembers } from '../ports.ts'
import { tickTiming } from '../replica-options.ts'
import type { ReplicaDeps } from '../replica-options.ts'
import { NO_JUDGMENT, delayOf, isWorthHandover, judge, standsOut, suspectsIn } from './judgment.ts'
import type { Evidence, Judgment, Pace } from './judgment.ts'
import { PaceMeter } from './meter.ts'
import { rankSuccessors } from './successors.ts'
import type { Ranking } from './successors.ts'

/** A report counts for this many rounds. */
const REPORT_ROUNDS = 10
/** A member that gets the leadership although it is slow keeps it this long, so that a scale-down can remove the others. */
const CHOSEN_ROUNDS = 20
const NO_RANKING: Ranking = { avoided: [], good: [] }

type PaceMessage = PeerMessageOf<'PaceReport' | 'PaceEcho' | 'SuccessorReport' | 'ChoiceNotice'>

export interface PacesDeps extends ClusterMembers<PaceMessage>, Pick<ReplicaDeps, 'clock' | 'options' | 'usage'> {
  readonly logger: Log
  readonly members: () => readonly MemberId[]
  readonly isFit: () => boolean
  readonly hasCache: (member: MemberId) => boolean
}

export class Paces {
  readonly meter: PaceMeter
  ranking = NO_RANKING
  readonly #deps: PacesDeps
  readonly #reports = new Map<MemberId, { readonly pace: Pace; readonly isFit: boolean; readonly round: number }>()
  /** When this node sent the latest report that each member has answered. Only answers since a connection was last lost. */
  readonly #heardMs = new Map<MemberId, number>()
  /** Identifies this process in its reports, so that it can ignore the echoes that were meant for an earlier one. */
  readonly #startedMs: number
  #judgment = NO_JUDGMENT
  #suspects: ReadonlyMap<MemberId, SlowCause> = new Map()
  /** Set if an operator has chosen this node. It has until `untilRound` to become the leader. `delaysMs` are those that it had then. */
  #choice: { untilRound: number; readonly delaysMs: { [Cause in SlowCause]?: number | undefined } } | null = null
  #round = 0
  #judgedRound = 0
  #staysUntilRound = 0
  #nextRoundMs = 0

  constructor(deps: PacesDeps) {
    this.#deps = deps
    this.#startedMs = deps.clock.nowMs()
    this.meter = new PaceMeter(deps, tickTiming(deps.options).tickMs)
  }

  get slow(): Judgment['slow'] {
    return this.#judgment.slow
  }

  /** Whether this node is slow, and another one would lead better. */
  get shouldHandOver(): boolean {
    const { self } = this.#deps
    if (this.#round < this.#staysUntilRound || this.slow?.member !== self || !this.#suspects.has(self)) return false
    return this.ranking.good.length > 0 && !this.#stays
  }

  get usualRoundTrips(): Pace['links'] {
    return this.#reports.get(this.#deps.self)?.pace.links ?? []
  }

  /** See PeerChannel. */
  get silenceMs(): number {
    const { clock, members, self } = this.#deps
    const nowMs = clock.monotonicMs()
    return (
      nowMs - Math.min(...members().map((one) => (one === self ? nowMs : (this.#heardMs.get(one) ?? -Infinity))), nowMs)
    )
  }

  onDisconnect(): void {
    this.#heardMs.clear()
  }

  /** Call this when an operator has named the member that should lead, before any transfer. */
  choose(member: MemberId): void {
    if (member === this.#deps.self) this.onMessage(member, { type: 'ChoiceNotice' })
    else this.#deps.send(member, { type: 'ChoiceNotice' })
  }

  tick(nowMs: number): void {
    this.meter.tick(nowMs)
    if (nowMs < this.#nextRoundMs) return
    const { broadcast, leader, options, self } = this.#deps
    this.#nextRoundMs = nowMs + options.paceRoundMs
    this.#round += 1
    const members = this.#deps.members()
    const own = { pace: this.meter.endRound(members), isFit: this.#deps.isFit() }
    this.#reports.set(self, { ...own, round: this.#round })
    for (const [member, { round }] of this.#reports)
      if (this.#round - round > REPORT_ROUNDS || !members.includes(member)) this.#reports.delete(member)
    this.#suspects = new Map()
    if (this.slow?.member !== self) this.#staysUntilRound = 0
    else if (leader() !== self) this.#staysUntilRound = this.#round + CHOSEN_ROUNDS
    this.#reviewChoice(own.pace)
    if (leader() === self) this.#judge(members)
    // There is no leader, or it is silent.
    else if (this.#round - this.#judgedRound > REPORT_ROUNDS) {
      this.#adopt({ ...this.#judgment, slow: null })
      this.ranking = NO_RANKING
    }
    broadcast({ type: 'PaceReport', startedMs: this.#startedMs, sentMs: nowMs, ...own, judgment: this.#judgment })
    this.rank()
  }

  /** Call this when the answers of `hasCache` have changed. */
  rank(): void {
    const { broadcast, hasCache, leader, self, voters } = this.#deps
    if (leader() !== self) return
    const others = voters().filter(({ id }) => id !== self)
    this.ranking = rankSuccessors(
      others.map(({ active, id }) => ({
        id,
        isFit: active && this.#reports.get(id)?.isFit !== false,
        hasCache: hasCache(id),
        isSlow: this.slow?.member === id || this.#suspects.has(id),
        distanceMs: this.usualRoundTrips.find(({ span, to }) => to === id && span !== null)?.usualMs,
      })),
    )
    broadcast({ type: 'SuccessorReport', avoided: this.ranking.avoided })
  }

  onMessage(from: MemberId, message: PaceMessage): void {
    const isFromLeader = this.#deps.leader() === from
    if (message.type === 'PaceReport') {
      const { isFit, judgment, pace, sentMs, startedMs } = message
      this.#deps.send(from, { type: 'PaceEcho', sentMs, startedMs })
      this.#reports.set(from, { pace, isFit, round: this.#round })
      this.meter.noteStart(from, startedMs)
      for (const { to, usualMs } of pace.links) if (to === this.#deps.self) this.meter.noteUsualRoundTrip(from, usualMs)
      if (isFromLeader) this.#adopt(judgment)
    } else if (message.type === 'PaceEcho') {
      if (message.startedMs !== this.#startedMs) return
      this.#heardMs.set(from, message.sentMs)
      const move = this.meter.noteRoundTrip(from, message.sentMs)
      if (move !== null)
        this.#deps.logger.warn(
          { member: from, ...move },
          'round trips to a node take longer since its restart. It counts as distant, not as slow',
        )
    } else if (message.type === 'ChoiceNotice') {
      this.#choice = { untilRound: this.#round + CHOSEN_ROUNDS, delaysMs: {} }
    } else if (isFromLeader) this.ranking = { ...NO_RANKING, avoided: message.avoided }
  }

  #reviewChoice(pace: Pace): void {
    const choice = this.#choice
    if (choice === null) return
    for (const cause of ['disk', 'network', 'processor'] as const)
      choice.delaysMs[cause] ??= delayOf(pace, cause, 'highMs')
    if (this.#deps.leader() === this.#deps.self) choice.untilRound = 0
    else if (this.#round > choice.untilRound) this.#choice = null
  }

  /** Whether this node is a suspect, but an operator has accepted that, or a handover would not help. */
  get #stays(): boolean {
    const { self } = this.#deps
    const cause = this.#suspects.get(self)
    if (cause === undefined) return false
    const delayMs = delayOf(this.#reports.get(self)?.pace, cause, 'lowMs')
    if (this.#choice !== null && !standsOut(delayMs, this.#choice.delaysMs[cause])) return true
    return this.ranking.good.some((one) => !isWorthHandover(this.#evidence, cause, one))
  }

  get #evidence(): Evidence {
    return {
      leader: this.#deps.self,
      voters: this.#deps.voters().map(({ id }) => id),
      paces: new Map([...this.#reports].map(([member, { pace }]) => [member, pace])),
    }
  }

  #judge(members: readonly MemberId[]): void {
    const evidence = this.#evidence
    this.#suspects = suspectsIn(evidence)
    const slow = members.includes(this.slow?.member ?? '') ? this.slow : null
    this.#adopt(judge({ ...this.#judgment, slow }, evidence, this.#stays))
  }

  #adopt(judgment: Judgment): void {
    const { logger } = this.#deps
    const [before, { slow }] = [this.slow, judgment]
    if (judgment.handovers?.from === null && typeof this.#judgment.handovers?.from === 'string')
      logger.warn({}, 'the new leader is as slow as the previous one was, so the leadership stays where it is')
    this.#judgment = judgment
    this.#judgedRound = this.#round
    if (slow?.member === before?.member) return
    if (before !== null) logger.info({ member: before.member }, 'a node no longer counts as slow')
    if (slow === null) return
    const pace = this.#reports.get(slow.member)?.pace
    const spans = { disk: [pace?.sync], processor: [pace?.wait], network: pace?.links.map(({ span }) => span) ?? [] }[
      slow.cause
    ]
    const delayMs = Math.round(Math.max(0, ...spans.map((one) => one?.lowMs ?? 0)))
    logger.warn({ ...slow, delayMs }, 'a node is much slower than the others')
  }
}
