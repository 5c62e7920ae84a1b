// Decides which member is slow, and why, by comparing the members with each other. Pure functions, whose unit of time is one round of
// reports. No guarantee depends on the result. docs/architecture/slow-nodes.md explains the rules.
import type { SlowCause } from '../../contract/cluster-view.ts'
import { majorityOf } from '../../raft/quorum.ts'
import type { MemberId } from '../../raft/types.ts'
import type { PeerMessageOf } from '../peer-messages.ts'

export type Pace = PeerMessageOf<'PaceReport'>['pace']
export type Span = NonNullable<Pace['sync']>
export type Judgment = PeerMessageOf<'PaceReport'>['judgment']

export interface Evidence {
  readonly leader: MemberId
  readonly voters: readonly MemberId[]
  /** The paces of the members that have reported recently. */
  readonly paces: ReadonlyMap<MemberId, Pace>
}

/** A member is suspected if its fastest sample exceeds FACTOR times the slowest sample of the others, plus MARGIN_MS. */
const FACTOR = 3
export const MARGIN_MS = 20
/** A round trip to a member can include this many waits for its event loop. */
const WAITS_PER_ROUND_TRIP = 4
/** A busy member may answer this much later, because pauses that fit between two ticks do not show in its waits. */
const BUSY_ANSWER_MS = 50
/** A member is busy if it uses more processor time than the others, and either this many cores in all or this many more than they. */
const [BUSY_CORES, BUSY_EXTRA_CORES] = [0.2, 0.1]
/** A member with this much traffic, and this many times that of the others, may have filled its own link. */
const [BUSY_BYTES_PER_SECOND, BUSY_TRAFFIC_FACTOR] = [8_000_000, 1.5]

const ROUNDS_PER_MINUTE = 120
/** How long a slow member must be normal. It doubles with each relapse. */
const [PROBATION_ROUNDS_MIN, PROBATION_ROUNDS_MAX] = [ROUNDS_PER_MINUTE / 2, 8 * ROUNDS_PER_MINUTE]
/** After a handover, no leader is blamed for this long. The pause grows by the factor with each handover. */
const [PAUSE_ROUNDS_MIN, PAUSE_FACTOR] = [ROUNDS_PER_MINUTE / 2, 4]
/** A handover counts as this many more if the slowness has followed the leadership. */
const FOLLOWED_HANDOVERS = 1
/** Relapses and handovers are forgotten after this long without a reason for another one. */
const FORGET_ROUNDS = 60 * ROUNDS_PER_MINUTE

export const NO_JUDGMENT: Judgment = {
  slow: null,
  calmRounds: 0,
  probationRounds: 0,
  handovers: null,
}

/** The judgment after one more round. `leaderStays`: it would not hand over if it were blamed. */
export function judge(before: Judgment, evidence: Evidence, leaderStays = false): Judgment {
  const { leader, paces } = evidence
  const suspects = suspectsIn(evidence)
  const handovers = reviewHandovers(before.handovers, leader, suspects)
  const former = before.slow?.member
  const delaysCache = ([one, cause]: readonly [MemberId, SlowCause]): boolean => one !== leader && cause !== 'disk'
  const hidesFollower =
    [...suspects].some(delaysCache) || (before.slow !== null && delaysCache([before.slow.member, before.slow.cause]))
  if ((former !== leader && isPaused(handovers)) || (leaderStays && hidesFollower)) suspects.delete(leader)
  const all = [leader, former ?? leader, ...suspects.keys()].filter((one) => suspects.has(one))
  // A slow leader does the most harm, and a follower's slow disk the least.
  const member = all.find((one) => one === leader || suspects.get(one) !== 'disk') ?? all[0]
  const cause = suspects.get(member ?? '')
  if (member === undefined || cause === undefined) {
    const calmRounds = before.calmRounds + (paces.get(former ?? '')?.isCopying === true ? 0 : 1)
    return {
      slow: calmRounds < before.probationRounds ? before.slow : null,
      calmRounds,
      probationRounds: calmRounds < FORGET_ROUNDS ? before.probationRounds : 0,
      handovers,
    }
  }
  const judgment = { ...before, slow: { member, cause }, calmRounds: 0, handovers }
  if (member === former) return judgment
  const count = (handovers?.count ?? 0) + 1
  return {
    ...judgment,
    probationRounds: Math.min(PROBATION_ROUNDS_MAX, Math.max(PROBATION_ROUNDS_MIN, 2 * before.probationRounds)),
    handovers: member === leader ? { count, from: leader, ageRounds: 0, calmRounds: 0 } : handovers,
  }
}

function isPaused(handovers: Judgment['handovers']): boolean {
  return handovers !== null && handovers.ageRounds < PAUSE_ROUNDS_MIN * PAUSE_FACTOR ** (handovers.count - 1)
}

function reviewHandovers(
  before: Judgment['handovers'],
  leader: MemberId,
  suspects: ReadonlyMap<MemberId, SlowCause>,
): Judgment['handovers'] {
  if (before === null || before.calmRounds >= FORGET_ROUNDS) return null
  const { ageRounds, calmRounds, count, from } = before
  const hasFollowed = from !== null && ageRounds < PAUSE_ROUNDS_MIN && suspects.has(leader) && !suspects.has(from)
  return {
    count: hasFollowed ? count + FOLLOWED_HANDOVERS : count,
    from: hasFollowed ? null : from,
    ageRounds: ageRounds + 1,
    calmRounds: suspects.has(leader) ? 0 : calmRounds + 1,
  }
}

/** The members that are much slower than a majority of the voters right now. */
export function suspectsIn({ paces, voters }: Evidence): Map<MemberId, SlowCause> {
  const suspects = new Map<MemberId, SlowCause>()
  for (const [member, pace] of paces) {
    if (pace.isCopying) continue
    const others = voters.flatMap((one) => (one === member ? [] : (paces.get(one) ?? [])))
    const agree = (accuses: (other: Pace) => boolean): boolean =>
      others.filter(accuses).length >= Math.max(2, majorityOf(voters.length))
    const hasDoubled = others.some(({ links }) =>
      links.some(({ span, to, usualMs }) => to === member && (span?.lowMs ?? 0) > 2 * usualMs),
    )
    // A starved process also notices late that a sync has ended or a message has arrived, so that cause comes first.
    if (agree((other) => standsOut(pace.wait?.lowMs, other.wait?.highMs) && !worksHarder(pace, other)))
      suspects.set(member, 'processor')
    else if (hasDoubled && agree((other) => hasSlowerLink(member, pace, other) && !sendsMore(pace, other)))
      suspects.set(member, 'network')
    else if (agree((other) => standsOut(pace.sync?.lowMs, other.sync?.highMs))) suspects.set(member, 'disk')
  }
  return suspects
}

/** How much a cause delays a member, at least or at most. Undefined if that is unknown. */
export function delayOf(pace: Pace | undefined, cause: SlowCause, end: keyof Span): number | undefined {
  if (cause !== 'network') return pace?.[cause === 'disk' ? 'sync' : 'wait']?.[end]
  const grownMs = pace?.links.flatMap(({ span, usualMs }) => (span === null ? [] : Math.max(0, span[end] - usualMs)))
  return grownMs?.toSorted((one, other) => one - other)[0]
}

/** Whether writes get faster if a slow leader hands over. All clients may be beside it, and would then need one more round trip. */
export function isWorthHandover({ leader, paces, voters }: Evidence, cause: SlowCause, successor: MemberId): boolean {
  const linksOf = (member: MemberId) => paces.get(member)?.links.filter(({ to }) => voters.includes(to)) ?? []
  const quorumMs = (member: MemberId): number =>
    linksOf(member)
      .flatMap(({ to, usualMs }) => (to === leader ? [] : usualMs))
      .toSorted((one, other) => one - other)[majorityOf(voters.length) - 2] ?? 0
  const afterMs = (linksOf(leader).find(({ to }) => to === successor)?.usualMs ?? 0) + quorumMs(successor)
  const delayMs = delayOf(paces.get(leader), cause, 'lowMs') ?? 0
  // The leader's sync runs during the round trip to the quorum, but that of a follower adds to it.
  if (cause === 'disk') return delayMs > afterMs + (paces.get(successor)?.sync?.lowMs ?? 0)
  // These delays stay with the node's own clients, which must not lose more than all others gain.
  return delayMs * (cause === 'processor' ? WAITS_PER_ROUND_TRIP : 1) > afterMs - quorumMs(leader)
}

/** Whether `durationMs` is much longer than `otherMs`. False if either is unknown. */
export function standsOut(durationMs = 0, otherMs = Infinity): boolean {
  return durationMs > FACTOR * otherMs + MARGIN_MS
}

function worksHarder({ cores }: Pace, other: Pace): boolean {
  return cores > other.cores + (cores > BUSY_CORES ? 0 : BUSY_EXTRA_CORES)
}

function sendsMore({ bytesPerSecond }: Pace, other: Pace): boolean {
  return bytesPerSecond > Math.max(BUSY_BYTES_PER_SECOND, BUSY_TRAFFIC_FACTOR * other.bytesPerSecond)
}

/** Whether the round trips from `other` to `member` have grown much more than those on its best other link. */
function hasSlowerLink(member: MemberId, pace: Pace, other: Pace): boolean {
  const link = other.links.find(({ to }) => to === member)
  if (!link?.span || pace.wait === null) return false
  const ownMs = WAITS_PER_ROUND_TRIP * pace.wait.highMs + (worksHarder(pace, other) ? BUSY_ANSWER_MS : 0)
  const grownMs = link.span.lowMs - link.usualMs - ownMs
  const othersMs = other.links.flatMap((one) =>
    one === link || one.span === null ? [] : Math.max(0, one.span.highMs - one.usualMs),
  )
  return standsOut(grownMs, Math.min(...othersMs))
}
