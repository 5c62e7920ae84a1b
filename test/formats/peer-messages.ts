// One message between nodes of each kind, as a release sends it.
import * as fc from 'fast-check'
import type { PeerMessage } from '../../src/replication/peer-messages.ts'
import { stableText } from '../sim/stable-text.ts'
import { peerMessage } from '../support/peer-message-arbitraries.ts'

export interface SentMessage {
  readonly kind: string
  readonly bytes: string
  /** What the bytes mean. */
  readonly text: string
}

const SIZE_BYTES_MAX = 400

/** `encode` is the release's encodePeerMessage(). */
export function sentMessages(encode: (message: PeerMessage) => Buffer): SentMessage[] {
  const kinds = new Map<string, SentMessage>()
  for (const message of fc.sample(peerMessage, { seed: 1, numRuns: 10_000 })) {
    const kind = kindOf(message)
    const bytes = encode(message)
    // The longest one has the fewest empty lists and nulls.
    if (bytes.length > SIZE_BYTES_MAX || 2 * bytes.length <= (kinds.get(kind)?.bytes.length ?? 0)) continue
    kinds.set(kind, { kind, bytes: bytes.toString('hex'), text: stableText(message) })
  }
  return [...kinds.values()].toSorted((one, other) => (one.kind < other.kind ? -1 : 1))
}

/** The type of the message, and that of what it contains, such as a Raft message or a question. */
function kindOf(message: PeerMessage): string {
  const inner = Object.values(message).flatMap((member: unknown) =>
    typeof member === 'object' && member !== null && 'type' in member ? String(member.type) : [],
  )
  return [message.type, ...inner].join(' ')
}
