// Keeps out a process that runs with a copy of a running member's disk. A restarted member looks the same, so an unknown process waits while
// this node calls the member's address. If another process of that member responds there, two are running, and the new one is the copy.
import type { Timer } from '../../base/clock.ts'
import type { MemberId } from '../../raft/types.ts'
import type { PeerRequests } from '../peer-requests.ts'
import type { PeerIdentity, PeerProcess } from '../ports.ts'
import type { ReplicaDeps } from '../replica-options.ts'
import type { AddressBook } from './address-book.ts'

const CALL_INTERVAL_MS = 250
/** Enough for the member to reconnect, and for another node to turn the copy away if only this one cannot reach the member. */
const CALLS_MIN = 8
const RESPONSE_TIMEOUT_MS = 5_000

interface CallFacts {
  /** Who is connected at the member's address. */
  readonly found: 'newcomer' | 'member' | 'neither'
  /** The member has responded to a request that was sent after the newcomer had connected. */
  readonly hasResponded: boolean
  readonly callCount: number
  /** This node has rejected the newcomer's disk before. */
  readonly wasCopy: boolean
}

/** Only a response proves a copy. Whether the data of an admitted process is recent enough is decided in rolled-back-disks.ts. */
function judgeNewcomer({ callCount, found, hasResponded, wasCopy }: CallFacts): 'admit' | 'copy' | 'wait' {
  if (found === 'newcomer') return 'admit'
  // The connection of a process that has ended closes by itself.
  if (found === 'member') return hasResponded ? 'copy' : 'wait'
  if (wasCopy) return 'copy'
  return callCount >= CALLS_MIN ? 'admit' : 'wait'
}

interface Newcomer {
  readonly peer: PeerProcess
  /** The member whose ID or address it claims. */
  readonly member: MemberId
  readonly isAdmitted: PromiseWithResolvers<boolean>
  readonly timer: Timer
  callCount: number
}

export interface CopyGateDeps extends Pick<ReplicaDeps, 'clock' | 'identity' | 'logger' | 'transport'> {
  readonly addresses: AddressBook
  readonly requests: PeerRequests
}

export class CopyGate {
  readonly #deps: CopyGateDeps
  /** By instance ID. */
  readonly #waiting = new Map<string, Newcomer>()

  constructor(deps: CopyGateDeps) {
    this.#deps = deps
  }

  /** See PeerHandlers. */
  admit(peer: PeerProcess, dialedAddress: string | null): boolean | Promise<boolean> {
    const { addresses, clock } = this.#deps
    const member = addresses.memberClaimedBy(peer)
    const waiting = this.#waiting.get(peer.instanceId)
    if (member === undefined || this.#isExpected(peer, member, dialedAddress)) {
      if (waiting !== undefined) this.#end(waiting, true)
      return true
    }
    if (waiting !== undefined) return waiting.isAdmitted.promise
    const timer = clock.every(CALL_INTERVAL_MS, () => void this.#call(newcomer))
    const newcomer: Newcomer = { peer, member, isAdmitted: Promise.withResolvers(), timer, callCount: 0 }
    this.#waiting.set(peer.instanceId, newcomer)
    void this.#call(newcomer)
    return newcomer.isAdmitted.promise
  }

  stop(): void {
    for (const { timer } of this.#waiting.values()) timer.cancel()
    this.#waiting.clear()
  }

  #isExpected({ memberId, runs }: PeerIdentity, member: MemberId, dialedAddress: string | null): boolean {
    const { addresses, identity } = this.#deps
    if (memberId === member && runs !== undefined && identity.peers.judge(member, runs) === 'known') return true
    return dialedAddress === addresses.addressOf(member) || dialedAddress === addresses.otherAddressOf(member)
  }

  async #call(newcomer: Newcomer): Promise<void> {
    const { addresses, requests } = this.#deps
    const address = addresses.addressOf(newcomer.member)
    const found = this.#decide(newcomer, address, false)
    newcomer.callCount += 1
    if (found !== 'member' || address === undefined) return
    const response = await requests.ask(address, { type: 'identity' }, RESPONSE_TIMEOUT_MS)
    if (response !== null && this.#waiting.get(newcomer.peer.instanceId) === newcomer)
      this.#decide(newcomer, address, true)
  }

  #decide(newcomer: Newcomer, address: string | undefined, hasResponded: boolean): CallFacts['found'] {
    const { callCount, member, peer } = newcomer
    const { identity, logger, transport } = this.#deps
    const { runs } = peer
    const there = address === undefined ? null : transport.reach(address)
    const other = there?.memberId === member ? 'member' : 'neither'
    const found = there?.instanceId === peer.instanceId ? 'newcomer' : other
    const verdict = judgeNewcomer({
      callCount,
      found,
      hasResponded,
      wasCopy: runs !== undefined && identity.peers.isCopy(runs),
    })
    // A node with a different disk may replace the member once that has stopped.
    const isSameDisk = peer.memberId === member && runs !== undefined
    // After two quick restarts, the member that responds is the newcomer's successor.
    const hasEnded = there?.runs?.ids.includes(runs?.ids.at(-1) ?? '') === true
    if (verdict === 'copy' && isSameDisk && !hasEnded) identity.peers.rememberCopy(member, runs, logger)
    if (verdict !== 'wait') this.#end(newcomer, verdict === 'admit')
    return found
  }

  #end({ isAdmitted, peer, timer }: Newcomer, result: boolean): void {
    this.#waiting.delete(peer.instanceId)
    timer.cancel()
    isAdmitted.resolve(result)
  }
}
