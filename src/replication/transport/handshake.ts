// The handshake between peers. Each side first identifies itself, and unsuitable peers are rejected before any of their messages are read.
import { list, nullable, string, struct, uint } from '../../base/binary-fields.ts'
import { ByteWriter } from '../../base/byte-codec.ts'
import { PEER_COMMAND_VERSION_MIN } from '../membership/command-versions.ts'
import type { PeerIdentity, PeerProcess } from '../ports.ts'
import { decoded, PEER_PROTOCOL_VERSION } from './peer-codec.ts'

/** This node's current identity. */
export interface LocalPeerIdentity extends PeerIdentity {
  /** Null if the node does not belong to a cluster. */
  readonly clusterId: string | null
}

/** The first frame in each direction. It is sent again if the sender joins a cluster. */
export interface Hello extends LocalPeerIdentity, Pick<PeerProcess, 'instanceId'> {
  /** Newest protocol version that the sender supports. */
  readonly version: number
  /** Oldest protocol version that the sender supports. */
  readonly versionMin: number
  /** Number of the connection, counted by the side that opened it. 0 from the other side. */
  readonly dialNumber: number
}

/** Why a peer is rejected. */
export type HelloFault = 'version' | 'cluster' | 'self' | 'copy'

const runs = struct({
  ids: list(string),
  number: uint,
  logEnd: struct({ term: uint, index: uint, lastTerm: uint }),
})

/** Newer versions can add fields at the end. */
const helloFormat = struct({
  version: uint,
  versionMin: uint,
  instanceId: string,
  dialNumber: uint,
  clusterId: nullable(string),
  nodeId: string,
  memberId: string,
  raftAddress: string,
  commandVersion: uint,
  runs: nullable(runs),
})

const HELLO_SIZE_BYTES_EXPECTED = 512

/** Encodes the body of a hello frame. */
export function encodeHello(hello: Hello): Buffer {
  const writer = new ByteWriter(HELLO_SIZE_BYTES_EXPECTED)
  const { commandVersion = PEER_COMMAND_VERSION_MIN } = hello
  helloFormat.write(writer, { ...hello, commandVersion, runs: hello.runs ?? null })
  return writer.finish()
}

/** Decodes the body of a hello frame. Throws InsiError PEER_PROTOCOL. */
export function decodeHello(body: Uint8Array): Hello {
  return decoded(body, (reader) => {
    const { runs: theirRuns, ...hello } = helloFormat.read(reader)
    if (hello.version <= PEER_PROTOCOL_VERSION) reader.end()
    return theirRuns === null ? hello : { ...hello, runs: theirRuns }
  })
}

/** Whether the peer runs a release before 0.4.0, or keeps the formats of one. */
export function isTooOld({ commandVersion = PEER_COMMAND_VERSION_MIN }: Hello): boolean {
  return commandVersion < PEER_COMMAND_VERSION_MIN
}

/** Why `theirs` is unsuitable for a node with `ours`, or null. */
export function faultOf(theirs: Hello, ours: Hello): HelloFault | null {
  if (theirs.versionMin > ours.version || theirs.version < ours.versionMin || isTooOld(theirs)) return 'version'
  if (theirs.instanceId === ours.instanceId) return 'self'
  const bothInCluster = theirs.clusterId !== null && ours.clusterId !== null
  return bothInCluster && theirs.clusterId !== ours.clusterId ? 'cluster' : null
}

/** Information about one of two connections between the same processes. Both sides have the same information. */
interface DialFacts {
  /** Null if the peer opened the connection. */
  readonly dialedAddress: string | null
  /** Assigned by the side that opened the connection. */
  readonly dialNumber: number
}

/**
 * True if `candidate` replaces `current`. Both sides reach the same decision. The connection opened by the member with the smaller ID is
 * kept. If the same side opened both, the later one is kept.
 */
export function supersedes(candidate: DialFacts, current: DialFacts, ours: Hello, theirs: Hello): boolean {
  const isDialedByUs = candidate.dialedAddress !== null
  if (isDialedByUs === (current.dialedAddress !== null)) return candidate.dialNumber > current.dialNumber
  return isDialedByUs === comesFirst(ours, theirs)
}

function comesFirst(one: Hello, other: Hello): boolean {
  if (one.memberId !== other.memberId) return one.memberId < other.memberId
  return one.instanceId < other.instanceId
}
