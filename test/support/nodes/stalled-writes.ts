// Makes chosen writes of a node take as long as a test wants.
import type { HttpNode } from './http-node.ts'

/** Holds back the proposals that contain `text`, until `end` is called. */
export function stallWrites({ replicator }: HttpNode, text: string) {
  const propose = replicator.propose.bind(replicator)
  const { promise, resolve } = Promise.withResolvers<void>()
  const held: Promise<unknown>[] = []
  replicator.propose = (data) => {
    if (!Buffer.from(data).includes(text)) return propose(data)
    held.push(promise.then(() => propose(data)))
    return held.at(-1) as Promise<unknown>
  }
  return { held, end: () => (resolve(), Promise.all(held)) }
}
