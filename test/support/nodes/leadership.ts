// The leadership for channels that tests put together.
import type { Leadership } from '../../../src/peers/replicator.ts'

/** `leader` is `self`, `none`, or the address of another node. */
export function ledBy(leader: string, epoch = 1, sinceMs = Number.NEGATIVE_INFINITY): Leadership {
  const common = { term: epoch, epoch, sinceMs }
  return leader === 'self' || leader === 'none'
    ? { ...common, leader, address: null }
    : { ...common, leader: 'other', address: leader }
}
