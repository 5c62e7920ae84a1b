// Asks other nodes for something that they send as JSON.
import type { Shape } from '../contract/shape.ts'
import type { PeerChannel } from './replicator.ts'
import type { ServiceRequestOf } from './service-messages.ts'

export interface JsonQuestion<Answer> {
  readonly request: ServiceRequestOf<'problems' | 'redis' | 'requests'>
  readonly shape: Shape<Answer>
  readonly waitMs: number
}

/** Undefined if the answer is late or has another shape, for example because the node does not know it or runs another release. */
export async function askNode<Answer>(channel: PeerChannel, address: string, question: JsonQuestion<Answer>) {
  const response = await channel.ask(address, question.request, question.waitMs)
  try {
    return response === null ? undefined : question.shape.fromWire(JSON.parse(response.json))
  } catch {
    return undefined
  }
}

export const askOtherNodes = <Answer>(channel: PeerChannel, question: JsonQuestion<Answer>) =>
  Promise.all(
    channel.otherAddresses().map(async (address) => ({ address, answer: await askNode(channel, address, question) })),
  )
