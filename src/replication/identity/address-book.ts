// The addresses of members. The address that a peer reports when it connects is reliable. Until then, the configuration comes
// before the membership in the log: on a copied disk, the log has the addresses of the original cluster.
import type { MemberId, Membership } from '../../raft/types.ts'
import type { PeerIdentity } from '../ports.ts'
import type { ReplicaOptions } from '../replica-options.ts'
import { setNewest } from './peer-memory.ts'
import type { MeetingPlace, PeerMemory } from './peer-memory.ts'

/** Maximum number of non-members whose address is remembered. */
const HEARD_MAX = 64

export class AddressBook {
  /** Latest known addresses, oldest first. */
  readonly #heard = new Map<MemberId, string>()
  readonly #configured: ReadonlyMap<string, string>
  readonly #self: MemberId
  readonly #ownAddress: string
  readonly #memory: Pick<PeerMemory, 'placeOf'>
  #members = new Map<MemberId, string>()
  /** Whether the log had this node's own address when it first listed the node. */
  #isAtHome: boolean | undefined

  constructor(
    self: MemberId,
    { peers, raftAddress }: Pick<ReplicaOptions, 'peers' | 'raftAddress'>,
    memory: Pick<PeerMemory, 'placeOf'>,
  ) {
    this.#memory = memory
    this.#configured = new Map(peers.map((peer) => [peer.nodeId, peer.raftAddress]))
    this.#self = self
    this.#ownAddress = raftAddress
  }

  /** Call this for every message from a peer. */
  heard({ memberId, raftAddress }: PeerIdentity): void {
    if (this.#heard.get(memberId) !== raftAddress) setNewest(this.#heard, memberId, raftAddress, HEARD_MAX)
  }

  /** Sets the membership and returns the addresses that are no longer used by any member. */
  setMembership(membership: Membership): string[] {
    const members = new Map(membership.members.map((member) => [member.id, member.raftAddress]))
    for (const [id, raftAddress] of members) {
      if (this.#members.get(id) !== raftAddress && this.#heard.get(id) !== raftAddress) this.#heard.delete(id)
      if (id === this.#self) this.#isAtHome ??= raftAddress === this.#ownAddress
    }
    const inUse = new Set(members.values())
    const gone = [...this.#members.values()].filter((raftAddress) => !inUse.has(raftAddress))
    this.#members = members
    return gone
  }

  isInUse(raftAddress: string): boolean {
    return [...this.#members.values()].includes(raftAddress)
  }

  isMember(id: MemberId): boolean {
    return this.#members.has(id)
  }

  /** The most likely address. */
  addressOf(id: MemberId): string | undefined {
    if (id === this.#self) return this.#ownAddress
    return this.#heard.get(id) ?? this.#configured.get(nodeIdOf(id)) ?? this.#unlistedAddressOf(id)
  }

  /** If this node has moved, or the member was deleted from its configuration, it waits for that member to call. */
  #unlistedAddressOf(id: MemberId): string | undefined {
    const isDropped = this.#isAtHome === false || this.#memory.placeOf(id)?.configured !== undefined
    return isDropped ? undefined : this.#members.get(id)
  }

  /** Every address that this node may call. */
  all(): string[] {
    return [...this.#members.keys()].flatMap((id) => [this.addressOf(id) ?? [], this.otherAddressOf(id) ?? []].flat())
  }

  placeOf({ nodeId, raftAddress }: PeerIdentity): MeetingPlace {
    return { address: raftAddress, configured: this.#configured.get(nodeId) }
  }

  /** The other member that has this peer's ID, or its name and address. */
  memberClaimedBy({ memberId, nodeId, raftAddress }: PeerIdentity): MemberId | undefined {
    const others = [...this.#members.keys()].filter((id) => id !== this.#self)
    if (others.includes(memberId)) return memberId
    return others.find((id) => nodeIdOf(id) === nodeId && this.addressOf(id) === raftAddress)
  }

  /** The incarnation of `nodeId` at `raftAddress` that was heard from last. */
  memberAt(nodeId: string, raftAddress: string): MemberId | undefined {
    const heard = [...this.#heard].filter(([id, address]) => nodeIdOf(id) === nodeId && address === raftAddress)
    return heard.at(-1)?.[0]
  }

  /** Where a member that has not been heard from yet may have moved without a change to this node's configuration. */
  otherAddressOf(id: MemberId): string | undefined {
    if (this.#heard.has(id)) return undefined
    const configured = this.#configured.get(nodeIdOf(id))
    const place = this.#memory.placeOf(id)
    const isUnchanged = place === undefined ? this.#isAtHome : place.configured === configured
    const other = place?.address ?? this.#members.get(id)
    return isUnchanged === true && other !== this.addressOf(id) ? other : undefined
  }
}

/** A member's node ID, which is the part of the member ID before the incarnation. */
export function nodeIdOf(memberId: MemberId): string {
  const slash = memberId.lastIndexOf('/')
  return slash === -1 ? memberId : memberId.slice(0, slash)
}
