// Puts a node into the state after a restore with another instance secret.
import type { HttpNode } from './http-node.ts'

/** The stored secret from which tokens are derived can no longer be decrypted. */
export async function loseTokenSecret({ parts, services, state }: HttpNode): Promise<void> {
  const [replaces, sealed] = [state.reader.keySecret ?? Buffer.alloc(0), parts.random.bytes(60)]
  await services.proposer.apply({ type: 'key-secret.set', timeMs: services.clock.nowMs(), replaces, sealed })
}
