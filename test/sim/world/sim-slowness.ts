// Makes a simulated node slow, but not dead.
import type { SlowCause } from '../../../src/contract/cluster-view.ts'
import type { SimNode } from './sim-node.ts'
import type { SimWorld } from './sim-world.ts'

/** With these options, all durations of the judgment are a fifth as long. */
export const QUICK_JUDGMENT = { paceRoundMs: 100 }
/** How long a starved process runs between its pauses. */
const RUNNING_MS = 20

/** Each sync, round trip or pause takes about `delayMs`. Returns a function that ends this. */
export function slowDown(
  { clock, network, trace }: Pick<SimWorld, 'clock' | 'network' | 'trace'>,
  node: SimNode,
  cause: SlowCause,
  delayMs: number,
): () => void {
  trace.line(`the ${cause} of ${node.nodeId} is slow: ${delayMs} ms`)
  if (cause === 'disk') {
    node.diskDelayMs = delayMs / 2
    return () => void (node.diskDelayMs = 0)
  }
  if (cause === 'network') {
    network.delaysMs.set(node.options.raftAddress, delayMs / 2)
    return () => void network.delaysMs.delete(node.options.raftAddress)
  }
  const timer = clock.every(delayMs + RUNNING_MS, () => {
    node.pause()
    clock.after(delayMs, () => node.resume())
  })
  return () => timer.cancel()
}
