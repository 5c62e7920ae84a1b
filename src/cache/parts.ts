// What the cache uses from the rest of the node.
import type { Clock } from '../base/clock.ts'
import type { Log } from '../base/log.ts'
import type { Random } from '../base/random.ts'
import type { Replicator } from '../peers/replicator.ts'
import type { StateReader } from '../state/state-reader.ts'

interface AllParts {
  /** Shows the cluster's time. */
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  /** Reads the replicated state. */
  readonly reader: StateReader
  readonly replicator: Replicator
  /** How long a write is repeated while its outcome is unknown. */
  readonly proposalTimeoutMs: number
}

export type CacheParts<Name extends keyof AllParts> = Pick<AllParts, Name>
